//! Deleting records below an offset.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{ErrorCode, TopicPartition};
use parking_lot::Mutex;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};

use super::offsets::{is_settled, may_pass};
use crate::client::{Client, Use, WhenMissing};
use crate::error::{BrokerError, ClientError};

/// Which records of a partition go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordsToDelete {
    /// Those below an offset.
    Before(i64),
    /// All that are committed.
    All,
}

/// Where each partition begins now.
pub type DeletedRecords = BTreeMap<TopicPartition, Result<i64, BrokerError>>;

impl Client {
    /// Deletes records. Leaders that moved are asked again; what stays wrong is in the answer.
    pub async fn delete_records(
        &self,
        wanted: &BTreeMap<TopicPartition, RecordsToDelete>,
    ) -> Result<DeletedRecords, ClientError> {
        let deleted = Mutex::new(DeletedRecords::new());
        let outcome = self
            .retry("deleting records", || {
                self.delete_missing_records(wanted, &deleted)
            })
            .await;
        match outcome {
            // Some partitions stayed without an answer; the others have theirs.
            Err(ClientError::Broker { .. }) | Ok(()) => Ok(deleted.into_inner()),
            Err(error) => Err(error),
        }
    }

    /// Asks for what has no answer yet, or one that may pass.
    async fn delete_missing_records(
        &self,
        wanted: &BTreeMap<TopicPartition, RecordsToDelete>,
        deleted: &Mutex<DeletedRecords>,
    ) -> Result<(), ClientError> {
        let mut known = deleted.lock().clone();
        let missing: Vec<(TopicPartition, RecordsToDelete)> = wanted
            .iter()
            .filter(|(partition, _)| !is_settled(&known, partition))
            .map(|(partition, which)| (partition.clone(), *which))
            .collect();
        let moved: Vec<&Arc<str>> = known
            .iter()
            .filter(|(_, outcome)| outcome.is_err())
            .map(|(partition, _)| &partition.topic)
            .collect();
        if !moved.is_empty() {
            self.refresh_topics(&moved, WhenMissing::Fail).await?;
        }
        for (leader, partitions) in self.by_leader(&missing, &mut known).await? {
            let answered = self.delete_records_at(leader, &partitions, &mut known).await;
            if let Err(error) = answered {
                for (partition, _) in partitions {
                    known.insert(partition, Err(ErrorCode::NetworkException.into()));
                }
                *deleted.lock() = known;
                return Err(error);
            }
        }
        let unsettled = known
            .values()
            .find_map(|outcome| outcome.as_ref().err().filter(|error| may_pass(error)).cloned());
        *deleted.lock() = known;
        unsettled.map_or(Ok(()), |error| {
            Err(ClientError::broker("deleting records", error))
        })
    }

    async fn delete_records_at(
        &self,
        leader: i32,
        partitions: &[(TopicPartition, RecordsToDelete)],
        deleted: &mut DeletedRecords,
    ) -> Result<(), ClientError> {
        let mut topics: BTreeMap<&str, Vec<DeleteRecordsPartition>> = BTreeMap::new();
        for (partition, which) in partitions {
            let wanted = DeleteRecordsPartition {
                partition_index: partition.partition,
                offset: match which {
                    RecordsToDelete::Before(offset) => *offset,
                    RecordsToDelete::All => -1,
                },
            };
            topics.entry(&partition.topic).or_default().push(wanted);
        }
        let topic = |(name, partitions): (&str, _)| DeleteRecordsTopic {
            name: name.into(),
            partitions,
        };
        let request = DeleteRecordsRequest {
            topics: topics.into_iter().map(topic).collect(),
            // What the leader says in time of a replica that is late is worth more than no answer.
            timeout_ms: self.timeout_ms() / 2,
        };
        let connection = self.to_broker(leader, Use::Calls).await?;
        let response = connection.call(&request, self.config().request_timeout).await?;
        for topic in response.topics {
            let name: Arc<str> = Arc::from(&*topic.name);
            for partition in topic.partitions {
                let outcome =
                    BrokerError::check(partition.error_code, None).map(|()| partition.low_watermark);
                deleted.insert(
                    TopicPartition::new(name.clone(), partition.partition_index),
                    outcome,
                );
            }
        }
        Ok(())
    }
}
