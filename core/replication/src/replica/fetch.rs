//! Reading for a fetch: who may read how far, and where a reader has strayed from this log.

use model::{LeaderEpoch, Offset};
use storage::{AbortedTransaction, EpochEnd, FirstBatch, LogOutline, LogReader, LogToTier};
use wire::Records;

use super::super::error::{FetchRefused, LeaderRefusal};
use super::super::waits::WatchId;
use super::{Replica, Role, TierMarks, TierRead, check_epoch};

/// How far a reader may read (rule 66).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// To the end of the log: followers.
    LogEnd,
    /// To the watermark.
    ReadUncommitted,
    /// To the last stable offset, with the aborted transactions named.
    ReadCommitted,
}

/// Who may answer a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The leader.
    Leader,
    /// Any replica, up to its own watermark (KIP-392).
    AnyReplica,
}

/// What one partition is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetch {
    /// From where on.
    pub offset: Offset,
    /// About how much.
    pub max_bytes: usize,
    /// Whether the first batch is returned whole though it is larger (KIP-74, rule 59).
    pub first_batch: FirstBatch,
    /// How far.
    pub isolation: Isolation,
    /// By whom.
    pub source: Source,
    /// The leader epoch the reader knows (rule 61).
    pub current_leader_epoch: Option<LeaderEpoch>,
    /// The epoch of the last record the reader has (KIP-320, rule 63).
    pub last_fetched_epoch: Option<LeaderEpoch>,
}

/// The state of a partition that an answer told of, to watch for the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seen {
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// The watermark.
    pub high_watermark: Offset,
    /// The last stable offset.
    pub last_stable_offset: Offset,
    /// The first offset.
    pub log_start_offset: Offset,
    /// The offset after the last.
    pub log_end_offset: Offset,
    /// Present if the partition is tiered.
    pub tier: Option<TierMarks>,
}

/// What a fetch found.
#[derive(Clone, Debug)]
pub struct Fetched {
    /// The batches; ranges of files.
    pub records: Records,
    /// Whether no waiting would add to `records`.
    pub is_final: bool,
    /// The state of the partition.
    pub seen: Seen,
    /// Whether the reader has everything it may read, `records` not counted.
    pub caught_up: bool,
    /// For readers of committed records: the aborted transactions among `records`.
    pub aborted: Option<Vec<AbortedTransaction>>,
    /// The reader's log has strayed from this one after that point; there are no records (rule 63).
    pub diverging: Option<EpochEnd>,
}

/// A fetch that was allowed, to be read without the replica: reading may wait for a disk.
#[derive(Debug)]
pub struct FetchPlan {
    log: LogReader,
    fetch: Fetch,
    seen: Seen,
    upto: Offset,
    diverging: Option<EpochEnd>,
    /// Whether another replica could have what this one has lost.
    is_replicated: bool,
    /// Where a follower has to start again.
    pub(super) resume: Option<Box<(LogToTier, Offset)>>,
}

impl<P, F: Clone> Replica<P, F> {
    /// Judges a fetch of a consumer, or of this process itself, by what is in memory: whether it may read, and how far.
    pub fn plan_fetch(&self, fetch: &Fetch) -> Result<FetchPlan, FetchRefused> {
        self.serving_epoch(fetch.source, fetch.current_leader_epoch)?;
        self.log.note_fetch();
        let end = self.log.log_end_offset();
        let diverging = self.diverging(fetch)?;
        let in_log = fetch.offset >= self.log.earliest_offset() && fetch.offset <= end;
        if diverging.is_none() && !in_log {
            return Err(FetchRefused::OutOfRange(fetch.offset));
        }
        let local_start = self.log.log_start_offset();
        if diverging.is_none() && fetch.offset < local_start {
            // Only the leader has the manifest.
            let seen = self
                .seen()
                .filter(|_| self.is_leader())
                .ok_or(LeaderRefusal::NotLeader)?;
            return Err(FetchRefused::InTier(Box::new(TierRead {
                fetch: *fetch,
                seen,
                local_start,
                earlier_follower: self.earlier_follower(),
            })));
        }
        self.plan(fetch, self.readable(fetch.isolation), diverging)
    }

    /// The leader epoch in which this replica serves a reader that knows `asked`.
    pub(super) fn serving_epoch(
        &self,
        source: Source,
        asked: Option<LeaderEpoch>,
    ) -> Result<LeaderEpoch, LeaderRefusal> {
        match &self.role {
            Role::Follower(following) if source == Source::AnyReplica => {
                match check_epoch(asked, following.leader_epoch) {
                    // The client meant the previous leader. Told who leads now, it goes on at once; fenced, it would ask for
                    // metadata that may be as old as its own, and then wait.
                    Err(LeaderRefusal::Fenced { .. }) => Err(LeaderRefusal::NotLeader),
                    checked => checked.map(|()| following.leader_epoch),
                }
            }
            _ => Ok(self.leading(asked)?.leader_epoch),
        }
    }

    pub(super) fn plan(
        &self,
        fetch: &Fetch,
        upto: Offset,
        diverging: Option<EpochEnd>,
    ) -> Result<FetchPlan, FetchRefused> {
        Ok(FetchPlan {
            log: self.log.reader(),
            fetch: *fetch,
            seen: self.seen().ok_or(LeaderRefusal::NotLeader)?,
            upto,
            diverging,
            is_replicated: self.as_leader().is_none_or(|it| !it.followers.is_empty()),
            resume: None,
        })
    }

    /// Reads. Nothing is waited for but the disk: where there is nothing yet, the records are empty.
    pub fn fetch(&self, fetch: &Fetch) -> Result<Fetched, FetchRefused> {
        self.plan_fetch(fetch)?.read()
    }

    /// Rule 63: where a reader whose last record is of `last_fetched_epoch` has to go back to.
    pub(super) fn diverging(&self, fetch: &Fetch) -> Result<Option<EpochEnd>, FetchRefused> {
        let Some(last_fetched_epoch) = fetch.last_fetched_epoch else {
            return Ok(None);
        };
        let end = self
            .log
            .end_offset_for_epoch(last_fetched_epoch)
            .ok_or(FetchRefused::OutOfRange(fetch.offset))?;
        let strayed = end.leader_epoch < last_fetched_epoch || end.end_offset < fetch.offset;
        Ok(strayed.then_some(end))
    }

    /// The state of now; `None` for who neither leads nor follows.
    fn seen(&self) -> Option<Seen> {
        let (_, leader_epoch) = self.known_leader()?;
        Some(Seen {
            leader_epoch,
            high_watermark: self.high_watermark,
            last_stable_offset: self.last_stable_offset(),
            log_start_offset: self.log.earliest_offset(),
            tier: self.tier_marks(),
            log_end_offset: self.log.log_end_offset(),
        })
    }

    /// Watches for anything that would change an answer, until `wanted` bytes have been told of. `None` when something
    /// has changed since that answer: the caller has to read again.
    pub fn watch(&mut self, seen: &Seen, isolation: Isolation, wanted: u64, token: F) -> Option<WatchId> {
        let now = self.seen()?;
        let mut comparable = *seen;
        if isolation != Isolation::LogEnd {
            // Records that are not committed yet change no answer to a consumer.
            comparable.log_end_offset = now.log_end_offset;
        }
        (now == comparable).then(|| self.watches.add(isolation, wanted, token))
    }

    /// Ends a watch.
    pub fn unwatch(&mut self, id: WatchId) {
        self.watches.remove(id);
    }
}

impl FetchPlan {
    /// Finds which batches there are up to the one that reaches `end`, for who chooses among their records.
    pub fn outline(self, end: Offset) -> Result<(LogOutline, Seen), FetchRefused> {
        let (fetch, log) = (&self.fetch, &self.log);
        if fetch.offset >= self.upto {
            return Ok((LogOutline::default(), self.seen));
        }
        if self.is_replicated {
            log.check_no_gap(fetch.offset, self.seen.high_watermark)?;
        }
        let mut outline = log.outline(fetch.offset..end, self.upto, fetch.max_bytes, fetch.first_batch)?;
        if fetch.isolation == Isolation::ReadCommitted
            && let Some(last) = outline.batches.last()
        {
            let aborted = log.aborted_transactions(fetch.offset, last.offsets.end)?;
            outline.leave_out(&aborted);
        }
        Ok((outline, self.seen))
    }

    /// Finds the records; ranges of files.
    pub fn read(self) -> Result<Fetched, FetchRefused> {
        let FetchPlan {
            log,
            fetch,
            seen,
            upto,
            diverging,
            is_replicated,
            resume,
        } = self;
        if let Some((resume, tier)) = resume.zip(seen.tier) {
            let state = resume.0.state_at(resume.1)?;
            return Err(FetchRefused::MovedToTier(tier.generation, Box::new(state)));
        }
        let reads_committed = fetch.isolation == Isolation::ReadCommitted;
        let mut fetched = Fetched {
            records: Records::empty(),
            is_final: false,
            seen,
            caught_up: diverging.is_none() && fetch.offset >= upto,
            aborted: reads_committed.then(Vec::new),
            diverging,
        };
        if diverging.is_some() || fetched.caught_up {
            return Ok(fetched);
        }
        if is_replicated {
            log.check_no_gap(fetch.offset, seen.high_watermark)?;
        }
        let read = log.read(fetch.offset, fetch.max_bytes, upto, fetch.first_batch)?;
        if reads_committed && !read.records.is_empty() {
            fetched.aborted = Some(log.aborted_transactions(fetch.offset, read.upper_offset)?);
        }
        fetched.records = read.records;
        fetched.is_final = read.is_final;
        Ok(fetched)
    }
}
