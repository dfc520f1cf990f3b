//! Aggregations of one stream, or of several, by key and without windows.

use std::rc::Rc;
use std::sync::Arc;

use super::stream::pass;
use super::updates::TableStore;
use super::{Change, KeyPartitioner, Materialized, NullKeys, Stream, StreamsBuilder, Table};
use crate::record::Storable;
use crate::topology::Node;

/// A stream grouped by key, ready for aggregation: Java's `KGroupedStream`.
///
/// Records with a null key are dropped and counted. Unlike in Java, null values (`None`) are aggregated. A
/// result has the largest timestamp of its inputs. A result that serializes to null deletes its key.
#[derive(Clone)]
#[must_use = "a grouped stream does nothing until it is aggregated"]
pub struct GroupedStream<K, V> {
    pub(crate) stream: Stream<K, V>,
}

impl<K: Storable, V: Storable> GroupedStream<K, V> {
    /// Names the repartition topic, if one is needed, and shares it among all aggregations of the returned
    /// stream. By default each aggregation has its own, named after its store.
    pub fn named(&self, name: &str) -> GroupedStream<K, V> {
        self.partitioned(name).group_by_key()
    }

    /// Counts the records per key.
    pub fn count(&self, store: impl Into<Materialized>) -> Table<K, i64> {
        self.fold(&store.into(), |_, _, count| Some(count.unwrap_or(0) + 1))
    }

    /// Combines the values per key with `reduce(aggregate, value)`, starting from the first value.
    pub fn reduce(
        &self,
        store: impl Into<Materialized>,
        reduce: impl Fn(V, V) -> V + Send + Sync + 'static,
    ) -> Table<K, V> {
        self.fold(&store.into(), move |_, value, so_far| match so_far {
            Some(so_far) => Some(reduce(so_far, value)),
            None => Some(value),
        })
    }

    /// Aggregates the values per key with `add(key, value, aggregate)`, starting from `initial()`.
    pub fn aggregate<A: Storable>(
        &self,
        store: impl Into<Materialized>,
        initial: impl Fn() -> A + Send + Sync + 'static,
        add: impl Fn(&K, V, A) -> A + Send + Sync + 'static,
    ) -> Table<K, A> {
        self.fold(&store.into(), move |key, value, so_far| {
            Some(add(key, value, so_far.unwrap_or_else(&initial)))
        })
    }

    /// Starts a cogroup, which aggregates several streams into one store. `add` is this stream's aggregator.
    pub fn cogroup<A: Storable>(
        &self,
        add: impl Fn(&K, V, A) -> A + Send + Sync + 'static,
    ) -> Cogrouped<K, A> {
        let nothing = Cogrouped {
            builder: self.stream.builder.clone(),
            partitioner: self.stream.partitioner.clone(),
            members: Vec::new(),
        };
        nothing.cogroup(self, add)
    }

    /// The records with equal keys in one task, for the operation of a name.
    pub(crate) fn partitioned(&self, name: &str) -> Stream<K, V> {
        self.stream.partitioned(name, NullKeys::Drop)
    }

    fn fold<A: Storable>(
        &self,
        store: &Materialized,
        fold: impl Fn(&K, V, Option<A>) -> Option<A> + Send + Sync + 'static,
    ) -> Table<K, A> {
        let stream = self.partitioned(&store.name);
        let store = TableStore::new(&stream.builder, store);
        let node = store.add_fold("KSTREAM-AGGREGATE", stream.node, Arc::new(fold));
        store.table(node).partitioned_by(stream.partitioner)
    }
}

type Initial<A> = Arc<dyn Fn() -> A + Send + Sync>;
/// Adds the nodes of one stream, given the name and the partitioner for its repartition topic.
type Member<K, A> =
    Rc<dyn Fn(&str, Option<&KeyPartitioner>, &TableStore<K, A>, Initial<A>) -> Node<K, Change<A>>>;

/// Several grouped streams aggregated into one value `A` per key: Java's `CogroupedKStream`. It needs one
/// store, where joins would need several.
#[derive(Clone)]
#[must_use = "a cogrouped stream does nothing until it is aggregated"]
pub struct Cogrouped<K, A> {
    builder: StreamsBuilder,
    partitioner: Option<KeyPartitioner>,
    members: Vec<Member<K, A>>,
}

impl<K: Storable, A: Storable> Cogrouped<K, A> {
    /// Adds a stream and its aggregator. All streams must be co-partitioned.
    pub fn cogroup<V: Storable>(
        mut self,
        other: &GroupedStream<K, V>,
        add: impl Fn(&K, V, A) -> A + Send + Sync + 'static,
    ) -> Cogrouped<K, A> {
        self.builder.expect_same(&other.stream.builder);
        self.partitioner = self.partitioner.or_else(|| other.stream.partitioner.clone());
        let (other, add) = (other.clone(), Arc::new(add));
        self.members
            .push(Rc::new(move |name, partitioner, store, initial| {
                let add = add.clone();
                let fold = move |key: &K, value, so_far: Option<A>| {
                    Some(add(key, value, so_far.unwrap_or_else(&*initial)))
                };
                store.add_fold(
                    "COGROUPKSTREAM-AGGREGATE",
                    other
                        .stream
                        .partitioned_like(partitioner, name, NullKeys::Drop)
                        .node,
                    Arc::new(fold),
                )
            }));
        self
    }

    /// Aggregates the values of all streams per key, starting from `initial()`. A stream that needs
    /// repartitioning and is not [named](GroupedStream::named) uses the topic
    /// `APPLICATION-STORE-INDEX-repartition`, with streams indexed from 0.
    pub fn aggregate(
        &self,
        store: impl Into<Materialized>,
        initial: impl Fn() -> A + Send + Sync + 'static,
    ) -> Table<K, A> {
        let (builder, materialized) = (&self.builder, store.into());
        let (store, initial): (_, Initial<A>) = (TableStore::new(builder, &materialized), Arc::new(initial));
        let members = self.members.iter().enumerate();
        let nodes: Vec<_> = members
            .map(|(place, add)| {
                add(
                    &format!("{}-{place}", materialized.name),
                    self.partitioner.as_ref(),
                    &store,
                    initial.clone(),
                )
            })
            .collect();
        let merged = builder.add_step("COGROUPKSTREAM-MERGE", &nodes, pass);
        builder.topology().copartition(merged, merged);
        store.table(merged).partitioned_by(self.partitioner.clone())
    }
}
