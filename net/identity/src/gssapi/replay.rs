//! The authenticators that were taken, for as long as their time would let them in again.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};

use ring::digest;

use super::messages::Principal;

const GROUPS: usize = 4096;

/// When it is full the oldest is forgotten, and nothing as old is taken from that client any more. So no replay gets
/// in, and a client that floods it shuts out only itself and the few that share its group.
pub(super) struct Seen {
    capacity: usize,
    /// Microseconds, a digest, and the group of the client.
    entries: BTreeSet<(i64, [u8; 16], usize)>,
    forgotten: Vec<i64>,
    groups: RandomState,
}

impl Seen {
    pub(super) fn new(capacity: usize) -> Seen {
        Seen {
            capacity,
            entries: BTreeSet::new(),
            forgotten: vec![i64::MIN; GROUPS],
            groups: RandomState::new(),
        }
    }

    /// Whether it is new. `oldest` is the time before which none is taken anyway.
    pub(super) fn admit(
        &mut self,
        client: &Principal,
        micros: i64,
        authenticator: &[u8],
        oldest: i64,
    ) -> bool {
        let group = self.groups.hash_one(client) as usize % GROUPS;
        let digest = digest::digest(&digest::SHA256, authenticator);
        let digest = std::array::from_fn(|at| digest.as_ref()[at]);
        let is_new = micros > self.forgotten[group] && self.entries.insert((micros, digest, group));
        // A few at a time: nobody waits for all that has aged during a quiet hour.
        for _ in 0..4 {
            if let Some(&(micros, _, group)) = self.entries.first()
                && (micros < oldest || self.entries.len() > self.capacity)
            {
                self.forgotten[group] = self.forgotten[group].max(micros);
                self.entries.pop_first();
            }
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_lets_no_replay_in_and_shuts_nobody_else_out() {
        let mut seen = Seen::new(8);
        let mut all = (0..).map(|it| Principal::service("client", &it.to_string(), "R"));
        let alice = all.next().unwrap();
        let group = |who: &Principal| seen.groups.hash_one(who) as usize % GROUPS;
        let mallory = all.find(|it| group(it) != group(&alice)).unwrap();
        assert!(seen.admit(&alice, 10, b"first", 0));
        assert!(!seen.admit(&alice, 10, b"first", 0));
        assert!((1000..1100).all(|micros| seen.admit(&mallory, micros, b"flood", 0)));
        assert_eq!(seen.entries.len(), 8);
        assert!(!seen.admit(&alice, 10, b"first", 0));
        assert!(seen.admit(&alice, 11, b"second", 0));
        assert!(!seen.admit(&alice, 11, b"second", 0));
    }
}
