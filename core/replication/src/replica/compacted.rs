//! Detects a follower of a compacted log that may have missed deletions.
//!
//! The cleaner removes tombstones and transaction markers after `delete.retention.ms`, without waiting for offline replicas. A
//! follower that has a record but not its tombstone would bring the key back, and one that lacks an abort marker would serve
//! aborted records. Such a follower must replicate the log again from the start, and meanwhile its leader removes none that it
//! lacks.

use bytes::Bytes;
use model::Offset;
use wire::records::{Entry, batches, entries};

use super::leading::Follower;
use super::{Following, LeadersMarks, Replica};

/// A pause shorter than this never ends a [`FullSync`]: with a tiny `delete.retention.ms` none would complete.
const PAUSE_MIN_MS: i64 = 60_000;

/// Replication that began with an empty log. What it has fetched was in the leader's log a moment ago, however old the
/// records are, so their tombstones are still to come.
#[derive(Clone, Copy, Debug)]
pub(super) struct FullSync {
    /// Another leader may have compacted further, and so may this one in another epoch.
    following: Following,
    /// When the records that arrived last were requested.
    fetched_ms: i64,
}

impl<P, F: Clone> Replica<P, F> {
    /// The lowest log end offset of this leader's followers that may be in a [`FullSync`], which looks for no missed deletions.
    pub(super) fn lowest_in_full_sync(&self) -> Option<Offset> {
        let followers = self.as_leader()?.followers.iter();
        followers.filter(|it| it.is_in_full_sync).map(Follower::end).min()
    }

    /// Whether the log has to be emptied instead of appending these records. Never so for a replica that can be elected
    /// cleanly: that has everything below the leader's high watermark.
    pub(super) fn may_have_missed_deletions(
        &mut self,
        following: Following,
        records: &Bytes,
        marks: LeadersMarks,
        now_ms: i64,
    ) -> bool {
        let (config, end) = (self.log.config(), self.log.log_end_offset());
        // A new leader's high watermark may still be behind what was compacted in earlier epochs. A replica that is not
        // electable cannot become so before it has reached the leader's epoch.
        let is_before_epoch = || {
            batches(records)
                .map_while(Result::ok)
                .take(1)
                .all(|it| it.header().leader_epoch < following.leader_epoch)
        };
        if !config.cleanup.compact
            || (end >= marks.high_watermark && (self.is_electable || !is_before_epoch()))
        {
            self.full_sync = None;
            return false;
        }
        if records.is_empty() {
            return false;
        }
        let pause_max_ms = config.delete_retention_ms.max(PAUSE_MIN_MS);
        let continues = self.full_sync.take().is_some_and(|sync| {
            sync.following == following && now_ms.saturating_sub(sync.fetched_ms) <= pause_max_ms
        });
        if continues || end == self.log.log_start_offset() {
            self.full_sync = Some(FullSync {
                following,
                fetched_ms: now_ms.saturating_sub(marks.age_ms),
            });
            return false;
        }
        // What was removed came after this log's newest record, and stayed for at least `delete.retention.ms`.
        let horizon_ms = now_ms.saturating_sub(config.delete_retention_ms);
        has_gap(records, end) && !self.log.has_append_after(horizon_ms)
    }
}

/// Whether offsets from `next` on are missing between or inside the batches.
fn has_gap(records: &Bytes, mut next: Offset) -> bool {
    entries(records).map_while(Result::ok).any(|entry| {
        let expected = std::mem::replace(&mut next, Offset(entry.last_offset().0.saturating_add(1)));
        match entry {
            Entry::Batch(batch) => {
                let header = batch.header();
                header.base_offset > expected || header.record_count <= header.last_offset_delta
            }
            _ => false,
        }
    })
}
