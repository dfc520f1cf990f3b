//! Uploads a local segment. Every batch is verified first, so corruption is never copied.

use std::ops::Range;

use model::Offset;
use replication::TierLeader;
use storage::FirstBatch;
use wire::records::{BatchError, entries};

use super::{Done, Task};
use crate::bucket::Bucket;
use crate::error::TierError;
use crate::segment::SegmentWriter;

/// How much is read from the disk at a time.
const READ_BYTES: usize = 1 << 20;

impl Task {
    pub(super) async fn upload(
        &mut self,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        offsets: Range<Offset>,
        now_ms: i64,
    ) -> Result<Done, TierError> {
        let (log, name) = (leader.log.reader(), self.new_name(offsets.start));
        // Including those whose markers are in later segments.
        let aborted = log.aborted_transactions(offsets.start, offsets.end)?;
        let producers = leader.log.state_at(offsets.end)?.producers;
        let mut writer = SegmentWriter::new(bucket, &self.view.dir, self.limits, (name, offsets.end), now_ms);
        let mut next = offsets.start;
        while next < offsets.end {
            let read = log.read(next, READ_BYTES, offsets.end, FirstBatch::Whole)?;
            let bytes = read.records.to_bytes().map_err(storage::ReadError::Disk)?;
            if bytes.is_empty() {
                // Compaction or a mirror has left a gap.
                break;
            }
            let from = next;
            for entry in entries(&bytes) {
                let corrupt = |cause: &dyn std::fmt::Display| {
                    TierError::Log(format!("the log is corrupt at offset {next}: {cause}"))
                };
                let entry = match entry {
                    Err(BatchError::Truncated { .. }) if next > from => break,
                    entry => entry
                        .and_then(|it| it.verify_crc().map(|()| it))
                        .map_err(|error| corrupt(&error))?,
                };
                if !(next..offsets.end).contains(&entry.last_offset()) {
                    return Err(corrupt(&"offsets are out of order"));
                }
                next = Offset(entry.last_offset().0 + 1);
                writer.add(entry.bytes(), next, entry.max_timestamp()).await?;
            }
        }
        self.staged = Some(writer.finish(&aborted, &producers).await?);
        Ok(Done::Nothing)
    }
}
