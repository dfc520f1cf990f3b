//! ListTransactions (key 66, KIP-664): the transactional ids that this broker coordinates.
//!
//! - v1 (KIP-994): only transactions that have been open for so long. v2 (KIP-1152): only ids that match a pattern.
//! - Our own brokers are also told which partitions were searched: one that is not served just now is passed over in silence.
//!   They abort transactions on that word, so it is not given where the rules hide any of what was found.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker_config::pattern::of_ids;
use coordinator::{Transaction, TransactionState as State};
use model::ErrorCode;
use model::acl::{Operation, Resource, ResourceType};
use wire::Str;
use wire::messages::list_transactions::{
    ListTransactionsRequest as Request, ListTransactionsResponse as Response, SearchedPartition,
    TransactionState,
};

use crate::dispatch::{
    Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext, now_ms, steady_ms,
};

/// For how long one client's pattern may keep a request handler.
pub const MATCHING_MAX: Duration = Duration::from_secs(2);

/// The handler.
pub struct ListTransactions;

impl Handler for ListTransactions {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[(Operation::Describe, ResourceType::TransactionalId)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let pattern = request.transactional_id_pattern.as_deref();
        let Ok(pattern) = pattern
            .filter(|pattern| !pattern.is_empty())
            .map(of_ids)
            .transpose()
        else {
            return Reply::refused(ErrorCode::InvalidRegularExpression);
        };
        let filter = Filter::of(&request);
        let rights = node.rights(context);
        let vouches = request.asks_for_searched && rights.see_insides();
        let (mut searched, mut topics) = (Vec::new(), BTreeSet::<Arc<str>>::new());
        let found = node
            .transactions()
            .look_at_each(|(partition_index, epoch), shard| {
                searched.push(SearchedPartition {
                    partition_index,
                    leader_epoch: epoch.0,
                });
                let found = shard.list().filter(|(_, known)| filter.takes(known));
                let found = found.map(|(id, known)| {
                    if vouches {
                        topics.extend(known.partitions.iter().map(|(topic, _)| topic.clone()));
                    }
                    (id.clone(), known.producer.id, known.state)
                });
                found.collect::<Vec<_>>()
            });
        let found = match found {
            Ok(found) => found.into_iter().flatten(),
            Err(unavailable) => return Reply::refused(unavailable.code()),
        };
        // Who may have been replaced does not know what has begun since.
        if !vouches
            || node.metadata.may_be_deposed(steady_ms())
            || !topics.iter().all(|it| rights.sees_topic(it))
        {
            searched.clear();
        }
        // Outside of the shards' locks, which network threads take.
        let (began, mut budget, mut listed) = (Instant::now(), AnswerBudget::default(), Vec::new());
        for (id, producer_id, state) in found {
            if budget.check().is_err() || pattern.is_some() && began.elapsed() > MATCHING_MAX {
                return Reply::refused(ErrorCode::InvalidRequest);
            }
            if !rights.could(Operation::Describe, Resource::transactional_id(&id)) {
                searched.clear();
            } else if pattern
                .as_ref()
                .is_none_or(|pattern| pattern.is_match(id.as_bytes()))
            {
                let row = [TransactionState {
                    transactional_id: Str::from(&*id),
                    producer_id: producer_id.0,
                    transaction_state: Str::from_static(state.name()),
                }];
                budget.take(&row, id.len());
                listed.extend(row);
            }
        }
        Reply::Now(Response {
            unknown_state_filters: filter.unknown_states,
            transaction_states: listed,
            searched,
            ..Response::default()
        })
    }
}

struct Filter {
    states: Vec<State>,
    has_states: bool,
    unknown_states: Vec<Str>,
    producers: BTreeSet<i64>,
    /// Begun before this time.
    before_ms: Option<i64>,
}

impl Filter {
    fn of(request: &Request) -> Filter {
        // Kafka has two more states, which no transaction is ever listed in.
        let is_known = |name: &str| {
            State::ALL.iter().any(|state| state.name() == name)
                || ["Dead", "PrepareEpochFence"].contains(&name)
        };
        let names = request.state_filters.iter();
        Filter {
            states: State::ALL
                .into_iter()
                .filter(|state| names.clone().any(|name| &**name == state.name()))
                .collect(),
            has_states: !request.state_filters.is_empty(),
            unknown_states: names.filter(|name| !is_known(name)).cloned().collect(),
            producers: request.producer_id_filters.iter().copied().collect(),
            before_ms: (request.duration_filter >= 0)
                .then(|| now_ms().saturating_sub(request.duration_filter)),
        }
    }

    fn takes(&self, known: &Transaction) -> bool {
        let is_old = |before_ms: i64| known.started_ms >= 0 && known.started_ms < before_ms;
        (!self.has_states || self.states.contains(&known.state))
            && (self.producers.is_empty() || self.producers.contains(&known.producer.id.0))
            && self.before_ms.is_none_or(is_old)
    }
}
