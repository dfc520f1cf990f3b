//! Producers as partitions know them, and transactions that hang: open in a partition, and no coordinator will end them.

use std::collections::{BTreeMap, BTreeSet};

use model::{ErrorCode, TopicPartition};
use wire::messages::describe_producers::{DescribeProducersRequest, ProducerState, TopicRequest};
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};

use super::by_topic;
use super::leaders::may_pass;
use super::transactions::{TransactionDescription, TransactionFilter};
use crate::client::{Client, Use, WhenMissing};
use crate::error::{BrokerError, ClientError};

/// Partitions in one request: each may have many producers.
const PARTITIONS_MAX: usize = 500;

/// The state of a producer in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    /// The partition.
    pub partition: TopicPartition,
    /// The producer id.
    pub producer_id: i64,
    /// The producer epoch.
    pub producer_epoch: i32,
    /// The sequence number of the producer's last record.
    pub last_sequence: i32,
    /// The timestamp of the producer's last record, in milliseconds since the Unix epoch.
    pub last_timestamp: i64,
    /// The coordinator epoch of the producer's last transaction marker; -1 before the first.
    pub coordinator_epoch: i32,
    /// The start offset of the producer's open transaction, if any.
    pub open_from: Option<i64>,
    /// When the broker first saw that transaction open, in milliseconds since the Unix epoch. Apache Kafka
    /// does not report this.
    pub open_since_ms: Option<i64>,
    /// The address that the producer wrote from, if it wrote to this broker since the broker started. Apache
    /// Kafka does not report this.
    pub host: Option<String>,
}

/// The marker that aborts a transaction in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortMarker {
    /// The producer id.
    pub producer_id: i64,
    /// The producer epoch.
    pub producer_epoch: i16,
    /// The coordinator epoch. A negative value is written as 0.
    pub coordinator_epoch: i32,
}

impl ActiveProducer {
    /// Returns the marker that aborts this producer's open transaction.
    pub fn abort_marker(&self) -> AbortMarker {
        AbortMarker {
            producer_id: self.producer_id,
            producer_epoch: i16::try_from(self.producer_epoch).unwrap_or(-1),
            coordinator_epoch: self.coordinator_epoch,
        }
    }

    /// Returns whether this producer's open transaction in the partition belongs to `transaction`.
    pub fn is_in(&self, transaction: &TransactionDescription) -> bool {
        transaction.producer_id == self.producer_id && transaction.partitions.contains(&self.partition)
    }

    /// Whether the producer has written nothing between two descriptions.
    fn is_as(&self, other: &ActiveProducer) -> bool {
        let written = |it: &ActiveProducer| {
            (
                it.producer_id,
                it.producer_epoch,
                it.last_sequence,
                it.last_timestamp,
                it.open_from,
            )
        };
        self.partition == other.partition && written(self) == written(other)
    }

    fn of(partition: &TopicPartition, state: &ProducerState) -> ActiveProducer {
        ActiveProducer {
            partition: partition.clone(),
            producer_id: state.producer_id,
            producer_epoch: state.producer_epoch,
            last_sequence: state.last_sequence,
            last_timestamp: state.last_timestamp,
            coordinator_epoch: state.coordinator_epoch,
            open_from: (state.current_txn_start_offset >= 0).then_some(state.current_txn_start_offset),
            open_since_ms: (state.open_since_ms >= 0).then_some(state.open_since_ms),
            host: (!state.origin_host.is_empty()).then(|| state.origin_host.to_string()),
        }
    }
}

impl Client {
    /// Describes the active producers of the given partitions, sorted by partition and producer id. Queries
    /// the leaders, or the replicas on `broker` if given. Fails if any partition cannot be queried.
    pub async fn describe_producers(
        &self,
        partitions: &[TopicPartition],
        broker: Option<i32>,
    ) -> Result<Vec<ActiveProducer>, ClientError> {
        let mut producers = Vec::new();
        for some in partitions.chunks(PARTITIONS_MAX) {
            let found = self.retry("describing producers", || {
                self.describe_producers_once(some, broker)
            });
            producers.extend(found.await??);
        }
        producers.sort_by(|a, b| (&a.partition, a.producer_id).cmp(&(&b.partition, b.producer_id)));
        Ok(producers)
    }

    async fn describe_producers_once(
        &self,
        partitions: &[TopicPartition],
        broker: Option<i32>,
    ) -> Attempt<Vec<ActiveProducer>> {
        let topics: BTreeSet<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        self.refresh_topics(&Vec::from_iter(topics), WhenMissing::Fail)
            .await?;
        let mut asked: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
        for partition in partitions {
            match broker.map_or_else(|| self.leader_of(partition), Ok) {
                Ok(broker) => asked.entry(broker).or_default().push(partition.clone()),
                Err(error) => return refused(partition, error),
            }
        }
        let mut producers = Vec::new();
        for (id, partitions) in asked {
            let request = DescribeProducersRequest {
                topics: by_topic(partitions.iter().map(|it| (it, it.partition)))
                    .map(|(name, partition_indexes)| TopicRequest {
                        name,
                        partition_indexes,
                    })
                    .collect(),
                asks_for_origins: true,
            };
            let connection = self.to_broker(id, Use::Calls).await?;
            let response = connection.call(&request, self.config().request_timeout).await?;
            for topic in response.topics {
                for found in &topic.partitions {
                    let partition = TopicPartition::new(&*topic.name, found.partition_index);
                    match BrokerError::from_code(found.error_code, found.error_message.as_deref()) {
                        // A broker that was named does not get a replica by being asked again.
                        Some(error) if broker.is_some() => {
                            return Ok(Err(ClientError::broker(partition.to_string(), error)));
                        }
                        Some(error) => return refused(&partition, error),
                        None => {}
                    }
                    let states = found.active_producers.iter();
                    producers.extend(states.map(|state| ActiveProducer::of(&partition, state)));
                }
            }
        }
        Ok(Ok(producers))
    }

    /// Finds hanging transactions: those that are open in the given partitions, were last written to before
    /// `before_ms`, and that no coordinator tracks for that partition.
    pub async fn hanging_transactions(
        &self,
        partitions: &[TopicPartition],
        broker: Option<i32>,
        before_ms: i64,
    ) -> Result<Vec<ActiveProducer>, ClientError> {
        let mut open = self.describe_producers(partitions, broker).await?;
        open.retain(|producer| producer.open_from.is_some() && producer.last_timestamp < before_ms);
        if open.is_empty() {
            return Ok(open);
        }
        let filter = TransactionFilter {
            producer_ids: open.iter().map(|producer| producer.producer_id).collect(),
            ..TransactionFilter::default()
        };
        let known = self.transactions_of(&filter).await?;
        open.retain(|producer| !known.iter().any(|transaction| producer.is_in(transaction)));
        // One that has ended meanwhile is unknown to its coordinator too.
        let doubted: BTreeSet<_> = open.iter().map(|producer| producer.partition.clone()).collect();
        let still = self.describe_producers(&Vec::from_iter(doubted), broker).await?;
        open.retain(|producer| still.iter().any(|now| now.is_as(producer)));
        Ok(open)
    }

    /// Aborts a transaction in one partition, bypassing its coordinator. Use this only for a hanging
    /// transaction: it breaks the atomicity of any other.
    pub async fn abort_in_partition(
        &self,
        partition: &TopicPartition,
        marker: AbortMarker,
    ) -> Result<(), ClientError> {
        let request = WriteTxnMarkersRequest {
            markers: vec![WritableTxnMarker {
                producer_id: marker.producer_id,
                producer_epoch: marker.producer_epoch,
                transaction_result: false,
                topics: vec![WritableTxnMarkerTopic {
                    name: (&*partition.topic).into(),
                    partition_indexes: vec![partition.partition],
                }],
                coordinator_epoch: marker.coordinator_epoch.max(0),
                transaction_version: 0,
            }],
        };
        self.retry("aborting a transaction", || {
            self.write_marker(partition, &request)
        })
        .await?
    }

    async fn write_marker(
        &self,
        partition: &TopicPartition,
        request: &WriteTxnMarkersRequest,
    ) -> Attempt<()> {
        self.refresh_topics(&[&partition.topic], WhenMissing::Fail)
            .await?;
        let leader = match self.leader_of(partition) {
            Ok(leader) => leader,
            Err(error) => return refused(partition, error),
        };
        let connection = self.to_broker(leader, Use::Calls).await?;
        let response = connection.call(request, self.config().request_timeout).await?;
        let topics = response.markers.iter().flat_map(|marker| &marker.topics);
        let answer = topics.flat_map(|topic| &topic.partitions).next();
        let code = answer.map_or(ErrorCode::UnknownServerError.code(), |answer| answer.error_code);
        BrokerError::from_code(code, None).map_or(Ok(Ok(())), |error| refused(partition, error))
    }

    fn leader_of(&self, partition: &TopicPartition) -> Result<i32, BrokerError> {
        let metadata = self.metadata();
        let known = metadata
            .topic(&partition.topic)
            .and_then(|topic| topic.partition(partition.partition));
        let leader = known.ok_or(ErrorCode::UnknownTopicOrPartition)?.leader;
        Ok(leader.ok_or(ErrorCode::LeaderNotAvailable)?)
    }
}

/// The outer error may pass, the inner one is for good.
type Attempt<T> = Result<Result<T, ClientError>, ClientError>;

fn refused<T>(partition: &TopicPartition, error: BrokerError) -> Attempt<T> {
    let is_for_good = !may_pass(&error);
    let error = ClientError::broker(partition.to_string(), error);
    if is_for_good { Ok(Err(error)) } else { Err(error) }
}
