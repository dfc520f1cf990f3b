//! A table: a value for each key, as a node that forwards its changes and a way to look keys up.

use std::sync::Arc;

use super::{KeyPartitioner, Materialized, Stream, StreamsBuilder, updates};
use crate::error::Result;
use crate::record::{Data, Stamped, Storable};
use crate::state::{KeyValue, StoreHandle, StoreId, Stored};
use crate::topology::{Node, Setup};

/// What a table's node forwards for a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Change<V> {
    /// `None` deletes.
    pub(crate) new: Option<V>,
    /// What was forwarded as new the last time: aggregations subtract it.
    pub(crate) old: Option<V>,
}

/// What a table has for a key.
pub(crate) enum Found<V> {
    Value(Stamped<V>),
    Nothing,
    /// Nothing, and never anything.
    NullKey,
}

impl<V> Found<V> {
    pub(crate) fn stamped(self) -> Option<Stamped<V>> {
        match self {
            Found::Value(stamped) => Some(stamped),
            Found::Nothing | Found::NullKey => None,
        }
    }
}

impl<V> From<Option<Stamped<V>>> for Found<V> {
    fn from(stamped: Option<Stamped<V>>) -> Found<V> {
        stamped.map_or(Found::Nothing, Found::Value)
    }
}

/// Looks keys up in a task's part of a table. It sees updates that a cache has not forwarded yet.
pub(crate) type Lookup<K, V> = Box<dyn FnMut(&K) -> Result<Found<V>>>;
type Open<K, V> = Arc<dyn Fn(&mut Setup<'_>) -> Result<Lookup<K, V>> + Send + Sync>;

/// How a processor gets at the values of a table.
#[derive(Clone)]
pub(crate) struct View<K, V> {
    /// What it has to be connected to.
    pub(crate) stores: Vec<StoreId>,
    open: Open<K, V>,
}

impl<K: Data, V: Data> View<K, V> {
    pub(crate) fn new(
        stores: Vec<StoreId>,
        open: impl Fn(&mut Setup<'_>) -> Result<Lookup<K, V>> + Send + Sync + 'static,
    ) -> View<K, V> {
        let open = Arc::new(open);
        View { stores, open }
    }

    /// That of a table which is one store.
    pub(crate) fn of_store<S: Stored<Store: 'static>>(
        handle: StoreHandle<S>,
        get: fn(&mut S::Store, &K) -> Result<Found<V>>,
    ) -> View<K, V> {
        View::new(vec![handle.id()], move |setup| {
            let mut store = setup.store(&handle)?;
            Ok(Box::new(move |key| get(&mut store, key)))
        })
    }

    pub(crate) fn open(&self, setup: &mut Setup<'_>) -> Result<Lookup<K, V>> {
        (self.open)(setup)
    }
}

impl<K: Storable, V: Storable> View<K, V> {
    pub(super) fn of_key_values(handle: StoreHandle<KeyValue<K, V>>) -> View<K, V> {
        View::of_store(handle, |store, key| match store.select(key)? {
            true => store.get_selected().map(Found::from),
            false => Ok(Found::NullKey),
        })
    }
}

/// A changelog stream that holds the latest value `V` per key `K`: Java's `KTable`. It can feed any number of
/// operations.
///
/// A materialized table forwards the last update per key at the next commit, unless [caching is
/// disabled](Materialized::without_caching). Joins and queries see updates immediately. Filters and mappings
/// are not materialized: their functions run on the new and old value of each update and on each lookup, so
/// they must be deterministic. [`Table::materialize`] adds a store.
#[derive(Clone)]
pub struct Table<K, V> {
    pub(crate) builder: StreamsBuilder,
    pub(crate) node: Node<K, Change<V>>,
    pub(crate) view: View<K, V>,
    pub(crate) partitioner: Option<KeyPartitioner>,
}

type Derive<K, V, V2> = Arc<dyn Fn(&K, V) -> Option<V2> + Send + Sync>;

impl<K: Data, V: Data> Table<K, V> {
    /// One that is partitioned by its keys' bytes.
    pub(crate) fn new(builder: &StreamsBuilder, node: Node<K, Change<V>>, view: View<K, V>) -> Table<K, V> {
        Table {
            builder: builder.clone(),
            node,
            view,
            partitioner: None,
        }
    }

    pub(crate) fn partitioned_by(self, partitioner: Option<KeyPartitioner>) -> Table<K, V> {
        Table { partitioner, ..self }
    }

    /// Converts the table to a stream of its updates. `None` is a tombstone, which a sink writes as null.
    pub fn to_stream(&self) -> Stream<K, Option<V>> {
        let node = self
            .builder
            .add_step("KTABLE-TOSTREAM", &[self.node], |record, context| {
                context.forward(record.map_value(|_, change| change.new))
            });
        Stream {
            partitioner: self.partitioner.clone(),
            ..Stream::new(&self.builder, node)
        }
    }

    /// Keeps the entries for which `keep` returns true. Other updates become tombstones.
    pub fn filter(&self, keep: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Table<K, V> {
        let derive = move |key: &K, value| keep(key, &value).then_some(value);
        self.derive("KTABLE-FILTER", Arc::new(derive))
    }

    /// Drops the entries for which `leave_out` returns true.
    pub fn filter_not(&self, leave_out: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Table<K, V> {
        self.filter(move |key, value| !leave_out(key, value))
    }

    /// Maps each value to a new value. Tombstones pass through unchanged.
    pub fn map_values<V2: Data>(&self, map: impl Fn(V) -> V2 + Send + Sync + 'static) -> Table<K, V2> {
        self.map_values_with_key(move |_, value| map(value))
    }

    /// Maps each value to a new value, with read access to the key.
    pub fn map_values_with_key<V2: Data>(
        &self,
        map: impl Fn(&K, V) -> V2 + Send + Sync + 'static,
    ) -> Table<K, V2> {
        self.derive(
            "KTABLE-MAPVALUES",
            Arc::new(move |key, value| Some(map(key, value))),
        )
    }

    fn derive<V2: Data>(&self, kind: &str, derive: Derive<K, V, V2>) -> Table<K, V2> {
        let (of_changes, parent) = (derive.clone(), self.view.clone());
        let node = self.builder.add_step(kind, &[self.node], move |record, context| {
            context.forward(record.map_value(|key, Change { new, old }| Change {
                new: new.and_then(|value| of_changes(key, value)),
                old: old.and_then(|value| of_changes(key, value)),
            }))
        });
        let view = View::new(parent.stores.clone(), move |setup| {
            let (mut lookup, derive) = (parent.open(setup)?, derive.clone());
            Ok(Box::new(move |key| {
                Ok(match lookup(key)? {
                    Found::Value(Stamped { value, timestamp }) => derive(key, value)
                        .map(|value| Stamped { value, timestamp })
                        .into(),
                    Found::Nothing => Found::Nothing,
                    Found::NullKey => Found::NullKey,
                })
            }))
        });
        Table::new(&self.builder, node, view).partitioned_by(self.partitioner.clone())
    }
}

impl<K: Storable, V: Storable> Table<K, V> {
    /// Materializes the table in its own [`KeyValue`] store, for interactive queries or to avoid repeating an
    /// expensive mapping on each lookup.
    pub fn materialize(&self, store: impl Into<Materialized>) -> Table<K, V> {
        updates::table_of(
            &self.builder,
            "KTABLE-MATERIALIZE",
            self.to_stream().node,
            &store.into(),
        )
        .partitioned_by(self.partitioner.clone())
    }
}
