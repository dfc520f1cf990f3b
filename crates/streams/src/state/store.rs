//! One store of one task, in bytes: what is committed, and before it what is not.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use client::{Part, Resources, SerdeContext};
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::Layout;
use super::engine::{Bounds, ENTRY_BYTES, Engine, Order, scan_over};
use super::segments::{MARKS, Shape, Slot, Timeline, index_of};
use crate::error::{Result, StreamsError};
use crate::record::Stamped;

/// fjall takes keys of up to 65,535 bytes, and a layout adds some.
const KEY_BYTES_MAX: usize = 65_000;
/// A value lies behind its timestamp.
const TIMESTAMP_BYTES: usize = 8;
/// How many entries an iterator reads at a time.
const PAGE: usize = 256;

/// Whether a write is the first to its key since the task's last flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Touched {
    /// The first write since the last flush.
    First,
    /// The key was already written since the last flush.
    Again,
}

/// A store as its task, the restoration and queries share it. Cheap to clone.
#[derive(Clone)]
pub struct SharedStore(Arc<Shared>);

struct Shared {
    /// What formats take for its topic.
    topic: Arc<str>,
    resources: Resources,
    store: RwLock<Store>,
}

impl SharedStore {
    /// A store whose changelog is `topic`, or would be.
    pub(crate) fn new(
        topic: Arc<str>,
        resources: Resources,
        layout: Arc<dyn Layout>,
        mut engine: Box<dyn Engine>,
    ) -> SharedStore {
        let timeline = layout
            .segments()
            .map(|segments| Timeline::load(segments, &mut *engine));
        let store = RwLock::new(Store {
            timeline,
            layout,
            engine,
            changes: BTreeMap::new(),
            bytes: 0,
            floor: Vec::new(),
        });
        SharedStore(Arc::new(Shared {
            topic,
            resources,
            store,
        }))
    }

    pub(crate) fn topic(&self) -> &Arc<str> {
        &self.0.topic
    }

    pub(crate) fn context(&self, part: Part) -> SerdeContext<'_> {
        SerdeContext {
            topic: &self.0.topic,
            part,
            resources: &self.0.resources,
        }
    }

    /// Not to be held while a record is forwarded: a child may use the same store.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Store> {
        self.0.store.read()
    }

    /// Not to be held while a record is forwarded: a child may use the same store.
    pub(crate) fn write(&self) -> RwLockWriteGuard<'_, Store> {
        self.0.store.write()
    }
}

/// What was written to a key since the last commit.
struct Change {
    /// The timestamp, and behind it the value.
    bytes: Vec<u8>,
    is_deleted: bool,
    /// The changelog was given this.
    is_logged: bool,
}

impl Change {
    fn set(&mut self, value: Option<&[u8]>, timestamp: i64) {
        self.bytes.clear();
        self.bytes
            .reserve_exact(TIMESTAMP_BYTES + value.map_or(0, <[u8]>::len));
        self.bytes.extend_from_slice(&timestamp.to_be_bytes());
        self.bytes.extend_from_slice(value.unwrap_or_default());
        (self.is_deleted, self.is_logged) = (value.is_none(), false);
    }

    fn value(&self) -> Option<Stamped<&[u8]>> {
        (!self.is_deleted).then(|| stamped(&self.bytes))
    }
}

fn stamped(bytes: &[u8]) -> Stamped<&[u8]> {
    let (timestamp, value) = bytes.split_first_chunk().unwrap_or((&[0; TIMESTAMP_BYTES], &[]));
    Stamped {
        value,
        timestamp: i64::from_be_bytes(*timestamp),
    }
}

/// Keys and values as bytes, in the order of the keys.
pub(crate) struct Store {
    layout: Arc<dyn Layout>,
    engine: Box<dyn Engine>,
    changes: BTreeMap<Box<[u8]>, Change>,
    /// About the memory of the changes.
    bytes: usize,
    floor: Vec<u8>,
    /// Where its layout has segments.
    pub(super) timeline: Option<Timeline>,
}

impl Store {
    /// What `read` makes of the value of a key that has not expired.
    #[inline]
    pub(crate) fn get<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(Stamped<&[u8]>) -> Result<T>,
    ) -> Result<Option<T>> {
        match self.shows(key) {
            true => self.get_expired_too(key, read),
            false => Ok(None),
        }
    }

    #[inline]
    fn shows(&self, key: &[u8]) -> bool {
        self.timeline.as_ref().is_none_or(|timeline| timeline.shows(key))
    }

    #[inline]
    pub(super) fn get_expired_too<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(Stamped<&[u8]>) -> Result<T>,
    ) -> Result<Option<T>> {
        if let Some(change) = self.changes.get(key) {
            return change.value().map(read).transpose();
        }
        let (mut read, mut found) = (Some(read), None);
        if key.len() <= KEY_BYTES_MAX {
            let mut visit = |bytes: &[u8]| found = read.take().map(|read| read(stamped(bytes)));
            self.engine.get(key, &mut visit)?;
        }
        found.transpose()
    }

    /// Writes a value, or with `None` deletes it.
    pub(crate) fn put(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Result<Touched> {
        if let Some(change) = self.changes.get_mut(key) {
            let (touched, before) = (change.is_logged, change.bytes.capacity());
            change.set(value, timestamp);
            self.bytes += change.bytes.capacity() - before;
            return Ok(if touched { Touched::First } else { Touched::Again });
        }
        self.engine.check_writable()?;
        if key.len() > KEY_BYTES_MAX {
            let words = format!(
                "store key of {} bytes exceeds the limit of {KEY_BYTES_MAX} bytes",
                key.len()
            );
            return Err(StreamsError::application(words));
        }
        let mut change = Change {
            bytes: Vec::new(),
            is_deleted: false,
            is_logged: false,
        };
        change.set(value, timestamp);
        self.bytes += ENTRY_BYTES + key.len() + change.bytes.capacity();
        self.changes.insert(key.into(), change);
        Ok(Touched::First)
    }

    /// Reads a key and writes it, with one search where it was written since the last commit. `write` gets what `read`
    /// made of the value, and yields the new one and its timestamp.
    #[inline]
    pub(crate) fn update<'a, T>(
        &mut self,
        key: &[u8],
        read: impl FnOnce(Stamped<&[u8]>, Touched) -> Result<T>,
        write: impl FnOnce(Option<T>, Touched) -> Result<(Option<&'a [u8]>, i64)>,
    ) -> Result {
        let Some(change) = self.changes.get_mut(key) else {
            let found = self.get(key, |found| read(found, Touched::First))?;
            let (value, timestamp) = write(found, Touched::First)?;
            return self.put(key, value, timestamp).map(drop);
        };
        let touched = if change.is_logged {
            Touched::First
        } else {
            Touched::Again
        };
        let found = change.value().map(|found| read(found, touched)).transpose()?;
        let (value, timestamp) = write(found, touched)?;
        let before = change.bytes.capacity();
        change.set(value, timestamp);
        self.bytes += change.bytes.capacity() - before;
        Ok(())
    }

    /// What was written to a key since the last commit, a deletion with its timestamp too.
    pub(crate) fn uncommitted(&self, key: &[u8]) -> Option<Stamped<Option<&[u8]>>> {
        self.changes.get(key).map(|change| Stamped {
            value: change.value().map(|stamped| stamped.value),
            timestamp: stamped(&change.bytes).timestamp,
        })
    }

    /// [`Store::put`] that keeps the time and the index of a store with segments.
    #[inline]
    pub(super) fn put_timed(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Result {
        let touched = self.put(key, value, timestamp)?;
        let Some(timeline) = &mut self.timeline else {
            return Ok(());
        };
        timeline.note(Slot::of(key), timestamp);
        if timeline.segments.is_indexed {
            let index = index_of(key);
            let is_listed = touched == Touched::Again
                && self
                    .changes
                    .get(&index[..])
                    .is_some_and(|change| !change.is_deleted);
            if value.is_none() || !is_listed {
                self.put_unlogged(index.into(), value.map(|_| &[][..]));
            }
        }
        Ok(())
    }

    /// Writes what follows from the entries, and is in no changelog.
    fn put_unlogged(&mut self, key: Box<[u8]>, value: Option<&[u8]>) {
        let change = Change {
            bytes: [&[0; TIMESTAMP_BYTES], value.unwrap_or_default()].concat(),
            is_deleted: value.is_none(),
            is_logged: true,
        };
        let bytes = ENTRY_BYTES + key.len() + change.bytes.len();
        if self.changes.insert(key, change).is_none() {
            self.bytes += bytes;
        }
    }

    /// [`Store::scan`] of a range of which the engine is known to have nothing.
    #[inline]
    pub(super) fn scan_changes(
        &self,
        bounds: Bounds<'_>,
        order: Order,
        mut visit: impl FnMut(&[u8], Stamped<&[u8]>) -> ControlFlow<()>,
    ) {
        if !is_empty(bounds) {
            let mut changes = self.changes.range::<[u8], _>(bounds);
            while let Some((key, change)) = order.next(&mut changes)
                && change.value().is_none_or(|value| visit(key, value).is_continue())
            {}
        }
    }

    /// Shows the entries of a range until `visit` has enough.
    pub(crate) fn scan(
        &self,
        bounds: Bounds<'_>,
        order: Order,
        mut visit: impl FnMut(&[u8], Stamped<&[u8]>) -> ControlFlow<()>,
    ) -> Result {
        let bounds = (
            storable(bounds.0, Bound::Excluded),
            storable(bounds.1, Bound::Included),
        );
        if is_empty(bounds) {
            return Ok(());
        }
        let changes = self.changes.range::<[u8], _>(bounds);
        scan_over(
            changes.map(|(key, change)| (&**key, (!change.is_deleted).then_some(&*change.bytes))),
            order,
            |committed| self.engine.scan(bounds, order, committed),
            |key, bytes| visit(key, stamped(bytes)),
        )
    }

    /// What it has without the changes.
    pub(crate) fn committed(&self) -> &dyn Engine {
        &*self.engine
    }

    /// About the memory of what is not committed.
    pub(crate) fn uncommitted_bytes(&self) -> usize {
        self.bytes
    }

    /// Shows what the changelog lacks, each key once and as the changelog has it: key, value, timestamp.
    pub(crate) fn log_changes(&mut self, mut log: impl FnMut(&[u8], Option<&[u8]>, i64)) {
        let mut logged = Vec::new();
        // A crash may keep only the beginning: sessions that were merged must not be gone before the new one is there.
        let has_sessions = self
            .layout
            .segments()
            .is_some_and(|it| it.shape == Shape::Sessions);
        let passes: &[bool] = if has_sessions { &[false, true] } else { &[true] };
        for &takes_deletions in passes {
            for (key, change) in &mut self.changes {
                if (takes_deletions || !change.is_deleted) && !std::mem::replace(&mut change.is_logged, true)
                {
                    logged.clear();
                    self.layout.changelog_key(key, &mut logged);
                    let value = change.value().map(|stamped| stamped.value);
                    log(&logged, value, stamped(&change.bytes).timestamp);
                }
            }
        }
    }

    /// Takes a record of the changelog; [`Store::commit`] follows.
    pub(crate) fn restore(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Result {
        let mut stored = Vec::with_capacity(key.len() + 16);
        self.layout.stored_key(key, &mut stored)?;
        self.put_timed(&stored, value, timestamp)
    }

    /// The changes count: the engine gets them, and `checkpoint`, which says how far the changelog is in it then.
    pub(crate) fn commit(&mut self, checkpoint: &[u8]) -> Result {
        if let Some(timeline) = &mut self.timeline {
            timeline.check()?;
            if let Some(marks) = timeline.commit() {
                self.put_unlogged(MARKS.into(), Some(&marks));
            }
        }
        self.bytes = 0;
        let changes = std::mem::take(&mut self.changes).into_iter();
        let mut writes = changes.map(|(key, change)| (key, (!change.is_deleted).then_some(change.bytes)));
        self.engine.apply(&mut writes, checkpoint)
    }

    /// Brings what is committed to the disk, so that a crash leaves less to be restored.
    pub(crate) fn persist(&mut self) -> Result {
        self.engine.persist()
    }

    /// The changes never were.
    pub(crate) fn abort(&mut self) {
        self.bytes = 0;
        self.changes.clear();
        self.timeline.iter_mut().for_each(Timeline::abort);
    }

    /// Lets go what is too old at a stream time that is committed.
    pub(crate) fn expire(&mut self, stream_time: i64) {
        // A store's own time lags behind its task's where not every record reaches it.
        let own = self
            .timeline
            .as_ref()
            .map_or(i64::MAX, |timeline| timeline.observed);
        if let Some(floor) = self.layout.floor(stream_time.min(own))
            && floor > self.floor
        {
            self.engine.expire(&floor);
            self.floor = floor;
        }
    }

    /// What the last [`Store::commit`] was given; empty before the first.
    pub(crate) fn checkpoint(&self) -> Result<Vec<u8>> {
        self.engine.checkpoint()
    }

    /// Forgets everything.
    pub(crate) fn clear(&mut self) -> Result {
        self.abort();
        self.floor.clear();
        self.timeline.iter_mut().for_each(Timeline::clear);
        self.engine.clear()
    }
}

/// A bound that no engine refuses, and that takes the same keys: none is longer than what `cut` gets.
fn storable<'a>(bound: Bound<&'a [u8]>, cut: fn(&'a [u8]) -> Bound<&'a [u8]>) -> Bound<&'a [u8]> {
    match bound {
        Bound::Included(key) | Bound::Excluded(key) if key.len() > KEY_BYTES_MAX => {
            cut(&key[..KEY_BYTES_MAX])
        }
        bound => bound,
    }
}

/// A map panics on such a range.
fn is_empty(bounds: Bounds<'_>) -> bool {
    match bounds {
        (Bound::Included(first), Bound::Included(last)) => first > last,
        (Bound::Included(first) | Bound::Excluded(first), Bound::Included(last) | Bound::Excluded(last)) => {
            first >= last
        }
        _ => false,
    }
}

/// The entries of a range that have not expired, read a page at a time: the store is not locked between them, and may be written to.
pub(crate) struct Pages {
    pub(crate) store: SharedStore,
    /// What is still to be read; `None` behind the last page.
    rest: Option<[Bound<Vec<u8>>; 2]>,
    order: Order,
    page: VecDeque<(Vec<u8>, Stamped<Vec<u8>>)>,
}

impl Pages {
    pub(crate) fn new(
        store: SharedStore,
        first: Bound<Vec<u8>>,
        last: Bound<Vec<u8>>,
        order: Order,
    ) -> Pages {
        Pages {
            store,
            rest: Some([first, last]),
            order,
            page: VecDeque::new(),
        }
    }

    fn turn(&mut self) -> Result {
        let Some(mut rest) = self.rest.take() else {
            return Ok(());
        };
        let [first, last] = rest.each_ref().map(|bound| bound.as_ref().map(Vec::as_slice));
        let store = self.store.read();
        // What has expired may lie in the engine for long.
        let floor = store.timeline.as_ref().map(Timeline::floor);
        let first = match (first, &floor) {
            (Bound::Included(key) | Bound::Excluded(key), Some(floor)) if key < &floor[..] => {
                Bound::Included(&floor[..])
            }
            _ => first,
        };
        store.scan((first, last), self.order, |key, found| {
            if !store.shows(key) {
                return ControlFlow::Continue(());
            }
            let (value, timestamp) = (found.value.to_vec(), found.timestamp);
            self.page.push_back((key.to_vec(), Stamped { value, timestamp }));
            match self.page.len() {
                PAGE => ControlFlow::Break(()),
                _ => ControlFlow::Continue(()),
            }
        })?;
        if let Some((key, _)) = self.page.get(PAGE - 1) {
            rest[usize::from(self.order == Order::Descending)] = Bound::Excluded(key.clone());
            self.rest = Some(rest);
        }
        Ok(())
    }
}

impl Iterator for Pages {
    type Item = Result<(Vec<u8>, Stamped<Vec<u8>>)>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.page.is_empty()
            && let Err(error) = self.turn()
        {
            return Some(Err(error));
        }
        self.page.pop_front().map(Ok)
    }
}

#[cfg(test)]
mod tests;
