//! The state of tiered storage, which Gracchus adds to DescribeLogDirs.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::TopicPartition;
use wire::messages::describe_log_dirs::{DescribableLogDirTopic, DescribeLogDirsRequest};

use super::{LogDirDescription, by_topic, checked};
use crate::client::{Client, Use};
use crate::error::ClientError;

/// The local and the remote storage of one broker.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct StorageDescription {
    /// Its log directories.
    pub log_dirs: Vec<LogDirDescription>,
    /// The tiered partitions that it leads. Apache Kafka reports none.
    pub remote_logs: BTreeMap<TopicPartition, RemoteLog>,
    /// The first errors of its tiered storage, whichever partitions were asked for.
    pub remote_errors: Vec<String>,
    /// Full log directories, and logs that cannot be opened.
    pub local_errors: Vec<String>,
}

/// The remote part of a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteLog {
    /// The size in the bucket; `None` until the leader has read the manifest.
    pub bytes: Option<i64>,
    /// The size of the closed segments that are not uploaded yet.
    pub upload_lag_bytes: i64,
}

impl Client {
    /// Describes the storage of one broker, with only the replicas of the given partitions. Does not retry.
    pub async fn describe_storage(
        &self,
        broker: i32,
        partitions: &[TopicPartition],
    ) -> Result<StorageDescription, ClientError> {
        let topics = by_topic(partitions.iter().map(|it| (it, it.partition)));
        let request = DescribeLogDirsRequest {
            topics: Some(
                topics
                    .map(|(topic, partitions)| DescribableLogDirTopic { topic, partitions })
                    .collect(),
            ),
            ..DescribeLogDirsRequest::default()
        };
        let connection = self.to_broker(broker, Use::Calls).await?;
        let response = connection.call(&request, self.config().request_timeout).await?;
        checked("describing log directories", response.error_code)?;
        let mut remote_logs = BTreeMap::new();
        for topic in response.results.iter().flat_map(|dir| &dir.topics) {
            for it in topic.partitions.iter().filter(|it| it.upload_lag_bytes >= 0) {
                let log = RemoteLog {
                    bytes: Some(it.remote_size).filter(|bytes| *bytes >= 0),
                    upload_lag_bytes: it.upload_lag_bytes,
                };
                remote_logs.insert(
                    TopicPartition::new(Arc::<str>::from(&*topic.name), it.partition_index),
                    log,
                );
            }
        }
        Ok(StorageDescription {
            remote_logs,
            local_errors: response.local_errors.iter().map(ToString::to_string).collect(),
            remote_errors: response.remote_errors.iter().map(ToString::to_string).collect(),
            log_dirs: response.results.into_iter().map(Into::into).collect(),
        })
    }
}
