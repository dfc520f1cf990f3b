//! The thread that writes a log directory's deferred appends to their segments once the journal has made them durable. Kafka
//! has no counterpart.

use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use replication::Acks;
use storage::{Log, Shortage, SpaceWait};

use super::ballast::allocate_unnamed;
use super::dir::HostedDir;
use super::partition::HostedPartition;

/// The memory for deferred appends, of all directories together.
const NODE_BYTES: usize = 16 << 20;
const DIR_BYTES_MIN: usize = 8 << 20;
/// Each busy partition holds one, and must wait for the disk when none is left. Smaller ones mean more writes.
const CHUNK_BYTES: usize = 128 << 10;
/// With less free space nothing is deferred, and none is reserved for it.
const FREE_BYTES_MIN: u64 = 1 << 30;
/// How long a record may be missing from its segment file.
const DEFERRED_MAX: Duration = Duration::from_secs(1);
/// Under a quota, a failing attempt to reserve space briefly takes what is left from other writes.
const RESERVE_BACKOFF: Duration = Duration::from_secs(60);
/// How long deferred appends wait for disk space before their directory fails. The waiter may hold a partition's lock.
const SPACE_TIMEOUT: Duration = Duration::from_secs(10);
const SPACE_BACKOFF: Duration = Duration::from_millis(20);

/// The state of the thread.
pub(super) struct LogWriter {
    chunks: usize,
    has_free_space: AtomicBool,
    reserve_retry_at: Mutex<Instant>,
    has_logged_shortage: AtomicBool,
    is_stopped: Mutex<bool>,
    changed: Condvar,
}

impl LogWriter {
    /// For one of so many directories.
    pub(super) fn new(dirs: usize) -> LogWriter {
        LogWriter {
            chunks: (NODE_BYTES / dirs.max(1)).max(DIR_BYTES_MIN) / CHUNK_BYTES,
            has_free_space: AtomicBool::new(false),
            reserve_retry_at: Mutex::new(Instant::now()),
            has_logged_shortage: AtomicBool::new(false),
            is_stopped: Mutex::new(false),
            changed: Condvar::new(),
        }
    }

    pub(super) fn stop(&self) {
        *self.is_stopped.lock() = true;
        self.changed.notify_one();
    }
}

/// Disk space for the deferred appends, twice their size: other appends compete for it once it is freed.
#[derive(Debug)]
struct Reserve(OwnedFd);

impl Drop for Reserve {
    fn drop(&mut self) {
        // XFS frees the blocks of a closed file only in the background.
        let _ = rustix::fs::ftruncate(&self.0, 0);
    }
}

/// One deadline for all files of a directory, counted from the first pause.
#[derive(Debug, Default)]
struct SpaceDeadline(OnceLock<Instant>);

impl SpaceWait for SpaceDeadline {
    fn pause(&self) -> bool {
        let is_in_time = Instant::now() < *self.0.get_or_init(|| Instant::now() + SPACE_TIMEOUT);
        if is_in_time {
            std::thread::sleep(SPACE_BACKOFF);
        }
        is_in_time
    }
}

impl HostedPartition {
    /// Whether an append of this size would wait for the disk, because it cannot follow the deferred ones into memory.
    pub fn waits_for_deferred(&self, acks: Acks, bytes: usize) -> bool {
        let Some(has_room) = self.dir().log_dir().write_buffers().has_room_for(bytes) else {
            return false;
        };
        let may_defer = has_room && acks == Acks::All;
        let waits = |log: &Log| !(may_defer && log.is_deferring()) && log.has_deferred();
        self.with(|replica, _| waits(replica.log())) == Some(true)
    }
}

impl HostedDir {
    /// Called after a round of the journal.
    pub(super) fn wake_log_writer(&self) {
        if self.log_dir().write_buffers().is_due() {
            let _locked = self.log_writer.is_stopped.lock();
            self.log_writer.changed.notify_one();
        }
    }

    /// Stops deferring if the file system has little free space.
    pub(super) fn limit_deferral(&self, free_bytes: u64) {
        let has_free_space = free_bytes >= FREE_BYTES_MIN;
        self.log_writer
            .has_free_space
            .store(has_free_space, Ordering::Relaxed);
        if !has_free_space {
            self.log_dir().write_buffers().set_limit(0, CHUNK_BYTES);
            self.log_shortage_once("has less than 1 GiB free");
        }
    }

    fn log_shortage_once(&self, shortage: &str) {
        if !self.log_writer.has_logged_shortage.swap(true, Ordering::Relaxed) {
            let path = self.log_dir().path().display();
            tracing::info!(
                "log directory {path} {shortage}; meanwhile segments are written through the page cache, which costs more CPU"
            );
        }
    }

    /// Allows deferred appends while disk space is reserved for them: failing to write one takes the directory offline. Called
    /// after everything was written. An error means that the file system cannot reserve space.
    fn adjust_reserve(&self) -> io::Result<()> {
        self.adjust_reserve_at(Instant::now(), allocate_unnamed)
    }

    fn adjust_reserve_at(
        &self,
        now: Instant,
        allocate: fn(&Path, u64) -> io::Result<OwnedFd>,
    ) -> io::Result<()> {
        let (buffers, chunks) = (self.log_dir().write_buffers(), self.log_writer.chunks);
        // The reserve is of no use to a partition on another file system.
        if !self.log_writer.has_free_space.load(Ordering::Relaxed) || self.log_dir().spans_file_systems() {
            buffers.release_reserve();
            return Ok(());
        }
        // A reserve that was released is in use until everything deferred is written.
        let mut retry_at = self.log_writer.reserve_retry_at.lock();
        if !buffers.has_reserve() && buffers.is_empty() && now >= *retry_at {
            match allocate(self.log_dir().path(), (2 * chunks * CHUNK_BYTES) as u64) {
                Ok(file) => {
                    buffers.set_space_wait(SpaceDeadline::default());
                    buffers.hold_reserve(Reserve(file));
                }
                Err(error) if Shortage::behind(&error).is_some() => {
                    *retry_at = now + RESERVE_BACKOFF;
                    self.log_shortage_once(&format!("cannot reserve disk space ({error})"));
                }
                Err(error) => return Err(error),
            }
        }
        buffers.set_limit_if_reserved(chunks, CHUNK_BYTES);
        Ok(())
    }

    /// The thread. It ends after [`LogWriter::stop`], and leaves what is deferred to the closing of the logs.
    pub(super) fn write_deferred_until_stopped(&self) {
        self.check_space();
        let lacking = match self.log_dir().has_direct_io() {
            true => self
                .adjust_reserve()
                .err()
                .map(|error| format!("cannot reserve disk space ({error})")),
            false => Some("has no direct I/O".to_owned()),
        };
        if let Some(lacking) = lacking {
            let path = self.log_dir().path().display();
            tracing::info!(
                "log directory {path} {lacking}; segments are written through the page cache, which costs more CPU"
            );
            return;
        }
        let (buffers, mut all_at) = (self.log_dir().write_buffers(), Instant::now() + DEFERRED_MAX);
        loop {
            let mut is_stopped = self.log_writer.is_stopped.lock();
            if !*is_stopped && !buffers.is_due() {
                self.log_writer.changed.wait_until(&mut is_stopped, all_at);
            }
            if *is_stopped || self.is_failed() {
                drop(is_stopped);
                // Its descriptor would keep a failed disk from being unmounted.
                buffers.release_reserve();
                return;
            }
            drop(is_stopped);
            let written = if Instant::now() < all_at {
                buffers.write_full()
            } else {
                all_at = Instant::now() + DEFERRED_MAX;
                // A reserve that cannot be renewed only leaves deferral off.
                buffers.write_all().map(|()| drop(self.adjust_reserve()))
            };
            if let Err(error) = written {
                self.fail(&format!("write to a segment: {error}"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use broker_runtime::clock::now_ms;
    use storage::Origin;

    use super::super::fixture::{Fixture, batch};
    use super::*;

    /// A partition whose directory has no `meta.properties` to try direct I/O on, and so no log writer.
    fn orders() -> (Fixture, std::sync::Arc<HostedPartition>) {
        let mut fixture = Fixture::new();
        fixture.replicas().upkeep.stop.call();
        fixture.topic("orders", 1, &[]);
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        (fixture, orders)
    }

    /// An `acks=all` append that is large enough to be deferred.
    fn append_large(partition: &std::sync::Arc<HostedPartition>) {
        let large = batch(&vec![7; 300_000]);
        partition
            .append_internal(&large, Origin::Client, now_ms(), drop)
            .unwrap();
    }

    #[test]
    fn an_append_that_cannot_follow_deferred_ones_is_known_to_wait() {
        let (_fixture, orders) = orders();
        let buffers = orders.dir().log_dir().write_buffers();
        orders.never_sync();
        buffers.set_limit(8, CHUNK_BYTES);
        assert!(!orders.waits_for_deferred(Acks::Leader, 100));
        append_large(&orders);
        assert!(!orders.waits_for_deferred(Acks::All, 100));
        assert!(orders.waits_for_deferred(Acks::All, 1 << 20));
        assert!(orders.waits_for_deferred(Acks::Leader, 100));
    }

    #[test]
    fn released_space_is_not_reserved_again_while_deferred_appends_need_it() {
        let (_fixture, orders) = orders();
        let (dir, buffers) = (orders.dir(), orders.dir().log_dir().write_buffers());
        orders.never_sync();
        dir.limit_deferral(u64::MAX);
        dir.adjust_reserve().unwrap();
        append_large(&orders);
        assert!(buffers.release_reserve());
        dir.adjust_reserve().unwrap();
        assert!(!buffers.has_reserve());
        buffers.write_all().unwrap();
        dir.adjust_reserve().unwrap();
        assert!(buffers.has_reserve());
    }

    #[test]
    fn space_is_reserved_unless_it_is_short_or_a_partition_is_on_another_file_system() {
        let (_fixture, orders) = orders();
        let (dir, log_dir) = (orders.dir(), orders.dir().log_dir());
        let is_reserved = |free_bytes| {
            dir.limit_deferral(free_bytes);
            dir.adjust_reserve().unwrap();
            log_dir.write_buffers().has_reserve()
        };
        assert_eq!([u64::MAX, 0, u64::MAX].map(is_reserved), [true, false, true]);
        assert!(log_dir.note_file_system_of("/proc".as_ref()));
        assert!(!is_reserved(u64::MAX));
    }

    #[test]
    fn a_reserve_that_the_quota_refused_is_not_tried_again_for_a_minute() {
        let (_fixture, orders) = orders();
        let (dir, now) = (orders.dir(), Instant::now());
        dir.limit_deferral(u64::MAX);
        dir.adjust_reserve_at(now, |_, _| Err(rustix::io::Errno::DQUOT.into()))
            .unwrap();
        assert!(dir.log_writer.has_logged_shortage.load(Ordering::Relaxed));
        let is_reserved = |seconds| {
            dir.adjust_reserve_at(now + Duration::from_secs(seconds), allocate_unnamed)
                .unwrap();
            dir.log_dir().write_buffers().has_reserve()
        };
        assert_eq!([1, 59, 60].map(is_reserved), [false, false, true]);
    }

    #[test]
    fn the_wait_for_disk_space_begins_with_the_first_pause_and_ends_at_its_deadline() {
        let deadline = SpaceDeadline::default();
        assert!(deadline.0.get().is_none() && deadline.pause());
        assert!(!SpaceDeadline(Instant::now().into()).pause());
    }
}
