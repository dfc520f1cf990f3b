//! What window stores and session stores share: entries by key and [`Slot`], of which none is shown that has expired.

use std::ops::{Bound, ControlFlow, RangeBounds, RangeInclusive};

use client::{Encoded, Part};

use super::segments::{self, Marks, Segments, Shape, Slot, Timeline};
use super::{Order, Pages, SharedStore, Store, Unsent};
use crate::error::{Result, StreamsError};
use crate::record::{Stamped, Storable, decode, encode};

/// Who is shown entries until it has enough.
pub(crate) type VisitSlots<'a> = &'a mut dyn FnMut(Slot, Stamped<&[u8]>) -> ControlFlow<()>;

/// A store that goes by time, and the key at hand.
pub(crate) struct Timed {
    store: SharedStore,
    segments: Segments,
    key: Vec<u8>,
    /// The bytes of the last value that was put.
    value: Vec<u8>,
    /// Room for stored keys.
    stored: [Vec<u8>; 2],
}

fn timeline(store: &Store) -> &Timeline {
    store.timeline.as_ref().expect("its layout has segments")
}

impl Timed {
    pub(super) fn new(store: SharedStore, segments: Segments) -> Timed {
        Timed {
            store,
            segments,
            key: Vec::new(),
            value: Vec::new(),
            stored: Default::default(),
        }
    }

    /// Makes a key the one at hand; false where it is null.
    #[inline]
    pub(crate) fn select<K: Storable>(&mut self, key: &K) -> Result<bool> {
        self.key.clear();
        Ok(encode(key, &self.store.context(Part::Key), &mut self.key)? == Encoded::Present)
    }

    /// The same for a write.
    pub(super) fn select_or_refuse<K: Storable>(&mut self, key: &K) -> Result {
        if self.select(key)? {
            return Ok(());
        }
        let words = format!("the store for `{}` does not accept null keys", self.store.topic());
        Err(StreamsError::application(words))
    }

    pub(crate) fn key(&self) -> &[u8] {
        &self.key
    }

    /// Makes a value the one at hand; false where it is null.
    #[inline]
    pub(crate) fn select_value<V: Storable>(&mut self, value: &V) -> Result<bool> {
        self.value.clear();
        Ok(encode(value, &self.store.context(Part::Value), &mut self.value)? == Encoded::Present)
    }

    pub(crate) fn value(&self) -> &[u8] {
        &self.value
    }

    #[inline]
    pub(crate) fn decode<T: Storable>(&self, part: Part, bytes: &[u8]) -> Result<T> {
        decode(&self.store.context(part), Some(bytes))
    }

    fn decode_stamped<V: Storable>(&self, found: Stamped<&[u8]>) -> Result<Stamped<V>> {
        Ok(Stamped {
            value: self.decode(Part::Value, found.value)?,
            timestamp: found.timestamp,
        })
    }

    /// What the store has for the key at hand and a slot: a name for that entry.
    #[inline]
    pub(crate) fn stored_key(&mut self, slot: Slot) -> &[u8] {
        self.stored[0].clear();
        self.segments.entry(&self.key, slot, &mut self.stored[0]);
        &self.stored[0]
    }

    /// The value of a stored key, though it has expired since the last commit.
    pub(crate) fn get_stored<V: Storable>(&self, stored: &[u8]) -> Result<Option<Stamped<V>>> {
        self.store
            .read()
            .get_expired_too(stored, |found| self.decode_stamped(found))
    }

    /// The entry of a stored key, for a dead letter.
    pub(crate) fn unsent(&self, stored: &[u8]) -> Unsent {
        let mut key = Vec::new();
        segments::unescape(stored, &mut key);
        let value = self
            .store
            .read()
            .get_expired_too(stored, |found| Ok(found.value.to_vec()));
        Unsent::new(self.store.topic(), &key, value.ok().flatten().as_deref())
    }

    #[inline]
    pub(crate) fn get<V: Storable>(&mut self, slot: Slot) -> Result<Option<Stamped<V>>> {
        self.read(slot, |timed, found| timed.decode_stamped(found))
    }

    /// What `read` makes of the value that the key at hand has in a slot.
    #[inline]
    pub(crate) fn read<T>(
        &mut self,
        slot: Slot,
        read: impl FnOnce(&Timed, Stamped<&[u8]>) -> Result<T>,
    ) -> Result<Option<T>> {
        self.stored_key(slot);
        let store = self.store.read();
        if timeline(&store).live(slot.time..=slot.time).is_empty() {
            return Ok(None);
        }
        store.get(&self.stored[0], |found| read(self, found))
    }

    /// Gives the key at hand a value, or deletes it. Yields the slot; `None` where nothing is written.
    #[inline]
    pub(crate) fn put<V: Storable>(
        &mut self,
        slot: Slot,
        value: Option<&V>,
        timestamp: i64,
    ) -> Result<Option<Slot>> {
        match value {
            Some(value) if self.select_value(value)? => self.put_selected(slot, timestamp),
            _ if self.segments.shape == Shape::Duplicates => Ok(None),
            _ => self.write(slot, None, timestamp),
        }
    }

    /// The same with the value at hand.
    pub(crate) fn put_selected(&mut self, slot: Slot, timestamp: i64) -> Result<Option<Slot>> {
        self.write(slot, Some(()), timestamp)
    }

    fn write(&mut self, mut slot: Slot, value: Option<()>, timestamp: i64) -> Result<Option<Slot>> {
        let mut store = self.store.write();
        let timeline = timeline(&store);
        timeline.check()?;
        if slot.time < timeline.oldest() {
            return Ok(None);
        }
        if self.segments.shape == Shape::Duplicates {
            slot.tail = timeline.next_sequence();
        }
        let stored = &mut self.stored[0];
        stored.clear();
        self.segments.entry(&self.key, slot, stored);
        store.put_timed(stored, value.map(|()| &self.value[..]), timestamp)?;
        Ok(Some(slot))
    }

    /// Shows the entries of the key at hand in a range of times. The engine is not asked for what it cannot have.
    pub(crate) fn visit(
        &mut self,
        times: RangeInclusive<i64>,
        order: Order,
        visit: VisitSlots<'_>,
    ) -> Result {
        let store = self.store.read();
        let times = timeline(&store).live(times);
        let committed_top = timeline(&store).committed.top;
        let mut left = self.segments.of_times(&times);
        let mut flow = ControlFlow::Continue(());
        while flow.is_continue()
            && let Some(segment) = next_segment(&store, &mut left, order)?
        {
            let slots = [Slot::at(*times.start()), Slot::last_at(*times.end())];
            for (stored, slot) in self.stored.iter_mut().zip(slots) {
                stored.clear();
                segments::entry_in(segment, &self.key, slot, stored);
            }
            let [first, last] = self.stored.each_ref().map(|stored| Bound::Included(&stored[..]));
            let each = |stored: &[u8], found: Stamped<&[u8]>| {
                flow = visit(Slot::of(stored), found);
                flow
            };
            if *times.start() > committed_top || segment > self.segments.segment_of(committed_top) {
                store.scan_changes((first, last), order, each);
            } else {
                store.scan((first, last), order, each)?;
            }
        }
        Ok(())
    }

    /// Puts into `found` the entries of the key at hand that `wanted` takes, until that has enough.
    pub(crate) fn collect<V: Storable>(
        &mut self,
        (times, order): (RangeInclusive<i64>, Order),
        found: &mut Vec<(Slot, Stamped<V>)>,
        mut wanted: impl FnMut(Slot) -> ControlFlow<bool, bool>,
    ) -> Result {
        found.clear();
        let (store, mut failure) = (self.store.clone(), None);
        self.visit(times, order, &mut |slot, Stamped { value, timestamp }| {
            let verdict = wanted(slot);
            if let ControlFlow::Break(true) | ControlFlow::Continue(true) = verdict {
                match decode(&store.context(Part::Value), Some(value)) {
                    Ok(value) => found.push((slot, Stamped { value, timestamp })),
                    Err(error) => failure = Some(error),
                }
            }
            match verdict.is_break() || failure.is_some() {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        })?;
        failure.map_or(Ok(()), Err)
    }

    /// The entries of a range of keys and a range of times: segment by segment, and by key and slot in each.
    pub(crate) fn walk<K: Storable>(
        &self,
        keys: (Bound<&K>, Bound<&K>),
        times: RangeInclusive<i64>,
        order: Order,
    ) -> Result<Walk> {
        let mut is_null = false;
        let mut bound = |bound: Bound<&K>| -> Result<_> {
            let mut bytes = Vec::new();
            if let Bound::Included(key) | Bound::Excluded(key) = bound {
                is_null |= encode(key, &self.store.context(Part::Key), &mut bytes)? == Encoded::Null;
            }
            Ok(bound.map(|_| bytes))
        };
        let keys = Some([bound(keys.0)?, bound(keys.1)?]);
        let times = if is_null { -1..=-1 } else { times };
        Ok(self.start_walk(keys, times, order))
    }

    /// The entries of a range of times in the order of their times, by the index.
    pub(crate) fn walk_by_time(&self, times: RangeInclusive<i64>) -> Walk {
        self.start_walk(None, times, Order::Ascending)
    }

    fn start_walk(
        &self,
        keys: Option<[Bound<Vec<u8>>; 2]>,
        times: RangeInclusive<i64>,
        order: Order,
    ) -> Walk {
        let times = timeline(&self.store.read()).live(times);
        Walk {
            timed: Timed::new(self.store.clone(), self.segments),
            left: self.segments.of_times(&times),
            keys,
            times,
            order,
            pages: None,
        }
    }

    /// The least time of an entry from a time on, by the index.
    pub(crate) fn first_time(&self, from: i64) -> Result<Option<i64>> {
        let store = self.store.read();
        let times = timeline(&store).live(from..=i64::MAX);
        let (mut left, mut found) = (self.segments.of_times(&times), None);
        while found.is_none()
            && let Some(segment) = next_segment(&store, &mut left, Order::Ascending)?
        {
            let [first, last] = [*times.start(), -1].map(|time| segments::index_at(segment, time));
            let bounds = (Bound::Included(&first[..]), Bound::Excluded(&last[..]));
            store.scan(bounds, Order::Ascending, |index, _| {
                found = Some(Slot::of(&segments::indexed_by(index)).time);
                ControlFlow::Break(())
            })?;
        }
        Ok(found)
    }

    /// The least time that has not expired.
    #[inline]
    pub(crate) fn oldest(&self) -> i64 {
        timeline(&self.store.read()).oldest()
    }

    /// Takes the store's time back to the time from which its task goes on, and yields its marks. Without transactions a
    /// changelog can be ahead of the committed offsets, and what is processed again must not seem late for that.
    pub(crate) fn resume(&self, time: i64) -> Marks {
        let mut store = self.store.write();
        if let Some(timeline) = &mut store.timeline {
            timeline.observed = timeline.observed.min(time);
        }
        timeline(&store).marks
    }
}

impl Segments {
    #[inline]
    fn of_times(&self, times: &RangeInclusive<i64>) -> RangeInclusive<i64> {
        let last = if times.is_empty() {
            -1
        } else {
            self.segment_of(*times.end())
        };
        self.segment_of(*times.start())..=last
    }
}

/// Takes the next of some segments. Where they are many, those that do not exist are passed over.
#[inline]
fn next_segment(store: &Store, left: &mut RangeInclusive<i64>, order: Order) -> Result<Option<i64>> {
    if left.end() - left.start() > 3 {
        let [first, last] = [*left.start(), left.end() + 1].map(i64::to_be_bytes);
        let mut found = None;
        store.scan(
            (Bound::Included(&first), Bound::Excluded(&last)),
            order,
            |stored, _| {
                found = Some(segments::number(stored, 0));
                ControlFlow::Break(())
            },
        )?;
        *left = match (found, order) {
            (None, _) => return Ok(None),
            (Some(found), Order::Ascending) => found..=*left.end(),
            (Some(found), Order::Descending) => *left.start()..=found,
        };
    }
    Ok(order.next(left))
}

/// Both ends of a range of milliseconds.
pub(super) fn inclusive(times: &impl RangeBounds<i64>) -> RangeInclusive<i64> {
    let end = |bound: Bound<&i64>, step: i64, all: i64| match bound {
        Bound::Included(time) => *time,
        Bound::Excluded(time) => time.saturating_add(step),
        Bound::Unbounded => all,
    };
    end(times.start_bound(), 1, 0)..=end(times.end_bound(), -1, i64::MAX)
}

/// Entries that are read some at a time: the store may be written to meanwhile.
pub(crate) struct Walk {
    /// Its key at hand is that of the last entry.
    timed: Timed,
    /// `None` where it goes by the index.
    keys: Option<[Bound<Vec<u8>>; 2]>,
    times: RangeInclusive<i64>,
    order: Order,
    /// The segments that it has not begun.
    left: RangeInclusive<i64>,
    pages: Option<Pages>,
}

impl Walk {
    /// The next entry whose slot is wanted.
    pub(crate) fn next_where<K: Storable, V: Storable>(
        &mut self,
        wanted: impl Fn(Slot) -> bool,
    ) -> Result<Option<(K, Slot, Stamped<V>)>> {
        while let Some((slot, found)) = self.step()? {
            if wanted(slot) {
                let (key, value) = self.decoded(&found)?;
                return Ok(Some((key, slot, value)));
            }
        }
        Ok(None)
    }

    /// The key and the value of what [`Walk::step`] has just yielded.
    pub(crate) fn decoded<K: Storable, V: Storable>(
        &self,
        found: &Stamped<Vec<u8>>,
    ) -> Result<(K, Stamped<V>)> {
        let key = self.timed.decode(Part::Key, &self.timed.key)?;
        let (value, timestamp) = (self.timed.decode(Part::Value, &found.value)?, found.timestamp);
        Ok((key, Stamped { value, timestamp }))
    }

    /// The same for a dead letter.
    pub(crate) fn unsent(&self, value: &[u8]) -> Unsent {
        Unsent::new(self.timed.store.topic(), &self.timed.key, Some(value))
    }

    /// The next entry, its value as bytes.
    pub(crate) fn step(&mut self) -> Result<Option<(Slot, Stamped<Vec<u8>>)>> {
        loop {
            let Some((mut stored, mut found)) = self.pages.as_mut().and_then(Pages::next).transpose()? else {
                let Some(segment) = next_segment(&self.timed.store.read(), &mut self.left, self.order)?
                else {
                    return Ok(None);
                };
                let [first, last] = self.bounds(segment);
                self.pages = Some(Pages::new(self.timed.store.clone(), first, last, self.order));
                continue;
            };
            if self.keys.is_none() {
                stored = segments::indexed_by(&stored);
                let copy = |Stamped { value, timestamp }: Stamped<&[u8]>| {
                    let value = value.to_vec();
                    Ok(Stamped { value, timestamp })
                };
                let Some(entry) = self.timed.store.read().get(&stored, copy)? else {
                    continue;
                };
                found = entry;
            }
            let slot = Slot::of(&stored);
            if self.times.contains(&slot.time) {
                self.timed.key.clear();
                segments::unescape(&stored, &mut self.timed.key);
                return Ok(Some((slot, found)));
            }
        }
    }

    fn bounds(&self, segment: i64) -> [Bound<Vec<u8>>; 2] {
        let (from, to) = (*self.times.start(), *self.times.end());
        let Some([first, last]) = &self.keys else {
            let index = |time| segments::index_at(segment, time);
            return [
                Bound::Included(index(from)),
                Bound::Excluded(index(to.wrapping_add(1))),
            ];
        };
        let end = |bound: &Bound<Vec<u8>>, inside: Slot, outside: Slot, all: Vec<u8>| {
            let mut stored = Vec::new();
            match bound {
                Bound::Included(key) => segments::entry_in(segment, key, inside, &mut stored),
                Bound::Excluded(key) => segments::entry_in(segment, key, outside, &mut stored),
                Bound::Unbounded => return Bound::Excluded(all),
            }
            bound.as_ref().map(|_| stored)
        };
        let [before, behind] = segments::around_entries(segment);
        [
            end(first, Slot::at(from), Slot::last_at(-1), before),
            end(last, Slot::last_at(to), Slot::at(0), behind),
        ]
    }
}

#[cfg(test)]
mod tests;
