//! What a follower asks one leader for, round after round: the other side of a fetch session (KIP-227).
//!
//! A round names only the partitions whose logs are others than the leader was told last, so that thousands of idle ones cost
//! nothing. Sends nothing and reads no log: where each log stands is an argument.

use std::collections::{BTreeMap, BTreeSet};

use super::deadlines::{DeadlineKey, Deadlines};
use super::replica::FollowerPosition;

/// The session id of "no session".
const NO_SESSION: i32 = 0;
/// The epoch that opens a session.
const OPEN: i32 = 0;

/// One partition that is fetched.
#[derive(Debug, Default)]
struct Fetched {
    /// What the leader was told last; `None` when its session does not have the partition.
    said: Option<FollowerPosition>,
    /// Not asked for until then.
    put_off: Option<DeadlineKey>,
    /// How often it was put off since it last went well.
    failures: u32,
}

/// The partitions that are fetched from one leader, by a key `K` of the caller's.
#[derive(Debug)]
pub struct Fetcher<K> {
    session_id: i32,
    epoch: i32,
    partitions: BTreeMap<K, Fetched>,
    /// To be looked at before the next round.
    changed: BTreeSet<K>,
    /// The leader's session has these, and should not.
    forgotten: BTreeSet<K>,
    put_off: Deadlines<K>,
}

/// What the next request says.
#[derive(Debug, PartialEq, Eq)]
pub struct FetchRound<K> {
    /// The session.
    pub session_id: i32,
    /// Its round; 0 opens one.
    pub epoch: i32,
    /// The partitions to name, and where their logs stand.
    pub named: Vec<(K, FollowerPosition)>,
    /// The partitions to forget.
    pub forgotten: Vec<K>,
}

impl<K> Default for Fetcher<K> {
    fn default() -> Fetcher<K> {
        Fetcher {
            session_id: NO_SESSION,
            epoch: OPEN,
            partitions: BTreeMap::new(),
            changed: BTreeSet::new(),
            forgotten: BTreeSet::new(),
            put_off: Deadlines::default(),
        }
    }
}

impl<K: Ord + Clone> Fetcher<K> {
    /// Fetches a partition from now on, or tells all about it anew: its leader has another epoch, or lost count of it.
    pub fn add(&mut self, key: K) {
        let partition = self.partitions.entry(key.clone()).or_default();
        if let Some(put_off) = partition.put_off.take() {
            self.put_off.remove(put_off);
        }
        partition.said = None;
        partition.failures = 0;
        self.changed.insert(key);
    }

    /// Fetches it no longer.
    pub fn remove(&mut self, key: &K) {
        let Some(partition) = self.partitions.remove(key) else {
            return;
        };
        if let Some(put_off) = partition.put_off {
            self.put_off.remove(put_off);
        }
        self.changed.remove(key);
        self.forgotten.insert(key.clone());
    }

    /// Its log is another one: the next round says so.
    pub fn changed(&mut self, key: &K) {
        if self.partitions.contains_key(key) {
            self.changed.insert(key.clone());
        }
    }

    /// Something went well with it.
    pub fn succeeded(&mut self, key: &K) {
        if let Some(partition) = self.partitions.get_mut(key) {
            partition.failures = 0;
        }
    }

    /// Something is wrong with it: it is left alone for a while, 20 milliseconds at first and twice as long each time, up to
    /// `most_ms`. A new leader is often ready a moment later.
    pub fn put_off(&mut self, key: &K, now_ms: i64, most_ms: i64) {
        const FIRST_MS: i64 = 20;
        let Some(partition) = self.partitions.get_mut(key) else {
            return;
        };
        let wait_ms = FIRST_MS
            .saturating_mul(1 << partition.failures.min(30))
            .min(most_ms);
        partition.failures = partition.failures.saturating_add(1);
        partition.said = None;
        let until = self.put_off.add(now_ms.saturating_add(wait_ms), key.clone());
        if let Some(before) = partition.put_off.replace(until) {
            self.put_off.remove(before);
        }
        self.changed.remove(key);
        self.forgotten.insert(key.clone());
    }

    /// When a partition that was put off is due; `None` when there is none.
    pub fn next_due_ms(&self) -> Option<i64> {
        self.put_off.next_ms()
    }

    /// Whether there is anything to fetch now.
    pub fn has_work(&mut self, now_ms: i64) -> bool {
        while let Some(key) = self.put_off.pop_due(now_ms) {
            if let Some(partition) = self.partitions.get_mut(&key) {
                partition.put_off = None;
                self.changed.insert(key);
            }
        }
        self.partitions
            .values()
            .any(|partition| partition.put_off.is_none())
    }

    /// What the leader was told of a partition last.
    pub fn said(&self, key: &K) -> Option<&FollowerPosition> {
        self.partitions.get(key)?.said.as_ref()
    }

    /// Says on another way that more of a partition is durable.
    pub fn said_durable(&mut self, key: &K, position: &FollowerPosition) {
        let said = self
            .partitions
            .get_mut(key)
            .and_then(|partition| partition.said.as_mut());
        if let Some(said) = said.filter(|said| said.following == position.following) {
            said.counted_end = position.counted_end;
            said.last_counted_epoch = position.last_counted_epoch;
        }
    }

    /// Begins a round. `position` says where a log stands; one that has none is left out.
    pub fn begin_round(&mut self, mut position: impl FnMut(&K) -> Option<FollowerPosition>) -> FetchRound<K> {
        let is_whole = self.epoch == OPEN;
        if is_whole {
            // A request that opens a session names everything.
            let asked = self
                .partitions
                .iter()
                .filter(|(_, partition)| partition.put_off.is_none());
            self.changed = asked.map(|(key, _)| key.clone()).collect();
            self.forgotten.clear();
        }
        let mut named = Vec::new();
        for key in std::mem::take(&mut self.changed) {
            let Some(partition) = self.partitions.get_mut(&key) else {
                continue;
            };
            let now = position(&key);
            if is_whole || now != partition.said {
                partition.said = now;
                match now {
                    Some(now) => {
                        // A partition that is named is not forgotten: the leader forgets last.
                        self.forgotten.remove(&key);
                        named.push((key, now));
                    }
                    None => drop(self.forgotten.insert(key)),
                }
            }
        }
        FetchRound {
            session_id: self.session_id,
            epoch: self.epoch,
            named,
            forgotten: std::mem::take(&mut self.forgotten).into_iter().collect(),
        }
    }

    /// The leader has answered the round; `session_id` is what it says, 0 for none.
    pub fn answered(&mut self, session_id: i32) {
        if self.epoch == OPEN {
            self.session_id = session_id;
        }
        self.epoch = match self.session_id {
            NO_SESSION => OPEN,
            _ => self.epoch.checked_add(1).unwrap_or(OPEN + 1),
        };
    }

    /// The round was not answered, or the session refused: the next one opens another.
    pub fn lost_session(&mut self) {
        self.epoch = OPEN;
    }
}

#[cfg(test)]
mod tests {
    use model::{BrokerId, LeaderEpoch, Offset};

    use super::super::replica::Following;
    use super::*;

    fn at(end: i64) -> Option<FollowerPosition> {
        Some(FollowerPosition {
            following: Following {
                leader: BrokerId(2),
                leader_epoch: LeaderEpoch(1),
            },
            log_end_offset: Offset(end),
            last_epoch: None,
            counted_end: Offset(end),
            last_counted_epoch: None,
            log_start_offset: Offset(0),
            high_watermark: Offset(0),
        })
    }

    fn names(round: &FetchRound<&'static str>) -> Vec<&'static str> {
        round.named.iter().map(|(key, _)| *key).collect()
    }

    fn opened() -> Fetcher<&'static str> {
        let mut fetcher = Fetcher::default();
        ["a", "b", "c"].into_iter().for_each(|key| fetcher.add(key));
        let round = fetcher.begin_round(|_| at(0));
        assert_eq!(
            (round.session_id, round.epoch, names(&round)),
            (0, 0, vec!["a", "b", "c"])
        );
        fetcher.answered(77);
        fetcher
    }

    #[test]
    fn a_round_names_only_what_changed() {
        let mut fetcher = opened();
        fetcher.changed(&"b");
        fetcher.changed(&"c");
        let round = fetcher.begin_round(|key| at(i64::from(*key == "b")));
        assert_eq!((round.session_id, round.epoch, names(&round)), (77, 1, vec!["b"]));
        fetcher.answered(77);
        let idle = fetcher.begin_round(|_| panic!("nobody asks"));
        assert_eq!((idle.epoch, idle.named.len(), idle.forgotten.len()), (2, 0, 0));
    }

    #[test]
    fn what_is_removed_or_put_off_is_forgotten_and_comes_back_in_its_time() {
        let mut fetcher = opened();
        fetcher.remove(&"a");
        fetcher.put_off(&"b", 100, 1_000);
        let round = fetcher.begin_round(|_| at(0));
        assert_eq!((names(&round), round.forgotten), (vec![], vec!["a", "b"]));
        fetcher.answered(77);
        assert_eq!(fetcher.next_due_ms(), Some(120));
        assert!(fetcher.has_work(119) && fetcher.begin_round(|_| at(0)).named.is_empty());
        assert!(fetcher.has_work(120));
        assert_eq!(names(&fetcher.begin_round(|_| at(0))), ["b"]);
        fetcher.put_off(&"b", 200, 30);
        assert_eq!(
            fetcher.next_due_ms(),
            Some(230),
            "twice as long, but not longer than the most"
        );
    }

    #[test]
    fn a_partition_added_again_before_the_leader_forgot_it_is_named_and_not_forgotten() {
        let mut fetcher = opened();
        fetcher.remove(&"a");
        fetcher.add("a");
        let round = fetcher.begin_round(|_| at(0));
        assert_eq!((names(&round), round.forgotten.len()), (vec!["a"], 0));
    }

    #[test]
    fn a_lost_session_is_opened_anew_with_everything_and_closes_the_old_one() {
        let mut fetcher = opened();
        fetcher.lost_session();
        let round = fetcher.begin_round(|_| at(0));
        assert_eq!((round.session_id, round.epoch, round.named.len()), (77, 0, 3));
        fetcher.answered(0);
        let round = fetcher.begin_round(|_| at(0));
        assert_eq!(
            (round.session_id, round.epoch, round.named.len()),
            (0, 0, 3),
            "no session was given"
        );
    }

    #[test]
    fn what_was_told_on_another_way_is_not_told_again() {
        let mut fetcher = opened();
        fetcher.said_durable(&"a", &at(0).unwrap());
        fetcher.changed(&"a");
        assert!(fetcher.begin_round(|_| at(0)).named.is_empty());
    }
}
