//! What partitions take on the disks of brokers, and their moves from one disk to another (KIP-113).

use std::collections::BTreeMap;
use std::sync::Arc;

use model::TopicPartition;
use wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use wire::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsRequest, DescribeLogDirsResult,
};

use super::{PartitionOutcomes, by_topic, checked};
use crate::client::{Client, Use};
use crate::connection::Connection;
use crate::error::{BrokerError, ClientError};

/// A log directory of a broker.
#[derive(Clone, Debug)]
pub struct LogDirDescription {
    /// The path on the broker.
    pub path: String,
    /// The error, if the directory is unusable.
    pub error: Option<BrokerError>,
    /// The replicas in the directory, sorted by topic and partition.
    pub replicas: Vec<ReplicaOnDisk>,
    /// The size of the file system in bytes, if the broker reports it.
    pub total_bytes: Option<i64>,
    /// The usable space on the file system in bytes, if the broker reports it.
    pub usable_bytes: Option<i64>,
    /// Whether the directory is cordoned, and so accepts no new replicas (KIP-1066).
    pub is_cordoned: bool,
}

/// A replica in a log directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaOnDisk {
    /// The partition.
    pub partition: TopicPartition,
    /// The size of the log in bytes.
    pub bytes: i64,
    /// The replica's lag, in offsets.
    pub offset_lag: i64,
    /// Whether this is a future replica, which is being moved here from another log directory.
    pub is_future: bool,
}

/// The log directories of a replica on one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaLogDirs {
    /// The path of the current log directory and the replica's lag behind the high watermark; `None` if the
    /// broker has no such replica.
    pub current: Option<(String, i64)>,
    /// The path of the log directory that the replica is moving to, and the future replica's lag behind the
    /// current one.
    pub future: Option<(String, i64)>,
}

impl From<DescribeLogDirsResult> for LogDirDescription {
    fn from(dir: DescribeLogDirsResult) -> LogDirDescription {
        let mut replicas = Vec::new();
        for topic in dir.topics {
            let name: Arc<str> = Arc::from(&*topic.name);
            replicas.extend(topic.partitions.iter().map(|it| ReplicaOnDisk {
                partition: TopicPartition::new(name.clone(), it.partition_index),
                bytes: it.partition_size,
                offset_lag: it.offset_lag,
                is_future: it.is_future_key,
            }));
        }
        replicas.sort();
        LogDirDescription {
            path: dir.log_dir.to_string(),
            error: BrokerError::from_code(dir.error_code, Some(&*dir.trouble)),
            replicas,
            total_bytes: Some(dir.total_bytes).filter(|bytes| *bytes >= 0),
            usable_bytes: Some(dir.usable_bytes).filter(|bytes| *bytes >= 0),
            is_cordoned: dir.is_cordoned,
        }
    }
}

impl Client {
    /// Describes the log directories of one broker, with all their replicas.
    pub async fn describe_log_dirs(&self, broker: i32) -> Result<Vec<LogDirDescription>, ClientError> {
        self.retry("describing log directories", || async {
            self.log_dirs(self.to_broker(broker, Use::Calls).await?, None)
                .await
        })
        .await
    }

    /// Describes the log directories of every online broker, by broker id.
    pub async fn describe_all_log_dirs(&self) -> Result<BTreeMap<i32, Vec<LogDirDescription>>, ClientError> {
        self.ask_every_broker("describing log directories", |_, connection| {
            self.log_dirs(connection, None)
        })
        .await
    }

    /// Returns the size in bytes of each partition on one broker, in one request. Omits partitions that the
    /// broker does not host.
    pub async fn partition_sizes(
        &self,
        broker: i32,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let dirs = self.describe_log_dirs_of(broker, partitions).await?;
        let replicas = dirs.into_iter().flat_map(|dir| dir.replicas);
        Ok(replicas
            .filter(|it| !it.is_future)
            .map(|it| (it.partition, it.bytes))
            .collect())
    }

    /// Describes the log directories of one broker, with only the replicas of the given partitions. Does not
    /// retry.
    pub async fn describe_log_dirs_of(
        &self,
        broker: i32,
        partitions: &[TopicPartition],
    ) -> Result<Vec<LogDirDescription>, ClientError> {
        let topics = by_topic(partitions.iter().map(|it| (it, it.partition)))
            .map(|(topic, partitions)| DescribableLogDirTopic { topic, partitions })
            .collect();
        let connection = self.to_broker(broker, Use::Calls).await?;
        self.log_dirs(connection, Some(topics)).await
    }

    /// Returns the current and future log directory of each partition's replica on one broker.
    pub async fn describe_replica_log_dirs(
        &self,
        broker: i32,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, ReplicaLogDirs>, ClientError> {
        let mut found: BTreeMap<_, _> = partitions
            .iter()
            .map(|it| (it.clone(), ReplicaLogDirs::default()))
            .collect();
        let ask = || self.describe_log_dirs_of(broker, partitions);
        for dir in self.retry("describing log directories", ask).await? {
            for replica in dir.replicas {
                let place = Some((dir.path.clone(), replica.offset_lag));
                match found.get_mut(&replica.partition) {
                    Some(dirs) if replica.is_future => dirs.future = place,
                    Some(dirs) => dirs.current = place,
                    None => {}
                }
            }
        }
        Ok(found)
    }

    /// Moves replicas on one broker to the given log directories. For a replica that it does not host yet,
    /// the broker returns `REPLICA_NOT_AVAILABLE` and uses the directory when the replica is created.
    pub async fn alter_replica_log_dirs(
        &self,
        broker: i32,
        paths: &BTreeMap<TopicPartition, String>,
    ) -> Result<PartitionOutcomes, ClientError> {
        let mut by_path: BTreeMap<&str, Vec<&TopicPartition>> = BTreeMap::new();
        for (partition, path) in paths {
            by_path.entry(path).or_default().push(partition);
        }
        let dirs = by_path.into_iter().map(|(path, partitions)| AlterReplicaLogDir {
            path: path.into(),
            topics: by_topic(partitions.into_iter().map(|it| (it, it.partition)))
                .map(|(name, partitions)| AlterReplicaLogDirTopic { name, partitions })
                .collect(),
        });
        let request = AlterReplicaLogDirsRequest { dirs: dirs.collect() };
        self.retry("moving replicas to other log directories", || async {
            let connection = self.to_broker(broker, Use::Calls).await?;
            let response = connection.call(&request, self.config().request_timeout).await?;
            let mut outcomes = PartitionOutcomes::new();
            for topic in response.results {
                for it in topic.partitions {
                    outcomes.insert(
                        TopicPartition::new(&*topic.topic_name, it.partition_index),
                        BrokerError::check(it.error_code, None),
                    );
                }
            }
            Ok(outcomes)
        })
        .await
    }

    async fn log_dirs(
        &self,
        connection: Connection,
        topics: Option<Vec<DescribableLogDirTopic>>,
    ) -> Result<Vec<LogDirDescription>, ClientError> {
        let request = DescribeLogDirsRequest {
            topics,
            ..DescribeLogDirsRequest::default()
        };
        let response = connection.call(&request, self.config().request_timeout).await?;
        checked("describing log directories", response.error_code)?;
        Ok(response.results.into_iter().map(Into::into).collect())
    }
}
