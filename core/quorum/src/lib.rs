//! KRaft: the quorum that keeps the metadata log, in Apache Kafka's files.
//!
//! [`raft`] decides who leads and what is committed, without a disk; `store` has the files; a [`Member`] is a node of both.
//! Who votes is changed by the leader ([`Change`]), at the wish of people or of a node itself ([`Seat`]). No thread, no clock
//! and no network: the broker and the simulator run this same code. It knows nothing of what the records say.

mod changes;
mod error;
mod format;
mod generation;
mod member;
mod open;
mod quorum_state;
pub mod raft;
pub mod recovery;
mod reserve;
mod seat;
mod segments;
mod snapshots;
mod store;
mod synced;
mod voters;

use metadata::batch::BATCH_BYTES_MAX;
use storage::{CleanupPolicy, CompressedCheck, LogConfig};

pub use changes::{Applicant, Change, KRAFT_VERSIONS, Unchanged};
pub use error::{Fault, LogError, OpenError};
pub use format::{Bootstrap, FirstVoters, first_snapshot, write_first_snapshot};
pub use generation::{Generation, Marks, NoGeneration};
pub use member::{Effect, Member};
pub use open::{OpenMember, OpenedMember};
pub use seat::{Joining, Petition, Seat};
pub use snapshots::SnapshotJob;
pub use voters::Voter;
/// Where a voter listens.
pub use wire::internal::raft::Endpoint as VoterEndpoint;

/// When to take snapshots, and what to keep.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumConfig {
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub bytes_between_snapshots: u64,
    /// `metadata.log.max.snapshot.interval.ms`; 0 for never.
    pub snapshot_interval_ms: i64,
    /// `metadata.log.segment.bytes`.
    pub segment_bytes: u32,
    /// `metadata.log.segment.ms`.
    pub segment_ms: i64,
    /// `metadata.max.retention.bytes`: log and snapshots together; `None` for no limit.
    pub retention_bytes: Option<u64>,
    /// `metadata.max.retention.ms`; `None` for ever.
    pub retention_ms: Option<i64>,
}

impl Default for QuorumConfig {
    /// Kafka's defaults.
    fn default() -> QuorumConfig {
        QuorumConfig {
            bytes_between_snapshots: 20 << 20,
            snapshot_interval_ms: 3_600_000,
            segment_bytes: 1 << 30,
            segment_ms: 7 * 24 * 3_600_000,
            retention_bytes: Some(100 << 20),
            retention_ms: Some(7 * 24 * 3_600_000),
        }
    }
}

impl QuorumConfig {
    /// Retention is by snapshots alone: the log starts where the oldest one that is kept ends.
    pub(crate) fn log_config(&self) -> LogConfig {
        LogConfig {
            // Without a recovery point no resume point would be used.
            resume_bytes: u64::MAX,
            segment_bytes: self.segment_bytes,
            segment_ms: self.segment_ms,
            retention_ms: None,
            retention_bytes: None,
            max_message_bytes: 2 * BATCH_BYTES_MAX as u32,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: i64::MAX,
            cleanup: CleanupPolicy {
                delete: true,
                compact: false,
            },
            compressed_check: CompressedCheck::Header,
            ..LogConfig::default()
        }
    }
}
