//! The topology of a streams application, as its members report it. Lists keep their order, because Kafka compares them in order
//! with the next member's if it takes over the log.

mod layout;
mod status;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::java_string_hash;

use crate::config::{ENTRY_BYTES, GroupConfig};
pub use layout::Layout;
pub use status::Status;

/// Key-value pairs.
pub type Pairs = Vec<(Arc<str>, Arc<str>)>;

/// The topics that an application reads and writes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The topology epoch, bumped when the application changes.
    pub epoch: i32,
    /// Its subtopologies, by id.
    pub subtopologies: BTreeMap<Arc<str>, Subtopology>,
}

/// A part of an application that runs as one task per partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// Its source topics.
    pub sources: Vec<Arc<str>>,
    /// Repartition topics that it reads.
    pub repartition_sources: Vec<InternalTopic>,
    /// Repartition topics that it writes.
    pub repartition_sinks: Vec<Arc<str>>,
    /// Its changelog topics.
    pub changelogs: Vec<InternalTopic>,
    /// Its copartition groups.
    pub copartitioned: Vec<Copartitioned>,
}

/// A topic that the broker creates for an application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InternalTopic {
    /// Its name.
    pub name: Arc<str>,
    /// 0 if derived from other topics.
    pub partitions: i32,
    /// 0 or -1 for the broker's default.
    pub replication_factor: i16,
    /// Its topic configuration.
    pub configs: Pairs,
}

/// Topics that must have equal partition counts, as indexes into the lists of a [`Subtopology`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copartitioned {
    /// Indexes into [`Subtopology::sources`].
    pub sources: Vec<i16>,
    /// Indexes into [`Subtopology::repartition_sources`].
    pub repartition_sources: Vec<i16>,
}

/// Why a topology is invalid, regardless of the existing topics.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTopology {
    /// It exceeds the size limit.
    #[error("a topology must not exceed 2 MiB, nor a subtopology id 255 bytes")]
    TooLarge,
    /// An epoch or a number of partitions below zero.
    #[error("the topology epoch and partition counts must not be negative")]
    Negative,
    /// Kafka's tests match this message.
    #[error("Changelog topic {0} must have an undefined partition count, but it is set to {1}.")]
    SizedChangelog(Arc<str>, i32),
    /// A subtopology without tasks.
    #[error("subtopology {0} has no source topic")]
    NoInput(Arc<str>),
    /// Two tasks would share a committed offset.
    #[error("topic {0} is listed as a source more than once")]
    ReadTwice(Arc<str>),
    /// An index is out of range.
    #[error("subtopology {0} has a copartition group with topics that are not its sources")]
    NotRead(Arc<str>),
    /// Kafka turns these lists into maps, and fails on a duplicate key.
    #[error("subtopology {0} has a duplicate changelog topic, topic config or copartitioned topic")]
    Repeats(Arc<str>),
    /// The partition count of a repartition topic cannot be derived.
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

    pub(crate) fn internal_topics(&self) -> impl Iterator<Item = &InternalTopic> {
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

/// The elements at the given indexes, skipping those out of range.
pub(crate) fn at<'a, E>(list: &'a [E], places: &'a [i16]) -> impl Iterator<Item = &'a E> {
    places
        .iter()
        .filter_map(|place| list.get(usize::try_from(*place).ok()?))
}

pub(crate) fn pairs_bytes(pairs: &Pairs) -> usize {
    let bytes = pairs
        .iter()
        .map(|(key, value)| ENTRY_BYTES + key.len() + value.len());
    bytes.sum()
}

impl Topology {
    /// Every record of every member repeats the id of a subtopology. Kafka Streams numbers them.
    pub const MAX_ID_BYTES: usize = 255;

    /// The estimated memory in bytes.
    pub fn bytes(&self) -> usize {
        let parts = self.subtopologies.iter();
        let bytes = parts.map(|(id, part)| 4 * ENTRY_BYTES + id.len() + part.bytes());
        ENTRY_BYTES + bytes.sum::<usize>()
    }

    /// Every topic that it names, possibly with duplicates.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<str>> {
        self.subtopologies.values().flat_map(|part| {
            let changelogs = part.changelogs.iter().map(|it| &it.name);
            part.inputs().chain(&part.repartition_sinks).chain(changelogs)
        })
    }

    /// Validates the topology, and returns the first error.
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

    /// Subtopologies in Kafka's order: that of a Java `HashMap` of their ids, which clients send sorted. Derived partition counts
    /// depend on it, and a mismatch with existing topics stops the application. From twelve subtopologies on, it differs from
    /// numeric order.
    pub(crate) fn in_order(&self) -> Vec<&Subtopology> {
        // Sixteen buckets, doubled whenever the load factor exceeds 0.75.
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

    /// By default a repartition topic gets the largest known partition count among the inputs of its first writer. Subtopologies
    /// are visited in order, and those without a known input are retried in another round.
    pub(crate) fn repartition_sizes(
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
