//! Joins of a table with the entries of another that its values refer to (KIP-213).
//!
//! The task of a left entry subscribes to its foreign key, at the task that has that key. That one answers at once, and
//! again at each update of the key. An answer carries the hash of the left value that asked: where that value has been
//! replaced, the answer is stale, and a newer one is on its way. A left entry that is deleted, or refers to nothing, needs
//! no answer and is settled where it is.

mod hash;
mod messages;

use std::sync::Arc;

use client::{Decode, Encode, Encoded, Part, Resources, SerdeContext};
use hash::Hash;
use messages::{Response, Subscription, subscription_key};

use super::joins::{Joiner, Selector, inner, left, selector};
use super::stream::pass;
use super::updates::{IdleTombstones, TableStore};
use super::{Change, Materialized, NullKeys, Table};
use crate::error::Result;
use crate::processor::{Context, from_fn};
use crate::record::{Data, Record, Storable, decode, encode};
use crate::state::{KeyValue, StoreHandle};
use crate::topology::{Node, Setup, Sink, Source, Topic};

impl<K: Storable, V: Data + Encode> Table<K, V> {
    /// Inner foreign-key join with `other`; the result has this table's keys. `select` extracts the foreign
    /// key, or an `Option` of it. An update to either table updates the result. The tables need not be
    /// co-partitioned.
    ///
    /// Besides the store `NAME`, the join uses the store `NAME-subscription-store`, with the same options,
    /// and the repartition topics `NAME-subscription-registration` and `NAME-subscription-response`. This
    /// table's values are compared by their serialized bytes, so serialization must be deterministic: use
    /// `BTreeMap`, not `HashMap`.
    pub fn foreign_key_join<F: Storable, T: Storable, R: Storable, S: Into<Option<F>>>(
        &self,
        other: &Table<F, T>,
        store: impl Into<Materialized>,
        select: impl Fn(&K, &V) -> S + Send + Sync + 'static,
        join: impl Fn(V, T) -> R + Send + Sync + 'static,
    ) -> Table<K, R> {
        self.join_by_foreign_key(other, &store.into(), selector(select), inner(join))
    }

    /// Left foreign-key join: like [`Table::foreign_key_join`], but every entry of this table has a result,
    /// even without a foreign key.
    pub fn foreign_key_left_join<F: Storable, T: Storable, R: Storable, S: Into<Option<F>>>(
        &self,
        other: &Table<F, T>,
        store: impl Into<Materialized>,
        select: impl Fn(&K, &V) -> S + Send + Sync + 'static,
        join: impl Fn(V, Option<T>) -> R + Send + Sync + 'static,
    ) -> Table<K, R> {
        self.join_by_foreign_key(other, &store.into(), selector(select), left(join))
    }

    fn join_by_foreign_key<F: Storable, T: Storable, R: Storable>(
        &self,
        other: &Table<F, T>,
        store: &Materialized,
        select: Selector<K, V, F>,
        join: Joiner<V, T, R>,
    ) -> Table<K, R> {
        let builder = &self.builder;
        builder.expect_same(&other.builder);
        let name = |suffix| format!("{}-subscription-{suffix}", store.name);
        let registration: Arc<str> = name("registration").into();

        let (asked, settled) = self.add_asking(registration.clone(), select, join.clone());
        let partitioner = other.partitioner.as_ref();
        let asked = builder.add_repartition(asked, (&registration, None), NullKeys::Keep, partitioner);
        let subscriptions = builder.add_store(store.renamed(name("store")), KeyValue::new());
        let answers = [
            other.add_answering(registration.clone(), asked, subscriptions.clone()),
            other.add_announcing(registration.clone(), subscriptions),
        ];
        let answers = builder.add_step("KTABLE-FK-JOIN-RESPONSES", &answers, pass);

        let topic = builder.topology().add_repartition_topic(&name("response"), None);
        let sink = Sink::topic(topic.clone()).with_partitioner(|_, it: &Response<T>, _, _| it.partition);
        builder.add_sink(answers, sink, None);
        let answers = builder.add_source(Source::topic(topic));
        let resolved = self.add_resolving(registration, answers, join);

        builder.topology().copartition(asked, other.node);
        builder.topology().copartition(answers, self.node);
        TableStore::new(builder, store)
            .table_of(
                "KTABLE-FK-JOIN-OUTPUT",
                &[settled, resolved],
                IdleTombstones::Drop,
            )
            .partitioned_by(self.partitioner.clone())
    }

    /// Adds the nodes that make of this table's changes subscriptions, and results where nobody has to be asked.
    fn add_asking<F: Storable, T: Data, R: Data>(
        &self,
        name: Arc<str>,
        select: Selector<K, V, F>,
        join: Joiner<V, T, R>,
    ) -> (Node<Vec<u8>, Subscription>, Node<K, Option<R>>) {
        let builder = &self.builder;
        let kind = "KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION";
        let fork = builder.add_processor(kind, &[self.node], &[], move |setup| {
            let (formats, select, join) = (Formats::new(setup, &name), select.clone(), join.clone());
            Ok(from_fn(move |record, context| {
                ask(record, &formats, &select, &join, context)
            }))
        });
        let asked = builder.add_step("KTABLE-FK-JOIN-ASKED", &[fork], |record, context| {
            match record.take_value() {
                (Next::Ask(key, value), rest) => context.forward(rest.map(|(), ()| (key, value))),
                (Next::Settle(..), _) => Ok(()),
            }
        });
        let settled = builder.add_step("KTABLE-FK-JOIN-SETTLED", &[fork], |record, context| match record
            .take_value()
        {
            (Next::Settle(key, value), rest) => context.forward(rest.map(|(), ()| (key, value))),
            (Next::Ask(..), _) => Ok(()),
        });
        (asked, settled)
    }

    /// Adds the node that joins each answer with the value that asked, if that is still there.
    fn add_resolving<T: Data, R: Data>(
        &self,
        name: Arc<str>,
        answers: Node<K, Response<T>>,
        join: Joiner<V, T, R>,
    ) -> Node<K, Option<R>> {
        let (view, kind) = (self.view.clone(), "KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-RESOLVER");
        self.builder
            .add_processor(kind, &[answers], &self.view.stores, move |setup| {
                let (formats, mut lookup, join) =
                    (Formats::new(setup, &name), view.open(setup)?, join.clone());
                Ok(from_fn(
                    move |record: Record<K, Response<T>>, context| match lookup(&record.key)?.stamped() {
                        Some(left) if record.value.hash == Some(formats.hash(&left.value)?) => {
                            context.forward(record.map_value(|_, answer| join(left.value, answer.value)))
                        }
                        _ => Ok(()),
                    },
                ))
            })
    }
}

/// What the left side does about a change.
#[derive(Clone)]
enum Next<K, R> {
    /// For the first child, with the bytes of a foreign key.
    Ask(Vec<u8>, Subscription),
    /// For the second.
    Settle(K, Option<R>),
}

fn ask<K: Storable, V: Encode, F: Encode, T, R: Data>(
    record: Record<K, Change<V>>,
    formats: &Formats,
    select: &Selector<K, V, F>,
    join: &Joiner<V, T, R>,
    context: &mut Context<'_, (), Next<K, R>>,
) -> Result {
    let (Change { new, old }, rest) = record.take_value();
    let (key, rest) = rest.map(|key, ()| ((), key)).take_value();
    let foreign_key = |value: &Option<V>| {
        let selected = value.as_ref().and_then(|value| select(&key, value));
        formats.key_bytes(&formats.foreign_keys, &selected)
    };
    let (new_key, old_key) = (foreign_key(&new)?, foreign_key(&old)?);
    let subscription = Subscription {
        is_cancelled: false,
        hash: new.as_ref().map(|value| formats.hash(value)).transpose()?,
        key: formats
            .key_bytes(&formats.primary_keys, &key)?
            .unwrap_or_default(),
        partition: Some(context.task().partition),
    };
    if let Some(old_key) = old_key.filter(|old_key| Some(old_key) != new_key.as_ref()) {
        let cancelled = Subscription {
            is_cancelled: true,
            ..subscription.clone()
        };
        context.forward_to(0, rest.clone().with_value(Next::Ask(old_key, cancelled)))?;
    }
    match new_key {
        Some(new_key) => context.forward_to(0, rest.with_value(Next::Ask(new_key, subscription))),
        None => {
            let result = new.and_then(|value| join(value, None));
            context.forward_to(1, rest.with_value(Next::Settle(key, result)))
        }
    }
}

type Subscriptions = StoreHandle<KeyValue<Vec<u8>, Subscription>>;

impl<F: Storable, T: Storable> Table<F, T> {
    /// Adds the node that notes subscriptions to this table's keys, and answers them.
    fn add_answering(
        &self,
        name: Arc<str>,
        asked: Node<Vec<u8>, Subscription>,
        handle: Subscriptions,
    ) -> Node<Vec<u8>, Response<T>> {
        let (view, stores) = (
            self.view.clone(),
            [&self.view.stores[..], &[handle.id()]].concat(),
        );
        let kind = "KTABLE-FK-JOIN-SUBSCRIPTION-PROCESSOR";
        self.builder.add_processor(kind, &[asked], &stores, move |setup| {
            let (formats, mut lookup) = (Formats::new(setup, &name), view.open(setup)?);
            let mut store = setup.store(&handle)?;
            Ok(from_fn(
                move |mut record: Record<Vec<u8>, Subscription>, context| {
                    let key = subscription_key(&record.key, &record.value.key);
                    if record.value.is_cancelled {
                        return store.delete(&key, record.timestamp).map(drop);
                    }
                    store.put(&key, &record.value, record.timestamp)?;
                    let found = lookup(&formats.foreign_key(&record.key)?)?
                        .stamped()
                        .map(|found| {
                            record.timestamp = record.timestamp.max(found.timestamp);
                            found.value
                        });
                    context.forward(record.map(|_, subscription| subscription.answer(found)))
                },
            ))
        })
    }

    /// Adds the node that tells each change of this table to all who have subscribed to its key.
    fn add_announcing(&self, name: Arc<str>, handle: Subscriptions) -> Node<Vec<u8>, Response<T>> {
        let kind = "KTABLE-FK-JOIN-FOREIGN-PROCESSOR";
        self.builder
            .add_processor(kind, &[self.node], &[handle.id()], move |setup| {
                let (formats, store) = (Formats::new(setup, &name), setup.store(&handle)?);
                Ok(from_fn(move |record: Record<F, Change<T>>, context| {
                    let Some(key) = formats.key_bytes(&formats.foreign_keys, &record.key)? else {
                        return Ok(());
                    };
                    for entry in store.with_prefix(&subscription_key(&key, &[])) {
                        let (key, value) = entry?.1.value.answer(record.value.new.clone());
                        context.forward(Record {
                            key,
                            value,
                            timestamp: record.timestamp,
                            headers: record.headers.clone(),
                        })?;
                    }
                    Ok(())
                }))
            })
    }
}

/// Encodes the parts of a subscription. Each has a topic's name of its own, as in Java: registries keep schemas by that.
struct Formats {
    primary_keys: String,
    foreign_keys: String,
    values: String,
    resources: Resources,
}

impl Formats {
    fn new(setup: &Setup<'_>, name: &str) -> Formats {
        let topic = setup.plan.name_of(&Topic::Repartition(name.to_owned()));
        Formats {
            primary_keys: format!("{topic}-pk"),
            foreign_keys: format!("{topic}-fk"),
            values: format!("{topic}-vh"),
            resources: setup.environment.settings.resources.clone(),
        }
    }

    fn context<'a>(&'a self, topic: &'a str, part: Part) -> SerdeContext<'a> {
        let resources = &self.resources;
        SerdeContext {
            topic,
            part,
            resources,
        }
    }

    fn key_bytes(&self, topic: &str, key: &impl Encode) -> Result<Option<Vec<u8>>> {
        let mut bytes = Vec::new();
        let encoded = encode(key, &self.context(topic, Part::Key), &mut bytes)?;
        Ok((encoded == Encoded::Present).then_some(bytes))
    }

    fn foreign_key<F: Decode>(&self, bytes: &[u8]) -> Result<F> {
        decode(&self.context(&self.foreign_keys, Part::Key), Some(bytes))
    }

    fn hash(&self, value: &impl Encode) -> Result<Hash> {
        let mut bytes = Vec::new();
        encode(value, &self.context(&self.values, Part::Value), &mut bytes)?;
        Ok(hash::of(&bytes))
    }
}
