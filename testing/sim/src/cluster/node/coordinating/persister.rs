//! Drives [`StateRequests`]: the requests of share groups and share partitions to the share coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::{Errand, PartitionId, ShareState, ShareStateError, StateRequest};
use model::ErrorCode;
use node::share::{StateRequests, failures};
use storage::JournalKey;

use super::super::{Answer, Flight, Node, Order, Question};
use super::Token;
use crate::cluster::clients::GROUP;

/// Who waits for the results.
pub(super) enum Sender {
    Group(Errand),
    Leader(JournalKey),
}

/// Requests with their retries.
pub(super) struct Persisting {
    sender: Sender,
    requests: StateRequests<StateRequest, Arc<ShareState>, ErrorCode>,
    in_flight: usize,
    not_before_ms: i64,
}

impl Persisting {
    /// When the next attempt begins; `None` during one.
    pub(super) fn due_ms(&self) -> Option<i64> {
        (self.in_flight == 0).then_some(self.not_before_ms)
    }

    fn end_attempt(&mut self, now_ms: i64) {
        if self.in_flight == 0 {
            self.not_before_ms = now_ms + self.requests.backoff_ms().unwrap_or(0);
        }
    }
}

impl Node {
    /// Returns the number of the new requests.
    pub(super) fn persist(
        &mut self,
        sender: Sender,
        asked: BTreeMap<PartitionId, StateRequest>,
        now_ms: i64,
    ) -> u64 {
        let own = &mut self.coordinators;
        let persisting = Persisting {
            sender,
            requests: StateRequests::new(GROUP.into(), asked, now_ms),
            in_flight: 0,
            not_before_ms: now_ms,
        };
        own.last_persisting += 1;
        own.persisting.insert(own.last_persisting, persisting);
        own.last_persisting
    }

    /// Begins the attempts that are due, and delivers the final results.
    pub(super) fn run_persister(&mut self, now_ms: i64) {
        let is_due = |(_, it): &(&u64, &Persisting)| it.due_ms().is_some_and(|due_ms| due_ms <= now_ms);
        while let Some((&number, _)) = self.coordinators.persisting.iter().find(is_due)
            && let Some(mut it) = self.coordinators.persisting.remove(&number)
        {
            let groups = &mut self.coordinators.groups;
            if matches!(&it.sender, Sender::Group(request) if !groups.serving().is_some_and(|(shard, _)| shard.awaits(request)))
            {
                continue;
            }
            if !it.requests.is_finished(now_ms) {
                for ((coordinator, _), key, request) in it.requests.attempt(&self.image) {
                    let flight = Flight::State(number, (key.topic, key.partition));
                    self.orders.push(Order::Ask(
                        coordinator,
                        flight,
                        Question::State(key, request.clone()),
                    ));
                    it.in_flight += 1;
                }
                it.end_attempt(now_ms);
                self.coordinators.persisting.insert(number, it);
                continue;
            }
            let results = it.requests.finish(&ErrorCode::CoordinatorNotAvailable);
            match it.sender {
                Sender::Group(request) => {
                    let failed = failures(
                        results
                            .iter()
                            .filter_map(|(id, it)| Some((id, it.as_ref().err()?))),
                    );
                    groups.decide(&mut self.logs, now_ms, |shard, now| {
                        shard.share_errand_done(now, &request, &failed, Token::Nobody)
                    });
                }
                Sender::Leader(key) => results
                    .into_values()
                    .for_each(|result| self.persisted(&key, result, now_ms)),
            }
        }
    }

    /// The share coordinator has responded, or has not.
    pub(in super::super) fn state_answered(
        &mut self,
        number: u64,
        id: PartitionId,
        answer: Option<Answer>,
        now_ms: i64,
    ) {
        let Some(it) = self.coordinators.persisting.get_mut(&number) else {
            return;
        };
        if let Some(Answer::State(result)) = answer {
            it.requests
                .respond(&self.image, id, result.map_err(ShareStateError::code));
        }
        it.in_flight -= 1;
        it.end_attempt(now_ms);
    }
}
