//! DescribeTransactions (key 65, KIP-664): what this coordinator knows of transactional ids.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::Transaction;
use model::ErrorCode;
use wire::Str;
use wire::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};

use crate::dispatch::{ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::distinct;

/// The handler.
pub struct DescribeTransactions;

impl Handler for DescribeTransactions {
    type Request = DescribeTransactionsRequest;
    const SPEC: ApiSpec = ApiSpec::of::<DescribeTransactionsRequest>(Place::RequestHandler);

    fn handle(
        node: &Arc<Node>,
        _: &RequestContext,
        request: DescribeTransactionsRequest,
    ) -> Reply<DescribeTransactionsResponse> {
        let describe = |id: &Str| {
            let described = node
                .transactions()
                .look(id, |shard, _| shard.describe(id).map(describe));
            let state = match described {
                _ if id.is_empty() => Err(ErrorCode::InvalidRequest),
                Ok(state) => state.ok_or(ErrorCode::TransactionalIdNotFound),
                Err(unavailable) => Err(unavailable.code()),
            };
            let state = state.unwrap_or_else(|error| TransactionState {
                error_code: error.code(),
                ..TransactionState::default()
            });
            TransactionState {
                transactional_id: id.clone(),
                ..state
            }
        };
        Reply::Now(DescribeTransactionsResponse {
            transaction_states: distinct(request.transactional_ids.iter()).map(describe).collect(),
            ..DescribeTransactionsResponse::default()
        })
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
