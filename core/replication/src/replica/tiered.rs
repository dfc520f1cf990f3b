//! The rules of a replica whose older records are in a bucket (KIP-405). Nothing here talks to the bucket: the leader's task in
//! `tiering` does, and followers learn from the leader.

use std::ops::Range;
use std::sync::Arc;

use model::{BrokerId, LeaderEpoch, Offset};
use planted::Plant;
use storage::{CutTicket, LogConfig, LogReader, LogToTier, RemoteState, TierMode};
use wire::records::DecompressionLimit;

use super::super::error::CutRefused;
use super::super::waits::Woken;
use super::leading::Follower;
use super::{Fetch, FollowerFetch, Following, FoundOffset, OffsetQuery, Replica, Role, Seen};

/// What a leader tells its followers about the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TierMarks {
    /// A follower ignores the marks of another generation.
    pub generation: i64,
    /// The bucket covers the log below this offset.
    pub end: Offset,
}

/// Where an empty follower of a tiered partition starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bootstrap {
    /// At the leader's local log start offset.
    LocalStart,
    /// With the segment that holds the first offset not yet uploaded (KIP-1023).
    TieredEnd,
}

/// The leader of a tiered partition at one moment, for use without its lock.
#[derive(Clone, Debug)]
pub struct TierLeader {
    /// Its broker.
    pub id: BrokerId,
    /// Its epoch.
    pub leader_epoch: LeaderEpoch,
    /// Whether it serves nobody until it has compared its log with the manifest.
    pub awaits_manifest: bool,
    /// Its log.
    pub log: LogToTier,
    /// The configuration of the log.
    pub config: Arc<LogConfig>,
    /// The last stable offset.
    pub stable_end: Offset,
    /// Everything below is durable.
    pub synced_end: Offset,
    /// Where DeleteRecords wants the log to start.
    pub delete_upto: Offset,
    /// Where retention would start the log if the bucket had no segments.
    pub retention_point: Offset,
    /// The lowest local log start offset of a follower, -1 before its first fetch; `None` for a sole replica.
    pub lowest_follower_start: Option<(Offset, BrokerId)>,
}

impl TierLeader {
    /// The first offset that a replica may have on disk. It is below the leader's local start also where the leader's oldest
    /// files were lost, or deleted by hand from a full disk.
    pub fn replicated_start(&self) -> Offset {
        let log = self.log.reader();
        earlier_start(log, self.lowest_follower_start).map_or(log.log_start_offset(), |(start, _)| start)
    }

    /// The condition under which its log is restarted, as for a follower's truncation.
    pub fn asked(&self) -> (Following, Offset) {
        let own = Following {
            leader: self.id,
            leader_epoch: self.leader_epoch,
        };
        (own, self.log.reader().log_end_offset())
    }
}

/// From where a follower may have records below the local start of the leader's log.
fn earlier_start(log: &LogReader, follower: Option<(Offset, BrokerId)>) -> Option<(Offset, BrokerId)> {
    let (lowest, id) = follower?;
    // A deletion before tiering was enabled has truncated the leader epochs too.
    let start = lowest.max(log.epoch_starts().first()?.start_offset);
    (start < log.log_start_offset()).then_some((start, id))
}

/// A consumer's fetch below the local log start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TierRead {
    /// What is asked for.
    pub fetch: Fetch,
    /// The state of the partition.
    pub seen: Seen,
    /// The local log start offset. Records from here on are not read from the bucket.
    pub local_start: Offset,
    /// A follower that may have records below `local_start` on its disk.
    pub earlier_follower: Option<BrokerId>,
}

/// A lookup by time that the bucket may answer better than the local log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TierLookup {
    /// A time, or the largest one.
    pub query: OffsetQuery,
    /// The offsets that are only in the bucket.
    pub offsets: Range<Offset>,
    /// The epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// The result for the local log; `None` while a new leader does not know what is committed.
    pub local: Option<FoundOffset>,
    /// That of the topic.
    pub decompression_limit: DecompressionLimit,
}

impl<P, F: Clone> Replica<P, F> {
    /// The state for the tiering task; `None` unless it leads a tiered partition.
    pub fn tier_leader(&self, now_ms: i64) -> Option<TierLeader> {
        let leading = self.as_leader().filter(|_| self.log.config().tier.is_some())?;
        Some(TierLeader {
            id: leading.leader.id,
            leader_epoch: leading.leader_epoch,
            awaits_manifest: leading.awaits_manifest,
            log: self.log.to_tier(),
            config: Arc::clone(self.log.config()),
            stable_end: match Plant::TierUploadsUncommitted.is_planted() {
                true => self.log.log_end_offset(),
                false => self.last_stable_offset(),
            },
            synced_end: self.log.synced_offset(),
            delete_upto: leading.delete_upto,
            retention_point: self.log.retention_point(now_ms, self.high_watermark),
            lowest_follower_start: self.lowest_follower_start(),
        })
    }

    fn lowest_follower_start(&self) -> Option<(Offset, BrokerId)> {
        let start_of = |it: &Follower| {
            (
                it.told.map_or(Offset::NONE, |told| told.log_start_offset),
                it.member.id,
            )
        };
        self.as_leader()?.followers.iter().map(start_of).min()
    }

    pub(super) fn earlier_follower(&self) -> Option<BrokerId> {
        earlier_start(&self.log.reader(), self.lowest_follower_start()).map(|(_, id)| id)
    }

    /// The leader's log agrees with a manifest that covers these offsets.
    pub fn set_remote_range(&mut self, range: Range<Offset>, woken: &mut Vec<Woken<P, F>>) {
        let before = self.log.earliest_offset();
        // A new leader's high watermark may still be behind.
        self.log.set_remote_start(range.start.min(self.high_watermark));
        let has_grown = self.log.raise_tiered_end(range.end.min(self.high_watermark));
        if has_grown || self.log.earliest_offset() != before {
            self.watches.notify(|_| Some(0), woken);
            self.release_deletions(woken);
        }
    }

    /// The leader's log agrees with the manifest, which no earlier leader can change any more.
    pub fn manifest_adopted(&mut self) {
        if let Role::Leader(leading) = &mut self.role {
            leading.awaits_manifest = false;
        }
        self.recover();
    }

    /// Removes everything, and continues behind the remote records. The ticket comes from [`Replica::announce_restart`].
    pub fn resume_at(
        &mut self,
        ticket: CutTicket<'_>,
        state: &RemoteState,
        now_ms: i64,
        woken: &mut Vec<Woken<P, F>>,
    ) -> Result<(), CutRefused> {
        self.check_cuttable()?;
        let resumed = self.log.resume_at(ticket, state, now_ms);
        self.was_cut(woken);
        resumed?;
        self.restart_epoch();
        Ok(())
    }

    pub(super) fn is_read_replica(&self) -> bool {
        let tier = self.log.config().tier;
        tier.is_some_and(|tier| tier.mode == TierMode::ReadReplica)
    }

    /// The epoch of a leader that may replace its log: no client has written to it in this epoch.
    pub(super) fn restartable_epoch(&self) -> Option<LeaderEpoch> {
        let leading = self.as_leader()?;
        (leading.awaits_manifest || self.is_read_replica()).then_some(leading.leader_epoch)
    }

    pub(super) fn tier_marks(&self) -> Option<TierMarks> {
        Some(TierMarks {
            end: self.log.tiered_end()?,
            generation: self.log.config().tier?.generation,
        })
    }

    /// A follower whose log matches the leader's takes over how far the bucket covers it.
    pub(super) fn take_tier_marks(&mut self, marks: TierMarks, start: Offset) {
        if self.has_tier_generation(marks.generation) {
            // Before tiering was enabled, it may have deleted more than the leader has uploaded.
            self.log.set_remote_start(start.min(self.log.earliest_offset()));
            self.log.raise_tiered_end(marks.end.min(self.high_watermark));
        }
    }

    /// Whether the log is tiered in this generation.
    pub fn has_tier_generation(&self, generation: i64) -> bool {
        self.log
            .config()
            .tier
            .is_some_and(|tier| tier.generation == generation)
    }

    /// The offset at which a follower has to start with an empty log, because its next records are in the bucket.
    pub(super) fn resume_offset(&self, asked: &FollowerFetch) -> Option<Offset> {
        let (tiered_end, fetch) = (self.log.tiered_end()?, &asked.fetch);
        let local_start = self.log.log_start_offset();
        if asked.bootstrap == Bootstrap::TieredEnd && fetch.offset == asked.log_start_offset {
            let start = self.log.segment_start(tiered_end);
            if fetch.offset < start && local_start < start {
                return Some(start);
            }
        }
        // Only a leader that lost its checkpoints has remote records of unknown epochs, which it cannot compare.
        let oldest = self.log.epoch_starts().first().map(|it| it.leader_epoch);
        let is_in_sync = || self.awaited_followers().any(|id| id == asked.follower);
        let is_uncomparable = fetch.last_fetched_epoch.is_some() && fetch.last_fetched_epoch < oldest;
        let must_resume = fetch.offset < local_start || is_uncomparable && !is_in_sync();
        (must_resume && self.log.has_remote_part()).then_some(local_start)
    }

    fn awaited_followers(&self) -> impl Iterator<Item = BrokerId> {
        let followers = self.as_leader().into_iter().flat_map(|it| &it.followers);
        followers.filter(|it| it.is_needed()).map(|it| it.member.id)
    }
}
