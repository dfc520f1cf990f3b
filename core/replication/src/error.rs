//! Why a replica refuses: one enum per operation, each with the code a client is told.

use std::sync::Arc;

use model::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Offset};
use storage::{AppendError, ReadError, RemoteState};

use super::replica::{Breach, TierLookup, TierRead};

/// Why a replica does not act as the leader that the request takes it for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LeaderRefusal {
    /// This broker does not lead the partition.
    #[error("this broker is not the leader of the partition")]
    NotLeader,
    /// The client knows an older leader (rule 61).
    #[error("leader epoch {asked} is older than the current epoch {current}")]
    Fenced {
        /// The epoch in the request.
        asked: LeaderEpoch,
        /// The epoch here.
        current: LeaderEpoch,
    },
    /// The client knows a newer leader than this broker does (rule 61).
    #[error("leader epoch {asked} is newer than the current epoch {current}")]
    Unknown {
        /// The epoch in the request.
        asked: LeaderEpoch,
        /// The epoch here.
        current: LeaderEpoch,
    },
    /// It was elected although it may lack records, and its log is not durable yet.
    #[error("the leader is recovering from an unclean leader election")]
    Recovering,
    /// The disk under the log has failed (rule 107).
    #[error("the log directory of the partition is offline")]
    Offline,
}

impl LeaderRefusal {
    /// What the client is told.
    pub fn code(self) -> ErrorCode {
        match self {
            LeaderRefusal::NotLeader | LeaderRefusal::Recovering => ErrorCode::NotLeaderOrFollower,
            LeaderRefusal::Fenced { .. } => ErrorCode::FencedLeaderEpoch,
            LeaderRefusal::Unknown { .. } => ErrorCode::UnknownLeaderEpoch,
            LeaderRefusal::Offline => ErrorCode::KafkaStorageError,
        }
    }
}

/// Why nothing was appended.
#[derive(Debug, thiserror::Error)]
pub enum AppendRefused {
    /// Not the leader.
    #[error(transparent)]
    Leader(#[from] LeaderRefusal),
    /// acks=all with fewer replicas in sync than are needed (rule 54).
    #[error("the ISR has {in_sync} replica(s), but {needed} are required (min.insync.replicas)")]
    NotEnoughReplicas {
        /// Those in sync.
        in_sync: usize,
        /// Those needed.
        needed: usize,
    },
    /// The topic only serves what another one uploads.
    #[error("the topic is a read replica and accepts no writes")]
    ReadReplica,
    /// The log refused.
    #[error(transparent)]
    Log(#[from] AppendError),
}

impl AppendRefused {
    /// What the client is told.
    pub fn code(&self) -> ErrorCode {
        match self {
            AppendRefused::Leader(refusal) => refusal.code(),
            AppendRefused::NotEnoughReplicas { .. } => ErrorCode::NotEnoughReplicas,
            AppendRefused::ReadReplica => ErrorCode::PolicyViolation,
            AppendRefused::Log(error) => error.code(),
        }
    }
}

/// Why no records were deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DeletionRefused {
    /// Not the leader.
    #[error(transparent)]
    Leader(#[from] LeaderRefusal),
    /// The topic keeps the newest record of each key, whatever its age.
    #[error("cannot delete records from a topic whose cleanup.policy does not include `delete`")]
    Policy,
    /// Another topic owns the records.
    #[error("cannot delete records from a read replica")]
    ReadReplica,
    /// Below zero, or above what is committed.
    #[error("offset {offset} is out of range: the high watermark is {high_watermark}")]
    OutOfRange {
        /// The offset in the request.
        offset: Offset,
        /// The watermark.
        high_watermark: Offset,
    },
}

impl DeletionRefused {
    /// What the client is told.
    pub fn code(self) -> ErrorCode {
        match self {
            DeletionRefused::Leader(refusal) => refusal.code(),
            DeletionRefused::Policy | DeletionRefused::ReadReplica => ErrorCode::PolicyViolation,
            DeletionRefused::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        }
    }
}

/// Why the log of a replica was not cut.
#[derive(Debug, thiserror::Error)]
pub enum CutRefused {
    /// It leads: the others go by its log.
    #[error("cannot truncate the log of a leader")]
    Leads,
    /// It follows somebody else by now, or its log ends elsewhere: what would be cut may have counted since.
    #[error("stale truncation request")]
    Overtaken,
    /// This broker or the leader has not applied a change of the topic's tiering yet.
    #[error("the tiered storage configuration of the topic is changing")]
    OtherTier,
    /// The disk under the log has failed (rule 107).
    #[error("the log directory of the partition is offline")]
    Offline,
    /// The log could not be cut.
    #[error(transparent)]
    Log(#[from] ReadError),
}

impl From<std::io::Error> for CutRefused {
    fn from(error: std::io::Error) -> CutRefused {
        CutRefused::Log(error.into())
    }
}

/// Why what a leader sent was not appended.
#[derive(Debug, thiserror::Error)]
pub enum FollowRefused {
    /// The replica follows somebody else by now, or its log ends elsewhere (rule 68).
    #[error("stale fetch response")]
    Overtaken,
    /// The disk under the log has failed (rule 107).
    #[error("the log directory of the partition is offline")]
    Offline,
    /// The log notes an epoch at its end in which nothing was written, and would take the records for its own: it is to be cut
    /// at its end first.
    #[error("received records of leader epoch {found}, but the log ends with the empty epoch {noted}")]
    EmptyEpoch {
        /// That of the records.
        found: LeaderEpoch,
        /// The empty one.
        noted: LeaderEpoch,
    },
    /// The log has nothing that the leader keeps, and ends inside of the first batch, where records were deleted up to. It is
    /// to begin anew with that batch, and to be given the same records: the leader would refuse a fetch from there.
    #[error("the log start offset is inside the batch at offset {0}")]
    InsideOfBatch(Offset),
    /// The log ends where the leader's begins, with records of an earlier leader that are not known to be committed. Nothing is
    /// left to compare them with: it is to begin anew there.
    #[error("cannot verify the records before offset {0} against the leader's log")]
    Uncompared(Offset),
    /// The response is not what the leader read: it was deposed, and rewrote the file before sending it (KAFKA-18723).
    #[error(
        "the response has a batch of leader epoch {found}, but the fetch was for leader epoch {following}"
    )]
    LaterEpoch {
        /// The epoch of the batch.
        found: LeaderEpoch,
        /// The epoch that the replica follows in.
        following: LeaderEpoch,
    },
    /// The leader may have compacted away tombstones or transaction markers that this replica never got. The log is to be
    /// emptied and replicated again from this offset, the leader's log start offset.
    #[error(
        "the leader has compacted past this replica's log end offset, and its newest record is older than \
         delete.retention.ms: replicating the log again from offset {0}"
    )]
    CompactedPast(Offset),
    /// The replica is out of use.
    #[error(transparent)]
    Breach(Breach),
    /// The log refused: the leader is asked again (rule 72).
    #[error(transparent)]
    Log(#[from] AppendError),
}

/// Why nothing was fetched.
#[derive(Debug, thiserror::Error)]
pub enum FetchRefused {
    /// Not the leader.
    #[error(transparent)]
    Leader(#[from] LeaderRefusal),
    /// Before the log's start, after its end, or in an epoch the log knows nothing of (rule 64).
    #[error("offset {0} is out of range")]
    OutOfRange(Offset),
    /// Who fetches as a follower is none (rule 64): newer metadata is on its way to one of both.
    #[error("broker {0} is not a replica of the partition")]
    NotAReplica(BrokerId),
    /// The broker has started anew since (KIP-903).
    #[error("stale broker epoch {asked}: the replica has already fetched with epoch {newest}")]
    OldProcess {
        /// The one that asks.
        asked: BrokerEpoch,
        /// The newest that was heard.
        newest: BrokerEpoch,
    },
    /// No registration of the broker is known that gave it this epoch: newer metadata is on its way, or somebody made it up.
    #[error("broker epoch {0} does not match the broker's registration")]
    UnknownProcess(BrokerEpoch),
    /// A consumer's offset is only in the bucket. The host reads it from there.
    #[error("offset {} is in remote storage", .0.fetch.offset)]
    InTier(Box<TierRead>),
    /// A follower has to start again with this state, in this tier generation.
    #[error("the offsets below {} are in remote storage", .1.offset)]
    MovedToTier(i64, Box<RemoteState>),
    /// An object in the bucket is missing or damaged.
    #[error("{0}")]
    Remote(Arc<str>),
    /// The log could not be read.
    #[error(transparent)]
    Log(ReadError),
}

impl FetchRefused {
    /// What the client is told.
    pub fn code(&self) -> ErrorCode {
        match self {
            FetchRefused::Leader(refusal) => refusal.code(),
            FetchRefused::OutOfRange(_) => ErrorCode::OffsetOutOfRange,
            FetchRefused::NotAReplica(_) => ErrorCode::UnknownLeaderEpoch,
            FetchRefused::OldProcess { .. } | FetchRefused::UnknownProcess(_) => {
                ErrorCode::NotLeaderOrFollower
            }
            FetchRefused::MovedToTier(..) => ErrorCode::OffsetMovedToTieredStorage,
            FetchRefused::InTier(_) | FetchRefused::Remote(_) => ErrorCode::KafkaStorageError,
            FetchRefused::Log(error) => error.code(),
        }
    }
}

impl From<ReadError> for FetchRefused {
    fn from(error: ReadError) -> FetchRefused {
        match error {
            ReadError::OutOfRange { offset, .. } => FetchRefused::OutOfRange(offset),
            other => FetchRefused::Log(other),
        }
    }
}

/// Why an offset was not looked up.
#[derive(Debug, thiserror::Error)]
pub enum OffsetsRefused {
    /// Not the leader.
    #[error(transparent)]
    Leader(#[from] LeaderRefusal),
    /// The watermark has not reached the start of this leader's epoch: what is committed is not known yet (rule 39).
    #[error("the high watermark has not reached the start of this leader's epoch")]
    NotAvailable,
    /// The record may be in the bucket. The host completes the lookup there.
    #[error("the lookup needs remote storage")]
    InTier(Box<TierLookup>),
    /// The log could not be read.
    #[error(transparent)]
    Log(#[from] ReadError),
}

impl OffsetsRefused {
    /// What the client is told.
    pub fn code(&self) -> ErrorCode {
        match self {
            OffsetsRefused::Leader(refusal) => refusal.code(),
            OffsetsRefused::NotAvailable | OffsetsRefused::InTier(_) => ErrorCode::OffsetNotAvailable,
            OffsetsRefused::Log(error) => error.code(),
        }
    }
}
