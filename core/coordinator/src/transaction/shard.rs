//! One partition of `__transaction_state`: what is committed of each id, and the one step of it that may be under way.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::Uuid;
use wire::records::{Batch, RecordError};

use super::parked::{Add, Parked};
use super::rules::Verdict;
use super::{
    AddPartitions, EndTransaction, Ending, InitProducer, Transaction, TransactionAnswer, TransactionConfig,
    TransactionError, TransactionEvent, TransactionRecord, TransactionState,
};
use crate::batch::{EncodeBatchError, Passed, encode_records, replay};
use crate::error::WriteError;
use crate::machine::Machine;
use crate::queue::WriteQueue;
use crate::record::ValueVersions;
use crate::step::{Step, Write};
use crate::time::Now;

type Outcome<T> = Step<T, TransactionAnswer, TransactionRecord, TransactionEvent>;

/// About what an id takes in memory, with its place in a map.
fn weight(id: &str, transaction: &Transaction) -> usize {
    let partitions = transaction.partitions.iter().map(|(topic, _)| 64 + topic.len());
    256 + id.len() + partitions.sum::<usize>()
}

/// The transactional ids of one partition. `T` is what an answer is addressed to.
#[derive(Debug)]
pub struct TransactionShard<T> {
    config: TransactionConfig,
    coordinator_epoch: i32,
    known: BTreeMap<Arc<str>, Transaction>,
    /// Of one id at most one.
    flights: WriteQueue<Flight<T>>,
    under_way: BTreeSet<Arc<str>>,
    parked: Parked<T>,
    next_check: Option<i64>,
    /// A timeout from the first check that saw each open transaction. It applies if the wall clock is set back.
    steady_deadlines: BTreeMap<Arc<str>, i64>,
    /// The weight of what is known and of what is under way.
    held_bytes: usize,
    others_bytes: usize,
    has_told_full: bool,
}

/// A step that is decided and not committed yet.
#[derive(Debug)]
struct Flight<T> {
    record: TransactionRecord,
    answer_to: Vec<T>,
    bytes: usize,
}

impl<T> TransactionShard<T> {
    /// Decides who may write under a transactional id from now on. Whoever could until now is shut out.
    pub fn init(&mut self, now: Now, request: &InitProducer, token: T) -> Outcome<T> {
        let allowed = 1..=self.config.max_timeout_ms;
        let verdict = if request.id.is_empty() || request.id.len() > TransactionConfig::MAX_ID_BYTES {
            Err(TransactionError::InvalidId)
        } else if !allowed.contains(&request.timeout_ms) {
            Err(TransactionError::InvalidTimeout)
        } else if self.under_way.contains(&request.id) {
            Err(TransactionError::Concurrent)
        } else {
            let cluster = self.config.catalog.transaction_version();
            match (self.known.get(&request.id), request.fresh_id) {
                (Some(known), _) => known.init(request, cluster, now.wall_ms),
                (None, Some(fresh)) => Transaction::unused(fresh).init(request, cluster, now.wall_ms),
                (None, None) => Err(TransactionError::NeedsProducerId),
            }
        };
        self.follow(now, &request.id, verdict, token)
    }

    /// Adds partitions to a transaction. It must be durable before they are written to. Where another step is under way, or
    /// markers are written, this waits for a while: that is how nearly every transaction of a busy producer begins.
    pub fn add(&mut self, now: Now, request: &AddPartitions, token: T) -> Outcome<T> {
        let verdict = self
            .at_rest(&request.id)
            .and_then(|known| known.add(request, now.wall_ms));
        if verdict == Err(TransactionError::Concurrent) {
            let add = Add {
                request: request.clone(),
                token,
                deadline: now.after(self.config.add_patience_ms),
            };
            let mut step = Step::empty();
            self.park(now, add, &mut step);
            return step;
        }
        self.follow(now, &request.id, verdict, token)
    }

    /// Whether partitions are part of a producer's open transaction, in their order.
    pub fn verify(&self, request: &AddPartitions) -> Result<Vec<bool>, TransactionError> {
        self.known(&request.id)?.verify(request)
    }

    /// Decides how a transaction ends. The answer comes when that is durable, before the markers are written.
    pub fn end(&mut self, now: Now, request: &EndTransaction, token: T) -> Outcome<T> {
        let verdict = match self
            .known(&request.id)
            .and_then(|known| known.end(request, now.wall_ms))
        {
            _ if request.id.is_empty() => Err(TransactionError::InvalidId),
            // Who is not the producer need not wait for a step to hear it: nobody has a name before that is durable.
            Err(error @ (TransactionError::InvalidMapping | TransactionError::Fenced)) => Err(error),
            verdict => self.at_rest(&request.id).and(verdict),
        };
        self.follow(now, &request.id, verdict, token)
    }

    /// All markers of an ending are written. Where the next transaction waits, it begins in the same batch: that saves it a
    /// sync.
    pub fn marked(&mut self, now: Now, ending: &Ending, token: T) -> Outcome<T> {
        let verdict = match self.awaits(ending) {
            true => self.at_rest(&ending.id),
            false => Err(TransactionError::InvalidState),
        };
        let completed = match verdict {
            Ok(known) => known.completed(now.wall_ms),
            Err(error) => return self.follow(now, &ending.id, Err(error), token),
        };
        let mut step = Step::empty();
        let (begun, mut answer_to) = self.add_parked(now, &ending.id, &completed, &mut step);
        answer_to.push(token);
        let write = match begun {
            Some(begun) => {
                let mut write = self.depart(now, &ending.id, Some(begun), answer_to);
                let before = TransactionRecord {
                    id: Arc::clone(&ending.id),
                    transaction: Some(completed),
                };
                Arc::make_mut(&mut write.records).insert(0, before);
                write
            }
            None => self.depart(now, &ending.id, Some(completed), answer_to),
        };
        step.writes.push(write);
        step
    }

    /// Whether this very ending is still to be carried out, by this coordinator.
    pub fn awaits(&self, ending: &Ending) -> bool {
        self.known.get(&ending.id).is_some_and(|known| {
            known.state.is_prepared()
                && (known.state == TransactionState::PrepareCommit) == ending.commit
                && known.producer == ending.producer
                && known.updated_ms == ending.decided_ms
                && self.coordinator_epoch == ending.coordinator_epoch
        })
    }

    /// What is known of an id.
    pub fn describe(&self, id: &str) -> Option<&Transaction> {
        self.known.get(id)
    }

    /// All ids.
    pub fn list(&self) -> impl Iterator<Item = (&Arc<str>, &Transaction)> {
        self.known.iter()
    }

    fn known(&self, id: &str) -> Result<&Transaction, TransactionError> {
        self.known.get(id).ok_or(TransactionError::InvalidMapping)
    }

    /// An id of which no step is under way. Until then nothing is decided: the step may change who its producer is.
    fn at_rest(&self, id: &str) -> Result<&Transaction, TransactionError> {
        match self.under_way.contains(id) {
            true => Err(TransactionError::Concurrent),
            false => self.known(id),
        }
    }

    fn park(&mut self, now: Now, add: Add<T>, step: &mut Outcome<T>) {
        let refused = match add.deadline > now.steady_ms {
            true => self.parked.park(add),
            false => Some(add.token),
        };
        step.answers
            .extend(refused.map(|token| (token, Err(TransactionError::Concurrent))));
    }

    /// No step of an id is under way any more: what has waited for that is decided, unless markers are to be waited for.
    fn resume(&mut self, now: Now, id: &Arc<str>, step: &mut Outcome<T>) {
        if !self.parked.has(id) {
            return;
        }
        let Some(known) = self.known.get(id).cloned() else {
            let gone = |add: Add<T>| (add.token, Err(TransactionError::InvalidMapping));
            return step.answers.extend(self.parked.take(id).into_iter().map(gone));
        };
        match self.add_parked(now, id, &known, step) {
            (Some(becomes), added) => step.writes.push(self.depart(now, id, Some(becomes), added)),
            (None, added) => {
                let stands = |token| (token, Ok(known.producer));
                step.answers.extend(added.into_iter().map(stands));
            }
        }
    }

    /// Decides on all that wait for an id, one on top of the other, so that one record serves them. Yields what becomes of
    /// the id, if anything, and who is to be told yes.
    fn add_parked(
        &mut self,
        now: Now,
        id: &str,
        before: &Transaction,
        step: &mut Outcome<T>,
    ) -> (Option<Transaction>, Vec<T>) {
        let (mut becomes, mut added) = (None, Vec::new());
        for add in self.parked.take(id) {
            match becomes.as_ref().unwrap_or(before).add(&add.request, now.wall_ms) {
                Ok(Verdict::Becomes(next)) if !self.has_room(id, &next) => {
                    self.refuse_as_full(add.token, step)
                }
                Ok(Verdict::Becomes(next)) => {
                    becomes = Some(next);
                    added.push(add.token);
                }
                Ok(Verdict::Stands(_)) => added.push(add.token),
                Ok(Verdict::Aborts(_)) | Err(TransactionError::Concurrent) => self.park(now, add, step),
                Err(error) => step.answers.push((add.token, Err(error))),
            }
        }
        (becomes, added)
    }

    fn refuse_as_full(&mut self, token: T, step: &mut Outcome<T>) {
        if !std::mem::replace(&mut self.has_told_full, true) {
            step.events.push(TransactionEvent::Full);
        }
        step.answers.push((token, Err(TransactionError::Full)));
    }

    fn follow(
        &mut self,
        now: Now,
        id: &Arc<str>,
        verdict: Result<Verdict, TransactionError>,
        token: T,
    ) -> Outcome<T> {
        let mut step = Step::empty();
        match verdict {
            Ok(Verdict::Becomes(transaction)) if !self.has_room(id, &transaction) => {
                self.refuse_as_full(token, &mut step);
            }
            Ok(Verdict::Becomes(transaction)) => {
                step.writes
                    .push(self.depart(now, id, Some(transaction), vec![token]));
            }
            Ok(Verdict::Aborts(transaction)) => {
                step.writes
                    .push(self.depart(now, id, Some(transaction), Vec::new()));
                step.answers.push((token, Err(TransactionError::Concurrent)));
            }
            Ok(Verdict::Stands(producer)) => step.answers.push((token, Ok(producer))),
            Err(error) => step.answers.push((token, Err(error))),
        }
        step
    }

    /// Only what grows is refused: a transaction can always end.
    fn has_room(&self, id: &str, becomes: &Transaction) -> bool {
        let most = self.config.max_node_bytes;
        let most = match self.known.get(id) {
            None => most,
            Some(known) if becomes.partitions.len() > known.partitions.len() => most.saturating_add(most / 2),
            Some(_) => return true,
        };
        self.others_bytes
            .saturating_add(self.held_bytes + weight(id, becomes))
            <= most
    }

    /// Takes a committed record in.
    fn apply(&mut self, TransactionRecord { id, transaction }: TransactionRecord) {
        if transaction
            .as_ref()
            .is_none_or(|it| it.state != TransactionState::Ongoing)
        {
            self.steady_deadlines.remove(&id);
        }
        let before = match transaction {
            Some(transaction) => {
                self.held_bytes += weight(&id, &transaction);
                self.known.insert(Arc::clone(&id), transaction)
            }
            None => self.known.remove(&id),
        };
        self.held_bytes -= before.map_or(0, |before| weight(&id, &before));
    }

    fn depart(
        &mut self,
        now: Now,
        id: &Arc<str>,
        transaction: Option<Transaction>,
        answer_to: Vec<T>,
    ) -> Write<TransactionRecord> {
        self.under_way.insert(Arc::clone(id));
        let bytes = transaction.as_ref().map_or(0, |becomes| weight(id, becomes));
        self.held_bytes += bytes;
        let record = TransactionRecord {
            id: Arc::clone(id),
            transaction,
        };
        let flight = Flight {
            record: record.clone(),
            answer_to,
            bytes,
        };
        let deadline = now.after(self.config.write_timeout_ms);
        Write::plain(self.flights.push(flight, 1, deadline), record)
    }

    fn land(&mut self, now: Now) -> Outcome<T> {
        let mut step = Step::empty();
        while let Some((_, flight)) = self.flights.arrive() {
            self.held_bytes -= flight.bytes;
            self.under_way.remove(&flight.record.id);
            if let Some(transaction) = &flight.record.transaction {
                let told = |token| (token, Ok(transaction.visible()));
                step.answers.extend(flight.answer_to.into_iter().map(told));
                if transaction.state.is_prepared() {
                    self.ended(&flight.record.id, transaction, &mut step);
                }
            }
            let id = Arc::clone(&flight.record.id);
            self.apply(flight.record);
            self.resume(now, &id, &mut step);
        }
        step
    }

    /// The end of a transaction is durable: what is left to do.
    fn ended(&self, id: &Arc<str>, transaction: &Transaction, step: &mut Outcome<T>) {
        step.events.push(TransactionEvent::Ended(Ending {
            id: Arc::clone(id),
            producer: transaction.producer,
            commit: transaction.state == TransactionState::PrepareCommit,
            coordinator_epoch: self.coordinator_epoch,
            decided_ms: transaction.updated_ms,
            partitions: transaction.partitions.clone(),
            version: transaction.version,
        }));
    }

    /// Aborts what takes too long, and forgets what nobody uses.
    fn check(&mut self, now: Now, step: &mut Outcome<T>) {
        self.has_told_full = false;
        let cluster = self.config.catalog.transaction_version();
        let mut due = Vec::new();
        for (id, transaction) in &self.known {
            if self.under_way.contains(id) {
                continue;
            }
            match transaction.state {
                TransactionState::Ongoing => {
                    let timeout_ms = transaction.timeout_ms;
                    let wall_deadline = transaction.started_ms.saturating_add(timeout_ms.into());
                    let steady_deadline = self.steady_deadlines.entry(Arc::clone(id));
                    let steady_deadline = *steady_deadline.or_insert(now.after(timeout_ms));
                    if wall_deadline < now.wall_ms || steady_deadline < now.steady_ms {
                        step.events.push(TransactionEvent::TimedOut(Arc::clone(id)));
                        due.push((Arc::clone(id), Some(transaction.fenced(cluster, now.wall_ms))));
                    }
                }
                TransactionState::Empty
                | TransactionState::CompleteCommit
                | TransactionState::CompleteAbort
                    if transaction
                        .updated_ms
                        .saturating_add(self.config.id_expiration_ms)
                        <= now.wall_ms =>
                {
                    due.push((Arc::clone(id), None));
                }
                _ => {}
            }
        }
        for (id, becomes) in due {
            let write = self.depart(now, &id, becomes, Vec::new());
            step.writes.push(write);
        }
    }
}

impl<T> Machine<T> for TransactionShard<T> {
    type Config = TransactionConfig;
    type Answer = TransactionAnswer;
    type Record = TransactionRecord;
    type Event = TransactionEvent;

    fn new(config: TransactionConfig, coordinator_epoch: i32) -> TransactionShard<T> {
        TransactionShard {
            config,
            coordinator_epoch,
            known: BTreeMap::new(),
            flights: WriteQueue::new(),
            under_way: BTreeSet::new(),
            parked: Parked::new(),
            next_check: None,
            steady_deadlines: BTreeMap::new(),
            held_bytes: 0,
            others_bytes: 0,
            has_told_full: false,
        }
    }

    fn load_batch(&mut self, batch: &Batch) -> Result<Vec<Passed>, RecordError> {
        replay(batch, TransactionRecord::decode, |_, record| self.apply(record))
    }

    /// Ends that were decided by another coordinator are carried out by this one.
    fn activate(&mut self, now: Now) -> Outcome<T> {
        let mut step = Step::empty();
        for (id, transaction) in self.known.iter().filter(|(_, known)| known.state.is_prepared()) {
            self.ended(id, transaction, &mut step);
        }
        self.next_check = Some(now.after(self.config.check_interval_ms));
        step
    }

    fn resign(&mut self) -> Vec<(T, TransactionAnswer)> {
        self.under_way.clear();
        let waiting = self.flights.drain().flat_map(|flight| flight.answer_to);
        waiting
            .chain(self.parked.expire(i64::MAX))
            .map(|token| (token, Err(TransactionError::NotCoordinator)))
            .collect()
    }

    fn next_deadline(&self) -> Option<i64> {
        let write = self.flights.next_deadline();
        [write, self.next_check, self.parked.next_deadline()]
            .into_iter()
            .flatten()
            .min()
    }

    fn tick(&mut self, now: Now) -> Outcome<T> {
        let mut step = Step::empty();
        while let Some(flight) = self.flights.expire(now.steady_ms) {
            let late = TransactionError::Write(WriteError::TimedOut);
            step.answers
                .extend(flight.answer_to.drain(..).map(|token| (token, Err(late))));
        }
        let late = self.parked.expire(now.steady_ms).into_iter();
        step.answers
            .extend(late.map(|token| (token, Err(TransactionError::Concurrent))));
        if self.next_check.is_some_and(|at| at <= now.steady_ms) {
            self.next_check = Some(now.after(self.config.check_interval_ms));
            self.check(now, &mut step);
        }
        step
    }

    fn encode(
        write: &Write<TransactionRecord>,
        versions: ValueVersions,
        wall_ms: i64,
    ) -> Result<Bytes, EncodeBatchError> {
        encode_records(
            write.records.iter().map(|record| record.encode_at(versions)),
            None,
            wall_ms,
        )
    }

    fn appended(&mut self, now: Now, write: Write<TransactionRecord>, first_offset: i64) -> Outcome<T> {
        self.flights.appended(write.id, first_offset);
        self.land(now)
    }

    fn append_failed(&mut self, now: Now, write: Write<TransactionRecord>, error: WriteError) -> Outcome<T> {
        let mut step = self.land(now);
        if let Some(flight) = self.flights.remove(write.id) {
            self.held_bytes -= flight.bytes;
            self.under_way.remove(&flight.record.id);
            let refused = |token| (token, Err(TransactionError::Write(error)));
            step.answers.extend(flight.answer_to.into_iter().map(refused));
            self.resume(now, &flight.record.id, &mut step);
        }
        step
    }

    fn committed(&mut self, now: Now, high_watermark: i64) -> Outcome<T> {
        self.flights.committed(high_watermark);
        self.land(now)
    }

    fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    fn others_hold(&mut self, bytes: usize) {
        self.others_bytes = bytes;
    }

    /// The host sees that there is nothing left to mark.
    fn topic_deleted(&mut self, _: Now, _: &Arc<str>, _: Uuid) -> Outcome<T> {
        Step::empty()
    }
}
