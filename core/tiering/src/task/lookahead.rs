//! Keeps deleted values out of the uploads of a compacted log from before tiering was enabled.
//!
//! Until then each replica compacted by itself. Another one may have removed a tombstone that this leader still has, together
//! with its value. If that one uploads the rest of the log, a value in the bucket is never deleted.

use std::ops::Range;

use bytes::Bytes;
use model::Offset;
use replication::TierLeader;
use storage::{LogConfig, Tombstones};
use wire::records::Entry;

use super::upload::{read, unreadable};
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

/// No replica can have removed the tombstone of a younger record.
fn is_old(entry: &Entry, config: &LogConfig, now_ms: i64) -> bool {
    now_ms.saturating_sub(entry.max_timestamp())
        >= config.delete_retention_ms.max(config.min_compaction_lag_ms)
}

impl Lookahead {
    /// What is uploaded of an entry.
    pub(super) fn apply(&self, entry: &Entry, config: &LogConfig, now_ms: i64) -> Bytes {
        match entry {
            Entry::Batch(batch)
                if is_old(entry, config, now_ms) && !batch.header().attributes.is_control() =>
            {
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
            let log = leader.log.reader();
            // A gap may have held the marker that aborts a tombstone.
            log.check_no_gap(self.next, leader.stable_end)
                .map_err(|error| unreadable(self.next, error))?;
            let entries = read(log, &mut (self.next..end))?;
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

    /// Whether a step may read ahead. That takes as much memory as a compaction, so the host lets one task do it at a time.
    pub fn may_look_ahead(&self, step: &Step, leader: &TierLeader) -> bool {
        matches!(step, Step::Upload(offsets) if self.needs_lookahead(leader, offsets.end))
    }

    /// Whether it holds that memory.
    pub fn is_looking_ahead(&self) -> bool {
        self.lookahead.is_some()
    }

    /// Frees what an upload can read again. The host calls it when the uploads pause.
    pub fn rest(&mut self) {
        self.lookahead = None;
    }

    /// Does a part of the reading that an upload needs, and returns whether it can begin.
    pub(super) fn look_ahead(
        &mut self,
        leader: &TierLeader,
        mut upload: Range<Offset>,
        now_ms: i64,
    ) -> Result<bool, TierError> {
        let upload_end = upload.end;
        let begins_old = |first: Vec<Entry>| first.iter().any(|it| is_old(it, &leader.config, now_ms));
        if !self.needs_lookahead(leader, upload_end) || !begins_old(read(leader.log.reader(), &mut upload)?) {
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
