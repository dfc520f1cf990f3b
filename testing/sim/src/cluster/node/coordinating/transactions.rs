//! Passes requests to the transaction coordinator, verifies transactional records, and drives [`node::markers`].

use coordinator::{
    AddPartitions, Ending, GroupError, TransactionConfig, TransactionError, TransactionEvent,
    TransactionPartition, TransactionState, TransactionVersion, WriteError,
};
use model::{CONSUMER_OFFSETS, ErrorCode, TopicPartition};
use node::markers::{AttemptId, Command};
use node::verification::{self, Guard, Verification};
use planted::Plant;
use replication::Acks;
use storage::Origin;
use wire::records::{BatchBuilder, ControlRecordType, EndTransactionMarker};

use super::super::logs::Hosted;
use super::super::{Answer, Flight, Moment, Node, Order, Question, Ticket};
use super::{Token, WRITE_TIMEOUT_MS};
use crate::cluster::messages::{Enlisting, OfTransaction, Transactional, Written};
use crate::records::log_time;
use crate::violation::{Halt, halt};

pub(super) fn config() -> TransactionConfig {
    TransactionConfig {
        check_interval_ms: 400,
        write_timeout_ms: WRITE_TIMEOUT_MS,
        ..TransactionConfig::default()
    }
}

impl Node {
    /// Somebody asks the coordinator.
    pub(in super::super) fn asked_of_transaction(
        &mut self,
        ticket: Ticket,
        mut asked: OfTransaction,
        now_ms: i64,
    ) {
        if Plant::NoEpochBump.is_planted()
            && let OfTransaction::End(request) = &mut asked
        {
            request.version = TransactionVersion::V1;
        }
        let (seat, logs) = (&mut self.coordinators.transactions, &mut self.logs);
        let Some((shard, epoch)) = seat.serving() else {
            return self.answer(ticket, Answer::Elsewhere);
        };
        let token = Token::Ticket(ticket);
        match asked {
            OfTransaction::Init(request) => {
                seat.decide(logs, now_ms, |it, now| it.init(now, &request, token));
            }
            OfTransaction::Add(request) => {
                seat.decide(logs, now_ms, |it, now| it.add(now, &request, token));
            }
            OfTransaction::End(request) => {
                seat.decide(logs, now_ms, |it, now| it.end(now, &request, token));
            }
            OfTransaction::Verify(request) => {
                let answer = shard.verify(&request).and_then(|are_in| {
                    let is_in = are_in.iter().all(|is_in| *is_in);
                    is_in
                        .then_some(request.producer)
                        .ok_or(TransactionError::InvalidState)
                });
                self.answer(ticket, Answer::Transaction(epoch, answer));
            }
        }
    }

    pub(super) fn tell_of_transactions(&mut self, now_ms: i64) {
        for (token, epoch, answer) in std::mem::take(&mut self.coordinators.transactions.answers) {
            match token {
                Token::Ticket(ticket) => self.answer(ticket, Answer::Transaction(epoch, answer)),
                Token::Completion(id) => self.coordinators.markers.completed(&id, Some(&answer), now_ms),
                Token::Persister | Token::Look | Token::Nobody => {}
            }
        }
        for event in std::mem::take(&mut self.coordinators.transactions.events) {
            if let TransactionEvent::Ended(ending) = event {
                self.coordinators.markers.add(ending);
                self.orders.push(Order::Happened(Moment::Decided));
            }
        }
    }

    pub(super) fn write_markers(&mut self, now_ms: i64) {
        let (markers, shard) = (
            &mut self.coordinators.markers,
            &mut self.coordinators.transactions,
        );
        let is_awaited = |ending: &Ending| shard.serving().is_some_and(|(it, _)| it.awaits(ending));
        for command in markers.poll(now_ms, &self.image, is_awaited) {
            match command {
                Command::Write(id, (leader, _), ending, partitions) => {
                    for partition in partitions {
                        let question = Question::Mark(
                            ending.clone(),
                            TopicPartition::new(partition.0.clone(), partition.1),
                        );
                        self.orders.push(Order::Ask(
                            leader,
                            Flight::Marker(id.clone(), partition),
                            question,
                        ));
                    }
                }
                Command::Cancel(id) => {
                    let flight = Flight::Marker(id, TransactionPartition::default());
                    self.orders
                        .extend([Order::Abandon(flight), Order::Happened(Moment::MarkerRerouted)]);
                }
                Command::Complete(id, ending) => {
                    let token = Token::Completion(id.clone());
                    if !shard.decide(&mut self.logs, now_ms, |it, now| it.marked(now, &ending, token)) {
                        markers.completed(&id, None, now_ms);
                    }
                }
            }
        }
    }

    /// A leader has responded to a marker.
    pub(in super::super) fn marked(
        &mut self,
        id: &AttemptId,
        partition: TransactionPartition,
        answer: Option<Answer>,
        now_ms: i64,
    ) {
        let code = match answer {
            Some(Answer::Produced(result)) => result.err().unwrap_or(ErrorCode::None),
            Some(Answer::Group(_, answer)) => match *answer {
                coordinator::Answer::Marked(Ok(())) => ErrorCode::None,
                coordinator::Answer::Marked(Err(GroupError::Write(WriteError::ProducerFenced))) => {
                    ErrorCode::InvalidProducerEpoch
                }
                _ => ErrorCode::NotLeaderOrFollower,
            },
            _ => ErrorCode::RequestTimedOut,
        };
        self.coordinators
            .markers
            .written(id, &[(partition, code)], now_ms);
    }

    /// A coordinator has a transaction ended in a partition.
    pub(in super::super) fn mark(
        &mut self,
        ticket: Ticket,
        ending: &Ending,
        tp: TopicPartition,
        now_ms: i64,
    ) -> Result<(), Halt> {
        let Some(hosted) = self.logs.partitions.get(&tp) else {
            self.answer(ticket, Answer::Elsewhere);
            return Ok(());
        };
        let (producer, topic_id) = (ending.producer, hosted.key.0);
        let is_open = || {
            hosted
                .replica
                .log()
                .is_in_transaction(producer.id, producer.epoch)
        };
        let admissions = self.coordinators.admissions.entry(tp.clone()).or_default();
        if let Err(code) = admissions.admit_marker(producer, ending.version, is_open) {
            self.answer(ticket, Answer::Produced(Err(code)));
            return Ok(());
        }
        let marker = EndTransactionMarker {
            kind: match ending.commit {
                true => ControlRecordType::Commit,
                false => ControlRecordType::Abort,
            },
            coordinator_epoch: ending.coordinator_epoch,
        };
        if &*tp.topic == CONSUMER_OFFSETS {
            self.decide_for_group(ticket, now_ms, |shard, now, token| {
                shard.mark(now, producer, marker, token)
            });
            return Ok(());
        }
        let batch = BatchBuilder::end_transaction(marker, producer.id, producer.epoch, log_time(now_ms));
        let batch = batch.and_then(BatchBuilder::build).map_err(halt)?;
        self.produce(
            ticket,
            ((topic_id, tp.partition), Origin::Coordinator, Acks::All),
            &batch,
            now_ms,
        );
        Ok(())
    }

    /// A producer brings records or offsets of its transaction. Unless that is open here, its coordinator is asked first.
    pub(in super::super) fn transact(&mut self, ticket: Ticket, asked: Transactional, now_ms: i64) {
        let Some(Hosted { replica, .. }) = self.logs.partitions.get(&asked.tp) else {
            return self.answer(ticket, Answer::Elsewhere);
        };
        let (producer, joins) = (asked.producer, asked.version == TransactionVersion::V2);
        if !verification::is_needed(replica, producer) {
            return self.admit(ticket, asked, Verification::Unasked, now_ms);
        }
        if !joins && Plant::NoVerification.is_planted() {
            return self.admit(ticket, asked, Verification::Waived, now_ms);
        }
        let admissions = self.coordinators.admissions.entry(asked.tp.clone()).or_default();
        let guard = Guard::new(admissions, replica, producer);
        let coordinator = verification::coordinator(&self.image, &asked.id, guard.marked_in, asked.version);
        let Some((coordinator, _)) = coordinator.filter(|_| replica.is_leader()) else {
            admissions.forget(guard.inquiry);
            return self.answer(ticket, Answer::Elsewhere);
        };
        let request = AddPartitions {
            id: asked.id.clone(),
            producer,
            partitions: vec![(asked.tp.topic.clone(), asked.tp.partition)],
            version: asked.version,
        };
        let question = Question::Transaction(match joins {
            true => OfTransaction::Add(request),
            false => OfTransaction::Verify(request),
        });
        let flight = Flight::Enlist(Box::new(Enlisting { ticket, guard, asked }));
        self.orders.push(Order::Ask(coordinator, flight, question));
    }

    /// The coordinator has responded.
    pub(in super::super) fn enlisted(&mut self, enlisting: Enlisting, answer: Option<Answer>, now_ms: i64) {
        let Enlisting { ticket, guard, asked } = enlisting;
        let (tp, refused) = (asked.tp.clone(), |code| Answer::Produced(Err(code)));
        match answer {
            Some(Answer::Transaction(_, Ok(_))) => {
                self.admit(ticket, asked, Verification::Confirmed(guard), now_ms)
            }
            Some(Answer::Transaction(_, Err(TransactionError::Fenced))) => {
                self.answer(ticket, refused(ErrorCode::InvalidProducerEpoch))
            }
            Some(Answer::Transaction(
                _,
                Err(TransactionError::InvalidState | TransactionError::InvalidMapping),
            )) => self.answer(ticket, refused(ErrorCode::InvalidTxnState)),
            _ => self.answer(ticket, refused(ErrorCode::NotEnoughReplicas)),
        }
        self.coordinators
            .admissions
            .entry(tp)
            .or_default()
            .forget(guard.inquiry);
    }

    fn admit(&mut self, ticket: Ticket, asked: Transactional, by: Verification, now_ms: i64) {
        let admissions = self.coordinators.admissions.entry(asked.tp.clone()).or_default();
        let hosted = self.logs.partitions.get(&asked.tp);
        match hosted.map(|it| verification::admit(admissions, &it.replica, asked.producer, by)) {
            None | Some(Err(ErrorCode::NotLeaderOrFollower)) => {
                return self.answer(ticket, Answer::Elsewhere);
            }
            Some(Err(code)) => return self.answer(ticket, Answer::Produced(Err(code))),
            Some(Ok(())) => {}
        }
        match asked.written {
            Written::Records(topic_id, batch) => {
                let key = (topic_id, asked.tp.partition);
                self.produce(ticket, (key, Origin::Client, Acks::All), &batch, now_ms);
            }
            Written::Offsets(offsets) => self.decide_for_group(ticket, now_ms, |shard, now, token| {
                shard.commit_in_transaction(now, offsets, asked.producer, token)
            }),
        }
    }

    /// A transaction that has not come to its end, at its coordinator or in a log.
    pub(super) fn open_transaction(&self) -> Option<String> {
        use TransactionState::{Ongoing, PrepareAbort, PrepareCommit};
        let shard = self.coordinators.transactions.serving();
        let mut known = shard.into_iter().flat_map(|(shard, _)| shard.list());
        if let Some((id, open)) =
            known.find(|(_, it)| matches!(it.state, Ongoing | PrepareAbort | PrepareCommit))
        {
            return Some(format!("the transaction of {id} is {}", open.state.name()));
        }
        self.logs.partitions.iter().find_map(|(tp, hosted)| {
            let stable = hosted.replica.last_stable_offset();
            (stable < hosted.replica.high_watermark()).then(|| {
                format!(
                    "a transaction hangs at offset {stable} of {tp} at node {}",
                    self.id
                )
            })
        })
    }
}
