//! What a log is told about its partition: the typed part of a topic's configuration that governs storage.

use super::TierConfig;
use crate::segment::IndexLimits;
use wire::records::{Compression, DecompressionLimit, TimestampType};

/// The configuration of a log. The key names are Kafka's, with `_` for `.`.
#[derive(Clone, Debug, PartialEq)]
pub struct LogConfig {
    /// `segment.bytes` (or `internal.segment.bytes`): the largest size of a segment.
    pub segment_bytes: u32,
    /// `segment.ms`: the age at which a segment is closed.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: at most this much is taken off `segment_ms`, differently for each segment.
    pub segment_jitter_ms: i64,
    /// `segment.index.bytes`: the largest size of an index file; a full index closes its segment.
    pub segment_index_bytes: u32,
    /// `index.interval.bytes`: about one index entry for this many bytes of records.
    pub index_interval_bytes: u32,
    /// `preallocate`: whether room for a whole segment is reserved when it is first appended to.
    pub preallocate: bool,
    /// `retention.ms`; `None` keeps records for ever.
    pub retention_ms: Option<i64>,
    /// `retention.bytes`; `None` sets no limit.
    pub retention_bytes: Option<u64>,
    /// `file.delete.delay.ms`: how long the files of a deleted segment stay.
    pub file_delete_delay_ms: i64,
    /// `max.message.bytes`: the largest batch, after compression.
    pub max_message_bytes: u32,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// `cleanup.policy`.
    pub cleanup: CleanupPolicy,
    /// `delete.retention.ms`: how long compaction leaves what says that records are deleted.
    pub delete_retention_ms: i64,
    /// `min.compaction.lag.ms`: records stay at least this long, whatever follows them.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`: after this time they are compacted, however little that is worth.
    pub max_compaction_lag_ms: i64,
    /// `min.cleanable.dirty.ratio`: the part of the log that has to be new before it is compacted.
    pub min_cleanable_dirty_ratio: f64,
    /// `compression.type` with its level; `None` is `producer`, which keeps what was sent.
    pub compression: Option<Compression>,
    /// How much of a compressed batch an append checks.
    pub compressed_check: CompressedCheck,
    /// How far the records of a batch may grow when they are decompressed.
    pub decompression_limit: DecompressionLimit,
    /// `producer.id.expiration.ms`: when an idle producer is forgotten.
    pub producer_id_expiration_ms: i64,
    /// A segment gets a resume point from this size on, and another when it has grown by as much; no key sets it.
    pub resume_bytes: u64,
    /// Present if the log is tiered.
    pub tier: Option<TierConfig>,
}

impl Default for LogConfig {
    /// Kafka's defaults.
    fn default() -> LogConfig {
        const DAY_MS: i64 = 24 * 60 * 60 * 1000;
        LogConfig {
            segment_bytes: 1 << 30,
            segment_ms: 7 * DAY_MS,
            segment_jitter_ms: 0,
            segment_index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            preallocate: false,
            retention_ms: Some(7 * DAY_MS),
            retention_bytes: None,
            file_delete_delay_ms: 60_000,
            max_message_bytes: 1_048_588,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: 3_600_000,
            cleanup: CleanupPolicy {
                delete: true,
                compact: false,
            },
            delete_retention_ms: DAY_MS,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            min_cleanable_dirty_ratio: 0.5,
            compression: None,
            compressed_check: CompressedCheck::Records,
            decompression_limit: DecompressionLimit::default(),
            producer_id_expiration_ms: DAY_MS,
            resume_bytes: 256 << 10,
            tier: None,
        }
    }
}

impl LogConfig {
    /// The age at which a segment is closed: what has to be compacted by a time must not be in the active one then.
    pub(crate) fn roll_ms(&self) -> i64 {
        match self.cleanup.compact && self.max_compaction_lag_ms > 0 {
            true => self.segment_ms.min(self.max_compaction_lag_ms),
            false => self.segment_ms,
        }
    }

    /// Whether the local cleaner compacts the log, which excuses gaps between segments. A tiered log is compacted in the bucket.
    pub(crate) fn is_compacted_locally(&self) -> bool {
        self.cleanup.compact && self.tier.is_none()
    }

    pub(crate) fn index_limits(&self) -> IndexLimits {
        IndexLimits {
            bytes: self.segment_index_bytes,
        }
    }
}

/// `cleanup.policy`: what happens to old records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Segments past their retention are removed.
    pub delete: bool,
    /// The newest record of each key is kept: every record needs a key.
    pub compact: bool,
}

/// How much of a compressed batch an append checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompressedCheck {
    /// The records, as in an uncompressed batch: what a client cannot read is not stored.
    Records,
    /// Header and checksum: for producers that are trusted. What else needs the records (a compacted topic, another
    /// codec) still reads them.
    Header,
}
