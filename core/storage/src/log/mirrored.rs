//! Copies of another cluster's batches: they keep offsets, times and bytes, and are appended where the log ends or not at all
//! (`docs/design/replication.md`).
//!
//! They are judged by whether they can be read. What only governs new records (keys, times, the codec) was the source's
//! business.

use std::io::IoSlice;

use bytes::Bytes;
use model::{LeaderEpoch, Offset};
use wire::records::{
    Attributes, BATCH_HEADER_SIZE, Batch, BatchHeader, BatchPrefix, Codec, ControlRecordType, NewTimestamps,
    Producer, batches,
};

use super::append::{JudgedBatches, Plan};
use super::validate::Judged;
use super::{AppendError, Appended, CompressedCheck, Log, LogConfig, Origin, RecordFault};
use crate::producers::marker_of;
use crate::segment::{can_hold, is_leap};

/// No copy has a higher offset: as many again are left for producers, and no sum of an offset and a count overflows.
const OFFSET_MAX: i64 = 1 << 62;

impl JudgedBatches {
    /// Judges copies for a log that ends at `after`. With no batches, appending them only asks whether it does.
    pub fn judge_copies(
        records: &Bytes,
        config: &LogConfig,
        after: Offset,
        now_ms: i64,
    ) -> Result<JudgedBatches, AppendError> {
        let (mut judged, mut next, mut first) = (Vec::new(), after, None);
        for batch in batches(records) {
            let batch = batch.map_err(AppendError::Corrupt)?;
            let (size, limit) = (batch.bytes().len(), config.max_message_bytes);
            if size as u64 > u64::from(limit) {
                return Err(AppendError::TooLarge { size, limit });
            }
            batch.verify_crc().map_err(AppendError::Corrupt)?;
            let header = *batch.header();
            check_header(&batch, next).map_err(AppendError::Batch)?;
            let (first, last) = (*first.get_or_insert(header.base_offset), header.last_offset());
            if !can_hold(first, last) {
                return Err(AppendError::WiderThanSegment { first, last });
            }
            next = header.next_offset();
            judged.push(Judged {
                unpacked: check_records(&batch, config)?,
                batch,
                timestamps: NewTimestamps::Keep,
                max_timestamp: header.max_timestamp,
            });
        }
        Ok(JudgedBatches {
            batches: judged,
            origin: Origin::Client,
            now_ms,
            append_time: false,
            mirrored_after: Some(after),
        })
    }

    /// How many records there are, if they are copies: their offsets do not tell.
    pub fn copied_records(&self) -> Option<u64> {
        let count = |it: &Judged| u64::from(it.batch.header().record_count.unsigned_abs());
        self.mirrored_after.map(|_| self.batches.iter().map(count).sum())
    }
}

/// `next` is the least offset that the batch may have.
fn check_header(batch: &Batch, next: Offset) -> Result<(), String> {
    let header = batch.header();
    let (base, attributes) = (header.base_offset, header.attributes);
    let (count, span) = (header.record_count, i64::from(header.last_offset_delta) + 1);
    if base < next {
        Err(format!(
            "mirrored batch at offset {base}, expected at least {next}"
        ))
    } else if span < 1 || !(0..=span).contains(&i64::from(count)) {
        Err(format!(
            "invalid record count {count} for a range of {span} offsets"
        ))
    } else if base.0 > OFFSET_MAX - span {
        Err(format!(
            "mirrored batch at offset {base} exceeds the maximum offset {OFFSET_MAX}"
        ))
    } else if attributes.unknown_bits() != 0 {
        Err("unknown attribute bits are set".to_owned())
    } else if header.producer_id != Producer::NONE.id {
        Err("a mirrored batch must not have a producer id".to_owned())
    } else if (attributes.is_transactional() || attributes.is_control()) && !is_commit(batch) {
        Err(
            "a mirrored batch must not be transactional or a control batch, except for a commit marker"
                .to_owned(),
        )
    } else {
        Ok(())
    }
}

/// One without a producer ends no transaction: it only takes readers over a gap.
fn is_commit(batch: &Batch) -> bool {
    let header = batch.header();
    header.attributes == Attributes::default().transactional().control()
        && header.last_offset_delta == 0
        && marker_of(batch).is_some_and(|marker| marker.kind == ControlRecordType::Commit)
}

/// Whether the records are all there, at rising offsets within their batch. Yields how many bytes were unpacked.
fn check_records(batch: &Batch, config: &LogConfig) -> Result<usize, AppendError> {
    let header = batch.header();
    let codec = header.attributes.codec().map_err(AppendError::CorruptRecords)?;
    let is_trusted = config.compressed_check == CompressedCheck::Header && !config.cleanup.compact;
    if codec != Codec::None && is_trusted {
        return Ok(0);
    }
    let mut records = batch.unpacked(config.decompression_limit)?;
    let mut before = -1;
    let fault = records.find(|index, record| {
        let delta = record.offset_delta;
        let message = match header.place_of(index, delta, record.timestamp_delta) {
            Ok(_) if before < delta && delta <= header.last_offset_delta => {
                before = delta;
                return None;
            }
            Ok(_) => format!("invalid offset delta {delta} of record {index}"),
            Err(error) => error.to_string(),
        };
        Some(RecordFault { index, message })
    })?;
    match fault {
        None => Ok(records.unpacked_bytes()),
        Some(fault) => Err(AppendError::Records {
            message: fault.message.clone(),
            faults: vec![fault],
        }),
    }
}

impl Log {
    /// Appends copies, in one write.
    #[cold]
    pub(super) fn append_copies(
        &mut self,
        judged: &JudgedBatches,
        after: Offset,
        leader_epoch: LeaderEpoch,
    ) -> Result<Appended, AppendError> {
        let log_end_offset = self.view.log_end_offset;
        if after != log_end_offset {
            return Err(AppendError::EndsElsewhere {
                after,
                log_end_offset,
            });
        }
        let copies: Vec<&Batch> = judged.batches.iter().map(|judged| &judged.batch).collect();
        let (Some(first), Some(last)) = (copies.first(), copies.last()) else {
            // As if all that is there had been sent again.
            return Ok(Appended {
                first_offset: after,
                last_offset: Offset(after.0.saturating_sub(1)),
                log_append_time_ms: None,
                duplicate: true,
                bytes: 0,
            });
        };
        let (first, last) = (first.header(), last.header().last_offset());
        let mut bridged = 0;
        if !can_hold(after, last) && !is_leap(after, first.base_offset) {
            // The gap is too narrow for a leap, and too wide for one segment with what follows.
            let bridge = empty_before(first)?;
            bridged = self.write_copies(&[&bridge], leader_epoch, judged.now_ms)?.bytes;
        }
        let mut appended = self.write_copies(&copies, leader_epoch, judged.now_ms)?;
        appended.bytes += bridged;
        Ok(appended)
    }

    fn write_copies(
        &mut self,
        copies: &[&Batch],
        leader_epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let mut plan = Plan::after(self.latest_epoch());
        plan.begin_epoch(leader_epoch, self.view.log_end_offset);
        let mut prefixes = Vec::with_capacity(copies.len());
        for batch in copies {
            let (base_offset, max_timestamp) = (batch.header().base_offset, batch.header().max_timestamp);
            plan.add(batch, base_offset, max_timestamp, leader_epoch);
            prefixes.push(BatchPrefix::new(
                batch,
                base_offset,
                leader_epoch,
                NewTimestamps::Keep,
            ));
        }
        // One buffer: there may be tens of thousands of small batches, and a call takes few slices.
        let mut bytes = Vec::with_capacity(copies.iter().map(|batch| batch.bytes().len()).sum());
        for (batch, prefix) in copies.iter().zip(&prefixes) {
            bytes.extend_from_slice(prefix.as_bytes());
            bytes.extend_from_slice(batch.bytes().get(prefix.as_bytes().len()..).unwrap_or_default());
        }
        self.write(plan, &[IoSlice::new(&bytes)], now_ms)
    }
}

/// A batch without records and without a time, at the offset before another.
fn empty_before(next: &BatchHeader) -> Result<Batch, AppendError> {
    let header = BatchHeader {
        base_offset: Offset(next.base_offset.0 - 1),
        // The length counts what follows it: all but the first 12 bytes.
        batch_length: i32::try_from(BATCH_HEADER_SIZE - 12).unwrap_or_default(),
        attributes: Default::default(),
        last_offset_delta: 0,
        base_timestamp: -1,
        max_timestamp: -1,
        record_count: 0,
        ..*next
    };
    Batch::parse(&Bytes::copy_from_slice(&header.sealed(&[]).to_bytes())).map_err(AppendError::Corrupt)
}
