//! What one replica of a partition holds, whether it leads or not: for who compares replicas.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::TopicPartition;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};

use super::by_topic;
use crate::client::{Client, Use};
use crate::error::{BrokerError, ClientError};

/// The replica id of a tool, which every replica answers.
pub(super) const DEBUGGING: i32 = -2;
/// The last version of Fetch that names topics.
const BY_NAME: i16 = 12;

/// The result of a fetch from one replica.
#[derive(Clone, Debug)]
pub struct ReplicaRecords {
    /// The log start offset.
    pub log_start_offset: i64,
    /// The replica's high watermark.
    pub high_watermark: i64,
    /// The record batches as stored, starting with the one that contains the fetch offset. The last batch may
    /// be incomplete.
    pub batches: Bytes,
}

impl Client {
    /// Fetches committed batches from the replicas on one broker: about `max_bytes` per partition, from the
    /// given offsets. Does not retry or wait for new records.
    pub async fn fetch_from_replica(
        &self,
        broker: i32,
        offsets: &BTreeMap<TopicPartition, i64>,
        max_bytes: i32,
    ) -> Result<BTreeMap<TopicPartition, Result<ReplicaRecords, BrokerError>>, ClientError> {
        let topics = by_topic(offsets.iter().map(|(partition, offset)| {
            let wanted = FetchPartition {
                partition: partition.partition,
                fetch_offset: *offset,
                partition_max_bytes: max_bytes,
                ..FetchPartition::default()
            };
            (partition, wanted)
        }));
        let topics = topics.map(|(topic, partitions)| FetchTopic {
            topic,
            partitions,
            ..FetchTopic::default()
        });
        let request = FetchRequest {
            replica_id: DEBUGGING,
            topics: topics.collect(),
            ..FetchRequest::default()
        };
        let connection = self.to_broker(broker, Use::Fetches).await?;
        let version = connection.version::<FetchRequest>()?.min(BY_NAME);
        let timeout = self.config().request_timeout;
        let response = connection.call_at(&request, version, timeout).await?;
        BrokerError::check(response.error_code, None)
            .map_err(|error| ClientError::broker(format!("fetching from broker {broker}"), error))?;
        let mut answers = BTreeMap::new();
        for topic in response.responses {
            for it in topic.partitions {
                let answer = BrokerError::check(it.error_code, None).map(|()| ReplicaRecords {
                    log_start_offset: it.log_start_offset,
                    high_watermark: it.high_watermark,
                    batches: it.records.and_then(|it| it.to_bytes().ok()).unwrap_or_default(),
                });
                answers.insert(TopicPartition::new(&*topic.topic, it.partition_index), answer);
            }
        }
        Ok(answers)
    }
}
