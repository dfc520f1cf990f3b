//! Deleting records below an offset.

use std::collections::BTreeMap;

use model::TopicPartition;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};

use super::by_topic;
use super::leaders::may_pass;
use crate::client::{Client, Use};
use crate::error::{BrokerError, ClientError};

/// The records to delete from a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordsToDelete {
    /// The records before this offset.
    Before(i64),
    /// All records up to the high watermark.
    All,
}

/// The new log start offset of each partition.
pub type DeletedRecords = BTreeMap<TopicPartition, Result<i64, BrokerError>>;

impl Client {
    /// Deletes records. Retries after leader changes, and returns remaining errors per partition.
    pub async fn delete_records(
        &self,
        wanted: &BTreeMap<TopicPartition, RecordsToDelete>,
    ) -> Result<DeletedRecords, ClientError> {
        let ask = |leader, partitions| self.delete_records_at(leader, partitions);
        self.ask_leaders("deleting records", wanted, may_pass, ask).await
    }

    async fn delete_records_at(
        &self,
        leader: i32,
        partitions: Vec<(TopicPartition, RecordsToDelete)>,
    ) -> Result<DeletedRecords, ClientError> {
        let wanted = |partition_index, which: RecordsToDelete| DeleteRecordsPartition {
            partition_index,
            offset: match which {
                RecordsToDelete::Before(offset) => offset,
                RecordsToDelete::All => -1,
            },
        };
        let request = DeleteRecordsRequest {
            topics: by_topic(
                partitions
                    .iter()
                    .map(|(it, which)| (it, wanted(it.partition, *which))),
            )
            .map(|(name, partitions)| DeleteRecordsTopic { name, partitions })
            .collect(),
            // What the leader says in time of a replica that is late is worth more than no answer.
            timeout_ms: self.timeout_ms() / 2,
        };
        let connection = self.to_broker(leader, Use::Calls).await?;
        let response = connection.call(&request, self.config().request_timeout).await?;
        let mut deleted = DeletedRecords::new();
        for topic in response.topics {
            for it in topic.partitions {
                let outcome = BrokerError::check(it.error_code, None).map(|()| it.low_watermark);
                deleted.insert(TopicPartition::new(&*topic.name, it.partition_index), outcome);
            }
        }
        Ok(deleted)
    }
}
