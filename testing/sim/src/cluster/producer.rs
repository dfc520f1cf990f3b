//! An idempotent producer with one batch under way, which it sends again until it is acknowledged, to whoever leads then.

use bytes::Bytes;
use metadata::Image;
use model::{BrokerId, ErrorCode, Offset, ProducerId, TopicPartition, Uuid};
use replication::Acks;
use storage::{JournalKey, Random};

use super::messages::{Answer, Question};
use super::setup::Setup;
use super::witness::Witness;
use crate::clients::Numbered;
use crate::history::{RecordNumber, Violation};

/// See the module.
pub(super) struct Producer {
    tp: TopicPartition,
    id: ProducerId,
    acks: Acks,
    /// What was acknowledged to it may be gone one day: then it begins anew.
    may_lose: bool,
    records: Numbered,
    sent: Option<(Bytes, Vec<RecordNumber>)>,
    /// The topic as it knows it, and since which state of the metadata.
    topic_id: Uuid,
    known: Offset,
}

impl Producer {
    pub(super) fn new(number: u64, (topic, partition): (&str, i32), acks: Acks, setup: Setup) -> Producer {
        Producer {
            tp: TopicPartition::new(topic, partition),
            id: ProducerId(i64::try_from(number).unwrap_or(0)),
            acks,
            may_lose: acks != Acks::All || setup == Setup::Unclean,
            records: Numbered::new(number),
            sent: None,
            topic_id: Uuid::ZERO,
            known: Offset::NONE,
        }
    }

    /// Whether everything it sent is acknowledged.
    pub(super) fn is_idle(&self) -> bool {
        self.sent.is_none()
    }

    /// Looks who leads. A client believes no older metadata than it had (KIP-320); what was under way to a topic that is gone
    /// does not matter any more.
    pub(super) fn find_leader(&mut self, image: &Image) -> Option<BrokerId> {
        if image.position.offset < self.known {
            return None;
        }
        self.known = image.position.offset;
        let topic = image.topics.by_name(&self.tp.topic);
        let topic_id = topic.map_or(Uuid::ZERO, |topic| topic.id);
        if topic_id != self.topic_id {
            self.topic_id = topic_id;
            self.sent = None;
        }
        topic?.partition(self.tp.partition)?.leader
    }

    /// What it asks for next: what was not acknowledged, else something new.
    pub(super) fn ask(&mut self, random: &mut Random, now_ms: i64) -> Question {
        let new = || self.records.next_batch(self.id, random, now_ms);
        let (batch, _) = self.sent.get_or_insert_with(new);
        let batch = batch.clone();
        Question::Produce {
            key: self.key(),
            batch,
            acks: self.acks,
        }
    }

    fn key(&self) -> JournalKey {
        JournalKey {
            topic_id: self.topic_id,
            topic_partition: self.tp.clone(),
        }
    }

    /// Hears what became of it. Yields how many records are acknowledged by that.
    pub(super) fn hear(&mut self, answer: Option<Answer>, witness: &Witness) -> Result<usize, Violation> {
        match answer {
            Some(Answer::Produced(Ok(first))) => {
                let (_, numbers) = self.sent.take().unwrap_or_default();
                if self.acks != Acks::All {
                    return Ok(0);
                }
                witness.acknowledged(&self.key(), first, &numbers)?;
                Ok(numbers.len())
            }
            Some(Answer::Produced(Err(ErrorCode::OutOfOrderSequenceNumber))) if self.may_lose => {
                self.sent = None;
                self.records.begin_anew();
                Ok(0)
            }
            Some(Answer::Produced(Err(error))) if !is_for_later(error) => {
                let (tp, numbers) = (&self.tp, self.sent.as_ref().map(|(_, numbers)| numbers));
                Err(Violation(format!("{tp} refused {numbers:?}: {}", error.name())))
            }
            _ => Ok(0),
        }
    }
}

/// Errors that say nothing against the batch.
fn is_for_later(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownTopicId
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::KafkaStorageError
    )
}
