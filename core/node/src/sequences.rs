//! Keeps an idempotent producer's batches in order across retriable errors. Kafka has no counterpart; see KAFKA-15591.
//!
//! When a batch is refused for the moment, the batches in flight behind it skip sequence numbers. They get a retriable error too:
//! OUT_OF_ORDER_SEQUENCE_NUMBER would make librdkafka bump its epoch and duplicate what is unacknowledged. And a log accepts any
//! sequence number from a producer that it does not know, so there the second batch would be appended and the first one never.
//! Kafka lets an empty log accept only sequence 0 instead. That fails once another producer has written, and stops producers that
//! continue in a re-created topic.

use std::collections::BTreeMap;

use model::{ProducerEpoch, ProducerId};
use planted::Plant;
use replication::AppendRefused;
use storage::AppendError;
use wire::records::BatchHeader;

/// A producer that is silent for longer has no batches of that time in flight.
const MEMORY_MS: i64 = 60_000;
/// The most producers that one partition remembers.
const PRODUCERS_MAX: usize = 1_000;
/// The most entries in each of the two generations of [`UnhostedBatches`]: about 4 MB.
const ENTRIES_MAX: usize = 50_000;

/// The position of a batch among those of its producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequence {
    /// The producer.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub epoch: ProducerEpoch,
    /// The batch's base sequence.
    pub first: i32,
}

impl Sequence {
    /// `None` for a producer without idempotence.
    pub fn of(header: &BatchHeader) -> Option<Sequence> {
        header.has_producer().then_some(Sequence {
            producer_id: header.producer_id,
            epoch: header.producer_epoch,
            first: header.base_sequence,
        })
    }

    fn precedes(self, other: Sequence) -> bool {
        self.epoch == other.epoch && self.first < other.first
    }
}

/// What a refused append means for its producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It sends the batch again, which has to be [noted](RefusedBatches::note).
    Retriable,
    /// What seems to be missing may be at a newer leader: it gets NOT_LEADER_OR_FOLLOWER instead of a fatal error.
    Deposed,
    /// The batch follows a refused one: it gets NOT_ENOUGH_REPLICAS, and retries both.
    BehindRefused,
    /// The error is final.
    Final,
}

impl Refusal {
    /// `explains_gap` is [`RefusedBatches::explains_gap`] for the expected sequence number.
    pub fn of(
        refused: &AppendRefused,
        may_be_deposed: impl FnOnce() -> bool,
        explains_gap: impl FnOnce(i32) -> bool,
    ) -> Refusal {
        match refused {
            AppendRefused::Leader(_)
            | AppendRefused::NotEnoughReplicas { .. }
            | AppendRefused::Log(AppendError::Disk(_)) => Refusal::Retriable,
            AppendRefused::Log(AppendError::OutOfOrderSequence { expected, .. }) => match may_be_deposed() {
                true => Refusal::Deposed,
                false if explains_gap(*expected) => Refusal::BehindRefused,
                false => Refusal::Final,
            },
            AppendRefused::ReadReplica | AppendRefused::Log(_) => Refusal::Final,
        }
    }
}

/// The batches that one partition has refused with a retriable error: the last of each producer, or the first of one that the
/// log does not know.
#[derive(Debug, Default)]
pub struct RefusedBatches(BTreeMap<ProducerId, Refused>);

#[derive(Debug)]
struct Refused {
    batch: Sequence,
    at_ms: i64,
    /// See [`RefusedBatches::allows_retry`].
    has_had_retry: bool,
}

impl RefusedBatches {
    /// Whether nothing is remembered.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Remembers a refused batch, unless it [overtakes](RefusedBatches::overtakes) another.
    pub fn note(&mut self, batch: Sequence, now_ms: i64, is_known: impl FnOnce() -> bool) {
        if self.overtakes(batch, now_ms, is_known).is_some() {
            return;
        }
        if !self.has_room(batch.producer_id, now_ms)
            && let Some((&oldest, _)) = self.0.iter().min_by_key(|(_, it)| it.at_ms)
        {
            self.0.remove(&oldest);
        }
        let refused = Refused {
            batch,
            at_ms: now_ms,
            has_had_retry: false,
        };
        self.0.insert(batch.producer_id, refused);
    }

    fn has_room(&mut self, producer_id: ProducerId, now_ms: i64) -> bool {
        if self.0.len() >= PRODUCERS_MAX {
            self.0.retain(|_, it| now_ms - it.at_ms < MEMORY_MS);
        }
        self.0.len() < PRODUCERS_MAX || self.0.contains_key(&producer_id)
    }

    /// The base sequence of a refused batch that has to be appended before this one. `is_known` tells whether the log knows
    /// the producer, and so checks its sequence numbers itself.
    pub fn overtakes(
        &mut self,
        batch: Sequence,
        now_ms: i64,
        is_known: impl FnOnce() -> bool,
    ) -> Option<i32> {
        while let Some(old) = self
            .0
            .first_entry()
            .filter(|it| now_ms - it.get().at_ms >= MEMORY_MS)
        {
            old.remove();
        }
        self.preceding(batch, now_ms)
            .filter(|_| !is_known() && !Plant::SkipFirstBatch.is_planted())
    }

    /// Whether a refused batch explains why the log expects `expected` instead of this batch.
    pub fn explains_gap(&self, batch: Sequence, expected: i32, now_ms: i64) -> bool {
        self.preceding(batch, now_ms)
            .is_some_and(|first| first >= expected)
    }

    /// Whether a batch that skips the one at `expected` gets one retry, at a leader that may have inherited its producer. The previous
    /// leader may have just refused that one, and librdkafka can send the next before it has queued the retry.
    pub fn allows_retry(&mut self, batch: Sequence, expected: i32, now_ms: i64) -> bool {
        let is_spent = |it: &Refused| it.batch == batch && it.has_had_retry;
        if batch.first <= expected || self.0.get(&batch.producer_id).is_some_and(is_spent) {
            return false;
        }
        // Producers that evicted each other would be refused for ever.
        if !self.has_room(batch.producer_id, now_ms) {
            return false;
        }
        self.note(batch, now_ms, || true);
        let noted = self.0.get_mut(&batch.producer_id);
        noted.map(|it| it.has_had_retry = true).is_some()
    }

    fn preceding(&self, batch: Sequence, now_ms: i64) -> Option<i32> {
        let Refused {
            batch: refused,
            at_ms,
            ..
        } = self.0.get(&batch.producer_id)?;
        (refused.precedes(batch) && now_ms - at_ms < MEMORY_MS).then_some(refused.first)
    }
}

/// The first and the latest refused batch, by producer and a hash of the partition: a topic name in a request may be long.
type Generation = BTreeMap<(ProducerId, u64), [Sequence; 2]>;

/// The batches that were refused because their partition was not hosted here. Its [`RefusedBatches`] take them over once it is.
#[derive(Debug, Default)]
pub struct UnhostedBatches {
    newer: Generation,
    /// Dropped when the newer generation is full or old.
    older: Generation,
    newer_since_ms: i64,
}

impl UnhostedBatches {
    /// Whether nothing is remembered.
    pub fn is_empty(&self) -> bool {
        self.newer.is_empty() && self.older.is_empty()
    }

    /// Remembers a refused batch.
    pub fn note(&mut self, partition_hash: u64, batch: Sequence, now_ms: i64) {
        let before = self.take(partition_hash, batch.producer_id, now_ms);
        let first = before
            .map(|[first, _]| first)
            .filter(|first| first.precedes(batch));
        self.newer.insert(
            (batch.producer_id, partition_hash),
            [first.unwrap_or(batch), batch],
        );
    }

    /// Removes and returns the first and the latest refused batch of a producer.
    pub fn take(
        &mut self,
        partition_hash: u64,
        producer_id: ProducerId,
        now_ms: i64,
    ) -> Option<[Sequence; 2]> {
        let age_ms = now_ms - self.newer_since_ms;
        if age_ms >= MEMORY_MS || self.newer.len() >= ENTRIES_MAX || self.is_empty() {
            self.older = std::mem::take(&mut self.newer);
            if age_ms >= 2 * MEMORY_MS {
                self.older.clear();
            }
            self.newer_since_ms = now_ms;
        }
        let key = (producer_id, partition_hash);
        self.newer.remove(&key).or_else(|| self.older.remove(&key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_forgets_its_oldest_refusal_and_not_the_newest() {
        let batch = |id, first| Sequence {
            producer_id: ProducerId(id),
            epoch: ProducerEpoch(0),
            first,
        };
        let mut refused = RefusedBatches::default();
        (0..=2_000).for_each(|id| refused.note(batch(id, 0), id, || false));
        assert_eq!(refused.overtakes(batch(2_000, 1), 2_000, || false), Some(0));
        assert_eq!(refused.0.len(), PRODUCERS_MAX);
    }
}
