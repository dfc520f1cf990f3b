//! A store of values by key and session. Its changelog is that of Java's session store: the key, then the end and the
//! start of the session in 8 bytes each.

use std::marker::PhantomData;
use std::ops::{RangeBounds, RangeInclusive};
use std::sync::Arc;
use std::time::Duration;

use super::timed::inclusive;
use super::windowed::{SessionWindow, Windowed, millis};
use super::{Layout, Order, Segments, Shape, SharedStore, Slot, Stored, Timed, Walk};
use crate::error::Result;
use crate::record::Storable;

/// The store type for values by key and session; see [`SessionStore`].
#[derive(Debug)]
pub struct BySession<K, V>(Segments, PhantomData<fn() -> (K, V)>);

impl<K, V> BySession<K, V> {
    /// Creates the store type. A session expires when a session that ends `retention` later is written.
    /// Changing the retention restores the store from its changelog.
    pub fn new(retention: Duration) -> BySession<K, V> {
        BySession::of(Segments::new(Shape::Sessions, millis(retention)))
    }

    pub(crate) fn of(segments: Segments) -> BySession<K, V> {
        BySession(segments, PhantomData)
    }
}

impl<K: Storable, V: Storable> Stored for BySession<K, V> {
    type Store = SessionStore<K, V>;

    fn layout(&self) -> Arc<dyn Layout> {
        Arc::new(self.0)
    }

    fn open(&self, store: SharedStore) -> SessionStore<K, V> {
        SessionStore {
            timed: Timed::new(store, self.0),
            types: PhantomData,
        }
    }
}

impl From<SessionWindow> for Slot {
    fn from(session: SessionWindow) -> Slot {
        Slot {
            time: session.end,
            tail: session.start,
        }
    }
}

impl From<Slot> for SessionWindow {
    fn from(slot: Slot) -> SessionWindow {
        SessionWindow {
            start: slot.tail,
            end: slot.time,
        }
    }
}

/// A session store. Times are in milliseconds since the Unix epoch. A value that serializes to null deletes
/// its entry. Keys must not be null. Expired sessions are neither written nor returned.
pub struct SessionStore<K, V> {
    pub(crate) timed: Timed,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Storable, V: Storable> SessionStore<K, V> {
    /// Sets the value of a key in a session.
    pub fn put(&mut self, key: &K, session: SessionWindow, value: &V) -> Result {
        self.timed.select_or_refuse(key)?;
        self.timed.put(session.into(), Some(value), session.end).map(drop)
    }

    /// Deletes a session of a key.
    pub fn delete(&mut self, key: &K, session: SessionWindow) -> Result {
        self.timed.select_or_refuse(key)?;
        self.timed.put::<V>(session.into(), None, session.end).map(drop)
    }

    /// Returns the value of a key in exactly this session.
    pub fn get(&mut self, key: &K, session: SessionWindow) -> Result<Option<V>> {
        match self.timed.select(key)? {
            true => Ok(self.timed.get(session.into())?.map(|stamped| stamped.value)),
            false => Ok(None),
        }
    }

    /// Iterates over the sessions of a key that overlap `times`, ordered by end time; `..` selects all. It
    /// also scans all of the key's sessions that end later.
    pub fn fetch(&self, key: &K, times: impl RangeBounds<i64>, order: Order) -> Result<SessionEntries<K, V>> {
        self.range(RangeInclusive::new(key, key), times, order)
    }

    /// Like [`SessionStore::fetch`], for a range of keys, compared in serialized form. Results are ordered by
    /// segment (half the retention, at least one minute), then by key, then by end time. The store can be
    /// modified during iteration.
    pub fn range(
        &self,
        keys: impl RangeBounds<K>,
        times: impl RangeBounds<i64>,
        order: Order,
    ) -> Result<SessionEntries<K, V>> {
        let (keys, times) = ((keys.start_bound(), keys.end_bound()), inclusive(&times));
        Ok(SessionEntries {
            walk: self.timed.walk(keys, *times.start()..=i64::MAX, order)?,
            latest_start: *times.end(),
            types: PhantomData,
        })
    }
}

/// An iterator over a [`SessionStore`], which reads in batches.
pub struct SessionEntries<K, V> {
    walk: Walk,
    latest_start: i64,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Storable, V: Storable> Iterator for SessionEntries<K, V> {
    type Item = Result<(Windowed<K, SessionWindow>, V)>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self
            .walk
            .next_where(|slot| slot.tail <= self.latest_start)
            .transpose()?;
        Some(found.map(|(key, slot, value)| (Windowed::new(key, slot.into()), value.value)))
    }
}
