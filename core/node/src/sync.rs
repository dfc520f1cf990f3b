//! Group commit in one log directory: which dirty logs go to the journal, which are synced by their files, and when the journal is
//! checkpointed. Kafka has no counterpart; the nearest is `LogManager.flushDirtyLogs`.
//!
//! A failed sync is never retried: the kernel may have dropped the pages. The host takes the directory offline instead.

use std::io;

use planted::Plant;
use storage::{Journal, JournalKey, LogDir, Shortage, Tail, Takes, Unsynced};

/// Up to so many logs are synced file by file, and more by one sync of the file system.
pub const FEW_LOGS: usize = 3;
/// Rounds without a journal are counted over this period.
const PERIOD_MS: i64 = 60_000;
/// The pause after the journal could not be created for lack of space or descriptors.
pub const RETRY_MS: i64 = 60_000;
/// A journal file that fills faster than this, at 80 MB/s or more, means that throughput matters more than latency.
const HASTE_MS: i64 = 800;

/// The logs of one directory, as a sync round uses them.
pub trait DirLogs {
    /// A handle of one log.
    type Log: Clone;

    /// The directory.
    fn log_dir(&self) -> &LogDir;
    /// The log's key in the journal.
    fn journal_key(&self, log: &Self::Log) -> JournalKey;
    /// What the log has to sync now.
    fn unsynced(&mut self, log: &Self::Log) -> Option<Unsynced>;
    /// Whether the log was deleted, so that its files are not where they were.
    fn is_deleted(&self, log: &Self::Log) -> bool;
    /// Calls [`Unsynced::sync`].
    fn sync(&self, log: &Self::Log, unsynced: &Unsynced) -> io::Result<()>;
    /// Calls [`LogDir::sync_file_system`].
    fn sync_file_system(&self) -> io::Result<()>;
    /// These records are durable in the log's files.
    fn synced(&mut self, log: &Self::Log, unsynced: &Unsynced);
    /// These records are durable in the journal.
    fn journaled(&mut self, log: &Self::Log, tail: &Tail);
    /// [`JournalState::next_task`] has this to do.
    fn wake_checkpointer(&mut self, reason: Wake);
}

/// Why the checkpointer is woken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wake {
    /// The directory needs a journal.
    Create,
    /// A journal file is full.
    Checkpoint,
}

/// The thresholds of a journal.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A log with more unsynced bytes is synced by its files: writing them twice costs more than a sync.
    pub large_bytes: u64,
    /// The same during a checkpoint, when a sync of files would have to wait.
    pub huge_bytes: u64,
    /// After so many rounds a minute, even few logs get a journal.
    pub frequent_rounds: u32,
}

/// What the checkpointer is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Nothing.
    Idle,
    /// Writing segments back in small parts, between which other syncs can run.
    WritingBack,
    /// Syncing segments.
    SyncingFiles,
}

/// The result of [`JournalState::round`].
#[derive(Debug)]
pub enum Round<L> {
    /// The journal has taken what it can. These logs remain for [`sync_files`].
    Remaining(Vec<L>),
    /// There is no journal with room: all logs remain.
    NoJournal,
    /// Both journal files are full. Call [`JournalState::await_checkpoint`], wait for it, and try again.
    Full,
}

/// The checkpointer's next task.
#[derive(Debug)]
pub enum Task<L> {
    /// Look up these logs, and call [`JournalState::begin_checkpoint`].
    Checkpoint(Vec<JournalKey>),
    /// Sync logs for which no request waits.
    Flush(Flush<L>),
    /// Create the journal, and then call [`JournalState::created`].
    Create,
}

/// Logs whose files the checkpointer syncs. It does what [`JournalState::activity`] says and then calls [`JournalState::advance`],
/// until that is [`Activity::Idle`].
#[derive(Debug)]
pub struct Flush<L> {
    /// The logs.
    pub logs: Vec<L>,
    frees_journal: bool,
}

/// The journal of one directory, and the work that is waiting for its checkpointer.
#[derive(Debug)]
pub struct JournalState<L> {
    /// Created when many logs are dirty at once, or few of them often.
    pub journal: Option<Journal>,
    /// What the checkpointer is doing.
    pub activity: Activity,
    /// The logs for the next [`Task::Flush`].
    pub to_flush: Vec<L>,
    limits: Limits,
    /// The start of the period, and its rounds without a journal.
    rounds_without: Option<(i64, u32)>,
    is_wanted: bool,
    refused_ms: Option<i64>,
    checkpoint_ms: Option<i64>,
    was_awaited: bool,
}

impl<L: Clone> JournalState<L> {
    /// Starts without a journal.
    pub fn new(limits: Limits) -> JournalState<L> {
        JournalState {
            journal: None,
            activity: Activity::Idle,
            to_flush: Vec::new(),
            limits,
            rounds_without: None,
            is_wanted: false,
            refused_ms: None,
            checkpoint_ms: None,
            was_awaited: false,
        }
    }

    /// Makes the dirty logs durable as far as the journal takes them. None of them may be truncated during the call.
    pub fn round<H>(&mut self, logs: &mut H, dirty: &[L], now_ms: impl Fn() -> i64) -> io::Result<Round<L>>
    where
        H: DirLogs<Log = L>,
    {
        loop {
            let (is_checkpointing, limits) = (self.is_checkpointing(), self.limits);
            let Some(journal) = &mut self.journal else {
                if self.count_round_without(dirty.len(), now_ms()) {
                    logs.wake_checkpointer(Wake::Create);
                }
                return Ok(Round::NoJournal);
            };
            let was_due = journal.to_checkpoint().is_some();
            let max_bytes = if is_checkpointing {
                limits.huge_bytes
            } else {
                limits.large_bytes
            };
            let mut split = Split::of(logs, dirty, max_bytes);
            if is_checkpointing && journal.takes(&split.tails) != Takes::Now {
                // Small appends must not wait with large ones.
                split = Split::of(logs, dirty, limits.large_bytes);
            }
            match journal.takes(&split.tails) {
                Takes::Never => return Ok(Round::NoJournal),
                Takes::Later => return Ok(Round::Full),
                Takes::Now => {}
            }
            if !split.tails.is_empty() {
                match journal.write(&split.tails) {
                    Err(error) if Shortage::behind(&error) == Some(Shortage::Space) => {
                        return Ok(Round::NoJournal);
                    }
                    written => written?,
                }
                for (log, (_, tail)) in split.journaled.iter().zip(&split.tails) {
                    logs.journaled(log, tail);
                }
            }
            if !was_due && journal.to_checkpoint().is_some() {
                logs.wake_checkpointer(Wake::Checkpoint);
            }
            // If this round filled a file, the remaining logs would wait for the checkpoint: try the higher limit.
            if is_checkpointing || !self.is_checkpointing() || split.remaining.is_empty() {
                return Ok(Round::Remaining(split.remaining));
            }
        }
    }

    /// Counts a round of so many logs that has no journal. Returns whether one is to be created.
    pub fn count_round_without(&mut self, logs: usize, now_ms: i64) -> bool {
        let counted = self
            .rounds_without
            .filter(|(since_ms, _)| now_ms - since_ms < PERIOD_MS);
        let (since_ms, rounds) = counted.unwrap_or((now_ms, 0));
        self.rounds_without = Some((since_ms, rounds.saturating_add(1)));
        let is_needed = logs > FEW_LOGS || rounds >= self.limits.frequent_rounds;
        self.is_wanted = is_needed && self.refused_ms.is_none_or(|at_ms| now_ms - at_ms > RETRY_MS);
        self.is_wanted
    }

    /// Whether a sync of files would wait for a checkpoint that is running or due.
    pub fn is_checkpointing(&self) -> bool {
        match self.activity {
            Activity::Idle => self.journal.as_ref().and_then(Journal::to_checkpoint).is_some(),
            Activity::WritingBack => false,
            Activity::SyncingFiles => true,
        }
    }

    /// The caller is about to wait for a checkpoint.
    pub fn await_checkpoint(&mut self) {
        self.was_awaited = true;
    }

    /// What the checkpointer does next.
    pub fn next_task(&mut self) -> Option<Task<L>> {
        if let Some(keys) = self.journal.as_ref().and_then(Journal::to_checkpoint) {
            return Some(Task::Checkpoint(keys));
        }
        if !self.to_flush.is_empty() {
            self.activity = Activity::WritingBack;
            return Some(Task::Flush(Flush {
                logs: std::mem::take(&mut self.to_flush),
                frees_journal: false,
            }));
        }
        (self.journal.is_none() && std::mem::take(&mut self.is_wanted)).then_some(Task::Create)
    }

    /// Begins a checkpoint. It skips [`Activity::WritingBack`] if the journal fills quickly.
    pub fn begin_checkpoint(&mut self, mut logs: Vec<L>, now_ms: i64) -> Flush<L> {
        let last_ms = self.checkpoint_ms.replace(now_ms);
        let is_urgent = std::mem::take(&mut self.was_awaited)
            || last_ms.is_some_and(|last_ms| now_ms - last_ms < HASTE_MS);
        self.activity = if is_urgent {
            Activity::SyncingFiles
        } else {
            Activity::WritingBack
        };
        if Plant::ReuseEarly.is_planted() {
            logs.clear();
        }
        Flush {
            logs,
            frees_journal: true,
        }
    }

    /// The current activity has succeeded. After the last one of a checkpoint its journal file can be overwritten, unless a log
    /// `is_offline`: that was not synced, so the journal may have its only durable records. Such a log is the error.
    pub fn advance<'a>(&mut self, flush: &'a Flush<L>, is_offline: impl Fn(&L) -> bool) -> Result<(), &'a L> {
        if self.activity == Activity::WritingBack {
            self.activity = Activity::SyncingFiles;
            return Ok(());
        }
        self.activity = Activity::Idle;
        if flush.frees_journal {
            flush
                .logs
                .iter()
                .find(|log| is_offline(log))
                .map_or(Ok(()), Err)?;
            self.journal.as_mut().map(Journal::checkpointed);
        }
        Ok(())
    }

    /// The result of a [`Task::Create`]: `None` if space or descriptors were lacking.
    pub fn created(&mut self, journal: Option<Journal>, now_ms: i64) {
        self.refused_ms = journal.is_none().then_some(now_ms);
        self.journal = journal;
    }

    /// Whether the last attempt to create the journal failed.
    pub fn was_refused(&self) -> bool {
        self.refused_ms.is_some()
    }

    /// When the last checkpoint began.
    pub fn checkpoint_ms(&self) -> Option<i64> {
        self.checkpoint_ms
    }
}

/// The dirty logs of a round, by how they become durable.
struct Split<'a, L> {
    journaled: Vec<&'a L>,
    tails: Vec<(JournalKey, Tail)>,
    remaining: Vec<L>,
}

impl<'a, L: Clone> Split<'a, L> {
    fn of(logs: &mut impl DirLogs<Log = L>, dirty: &'a [L], max_bytes: u64) -> Split<'a, L> {
        let (mut journaled, mut tails, mut remaining) = (Vec::new(), Vec::new(), Vec::new());
        for log in dirty {
            let Some(unsynced) = logs.unsynced(log) else {
                continue;
            };
            match unsynced.tail() {
                // An earlier round has journaled all of it.
                Some(tail) if tail.bytes() == 0 => {}
                Some(tail) if tail.bytes() <= max_bytes => {
                    tails.push((logs.journal_key(log), tail.clone()));
                    journaled.push(log);
                }
                _ => remaining.push(log.clone()),
            }
        }
        Split {
            journaled,
            tails,
            remaining,
        }
    }
}

/// Makes the files of these logs durable. Only one call per directory may run at a time: the kernel reports a failure once, so a
/// concurrent sync could seem to succeed.
pub fn sync_files<H: DirLogs>(logs: &mut H, dirty: &[H::Log]) -> io::Result<()> {
    if dirty.len() > FEW_LOGS && logs.log_dir().can_sync_file_system() {
        return sync_together(logs, dirty);
    }
    for log in dirty {
        let Some(unsynced) = logs.unsynced(log) else {
            continue;
        };
        let synced = if Plant::NoSync.is_planted() {
            Ok(())
        } else {
            logs.sync(log, &unsynced)
        };
        match synced {
            Ok(()) => logs.synced(log, &unsynced),
            Err(_) if logs.is_deleted(log) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// The same with one sync of the whole file system, which needs no descriptor.
pub fn sync_together<H: DirLogs>(logs: &mut H, dirty: &[H::Log]) -> io::Result<()> {
    let covered: Vec<_> = dirty
        .iter()
        .filter_map(|log| Some((log, logs.unsynced(log)?)))
        .collect();
    for (log, unsynced) in &covered {
        match unsynced.write() {
            Err(_) if logs.is_deleted(log) => {}
            written => written?,
        }
    }
    logs.sync_file_system()?;
    for (log, unsynced) in covered {
        logs.synced(log, &unsynced);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state() -> JournalState<()> {
        JournalState::new(Limits {
            large_bytes: 1,
            huge_bytes: 2,
            frequent_rounds: 1_000,
        })
    }

    #[test]
    fn few_logs_get_a_journal_once_they_are_synced_often() {
        let mut state = state();
        assert!((0..1_000).all(|_| !state.count_round_without(FEW_LOGS, 0)));
        assert!(state.count_round_without(1, PERIOD_MS / 2));
        assert!(
            !state.count_round_without(FEW_LOGS, PERIOD_MS),
            "a new period begins"
        );
        assert!(state.count_round_without(FEW_LOGS + 1, PERIOD_MS));
    }

    #[test]
    fn a_checkpoint_is_in_haste_when_it_follows_another_soon_or_was_awaited() {
        let mut state = state();
        let is_urgent = |state: &mut JournalState<()>, at_ms| {
            state.begin_checkpoint(Vec::new(), at_ms);
            state.activity == Activity::SyncingFiles
        };
        let begun = [0, HASTE_MS / 2, HASTE_MS, 2 * HASTE_MS].map(|at_ms| is_urgent(&mut state, at_ms));
        assert_eq!(begun, [false, true, true, false]);
        state.await_checkpoint();
        assert!(is_urgent(&mut state, 3 * HASTE_MS));
        assert!(!is_urgent(&mut state, 4 * HASTE_MS));
    }
}
