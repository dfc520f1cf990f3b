//! Counts that follow the members of a group, so that a request costs no walk over all of them.

use std::collections::BTreeMap;

/// How many have each of something.
#[derive(Debug)]
pub(crate) struct Tally<K>(pub(crate) BTreeMap<K, usize>);

impl<K> Default for Tally<K> {
    fn default() -> Tally<K> {
        Tally(BTreeMap::new())
    }
}

impl<K: Ord + Clone> Tally<K> {
    pub(crate) fn of(&self, key: &K) -> usize {
        self.0.get(key).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, key: &K, change: isize) {
        match self.of(key).saturating_add_signed(change) {
            0 => self.0.remove(key),
            count => self.0.insert(key.clone(), count),
        };
    }
}
