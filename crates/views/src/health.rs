//! What is missing in a cluster, and whether records can still be written and read.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{
    Client, ClientError, ClusterDescription, LogDirDescription, Metadata, PartitionDescription, Reassignment,
    StorageDescription, TopicDescription,
};
use futures_util::future::{OptionFuture, join_all};
use model::TopicPartition;
use tokio::time::timeout;

use crate::asking::may_describe;
use crate::moves::{Reassignments, copies, reassignments_if_told};
use crate::reports::SERVICES;
use crate::topics::{min_isrs, still_there};
use crate::{Health, OfflineDir};

/// For how long a broker, or the controllers, are waited for.
const BROKER_TIMEOUT: Duration = Duration::from_secs(4);

impl Health {
    /// Looks at a cluster.
    pub async fn of(client: &Client) -> Result<Health, ClientError> {
        let cluster = client.describe_cluster().await?;
        let metadata = client.refresh_all().await?;
        Health::by(client, &cluster, &metadata).await
    }

    /// Only topics that lack a leader or a copy are asked about: there may be very many others.
    pub(crate) async fn by(
        client: &Client,
        cluster: &ClusterDescription,
        metadata: &Metadata,
    ) -> Result<Health, ClientError> {
        let (mut whole, mut lacking) = (Vec::new(), Vec::new());
        for topic in metadata.topics() {
            match topic
                .partitions
                .iter()
                .all(|it| it.leader.is_some() && it.isr.len() >= it.replicas.len())
            {
                true => whole.push(as_described(topic)),
                false => lacking.push(topic.name.to_string()),
            }
        }
        let mut topics = still_there(client, &lacking).await?;
        let minima = min_isrs(client, &lacking).await?;
        topics.append(&mut whole);
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        let online = Vec::from_iter(
            cluster
                .nodes
                .iter()
                .filter(|it| !it.is_fenced)
                .map(|it| it.broker.id),
        );
        let is_operator = may_describe(client).await?;
        let (moving, is_led, storage) = tokio::join!(
            OptionFuture::from(is_operator.then(|| reassignments_if_told(client))),
            OptionFuture::from(is_operator.then(|| has_controller(client))),
            join_all(online.iter().map(|id| probe(client, *id, is_operator))),
        );
        let mut health = Health::judged(cluster, &topics, &minima, &moving.unwrap_or_default());
        for (broker, answer) in online.into_iter().zip(storage) {
            if let Some(Ok(storage)) = &answer {
                let named = |error| format!("broker {broker}: {error}");
                health
                    .remote_storage_errors
                    .extend(storage.remote_errors.iter().map(named));
                health
                    .local_storage_errors
                    .extend(storage.local_errors.iter().map(named));
            }
            health.note_answer(broker, answer.map(|it| Ok(it?.log_dirs)));
        }
        health.without_controller = is_led == Some(false);
        health.note_unlisted(cluster, &topics);
        health.well = health.is_well();
        Ok(health)
    }

    /// Before 4.0, Apache Kafka omits offline brokers; only their replicas show them.
    fn note_unlisted(&mut self, cluster: &ClusterDescription, topics: &[TopicDescription]) {
        let partitions = topics.iter().flat_map(|topic| &topic.partitions);
        let mut unlisted = BTreeSet::from_iter(partitions.flat_map(|it| {
            it.replicas
                .iter()
                .filter(|id| it.leader.is_none() || !it.isr.contains(id))
        }));
        unlisted.retain(|id| cluster.nodes.iter().all(|node| node.broker.id != **id));
        self.brokers += unlisted.len();
        self.fenced_brokers.extend(unlisted);
    }

    /// Notes what a broker has told of its log directories; `None` where the time ran out.
    pub fn note_answer(&mut self, broker: i32, answer: Option<Result<Vec<LogDirDescription>, ClientError>>) {
        let dirs = match answer {
            Some(Ok(dirs)) => dirs,
            // A refusal is an answer.
            Some(Err(error)) if !error.is_retriable() => return,
            Some(Err(_)) | None => return self.silent_brokers.push(broker),
        };
        for dir in dirs {
            let Some(error) = dir.error else { continue };
            self.offline_log_dirs.push(OfflineDir {
                broker,
                path: dir.path,
                trouble: error.message.unwrap_or_else(|| error.code.name().to_owned()),
            });
        }
    }

    /// Judges by the minimum of in-sync copies of each topic.
    pub fn judged(
        cluster: &ClusterDescription,
        topics: &[TopicDescription],
        minima: &BTreeMap<String, usize>,
        moving: &Reassignments,
    ) -> Health {
        let fenced = cluster.nodes.iter().filter(|node| node.is_fenced);
        let mut health = Health {
            brokers: cluster.nodes.len(),
            fenced_brokers: fenced.map(|node| node.broker.id).collect(),
            ..Health::default()
        };
        for topic in topics {
            let minimum = minima.get(&topic.name).copied().unwrap_or(1);
            for partition in &topic.partitions {
                let name = TopicPartition::new(topic.name.as_str(), partition.index);
                health.note(name.to_string(), partition, moving.get(&name), minimum);
            }
            if health.brokers > 1 && topic.partitions.iter().any(|it| it.replicas.len() == 1) {
                health.single_copy_topics.push(topic.name.clone());
            }
        }
        health
    }

    fn note(
        &mut self,
        name: String,
        partition: &PartitionDescription,
        moving: Option<&Reassignment>,
        minimum: usize,
    ) {
        let (in_sync, copies) = (partition.isr.len(), copies(partition, moving));
        self.moving += usize::from(moving.is_some());
        self.partitions += 1;
        self.not_preferred += usize::from(
            partition
                .leader
                .is_some_and(|it| partition.replicas.first() != Some(&it)),
        );
        for (is_so, names) in [
            (partition.leader.is_none(), &mut self.without_leader),
            // No topic can have more in sync than it has copies.
            (in_sync < minimum.min(copies), &mut self.under_min_isr),
            (in_sync < copies, &mut self.under_replicated),
            (
                partition
                    .offline_replicas
                    .as_ref()
                    .is_some_and(|offline| !offline.is_empty()),
                &mut self.offline_replicas,
            ),
        ] {
            if is_so {
                names.push(name.clone());
            }
        }
    }

    /// Whether nothing is amiss.
    pub fn is_well(&self) -> bool {
        let partitions = [
            &self.without_leader,
            &self.under_min_isr,
            &self.under_replicated,
            &self.offline_replicas,
        ];
        !self.without_controller
            && self.fenced_brokers.is_empty()
            && self.silent_brokers.is_empty()
            && self.offline_log_dirs.is_empty()
            && self.local_storage_errors.is_empty()
            && self.remote_storage_errors.is_empty()
            && partitions.iter().all(|names| names.is_empty())
    }
}

/// Asks a broker once for its log directories or, without the permission, only for a response. `None` after a timeout.
async fn probe(
    client: &Client,
    broker: i32,
    is_operator: bool,
) -> Option<Result<StorageDescription, ClientError>> {
    let asking = async {
        match is_operator {
            true => client.describe_storage(broker, &[]).await,
            false => client
                .broker_report(broker, SERVICES)
                .await
                .map(|_| StorageDescription::default()),
        }
    };
    timeout(BROKER_TIMEOUT, asking).await.ok()
}

fn as_described(topic: &client::Topic) -> TopicDescription {
    let partitions = topic.partitions.iter().map(|it| PartitionDescription {
        index: it.index,
        leader: it.leader,
        replicas: it.replicas.clone(),
        isr: it.isr.clone(),
        eligible_leaders: None,
        last_known_eligible_leaders: None,
        offline_replicas: None,
    });
    TopicDescription {
        name: topic.name.to_string(),
        id: topic.id,
        is_internal: topic.is_internal,
        partitions: partitions.collect(),
    }
}

/// Whether the controllers have a leader, as far as a cluster of this kind tells.
async fn has_controller(client: &Client) -> bool {
    match timeout(BROKER_TIMEOUT, client.describe_quorum()).await {
        Ok(Ok(quorum)) => quorum.leader >= 0,
        // One that does not know the question has other ways.
        Ok(Err(ClientError::UnsupportedApi { .. })) => true,
        // A denial says nothing of the controllers.
        Ok(Err(ClientError::Broker { error, .. })) if error.is_denial() => true,
        Ok(Err(_)) | Err(_) => false,
    }
}
