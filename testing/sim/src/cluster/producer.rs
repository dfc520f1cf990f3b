//! An idempotent producer. It sends up to five batches on one connection, and then resends in order, on a new connection, those
//! that were not acknowledged. Now and then it restarts with a new producer id.

use std::collections::BTreeMap;

use bytes::Bytes;
use metadata::Image;
use model::{BrokerId, ErrorCode, Offset, ProducerId, TopicPartition, Uuid};
use replication::Acks;
use storage::{JournalKey, Random};

use super::messages::{Answer, Question};
use super::setup::Config;
use super::witness::Witness;
use crate::records::{Numbered, RecordNumber};
use crate::violation::Violation;

/// `max.in.flight.requests.per.connection`.
const IN_FLIGHT_MAX: u64 = 5;

/// A batch that is not acknowledged yet.
struct Batch {
    bytes: Bytes,
    numbers: Vec<RecordNumber>,
    is_in_flight: bool,
    error: Option<ErrorCode>,
}

/// See the module.
pub(super) struct Producer {
    tp: TopicPartition,
    id: ProducerId,
    acks: Acks,
    /// Its acknowledged records may be lost, after which it bumps its epoch.
    may_lose: bool,
    /// Retention or compaction may remove the batches by which a new leader would recognise a retry.
    may_be_forgotten: bool,
    /// The offset of its last acknowledged batch, and whether retention has deleted such a batch since its last epoch bump.
    /// The log then takes a late duplicate for new, as Kafka does, and expects what follows that.
    acknowledged_at: Option<Offset>,
    was_forgotten: bool,
    records: Numbered,
    batches: BTreeMap<u64, Batch>,
    /// The first batch on the current connection.
    first: u64,
    next: u64,
    /// The topic as it knows it, and the position of that metadata.
    topic_id: Uuid,
    known: Offset,
}

impl Producer {
    pub(super) fn new(number: u64, (topic, partition): (&str, i32), acks: Acks, config: &Config) -> Producer {
        let tp = TopicPartition::new(topic, partition);
        let cleanup = config.log_of(&metadata::Image::default(), &tp).cleanup;
        Producer {
            tp,
            id: ProducerId(i64::try_from(number).unwrap_or(0)),
            acks,
            may_lose: acks != Acks::All || config.may_lose(),
            may_be_forgotten: cleanup.delete || cleanup.compact,
            acknowledged_at: None,
            was_forgotten: false,
            records: Numbered::new(number),
            batches: BTreeMap::new(),
            first: 0,
            next: 0,
            topic_id: Uuid::ZERO,
            known: Offset::NONE,
        }
    }

    /// Whether everything that it has sent is acknowledged.
    pub(super) fn is_idle(&self) -> bool {
        self.batches.is_empty()
    }

    pub(super) fn is_in_flight(&self) -> bool {
        self.batches.values().any(|batch| batch.is_in_flight)
    }

    /// Continues as a new producer, whose number differs from those of the other clients.
    pub(super) fn restart(&mut self, allocated: ProducerId) {
        self.id = ProducerId(1_000_000 + allocated.0);
        self.records = Numbered::new(self.id.0.unsigned_abs());
    }

    /// Looks up the leader. A client ignores older metadata than it had (KIP-320), and drops its batches for a deleted topic.
    pub(super) fn find_leader(&mut self, image: &Image) -> Option<BrokerId> {
        if image.position.offset < self.known {
            return None;
        }
        self.known = image.position.offset;
        let topic = image.topics.by_name(&self.tp.topic);
        let topic_id = topic.map_or(Uuid::ZERO, |topic| topic.id);
        if std::mem::replace(&mut self.topic_id, topic_id) != topic_id {
            self.batches.clear();
            self.acknowledged_at = None;
        }
        topic?.partition(self.tp.partition)?.leader
    }

    /// The requests of the next connection, with the numbers of their batches.
    pub(super) fn requests(&mut self, random: &mut Random, now_ms: i64) -> Vec<(u64, Question)> {
        let count = if random.one_in(5) {
            random.between(2, IN_FLIGHT_MAX)
        } else {
            1
        };
        for _ in 0..if self.is_idle() { count } else { 0 } {
            let (bytes, numbers) = self.records.next_batch(self.id, random, now_ms);
            self.batches.insert(
                self.next,
                Batch {
                    bytes,
                    numbers,
                    is_in_flight: false,
                    error: None,
                },
            );
            self.next += 1;
        }
        self.first = self.batches.keys().next().copied().unwrap_or(0);
        let (key, acks) = ((self.topic_id, self.tp.partition), self.acks);
        let requests = self.batches.iter_mut().map(|(number, batch)| {
            (batch.is_in_flight, batch.error) = (true, None);
            (
                *number,
                Question::Produce {
                    key,
                    batch: batch.bytes.clone(),
                    acks,
                },
            )
        });
        requests.collect()
    }

    /// Takes the response for a batch. Returns the number of records that it acknowledges.
    pub(super) fn hear(
        &mut self,
        number: u64,
        answer: Option<Answer>,
        witness: &Witness,
    ) -> Result<usize, Violation> {
        let key = JournalKey {
            topic_id: self.topic_id,
            topic_partition: self.tp.clone(),
        };
        let mut acknowledged = 0;
        self.was_forgotten |= self
            .acknowledged_at
            .is_some_and(|at| witness.was_deleted(&key, at));
        match (answer, self.batches.get_mut(&number)) {
            (Some(Answer::Produced(Ok(first))), Some(batch)) => {
                if self.acks == Acks::All {
                    witness.acknowledged(&key, first, &batch.numbers)?;
                    acknowledged = batch.numbers.len();
                }
                self.batches.remove(&number);
                self.acknowledged_at = self.acknowledged_at.max(Some(first));
            }
            (Some(Answer::Produced(Err(error))), Some(batch)) => {
                (batch.is_in_flight, batch.error) = (false, Some(error))
            }
            (_, batch) => batch.into_iter().for_each(|batch| batch.is_in_flight = false),
        }
        // The error of a later batch may be due to an earlier one. So may a sequence error behind a batch on the same connection.
        let oldest = self.batches.first_key_value().filter(|_| !self.is_in_flight());
        match oldest.and_then(|(number, batch)| Some((*number, batch, batch.error?))) {
            None => {}
            Some((.., error)) if is_retriable(error) => {}
            Some((number, _, ErrorCode::OutOfOrderSequenceNumber)) if number > self.first => {}
            Some((.., ErrorCode::OutOfOrderSequenceNumber)) if self.may_lose || self.was_forgotten => {
                self.was_forgotten = false;
                self.batches.clear();
                self.records.begin_anew();
            }
            Some((number, batch, ErrorCode::OutOfOrderSequenceNumber))
                if self.may_be_forgotten && witness.has(&key, &batch.numbers) =>
            {
                self.batches.remove(&number);
            }
            Some((_, batch, error)) => {
                return Err(Violation(format!(
                    "{} refused {:?}: {}",
                    self.tp,
                    batch.numbers,
                    error.name()
                )));
            }
        }
        Ok(acknowledged)
    }
}

fn is_retriable(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownTopicId
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::KafkaStorageError
    )
}
