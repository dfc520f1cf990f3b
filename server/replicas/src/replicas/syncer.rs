//! Group commit: one thread per log directory makes durable what is dirty, and one sync serves everybody who waits.
//!
//! `core/node/src/sync.rs` decides what goes through the journal and what is synced by its files.
//!
//! While a sync runs, appends go on and gather for the next one. What nobody waits for gathers longer: a sync costs about
//! the same whatever it covers, and the pages of a file that was just synced cost more to write.
//!
//! A sync that failed is never tried again as if it could succeed: the kernel may have dropped the pages (rule 109).

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use node::sync::{DirLogs, Wake, sync_files, sync_together};
use parking_lot::MutexGuard;
use storage::{JournalKey, LogDir, Tail, Unsynced};

use super::dir::{HostedDir, has_no_descriptor};
use super::partition::HostedPartition;
use super::waiting::Wakes;

/// How long what nobody waits for may stay undurable, and the watermark behind it.
const MAX_DELAY: Duration = Duration::from_millis(10);

/// How long a sync waits for a descriptor before it tries again.
const SHORTAGE: Duration = Duration::from_millis(100);

/// Others get a turn to sync after so many logs: writing the leader epochs of 100,000 takes seconds.
const LOGS_PER_TURN: usize = 2_500;

/// Who waits for a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SyncNeed {
    /// No sync is needed.
    None = 0,
    /// Nobody: it has to come some time.
    Patient = 1,
    /// Somebody: the sooner the better.
    Waiting = 2,
}

/// The partitions with something to sync.
#[derive(Default)]
pub(super) struct SyncQueue {
    /// Somebody waits for these.
    waiting: Vec<Arc<HostedPartition>>,
    /// Nobody waits for these, some of which may have been synced since: their need tells.
    patient: Vec<Arc<HostedPartition>>,
    /// When these are to be synced.
    patient_until: Option<Instant>,
    /// When the syncer took what it is at, if it is at something.
    pub(super) busy_since: Option<Instant>,
    stopped: bool,
}

impl SyncQueue {
    /// Takes a partition in. Whether the syncer has to hear of it.
    fn add(&mut self, partition: &Arc<HostedPartition>, need: SyncNeed, now: Instant) -> bool {
        match need {
            SyncNeed::None => false,
            SyncNeed::Patient => {
                self.patient.push(partition.clone());
                let is_first = self.patient_until.is_none();
                self.patient_until.get_or_insert(now + MAX_DELAY);
                is_first
            }
            SyncNeed::Waiting => {
                self.waiting.push(partition.clone());
                true
            }
        }
    }

    fn has_work(&self, now: Instant) -> bool {
        self.stopped || !self.waiting.is_empty() || self.is_patience_over(now)
    }

    fn is_patience_over(&self, now: Instant) -> bool {
        self.patient_until.is_some_and(|until| until <= now)
    }

    /// What is to be synced now. Needs are taken back before anybody looks: what is appended from here on asks for a
    /// sync of its own.
    fn take(&mut self, now: Instant) -> Vec<Arc<HostedPartition>> {
        let mut dirty = std::mem::take(&mut self.waiting);
        for partition in &dirty {
            partition.sync_need.store(SyncNeed::None as u8, Ordering::Release);
        }
        if self.stopped || self.is_patience_over(now) {
            self.patient_until = None;
            let patient = std::mem::take(&mut self.patient);
            dirty.extend(patient.into_iter().filter(|partition| partition.end_patience()));
        }
        dirty
    }
}

/// Has partitions synced, and waits for it. For those that failed their directory is out of use.
pub fn sync_now(partitions: &[Arc<HostedPartition>]) {
    for of_one_dir in partitions.chunk_by(|one, other| Arc::ptr_eq(one.dir(), other.dir())) {
        if let Some(first) = of_one_dir.first() {
            first.dir().sync_all(of_one_dir);
        }
    }
}

/// Lets `append` write to partitions that nobody waits for, and syncs them on this thread: the syncer's goes on with those that
/// somebody does.
pub(crate) fn sync_aside<'p, T>(
    partitions: impl Iterator<Item = &'p Arc<HostedPartition>>,
    append: impl FnOnce() -> T,
) -> T {
    // What seems to be queued is not queued again. What is queued indeed is left to the syncer.
    let (none, waiting) = (SyncNeed::None as u8, SyncNeed::Waiting as u8);
    let claimed = partitions.filter(|partition| {
        let need = &partition.sync_need;
        need.compare_exchange(none, waiting, Ordering::AcqRel, Ordering::Acquire)
            .is_ok()
    });
    let claimed: Vec<&Arc<HostedPartition>> = claimed.collect();
    let appended = append();
    for partition in claimed {
        partition.sync_need.store(none, Ordering::Release);
        // One by one: many at once would have the whole file system synced.
        sync_now(std::slice::from_ref(partition));
    }
    appended
}

/// The partitions of a directory, for one sync round.
pub(super) struct Members<'a> {
    dir: &'a HostedDir,
    /// The requests that the journal has completed.
    pub(super) woken: Wakes,
}

impl Members<'_> {
    pub(super) fn of(dir: &HostedDir) -> Members<'_> {
        Members {
            dir,
            woken: Wakes::new(),
        }
    }
}

impl DirLogs for Members<'_> {
    type Log = Arc<HostedPartition>;

    fn log_dir(&self) -> &LogDir {
        self.dir.log_dir()
    }

    fn journal_key(&self, log: &Self::Log) -> JournalKey {
        log.journal_key()
    }

    fn unsynced(&mut self, log: &Self::Log) -> Option<Unsynced> {
        self.dir.unsynced_of(log)
    }

    fn is_deleted(&self, log: &Self::Log) -> bool {
        log.is_gone()
    }

    fn sync(&self, log: &Self::Log, unsynced: &Unsynced) -> std::io::Result<()> {
        self.dir.sync_one(log, unsynced)
    }

    fn sync_file_system(&self) -> std::io::Result<()> {
        self.dir.log_dir().sync_file_system()?;
        self.dir.syncs_returned.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn synced(&mut self, log: &Self::Log, unsynced: &Unsynced) {
        log.synced(unsynced);
    }

    fn journaled(&mut self, log: &Self::Log, tail: &Tail) {
        log.with_wakes(&mut self.woken, |replica, woken| replica.journaled(tail, woken));
        log.tell_leader();
    }

    fn wake_checkpointer(&mut self, reason: Wake) {
        match reason {
            Wake::Create => self.dir.journal.notify(),
            Wake::Checkpoint => self.dir.journal.urge(),
        }
    }
}

impl HostedDir {
    /// Has a partition synced, unless that is known already.
    pub(super) fn queue_for_sync(&self, partition: &Arc<HostedPartition>, need: SyncNeed) {
        let known = partition.sync_need.fetch_max(need as u8, Ordering::AcqRel);
        if known < need as u8 && self.queue.lock().add(partition, need, Instant::now()) {
            self.queued.notify_one();
        }
    }

    pub(super) fn stop_syncing(&self) {
        self.log_writer.stop();
        self.queue.lock().stopped = true;
        self.queued.notify_one();
    }

    /// The thread; it ends after [`HostedDir::stop_syncing`], when nothing is left to do.
    pub(super) fn sync_until_stopped(&self) {
        let mut now = Instant::now();
        loop {
            let dirty = {
                let mut queue = self.queue.lock();
                queue.busy_since = None;
                while !queue.has_work(now) {
                    match queue.patient_until {
                        Some(until) => drop(self.queued.wait_until(&mut queue, until)),
                        None => self.queued.wait(&mut queue),
                    }
                    now = Instant::now();
                }
                queue.busy_since = Some(now);
                queue.take(now)
            };
            if dirty.is_empty() && self.queue.lock().stopped || self.is_failed() {
                self.stop_journal();
                return;
            }
            self.sync_all(&dirty);
            let began = std::mem::replace(&mut now, Instant::now());
            if !dirty.is_empty() {
                self.sync_times.lock().note(began, now);
            }
        }
    }

    pub(super) fn sync_all(&self, dirty: &[Arc<HostedPartition>]) {
        match self.sync_by_journal(dirty) {
            Ok(Some(others)) => self.sync_files(&others),
            Ok(None) => self.sync_files(dirty),
            Err(error) => self.fail(&format!("journal write: {error}")),
        }
    }

    /// Makes durable what the files of these partitions hold, or puts the directory out of use.
    ///
    /// One caller at a time: the system tells of a failure once, and nobody else may take his own sync for a good one
    /// before the directory is out of use.
    pub(super) fn sync_files(&self, dirty: &[Arc<HostedPartition>]) {
        for some in dirty.chunks(LOGS_PER_TURN) {
            let turn = self.syncing.lock();
            if self.is_failed() {
                return;
            }
            if let Err(error) = sync_files(&mut Members::of(self), some) {
                self.fail(&format!("fsync: {error}"));
            }
            MutexGuard::unlock_fair(turn);
        }
    }

    /// Waits where the process has no descriptor for the folder: no file has failed then, and whoever waits for the sync
    /// goes on once there is one (rule 111).
    fn sync_one(&self, partition: &Arc<HostedPartition>, unsynced: &Unsynced) -> std::io::Result<()> {
        loop {
            let synced = unsynced.sync();
            self.syncs_returned.fetch_add(1, Ordering::Relaxed);
            match synced {
                Err(error) if has_no_descriptor(&error) && !self.is_failed() => {
                    self.no_descriptor("sync", &error);
                    let mut others = self.members();
                    others.retain(|other| !Arc::ptr_eq(other, partition));
                    self.close_rolled(others);
                    std::thread::sleep(SHORTAGE);
                }
                synced => return synced,
            }
        }
    }

    /// Where a descriptor has lacked, frees those that logs hold for a sync which the journal has put off: when thousands roll
    /// at once, they are all that there are. Whoever syncs for long is not waited for.
    pub(super) fn free_descriptors(&self) {
        if self.lacked_descriptor.load(Ordering::Relaxed)
            && let Some(_turn) = self.syncing.try_lock_for(SHORTAGE)
        {
            self.lacked_descriptor.store(false, Ordering::Relaxed);
            self.close_rolled(self.members());
        }
        let mut spare = self.spare_descriptor.lock();
        if spare.is_none() && !self.log_dir().can_sync_file_system() {
            *spare = std::fs::File::open("/dev/null").ok();
        }
    }

    /// Syncs those that hold files open for it, in a way that needs no descriptor but the spare one. In the caller's turn to sync.
    fn close_rolled(&self, mut partitions: Vec<Arc<HostedPartition>>) {
        partitions.retain(|partition| partition.held_files() > 0);
        if partitions.is_empty() || self.is_failed() {
            return;
        }
        let synced = match self.log_dir().can_sync_file_system() {
            true => sync_together(&mut Members::of(self), &partitions),
            false => self.sync_with_spare(&partitions),
        };
        if let Err(error) = synced {
            self.fail(&format!("fsync: {error}"));
        }
    }

    /// Each partition that is synced closes its rolled files, which leaves descriptors for the next.
    fn sync_with_spare(&self, partitions: &[Arc<HostedPartition>]) -> std::io::Result<()> {
        drop(self.spare_descriptor.lock().take());
        for partition in partitions {
            let Some(unsynced) = self.unsynced_of(partition) else {
                continue;
            };
            let synced = unsynced.sync();
            self.syncs_returned.fetch_add(1, Ordering::Relaxed);
            match synced {
                Ok(()) => partition.synced(&unsynced),
                Err(error) if has_no_descriptor(&error) => break,
                Err(_) if partition.is_gone() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::Fixture;
    use super::*;

    fn partitions() -> (Fixture, [Arc<HostedPartition>; 2]) {
        let mut fixture = Fixture::new();
        fixture.topic("orders", 2, &[]);
        let partitions = [0, 1].map(|index| fixture.replicas().partition("orders", index).unwrap());
        (fixture, partitions)
    }

    #[test]
    fn rolled_segments_give_up_their_descriptors_without_syncfs_too() {
        let mut fixture = Fixture::new();
        fixture.replicas().upkeep.stop.call();
        fixture.topic("orders", 1, &[("segment.bytes", "1048576")]);
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        orders.never_sync();
        let dir = orders.dir();
        assert!(dir.log_dir().note_file_system_of("/proc".as_ref()));
        dir.free_descriptors();
        assert!(dir.spare_descriptor.lock().is_some());
        for _ in 0..2 {
            crate::replicas::fixture::append_value(&orders, replication::Acks::Leader, &[7; 800_000])
                .unwrap();
        }
        let holds_files = || orders.with(|replica, _| replica.log().holds_files());
        assert_eq!(holds_files(), Some(true));
        dir.close_rolled(vec![orders.clone()]);
        assert_eq!(holds_files(), Some(false));
    }

    /// As [`HostedDir::queue_for_sync`] does.
    fn queue(queue: &mut SyncQueue, partition: &Arc<HostedPartition>, need: SyncNeed, now: Instant) -> bool {
        let known = partition.sync_need.fetch_max(need as u8, Ordering::AcqRel);
        known < need as u8 && queue.add(partition, need, now)
    }

    fn taken(queue: &mut SyncQueue, now: Instant) -> Vec<i32> {
        let dirty = queue.take(now);
        dirty.iter().map(|it| it.topic_partition().partition).collect()
    }

    #[test]
    fn what_nobody_waits_for_is_synced_when_its_time_has_come() {
        let (_fixture, [one, two]) = partitions();
        let (mut waits, began) = (SyncQueue::default(), Instant::now());
        assert!(queue(&mut waits, &one, SyncNeed::Patient, began));
        assert!(!queue(&mut waits, &two, SyncNeed::Patient, began + MAX_DELAY / 2));
        assert!(!waits.has_work(began + MAX_DELAY / 2));
        assert_eq!(taken(&mut waits, began + MAX_DELAY / 2), [0; 0]);
        assert!(waits.has_work(began + MAX_DELAY));
        assert_eq!(taken(&mut waits, began + MAX_DELAY), [0, 1]);
        assert!(!waits.has_work(began + 9 * MAX_DELAY));
        assert!(
            queue(&mut waits, &one, SyncNeed::Patient, began),
            "it may be queued again"
        );
    }

    #[test]
    fn what_somebody_waits_for_goes_first_and_nothing_goes_twice() {
        let (_fixture, [one, two]) = partitions();
        let (mut waits, now) = (SyncQueue::default(), Instant::now());
        queue(&mut waits, &one, SyncNeed::Patient, now);
        queue(&mut waits, &two, SyncNeed::Patient, now);
        assert!(queue(&mut waits, &two, SyncNeed::Waiting, now));
        assert!(!queue(&mut waits, &two, SyncNeed::Patient, now));
        assert!(waits.has_work(now));
        assert_eq!(taken(&mut waits, now), [1]);
        assert_eq!(taken(&mut waits, now + MAX_DELAY), [0]);
    }

    #[test]
    fn a_stop_waits_for_no_patience() {
        let (_fixture, [one, _]) = partitions();
        let (mut waits, now) = (SyncQueue::default(), Instant::now());
        queue(&mut waits, &one, SyncNeed::Patient, now);
        waits.stopped = true;
        assert!(waits.has_work(now));
        assert_eq!(taken(&mut waits, now), [0]);
    }
}
