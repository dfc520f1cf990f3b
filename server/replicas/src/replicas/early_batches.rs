//! Batches that were refused because their partition was not hosted here, remembered until it is.
//!
//! The partition then takes them over, so that the batches behind them do not get in first; see [`super::skipped`]. Kafka
//! instead lets an empty log take only sequence 0 (KAFKA-15591). That fails once another producer has written, and stops
//! producers that go on in a re-created topic.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use model::ProducerId;
use parking_lot::Mutex;

use super::partition::HostedPartition;
use super::skipped::{MEMORY, Sequence};

/// So many pairs of producer and partition are remembered in each of two generations: about 4 MB for one.
const ENTRIES_MAX: usize = 50_000;

/// The first and the latest refused batch, by producer and hash of the partition: a topic name in a request may be long.
type Generation = HashMap<(ProducerId, u64), (Sequence, Sequence)>;

/// See the module.
#[derive(Debug, Default)]
pub struct EarlyBatches {
    hasher: RandomState,
    refused: Mutex<Option<Refused>>,
    /// Appends take no lock to learn that there are none.
    has_any: AtomicBool,
}

/// The older generation is dropped when the newer one is full or [`MEMORY`] old.
#[derive(Debug)]
struct Refused {
    newer: Generation,
    older: Generation,
    turned: Instant,
}

impl EarlyBatches {
    /// Remembers a batch that was refused with a retriable error. `partition` is as the request names it.
    pub fn note(&self, partition: impl Hash, batch: Sequence) {
        let key = (batch.producer_id, self.hasher.hash_one(partition));
        let mut guard = self.refused.lock();
        let refused = guard.get_or_insert_with(|| Refused {
            newer: Generation::new(),
            older: Generation::new(),
            turned: Instant::now(),
        });
        let before = refused.take(key).map(|(first, _)| first);
        let first = before.filter(|first| first.epoch == batch.epoch && first.first < batch.first);
        refused.newer.insert(key, (first.unwrap_or(batch), batch));
        self.has_any.store(true, Ordering::Release);
    }

    /// Tells a partition what a producer was refused before the partition was hosted.
    pub fn hand_over(&self, partition: impl Hash, producer_id: ProducerId, hosted: &HostedPartition) {
        if !self.has_any.load(Ordering::Acquire) {
            return;
        }
        let key = (producer_id, self.hasher.hash_one(partition));
        let mut guard = self.refused.lock();
        let found = guard.as_mut().and_then(|refused| refused.take(key));
        guard.take_if(|refused| refused.newer.is_empty() && refused.older.is_empty());
        self.has_any.store(guard.is_some(), Ordering::Release);
        drop(guard);
        if let Some((first, latest)) = found {
            hosted.refused_for_now(first);
            hosted.refused_for_now(latest);
        }
    }
}

impl Refused {
    fn take(&mut self, key: (ProducerId, u64)) -> Option<(Sequence, Sequence)> {
        let age = self.turned.elapsed();
        if age >= MEMORY || self.newer.len() >= ENTRIES_MAX {
            self.older = std::mem::take(&mut self.newer);
            if age >= 2 * MEMORY {
                self.older = Generation::new();
            }
            self.turned = Instant::now();
        }
        self.newer.remove(&key).or_else(|| self.older.remove(&key))
    }
}
