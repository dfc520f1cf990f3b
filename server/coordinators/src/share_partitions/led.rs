//! The lock around a [`ShareLeader`], and the tasks that wait for it. No disk or other node is waited for under the lock.
//! Kafka: `SharePartition`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use broker_replicas::HostedPartition;
use broker_runtime::clock::steady_ms;
use model::{ErrorCode, LeaderEpoch};
use node::share::{SessionOrder, ShareLeader};
use parking_lot::Mutex;
use share::{Acknowledgement, DeadLetter, PartitionId, Rules};
use tokio::sync::{Notify, oneshot};

use super::Refusal;

type Leader = ShareLeader<oneshot::Sender<Result<(), Refusal>>, Refusal>;

/// The result of a write, once it has ended.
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
    /// Wakes the task that drives it.
    pub(super) due: Notify,
    /// Wakes the writer of its dead letters.
    pub(super) letters_due: Notify,
    /// With the delayed fetches, by the addresses of their wakers.
    state: Mutex<(Leader, BTreeMap<usize, Arc<Notify>>)>,
}

/// The error for an acknowledgement of records that this leader has not delivered.
pub(super) fn holds_nothing() -> Refusal {
    let why = "the member has no acquired records in this partition; acquisition locks are released when the \
         leader changes or the share session ends";
    Refusal::new(ErrorCode::InvalidRecordState, why)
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
            state: Mutex::new((Leader::new(leader_epoch), BTreeMap::new())),
        }
    }

    /// Calls `act` under the lock, and wakes what that has made due.
    pub(super) fn with<T>(&self, act: impl FnOnce(&mut Leader) -> T) -> T {
        let (leader, fetches) = &mut *self.state.lock();
        let result = act(leader);
        let woken = std::mem::take(&mut leader.woken);
        for (waiting, result) in woken.acknowledged {
            let _ = waiting.send(result);
        }
        if woken.fetches {
            std::mem::take(fetches)
                .values()
                .for_each(|waker| waker.notify_one());
        }
        if woken.dead_letters {
            self.letters_due.notify_one();
        }
        if woken.is_due {
            self.due.notify_one();
        }
        result
    }

    /// See [`ShareLeader::end`].
    pub(super) fn end(&self, why: Refusal) {
        self.with(|leader| leader.end(why));
    }

    /// Fails if it has ended, or the log's leader has changed.
    pub(super) fn check(&self) -> Result<(), Refusal> {
        if self.log.led_in() != Some(self.leader_epoch) {
            self.end(Refusal::NOT_LEADER);
        }
        self.with(|leader| leader.partition().map(drop))
    }

    /// The offsets to read for so many records. `waker` is notified when there may be others.
    pub(super) fn wanted(
        &self,
        max_records: i64,
        rules: &Rules,
        session: SessionOrder,
        waker: &Arc<Notify>,
    ) -> Result<Option<Range<i64>>, Refusal> {
        let (leader, fetches) = &mut *self.state.lock();
        let wanted = leader.wanted(session, max_records, rules)?;
        fetches.insert(Arc::as_ptr(waker).addr(), waker.clone());
        Ok(wanted)
    }

    pub(super) fn forget(&self, waker: &Arc<Notify>) {
        self.state.lock().1.remove(&Arc::as_ptr(waker).addr());
    }

    /// See [`ShareLeader::acknowledge`].
    pub(super) fn acknowledge(
        &self,
        member: &str,
        said: &[Acknowledgement],
        rules: &Rules,
    ) -> Result<Option<Durable>, Refusal> {
        let (sender, receiver) = oneshot::channel();
        let waits = self.with(|leader| {
            leader.partition()?;
            let noted = leader.acknowledge(steady_ms(), (member, sender), said, rules);
            noted
                .ok_or_else(holds_nothing)?
                .map_err(|error| Refusal::new(error.code(), error))
        })?;
        Ok(waits.then_some(Durable(receiver)))
    }

    /// See [`ShareLeader::release_all`].
    pub(super) fn release_all(&self, member: &str, rules: &Rules) -> Option<Durable> {
        let (sender, receiver) = oneshot::channel();
        self.with(|leader| leader.release_all(member, sender, rules))
            .then_some(Durable(receiver))
    }

    /// See [`ShareLeader::dead_letters`].
    pub(super) fn dead_letters(&self, max_records: i64) -> Vec<DeadLetter> {
        self.with(|leader| leader.dead_letters(max_records))
    }

    /// The dead-letter topic has these records.
    pub(super) fn lettered(&self, offsets: impl IntoIterator<Item = Range<i64>>) {
        self.with(|leader| {
            if let Ok(Some(partition)) = leader.partition() {
                offsets
                    .into_iter()
                    .for_each(|offsets| partition.lettered(offsets));
            }
        });
        self.due.notify_one();
    }
}
