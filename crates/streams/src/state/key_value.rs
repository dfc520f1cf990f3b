//! A store of one value for each key. Its changelog is that of Java's timestamped key-value store.

use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use client::{Encoded, Part};

use super::{Layout, Order, Pages, SharedStore, Stored, Touched, Unsent};
use crate::error::{Result, StreamsError};
use crate::record::{Stamped, Storable, decode, encode};

/// The store type for one value per key; see [`KeyValueStore`].
#[derive(Debug)]
pub struct KeyValue<K, V>(PhantomData<fn() -> (K, V)>);

impl<K, V> KeyValue<K, V> {
    /// Creates the store type, which has no options.
    pub fn new() -> KeyValue<K, V> {
        KeyValue(PhantomData)
    }
}

impl<K, V> Default for KeyValue<K, V> {
    fn default() -> Self {
        KeyValue::new()
    }
}

struct AsInTheChangelog;

impl Layout for AsInTheChangelog {}

impl<K: Storable, V: Storable> Stored for KeyValue<K, V> {
    type Store = KeyValueStore<K, V>;

    fn layout(&self) -> Arc<dyn Layout> {
        Arc::new(AsInTheChangelog)
    }

    fn open(&self, store: SharedStore) -> KeyValueStore<K, V> {
        KeyValueStore {
            store,
            key: Vec::new(),
            value: Vec::new(),
            types: PhantomData,
        }
    }
}

/// A key-value store, ordered by serialized key. A value that serializes to null deletes its key. Keys must
/// not be null.
pub struct KeyValueStore<K, V> {
    store: SharedStore,
    /// Room for the bytes of the key and the value at hand.
    key: Vec<u8>,
    value: Vec<u8>,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Storable, V: Storable> KeyValueStore<K, V> {
    /// Returns the value of a key.
    pub fn get(&mut self, key: &K) -> Result<Option<V>> {
        Ok(self.get_stamped(key)?.map(|stamped| stamped.value))
    }

    /// Returns the value of a key with its timestamp.
    pub fn get_stamped(&mut self, key: &K) -> Result<Option<Stamped<V>>> {
        if !self.select(key)? {
            return Ok(None);
        }
        self.get_selected()
    }

    /// Sets the value of a key, with the given event time.
    pub fn put(&mut self, key: &K, value: &V, timestamp: i64) -> Result<Touched> {
        self.write(key, Some(value), timestamp)
    }

    /// Deletes a key, with the given event time.
    pub fn delete(&mut self, key: &K, timestamp: i64) -> Result<Touched> {
        self.write(key, None, timestamp)
    }

    fn write(&mut self, key: &K, value: Option<&V>, timestamp: i64) -> Result<Touched> {
        if !self.select(key)? {
            let words = format!("the store for `{}` does not accept null keys", self.store.topic());
            return Err(StreamsError::application(words));
        }
        self.put_selected(value, timestamp)
    }

    /// Makes a key the one at hand, so that it is encoded once for a read and a write; false where it is null.
    #[inline]
    pub(crate) fn select(&mut self, key: &K) -> Result<bool> {
        self.key.clear();
        Ok(encode(key, &self.store.context(Part::Key), &mut self.key)? == Encoded::Present)
    }

    #[inline]
    pub(crate) fn get_selected(&self) -> Result<Option<Stamped<V>>> {
        self.store
            .read()
            .get(&self.key, |found| value_of(&self.store, found))
    }

    #[inline]
    pub(crate) fn put_selected(&mut self, value: Option<&V>, timestamp: i64) -> Result<Touched> {
        self.value.clear();
        let encoded = encode(&value, &self.store.context(Part::Value), &mut self.value)?;
        let value = (encoded == Encoded::Present).then_some(&self.value[..]);
        self.store.write().put(&self.key, value, timestamp)
    }

    /// The bytes of the key at hand.
    pub(crate) fn selected(&self) -> &[u8] {
        &self.key
    }

    /// The key at hand and what was written to it since the last commit, for a dead letter.
    pub(crate) fn unsent_selected(&self) -> Unsent {
        let store = self.store.read();
        let value = store.uncommitted(&self.key).and_then(|it| it.value);
        Unsent::new(self.store.topic(), &self.key, value)
    }

    /// Gives the key at hand the value and the timestamp that `change` makes, and yields them; a value whose bytes are
    /// null as `None`. `change` gets the present value only where `is_read` says so.
    #[inline]
    pub(crate) fn update_selected(
        &mut self,
        is_read: impl FnOnce(Touched) -> bool,
        change: impl FnOnce(Option<Stamped<V>>, Touched) -> (Option<V>, i64),
    ) -> Result<(Option<V>, i64)> {
        let (store, room, mut written) = (&self.store, &mut self.value, (None, 0));
        let slot = &mut written;
        store.write().update(
            &self.key,
            |found, touched| is_read(touched).then(|| value_of(store, found)).transpose(),
            move |found, touched| {
                let (room, (value, timestamp)) = (room, change(found.flatten(), touched));
                room.clear();
                let is_present = encode(&value, &store.context(Part::Value), room)? == Encoded::Present;
                *slot = (value.filter(|_| is_present), timestamp);
                Ok((is_present.then_some(&room[..]), timestamp))
            },
        )?;
        Ok(written)
    }

    /// What was written to the key at hand since the last commit, a deletion with its timestamp too.
    pub(crate) fn uncommitted_selected(&self) -> Result<Option<Stamped<Option<V>>>> {
        let store = self.store.read();
        let Some(Stamped { value, timestamp }) = store.uncommitted(&self.key) else {
            return Ok(None);
        };
        let value = value.map(|bytes| decode(&self.store.context(Part::Value), Some(bytes)));
        Ok(Some(Stamped {
            value: value.transpose()?,
            timestamp,
        }))
    }

    /// Iterates over a range of keys, compared in serialized form; `..` selects all. The store can be
    /// modified during iteration.
    pub fn range(&self, keys: impl RangeBounds<K>, order: Order) -> Result<Entries<K, V>> {
        let bound = |bound: Bound<&K>| -> Result<_> {
            let mut bytes = Vec::new();
            if let Bound::Included(key) | Bound::Excluded(key) = bound {
                encode(key, &self.store.context(Part::Key), &mut bytes)?;
            }
            Ok(bound.map(|_| bytes))
        };
        Ok(self.entries(bound(keys.start_bound())?, bound(keys.end_bound())?, order))
    }

    /// Iterates in ascending order over the entries whose serialized key starts with `prefix`.
    pub fn with_prefix(&self, prefix: &[u8]) -> Entries<K, V> {
        let last = match prefix.iter().rposition(|byte| *byte < u8::MAX) {
            Some(place) => Bound::Excluded([&prefix[..place], &[prefix[place] + 1]].concat()),
            None => Bound::Unbounded,
        };
        self.entries(Bound::Included(prefix.to_vec()), last, Order::Ascending)
    }

    fn entries(&self, first: Bound<Vec<u8>>, last: Bound<Vec<u8>>, order: Order) -> Entries<K, V> {
        Entries(Pages::new(self.store.clone(), first, last, order), PhantomData)
    }
}

fn value_of<V: Storable>(store: &SharedStore, found: Stamped<&[u8]>) -> Result<Stamped<V>> {
    Ok(Stamped {
        value: decode(&store.context(Part::Value), Some(found.value))?,
        timestamp: found.timestamp,
    })
}

/// An iterator over a [`KeyValueStore`], which reads in batches.
pub struct Entries<K, V>(Pages, PhantomData<fn() -> (K, V)>);

impl<K: Storable, V: Storable> Iterator for Entries<K, V> {
    type Item = Result<(K, Stamped<V>)>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.0.next()?;
        let store = &self.0.store;
        Some(found.and_then(|(key, Stamped { value, timestamp })| {
            let value = value_of(
                store,
                Stamped {
                    value: &value,
                    timestamp,
                },
            )?;
            Ok((decode(&store.context(Part::Key), Some(&key))?, value))
        }))
    }
}
