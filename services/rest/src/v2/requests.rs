//! The request bodies of consumer instances. Each route has its own, so that a body meant for another is refused.

use client::TopicPartition;
use serde::Deserialize;

use crate::failure::{Failure, UNPROCESSABLE};
use crate::timestamp::Timestamp;

#[derive(Deserialize)]
pub(super) struct Creation {
    pub(super) id: Option<String>,
    pub(super) name: Option<String>,
    pub(super) format: Option<String>,
    #[serde(rename = "consumer.request.timeout.ms", alias = "requestWaitMs")]
    pub(super) timeout_ms: Option<String>,
    #[serde(rename = "auto.offset.reset")]
    auto_offset_reset: Option<String>,
    #[serde(rename = "auto.commit.enable")]
    auto_commit_enable: Option<String>,
    #[serde(rename = "enable.auto.commit")]
    enable_auto_commit: Option<String>,
    #[serde(rename = "fetch.min.bytes", alias = "responseMinBytes")]
    fetch_min_bytes: Option<String>,
    #[serde(rename = "isolation.level")]
    isolation_level: Option<String>,
}

impl Creation {
    /// The consumer's settings, by the names of the client.
    pub(super) fn settings(&self) -> impl Iterator<Item = (&str, &str)> {
        let auto_commit = self
            .enable_auto_commit
            .as_ref()
            .or(self.auto_commit_enable.as_ref());
        let all = [
            ("auto.offset.reset", self.auto_offset_reset.as_ref()),
            ("enable.auto.commit", auto_commit),
            (
                "fetch.min.bytes",
                self.fetch_min_bytes.as_ref().filter(|it| *it != "-1"),
            ),
            ("isolation.level", self.isolation_level.as_ref()),
        ];
        all.into_iter()
            .filter_map(|(key, value)| Some((key, value?.as_str())))
    }
}

#[derive(Deserialize)]
pub(super) struct Subscription {
    pub(super) topics: Option<Vec<String>>,
    pub(super) topic_pattern: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Partitions {
    pub(super) partitions: Option<Vec<Partition>>,
}

#[derive(Deserialize)]
pub(super) struct Commit {
    pub(super) offsets: Option<Vec<PartitionOffset>>,
}

#[derive(Deserialize)]
pub(super) struct Seek {
    pub(super) offsets: Option<Vec<PartitionOffset>>,
    pub(super) timestamps: Option<Vec<PartitionTimestamp>>,
}

#[derive(Deserialize)]
pub(super) struct Partition {
    pub(super) topic: String,
    pub(super) partition: i32,
}

#[derive(Deserialize)]
pub(super) struct PartitionOffset {
    topic: String,
    partition: i32,
    offset: i64,
    pub(super) metadata: Option<String>,
}

impl PartitionOffset {
    /// The partition and its offset, which has to be `min` or more.
    pub(super) fn at_least(&self, min: i64) -> Result<(TopicPartition, i64), Failure> {
        let (partition, offset) = (
            TopicPartition::new(self.topic.as_str(), self.partition),
            self.offset,
        );
        if offset < min {
            let message = format!("the `offset` of {partition} is {offset}; expected {min} or more");
            return Err(Failure::new(UNPROCESSABLE, message));
        }
        Ok((partition, offset))
    }
}

#[derive(Deserialize)]
pub(super) struct PartitionTimestamp {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) timestamp: Timestamp,
    /// Part of Confluent's request, where it has no effect on a seek either.
    #[serde(rename = "metadata")]
    _metadata: Option<String>,
}
