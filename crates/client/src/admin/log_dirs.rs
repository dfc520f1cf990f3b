//! What partitions take on the disks of brokers.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::TopicPartition;
use wire::Str;
use wire::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsRequest, DescribeLogDirsResult,
};

use crate::client::{Client, Use};
use crate::connection::Connection;
use crate::error::{BrokerError, ClientError};

/// A log directory of a broker.
#[derive(Clone, Debug)]
pub struct LogDirDescription {
    /// Its path there.
    pub path: String,
    /// Why it cannot be used.
    pub error: Option<BrokerError>,
    /// What lies in it, by topic and partition.
    pub replicas: Vec<ReplicaOnDisk>,
}

/// The log of a partition in a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaOnDisk {
    /// Whose log it is.
    pub partition: TopicPartition,
    /// Its size.
    pub bytes: i64,
    /// How many offsets it is behind.
    pub offset_lag: i64,
    /// Whether it is a copy that is being moved here from another directory.
    pub is_future: bool,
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
        }
    }
}

impl Client {
    /// The log directories of one broker, with all that lies in them.
    pub async fn describe_log_dirs(&self, broker: i32) -> Result<Vec<LogDirDescription>, ClientError> {
        self.retry("describing log directories", || async {
            self.log_dirs(self.to_broker(broker, Use::Calls).await?, None)
                .await
        })
        .await
    }

    /// The same of every broker that serves, by id.
    pub async fn describe_all_log_dirs(&self) -> Result<BTreeMap<i32, Vec<LogDirDescription>>, ClientError> {
        self.ask_every_broker("describing log directories", |_, connection| {
            self.log_dirs(connection, None)
        })
        .await
    }

    /// The bytes of each partition on one broker, in one request. Partitions that it does not hold are left out.
    pub async fn partition_sizes(
        &self,
        broker: i32,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let mut topics: BTreeMap<&Arc<str>, Vec<i32>> = BTreeMap::new();
        for partition in partitions {
            let indexes = topics.entry(&partition.topic).or_default();
            indexes.push(partition.partition);
        }
        let topics = topics
            .into_iter()
            .map(|(topic, partitions)| DescribableLogDirTopic {
                topic: Str::from(&**topic),
                partitions,
            });
        let connection = self.to_broker(broker, Use::Calls).await?;
        let dirs = self.log_dirs(connection, Some(topics.collect())).await?;
        let replicas = dirs.into_iter().flat_map(|dir| dir.replicas);
        Ok(replicas
            .filter(|it| !it.is_future)
            .map(|it| (it.partition, it.bytes))
            .collect())
    }

    async fn log_dirs(
        &self,
        connection: Connection,
        topics: Option<Vec<DescribableLogDirTopic>>,
    ) -> Result<Vec<LogDirDescription>, ClientError> {
        let request = DescribeLogDirsRequest { topics };
        let response = connection.call(&request, self.config().request_timeout).await?;
        if let Some(error) = BrokerError::from_code(response.error_code, None) {
            return Err(ClientError::broker("describing log directories", error));
        }
        Ok(response.results.into_iter().map(Into::into).collect())
    }
}
