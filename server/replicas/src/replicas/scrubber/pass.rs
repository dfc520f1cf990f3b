//! Passes over all segments of a directory: when the next step is due, and that step.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker_config::ScrubberConfig;
use broker_runtime::metrics::Metrics;
use model::{Offset, TopicPartition};
use storage::{Check, Findings, SealedSegment};

use super::{Case, HostedPartition, Scrubber};

/// The first pass leaves the disk to the start for so long, unless the interval is shorter.
const AFTER_START: Duration = Duration::from_secs(10 * 60);
/// Opening the files of a segment counts as reading so much: many small ones cost no more than a few large ones.
const OPENING_BYTES: u64 = 128 << 10;

/// See the module.
pub(super) struct Passes {
    started: Instant,
    /// When the last one began.
    began: Option<Instant>,
    /// The partitions that are left of it, the last one first, each with the offset to go on at; `None` behind its end.
    left: Vec<(TopicPartition, Option<Offset>)>,
    checking: Option<Checking>,
    /// When the last step ended, and what it has read.
    last_step: (Instant, u64),
}

struct Checking {
    partition: Arc<HostedPartition>,
    sealed: SealedSegment,
    check: Check,
}

impl Passes {
    pub(super) fn new() -> Passes {
        let started = Instant::now();
        Passes {
            started,
            began: None,
            left: Vec::new(),
            checking: None,
            last_step: (started, 0),
        }
    }

    /// When the next step is due; `None` for never.
    pub(super) fn due(&self, config: ScrubberConfig) -> Option<Instant> {
        let (ended, bytes) = self.last_step;
        let micros = bytes
            .saturating_mul(1_000_000)
            .checked_div(config.bytes_per_second)?;
        match self.began {
            None => self.started.checked_add(config.interval.min(AFTER_START)),
            Some(began) if self.left.is_empty() => began.checked_add(config.interval),
            Some(_) => ended.checked_add(Duration::from_micros(micros)),
        }
    }

    /// Lets go of the files of a pass that does not go on.
    pub(super) fn abandon(&mut self) {
        self.left.clear();
        self.checking = None;
    }
}

impl Scrubber {
    pub(super) fn step_pass(&mut self) {
        if self.passes.left.is_empty() {
            let members = self.dir.members();
            let all = members
                .iter()
                .map(|it| (it.topic_partition().clone(), Some(Offset::ZERO)));
            self.passes.left = all.collect();
            if self.passes.began.replace(Instant::now()).is_none() {
                // A node that is restarted more often than a pass takes would never reach the last ones.
                let first = super::super::random() as usize % members.len().max(1);
                self.passes.left.rotate_left(first);
            }
        }
        let read = match self.passes.checking.take() {
            Some(checking) => self.go_on(checking),
            None => self.open_next(),
        };
        self.passes.last_step = (Instant::now(), read);
    }

    /// Yields what that counts as.
    fn open_next(&mut self) -> u64 {
        while let Some((name, offset)) = self.passes.left.pop() {
            let Some(partition) = self.dir.member(&name) else {
                continue;
            };
            let active = || partition.with(|replica, _| replica.log().active_part()).flatten();
            let Some(sealed) = offset.and_then(|offset| partition.sealed_segment(offset).or_else(active))
            else {
                continue;
            };
            self.passes
                .left
                .push((name, (!sealed.is_active()).then_some(sealed.offsets().end)));
            match Check::begin(sealed.clone()) {
                Ok(check) => {
                    self.passes.checking = Some(Checking {
                        partition,
                        sealed,
                        check,
                    })
                }
                Err(error) => self.not_checked(&partition, &sealed, &error),
            }
            return OPENING_BYTES;
        }
        Metrics::add(&self.metrics.scrubbing.passes, 1);
        0
    }

    /// Yields what was read.
    fn go_on(&mut self, mut checking: Checking) -> u64 {
        if !checking.partition.still_has(&checking.sealed) {
            return 0;
        }
        let found = match checking.check.step() {
            Ok(Some(read)) => {
                Metrics::add(&self.metrics.scrubbing.checked_bytes, read);
                self.passes.checking = Some(checking);
                return read;
            }
            Ok(None) => checking.check.finish(checking.partition.compacted_upto()),
            Err(error) => Err(error),
        };
        match found {
            Ok(findings) => self.conclude(&checking.partition, &checking.sealed, findings),
            Err(error) => self.not_checked(&checking.partition, &checking.sealed, &error),
        }
        0
    }

    fn conclude(&mut self, partition: &HostedPartition, sealed: &SealedSegment, findings: Option<Findings>) {
        if !partition.still_has(sealed) {
            return;
        }
        let key = (partition.topic_partition().clone(), sealed.offsets().start);
        match findings {
            Some(_) if sealed.is_active() => partition.suspect(key.1),
            Some(findings) => self
                .cases
                .entry(key)
                .or_insert_with(Case::new)
                .confirm(findings, &self.metrics),
            // Somebody has put the file in order; a mere suspicion may be newer than this check.
            None if self.cases.get(&key).is_some_and(Case::is_confirmed) => {
                self.cases.remove(&key);
                partition.forget_damage(key.1);
            }
            None => {}
        }
    }

    pub(super) fn not_checked(&self, partition: &HostedPartition, sealed: &SealedSegment, error: &io::Error) {
        if partition.still_has(sealed)
            && let Some(left_out) = self.failures.permit()
        {
            tracing::warn!(
                left_out,
                "cannot verify segment {}: {error}; will retry; check the disk if this persists",
                sealed.path().display()
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_paced_by_the_settings_of_the_moment() {
        let config = |bytes_per_second, seconds| ScrubberConfig {
            bytes_per_second,
            interval: Duration::from_secs(seconds),
        };
        let mut passes = Passes::new();
        let start = passes.started;
        let after = |seconds| Some(start + Duration::from_secs(seconds));
        assert_eq!(passes.due(config(0, 5)), None);
        assert_eq!(passes.due(config(1, 5)), after(5));
        assert_eq!(passes.due(config(1, 86_400)), after(600));
        passes.began = Some(start);
        passes
            .left
            .push((TopicPartition::new("t", 0), Some(Offset::ZERO)));
        passes.last_step = (start, 4000);
        assert_eq!(passes.due(config(1, 86_400)), after(4000));
        assert_eq!(passes.due(config(2000, 86_400)), after(2));
        passes.abandon();
        assert_eq!(passes.due(config(2000, 86_400)), after(86_400));
        assert_eq!(passes.due(config(2000, u64::MAX)), None);
    }
}
