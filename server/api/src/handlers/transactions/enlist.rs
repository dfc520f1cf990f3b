//! Makes sure that what is about to be written belongs to an open transaction, wherever that is coordinated (KIP-890).

use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::Lane;
use coordinator::{ProducerIdentity, TransactionPartition, TransactionVersion};
use metadata::Image;
use model::ErrorCode;
use node::verification;
use wire::Str;
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};

use crate::dispatch::{Node, steady_ms};

/// For how long the coordinator is waited for.
const TIMEOUT: Duration = Duration::from_secs(10);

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
    let config = &node.config.transactions;
    let deadline_ms = steady_ms().saturating_add(config.add_patience_ms.into());
    loop {
        let codes = ask(node, &id, producer, partitions, enlisted, marked_in).await;
        // Our coordinators let the question wait, and say this when the time is up. Those of Apache Kafka say it at once.
        let is_early = enlisted == Enlisted::Now && codes.contains(&ErrorCode::ConcurrentTransactions);
        let again_ms = steady_ms().saturating_add(config.add_pause_ms.into());
        if !is_early || again_ms > deadline_ms {
            return codes;
        }
        node.replicas().timers().reached(again_ms).await;
    }
}

async fn ask(
    node: &Arc<Node>,
    id: &Str,
    producer: ProducerIdentity,
    partitions: &[TransactionPartition],
    enlisted: Enlisted,
    marked_in: Option<i32>,
) -> Vec<ErrorCode> {
    let all = |code| vec![code; partitions.len()];
    let version = match enlisted {
        Enlisted::Now => TransactionVersion::V2,
        Enlisted::Before => TransactionVersion::V1,
    };
    let Some((coordinator, index)) =
        verification::coordinator(&node.metadata.image(), id, marked_in, version)
    else {
        return all(ErrorCode::CoordinatorNotAvailable);
    };
    let lane = Lane::enlistments(index);
    // Each stands for itself, so that the answers are in the same order.
    let topics = partitions
        .iter()
        .map(|(topic, partition)| AddPartitionsToTxnTopic {
            name: Str::from(&**topic),
            partitions: vec![*partition],
        });
    let request = AddPartitionsToTxnRequest {
        transactions: vec![AddPartitionsToTxnTransaction {
            transactional_id: id.clone(),
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            verify_only: enlisted == Enlisted::Before,
            topics: topics.collect(),
        }],
        ..AddPartitionsToTxnRequest::default()
    };
    // One that has frozen closes no connection.
    let is_replaced = |image: &Image| {
        verification::coordinator(image, id, marked_in, version) != Some((coordinator, index))
    };
    let answer = tokio::select! {
        biased;
        answer = node.cluster.ask_broker(coordinator, lane, TIMEOUT, |_| request) => answer,
        _ = node.metadata.wait_for(is_replaced) => return all(ErrorCode::NotCoordinator),
    };
    let Ok(answer) = answer else {
        return all(ErrorCode::NetworkException);
    };
    // It is this broker that lacks a right, not the producer.
    if answer.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        return all(ErrorCode::InvalidTxnState);
    }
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
