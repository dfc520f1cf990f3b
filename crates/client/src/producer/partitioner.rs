//! Which partition a record goes to: by its key's hash as Java's producer or librdkafka does, or, without a key, one
//! partition for a batch's worth of bytes, then another (KIP-794).

use std::fmt;
use std::hash::{BuildHasher, RandomState};

use super::record::RecordView;
use crate::metadata::Topic;

/// A custom partitioner, for [`Producer::with_partitioner`](crate::Producer::with_partitioner).
pub trait Partitioner: Send + Sync + 'static {
    /// Returns the partition for a record that specifies none, or `None` to use the default partitioner.
    /// Called once per record, on the sending task, with no lock held.
    fn partition(&self, record: &RecordView<'_>, topic: &Topic) -> Option<i32>;
}

impl<F: Fn(&RecordView<'_>, &Topic) -> Option<i32> + Send + Sync + 'static> Partitioner for F {
    fn partition(&self, record: &RecordView<'_>, topic: &Topic) -> Option<i32> {
        self(record, topic)
    }
}

impl fmt::Debug for dyn Partitioner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Partitioner")
    }
}

/// The CRC-32 of zlib, by which librdkafka places keys.
pub(super) fn crc32(key: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(key);
    crc.sum()
}

/// Returns Kafka's murmur2 hash of a key.
pub fn murmur2(key: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const M: u32 = 0x5bd1_e995;
    let mut hash = SEED ^ key.len() as u32;
    let (words, rest) = key.as_chunks::<4>();
    for word in words {
        let mut k = u32::from_le_bytes(*word).wrapping_mul(M);
        k ^= k >> 24;
        hash = hash.wrapping_mul(M) ^ k.wrapping_mul(M);
    }
    if !rest.is_empty() {
        for (index, byte) in rest.iter().enumerate() {
            hash ^= u32::from(*byte) << (8 * index);
        }
        hash = hash.wrapping_mul(M);
    }
    hash ^= hash >> 13;
    hash = hash.wrapping_mul(M);
    hash ^ (hash >> 15)
}

/// Returns the partition for a key, given a positive partition count. This is not the hash that maps groups
/// to coordinator partitions.
pub fn partition_for_key(key: &[u8], partitions: i32) -> i32 {
    (murmur2(key) & 0x7fff_ffff) as i32 % partitions.max(1)
}

/// Chooses partitions of one topic for records without a key: stays on one until a batch's worth of bytes went there.
#[derive(Debug)]
pub(crate) struct StickyPartition {
    switch_after_bytes: usize,
    random: RandomState,
    draws: u64,
    /// The partition, and the bytes that went there.
    current: Option<(i32, usize)>,
}

impl StickyPartition {
    pub(crate) fn new(switch_after_bytes: usize) -> StickyPartition {
        StickyPartition {
            switch_after_bytes,
            random: RandomState::new(),
            draws: 0,
            current: None,
        }
    }

    /// The present partition, for a record that goes there if the open batch has room.
    #[inline]
    pub(crate) fn stay(&mut self, bytes: usize) -> Option<i32> {
        let (partition, taken) = self.current.as_mut()?;
        *taken = taken.saturating_add(bytes);
        Some(*partition)
    }

    /// The partition for a record that needs a new batch, and was counted by [`StickyPartition::stay`]: only here does
    /// it change, so that no batch is left half full. The fewer batches are `queued` for one of the `available`, the
    /// likelier it is drawn.
    pub(crate) fn choose(&mut self, available: &[i32], bytes: usize, queued: impl Fn(i32) -> usize) -> i32 {
        if let Some((partition, taken)) = self.current
            && taken <= self.switch_after_bytes
            && available.contains(&partition)
        {
            return partition;
        }
        let previous = self.current.map(|(partition, _)| partition);
        // Of two partitions, always taking the other would load the slower as much.
        let longest = available.iter().map(|it| queued(*it)).max().unwrap_or(0);
        let is_even = available.iter().all(|it| queued(*it) + 1 >= longest);
        let weight = |partition: i32| match is_even && Some(partition) == previous {
            true => 0,
            false => longest + 1 - queued(partition),
        };
        self.draws += 1;
        let total: usize = available.iter().map(|it| weight(*it)).sum();
        let draw = self.random.hash_one(self.draws) as usize % total.max(1);
        let mut reached = 0;
        let drawn = available.iter().find(|it| {
            reached += weight(**it);
            reached > draw
        });
        let partition = drawn.or(available.first()).copied().unwrap_or(0);
        self.current = Some((partition, bytes));
        partition
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn murmur2_agrees_with_java() {
        for (text, hash) in [
            ("21", -973_932_308),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829),
            ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
            ("abc", 479_470_107),
        ] {
            assert_eq!(murmur2(text.as_bytes()) as i32, hash, "{text}");
        }
    }

    #[test]
    fn crc32_is_zlibs() {
        assert_eq!([crc32(b"123456789"), crc32(b"")], [0xcbf4_3926, 0]);
    }

    #[test]
    fn a_partition_with_a_long_queue_is_seldom_drawn() {
        let mut sticky = StickyPartition::new(0);
        let draws = (0..2000).map(|_| sticky.choose(&[0, 1], 1, |it| it as usize * 18));
        let slow = draws.filter(|partition| *partition == 1).count();
        assert!((20..300).contains(&slow), "one in twenty, not {slow} in 2000");
    }

    #[test]
    fn a_key_always_goes_to_the_same_partition_within_range() {
        for n in 0..1000 {
            let key = format!("key {n}");
            let partition = partition_for_key(key.as_bytes(), 7);
            assert!((0..7).contains(&partition));
            assert_eq!(partition, partition_for_key(key.as_bytes(), 7));
        }
    }

    #[test]
    fn records_without_a_key_stay_together_for_a_batch_then_move() {
        let mut sticky = StickyPartition::new(100);
        let available = [0, 1, 2];
        let mut runs = vec![(sticky.choose(&available, 50, |_| 0), 1)];
        for _ in 0..199 {
            sticky.stay(50);
            let partition = sticky.choose(&available, 50, |_| 0);
            match runs.last_mut() {
                Some((last, count)) if *last == partition => *count += 1,
                _ => runs.push((partition, 1)),
            }
        }
        assert!(runs.iter().all(|(_, count)| *count == 2), "{runs:?}");
        let used: std::collections::BTreeSet<i32> = runs.iter().map(|(partition, _)| *partition).collect();
        assert_eq!(used.len(), 3);
    }

    #[test]
    fn a_partition_that_lost_its_leader_is_left_at_once() {
        let mut sticky = StickyPartition::new(1_000_000);
        let first = sticky.choose(&[0, 1], 1, |_| 0);
        let second = sticky.choose(&[1 - first], 1, |_| 0);
        assert_eq!(second, 1 - first);
    }
}
