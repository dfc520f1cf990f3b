//! What one group has of one partition that is led here: its state behind a lock, and who waits for it. Nobody waits for
//! a disk or another node while holding the lock.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use broker_replicas::HostedPartition;
use broker_runtime::clock::steady_ms;
use model::{ErrorCode, LeaderEpoch};
use parking_lot::Mutex;
use share::{
    Acknowledgement, Acquired, Ask, DeadLetter, Figures, Outline, PartitionId, Rules, SharePartition, Write,
    WriteId,
};
use tokio::sync::{Notify, oneshot};

use super::Refusal;
use super::trust::{Came, Trust};

/// How long a keeper sleeps at most. Shorter than the usual lock, so that a fetch seldom has to wake it.
const LOOK_EVERY_MS: i64 = 10_000;

/// What becomes of a write.
pub struct Durable(oneshot::Receiver<Result<(), Refusal>>);

impl Durable {
    pub async fn outcome(self) -> Result<(), Refusal> {
        self.0.await.unwrap_or(Err(Refusal::NOT_LEADER))
    }
}

/// See the module.
pub(super) struct LedShare {
    pub(super) group: Arc<str>,
    pub(super) id: PartitionId,
    pub(super) log: Arc<HostedPartition>,
    pub(super) leader_epoch: LeaderEpoch,
    /// Wakes its keeper.
    pub(super) due: Notify,
    /// Wakes who writes its dead letters.
    pub(super) letters_due: Notify,
    state: Mutex<State>,
}

enum Phase {
    Loading,
    Serving(SharePartition),
    Ended(Refusal),
}

struct State {
    phase: Phase,
    trust: Trust,
    /// Acknowledgements that wait for a write.
    awaited: Vec<(WriteId, oneshot::Sender<Result<(), Refusal>>)>,
    /// Fetches that wait for free records, by the addresses of their bells.
    bells: BTreeMap<usize, Arc<Notify>>,
    /// When the keeper looks by itself.
    looks_at_ms: i64,
}

/// What a keeper has to do.
pub(super) enum Chore {
    Write(WriteId, Write),
    /// Nothing until then, unless it is woken.
    Rest {
        until_ms: i64,
        has_letters: bool,
    },
}

/// What a member is told who acknowledges records that this leader has not given out.
pub(super) fn holds_nothing() -> Refusal {
    let why = "the member has no acquired records in this partition; acquisition locks are released when the \
         leader changes or the share session ends";
    Refusal::new(ErrorCode::InvalidRecordState, why)
}

impl State {
    /// `None` while it is loading.
    fn partition(&mut self) -> Result<Option<&mut SharePartition>, Refusal> {
        match &mut self.phase {
            Phase::Loading => Ok(None),
            Phase::Serving(partition) => Ok(Some(partition)),
            Phase::Ended(why) => Err(why.clone()),
        }
    }

    fn serving(&mut self) -> Option<&mut SharePartition> {
        self.partition().ok().flatten()
    }

    fn ring(&mut self) {
        std::mem::take(&mut self.bells)
            .values()
            .for_each(|bell| bell.notify_one());
    }
}

impl LedShare {
    pub(super) fn new(
        group: Arc<str>,
        id: PartitionId,
        log: Arc<HostedPartition>,
        leader_epoch: LeaderEpoch,
    ) -> LedShare {
        LedShare {
            group,
            id,
            log,
            leader_epoch,
            due: Notify::new(),
            letters_due: Notify::new(),
            state: Mutex::new(State {
                phase: Phase::Loading,
                trust: Trust::default(),
                awaited: Vec::new(),
                bells: BTreeMap::new(),
                looks_at_ms: i64::MIN,
            }),
        }
    }

    /// It is loaded.
    pub(super) fn serve(&self, partition: SharePartition) {
        let mut state = self.state.lock();
        if matches!(state.phase, Phase::Loading) {
            state.phase = Phase::Serving(partition);
            state.ring();
        }
    }

    /// The group's offsets may have been changed or deleted since it was loaded.
    pub(super) fn doubt(&self) {
        self.state.lock().trust.doubt();
    }

    /// The same for a session that comes, and waits until that is sure.
    pub(super) fn taken_up(&self, came: Came) {
        self.state.lock().trust.taken_up(came);
        self.due.notify_one();
    }

    /// Whether the state is to be read again, which the caller does now.
    pub(super) fn take_doubt(&self) -> bool {
        self.state.lock().trust.begin_read()
    }

    /// Delivers to those who have waited for that if it `agrees` with what was read, and tells whether it does.
    pub(super) fn confirm(&self, agrees: impl FnOnce(&SharePartition) -> bool) -> bool {
        let mut state = self.state.lock();
        let agrees = state.serving().is_some_and(|it| agrees(it));
        if agrees {
            state.trust.confirm();
            state.ring();
        }
        agrees
    }

    /// It serves nobody any more; who waits is told the first reason.
    pub(super) fn end(&self, why: Refusal) {
        let mut state = self.state.lock();
        if matches!(state.phase, Phase::Ended(_)) {
            return;
        }
        for (_, waiting) in state.awaited.drain(..) {
            let _ = waiting.send(Err(why.clone()));
        }
        state.phase = Phase::Ended(why);
        state.ring();
        self.due.notify_one();
    }

    /// Why it serves nobody any more.
    pub(super) fn check(&self) -> Result<(), Refusal> {
        if self.log.led_in() != Some(self.leader_epoch) {
            self.end(Refusal::NOT_LEADER);
        }
        self.state.lock().partition().map(drop)
    }

    /// The offsets to look at for so many records. The bell rings when there may be others.
    pub(super) fn wanted(
        &self,
        max_records: i64,
        rules: &Rules,
        came: Came,
        bell: &Arc<Notify>,
    ) -> Result<Option<Range<i64>>, Refusal> {
        let mut state = self.state.lock();
        let is_sure = state.trust.serves(came);
        let partition = state.partition()?.filter(|_| is_sure);
        let wanted = partition.and_then(|it| it.wanted(max_records, rules));
        state.bells.insert(Arc::as_ptr(bell).addr(), bell.clone());
        Ok(wanted)
    }

    pub(super) fn forget(&self, bell: &Arc<Notify>) {
        self.state.lock().bells.remove(&Arc::as_ptr(bell).addr());
    }

    /// See [`SharePartition::acquire`].
    pub(super) fn acquire(
        &self,
        ask: &Ask,
        seen: (i64, &[Outline]),
        rules: &Rules,
    ) -> Result<Vec<Acquired>, Refusal> {
        let now_ms = steady_ms();
        let mut state = self.state.lock();
        let is_looked_after = state.looks_at_ms <= now_ms.saturating_add(rules.lock_ms);
        let Some(partition) = state.partition()? else {
            return Ok(Vec::new());
        };
        let acquired = partition.acquire(now_ms, ask, seen, rules);
        if !is_looked_after || partition.has_unwritten() {
            self.due.notify_one();
        }
        Ok(acquired)
    }

    /// See [`SharePartition::acknowledge`].
    pub(super) fn acknowledge(
        &self,
        member: &str,
        said: &[Acknowledgement],
        rules: &Rules,
    ) -> Result<Option<Durable>, Refusal> {
        let mut state = self.state.lock();
        let partition = state.partition()?.ok_or_else(holds_nothing)?;
        let noted = partition.acknowledge(steady_ms(), member, said, rules);
        let write = noted.map_err(|error| Refusal::new(error.code(), error))?;
        Ok(write.map(|write| self.await_write(&mut state, write)))
    }

    /// See [`SharePartition::release_all`].
    pub(super) fn release_all(&self, member: &str, rules: &Rules) -> Option<Durable> {
        let mut state = self.state.lock();
        let write = state.serving()?.release_all(member, rules)?;
        Some(self.await_write(&mut state, write))
    }

    fn await_write(&self, state: &mut State, write: WriteId) -> Durable {
        let (sender, receiver) = oneshot::channel();
        state.awaited.push((write, sender));
        self.due.notify_one();
        Durable(receiver)
    }

    pub(super) fn has_unwritten(&self) -> bool {
        self.state.lock().serving().is_some_and(|it| it.has_unwritten())
    }

    /// What is to be done next, and how many records' locks have run out.
    pub(super) fn chore(&self, rules: &Rules) -> Result<(Chore, i64), Refusal> {
        let now_ms = steady_ms();
        let mut state = self.state.lock();
        let partition = state.partition()?.ok_or_else(holds_nothing)?;
        let expired = partition.catch_up(now_ms, rules);
        if let Some((id, write)) = partition.begin_write() {
            state.looks_at_ms = now_ms;
            return Ok((Chore::Write(id, write), expired));
        }
        let until_ms = partition
            .next_expiry_ms()
            .unwrap_or(i64::MAX)
            .min(now_ms + LOOK_EVERY_MS);
        let has_letters = !partition.dead_letters(1).is_empty();
        state.looks_at_ms = until_ms;
        Ok((
            Chore::Rest {
                until_ms,
                has_letters,
            },
            expired,
        ))
    }

    /// A write has ended: answers who waited for it, and wakes fetches if it has freed anything.
    pub(super) fn written(&self, id: WriteId, outcome: &Result<(), Refusal>, rules: &Rules) {
        let mut state = self.state.lock();
        let Some(partition) = state.serving() else {
            return;
        };
        let before = partition.wanted(1, rules);
        match outcome {
            Ok(()) => partition.written(),
            Err(_) => partition.write_failed(),
        }
        if !partition.dead_letters(1).is_empty() {
            self.letters_due.notify_one();
        }
        if partition.wanted(1, rules) != before {
            state.ring();
        }
        for (_, waiting) in state.awaited.extract_if(.., |(write, _)| *write == id) {
            let _ = waiting.send(outcome.clone());
        }
    }

    /// See [`SharePartition::dead_letters`].
    pub(super) fn dead_letters(&self, most: i64) -> Vec<DeadLetter> {
        self.state
            .lock()
            .serving()
            .map_or_else(Vec::new, |it| it.dead_letters(most))
    }

    /// The dead-letter topic has these records.
    pub(super) fn lettered(&self, offsets: impl IntoIterator<Item = Range<i64>>) {
        if let Some(partition) = self.state.lock().serving() {
            offsets
                .into_iter()
                .for_each(|offsets| partition.lettered(offsets));
        }
        self.due.notify_one();
    }

    pub(super) fn figures(&self) -> Option<Figures> {
        self.state.lock().serving().map(|it| it.figures())
    }
}
