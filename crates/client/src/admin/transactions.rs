//! Transactions: which there are, and ending one whose producer is gone.

use std::collections::BTreeMap;

use model::{ErrorCode, TopicPartition};
use wire::messages::describe_transactions::{DescribeTransactionsRequest, TransactionState};
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::list_transactions::ListTransactionsRequest;

use crate::client::{Client, Use};
use crate::error::{BrokerError, ClientError};

/// What a coordinator knows of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionDescription {
    /// The transactional id.
    pub id: String,
    /// Such as `Ongoing`, or `CompleteCommit` for one that has ended.
    pub state: String,
    /// Its producer.
    pub producer_id: i64,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// How long a transaction may take, in milliseconds.
    pub timeout_ms: i32,
    /// When the last one began, in milliseconds since 1970; `None` before the first.
    pub started_ms: Option<i64>,
    /// What the open one has written to.
    pub partitions: Vec<TopicPartition>,
    /// The broker that coordinates it.
    pub coordinator: i32,
}

/// Which transactional ids are listed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionFilter {
    /// Only those whose transaction began longer ago than so many milliseconds.
    pub longer_than_ms: Option<i64>,
    /// Only those that this regular expression matches whole.
    pub pattern: Option<String>,
    /// Only those of these producers; of all where it names none.
    pub producer_ids: Vec<i64>,
}

impl Client {
    /// All transactional ids of the cluster, by id.
    pub async fn transactions(&self) -> Result<Vec<TransactionDescription>, ClientError> {
        self.transactions_of(&TransactionFilter::default()).await
    }

    /// The transactional ids that a filter lets through, by id.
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
            ..ListTransactionsRequest::default()
        };
        let mut found = BTreeMap::new();
        for broker in self.brokers().await?.into_keys() {
            let described = self
                .retry(WHAT, || async {
                    let connection = self.to_broker(broker, Use::Calls).await?;
                    let timeout = self.config().request_timeout;
                    let listed = connection.call(&listing, timeout).await?;
                    if let Some(error) = BrokerError::from_code(listed.error_code, None) {
                        return Err(ClientError::broker(WHAT, error));
                    }
                    let ids = listed.transaction_states.into_iter();
                    let request = DescribeTransactionsRequest {
                        transactional_ids: ids.map(|listed| listed.transactional_id).collect(),
                    };
                    let described = connection.call(&request, timeout).await?;
                    // One whose coordinator has just moved must not pass for one that nobody knows.
                    let states = described.transaction_states;
                    let mut errors = states
                        .iter()
                        .filter_map(|it| BrokerError::from_code(it.error_code, None));
                    match errors.find(|error| error.code.is_retriable()) {
                        Some(error) => Err(ClientError::broker(WHAT, error)),
                        None => Ok(states),
                    }
                })
                .await?;
            // One that is gone since it was listed has an error instead.
            let known = described.into_iter().filter(|known| known.error_code == 0);
            found.extend(known.map(|known| (known.transactional_id.to_string(), description(known, broker))));
        }
        Ok(found.into_values().collect())
    }

    /// Ends whatever a transactional id has open: it is aborted, and its producer can write no more.
    pub async fn abort_transaction(&self, id: &str) -> Result<(), ClientError> {
        let what = format!("aborting the transaction of `{id}`");
        let known = self.transactions().await?;
        let Some(known) = known.iter().find(|known| known.id == id) else {
            let unknown = BrokerError::from_code(ErrorCode::TransactionalIdNotFound.code(), None);
            return unknown.map_or(Ok(()), |error| Err(ClientError::broker(&what, error)));
        };
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: known.timeout_ms,
            ..InitProducerIdRequest::default()
        };
        let coordinator = known.coordinator;
        // Taking the id over is what aborts; the coordinator says CONCURRENT_TRANSACTIONS until that is done.
        self.retry(&what, || async {
            let connection = self.to_broker(coordinator, Use::Calls).await?;
            let taken = connection.call(&request, self.config().request_timeout).await?;
            match BrokerError::from_code(taken.error_code, None) {
                Some(error) => Err(ClientError::broker(&what, error)),
                None => Ok(()),
            }
        })
        .await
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
