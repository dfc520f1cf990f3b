//! The errors of log operations, one enum per operation, and their Kafka error codes.

use std::io;
use std::path::Path;

use model::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use wire::records::{BatchError, BuildError, CodecError, RecordError};

/// A record that caused its batch to be rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordFault {
    /// The record's index in its batch: `batch_index` in a Produce response.
    pub index: i32,
    /// What is wrong: `batch_index_error_message`.
    pub message: String,
}

/// Why nothing was appended.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// An I/O error. The log is unchanged; the caller decides by its kind whether the directory has failed (rules 107, 110).
    #[error("cannot write to the log: {0}")]
    Disk(#[from] io::Error),
    /// An earlier failure could not be undone, or a sync failed: the log takes no more writes (rule 109).
    #[error("the log is offline after a disk failure")]
    Offline,
    /// Not exactly one batch of magic 2 (rule 1), or a batch that breaks a rule as a whole (rules 3, 6, 7, 8, 15).
    #[error("invalid batch: {0}")]
    Batch(String),
    /// The bytes are not a whole batch, or its checksum is wrong (rule 5).
    #[error("corrupt batch: {0}")]
    Corrupt(BatchError),
    /// Compressed data that cannot be decompressed, or a codec that does not exist (bad input, rows 30 to 32).
    #[error("corrupt batch: {0}")]
    CorruptRecords(CodecError),
    /// Records that break a rule (rules 9, 14, 15); the message is for the batch as a whole.
    #[error("invalid records: {message}")]
    Records {
        /// The first 100 invalid records at most.
        faults: Vec<RecordFault>,
        /// What is wrong.
        message: String,
    },
    /// Timestamps out of the allowed range (rule 10).
    #[error("invalid timestamp: {message}")]
    Timestamp {
        /// The first 100 invalid records at most.
        faults: Vec<RecordFault>,
        /// What is wrong.
        message: String,
    },
    /// The batch could not be recompressed with the topic's codec.
    #[error("cannot rebuild the batch: {0}")]
    Rebuild(#[from] BuildError),
    /// Above `max.message.bytes` (rule 4).
    #[error("the batch of {size} bytes exceeds max.message.bytes ({limit})")]
    TooLarge {
        /// Its size.
        size: usize,
        /// The limit.
        limit: u32,
    },
    /// Above `max.message.bytes` once it is in the codec of the topic.
    #[error("the batch exceeds max.message.bytes ({limit}) after conversion to the topic's compression.type")]
    TooLargeRecoded {
        /// The limit.
        limit: u32,
    },
    /// Above `segment.bytes` (rule 16).
    #[error("the batches total {size} bytes, which exceeds segment.bytes ({limit})")]
    LargerThanSegment {
        /// Their size.
        size: usize,
        /// The limit.
        limit: u32,
    },
    /// Mirrored batches whose offsets are too far apart for one write.
    #[error("offsets {first} to {last} do not fit into one segment; send the batches separately")]
    WiderThanSegment {
        /// The first offset.
        first: Offset,
        /// The first offset that does not fit.
        last: Offset,
    },
    /// Mirrored batches that do not start at the log end offset.
    #[error(
        "the mirrored records expect log end offset {after}, but it is {log_end_offset}; resume from there"
    )]
    EndsElsewhere {
        /// The expected log end offset.
        after: Offset,
        /// The actual one.
        log_end_offset: Offset,
    },
    /// The log has used up the range of offsets.
    #[error("offset overflow after offset {0}")]
    OffsetsExhausted(Offset),
    /// A batch from the leader that does not follow the end of the log (rule 18).
    #[error("out of order offset {found}: the log end offset is {log_end_offset}")]
    OffsetOrder {
        /// The offset of the batch.
        found: Offset,
        /// The end of the log.
        log_end_offset: Offset,
    },
    /// The batch is not the next of its producer (rules 22, 23).
    #[error("out of order sequence number for producer {producer_id}: expected {expected}, got {found}")]
    OutOfOrderSequence {
        /// The producer.
        producer_id: ProducerId,
        /// The first sequence number of the batch.
        found: i32,
        /// The expected sequence number.
        expected: i32,
    },
    /// An epoch below the newest of its producer (rule 24).
    #[error("epoch {found} of producer {producer_id} is older than the current epoch {newest}")]
    ProducerFenced {
        /// The producer.
        producer_id: ProducerId,
        /// The epoch of the batch.
        found: ProducerEpoch,
        /// The current epoch.
        newest: ProducerEpoch,
    },
    /// A batch outside a transaction while its producer has one open (rule 26).
    #[error("producer {0} has an ongoing transaction, but the batch is not transactional")]
    TransactionOpen(ProducerId),
    /// A marker of an older coordinator (rule 28).
    #[error("coordinator epoch {found} is older than the current epoch {newest}")]
    CoordinatorFenced {
        /// The epoch of the marker.
        found: i32,
        /// The current epoch.
        newest: i32,
    },
    /// Records of an epoch below the log's newest.
    #[error("leader epoch {found} is older than the latest epoch {newest}")]
    LeaderEpoch {
        /// The epoch of the append.
        found: LeaderEpoch,
        /// The latest epoch in the log.
        newest: LeaderEpoch,
    },
}

impl AppendError {
    /// The Kafka error code.
    pub fn code(&self) -> ErrorCode {
        match self {
            AppendError::Disk(_) | AppendError::Offline => ErrorCode::KafkaStorageError,
            AppendError::Batch(_) | AppendError::Records { .. } => ErrorCode::InvalidRecord,
            AppendError::Corrupt(error) => match error {
                // A truncated batch counts as no batch.
                BatchError::Magic(_) | BatchError::Count { .. } | BatchError::Truncated { .. } => {
                    ErrorCode::InvalidRecord
                }
                BatchError::LengthTooSmall(_) | BatchError::Checksum { .. } => ErrorCode::CorruptMessage,
            },
            AppendError::CorruptRecords(error) => match error {
                CodecError::UnknownCodec(_) => ErrorCode::UnsupportedCompressionType,
                CodecError::Broken { .. } => ErrorCode::CorruptMessage,
                CodecError::TooLarge { .. } => ErrorCode::InvalidRecord,
            },
            AppendError::Timestamp { .. } => ErrorCode::InvalidTimestamp,
            AppendError::Rebuild(_) | AppendError::OffsetsExhausted(_) | AppendError::OffsetOrder { .. } => {
                ErrorCode::UnknownServerError
            }
            AppendError::TooLarge { .. } | AppendError::TooLargeRecoded { .. } => ErrorCode::MessageTooLarge,
            AppendError::LargerThanSegment { .. } | AppendError::WiderThanSegment { .. } => {
                ErrorCode::RecordListTooLarge
            }
            AppendError::OutOfOrderSequence { .. } | AppendError::EndsElsewhere { .. } => {
                ErrorCode::OutOfOrderSequenceNumber
            }
            AppendError::ProducerFenced { .. } => ErrorCode::InvalidProducerEpoch,
            AppendError::TransactionOpen(_) => ErrorCode::InvalidTxnState,
            AppendError::CoordinatorFenced { .. } => ErrorCode::TransactionCoordinatorFenced,
            AppendError::LeaderEpoch { .. } => ErrorCode::FencedLeaderEpoch,
        }
    }

    /// The records to name in the response (`record_errors`, Produce v8 and later).
    pub fn record_faults(&self) -> &[RecordFault] {
        match self {
            AppendError::Records { faults, .. } | AppendError::Timestamp { faults, .. } => faults,
            _ => &[],
        }
    }
}

impl From<RecordError> for AppendError {
    fn from(error: RecordError) -> AppendError {
        let message = error.to_string();
        let index = match error {
            RecordError::Codec(error) => return AppendError::CorruptRecords(error),
            RecordError::Truncated { index, .. }
            | RecordError::Malformed { index, .. }
            | RecordError::TooLarge { index, .. }
            | RecordError::TooMany { index }
            | RecordError::Timestamp { index }
            | RecordError::Offset { index } => Some(index),
            RecordError::TrailingBytes(_) | RecordError::Legacy(_) => None,
        };
        let faults: Vec<RecordFault> = index
            .map(|index| RecordFault {
                index,
                message: message.clone(),
            })
            .into_iter()
            .collect();
        match error {
            RecordError::Timestamp { .. } => AppendError::Timestamp { faults, message },
            _ => AppendError::Records { faults, message },
        }
    }
}

/// Why nothing was read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The disk failed.
    #[error("cannot read the log: {0}")]
    Disk(#[from] io::Error),
    /// Before the log's start or after its end.
    #[error(
        "offset {offset} is out of range: log start offset {log_start_offset}, log end offset \
         {log_end_offset}"
    )]
    OutOfRange {
        /// The offset asked for.
        offset: Offset,
        /// The first offset of the log.
        log_start_offset: Offset,
        /// The offset after the last.
        log_end_offset: Offset,
    },
    /// Data was corrupted after it was written.
    #[error("the log is corrupt in segment {segment} at byte {position}: {error}")]
    Corrupt {
        /// The base offset of the segment.
        segment: Offset,
        /// The position in its file.
        position: u64,
        /// What is wrong.
        error: BatchError,
    },
    /// A batch has offsets that the next one has too, or that lie beyond its segment.
    #[error("the log is corrupt in segment {segment} at byte {position}: offsets are not increasing")]
    Misplaced {
        /// The base offset of the segment.
        segment: Offset,
        /// The position in its file.
        position: u64,
    },
    /// Records are missing, and another replica may have them.
    #[error("records are missing after segment {segment}")]
    Missing {
        /// The base offset of the segment before the gap.
        segment: Offset,
    },
    /// The cleaner or retention cannot read a segment.
    #[error("cannot read segment {segment}: {error}")]
    Unreadable {
        /// The base offset of the segment.
        segment: Offset,
        /// The I/O error.
        error: io::Error,
    },
    /// A batch whose records cannot be read, in a look-up by time.
    #[error("cannot read the batch at offset {0}: {1}")]
    CorruptRecords(Offset, RecordError),
    /// An aborted transaction is missing from the transaction index, so its records would appear committed.
    #[error("the transaction aborted at offset {marker} is missing from {:020}.txnindex", segment.0)]
    UnlistedAbort {
        /// The base offset of the segment.
        segment: Offset,
        /// The offset of the marker.
        marker: Offset,
    },
    /// A compacted swap file is corrupt, while the segments that it replaces still exist.
    #[error(
        "{:020}.log.swap is corrupt at byte {position}: {error}; check the disk, then delete the *.swap \
         files (later segments may already be lost) or, if another broker has a replica, this partition \
         directory",
        segment.0
    )]
    BrokenSwap {
        /// The base offset of the segment.
        segment: Offset,
        /// The position in its file.
        position: u64,
        /// What is wrong.
        error: BatchError,
    },
}

impl ReadError {
    /// Converts to an I/O error.
    pub(crate) fn into_io(self) -> io::Error {
        match self {
            ReadError::Disk(error) => error,
            other => io::Error::other(other),
        }
    }

    /// The Kafka error code.
    pub fn code(&self) -> ErrorCode {
        match self {
            ReadError::Disk(_) | ReadError::Unreadable { .. } | ReadError::Missing { .. } => {
                ErrorCode::KafkaStorageError
            }
            ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            // The limit was lowered after the batch was stored; Kafka returns the same code.
            ReadError::CorruptRecords(
                _,
                RecordError::TooLarge { .. }
                | RecordError::TooMany { .. }
                | RecordError::Codec(CodecError::TooLarge { .. }),
            ) => ErrorCode::InvalidRecord,
            ReadError::Corrupt { .. }
            | ReadError::Misplaced { .. }
            | ReadError::CorruptRecords(..)
            | ReadError::UnlistedAbort { .. }
            | ReadError::BrokenSwap { .. } => ErrorCode::CorruptMessage,
        }
    }
}

/// Why a log, or the directory of all logs, cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The disk failed.
    #[error("{path}: {error}{}", full_disk_remedy(error))]
    Disk {
        /// The file or directory.
        path: String,
        /// What failed.
        error: io::Error,
    },
    /// Another process uses the directory (rule 104).
    #[error(
        "{path} is in use by another broker; stop that broker, or use another directory (log.dirs or --data-dir)"
    )]
    Locked {
        /// The directory.
        path: String,
    },
    /// A file is invalid and cannot be rebuilt.
    #[error("{path}: {what}")]
    Content {
        /// The file.
        path: String,
        /// What is wrong, and what would be right.
        what: String,
    },
}

/// The advice to append to a startup error if the disk is full; otherwise empty.
pub fn full_disk_remedy(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "; free up disk space and restart; no data is lost"
        }
        _ => "",
    }
}

impl OpenError {
    /// Returns a function that attaches `path` to an I/O error.
    pub fn at(path: &Path) -> impl Fn(io::Error) -> OpenError + '_ {
        move |error| OpenError::Disk {
            path: path.display().to_string(),
            error,
        }
    }

    /// Converts a read error that occurred while opening `path`.
    pub(crate) fn from_read(path: &Path, error: ReadError) -> OpenError {
        let path = path.display().to_string();
        match error {
            ReadError::Disk(error) => OpenError::Disk { path, error },
            other => OpenError::Content {
                path,
                what: other.to_string(),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_comes_with_what_to_do() {
        let told = |kind: io::ErrorKind| {
            let path = "data".to_owned();
            let error = kind.into();
            OpenError::Disk { path, error }.to_string()
        };
        assert!(
            told(io::ErrorKind::StorageFull).ends_with("; free up disk space and restart; no data is lost")
        );
        assert!(!told(io::ErrorKind::PermissionDenied).contains("disk space"));
    }
}
