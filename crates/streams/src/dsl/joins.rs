//! Joins that look a key up in a table: of a stream with a table or a global table, and of two tables by their keys.

use std::sync::Arc;

use super::table::Lookup;
use super::updates::{IdleTombstones, NULL_KEY, TableStore};
use super::{Change, Found, Materialized, NullKeys, Stream, StreamsBuilder, Table, View};
use crate::error::Result;
use crate::processor::{Context, Processor};
use crate::record::{Data, Record, Storable};
use crate::state::KeyValue;
use crate::topology::Node;

/// A table that is fully replicated to every instance: Java's `GlobalKTable`. Streams can join it on any key
/// without repartitioning. It is loaded completely before processing starts. Later updates apply on arrival,
/// regardless of their timestamps.
#[derive(Clone)]
pub struct GlobalTable<K, V> {
    builder: StreamsBuilder,
    view: View<K, V>,
}

impl StreamsBuilder {
    /// Creates a global table from all partitions of a topic. The topic also serves as the store's changelog.
    pub fn global_table<K: Storable, V: Storable>(
        &self,
        topic: &str,
        store: impl Into<Materialized>,
    ) -> GlobalTable<K, V> {
        let handle = store
            .into()
            .add_global_to(&mut self.topology(), topic, KeyValue::new());
        let mut view = View::of_key_values(handle);
        view.stores.clear();
        GlobalTable {
            builder: self.clone(),
            view,
        }
    }
}

/// Whether a record that finds nothing has a result.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Join {
    Inner,
    Left,
}

/// Makes a result, or none, of a value and what was found for it.
pub(super) type Joiner<V, T, R> = Arc<dyn Fn(V, Option<T>) -> Option<R> + Send + Sync>;

pub(super) fn inner<V, T, R>(join: impl Fn(V, T) -> R + Send + Sync + 'static) -> Joiner<V, T, R> {
    Arc::new(move |value, found| Some(join(value, found?)))
}

pub(super) fn left<V, T, R>(join: impl Fn(V, Option<T>) -> R + Send + Sync + 'static) -> Joiner<V, T, R> {
    Arc::new(move |value, found| Some(join(value, found)))
}

impl<K: Storable, V: Storable> Stream<K, V> {
    /// Inner stream-table join: joins each record with the table's current value for its key. Table updates
    /// produce no results. Records with a null key are dropped and counted.
    ///
    /// The stream and the table must be co-partitioned. If the stream's keys may have changed, it is
    /// repartitioned through `APPLICATION-NAME-repartition`.
    pub fn join_table<T: Data, R: Data>(
        &self,
        table: &Table<K, T>,
        name: &str,
        join: impl Fn(V, T) -> R + Send + Sync + 'static,
    ) -> Stream<K, R> {
        self.look_up_in_table(table, name, Join::Inner, inner(join))
    }

    /// Left join: like [`Stream::join_table`], but every record produces a result, even with a null key
    /// (KIP-962).
    pub fn left_join_table<T: Data, R: Data>(
        &self,
        table: &Table<K, T>,
        name: &str,
        join: impl Fn(V, Option<T>) -> R + Send + Sync + 'static,
    ) -> Stream<K, R> {
        self.look_up_in_table(table, name, Join::Left, left(join))
    }

    fn look_up_in_table<T: Data, R: Data>(
        &self,
        table: &Table<K, T>,
        name: &str,
        kind: Join,
        join: Joiner<V, T, R>,
    ) -> Stream<K, R> {
        self.builder.expect_same(&table.builder);
        let null_keys = match kind {
            Join::Inner => NullKeys::Drop,
            Join::Left => NullKeys::Keep,
        };
        let stream = self.partitioned_like(table.partitioner.as_ref(), name, null_keys);
        let node = table.view.add_step(
            &self.builder,
            ("KSTREAM-JOIN", stream.node),
            move |record, lookup, context| {
                let found = lookup(&record.key)?;
                forward_joined(record, found, (kind, &join), context)
            },
        );
        self.builder.topology().copartition(stream.node, table.node);
        stream.with_same_keys(node)
    }
}

impl<K: Data, V: Data> Stream<K, V> {
    /// Inner join with a global table. `select` returns the key to look up, or an `Option` of it. Records
    /// without a lookup key are dropped and counted.
    pub fn join_global<G: Data, T: Data, R: Data, S: Into<Option<G>>>(
        &self,
        table: &GlobalTable<G, T>,
        select: impl Fn(&K, &V) -> S + Send + Sync + 'static,
        join: impl Fn(V, T) -> R + Send + Sync + 'static,
    ) -> Stream<K, R> {
        self.look_up_in_global(table, selector(select), Join::Inner, inner(join))
    }

    /// Left join: like [`Stream::join_global`], but every record produces a result.
    pub fn left_join_global<G: Data, T: Data, R: Data, S: Into<Option<G>>>(
        &self,
        table: &GlobalTable<G, T>,
        select: impl Fn(&K, &V) -> S + Send + Sync + 'static,
        join: impl Fn(V, Option<T>) -> R + Send + Sync + 'static,
    ) -> Stream<K, R> {
        self.look_up_in_global(table, selector(select), Join::Left, left(join))
    }

    fn look_up_in_global<G: Data, T: Data, R: Data>(
        &self,
        table: &GlobalTable<G, T>,
        select: Selector<K, V, G>,
        kind: Join,
        join: Joiner<V, T, R>,
    ) -> Stream<K, R> {
        self.builder.expect_same(&table.builder);
        self.with_same_keys(table.view.add_step(
            &self.builder,
            ("KSTREAM-GLOBALJOIN", self.node),
            move |record, lookup, context| {
                let key = select(&record.key, &record.value);
                let found = key.map_or(Ok(Found::NullKey), |key| lookup(&key))?;
                forward_joined(record, found, (kind, &join), context)
            },
        ))
    }
}

/// Gives the key in another table that a record refers to.
pub(super) type Selector<K, V, F> = Arc<dyn Fn(&K, &V) -> Option<F> + Send + Sync>;

pub(super) fn selector<K, V, F, S: Into<Option<F>>>(
    select: impl Fn(&K, &V) -> S + Send + Sync + 'static,
) -> Selector<K, V, F> {
    Arc::new(move |key, value| select(key, value).into())
}

fn forward_joined<K: Data, V, T, R: Data>(
    record: Record<K, V>,
    found: Found<T>,
    (kind, join): (Join, &Joiner<V, T, R>),
    context: &mut Context<'_, K, R>,
) -> Result {
    if kind == Join::Inner && matches!(found, Found::NullKey) {
        context.drop_record(NULL_KEY);
    }
    let (value, rest) = record.take_value();
    let joined = join(value, found.stamped().map(|found| found.value));
    joined.map_or(Ok(()), |joined| context.forward(rest.with_value(joined)))
}

impl<K: Storable, V: Data> Table<K, V> {
    /// Inner table-table join on the key. An update to either table updates the result, with the later of the
    /// two timestamps. The tables must be co-partitioned.
    ///
    /// The result is always materialized. Downstream aggregations need the previous result, which the input
    /// tables cannot provide while their caches hold updates.
    pub fn join<T: Data, R: Storable>(
        &self,
        other: &Table<K, T>,
        store: impl Into<Materialized>,
        join: impl Fn(V, T) -> R + Send + Sync + 'static,
    ) -> Table<K, R> {
        let join = move |one: Option<V>, other: Option<T>| Some(join(one?, other?));
        self.join_by_key(other, &store.into(), Arc::new(join))
    }

    /// Left join: like [`Table::join`], but every key of this table has a result.
    pub fn left_join<T: Data, R: Storable>(
        &self,
        other: &Table<K, T>,
        store: impl Into<Materialized>,
        join: impl Fn(V, Option<T>) -> R + Send + Sync + 'static,
    ) -> Table<K, R> {
        let join = move |one: Option<V>, other| Some(join(one?, other));
        self.join_by_key(other, &store.into(), Arc::new(join))
    }

    /// Outer join: like [`Table::join`], but every key of either table has a result. `join` receives at least
    /// one value.
    pub fn outer_join<T: Data, R: Storable>(
        &self,
        other: &Table<K, T>,
        store: impl Into<Materialized>,
        join: impl Fn(Option<V>, Option<T>) -> R + Send + Sync + 'static,
    ) -> Table<K, R> {
        let join = move |one: Option<V>, other: Option<T>| {
            (one.is_some() || other.is_some()).then(|| join(one, other))
        };
        self.join_by_key(other, &store.into(), Arc::new(join))
    }

    fn join_by_key<T: Data, R: Storable>(
        &self,
        other: &Table<K, T>,
        store: &Materialized,
        join: Joiner<Option<V>, T, R>,
    ) -> Table<K, R> {
        self.builder.expect_same(&other.builder);
        let reverse = join.clone();
        let reverse = Arc::new(move |other, one| reverse(one, other));
        let sides = [
            self.add_side("KTABLE-JOINTHIS", &other.view, join),
            other.add_side("KTABLE-JOINOTHER", &self.view, reverse),
        ];
        self.builder.topology().copartition(self.node, other.node);
        TableStore::new(&self.builder, store)
            .table_of("KTABLE-MERGE", &sides, IdleTombstones::Drop)
            .partitioned_by(self.partitioner.clone())
    }

    /// Adds a node that joins each update of this table with what the other has.
    fn add_side<T: Data, R: Data>(
        &self,
        kind: &str,
        other: &View<K, T>,
        join: Joiner<Option<V>, T, R>,
    ) -> Node<K, Option<R>> {
        other.add_step(
            &self.builder,
            (kind, self.node),
            move |mut record, lookup, context| {
                let found = lookup(&record.key)?.stamped().map(|found| {
                    record.timestamp = record.timestamp.max(found.timestamp);
                    found.value
                });
                context.forward(record.map_value(|_, Change { new, .. }| join(new, found)))
            },
        )
    }
}

impl<G: Data, T: Data> View<G, T> {
    /// Adds a child to a node that may look keys up in this table, and has no state beside.
    fn add_step<K: Data, V: Data, R: Data>(
        &self,
        builder: &StreamsBuilder,
        (kind, parent): (&str, Node<K, V>),
        step: impl Fn(Record<K, V>, &mut Lookup<G, T>, &mut Context<'_, K, R>) -> Result + Send + Sync + 'static,
    ) -> Node<K, R> {
        let (view, step) = (self.clone(), Arc::new(step));
        builder.add_processor(kind, &[parent], &self.stores, move |setup| {
            Ok(LookingUp(view.open(setup)?, step.clone()))
        })
    }
}

struct LookingUp<K, V, R, L>(L, Arc<LookupStep<K, V, R, L>>);
type LookupStep<K, V, R, L> = dyn Fn(Record<K, V>, &mut L, &mut Context<'_, K, R>) -> Result;

impl<K: Data, V: Data, R: Data, L: 'static> Processor<K, V> for LookingUp<K, V, R, L> {
    type Key = K;
    type Value = R;

    fn process(&mut self, record: Record<K, V>, context: &mut Context<'_, K, R>) -> Result {
        (self.1)(record, &mut self.0, context)
    }
}
