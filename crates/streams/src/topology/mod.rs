//! A topology: sources, processors, sinks and stores, as they are put together. Nothing runs here.
//!
//! Nodes are typed by what they forward, so a child that does not fit its parent does not compile. Mistakes of names are
//! kept until the topology is run or described ([`Plan`]).

mod ends;
mod instances;
mod picture;
mod plan;
mod setup;

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use client::{Decode, Encode};
pub(crate) use ends::{Destination, Partitioner, Timestamps};
pub use ends::{Sink, Source, Topic};
pub(crate) use instances::{Head, Instance};
pub(crate) use plan::{Plan, Subtopology};
pub use setup::Setup;

use crate::error::Result;
use crate::processor::Processor;
use crate::record::Data;
use crate::state::{Layout, StoreHandle, StoreId, Stored};

/// A handle to a source or processor node that forwards keys `K` and values `V`. Use it as the parent of
/// other nodes.
pub struct Node<K, V> {
    pub(crate) index: usize,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K, V> Clone for Node<K, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K, V> Copy for Node<K, V> {}

impl<K, V> fmt::Debug for Node<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node({})", self.index)
    }
}

/// Makes a node for a task, given the inlets of its children.
type Make = Arc<dyn Fn(&mut Setup<'_>, &[&dyn Any]) -> Result<Instance> + Send + Sync>;
/// Makes what reads one partition of a source, given the same.
type MakeHead = Arc<dyn Fn(&[&dyn Any]) -> Result<Box<dyn Head>> + Send + Sync>;

#[derive(Clone)]
pub(crate) struct NodeSpec {
    pub(crate) name: String,
    pub(crate) parents: Vec<usize>,
    pub(crate) stores: Vec<StoreId>,
    pub(crate) kind: NodeKind,
}

#[derive(Clone)]
pub(crate) enum NodeKind {
    Source(Vec<Topic>, MakeHead),
    Processor(Make),
    /// Without a topic where each record says its own.
    Sink(Option<Topic>, Make),
}

#[derive(Clone)]
pub(crate) struct StoreSpec {
    pub(crate) name: Arc<str>,
    pub(crate) layout: Arc<dyn Layout>,
    /// Its [`Stored`].
    kind: Arc<dyn Any + Send + Sync>,
    pub(crate) is_in_memory: bool,
    /// The settings of its changelog; `None` where it has none.
    pub(crate) changelog: Option<Vec<(String, String)>>,
    /// The topic of which every instance has all in it.
    pub(crate) global: Option<Arc<str>>,
}

/// A graph of source, processor and sink nodes with their state stores. Build it with the DSL, or node by
/// node with the Processor API.
#[derive(Clone, Default)]
pub struct Topology {
    nodes: Vec<NodeSpec>,
    stores: Vec<StoreSpec>,
    /// The partitions that were asked for, by the name of a repartition topic.
    repartitions: Vec<(String, Option<i32>)>,
    /// Nodes whose sources must have as many partitions as each other.
    copartitions: Vec<Vec<usize>>,
    /// The nodes that aggregate in windows.
    closings: Vec<(usize, Closing)>,
    mistakes: Vec<String>,
}

impl Topology {
    /// Creates an empty topology.
    pub fn new() -> Topology {
        Topology::default()
    }

    /// Adds a source node, which reads topics.
    pub fn add_source<K: Data + Decode, V: Data + Decode>(
        &mut self,
        name: &str,
        source: Source<K, V>,
    ) -> Node<K, V> {
        let Source { topics, timestamps } = source;
        let make: MakeHead = Arc::new(move |children| instances::head(timestamps.clone(), children));
        self.add(name, Vec::new(), &[], NodeKind::Source(topics, make))
    }

    /// Adds a processor node that receives the records of `parents` and can access `stores`. `make` is called
    /// once per task.
    pub fn add_processor<K: Data, V: Data, P: Processor<K, V>>(
        &mut self,
        name: &str,
        parents: &[Node<K, V>],
        stores: &[StoreId],
        make: impl Fn(&mut Setup<'_>) -> Result<P> + Send + Sync + 'static,
    ) -> Node<P::Key, P::Value> {
        let make: Make = Arc::new(move |setup, children| instances::processor(make(setup)?, children));
        self.add(name, indexes(parents), stores, NodeKind::Processor(make))
    }

    /// Adds a sink node, which writes the records of `parents` to a topic.
    pub fn add_sink<K: Data + Encode, V: Data + Encode>(
        &mut self,
        name: &str,
        parents: &[Node<K, V>],
        sink: Sink<K, V>,
    ) {
        let topic = match &sink.destination {
            Destination::Fixed(topic) => Some(topic.clone()),
            Destination::Chosen(_) => None,
        };
        let make: Make = Arc::new(move |setup, _| Ok(instances::sink(&sink, setup.plan)));
        self.add::<K, V>(name, indexes(parents), &[], NodeKind::Sink(topic, make));
    }

    fn add<K, V>(
        &mut self,
        name: &str,
        parents: Vec<usize>,
        stores: &[StoreId],
        kind: NodeKind,
    ) -> Node<K, V> {
        self.nodes.push(NodeSpec {
            name: name.to_owned(),
            parents,
            stores: stores.to_vec(),
            kind,
        });
        Node {
            index: self.nodes.len() - 1,
            types: PhantomData,
        }
    }

    /// Adds a persistent store, with one partition per task and the changelog `APPLICATION-NAME-changelog`.
    pub fn add_store<S: Stored>(&mut self, name: &str, kind: S) -> StoreHandle<S> {
        let (name, kind, id) = (Arc::<str>::from(name), Arc::new(kind), StoreId(self.stores.len()));
        let layout = kind.layout();
        self.stores.push(StoreSpec {
            name: name.clone(),
            changelog: Some(layout.changelog_configs()),
            layout,
            kind: kind.clone(),
            is_in_memory: false,
            global: None,
        });
        StoreHandle::new(id, name, kind)
    }

    /// Adds a global store, which every instance fills from all partitions of a topic as records arrive.
    /// Every processor can read it; none may write to it.
    pub fn add_global_store<S: Stored>(&mut self, name: &str, topic: &str, kind: S) -> StoreHandle<S> {
        let handle = self.add_store(name, kind);
        self.change_store(handle.id(), |spec| {
            (spec.changelog, spec.global) = (None, Some(topic.into()))
        });
        handle
    }

    /// Makes a store in-memory. It is fully restored on every start.
    pub fn keep_in_memory(&mut self, store: StoreId) {
        self.change_store(store, |spec| spec.is_in_memory = true);
    }

    /// Disables a store's changelog. Its contents are lost when its task migrates, and the last 30 s of
    /// writes are lost in a crash.
    pub fn keep_without_changelog(&mut self, store: StoreId) {
        self.change_store(store, |spec| spec.changelog = None);
    }

    /// Sets a topic configuration key that applies when the store's changelog is created.
    pub fn configure_changelog(&mut self, store: StoreId, key: &str, value: &str) {
        self.change_store(store, |spec| {
            if let Some(configs) = &mut spec.changelog {
                configs.retain(|(other, _)| other != key);
                configs.push((key.to_owned(), value.to_owned()));
            }
        });
    }

    fn change_store(&mut self, store: StoreId, change: impl FnOnce(&mut StoreSpec)) {
        match self.stores.get_mut(store.0) {
            Some(spec) => change(spec),
            None => self.refuse("a store belongs to a different topology"),
        }
    }

    /// Connects a store to an existing processor.
    pub fn connect_store<K, V>(&mut self, processor: Node<K, V>, store: StoreId) {
        match self.nodes.get_mut(processor.index) {
            Some(node) if node.stores.contains(&store) => {}
            Some(node) => node.stores.push(store),
            None => self.refuse("a node belongs to a different topology"),
        }
    }

    /// Returns the store with this name, if it has the requested store, key and value types.
    pub fn store<S: Stored>(&self, name: &str) -> Option<StoreHandle<S>> {
        find_store(&self.stores, name)
    }

    /// Declares the internal topic `APPLICATION-NAME-repartition`, for use by a sink and a source. By default
    /// its partition count is the number of upstream tasks, or that of the topics it is co-partitioned with.
    pub fn add_repartition_topic(&mut self, name: &str, partitions: Option<i32>) -> Topic {
        self.repartitions.push((name.to_owned(), partitions));
        Topic::Repartition(name.to_owned())
    }

    /// Requires two nodes to be co-partitioned: all their source topics must have the same partition count,
    /// so that equal keys reach the same task.
    pub fn copartition<K, V, K2, V2>(&mut self, one: Node<K, V>, other: Node<K2, V2>) {
        self.copartitions.push(vec![one.index, other.index]);
    }

    pub(crate) fn node_count(&self) -> usize {
        self.nodes.len()
    }

    pub(crate) fn note_closing<K, V>(&mut self, node: Node<K, V>, closing: Closing) {
        self.closings.push((node.index, closing));
    }

    /// Of the nearest windowed aggregations that feed a node, the one whose windows close last.
    pub(crate) fn closing_above<K, V>(&self, node: Node<K, V>) -> Option<Closing> {
        let (mut above, mut seen, mut last) = (vec![node.index], BTreeSet::new(), None);
        while let Some(index) = above.pop() {
            match self.closings.iter().find(|(other, _)| *other == index) {
                Some((_, closing)) => last = last.max(Some(*closing)),
                None => above.extend(
                    self.nodes
                        .get(index)?
                        .parents
                        .iter()
                        .filter(|it| seen.insert(**it)),
                ),
            }
        }
        last
    }

    /// Notes a mistake, with which the topology is refused when it is to run.
    pub(crate) fn refuse(&mut self, words: impl Into<String>) {
        self.mistakes.push(words.into());
    }
}

impl fmt::Debug for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "Topology({} nodes, {} stores)",
            self.nodes.len(),
            self.stores.len()
        )
    }
}

fn indexes<K, V>(nodes: &[Node<K, V>]) -> Vec<usize> {
    nodes.iter().map(|node| node.index).collect()
}

fn find_store<S: Stored>(stores: &[StoreSpec], name: &str) -> Option<StoreHandle<S>> {
    let index = stores.iter().position(|spec| &*spec.name == name)?;
    let kind = stores[index].kind.clone().downcast().ok()?;
    Some(StoreHandle::new(StoreId(index), stores[index].name.clone(), kind))
}

/// What the children of a windowed aggregation need to know about its windows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Closing {
    /// How long after its end a window closes.
    pub(crate) delay: i64,
    pub(crate) size: i64,
}
