//! Rebuilds a coordinator's state from its partition's log. Kafka: `CoordinatorLoaderImpl`.

use std::io;

use bytes::Bytes;
use coordinator::{Machine, Passed};
use model::Offset;
use wire::records::{BatchError, DecompressionLimit, Entry, RecordError, entries};

/// The size of one read.
const READ_BYTES: usize = 4 << 20;

/// The log that is replayed.
pub trait ShardLog {
    /// Its log start offset and log end offset.
    fn bounds(&self) -> io::Result<(Offset, Offset)>;
    /// About `max_bytes` of batches from an offset on.
    fn read(&self, from: Offset, max_bytes: usize) -> io::Result<Bytes>;
    /// Has the segment that holds an offset checked and repaired.
    fn suspect(&self, offset: Offset);
}

/// Why a partition could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The log cannot be read.
    #[error("cannot read the log: {0}")]
    Read(#[from] io::Error),
    /// A batch cannot be parsed.
    #[error("a batch at or after offset {from} is corrupt: {error}")]
    Batch { from: Offset, error: BatchError },
    /// Its records cannot be parsed.
    #[error("the records of the batch at offset {from} are corrupt: {error}")]
    Records { from: Offset, error: RecordError },
    /// Its checksum or offsets are wrong.
    #[error(
        "the batch at offset {0} is corrupt; it will be repaired from another replica if there is one, \
         otherwise restore the segment from a backup"
    )]
    Damaged(Offset),
    /// For a host that catches panics.
    #[error("panic while replaying a record")]
    Panicked,
}

/// What a load has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Loaded {
    /// The offset after the last record.
    pub end: Offset,
    /// The number of records.
    pub records: u64,
    /// Their size.
    pub bytes: usize,
}

/// Replays the log to its end, which may not be committed. `skipped` gets each record that is not understood.
pub fn load<M: Machine<T>, T>(
    log: &(impl ShardLog + ?Sized),
    machine: &mut M,
    mut skipped: impl FnMut(Passed),
) -> Result<Loaded, LoadError> {
    let mut loaded = Loaded::default();
    let (mut next, end) = log.bounds()?;
    while next < end {
        let bytes = log.read(next, READ_BYTES)?;
        if bytes.is_empty() {
            break;
        }
        loaded.bytes += bytes.len();
        for entry in entries(&bytes) {
            let batch = match entry {
                Ok(Entry::Batch(batch)) => batch,
                // Offsets that were last committed under Apache Kafka 0.10.
                Ok(Entry::Message(message)) if message.verify_crc().is_ok() => message
                    .to_batch(DecompressionLimit::default())
                    .map_err(|error| LoadError::Records { from: next, error })?,
                Ok(Entry::Message(_)) => {
                    log.suspect(next);
                    return Err(LoadError::Damaged(next));
                }
                // A read may end within a batch.
                Err(BatchError::Truncated { .. }) => break,
                Err(error) => return Err(LoadError::Batch { from: next, error }),
            };
            let header = batch.header();
            let is_beyond = header.base_offset >= end && header.base_offset >= log.bounds()?.1;
            // A corrupt batch is not skipped: it may be the marker that ends a transaction.
            if batch.verify_crc().is_err() || header.next_offset() <= next || is_beyond {
                log.suspect(next);
                return Err(LoadError::Damaged(next));
            }
            let from = header.base_offset;
            let passed = machine.load_batch(&batch);
            passed
                .map_err(|error| LoadError::Records { from, error })?
                .into_iter()
                .for_each(&mut skipped);
            loaded.records += u64::try_from(header.record_count).unwrap_or_default();
            next = header.next_offset();
        }
    }
    loaded.end = next;
    Ok(loaded)
}
