//! Batches that come behind one that was refused for the moment.
//!
//! A producer has several under way. Where the first is refused, for want of replicas or while the leader changes, and
//! the next comes when that is over, it skips sequence numbers through no fault of the producer's. It is refused for the
//! moment too: OUT_OF_ORDER_SEQUENCE_NUMBER would have librdkafka begin a new epoch, and send once more what is there
//! already without an answer.
//!
//! The log takes any sequence number from a producer that it does not know (rule 25). There the second batch would get in,
//! and the first never (KAFKA-15591). Refusals for a partition that is not hosted yet wait in [`super::early_batches`].

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use model::{ProducerEpoch, ProducerId};
use parking_lot::Mutex;

use super::partition::HostedPartition;

/// Whoever is silent for longer has no batches of that time under way.
pub(super) const MEMORY: Duration = Duration::from_secs(60);
/// So many producers of a partition are remembered.
const PRODUCERS_MAX: usize = 1_000;

/// What a partition has refused lately.
#[derive(Debug, Default)]
pub(super) struct Skipped {
    /// The last refused batch of each producer; the first of one that is new here.
    refused: Mutex<BTreeMap<ProducerId, (Sequence, Instant)>>,
    /// Whether there are any: appends take no lock to learn that there are none.
    has_any: AtomicBool,
}

/// Where a batch stands among those of its producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequence {
    pub producer_id: ProducerId,
    pub epoch: ProducerEpoch,
    pub first: i32,
}

impl HostedPartition {
    /// A batch was refused, and its producer will send it again.
    pub fn refused_for_now(&self, batch: Sequence) {
        if self.overtakes(batch).is_some() {
            return;
        }
        let mut refused = self.skipped.refused.lock();
        if refused.len() >= PRODUCERS_MAX {
            refused.retain(|_, (_, at)| at.elapsed() < MEMORY);
        }
        if refused.len() < PRODUCERS_MAX || refused.contains_key(&batch.producer_id) {
            refused.insert(batch.producer_id, (batch, Instant::now()));
            self.skipped.has_any.store(true, Ordering::Release);
        }
    }

    /// The sequence number of a refused batch that this one would get in before, since the log does not know its producer.
    pub fn overtakes(&self, batch: Sequence) -> Option<i32> {
        if !self.skipped.has_any.load(Ordering::Acquire) {
            return None;
        }
        let (earlier, at) = {
            let mut refused = self.skipped.refused.lock();
            while let Some(old) = refused
                .first_entry()
                .filter(|first| first.get().1.elapsed() >= MEMORY)
            {
                old.remove();
            }
            self.skipped.has_any.store(!refused.is_empty(), Ordering::Release);
            *refused.get(&batch.producer_id)?
        };
        let is_behind = earlier.epoch == batch.epoch && earlier.first < batch.first && at.elapsed() < MEMORY;
        (is_behind && self.producer_epoch(batch.producer_id).is_none()).then_some(earlier.first)
    }

    /// Whether a batch is out of order, where `expected` would be in order, because one before it was refused for the moment.
    pub fn follows_refused(&self, batch: Sequence, expected: i32) -> bool {
        let refused = self.skipped.refused.lock();
        refused.get(&batch.producer_id).is_some_and(|(refused, at)| {
            refused.epoch == batch.epoch
                && (expected..batch.first).contains(&refused.first)
                && at.elapsed() < MEMORY
        })
    }
}
