//! Keeps deleted values out of the uploads of an old compacted log.
//!
//! Before tiering was enabled, each replica compacted by itself. Another one may have removed a tombstone that this leader
//! still has, together with its value. If that one uploads the rest of the log, a value in the bucket is never deleted.

use std::ops::Range;

use bytes::Bytes;
use model::Offset;
use replication::TierLeader;
use storage::{AbortedTransaction, LogConfig, Tombstones};
use wire::records::{BatchHeader, Entry};

use super::Task;
use super::upload::{read, unreadable};
use crate::error::TierError;

/// How many reads one step makes, so that a long log holds up no other step.
const STEP_READS: usize = 64;
/// The part of the cleaner's memory that each partition may take: all of them may have a backlog at once.
const MEMORY_DIVISOR: usize = 8;

/// The tombstones behind the next upload.
#[derive(Debug)]
pub(super) struct Lookahead {
    tombstones: Tombstones,
    /// The first offset that was not read yet.
    next: Offset,
}

/// Whether a batch may be compacted, and another replica may have removed a tombstone that came after it.
fn is_old(header: &BatchHeader, config: &LogConfig, now_ms: i64) -> bool {
    let age_ms = now_ms.saturating_sub(header.max_timestamp);
    config.cleanup.compact && age_ms >= config.delete_retention_ms.max(config.min_compaction_lag_ms)
}

fn is_committed_data(header: &BatchHeader, aborted: &[AbortedTransaction]) -> bool {
    let aborts = |it: &AbortedTransaction| {
        it.producer_id == header.producer_id
            && (it.first_offset..it.last_offset).contains(&header.base_offset)
    };
    let is_aborted = header.attributes.is_transactional() && aborted.iter().any(aborts);
    !header.attributes.is_control() && !is_aborted
}

impl Lookahead {
    /// What is uploaded of an entry.
    pub(super) fn apply(&self, entry: &Entry, config: &LogConfig, now_ms: i64) -> Bytes {
        match entry {
            Entry::Batch(batch)
                if !batch.header().attributes.is_control() && is_old(batch.header(), config, now_ms) =>
            {
                // No cleaner gets past a batch that cannot be decoded.
                let applied = self.tombstones.apply(batch, config);
                applied.unwrap_or_else(|_| batch.bytes().clone())
            }
            _ => entry.bytes().clone(),
        }
    }

    /// Reads on, and returns whether all committed and durable tombstones are noted.
    fn advance(&mut self, leader: &TierLeader) -> Result<bool, TierError> {
        let (log, end) = (leader.log.reader(), leader.stable_end.min(leader.synced_end));
        for _ in 0..STEP_READS {
            let mut rest = self.next..end;
            if rest.is_empty() {
                return Ok(true);
            }
            let entries = read(log, &mut rest)?;
            if entries.is_empty() {
                return Ok(true);
            }
            let aborted = log.aborted_transactions(self.next, rest.start);
            let aborted = aborted.map_err(|error| unreadable(self.next, error))?;
            for entry in entries {
                if let Entry::Batch(batch) = entry
                    && is_committed_data(batch.header(), &aborted)
                    && self.tombstones.note(&batch, &leader.config).is_err()
                {
                    // No cleaner has got past it, so every later tombstone is on all replicas.
                    return Ok(true);
                }
            }
            self.next = rest.start;
        }
        Ok(false)
    }
}

impl Task {
    /// Does a part of the reading that an upload needs, and returns whether it can begin. Only a backlog needs any.
    pub(super) fn look_ahead(
        &mut self,
        leader: &TierLeader,
        upload: Range<Offset>,
        now_ms: i64,
    ) -> Result<bool, TierError> {
        let is_backlog = |first: &Entry| match first {
            Entry::Batch(batch) => is_old(batch.header(), &leader.config, now_ms),
            Entry::Message(_) => true,
        };
        if !leader.config.cleanup.compact
            || !read(leader.log.reader(), &mut upload.clone())?
                .first()
                .is_some_and(is_backlog)
        {
            self.lookahead = None;
            return Ok(true);
        }
        let lookahead = self.lookahead.get_or_insert_with(|| {
            let secret = [self.random.bits(), self.random.bits()];
            Lookahead {
                tombstones: Tombstones::new(self.limits.cleaner.map_bytes / MEMORY_DIVISOR, secret),
                next: upload.end,
            }
        });
        // A tombstone in the upload itself reaches the bucket with its value.
        lookahead.tombstones.forget_below(upload.end);
        lookahead.next = lookahead.next.max(upload.end);
        lookahead.advance(leader)
    }
}
