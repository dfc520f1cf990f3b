//! A topology as the coordinator of a streams group has to know it: which topics are read and written together.

use std::collections::{BTreeMap, BTreeSet};

use wire::Str;
use wire::messages::streams_group_heartbeat as said;

/// The topics that a streams application reads and writes. All members of a group must have the same
/// topology; order does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The topology epoch, starting at 0.
    pub epoch: i32,
    /// The subtopologies.
    pub subtopologies: Vec<Subtopology>,
}

/// A part of a topology, with one task for each input partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// The subtopology id; a number in Java.
    pub id: String,
    /// The source topics, excluding repartition topics.
    pub source_topics: Vec<String>,
    /// The repartition topics that it reads. The broker creates them.
    pub repartition_source_topics: Vec<InternalTopic>,
    /// The repartition topics that it writes.
    pub repartition_sink_topics: Vec<String>,
    /// The changelog topics of its state stores. The broker creates them.
    pub changelog_topics: Vec<InternalTopic>,
    /// Sets of topics that must have the same partition count. Only topics that this subtopology reads are
    /// considered.
    pub copartition_groups: Vec<Vec<String>>,
}

/// An internal topic that the broker creates for the application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InternalTopic {
    /// The topic name.
    pub name: String,
    /// The number of partitions; `None` derives it from the input topics, and is required for a changelog.
    pub partitions: Option<i32>,
    /// The replication factor; `None` uses the broker's default.
    pub replication_factor: Option<i16>,
    /// The topic's configuration overrides.
    pub configs: BTreeMap<String, String>,
}

impl Topology {
    /// In one order, since brokers compare the topologies of members as they come.
    pub(super) fn on_wire(&self) -> said::Topology {
        let mut parts: Vec<&Subtopology> = self.subtopologies.iter().collect();
        parts.sort_by_key(|part| &part.id);
        said::Topology {
            epoch: self.epoch,
            subtopologies: parts.into_iter().map(Subtopology::on_wire).collect(),
        }
    }
}

impl Subtopology {
    fn on_wire(&self) -> said::Subtopology {
        let (sources, repartitioned) = (
            names(&self.source_topics),
            internal(&self.repartition_source_topics),
        );
        let group = |topics: &Vec<String>| said::CopartitionGroup {
            source_topics: places(sources.iter(), topics),
            source_topic_regex: Vec::new(),
            repartition_source_topics: places(repartitioned.iter().map(|topic| &topic.name), topics),
        };
        let mut groups: Vec<said::CopartitionGroup> = self.copartition_groups.iter().map(group).collect();
        groups.sort_by_cached_key(|it| (it.source_topics.clone(), it.repartition_source_topics.clone()));
        said::Subtopology {
            subtopology_id: self.id.as_str().into(),
            source_topics: sources,
            source_topic_regex: Vec::new(),
            state_changelog_topics: internal(&self.changelog_topics),
            repartition_sink_topics: names(&self.repartition_sink_topics),
            repartition_source_topics: repartitioned,
            copartition_groups: groups,
        }
    }
}

fn places<'a>(all: impl Iterator<Item = &'a Str>, wanted: &[String]) -> Vec<i16> {
    let found = (0..i16::MAX)
        .zip(all)
        .filter(|(_, name)| wanted.iter().any(|it| **it == ***name));
    found.map(|(place, _)| place).collect()
}

fn names(topics: &[String]) -> Vec<Str> {
    let sorted: BTreeSet<&str> = topics.iter().map(String::as_str).collect();
    sorted.into_iter().map(Str::from).collect()
}

fn internal(topics: &[InternalTopic]) -> Vec<said::TopicInfo> {
    let sorted: BTreeMap<&str, &InternalTopic> = topics.iter().map(|it| (it.name.as_str(), it)).collect();
    let info = |(name, topic): (&str, &InternalTopic)| said::TopicInfo {
        name: name.into(),
        partitions: topic.partitions.unwrap_or(0),
        replication_factor: topic.replication_factor.unwrap_or(0).max(0),
        topic_configs: pairs(&topic.configs),
    };
    sorted.into_iter().map(info).collect()
}

pub(super) fn pairs(map: &BTreeMap<String, String>) -> Vec<said::KeyValue> {
    let pair = |(key, value): (&String, &String)| said::KeyValue {
        key: key.as_str().into(),
        value: value.as_str().into(),
    };
    map.iter().map(pair).collect()
}
