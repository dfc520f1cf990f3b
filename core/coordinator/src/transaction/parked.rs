//! Partitions that are to be added to a transaction while another step of its id is under way (rule 125).

use std::collections::BTreeMap;
use std::sync::Arc;

use super::AddPartitions;

/// Requests that may wait for one id: a producer has one for each broker that it writes to.
const OF_ID_MAX: usize = 64;
/// What those of a shard may hold, in bytes.
const BYTES_MAX: usize = 4 * 1024 * 1024;

/// A request that waits.
#[derive(Debug)]
pub(super) struct Add<T> {
    pub(super) request: AddPartitions,
    pub(super) token: T,
    /// When it is told to come again, by the steady clock.
    pub(super) deadline: i64,
}

impl<T> Add<T> {
    fn bytes(&self) -> usize {
        let partitions = self.request.partitions.iter().map(|(topic, _)| 32 + topic.len());
        256 + self.request.id.len() + partitions.sum::<usize>()
    }
}

/// A place in the line: a deadline, and a number for those that have the same.
type Place = (i64, u64);

/// All that wait in a shard.
#[derive(Debug)]
pub(super) struct Parked<T> {
    line: BTreeMap<Place, Add<T>>,
    /// In the order they came.
    by_id: BTreeMap<Arc<str>, Vec<Place>>,
    next: u64,
    bytes: usize,
}

impl<T> Parked<T> {
    pub(super) fn new() -> Parked<T> {
        Parked {
            line: BTreeMap::new(),
            by_id: BTreeMap::new(),
            next: 0,
            bytes: 0,
        }
    }

    /// Lets one more wait. Gives its token back where there is no room.
    pub(super) fn park(&mut self, add: Add<T>) -> Option<T> {
        let of_id = self.by_id.get(&add.request.id).map_or(0, Vec::len);
        let bytes = self.bytes + add.bytes();
        if of_id >= OF_ID_MAX || bytes > BYTES_MAX {
            return Some(add.token);
        }
        let place = (add.deadline, self.next);
        self.next += 1;
        self.bytes = bytes;
        self.by_id.entry(add.request.id.clone()).or_default().push(place);
        self.line.insert(place, add);
        None
    }

    pub(super) fn has(&self, id: &str) -> bool {
        self.by_id.contains_key(id)
    }

    /// Those of an id wait no more.
    pub(super) fn take(&mut self, id: &str) -> Vec<Add<T>> {
        let places = self.by_id.remove(id).unwrap_or_default();
        let taken: Vec<_> = places
            .iter()
            .filter_map(|place| self.line.remove(place))
            .collect();
        self.bytes -= taken.iter().map(Add::bytes).sum::<usize>();
        taken
    }

    pub(super) fn next_deadline(&self) -> Option<i64> {
        self.line.keys().next().map(|(deadline, _)| *deadline)
    }

    /// Those whose time is up wait no more.
    pub(super) fn expire(&mut self, steady_ms: i64) -> Vec<T> {
        let mut late = Vec::new();
        while let Some(first) = self.line.first_entry()
            && first.get().deadline <= steady_ms
        {
            let (place, add) = first.remove_entry();
            self.bytes -= add.bytes();
            if let Some(places) = self.by_id.get_mut(&add.request.id) {
                places.retain(|other| *other != place);
                if places.is_empty() {
                    self.by_id.remove(&add.request.id);
                }
            }
            late.push(add.token);
        }
        late
    }
}
