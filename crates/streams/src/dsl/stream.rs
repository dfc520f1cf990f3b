//! A stream: records that each stand for themselves, and what is done with them one by one.

use client::Encode;

use super::{GroupedStream, KeyPartitioner, Materialized, NullKeys, StreamsBuilder, Table, updates};
use crate::error::Result;
use crate::processor::{Context, Processor, Setup};
use crate::record::{Data, Record, Storable};
use crate::topology::{Node, Sink, StoreId};

/// Records with keys `K` and values `V`: Java's `KStream`. It may be used any number of times, and each use gets every
/// record. Results have the timestamp and the headers of the record that they come from.
///
/// An operation that may change keys only notes that. Records go through a repartition topic when an aggregation, a join
/// or a table follows; so where keys stay, prefer the operations on values.
#[derive(Clone)]
#[must_use = "its records go nowhere"]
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

    /// The records for which `keep` holds.
    pub fn filter(&self, keep: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Stream<K, V> {
        self.with_same_keys(self.step("KSTREAM-FILTER", move |record, context| {
            match keep(&record.key, &record.value) {
                true => context.forward(record),
                false => Ok(()),
            }
        }))
    }

    /// The records for which `leave_out` does not hold.
    pub fn filter_not(&self, leave_out: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Stream<K, V> {
        self.filter(move |key, value| !leave_out(key, value))
    }

    /// Another key and value for each record.
    pub fn map<K2: Data, V2: Data>(
        &self,
        map: impl Fn(K, V) -> (K2, V2) + Send + Sync + 'static,
    ) -> Stream<K2, V2> {
        self.with_other_keys(self.step("KSTREAM-MAP", move |record, context| {
            context.forward(record.map(&map))
        }))
    }

    /// Another value for each record.
    pub fn map_values<V2: Data>(&self, map: impl Fn(V) -> V2 + Send + Sync + 'static) -> Stream<K, V2> {
        self.map_values_with_key(move |_, value| map(value))
    }

    /// Another value for each record, from its key too.
    pub fn map_values_with_key<V2: Data>(
        &self,
        map: impl Fn(&K, V) -> V2 + Send + Sync + 'static,
    ) -> Stream<K, V2> {
        self.with_same_keys(self.step("KSTREAM-MAPVALUES", move |record, context| {
            context.forward(record.map_value(&map))
        }))
    }

    /// Any number of keys and values for each record.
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

    /// Any number of values for each record, each with its key. With an `Option` it filters and maps at once.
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

    /// Another key and value for each record, or none.
    pub fn filter_map<K2: Data, V2: Data>(
        &self,
        map: impl Fn(K, V) -> Option<(K2, V2)> + Send + Sync + 'static,
    ) -> Stream<K2, V2> {
        self.flat_map(map)
    }

    /// Another key for each record.
    pub fn select_key<K2: Data>(
        &self,
        select: impl Fn(&K, &V) -> K2 + Send + Sync + 'static,
    ) -> Stream<K2, V> {
        self.with_other_keys(self.step("KSTREAM-KEY-SELECT", move |record, context| {
            context.forward(record.map(|key, value| (select(&key, &value), value)))
        }))
    }

    /// The same records, each shown to `look` first. After a crash it may see one again, even with exactly once.
    pub fn peek(&self, look: impl Fn(&K, &V) + Send + Sync + 'static) -> Stream<K, V> {
        self.with_same_keys(self.step("KSTREAM-PEEK", move |record, context| {
            look(&record.key, &record.value);
            context.forward(record)
        }))
    }

    /// Gives each record to `take`. After a crash it may get one again, even with exactly once.
    pub fn for_each(&self, take: impl Fn(K, V) + Send + Sync + 'static) {
        self.step::<(), ()>("KSTREAM-FOREACH", move |record, _| {
            take(record.key, record.value);
            Ok(())
        });
    }

    /// The records of both; those of each stay in their order.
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

    /// Begins to part the records into branches, each record into the first that takes it.
    pub fn split(&self) -> Branches<K, V> {
        Branches(self.clone())
    }

    /// What a processor makes of the records. It may use `stores`, from [`StreamsBuilder::add_store`] or of tables, which
    /// it is only to read. Nothing is repartitioned for it: where keys have changed, call [`Stream::repartition`] before.
    pub fn process<P: Processor<K, V>>(
        &self,
        stores: &[StoreId],
        make: impl Fn(&mut Setup<'_>) -> Result<P> + Send + Sync + 'static,
    ) -> Stream<P::Key, P::Value> {
        let builder = &self.builder;
        self.with_other_keys(builder.add_processor("KSTREAM-PROCESSOR", &[self.node], stores, make))
    }

    /// The same for a processor that promises to forward only keys that it was given: no repartition has to follow.
    pub fn process_values<P: Processor<K, V, Key = K>>(
        &self,
        stores: &[StoreId],
        make: impl Fn(&mut Setup<'_>) -> Result<P> + Send + Sync + 'static,
    ) -> Stream<K, P::Value> {
        let builder = &self.builder;
        self.with_same_keys(builder.add_processor("KSTREAM-PROCESSVALUES", &[self.node], stores, make))
    }

    /// Writes the records to a topic, or to a [`Sink`]. A topic that neither exists nor is made by the broker ends the
    /// application.
    pub fn to(&self, sink: impl Into<Sink<K, V>>)
    where
        K: Encode,
        V: Encode,
    {
        self.builder
            .add_sink(self.node, sink.into(), self.partitioner.as_ref());
    }

    /// The records by their keys, for an aggregation.
    pub fn group_by_key(&self) -> GroupedStream<K, V> {
        GroupedStream { stream: self.clone() }
    }

    /// The records by another key, for an aggregation. They go through a repartition topic.
    pub fn group_by<K2: Data>(
        &self,
        select: impl Fn(&K, &V) -> K2 + Send + Sync + 'static,
    ) -> GroupedStream<K2, V> {
        self.select_key(select).group_by_key()
    }
}

impl<K: Storable, V: Storable> Stream<K, V> {
    /// The same records through the topic `APPLICATION-NAME-repartition`, so that equal keys are in one task.
    pub fn repartition(&self, name: &str) -> Stream<K, V> {
        self.through((name, None), NullKeys::Keep)
    }

    /// The same with a number of partitions, and so of tasks for what follows.
    pub fn repartition_into(&self, name: &str, partitions: i32) -> Stream<K, V> {
        self.through((name, Some(partitions)), NullKeys::Keep)
    }

    /// The last value of each key. For tombstones there is [`Stream::to_table_with_tombstones`].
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
    /// The last value of each key, where `None` deletes: the way back from [`Table::to_stream`].
    pub fn to_table_with_tombstones(&self, store: impl Into<Materialized>) -> Table<K, V> {
        let store = store.into();
        let stream = self.partitioned(&store.name, NullKeys::Drop);
        updates::table_of(&self.builder, "KSTREAM-TOTABLE", stream.node, &store)
            .partitioned_by(stream.partitioner)
    }
}

/// What is left of a stream that is being split. Records that no branch takes are left out.
#[must_use = "it has no branches yet"]
pub struct Branches<K, V>(Stream<K, V>);

impl<K: Data, V: Data> Branches<K, V> {
    /// The records for which `takes` holds, of those that no earlier branch took.
    pub fn branch(&mut self, takes: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Stream<K, V> {
        let fork = self.0.step("KSTREAM-BRANCH", move |record, context| {
            context.forward_to(usize::from(!takes(&record.key, &record.value)), record)
        });
        let [taken, rest] = [(); 2].map(|()| self.0.builder.add_step("KSTREAM-BRANCHCHILD", &[fork], pass));
        self.0.node = rest;
        self.0.with_same_keys(taken)
    }

    /// The records that no branch took.
    pub fn default_branch(self) -> Stream<K, V> {
        self.0
    }
}

/// A step that changes nothing.
pub(super) fn pass<K: Data, V: Data>(record: Record<K, V>, context: &mut Context<'_, K, V>) -> Result {
    context.forward(record)
}
