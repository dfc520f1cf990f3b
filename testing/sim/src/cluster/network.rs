//! The network between nodes, and from clients to them: who hears whom, and how late.

use std::collections::BTreeSet;

use storage::Random;

/// A place in the network: a node's number, or 0 for all clients.
pub(super) type Place = i32;

/// See the module.
#[derive(Debug)]
pub(super) struct Network {
    /// A message takes up to so long, when nothing is wrong.
    usual_ms: u64,
    /// Nothing arrives from the first at the second.
    cut: BTreeSet<(Place, Place)>,
    /// One message of so many is lost, and others are late.
    lossy: Option<u64>,
}

impl Network {
    pub(super) fn new(usual_ms: u64) -> Network {
        Network {
            usual_ms,
            cut: BTreeSet::new(),
            lossy: None,
        }
    }

    /// How long a message takes; `None` if it never arrives.
    pub(super) fn delay_ms(&self, from: Place, to: Place, random: &mut Random) -> Option<i64> {
        if from == to {
            return Some(0);
        }
        let is_lost = self.lossy.is_some_and(|one_in| random.one_in(one_in));
        if is_lost || self.cut.contains(&(from, to)) {
            return None;
        }
        let most = match self.lossy {
            Some(_) if random.one_in(20) => 3_000,
            _ => self.usual_ms,
        };
        Some(1 + i64::try_from(random.below(most)).unwrap_or(0))
    }

    /// Whom a node does not hear any more, or who does not hear it, or both; of all others.
    pub(super) fn cut_off(&mut self, place: Place, nodes: i32, random: &mut Random) {
        let ways = random.below(3);
        for other in (0..=nodes).filter(|other| *other != place) {
            if ways != 0 {
                self.cut.insert((place, other));
            }
            if ways != 1 {
                self.cut.insert((other, place));
            }
        }
    }

    /// One node does not hear another.
    pub(super) fn cut_between(&mut self, from: Place, to: Place) {
        self.cut.insert((from, to));
    }

    pub(super) fn lose(&mut self, random: &mut Random) {
        self.lossy = match self.lossy {
            None => Some(random.between(5, 40)),
            Some(_) => None,
        };
    }

    pub(super) fn heal_cuts(&mut self) {
        self.cut.clear();
    }

    pub(super) fn heal(&mut self) {
        *self = Network::new(self.usual_ms);
    }
}
