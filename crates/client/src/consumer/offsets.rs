//! Offsets by time, and the ends of partitions, as this consumer's isolation level sees them.

use std::collections::BTreeMap;

use model::{ErrorCode, TopicPartition};
use tokio::time::Instant;

use crate::admin::{FoundOffset, OffsetSpec};
use crate::backoff::{Backoff, NEW_PARTITION_WAIT};
use crate::consumer::Consumer;
use crate::consumer::positions::Place;
use crate::error::ClientError;

impl Consumer {
    /// Reads on from the first record whose timestamp is at least this, in milliseconds since 1970, or from the end where
    /// there is none. The next poll looks it up; until then the partition has no position.
    pub fn seek_to_time(&mut self, partition: &TopicPartition, timestamp: i64) -> Result<(), ClientError> {
        self.move_to(partition, Place::Time(timestamp.max(0)))
    }

    /// Of each partition, assigned or not, the first record whose timestamp is at least the given one; its `offset` is
    /// `None` where there is none. One request to each leader; fails when any partition does,
    /// or does not turn up within three seconds.
    pub async fn offsets_for_times(
        &self,
        timestamps: &BTreeMap<TopicPartition, i64>,
    ) -> Result<BTreeMap<TopicPartition, FoundOffset>, ClientError> {
        let wanted = timestamps
            .iter()
            .map(|(partition, timestamp)| (partition.clone(), OffsetSpec::Timestamp(*timestamp.max(&0))));
        self.find_offsets(wanted.collect()).await
    }

    /// The first offset of each partition, assigned or not. One request to each leader; fails when any partition does.
    pub async fn beginning_offsets(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        self.find_ends(partitions, OffsetSpec::Earliest).await
    }

    /// The same for the offset behind the last record that may be read: the high watermark, or the last stable offset for
    /// `read_committed`.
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
                format!("finding an offset of {partition}"),
                error,
            )),
        });
        checked.collect()
    }
}
