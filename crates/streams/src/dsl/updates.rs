//! Processors that keep a table in a key-value store, and forward its changes: at once, or once for each key and commit.
//!
//! The cache is the store's own uncommitted part. Beside it lie only the keys that changed, with their old values.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::RecordHeaders;

use super::{Change, Materialized, StreamsBuilder, Table, View};
use crate::error::Result;
use crate::processor::{Context, Processor};
use crate::record::{Data, Record, Stamped, Storable};
use crate::state::{KeyValue, KeyValueStore, StoreHandle, Touched};
use crate::topology::{Node, Setup};

/// Why a record is left out.
pub(crate) const NULL_KEY: &str = "null key";

/// Makes a key's next aggregate of a value and its last; `None` is none.
pub(super) type Fold<K, V, A> = Arc<dyn Fn(&K, V, Option<A>) -> Option<A> + Send + Sync>;

/// What becomes of a tombstone for a key that has no value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IdleTombstones {
    Drop,
    /// As in Java, a cache drops them all the same.
    Forward,
}

/// The table of the last values of a node's records.
pub(super) fn table_of<K: Storable, V: Storable>(
    builder: &StreamsBuilder,
    kind: &str,
    parent: Node<K, Option<V>>,
    store: &Materialized,
) -> Table<K, V> {
    TableStore::new(builder, store).table_of(kind, &[parent], IdleTombstones::Forward)
}

/// The store of a table, while the topology is built.
pub(super) struct TableStore<K, V> {
    builder: StreamsBuilder,
    handle: StoreHandle<KeyValue<K, V>>,
    is_caching: bool,
}

impl<K: Storable, V: Storable> TableStore<K, V> {
    pub(super) fn new(builder: &StreamsBuilder, store: &Materialized) -> TableStore<K, V> {
        TableStore {
            builder: builder.clone(),
            handle: store.add_to(&mut builder.topology(), KeyValue::new()),
            is_caching: store.is_caching,
        }
    }

    /// The table whose changes `node` forwards.
    pub(super) fn table(&self, node: Node<K, Change<V>>) -> Table<K, V> {
        let view = View::of_key_values(self.handle.clone());
        Table::new(&self.builder, node, view)
    }

    /// The table of the last values of the parents' records.
    pub(super) fn table_of(
        &self,
        kind: &str,
        parents: &[Node<K, Option<V>>],
        idle: IdleTombstones,
    ) -> Table<K, V> {
        let (open, stores) = (self.opener(), [self.handle.id()]);
        let make = move |setup: &mut Setup<'_>| Ok(Replacing(open(setup)?, idle));
        self.table(self.builder.add_processor(kind, parents, &stores, make))
    }

    /// Adds a node that folds its parent's values into the store. There may be several.
    pub(super) fn add_fold<T: Data>(
        &self,
        kind: &str,
        parent: Node<K, T>,
        fold: Fold<K, T, V>,
    ) -> Node<K, Change<V>> {
        let (open, stores) = (self.opener(), [self.handle.id()]);
        let make = move |setup: &mut Setup<'_>| Ok(Folding(open(setup)?, fold.clone()));
        self.builder.add_processor(kind, &[parent], &stores, make)
    }

    fn opener(&self) -> impl Fn(&mut Setup<'_>) -> Result<Updates<K, V>> + Send + Sync + use<K, V> {
        let (handle, is_caching) = (self.handle.clone(), self.is_caching);
        move |setup| {
            Ok(Updates {
                store: setup.store(&handle)?,
                is_caching: is_caching && setup.is_caching(),
                held: Vec::new(),
                headers: BTreeMap::new(),
            })
        }
    }
}

/// A task's part of a table, and the changes of it that are not forwarded yet.
struct Updates<K, V> {
    store: KeyValueStore<K, V>,
    is_caching: bool,
    /// Each key that changed since the last flush, with the value that the children know.
    held: Vec<(K, Option<V>)>,
    /// Those of each key's last update, where it had any.
    headers: BTreeMap<Vec<u8>, RecordHeaders>,
}

impl<K: Storable, V: Storable> Updates<K, V> {
    /// Passes on or holds what was just written for the selected key. `old` is `None` where the key is held already.
    #[inline]
    fn tell(
        &mut self,
        written: Record<K, Option<V>>,
        old: Option<Option<V>>,
        context: &mut Context<'_, K, Change<V>>,
    ) -> Result {
        if !self.is_caching {
            let old = old.flatten();
            return context.forward(written.map_value(|_, new| Change { new, old }));
        }
        if !written.headers.is_empty() {
            self.headers
                .insert(self.store.selected().to_vec(), written.headers);
        } else if !self.headers.is_empty() {
            self.headers.remove(self.store.selected());
        }
        if let Some(old) = old {
            self.held.push((written.key, old));
        }
        Ok(())
    }

    /// A key that came and went is forwarded too, as a tombstone: a join may have seen its value meanwhile.
    fn flush(&mut self, context: &mut Context<'_, K, Change<V>>) -> Result {
        let mut headers = std::mem::take(&mut self.headers);
        for (key, old) in std::mem::take(&mut self.held) {
            self.store.select(&key)?;
            let outcome = self.store.uncommitted_selected().and_then(|written| {
                let Some(Stamped {
                    value: new,
                    timestamp,
                }) = written
                else {
                    return Ok(());
                };
                context.forward(Record {
                    key,
                    value: Change { new, old },
                    timestamp,
                    headers: headers.remove(self.store.selected()).unwrap_or_default(),
                })
            });
            context
                .environment
                .excuse(outcome, || self.store.unsent_selected())?;
        }
        Ok(())
    }
}

struct Replacing<K, V>(Updates<K, V>, IdleTombstones);

impl<K: Storable, V: Storable> Processor<K, Option<V>> for Replacing<K, V> {
    type Key = K;
    type Value = Change<V>;

    fn process(&mut self, record: Record<K, Option<V>>, context: &mut Context<'_, K, Change<V>>) -> Result {
        let Replacing(updates, idle) = self;
        if !updates.store.select(&record.key)? {
            context.drop_record(NULL_KEY);
            return Ok(());
        }
        let is_caching = updates.is_caching;
        if record.value.is_none()
            && (is_caching || *idle == IdleTombstones::Drop)
            && updates.store.get_selected()?.is_none()
        {
            return Ok(());
        }
        let is_news = move |touched| !is_caching || touched == Touched::First;
        let ((new, record), mut old) = (record.take_value(), None);
        let (new, _) = updates.store.update_selected(is_news, |before, touched| {
            old = is_news(touched).then(|| before.map(|before| before.value));
            (new, record.timestamp)
        })?;
        updates.tell(record.with_value(new), old, context)
    }

    fn flush(&mut self, context: &mut Context<'_, K, Change<V>>) -> Result {
        self.0.flush(context)
    }
}

struct Folding<K, V, A>(Updates<K, A>, Fold<K, V, A>);

impl<K: Storable, V: Data, A: Storable> Processor<K, V> for Folding<K, V, A> {
    type Key = K;
    type Value = Change<A>;

    #[inline]
    fn process(&mut self, record: Record<K, V>, context: &mut Context<'_, K, Change<A>>) -> Result {
        let Folding(updates, fold) = self;
        if !updates.store.select(&record.key)? {
            context.drop_record(NULL_KEY);
            return Ok(());
        }
        let ((value, mut record), mut old) = (record.take_value(), None);
        let is_caching = updates.is_caching;
        let (new, timestamp) = updates.store.update_selected(
            |_| true,
            |before, touched| {
                let timestamp = before.as_ref().map_or(i64::MIN, |before| before.timestamp);
                let before = before.map(|before| before.value);
                old = (!is_caching || touched == Touched::First).then(|| before.clone());
                (fold(&record.key, value, before), timestamp.max(record.timestamp))
            },
        )?;
        record.timestamp = timestamp;
        updates.tell(record.with_value(new), old, context)
    }

    fn flush(&mut self, context: &mut Context<'_, K, Change<A>>) -> Result {
        self.0.flush(context)
    }
}
