//! DescribeTransactions (key 65, KIP-664): what this coordinator knows of transactional ids.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::Transaction;
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::Str;
use wire::messages::describe_transactions::{
    DescribeTransactionsRequest as Request, DescribeTransactionsResponse as Response, TopicData,
    TransactionState,
};

use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::{Refusable, distinct};

/// The handler.
pub struct DescribeTransactions;

impl Handler for DescribeTransactions {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::TransactionalId),
        (Operation::Describe, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let rights = node.rights(context);
        let describe = |id: &Str| {
            let mut state = find(node, &rights, id).unwrap_or_else(TransactionState::refused);
            state.topics.retain(|it| rights.sees_topic(&it.topic));
            state.transactional_id = id.clone();
            state
        };
        Reply::Now(Response {
            transaction_states: distinct(request.transactional_ids.iter()).map(describe).collect(),
            ..Response::default()
        })
    }
}

fn find(node: &Node, rights: &Rights, id: &str) -> Result<TransactionState, ErrorCode> {
    rights.on_transaction(Operation::Describe, id)?;
    match node
        .transactions()
        .look(id, |shard, _| shard.describe(id).map(describe))
    {
        _ if id.is_empty() => Err(ErrorCode::InvalidRequest),
        Ok(state) => state.ok_or(ErrorCode::TransactionalIdNotFound),
        Err(unavailable) => Err(unavailable.code()),
    }
}

fn describe(transaction: &Transaction) -> TransactionState {
    let mut topics = BTreeMap::<&Arc<str>, Vec<i32>>::new();
    for (topic, partition) in &transaction.partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    let topics = topics.into_iter().map(|(topic, partitions)| TopicData {
        topic: Str::from(&**topic),
        partitions,
    });
    TransactionState {
        transaction_state: Str::from_static(transaction.state.name()),
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_start_time_ms: transaction.started_ms,
        producer_id: transaction.producer.id.0,
        producer_epoch: transaction.producer.epoch.0,
        topics: topics.collect(),
        ..TransactionState::default()
    }
}
