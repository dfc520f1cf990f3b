//! Scrubbing: a thread for each log directory reads its segments back, pass after pass, and has damage repaired.
//!
//! Between passes it sleeps until something is due. What a reader has stumbled over comes before the pass, also where passes
//! are switched off. Corruption never takes a directory offline, but a failed write can.

mod case;
mod copies;
mod doubt;
mod mend;
mod pass;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker_config::ScrubberConfig;
use broker_runtime::clock::now_ms;
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;
use model::{Offset, TopicPartition};
use parking_lot::{Condvar, Mutex};

use super::Replicas;
use super::dir::{HostedDir, is_disk_error};
use super::partition::HostedPartition;
use crate::replicas::DiskMonitor;
use case::Case;
use copies::Copies;
pub(super) use doubt::Rereads;
use pass::Passes;

/// So many damaged places of a partition are told of; whoever has more knows by then.
const DAMAGE_TOLD_MAX: usize = 100;

/// What others tell the scrubber of a directory.
#[derive(Default)]
pub(super) struct ScrubberInbox {
    told: Mutex<Told>,
    news: Condvar,
}

#[derive(Default)]
struct Told {
    config: ScrubberConfig,
    /// Offsets whose segments are to be checked at once.
    suspects: BTreeSet<(TopicPartition, Offset)>,
    /// Offsets that consumers ask for again and again.
    doubts: BTreeMap<TopicPartition, Offset>,
    is_stopped: bool,
}

impl ScrubberInbox {
    fn tell(&self, change: impl FnOnce(&mut Told)) {
        change(&mut self.told.lock());
        self.news.notify_all();
    }

    pub(super) fn reconfigure(&self, config: ScrubberConfig) {
        self.tell(|told| told.config = config);
    }

    pub(super) fn stop(&self) {
        self.tell(|told| told.is_stopped = true);
    }

    fn is_stopped(&self) -> bool {
        self.told.lock().is_stopped
    }

    /// Waits, unless the broker stops meanwhile.
    fn pause(&self, time: Duration) {
        self.news
            .wait_while_for(&mut self.told.lock(), |told| !told.is_stopped, time);
    }
}

impl Replicas {
    /// Starts the threads; they end with the others.
    pub(crate) fn start_scrubbing(&self, monitor: &DiskMonitor) -> std::io::Result<()> {
        self.dirs.iter().try_for_each(|dir| self.scrub(dir, monitor))
    }

    /// Starts the thread of one directory.
    pub(super) fn scrub(&self, dir: &Arc<HostedDir>, monitor: &DiskMonitor) -> std::io::Result<()> {
        let mut scrubber = Scrubber {
            dir: dir.clone(),
            copies: Copies::of(monitor),
            metrics: self.metrics.clone(),
            passes: Passes::new(),
            cases: BTreeMap::new(),
            failures: LogLimit::new(),
        };
        let thread = std::thread::Builder::new().name("scrubber".to_owned());
        dir.threads.lock().push(thread.spawn(move || {
            if catch_unwind(AssertUnwindSafe(|| scrubber.run())).is_err() {
                tracing::error!(
                    "the scrubber panicked; log directory {} is not scrubbed until this broker restarts; \
                     this is a bug, please report it",
                    scrubber.dir.log_dir().path().display()
                );
            }
        })?);
        Ok(())
    }
}

/// The thread of one directory.
struct Scrubber {
    dir: Arc<HostedDir>,
    copies: Copies,
    metrics: Arc<Metrics>,
    passes: Passes,
    /// Segments that are damaged or suspected, by their base offsets.
    cases: BTreeMap<(TopicPartition, Offset), Case>,
    failures: LogLimit,
}

impl Scrubber {
    fn run(&mut self) {
        // Gaps are repaired before a reader has to wait for that.
        for partition in self.dir.members() {
            let short = partition.with(|replica, _| replica.log().reader().short_segments());
            short.into_iter().flatten().for_each(|it| partition.suspect(it));
        }
        while let Some(config) = self.wait_for_work() {
            let doubt = self.dir.scrubber.told.lock().doubts.pop_first();
            if let Some((name, offset)) = doubt
                && let Some(partition) = self.dir.member(&name)
            {
                partition.look_into_doubt(offset);
            }
            let now = Instant::now();
            let due = self.cases.iter().min_by_key(|(_, case)| case.due);
            if let Some((key, _)) = due.filter(|(_, case)| case.due <= now) {
                self.attend(key.clone());
            }
            if self.passes.due(config).is_some_and(|due| due <= now) {
                self.step_pass();
            }
        }
    }

    /// `None` when there will be no more.
    fn wait_for_work(&mut self) -> Option<ScrubberConfig> {
        let inbox = &self.dir.scrubber;
        let mut told = inbox.told.lock();
        while !told.is_stopped && !self.dir.is_failed() {
            for suspect in std::mem::take(&mut told.suspects) {
                self.cases.entry(suspect).or_insert_with(Case::new);
            }
            if told.config.bytes_per_second == 0 {
                self.passes.abandon();
            }
            if !told.doubts.is_empty() {
                return Some(told.config);
            }
            let cases = self.cases.values().map(|case| case.due);
            match cases.chain(self.passes.due(told.config)).min() {
                Some(due) if due <= Instant::now() => return Some(told.config),
                Some(due) => drop(inbox.news.wait_until(&mut told, due)),
                None => inbox.news.wait(&mut told),
            }
        }
        None
    }
}

impl HostedPartition {
    /// Has the segment with that base offset sealed, and checked as soon as it is committed.
    pub(super) fn suspect(&self, segment: Offset) {
        let suspect = (self.topic_partition().clone(), segment);
        self.dir().scrubber.tell(|told| told.suspects.extend([suspect]));
    }

    /// The same for the segment that holds an offset.
    pub fn suspect_offset(&self, offset: Offset) {
        let holder = self.with(|replica, _| {
            let log = replica.log();
            log.sealed_segment(offset, log.log_end_offset())
                .or_else(|| log.active_part())
        });
        if let Some(holder) = holder.flatten() {
            self.suspect(holder.offsets().start);
        }
    }

    /// Rolls the segment with that base offset, if it is the active one.
    pub(super) fn seal_suspect(&self, base: Offset) {
        if let Some(Err(error)) = self.with_files(|replica, _| replica.seal_suspect(base, now_ms())) {
            let name = self.topic_partition();
            tracing::warn!("{name}: segment {base} may be corrupt and cannot be rolled yet: {error}");
            if is_disk_error(&error) || self.with(|replica, _| replica.log().is_offline()) == Some(true) {
                self.dir().write_failed(name, &error);
            }
        }
    }

    /// Up to where compaction has been in its log.
    fn compacted_upto(&self) -> Offset {
        let upto = self.dir().log_dir().compacted_upto(self.topic_partition());
        upto.unwrap_or(Offset::ZERO)
    }

    /// Says where readers are stopped by damage, once for each place, and where they can go on.
    pub(super) fn tell_of_damage(&self, segment: Offset, position: u64, error: &dyn std::fmt::Display) {
        let mut told = self.damage_told.lock();
        if told.len() >= DAMAGE_TOLD_MAX || !told.insert((segment, position)) {
            return;
        }
        drop(told);
        self.suspect(segment);
        let next = self.with(|replica, _| replica.log().reader().segment_after(segment));
        let way_on = match next.flatten() {
            Some(next) => format!(
                "fetches at this position fail until the segment is repaired from another broker or deleted; \
                 to skip it, reset consumers to offset {next}, the start of the next segment"
            ),
            None => "the rest of the log is unreadable".to_owned(),
        };
        let folder = self.dir().log_dir().partition_path(self.topic_partition());
        let file = folder.join(format!("{:020}.log", segment.0));
        tracing::error!(
            "segment {} is corrupt at byte {position}: {error}; {way_on}",
            file.display()
        );
    }
}
