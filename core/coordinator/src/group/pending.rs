//! Member ids that were given out, and that nobody has come back with yet (KIP-394).

use std::collections::BTreeMap;
use std::sync::Arc;

/// About what an id takes in memory, with its place in the map.
fn weight(id: &str) -> usize {
    96 + id.len()
}

/// The ids, and when each lapses by the steady clock.
#[derive(Debug, Default)]
pub(super) struct Pending {
    lapses: BTreeMap<Arc<str>, i64>,
    bytes: usize,
}

impl Pending {
    pub(super) fn len(&self) -> usize {
        self.lapses.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lapses.is_empty()
    }

    pub(super) fn contains(&self, id: &str) -> bool {
        self.lapses.contains_key(id)
    }

    /// The weight of all.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn next_lapse(&self) -> Option<i64> {
        self.lapses.values().copied().min()
    }

    pub(super) fn insert(&mut self, id: &Arc<str>, lapses: i64) {
        if self.lapses.insert(Arc::clone(id), lapses).is_none() {
            self.bytes += weight(id);
        }
    }

    /// Whether it was there.
    pub(super) fn remove(&mut self, id: &str) -> bool {
        let was_there = self.lapses.remove(id).is_some();
        if was_there {
            self.bytes -= weight(id);
        }
        was_there
    }

    /// Forgets those whose time is up.
    pub(super) fn lapse(&mut self, steady_ms: i64) {
        self.lapses.retain(|_, lapses| *lapses > steady_ms);
        self.bytes = self.lapses.keys().map(|id| weight(id)).sum();
    }
}
