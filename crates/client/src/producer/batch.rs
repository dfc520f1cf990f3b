//! Records that are sent together: encoded as they come in, and answered together.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use model::{ProducerEpoch, ProducerId, TopicPartition};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use wire::records::{Batch as WireBatch, BuildError, DecompressionLimit, HeaderRef, Producer};

use super::encoder::{Encoder, Format};
use super::record::RecordView;
use super::sent::{Answering, Sent, Stored};
use crate::error::ClientError;

/// Who a producer is to the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) id: ProducerId,
    pub(crate) epoch: ProducerEpoch,
}

/// The number of a batch's first record. Counted on without end here; on the wire it starts again after 2^31 - 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sequence {
    pub(super) identity: Identity,
    pub(super) first: u64,
}

impl Sequence {
    fn on_the_wire(self) -> Producer {
        const NUMBERS: u64 = 1 << 31;
        Producer {
            id: self.identity.id,
            epoch: self.identity.epoch,
            base_sequence: (self.first % NUMBERS) as i32,
        }
    }
}

/// The records of a batch: taken in until it is sent for the first time.
enum Content {
    Open(Encoder),
    Sealed(WireBatch),
}

/// Records that are sent together.
pub(crate) struct Batch {
    /// Shared by the parts of a batch that was split.
    pub(super) id: u64,
    content: Content,
    answering: Answering,
    /// A record did not fit: it waits for no more.
    pub(super) is_full: bool,
    pub(super) bytes: usize,
    pub(super) created: Instant,
    pub(super) not_before: Instant,
    pub(super) tries: u32,
    pub(super) sequence: Option<Sequence>,
    /// Whether the broker may have it under that number, from a try that has failed.
    pub(super) is_in_doubt: bool,
    /// The memory of the records, given back with the batch.
    memory: Option<OwnedSemaphorePermit>,
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Batch")
            .field("order", &self.order())
            .field("records", &self.len())
            .field("tries", &self.tries)
            .field("sequence", &self.sequence)
            .finish_non_exhaustive()
    }
}

impl Batch {
    /// An empty batch with room for `capacity` bytes.
    pub(super) fn open(
        id: u64,
        partition: &TopicPartition,
        format: &Arc<Format>,
        capacity: usize,
        now: Instant,
    ) -> Batch {
        Batch {
            id,
            content: Content::Open(Encoder::new(format, capacity)),
            is_full: false,
            answering: Answering::to(partition),
            bytes: 0,
            created: now,
            not_before: now,
            tries: 0,
            sequence: None,
            is_in_doubt: false,
            memory: None,
        }
    }

    /// Holds this memory until it is done.
    pub(super) fn hold(&mut self, memory: OwnedSemaphorePermit) {
        self.memory = Some(memory);
    }

    /// Whether it takes a record of `size` bytes and stays within `limit`.
    #[inline]
    pub(super) fn has_room(&self, size: usize, limit: usize) -> bool {
        self.tries == 0 && self.bytes + size <= limit
    }

    /// Takes a record of about `size` bytes; the delivery to come.
    #[inline]
    pub(super) fn append(&mut self, record: &RecordView<'_>, size: usize) -> Result<Sent, ClientError> {
        let timestamp = record.timestamp.unwrap_or_else(super::now_ms);
        // A batch that was sent has no room, as its keeper knows.
        if let Content::Open(encoder) = &mut self.content {
            encoder.append(timestamp, record).map_err(|error| {
                let topic = record.topic;
                ClientError::refused(format!("cannot encode a record for topic `{topic}`: {error}"))
            })?;
            self.bytes = encoder.size().max(self.bytes + size);
        }
        Ok(self.answering.next(timestamp))
    }

    /// Its place among the batches of its partition.
    pub(super) fn order(&self) -> (u64, usize) {
        (self.id, self.answering.first)
    }

    pub(crate) fn len(&self) -> usize {
        self.answering.count
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// When its first record came.
    pub(crate) fn created(&self) -> Instant {
        self.created
    }

    /// How often it has been sent.
    pub(crate) fn tries(&self) -> u32 {
        self.tries
    }

    /// The batch as it goes over the wire.
    pub(crate) fn encode(&mut self) -> Result<Bytes, BuildError> {
        let producer = self.sequence.map_or(Producer::NONE, Sequence::on_the_wire);
        let sealed = match &mut self.content {
            Content::Open(encoder) => sealed(encoder.seal(producer)?)?,
            Content::Sealed(batch) => {
                let header = batch.header();
                let is_same = (header.producer_id, header.producer_epoch, header.base_sequence)
                    == (producer.id, producer.epoch, producer.base_sequence);
                if is_same {
                    return Ok(batch.bytes().clone());
                }
                sealed(batch.renumbered(producer))?
            }
        };
        let bytes = sealed.bytes().clone();
        self.content = Content::Sealed(sealed);
        Ok(bytes)
    }

    /// Gives the memory back, and tells each record's sender where it went. Runs their callbacks: not for who holds a lock.
    pub(super) fn answer(self, answer: Result<Stored, ClientError>) {
        let mut answering = self.answering;
        drop((self.content, self.memory));
        answering.answer(answer);
    }

    /// Two batches of half the records each, one after the other in sequence. The memory goes with the second. The batch
    /// itself where it cannot be read again.
    pub(super) fn split(mut self, format: &Arc<Format>) -> Result<(Batch, Batch), Box<Batch>> {
        let middle = self.len() / 2;
        let Ok(Ok([first, second])) = self.encode().map(|_| self.halves(middle, format)) else {
            return Err(Box::new(self));
        };
        let rest = Batch {
            id: self.id,
            bytes: second.size(),
            content: Content::Open(second),
            is_full: true,
            answering: self.answering.split_off(middle),
            created: self.created,
            not_before: self.not_before,
            tries: self.tries,
            sequence: self.sequence.map(|sequence| Sequence {
                first: sequence.first + middle as u64,
                ..sequence
            }),
            is_in_doubt: self.is_in_doubt,
            memory: self.memory.take(),
        };
        self.bytes = first.size();
        self.content = Content::Open(first);
        Ok((self, rest))
    }

    /// The records before and from `middle`, encoded anew.
    fn halves(&self, middle: usize, format: &Arc<Format>) -> Result<[Encoder; 2], BuildError> {
        let mut halves = [Encoder::new(format, 0), Encoder::new(format, 0)];
        let Content::Sealed(batch) = &self.content else {
            return Err(BuildError::Empty);
        };
        let records = batch.records(DecompressionLimit::FORMAT);
        for (index, record) in records.into_iter().flatten().flatten().enumerate() {
            let headers: Vec<HeaderRef<'_>> = record.headers.borrowed().collect();
            let half = usize::from(index >= middle);
            let view = RecordView {
                key: record.key.as_deref(),
                value: record.value.as_deref(),
                headers: &headers,
                ..RecordView::default()
            };
            halves[half].append(record.timestamp, &view)?;
        }
        Ok(halves)
    }
}

/// What was built, with its header read.
fn sealed(bytes: Bytes) -> Result<WireBatch, BuildError> {
    WireBatch::parse(&bytes).map_err(|_| BuildError::TooLarge(bytes.len()))
}
