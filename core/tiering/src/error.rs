//! Why tiered storage cannot do something.

use model::{BrokerId, LeaderEpoch, Offset};
use storage::ReadError;

use crate::bucket::{BucketError, Failure};

/// Why tiered storage cannot do something. Every message names the object.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TierError {
    /// A request failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// An object is missing, or is not what was written.
    #[error("object {key} is corrupt: {cause}")]
    Corrupt {
        /// Its key.
        key: String,
        /// What is wrong.
        cause: String,
    },
    /// The local log cannot be read.
    #[error("cannot upload: {0}")]
    Log(String),
    /// The local log is damaged. The host has it repaired.
    #[error("cannot upload from offset {offset}: {cause}")]
    Damaged {
        /// An offset in the damaged segment.
        offset: Offset,
        /// What is wrong.
        cause: String,
    },
    /// The leader's log starts after the manifest's end, and an upload would let a follower delete what lies between.
    #[error(
        "offsets {first} to {last} are missing from this replica and were never uploaded; broker {holder} may still have \
         them: make it the leader, or if it is lost, remove it from the replicas"
    )]
    NotUploaded {
        /// The first missing offset.
        first: Offset,
        /// The last one.
        last: Offset,
        /// The follower whose log starts first.
        holder: BrokerId,
    },
    /// A later leader of this topic has the manifest. New metadata is on its way.
    #[error("leader epoch {0} has taken over the manifest")]
    Superseded(LeaderEpoch),
    /// The data was restored into another topic.
    #[error("{0} was taken over by a restore; this topic can no longer upload or delete remote data")]
    TakenOver(String),
    /// The data was purged.
    #[error("{0} belongs to a deleted topic")]
    Deleted(String),
    /// The leader lacks records that are in the bucket, or has others at their offsets.
    #[error(
        "the log does not contain the records in {key}, which end at offset {end}; tiering is stopped so that neither is \
         lost; see docs/operations/tiered-storage.md"
    )]
    Diverged {
        /// The key of the manifest.
        key: String,
        /// Its end offset.
        end: Offset,
    },
    /// The store cannot be used.
    #[error("{0}")]
    Unfit(String),
}

impl TierError {
    pub(crate) fn corrupt(key: &str, cause: impl std::fmt::Display) -> TierError {
        TierError::Corrupt {
            key: key.to_owned(),
            cause: cause.to_string(),
        }
    }

    /// Whether a retry can succeed without an operator's repair.
    pub fn is_transient(&self) -> bool {
        match self {
            TierError::Bucket(error) => matches!(error.failure, Failure::Unavailable | Failure::Conflict),
            TierError::Superseded(_) => true,
            _ => false,
        }
    }

    /// Whether it is a normal part of a leader change.
    pub fn is_race(&self) -> bool {
        match self {
            TierError::Bucket(error) => error.failure == Failure::Conflict,
            error => matches!(error, TierError::Superseded(_)),
        }
    }
}

impl From<ReadError> for TierError {
    fn from(error: ReadError) -> TierError {
        TierError::Log(error.to_string())
    }
}
