//! The locks around [`node::sequences`], which keeps an idempotent producer's batches in order across retriable errors.

use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};

use broker_runtime::clock::steady_ms;
use model::ProducerId;
use node::sequences::{RefusedBatches, Sequence, UnhostedBatches};
use parking_lot::Mutex;

use super::partition::HostedPartition;

/// What one partition has refused lately.
#[derive(Debug, Default)]
pub(super) struct Skipped {
    refused: Mutex<RefusedBatches>,
    /// Appends take no lock to learn that there are none.
    has_any: AtomicBool,
}

impl HostedPartition {
    /// Whether the log checks a producer's sequence numbers itself.
    pub fn knows_sequence(&self, producer_id: ProducerId) -> bool {
        self.with(|replica, _| replica.log().knows_sequence(producer_id)) == Some(true)
    }

    /// A batch was refused with a retriable error.
    pub fn refused_for_now(&self, batch: Sequence) {
        let mut refused = self.skipped.refused.lock();
        refused.note(batch, steady_ms(), || self.knows_sequence(batch.producer_id));
        self.skipped.has_any.store(true, Ordering::Release);
    }

    /// The base sequence of a refused batch that this one would overtake, because the log does not know its producer.
    pub fn overtakes(&self, batch: Sequence) -> Option<i32> {
        if !self.skipped.has_any.load(Ordering::Acquire) {
            return None;
        }
        let mut refused = self.skipped.refused.lock();
        let earlier = refused.overtakes(batch, steady_ms(), || self.knows_sequence(batch.producer_id));
        self.skipped.has_any.store(!refused.is_empty(), Ordering::Release);
        earlier
    }

    /// Whether a batch is refused once, because the previous leader may have refused its producer's first one.
    pub fn awaits_first_batch(&self, batch: Sequence) -> bool {
        if batch.first == 0
            || self.with(|replica, _| replica.may_lack_first_batch(batch.producer_id)) != Some(true)
        {
            return false;
        }
        let mut refused = self.skipped.refused.lock();
        self.skipped.has_any.store(true, Ordering::Release);
        refused.allows_retry(batch, 0, steady_ms())
    }

    /// See [`RefusedBatches::explains_gap`] and [`RefusedBatches::allows_retry`].
    pub fn follows_refused(&self, batch: Sequence, expected: i32) -> bool {
        let is_inherited = self.with(|replica, _| replica.has_inherited(batch.producer_id)) == Some(true);
        let (mut refused, now_ms) = (self.skipped.refused.lock(), steady_ms());
        let follows = refused.explains_gap(batch, expected, now_ms)
            || is_inherited && refused.allows_retry(batch, expected, now_ms);
        self.skipped.has_any.store(!refused.is_empty(), Ordering::Release);
        follows
    }
}

/// What was refused because its partition was not hosted here.
#[derive(Debug, Default)]
pub struct EarlyBatches {
    hasher: RandomState,
    refused: Mutex<UnhostedBatches>,
    has_any: AtomicBool,
}

impl EarlyBatches {
    /// Remembers a refused batch. `partition` is as the request names it.
    pub fn note(&self, partition: impl Hash, batch: Sequence) {
        let mut refused = self.refused.lock();
        refused.note(self.hasher.hash_one(partition), batch, steady_ms());
        self.has_any.store(true, Ordering::Release);
    }

    /// Tells a partition what a producer was refused before the partition was hosted.
    pub fn hand_over(&self, partition: impl Hash, producer_id: ProducerId, hosted: &HostedPartition) {
        if !self.has_any.load(Ordering::Acquire) {
            return;
        }
        let mut refused = self.refused.lock();
        let found = refused.take(self.hasher.hash_one(partition), producer_id, steady_ms());
        self.has_any.store(!refused.is_empty(), Ordering::Release);
        drop(refused);
        found
            .into_iter()
            .flatten()
            .for_each(|batch| hosted.refused_for_now(batch));
    }
}
