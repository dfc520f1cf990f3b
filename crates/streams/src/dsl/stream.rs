//! A stream: records that each stand for themselves, and what is done with them one by one.

use client::Encode;

use super::{GroupedStream, KeyPartitioner, Materialized, NullKeys, StreamsBuilder, Table, updates};
use crate::error::Result;
use crate::processor::{Context, Processor};
use crate::record::{Data, Record, Storable};
use crate::state::StoreId;
use crate::topology::{Node, Setup, Sink};

/// A record stream with keys `K` and values `V`: Java's `KStream`. It can feed any number of operations, and
/// each receives every record. Output records inherit the timestamp and headers of their input.
///
/// A key-changing operation only marks the stream for repartitioning, which happens if an aggregation, a join
/// or a table follows. Prefer the value-only operations when keys do not change.
#[derive(Clone)]
#[must_use = "records are discarded unless the stream has a downstream operation"]
pub struct Stream<K, V> {
    pub(crate) builder: StreamsBuilder,
    pub(crate) node: Node<K, V>,
    /// Whether equal keys may be in several tasks.
    pub(crate) is_rekeyed: bool,
    pub(crate) partitioner: Option<KeyPartitioner>,
}

impl<K: Data, V: Data> Stream<K, V> {
    /// The records of a node that are partitioned by their keys' bytes.
    pub(crate) fn new(builder: &StreamsBuilder, node: Node<K, V>) -> Stream<K, V> {
        Stream {
            builder: builder.clone(),
            node,
            is_rekeyed: false,
            partitioner: None,
        }
    }

    /// The records of a child that leaves keys as they are.
    pub(crate) fn with_same_keys<V2>(&self, node: Node<K, V2>) -> Stream<K, V2> {
        Stream {
            builder: self.builder.clone(),
            node,
            is_rekeyed: self.is_rekeyed,
            partitioner: self.partitioner.clone(),
        }
    }

    fn with_other_keys<K2: Data, V2: Data>(&self, node: Node<K2, V2>) -> Stream<K2, V2> {
        Stream {
            is_rekeyed: true,
            ..Stream::new(&self.builder, node)
        }
    }

    fn step<K2: Data, V2: Data>(
        &self,
        kind: &str,
        step: impl Fn(Record<K, V>, &mut Context<'_, K2, V2>) -> Result + Send + Sync + 'static,
    ) -> Node<K2, V2> {
        self.builder.add_step(kind, &[self.node], step)
    }

    /// Keeps the records for which `keep` returns true.
    pub fn filter(&self, keep: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Stream<K, V> {
        self.with_same_keys(self.step("KSTREAM-FILTER", move |record, context| {
            match keep(&record.key, &record.value) {
                true => context.forward(record),
                false => Ok(()),
            }
        }))
    }

    /// Drops the records for which `leave_out` returns true.
    pub fn filter_not(&self, leave_out: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Stream<K, V> {
        self.filter(move |key, value| !leave_out(key, value))
    }

    /// Maps each record to a new key and value.
    pub fn map<K2: Data, V2: Data>(
        &self,
        map: impl Fn(K, V) -> (K2, V2) + Send + Sync + 'static,
    ) -> Stream<K2, V2> {
        self.with_other_keys(self.step("KSTREAM-MAP", move |record, context| {
            context.forward(record.map(&map))
        }))
    }

    /// Maps each value to a new value.
    pub fn map_values<V2: Data>(&self, map: impl Fn(V) -> V2 + Send + Sync + 'static) -> Stream<K, V2> {
        self.map_values_with_key(move |_, value| map(value))
    }

    /// Maps each value to a new value, with read access to the key.
    pub fn map_values_with_key<V2: Data>(
        &self,
        map: impl Fn(&K, V) -> V2 + Send + Sync + 'static,
    ) -> Stream<K, V2> {
        self.with_same_keys(self.step("KSTREAM-MAPVALUES", move |record, context| {
            context.forward(record.map_value(&map))
        }))
    }

    /// Maps each record to zero or more records.
    pub fn flat_map<K2: Data, V2: Data, I: IntoIterator<Item = (K2, V2)>>(
        &self,
        map: impl Fn(K, V) -> I + Send + Sync + 'static,
    ) -> Stream<K2, V2> {
        self.with_other_keys(self.step("KSTREAM-FLATMAP", move |record, context| {
            for (key, value) in map(record.key, record.value) {
                context.forward(Record {
                    key,
                    value,
                    timestamp: record.timestamp,
                    headers: record.headers.clone(),
                })?;
            }
            Ok(())
        }))
    }

    /// Maps each value to zero or more values with the same key. Return an `Option` to filter and map in one
    /// step.
    pub fn flat_map_values<V2: Data, I: IntoIterator<Item = V2>>(
        &self,
        map: impl Fn(V) -> I + Send + Sync + 'static,
    ) -> Stream<K, V2> {
        self.with_same_keys(self.step("KSTREAM-FLATMAPVALUES", move |record, context| {
            let (value, rest) = record.take_value();
            let mut values = map(value).into_iter();
            let Some(mut value) = values.next() else {
                return Ok(());
            };
            // The last takes the key itself.
            for next in values {
                context.forward(rest.clone().with_value(std::mem::replace(&mut value, next)))?;
            }
            context.forward(rest.with_value(value))
        }))
    }

    /// Maps each record to a new key and value, or drops it on `None`.
    pub fn filter_map<K2: Data, V2: Data>(
        &self,
        map: impl Fn(K, V) -> Option<(K2, V2)> + Send + Sync + 'static,
    ) -> Stream<K2, V2> {
        self.flat_map(map)
    }

    /// Sets a new key for each record.
    pub fn select_key<K2: Data>(
        &self,
        select: impl Fn(&K, &V) -> K2 + Send + Sync + 'static,
    ) -> Stream<K2, V> {
        self.with_other_keys(self.step("KSTREAM-KEY-SELECT", move |record, context| {
            context.forward(record.map(|key, value| (select(&key, &value), value)))
        }))
    }

    /// Calls `look` on each record and passes the record on. After a crash the call may be repeated, even
    /// with exactly-once.
    pub fn peek(&self, look: impl Fn(&K, &V) + Send + Sync + 'static) -> Stream<K, V> {
        self.with_same_keys(self.step("KSTREAM-PEEK", move |record, context| {
            look(&record.key, &record.value);
            context.forward(record)
        }))
    }

    /// Calls `take` on each record; a terminal operation. After a crash the call may be repeated, even with
    /// exactly-once.
    pub fn for_each(&self, take: impl Fn(K, V) + Send + Sync + 'static) {
        self.step::<(), ()>("KSTREAM-FOREACH", move |record, _| {
            take(record.key, record.value);
            Ok(())
        });
    }

    /// Merges two streams, preserving the order within each.
    pub fn merge(&self, other: &Stream<K, V>) -> Stream<K, V> {
        self.builder.expect_same(&other.builder);
        let parents = [self.node, other.node];
        Stream {
            builder: self.builder.clone(),
            node: self.builder.add_step("KSTREAM-MERGE", &parents, pass),
            is_rekeyed: self.is_rekeyed || other.is_rekeyed,
            partitioner: self.partitioner.clone().or_else(|| other.partitioner.clone()),
        }
    }

    /// Splits the stream into branches. Each record goes to the first branch that matches.
    pub fn split(&self) -> Branches<K, V> {
        Branches(self.clone())
    }

    /// Applies a processor to each record. It can access `stores`: those from [`StreamsBuilder::add_store`],
    /// and table stores, which it must only read. The input is not repartitioned automatically: call
    /// [`Stream::repartition`] first if keys have changed.
    pub fn process<P: Processor<K, V>>(
        &self,
        stores: &[StoreId],
        make: impl Fn(&mut Setup<'_>) -> Result<P> + Send + Sync + 'static,
    ) -> Stream<P::Key, P::Value> {
        let builder = &self.builder;
        self.with_other_keys(builder.add_processor("KSTREAM-PROCESSOR", &[self.node], stores, make))
    }

    /// Like [`Stream::process`], for a processor that does not change keys. The result is not marked for
    /// repartitioning.
    pub fn process_values<P: Processor<K, V, Key = K>>(
        &self,
        stores: &[StoreId],
        make: impl Fn(&mut Setup<'_>) -> Result<P> + Send + Sync + 'static,
    ) -> Stream<K, P::Value> {
        let builder = &self.builder;
        self.with_same_keys(builder.add_processor("KSTREAM-PROCESSVALUES", &[self.node], stores, make))
    }

    /// Writes the records to a topic or a [`Sink`]. The application fails if the topic does not exist and the
    /// broker does not auto-create it.
    pub fn to(&self, sink: impl Into<Sink<K, V>>)
    where
        K: Encode,
        V: Encode,
    {
        self.builder
            .add_sink(self.node, sink.into(), self.partitioner.as_ref());
    }

    /// Groups the records by their current key for aggregation.
    pub fn group_by_key(&self) -> GroupedStream<K, V> {
        GroupedStream { stream: self.clone() }
    }

    /// Groups the records by a new key for aggregation, through a repartition topic.
    pub fn group_by<K2: Data>(
        &self,
        select: impl Fn(&K, &V) -> K2 + Send + Sync + 'static,
    ) -> GroupedStream<K2, V> {
        self.select_key(select).group_by_key()
    }
}

impl<K: Storable, V: Storable> Stream<K, V> {
    /// Repartitions the records through the topic `APPLICATION-NAME-repartition`, so that equal keys reach
    /// the same task.
    pub fn repartition(&self, name: &str) -> Stream<K, V> {
        self.through((name, None), NullKeys::Keep)
    }

    /// Like [`Stream::repartition`], with a partition count, which also sets the number of downstream tasks.
    pub fn repartition_into(&self, name: &str, partitions: i32) -> Stream<K, V> {
        self.through((name, Some(partitions)), NullKeys::Keep)
    }

    /// Converts the stream to a table of the latest value per key. For tombstones, use
    /// [`Stream::to_table_with_tombstones`].
    pub fn to_table(&self, store: impl Into<Materialized>) -> Table<K, V> {
        self.map_values(Some).to_table_with_tombstones(store)
    }

    /// These records with equal keys in one task: repartitioned under `name` where keys may have changed.
    pub(crate) fn partitioned(&self, name: &str, null_keys: NullKeys) -> Stream<K, V> {
        match self.is_rekeyed {
            true => self.through((name, None), null_keys),
            false => self.clone(),
        }
    }

    /// The same, and in the task in which what they are to meet has these keys.
    pub(crate) fn partitioned_like(
        &self,
        partitioner: Option<&KeyPartitioner>,
        name: &str,
        null_keys: NullKeys,
    ) -> Stream<K, V> {
        let mut stream = self.clone();
        if stream.is_rekeyed {
            stream.partitioner = partitioner.cloned();
        }
        stream.partitioned(name, null_keys)
    }

    fn through(&self, topic: (&str, Option<i32>), null_keys: NullKeys) -> Stream<K, V> {
        let partitioner = self.partitioner.as_ref();
        let node = self
            .builder
            .add_repartition(self.node, topic, null_keys, partitioner);
        Stream {
            is_rekeyed: false,
            ..self.with_same_keys(node)
        }
    }
}

impl<K: Storable, V: Storable> Stream<K, Option<V>> {
    /// Converts the stream to a table in which `None` deletes the key: the inverse of [`Table::to_stream`].
    pub fn to_table_with_tombstones(&self, store: impl Into<Materialized>) -> Table<K, V> {
        let store = store.into();
        let stream = self.partitioned(&store.name, NullKeys::Drop);
        updates::table_of(&self.builder, "KSTREAM-TOTABLE", stream.node, &store)
            .partitioned_by(stream.partitioner)
    }
}

/// A stream that is being split: Java's `BranchedKStream`. Records that match no branch are dropped.
#[must_use = "a split does nothing until a branch is added"]
pub struct Branches<K, V>(Stream<K, V>);

impl<K: Data, V: Data> Branches<K, V> {
    /// Adds a branch for the records that match `takes` and no earlier branch.
    pub fn branch(&mut self, takes: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Stream<K, V> {
        let fork = self.0.step("KSTREAM-BRANCH", move |record, context| {
            context.forward_to(usize::from(!takes(&record.key, &record.value)), record)
        });
        let [taken, rest] = [(); 2].map(|()| self.0.builder.add_step("KSTREAM-BRANCHCHILD", &[fork], pass));
        self.0.node = rest;
        self.0.with_same_keys(taken)
    }

    /// Returns the records that match no branch.
    pub fn default_branch(self) -> Stream<K, V> {
        self.0
    }
}

/// A step that changes nothing.
pub(super) fn pass<K: Data, V: Data>(record: Record<K, V>, context: &mut Context<'_, K, V>) -> Result {
    context.forward(record)
}
