//! What transactional producers ask. The rules stand in the crate `coordinator`; here requests are translated, and errors
//! become codes.

pub mod add_offsets_to_txn;
pub mod add_partitions_to_txn;
pub mod describe_transactions;
pub mod end_txn;
mod enlist;
pub mod init_producer_id;
pub mod list_transactions;
pub mod txn_offset_commit;
pub mod write_txn_markers;

use std::sync::Arc;

use broker_coordinators::Waiter;
use broker_replicas::Taken;
use broker_runtime::clock::steady_ms;
use coordinator::{
    Now, Outcome, ProducerIdentity, TransactionAnswer, TransactionError, TransactionShard, WriteError,
};
use model::acl::Operation;
use model::{CONSUMER_OFFSETS, ErrorCode, ProducerEpoch, ProducerId, partition_for_id};
use tokio::sync::oneshot;

use crate::dispatch::{Node, Rights};
pub(in crate::handlers) use enlist::{Enlisted, enlist};

type Shard = TransactionShard<Waiter<TransactionAnswer>>;

/// Why a coordinator did not do what it was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Refused {
    /// By the rules.
    Rule(TransactionError),
    /// It is not here, or cannot say.
    Code(ErrorCode),
}

impl Refused {
    /// What the client is told. Clients of versions below `fenced_from` know of no PRODUCER_FENCED.
    fn code(self, version: i16, fenced_from: i16) -> ErrorCode {
        let error = match self {
            Refused::Rule(error) => error,
            Refused::Code(code) => return code,
        };
        match error {
            TransactionError::InvalidId => ErrorCode::InvalidRequest,
            TransactionError::InvalidTimeout => ErrorCode::InvalidTransactionTimeout,
            TransactionError::InvalidMapping => ErrorCode::InvalidProducerIdMapping,
            TransactionError::Fenced if version < fenced_from => ErrorCode::InvalidProducerEpoch,
            TransactionError::Fenced => ErrorCode::ProducerFenced,
            TransactionError::Concurrent => ErrorCode::ConcurrentTransactions,
            TransactionError::InvalidState => ErrorCode::InvalidTxnState,
            TransactionError::NeedsProducerId => ErrorCode::UnknownServerError,
            TransactionError::Full => ErrorCode::PolicyViolation,
            TransactionError::NotCoordinator => ErrorCode::NotCoordinator,
            TransactionError::Write(error) => match error {
                WriteError::NotLeader | WriteError::Storage => ErrorCode::NotCoordinator,
                WriteError::NotEnoughReplicas | WriteError::TimedOut => ErrorCode::CoordinatorNotAvailable,
                WriteError::TooLarge | WriteError::ProducerFenced | WriteError::CoordinatorFenced => {
                    ErrorCode::UnknownServerError
                }
            },
        }
    }
}

/// Whether a successor of this coordinator may know more about a producer. Call it before the shard decides.
fn may_be_stale(node: &Node, id: &str, producer: ProducerIdentity) -> bool {
    if !node.metadata.may_be_deposed(steady_ms()) && !node.metadata.is_overtaken() {
        return false;
    }
    // Epochs only rise, so a successor would reject an old one too.
    let is_superseded = node.transactions().look(id, |shard, _| {
        let known = shard.describe(id).map(|known| known.producer);
        known.is_some_and(|known| known.id == producer.id && known.epoch > producer.epoch)
    });
    !is_superseded.unwrap_or(false)
}

/// Whether an error is fatal to a producer and depends on the shard's state. No write has confirmed that state.
fn needs_current_state(error: TransactionError) -> bool {
    use TransactionError::{Fenced, InvalidMapping, InvalidState};
    matches!(error, Fenced | InvalidMapping | InvalidState)
}

/// Brings a request to the shard of its transactional id.
async fn ask(
    node: &Node,
    id: &str,
    producer: Option<ProducerIdentity>,
    decide: impl FnOnce(&mut Shard, Now, Waiter<TransactionAnswer>) -> Outcome<Waiter<TransactionAnswer>, Shard>,
) -> Result<ProducerIdentity, Refused> {
    answer_of(submit(node, id, producer, decide)?).await
}

/// The first half of [`ask`]: the shard has decided when this returns.
fn submit(
    node: &Node,
    id: &str,
    producer: Option<ProducerIdentity>,
    decide: impl FnOnce(&mut Shard, Now, Waiter<TransactionAnswer>) -> Outcome<Waiter<TransactionAnswer>, Shard>,
) -> Result<oneshot::Receiver<TransactionAnswer>, Refused> {
    let (sender, receiver) = oneshot::channel();
    let is_in_doubt = producer.is_some_and(|producer| may_be_stale(node, id, producer));
    let waiter = Waiter::new(move |answer| {
        let answer = match answer {
            Err(error) if is_in_doubt && needs_current_state(error) => Err(TransactionError::NotCoordinator),
            answer => answer,
        };
        // A connection that is gone waits for nothing.
        let _ = sender.send(answer);
    });
    node.transactions()
        .decide(id, |shard, now| decide(shard, now, waiter))
        .map_err(|unavailable| Refused::Code(unavailable.code()))?;
    Ok(receiver)
}

async fn answer_of(receiver: oneshot::Receiver<TransactionAnswer>) -> Result<ProducerIdentity, Refused> {
    let answer = receiver
        .await
        .map_err(|_| Refused::Code(ErrorCode::NotCoordinator))?;
    answer.map_err(Refused::Rule)
}

/// A producer id that nobody has had.
async fn fresh_id(node: &Node) -> Result<ProducerId, Refused> {
    let id = match node.producer_ids().take() {
        Taken::Now(id) => Some(id),
        Taken::Later(id) => id.await.ok().flatten(),
    };
    // Every client asks again after this error.
    id.ok_or(Refused::Code(ErrorCode::CoordinatorLoadInProgress))
}

/// Whether offsets of a group may be committed in a transaction.
fn may_commit(rights: &Rights, transactional_id: &str, group: &str) -> Result<(), ErrorCode> {
    rights.on_transaction(Operation::Write, transactional_id)?;
    rights.on_group(Operation::Read, group)
}

fn identity(id: i64, epoch: i16) -> ProducerIdentity {
    ProducerIdentity {
        id: ProducerId(id),
        epoch: ProducerEpoch(epoch),
    }
}

/// The partition of `__consumer_offsets` that a group's offsets go to.
fn offsets_partition(node: &Node, group: &str) -> Option<(Arc<str>, i32)> {
    let image = node.metadata.image();
    let topic = image.topics.by_name(CONSUMER_OFFSETS)?;
    let partitions = i32::try_from(topic.partition_count()).unwrap_or(i32::MAX);
    Some((topic.name.clone(), partition_for_id(group, partitions)))
}
