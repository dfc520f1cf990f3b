//! The newest offset of each key, in memory that is bounded: an open-addressed table of hashes.

use model::Offset;

use super::key_hash::KeyHasher;

/// Two words of hash, and the offset plus 1: a free place is all zeros, which take no memory until they are written to.
type Place = [u64; 3];

/// What a key takes.
const PLACE_BYTES: usize = size_of::<Place>();

/// Why a key was not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

/// See the module.
pub(super) struct LatestOffsets {
    hasher: KeyHasher,
    places: Vec<Place>,
    /// So many keys may be in it: a full table takes for ever to look into.
    most: usize,
    count: usize,
}

impl LatestOffsets {
    /// A table that takes no more than `bytes`, and no more than it needs for `records`. It is filled up to `load_factor`, with
    /// one key at least.
    pub(super) fn new(hasher: KeyHasher, bytes: usize, load_factor: f64, records: u64) -> LatestOffsets {
        let load_factor = load_factor.clamp(0.01, 0.99);
        let needed = records as f64 / load_factor + 2.0;
        let places = (bytes / PLACE_BYTES).min(needed as usize).max(2);
        LatestOffsets {
            hasher,
            places: vec![[0; 3]; places],
            most: ((places as f64 * load_factor) as usize).max(1),
            count: 0,
        }
    }

    /// Where a hash is, or would be.
    fn find(&self, hash: [u64; 2]) -> usize {
        let count = self.places.len();
        let mut at = (hash[0] % count as u64) as usize;
        // There is always a free place.
        while let Some([low, high, offset]) = self.places.get(at)
            && *offset > 0
            && [*low, *high] != hash
        {
            at = if at + 1 == count { 0 } else { at + 1 };
        }
        at
    }

    /// Notes a record, in order of the offsets.
    pub(super) fn put(&mut self, key: &[u8], offset: Offset) -> Result<(), Full> {
        let hash = self.hasher.hash(key);
        let at = self.find(hash);
        let Some(place) = self.places.get_mut(at) else {
            return Err(Full);
        };
        if place[2] == 0 {
            if self.count >= self.most {
                return Err(Full);
            }
            self.count += 1;
        }
        *place = [hash[0], hash[1], offset.0.unsigned_abs() + 1];
        Ok(())
    }

    /// The newest offset of a key, if it was noted.
    pub(super) fn get(&self, key: &[u8]) -> Option<Offset> {
        if self.count == 0 {
            return None;
        }
        let [_, _, offset] = self.places.get(self.find(self.hasher.hash(key)))?;
        offset.checked_sub(1).map(|offset| Offset(offset.cast_signed()))
    }
}

impl std::fmt::Debug for LatestOffsets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LatestOffsets")
            .field("places", &self.places.len())
            .field("count", &self.count)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(bytes: usize, records: u64) -> LatestOffsets {
        LatestOffsets::new(KeyHasher::new([1, 2]), bytes, 0.9, records)
    }

    #[test]
    fn the_newest_offset_of_each_key_is_found_until_the_table_is_full() {
        let mut latest = table(100 * PLACE_BYTES, u64::MAX);
        for offset in 0..900 {
            let key = (offset % 90).to_string();
            assert_eq!(latest.put(key.as_bytes(), Offset(offset)), Ok(()));
        }
        assert_eq!(latest.put(b"another", Offset(900)), Err(Full));
        assert_eq!(
            latest.put(b"17", Offset(901)),
            Ok(()),
            "a known key takes no room"
        );
        assert_eq!(latest.get(b"17"), Some(Offset(901)));
        assert_eq!(latest.get(b"18"), Some(Offset(828)));
        assert_eq!(latest.get(b"another"), None);
    }

    #[test]
    fn a_table_is_as_large_as_it_has_to_be() {
        assert_eq!(table(1 << 30, 9).places.len(), 12);
        let mut latest = table(1 << 30, 9);
        for offset in 0..9 {
            let key = offset.to_string();
            assert_eq!(latest.put(key.as_bytes(), Offset(offset)), Ok(()));
        }
        // However little it may take, a cleaning gets on.
        let mut least = table(0, 9);
        assert_eq!(least.put(b"a", Offset(0)), Ok(()));
        assert_eq!(least.put(b"b", Offset(1)), Err(Full));
        assert_eq!(least.get(b"b"), None);
    }
}
