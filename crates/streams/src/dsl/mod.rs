//! The DSL: streams and tables in the words of Kafka Streams, and with its results.
//!
//! Each operation adds its nodes to the builder's [`Topology`] at once. Only what the application names becomes part of
//! the name of a topic, so a topology can be edited without losing its state.

mod foreign_key;
mod grouped;
mod grouped_table;
mod joins;
mod materialized;
mod stream;
mod table;
mod updates;

use std::cell::{RefCell, RefMut};
use std::rc::Rc;
use std::sync::Arc;

use client::{Decode, Encode};
pub use grouped::{Cogrouped, GroupedStream};
pub use grouped_table::GroupedTable;
pub use joins::GlobalTable;
pub use materialized::Materialized;
pub use stream::{Branches, Stream};
pub use table::Table;
pub(crate) use table::{Change, Found, View};

use crate::error::Result;
use crate::processor::{Context, Processor};
use crate::record::{Data, Record, Storable};
use crate::state::{StoreHandle, StoreId, Stored};
use crate::topology::{Destination, Node, Setup, Sink, Source, Topology};

/// Chooses among a number of partitions by the bytes of a key, where not all of them count: those of a window do not.
pub(crate) type KeyPartitioner = Arc<dyn Fn(&[u8], i32) -> i32 + Send + Sync>;

/// What a repartition topic does with a record whose key is null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NullKeys {
    /// It is left out and counted, as what follows would do.
    Drop,
    Keep,
}

/// The entry point of the DSL: builds a topology from streams and tables. Clones add to the same topology.
///
/// ```
/// use gracchus_streams::StreamsBuilder;
///
/// let builder = StreamsBuilder::new();
/// builder
///     .stream::<(), String>("lines")
///     .flat_map_values(|line| line.split_whitespace().map(str::to_lowercase).collect::<Vec<_>>())
///     .group_by(|_, word| word.clone())
///     .count("counts")
///     .to_stream()
///     .to("word-counts");
/// let topology = builder.build();
/// ```
#[derive(Clone, Debug, Default)]
pub struct StreamsBuilder(Rc<RefCell<Topology>>);

impl StreamsBuilder {
    /// Creates an empty builder.
    pub fn new() -> StreamsBuilder {
        StreamsBuilder::default()
    }

    /// Creates a stream from a topic or a [`Source`]. The records are assumed to be partitioned by key.
    pub fn stream<K: Data + Decode, V: Data + Decode>(
        &self,
        source: impl Into<Source<K, V>>,
    ) -> Stream<K, V> {
        Stream::new(self, self.add_source(source.into()))
    }

    /// Creates a table of the latest value per key in a topic. A null value is a tombstone; records with a
    /// null key are dropped.
    pub fn table<K: Storable, V: Storable>(
        &self,
        source: impl Into<Source<Option<K>, Option<V>>>,
        store: impl Into<Materialized>,
    ) -> Table<K, V> {
        let records = self.add_source(source.into());
        let keyed = self.add_step("KTABLE-KEYS", &[records], |record, context| match record.key {
            Some(key) => context.forward(Record {
                key,
                value: record.value,
                timestamp: record.timestamp,
                headers: record.headers,
            }),
            None => {
                context.drop_record(updates::NULL_KEY);
                Ok(())
            }
        });
        updates::table_of(self, "KTABLE-SOURCE", keyed, &store.into())
    }

    /// Adds a store for [`Stream::process`] and [`Stream::process_values`].
    pub fn add_store<S: Stored>(&self, store: impl Into<Materialized>, kind: S) -> StoreHandle<S> {
        store.into().add_to(&mut self.topology(), kind)
    }

    /// Returns the store with this name, including a table's store, if it has the requested store, key and
    /// value types.
    pub fn store<S: Stored>(&self, name: &str) -> Option<StoreHandle<S>> {
        self.0.borrow().store(name)
    }

    /// Returns the topology built so far. Errors, such as duplicate names, are reported when it is run or
    /// described.
    pub fn build(&self) -> Topology {
        self.0.borrow().clone()
    }

    /// Not to be held while another method of the builder is called.
    pub(crate) fn topology(&self) -> RefMut<'_, Topology> {
        self.0.borrow_mut()
    }

    /// A name for the next node, in Java's form. It changes when the topology does, so no topic is named after it.
    pub(crate) fn node_name(&self, kind: &str) -> String {
        format!("{kind}-{:010}", self.0.borrow().node_count())
    }

    /// Notes the mistake where an operation is given a stream or a table of another builder.
    pub(crate) fn expect_same(&self, other: &StreamsBuilder) {
        if !Rc::ptr_eq(&self.0, &other.0) {
            let words = "cannot combine streams or tables from different builders; use one StreamsBuilder";
            self.topology().refuse(words);
        }
    }

    pub(crate) fn add_source<K: Data + Decode, V: Data + Decode>(&self, source: Source<K, V>) -> Node<K, V> {
        let name = self.node_name("KSTREAM-SOURCE");
        self.topology().add_source(&name, source)
    }

    /// Adds a processor under a fresh name that begins with `kind`.
    pub(crate) fn add_processor<K: Data, V: Data, P: Processor<K, V>>(
        &self,
        kind: &str,
        parents: &[Node<K, V>],
        stores: &[StoreId],
        make: impl Fn(&mut Setup<'_>) -> Result<P> + Send + Sync + 'static,
    ) -> Node<P::Key, P::Value> {
        let name = self.node_name(kind);
        self.topology().add_processor(&name, parents, stores, make)
    }

    /// Adds a processor without state.
    pub(crate) fn add_step<K: Data, V: Data, K2: Data, V2: Data>(
        &self,
        kind: &str,
        parents: &[Node<K, V>],
        step: impl Fn(Record<K, V>, &mut Context<'_, K2, V2>) -> Result + Send + Sync + 'static,
    ) -> Node<K2, V2> {
        Step(Arc::new(step)).add_to(self, kind, parents)
    }

    /// Adds a sink; `partitioner` counts where it has one topic and none of its own.
    pub(crate) fn add_sink<K: Data + Encode, V: Data + Encode>(
        &self,
        parent: Node<K, V>,
        mut sink: Sink<K, V>,
        partitioner: Option<&KeyPartitioner>,
    ) {
        if let Some(choose) = partitioner.cloned()
            && sink.partitioner.is_none()
            && matches!(sink.destination, Destination::Fixed(_))
        {
            sink = sink.with_partitioner(move |_, _, key, partitions| Some(choose(key?, partitions)));
        }
        let name = self.node_name("KSTREAM-SINK");
        self.topology().add_sink(&name, &[parent], sink);
    }

    /// Sends a node's records through the topic `APPLICATION-NAME-repartition`.
    pub(crate) fn add_repartition<K: Storable, V: Storable>(
        &self,
        parent: Node<K, V>,
        (name, partitions): (&str, Option<i32>),
        null_keys: NullKeys,
        partitioner: Option<&KeyPartitioner>,
    ) -> Node<K, V> {
        let topic = self.topology().add_repartition_topic(name, partitions);
        let mut sink = Sink::topic(topic.clone());
        sink.drops_null_keys = null_keys == NullKeys::Drop;
        self.add_sink(parent, sink, partitioner);
        self.add_source(Source::topic(topic))
    }
}

type StepFn<K, V, K2, V2> = dyn Fn(Record<K, V>, &mut Context<'_, K2, V2>) -> Result + Send + Sync;

/// A processor that is a function. Its type is forgotten, so that a node is compiled once for all of the same records.
struct Step<K, V, K2, V2>(Arc<StepFn<K, V, K2, V2>>);

impl<K: Data, V: Data, K2: Data, V2: Data> Step<K, V, K2, V2> {
    fn add_to(self, builder: &StreamsBuilder, kind: &str, parents: &[Node<K, V>]) -> Node<K2, V2> {
        let Step(step) = self;
        builder.add_processor(kind, parents, &[], move |_| Ok(Step(step.clone())))
    }
}

impl<K: Data, V: Data, K2: Data, V2: Data> Processor<K, V> for Step<K, V, K2, V2> {
    type Key = K2;
    type Value = V2;

    #[inline]
    fn process(&mut self, record: Record<K, V>, context: &mut Context<'_, K2, V2>) -> Result {
        (self.0)(record, context)
    }
}
