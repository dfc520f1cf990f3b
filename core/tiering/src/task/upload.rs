//! Uploads a local segment. It is verified first, because the other replicas delete theirs once the bucket has it.

use std::ops::Range;

use model::Offset;
use replication::TierLeader;
use storage::{AbortCheck, FirstBatch, LogReader, ReadError};
use wire::records::{BatchError, Entry, entries};

use super::{Done, Task};
use crate::bucket::Bucket;
use crate::error::TierError;
use crate::segment::SegmentWriter;

/// How much is read from the disk at a time.
const READ_BYTES: usize = 1 << 20;
/// How many such reads look for the markers of transactions that end after the segment.
const MARKER_READS: usize = 64;

fn damaged(offset: Offset, cause: impl std::fmt::Display) -> TierError {
    let cause = cause.to_string();
    TierError::Damaged { offset, cause }
}

pub(super) fn unreadable(offset: Offset, error: ReadError) -> TierError {
    match error {
        ReadError::OutOfRange { .. } => error.into(),
        error => damaged(offset, error),
    }
}

/// The next verified batches within `offsets`, whose start moves behind them. None where compaction or a mirror has left a gap.
pub(super) fn read(log: &LogReader, offsets: &mut Range<Offset>) -> Result<Vec<Entry>, TierError> {
    let read = log.read(offsets.start, READ_BYTES, offsets.end, FirstBatch::Whole);
    let bytes = read.and_then(|it| it.records.to_bytes().map_err(ReadError::Disk));
    let (bytes, mut all) = (
        bytes.map_err(|error| unreadable(offsets.start, error))?,
        Vec::new(),
    );
    for entry in entries(&bytes) {
        let entry = match entry {
            Err(BatchError::Truncated { .. }) if !all.is_empty() => break,
            entry => entry
                .and_then(|it| it.verify_crc().map(|()| it))
                .map_err(|error| damaged(offsets.start, error))?,
        };
        if !offsets.contains(&entry.last_offset()) {
            return Err(damaged(offsets.start, "offsets are out of order"));
        }
        offsets.start = Offset(entry.last_offset().0 + 1);
        all.push(entry);
    }
    Ok(all)
}

fn check_abort(check: &mut AbortCheck, log: &LogReader, entry: &Entry) -> Result<(), TierError> {
    match entry {
        Entry::Batch(batch) if !check.passes(batch) => {
            let marker = batch.header().base_offset;
            let error = ReadError::UnlistedAbort {
                segment: log.segment_start(marker),
                marker,
            };
            let remedy = "stop this broker and replace that file with a one-byte file; the index is rebuilt at startup";
            Err(damaged(marker, format_args!("{error}; {remedy}")))
        }
        _ => Ok(()),
    }
}

fn check_no_gap_before(leader: &TierLeader, tiered_end: Offset, start: Offset) -> Result<(), TierError> {
    match leader.lowest_follower_start {
        Some((_, holder)) if tiered_end.max(leader.replicated_start()) < start => {
            Err(TierError::NotUploaded {
                first: tiered_end,
                last: Offset(start.0 - 1),
                holder,
            })
        }
        _ => Ok(()),
    }
}

fn check_no_gap_after(leader: &TierLeader, Range { start, end }: Range<Offset>) -> Result<(), TierError> {
    let log = leader.log.reader();
    // Only another replica could tell a loss from a compaction whose checkpoint is lost.
    let is_excused = leader.config.cleanup.compact && leader.lowest_follower_start.is_none();
    match !is_excused && log.short_segments().contains(&log.segment_start(start)) {
        true => Err(damaged(
            start,
            format_args!("records are missing before offset {end}"),
        )),
        false => Ok(()),
    }
}

impl Task {
    pub(super) async fn upload(
        &mut self,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        offsets: Range<Offset>,
        now_ms: i64,
    ) -> Result<Done, TierError> {
        let (log, name, Range { start, end }) = (leader.log.reader(), self.new_name(offsets.start), offsets);
        check_no_gap_before(leader, self.view.manifest.end, start)?;
        check_no_gap_after(leader, start..end)?;
        if !self.look_ahead(leader, start..end, now_ms)? {
            return Ok(Done::Nothing);
        }
        // Including those whose markers are in later segments.
        let aborted = log
            .aborted_transactions(start, end)
            .map_err(|error| unreadable(start, error))?;
        let producers = leader
            .log
            .state_at(end)
            .map_err(|error| unreadable(start, error))?
            .producers;
        let mut writer = SegmentWriter::new(bucket, &self.view.dir, self.limits, (name, end), now_ms);
        let (mut check, mut rest) = (AbortCheck::new(&aborted), start..end);
        while !rest.is_empty() {
            let entries = read(log, &mut rest)?;
            if entries.is_empty() {
                break;
            }
            for entry in entries {
                check_abort(&mut check, log, &entry)?;
                let lookahead = self.lookahead.as_ref();
                let applied = lookahead.map(|it| it.apply(&entry, &leader.config, now_ms));
                writer
                    .add(
                        applied.as_ref().unwrap_or(entry.bytes()),
                        Offset(entry.last_offset().0 + 1),
                        entry.max_timestamp(),
                    )
                    .await?;
            }
        }
        let mut later = end..log.log_end_offset();
        for _ in 0..MARKER_READS {
            if !check.awaits_marker() || later.is_empty() {
                break;
            }
            let is_marker =
                |it: &&Entry| matches!(it, Entry::Batch(batch) if batch.header().attributes.is_control());
            read(log, &mut later)?
                .iter()
                .filter(is_marker)
                .try_for_each(|it| check_abort(&mut check, log, it))?;
        }
        self.staged = Some(writer.finish(&aborted, &producers).await?);
        Ok(Done::Nothing)
    }
}
