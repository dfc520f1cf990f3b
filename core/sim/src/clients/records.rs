//! Records that say who wrote them, and which of that producer's they are.

use bytes::Bytes;
use model::{ProducerEpoch, ProducerId};
use storage::Random;
use wire::records::{BatchBuilder, DecompressionLimit, Producer as ProducerFields, batches};

use crate::history::RecordNumber;

/// What an idempotent producer writes: batches of a few records, with sequences.
#[derive(Debug)]
pub(crate) struct Numbered {
    producer: u64,
    epoch: ProducerEpoch,
    sequence: i32,
    next_index: u64,
}

impl Numbered {
    pub(crate) fn new(producer: u64) -> Numbered {
        Numbered {
            producer,
            epoch: ProducerEpoch(0),
            sequence: 0,
            next_index: 0,
        }
    }

    /// Begins another epoch, in which what came before is not asked for.
    pub(crate) fn begin_anew(&mut self) {
        self.epoch = ProducerEpoch(self.epoch.0.saturating_add(1));
        self.sequence = 0;
    }

    /// The number of the next record.
    pub(crate) fn next(&self) -> RecordNumber {
        RecordNumber {
            producer: self.producer,
            index: self.next_index,
        }
    }

    pub(crate) fn next_batch(
        &mut self,
        id: ProducerId,
        random: &mut Random,
        now_ms: i64,
    ) -> (Bytes, Vec<RecordNumber>) {
        let fields = ProducerFields {
            id,
            epoch: self.epoch,
            base_sequence: self.sequence,
        };
        let mut builder = BatchBuilder::new().with_producer(fields);
        let mut numbers = Vec::new();
        for _ in 0..random.between(1, 4) {
            let number = self.next();
            // Of few sizes, so that one batch may end where another did.
            let value = value_of(number, 60 * random.below(4));
            builder
                .append(now_ms, Some(b"key"), Some(&value), &[])
                .expect("a small record fits");
            numbers.push(number);
            self.next_index += 1;
            self.sequence += 1;
        }
        (builder.build().expect("the batch is not empty"), numbers)
    }
}

fn value_of(number: RecordNumber, padding: u64) -> Vec<u8> {
    let mut value = [number.producer.to_be_bytes(), number.index.to_be_bytes()].concat();
    value.extend((0..padding).map(|at| at.to_le_bytes()[0]));
    value
}

/// The number in a record's value.
pub(crate) fn number_of(value: &[u8]) -> Option<RecordNumber> {
    let (producer, rest) = value.split_first_chunk::<8>()?;
    let (index, _) = rest.split_first_chunk::<8>()?;
    Some(RecordNumber {
        producer: u64::from_be_bytes(*producer),
        index: u64::from_be_bytes(*index),
    })
}

/// The records of some batches, by their offsets, as far as they are sound; the last batch may be cut off.
pub(crate) fn numbered(bytes: &Bytes) -> Vec<(i64, RecordNumber)> {
    let mut all = Vec::new();
    for batch in batches(bytes).map_while(Result::ok) {
        let records = batch.records(DecompressionLimit::default());
        for record in records.into_iter().flatten().map_while(Result::ok) {
            let number = record.value.as_deref().and_then(number_of);
            all.extend(number.map(|number| (record.offset.0, number)));
        }
    }
    all
}
