//! Where partitions are at present, by broker and by log directory, and the requests that change the directories.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Client, ClientError, LogDirDescription, PartitionDescription, Reassignment, ReplicaOnDisk};
use model::{ErrorCode, TopicPartition};
use tokio::time::timeout;

use super::plan::{Dirs, Plan};
use crate::commands::topic::{PAGE, refused};

/// For how long a broker is waited for that is to tell of its disks.
const DISKS: Duration = Duration::from_secs(10);

/// The partitions that move to other brokers.
pub(crate) type Reassignments = BTreeMap<TopicPartition, Reassignment>;

/// Partitions as the metadata has them.
pub(crate) type Described = BTreeMap<TopicPartition, PartitionDescription>;

/// All partitions of some topics. A topic that is not there has none.
pub(crate) async fn described<'a>(
    client: &Client,
    topics: impl IntoIterator<Item = &'a str>,
) -> Result<Described, ClientError> {
    let names: BTreeSet<&str> = topics.into_iter().collect();
    let names: Vec<String> = names.into_iter().map(str::to_owned).collect();
    let mut found = Described::new();
    // No names would mean every topic.
    if names.is_empty() {
        return Ok(found);
    }
    for (name, outcome) in client.describe_topics(&names, PAGE).await? {
        match outcome {
            Ok(topic) => {
                for partition in topic.partitions {
                    found.insert(TopicPartition::new(name.as_str(), partition.index), partition);
                }
            }
            Err(error) if error.code == ErrorCode::UnknownTopicOrPartition => {}
            Err(error) => return Err(refused(&name, error)),
        }
    }
    Ok(found)
}

/// The names of the topics that partitions are of, for [`described`].
pub(crate) fn topics_of(partitions: &[TopicPartition]) -> Vec<&str> {
    partitions.iter().map(|partition| &*partition.topic).collect()
}

/// The partitions that move, as a side note: none for who may not know, or where the cluster cannot tell at present.
pub(crate) async fn reassignments_if_told(client: &Client) -> Reassignments {
    let told = timeout(crate::args::PATIENCE, client.list_partition_reassignments(None)).await;
    told.ok().and_then(Result::ok).unwrap_or_default()
}

/// How many copies a partition has of its own: those that a move adds do not count yet. The move may have ended
/// between the two questions.
pub(crate) fn copies(partition: &PartitionDescription, moving: Option<&Reassignment>) -> usize {
    match moving {
        Some(moving) if moving.replicas.len() == partition.replicas.len() => moving.origin().len(),
        _ => partition.replicas.len(),
    }
}

/// The brokers that serve.
pub(crate) async fn serving(client: &Client) -> Result<BTreeSet<i32>, ClientError> {
    let nodes = client.describe_cluster().await?.nodes;
    Ok(nodes
        .iter()
        .filter(|it| !it.is_fenced)
        .map(|it| it.broker.id)
        .collect())
}

/// The log directories of those brokers that answered.
#[derive(Debug, Default)]
pub(crate) struct Disks(pub(crate) BTreeMap<i32, Vec<LogDirDescription>>);

/// A log, and the directory that it lies in.
pub(crate) type Lying<'a> = (&'a LogDirDescription, &'a ReplicaOnDisk);

impl Disks {
    /// Asks brokers for some partitions, or for all. One that cannot be reached is left out.
    pub(crate) async fn of(
        client: &Client,
        brokers: &BTreeSet<i32>,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<Disks, ClientError> {
        let mut disks = Disks::default();
        for broker in brokers.iter().copied() {
            let asking = async {
                match partitions {
                    Some(partitions) => client.describe_log_dirs_of(broker, partitions).await,
                    None => client.describe_log_dirs(broker).await,
                }
            };
            match timeout(DISKS, asking).await {
                Ok(Ok(dirs)) => {
                    disks.0.insert(broker, dirs);
                }
                Ok(Err(error)) if !error.is_retriable() => return Err(error),
                Ok(Err(_)) | Err(_) => {}
            }
        }
        Ok(disks)
    }

    /// The replica that a broker serves.
    pub(crate) fn current(&self, broker: i32, partition: &TopicPartition) -> Option<Lying<'_>> {
        self.logs(broker, partition)
            .into_iter()
            .find(|(_, log)| !log.is_future)
    }

    /// The copy of it that is being made in another directory.
    pub(crate) fn future(&self, broker: i32, partition: &TopicPartition) -> Option<Lying<'_>> {
        self.logs(broker, partition)
            .into_iter()
            .find(|(_, log)| log.is_future)
    }

    /// All replicas of which such a copy is being made, with the directories that they are still in.
    pub(crate) fn leaving(&self) -> Dirs {
        let mut leaving = Dirs::new();
        for (broker, dirs) in &self.0 {
            for log in dirs
                .iter()
                .flat_map(|dir| &dir.replicas)
                .filter(|log| log.is_future)
            {
                if let Some((dir, _)) = self.current(*broker, &log.partition) {
                    leaving.insert((*broker, log.partition.clone()), dir.path.clone());
                }
            }
        }
        leaving
    }

    fn logs(&self, broker: i32, partition: &TopicPartition) -> Vec<Lying<'_>> {
        let mut logs = Vec::new();
        for dir in self.0.get(&broker).into_iter().flatten() {
            if let Ok(place) = dir.replicas.binary_search_by(|log| log.partition.cmp(partition)) {
                logs.push((dir, &dir.replicas[place]));
            }
        }
        logs
    }
}

/// What the brokers for which a plan names directories have of its partitions.
pub(crate) async fn disks_of(client: &Client, plan: &Plan) -> Result<Disks, ClientError> {
    let brokers = plan.dirs.keys().map(|(broker, _)| *broker).collect();
    Disks::of(client, &brokers, Some(&plan.partitions())).await
}

/// Asks brokers to move replicas to directories; takes out of `pending`, and returns, those that have begun to. What
/// stays is of brokers that do not have the replica yet.
pub(crate) async fn send_to_dirs(client: &Client, pending: &mut Dirs) -> Result<Dirs, ClientError> {
    let mut by_broker: BTreeMap<i32, BTreeMap<TopicPartition, String>> = BTreeMap::new();
    for ((broker, partition), path) in pending.iter() {
        by_broker
            .entry(*broker)
            .or_default()
            .insert(partition.clone(), path.clone());
    }
    let mut begun = Dirs::new();
    for (broker, paths) in by_broker {
        for (partition, outcome) in client.alter_replica_log_dirs(broker, &paths).await? {
            match outcome {
                Ok(()) => begun.extend(pending.remove_entry(&(broker, partition))),
                Err(error) if error.code == ErrorCode::ReplicaNotAvailable => {}
                Err(error) => {
                    let what = format!("Failed to alter dir for {partition}-{broker}").into();
                    return Err(ClientError::Broker { what, error });
                }
            }
        }
    }
    Ok(begun)
}
