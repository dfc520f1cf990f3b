//! Topics: create, delete, describe, more partitions.

use std::collections::BTreeMap;

use model::{ErrorCode, Uuid};
use wire::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
use wire::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use wire::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use wire::messages::describe_topic_partitions::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponseTopic, TopicRequest,
};

use super::Outcomes;
use crate::client::{Client, WhenMissing};
use crate::error::{BrokerError, ClientError};

/// A topic to create.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewTopic {
    /// The topic name.
    pub name: String,
    /// The number of partitions; `None` uses the broker's default.
    pub partitions: Option<i32>,
    /// The replication factor; `None` uses the broker's default.
    pub replication_factor: Option<i16>,
    /// The replica assignment of each partition, as an alternative to `partitions` and `replication_factor`.
    pub assignments: BTreeMap<i32, Vec<i32>>,
    /// The topic's configuration overrides.
    pub configs: Vec<(String, String)>,
}

/// A request to add partitions to a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewPartitions {
    /// The topic name.
    pub topic: String,
    /// The new total number of partitions.
    pub count: i32,
    /// The replica assignment of each new partition. If empty, the controller assigns the replicas.
    pub assignments: Vec<Vec<i32>>,
}

/// A topic and the state of its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicDescription {
    /// The topic name.
    pub name: String,
    /// The topic id.
    pub id: Uuid,
    /// Whether the topic is internal.
    pub is_internal: bool,
    /// The partitions, sorted by index.
    pub partitions: Vec<PartitionDescription>,
}

/// A partition's leader, replicas and ISR.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDescription {
    /// The partition index.
    pub index: i32,
    /// The leader's broker id; `None` if the partition has no leader.
    pub leader: Option<i32>,
    /// The broker ids of the replicas.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
    /// The eligible leader replicas, which can be elected although they are not in the ISR (KIP-966); `None`
    /// if the broker does not report them.
    pub eligible_leaders: Option<Vec<i32>>,
    /// The last known eligible leader replicas; `None` if the broker does not report them.
    pub last_known_eligible_leaders: Option<Vec<i32>>,
    /// The replicas whose broker or log directory is offline; `None` if the broker does not report them.
    pub offline_replicas: Option<Vec<i32>>,
}

impl Client {
    /// Creates topics. With `ValidateOnly`, returns the same result without creating anything.
    pub async fn create_topics(
        &self,
        topics: &[NewTopic],
        mode: CreateMode,
    ) -> Result<Outcomes<Uuid>, ClientError> {
        let request = CreateTopicsRequest {
            topics: topics.iter().map(creatable).collect(),
            timeout_ms: self.timeout_ms(),
            validate_only: mode == CreateMode::ValidateOnly,
        };
        self.administer("creating topics", &request, |response| {
            let outcomes = response.topics.into_iter().map(|topic| {
                let outcome = BrokerError::check(topic.error_code, topic.error_message.as_deref());
                (topic.name.to_string(), outcome.map(|()| topic.topic_id))
            });
            unless_moved(outcomes.collect())
        })
        .await
    }

    /// Deletes topics by name.
    pub async fn delete_topics(&self, names: &[String]) -> Result<Outcomes<()>, ClientError> {
        let request = DeleteTopicsRequest {
            topics: names
                .iter()
                .map(|name| DeleteTopicState {
                    name: Some(name.as_str().into()),
                    ..DeleteTopicState::default()
                })
                .collect(),
            topic_names: names.iter().map(|name| name.as_str().into()).collect(),
            timeout_ms: self.timeout_ms(),
        };
        self.administer("deleting topics", &request, |response| {
            let outcomes = response.responses.into_iter().map(|topic| {
                let name = topic.name.map(|name| name.to_string()).unwrap_or_default();
                (
                    name,
                    BrokerError::check(topic.error_code, topic.error_message.as_deref()),
                )
            });
            unless_moved(outcomes.collect())
        })
        .await
    }

    /// Increases a topic's partition count to `count`. `assignments`, unless empty, gives the replicas of
    /// each new partition.
    pub async fn create_partitions(
        &self,
        topic: &str,
        count: i32,
        assignments: &[Vec<i32>],
    ) -> Result<Outcomes<()>, ClientError> {
        let more = NewPartitions {
            topic: topic.to_owned(),
            count,
            assignments: assignments.to_vec(),
        };
        self.create_partitions_of(&[more], CreateMode::Create).await
    }

    /// Like [`Client::create_partitions`], for several topics in one request. With `ValidateOnly`, only
    /// validates the request.
    pub async fn create_partitions_of(
        &self,
        topics: &[NewPartitions],
        mode: CreateMode,
    ) -> Result<Outcomes<()>, ClientError> {
        let wanted = |more: &NewPartitions| {
            let assigned = more.assignments.iter().map(|brokers| CreatePartitionsAssignment {
                broker_ids: brokers.clone(),
            });
            CreatePartitionsTopic {
                name: more.topic.as_str().into(),
                count: more.count,
                assignments: (!more.assignments.is_empty()).then(|| assigned.collect()),
            }
        };
        let request = CreatePartitionsRequest {
            topics: topics.iter().map(wanted).collect(),
            timeout_ms: self.timeout_ms(),
            validate_only: mode == CreateMode::ValidateOnly,
        };
        self.administer("creating partitions", &request, |response| {
            let outcomes = response.results.into_iter().map(|topic| {
                let outcome = BrokerError::check(topic.error_code, topic.error_message.as_deref());
                (topic.name.to_string(), outcome)
            });
            unless_moved(outcomes.collect())
        })
        .await
    }

    /// Returns the names of all topics, sorted.
    pub async fn list_topics(&self) -> Result<Vec<String>, ClientError> {
        let metadata = self.refresh_all().await?;
        Ok(metadata.topics().map(|topic| topic.name.to_string()).collect())
    }

    /// Describes topics, with up to `page` partitions per response. Brokers without the
    /// `DescribeTopicPartitions` API do not report eligible leader replicas.
    pub async fn describe_topics(
        &self,
        names: &[String],
        page: i32,
    ) -> Result<Outcomes<TopicDescription>, ClientError> {
        self.retry("describing topics", || async {
            let connection = self.to_any().await?;
            match connection.version::<DescribeTopicPartitionsRequest>() {
                Ok(_) => self.describe_by_pages(names, page).await,
                Err(_) => self.describe_by_metadata(names).await,
            }
        })
        .await
    }

    async fn describe_by_pages(
        &self,
        names: &[String],
        page: i32,
    ) -> Result<Outcomes<TopicDescription>, ClientError> {
        let mut found: Outcomes<TopicDescription> = Vec::new();
        let mut request = DescribeTopicPartitionsRequest {
            topics: names
                .iter()
                .map(|name| TopicRequest {
                    name: name.as_str().into(),
                })
                .collect(),
            response_partition_limit: page,
            cursor: None,
        };
        loop {
            let connection = self.to_any().await?;
            let response = connection.call(&request, self.config().request_timeout).await?;
            for topic in response.topics {
                let name = topic.name.as_ref().map(ToString::to_string).unwrap_or_default();
                let described = BrokerError::check(topic.error_code, None).map(|()| described(&name, topic));
                match (found.last_mut(), described) {
                    // A topic that goes on from the page before.
                    (Some((last, Ok(known))), Ok(more)) if *last == name => {
                        known.partitions.extend(more.partitions)
                    }
                    (_, described) => found.push((name, described)),
                }
            }
            match response.next_cursor {
                Some(cursor) if Some(&cursor) != request.cursor.as_ref() => {
                    request.topics.retain(|topic| topic.name >= cursor.topic_name);
                    request.cursor = Some(cursor);
                }
                Some(_) => {
                    return Err(ClientError::refused(
                        "cannot describe topics: the broker returned the same pagination cursor twice",
                    ));
                }
                None => return Ok(found),
            }
        }
    }

    async fn describe_by_metadata(
        &self,
        names: &[String],
    ) -> Result<Outcomes<TopicDescription>, ClientError> {
        self.refresh_topics(names, WhenMissing::Fail).await?;
        let metadata = self.metadata();
        let describe = |name: &String| match metadata.topics.get(name.as_str()).map(|entry| &entry.topic) {
            Some(Ok(topic)) => Ok(TopicDescription {
                name: name.clone(),
                id: topic.id,
                is_internal: topic.is_internal,
                partitions: topic
                    .partitions
                    .iter()
                    .map(|partition| PartitionDescription {
                        index: partition.index,
                        leader: partition.leader,
                        replicas: partition.replicas.clone(),
                        isr: partition.isr.clone(),
                        eligible_leaders: None,
                        last_known_eligible_leaders: None,
                        offline_replicas: None,
                    })
                    .collect(),
            }),
            Some(Err(error)) => Err(error.clone()),
            None => Err(ErrorCode::UnknownTopicOrPartition.into()),
        };
        Ok(names.iter().map(|name| (name.clone(), describe(name))).collect())
    }

    /// The time a broker may take for an administrative request.
    pub(crate) fn timeout_ms(&self) -> i32 {
        i32::try_from(self.config().request_timeout.as_millis()).unwrap_or(i32::MAX)
    }
}

/// Whether a call applies its change or only validates it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CreateMode {
    /// Apply the change.
    Create,
    /// Validate the request without applying it.
    ValidateOnly,
}

/// Answers that name another controller are no answers.
fn unless_moved<T>(outcomes: Outcomes<T>) -> Result<Outcomes<T>, BrokerError> {
    let mut errors = outcomes.iter().filter_map(|(_, outcome)| outcome.as_ref().err());
    let moved = errors
        .find(|error| error.code == ErrorCode::NotController)
        .cloned();
    moved.map_or(Ok(outcomes), Err)
}

fn creatable(topic: &NewTopic) -> CreatableTopic {
    let is_counted = topic.assignments.is_empty();
    let assignment = |(partition, brokers): (&i32, &Vec<i32>)| CreatableReplicaAssignment {
        partition_index: *partition,
        broker_ids: brokers.clone(),
    };
    let config = |(name, value): &(String, String)| CreatableTopicConfig {
        name: name.as_str().into(),
        value: Some(value.as_str().into()),
    };
    CreatableTopic {
        name: topic.name.as_str().into(),
        num_partitions: topic.partitions.filter(|_| is_counted).unwrap_or(-1),
        replication_factor: topic.replication_factor.filter(|_| is_counted).unwrap_or(-1),
        assignments: topic.assignments.iter().map(assignment).collect(),
        configs: topic.configs.iter().map(config).collect(),
    }
}

fn described(name: &str, topic: DescribeTopicPartitionsResponseTopic) -> TopicDescription {
    let mut partitions: Vec<PartitionDescription> = topic
        .partitions
        .into_iter()
        .map(|partition| PartitionDescription {
            index: partition.partition_index,
            leader: (partition.leader_id >= 0).then_some(partition.leader_id),
            replicas: partition.replica_nodes,
            isr: partition.isr_nodes,
            eligible_leaders: Some(partition.eligible_leader_replicas.unwrap_or_default()),
            last_known_eligible_leaders: Some(partition.last_known_elr.unwrap_or_default()),
            offline_replicas: Some(partition.offline_replicas),
        })
        .collect();
    partitions.sort_by_key(|partition| partition.index);
    TopicDescription {
        name: name.to_owned(),
        id: topic.topic_id,
        is_internal: topic.is_internal,
        partitions,
    }
}
