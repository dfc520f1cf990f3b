//! Windows: aggregations in them, joins of streams by them, and tables that wait for them to close.
//!
//! Each operation goes by its own time, the newest timestamp of the records that have reached it, as in Java. Unlike there,
//! a restart does not take that time back: what was closed stays closed.

mod aggregate;
mod buffer;
mod grouped;
mod join;
mod kinds;
mod partitioner;
mod recent;
mod results;
mod suppress;
mod unmatched;

use std::sync::Arc;

pub use grouped::{EmitStrategy, WindowedStream};
pub use join::JoinWindows;
pub use kinds::{SessionWindows, SlidingWindows, TimeWindows, Windows};
pub use suppress::Suppressed;

use crate::dsl::Materialized;
use crate::state::{Layout, SharedStore, Stored};

const NULL_KEY: &str = "null key";

/// A store that is kept as another is, and named after it.
fn suffixed(store: &Materialized, suffix: &str) -> Materialized {
    let mut store = store.clone();
    store.name.push_str(suffix);
    store
}

/// A kind of store that an operation reads and writes as bytes.
struct Untyped(Arc<dyn Layout>);

impl Stored for Untyped {
    type Store = SharedStore;

    fn layout(&self) -> Arc<dyn Layout> {
        self.0.clone()
    }

    fn open(&self, store: SharedStore) -> SharedStore {
        store
    }
}
