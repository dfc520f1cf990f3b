//! Drives [`node::sync`] and [`node::truncation`]. A sync takes its snapshots when it begins and runs when its alarm rings, so that
//! appends and power failures fall in between.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use model::{BrokerId, Offset};
use node::PartitionKey;
use node::kept::OpenedDir;
use node::sync::{Activity, DirLogs, Flush, JournalState, Limits, Round, Task, Wake, sync_files};
use node::truncation::{ReplicaLock, Truncated, Truncation, truncate};
use planted::Plant;
use replication::{CutRefused, Durability, Following, Replica};
use storage::{Journal, JournalKey, LogDir, MetaProperties, Random, SimDisk, Tail, Unsynced};

use super::super::lifecycle::{fixed_id, random_id};
use super::{DIR, Hosted, Logs, Partitions, Wakes, find};
use crate::cluster::setup::one_of;
use crate::records::log_time;
use crate::report::Moment;
use crate::violation::{Halt, halt};

/// The size of a journal file, which is full after a few rounds.
const JOURNAL_BYTES: u64 = 12 << 10;

/// The logs of a sync in progress, with what they had to sync when it began. Without that, the sync looks again.
type Snapshot = BTreeMap<PartitionKey, Option<Unsynced>>;

/// A log directory that is online.
pub(super) struct Dir {
    pub(super) opened: OpenedDir,
    journal: JournalState<PartitionKey>,
    /// The round in progress, and when it began.
    round: Option<(Snapshot, i64)>,
    /// The checkpointer's task, and its current activity once that has begun.
    flush: Option<(Flush<PartitionKey>, Option<Snapshot>)>,
}

impl Dir {
    /// Locks the directory in a slot of a broker, and formats it if it is new.
    pub(super) fn lock(
        disk: &SimDisk,
        (node_id, slot): (BrokerId, usize),
        entropy: &mut Random,
    ) -> Result<Dir, Halt> {
        let log_dir = LogDir::open(Arc::new(disk.clone()), Path::new(DIR)).map_err(halt)?;
        // Few chunks, so that they run out.
        log_dir.write_buffers().set_limit(6, 4096);
        let known = log_dir
            .meta_properties()
            .map_err(halt)?
            .and_then(|it| it.directory_id);
        let reuses_id = Plant::TrustNewDisks.is_planted() || Plant::ReplacedStaysEligible.is_planted();
        let directory_id = known.unwrap_or(if reuses_id {
            fixed_id(node_id, slot)
        } else {
            random_id(entropy)
        });
        if known.is_none() {
            let cluster_id = "simulated".to_owned();
            let properties = MetaProperties {
                cluster_id,
                node_id,
                directory_id: Some(directory_id),
            };
            log_dir.write_meta_properties(&properties).map_err(halt)?;
        }
        Ok(Dir {
            opened: OpenedDir {
                directory_id,
                last_shutdown: log_dir.take_last_shutdown().map_err(halt)?,
                lives: log_dir.lives().map_err(halt)?,
                log_dir: Arc::new(log_dir),
            },
            journal: JournalState::new(Limits {
                large_bytes: one_of(entropy, [300, 2_000, 2_000]),
                huge_bytes: 4_000,
                frequent_rounds: one_of(entropy, [0, 3, 100]),
            }),
            round: None,
            flush: None,
        })
    }
}

/// The replicas of one directory, for one sync.
struct Members<'a> {
    dir: Arc<LogDir>,
    snapshot: Snapshot,
    partitions: &'a mut Partitions,
    woken: &'a mut Wakes,
    synced: &'a mut Vec<PartitionKey>,
}

impl DirLogs for Members<'_> {
    type Log = PartitionKey;

    fn log_dir(&self) -> &LogDir {
        &self.dir
    }

    fn journal_key(&self, log: &PartitionKey) -> JournalKey {
        let hosted = self.partitions.values().find(|hosted| hosted.key == *log);
        hosted
            .expect("a log with something to sync is hosted")
            .journal_key()
    }

    fn unsynced(&mut self, log: &PartitionKey) -> Option<Unsynced> {
        let own = find(self.partitions, *log)?.replica.log();
        let snapshot = self.snapshot.get(log).cloned().flatten();
        snapshot
            .or_else(|| own.dirty())
            .filter(|_| Arc::ptr_eq(own.disk(), self.dir.disk()))
    }

    fn is_deleted(&self, _: &PartitionKey) -> bool {
        false
    }

    fn sync(&self, _: &PartitionKey, unsynced: &Unsynced) -> io::Result<()> {
        unsynced.sync()
    }

    fn sync_file_system(&self) -> io::Result<()> {
        self.dir.sync_file_system()
    }

    fn synced(&mut self, log: &PartitionKey, unsynced: &Unsynced) {
        if let Some(hosted) = find(self.partitions, *log) {
            hosted.replica.synced(unsynced, self.woken);
            self.synced.push(*log);
        }
    }

    fn journaled(&mut self, log: &PartitionKey, tail: &Tail) {
        if let Some(hosted) = find(self.partitions, *log) {
            hosted.replica.journaled(tail, self.woken);
            self.synced.push(*log);
        }
    }

    /// [`Logs::begin_flush`] is called after every event.
    fn wake_checkpointer(&mut self, _: Wake) {}
}

struct Unlocked<'a>(&'a mut Replica<u64, u64>, &'a mut Wakes);

impl ReplicaLock for Unlocked<'_> {
    type Produce = u64;
    type Fetch = u64;

    fn with<T>(&mut self, act: impl FnOnce(&mut Replica<u64, u64>, &mut Wakes) -> T) -> Option<T> {
        Some(act(self.0, self.1))
    }
}

impl Logs {
    fn dir(&mut self, slot: usize) -> Option<&mut Dir> {
        self.slots.get_mut(slot)?.dir.as_mut()
    }

    fn members(
        &mut self,
        slot: usize,
        snapshot: Snapshot,
    ) -> Option<(&mut JournalState<PartitionKey>, Members<'_>)> {
        let dir = self.slots.get_mut(slot)?.dir.as_mut()?;
        let members = Members {
            dir: dir.opened.log_dir.clone(),
            snapshot,
            partitions: &mut self.partitions,
            woken: &mut self.woken,
            synced: &mut self.synced,
        };
        Some((&mut dir.journal, members))
    }

    fn snapshot(&self, slot: usize, is_wanted: impl Fn(&Hosted) -> bool) -> Snapshot {
        let wanted = self
            .partitions
            .values()
            .filter(|it| it.slot == slot && is_wanted(it));
        wanted
            .filter_map(|it| Some((it.key, Some(it.replica.log().dirty()?))))
            .collect()
    }

    /// The log is truncated, moved or closed. In the server that waits for a sync, or the sync for it.
    pub(super) fn drop_snapshots(&mut self, key: PartitionKey) {
        for dir in self.slots.iter_mut().filter_map(|slot| slot.dir.as_mut()) {
            let round = dir.round.as_mut().map(|(snapshot, _)| snapshot);
            for snapshot in round
                .into_iter()
                .chain(dir.flush.as_mut().and_then(|(_, snapshot)| snapshot.as_mut()))
            {
                snapshot.entry(key).and_modify(|unsynced| *unsynced = None);
            }
        }
    }

    /// Begins a round if none is in progress and a log needs one. Returns whether it did.
    pub(in super::super) fn begin_round(&mut self, slot: usize, now_ms: i64) -> bool {
        if self.dir(slot).is_none_or(|dir| dir.round.is_some()) {
            return false;
        }
        let snapshot = self.snapshot(slot, |hosted| {
            let (log, needs_sync) = (hosted.replica.log(), hosted.durability == Durability::Fsync);
            hosted.replica.is_recovering()
                || (needs_sync || Plant::CountTheCache.is_planted())
                    && log.synced_offset() < log.log_end_offset()
        });
        let dir = self.dir(slot).filter(|_| !snapshot.is_empty());
        dir.map(|dir| dir.round = Some((snapshot, now_ms))).is_some()
    }

    /// When the oldest round in progress began.
    pub(in super::super) fn syncing_since_ms(&self) -> Option<i64> {
        let rounds = self
            .slots
            .iter()
            .filter_map(|slot| slot.dir.as_ref()?.round.as_ref());
        rounds.map(|(_, began_ms)| *began_ms).min()
    }

    pub(in super::super) fn end_round(&mut self, slot: usize, now_ms: i64) -> Result<(), Halt> {
        let Some((mut snapshot, _)) = self.dir(slot).and_then(|dir| dir.round.take()) else {
            return Ok(());
        };
        let dirty: Vec<PartitionKey> = snapshot.keys().copied().collect();
        while let Some((journal, mut members)) = self.members(slot, std::mem::take(&mut snapshot)) {
            match journal.round(&mut members, &dirty, || now_ms).map_err(halt)? {
                Round::Remaining(remaining) => return sync_files(&mut members, &remaining).map_err(halt),
                Round::NoJournal => return sync_files(&mut members, &dirty).map_err(halt),
                Round::Full => self.await_checkpoint(slot)?,
            }
        }
        Ok(())
    }

    /// Makes every log durable that needs it.
    pub(in super::super) fn sync_now(&mut self, now_ms: i64) -> Result<(), Halt> {
        (0..self.slots.len()).try_for_each(|slot| {
            self.end_round(slot, now_ms)?;
            self.begin_round(slot, now_ms);
            self.end_round(slot, now_ms)
        })
    }

    pub(super) fn flush_soon(&mut self, slot: usize) {
        let dirty = self.snapshot(slot, |_| true).into_keys();
        self.dir(slot)
            .into_iter()
            .zip([dirty])
            .for_each(|(dir, dirty)| dir.journal.to_flush.extend(dirty));
    }

    pub(in super::super) fn flush_log_soon(&mut self, key: PartitionKey) {
        if let Some(slot) = self.get(key).map(|hosted| hosted.slot) {
            self.flush_soon(slot);
        }
    }

    /// Begins the checkpointer's next activity if it is idle. Returns whether that needs [`Logs::end_flush`].
    pub(in super::super) fn begin_flush(&mut self, slot: usize, now_ms: i64) -> bool {
        let Some(dir) = self.slots.get_mut(slot).and_then(|slot| slot.dir.as_mut()) else {
            return false;
        };
        let flush = match dir.flush.take_if(|(_, snapshot)| snapshot.is_none()) {
            Some((flush, _)) => flush,
            None => match dir.flush.is_none().then(|| dir.journal.next_task()).flatten() {
                Some(Task::Checkpoint(keys)) => {
                    let logs = keys.iter().map(|it| (it.topic_id, it.topic_partition.partition));
                    dir.journal.begin_checkpoint(logs.collect(), now_ms)
                }
                Some(Task::Flush(flush)) => flush,
                Some(Task::Create) => {
                    let disk = &**dir.opened.log_dir.disk();
                    let journal = Journal::create(disk, Path::new(DIR), JOURNAL_BYTES, self.entropy.bits());
                    dir.journal.created(journal.ok(), now_ms);
                    return false;
                }
                None => return false,
            },
        };
        let snapshot = self.snapshot(slot, |hosted| flush.logs.contains(&hosted.key));
        self.dir(slot)
            .map(|dir| dir.flush = Some((flush, Some(snapshot))))
            .is_some()
    }

    /// Ends that activity. Writing back makes nothing durable, so it only takes time.
    pub(in super::super) fn end_flush(&mut self, slot: usize) -> Result<(), Halt> {
        let begun = self
            .dir(slot)
            .and_then(|dir| dir.flush.take_if(|(_, snapshot)| snapshot.is_some()));
        let Some((flush, Some(snapshot))) = begun else {
            return Ok(());
        };
        let keys: Vec<PartitionKey> = snapshot.keys().copied().collect();
        let Some((journal, mut members)) = self.members(slot, snapshot) else {
            return Ok(());
        };
        if journal.activity == Activity::SyncingFiles {
            sync_files(&mut members, &keys).map_err(halt)?;
        }
        let is_offline = |key: &_| {
            members
                .partitions
                .values()
                .any(|it| it.key == *key && it.replica.log().is_offline())
        };
        journal
            .advance(&flush, is_offline)
            .map_err(|key| Halt(format!("{key:?} is offline")))?;
        let is_unfinished = journal.activity != Activity::Idle;
        if let Some(dir) = self.dir(slot).filter(|_| is_unfinished) {
            dir.flush = Some((flush, None));
        }
        Ok(())
    }

    /// Lets the checkpointer take a step at once. Callers repeat that until the journal has room.
    fn await_checkpoint(&mut self, slot: usize) -> Result<(), Halt> {
        self.happened.push(Moment::JournalFull);
        self.dir(slot)
            .into_iter()
            .for_each(|dir| dir.journal.await_checkpoint());
        // The time matters only for creating a journal.
        self.begin_flush(slot, 0);
        self.end_flush(slot)
    }

    pub(super) fn void_in_journal(&mut self, slot: usize, key: &JournalKey) -> io::Result<()> {
        while let Some(journal) = self.dir(slot).and_then(|dir| dir.journal.journal.as_mut())
            && !journal.void(std::slice::from_ref(key))?
        {
            self.await_checkpoint(slot)
                .map_err(|Halt(why)| io::Error::other(why))?;
        }
        Ok(())
    }

    /// Truncates a follower's log. Removing committed records is a failure, unless an unclean election allows it.
    pub(in super::super) fn truncate(
        &mut self,
        key: PartitionKey,
        asked: (Following, Offset),
        truncation: Truncation,
        now_ms: i64,
    ) -> Result<(), CutRefused> {
        let loss = loop {
            self.drop_snapshots(key);
            let Hosted { replica, slot, .. } = find(&mut self.partitions, key).ok_or(CutRefused::Offline)?;
            let slot = *slot;
            let dir = self
                .slots
                .get_mut(slot)
                .and_then(|slot| slot.dir.as_mut())
                .ok_or(CutRefused::Offline)?;
            let (mut replica, journal) = (Unlocked(replica, &mut self.woken), dir.journal.journal.as_mut());
            match truncate(
                &mut replica,
                &dir.opened.log_dir,
                journal,
                asked,
                truncation,
                log_time(now_ms),
            )? {
                Truncated::Done(loss) => break loss,
                Truncated::JournalFull => self.failure = self.await_checkpoint(slot).err(),
            }
            if self.failure.is_some() {
                return Err(CutRefused::Offline);
            }
        };
        self.happened.extend(match truncation {
            Truncation::To(offset) => (offset < asked.1).then_some(Moment::Truncated),
            Truncation::RestartAt(_) => Some(Moment::LogRestarted),
            Truncation::Resume(..) => Some(Moment::ResumedFromTier),
        });
        if let Some(loss) = loss.filter(|_| !self.config.may_lose()) {
            self.failure = Some(Halt(format!(
                "{key:?}: committed up to {}, and truncated to {}",
                loss.committed, loss.end
            )));
        }
        Ok(())
    }
}
