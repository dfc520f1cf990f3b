//! A store of values by key and session. Its changelog is that of Java's session store: the key, then the end and the
//! start of the session in 8 bytes each.

use std::marker::PhantomData;
use std::ops::{RangeBounds, RangeInclusive};
use std::sync::Arc;
use std::time::Duration;

use super::timed::inclusive;
use super::{Layout, Order, Segments, Shape, SharedStore, Slot, Stored, Timed, Walk};
use crate::error::Result;
use crate::record::Storable;
use crate::windows::{SessionWindow, Windowed, millis};

/// The kind of store that has values by key and session.
#[derive(Debug)]
pub struct BySession<K, V>(Segments, PhantomData<fn() -> (K, V)>);

impl<K, V> BySession<K, V> {
    /// Each session is kept until one is written that ends `retention` later. A change of the retention has the store
    /// restored from its changelog.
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

/// Values by key and session; times are milliseconds since 1970. A value whose bytes are null deletes; no key is null.
/// What has expired is neither written nor shown.
pub struct SessionStore<K, V> {
    pub(crate) timed: Timed,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Storable, V: Storable> SessionStore<K, V> {
    /// Gives a key a value in a session.
    pub fn put(&mut self, key: &K, session: SessionWindow, value: &V) -> Result {
        self.timed.select_or_refuse(key)?;
        self.timed.put(session.into(), Some(value), session.end).map(drop)
    }

    /// Takes a key's session away.
    pub fn delete(&mut self, key: &K, session: SessionWindow) -> Result {
        self.timed.select_or_refuse(key)?;
        self.timed.put::<V>(session.into(), None, session.end).map(drop)
    }

    /// The value of a key in just this session.
    pub fn get(&mut self, key: &K, session: SessionWindow) -> Result<Option<V>> {
        match self.timed.select(key)? {
            true => Ok(self.timed.get(session.into())?.map(|stamped| stamped.value)),
            false => Ok(None),
        }
    }

    /// The sessions of a key that end at or after the start of `times` and start at or before its end, in the order of
    /// their ends; `..` is all. It reads all of the key's that end later.
    pub fn fetch(&self, key: &K, times: impl RangeBounds<i64>, order: Order) -> Result<SessionEntries<K, V>> {
        self.range(RangeInclusive::new(key, key), times, order)
    }

    /// The same of the keys whose bytes lie between those of the bounds. They come in spans of half the retention, but at
    /// least a minute, and in each by key and then by end. The store may be written to meanwhile.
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

/// Entries of a [`SessionStore`], read some at a time.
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
