//! Requests that wait: what they leave on a partition, and what happens when they can go on.
//!
//! Nothing here is called with a partition's lock held (rule 60). Whoever brings what is waited for, a syncer, a timer or
//! somebody's network thread, wakes and does no more: answers are made by the connections that wait for them.

use std::sync::Arc;

use model::Offset;
use replication::{ProduceOutcome, Replica, SlotId, Woken};
use tokio::sync::Notify;

use super::fetch::{FetchSession, Round};
use super::partition::HostedPartition;
use super::produce::PendingProduce;

/// What waits for a partition's high watermark.
pub enum ProduceToken {
    /// One partition of a produce request.
    Request {
        pending: Arc<PendingProduce>,
        slot: usize,
    },
    /// Somebody in this process, a coordinator.
    Internal(Box<dyn FnOnce(ProduceOutcome) + Send>),
}

impl ProduceToken {
    /// Whether nobody waits any more.
    pub(super) fn is_abandoned(&self) -> bool {
        match self {
            ProduceToken::Request { pending, .. } => pending.is_answered(),
            ProduceToken::Internal(_) => false,
        }
    }
}

impl HostedPartition {
    /// The high watermark while this broker leads. A follower's may cover other records than those that it had as the leader
    /// (KAFKA-20634).
    pub fn led_high_watermark(&self) -> Option<Offset> {
        self.with(|replica, _| replica.is_leader().then(|| replica.high_watermark()))?
    }

    /// Calls `then` when everything below `end` is committed, or can no longer be under this leader. It must not block, and
    /// may run before this returns.
    pub fn when_committed(&self, end: Offset, then: impl FnOnce(ProduceOutcome) + Send + 'static) {
        let mut then = Some(then);
        let is_committed = self.with(|replica, _| {
            let is_committed = replica.is_leader() && replica.high_watermark() >= end;
            if let Some(then) = then.take_if(|_| !is_committed && replica.is_leader()) {
                replica.park_produce(end, ProduceToken::Internal(Box::new(then)));
            }
            is_committed
        });
        if let Some(then) = then {
            then(match is_committed {
                Some(true) => ProduceOutcome::Replicated,
                Some(false) | None => ProduceOutcome::NotLeader,
            });
        }
    }
}

/// What watches a partition for a fetch.
#[derive(Clone)]
pub enum WatchToken {
    /// One partition of a fetch session.
    Session {
        session: Arc<FetchSession>,
        slot: SlotId,
    },
    /// A share fetch, which looks at all its partitions again.
    Bell(Arc<Notify>),
}

/// A replica of this broker.
pub(crate) type HostedReplica = Replica<ProduceToken, WatchToken>;

/// What a replica of this broker gives back.
pub(crate) type Wakes = Vec<Woken<ProduceToken, WatchToken>>;

/// Lets go on who can. Sessions hear of a change before the write that made it is answered: who was acknowledged finds
/// in the next round of any session what was written.
pub(crate) fn wake(woken: Wakes) {
    let ready: Vec<Arc<Round>> = woken.iter().filter_map(tell).collect();
    for woken in woken {
        match woken {
            Woken::Produce {
                token: ProduceToken::Request { pending, slot },
                outcome,
            } => pending.finish(slot, outcome),
            Woken::Produce {
                token: ProduceToken::Internal(then),
                outcome,
            } => then(outcome),
            Woken::Fetch { .. } => {}
        }
    }
    for round in ready {
        round.call();
    }
}

/// Tells the session that watches. Returns its round if that is to be called.
fn tell(woken: &Woken<ProduceToken, WatchToken>) -> Option<Arc<Round>> {
    match woken {
        Woken::Fetch {
            token: WatchToken::Session { session, slot },
            notice,
        } => session.inbox().tell(*slot, *notice),
        Woken::Fetch {
            token: WatchToken::Bell(bell),
            ..
        } => {
            bell.notify_one();
            None
        }
        Woken::Produce { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, channel};
    use std::time::Duration;

    use replication::Acks;

    use super::*;
    use crate::replicas::fixture::Fixture;
    use crate::replicas::fixture::append;

    fn awaited(partition: &HostedPartition, end: i64) -> Receiver<ProduceOutcome> {
        let (sender, receiver) = channel();
        partition.when_committed(Offset(end), move |outcome| sender.send(outcome).unwrap());
        receiver
    }

    #[test]
    fn what_a_crash_left_is_committed_without_another_write_and_no_wait_outlives_the_leader() {
        let mut fixture = Fixture::new();
        let topic = fixture.topic("t", 1, &[]);
        append(&fixture.replicas().partition("t", 0).unwrap(), Acks::Leader).unwrap();
        fixture.kill();
        fixture.open().unwrap();
        let partition = fixture.replicas().partition("t", 0).unwrap();
        let told = |wait: Receiver<_>| wait.recv_timeout(Duration::from_secs(60)).unwrap();
        assert_eq!(told(awaited(&partition, 1)), ProduceOutcome::Replicated);
        let beyond = awaited(&partition, 2);
        assert!(beyond.try_recv().is_err());
        fixture.lead(topic, 0, -1);
        assert_eq!(told(beyond), ProduceOutcome::NotLeader);
        assert_eq!(told(awaited(&partition, 2)), ProduceOutcome::NotLeader);
        // By now other records may be at that offset.
        assert_eq!(told(awaited(&partition, 1)), ProduceOutcome::NotLeader);
        assert_eq!(partition.led_high_watermark(), None);
    }
}
