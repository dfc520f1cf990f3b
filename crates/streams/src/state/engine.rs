//! What keeps committed state: bytes in the order of their keys, and how far the changelog is in them.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use crate::error::Result;

/// The iteration order of a range query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Smallest key first.
    Ascending,
    /// Largest key first.
    Descending,
}

/// The first and the last key of a range.
pub(crate) type Bounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// Who is shown keys and values until it has enough.
pub(crate) type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// Keys with their new values; `None` deletes.
pub(crate) type Writes<'a> = &'a mut dyn ExactSizeIterator<Item = (Box<[u8]>, Option<Vec<u8>>)>;

/// About what an entry of a map takes in memory beside its key and its value.
pub(super) const ENTRY_BYTES: usize = 96;

/// The committed part of one store of one task.
pub(crate) trait Engine: Send + Sync {
    /// Shows the value of a key, where there is one.
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result;

    /// Shows the entries of a range that is not empty.
    fn scan(&self, bounds: Bounds<'_>, order: Order, visit: Visit<'_>) -> Result;

    /// Fails where it is only to be read.
    fn check_writable(&self) -> Result {
        Ok(())
    }

    /// Writes all or nothing. The keys ascend.
    fn apply(&mut self, writes: Writes<'_>, checkpoint: &[u8]) -> Result;

    /// Brings what was applied to its disk, where it has one.
    fn persist(&mut self) -> Result {
        Ok(())
    }

    /// What came with the last writes; empty before the first.
    fn checkpoint(&self) -> Result<Vec<u8>>;

    /// Keys below this one may go, now or later.
    fn expire(&mut self, floor: &[u8]);

    /// Forgets everything.
    fn clear(&mut self) -> Result;
}

/// Shows what `below` shows, with newer entries in their places. `newer` ascends; `None` is a deletion.
pub(super) fn scan_over<'a>(
    mut newer: impl DoubleEndedIterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    order: Order,
    below: impl FnOnce(Visit<'_>) -> Result,
    mut visit: impl FnMut(&[u8], &[u8]) -> ControlFlow<()>,
) -> Result {
    let mut next = order.next(&mut newer);
    let mut flow = ControlFlow::Continue(());
    // Shows the newer entries before an older key, and then what that key has now.
    let mut merge = |older: Option<(&[u8], &[u8])>| {
        while let Some((key, value)) = next
            && older.is_none_or(|(other, _)| !order.precedes(other, key))
        {
            next = order.next(&mut newer);
            if let Some(value) = value {
                visit(key, value)?;
            }
            if older.is_some_and(|(other, _)| other == key) {
                return ControlFlow::Continue(());
            }
        }
        older.map_or(ControlFlow::Continue(()), |(key, value)| visit(key, value))
    };
    below(&mut |key, value| {
        flow = merge(Some((key, value)));
        flow
    })?;
    if flow.is_continue() {
        let _ = merge(None);
    }
    Ok(())
}

/// An engine that a restart leaves empty.
#[derive(Debug, Default)]
pub(crate) struct MemoryEngine {
    entries: BTreeMap<Box<[u8]>, Vec<u8>>,
    checkpoint: Vec<u8>,
}

impl Engine for MemoryEngine {
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result {
        if let Some(value) = self.entries.get(key) {
            visit(value);
        }
        Ok(())
    }

    fn scan(&self, bounds: Bounds<'_>, order: Order, visit: Visit<'_>) -> Result {
        let mut range = self.entries.range::<[u8], _>(bounds);
        while let Some((key, value)) = order.next(&mut range)
            && visit(key, value).is_continue()
        {}
        Ok(())
    }

    fn apply(&mut self, writes: Writes<'_>, checkpoint: &[u8]) -> Result {
        for (key, value) in writes {
            match value {
                Some(value) => self.entries.insert(key, value),
                None => self.entries.remove(&key),
            };
        }
        self.checkpoint = checkpoint.to_vec();
        Ok(())
    }

    fn checkpoint(&self) -> Result<Vec<u8>> {
        Ok(self.checkpoint.clone())
    }

    fn expire(&mut self, floor: &[u8]) {
        self.entries = self.entries.split_off(floor);
    }

    fn clear(&mut self) -> Result {
        *self = MemoryEngine::default();
        Ok(())
    }
}

impl Order {
    /// The next item of what ascends.
    pub(crate) fn next<I: DoubleEndedIterator>(self, items: &mut I) -> Option<I::Item> {
        match self {
            Order::Ascending => items.next(),
            Order::Descending => items.next_back(),
        }
    }

    /// Whether one key comes before another.
    pub(crate) fn precedes(self, one: &[u8], other: &[u8]) -> bool {
        match self {
            Order::Ascending => one < other,
            Order::Descending => one > other,
        }
    }
}
