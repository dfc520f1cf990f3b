//! Keeps deleted values out of the uploads of a compacted log from before tiering was enabled.
//!
//! Until then each replica compacted by itself. Another one may have removed a tombstone that this leader still has, together
//! with its value. If that one uploads the rest of the log, a value in the bucket is never deleted.

use bytes::Bytes;
use model::Offset;
use replication::TierLeader;
use storage::{LogConfig, Tombstones};
use wire::records::Entry;

use super::upload::read;
use super::{Step, Task};
use crate::error::TierError;

/// How many reads one step makes, so that a long log holds up no other step.
const STEP_READS: usize = 64;

/// The tombstones behind the next upload.
#[derive(Debug)]
pub(super) struct Lookahead {
    tombstones: Tombstones,
    /// The first offset that is not noted yet.
    next: Offset,
}

impl Lookahead {
    /// What is uploaded of an entry. No replica can have removed the tombstone of a young one.
    pub(super) fn apply(&self, entry: &Entry, config: &LogConfig, now_ms: i64) -> Bytes {
        let age_min_ms = config.delete_retention_ms.max(config.min_compaction_lag_ms);
        let is_old = now_ms.saturating_sub(entry.max_timestamp()) >= age_min_ms;
        match entry {
            Entry::Batch(batch) if is_old && !batch.header().attributes.is_control() => {
                // No cleaner gets past a batch that cannot be decoded.
                let applied = self.tombstones.apply(batch, config);
                applied.unwrap_or_else(|_| batch.bytes().clone())
            }
            _ => entry.bytes().clone(),
        }
    }

    /// Reads on towards `end`, and returns whether there is no more to note for now.
    fn advance(&mut self, leader: &TierLeader, end: Offset) -> Result<bool, TierError> {
        for _ in 0..STEP_READS {
            if self.next >= end {
                return Ok(true);
            }
            let entries = read(leader.log.reader(), &mut (self.next..end))?;
            if entries.is_empty() {
                return Ok(true);
            }
            for entry in entries {
                if let Entry::Batch(batch) = &entry
                    && !self.tombstones.note(batch, &leader.config).unwrap_or(false)
                {
                    return Ok(true);
                }
                self.next = Offset(entry.last_offset().0 + 1);
            }
        }
        Ok(false)
    }
}

impl Task {
    /// Whether another replica may lack a tombstone behind an upload that ends there.
    fn needs_lookahead(&self, leader: &TierLeader, upload_end: Offset) -> bool {
        leader.config.cleanup.compact
            && leader.lowest_follower_start.is_some()
            && upload_end < self.view.manifest.untiered_end
    }

    /// Whether a step takes the memory of a compaction, which the host grants to one task at a time.
    pub fn needs_memory(&self, step: &Step, leader: &TierLeader) -> bool {
        match step {
            Step::Upload(offsets) => self.needs_lookahead(leader, offsets.end),
            step => *step == Step::Compact,
        }
    }

    /// Frees what an upload can read again. The host calls it when there is no next step.
    pub fn rest(&mut self) {
        self.lookahead = None;
    }

    /// Does a part of the reading that an upload needs, and returns whether it can begin.
    pub(super) fn look_ahead(&mut self, leader: &TierLeader, upload_end: Offset) -> Result<bool, TierError> {
        if !self.needs_lookahead(leader, upload_end) {
            self.lookahead = None;
            return Ok(true);
        }
        let lookahead = self.lookahead.get_or_insert_with(|| {
            let secret = [self.random.bits(), self.random.bits()];
            Lookahead {
                tombstones: Tombstones::new(self.limits.cleaner.map_bytes, secret),
                next: upload_end,
            }
        });
        // A tombstone in the upload itself reaches the bucket with its value.
        lookahead.tombstones.forget_below(upload_end);
        lookahead.next = lookahead.next.max(upload_end);
        let committed_end = leader.stable_end.min(leader.synced_end);
        lookahead.advance(leader, committed_end.min(self.view.manifest.untiered_end))
    }
}
