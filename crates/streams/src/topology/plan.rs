//! A topology that was checked, for one application: cut into subtopologies, and its internal topics named as Java does.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{NodeKind, NodeSpec, StoreSpec, Topic, Topology, find_store};
use crate::error::{Result, StreamsError};
use crate::state::{StoreHandle, StoreId, Stored};

/// The longest name of a topic.
const NAME_BYTES_MAX: usize = 249;

/// What all tasks of an application are made from.
pub(crate) struct Plan {
    pub(crate) application_id: String,
    pub(crate) nodes: Vec<NodeSpec>,
    pub(crate) stores: Vec<StoreSpec>,
    /// By their ids, in the order of their first nodes.
    pub(crate) subtopologies: Vec<Subtopology>,
    pub(crate) repartition_topics: BTreeMap<Arc<str>, InternalTopic>,
}

/// Nodes that hang together by records or stores: a task is these for one partition.
#[derive(Debug, Default)]
pub(crate) struct Subtopology {
    /// Parents before their children.
    pub(crate) nodes: Vec<usize>,
    /// What it reads, repartition topics included, each with its source.
    pub(crate) sources: BTreeMap<Arc<str>, usize>,
    /// What it writes, as far as that is known before.
    pub(crate) sinks: BTreeSet<Arc<str>>,
    pub(crate) stores: BTreeSet<StoreId>,
    /// Sets of its sources that must have as many partitions as each other; no topic is in two.
    pub(crate) copartitions: Vec<BTreeSet<Arc<str>>>,
}

/// A topic that the application makes for itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InternalTopic {
    /// Where the topology fixes them.
    pub(crate) partitions: Option<i32>,
    pub(crate) configs: Vec<(String, String)>,
}

impl Plan {
    pub(crate) fn new(topology: &Topology, application_id: &str) -> Result<Plan> {
        check(topology)?;
        let mut plan = Plan {
            application_id: application_id.to_owned(),
            nodes: topology.nodes.clone(),
            stores: topology.stores.clone(),
            subtopologies: Vec::new(),
            repartition_topics: BTreeMap::new(),
        };
        for (name, partitions) in &topology.repartitions {
            // Records are deleted when they are processed, and never by their age.
            let configs = [
                ("cleanup.policy", "delete"),
                ("retention.ms", "-1"),
                ("segment.bytes", "52428800"),
            ];
            let topic = InternalTopic {
                partitions: *partitions,
                configs: configs
                    .map(|(key, value)| (key.to_owned(), value.to_owned()))
                    .to_vec(),
            };
            let name = plan.name_of(&Topic::Repartition(name.clone()));
            plan.repartition_topics.insert(name, topic);
        }
        plan.subtopologies = components(&plan.nodes)
            .map(|nodes| plan.subtopology(nodes))
            .collect();
        for nodes in &topology.copartitions {
            plan.copartition(nodes)?;
        }
        plan.check_topics()?;
        Ok(plan)
    }

    /// The name that the cluster knows a topic by.
    pub(crate) fn name_of(&self, topic: &Topic) -> Arc<str> {
        match topic {
            Topic::Named(name) => name.as_str().into(),
            Topic::Repartition(name) => format!("{}-{name}-repartition", self.application_id).into(),
        }
    }

    /// The topic that a store is restored from, or would be if it had a changelog.
    pub(crate) fn topic_of(&self, store: StoreId) -> Arc<str> {
        let spec = &self.stores[store.0];
        let changelog = || format!("{}-{}-changelog", self.application_id, spec.name).into();
        spec.global.clone().unwrap_or_else(changelog)
    }

    /// The stores of which every instance has all.
    pub(crate) fn global_stores(&self) -> impl Iterator<Item = StoreId> {
        let all = (0..self.stores.len()).map(StoreId);
        all.filter(|store| self.stores[store.0].global.is_some())
    }

    /// The store of a name, where it is of the kind and the types asked for.
    pub(crate) fn store<S: Stored>(&self, name: &str) -> Result<StoreHandle<S>> {
        find_store(&self.stores, name).ok_or_else(|| {
            let names: Vec<&str> = self.stores.iter().map(|spec| &*spec.name).collect();
            StreamsError::invalid(match names.contains(&name) {
                true => format!("store `{name}` is not a `{}`", std::any::type_name::<S>()),
                false => format!(
                    "store `{name}` does not exist; known stores: {}",
                    names.join(", ")
                ),
            })
        })
    }

    fn subtopology(&self, nodes: Vec<usize>) -> Subtopology {
        let mut part = Subtopology::default();
        for &index in &nodes {
            let node = &self.nodes[index];
            part.stores.extend(&node.stores);
            match &node.kind {
                NodeKind::Source(topics, _) => {
                    part.sources
                        .extend(topics.iter().map(|topic| (self.name_of(topic), index)));
                }
                NodeKind::Sink(topic, _) => part.sinks.extend(topic.iter().map(|topic| self.name_of(topic))),
                NodeKind::Processor(_) => {}
            }
        }
        Subtopology { nodes, ..part }
    }

    fn copartition(&mut self, nodes: &[usize]) -> Result {
        let (mut topics, mut seen, mut above) = (BTreeSet::new(), BTreeSet::new(), nodes.to_vec());
        while let Some(index) = above.pop() {
            let node = &self.nodes[index];
            if let NodeKind::Source(read, _) = &node.kind {
                topics.extend(read.iter().map(|topic| self.name_of(topic)));
            }
            above.extend(node.parents.iter().filter(|parent| seen.insert(**parent)));
        }
        let holds_all = |part: &&mut Subtopology| nodes.iter().all(|node| part.nodes.contains(node));
        let part = self
            .subtopologies
            .iter_mut()
            .find(holds_all)
            .ok_or_else(|| StreamsError::invalid("co-partitioned nodes must share a child or a store"))?;
        let overlapping = part
            .copartitions
            .extract_if(.., |other| !other.is_disjoint(&topics));
        let merged: Vec<_> = overlapping.flatten().collect();
        topics.extend(merged);
        part.copartitions.push(topics);
        Ok(())
    }

    fn check_topics(&self) -> Result {
        let read = self.nodes.iter().flat_map(|node| match &node.kind {
            NodeKind::Source(topics, _) => &topics[..],
            _ => &[],
        });
        let global = self.stores.iter().filter_map(|spec| spec.global.clone());
        let read: Vec<Arc<str>> = read.map(|topic| self.name_of(topic)).chain(global).collect();
        if let Some(name) = repeated(read.iter().map(|name| &**name)) {
            let words = format!(
                "topic `{name}` is registered by more than one source; use one source with several \
                     children"
            );
            return Err(StreamsError::invalid(words));
        }
        let written = self
            .subtopologies
            .iter()
            .flat_map(|part| part.sinks.iter().cloned());
        let of_stores = (0..self.stores.len()).map(|index| self.topic_of(StoreId(index)));
        let is_legal = |name: &str| {
            let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
            (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_plain)
        };
        match read
            .into_iter()
            .chain(written)
            .chain(of_stores)
            .find(|name| !is_legal(name))
        {
            Some(name) => Err(StreamsError::invalid(format!(
                "invalid topic name `{name}`: expected 1 to {NAME_BYTES_MAX} letters, digits, `.`, `_` or \
                 `-`"
            ))),
            None => Ok(()),
        }
    }
}

/// What can be said without the application's name.
fn check(topology: &Topology) -> Result {
    let refuse = |words: String| Err(StreamsError::Invalid(words));
    let Topology { nodes, stores, .. } = topology;
    if let Some(words) = topology.mistakes.first() {
        return refuse(words.clone());
    }
    if nodes.is_empty() && stores.iter().all(|spec| spec.global.is_none()) {
        return refuse("the topology has no source; add one".to_owned());
    }
    let twice = [
        ("nodes", repeated(nodes.iter().map(|node| &*node.name))),
        ("stores", repeated(stores.iter().map(|spec| &*spec.name))),
        (
            "repartition topics",
            repeated(topology.repartitions.iter().map(|(name, _)| &**name)),
        ),
    ];
    if let Some((kind, name)) = twice.into_iter().find_map(|(kind, name)| Some((kind, name?))) {
        return refuse(format!("two {kind} are named `{name}`; names must be unique"));
    }
    if let Some((name, _)) = topology
        .repartitions
        .iter()
        .find(|(_, count)| count.is_some_and(|it| it < 1))
    {
        return refuse(format!("repartition topic `{name}` needs at least one partition"));
    }
    if topology
        .copartitions
        .iter()
        .flatten()
        .any(|index| *index >= nodes.len())
    {
        return refuse("a node belongs to a different topology".to_owned());
    }
    for (index, node) in nodes.iter().enumerate() {
        let is_fed = match &node.kind {
            NodeKind::Source(topics, _) => !topics.is_empty(),
            _ => !node.parents.is_empty(),
        };
        let store = |id: &StoreId| stores.get(id.0);
        let name = &node.name;
        if !is_fed {
            return refuse(format!("node `{name}` has no input; give it a topic or a parent"));
        } else if node.parents.iter().any(|parent| *parent >= index)
            || node.stores.iter().any(|id| store(id).is_none())
        {
            return refuse(format!(
                "node `{name}` uses a node or store from a different topology"
            ));
        } else if node
            .stores
            .iter()
            .filter_map(store)
            .any(|spec| spec.global.is_some())
        {
            return refuse(format!(
                "node `{name}` must not be connected to a global store; every processor can already read it"
            ));
        }
    }
    Ok(())
}

fn repeated<'a>(mut names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let mut seen = BTreeSet::new();
    names.find(|name| !seen.insert(*name))
}

/// The sets of nodes that hang together, in the order of their first nodes.
fn components(nodes: &[NodeSpec]) -> impl Iterator<Item = Vec<usize>> + use<> {
    // Each node points at an earlier one of its set, the first at itself.
    let mut earlier: Vec<usize> = (0..nodes.len()).collect();
    let first_of = |earlier: &[usize], mut index: usize| {
        while earlier[index] != index {
            index = earlier[index];
        }
        index
    };
    let mut users = BTreeMap::new();
    for (index, node) in nodes.iter().enumerate() {
        let sharing: Vec<usize> = node
            .stores
            .iter()
            .map(|store| *users.entry(*store).or_insert(index))
            .collect();
        for other in node.parents.iter().chain(&sharing) {
            let (one, other) = (first_of(&earlier, index), first_of(&earlier, *other));
            earlier[one.max(other)] = one.min(other);
        }
    }
    let mut sets: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for index in 0..nodes.len() {
        sets.entry(first_of(&earlier, index)).or_default().push(index);
    }
    sets.into_values()
}
