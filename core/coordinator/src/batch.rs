//! Writes as record batches, and record batches replayed.

use bytes::Bytes;
use wire::EncodeError;
use wire::records::{Batch, BatchBuilder, BuildError, DecompressionLimit, Producer, RecordError};

use crate::record::{DecodeRecordError, ProducerIdentity, Record, RecordBytes, ValueVersions};
use crate::step::Write;

/// Why records do not become a batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeBatchError {
    /// A field that is too long for the format.
    #[error(transparent)]
    Record(#[from] EncodeError),
    /// The batch would be too large for the format.
    #[error(transparent)]
    Batch(#[from] BuildError),
}

/// What a batch held that is not understood: the offset, and why.
pub type Passed = (i64, DecodeRecordError);

/// Records as one batch, to be appended as it is.
pub fn encode_batch(records: &[Record], wall_ms: i64) -> Result<Bytes, EncodeBatchError> {
    encode_records(records.iter().map(Record::encode), None, wall_ms)
}

/// A write of a group's shard as one batch: in a transaction, or the marker that ends one, where it says so.
pub fn encode_write(write: &Write, versions: ValueVersions, wall_ms: i64) -> Result<Bytes, EncodeBatchError> {
    if let (Some(producer), Some(marker)) = (write.in_transaction, write.marker) {
        return Ok(BatchBuilder::end_transaction(marker, producer.id, producer.epoch, wall_ms)?.build()?);
    }
    encode_records(
        write.records.iter().map(|record| record.encode_at(versions)),
        write.in_transaction,
        wall_ms,
    )
}

pub(crate) fn encode_records(
    records: impl Iterator<Item = Result<RecordBytes, EncodeError>>,
    in_transaction: Option<ProducerIdentity>,
    wall_ms: i64,
) -> Result<Bytes, EncodeBatchError> {
    let mut batch = BatchBuilder::new();
    if let Some(ProducerIdentity { id, epoch }) = in_transaction {
        // Coordinators count no sequences.
        let base_sequence = -1;
        batch = batch
            .with_producer(Producer {
                id,
                epoch,
                base_sequence,
            })
            .transactional();
    }
    for record in records {
        let (key, value) = record?;
        batch.append(wall_ms, Some(&key), value.as_deref(), &[])?;
    }
    Ok(batch.build()?)
}

/// Replays a batch of a partition's log, unless it is a marker. Records of kinds that only a later Kafka knows, and records that
/// do not follow their format, are passed over and given back, for whoever loads to tell.
pub(crate) fn replay<R>(
    batch: &Batch,
    decode: impl Fn(Option<&Bytes>, Option<&Bytes>) -> Result<R, DecodeRecordError>,
    mut load: impl FnMut(i64, R),
) -> Result<Vec<Passed>, RecordError> {
    let mut passed = Vec::new();
    if batch.header().attributes.is_control() {
        return Ok(passed);
    }
    // What unpacks to more than a request may have is no record of a coordinator.
    for record in batch.records(DecompressionLimit::default())? {
        let record = record?;
        match decode(record.key.as_ref(), record.value.as_ref()) {
            Ok(decoded) => load(record.offset.0, decoded),
            Err(error) => passed.push((record.offset.0, error)),
        }
    }
    Ok(passed)
}
