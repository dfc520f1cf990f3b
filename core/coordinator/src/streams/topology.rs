//! What an application reads and writes, as its members tell it. Lists stay in the order they came in: Apache Kafka, should it
//! take the log over, compares them so with those of the next member.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::java_string_hash;

use crate::config::GroupConfig;
use crate::recorded::ENTRY_BYTES;

/// Pairs of a key and a value.
pub type Pairs = Vec<(Arc<str>, Arc<str>)>;

/// An application, as far as its topics go.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// Rises when the application changes.
    pub epoch: i32,
    /// Its parts, by id.
    pub subtopologies: BTreeMap<Arc<str>, Subtopology>,
}

/// A part of an application that runs as one task a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// Topics of others that it reads.
    pub sources: Vec<Arc<str>>,
    /// Repartition topics that it reads.
    pub repartition_sources: Vec<InternalTopic>,
    /// Repartition topics that it writes.
    pub repartition_sinks: Vec<Arc<str>>,
    /// Where it keeps its state.
    pub changelogs: Vec<InternalTopic>,
    /// What it joins.
    pub copartitioned: Vec<Copartitioned>,
}

/// A topic that the broker makes for an application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InternalTopic {
    /// Its name.
    pub name: Arc<str>,
    /// 0 where that follows from other topics.
    pub partitions: i32,
    /// 0 or -1 for the broker's default.
    pub replication_factor: i16,
    /// Its settings.
    pub configs: Pairs,
}

/// Topics that must have as many partitions as each other, by their places in the lists of a [`Subtopology`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copartitioned {
    /// Of [`Subtopology::sources`].
    pub sources: Vec<i16>,
    /// Of [`Subtopology::repartition_sources`].
    pub repartition_sources: Vec<i16>,
}

/// Why a topology cannot run, whatever topics there are.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTopology {
    /// More than a member may say.
    #[error("a topology must not exceed 2 MiB, nor a subtopology id 255 bytes")]
    TooLarge,
    /// An epoch or a number of partitions below zero.
    #[error("the topology epoch and partition counts must not be negative")]
    Negative,
    /// Apache Kafka's tests know these words.
    #[error("Changelog topic {0} must have an undefined partition count, but it is set to {1}.")]
    SizedChangelog(Arc<str>, i32),
    /// A subtopology without tasks.
    #[error("subtopology {0} has no source topic")]
    NoInput(Arc<str>),
    /// A committed offset would be that of two tasks.
    #[error("topic {0} is listed as a source more than once")]
    ReadTwice(Arc<str>),
    /// A place beyond its list.
    #[error("subtopology {0} has a copartition group with topics that are not its sources")]
    NotRead(Arc<str>),
    /// Apache Kafka makes maps of these lists, and fails on one that has a key twice.
    #[error("subtopology {0} has a duplicate changelog topic, topic config or copartitioned topic")]
    Repeats(Arc<str>),
    /// Nothing says how large a repartition topic is to be.
    #[error(
        "cannot determine the partition count of repartition topic {0}: it has no writer outside a cycle"
    )]
    Unsized(Arc<str>),
}

impl Subtopology {
    /// The topics it reads.
    pub fn inputs(&self) -> impl Iterator<Item = &Arc<str>> {
        let repartitioned = self.repartition_sources.iter().map(|it| &it.name);
        self.sources.iter().chain(repartitioned)
    }

    pub(super) fn internal_topics(&self) -> impl Iterator<Item = &InternalTopic> {
        self.repartition_sources.iter().chain(&self.changelogs)
    }

    fn bytes(&self) -> usize {
        let internal = |it: &InternalTopic| 2 * ENTRY_BYTES + it.name.len() + pairs_bytes(&it.configs);
        let joined = |it: &Copartitioned| {
            ENTRY_BYTES + size_of::<i16>() * (it.sources.len() + it.repartition_sources.len())
        };
        let names = self.sources.iter().chain(&self.repartition_sinks);
        names
            .map(|name| ENTRY_BYTES + name.len())
            .chain(self.internal_topics().map(internal))
            .chain(self.copartitioned.iter().map(joined))
            .sum()
    }

    fn check(&self, id: &Arc<str>) -> Result<(), InvalidTopology> {
        if let Some(it) = self.changelogs.iter().find(|it| it.partitions != 0) {
            return Err(InvalidTopology::SizedChangelog(it.name.clone(), it.partitions));
        }
        if self.repartition_sources.iter().any(|it| it.partitions < 0) {
            return Err(InvalidTopology::Negative);
        }
        if self.inputs().next().is_none() {
            return Err(InvalidTopology::NoInput(id.clone()));
        }
        let is_read = |it: &Copartitioned| {
            at(&self.sources, &it.sources).count() == it.sources.len()
                && at(&self.repartition_sources, &it.repartition_sources).count()
                    == it.repartition_sources.len()
        };
        if !self.copartitioned.iter().all(is_read) {
            return Err(InvalidTopology::NotRead(id.clone()));
        }
        let joins_twice = |it: &Copartitioned| repeats(&it.sources) || repeats(&it.repartition_sources);
        let sets_twice = |it: &InternalTopic| repeats(it.configs.iter().map(|(key, _)| key));
        if self.copartitioned.iter().any(joins_twice)
            || self.internal_topics().any(sets_twice)
            || repeats(self.changelogs.iter().map(|it| &it.name))
        {
            return Err(InvalidTopology::Repeats(id.clone()));
        }
        Ok(())
    }
}

fn repeats<E: Ord>(all: impl IntoIterator<Item = E>) -> bool {
    let mut seen = BTreeSet::new();
    !all.into_iter().all(|it| seen.insert(it))
}

/// The elements at those places that a list has.
pub(super) fn at<'a, E>(list: &'a [E], places: &'a [i16]) -> impl Iterator<Item = &'a E> {
    places
        .iter()
        .filter_map(|place| list.get(usize::try_from(*place).ok()?))
}

pub(super) fn pairs_bytes(pairs: &Pairs) -> usize {
    let bytes = pairs
        .iter()
        .map(|(key, value)| ENTRY_BYTES + key.len() + value.len());
    bytes.sum()
}

impl Topology {
    /// Every record of every member repeats the id of a subtopology. Kafka Streams numbers them.
    pub const MAX_ID_BYTES: usize = 255;

    /// About what it takes in memory.
    pub fn bytes(&self) -> usize {
        let parts = self.subtopologies.iter();
        let bytes = parts.map(|(id, part)| 4 * ENTRY_BYTES + id.len() + part.bytes());
        ENTRY_BYTES + bytes.sum::<usize>()
    }

    /// Every topic that it names; some more than once.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<str>> {
        self.subtopologies.values().flat_map(|part| {
            let changelogs = part.changelogs.iter().map(|it| &it.name);
            part.inputs().chain(&part.repartition_sinks).chain(changelogs)
        })
    }

    /// Whether it could run.
    ///
    /// # Errors
    /// The first thing that is wrong with it.
    pub fn check(&self) -> Result<(), InvalidTopology> {
        let is_too_long = |id: &Arc<str>| id.len() > Topology::MAX_ID_BYTES;
        if self.bytes() > GroupConfig::MAX_MEMBER_BYTES || self.subtopologies.keys().any(is_too_long) {
            return Err(InvalidTopology::TooLarge);
        }
        if self.epoch < 0 {
            return Err(InvalidTopology::Negative);
        }
        let mut read = BTreeSet::new();
        for (id, part) in &self.subtopologies {
            part.check(id)?;
            if let Some(name) = part.inputs().find(|name| !read.insert(*name)) {
                return Err(InvalidTopology::ReadTwice(name.clone()));
            }
        }
        let sized = self.repartition_sizes(|_| Some(1));
        let mut repartitioned = self.subtopologies.values().flat_map(|it| &it.repartition_sources);
        match repartitioned.find(|it| !sized.contains_key(&it.name)) {
            Some(it) => Err(InvalidTopology::Unsized(it.name.clone())),
            None => Ok(()),
        }
    }

    /// Subtopologies in the order in which Apache Kafka goes through them: that of a Java `HashMap` of their ids, which
    /// clients send sorted. Sizes of repartition topics depend on it, and a broker that expects other sizes than the one
    /// that made the topics does not let the application run. From twelve on it is not the order of their numbers.
    pub(super) fn in_order(&self) -> Vec<&Subtopology> {
        // Sixteen buckets, doubled whenever more than three quarters of that many are taken.
        let buckets = (self.subtopologies.len() * 4)
            .div_ceil(3)
            .next_power_of_two()
            .max(16);
        let mut parts: Vec<_> = self.subtopologies.iter().collect();
        parts.sort_by_cached_key(|(id, _)| {
            let hash = java_string_hash(id).cast_unsigned();
            (hash ^ (hash >> 16)) as usize % buckets
        });
        parts.into_iter().map(|(_, part)| part).collect()
    }

    /// A repartition topic that does not say otherwise is as large as the largest input of the first that writes to it, of
    /// the inputs whose sizes are known by then. All are gone through in order, and those that knew none in another round.
    pub(super) fn repartition_sizes(
        &self,
        of_source: impl Fn(&str) -> Option<i32>,
    ) -> BTreeMap<Arc<str>, i32> {
        let parts = self.in_order();
        let mut sizes = BTreeMap::new();
        let mut readers = BTreeMap::new();
        for (place, part) in parts.iter().enumerate() {
            for topic in &part.repartition_sources {
                readers.insert(&topic.name, place);
                if topic.partitions > 0 {
                    sizes.insert(topic.name.clone(), topic.partitions);
                }
            }
        }
        let mut due: BTreeSet<(usize, usize)> = (0..parts.len()).map(|place| (0, place)).collect();
        let mut done = BTreeSet::new();
        while let Some((round, place)) = due.pop_first() {
            let part = parts[place];
            let repartitioned = part
                .repartition_sources
                .iter()
                .map(|it| sizes.get(&it.name).copied());
            let known = part
                .sources
                .iter()
                .map(|name| of_source(name))
                .chain(repartitioned);
            let Some(size) = known.flatten().max() else {
                continue;
            };
            if !done.insert(place) {
                continue;
            }
            for sink in &part.repartition_sinks {
                sizes.entry(sink.clone()).or_insert(size);
                due.extend(
                    readers
                        .get(sink)
                        .map(|reader| (round + usize::from(*reader < place), *reader)),
                );
            }
        }
        sizes
    }
}
