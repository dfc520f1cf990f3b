//! A log directory in use: its partitions, what waits to be synced, whether it still works and has room.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;

use broker_config::storage_dirs::OpenedDir;
use broker_runtime::halt::Halt;
use broker_runtime::log_limit::LogLimit;
use model::{Offset, TopicPartition, Uuid};
use parking_lot::{Condvar, Mutex};
use replication::Breach;
use storage::{LogDir, OffsetMap, Shortage};
use tokio::sync::Notify;

use super::ballast::Ballast;
use super::disks::Identity;
use super::journal::DirJournal;
use super::log_summary::PartitionList;
use super::log_writer::LogWriter;
use super::open_logs::OpenLogs;
use super::partition::HostedPartition;
use super::scrubber::ScrubberInbox;
use super::start_log::in_units;
use super::sync_times::SyncTimes;
use super::syncer::SyncQueue;
use super::threads::{join_all, spawn};
use super::waiting::{HostedReplica, Wakes, wake};

/// Below this much free space, or a twentieth of a small disk, clients' records are refused: what is left is for
/// checkpoints, the metadata log, committed offsets, and for retention to do its work (rule 110, where we differ from
/// Apache Kafka, whose directory is dead until a restart).
const RESERVED_BYTES: u64 = 64 << 20;
const RESERVED_FRACTION: u64 = 20;

/// How many directories still work; when none does, or the one that holds the metadata log does not, the node halts
/// (rule 108).
pub(super) struct DirHealth {
    online: AtomicUsize,
    halt: Arc<Halt>,
    /// For who tells the controller.
    news: Notify,
}

impl DirHealth {
    pub(super) fn new(online: usize, halt: Arc<Halt>) -> Arc<DirHealth> {
        Arc::new(DirHealth {
            online: AtomicUsize::new(online),
            halt,
            news: Notify::new(),
        })
    }
}

/// Whether the metadata log lies in a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Holds {
    /// It does: the node cannot live without this directory.
    MetadataLog,
    /// Only partitions do.
    PartitionsOnly,
}

/// What a node's log directories divide among them.
#[derive(Clone, Copy, Debug)]
pub(super) struct DirShares {
    pub(super) dirs: usize,
    pub(super) open_logs: usize,
}

/// A log directory in use.
pub(crate) struct HostedDir {
    log_dir: Arc<LogDir>,
    id: Uuid,
    holds: Holds,
    health: Arc<DirHealth>,
    failed: AtomicBool,
    /// Whether the failure has taken all its replicas offline.
    replicas_offline: AtomicBool,
    /// Why it has failed.
    failure: OnceLock<String>,
    /// What it was when its keeper first looked; one of several only.
    pub(super) identity: OnceLock<Identity>,
    /// Its syncer, its checkpointer and its scrubber.
    pub(super) threads: Mutex<Vec<JoinHandle<()>>>,
    full: AtomicBool,
    /// The bytes that may be appended before the room is looked at again.
    room: AtomicI64,
    ballast: Mutex<Ballast>,
    members: Mutex<BTreeMap<TopicPartition, Arc<HostedPartition>>>,
    pub(super) queue: Mutex<SyncQueue>,
    pub(super) queued: Condvar,
    pub(super) sync_times: Mutex<SyncTimes>,
    /// Held while files are synced.
    pub(super) syncing: Mutex<()>,
    pub(super) journal: DirJournal,
    pub(super) open_logs: OpenLogs,
    pub(super) log_writer: LogWriter,
    shares: DirShares,
    pub(super) scrubber: ScrubberInbox,
    /// The partitions that the next tick of the upkeep looks at.
    looked_after: Mutex<Vec<Arc<HostedPartition>>>,
    /// Replicas that have put themselves out of use, by topic and index.
    pub(super) broken: Mutex<Vec<(Uuid, i32)>>,
    /// What lacks a descriptor is tried again and again.
    shortages: LogLimit,
    /// Whether one has lacked since the upkeep has looked.
    pub(super) lacked_descriptor: AtomicBool,
    /// Held where files are synced one by one, and given up when that needs a descriptor and the process has no other.
    pub(super) spare_descriptor: Mutex<Option<std::fs::File>>,
    /// How many syncs of files have returned. A long round is no hang while this rises.
    pub(super) syncs_returned: AtomicU64,
}

impl HostedDir {
    pub(super) fn new(
        log_dir: Arc<LogDir>,
        id: Uuid,
        holds: Holds,
        health: Arc<DirHealth>,
        shares: DirShares,
    ) -> Arc<HostedDir> {
        Arc::new(HostedDir {
            log_dir,
            id,
            holds,
            health,
            failed: AtomicBool::new(false),
            replicas_offline: AtomicBool::new(false),
            failure: OnceLock::new(),
            identity: OnceLock::new(),
            threads: Mutex::default(),
            full: AtomicBool::new(false),
            room: AtomicI64::new(0),
            ballast: Mutex::default(),
            members: Mutex::default(),
            queue: Mutex::default(),
            queued: Condvar::new(),
            sync_times: Mutex::default(),
            syncing: Mutex::default(),
            journal: DirJournal::default(),
            open_logs: OpenLogs::new(shares.open_logs / shares.dirs.max(1)),
            log_writer: LogWriter::new(shares.dirs),
            shares,
            scrubber: ScrubberInbox::default(),
            looked_after: Mutex::default(),
            broken: Mutex::default(),
            shortages: LogLimit::new(),
            lacked_descriptor: AtomicBool::new(false),
            spare_descriptor: Mutex::default(),
            syncs_returned: AtomicU64::new(0),
        })
    }

    /// Another directory of the same broker, opened while that runs. It does not count yet.
    pub(super) fn beside(&self, opened: &OpenedDir) -> Arc<HostedDir> {
        let (log_dir, health) = (opened.log_dir.clone(), self.health.clone());
        HostedDir::new(
            log_dir,
            opened.directory_id,
            Holds::PartitionsOnly,
            health,
            self.shares,
        )
    }

    /// From now on it is one of those without which the node halts.
    pub(super) fn count_as_online(&self) {
        self.health.online.fetch_add(1, Ordering::AcqRel);
    }

    /// Starts the syncer, the checkpointer and the log writer.
    pub(super) fn start_threads(self: &Arc<Self>) -> io::Result<()> {
        let mut threads = self.threads.lock();
        let (syncer, checkpointer) = (self.clone(), self.clone());
        threads.push(spawn(self.halt(), "syncer", move || syncer.sync_until_stopped())?);
        threads.push(spawn(self.halt(), "checkpointer", move || {
            checkpointer.follow_journal()
        })?);
        let writer = self.clone();
        threads.push(spawn(self.halt(), "log-writer", move || {
            writer.write_deferred_until_stopped()
        })?);
        Ok(())
    }

    /// Ends its threads and waits for them. One that has failed holds no file of its own afterwards.
    pub(super) fn end_threads(&self) {
        self.stop_syncing();
        self.scrubber.stop();
        if self.is_failed() {
            // The syncer may wait for a checkpoint that never comes.
            self.stop_journal();
        }
        let threads = std::mem::take(&mut *self.threads.lock());
        join_all(threads);
        if self.is_failed() {
            self.drop_journal();
            *self.queue.lock() = SyncQueue::default();
            *self.ballast.lock() = Ballast::default();
            self.full.store(false, Ordering::Relaxed);
        }
    }

    /// Why it has failed, if it has.
    pub(super) fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    pub(super) fn log_dir(&self) -> &Arc<LogDir> {
        &self.log_dir
    }

    /// `directory.id` in its `meta.properties`.
    pub(super) fn id(&self) -> Uuid {
        self.id
    }

    pub(super) fn halt(&self) -> &Arc<Halt> {
        &self.health.halt
    }

    pub(super) fn is_failed(&self) -> bool {
        self.failed.load(Ordering::Acquire)
    }

    /// Whether it has failed and all its replicas are offline. Blocked I/O can delay that by holding a partition's lock.
    pub(super) fn are_replicas_offline(&self) -> bool {
        self.replicas_offline.load(Ordering::Acquire)
    }

    /// Whether clients' records are refused for want of space.
    pub(super) fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    pub(super) fn join(&self, partition: &Arc<HostedPartition>) {
        let mut woken = Wakes::new();
        self.join_quietly(partition, &mut woken);
        wake(woken);
    }

    /// The same for a caller who wakes later.
    pub(super) fn join_quietly(&self, partition: &Arc<HostedPartition>, woken: &mut Wakes) {
        self.members
            .lock()
            .insert(partition.topic_partition().clone(), partition.clone());
        // Whoever put the directory out of use while the partition was made has not seen it.
        if self.is_failed() {
            partition.with_wakes(woken, |replica, woken| replica.go_offline(woken));
        }
    }

    pub(super) fn leave(&self, partition: &TopicPartition) {
        self.members.lock().remove(partition);
    }

    /// Lets go of the partitions, which hold this directory: without that its lock would outlive the node.
    pub(super) fn forget_members(&self) {
        self.members.lock().clear();
        self.looked_after.lock().clear();
        self.open_logs.clear();
    }

    /// Has a partition looked at by the next tick of the upkeep: a tick costs what there is to do, not what is hosted.
    pub(super) fn look_after(&self, partition: Arc<HostedPartition>) {
        self.looked_after.lock().push(partition);
    }

    pub(super) fn take_looked_after(&self) -> Vec<Arc<HostedPartition>> {
        std::mem::take(&mut *self.looked_after.lock())
    }

    pub(super) fn members(&self) -> Vec<Arc<HostedPartition>> {
        self.members.lock().values().cloned().collect()
    }

    pub(super) fn member(&self, partition: &TopicPartition) -> Option<Arc<HostedPartition>> {
        self.members.lock().get(partition).cloned()
    }

    /// An offset of each partition that has one.
    pub(super) fn offsets_by(&self, of: impl Fn(&HostedReplica) -> Option<Offset>) -> OffsetMap {
        let members = self.members();
        let offsets = members.iter().filter_map(|partition| {
            let offset = partition.with(|replica, _| of(replica)).flatten()?;
            Some((partition.topic_partition().clone(), offset))
        });
        offsets.collect()
    }

    /// Its partitions, for the log.
    pub(super) fn member_names(&self) -> PartitionList {
        PartitionList::of(self.members.lock().keys())
    }

    pub(super) fn member_count(&self) -> usize {
        self.members.lock().len()
    }

    /// An append failed. A full disk is no broken one, and neither is a process without free descriptors (rules 110
    /// and 111); anything else puts the directory out of use (rule 107).
    pub(super) fn write_failed(&self, partition: &TopicPartition, error: &io::Error) {
        self.write_problem(&format!("write to {partition}"), error);
    }

    pub(super) fn write_problem(&self, what: &str, error: &io::Error) {
        if is_out_of_space(error) {
            if !self.full.swap(true, Ordering::Relaxed) {
                let path = self.log_dir.path().display();
                tracing::error!(
                    "log directory {path} is full: rejecting writes until disk space is freed ({what}: \
                     {error})"
                );
            }
        } else if is_out_of_descriptors(error) {
            self.no_descriptor(what, error);
        } else {
            self.fail(&format!("{what}: {error}"));
        }
    }

    /// A read failed.
    pub(super) fn read_failed(&self, partition: &TopicPartition, error: &io::Error) {
        if is_out_of_descriptors(error) {
            self.no_descriptor(&format!("read from {partition}"), error);
        } else {
            self.fail(&format!("read from {partition}: {error}"));
        }
    }

    pub(super) fn no_descriptor(&self, what: &str, error: &io::Error) {
        self.lacked_descriptor.store(true, Ordering::Relaxed);
        if let Some(left_out) = self.shortages.permit() {
            tracing::error!(left_out, "{what}: {error}; raise the open file limit (ulimit -n)");
        }
    }

    /// The directory does not work: its partitions are served no more until it is opened anew (rule 107).
    pub(super) fn fail(&self, what: &str) {
        self.failure.get_or_init(|| what.to_owned());
        if self.failed.swap(true, Ordering::AcqRel) {
            return;
        }
        let path = self.log_dir.path().display();
        let affected = self.member_names();
        tracing::error!(
            event = "log_dir_offline",
            %path,
            cause = what,
            partitions = self.member_count(),
            "log directory {path} is offline: {what}; affects {affected}"
        );
        let left = self.health.online.fetch_sub(1, Ordering::AcqRel) - 1;
        if left == 0 || self.holds == Holds::MetadataLog {
            self.health
                .halt
                .call(format!("log directory {path} failed: {what}"));
        }
        for partition in self.members() {
            partition.with(|replica, woken| replica.go_offline(woken));
        }
        self.replicas_offline.store(true, Ordering::Release);
        self.tell_news();
    }

    /// One replica is out of use: somebody else should lead.
    pub(super) fn breached(&self, partition: &HostedPartition, breach: Breach) {
        let name = partition.topic_partition();
        tracing::error!(
            "{name}: replica is offline until this broker restarts: invariant violated: {breach}"
        );
        self.broken.lock().push(partition.key());
        self.tell_news();
    }

    /// There is something for the controller.
    pub(super) fn tell_news(&self) {
        self.health.news.notify_one();
    }

    /// Returns when there was something for the controller since the last call, from any of the node's directories.
    pub(super) async fn news(&self) {
        self.health.news.notified().await;
    }

    /// Bytes were appended. The room is looked at when half of what there was is used up: a fast writer does not get
    /// past the reserve between two ticks of the clock.
    pub(super) fn used(&self, bytes: usize) {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        if self.room.fetch_sub(bytes, Ordering::Relaxed) < bytes {
            self.check_space();
        }
    }

    /// Looks how much room there is, and refuses or takes records accordingly.
    pub(super) fn check_space(&self) {
        let path = self.log_dir.path();
        let Ok(Space { free, reserved, .. }) = Space::of(path) else {
            return;
        };
        self.limit_deferral(free);
        let room = free.saturating_sub(reserved) / 2;
        self.room
            .store(i64::try_from(room).unwrap_or(i64::MAX), Ordering::Relaxed);
        let path = path.display();
        if free < reserved {
            if !self.full.swap(true, Ordering::Relaxed) {
                tracing::error!(
                    "log directory {path} has {} free, below the reserve of {}: rejecting writes until disk \
                     space is freed; delete topics or lower their retention",
                    in_units(free),
                    in_units(reserved)
                );
            }
        } else if free >= reserved.saturating_mul(2) && self.full.swap(false, Ordering::Relaxed) {
            // As loud as the refusal: who saw that one waits for this.
            tracing::warn!(
                "log directory {path} has {} free: accepting writes again",
                in_units(free)
            );
        }
    }

    /// Takes the ballast on, or gives it up once records are refused. May wait for the disk.
    pub(super) fn adjust_ballast(&self) {
        let (mut ballast, path) = (self.ballast.lock(), self.log_dir.path());
        if ballast.is_held() == self.is_full()
            && let Ok(Space { free, reserved, .. }) = Space::of(path)
        {
            ballast.adjust(path, free, reserved);
        }
    }

    /// The bytes of the file system, and those that can still be written.
    pub(super) fn room(&self) -> io::Result<(u64, u64)> {
        let space = Space::of(self.log_dir.path())?;
        Ok((space.total, space.free))
    }

    /// Whether so much may be written that is no record, without records being refused for it.
    pub(super) fn has_room_for(&self, bytes: u64) -> bool {
        let space = Space::of(self.log_dir.path());
        space.is_ok_and(|Space { free, reserved, .. }| {
            free >= bytes.saturating_add(reserved.saturating_mul(2))
        })
    }
}

/// The room of a file system.
struct Space {
    /// All its bytes.
    total: u64,
    /// Bytes that can still be written.
    free: u64,
    /// Those of them that clients' records do not get.
    reserved: u64,
}

impl Space {
    fn of(path: &Path) -> rustix::io::Result<Space> {
        let space = rustix::fs::statvfs(path)?;
        let total = space.f_blocks.saturating_mul(space.f_frsize);
        Ok(Space {
            total,
            free: space.f_bavail.saturating_mul(space.f_frsize),
            reserved: RESERVED_BYTES.min(total / RESERVED_FRACTION),
        })
    }
}

/// Whether the system reported a failure of the disk. A failed sync can wrap the system's error.
pub(super) fn is_disk_error(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|it| it.downcast_ref()).unwrap_or(error);
    cause.raw_os_error().is_some() && cause.kind() != io::ErrorKind::NotFound
}

pub(super) fn is_out_of_space(error: &io::Error) -> bool {
    Shortage::behind(error) == Some(Shortage::Space)
}

pub(super) fn is_out_of_descriptors(error: &io::Error) -> bool {
    matches!(
        Shortage::behind(error),
        Some(Shortage::Descriptors | Shortage::Memory)
    )
}

/// Opening failed, not syncing: unlike want of memory this cannot be the answer to a sync.
pub(super) fn has_no_descriptor(error: &io::Error) -> bool {
    Shortage::behind(error) == Some(Shortage::Descriptors)
}

impl std::fmt::Debug for HostedDir {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("HostedDir").field(&self.log_dir.path()).finish()
    }
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn a_sync_that_ran_out_of_space_is_a_disk_error() {
        assert!(is_disk_error(&io::Error::other(io::Error::from(Errno::NOSPC))));
        assert!(is_disk_error(&Errno::IO.into()));
        assert!(!is_disk_error(&Errno::NOENT.into()));
        assert!(!is_disk_error(&io::Error::other("the log was truncated")));
    }
}
