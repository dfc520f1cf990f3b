//! The fetch rounds of a follower with one leader. Kafka: `AbstractFetcherThread` and `ReplicaFetcherThread`.
//!
//! One fetch is in flight at a time. Beside it, on a second connection, one report tells the leader of finished syncs.

mod request;
mod response;
pub mod tier;

use std::collections::BTreeSet;

use metadata::image::Broker;
use model::{ErrorCode, Offset};
use planted::Plant;
use replication::{Fetcher, FollowerPosition};
use wire::messages::fetch::{FetchRequest, FetchResponse};

use crate::PartitionKey;
use crate::truncation::Truncation;
pub use request::{FetchSettings, Follower};
pub use response::{Applied, FollowerLog, Problem, apply, matching_parts};

/// The backoff after the first failure. It doubles up to `replica.fetch.backoff.ms`.
const FIRST_BACKOFF_MS: i64 = 20;
/// How long an outdated fetch is still awaited: a busy leader is about to respond.
pub const OUTDATED_GRACE_MS: i64 = 10;

/// What a leader takes for a follower's durable end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counts {
    /// What the follower reports: Gracchus.
    DurableEnd,
    /// The fetch offset: Apache Kafka.
    FetchOffset,
}

impl Counts {
    /// By the leader's registration.
    pub fn of(leader: &Broker) -> Counts {
        match leader.tells_durable_end() {
            true => Counts::DurableEnd,
            false => Counts::FetchOffset,
        }
    }
}

/// The logs that one fetcher replicates.
pub trait FollowedLogs {
    /// The position of a log; `None` if it does not follow.
    fn position(&self, key: PartitionKey) -> Option<FollowerPosition>;
    /// Calls `act` with a log, if it is hosted.
    fn with_log(
        &mut self,
        key: PartitionKey,
        act: impl FnOnce(&mut dyn FollowerLog) -> Applied,
    ) -> Option<Applied>;
    /// Makes every log durable up to its end.
    fn sync_all(&mut self);
    /// Writes the log start offset checkpoints.
    fn checkpoint_log_starts(&mut self);
}

/// A report in flight: the positions that it states.
#[derive(Clone, Debug)]
pub struct Report(Vec<(PartitionKey, FollowerPosition)>);

/// The state of one fetcher.
#[derive(Debug, Default)]
pub struct FetchRounds {
    /// The fetch session. Add and remove partitions only between rounds.
    pub session: Fetcher<PartitionKey>,
    /// Consecutive failed rounds.
    failures: u32,
    was_answered: bool,
    /// When the current round began.
    begun_ms: i64,
}

impl FetchRounds {
    /// Begins a round. Call it when the session [has work](Fetcher::has_work).
    pub fn begin(
        &mut self,
        follower: Follower,
        counts: Counts,
        settings: &FetchSettings,
        logs: &mut impl FollowedLogs,
        now_ms: i64,
    ) -> FetchRequest {
        self.begun_ms = now_ms;
        if counts == Counts::FetchOffset && !Plant::AskFromLogEnd.is_planted() {
            logs.sync_all();
        }
        let round = self.session.begin_round(|key| logs.position(*key));
        follower.fetch(&round, counts, settings)
    }

    /// The longest that the next fetch may wait at the leader: until a delayed partition is due. After a lost round it does not
    /// wait, and so never becomes outdated: records arrive however often partitions are added.
    pub fn max_wait_ms(&self, now_ms: i64) -> i32 {
        let due_ms = self.session.next_due_ms().unwrap_or(i64::MAX);
        match self.was_answered {
            true => i32::try_from(due_ms.saturating_sub(now_ms).max(0)).unwrap_or(i32::MAX),
            false => 0,
        }
    }

    /// Whether the fetch in flight lacks a partition that was added since. Its producers would wait as long as the fetch, so the
    /// host closes the connection after [`OUTDATED_GRACE_MS`] and calls [`FetchRounds::abandoned`].
    pub fn is_outdated_by(&self, key: PartitionKey, position: Option<FollowerPosition>) -> bool {
        let sent = self.session.said(&key).map(|sent| sent.following);
        position.is_some_and(|now| Some(now.following) != sent)
    }

    /// The host has stopped waiting for the response.
    pub fn abandoned(&mut self) {
        self.was_answered = false;
        self.session.lost_session();
    }

    /// The fetch has failed. Returns the number of failures before it, and the backoff.
    pub fn failed(&mut self, settings: &FetchSettings) -> (u32, i64) {
        self.abandoned();
        let before = self.failures;
        self.failures = before.saturating_add(1);
        let backoff_ms = FIRST_BACKOFF_MS.saturating_mul(1 << before.min(30));
        (before, backoff_ms.min(settings.backoff_ms))
    }

    /// Applies a response to the logs. Returns the partitions that need [`FetchRounds::resolve_out_of_range`], or the error with
    /// which the leader rejected the session.
    pub fn apply_response(
        &mut self,
        response: FetchResponse,
        settings: &FetchSettings,
        logs: &mut impl FollowedLogs,
        now_ms: i64,
    ) -> Result<Vec<PartitionKey>, ErrorCode> {
        (self.failures, self.was_answered) = (0, true);
        let code = ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
        if code != ErrorCode::None {
            self.session.lost_session();
            return Err(code);
        }
        self.session.answered(response.session_id);
        let (mut out_of_range, mut has_new_start) = (Vec::new(), false);
        for topic in response.responses {
            for data in topic.partitions {
                let key = (topic.topic_id, data.partition_index);
                let sent = self.session.said(&key).copied();
                let applied = sent.and_then(|sent| {
                    logs.with_log(key, |log| apply(log, &sent, data, now_ms - self.begun_ms))
                });
                has_new_start |= applied == Some(Applied::StartAdvanced);
                match applied {
                    Some(Applied::OutOfRange) => out_of_range.push(key),
                    Some(applied) => self.continue_after(key, applied, settings, now_ms),
                    None => {}
                }
            }
        }
        if has_new_start {
            // Before the next fetch reports it: the leader then tells a client that the records are gone everywhere.
            logs.checkpoint_log_starts();
        }
        Ok(out_of_range)
    }

    /// Truncates a log that ends outside the leader's. `bounds` are the leader's log start and end offsets, if ListOffsets
    /// returned them.
    pub fn resolve_out_of_range(
        &mut self,
        key: PartitionKey,
        bounds: Option<(Offset, Offset)>,
        settings: &FetchSettings,
        logs: &mut impl FollowedLogs,
        now_ms: i64,
    ) {
        let Some(sent) = self.session.said(&key).copied() else {
            return;
        };
        let truncation = match bounds {
            Some((_, end)) if end < sent.log_end_offset => Some(Truncation::To(end)),
            Some((start, _)) if start > sent.log_end_offset => Some(Truncation::RestartAt(start)),
            _ => None,
        };
        let applied = truncation.and_then(|it| logs.with_log(key, |log| response::truncate(log, &sent, it)));
        self.continue_after(key, applied.unwrap_or(Applied::Delayed), settings, now_ms);
    }

    fn continue_after(&mut self, key: PartitionKey, applied: Applied, settings: &FetchSettings, now_ms: i64) {
        match applied {
            Applied::Changed | Applied::StartAdvanced => {
                self.session.succeeded(&key);
                self.session.changed(&key);
            }
            Applied::Unchanged => self.session.succeeded(&key),
            Applied::OutOfRange | Applied::Delayed => self.session.put_off(&key, now_ms, settings.backoff_ms),
        }
    }

    /// Begins a report about those of the synced logs whose durable end the leader does not know yet.
    pub fn begin_report(
        &self,
        follower: Follower,
        counts: Counts,
        synced: impl IntoIterator<Item = PartitionKey>,
        logs: &impl FollowedLogs,
    ) -> Option<(Report, FetchRequest)> {
        let advanced = synced.into_iter().filter_map(|key| {
            let (now, sent) = (logs.position(key)?, self.session.said(&key)?);
            (sent.following == now.following && now.counted_end > sent.counted_end).then_some((key, now))
        });
        let positions: Vec<_> = advanced.collect();
        if positions.is_empty() || counts == Counts::FetchOffset {
            return None;
        }
        let request = follower.report(&positions);
        Some((Report(positions), request))
    }

    /// Ends a report. What the leader did not count, perhaps because it was not the leader yet, goes into the next fetch.
    pub fn end_report(&mut self, report: &Report, response: Option<&FetchResponse>) {
        let parts = response.into_iter().flat_map(matching_parts);
        let counted: BTreeSet<PartitionKey> = parts.map(|(key, _)| key).collect();
        for (key, position) in &report.0 {
            match counted.contains(key) {
                true => self.session.said_durable(key, position),
                false => self.session.changed(key),
            }
        }
    }
}
