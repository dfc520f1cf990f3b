//! The memory through which consumers read the bucket. Kafka: `RemoteLogReader`, `DelayedRemoteFetch` and `RemoteIndexCache`.
//!
//! A read never waits: a miss queues a [`Load`], and the reader is woken when that is done. So a load outlives its fetch, and all
//! partitions of a fetch load at once. Memory is reserved before the request and released with the last response that uses it.

mod load;
mod read;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use model::Offset;

use crate::error::TierError;
use load::{CachedIndex, Content};
pub use load::{Load, Loaded};
pub use read::{Lookup, RemoteRecords};

/// Nothing is evicted for this long after it was loaded, unless it was read to its end.
const PROTECTED_MS: i64 = 2_000;
/// What nobody has used for this long is dropped.
const IDLE_MS: i64 = 30_000;
/// How long a failure is remembered instead of asking the bucket again.
const FAILED_MS: i64 = 500;
/// Beyond this many queued loads a miss queues nothing, and the reader asks again.
const QUEUED_MAX: usize = 10_000;
/// The most readers that one load wakes. The others ask again after their wait.
const WAITERS_MAX: usize = 1_024;

/// A block by its end offset, or the index with [`Offset::NONE`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    nonce: u64,
    /// A read replica's blocks have other leader epochs.
    is_read_replica: bool,
    end: Offset,
}

/// Reserved memory.
#[derive(Debug)]
struct Room(Arc<AtomicUsize>, usize);

impl Drop for Room {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Ordering::Relaxed);
    }
}

/// A verified block.
#[derive(Clone, Debug)]
struct Block {
    bytes: Bytes,
    index: Arc<CachedIndex>,
    number: usize,
    /// The size of the load that brought it. The read-ahead doubles that.
    loaded_bytes: usize,
}

#[derive(Debug)]
enum Entry<W> {
    Loading(Vec<W>),
    /// With the time from which it may be evicted.
    Done(Result<Content, TierError>, i64),
}

/// See the module. `W` wakes a reader.
#[derive(Debug)]
pub struct Cache<W> {
    capacity: usize,
    used: Arc<AtomicUsize>,
    entries: BTreeMap<Key, Entry<W>>,
    /// The entries that are done, in the order of their eviction.
    evictable: BTreeSet<(i64, Key)>,
    /// Loads that have their room, and those that wait for it.
    ready: VecDeque<(Load, Room)>,
    waiting: VecDeque<Load>,
    /// The size of the indexes that waiting loads keep alive. It stays within half the capacity, so the first always gets room.
    pinned: usize,
}

impl<W> Cache<W> {
    /// A cache of up to this many bytes.
    pub fn new(capacity: usize) -> Cache<W> {
        Cache {
            capacity,
            used: Arc::default(),
            entries: BTreeMap::new(),
            evictable: BTreeSet::new(),
            ready: VecDeque::new(),
            waiting: VecDeque::new(),
            pinned: 0,
        }
    }

    /// The bytes that are cached, being loaded or being sent.
    pub fn used_bytes(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    /// The number of loads that have not started.
    pub fn queued(&self) -> usize {
        self.ready.len() + self.waiting.len()
    }

    /// The next load to run. While loads are queued but there is no room, the host asks again soon.
    pub fn next_load(&mut self, now_ms: i64) -> Option<Load> {
        let (load, room) = match self.ready.pop_front() {
            Some(ready) => ready,
            None => {
                let room = self.reserve(self.waiting.front()?.bytes(), now_ms)?;
                let load = self.waiting.pop_front()?;
                self.pinned -= self.room_for(load.pinned_bytes());
                (load, room)
            }
        };
        Some(load.with_room(room))
    }

    /// Stores the result of a load. Returns the readers to wake, or after a transient failure none: they wait their time.
    pub fn finish(&mut self, loaded: Loaded, now_ms: i64) -> Vec<W> {
        let mut woken = Vec::new();
        for (key, result) in loaded.parts {
            let is_transient = result.as_ref().is_err_and(TierError::is_transient);
            let until_ms = now_ms.saturating_add(if result.is_ok() { PROTECTED_MS } else { FAILED_MS });
            self.evictable.insert((until_ms, key));
            if let Some(Entry::Loading(waiters)) = self.entries.insert(key, Entry::Done(result, until_ms)) {
                woken.extend(waiters.into_iter().filter(|_| !is_transient));
            }
        }
        woken
    }

    /// Drops what is idle.
    pub fn expire(&mut self, now_ms: i64) {
        while self.evict_one(now_ms.saturating_sub(IDLE_MS)) {}
    }

    fn evict_one(&mut self, now_ms: i64) -> bool {
        let Some(&(from_ms, key)) = self.evictable.first().filter(|(from_ms, _)| *from_ms <= now_ms) else {
            return false;
        };
        self.evictable.remove(&(from_ms, key));
        self.entries.remove(&key).is_some()
    }

    /// What is larger than half the cache counts as half.
    fn room_for(&self, bytes: usize) -> usize {
        bytes.min(self.capacity / 2)
    }

    fn reserve(&mut self, bytes: usize, now_ms: i64) -> Option<Room> {
        let bytes = self.room_for(bytes);
        while self.used_bytes() + bytes > self.capacity {
            if !self.evict_one(now_ms) {
                return None;
            }
        }
        self.used.fetch_add(bytes, Ordering::Relaxed);
        Some(Room(Arc::clone(&self.used), bytes))
    }

    /// Queues a load that a reader waits for.
    fn demand(&mut self, load: Load, waiter: W, now_ms: i64) {
        let (first, mut waiter) = (load.keys().next(), Some(waiter));
        if let Err(load) = self.start(load, now_ms) {
            let pinned = self.pinned + self.room_for(load.pinned_bytes());
            if self.queued() >= QUEUED_MAX || pinned > self.capacity / 2 {
                return;
            }
            self.pinned = pinned;
            self.entries
                .extend(load.keys().map(|key| (key, Entry::Loading(Vec::new()))));
            self.waiting.push_back(*load);
        }
        if let Some(Entry::Loading(waiters)) = first.and_then(|key| self.entries.get_mut(&key)) {
            waiters.extend(waiter.take());
        }
    }

    /// Queues a load if it can have its room now, without overtaking another.
    fn start(&mut self, load: Load, now_ms: i64) -> Result<(), Box<Load>> {
        let is_free = self.waiting.is_empty() && self.queued() < QUEUED_MAX;
        let Some(room) = is_free.then(|| self.reserve(load.bytes(), now_ms)).flatten() else {
            return Err(Box::new(load));
        };
        self.entries
            .extend(load.keys().map(|key| (key, Entry::Loading(Vec::new()))));
        self.ready.push_back((load, room));
        Ok(())
    }

    /// Changes the time from which an entry may be evicted.
    fn touch(&mut self, key: Key, from_ms: i64) {
        if let Some(Entry::Done(_, known_ms)) = self.entries.get_mut(&key) {
            self.evictable
                .remove(&(std::mem::replace(known_ms, from_ms), key));
            self.evictable.insert((from_ms, key));
        }
    }
}
