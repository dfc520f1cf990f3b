//! Keeps deleted values out of the uploads of a compacted log from before tiering was enabled.
//!
//! Until then each replica compacted by itself. Another one may have removed a tombstone that this leader still has, together
//! with its value. If that one uploads the rest of the log, a value in the bucket is never deleted.

use std::ops::Range;

use bytes::Bytes;
use model::Offset;
use replication::TierLeader;
use storage::{LogConfig, Tombstones};
use wire::records::{Batch, Entry};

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

/// Whether a cleaner may have removed it. `delete.retention.ms` sets no bound: it counts by the broker's clock, not the producer's.
fn is_cleanable(entry: &Entry, config: &LogConfig, now_ms: i64) -> bool {
    let lag_ms = config.min_compaction_lag_ms;
    lag_ms == 0 || now_ms.saturating_sub(entry.max_timestamp()) >= lag_ms
}

/// Messages of older formats are converted, as by the cleaner. No cleaner gets past an entry that cannot be decoded.
fn to_batch(entry: &Entry, config: &LogConfig) -> Option<Batch> {
    match entry {
        Entry::Batch(batch) => Some(batch.clone()),
        Entry::Message(message) => message.to_batch(config.decompression_limit).ok(),
    }
}

impl Lookahead {
    /// What is uploaded of an entry.
    pub(super) fn apply(&self, entry: &Entry, config: &LogConfig, now_ms: i64) -> Bytes {
        let batch = to_batch(entry, config)
            .filter(|it| is_cleanable(entry, config, now_ms) && !it.header().attributes.is_control());
        let changed = batch.and_then(|batch| {
            let applied = self.tombstones.apply(&batch, config);
            applied.ok().filter(|applied| applied != batch.bytes())
        });
        changed.unwrap_or_else(|| entry.bytes().clone())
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
                let batch = to_batch(&entry, &leader.config);
                if !batch.is_some_and(|it| self.tombstones.note(&it, &leader.config).unwrap_or(false)) {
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
        // A cleaner stops at the first record that is too young.
        let is_reached = |first: Vec<Entry>| first.iter().any(|it| is_cleanable(it, &leader.config, now_ms));
        if !self.needs_lookahead(leader, upload_end) || !is_reached(read(leader.log.reader(), &mut upload)?) {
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
