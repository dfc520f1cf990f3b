//! State stores: bytes by key in an engine, and before it what was written since the last commit.
//!
//! What is not committed stays in memory ([`Store`]). At a commit each key that changed goes to the changelog once; when
//! the commit has succeeded, the changes go to the engine together with the place in the changelog, in one atomic write.
//! An engine so never has what was aborted, and a crash never makes it worthless: it is behind, and catches up.
//!
//! Engines know bytes in order. How a kind of store lays its keys out there, and how the same stand in a changelog, where
//! they are Java's, is its [`Layout`].

mod disk;
mod engine;
mod key_value;
mod segments;
mod session;
mod store;
mod timed;
mod window;
mod windowed;

use std::fmt;
use std::sync::Arc;

pub(crate) use disk::StateDir;
pub use engine::Order;
pub(crate) use engine::{Bounds, Engine, MemoryEngine, Visit, Writes};
pub use key_value::{Entries, KeyValue, KeyValueStore};
pub(crate) use segments::{Segments, Shape, Slot, number};
pub use session::{BySession, SessionEntries, SessionStore};
pub use store::Touched;
pub(crate) use store::{Pages, SharedStore, Store};
pub(crate) use timed::{Timed, Walk};
pub use window::{ByWindow, WindowEntries, WindowStore};
pub(crate) use windowed::millis;
pub use windowed::{SessionWindow, TimeWindow, Window, WindowSize, Windowed};

use crate::error::Result;

/// How the entries of a kind of store stand in its changelog. Values and timestamps are the same in both.
pub trait Layout: Send + Sync + 'static {
    /// Appends the key that the changelog has for a key of the store.
    fn changelog_key(&self, stored: &[u8], out: &mut Vec<u8>) {
        out.extend_from_slice(stored);
    }

    /// Appends the key that the store has for a key of the changelog.
    fn stored_key(&self, logged: &[u8], out: &mut Vec<u8>) -> Result {
        out.extend_from_slice(logged);
        Ok(())
    }

    /// The key below which nothing is needed any more at a stream time, where entries expire.
    fn floor(&self, _stream_time: i64) -> Option<Vec<u8>> {
        None
    }

    /// Its segments, where it goes by time.
    fn segments(&self) -> Option<Segments> {
        None
    }

    /// The settings of its changelog topic.
    fn changelog_configs(&self) -> Vec<(String, String)> {
        vec![("cleanup.policy".to_owned(), "compact".to_owned())]
    }
}

/// A store type with its key and value types and options, such as [`KeyValue`].
pub trait Stored: Send + Sync + 'static {
    /// The interface through which processors, queries and tests access the store.
    type Store;

    #[doc(hidden)]
    fn layout(&self) -> Arc<dyn Layout>;

    #[doc(hidden)]
    fn open(&self, store: SharedStore) -> Self::Store;
}

/// A typed handle to a store of a topology, for processors, queries and tests. Cheap to clone.
pub struct StoreHandle<S> {
    id: StoreId,
    name: Arc<str>,
    kind: Arc<S>,
}

impl<S: Stored> StoreHandle<S> {
    pub(crate) fn new(id: StoreId, name: Arc<str>, kind: Arc<S>) -> StoreHandle<S> {
        StoreHandle { id, name, kind }
    }

    /// Returns the id that connects the store to a processor.
    pub fn id(&self) -> StoreId {
        self.id
    }

    /// Returns the store's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn open(&self, store: SharedStore) -> S::Store {
        self.kind.open(store)
    }
}

impl<S> Clone for StoreHandle<S> {
    fn clone(&self) -> Self {
        StoreHandle {
            id: self.id,
            name: self.name.clone(),
            kind: self.kind.clone(),
        }
    }
}

impl<S> fmt::Debug for StoreHandle<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StoreHandle({})", self.name)
    }
}

/// The untyped id of a store in a topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StoreId(pub(crate) usize);

/// What is known of a deferred result, for its dead-letter record.
#[derive(Default)]
pub(crate) struct Unsent {
    pub(crate) topic: Option<Arc<str>>,
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) value: Option<Vec<u8>>,
}

impl Unsent {
    pub(crate) fn new(topic: &Arc<str>, key: &[u8], value: Option<&[u8]>) -> Unsent {
        Unsent {
            topic: Some(topic.clone()),
            key: Some(key.to_vec()),
            value: value.map(<[u8]>::to_vec),
        }
    }
}
