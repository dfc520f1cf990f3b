//! A producer with transactions, of either protocol: it writes to some partitions, perhaps commits an offset, and commits or
//! aborts. Its connections break, it stalls beyond its time-out, and it goes on as a zombie when another has taken its id.
//!
//! With the first protocol nothing tells one transaction from the next, so a request that is late can get into the wrong one
//! (KAFKA-17754). Such a producer does what closes that gap: after any doubt it has a new epoch before it begins again.

use std::collections::VecDeque;
use std::sync::Arc;

use coordinator::{
    AddPartitions, EndTransaction, GroupError, InitProducer, ProducerIdentity, TransactionAnswer,
    TransactionError, TransactionPartition, TransactionVersion, WriteError,
};
use model::{CONSUMER_OFFSETS, ErrorCode, LeaderEpoch, ProducerId, TRANSACTION_STATE, TopicPartition};
use planted::Plant;

use super::ledger::{Committer, Transaction};
use super::{Client, Move, Scene};
use crate::cluster::messages::{Answer, OfTransaction, Question, Transactional, Written};
use crate::records::Numbered;
use crate::violation::Violation;

/// `transaction.timeout.ms`.
const TIMEOUT_MS: i32 = 2_000;
/// Before it asks the same again, at most.
const RETRY_MS: u64 = 150;

/// One request.
#[derive(Clone, Debug)]
enum Step {
    Init,
    Add(Vec<TransactionPartition>),
    Write(TopicPartition, Written),
    Commit,
    Abort,
}

/// See the module.
pub(crate) struct Transactor {
    /// The number of its transactional id.
    id: i32,
    name: Arc<str>,
    version: TransactionVersion,
    /// Its own, once it has begun.
    number: Option<u64>,
    identity: Option<ProducerIdentity>,
    /// For each partition.
    records: Vec<Numbered>,
    steps: VecDeque<Step>,
    /// Its newest transaction in the ledger.
    transaction: usize,
    /// Something of it may still be on its way.
    has_doubts: bool,
    /// The newest coordinator that it has heard of.
    coordinator: LeaderEpoch,
    has_ended: bool,
}

impl Transactor {
    pub(crate) fn new(id: i32, version: TransactionVersion) -> Transactor {
        Transactor {
            id,
            name: format!("copier-{id}").into(),
            version,
            number: None,
            identity: None,
            records: Vec::new(),
            steps: VecDeque::from([Step::Init]),
            transaction: 0,
            has_doubts: false,
            coordinator: LeaderEpoch::NONE,
            has_ended: false,
        }
    }

    fn is_replaced(&self, scene: &Scene<'_>) -> bool {
        scene.ledger.producers.get(&self.id) != self.number.as_ref()
    }

    /// Whether it may end: its id has committed something, so that no seed is without a transaction.
    fn may_end(&self, scene: &Scene<'_>) -> bool {
        let mut all = scene.ledger.transactions.iter();
        scene.rests && all.any(|it| it.id == self.id && it.is_committed)
    }

    fn end(&mut self) -> Move {
        self.has_ended = true;
        Move::End
    }

    /// Plans a transaction.
    fn begin(&mut self, identity: ProducerIdentity, scene: &mut Scene<'_>) {
        let mut transaction = Transaction {
            id: self.id,
            is_of_zombie: scene.ledger.epochs.get(&self.id) > Some(&identity.epoch),
            ..Transaction::default()
        };
        let mut writes = Vec::new();
        let spared = usize::try_from(scene.random.below(4)).unwrap_or(0);
        let all = scene.partitions.iter().zip(&mut self.records).enumerate();
        for (_, (key, records)) in all.filter(|(index, _)| *index != spared) {
            for _ in 0..=usize::from(scene.random.one_in(4)) {
                let (batch, numbers) = records.next_in_transaction(identity, scene.random, scene.now_ms);
                transaction.records.extend(numbers);
                writes.push((key.topic_partition.clone(), Written::Records(key.topic_id, batch)));
            }
        }
        if scene.random.one_in(2) {
            let offset = *transaction.offset.insert(scene.ledger.next_offset());
            let offsets = Written::Offsets(Committer::Transactions.commit(self.id, offset));
            writes.push((TopicPartition::new(CONSUMER_OFFSETS, 0), offsets));
        }
        if self.version != TransactionVersion::V2 {
            let places = writes.iter().map(|(tp, _)| (tp.topic.clone(), tp.partition));
            self.steps.push_back(Step::Add(places.collect()));
        }
        let writes = writes.into_iter().map(|(tp, written)| Step::Write(tp, written));
        self.steps.extend(writes);
        self.steps.push_back(if scene.strays(5) {
            Step::Abort
        } else {
            Step::Commit
        });
        self.transaction = scene.ledger.transactions.len();
        scene.ledger.transactions.push(transaction);
    }

    fn question(&self, step: &Step) -> Option<(TopicPartition, Question)> {
        let (id, version) = (self.name.clone(), self.version);
        let asked = match step {
            Step::Init => OfTransaction::Init(InitProducer {
                id,
                timeout_ms: TIMEOUT_MS,
                expected: self.identity,
                fresh_id: Some(ProducerId(100 + i64::from(self.id))),
            }),
            Step::Add(places) => OfTransaction::Add(AddPartitions {
                id,
                producer: self.identity?,
                partitions: places.clone(),
                version,
            }),
            Step::Commit | Step::Abort => OfTransaction::End(EndTransaction {
                id,
                producer: self.identity?,
                commit: matches!(step, Step::Commit),
                version,
                fresh_id: None,
            }),
            Step::Write(tp, written) => {
                let asked = Transactional {
                    id,
                    producer: self.identity?,
                    version,
                    tp: tp.clone(),
                    written: written.clone(),
                };
                return Some((tp.clone(), Question::Transact(Box::new(asked))));
            }
        };
        Some((
            TopicPartition::new(TRANSACTION_STATE, 0),
            Question::Transaction(asked),
        ))
    }

    /// Gives up what is left of its transaction. The sequences of that are missing from now on.
    fn abort(&mut self) {
        self.has_doubts = true;
        self.steps = VecDeque::from([Step::Abort]);
    }

    /// Whether the records or the offsets are stored.
    fn hear_of_write(&mut self, answer: Option<Answer>, scene: &mut Scene<'_>) -> bool {
        let is_refused = match answer {
            Some(Answer::Produced(Ok(_))) => return true,
            Some(Answer::Produced(Err(code))) => matches!(
                code,
                ErrorCode::InvalidProducerEpoch
                    | ErrorCode::InvalidTxnState
                    | ErrorCode::OutOfOrderSequenceNumber
            ),
            Some(Answer::Group(_, answer)) => match *answer {
                coordinator::Answer::Commit(Err(error)) => {
                    error == GroupError::Write(WriteError::ProducerFenced)
                }
                _ => return true,
            },
            Some(_) => false,
            // Its application may not wait any longer.
            None => scene.strays(2),
        };
        if is_refused {
            self.abort();
        }
        false
    }

    /// Whether the coordinator has done what it was asked.
    fn hear_of_coordinator(&mut self, step: &Step, answer: TransactionAnswer, scene: &mut Scene<'_>) -> bool {
        let is_open = |error| {
            use WriteError::{Storage, TimedOut};
            matches!(
                error,
                TransactionError::NotCoordinator | TransactionError::Write(Storage | TimedOut)
            )
        };
        let error = match answer {
            Ok(identity) => {
                self.identity = Some(identity);
                if matches!(step, Step::Init) {
                    let latest = scene.ledger.epochs.entry(self.id).or_insert(identity.epoch);
                    *latest = identity.epoch.max(*latest);
                }
                return true;
            }
            Err(error) if !is_open(error) || Plant::ErrorMeansUnwritten.is_planted() => error,
            // It may have been written all the same.
            Err(_) => return false,
        };
        if let (Step::Commit, Some(transaction)) = (step, scene.ledger.transactions.get_mut(self.transaction))
        {
            transaction.commits -= 1;
            if transaction.commits == 0 && (error != TransactionError::Concurrent || scene.strays(2)) {
                self.abort();
            }
        }
        if matches!(
            error,
            TransactionError::Fenced | TransactionError::InvalidState | TransactionError::InvalidMapping
        ) {
            // It tries to go on as who it was; shut out from that too, it is a zombie, or starts from nothing.
            self.identity.take_if(|_| matches!(step, Step::Init));
            self.has_ended = self.is_replaced(scene);
            self.steps = VecDeque::from([Step::Init]);
        }
        false
    }

    /// A step is done. Yields the pause before the next.
    fn go_on(&mut self, scene: &mut Scene<'_>) -> i64 {
        match (
            self.steps.pop_front(),
            scene.ledger.transactions.get_mut(self.transaction),
        ) {
            (Some(Step::Init), _) => self.has_doubts = false,
            (Some(Step::Commit), Some(transaction)) => {
                transaction.is_committed = true;
                if let Some(offset) = transaction.offset {
                    scene.ledger.committed(Committer::Transactions, self.id, offset);
                }
            }
            _ => {}
        }
        if self.steps.is_empty() && self.has_doubts && self.version != TransactionVersion::V2 {
            self.steps.push_back(Step::Init);
            // What is late has time to come after the marker, in the epoch of its transaction.
            return scene.within(600);
        }
        match self.steps.is_empty() {
            true => scene.within(100),
            false if scene.strays(60) => i64::from(TIMEOUT_MS),
            false => scene.within(20),
        }
    }
}

impl Client for Transactor {
    fn act(&mut self, scene: &mut Scene<'_>) -> Result<Move, Violation> {
        if self.number.is_none() {
            if self.may_end(scene) {
                return Ok(self.end());
            }
            let number = *self.number.insert(scene.ledger.next_number());
            scene.ledger.producers.insert(self.id, number);
            let partitions = scene.partitions.iter();
            self.records = partitions
                .map(|_| Numbered::new(scene.ledger.next_number()))
                .collect();
        }
        let is_between = matches!(self.steps.front(), None | Some(Step::Init));
        // Now and then it leaves a transaction to its time-out, or to its successor.
        let is_done = self.may_end(scene) && (is_between || scene.random.one_in(20));
        let is_gone = self.is_replaced(scene) && (scene.rests || scene.random.one_in(10));
        if self.has_ended || is_done || is_gone {
            return Ok(self.end());
        }
        if let Some(identity) = self.identity.filter(|_| self.steps.is_empty()) {
            self.begin(identity, scene);
        }
        let step = self.steps.front();
        let Some((step, (tp, question))) = step.and_then(|step| Some((step, self.question(step)?))) else {
            return Ok(self.end());
        };
        if let (Step::Commit, Some(transaction)) = (step, scene.ledger.transactions.get_mut(self.transaction))
        {
            transaction.commits += 1;
        }
        let one_in = match step {
            Step::Init | Step::Add(_) => 20,
            Step::Write(..) => 10,
            Step::Commit | Step::Abort => 4,
        };
        Ok(match scene.strays(one_in) {
            true => Move::AskLate(tp, question),
            false => Move::Ask(tp, question),
        })
    }

    fn hear(&mut self, answer: Option<Answer>, scene: &mut Scene<'_>) -> Result<i64, Violation> {
        self.has_doubts |= answer.is_none();
        let is_done = match (self.steps.front().cloned(), answer) {
            (Some(Step::Write(..)), answer) => self.hear_of_write(answer, scene),
            // Nor could it tell, with the first protocol, which transaction a coordinator of before speaks of.
            (_, Some(Answer::Transaction(epoch, _)))
                if epoch < self.coordinator && self.version != TransactionVersion::V2 =>
            {
                false
            }
            (Some(step), Some(Answer::Transaction(epoch, answer))) => {
                self.coordinator = epoch;
                self.hear_of_coordinator(&step, answer, scene)
            }
            (Some(step), Some(Answer::Elsewhere)) => {
                self.hear_of_coordinator(&step, Err(TransactionError::Concurrent), scene)
            }
            _ => false,
        };
        Ok(match is_done {
            true => self.go_on(scene),
            false => 10 + scene.within(RETRY_MS),
        })
    }

    fn unrest(&self, _: i64) -> Option<String> {
        (!self.has_ended).then(|| format!("{} is not done: {:?}", self.name, self.steps.front()))
    }
}
