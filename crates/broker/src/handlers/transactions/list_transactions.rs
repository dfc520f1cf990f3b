//! ListTransactions (key 66, KIP-664): the transactional ids that this broker coordinates.
//!
//! - v1 (KIP-994): only transactions that have been open for so long. v2 (KIP-1152): only ids that match a pattern.
//! - Our own brokers are also told which partitions were searched: one that is not served just now is passed over in silence.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use coordinator::{Transaction, TransactionState as State};
use model::ErrorCode;
use wire::Str;
use wire::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, SearchedPartition, TransactionState,
};

use crate::dispatch::{
    AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext, now_ms, steady_ms,
};
use crate::pattern::whole;

/// For how long one client's pattern may keep a request handler.
pub(crate) const MATCHING_MAX: Duration = Duration::from_secs(2);

/// The handler.
pub struct ListTransactions;

impl Handler for ListTransactions {
    type Request = ListTransactionsRequest;
    const SPEC: ApiSpec = ApiSpec::of::<ListTransactionsRequest>(Place::RequestHandler);

    fn handle(
        node: &Arc<Node>,
        _: &RequestContext,
        request: ListTransactionsRequest,
    ) -> Reply<ListTransactionsResponse> {
        let failed = |error: ErrorCode| {
            Reply::Now(ListTransactionsResponse {
                error_code: error.code(),
                ..ListTransactionsResponse::default()
            })
        };
        let pattern = request.transactional_id_pattern.as_deref();
        let pattern = match pattern.filter(|pattern| !pattern.is_empty()).map(whole) {
            Some(None) => return failed(ErrorCode::InvalidRegularExpression),
            pattern => pattern.flatten(),
        };
        let filter = Filter::of(&request);
        let mut searched = Vec::new();
        let found = node
            .transactions()
            .look_at_each(|(partition_index, epoch), shard| {
                searched.push(SearchedPartition {
                    partition_index,
                    leader_epoch: epoch.0,
                });
                let found = shard.list().filter(|(_, known)| filter.takes(known));
                found
                    .map(|(id, known)| (id.clone(), known.producer.id, known.state))
                    .collect::<Vec<_>>()
            });
        let found = match found {
            Ok(found) => found.into_iter().flatten(),
            Err(unavailable) => return failed(unavailable.code()),
        };
        // Who may have been replaced does not know what has begun since.
        if !request.asks_for_searched || node.metadata.may_be_deposed(steady_ms()) {
            searched.clear();
        }
        // Outside of the shards' locks, which network threads take.
        let (began, mut budget, mut listed) = (Instant::now(), AnswerBudget::default(), Vec::new());
        for (id, producer_id, state) in found {
            if budget.check().is_err() || pattern.is_some() && began.elapsed() > MATCHING_MAX {
                return failed(ErrorCode::InvalidRequest);
            }
            if pattern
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
        Reply::Now(ListTransactionsResponse {
            unknown_state_filters: filter.unknown_states,
            transaction_states: listed,
            searched,
            ..ListTransactionsResponse::default()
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
    fn of(request: &ListTransactionsRequest) -> Filter {
        let state = |name: &str| State::ALL.into_iter().find(|state| state.name() == name);
        let names = request.state_filters.iter();
        Filter {
            states: State::ALL
                .into_iter()
                .filter(|state| names.clone().any(|name| &**name == state.name()))
                .collect(),
            has_states: !request.state_filters.is_empty(),
            unknown_states: names.filter(|name| state(name).is_none()).cloned().collect(),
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
