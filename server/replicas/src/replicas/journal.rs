//! The journal of a log directory in use: the syncer writes it, a thread of its own makes the segments follow.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use broker_runtime::clock::now_ms;
use model::Offset;
use parking_lot::{Condvar, Mutex, MutexGuard};
use replication::{CutLoss, CutRefused, Following};
use storage::{Journal, JournalKey, Tail, Takes};

use super::dir::{HostedDir, is_out_of_descriptors, is_out_of_space};
use super::follow::Cut;
use super::partition::HostedPartition;
use super::syncer::FEW;
use super::waiting::{Wakes, wake};

/// The size of each of the two files.
const BYTES: u64 = if cfg!(test) { 1 << 20 } else { 64 << 20 };
/// A partition with more to sync than this, 128 KiB, is synced by itself: writing that twice costs more than a sync.
const LARGE: u64 = BYTES / 512;
/// While files are being synced already, more of it goes to the journal: it would wait for that otherwise.
const HUGE: u64 = BYTES / 8;
/// Before the files of partitions are synced for the journal, the disk is given what they hold in parts of 256 KiB.
/// Given all of it at once, it lets the journal's own syncs wait until it has written that.
const PART: usize = 256 << 10;
/// Who fills a file of the journal sooner than this, at 80 MB/s and more, is after throughput: all at once costs the
/// least.
const HASTE: Duration = Duration::from_millis(800);
/// After so many rounds by the files of few partitions within [`PERIOD`] there is a journal for them too. Who writes
/// less often does not need it, and has the room.
const OFTEN: u32 = 1_000;
const PERIOD: Duration = Duration::from_secs(60);
/// So much of the room that is left it may take, when it is made: a disk that is short of room gets none.
const SHARE: u64 = 8;
/// How long after one could not be made for want of room or descriptors the next attempt comes.
const RETRY: Duration = Duration::from_secs(60);

/// The journal, and what its thread has to do.
#[derive(Default)]
pub(super) struct DirJournal {
    state: Mutex<State>,
    changed: Condvar,
    /// Somebody waits for what the thread is at, or for what it is to do next: it ends writing back. Set under the lock
    /// of the state.
    hurry: AtomicBool,
}

#[derive(Default)]
struct State {
    /// Made when many partitions are dirty at once, or few of them often.
    journal: Option<Journal>,
    /// The rounds that had to do without it, since when they are counted.
    rounds_without: Option<(Instant, u32)>,
    wanted: bool,
    refused: Option<Instant>,
    /// Whose files are to be synced, though nobody waits.
    to_flush: Vec<Arc<HostedPartition>>,
    work: Work,
    /// When the last checkpoint began.
    checkpointed: Option<Instant>,
    /// Whether somebody waited for it.
    was_awaited: bool,
    stopped: bool,
}

/// What the journal's thread is at.
#[derive(Clone, Copy, Default, PartialEq)]
enum Work {
    #[default]
    Waiting,
    /// Whoever wants to sync files comes in between.
    WritingBack,
    SyncingFiles,
}

impl State {
    /// A round of so many partitions has to do without a journal. Whether one is to be made.
    fn wants_one(&mut self, partitions: usize, now: Instant) -> bool {
        let counted = self.rounds_without.filter(|(since, _)| now - *since < PERIOD);
        let (since, rounds) = counted.unwrap_or((now, 0));
        self.rounds_without = Some((since, rounds + 1));
        let is_needed = partitions > FEW || rounds >= OFTEN;
        self.wanted = is_needed && self.refused.is_none_or(|refused| refused.elapsed() > RETRY);
        self.wanted
    }

    /// Whether who wants to sync other files waits: files are synced for it, or a checkpoint has yet to begin.
    fn is_checkpointing(&self) -> bool {
        let is_due = || self.journal.as_ref().and_then(Journal::to_checkpoint).is_some();
        match self.work {
            Work::Waiting => is_due(),
            Work::WritingBack => false,
            Work::SyncingFiles => true,
        }
    }

    /// A checkpoint begins. Whether it follows on the last one so soon, or on one so late, that it is to be done at once.
    fn begins_in_haste(&mut self, now: Instant) -> bool {
        let last = self.checkpointed.replace(now);
        std::mem::take(&mut self.was_awaited) || last.is_some_and(|last| now - last < HASTE)
    }
}

impl DirJournal {
    /// What it is at, and how long ago its last checkpoint began. Its lock may be held over a sync, which is not awaited.
    pub(super) fn told(&self) -> (&'static str, Option<Duration>) {
        let Some(state) = self.state.try_lock_for(Duration::from_millis(10)) else {
            return ("write in progress", None);
        };
        let words = match (&state.journal, state.work) {
            (None, _) if state.refused.is_some() => "not created: not enough disk space or file descriptors",
            (None, _) => "not needed yet",
            (Some(_), Work::Waiting) => "in use",
            (Some(_), Work::WritingBack | Work::SyncingFiles) => "in use, checkpoint in progress",
        };
        (words, state.checkpointed.map(|at| at.elapsed()))
    }
}

/// What became of a round.
pub(super) enum Journaled {
    /// What can be is durable; these are to be synced by themselves.
    But(Vec<Arc<HostedPartition>>),
    /// There is no room for it: everything is to be synced by itself.
    Not,
}

impl HostedDir {
    /// Makes durable what these partitions have, as far as the journal takes it. Nothing of them may be cut meanwhile:
    /// the journal is held from the moment that looks at them until what it has counts.
    pub(super) fn sync_by_journal(&self, dirty: &[Arc<HostedPartition>]) -> std::io::Result<Journaled> {
        let mut woken = Wakes::new();
        let journaled = self.journal_round(dirty, &mut woken);
        // With the journal free again: those who wake answer and read.
        wake(woken);
        journaled
    }

    fn journal_round(&self, dirty: &[Arc<HostedPartition>], woken: &mut Wakes) -> std::io::Result<Journaled> {
        let mut state = self.journal.state.lock();
        loop {
            let is_checkpointing = state.is_checkpointing();
            let Some(journal) = &mut state.journal else {
                if state.wants_one(dirty.len(), Instant::now()) {
                    self.journal.changed.notify_all();
                }
                return Ok(Journaled::Not);
            };
            let was_due = journal.to_checkpoint().is_some();
            let mut sorted = Sorted::of(self, dirty, if is_checkpointing { HUGE } else { LARGE });
            if is_checkpointing && journal.takes(&sorted.round) != Takes::Now {
                // What is little goes at once, and does not wait with what is much.
                sorted = Sorted::of(self, dirty, LARGE);
            }
            match journal.takes(&sorted.round) {
                Takes::Never => return Ok(Journaled::Not),
                Takes::Later if self.is_failed() => return Ok(Journaled::But(Vec::new())),
                Takes::Later => {
                    self.wait_for_checkpoint(&mut state);
                    continue;
                }
                Takes::Now => {}
            }
            if !sorted.round.is_empty() {
                match journal.write(&sorted.round) {
                    Err(error) if is_out_of_space(&error) => return Ok(Journaled::Not),
                    written => written?,
                }
                sorted.count(woken);
            }
            if !was_due && journal.to_checkpoint().is_some() {
                self.journal.hurry.store(true, Ordering::Relaxed);
                self.journal.changed.notify_all();
            }
            if !is_checkpointing && state.is_checkpointing() && !sorted.others.is_empty() {
                // This round filled a file: by their own files the others would wait for what that began.
                continue;
            }
            return Ok(Journaled::But(sorted.others));
        }
    }

    /// Has the files of partitions made durable though nobody waits for it: the journal would not move what goes by the
    /// files, and would take room for nothing.
    pub(super) fn flush_soon(&self, partitions: impl IntoIterator<Item = Arc<HostedPartition>>) {
        let mut state = self.journal.state.lock();
        if !state.stopped && !self.is_failed() {
            state.to_flush.extend(partitions);
            self.journal.changed.notify_all();
        }
    }

    fn wait_for_checkpoint(&self, state: &mut MutexGuard<'_, State>) {
        state.was_awaited = true;
        self.journal.hurry.store(true, Ordering::Relaxed);
        self.journal.changed.notify_all();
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

    /// Has a log cut, or begun anew, with the ticket for it: what the journal has of the log is void before, and no round is
    /// written meanwhile. Waits for the disk, with the log's lock held while its files are cut: a follower's, which is
    /// rare, and has nobody who produces to it.
    pub(super) fn cut(
        &self,
        partition: &HostedPartition,
        asked: (Following, Offset),
        cut: Cut,
        woken: &mut Wakes,
    ) -> Result<Option<CutLoss>, CutRefused> {
        let mut state = self.journal.state.lock();
        loop {
            let turn = self.syncing.lock();
            if self.is_failed() {
                return Err(CutRefused::Offline);
            }
            let announced = partition.with_wakes(woken, |replica, _| {
                let offset = match cut {
                    _ if !replica.is_as_asked(asked) => return Err(CutRefused::Overtaken),
                    Cut::At(offset) => offset,
                    Cut::RestartAt(_) => replica.log().log_start_offset(),
                };
                replica.announce_cut(offset)
            });
            let announced = announced.unwrap_or(Err(CutRefused::Offline))?;
            let ticket = self
                .log_dir()
                .begin_cut(state.journal.as_mut(), || Ok(announced))?;
            if let Some(ticket) = ticket {
                let done = partition.with_wakes(woken, |replica, woken| match cut {
                    _ if !replica.is_as_asked(asked) => Err(CutRefused::Overtaken),
                    Cut::At(_) => replica.truncate(ticket, now_ms(), woken),
                    Cut::RestartAt(offset) => {
                        replica.restart_at(ticket, offset, now_ms(), woken).map(|()| None)
                    }
                });
                return done.unwrap_or(Err(CutRefused::Offline));
            }
            drop(turn);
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
        let mut state = self.journal.state.lock();
        state.stopped = true;
        self.journal.hurry.store(true, Ordering::Relaxed);
        self.journal.changed.notify_all();
    }

    /// Lets go of the files of a directory that has failed: whoever opens it anew replays them.
    pub(super) fn drop_journal(&self) {
        self.journal.state.lock().journal = None;
    }

    fn checkpoint_until_stopped(&self) -> std::io::Result<()> {
        let mut state = self.journal.state.lock();
        while !state.stopped && !self.is_failed() {
            if let Some(keys) = state.journal.as_ref().and_then(Journal::to_checkpoint) {
                let members = MutexGuard::unlocked(&mut state, || self.journaled(&keys));
                let in_haste = state.begins_in_haste(Instant::now());
                self.flush(&mut state, &members, in_haste);
                if self.is_failed() {
                    break;
                }
                are_online(&members)?;
                state.journal.as_mut().map(Journal::checkpointed);
                self.journal.changed.notify_all();
            } else if !state.to_flush.is_empty() {
                let partitions = std::mem::take(&mut state.to_flush);
                self.flush(&mut state, &partitions, false);
            } else if state.journal.is_none() && std::mem::take(&mut state.wanted) {
                match MutexGuard::unlocked(&mut state, || self.make_journal())? {
                    Some(journal) => state.journal = Some(journal),
                    None => state.refused = Some(Instant::now()),
                }
            } else {
                self.journal.changed.wait(&mut state);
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
        let made = Journal::create(disk, self.log_dir().path(), BYTES, entropy()?);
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

    /// Makes the segments of these durable.
    fn flush(&self, state: &mut MutexGuard<'_, State>, members: &[Arc<HostedPartition>], in_haste: bool) {
        if !in_haste {
            self.journal.hurry.store(false, Ordering::Relaxed);
            state.work = Work::WritingBack;
            MutexGuard::unlocked(state, || self.write_back(members));
        }
        state.work = Work::SyncingFiles;
        MutexGuard::unlocked(state, || self.sync_files(members));
        state.work = Work::Waiting;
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

/// What a log holds that went offline was not synced: the journal may have the only copy.
fn are_online(members: &[Arc<HostedPartition>]) -> std::io::Result<()> {
    let is_offline =
        |member: &&Arc<HostedPartition>| member.with(|replica, _| replica.log().is_offline()) == Some(true);
    match members.iter().find(is_offline) {
        Some(member) => {
            let error = format!("{} is offline", member.topic_partition());
            Err(std::io::Error::other(error))
        }
        None => Ok(()),
    }
}

fn entropy() -> std::io::Result<u64> {
    let mut bytes = [0; 8];
    getrandom::fill(&mut bytes).map_err(std::io::Error::other)?;
    Ok(u64::from_be_bytes(bytes))
}

/// What is dirty, by what becomes of it.
#[derive(Default)]
struct Sorted<'p> {
    /// Goes to the journal, with whose it is.
    round: Vec<(JournalKey, Tail)>,
    partitions: Vec<&'p Arc<HostedPartition>>,
    /// Are to be synced by themselves.
    others: Vec<Arc<HostedPartition>>,
}

impl<'p> Sorted<'p> {
    fn of(dir: &HostedDir, dirty: &'p [Arc<HostedPartition>], large: u64) -> Sorted<'p> {
        let mut sorted = Sorted::default();
        for partition in dirty {
            let Some(unsynced) = dir.unsynced_of(partition) else {
                continue;
            };
            match unsynced.tail() {
                // The journal has all of it, since before somebody asked.
                Some(tail) if tail.bytes() == 0 => {}
                Some(tail) if tail.bytes() <= large => {
                    sorted.round.push((partition.journal_key(), tail.clone()));
                    sorted.partitions.push(partition);
                }
                _ => sorted.others.push(partition.clone()),
            }
        }
        sorted
    }

    /// The round is durable.
    fn count(&self, woken: &mut Wakes) {
        for (partition, (_, tail)) in self.partitions.iter().zip(&self.round) {
            partition.with_wakes(woken, |replica, woken| replica.journaled(tail, woken));
            partition.tell_leader();
        }
    }
}

#[cfg(test)]
mod tests;
