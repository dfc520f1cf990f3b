//! One side of a join: its store, and before it a bounded memory of the latest records, by the hashes of their keys.
//!
//! Every record looks for partners in the other side, and a range costs microseconds on the disk even where it is empty.
//! The memory knows from which time on it has every record; only a range that begins earlier goes to the store.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::ops::{ControlFlow, Range, RangeInclusive};

use crate::error::Result;
use crate::state::{Order, Slot, Timed};

/// How many records are remembered: 40 bytes each.
const RECORDS_MAX: usize = 1 << 17;
/// How much of their keys and values; those of the older ones are read from the store, if they are wanted.
const BYTES_MAX: usize = 2 << 20;
/// So many single reads cost about as much as one range.
const READS_MAX: usize = 4;
/// The lengths of a key and a value, which stand before them.
const LENGTHS_BYTES: usize = 8;

/// The partners of a record, in the order of their times and then of their coming.
#[derive(Default)]
pub(super) struct Partners {
    /// Without a range where the value is still to be read.
    found: Vec<(Slot, Option<Range<usize>>)>,
    bytes: Vec<u8>,
}

impl Partners {
    /// The time and the value of each.
    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (i64, &[u8])> {
        let found = self.found.iter();
        found.map(|(slot, range)| (slot.time, &self.bytes[range.clone().unwrap_or_default()]))
    }

    fn clear(&mut self) {
        self.found.clear();
        self.bytes.clear();
        self.bytes.shrink_to(BYTES_MAX);
    }
}

fn append(bytes: &mut Vec<u8>, value: &[u8]) -> Range<usize> {
    bytes.extend_from_slice(value);
    bytes.len() - value.len()..bytes.len()
}

pub(super) struct History {
    pub(super) timed: Timed,
    recent: Recent,
}

impl History {
    /// Remembers records until one comes that is `span` newer.
    pub(super) fn new(timed: Timed, span: i64) -> History {
        let recent = Recent::new(span, RECORDS_MAX, BYTES_MAX);
        History { timed, recent }
    }

    /// Before the first record: yields the newest timestamp in the store, or the task's time where that is earlier.
    pub(super) fn resume(&mut self, time: i64) -> i64 {
        let top = self.timed.resume(time).top;
        self.recent.complete_from = top.saturating_add(1);
        top.min(time)
    }

    /// Keeps the key and the value that are selected; false where they have expired.
    pub(super) fn keep(&mut self, time: i64) -> Result<bool> {
        let slot = self.timed.put_selected(Slot::at(time), time)?;
        if let Some(slot) = slot {
            self.recent.push(self.timed.key(), self.timed.value(), slot);
        }
        Ok(slot.is_some())
    }

    /// Finds what the selected key has in a range of times.
    pub(super) fn find(&mut self, times: RangeInclusive<i64>, partners: &mut Partners) -> Result {
        let times = self.timed.oldest().max(*times.start())..=*times.end();
        partners.clear();
        if self.recent.find(self.timed.key(), &times, partners) {
            let Partners { found, bytes } = partners;
            for (slot, range) in found.iter_mut().filter(|(_, range)| range.is_none()) {
                *range = self
                    .timed
                    .read(*slot, |_, stamped| Ok(append(bytes, stamped.value)))?;
            }
            // What the store lacks was another key's, of the same hash.
            found.retain(|(_, range)| range.is_some());
            return Ok(());
        }
        partners.clear();
        self.timed.visit(times, Order::Ascending, &mut |slot, stamped| {
            partners
                .found
                .push((slot, Some(append(&mut partners.bytes, stamped.value))));
            ControlFlow::Continue(())
        })
    }
}

struct Entry {
    time: i64,
    /// Where its bytes begin, of all that were ever kept; `u64::MAX` where they never were.
    place: u64,
    sequence: u32,
    hash: u32,
    /// How many entries back the one before it in its bucket is; 0 where there is none.
    back: u32,
    /// How much newer the newest record was when it came; `u32::MAX` is any more.
    lag: u32,
}

/// Records in the order of their coming, chained by bucket from the newest back.
struct Recent {
    entries: VecDeque<Entry>,
    /// The number of the first entry. They count from 1.
    first: u64,
    /// The number of each bucket's last entry; a power of two of them.
    buckets: Vec<u64>,
    hasher: RandomState,
    /// The earlier and the present half of the bytes, each with the place at which it begins.
    halves: [(u64, Vec<u8>); 2],
    newest: i64,
    /// It has every record of the store from this time on.
    complete_from: i64,
    span: i64,
    records_max: usize,
    half_bytes: usize,
}

impl Recent {
    fn new(span: i64, records_max: usize, bytes_max: usize) -> Recent {
        Recent {
            entries: VecDeque::new(),
            first: 1,
            buckets: vec![0],
            hasher: RandomState::new(),
            halves: Default::default(),
            newest: -1,
            complete_from: 0,
            span,
            records_max,
            half_bytes: bytes_max / 2,
        }
    }

    fn push(&mut self, key: &[u8], value: &[u8], slot: Slot) {
        self.newest = self.newest.max(slot.time);
        while let Some(oldest) = self.entries.front()
            && (self.entries.len() >= self.records_max || self.newest - oldest.time > self.span)
        {
            self.complete_from = self.complete_from.max(oldest.time.saturating_add(1));
            self.entries.pop_front();
            self.first += 1;
        }
        let entry = Entry {
            time: slot.time,
            place: self.keep_bytes(key, value),
            sequence: slot.tail as u32,
            hash: self.hasher.hash_one(key) as u32,
            back: 0,
            lag: u32::try_from(self.newest - slot.time).unwrap_or(u32::MAX),
        };
        self.entries.push_back(entry);
        if self.entries.len() <= self.buckets.len() {
            return self.link(self.entries.len() - 1);
        }
        self.buckets = vec![0; self.buckets.len() * 2];
        (0..self.entries.len()).for_each(|index| self.link(index));
    }

    fn link(&mut self, index: usize) {
        let (number, entry) = (self.first + index as u64, &mut self.entries[index]);
        let bucket = entry.hash as usize & (self.buckets.len() - 1);
        let before = std::mem::replace(&mut self.buckets[bucket], number);
        entry.back = if before < self.first {
            0
        } else {
            (number - before) as u32
        };
    }

    fn keep_bytes(&mut self, key: &[u8], value: &[u8]) -> u64 {
        let length = LENGTHS_BYTES + key.len() + value.len();
        if length > self.half_bytes {
            return u64::MAX;
        }
        let (start, present) = &self.halves[1];
        let place = start + present.len() as u64;
        // A half whose records are all forgotten is used again before the other grows.
        let is_earlier_unused = self.entries.front().is_none_or(|oldest| oldest.place >= *start);
        if is_earlier_unused || present.len() + length > self.half_bytes {
            self.halves.swap(0, 1);
            self.halves[1].0 = place;
            self.halves[1].1.clear();
        }
        let present = &mut self.halves[1].1;
        for part in [
            &(key.len() as u32).to_ne_bytes(),
            &(value.len() as u32).to_ne_bytes(),
            key,
            value,
        ] {
            present.extend_from_slice(part);
        }
        place
    }

    /// The key and the value at a place, unless they are gone.
    fn bytes_at(&self, place: u64) -> Option<(&[u8], &[u8])> {
        let (start, half) = self.halves.iter().rfind(|(start, _)| *start <= place)?;
        let (key_length, rest) = half
            .get(usize::try_from(place - start).ok()?..)?
            .split_first_chunk()?;
        let (value_length, rest) = rest.split_first_chunk()?;
        let (key, rest) = rest.split_at_checked(u32::from_ne_bytes(*key_length) as usize)?;
        Some((key, rest.get(..u32::from_ne_bytes(*value_length) as usize)?))
    }

    /// Finds a key's records, and perhaps others whose values are gone; false where the store knows better.
    fn find(&self, key: &[u8], times: &RangeInclusive<i64>, partners: &mut Partners) -> bool {
        if *times.start() < self.complete_from {
            return false;
        }
        let hash = self.hasher.hash_one(key) as u32;
        let (mut number, mut reads) = (self.buckets[hash as usize & (self.buckets.len() - 1)], 0);
        while let Some(index) = number.checked_sub(self.first) {
            let entry = &self.entries[index as usize];
            if entry.hash == hash && times.contains(&entry.time) {
                let slot = Slot {
                    time: entry.time,
                    tail: entry.sequence.into(),
                };
                match self.bytes_at(entry.place) {
                    Some((other, _)) if other != key => {}
                    Some((_, value)) => partners
                        .found
                        .push((slot, Some(append(&mut partners.bytes, value)))),
                    None if reads == READS_MAX => return false,
                    None => {
                        reads += 1;
                        partners.found.push((slot, None));
                    }
                }
            }
            let are_the_rest_older =
                entry.lag < u32::MAX && entry.time + i64::from(entry.lag) < *times.start();
            if entry.back == 0 || are_the_rest_older {
                break;
            }
            number -= u64::from(entry.back);
        }
        partners.found.reverse();
        partners.found.sort_by_key(|(slot, _)| slot.time);
        true
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;
    use crate::state::{ByWindow, MemoryEngine, SharedStore, Stored};

    proptest! {
        #[test]
        fn partners_are_the_same_however_little_is_remembered(
            records in prop::collection::vec((0..3_u8, 0..30_i64, 0..40_usize), 1..120),
            (span, records_max, bytes_max) in (0..80_i64, 1..64_usize, 0..400_usize),
        ) {
            let kind = ByWindow::<u8, Vec<u8>>::new(Duration::ZERO, Duration::MAX).with_duplicates();
            let engine = Box::<MemoryEngine>::default();
            let store = SharedStore::new(Arc::from("t"), Default::default(), kind.layout(), engine);
            let mut history = History {
                timed: kind.open(store.clone()).timed,
                recent: Recent::new(span, records_max, bytes_max),
            };
            let (mut kept, mut partners) = (Vec::new(), Partners::default());
            for (place, (key, jitter, length)) in records.into_iter().enumerate() {
                let (time, value) = (place as i64 + jitter, vec![place as u8; length]);
                history.timed.select(&key).unwrap();
                history.timed.select_value(&value).unwrap();
                prop_assert!(history.keep(time).unwrap());
                kept.push((key, time, value));
                if jitter % 7 == 0 {
                    store.write().commit(&[]).unwrap();
                }
                let times = time - 15..=time + 5;
                history.find(times.clone(), &mut partners).unwrap();
                let wanted = kept.iter().filter(|it| it.0 == key && times.contains(&it.1));
                let mut wanted: Vec<_> = wanted.map(|it| (it.1, &it.2[..])).collect();
                wanted.sort_by_key(|it| it.0);
                prop_assert_eq!(partners.iter().collect::<Vec<_>>(), wanted);
                prop_assert!(history.recent.entries.len() <= records_max);
                prop_assert!(history.recent.halves.iter().all(|half| half.1.len() <= bytes_max / 2));
            }
        }
    }
}
