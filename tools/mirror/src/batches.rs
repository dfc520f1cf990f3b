//! What the target gets of a fetch: the committed batches without their producers, in the format of today.
//!
//! Records are unpacked only where they are of an old format, or where a batch begins before what is wanted.

use std::collections::BTreeSet;
use std::error::Error;

use bytes::Bytes;
use model::Offset;
use wire::messages::fetch::PartitionData;
use wire::records::legacy::Message;
use wire::records::{
    Attributes, Batch, BatchBuilder, BatchError, BatchHeader, Codec, Compression, ControlRecordType,
    DecompressionLimit, EndTransactionMarker, Entry, Producer, TimestampType, entries,
};

use crate::topics::Pair;

type Fault = Box<dyn Error>;

/// Old messages that are not compressed are gathered into batches of about this size.
const GATHERED: usize = 64 << 10;

/// How far a batch may unpack: as far as a broker lets it.
pub(crate) fn limit() -> DecompressionLimit {
    DecompressionLimit::of_records(100 << 20)
}

/// What the batch at the end of a copy is known by. The source has the same one there, unless its log was replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Seam {
    last_offset: i64,
    pub(crate) max_timestamp: i64,
    /// The number of its records, unless compaction has taken some.
    full: Option<i32>,
}

impl Seam {
    /// That of a batch; one that only fills a gap has none.
    pub(crate) fn of(header: &BatchHeader) -> Option<Seam> {
        let is_full = i64::from(header.record_count) == i64::from(header.last_offset_delta) + 1;
        (records_in(header) > 0 || header.max_timestamp >= 0).then_some(Seam {
            last_offset: header.last_offset().0,
            max_timestamp: header.max_timestamp,
            full: is_full.then_some(header.record_count),
        })
    }

    /// Whether the source's first batch from this one's last offset on shows another log. One that begins before the log's
    /// `start` was copied in part, and compaction may have taken the record with the latest time.
    pub(crate) fn is_contradicted_by(self, header: &BatchHeader, start: i64, pair: &Pair) -> bool {
        let Some(other) = Seam::of(header).filter(|_| header.base_offset.0 <= self.last_offset) else {
            return false;
        };
        let are_full = self.full.is_some() && other.full.is_some();
        let is_comparable = match header.base_offset.0 >= start {
            true => are_full || !pair.is_compacted,
            false => are_full && self.full == other.full,
        };
        other.last_offset != self.last_offset || (is_comparable && other.max_timestamp != self.max_timestamp)
    }
}

/// What a fetch has brought of one partition.
#[derive(Debug)]
pub(crate) struct Taken {
    /// The batches that have committed records.
    pub(crate) batches: Vec<Batch>,
    /// Where the next fetch begins: behind markers and aborted records too.
    pub(crate) next: i64,
    /// The last batch that was looked at.
    pub(crate) seam: Option<Seam>,
    /// Old messages that are in no batch yet.
    gathered: Option<BatchBuilder>,
}

/// The bytes of a fetch.
pub(crate) fn bytes_of(data: &PartitionData) -> Bytes {
    let bytes = data.records.as_ref().and_then(|records| records.to_bytes().ok());
    bytes.unwrap_or_default()
}

/// Where a partition ends for those who read what is committed.
pub(crate) fn stable_end(data: &PartitionData) -> i64 {
    match data.last_stable_offset {
        ..0 => data.high_watermark,
        offset => offset,
    }
}

/// What is committed from an offset on. Each fetch names every aborted transaction that reaches into it, so nothing is
/// kept from one to the next.
pub(crate) fn take(data: &PartitionData, from: i64) -> Result<Taken, String> {
    let mut taken = Taken {
        batches: Vec::new(),
        next: from,
        seam: None,
        gathered: None,
    };
    match taken.walk(data) {
        Ok(()) => Ok(taken),
        Err(fault) => Err(format!("cannot read the batch at offset {}: {fault}", taken.next)),
    }
}

impl Taken {
    fn walk(&mut self, data: &PartitionData) -> Result<(), Fault> {
        let aborted = data.aborted_transactions.iter().flatten();
        let mut ahead: BTreeSet<(i64, i64)> = aborted.map(|it| (it.first_offset, it.producer_id)).collect();
        let mut aborting = BTreeSet::new();
        for entry in entries(&bytes_of(data)) {
            let entry = match entry {
                Err(BatchError::Truncated { .. }) => break,
                entry => entry?,
            };
            let last = entry.last_offset().0;
            if last >= stable_end(data) {
                break;
            }
            // Before a new checksum could hide the damage.
            entry.verify_crc()?;
            while let Some(&(first, producer)) = ahead.first()
                && first <= last
            {
                ahead.pop_first();
                aborting.insert(producer);
            }
            match &entry {
                Entry::Batch(batch) if batch.header().attributes.is_control() => {
                    aborting.remove(&batch.header().producer_id.0);
                }
                Entry::Batch(batch)
                    if batch.header().attributes.is_transactional()
                        && aborting.contains(&batch.header().producer_id.0) => {}
                _ if last < self.next => {}
                Entry::Batch(batch) => self.keep(batch)?,
                Entry::Message(message) => self.keep_old(message)?,
            }
            if last >= self.next {
                self.next = last + 1;
                self.seam = BatchHeader::parse(entry.bytes()).ok().as_ref().and_then(Seam::of);
            }
        }
        self.close_gathered()
    }

    fn keep(&mut self, batch: &Batch) -> Result<(), Fault> {
        self.close_gathered()?;
        let header = batch.header();
        if header.record_count == 0 {
            return Ok(());
        }
        if header.base_offset.0 < self.next {
            self.batches.extend(rest_of(batch, self.next)?);
            return Ok(());
        }
        let transactional = Attributes::default().transactional().0;
        let plain = BatchHeader {
            attributes: Attributes(header.attributes.0 & !transactional),
            producer_id: Producer::NONE.id,
            producer_epoch: Producer::NONE.epoch,
            base_sequence: Producer::NONE.base_sequence,
            ..*header
        };
        self.batches.push(sealed(plain, &batch.stored_records())?);
        Ok(())
    }

    fn keep_old(&mut self, message: &Message) -> Result<(), Fault> {
        if message.codec()? != Codec::None || message.timestamp_type() == Some(TimestampType::LogAppendTime) {
            return self.keep(&message.to_batch(limit())?);
        }
        for record in message.records(limit())? {
            let append = |builder: &mut BatchBuilder| {
                let (key, value) = (record.key.as_deref(), record.value.as_deref());
                builder.append_at(record.offset, record.timestamp, key, value, &[])
            };
            let size = message.bytes().len();
            let open = self.gathered.as_mut().filter(|it| it.size() + size <= GATHERED);
            if open.is_none_or(|builder| append(builder).is_err()) {
                self.close_gathered()?;
                let begun = BatchBuilder::new().with_base_offset(record.offset);
                append(self.gathered.insert(begun))?;
            }
        }
        Ok(())
    }

    fn close_gathered(&mut self) -> Result<(), Fault> {
        if let Some(builder) = self.gathered.take() {
            self.batches.push(Batch::parse(&builder.build()?)?);
        }
        Ok(())
    }
}

/// A batch without what it has before an offset; `None` where no record is left.
fn rest_of(batch: &Batch, from: i64) -> Result<Option<Batch>, Fault> {
    let header = batch.header();
    let mut builder = BatchBuilder::new()
        .with_base_offset(Offset(from))
        .with_compression(Compression::of(header.attributes.codec()?));
    if header.attributes.timestamp_type() == TimestampType::LogAppendTime {
        builder = builder.with_log_append_time(header.max_timestamp);
    }
    for record in batch.records(limit())? {
        let record = record?;
        if record.offset.0 >= from {
            let headers: Vec<_> = record.headers.borrowed().collect();
            let (key, value) = (record.key.as_deref(), record.value.as_deref());
            builder.append_at(record.offset, record.timestamp, key, value, &headers)?;
        }
    }
    if builder.record_count() == 0 {
        return Ok(None);
    }
    let rest = Batch::parse(&builder.build()?)?;
    let ending_alike = BatchHeader {
        last_offset_delta: i32::try_from(header.last_offset().0 - from)?,
        ..*rest.header()
    };
    Ok(Some(sealed(ending_alike, &rest.stored_records())?))
}

/// A commit marker of no producer, after which a log ends at `end`. Every client gets past a marker; at a batch without
/// records kafka-go reads on from the log's start or panics, and kafkajs spins.
pub(crate) fn filler(end: i64, max_timestamp: i64) -> Batch {
    let marker = EndTransactionMarker {
        kind: ControlRecordType::Commit,
        coordinator_epoch: 0,
    };
    let Producer { id, epoch, .. } = Producer::NONE;
    let built = BatchBuilder::end_transaction(marker, id, epoch, max_timestamp.max(-1))
        .and_then(|builder| builder.with_base_offset(Offset(end - 1)).build());
    let batch = built.ok().and_then(|bytes| Batch::parse(&bytes).ok());
    batch.expect("a marker is a batch")
}

/// How many records of a batch are shown to applications.
pub(crate) fn records_in(header: &BatchHeader) -> u64 {
    match header.attributes.is_control() {
        true => 0,
        false => u64::try_from(header.record_count).unwrap_or(0),
    }
}

/// The bytes are copied: a slice would keep the whole fetch in memory.
fn sealed(header: BatchHeader, records: &[u8]) -> Result<Batch, BatchError> {
    Batch::parse(&[&header.sealed(records).to_bytes()[..], records].concat().into())
}

#[cfg(test)]
pub(crate) mod tests;
