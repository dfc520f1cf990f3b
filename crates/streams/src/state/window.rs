//! A store of values by key and window. Its changelog is that of Java's window stores: the key, the start of the window in
//! 8 bytes, and in 4 a sequence that is 0 unless duplicates are kept.

use std::marker::PhantomData;
use std::ops::{RangeBounds, RangeInclusive};
use std::sync::Arc;
use std::time::Duration;

use super::timed::inclusive;
use super::{Layout, Order, Segments, Shape, SharedStore, Slot, Stored, Timed, Walk};
use crate::error::Result;
use crate::record::{Stamped, Storable};
use crate::windows::{TimeWindow, Windowed, millis};

/// The kind of store that has values by key and by the start of a window.
#[derive(Debug)]
pub struct ByWindow<K, V> {
    segments: Segments,
    size: i64,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K, V> ByWindow<K, V> {
    /// Windows of a size, each kept until one is written that starts `retention` later. A change of the retention has
    /// the store restored from its changelog.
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

    /// Has every value kept beside the others of its key and window, in the order in which they were put. None can be
    /// deleted then.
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

/// Values by key and window; times are milliseconds since 1970. A value whose bytes are null deletes; no key is null.
/// What has expired is neither written nor shown.
pub struct WindowStore<K, V> {
    pub(crate) timed: Timed,
    shape: Shape,
    size: i64,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Storable, V: Storable> WindowStore<K, V> {
    /// Gives a key a value in the window of a start, as of the time of an event.
    pub fn put(&mut self, key: &K, start: i64, value: &V, timestamp: i64) -> Result {
        self.timed.select_or_refuse(key)?;
        self.timed.put(Slot::at(start), Some(value), timestamp).map(drop)
    }

    /// Takes away a key's value in the window of a start, as of the time of an event.
    pub fn delete(&mut self, key: &K, start: i64, timestamp: i64) -> Result {
        self.timed.select_or_refuse(key)?;
        self.timed.put::<V>(Slot::at(start), None, timestamp).map(drop)
    }

    /// The value of a key in the window of a start; of duplicates the last.
    pub fn get(&mut self, key: &K, start: i64) -> Result<Option<V>> {
        Ok(self.get_stamped(key, start)?.map(|stamped| stamped.value))
    }

    /// The same, and the time of the event that made it.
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

    /// The windows of a key that start in a range, in the order of their starts. It reads no other key's.
    pub fn fetch(&self, key: &K, starts: impl RangeBounds<i64>, order: Order) -> Result<WindowEntries<K, V>> {
        self.range(RangeInclusive::new(key, key), starts, order)
    }

    /// The windows that start in a range, of the keys whose bytes lie between those of the bounds; `.., ..` is all. They
    /// come in spans of half the retention, but at least a minute, and in each by key and then by start; it reads all that
    /// the keys have in these spans. The store may be written to meanwhile.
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

/// Entries of a [`WindowStore`], read some at a time.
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
