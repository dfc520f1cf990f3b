//! Bounds the file descriptors that a log directory's partitions hold. Kafka has no counterpart: it keeps every segment open.
//!
//! A log opens its file for an append and keeps it until the records are durable in it. Idle logs are closed at each recovery
//! point checkpoint. At the limit, an append that needs another file first has the oldest ones synced and closed. The files of
//! rolled segments stay open until their sync too, and have a limit of their own.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::dir::HostedDir;
use super::partition::HostedPartition;
use super::waiting::HostedReplica;

/// This fraction of the limit is closed at a time, so that one sync serves many appends.
const CLOSED_FRACTION: usize = 4;
/// The limit for the files of rolled segments, as a fraction of that for logs. As many again may be opened while they are synced.
const ROLLED_FRACTION: usize = 8;

/// The partitions of a directory that were appended to since their file was last closed.
pub(super) struct OpenLogs {
    limit: usize,
    /// Oldest first.
    queue: Mutex<VecDeque<Arc<HostedPartition>>>,
    /// Includes those that are being closed.
    count: AtomicUsize,
    /// The files that rolls have kept open. Syncs do not lower it, so they are counted again at the limit.
    rolled: AtomicUsize,
    /// Held while logs are closed.
    closing: Mutex<()>,
}

impl OpenLogs {
    pub(super) fn new(limit: usize) -> OpenLogs {
        OpenLogs {
            limit: limit.max(1),
            queue: Mutex::default(),
            count: AtomicUsize::new(0),
            rolled: AtomicUsize::new(0),
            closing: Mutex::default(),
        }
    }

    /// Drops the partitions, which hold their directory.
    pub(super) fn clear(&self) {
        for partition in std::mem::take(&mut *self.queue.lock()) {
            // It may have moved to another directory, which counts it from its next append.
            partition.is_open.store(false, Ordering::Release);
        }
    }

    fn is_full(&self) -> bool {
        self.count.load(Ordering::Relaxed) >= self.limit
    }

    fn has_many_rolled(&self) -> bool {
        self.rolled.load(Ordering::Relaxed) > self.limit / ROLLED_FRACTION
    }

    /// Closes those of the oldest that are flushed after `prepare`. The others go to the back, of the directory that has them now.
    fn close_oldest(&self, count: usize, prepare: impl FnOnce(&[Arc<HostedPartition>])) {
        let mut oldest: Vec<_> = {
            let mut queue = self.queue.lock();
            let count = count.min(queue.len());
            queue.drain(..count).collect()
        };
        prepare(&oldest);
        let taken = oldest.len();
        oldest.retain(|partition| !partition.close_file());
        for partition in oldest {
            partition.dir().open_logs.push(&partition);
        }
        self.count.fetch_sub(taken, Ordering::Relaxed);
    }

    fn push(&self, partition: &Arc<HostedPartition>) {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.queue.lock().push_back(partition.clone());
    }
}

impl HostedDir {
    /// Syncs the logs that have rolled, if their files are at the limit. It waits for a disk.
    pub(super) fn make_room_to_roll(&self) {
        if !self.open_logs.has_many_rolled() {
            return;
        }
        let _closing = self.open_logs.closing.lock();
        if !self.open_logs.has_many_rolled() {
            return;
        }
        self.open_logs.rolled.store(0, Ordering::Relaxed);
        let mut rolled = self.members();
        rolled.retain(|partition| partition.held_files() > 0);
        let held = rolled.iter().map(|partition| partition.held_files()).sum();
        // Usually other syncs have closed nearly all of them.
        match held > self.open_logs.limit / ROLLED_FRACTION / 2 {
            true => self.sync_files(&rolled),
            false => drop(self.open_logs.rolled.fetch_add(held, Ordering::Relaxed)),
        }
        // Retention rolls idle logs, whose new files are in no queue.
        close_unqueued(&self.members());
    }

    /// Closes the files of all logs that are flushed.
    pub(super) fn close_idle_logs(&self) {
        let _closing = self.open_logs.closing.lock();
        self.open_logs.close_oldest(usize::MAX, |_| {});
        // Truncations, rolls and moves open files too.
        close_unqueued(&self.members());
    }
}

fn close_unqueued(partitions: &[Arc<HostedPartition>]) {
    for partition in partitions.iter().filter(|it| !it.is_open.load(Ordering::Acquire)) {
        partition.with(|replica, _| replica.close_file());
    }
}

impl HostedPartition {
    /// Whether an append should be preceded by [`HostedPartition::make_room`].
    pub fn needs_room(&self) -> bool {
        self.needs_room_to_open() || self.dir().open_logs.has_many_rolled()
    }

    fn needs_room_to_open(&self) -> bool {
        !self.is_open.load(Ordering::Acquire) && self.dir().open_logs.is_full()
    }

    /// Syncs and closes other logs if this one's file would exceed the limit. It waits for a disk. Appends that cannot wait,
    /// such as the coordinators', exceed the limit instead.
    pub fn make_room(&self) {
        let dir = self.dir();
        dir.make_room_to_roll();
        if !self.needs_room_to_open() {
            return;
        }
        let _closing = dir.open_logs.closing.lock();
        if dir.open_logs.is_full() {
            let count = dir.open_logs.limit.div_ceil(CLOSED_FRACTION);
            dir.open_logs.close_oldest(count, |oldest| dir.sync_files(oldest));
        }
    }

    /// Counts its file as open, after an append.
    pub(super) fn note_open(self: &Arc<Self>) {
        if !self.is_open.load(Ordering::Acquire) && !self.is_open.swap(true, Ordering::AcqRel) {
            self.dir().open_logs.push(self);
        }
    }

    /// Runs `write`, and counts the files that its rolls keep open.
    pub(super) fn counting_rolls<T>(
        &self,
        replica: &mut HostedReplica,
        write: impl FnOnce(&mut HostedReplica) -> T,
    ) -> T {
        let before = replica.log().held_files();
        let result = write(replica);
        let opened = replica.log().held_files().saturating_sub(before);
        if opened > 0 {
            self.dir().open_logs.rolled.fetch_add(opened, Ordering::Relaxed);
        }
        result
    }

    /// How many files of rolled segments it keeps open.
    pub(super) fn held_files(&self) -> usize {
        self.with(|replica, _| replica.log().held_files()).unwrap_or(0)
    }

    /// Returns whether it holds no file now.
    fn close_file(&self) -> bool {
        // Under the partition's lock, so that the next append sees it.
        let closed = self.with(|replica, _| {
            let is_closed = replica.close_file();
            self.is_open.store(!is_closed, Ordering::Release);
            is_closed
        });
        closed.unwrap_or(true)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use broker_runtime::descriptors::Descriptors;
    use model::Offset;
    use replication::Acks;

    use super::super::fixture::{Fixture, append_value};

    /// The segments of a fixture that this process has open.
    fn open_segments(fixture: &Fixture) -> usize {
        let links = std::fs::read_dir("/proc/self/fd").unwrap();
        let paths = links.filter_map(|link| std::fs::read_link(link.ok()?.path()).ok());
        let is_segment = |path: &Path| path.extension().is_some_and(|it| it == "log");
        paths
            .filter(|path| path.starts_with(fixture.dir.path()) && is_segment(path))
            .count()
    }

    #[test]
    fn more_partitions_than_descriptors_are_served_and_idle_ones_hold_none() {
        for durability in ["fsync", "pagecache"] {
            let mut fixture = Fixture::with(&[("log.durability", durability)]);
            fixture.topic("orders", 40, &[]);
            assert_eq!(open_segments(&fixture), 0);
            fixture.close();
            fixture.descriptors = Descriptors { all: 16 };
            fixture.open().unwrap();
            assert_eq!(open_segments(&fixture), 0);
            let all: Vec<_> = (0..40)
                .map(|index| fixture.replicas().partition("orders", index).unwrap())
                .collect();
            let dir = all[0].dir().clone();
            for partition in all.iter().chain(&all) {
                partition.make_room();
                append_value(partition, Acks::Leader, b"value").unwrap();
                assert!(dir.open_logs.count.load(super::Ordering::Relaxed) <= 6);
            }
            dir.sync_files(&all);
            dir.close_idle_logs();
            testkit::wait_until(|| open_segments(&fixture) == 0);
            let reads = all.iter().map(|partition| {
                let reader = partition.look(|replica| replica.log().reader());
                reader
                    .read(Offset(0), 1 << 20, Offset(2), storage::FirstBatch::Whole)
                    .unwrap()
            });
            let reads: Vec<_> = reads.collect();
            assert!(
                reads
                    .iter()
                    .all(|read| !read.records.is_empty() && read.upper_offset == Offset(2))
            );
            assert_eq!(open_segments(&fixture), 0, "small reads are copied");
        }
    }

    /// The limit for logs is 96, and that for rolled files 12. Nothing is synced unless a limit asks for it.
    fn with_few_descriptors(partitions: i32) -> Fixture {
        let mut fixture = Fixture::with(&[("log.durability", "pagecache")]);
        fixture.topic("orders", partitions, &[("internal.segment.bytes", "1024")]);
        fixture.close();
        fixture.descriptors = Descriptors { all: 256 };
        fixture.open().unwrap();
        fixture.replicas().upkeep.stop.call();
        fixture.replicas().dirs.iter().for_each(|dir| dir.stop_journal());
        fixture
    }

    #[test]
    fn a_log_that_rolls_at_every_append_holds_few_descriptors() {
        let fixture = with_few_descriptors(1);
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        for _ in 0..40 {
            if orders.needs_room() {
                orders.make_room();
            }
            append_value(&orders, Acks::Leader, &[7; 600]).unwrap();
            assert!(open_segments(&fixture) <= 12);
        }
        assert_eq!(orders.look(|replica| replica.log().segment_count()), 40);
    }

    #[test]
    fn retention_that_rolls_all_logs_at_once_holds_few_descriptors() {
        let fixture = with_few_descriptors(40);
        let dir = fixture.replicas().partition("orders", 0).unwrap().dir().clone();
        for partition in dir.members() {
            append_value(&partition, Acks::Leader, b"value").unwrap();
        }
        dir.sync_files(&dir.members());
        dir.close_idle_logs();
        dir.delete_old_segments(i64::MAX).unwrap();
        assert!(
            dir.members()
                .iter()
                .all(|it| it.bounds() == Some((Offset(1), Offset(1))))
        );
        assert!(open_segments(&fixture) <= 12);
    }

    #[test]
    fn a_log_stays_open_until_its_records_are_synced() {
        let mut fixture = Fixture::with(&[("log.durability", "pagecache")]);
        fixture.topic("orders", 1, &[]);
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        append_value(&orders, Acks::Leader, b"value").unwrap();
        orders.dir().close_idle_logs();
        assert_eq!(open_segments(&fixture), 1);
    }
}
