//! Makes sure that what is about to be written belongs to an open transaction, wherever that is coordinated (KIP-890).

use std::sync::Arc;
use std::time::Duration;

use coordinator::{ProducerIdentity, TransactionPartition};
use model::{ErrorCode, TRANSACTION_STATE, partition_for_id};
use wire::Str;
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};

use super::add_partitions_to_txn::AddPartitionsToTxn;
use crate::cluster::ask_broker;
use crate::dispatch::Node;
use crate::peers::Lane;

/// For how long the coordinator is waited for.
const PATIENCE: Duration = Duration::from_secs(10);

/// How partitions come into a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::handlers) enum Enlisted {
    /// By this very write: the client speaks that way.
    Now,
    /// They are in already, or the write is refused.
    Before,
}

/// Asks the coordinator of a transactional id. Yields a code for each partition, in their order; those of the coordinator are
/// left for the caller to put in words that its client knows. `marked_in` is the newest coordinator that has ended a
/// transaction of the producer in one of them.
pub(in crate::handlers) async fn enlist(
    node: &Arc<Node>,
    id: Str,
    producer: ProducerIdentity,
    partitions: &[TransactionPartition],
    enlisted: Enlisted,
    marked_in: Option<i32>,
) -> Vec<ErrorCode> {
    let all = |code| vec![code; partitions.len()];
    let coordinator = {
        let image = node.metadata.image();
        image.topics.by_name(TRANSACTION_STATE).and_then(|topic| {
            let count = i32::try_from(topic.partition_count()).unwrap_or(i32::MAX);
            let index = partition_for_id(&id, count);
            let partition = topic.partition(index)?;
            // One that was replaced, and has not heard of it, would vouch for a transaction that its successor has ended: the
            // records would open one that nobody ever ends. Where each end begins an epoch, the log refuses them.
            let is_replaced = enlisted == Enlisted::Before && Some(partition.leader_epoch.0) < marked_in;
            let leader = partition.leader.filter(|_| !is_replaced)?;
            Some((leader, Lane::enlistments(index)))
        })
    };
    let Some((coordinator, lane)) = coordinator else {
        return all(ErrorCode::CoordinatorNotAvailable);
    };
    // Each stands for itself, so that the answers are in the same order.
    let topics = partitions
        .iter()
        .map(|(topic, partition)| AddPartitionsToTxnTopic {
            name: Str::from(&**topic),
            partitions: vec![*partition],
        });
    let request = AddPartitionsToTxnRequest {
        transactions: vec![AddPartitionsToTxnTransaction {
            transactional_id: id,
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            verify_only: enlisted == Enlisted::Before,
            topics: topics.collect(),
        }],
        ..AddPartitionsToTxnRequest::default()
    };
    let answer = ask_broker::<AddPartitionsToTxn>(node, coordinator, lane, PATIENCE, |_| request).await;
    let Ok(answer) = answer else {
        return all(ErrorCode::NetworkException);
    };
    let results = answer.results_by_transaction.iter();
    let results = results.flat_map(|result| &result.topic_results);
    let codes: Vec<ErrorCode> = results
        .flat_map(|topic| &topic.results_by_partition)
        .map(|result| {
            ErrorCode::from_code(result.partition_error_code).unwrap_or(ErrorCode::UnknownServerError)
        })
        .collect();
    match codes.len() == partitions.len() {
        true => codes,
        false => all(ErrorCode::UnknownServerError),
    }
}
