//! One share partition in one leader epoch: it is loaded from the share coordinator, its changes are written there one at a time,
//! and it ends when it is fenced or its stored state was replaced. Kafka: `SharePartition`.

use std::ops::Range;

use coordinator::{ShareState, StateChange};
use model::{ErrorCode, LeaderEpoch};
use planted::Plant;
use share::{
    AcknowledgeError, Acknowledgement, Acquired, Ask, DeadLetter, Outline, Rules, SharePartition, WriteId,
};

use super::trust::{SessionOrder, Trust};
use super::{ApiError, stored};

/// The pause after a retriable error.
const BACKOFF_MS: i64 = 200;
/// An idle share partition reads its state this often: a member that kept its session while it was out of the group would
/// otherwise miss a reset of the offsets. It is shorter than the usual lock, so that a fetch seldom has to wake the host.
const REREAD_MS: i64 = 10_000;

/// What a step reads of its broker.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The group's settings.
    pub rules: &'a Rules,
    /// Whether a member of the group has a share session here.
    pub has_sessions: bool,
    /// Whether there is a share coordinator: `group.share.persister.class.name` may turn it off.
    pub keeps_state: bool,
}

/// What the host does next. It then calls [`ShareLeader::step`] with the outcome.
#[derive(Debug)]
pub enum Command {
    /// Send ReadShareGroupState.
    Read,
    /// Look up the offset that `share.auto.offset.reset` names.
    FindStart,
    /// Send WriteShareGroupState, with the `group_log_end` of the state that was read.
    Write(StateChange, i64),
    /// Wait so many milliseconds.
    Backoff(i64),
    /// Wait until this time, or until [`Woken::is_due`]. Without dead letters the share partition may be unloaded instead.
    Idle(i64),
    /// Drop the share partition.
    End,
}

/// The outcome of a [`Command`].
#[derive(Debug)]
pub enum Outcome<E> {
    /// It succeeded, or this is the first step.
    Done,
    /// The stored state.
    Read(ShareState),
    /// The start offset.
    Start(i64),
    /// It failed.
    Failed(E),
}

/// What the host has to wake. `W` is the token of an acknowledgement.
#[derive(Debug)]
pub struct Woken<W, E> {
    /// The acknowledgements whose write has ended.
    pub acknowledged: Vec<(W, Result<(), E>)>,
    /// Fetches may find records.
    pub fetches: bool,
    /// Dead letters wait.
    pub dead_letters: bool,
    /// [`Command::Idle`] is over.
    pub is_due: bool,
    /// The number of records whose locks have expired.
    pub expired: i64,
}

impl<W, E> Default for Woken<W, E> {
    fn default() -> Self {
        Woken {
            acknowledged: Vec::new(),
            fetches: false,
            dead_letters: false,
            is_due: false,
            expired: 0,
        }
    }
}

/// Which initialization of the stored state was loaded. Epochs alone do not tell: a later group of the same name repeats them.
#[derive(Clone, Copy, Debug, Default)]
struct Origin {
    state_epoch: i32,
    /// -1 from a coordinator that is Apache Kafka.
    group_log_end: i64,
}

impl Origin {
    fn may_be(self, state: &ShareState) -> bool {
        let ends = [self.group_log_end, state.group_log_end];
        self.state_epoch == state.state_epoch && (ends[0] == ends[1] || ends.contains(&-1))
    }
}

/// The command whose outcome is awaited.
#[derive(Debug)]
enum Pending<E> {
    Nothing,
    Load,
    Reread,
    /// The pause after a failed reread.
    Unconfirmed(E),
    Write(WriteId),
    Idle {
        had_dead_letters: bool,
    },
}

/// See the module.
#[derive(Debug)]
pub struct ShareLeader<W, E> {
    leader_epoch: LeaderEpoch,
    /// `None` while it loads; an error once it has ended.
    partition: Result<Option<SharePartition>, E>,
    origin: Origin,
    trust: Trust,
    pending: Pending<E>,
    awaited: Vec<(WriteId, W)>,
    /// When the stored state was last known to be this one.
    checked_ms: i64,
    /// When the next step comes at the latest.
    due_ms: i64,
    /// The host takes this after each call.
    pub woken: Woken<W, E>,
}

impl<W, E: ApiError> ShareLeader<W, E> {
    /// Starts unloaded.
    pub fn new(leader_epoch: LeaderEpoch) -> Self {
        ShareLeader {
            leader_epoch,
            partition: Ok(None),
            origin: Origin::default(),
            trust: Trust::default(),
            pending: Pending::Nothing,
            awaited: Vec::new(),
            checked_ms: 0,
            due_ms: i64::MIN,
            woken: Woken::default(),
        }
    }

    /// The share partition; `None` while it loads, and an error once it has ended.
    pub fn partition(&mut self) -> Result<Option<&mut SharePartition>, E> {
        self.partition
            .as_mut()
            .map(Option::as_mut)
            .map_err(|why| why.clone())
    }

    /// The same without the reason.
    pub fn serving(&self) -> Option<&SharePartition> {
        self.partition.as_ref().ok()?.as_ref()
    }

    /// A session has added the partition. It gets no records until the stored state was read again, because the leader is not told
    /// when a group's offsets are altered or deleted.
    pub fn join(&mut self, session: SessionOrder) {
        self.trust.join(session);
        self.woken.is_due = true;
    }

    /// Stops serving. The first reason counts.
    pub fn end(&mut self, why: E) -> Command {
        if self.partition.is_ok() {
            let failed = self.awaited.drain(..).map(|(_, token)| (token, Err(why.clone())));
            self.woken.acknowledged.extend(failed);
            (self.partition, self.woken.fetches, self.woken.is_due) = (Err(why), true, true);
        }
        Command::End
    }

    /// See [`SharePartition::wanted`]. A fetch finds nothing during the load: clients take a missing coordinator for fatal there.
    pub fn wanted(
        &mut self,
        session: SessionOrder,
        max_records: i64,
        rules: &Rules,
    ) -> Result<Option<Range<i64>>, E> {
        let is_confirmed = self.trust.serves(session);
        let partition = self.partition()?.filter(|_| is_confirmed);
        Ok(partition.and_then(|it| it.wanted(max_records, rules)))
    }

    /// See [`SharePartition::acquire`].
    pub fn acquire(
        &mut self,
        now_ms: i64,
        ask: &Ask,
        seen: (i64, &[Outline]),
        rules: &Rules,
    ) -> Result<Vec<Acquired>, E> {
        let expires_sooner = now_ms.saturating_add(rules.lock_ms) < self.due_ms;
        let Some(partition) = self.partition()? else {
            return Ok(Vec::new());
        };
        let acquired = partition.acquire(now_ms, ask, seen, rules);
        self.woken.is_due |= expires_sooner || self.has_unwritten();
        Ok(acquired)
    }

    /// See [`SharePartition::acknowledge`]; `None` unless it is serving. `Ok(true)` means that the response waits for `token`.
    pub fn acknowledge(
        &mut self,
        now_ms: i64,
        (member, token): (&str, W),
        said: &[Acknowledgement],
        rules: &Rules,
    ) -> Option<Result<bool, AcknowledgeError>> {
        let write = self.partition().ok()??.acknowledge(now_ms, member, said, rules);
        Some(write.map(|write| self.await_write(write, token)))
    }

    /// See [`SharePartition::release_all`]. Returns whether the response waits for `token`.
    pub fn release_all(&mut self, member: &str, token: W, rules: &Rules) -> bool {
        let partition = self.partition().ok().flatten();
        let write = partition.and_then(|it| it.release_all(member, rules));
        self.await_write(write, token)
    }

    fn await_write(&mut self, write: Option<WriteId>, token: W) -> bool {
        self.woken.is_due |= write.is_some();
        let write = write.filter(|_| !Plant::AcknowledgeBeforeDurable.is_planted());
        self.awaited.extend(write.map(|write| (write, token)));
        write.is_some()
    }

    /// Whether the outcome of a [`Command::Write`] is awaited.
    pub fn is_writing(&self) -> bool {
        matches!(self.pending, Pending::Write(_))
    }

    /// Whether a change still has to be written.
    pub fn has_unwritten(&self) -> bool {
        self.serving().is_some_and(SharePartition::has_unwritten)
    }

    /// See [`SharePartition::dead_letters`].
    pub fn dead_letters(&self, max_records: i64) -> Vec<DeadLetter> {
        self.serving()
            .map_or_else(Vec::new, |it| it.dead_letters(max_records))
    }

    fn has_dead_letters(&self) -> bool {
        !self.dead_letters(1).is_empty()
    }

    /// Takes the outcome of the previous command, and returns the next one.
    pub fn step(&mut self, now_ms: i64, outcome: Outcome<E>, context: Context<'_>) -> Command {
        if self.partition.is_err() {
            return Command::End;
        }
        match (std::mem::replace(&mut self.pending, Pending::Nothing), outcome) {
            (pending, Outcome::Failed(why)) => return self.failed(&pending, why, context),
            (Pending::Load, Outcome::Read(state)) => {
                self.origin = Origin {
                    state_epoch: state.state_epoch,
                    group_log_end: state.group_log_end,
                };
                let Some(partition) = stored::load(&state, context.rules) else {
                    self.pending = Pending::Load;
                    return Command::FindStart;
                };
                self.serve(partition, now_ms);
            }
            (Pending::Load, Outcome::Start(offset)) => {
                self.serve(SharePartition::beginning_at(offset), now_ms)
            }
            (Pending::Reread, Outcome::Read(state)) => {
                let stored = stored::load(&state, context.rules);
                if !(self.origin.may_be(&state)
                    && self.serving().is_some_and(|it| it.agrees_with(stored.as_ref())))
                {
                    // Members retry, which loads it again.
                    return self.end(ErrorCode::NotLeaderOrFollower.into());
                }
                self.confirm(now_ms);
                return self.write(now_ms, None, context);
            }
            (Pending::Unconfirmed(why), _) => return self.write(now_ms, Some(why), context),
            (Pending::Write(id), _) => {
                self.checked_ms = now_ms;
                self.written(id, &Ok(()), context.rules);
            }
            // Only dead letters keep it loaded, and the group may be deleted meanwhile.
            (
                Pending::Idle {
                    had_dead_letters: true,
                },
                _,
            ) if !context.has_sessions => self.trust.doubt(),
            (Pending::Idle { .. }, _) if now_ms - self.checked_ms >= REREAD_MS => self.trust.doubt(),
            _ => {}
        }
        if self.serving().is_none() {
            self.pending = Pending::Load;
            return Command::Read;
        }
        // Between two writes, so that the coordinator has every change that counts here.
        if self.trust.begin_read() {
            if context.keeps_state {
                self.pending = Pending::Reread;
                return Command::Read;
            }
            self.confirm(now_ms);
        }
        self.write(now_ms, None, context)
    }

    fn serve(&mut self, partition: SharePartition, now_ms: i64) {
        (self.partition, self.checked_ms, self.woken.fetches) = (Ok(Some(partition)), now_ms, true);
    }

    fn confirm(&mut self, now_ms: i64) {
        self.trust.confirm();
        (self.checked_ms, self.woken.fetches) = (now_ms, true);
    }

    /// Begins the next write. It fails at once with `unconfirmed`: the stored state may be another group's by now.
    fn write(&mut self, now_ms: i64, unconfirmed: Option<E>, context: Context<'_>) -> Command {
        let Ok(Some(partition)) = &mut self.partition else {
            return Command::End;
        };
        self.woken.expired += partition.catch_up(now_ms, context.rules);
        self.due_ms = now_ms;
        match (partition.begin_write(), unconfirmed) {
            (Some((id, _)), Some(why)) => self.failed(&Pending::Write(id), why, context),
            (Some((id, write)), None) => {
                self.pending = Pending::Write(id);
                let change = stored::change(&write, self.origin.state_epoch, self.leader_epoch.0);
                Command::Write(change, self.origin.group_log_end)
            }
            (None, unconfirmed) => {
                if unconfirmed.is_none() {
                    self.due_ms = partition
                        .next_expiry_ms()
                        .unwrap_or(i64::MAX)
                        .min(now_ms + REREAD_MS);
                }
                let had_dead_letters = self.has_dead_letters();
                self.woken.dead_letters |= had_dead_letters;
                self.pending = Pending::Idle { had_dead_letters };
                Command::Idle(self.due_ms)
            }
        }
    }

    fn failed(&mut self, pending: &Pending<E>, why: E, context: Context<'_>) -> Command {
        match why.code() {
            ErrorCode::CoordinatorNotAvailable | ErrorCode::OffsetNotAvailable
                if context.has_sessions || self.has_dead_letters() => {}
            // Members retry, and whichever broker leads by then reads the state again.
            ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => {
                return self.end(ErrorCode::NotLeaderOrFollower.into());
            }
            _ => return self.end(why),
        }
        match pending {
            Pending::Reread => self.pending = Pending::Unconfirmed(why),
            Pending::Write(id) => {
                self.written(*id, &Err(why), context.rules);
                if !context.has_sessions {
                    self.trust.doubt();
                }
            }
            _ => {}
        }
        Command::Backoff(BACKOFF_MS)
    }

    fn written(&mut self, id: WriteId, result: &Result<(), E>, rules: &Rules) {
        let Ok(Some(partition)) = &mut self.partition else {
            return;
        };
        let before = partition.wanted(1, rules);
        match result {
            Ok(()) => partition.written(),
            Err(_) => partition.write_failed(),
        }
        self.woken.fetches |= partition.wanted(1, rules) != before;
        self.woken.dead_letters |= self.has_dead_letters();
        let ended = self.awaited.extract_if(.., |(write, _)| *write == id);
        self.woken
            .acknowledged
            .extend(ended.map(|(_, token)| (token, result.clone())));
    }
}

#[cfg(test)]
mod tests;
