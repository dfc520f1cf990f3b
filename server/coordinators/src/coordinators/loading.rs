//! A shard rebuilt from its partition's log, when this broker begins to lead it (rule 135).

use std::io;
use std::time::Instant;

use coordinator::Machine as _;
use model::Offset;
use wire::records::{BatchError, DecompressionLimit, Entry, RecordError, entries};

use super::kind::{Kind, Shard};
use super::state_log::StateLog;

/// What is read from the log at a time.
const LOAD_BYTES: usize = 4 << 20;
/// So many records that are not understood are told of one by one.
const TOLD_ONE_BY_ONE: usize = 10;

/// Why a partition could not be loaded: its groups are then unavailable here.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error("cannot read the log: {0}")]
    Read(#[from] io::Error),
    #[error("a batch at or after offset {from} is corrupt: {error}")]
    Batch { from: Offset, error: BatchError },
    #[error("the records of the batch at offset {from} are corrupt: {error}")]
    Records { from: Offset, error: RecordError },
    #[error(
        "the batch at offset {0} is corrupt; it will be repaired from another replica if there is one, \
         otherwise restore the segment from a backup"
    )]
    Damaged(Offset),
    #[error("panic while replaying a record")]
    Panicked,
}

/// What a load did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Loaded {
    /// The offset after the last record.
    pub(super) end: i64,
    pub(super) records: u64,
    pub(super) bytes: usize,
    pub(super) passed_over: usize,
    pub(super) millis: u128,
}

/// Replays the log to its end. Its last records may not be committed, and never become so if this leader dies.
pub(super) fn load<K: Kind>(log: &dyn StateLog, shard: &mut Shard<K>) -> Result<Loaded, LoadError> {
    let start = Instant::now();
    let mut loaded = Loaded::default();
    let (mut next, end) = log.bounds()?;
    while next < end {
        let bytes = log.read(next, LOAD_BYTES)?;
        if bytes.is_empty() {
            break;
        }
        loaded.bytes += bytes.len();
        for entry in entries(&bytes) {
            let batch = match entry {
                Ok(Entry::Batch(batch)) => batch,
                // Offsets that nobody has committed anew since Apache Kafka 0.10.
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
            // It is not passed over: it may be what ends a transaction.
            if batch.verify_crc().is_err() || header.next_offset() <= next || is_beyond {
                log.suspect(next);
                return Err(LoadError::Damaged(next));
            }
            let passed = shard.load_batch(&batch);
            let passed = passed.map_err(|error| LoadError::Records {
                from: header.base_offset,
                error,
            })?;
            loaded.records += u64::try_from(header.record_count).unwrap_or_default();
            for (offset, error) in passed {
                loaded.passed_over += 1;
                if loaded.passed_over <= TOLD_ONE_BY_ONE {
                    tracing::warn!("skipped the record at offset {offset} of {}: {error}", K::TOPIC);
                }
            }
            next = header.next_offset();
        }
    }
    loaded.end = next.0;
    loaded.millis = start.elapsed().as_millis();
    Ok(loaded)
}
