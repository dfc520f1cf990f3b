//! State on a disk: one fjall database for an instance, with a keyspace for each store of each task.
//!
//! The changelog is the journal, so fjall's own is not used, nor its memtables, which keep every version of a key. What is
//! committed gathers in memory, and goes to the disk as one sorted table with the checkpoint in it: a crash leaves an
//! earlier state that knows its place in the changelog.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use fjall::{Database, Keyspace, KeyspaceCreateOptions, Slice};

use super::engine::{Bounds, ENTRY_BYTES, Engine, Order, Visit, Writes, scan_over};
use crate::error::{Result, StreamsError};

/// The key of the checkpoint.
const CHECKPOINT: [u8; 1] = [0];
/// What stands before every other key, since fjall has no empty one.
const ENTRY: [u8; 1] = [1];
/// A store that has gathered less does not write a table for want of memory: each costs some syncs.
const TABLE_BYTES_MIN: usize = 64 << 10;
/// With so many tables to be compacted a store waits for that, up to a second each time: every read looks into them all.
const TABLES_MAX: usize = 20;

/// The folder of an instance's state, locked while this lives. Cheap to clone.
#[derive(Clone)]
pub(crate) struct StateDir {
    path: Arc<PathBuf>,
    database: Database,
    floors: Floors,
    /// The memory of what all engines have gathered, and how much that may be.
    gathered: (Arc<AtomicUsize>, usize),
}

/// By keyspace, the key below which a compaction keeps no entry.
#[derive(Clone, Default)]
struct Floors(Arc<Mutex<HashMap<String, Slice>>>);

impl StateDir {
    /// Opens the folder, or makes it, with so many bytes for blocks that were read, and as many for what is to be written.
    pub(crate) fn open(path: &Path, block_cache_bytes: u64) -> Result<StateDir> {
        let floors = Floors::default();
        let of_filters = floors.clone();
        let opened = Database::builder(path)
            .cache_size(block_cache_bytes)
            .worker_threads(1)
            .with_compaction_filter_factories(Arc::new(move |name| {
                Some(Arc::new(Expiry(of_filters.clone(), name.to_owned())))
            }))
            .open();
        let database = opened.map_err(|error| match error {
            fjall::Error::Locked => StreamsError::State(format!(
                "state directory {} is locked by another instance; give each instance its own state.dir",
                path.display()
            )),
            error => failed(path, &error),
        })?;
        Ok(StateDir {
            path: Arc::new(path.to_owned()),
            database,
            floors,
            gathered: (
                Arc::default(),
                usize::try_from(block_cache_bytes).unwrap_or(usize::MAX),
            ),
        })
    }

    /// The engine of a name of at most 255 bytes, empty where there was none.
    pub(crate) fn engine(&self, name: &str) -> Result<Box<dyn Engine>> {
        Ok(Box::new(DiskEngine {
            keyspace: self.keyspace(name)?,
            name: name.to_owned(),
            dir: self.clone(),
            gathered: BTreeMap::new(),
            bytes: 0,
            checkpoint: None,
        }))
    }

    fn keyspace(&self, name: &str) -> Result<Keyspace> {
        self.checked(self.database.keyspace(name, KeyspaceCreateOptions::default))
    }

    /// The names of all engines.
    pub(crate) fn names(&self) -> Vec<String> {
        let names = self.database.list_keyspace_names();
        names.iter().map(|name| name.to_string()).collect()
    }

    /// Removes an engine that nobody has open.
    pub(crate) fn remove(&self, name: &str) -> Result {
        self.floors.set(name, None);
        self.checked(self.database.delete_keyspace(self.keyspace(name)?))
    }

    fn checked<T>(&self, result: fjall::Result<T>) -> Result<T> {
        result.map_err(|error| failed(&self.path, &error))
    }
}

fn failed(path: &Path, error: &fjall::Error) -> StreamsError {
    StreamsError::State(format!(
        "state store error in {}: {error}; free disk space, or delete the directory to restore it from the \
         changelogs",
        path.display()
    ))
}

struct DiskEngine {
    keyspace: Keyspace,
    name: String,
    dir: StateDir,
    /// Committed, and newer than the keyspace; `None` deletes.
    gathered: BTreeMap<Box<[u8]>, Option<Vec<u8>>>,
    bytes: usize,
    /// Where it is newer than the keyspace's.
    checkpoint: Option<Vec<u8>>,
}

fn entry(key: &[u8]) -> Slice {
    // Most keys are short, and joined without an allocation.
    let mut room = [ENTRY[0]; 128];
    match room.get_mut(..=key.len()) {
        Some(joined) => {
            joined[ENTRY.len()..].copy_from_slice(key);
            Slice::new(joined)
        }
        None => Slice::new(&[&ENTRY, key].concat()),
    }
}

impl DiskEngine {
    fn set_bytes(&mut self, bytes: usize) {
        let (all, _) = &self.dir.gathered;
        all.fetch_add(bytes, Ordering::Relaxed);
        all.fetch_sub(std::mem::replace(&mut self.bytes, bytes), Ordering::Relaxed);
    }

    fn forget_gathered(&mut self) {
        (self.gathered, self.checkpoint) = (BTreeMap::new(), None);
        self.set_bytes(0);
    }

    fn write_table(&self, checkpoint: &[u8]) -> fjall::Result<()> {
        let mut table = self.keyspace.start_ingestion()?;
        table.write(CHECKPOINT, checkpoint)?;
        for (key, value) in &self.gathered {
            match value {
                Some(value) => table.write(entry(key), value)?,
                None => table.write_tombstone(entry(key))?,
            }
        }
        table.finish()
    }

    fn scan_keyspace(&self, (first, last): Bounds<'_>, order: Order, visit: Visit<'_>) -> Result {
        let first = match first {
            Bound::Unbounded => Bound::Included(entry(&[])),
            first => first.map(entry),
        };
        let mut range = self.keyspace.range((first, last.map(entry)));
        while let Some(found) = order.next(&mut range) {
            let (key, value) = self.dir.checked(found.into_inner())?;
            if visit(&key[ENTRY.len()..], &value).is_break() {
                break;
            }
        }
        Ok(())
    }
}

impl Engine for DiskEngine {
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result {
        if let Some(value) = self.gathered.get(key) {
            value.as_deref().into_iter().for_each(visit);
        } else if let Some(value) = self.dir.checked(self.keyspace.get(entry(key)))? {
            visit(&value);
        }
        Ok(())
    }

    fn scan(&self, bounds: Bounds<'_>, order: Order, visit: Visit<'_>) -> Result {
        let gathered = self.gathered.range::<[u8], _>(bounds);
        let gathered = gathered.map(|(key, value)| (&**key, value.as_deref()));
        scan_over(
            gathered,
            order,
            |older| self.scan_keyspace(bounds, order, older),
            visit,
        )
    }

    fn apply(&mut self, writes: Writes<'_>, checkpoint: &[u8]) -> Result {
        let size = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, Vec::capacity);
        let mut bytes = self.bytes;
        if self.gathered.is_empty() {
            // Built at once, without a search for each key.
            let counted = writes.inspect(|(key, value)| bytes += ENTRY_BYTES + key.len() + size(value));
            self.gathered = counted.collect();
        } else {
            for (key, value) in writes {
                let beside = ENTRY_BYTES + key.len();
                bytes += beside + size(&value);
                bytes -= self
                    .gathered
                    .insert(key, value)
                    .map_or(0, |old| beside + size(&old));
            }
        }
        self.set_bytes(bytes);
        self.checkpoint = Some(checkpoint.to_vec());
        let (all, limit) = &self.dir.gathered;
        if bytes >= TABLE_BYTES_MIN && all.load(Ordering::Relaxed) > *limit {
            self.persist()?;
        }
        Ok(())
    }

    fn persist(&mut self) -> Result {
        let Some(checkpoint) = &self.checkpoint else {
            return Ok(());
        };
        for _ in (0..100).take_while(|_| self.keyspace.l0_table_count() >= TABLES_MAX) {
            std::thread::sleep(Duration::from_millis(10));
        }
        self.dir.checked(self.write_table(checkpoint))?;
        self.forget_gathered();
        Ok(())
    }

    fn checkpoint(&self) -> Result<Vec<u8>> {
        if let Some(checkpoint) = &self.checkpoint {
            return Ok(checkpoint.clone());
        }
        let found = self.dir.checked(self.keyspace.get(CHECKPOINT))?;
        Ok(found.map(|bytes| bytes.to_vec()).unwrap_or_default())
    }

    fn expire(&mut self, floor: &[u8]) {
        self.dir.floors.set(&self.name, Some(entry(floor)));
    }

    fn clear(&mut self) -> Result {
        self.forget_gathered();
        // Not by `Keyspace::clear`, whose record in the journal would stand before all later tables at every start.
        self.dir.remove(&self.name)?;
        self.keyspace = self.dir.keyspace(&self.name)?;
        Ok(())
    }
}

impl Drop for DiskEngine {
    fn drop(&mut self) {
        if let Err(error) = self.persist() {
            tracing::warn!(
                "cannot flush store `{}`; its last commits will be restored from the changelog: {error}",
                self.name
            );
        }
        self.set_bytes(0);
    }
}

impl Floors {
    fn set(&self, name: &str, floor: Option<Slice>) {
        let mut floors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match floor {
            Some(floor) => floors.insert(name.to_owned(), floor),
            None => floors.remove(name),
        };
    }
}

/// Has the compactions of one keyspace leave out what is below its floor.
struct Expiry(Floors, String);

impl Factory for Expiry {
    fn name(&self) -> &str {
        "expiry"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        let floors = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        Box::new(Below(floors.get(&self.1).cloned()))
    }
}

struct Below(Option<Slice>);

impl CompactionFilter for Below {
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        let key = item.key();
        // No tombstone: an older value that shows again is below the floor too, where nobody reads.
        Ok(match &self.0 {
            Some(floor) if key.starts_with(&ENTRY) && key < floor => Verdict::Destroy,
            _ => Verdict::Keep,
        })
    }
}
