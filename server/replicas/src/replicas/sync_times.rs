//! What the syncs of a log directory have lately taken: the balancer compares brokers by it.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::Replicas;
use super::dir::HostedDir;

/// So many syncs are remembered.
const KEPT: usize = 32;
/// Fewer say nothing of a disk, unless it had no time for more.
const ENOUGH: usize = 5;
/// Nor do older ones.
const LATELY: Duration = Duration::from_secs(60);

/// A sync that has not ended after so long says more than those that have: the disk may hang, and tell of no failure.
const STUCK: Duration = Duration::from_secs(10);

/// When the last syncs ended, and what they took.
#[derive(Debug, Default)]
pub(super) struct SyncTimes(VecDeque<(Instant, Duration)>);

impl SyncTimes {
    pub(super) fn note(&mut self, began: Instant, ended: Instant) {
        if self.0.len() == KEPT {
            self.0.pop_front();
        }
        self.0.push_back((ended, ended.duration_since(began)));
    }

    /// The median: one large sync makes no slow disk.
    fn usual(&self, now: Instant) -> Option<Duration> {
        let late = self
            .0
            .iter()
            .filter(|(ended, _)| now.duration_since(*ended) < LATELY);
        let mut times: Vec<Duration> = late.map(|(_, took)| *took).collect();
        times.sort_unstable();
        let are_enough = times.len() >= ENOUGH || times.iter().sum::<Duration>() >= LATELY / 2;
        times.get(times.len() / 2).copied().filter(|_| are_enough)
    }
}

impl HostedDir {
    /// What a sync takes here.
    pub(super) fn sync_time(&self, now: Instant) -> Option<Duration> {
        let busy_since = self.queue.lock().busy_since;
        let stuck = busy_since
            .map(|since| now.duration_since(since))
            .filter(|so_far| *so_far >= STUCK);
        self.sync_times.lock().usual(now).max(stuck)
    }
}

impl Replicas {
    /// What a sync takes in the slowest directory that works, in microseconds; `None` where there were too few to say.
    pub fn sync_time_us(&self) -> Option<u64> {
        let now = Instant::now();
        let slowest = self.dirs.working().filter_map(|dir| dir.sync_time(now)).max();
        u64::try_from(slowest?.as_micros()).ok()
    }
}

#[cfg(test)]
mod tests {
    use replication::Acks;

    use super::super::fixture::Fixture;
    use super::*;
    use crate::replicas::fixture::append;

    #[test]
    fn a_disk_whose_sync_never_ends_is_slow() {
        let mut fixture = Fixture::new();
        fixture.topic("orders", 1, &[]);
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        let _hangs = orders.dir().syncing.lock();
        append(&orders, Acks::Leader).unwrap();
        let began = Instant::now();
        while orders.dir().sync_time(Instant::now() + LATELY) < Some(LATELY) {
            assert!(
                began.elapsed() < LATELY,
                "it is taken for a disk that has nothing to do"
            );
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn few_syncs_old_ones_and_a_single_long_one_say_nothing() {
        let (mut times, start) = (SyncTimes::default(), Instant::now());
        let after = |ms| start + Duration::from_millis(ms);
        for ms in [2, 2, 9000, 2] {
            times.note(start, after(ms));
        }
        assert_eq!(times.usual(after(9000)), None);
        times.note(start, after(3));
        assert_eq!(times.usual(after(9000)), Some(Duration::from_millis(2)));
        assert_eq!(times.usual(after(61_000)), None);
    }

    #[test]
    fn a_disk_that_manages_only_three_syncs_a_minute_is_slow() {
        let (mut times, start) = (SyncTimes::default(), Instant::now());
        let after = |seconds| start + Duration::from_secs(seconds);
        for began in [0, 20, 40] {
            times.note(after(began), after(began + 20));
        }
        assert_eq!(times.usual(after(60)), Some(Duration::from_secs(20)));
    }
}
