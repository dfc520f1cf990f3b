//! Reading from a partition: planned under its lock, read without it.

use std::sync::Arc;

use model::{LeaderEpoch, Offset};
use replication::{
    Fetch, FetchPlan, FetchRefused, Fetched, FollowerFetch, FoundOffset, Isolation, LeaderRefusal,
    OffsetPlan, OffsetQuery, OffsetsRefused, Source, WatchId,
};
use storage::{EpochEnd, FirstBatch, ReadError};

use super::partition::HostedPartition;
use super::waiting::{HostedReplica, Wakes, WatchToken};

impl HostedPartition {
    /// Reads; `ends` is a watch that this read makes superfluous.
    pub fn fetch(&self, fetch: &Fetch, ends: Option<WatchId>) -> Result<Fetched, FetchRefused> {
        let fetched = self.read_fetch(ends, |replica, _| replica.plan_fetch(fetch));
        let bytes = fetched.as_ref().ok().map(|fetched| fetched.records.len());
        if !matches!(fetched, Err(FetchRefused::InTier(_))) {
            self.traffic.fetched(bytes);
        }
        fetched
    }

    /// The same for a follower, whose words about its own log are taken note of.
    pub(super) fn follower_fetch(
        &self,
        asked: &FollowerFetch,
        ends: Option<WatchId>,
    ) -> Result<Fetched, FetchRefused> {
        let fetched = self.read_fetch(ends, |replica, woken| replica.plan_follower_fetch(asked, woken));
        if let Ok(fetched) = &fetched {
            self.traffic.fetched_by_follower(fetched.records.len());
        }
        fetched
    }

    fn read_fetch(
        &self,
        ends: Option<WatchId>,
        plan: impl Fn(&mut HostedReplica, &mut Wakes) -> Result<FetchPlan, FetchRefused>,
    ) -> Result<Fetched, FetchRefused> {
        let plan = |replica: &mut HostedReplica, woken: &mut Wakes| {
            if let Some(watch) = ends {
                replica.unwatch(watch);
            }
            plan(replica, woken)
        };
        self.read_as_planned(plan, FetchPlan::read, read_error_of)
    }

    /// Plans under the lock and reads without it. A read that the disk fails is planned once more: between the two a
    /// deletion, a move or the retention may have taken the files away, and that is no fault of the disk.
    pub(super) fn read_as_planned<P, T, E: From<LeaderRefusal>>(
        &self,
        plan: impl Fn(&mut HostedReplica, &mut Wakes) -> Result<P, E>,
        read: impl Fn(P) -> Result<T, E>,
        read_error: impl Fn(&E) -> Option<&ReadError>,
    ) -> Result<T, E> {
        let attempt = || {
            let planned = self.with(&plan);
            let result = read(planned.ok_or(LeaderRefusal::NotLeader)??);
            // Files are opened by name, which a new topic may have by now.
            match self.home.is_deleted() {
                true => Err(LeaderRefusal::NotLeader.into()),
                false => result,
            }
        };
        let failed = |result: &Result<T, E>| {
            let error = result.as_ref().err().and_then(&read_error);
            matches!(error, Some(ReadError::Disk(_)))
        };
        let mut result = attempt();
        if failed(&result) {
            let _stays = self.home.stay();
            result = attempt();
        }
        match result.as_ref().err().and_then(&read_error) {
            Some(ReadError::Disk(error)) => self.dir().read_failed(self.topic_partition(), error),
            Some(ReadError::Corrupt {
                segment,
                position,
                error,
            }) => self.tell_of_damage(*segment, *position, error),
            Some(ReadError::Missing { segment }) => self.suspect(*segment),
            Some(ReadError::Misplaced { segment, position }) => {
                self.tell_of_damage(*segment, *position, &"offsets are not increasing");
            }
            _ => {}
        }
        result
    }

    /// Looks up an offset. May wait for the disk where records have to be read.
    pub fn find_offset(
        &self,
        query: OffsetQuery,
        isolation: Isolation,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<FoundOffset, OffsetsRefused> {
        self.find_offset_at(Source::Leader, query, isolation, current_leader_epoch)
    }

    /// The same, also on a follower if `source` allows that.
    pub fn find_offset_at(
        &self,
        source: Source,
        query: OffsetQuery,
        isolation: Isolation,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<FoundOffset, OffsetsRefused> {
        self.read_as_planned(
            |replica, _| Ok(replica.plan_offset_at(source, query, isolation, current_leader_epoch)?),
            OffsetPlan::find,
            |refused| match refused {
                OffsetsRefused::Log(error) => Some(error),
                _ => None,
            },
        )
    }

    /// Where a leader epoch ends.
    pub fn epoch_end(
        &self,
        leader_epoch: LeaderEpoch,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Option<EpochEnd>, LeaderRefusal> {
        let end = self.with(|replica, _| replica.epoch_end(leader_epoch, current_leader_epoch));
        end.unwrap_or(Err(LeaderRefusal::NotLeader))
    }

    /// Reads to the end of the log, for who rebuilds a state from it. May wait for the disk.
    pub fn read_log(&self, from: Offset, max_bytes: usize) -> Result<Fetched, FetchRefused> {
        self.read_isolated(from, max_bytes, Isolation::LogEnd)
    }

    /// The same with any isolation.
    pub fn read_isolated(
        &self,
        from: Offset,
        max_bytes: usize,
        isolation: Isolation,
    ) -> Result<Fetched, FetchRefused> {
        let fetch = Fetch {
            offset: from,
            max_bytes,
            first_batch: FirstBatch::Whole,
            isolation,
            source: Source::Leader,
            current_leader_epoch: None,
            last_fetched_epoch: None,
        };
        match self.fetch(&fetch, None) {
            Err(FetchRefused::InTier(read)) => {
                let fetched = self.fetch_from_tier(&read, WatchToken::Bell(Arc::default()))?;
                // The caller would take no records for the end of the log.
                match fetched.records.is_empty() && !fetched.caught_up {
                    true => Err(FetchRefused::InTier(read)),
                    false => Ok(fetched),
                }
            }
            fetched => fetched,
        }
    }
}

/// The failure of the disk behind a refused fetch, if that is what it was.
pub(super) fn read_error_of(refused: &FetchRefused) -> Option<&ReadError> {
    match refused {
        FetchRefused::Log(error) => Some(error),
        _ => None,
    }
}
