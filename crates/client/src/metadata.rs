//! What a client knows of the cluster: brokers, topics, leaders. Kept until it is old or turns out to be wrong.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::{ErrorCode, Uuid};
use tokio::time::Instant;
use wire::messages::metadata::{MetadataResponse, MetadataResponseTopic};

use crate::error::BrokerError;

/// For so long, answers with earlier leader epochs are taken to be those of a broker that lags. After that the cluster
/// itself may have gone back, as when it was restored from a copy.
pub(crate) const LAG_MAX: Duration = Duration::from_secs(60);

/// A broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// The broker id.
    pub id: i32,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: i32,
    /// The rack, if configured.
    pub rack: Option<String>,
}

impl Broker {
    /// Returns the address as `host:port`, with an IPv6 address in brackets.
    pub fn address(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}

/// The metadata of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// The partition index.
    pub index: i32,
    /// The leader's broker id; `None` if the partition has no leader.
    pub leader: Option<i32>,
    /// The leader epoch; -1 if the broker does not report it.
    pub leader_epoch: i32,
    /// The broker ids of the replicas.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
}

/// The metadata of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// The topic name.
    pub name: Arc<str>,
    /// The topic id; zero if the broker does not report it.
    pub id: Uuid,
    /// Whether the topic is internal.
    pub is_internal: bool,
    /// The partitions, sorted by index.
    pub partitions: Vec<Partition>,
}

impl Topic {
    /// Returns the partition with this index.
    pub fn partition(&self, index: i32) -> Option<&Partition> {
        let place = self
            .partitions
            .binary_search_by_key(&index, |partition| partition.index);
        self.partitions.get(place.ok()?)
    }

    /// Whether this is the same topic at a later time, by its leader epochs or by partitions that were added.
    fn is_later_than(&self, other: &Topic) -> bool {
        let mut both = self.partitions.iter().zip(&other.partitions);
        self.id == other.id
            && !self.id.is_zero()
            && (self.partitions.len() > other.partitions.len()
                || both.any(|(own, other)| (0..own.leader_epoch).contains(&other.leader_epoch)))
    }
}

/// A topic in the cache, or why it is not there, and since when.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) topic: Result<Arc<Topic>, BrokerError>,
    pub(crate) learned: Instant,
    /// Since when answers have been older than this.
    contradicted: Option<Instant>,
}

/// A snapshot of the cached cluster metadata.
#[derive(Clone, Debug, Default)]
pub struct Metadata {
    /// The cluster's id.
    pub cluster_id: Option<String>,
    /// The id of a broker that accepts admin requests.
    pub controller: Option<i32>,
    /// The brokers by id.
    pub brokers: BTreeMap<i32, Broker>,
    pub(crate) topics: BTreeMap<Arc<str>, Entry>,
}

impl Metadata {
    /// Returns a topic, if it is in the cache.
    pub fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(name)?.topic.as_ref().ok()
    }

    /// Returns the cached topics.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics.values().filter_map(|entry| entry.topic.as_ref().ok())
    }

    /// Returns the broker id of a partition's leader.
    pub fn leader(&self, topic: &str, partition: i32) -> Option<i32> {
        self.topic(topic)?.partition(partition)?.leader
    }

    /// Whether an answer knows of a later state of a topic.
    pub(crate) fn is_behind(&self, response: &MetadataResponse) -> bool {
        let named = response.topics.iter();
        let mut answered = named.filter_map(|it| read_topic(it.name.as_ref()?, it).ok());
        answered.any(|it| self.topic(&it.name).is_some_and(|known| it.is_later_than(known)))
    }

    /// This with what a broker answered: brokers anew, the topics it speaks of replaced unless they are known better.
    pub(crate) fn updated(&self, response: &MetadataResponse, now: Instant) -> Metadata {
        let brokers = response.brokers.iter().map(|broker| {
            let known = Broker {
                id: broker.node_id,
                host: broker.host.to_string(),
                port: broker.port,
                rack: broker.rack.as_ref().map(ToString::to_string),
            };
            (broker.node_id, known)
        });
        let mut topics = self.topics.clone();
        for answered in &response.topics {
            let Some(name) = &answered.name else {
                continue;
            };
            let mut entry = Entry {
                topic: read_topic(name, answered).map(Arc::new),
                learned: now,
                contradicted: None,
            };
            if let Some(known) = self.topics.get(&**name)
                && matches!((&known.topic, &entry.topic), (Ok(known), Ok(new)) if known.is_later_than(new))
                && known.contradicted.is_none_or(|since| now - since < LAG_MAX)
            {
                entry.topic = known.topic.clone();
                entry.contradicted = known.contradicted.or(Some(now));
            }
            topics.insert(Arc::from(&**name), entry);
        }
        Metadata {
            cluster_id: response.cluster_id.as_ref().map(ToString::to_string),
            controller: (response.controller_id >= 0).then_some(response.controller_id),
            brokers: brokers.collect(),
            topics,
        }
    }
}

fn read_topic(name: &str, answered: &MetadataResponseTopic) -> Result<Topic, BrokerError> {
    // A client that may see a topic and not make it is told the same.
    let words = (answered.error_code == ErrorCode::TopicAuthorizationFailed.code()).then_some(
        "not authorized: needs an ACL on the topic, such as Read or Write, and Create if it does not exist",
    );
    BrokerError::check(answered.error_code, words)?;
    let mut partitions: Vec<Partition> = answered
        .partitions
        .iter()
        .map(|partition| Partition {
            index: partition.partition_index,
            leader: (partition.leader_id >= 0).then_some(partition.leader_id),
            leader_epoch: partition.leader_epoch,
            replicas: partition.replica_nodes.clone(),
            isr: partition.isr_nodes.clone(),
        })
        .collect();
    partitions.sort_by_key(|partition| partition.index);
    Ok(Topic {
        name: name.into(),
        id: answered.topic_id,
        is_internal: answered.is_internal,
        partitions,
    })
}

#[cfg(test)]
mod tests {
    use wire::messages::metadata::{MetadataResponseBroker, MetadataResponsePartition};

    use super::*;

    /// librdkafka#4976, and KAFKA-12257 for the topic that is made again.
    #[test]
    fn an_earlier_leader_epoch_counts_only_for_a_new_topic_or_when_it_lasts() {
        let answer = |id, epoch| MetadataResponse {
            topics: vec![MetadataResponseTopic {
                name: Some("t".into()),
                topic_id: Uuid([id; 16]),
                partitions: vec![MetadataResponsePartition {
                    leader_id: epoch,
                    leader_epoch: epoch,
                    ..MetadataResponsePartition::default()
                }],
                ..MetadataResponseTopic::default()
            }],
            ..MetadataResponse::default()
        };
        let now = Instant::now();
        let known = Metadata::default().updated(&answer(1, 5), now);
        let known = known.updated(&answer(1, 4), now);
        assert_eq!(known.leader("t", 0), Some(5));
        assert_eq!(known.updated(&answer(2, 0), now).leader("t", 0), Some(0));
        assert_eq!(
            known.updated(&answer(1, 4), now + LAG_MAX).leader("t", 0),
            Some(4)
        );
    }

    #[test]
    fn an_answer_about_one_topic_leaves_the_others_and_replaces_the_brokers() {
        let answer = |broker: i32, topic: &str, error: ErrorCode| MetadataResponse {
            brokers: vec![MetadataResponseBroker {
                node_id: broker,
                host: "::1".into(),
                port: 9092,
                rack: None,
            }],
            topics: vec![MetadataResponseTopic {
                name: Some(topic.into()),
                error_code: error.code(),
                partitions: vec![MetadataResponsePartition {
                    leader_id: broker,
                    ..MetadataResponsePartition::default()
                }],
                ..MetadataResponseTopic::default()
            }],
            ..MetadataResponse::default()
        };
        let now = Instant::now();
        let first = Metadata::default().updated(&answer(1, "a", ErrorCode::None), now);
        let second = first.updated(&answer(2, "b", ErrorCode::UnknownTopicOrPartition), now);
        assert_eq!(second.leader("a", 0), Some(1));
        assert!(second.topic("b").is_none());
        assert_eq!(second.brokers.keys().copied().collect::<Vec<_>>(), [2]);
        assert_eq!(second.brokers[&2].address(), "[::1]:9092");
    }
}
