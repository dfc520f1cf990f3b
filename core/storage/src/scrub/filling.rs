//! Judges what a peer has for a hole: whether it is sound, of the same history, and complete. Writes nothing.

use bytes::Bytes;
use model::Offset;
use wire::records::{BatchError, TimestampType, entries};

use super::{Findings, Hole, SealedSegment};
use crate::log::LogToClean;
use crate::segment::{Scanned, first_offset, parse_entry};

/// How much a peer's batches are like those that were damaged; the better one first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Likeness {
    /// They fill the hole exactly.
    Same,
    /// The peer has compacted them differently, in a way that changes no key's newest value.
    Compacted,
}

/// Why a peer's batches are not taken.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unfit {
    /// They are not sound.
    #[error("its replica is also corrupt: {0}")]
    Damaged(#[from] BatchError),
    /// They are of another history.
    #[error("its replica has diverged: {0}")]
    Different(String),
    /// Some are missing.
    #[error("its replica is missing some of these records")]
    Incomplete,
    /// It has records that compaction has removed here, perhaps along with their tombstones.
    #[error("its replica is less compacted and could restore deleted records")]
    LessCompacted,
    /// It may have dropped tombstones for records that are still here.
    #[error("its replica is more compacted and may be missing tombstones older than delete.retention.ms")]
    MoreCompacted,
}

/// See the module. A clone of one that has taken nothing serves for another peer, or another attempt.
#[derive(Clone, Debug)]
pub struct Filling {
    sealed: SealedSegment,
    pub(super) hole: Hole,
    log_start: Offset,
    compacted_upto: Offset,
    /// Whether no tombstone or marker of the hole can have expired on any replica.
    is_young: bool,
    /// The least offset that may follow.
    next: Offset,
    bytes: u64,
    /// Without the batches that compaction has emptied.
    bytes_with_records: u64,
    has_gaps: bool,
    has_transactions: bool,
}

impl Findings {
    /// A filling for each hole. Compaction has been in the log up to `compacted_upto`. May wait for the disk.
    pub fn fillings(&self, log: &LogToClean, compacted_upto: Offset, now_ms: i64) -> Vec<Filling> {
        let previous = self.sealed.previous.as_ref();
        let previous_ms = previous
            .and_then(|it| it.largest_timestamp().ok()?)
            .map(|(ms, _)| ms);
        let ahead_ms = match log.config.timestamp_type {
            TimestampType::CreateTime => log.config.timestamp_after_max_ms,
            TimestampType::LogAppendTime => 0,
        };
        let expired_ms = now_ms.saturating_sub(log.config.delete_retention_ms);
        let filling = |hole: &Hole| Filling {
            sealed: SealedSegment {
                config: log.config.clone(),
                ..self.sealed.clone()
            },
            hole: hole.clone(),
            log_start: log.reader.log_start_offset(),
            compacted_upto,
            is_young: hole
                .before_ms
                .or(previous_ms)
                .is_some_and(|ms| ms.saturating_sub(ahead_ms) > expired_ms),
            next: hole.offsets.start,
            bytes: 0,
            bytes_with_records: 0,
            has_gaps: false,
            has_transactions: false,
        };
        self.holes.iter().map(filling).collect()
    }
}

impl Filling {
    /// The offset to fetch from next; `None` once the end of the hole is reached.
    pub fn wants(&self) -> Option<Offset> {
        Some(self.next.max(self.log_start)).filter(|next| *next < self.hole.offsets.end)
    }

    /// Takes committed batches that a peer has sent for [`Filling::wants`]. Each call gets further, or fails.
    pub fn take(&mut self, records: &Bytes) -> Result<(), Unfit> {
        self.take_each(records, |_, _| ())
    }

    pub(super) fn take_each(
        &mut self,
        records: &Bytes,
        mut keep: impl FnMut(&Scanned, Bytes),
    ) -> Result<(), Unfit> {
        let (asked, end) = (self.wants(), self.hole.offsets.end);
        for entry in entries(records) {
            let Some(wanted) = self.wants() else { break };
            let entry = match entry {
                // An answer may end anywhere.
                Err(BatchError::Truncated { .. }) => break,
                entry => entry?,
            };
            entry.verify_crc()?;
            let batch = parse_entry(entry.bytes(), 0, entry.bytes().len() as u64)?;
            self.has_gaps |= first_offset(&entry) > wanted;
            if batch.base_offset >= end {
                self.next = end;
                break;
            }
            if let Some(fault) = self.sealed.misplaced(&batch, self.next..end) {
                return Err(Unfit::Different(fault));
            }
            self.next = batch.next_offset();
            self.bytes += batch.size;
            if batch.header.is_none_or(|header| header.record_count > 0) {
                self.bytes_with_records += batch.size;
            }
            self.has_transactions |= batch.header.is_some_and(|it| it.attributes.is_transactional());
            keep(&batch, entry.bytes().clone());
        }
        match self.wants() == asked {
            true => Err(Unfit::Incomplete),
            false => Ok(()),
        }
    }

    /// Whether the hole is a gap in a tiered log, and no record was taken for it.
    pub fn confirms_gap(&self) -> bool {
        self.sealed.config.tier.is_some() && self.hole.positions.is_empty() && self.bytes_with_records == 0
    }

    /// Whether all that was taken may stand in the place of the hole.
    pub fn verdict(&self) -> Result<Likeness, Unfit> {
        let Hole {
            positions, offsets, ..
        } = &self.hole;
        let room = positions.end - positions.start;
        let is_at_end = offsets.end == self.sealed.end;
        let was_compacted = offsets.start < self.compacted_upto;
        if self.wants().is_some() {
            return Err(Unfit::Incomplete);
        }
        if self.bytes == room && room > 0 || is_at_end && offsets.is_empty() {
            return Ok(Likeness::Same);
        }
        let config = &self.sealed.config;
        if !config.is_compacted_locally() && !was_compacted {
            // A file may have been cut, and records before the start of the log are not to be had.
            let is_size_unknown = is_at_end || offsets.start < self.log_start;
            match (self.has_gaps, is_size_unknown) {
                (false, true) => return Ok(Likeness::Same),
                // Both were compacted before they were tiered, and the cleaner's checkpoint is lost.
                _ if config.cleanup.compact && self.confirms_gap() => {
                    return Ok(Likeness::Compacted);
                }
                // The peer may have been compacted further before it was tiered.
                _ if config.cleanup.compact => {}
                (true, _) => return Err(Unfit::Incomplete),
                (false, false) => {
                    return Err(Unfit::Different(format!("{} bytes, expected {room}", self.bytes)));
                }
            }
        }
        // Noting a delete horizon makes a batch larger too.
        let may_grow = self.is_young && !was_compacted && !self.has_transactions;
        if self.bytes_with_records > room && !may_grow {
            return Err(Unfit::LessCompacted);
        }
        // A tombstone is not missed where nothing is left here that it deletes.
        let needs_no_tombstone = offsets.end <= self.compacted_upto || offsets.start <= self.log_start;
        match self.is_young || needs_no_tombstone {
            true => Ok(Likeness::Compacted),
            false => Err(Unfit::MoreCompacted),
        }
    }
}
