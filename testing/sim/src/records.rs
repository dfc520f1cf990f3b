//! Records that say who wrote them, and which of that producer's they are.

use std::collections::BTreeSet;

use bytes::Bytes;
use coordinator::ProducerIdentity;
use model::{Offset, ProducerEpoch, ProducerId};
use storage::{AbortedTransaction, Random};
use wire::records::{
    BatchBuilder, ControlRecordType, DecompressionLimit, Producer as ProducerFields, batches,
};

/// The topic that most producers write to.
pub(crate) const DATA: &str = "data";
/// A topic that is deleted and re-created, with a producer of its own.
pub(crate) const FLEETING: &str = "fleeting";

/// The time at which every seed begins.
pub(crate) const BEGINNING_MS: i64 = 1_700_000_000_000;

/// The wall clock of logs and record timestamps. It runs 60 times as fast, so that a seed outlasts `delete.retention.ms`.
pub(crate) fn log_time(now_ms: i64) -> i64 {
    BEGINNING_MS + (now_ms - BEGINNING_MS) * 60
}

/// Identifies a record: its producer, and its index among that producer's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RecordNumber {
    pub(crate) producer: u64,
    pub(crate) index: u64,
}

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
    fn next(&self) -> RecordNumber {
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
        self.fill(BatchBuilder::new(), id, random, now_ms)
    }

    /// The same in a transaction. Sequences begin anew with each epoch.
    pub(crate) fn next_in_transaction(
        &mut self,
        producer: ProducerIdentity,
        random: &mut Random,
        now_ms: i64,
    ) -> (Bytes, Vec<RecordNumber>) {
        if producer.epoch != self.epoch {
            (self.epoch, self.sequence) = (producer.epoch, 0);
        }
        self.fill(BatchBuilder::new().transactional(), producer.id, random, now_ms)
    }

    fn fill(
        &mut self,
        builder: BatchBuilder,
        id: ProducerId,
        random: &mut Random,
        now_ms: i64,
    ) -> (Bytes, Vec<RecordNumber>) {
        let fields = ProducerFields {
            id,
            epoch: self.epoch,
            base_sequence: self.sequence,
        };
        let mut builder = builder.with_producer(fields);
        let mut numbers = Vec::new();
        for _ in 0..random.between(1, 4) {
            let number = self.next();
            // Of few sizes, so that one batch may end where another did.
            let value = value_of(number, 60 * random.below(4));
            // Compaction removes most records, but some keys are rare.
            let keys = if random.one_in(8) { 200 } else { 3 };
            builder
                .append(
                    log_time(now_ms),
                    Some(&random.below(keys).to_be_bytes()),
                    Some(&value),
                    &[],
                )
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

/// What a consumer of committed records makes of an answer: each offset, with its record unless that is left out. It knows of
/// an aborted transaction where it begins, and leaves out what its producer wrote from there to the next marker that aborts.
pub(crate) fn read_committed(
    bytes: &Bytes,
    mut aborted: Vec<AbortedTransaction>,
) -> Vec<(Offset, Option<RecordNumber>)> {
    let (mut all, mut left_out) = (Vec::new(), BTreeSet::new());
    for batch in batches(bytes).map_while(Result::ok) {
        let header = batch.header();
        let begun = aborted.extract_if(.., |it| it.first_offset < header.next_offset());
        left_out.extend(begun.map(|it| it.producer_id));
        let (is_marker, producer) = (header.attributes.is_control(), header.producer_id);
        let records = batch.records(DecompressionLimit::default());
        for record in records.into_iter().flatten().map_while(Result::ok) {
            if is_marker && ControlRecordType::of(&record) == Some(ControlRecordType::Abort) {
                left_out.remove(&producer);
            }
            let value = record
                .value
                .as_deref()
                .filter(|_| !is_marker && !left_out.contains(&producer));
            all.push((record.offset, value.and_then(number_of)));
        }
    }
    all
}
