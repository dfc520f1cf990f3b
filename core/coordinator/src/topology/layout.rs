//! Resolves a topology against the existing topics: its task counts, or why it cannot run.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::status::Status;
use super::{InternalTopic, Subtopology, Topology, at};
use crate::catalog::{Catalog, hash};

type Sizes = BTreeMap<Arc<str>, i32>;

/// A topology resolved against the existing topics.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The hash of its topics' ids and partition counts.
    pub(crate) topics_hash: i64,
    /// The partition counts of its existing topics.
    sizes: Sizes,
    /// The task count of each subtopology; empty while the topology cannot run.
    pub(crate) tasks: Sizes,
    /// The subtopology that reads a topic.
    pub(crate) readers: BTreeMap<Arc<str>, Arc<str>>,
    pub(crate) hindrance: Option<Status>,
    /// Internal topics to create, with their partition counts.
    pub missing: Vec<InternalTopic>,
}

impl Layout {
    pub(crate) fn of(topology: &Topology, catalog: &dyn Catalog) -> Layout {
        let mut layout = Layout::default();
        for name in topology.topics() {
            if let Some(topic) = catalog.topic(name)
                && layout.sizes.insert(name.clone(), topic.partitions).is_none()
            {
                layout.topics_hash = layout.topics_hash.wrapping_add(hash(&topic));
            }
        }
        for (id, part) in &topology.subtopologies {
            layout
                .readers
                .extend(part.inputs().map(|name| (name.clone(), id.clone())));
        }
        layout.hindrance = layout.count_tasks(topology).err();
        layout
    }

    /// The partition count of one of its topics, once the topology is ready.
    pub fn partitions(&self, topic: &str) -> Option<i32> {
        self.sizes
            .get(topic)
            .copied()
            .filter(|_| self.hindrance.is_none())
    }

    fn count_tasks(&mut self, topology: &Topology) -> Result<(), Status> {
        let sources = topology.subtopologies.values().flat_map(|part| &part.sources);
        let mut absent: Vec<_> = sources.filter(|name| !self.sizes.contains_key(*name)).collect();
        if !absent.is_empty() {
            absent.sort();
            return Err(Status::MissingSourceTopics(some_of(absent.into_iter())));
        }
        let mut wanted = topology.repartition_sizes(|name| self.sizes.get(name).copied());
        let fixed_size = self.fixed_size(topology, &wanted);
        for part in topology.in_order() {
            self.copartition(part, fixed_size, &mut wanted)?;
        }
        let mut tasks = Sizes::new();
        for (id, part) in &topology.subtopologies {
            let count = part
                .inputs()
                .map(|name| self.size(name, &wanted))
                .max()
                .unwrap_or(0);
            tasks.insert(id.clone(), count);
            for changelog in &part.changelogs {
                let size = wanted.entry(changelog.name.clone()).or_default();
                *size = count.max(*size);
            }
        }
        self.missing = self.lacking(topology, &wanted)?;
        if !self.missing.is_empty() {
            let names = self.missing.iter().map(|it| &it.name);
            return Err(Status::MissingInternalTopics(some_of(names)));
        }
        self.tasks = tasks;
        Ok(())
    }

    /// The partition count that a topic has, or else will be created with.
    fn size(&self, name: &str, wanted: &Sizes) -> i32 {
        self.sizes.get(name).or(wanted.get(name)).copied().unwrap_or(0)
    }

    /// The explicit partition count of repartition topics, if they all agree. Kafka applies it to topics that are co-partitioned
    /// only with other repartition topics, even across subtopologies, so migrated applications have such topics.
    fn fixed_size(&self, topology: &Topology, wanted: &Sizes) -> Option<i32> {
        let all = topology
            .subtopologies
            .values()
            .flat_map(|part| &part.repartition_sources);
        let mut sizes = all
            .filter(|it| it.partitions != 0)
            .map(|it| self.size(&it.name, wanted));
        sizes.next().filter(|first| sizes.all(|size| size == *first))
    }

    /// Co-partitioned topics take the partition count of those with a fixed one, else `fixed_size`, else the largest.
    fn copartition(
        &self,
        part: &Subtopology,
        fixed_size: Option<i32>,
        wanted: &mut Sizes,
    ) -> Result<(), Status> {
        for joined in &part.copartitioned {
            let repartitioned = || at(&part.repartition_sources, &joined.repartition_sources);
            let fixed = repartitioned().filter(|it| it.partitions != 0).map(|it| &it.name);
            let given: BTreeMap<_, _> = at(&part.sources, &joined.sources)
                .chain(fixed)
                .map(|name| (name, self.size(name, wanted)))
                .collect();
            if given.values().min() != given.values().max() {
                let sizes: Vec<_> = given
                    .iter()
                    .map(|(name, size)| format!("{name}={size}"))
                    .collect();
                return Err(Status::IncorrectlyPartitionedTopics(format!(
                    "Following topics do not have the same number of partitions: [{{{:.2000}}}]",
                    sizes.join(", ")
                )));
            }
            let largest = repartitioned().map(|it| self.size(&it.name, wanted)).max();
            let size = given
                .values()
                .next()
                .copied()
                .or(fixed_size)
                .or(largest)
                .unwrap_or(0);
            let free = repartitioned().filter(|it| it.partitions == 0);
            wanted.extend(free.map(|it| (it.name.clone(), size)));
        }
        Ok(())
    }

    fn lacking(&self, topology: &Topology, wanted: &Sizes) -> Result<Vec<InternalTopic>, Status> {
        let mut missing = BTreeMap::new();
        for topic in topology
            .subtopologies
            .values()
            .flat_map(Subtopology::internal_topics)
        {
            let name = &topic.name;
            let partitions = wanted.get(name).copied().unwrap_or(0);
            match self.sizes.get(name) {
                Some(found) if *found == partitions => {}
                Some(found) => {
                    return Err(Status::IncorrectlyPartitionedTopics(format!(
                        "Existing topic {name} has different number of partitions: expected {partitions}, found {found}"
                    )));
                }
                None => {
                    let sized = InternalTopic {
                        partitions,
                        ..topic.clone()
                    };
                    missing.insert(name, sized);
                }
            }
        }
        Ok(missing.into_values().collect())
    }
}

/// Three names, and how many more there are.
fn some_of<'a>(mut names: impl Iterator<Item = &'a Arc<str>>) -> String {
    let first: Vec<&str> = names.by_ref().take(3).map(|name| &**name).collect();
    match names.count() {
        0 => first.join(", "),
        more => format!("{} and {more} additional topics", first.join(", ")),
    }
}
