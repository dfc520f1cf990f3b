//! Writes the markers of ended transactions, for as long as it takes, and then completes them at their coordinator. Kafka:
//! `TransactionMarkerChannelManager`.
//!
//! Each leader is asked and retried independently: one that does not respond delays only its own partitions, and only until the
//! metadata names another leader. Each transactional id has one ending in progress. A reloaded shard announces its endings again,
//! and a second writer could still be sending markers when the first has let the next transaction begin.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use coordinator::{Ending, TransactionAnswer, TransactionError, TransactionPartition};
use metadata::Image;
use model::{BrokerId, ErrorCode, Offset};

/// The pause after the first failed attempt. It doubles up to the longest.
const FIRST_PAUSE_MS: i64 = 20;
const LONGEST_PAUSE_MS: i64 = 1_000;

/// The partitions of one request.
pub type Partitions = BTreeSet<TransactionPartition>;

/// Identifies a request or a completion in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AttemptId(Arc<str>, u64);

/// What the host has to do. `L` names one of several connections to a broker.
#[derive(Clone, Debug)]
pub enum Command<L> {
    /// Send WriteTxnMarkers, and call [`MarkerWriter::written`].
    Write(AttemptId, (BrokerId, L), Arc<Ending>, Partitions),
    /// Stop waiting for that request.
    Cancel(AttemptId),
    /// Tell the coordinator that all markers are written, and call [`MarkerWriter::completed`].
    Complete(AttemptId, Arc<Ending>),
}

/// Where a partition's markers go; `None` while it has no leader.
type Route<L> = Option<(BrokerId, L)>;

/// The markers that share a route, or the completion if there are none.
#[derive(Debug)]
struct Attempt<L> {
    partitions: Partitions,
    route: Route<L>,
    /// When it is retried; `None` while it is in flight.
    due_ms: Option<i64>,
    /// The pause after it fails.
    pause_ms: i64,
}

#[derive(Debug)]
struct Job<L> {
    ending: Arc<Ending>,
    attempts: BTreeMap<u64, Attempt<L>>,
    /// The coordinator no longer awaits it, so it ends with the requests in flight.
    is_dropped: bool,
    /// The newest ending of the same id that came meanwhile.
    next: Option<Ending>,
}

/// The endings of one broker's transaction coordinators.
#[derive(Debug)]
pub struct MarkerWriter<L> {
    /// The connection for a partition: always the same, so that its markers arrive in order.
    lane: fn(&str, i32) -> L,
    jobs: BTreeMap<Arc<str>, Job<L>>,
    /// The attempts that are not in flight, by due time.
    due: BTreeSet<(i64, AttemptId)>,
    last_attempt: u64,
    /// The position of the image by which the attempts are routed.
    routed_by: Offset,
}

impl<L: Copy + Ord> MarkerWriter<L> {
    /// Starts without endings.
    pub fn new(lane: fn(&str, i32) -> L) -> Self {
        MarkerWriter {
            lane,
            jobs: BTreeMap::new(),
            due: BTreeSet::new(),
            last_attempt: 0,
            routed_by: Offset::NONE,
        }
    }

    /// Whether new metadata cannot matter.
    pub fn is_idle(&self) -> bool {
        self.jobs.is_empty()
    }

    /// When [`MarkerWriter::poll`] has something to do without another event.
    pub fn next_deadline_ms(&self) -> Option<i64> {
        self.due.first().map(|(due_ms, _)| *due_ms)
    }

    /// A coordinator has decided an ending.
    pub fn add(&mut self, ending: Ending) {
        if let Some(job) = self.jobs.get_mut(&ending.id) {
            job.next = Some(ending);
            return;
        }
        let (id, partitions) = (ending.id.clone(), ending.partitions.clone());
        let job = Job {
            ending: Arc::new(ending),
            attempts: BTreeMap::new(),
            is_dropped: false,
            next: None,
        };
        self.jobs.insert(id.clone(), job);
        self.insert(
            &id,
            Attempt {
                partitions,
                route: None,
                due_ms: Some(i64::MIN),
                pause_ms: FIRST_PAUSE_MS,
            },
        );
    }

    /// The results of a request; none if it failed.
    pub fn written(&mut self, id: &AttemptId, results: &[(TransactionPartition, ErrorCode)], now_ms: i64) {
        let Some(mut attempt) = self.remove(id) else {
            return;
        };
        // A producer that has moved on needs no marker. Where a newer coordinator has written, the marker is still missing: this
        // one is about to learn that it was replaced.
        for (partition, code) in results {
            if matches!(code, ErrorCode::None | ErrorCode::InvalidProducerEpoch) {
                attempt.partitions.remove(partition);
            }
        }
        match attempt.partitions.is_empty() {
            true => self.advance(&id.0),
            false => self.retry(&id.0, attempt, now_ms),
        }
    }

    /// The coordinator's response to a completion; `None` if it no longer serves.
    pub fn completed(&mut self, id: &AttemptId, response: Option<&TransactionAnswer>, now_ms: i64) {
        let Some(attempt) = self.remove(id) else { return };
        match response {
            Some(Err(TransactionError::Write(_) | TransactionError::Concurrent)) => {
                self.retry(&id.0, attempt, now_ms)
            }
            _ => self.finish(&id.0),
        }
    }

    /// Returns what is due. `is_awaited` tells whether this broker's coordinator still waits for an ending.
    pub fn poll(
        &mut self,
        now_ms: i64,
        image: &Image,
        is_awaited: impl Fn(&Ending) -> bool,
    ) -> Vec<Command<L>> {
        let mut commands = Vec::new();
        if std::mem::replace(&mut self.routed_by, image.position.offset) != image.position.offset {
            self.reroute(image, &mut commands);
        }
        while self.next_deadline_ms().is_some_and(|due_ms| due_ms <= now_ms)
            && let Some((_, id)) = self.due.pop_first()
        {
            let Some((attempt, job)) = self.remove(&id).zip(self.jobs.get_mut(&id.0)) else {
                continue;
            };
            job.is_dropped |= !is_awaited(&job.ending);
            let ending = job.ending.clone();
            if job.is_dropped {
                self.advance(&id.0);
            } else if attempt.partitions.is_empty() {
                let sent = self.insert(
                    &id.0,
                    Attempt {
                        due_ms: None,
                        ..attempt
                    },
                );
                commands.push(Command::Complete(sent, ending));
            } else {
                self.send(&ending, attempt, image, now_ms, &mut commands);
            }
        }
        commands
    }

    /// Splits an attempt by route. A partition that was deleted needs no marker.
    fn send(
        &mut self,
        ending: &Arc<Ending>,
        attempt: Attempt<L>,
        image: &Image,
        now_ms: i64,
        commands: &mut Vec<Command<L>>,
    ) {
        let mut by_route = BTreeMap::<Route<L>, Partitions>::new();
        for partition in attempt.partitions {
            if let Some(route) = self.route(image, &partition) {
                by_route.entry(route).or_default().insert(partition);
            }
        }
        for (route, partitions) in by_route {
            let part = Attempt {
                partitions: partitions.clone(),
                route,
                due_ms: None,
                pause_ms: attempt.pause_ms,
            };
            match route {
                Some(to) => commands.push(Command::Write(
                    self.insert(&ending.id, part),
                    to,
                    ending.clone(),
                    partitions,
                )),
                None => self.retry(&ending.id, part, now_ms),
            }
        }
        self.advance(&ending.id);
    }

    /// A new leader ends the wait for a response, and the pause.
    fn reroute(&mut self, image: &Image, commands: &mut Vec<Command<L>>) {
        let mut moved = Vec::new();
        for (id, job) in &self.jobs {
            for (number, attempt) in &job.attempts {
                if attempt
                    .partitions
                    .iter()
                    .any(|it| self.route(image, it) != Some(attempt.route))
                {
                    moved.push(AttemptId(id.clone(), *number));
                }
            }
        }
        for id in moved {
            let Some(attempt) = self.remove(&id) else { continue };
            let was_in_flight = attempt.due_ms.is_none();
            self.insert(
                &id.0,
                Attempt {
                    due_ms: Some(i64::MIN),
                    ..attempt
                },
            );
            commands.extend(was_in_flight.then_some(Command::Cancel(id)));
        }
    }

    fn route(&self, image: &Image, (topic, index): &TransactionPartition) -> Option<Route<L>> {
        let leader = image.topics.by_name(topic)?.partition(*index)?.leader;
        Some(leader.map(|leader| (leader, (self.lane)(topic, *index))))
    }

    fn retry(&mut self, id: &Arc<str>, attempt: Attempt<L>, now_ms: i64) {
        let due_ms = Some(now_ms.saturating_add(attempt.pause_ms));
        let pause_ms = LONGEST_PAUSE_MS.min(attempt.pause_ms * 2);
        self.insert(
            id,
            Attempt {
                due_ms,
                pause_ms,
                ..attempt
            },
        );
    }

    /// Once no marker is missing, the completion is due. A dropped job ends instead.
    fn advance(&mut self, id: &Arc<str>) {
        match self.jobs.get(id).filter(|job| job.attempts.is_empty()) {
            Some(job) if job.is_dropped => self.finish(id),
            Some(_) => {
                let partitions = Partitions::new();
                self.insert(
                    id,
                    Attempt {
                        partitions,
                        route: None,
                        due_ms: Some(i64::MIN),
                        pause_ms: FIRST_PAUSE_MS,
                    },
                );
            }
            None => {}
        }
    }

    fn finish(&mut self, id: &Arc<str>) {
        if let Some(next) = self.jobs.remove(id).and_then(|job| job.next) {
            self.add(next);
        }
    }

    fn insert(&mut self, id: &Arc<str>, attempt: Attempt<L>) -> AttemptId {
        self.last_attempt += 1;
        let new = AttemptId(id.clone(), self.last_attempt);
        if let Some(job) = self.jobs.get_mut(id) {
            self.due
                .extend(attempt.due_ms.map(|due_ms| (due_ms, new.clone())));
            job.attempts.insert(new.1, attempt);
        }
        new
    }

    fn remove(&mut self, id: &AttemptId) -> Option<Attempt<L>> {
        let attempt = self.jobs.get_mut(&id.0)?.attempts.remove(&id.1)?;
        if let Some(due_ms) = attempt.due_ms {
            self.due.remove(&(due_ms, id.clone()));
        }
        Some(attempt)
    }
}

#[cfg(test)]
mod tests;
