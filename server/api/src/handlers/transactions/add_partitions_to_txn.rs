//! AddPartitionsToTxn (key 24): partitions join a transaction before they are written to.
//!
//! - v0 to v3: a producer asks for its own; v2 knows PRODUCER_FENCED.
//! - v4 (KIP-890): brokers ask for many, to add them or only to know whether they belong to it; v5 answers the latter with
//!   TRANSACTION_ABORTABLE, which was INVALID_TXN_STATE before.
//!
//! Where one partition does not exist, or is not for the producer to write to, none is added.
//! What brokers ask is decided as it comes, while earlier answers still wait
//! for the log: one connection carries the questions of many producers.

use std::collections::BTreeSet;
use std::sync::Arc;

use coordinator::{AddPartitions, TransactionAnswer, TransactionVersion};
use model::acl::{Operation, ResourceType};
use model::{ErrorCode, is_internal};
use tokio::sync::oneshot;
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest as Request,
    AddPartitionsToTxnResponse as Response, AddPartitionsToTxnResult, AddPartitionsToTxnTopic,
    AddPartitionsToTxnTopicResult, AddPartitionsToTxnTransaction,
};

use super::{Refused, answer_of, identity, may_be_stale, needs_current_state, submit};
use crate::dispatch::{Access, ApiSpec, Charge, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};

/// The handler.
pub struct AddPartitionsToTxn;

impl Handler for AddPartitionsToTxn {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast).pipelined();
    const ACCESS: Access = Access::Each(&[
        (Operation::Write, ResourceType::TransactionalId),
        (Operation::Write, ResourceType::Topic),
        (Operation::ClusterAction, ResourceType::Cluster),
    ]);

    fn charge(request: &Request) -> Charge {
        match !request.transactions.is_empty() {
            true => Charge::Exempt,
            false => Charge::Time,
        }
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (version, rights) = (context.api_version, node.rights(context));
        if version < 4 {
            return add_own(node.clone(), rights, version, request);
        }
        if let Err(code) = rights.on_cluster(Operation::ClusterAction) {
            return Reply::refused(code);
        }
        let begun = request
            .transactions
            .iter()
            .map(|transaction| add(node, version, transaction, &BTreeSet::new()));
        let begun: Vec<Adding> = begun.collect();
        let answer = async move {
            let mut results = Vec::new();
            for (transaction, adding) in request.transactions.into_iter().zip(begun) {
                results.push(AddPartitionsToTxnResult {
                    topic_results: adding.results(version, &transaction.topics).await,
                    transactional_id: transaction.transactional_id,
                });
            }
            Reply::Now(Response {
                results_by_transaction: results,
                ..Response::default()
            })
        };
        Reply::of_future(answer, Keeps::Request)
    }
}

/// A producer's request keeps its turn: records behind it count on their partitions being in.
fn add_own(node: Arc<Node>, rights: Rights, version: i16, request: Request) -> Reply<Response> {
    let own = AddPartitionsToTxnTransaction {
        transactional_id: request.v3_and_below_transactional_id,
        producer_id: request.v3_and_below_producer_id,
        producer_epoch: request.v3_and_below_producer_epoch,
        verify_only: false,
        topics: request.v3_and_below_topics,
    };
    let answer = async move {
        let adding = add_allowed(&node, &rights, version, &own);
        Reply::Now(Response {
            results_by_topic_v3_and_below: adding.results(version, &own.topics).await,
            ..Response::default()
        })
    };
    Reply::of_future(answer, Keeps::Turn)
}

fn add_allowed(node: &Node, rights: &Rights, version: i16, own: &AddPartitionsToTxnTransaction) -> Adding {
    if let Err(code) = rights.on_transaction(Operation::Write, &own.transactional_id) {
        return Adding::Answered(answer(&own.topics, |_, _| code));
    }
    // Markers would be written there, whatever the rules say.
    let is_forbidden = |name: &&str| is_internal(name) || rights.on_topic(Operation::Write, name).is_err();
    let names = own.topics.iter().map(|topic| &*topic.name);
    add(node, version, own, &names.filter(is_forbidden).collect())
}

/// One transaction of a request, once it is decided on.
enum Adding {
    Answered(Vec<AddPartitionsToTxnTopicResult>),
    Submitted(oneshot::Receiver<TransactionAnswer>),
}

impl Adding {
    async fn results(
        self,
        version: i16,
        topics: &[AddPartitionsToTxnTopic],
    ) -> Vec<AddPartitionsToTxnTopicResult> {
        let added = match self {
            Adding::Answered(results) => return results,
            Adding::Submitted(receiver) => answer_of(receiver).await,
        };
        let code = added.map_or_else(|refused| refused.code(version, 2), |_| ErrorCode::None);
        answer(topics, |_, _| code)
    }
}

fn add(
    node: &Node,
    version: i16,
    transaction: &AddPartitionsToTxnTransaction,
    forbidden: &BTreeSet<&str>,
) -> Adding {
    let topics = &transaction.topics;
    let id = &*transaction.transactional_id;
    if id.is_empty() {
        return Adding::Answered(answer(topics, |_, _| ErrorCode::InvalidRequest));
    }
    let image = node.metadata.image();
    let is_there = |topic: &str, index: i32| {
        let found = image.topics.by_name(topic);
        found.is_some_and(|found| found.partition(index).is_some())
    };
    let judged = |topic: &str, index| match is_there(topic, index) {
        _ if forbidden.contains(topic) => ErrorCode::TopicAuthorizationFailed,
        true => ErrorCode::OperationNotAttempted,
        false => ErrorCode::UnknownTopicOrPartition,
    };
    let all = |topic: &AddPartitionsToTxnTopic| {
        let mut partitions = topic.partitions.iter();
        partitions.all(|index| is_there(&topic.name, *index))
    };
    if !forbidden.is_empty() || !topics.iter().all(all) {
        return Adding::Answered(answer(topics, judged));
    }
    let partitions = topics.iter().flat_map(|topic| {
        let name: Arc<str> = Arc::from(&*topic.name);
        topic.partitions.iter().map(move |index| (name.clone(), *index))
    });
    let request = AddPartitions {
        id: id.into(),
        producer: identity(transaction.producer_id, transaction.producer_epoch),
        partitions: partitions.collect(),
        version: match version {
            ..4 => TransactionVersion::V0,
            _ => TransactionVersion::V2,
        },
    };
    if transaction.verify_only {
        return Adding::Answered(verify(node, version, topics, &request));
    }
    let producer = Some(request.producer);
    match submit(node, id, producer, |shard, now, waiter| {
        shard.add(now, &request, waiter)
    }) {
        Ok(receiver) => Adding::Submitted(receiver),
        Err(refused) => Adding::Answered(answer(topics, |_, _| refused.code(version, 2))),
    }
}

fn verify(
    node: &Node,
    version: i16,
    topics: &[AddPartitionsToTxnTopic],
    request: &AddPartitions,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let is_in_doubt = may_be_stale(node, &request.id, request.producer);
    let verified = node
        .transactions()
        .look(&request.id, |shard, _| shard.verify(request));
    let verified = match verified {
        Ok(Ok(verified)) => verified,
        Ok(Err(error)) if is_in_doubt && needs_current_state(error) => {
            return answer(topics, |_, _| ErrorCode::NotCoordinator);
        }
        Ok(Err(error)) => return answer(topics, |_, _| Refused::Rule(error).code(version, 2)),
        Err(unavailable) => return answer(topics, |_, _| unavailable.code()),
    };
    let not_in = match version {
        _ if is_in_doubt => ErrorCode::NotCoordinator,
        ..5 => ErrorCode::InvalidTxnState,
        _ => ErrorCode::TransactionAbortable,
    };
    let mut verified = verified.into_iter();
    answer(topics, |_, _| match verified.next() {
        Some(true) => ErrorCode::None,
        _ => not_in,
    })
}

fn answer(
    topics: &[AddPartitionsToTxnTopic],
    mut judge: impl FnMut(&str, i32) -> ErrorCode,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let mut results = Vec::new();
    for topic in topics {
        let partitions = topic
            .partitions
            .iter()
            .map(|index| AddPartitionsToTxnPartitionResult {
                partition_index: *index,
                partition_error_code: judge(&topic.name, *index).code(),
            });
        results.push(AddPartitionsToTxnTopicResult {
            name: topic.name.clone(),
            results_by_partition: partitions.collect(),
        });
    }
    results
}
