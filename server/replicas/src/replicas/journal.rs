//! The journal of a log directory: its lock, and the checkpointer thread. The rules are in `core/node/src/sync.rs`.
//! Kafka has no counterpart.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use broker_runtime::clock::{now_ms, steady_ms};
use model::Offset;
use node::sync::{Activity, Flush, JournalState, Limits, Round, Task};
use node::truncation::{ReplicaLock, Truncated, Truncation, truncate};
use parking_lot::{Condvar, Mutex, MutexGuard};
use replication::{CutLoss, CutRefused, Following};
use storage::{Journal, JournalKey};

use super::dir::{HostedDir, is_out_of_descriptors, is_out_of_space};
use super::partition::HostedPartition;
use super::syncer::Members;
use super::waiting::{HostedReplica, ProduceToken, Wakes, WatchToken, wake};

/// The size of each of the two files.
const BYTES: u64 = if cfg!(test) { 1 << 20 } else { 64 << 20 };
/// 128 KiB, 8 MiB, and 1,000 rounds a minute.
const LIMITS: Limits = Limits {
    large_bytes: BYTES / 512,
    huge_bytes: BYTES / 8,
    frequent_rounds: 1_000,
};
/// Segments are written back in parts of this size. Given all at once, the disk delays the journal's own syncs.
const PART: usize = 256 << 10;
/// Creation is paced for at most this long: a disk with slow syncs needs its journal most.
const PACING_MS: i64 = 5_000;
/// A journal is created only if it takes at most this fraction of the free space.
const SHARE: u64 = 8;

type State = JournalState<Arc<HostedPartition>>;

/// The journal, and the work of its thread.
pub(super) struct DirJournal {
    state: Mutex<State>,
    changed: Condvar,
    /// A thread waits for the checkpointer, which therefore stops writing back. Set under the lock.
    hurry: AtomicBool,
    /// Set under the lock.
    is_stopped: AtomicBool,
}

impl Default for DirJournal {
    fn default() -> DirJournal {
        DirJournal {
            state: Mutex::new(State::new(LIMITS)),
            changed: Condvar::new(),
            hurry: AtomicBool::new(false),
            is_stopped: AtomicBool::new(false),
        }
    }
}

impl DirJournal {
    /// Its state in words, and the age of its last checkpoint. Does not wait for a sync that holds the lock.
    pub(super) fn told(&self) -> (&'static str, Option<Duration>) {
        let Some(state) = self.state.try_lock_for(Duration::from_millis(10)) else {
            return ("write in progress", None);
        };
        let words = match (&state.journal, state.activity) {
            (None, _) if state.was_refused() => "not created: not enough disk space or file descriptors",
            (None, _) => "not needed yet",
            (Some(_), Activity::Idle) => "in use",
            (Some(_), Activity::WritingBack | Activity::SyncingFiles) => "in use, checkpoint in progress",
        };
        let age = |at_ms: i64| Duration::from_millis(steady_ms().abs_diff(at_ms));
        (words, state.checkpoint_ms().map(age))
    }

    /// Wakes the checkpointer. Called under the lock.
    pub(super) fn notify(&self) {
        self.changed.notify_all();
    }

    /// The same, and interrupts its writing back.
    pub(super) fn urge(&self) {
        self.hurry.store(true, Ordering::Relaxed);
        self.notify();
    }

    fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Relaxed)
    }
}

/// A partition, and the requests to wake once no lock is held.
pub(super) struct Locked<'a>(pub(super) &'a HostedPartition, pub(super) &'a mut Wakes);

impl ReplicaLock for Locked<'_> {
    type Produce = ProduceToken;
    type Fetch = WatchToken;

    fn with<T>(&mut self, act: impl FnOnce(&mut HostedReplica, &mut Wakes) -> T) -> Option<T> {
        self.0.with_wakes(self.1, act)
    }
}

impl HostedDir {
    /// Makes these partitions durable as far as the journal takes them. Returns the others, or `None` if it takes nothing.
    pub(super) fn sync_by_journal(
        &self,
        dirty: &[Arc<HostedPartition>],
    ) -> std::io::Result<Option<Vec<Arc<HostedPartition>>>> {
        let mut members = Members::of(self);
        let mut state = self.journal.state.lock();
        let remaining = loop {
            match state.round(&mut members, dirty, steady_ms) {
                Ok(Round::Remaining(remaining)) => break Ok(Some(remaining)),
                Ok(Round::NoJournal) => break Ok(None),
                Ok(Round::Full) if self.is_failed() => break Ok(Some(Vec::new())),
                Ok(Round::Full) => self.wait_for_checkpoint(&mut state),
                Err(error) => break Err(error),
            }
        };
        drop(state);
        // Woken requests respond and read, so the journal must be free.
        wake(members.woken);
        self.wake_log_writer();
        remaining
    }

    /// Has the files of partitions made durable though nobody waits for it: the journal would not move what goes by the
    /// files, and would take room for nothing.
    pub(super) fn flush_soon(&self, partitions: impl IntoIterator<Item = Arc<HostedPartition>>) {
        let mut state = self.journal.state.lock();
        if !self.journal.is_stopped() && !self.is_failed() {
            state.to_flush.extend(partitions);
            self.journal.changed.notify_all();
        }
    }

    fn wait_for_checkpoint(&self, state: &mut MutexGuard<'_, State>) {
        state.await_checkpoint();
        self.journal.urge();
        self.journal.changed.wait(state);
    }

    /// Partitions have left for good: nothing that the journal has of them may come back. May wait for a disk.
    pub(super) fn void_in_journal(&self, keys: &[JournalKey]) -> std::io::Result<()> {
        let mut state = self.journal.state.lock();
        while let Some(journal) = &mut state.journal {
            if self.is_failed() || journal.void(keys)? {
                break;
            }
            self.wait_for_checkpoint(&mut state);
        }
        Ok(())
    }

    /// Truncates a follower's log while no sync runs. The log's lock is held while its files are truncated, which is rare and
    /// delays no producer.
    pub(super) fn truncate(
        &self,
        partition: &HostedPartition,
        asked: (Following, Offset),
        truncation: Truncation,
        woken: &mut Wakes,
    ) -> Result<Option<CutLoss>, CutRefused> {
        let mut state = self.journal.state.lock();
        loop {
            let turn = self.syncing.lock();
            if self.is_failed() {
                return Err(CutRefused::Offline);
            }
            let (mut replica, journal) = (Locked(partition, woken), state.journal.as_mut());
            match truncate(&mut replica, self.log_dir(), journal, asked, truncation, now_ms())? {
                Truncated::Done(loss) => return Ok(loss),
                Truncated::JournalFull => drop(turn),
            }
            self.wait_for_checkpoint(&mut state);
        }
    }

    /// The thread behind the journal; it ends after [`HostedDir::stop_journal`].
    pub(super) fn follow_journal(&self) {
        if let Err(error) = self.checkpoint_until_stopped() {
            self.fail(&format!("journal checkpoint: {error}"));
        }
        // They hold the directory.
        self.journal.state.lock().to_flush.clear();
        self.journal.changed.notify_all();
    }

    /// Called when nothing is written to it any more.
    pub(super) fn stop_journal(&self) {
        let _state = self.journal.state.lock();
        self.journal.is_stopped.store(true, Ordering::Relaxed);
        self.journal.urge();
    }

    /// Lets go of the files of a directory that has failed: whoever opens it anew replays them.
    pub(super) fn drop_journal(&self) {
        self.journal.state.lock().journal = None;
    }

    fn checkpoint_until_stopped(&self) -> std::io::Result<()> {
        let mut state = self.journal.state.lock();
        while !self.journal.is_stopped() && !self.is_failed() {
            match state.next_task() {
                Some(Task::Checkpoint(keys)) => {
                    let members = MutexGuard::unlocked(&mut state, || self.journaled(&keys));
                    let flush = state.begin_checkpoint(members, steady_ms());
                    self.flush(&mut state, &flush)?;
                    self.journal.notify();
                }
                Some(Task::Flush(flush)) => self.flush(&mut state, &flush)?,
                Some(Task::Create) => {
                    let journal = MutexGuard::unlocked(&mut state, || self.make_journal())?;
                    state.created(journal, steady_ms());
                }
                None => self.journal.changed.wait(&mut state),
            }
        }
        Ok(())
    }

    /// `None` where it would take the room that records need, or a descriptor too many.
    fn make_journal(&self) -> std::io::Result<Option<Journal>> {
        if !self.has_room_for(2 * BYTES * SHARE) {
            return Ok(None);
        }
        let disk = &**self.log_dir().disk();
        let until_ms = steady_ms() + PACING_MS;
        // Shutdown and `flush.ms` wait for this thread.
        let is_awaited = || self.journal.is_stopped() || !self.journal.state.lock().to_flush.is_empty();
        let is_paced = || steady_ms() < until_ms && !is_awaited();
        let made = Journal::create_paced(disk, self.log_dir().path(), BYTES, entropy()?, &is_paced);
        self.check_space();
        match made {
            Ok(journal) => Ok(Some(journal)),
            Err(error) if is_out_of_space(&error) => Ok(None),
            Err(error) if is_out_of_descriptors(&error) => {
                self.no_descriptor("journal", &error);
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Carries out a flush, unless the directory fails.
    fn flush(
        &self,
        state: &mut MutexGuard<'_, State>,
        flush: &Flush<Arc<HostedPartition>>,
    ) -> std::io::Result<()> {
        while state.activity != Activity::Idle {
            if state.activity == Activity::WritingBack {
                self.journal.hurry.store(false, Ordering::Relaxed);
                MutexGuard::unlocked(state, || self.write_back(&flush.logs));
            } else {
                MutexGuard::unlocked(state, || self.sync_files(&flush.logs));
            }
            if self.is_failed() {
                state.activity = Activity::Idle;
                break;
            }
            let is_offline =
                |log: &Arc<HostedPartition>| log.with(|it, _| it.log().is_offline()) == Some(true);
            let advanced = state.advance(flush, is_offline);
            advanced.map_err(|log| std::io::Error::other(format!("{} is offline", log.topic_partition())))?;
        }
        Ok(())
    }

    /// Little by little has the disk write what the segments of these hold, or puts the directory out of use.
    fn write_back(&self, members: &[Arc<HostedPartition>]) {
        let pieces = members.iter().flat_map(|member| member.unflushed());
        for part in pieces.flat_map(|piece| piece.parts(PART)) {
            let _turn = self.syncing.lock();
            if self.is_failed() || self.journal.hurry.load(Ordering::Relaxed) {
                return;
            }
            if let Err(error) = part.write_back() {
                self.fail(&format!("fsync: {error}"));
            }
        }
    }

    /// Those who are still here.
    fn journaled(&self, keys: &[JournalKey]) -> Vec<Arc<HostedPartition>> {
        let here = |key: &JournalKey| {
            let member = self.member(&key.topic_partition)?;
            (member.topic_id() == key.topic_id).then_some(member)
        };
        keys.iter().filter_map(here).collect()
    }
}

fn entropy() -> std::io::Result<u64> {
    let mut bytes = [0; 8];
    getrandom::fill(&mut bytes).map_err(std::io::Error::other)?;
    Ok(u64::from_be_bytes(bytes))
}

#[cfg(test)]
mod tests;
