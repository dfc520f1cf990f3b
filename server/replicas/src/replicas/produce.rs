//! A produce request with acks=all that waits for the watermark in one or more partitions.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use replication::{DeadlineKey, ProduceOutcome};
use tokio::sync::oneshot;

use super::partition::HostedPartition;
use super::timers::{AtStop, Timers};

/// How one partition of a waiting request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotEnd {
    /// As the replica says.
    Ended(ProduceOutcome),
    /// The time in the request was up; what was appended stays (rule 57).
    TimedOut,
}

/// How the partitions that waited ended, by the slots they were added with.
pub(crate) type SlotEnds = Vec<(usize, SlotEnd)>;

/// The request while it waits.
#[derive(Default)]
pub struct PendingProduce {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    waiting: Vec<(usize, Arc<HostedPartition>)>,
    ended: SlotEnds,
    stage: Stage,
}

#[derive(Default)]
enum Stage {
    /// Partitions are still appended to.
    #[default]
    Appending,
    /// The last partition, or the clock, tells the connection that waits.
    Waiting {
        reply: oneshot::Sender<SlotEnds>,
        timers: Arc<Timers>,
        timer: DeadlineKey,
    },
    /// Or nobody waits for it any more.
    Answered,
}

/// Whose request it is. Dropped before the answer came, it lets go of what waits on partitions.
#[derive(Default)]
pub struct Waits(Arc<PendingProduce>);

impl Waits {
    pub fn pending(&self) -> &Arc<PendingProduce> {
        &self.0
    }
}

impl Drop for Waits {
    fn drop(&mut self) {
        // The connection has ended: nobody hears of the partitions that are still waited for.
        end(self.0.state.lock(), |_, _| ());
    }
}

impl PendingProduce {
    /// One more partition waits.
    pub fn add(&self, slot: usize, partition: Arc<HostedPartition>) {
        self.state.lock().waiting.push((slot, partition));
    }

    /// All partitions are appended to: from now on the ends may be told.
    pub fn wait(self: &Arc<Self>, timers: &Arc<Timers>, deadline_ms: i64) -> oneshot::Receiver<SlotEnds> {
        let (reply, receiver) = oneshot::channel();
        let mut state = self.state.lock();
        if state.waiting.is_empty() {
            state.stage = Stage::Answered;
            let ended = std::mem::take(&mut state.ended);
            drop(state);
            tell(reply, ended);
            return receiver;
        }
        let pending = self.clone();
        let timer = timers.add(
            deadline_ms,
            AtStop::Wait,
            Box::new(move || end(pending.state.lock(), tell)),
        );
        state.stage = Stage::Waiting {
            reply,
            timers: timers.clone(),
            timer,
        };
        receiver
    }

    /// A partition's wait has ended.
    pub(super) fn finish(&self, slot: usize, outcome: ProduceOutcome) {
        let mut state = self.state.lock();
        let Some(place) = state.waiting.iter().position(|(waiting, _)| *waiting == slot) else {
            return;
        };
        state.waiting.swap_remove(place);
        state.ended.push((slot, SlotEnd::Ended(outcome)));
        if state.waiting.is_empty() && matches!(state.stage, Stage::Waiting { .. }) {
            end(state, tell);
        }
    }

    /// Whether the answer was given, or nobody waits for it.
    pub(super) fn is_answered(&self) -> bool {
        matches!(self.state.lock().stage, Stage::Answered)
    }
}

/// Ends the wait. Partitions that are still waited for have timed out; `then` gets who waited, if somebody did.
fn end(mut state: MutexGuard<'_, State>, then: impl FnOnce(oneshot::Sender<SlotEnds>, SlotEnds)) {
    let stage = std::mem::replace(&mut state.stage, Stage::Answered);
    let late = std::mem::take(&mut state.waiting);
    let mut ended = std::mem::take(&mut state.ended);
    drop(state);
    if let Stage::Waiting { reply, timers, timer } = stage {
        timers.remove(timer);
        ended.extend(late.iter().map(|(slot, _)| (*slot, SlotEnd::TimedOut)));
        then(reply, ended);
    }
    for (_, partition) in late {
        partition.forget_abandoned();
    }
}

fn tell(reply: oneshot::Sender<SlotEnds>, ended: SlotEnds) {
    // A connection that is gone waits for nothing.
    let _ = reply.send(ended);
}
