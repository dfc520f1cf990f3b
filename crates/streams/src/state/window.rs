//! A store of values by key and window. Its changelog is that of Java's window stores: the key, the start of the window in
//! 8 bytes, and in 4 a sequence that is 0 unless duplicates are kept.

use std::marker::PhantomData;
use std::ops::{RangeBounds, RangeInclusive};
use std::sync::Arc;
use std::time::Duration;

use super::timed::inclusive;
use super::windowed::{TimeWindow, Windowed, millis};
use super::{Layout, Order, Segments, Shape, SharedStore, Slot, Stored, Timed, Walk};
use crate::error::Result;
use crate::record::{Stamped, Storable};

/// The store type for values by key and window start time; see [`WindowStore`].
#[derive(Debug)]
pub struct ByWindow<K, V> {
    segments: Segments,
    size: i64,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K, V> ByWindow<K, V> {
    /// Creates the store type for windows of `size`. A window expires when a window that starts `retention`
    /// later is written. Changing the retention restores the store from its changelog.
    pub fn new(size: Duration, retention: Duration) -> ByWindow<K, V> {
        ByWindow::of(Segments::new(Shape::Windows, millis(retention)), millis(size))
    }

    pub(crate) fn of(segments: Segments, size: i64) -> ByWindow<K, V> {
        ByWindow {
            segments,
            size,
            types: PhantomData,
        }
    }

    /// Retains duplicates: all values of a key and window are kept in insertion order, and none can be
    /// deleted.
    #[must_use]
    pub fn with_duplicates(mut self) -> ByWindow<K, V> {
        self.segments.shape = Shape::Duplicates;
        self
    }
}

impl<K: Storable, V: Storable> Stored for ByWindow<K, V> {
    type Store = WindowStore<K, V>;

    fn layout(&self) -> Arc<dyn Layout> {
        Arc::new(self.segments)
    }

    fn open(&self, store: SharedStore) -> WindowStore<K, V> {
        WindowStore {
            timed: Timed::new(store, self.segments),
            shape: self.segments.shape,
            size: self.size,
            types: PhantomData,
        }
    }
}

/// A window store. Times are in milliseconds since the Unix epoch. A value that serializes to null deletes
/// its entry. Keys must not be null. Expired windows are neither written nor returned.
pub struct WindowStore<K, V> {
    pub(crate) timed: Timed,
    shape: Shape,
    size: i64,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Storable, V: Storable> WindowStore<K, V> {
    /// Sets the value of a key in the window that starts at `start`, with the given event time.
    pub fn put(&mut self, key: &K, start: i64, value: &V, timestamp: i64) -> Result {
        self.timed.select_or_refuse(key)?;
        self.timed.put(Slot::at(start), Some(value), timestamp).map(drop)
    }

    /// Deletes the value of a key in the window that starts at `start`, with the given event time.
    pub fn delete(&mut self, key: &K, start: i64, timestamp: i64) -> Result {
        self.timed.select_or_refuse(key)?;
        self.timed.put::<V>(Slot::at(start), None, timestamp).map(drop)
    }

    /// Returns the value of a key in the window that starts at `start`; with duplicates, the last one.
    pub fn get(&mut self, key: &K, start: i64) -> Result<Option<V>> {
        Ok(self.get_stamped(key, start)?.map(|stamped| stamped.value))
    }

    /// Like [`WindowStore::get`], with the value's timestamp.
    pub fn get_stamped(&mut self, key: &K, start: i64) -> Result<Option<Stamped<V>>> {
        if self.shape == Shape::Duplicates {
            let last = self.fetch(key, start..=start, Order::Descending)?.next();
            return Ok(last.transpose()?.map(|(_, value)| value));
        }
        match self.timed.select(key)? {
            true => self.timed.get(Slot::at(start)),
            false => Ok(None),
        }
    }

    /// Iterates over the windows of a key that start within `starts`, ordered by start time. It scans no
    /// other keys.
    pub fn fetch(&self, key: &K, starts: impl RangeBounds<i64>, order: Order) -> Result<WindowEntries<K, V>> {
        self.range(RangeInclusive::new(key, key), starts, order)
    }

    /// Iterates over the windows that start within a time range, for a range of keys, compared in serialized
    /// form; `.., ..` selects all. Results are ordered by segment (half the retention, at least one minute),
    /// then by key, then by start time. It scans all entries of these keys in those segments. The store can
    /// be modified during iteration.
    pub fn range(
        &self,
        keys: impl RangeBounds<K>,
        starts: impl RangeBounds<i64>,
        order: Order,
    ) -> Result<WindowEntries<K, V>> {
        let keys = (keys.start_bound(), keys.end_bound());
        Ok(WindowEntries {
            walk: self.timed.walk(keys, inclusive(&starts), order)?,
            size: self.size,
            types: PhantomData,
        })
    }
}

/// An iterator over a [`WindowStore`], which reads in batches.
pub struct WindowEntries<K, V> {
    walk: Walk,
    size: i64,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Storable, V: Storable> Iterator for WindowEntries<K, V> {
    type Item = Result<(Windowed<K>, Stamped<V>)>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.walk.next_where(|_| true).transpose()?;
        Some(
            found.map(|(key, slot, value)| (Windowed::new(key, TimeWindow::of(slot.time, self.size)), value)),
        )
    }
}
