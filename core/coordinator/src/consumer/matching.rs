//! The patterns of a group, matched part by part: some take seconds, and whoever matches has other groups to see to.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use model::SharedMap;

use crate::catalog::{Catalog, Matches};
use crate::config::ENTRY_BYTES;
use crate::record::{Resolved, TopicNames};

/// See the module.
pub(super) struct Matching {
    left: Vec<Arc<str>>,
    at_hand: Option<(Arc<str>, Matches)>,
    /// What was matched with the topics as they still are.
    known: SharedMap<Arc<str>, Arc<Resolved>>,
    /// Patterns that come when the others have used this up match nothing.
    free_bytes: usize,
    pub(super) found: BTreeMap<Arc<str>, TopicNames>,
}

impl Matching {
    pub(super) fn new(
        patterns: Vec<Arc<str>>,
        known: SharedMap<Arc<str>, Arc<Resolved>>,
        free_bytes: usize,
    ) -> Matching {
        Matching {
            left: patterns,
            at_hand: None,
            known,
            free_bytes,
            found: BTreeMap::new(),
        }
    }

    /// Whether no pattern was passed over for want of room.
    pub(super) fn is_whole(&self) -> bool {
        self.free_bytes > 0
    }

    /// Does the next part; `false` where there is none.
    pub(super) fn advance(&mut self, catalog: &dyn Catalog) -> bool {
        if let Some((pattern, mut parts)) = self.at_hand.take() {
            if let Some(names) = parts.next() {
                let bytes = names.iter().map(|name| ENTRY_BYTES + name.len()).sum();
                self.free_bytes = self.free_bytes.saturating_sub(bytes);
                self.found.entry(pattern.clone()).or_default().extend(names);
                self.at_hand = Some((pattern, parts));
            }
            return true;
        }
        let Some(pattern) = self.left.pop() else {
            return false;
        };
        self.found.insert(pattern.clone(), TopicNames::new());
        if self.is_whole() {
            let parts: Matches = match self.known.get(&pattern) {
                Some(known) => Box::new(std::iter::once(known.topics.iter().cloned().collect())),
                None => catalog.matching_in_parts(&pattern),
            };
            self.at_hand = Some((pattern, parts));
        }
        true
    }
}

impl fmt::Debug for Matching {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Matching({} patterns left)", self.left.len())
    }
}
