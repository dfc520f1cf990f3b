//! What the syncs of a log directory have lately taken: the balancer compares brokers by it.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::Replicas;

/// So many syncs are remembered.
const KEPT: usize = 32;
/// Fewer say nothing of a disk, unless it had no time for more.
const ENOUGH: usize = 5;
/// Nor do older ones.
const LATELY: Duration = Duration::from_secs(60);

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

impl Replicas {
    /// What a sync takes in the slowest directory that works, in microseconds; `None` where there were too few to say.
    pub(crate) fn sync_time_us(&self) -> Option<u64> {
        let (now, mut slowest) = (Instant::now(), None);
        for dir in self.dirs.working() {
            slowest = dir.sync_times.lock().usual(now).max(slowest);
        }
        u64::try_from(slowest?.as_micros()).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
