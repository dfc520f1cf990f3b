//! Reads the records and bytes of a log, for comparison.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use bytes::Bytes;
use model::{LeaderEpoch, Offset, ProducerId, TopicPartition};
use storage::{FirstBatch, Log};
use wire::records::{Batch, ControlRecordType, DecompressionLimit, Record, batches};

use crate::records::{RecordNumber, number_of};
use crate::violation::{Violation, must};

/// A record in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stored {
    pub(super) epoch: LeaderEpoch,
    pub(super) content: Content,
    /// A hash of its key, and one of all its bytes.
    pub(super) key: u64,
    digest: u64,
    /// The producer whose transaction it belongs to or ends.
    pub(super) transaction: Option<ProducerId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    Numbered(RecordNumber),
    /// A coordinator's record.
    Internal,
    Tombstone,
    Marker(Option<ControlRecordType>),
    /// It was lost in one unclean election, came back with the next, and retention had deleted it by then.
    Forgotten,
}

impl Stored {
    pub(super) const FORGOTTEN: Stored = Stored {
        epoch: LeaderEpoch::NONE,
        content: Content::Forgotten,
        key: 0,
        digest: 0,
        transaction: None,
    };

    fn of(batch: &Batch, record: &Record, is_internal: bool) -> Option<Stored> {
        let header = batch.header();
        Some(Stored {
            epoch: header.leader_epoch,
            content: match &record.value {
                _ if header.attributes.is_control() => Content::Marker(ControlRecordType::of(record)),
                None => Content::Tombstone,
                Some(_) if is_internal => Content::Internal,
                Some(value) => Content::Numbered(number_of(value)?),
            },
            key: hash(&record.key),
            digest: hash((
                &record.key,
                &record.value,
                record.timestamp,
                record.sequence,
                header.producer_id.0,
            )),
            transaction: header.attributes.is_transactional().then_some(header.producer_id),
        })
    }

    pub(super) fn number(self) -> Option<RecordNumber> {
        match self.content {
            Content::Numbered(number) => Some(number),
            _ => None,
        }
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Calls `each` with the batches from the one that holds `from` to the one that holds the offset before `upto`.
fn read(
    log: &Log,
    from: Offset,
    upto: Offset,
    mut each: impl FnMut(&Batch) -> Result<(), Violation>,
) -> Result<(), Violation> {
    let (tp, mut next) = (log.topic_partition(), from);
    while next < upto.min(log.log_end_offset()) {
        let read = log.read(next, 1 << 16, log.log_end_offset(), FirstBatch::Whole);
        let bytes = read
            .ok()
            .and_then(|read| read.records.to_bytes().ok())
            .unwrap_or_default();
        let before = next;
        for batch in batches(&bytes)
            .map_while(Result::ok)
            .take_while(|it| it.header().base_offset < upto)
        {
            must!(
                batch.verify_crc().is_ok(),
                "{tp} has a corrupt batch at offset {next}"
            );
            each(&batch)?;
            next = batch.header().next_offset();
        }
        if next == before {
            break;
        }
    }
    Ok(())
}

/// The records between two offsets.
pub(super) fn records(log: &Log, from: Offset, upto: Offset) -> Result<Vec<(Offset, Stored)>, Violation> {
    let mut all = Vec::new();
    read(log, from, upto, |batch| {
        add(&mut all, batch, log.topic_partition(), &(from..upto))
    })?;
    Ok(all)
}

/// The same of batches in memory.
pub(super) fn records_in(
    bytes: &Bytes,
    tp: &TopicPartition,
    offsets: Range<Offset>,
) -> Result<Vec<(Offset, Stored)>, Violation> {
    let mut all = Vec::new();
    for batch in batches(bytes) {
        let batch = batch.ok().filter(|it| it.verify_crc().is_ok());
        add(
            &mut all,
            &batch.ok_or_else(|| Violation(format!("{tp} has a corrupt remote batch")))?,
            tp,
            &offsets,
        )?;
    }
    Ok(all)
}

fn add(
    all: &mut Vec<(Offset, Stored)>,
    batch: &Batch,
    tp: &TopicPartition,
    offsets: &Range<Offset>,
) -> Result<(), Violation> {
    let records = batch.records(DecompressionLimit::default()).into_iter().flatten();
    for record in records
        .map_while(Result::ok)
        .filter(|it| offsets.contains(&it.offset))
    {
        let stored = Stored::of(batch, &record, model::is_internal(&tp.topic));
        all.push((
            record.offset,
            stored.ok_or_else(|| Violation(format!("{tp} has a record that no client wrote")))?,
        ));
    }
    Ok(())
}

/// The batches from an offset on.
pub(crate) fn bytes_from(log: &Log, from: Offset) -> Result<Vec<Bytes>, Violation> {
    let mut all = Vec::new();
    read(log, from, log.log_end_offset(), |batch| {
        all.push(batch.bytes().clone());
        Ok(())
    })?;
    Ok(all)
}
