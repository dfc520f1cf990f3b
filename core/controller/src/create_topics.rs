//! CreateTopics: checks, assigns, and names the records (KIP-4; ids KIP-516).
//!
//! Each topic of a request succeeds or fails by itself; those that succeed are made together. Where we differ from
//! Apache Kafka: two names of one request that collide are refused, and the cluster has a limit of partitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::{ConfigKind, Partition};
use model::config::{RESTORE_FROM, TierSource, topic_key, validate_topic_configs};
use model::{BrokerId, CLUSTER_METADATA, Uuid, metric_name, validate_topic_name};
use wire::internal::metadata_log::TopicRecord;

use crate::assignment::{Directories, automatic_partitions, manual_partition, partition_records};
use crate::error::TopicError;
use crate::{Context, Decision, Entropy, Mode, random_uuid};

/// A topic somebody wants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CreateTopic {
    /// The name.
    pub name: Arc<str>,
    /// How many partitions; -1 for the default, or when `assignments` says.
    pub num_partitions: i32,
    /// How many replicas of each; -1 for the default, or when `assignments` says.
    pub replication_factor: i16,
    /// The brokers of each partition by index, when they are not to be chosen here.
    pub assignments: Vec<(i32, Vec<BrokerId>)>,
    /// The settings; a null is refused.
    pub configs: Vec<(Arc<str>, Option<Arc<str>>)>,
}

/// What a new topic is like.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatedTopic {
    /// Its id; zero when it was only checked.
    pub id: Uuid,
    /// How many partitions it has.
    pub num_partitions: i32,
    /// How many replicas each has.
    pub replication_factor: i16,
}

/// The answers to a CreateTopics, one for each topic, in the order of the request.
pub type CreateTopicsReply = Vec<(Arc<str>, Result<CreatedTopic, TopicError>)>;

/// Decides on new topics.
pub fn create_topics(
    context: &Context<'_>,
    topics: &[CreateTopic],
    mode: Mode,
    entropy: Entropy<'_>,
) -> Decision<CreateTopicsReply> {
    // The partitions of all topics together, before any is looked at by itself.
    let wanted = topics.iter().map(|topic| partition_count(context, topic));
    if let Err(error) = context.check_request_size(wanted.fold(0, usize::saturating_add)) {
        let refused = topics
            .iter()
            .map(|topic| (topic.name.clone(), Err(error.clone())))
            .collect();
        return Decision::without_records(refused);
    }
    let mut request = Request {
        context,
        entropy,
        directories: Directories::new(context),
        records: Vec::new(),
        accepted: BTreeMap::new(),
        partitions: 0,
        has_restore: false,
    };
    let mut seen = BTreeMap::<&str, usize>::new();
    for topic in topics {
        *seen.entry(&topic.name).or_default() += 1;
    }
    let mut reply = CreateTopicsReply::new();
    for topic in topics {
        match seen.get_mut(&*topic.name) {
            Some(1) => reply.push((topic.name.clone(), request.create(topic))),
            // The first of several answers for all of them.
            Some(count @ 2..) => {
                *count = 0;
                reply.push((
                    topic.name.clone(),
                    Err(TopicError::Request("Duplicate topic name.")),
                ));
            }
            _ => {}
        }
    }
    if mode == Mode::Commit {
        return Decision {
            records: request.records,
            reply,
        };
    }
    for created in reply.iter_mut().filter_map(|(_, result)| result.as_mut().ok()) {
        created.id = Uuid::ZERO;
    }
    Decision::without_records(reply)
}

/// How many partitions a topic is to have; 0 for a number that is none.
fn partition_count(context: &Context<'_>, topic: &CreateTopic) -> usize {
    match topic.num_partitions {
        _ if !topic.assignments.is_empty() => topic.assignments.len(),
        -1 => usize::try_from(context.settings.num_partitions).unwrap_or(0),
        count => usize::try_from(count).unwrap_or(0),
    }
}

/// The topics of one request as far as they are decided.
struct Request<'a, 'e> {
    context: &'a Context<'a>,
    entropy: Entropy<'e>,
    directories: Directories<'a>,
    records: Vec<MetadataRecord>,
    /// By what metrics would call them.
    accepted: BTreeMap<String, Arc<str>>,
    partitions: usize,
    /// Two restores could name one location.
    has_restore: bool,
}

impl Request<'_, '_> {
    fn create(&mut self, topic: &CreateTopic) -> Result<CreatedTopic, TopicError> {
        self.check_name(&topic.name)?;
        check_configs(topic)?;
        let names = topic.configs.iter().map(|(name, _)| &**name);
        self.context
            .check_all_brokers_know(names)
            .map_err(TopicError::Config)?;
        let mut partitions = if topic.assignments.is_empty() {
            self.automatic(topic)?
        } else {
            self.manual(topic)?
        };
        self.context
            .check_room(&topic.name, self.partitions, partitions.len())?;

        let id = random_uuid(self.entropy);
        let name = topic.name.as_ref();
        let setting = |key: &str| {
            let (_, value) = topic.configs.iter().rfind(|(name, _)| **name == *key)?;
            value.as_deref().map(str::to_owned)
        };
        let tier = self
            .context
            .tier_of_new_topic((name, id), &setting, &mut partitions);
        let tier = tier.map_err(TopicError::Config)?;
        if setting(RESTORE_FROM).is_some() && std::mem::replace(&mut self.has_restore, true) {
            return Err(TopicError::Request("A request can restore only one topic."));
        }
        self.records.extend(tier);
        self.records.push(
            TopicRecord {
                name: name.into(),
                topic_id: id,
            }
            .into(),
        );
        for (key, value) in stored_configs(topic) {
            let value = value.as_deref().map(|text| canonical(key, text));
            self.records
                .push(ConfigKind::TOPIC.record(name, key, value.as_deref()).into());
        }
        self.records.extend(partition_records(id, 0, &partitions));
        self.accepted.insert(metric_name(name), topic.name.clone());
        self.partitions += partitions.len();
        let replicas = partitions.first().map_or(0, |partition| partition.replicas.len());
        Ok(CreatedTopic {
            id,
            num_partitions: i32::try_from(partitions.len()).unwrap_or(i32::MAX),
            replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
        })
    }

    fn check_name(&self, name: &Arc<str>) -> Result<(), TopicError> {
        let topics = &self.context.image.topics;
        if &**name == CLUSTER_METADATA {
            return Err(TopicError::Prohibited(name.clone()));
        }
        validate_topic_name(name)?;
        if topics.by_name(name).is_some() {
            return Err(TopicError::Exists(name.clone()));
        }
        let of_this_request = || self.accepted.get(&metric_name(name));
        match topics.colliding_with(name).or_else(of_this_request) {
            Some(other) => Err(TopicError::Collision {
                name: name.clone(),
                other: other.clone(),
            }),
            None => Ok(()),
        }
    }

    fn automatic(&mut self, topic: &CreateTopic) -> Result<Vec<Partition>, TopicError> {
        let replication_factor = match topic.replication_factor {
            -1 => self.context.settings.default_replication_factor,
            count => count,
        };
        let Ok(replication_factor @ 1..) = usize::try_from(replication_factor) else {
            let text = "Replication factor must be larger than 0, or -1 to use the default value.";
            return Err(TopicError::ReplicationFactor(text.to_owned()));
        };
        let count = partition_count(self.context, topic);
        if count == 0 {
            let text = "Number of partitions was set to an invalid non-positive value.";
            return Err(TopicError::Partitions(text.to_owned()));
        }
        automatic_partitions(&mut self.directories, self.partitions, count, replication_factor)
    }

    fn manual(&mut self, topic: &CreateTopic) -> Result<Vec<Partition>, TopicError> {
        if topic.replication_factor != -1 {
            let text =
                "A manual partition assignment was specified, but replication factor was not set to -1.";
            return Err(TopicError::Request(text));
        }
        if topic.num_partitions != -1 {
            let text = "A manual partition assignment was specified, but numPartitions was not set to -1.";
            return Err(TopicError::Request(text));
        }
        let mut by_index = BTreeMap::new();
        let mut replication_factor = None;
        for (index, replicas) in &topic.assignments {
            if by_index.contains_key(index) {
                let text = format!("Found multiple manual partition assignments for partition {index}");
                return Err(TopicError::Assignment(text));
            }
            let partition = manual_partition(&mut self.directories, *index, replicas, replication_factor)?;
            by_index.insert(*index, partition);
            replication_factor = Some(replicas.len());
        }
        if by_index
            .keys()
            .zip(0..)
            .any(|(index, expected)| *index != expected)
        {
            let text = "partitions should be a consecutive 0-based integer sequence";
            return Err(TopicError::Assignment(text.to_owned()));
        }
        Ok(by_index.into_values().collect())
    }
}

/// The settings without those that only say where the topic comes from.
fn stored_configs(topic: &CreateTopic) -> impl Iterator<Item = &(Arc<str>, Option<Arc<str>>)> {
    topic
        .configs
        .iter()
        .filter(|(name, _)| !TierSource::NAMES.contains(&&**name))
}

fn check_configs(topic: &CreateTopic) -> Result<(), TopicError> {
    let nulls: Vec<&str> = topic
        .configs
        .iter()
        .filter(|(_, value)| value.is_none())
        .map(|(name, _)| &**name)
        .collect();
    if !nulls.is_empty() {
        let text = format!("Null value not supported for topic configs: {}", nulls.join(","));
        return Err(TopicError::Config(text));
    }
    let settings = stored_configs(topic).map(|(name, value)| (&**name, value.as_deref()));
    validate_topic_configs(settings).map_err(|error| TopicError::Config(error.told()))
}

/// A setting that was checked, as it is kept.
fn canonical(key: &str, text: &str) -> String {
    let kept = topic_key(key).and_then(|key| key.canonical(text).ok());
    kept.unwrap_or_else(|| text.to_owned())
}
