//! Offsets of partitions: the first, the last, the first at or after a time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::{ErrorCode, TopicPartition};
use parking_lot::Mutex;
use tokio::time::Instant;
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};

use super::by_topic;
use super::leaders::may_pass;
use super::replicas::DEBUGGING;
use crate::client::{Client, Use};
use crate::config::IsolationLevel;
use crate::error::{BrokerError, ClientError};

/// The offset to look up with [`Client::list_offsets`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetSpec {
    /// The log start offset.
    Earliest,
    /// The offset that the next record will get.
    Latest,
    /// The offset of the record with the largest timestamp.
    MaxTimestamp,
    /// The earliest offset in the broker's local storage.
    EarliestLocal,
    /// The latest offset in tiered storage.
    LatestTiered,
    /// The earliest offset that is not yet uploaded to tiered storage.
    EarliestPendingUpload,
    /// The earliest offset whose record has this timestamp or a later one.
    Timestamp(i64),
}

impl OffsetSpec {
    fn code(self) -> i64 {
        match self {
            OffsetSpec::Latest => -1,
            OffsetSpec::Earliest => -2,
            OffsetSpec::MaxTimestamp => -3,
            OffsetSpec::EarliestLocal => -4,
            OffsetSpec::LatestTiered => -5,
            OffsetSpec::EarliestPendingUpload => -6,
            OffsetSpec::Timestamp(timestamp) => timestamp,
        }
    }
}

/// The result of an offset lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundOffset {
    /// The offset; `None` if no record has a matching timestamp.
    pub offset: Option<i64>,
    /// The record's timestamp; -1 unless the lookup was by timestamp.
    pub timestamp: i64,
    /// The leader epoch of the record; -1 if the broker does not report it.
    pub leader_epoch: i32,
}

/// The result of an offset lookup for each partition.
pub type FoundOffsets = BTreeMap<TopicPartition, Result<FoundOffset, BrokerError>>;

/// How long choosing a leader may take. A partition that has none for longer is offline, and the others do not wait for it.
const ELECTION: Duration = Duration::from_secs(2);

/// The replica id of a consumer.
const CONSUMER: i32 = -1;

const WHAT: &str = "listing offsets";

impl Client {
    /// Looks up an offset in each partition. Retries after leader changes, and returns remaining errors per
    /// partition.
    pub async fn list_offsets(
        &self,
        wanted: &BTreeMap<TopicPartition, OffsetSpec>,
        isolation: IsolationLevel,
    ) -> Result<FoundOffsets, ClientError> {
        let began = Instant::now();
        let is_awaited = move |error: &BrokerError| {
            may_pass(error) && (error.code != ErrorCode::LeaderNotAvailable || began.elapsed() < ELECTION)
        };
        let ask = |leader, partitions| self.list_offsets_at(leader, CONSUMER, partitions, isolation);
        self.ask_leaders(WHAT, wanted, is_awaited, ask).await
    }

    /// The same with one try: what can be had now, and of every other partition why not.
    pub(crate) async fn list_offsets_once(
        &self,
        wanted: &BTreeMap<TopicPartition, OffsetSpec>,
        isolation: IsolationLevel,
    ) -> Result<FoundOffsets, ClientError> {
        let found = Mutex::new(FoundOffsets::new());
        let ask = |leader, partitions| self.list_offsets_at(leader, CONSUMER, partitions, isolation);
        let outcome = self.ask_unsettled(WHAT, wanted, &found, |_| false, ask).await;
        let found = found.into_inner();
        match outcome {
            Err(error) if found.values().all(Result::is_err) => Err(error),
            _ => Ok(found),
        }
    }

    /// Looks up offsets in the replicas on one broker, whether they lead or follow. Does not retry.
    pub async fn list_replica_offsets(
        &self,
        broker: i32,
        wanted: &BTreeMap<TopicPartition, OffsetSpec>,
    ) -> Result<FoundOffsets, ClientError> {
        let partitions = wanted.clone().into_iter().collect();
        self.list_offsets_at(broker, DEBUGGING, partitions, IsolationLevel::ReadUncommitted)
            .await
    }

    async fn list_offsets_at(
        &self,
        broker: i32,
        replica_id: i32,
        partitions: Vec<(TopicPartition, OffsetSpec)>,
        isolation: IsolationLevel,
    ) -> Result<FoundOffsets, ClientError> {
        let wanted = |partition_index, spec: OffsetSpec| ListOffsetsPartition {
            partition_index,
            current_leader_epoch: -1,
            timestamp: spec.code(),
        };
        let request = ListOffsetsRequest {
            replica_id,
            isolation_level: isolation.code(),
            topics: by_topic(
                partitions
                    .iter()
                    .map(|(it, spec)| (it, wanted(it.partition, *spec))),
            )
            .map(|(name, partitions)| ListOffsetsTopic { name, partitions })
            .collect(),
            timeout_ms: self.timeout_ms(),
        };
        let connection = self.to_broker(broker, Use::Calls).await?;
        let response = connection.call(&request, self.config().request_timeout).await?;
        let mut found = FoundOffsets::new();
        for topic in response.topics {
            let name: Arc<str> = Arc::from(&*topic.name);
            for it in topic.partitions {
                let outcome = BrokerError::check(it.error_code, None).map(|()| FoundOffset {
                    offset: (it.offset >= 0).then_some(it.offset),
                    timestamp: it.timestamp,
                    leader_epoch: it.leader_epoch,
                });
                found.insert(TopicPartition::new(name.clone(), it.partition_index), outcome);
            }
        }
        Ok(found)
    }
}
