//! Offsets by time, and the ends of partitions, as this consumer's isolation level sees them.

use std::collections::BTreeMap;

use model::{ErrorCode, TopicPartition};
use tokio::time::Instant;

use super::Consumer;
use super::positions::Place;
use crate::admin::{FoundOffset, OffsetSpec};
use crate::backoff::{Backoff, NEW_PARTITION_WAIT};
use crate::error::ClientError;

impl Consumer {
    /// Seeks to the first record whose timestamp is at or after `timestamp`, in milliseconds since the Unix
    /// epoch, or to the end if there is none. The next poll looks up the offset; until then the partition has
    /// no position.
    pub fn seek_to_time(&mut self, partition: &TopicPartition, timestamp: i64) -> Result<(), ClientError> {
        self.move_to(partition, Place::Time(timestamp.max(0)))
    }

    /// Looks up, in each partition, the first record whose timestamp is at or after the given one. Its
    /// `offset` is `None` if there is no such record. The partitions need not be assigned.
    ///
    /// Sends one request per leader. Fails if any partition fails or does not appear in the metadata within
    /// three seconds.
    pub async fn offsets_for_times(
        &self,
        timestamps: &BTreeMap<TopicPartition, i64>,
    ) -> Result<BTreeMap<TopicPartition, FoundOffset>, ClientError> {
        let wanted = timestamps
            .iter()
            .map(|(partition, timestamp)| (partition.clone(), OffsetSpec::Timestamp(*timestamp.max(&0))));
        self.find_offsets(wanted.collect()).await
    }

    /// Returns the log start offset of each partition, assigned or not. Sends one request per leader, and
    /// fails if any partition fails.
    pub async fn beginning_offsets(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        self.find_ends(partitions, OffsetSpec::Earliest).await
    }

    /// Like [`Consumer::beginning_offsets`], but returns the end offsets: the high watermark, or the last
    /// stable offset with `read_committed`.
    pub async fn end_offsets(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        self.find_ends(partitions, OffsetSpec::Latest).await
    }

    async fn find_ends(
        &self,
        partitions: &[TopicPartition],
        end: OffsetSpec,
    ) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let wanted = partitions
            .iter()
            .map(|partition| (partition.clone(), end))
            .collect();
        let found = self.find_offsets(wanted).await?.into_iter();
        Ok(found
            .map(|(partition, it)| (partition, it.offset.unwrap_or(0)))
            .collect())
    }

    async fn find_offsets(
        &self,
        wanted: BTreeMap<TopicPartition, OffsetSpec>,
    ) -> Result<BTreeMap<TopicPartition, FoundOffset>, ClientError> {
        let mut backoff = Backoff::new(self.client.config());
        let deadline = Instant::now() + NEW_PARTITION_WAIT;
        let found = loop {
            let found = self
                .client
                .list_offsets(&wanted, self.config.isolation_level)
                .await?;
            let mut errors = found.values().filter_map(|it| it.as_ref().err());
            let may_be_new = errors.any(|it| it.code == ErrorCode::UnknownTopicOrPartition);
            if !may_be_new || !backoff.wait(deadline).await {
                break found;
            }
        };
        let checked = found.into_iter().map(|(partition, outcome)| match outcome {
            Ok(found) => Ok((partition, found)),
            Err(error) => Err(ClientError::broker(
                format!("listing offsets of {partition}"),
                error,
            )),
        });
        checked.collect()
    }
}
