//! The transactional ids of one partition of `__transaction_state`: who may write under each, and how far its
//! transaction is (KIP-98, KIP-360, KIP-890).
//!
//! A transition is decided on what is committed, and only one of an id is under way at a time: partitions that are to
//! be added wait for it, others are told to come again (rules 125 and 126).
//! Once a decision to commit or to abort is durable, [`TransactionEvent::Ended`] asks the host
//! to write markers to all partitions, for as long as it takes; [`TransactionShard::marked`] says that they are written.

mod admission;
mod parked;
mod record;
mod rules;
mod shard;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use model::{ProducerEpoch, ProducerId};

use crate::catalog::{Catalog, NoTopics, TransactionVersion};
use crate::error::WriteError;
use crate::record::ProducerIdentity;
pub use admission::{Admissions, Inquiry};
pub use record::TransactionRecord;
pub use shard::TransactionShard;

/// How far a transaction is. The numbers are those of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum TransactionState {
    /// Its producer has written nothing yet.
    Empty = 0,
    /// Partitions have been added.
    Ongoing = 1,
    /// It will be committed: markers are being written.
    PrepareCommit = 2,
    /// It will be aborted: markers are being written.
    PrepareAbort = 3,
    /// All markers are written.
    CompleteCommit = 4,
    /// All markers are written.
    CompleteAbort = 5,
}

impl TransactionState {
    /// All of them.
    pub const ALL: [TransactionState; 6] = [
        TransactionState::Empty,
        TransactionState::Ongoing,
        TransactionState::PrepareCommit,
        TransactionState::PrepareAbort,
        TransactionState::CompleteCommit,
        TransactionState::CompleteAbort,
    ];

    /// As Apache Kafka spells it.
    pub fn name(self) -> &'static str {
        match self {
            TransactionState::Empty => "Empty",
            TransactionState::Ongoing => "Ongoing",
            TransactionState::PrepareCommit => "PrepareCommit",
            TransactionState::PrepareAbort => "PrepareAbort",
            TransactionState::CompleteCommit => "CompleteCommit",
            TransactionState::CompleteAbort => "CompleteAbort",
        }
    }

    fn is_prepared(self) -> bool {
        matches!(
            self,
            TransactionState::PrepareCommit | TransactionState::PrepareAbort
        )
    }
}

/// A partition that a transaction writes to.
pub type TransactionPartition = (Arc<str>, i32);

/// What is known of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// Who may write.
    pub producer: ProducerIdentity,
    /// The epoch before this one, where its producer has brought this one about: it may ask again.
    last_epoch: ProducerEpoch,
    /// The producer id before this one.
    previous_id: ProducerId,
    /// The producer id after the transaction, where no epochs are left.
    next_id: ProducerId,
    /// How long a transaction may take.
    pub timeout_ms: i32,
    /// How far it is.
    pub state: TransactionState,
    /// What it has written to.
    pub partitions: BTreeSet<TransactionPartition>,
    /// When it began, by the wall clock; -1 where none has.
    pub started_ms: i64,
    /// When this became so.
    pub updated_ms: i64,
    version: TransactionVersion,
}

/// Asks for a producer's id and epoch.
#[derive(Clone, Debug)]
pub struct InitProducer {
    /// The transactional id.
    pub id: Arc<str>,
    /// How long its transactions may take.
    pub timeout_ms: i32,
    /// Who asks, where it was somebody before (KIP-360).
    pub expected: Option<ProducerIdentity>,
    /// A producer id that nobody has had. [`TransactionError::NeedsProducerId`] says that one is needed.
    pub fresh_id: Option<ProducerId>,
}

/// Adds partitions to a transaction, and begins it with the first.
#[derive(Clone, Debug)]
pub struct AddPartitions {
    /// The transactional id.
    pub id: Arc<str>,
    /// Who asks.
    pub producer: ProducerIdentity,
    /// The partitions.
    pub partitions: Vec<TransactionPartition>,
    /// How the client speaks.
    pub version: TransactionVersion,
}

/// Ends a transaction.
#[derive(Clone, Debug)]
pub struct EndTransaction {
    /// The transactional id.
    pub id: Arc<str>,
    /// Who asks.
    pub producer: ProducerIdentity,
    /// Whether it is committed.
    pub commit: bool,
    /// How the client speaks.
    pub version: TransactionVersion,
    /// See [`InitProducer::fresh_id`].
    pub fresh_id: Option<ProducerId>,
}

/// Markers to be written to each partition of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    /// The transactional id.
    pub id: Arc<str>,
    /// Under whose name.
    pub producer: ProducerIdentity,
    /// Whether it is committed.
    pub commit: bool,
    /// The epoch of this coordinator.
    pub coordinator_epoch: i32,
    /// When it was decided. With the first protocol nothing else need differ from the producer's next transaction.
    pub decided_ms: i64,
    /// Where.
    pub partitions: BTreeSet<TransactionPartition>,
    /// How the client speaks.
    pub version: TransactionVersion,
}

/// What a host is asked to do, or an operator may want to read of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionEvent {
    /// The end is decided: markers are to be written.
    Ended(Ending),
    /// It took longer than its producer had said, and is aborted.
    TimedOut(Arc<str>),
    /// Requests were refused for want of room. Told once between two checks.
    Full,
}

impl fmt::Display for TransactionEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TransactionEvent::Ended(ending) => {
                let end = if ending.commit { "committed" } else { "aborted" };
                write!(f, "transactional.id {:?}: transaction {end}", ending.id)
            }
            TransactionEvent::Full => TransactionError::Full.fmt(f),
            TransactionEvent::TimedOut(id) => {
                write!(
                    f,
                    "transactional.id {id:?}: aborting the transaction, which exceeded transaction.timeout.ms"
                )
            }
        }
    }
}

/// What a request comes to: the producer as it is from now on.
pub type TransactionAnswer = Result<ProducerIdentity, TransactionError>;

/// Why a request is refused. The host maps each to one error code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransactionError {
    /// The transactional id is empty, or longer than a record can say.
    #[error("transactional.id must have 1 to 32767 bytes")]
    InvalidId,
    /// The time-out is none, or above what is allowed.
    #[error("transaction.timeout.ms must be between 1 and the broker's transaction.max.timeout.ms")]
    InvalidTimeout,
    /// The producer id is not that of the transactional id.
    #[error("the producer id does not belong to the transactional id")]
    InvalidMapping,
    /// Somebody has taken over.
    #[error("fenced by a newer producer with the same transactional.id")]
    Fenced,
    /// Another step of it is under way.
    #[error("a concurrent operation on the transaction is in progress; retry")]
    Concurrent,
    /// It cannot end like that.
    #[error("the operation is invalid in the transaction's current state")]
    InvalidState,
    /// The request is to be repeated with a producer id that nobody has had.
    #[error("a new producer id is needed")]
    NeedsProducerId,
    /// The ids of this node hold as much as they may.
    #[error(
        "new transactional ids are rejected because the coordinator reached its memory limit; reuse \
         transactional ids, lower transactional.id.expiration.ms, or add brokers"
    )]
    Full,
    /// This shard gave up its partition.
    #[error("this broker is no longer the coordinator")]
    NotCoordinator,
    /// The decision could not be made durable.
    #[error("cannot write to __transaction_state: {0}")]
    Write(#[from] WriteError),
}

/// What operators choose.
#[derive(Clone, Debug)]
pub struct TransactionConfig {
    /// The longest time-out that a client may choose.
    pub max_timeout_ms: i32,
    /// How often transactions past their time-out, and ids that nobody uses, are looked for.
    pub check_interval_ms: i32,
    /// How long an id is kept that nobody uses.
    pub id_expiration_ms: i64,
    /// How long a request waits for its decision to be durable.
    pub write_timeout_ms: i32,
    /// What all ids of the node may hold before new ones are refused, in bytes. The transactions of those that are there may
    /// take half as much again.
    pub max_node_bytes: usize,
    /// How long partitions that are to be added wait for the step before.
    pub add_patience_ms: i32,
    /// The cluster's metadata.
    pub catalog: Arc<dyn Catalog>,
}

impl TransactionConfig {
    /// The longest id that a record can hold.
    pub const MAX_ID_BYTES: usize = i16::MAX as usize;
}

impl Default for TransactionConfig {
    fn default() -> TransactionConfig {
        TransactionConfig {
            max_timeout_ms: 900_000,
            check_interval_ms: 10_000,
            id_expiration_ms: 604_800_000,
            write_timeout_ms: 5_000,
            max_node_bytes: 512 * 1024 * 1024,
            add_patience_ms: 100,
            catalog: Arc::new(NoTopics),
        }
    }
}
