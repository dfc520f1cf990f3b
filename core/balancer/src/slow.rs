//! Whose disk is slow, by how long the syncs of all brokers take.
//!
//! A verdict changes only when the other one has held for a while, and it takes less to stay slow than to become so.

use std::collections::{BTreeMap, BTreeSet};

use model::BrokerId;

use crate::settings::Settings;

/// How many times as long as its peers' the syncs of a slow broker take.
const FACTOR: u64 = 5;
/// A sync that takes so long needs no peers to be compared with: theirs may have ceased because all writers wait for it.
const HANGS_US: u64 = 10_000_000;
/// For how long they do before it counts.
const SLOW_FOR_MS: u64 = 30_000;
/// For how long they take less than half of that, or there are none, before it is over.
const WELL_FOR_MS: u64 = 120_000;

/// That a broker has become slow, or no longer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The broker.
    pub broker: BrokerId,
    /// Whether it is slow now.
    pub is_slow: bool,
    /// What its syncs take, in microseconds; 0 where it had none.
    pub own_us: u64,
    /// What those of its peers take.
    pub peers_us: u64,
}

/// Since when brokers look other than they are said to be. Lost, it costs that much more time.
#[derive(Debug, Default)]
pub struct DiskWatch {
    since_ms: BTreeMap<(BrokerId, bool), u64>,
}

impl DiskWatch {
    /// Takes what each broker that answered says its syncs take, in microseconds, or that it had too few to say. Yields the
    /// verdicts that differ from `slow`, again and again until that follows them.
    pub fn look(
        &mut self,
        now_ms: u64,
        syncs_us: &BTreeMap<BrokerId, Option<u64>>,
        slow: &BTreeSet<BrokerId>,
        settings: &Settings,
    ) -> Vec<Verdict> {
        let floor_us = settings.slow_disk_ms.saturating_mul(1000);
        let before = std::mem::take(&mut self.since_ms);
        let mut verdicts = Vec::new();
        for (broker, own_us) in syncs_us {
            let others = syncs_us.iter().filter(|(other, _)| *other != broker);
            let mut others: Vec<u64> = others.filter_map(|(_, us)| *us).collect();
            others.sort_unstable();
            // The upper of two middles: where half of the brokers are slow, the others cannot lead everything.
            let peers_us = others.get(others.len() / 2).copied();
            let bar_us = peers_us
                .map_or(HANGS_US, |us| us.saturating_mul(FACTOR))
                .max(floor_us);
            let (was_slow, own_us) = (slow.contains(broker), own_us.unwrap_or(0));
            let is_slow = floor_us > 0 && own_us >= if was_slow { bar_us / 2 } else { bar_us };
            if is_slow == was_slow {
                continue;
            }
            let since_ms = before.get(&(*broker, is_slow)).copied().unwrap_or(now_ms);
            self.since_ms.insert((*broker, is_slow), since_ms);
            if now_ms.saturating_sub(since_ms) >= if is_slow { SLOW_FOR_MS } else { WELL_FOR_MS } {
                verdicts.push(Verdict {
                    broker: *broker,
                    is_slow,
                    own_us,
                    peers_us: peers_us.unwrap_or(0),
                });
            }
        }
        verdicts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Who is slow after each stretch of seconds in which three brokers' syncs take so many milliseconds.
    fn slow_after(stretches: &[(u64, [u64; 3])]) -> Vec<Vec<i32>> {
        let (mut watch, mut slow, mut now_ms) = (DiskWatch::default(), BTreeSet::new(), 0);
        let mut seen = Vec::new();
        for (seconds, millis) in stretches {
            let syncs = (1..)
                .map(BrokerId)
                .zip(millis.map(|ms| (ms > 0).then_some(ms * 1000)));
            let syncs = syncs.collect();
            for _ in 0..seconds / 10 {
                now_ms += 10_000;
                for verdict in watch.look(now_ms, &syncs, &slow, &Settings::default()) {
                    match verdict.is_slow {
                        true => slow.insert(verdict.broker),
                        false => slow.remove(&verdict.broker),
                    };
                }
            }
            seen.push(slow.iter().map(|id| id.0).collect());
        }
        seen
    }

    #[test]
    fn noise_a_short_stall_and_a_cluster_that_is_slow_as_a_whole_are_no_slow_disk() {
        let stretches = [
            (600, [1, 1, 90]),
            (20, [1, 1, 900]),
            (10, [1, 1, 1]),
            (20, [1, 1, 900]),
            (600, [300, 400, 900]),
            (600, [1, 900, 900]),
            (600, [0, 0, 900]),
        ];
        assert!(slow_after(&stretches).iter().all(Vec::is_empty));
    }

    #[test]
    fn a_disk_that_hangs_is_slow_though_its_peers_have_nothing_to_sync() {
        let slow = slow_after(&[(40, [0, 0, 10_000]), (600, [0, 0, 50_000])]);
        assert_eq!(slow, [[3], [3]]);
    }

    #[test]
    fn a_slow_disk_stays_so_until_it_has_been_much_better_for_a_while() {
        let stretches = [
            (40, [2, 3, 200]),
            (600, [2, 3, 60]),
            (60, [2, 3, 4]),
            (10, [2, 3, 60]),
            (60, [2, 3, 4]),
            (70, [2, 3, 0]),
        ];
        let slow = slow_after(&stretches);
        assert!(slow[..5].iter().all(|brokers| *brokers == [3]), "{slow:?}");
        assert!(slow[5].is_empty());
    }
}
