//! Truncates a follower's log together with its records in the journal. Kafka: `LogManager.truncateTo` and
//! `truncateFullyAndStartAt`.

use model::Offset;
use planted::Plant;
use replication::{CutLoss, CutRefused, Following, Replica, Woken};
use storage::{Journal, LogDir, RemoteState};

/// What a follower removes from its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truncation<'a> {
    /// Everything from this offset on.
    To(Offset),
    /// Everything. The log starts again at this offset.
    RestartAt(Offset),
    /// Everything local. The log continues behind the remote records of this tier generation.
    Resume(i64, &'a RemoteState),
}

/// The result of [`truncate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truncated {
    /// It is done, and has removed these committed records.
    Done(Option<CutLoss>),
    /// The journal is full. Wait for a checkpoint and try again.
    JournalFull,
}

/// The delayed requests of a replica that can complete.
pub type Wakes<L> = Vec<Woken<<L as ReplicaLock>::Produce, <L as ReplicaLock>::Fetch>>;

/// A replica whose lock is released between the steps of a truncation or a move.
pub trait ReplicaLock {
    /// The token of a delayed produce.
    type Produce;
    /// The token of a delayed fetch.
    type Fetch: Clone;

    /// Calls `act` under the lock; `None` if the replica is gone.
    fn with<T>(
        &mut self,
        act: impl FnOnce(&mut Replica<Self::Produce, Self::Fetch>, &mut Wakes<Self>) -> T,
    ) -> Option<T>;
}

/// Truncates a log, unless its leader or end has changed since the fetch `asked`. The journal's records of the log are voided
/// first, so that a crash cannot bring them back (M18). No sync of the directory may run during the call.
pub fn truncate(
    replica: &mut impl ReplicaLock,
    dir: &LogDir,
    journal: Option<&mut Journal>,
    asked: (Following, Offset),
    truncation: Truncation<'_>,
    now_ms: i64,
) -> Result<Truncated, CutRefused> {
    let announced = replica.with(|replica, _| match truncation {
        _ if !replica.is_as_asked(asked) => Err(CutRefused::Overtaken),
        Truncation::To(offset) => replica.announce_cut(offset),
        Truncation::Resume(generation, _) if !replica.has_tier_generation(generation) => {
            Err(CutRefused::OtherTier)
        }
        Truncation::RestartAt(offset) | Truncation::Resume(_, &RemoteState { offset, .. }) => {
            replica.announce_restart(offset)
        }
    });
    let announced = announced.ok_or(CutRefused::Offline)??;
    let journal = journal.filter(|_| !Plant::KeepInJournal.is_planted());
    let Some(ticket) = dir.begin_cut(journal, || Ok(announced))? else {
        return Ok(Truncated::JournalFull);
    };
    let done = replica.with(|replica, woken| match truncation {
        _ if !replica.is_as_asked(asked) => Err(CutRefused::Overtaken),
        Truncation::To(_) => replica.truncate(ticket, now_ms, woken),
        Truncation::RestartAt(offset) => replica.restart_at(ticket, offset, now_ms, woken).map(|()| None),
        Truncation::Resume(_, state) => replica.resume_at(ticket, state, now_ms, woken).map(|()| None),
    });
    done.ok_or(CutRefused::Offline)?.map(Truncated::Done)
}
