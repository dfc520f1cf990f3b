//! Transactions: which there are, and ending one whose producer is gone.

use std::collections::BTreeMap;

use model::{ErrorCode, TRANSACTION_STATE, TopicPartition};
use wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use wire::messages::describe_transactions::{DescribeTransactionsRequest, TransactionState};
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::list_transactions::{ListTransactionsRequest, SearchedPartition};

use super::{ConfigResource, checked};
use crate::client::{Client, Coordinated, Use, WhenMissing};
use crate::connection::Connection;
use crate::error::{BrokerError, ClientError};

/// The state of a transactional id, as its coordinator reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionDescription {
    /// The transactional id.
    pub id: String,
    /// The transaction state, such as `Ongoing` or `CompleteCommit`.
    pub state: String,
    /// The producer id.
    pub producer_id: i64,
    /// The producer epoch.
    pub producer_epoch: i16,
    /// The transaction timeout in milliseconds.
    pub timeout_ms: i32,
    /// The start time of the latest transaction, in milliseconds since the Unix epoch; `None` before the
    /// first.
    pub started_ms: Option<i64>,
    /// The partitions in the open transaction.
    pub partitions: Vec<TopicPartition>,
    /// The broker id of the transaction coordinator.
    pub coordinator: i32,
}

/// A filter for [`Client::transactions_of`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionFilter {
    /// Match only transactions that started more than this many milliseconds ago.
    pub longer_than_ms: Option<i64>,
    /// Match only transactional ids that this regular expression matches in full.
    pub pattern: Option<String>,
    /// Match only these producer ids; all if empty.
    pub producer_ids: Vec<i64>,
}

/// The producer id and epoch of a transactional id after fencing. Producers with an older epoch are fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FencingEpoch {
    /// The producer id.
    pub producer_id: i64,
    /// The producer epoch.
    pub epoch: i16,
}

impl Client {
    /// Describes all transactional ids in the cluster, sorted by id.
    pub async fn transactions(&self) -> Result<Vec<TransactionDescription>, ClientError> {
        self.transactions_of(&TransactionFilter::default()).await
    }

    /// Describes the transactional ids that match the filter, sorted by id.
    pub async fn transactions_of(
        &self,
        filter: &TransactionFilter,
    ) -> Result<Vec<TransactionDescription>, ClientError> {
        const WHAT: &str = "listing transactions";
        let listing = ListTransactionsRequest {
            state_filters: Vec::new(),
            producer_id_filters: filter.producer_ids.clone(),
            duration_filter: filter.longer_than_ms.unwrap_or(-1).max(-1),
            transactional_id_pattern: filter.pattern.as_deref().map(Into::into),
            // Who asks by producer takes silence for a transaction that hangs, and may abort it.
            asks_for_searched: !filter.producer_ids.is_empty(),
        };
        let (listing, timeout) = (&listing, self.config().request_timeout);
        let ask = |_, connection: Connection| async move {
            let listed = connection.call(listing, timeout).await?;
            checked(WHAT, listed.error_code)?;
            let ids = listed.transaction_states.into_iter();
            let request = DescribeTransactionsRequest {
                transactional_ids: ids.map(|listed| listed.transactional_id).collect(),
            };
            let states = connection.call(&request, timeout).await?.transaction_states;
            // One whose coordinator has just moved must not pass for one that nobody knows.
            let mut errors = states
                .iter()
                .filter_map(|it| BrokerError::from_code(it.error_code, None));
            match errors.find(|error| error.code.is_retriable()) {
                Some(error) => Err(ClientError::broker(WHAT, error)),
                None => Ok((listed.searched, states)),
            }
        };
        let ask_all = || async {
            let answers = self.ask_every_broker(WHAT, ask).await?;
            let searched = |broker| answers.get(&broker).map(|(searched, _)| &searched[..]);
            if listing.asks_for_searched && !self.has_heard_all_coordinators(searched).await? {
                return Err(ClientError::broker(
                    WHAT,
                    ErrorCode::CoordinatorNotAvailable.into(),
                ));
            }
            Ok(answers)
        };
        let mut found = BTreeMap::new();
        for (broker, (_, described)) in self.retry(WHAT, ask_all).await? {
            // One that is gone since it was listed has an error instead.
            let known = described.into_iter().filter(|known| known.error_code == 0);
            found.extend(known.map(|known| (known.transactional_id.to_string(), description(known, broker))));
        }
        Ok(found.into_values().collect())
    }

    /// Whether the leader of each partition of `__transaction_state` has searched it: one that nobody serves is passed over in
    /// silence. Apache Kafka does not say what it has searched, and is believed.
    async fn has_heard_all_coordinators<'a>(
        &self,
        searched: impl Fn(i32) -> Option<&'a [SearchedPartition]>,
    ) -> Result<bool, ClientError> {
        self.refresh_topics(&[TRANSACTION_STATE], WhenMissing::Fail)
            .await?;
        let metadata = self.metadata();
        let topic = metadata.topic(TRANSACTION_STATE);
        Ok(topic.iter().flat_map(|it| &it.partitions).all(|partition| {
            let told = partition.leader.and_then(&searched);
            told.is_some_and(|all| {
                all.is_empty() || all.iter().any(|it| it.partition_index == partition.index)
            })
        }))
    }

    /// Describes one transactional id. Only its coordinator needs to be available.
    pub async fn describe_transaction(&self, id: &str) -> Result<TransactionDescription, ClientError> {
        let what = format!("transactional id `{id}`");
        let request = DescribeTransactionsRequest {
            transactional_ids: vec![id.into()],
        };
        self.retry(&what, || async {
            let (coordinator, connection) = self.to_transaction_coordinator(id).await?;
            let described = connection.call(&request, self.config().request_timeout).await?;
            let known = described.transaction_states.into_iter().next();
            let known =
                known.ok_or_else(|| ClientError::broker(&what, ErrorCode::TransactionalIdNotFound.into()))?;
            checked(&what, known.error_code)?;
            Ok(description(known, coordinator))
        })
        .await
    }

    /// Aborts the open transaction of a transactional id and fences its producer.
    pub async fn abort_transaction(&self, id: &str) -> Result<(), ClientError> {
        let what = format!("aborting the transaction of `{id}`");
        // An id that nobody knows fails here, and is not made.
        let timeout_ms = self.describe_transaction(id).await?.timeout_ms;
        self.take_over_id(&what, id, timeout_ms).await.map(drop)
    }

    pub(super) async fn take_over_id(
        &self,
        what: &str,
        id: &str,
        timeout_ms: i32,
    ) -> Result<FencingEpoch, ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: timeout_ms,
            ..InitProducerIdRequest::default()
        };
        // Taking the id over is what aborts; the coordinator says CONCURRENT_TRANSACTIONS until that is done.
        self.retry(what, || async {
            let (_, connection) = self.to_transaction_coordinator(id).await?;
            let taken = connection.call(&request, self.config().request_timeout).await?;
            checked(what, taken.error_code).map(|()| FencingEpoch {
                producer_id: taken.producer_id,
                epoch: taken.producer_epoch,
            })
        })
        .await
    }

    /// Returns the largest `transaction.max.timeout.ms` of any broker; `None` if no broker reports it.
    pub async fn longest_transaction_timeout_ms(&self) -> Result<Option<i64>, ClientError> {
        const KEY: &str = "transaction.max.timeout.ms";
        let ask = |broker, connection: Connection| async move {
            let (resource_type, name) = ConfigResource::Broker(broker).on_wire();
            let request = DescribeConfigsRequest {
                resources: vec![DescribeConfigsResource {
                    resource_type,
                    resource_name: name.into(),
                    configuration_keys: Some(vec![KEY.into()]),
                }],
                ..DescribeConfigsRequest::default()
            };
            let response = connection.call(&request, self.config().request_timeout).await?;
            let mut settings = response.results.into_iter().flat_map(|result| result.configs);
            let setting = settings.find(|setting| &*setting.name == KEY);
            Ok::<_, ClientError>(setting.and_then(|setting| setting.value?.parse::<i64>().ok()))
        };
        let told = self.ask_every_broker("describing configurations", ask).await?;
        Ok(told.into_values().flatten().max())
    }

    /// Looked for at each try: calls about one id are rare, and a try that failed may mean that it has moved.
    async fn to_transaction_coordinator(&self, id: &str) -> Result<(i32, Connection), ClientError> {
        let broker = self.find_coordinator(Coordinated::Transaction, id).await?;
        Ok((broker.id, self.to_address(&broker.address(), Use::Calls).await?))
    }
}

fn description(known: TransactionState, coordinator: i32) -> TransactionDescription {
    let partitions = known.topics.iter().flat_map(|topic| {
        let partition = |index: &i32| TopicPartition::new(&*topic.topic, *index);
        topic.partitions.iter().map(partition)
    });
    TransactionDescription {
        id: known.transactional_id.to_string(),
        state: known.transaction_state.to_string(),
        producer_id: known.producer_id,
        producer_epoch: known.producer_epoch,
        timeout_ms: known.transaction_timeout_ms,
        started_ms: (known.transaction_start_time_ms >= 0).then_some(known.transaction_start_time_ms),
        partitions: partitions.collect(),
        coordinator,
    }
}
