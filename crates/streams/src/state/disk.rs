//! State on a disk: one fjall database for an instance, with a keyspace for each store of each task.
//!
//! Nothing is synced: the checkpoint is a key of its keyspace and written with the entries, so what a power cut leaves
//! is an earlier state that knows its place in the changelog.

use std::collections::HashMap;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode, Slice};

use super::engine::{Bounds, Engine, Order, Visit, Writes};
use crate::error::{Result, StreamsError};

/// The key of the checkpoint.
const CHECKPOINT: [u8; 1] = [0];
/// What stands before every other key, since fjall has no empty one.
const ENTRY: [u8; 1] = [1];
/// Small, since there is one for each store of each task, and what changes often is taken in before it.
const MEMTABLE_BYTES: u64 = 4 << 20;
/// The least that fjall takes.
const JOURNAL_BYTES: u64 = 64 << 20;

/// The folder of an instance's state, locked while this lives. Cheap to clone.
#[derive(Clone)]
pub(crate) struct StateDir {
    path: Arc<PathBuf>,
    database: Database,
    floors: Floors,
}

/// By keyspace, the key below which a compaction keeps no entry.
#[derive(Clone, Default)]
struct Floors(Arc<Mutex<HashMap<String, Slice>>>);

impl StateDir {
    /// Opens the folder, or makes it, with so many bytes for blocks that were read.
    pub(crate) fn open(path: &Path, block_cache_bytes: u64) -> Result<StateDir> {
        let floors = Floors::default();
        let of_filters = floors.clone();
        let opened = Database::builder(path)
            .cache_size(block_cache_bytes)
            .max_journaling_size(JOURNAL_BYTES)
            .worker_threads(1)
            .with_compaction_filter_factories(Arc::new(move |name| {
                Some(Arc::new(Expiry(of_filters.clone(), name.to_owned())))
            }))
            .open();
        let database = opened.map_err(|error| match error {
            fjall::Error::Locked => StreamsError::State(format!(
                "another instance uses {}; give each a state.dir of its own",
                path.display()
            )),
            error => failed(path, &error),
        })?;
        Ok(StateDir {
            path: Arc::new(path.to_owned()),
            database,
            floors,
        })
    }

    /// The engine of a name of at most 255 bytes, empty where there was none.
    pub(crate) fn engine(&self, name: &str) -> Result<Box<dyn Engine>> {
        let options = || KeyspaceCreateOptions::default().max_memtable_size(MEMTABLE_BYTES);
        Ok(Box::new(DiskEngine {
            keyspace: self.checked(self.database.keyspace(name, options))?,
            name: name.to_owned(),
            dir: self.clone(),
        }))
    }

    /// The names of all engines.
    pub(crate) fn names(&self) -> Vec<String> {
        let names = self.database.list_keyspace_names();
        names.iter().map(|name| name.to_string()).collect()
    }

    /// Removes an engine that nobody has open.
    pub(crate) fn remove(&self, name: &str) -> Result {
        self.floors.set(name, None);
        let keyspace = self.checked(self.database.keyspace(name, KeyspaceCreateOptions::default))?;
        self.checked(self.database.delete_keyspace(keyspace))
    }

    fn checked<T>(&self, result: fjall::Result<T>) -> Result<T> {
        result.map_err(|error| failed(&self.path, &error))
    }
}

fn failed(path: &Path, error: &fjall::Error) -> StreamsError {
    StreamsError::State(format!(
        "the state in {} cannot be used: {error}; make room there, or remove it to have it restored from the changelogs",
        path.display()
    ))
}

struct DiskEngine {
    keyspace: Keyspace,
    name: String,
    dir: StateDir,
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

impl Engine for DiskEngine {
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result {
        if let Some(value) = self.dir.checked(self.keyspace.get(entry(key)))? {
            visit(&value);
        }
        Ok(())
    }

    fn scan(&self, (first, last): Bounds<'_>, order: Order, visit: Visit<'_>) -> Result {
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

    fn apply(&mut self, writes: Writes<'_>, checkpoint: &[u8]) -> Result {
        let mut batch = self.dir.database.batch().durability(Some(PersistMode::Buffer));
        for (key, value) in writes {
            match value {
                Some(value) => batch.insert(&self.keyspace, entry(&key), value),
                None => batch.remove(&self.keyspace, entry(&key)),
            }
        }
        batch.insert(&self.keyspace, CHECKPOINT, checkpoint);
        self.dir.checked(batch.commit())
    }

    fn checkpoint(&self) -> Result<Vec<u8>> {
        let found = self.dir.checked(self.keyspace.get(CHECKPOINT))?;
        Ok(found.map(|bytes| bytes.to_vec()).unwrap_or_default())
    }

    fn expire(&mut self, floor: &[u8]) {
        self.dir.floors.set(&self.name, Some(entry(floor)));
    }

    fn clear(&mut self) -> Result {
        self.dir.floors.set(&self.name, None);
        self.dir.checked(self.keyspace.clear())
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
