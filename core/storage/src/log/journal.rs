//! What the journal of the directory has beyond the end that recovery found.

use bytes::Bytes;
use model::Offset;
use wire::records::{Batch, BatchHeader, Entry, batches, entries};

use super::open::RecoveryReport;
use super::{AppendError, FirstBatch, Log, ReadError};
use crate::journal::JournalRows;

/// What the log had of the journal already.
struct Known {
    /// The newest batch, until it is compared.
    newest: Option<Batch>,
    compacted_upto: Offset,
}

impl Log {
    /// Appends what the log does not have. What makes no sense ends it, and is reported.
    pub(super) fn replay(
        &mut self,
        rows: &JournalRows,
        compacted_upto: Offset,
        report: &mut RecoveryReport,
        now_ms: i64,
    ) -> Result<(), ReadError> {
        let mut known = Known {
            newest: None,
            compacted_upto,
        };
        for row in rows.batches() {
            let (base_offset, row) = row?;
            let end = self.log_end_offset();
            if base_offset > end {
                report.damaged_at = Some(end);
                report.journal_fault = Some(format!(
                    "the journal continues at offset {base_offset}, past the log end offset {end}"
                ));
                break;
            }
            match self.replay_row(&row, &mut known, now_ms) {
                Ok(bytes) => report.replayed_bytes += bytes,
                Err(AppendError::Disk(error)) => return Err(error.into()),
                Err(error) => {
                    report.journal_fault = Some(format!("the journal does not match the log: {error}"));
                    break;
                }
            }
        }
        Ok(())
    }

    /// The bytes appended.
    fn replay_row(&mut self, row: &Bytes, known: &mut Known, now_ms: i64) -> Result<u64, AppendError> {
        let mut appended = 0;
        for entry in entries(row) {
            let entry = entry.map_err(AppendError::Corrupt)?;
            if entry.last_offset() < self.log_end_offset() {
                known.newest = match entry {
                    // What compaction has been over is not what it was.
                    Entry::Batch(batch) if batch.header().base_offset >= known.compacted_upto => Some(batch),
                    // Of a message of an old format there are only copies: nobody writes another one in its place.
                    _ => None,
                };
                continue;
            }
            if let Some(known) = known.newest.take() {
                self.check_known(&known)?;
            }
            // One at a time, so that segments roll where they must.
            appended += self.append_as_follower(entry.bytes(), now_ms)?.bytes as u64;
        }
        Ok(appended)
    }

    /// What the log has of the journal is the same there, or what compaction has left of it: nobody has written to the log
    /// without knowing of the journal.
    fn check_known(&self, batch: &Batch) -> Result<(), AppendError> {
        let base_offset = batch.header().base_offset;
        if base_offset < self.log_start_offset() {
            // It has left the log since.
            return Ok(());
        }
        let next = self.reader().first_batch_from(base_offset)?;
        if next.is_none_or(|next| next > batch.header().last_offset()) {
            // Nobody has written anything there, and compaction has left nothing.
            return Ok(());
        }
        // What compaction leaves of a batch is rarely larger, and never by much.
        let most = batch.bytes().len().saturating_mul(4);
        let read = self.read(base_offset, most, self.log_end_offset(), FirstBatch::Limited)?;
        let found = batches(&read.records.to_bytes()?).next();
        if found.is_some_and(|found| found.is_ok_and(|found| is_left_of(&found, batch))) {
            return Ok(());
        }
        Err(AppendError::OffsetOrder {
            found: base_offset,
            log_end_offset: self.log_end_offset(),
        })
    }

    /// The start that the checkpoint tells, applied to what was replayed.
    pub(super) fn start_at(
        &mut self,
        offset: Offset,
        report: &mut RecoveryReport,
        now_ms: i64,
    ) -> Result<(), ReadError> {
        let end = self.log_end_offset();
        if offset > end {
            report.fault(|| {
                format!(
                    "the checkpointed log start offset {offset} is past the log end offset {end}; deleted \
                     all records"
                )
            });
            self.truncate_fully_and_start_at(offset, now_ms)?;
        }
        self.set_log_start_offset(offset);
        Ok(())
    }
}

/// Whether a batch is another one, or what compaction leaves of it: that has fewer records than its offsets span, or a delete
/// horizon, which nothing else has, and begins and ends where the other one does.
fn is_left_of(found: &Batch, batch: &Batch) -> bool {
    if found.bytes() == batch.bytes() {
        return true;
    }
    let (found, header) = (found.header(), batch.header());
    let is_compacted = found.attributes.has_delete_horizon() || found.check_count().is_err();
    let identity = |header: &BatchHeader| {
        let producer = (header.producer_id, header.producer_epoch, header.base_sequence);
        (
            header.base_offset,
            header.last_offset_delta,
            header.leader_epoch,
            producer,
        )
    };
    is_compacted && identity(found) == identity(header)
}
