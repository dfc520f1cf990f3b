//! An ordered map whose clones share their content, and whose changes copy little of it.
//!
//! Entries lie in sorted chunks. A clone copies one pointer; a change to a map that is shared copies the list of chunks,
//! a pointer for some hundred entries, and one chunk. A map that is not shared is changed in place.

use std::borrow::Borrow;
use std::sync::Arc;

/// A chunk with more entries is split.
const CHUNK_MAX: usize = 256;
/// Two neighbours with no more entries together are joined.
const JOIN_MAX: usize = CHUNK_MAX / 2;

type Chunk<K, V> = Arc<Vec<(K, V)>>;

/// The map; see the module.
#[derive(Clone, Debug)]
pub struct SharedMap<K, V> {
    /// No chunk is empty; all keys of one are below all keys of the next.
    chunks: Arc<Vec<Chunk<K, V>>>,
    len: usize,
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> SharedMap<K, V> {
        SharedMap {
            chunks: Arc::default(),
            len: 0,
        }
    }
}

/// Maps are equal when their entries are, however those lie in chunks.
impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &SharedMap<K, V>) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Eq for SharedMap<K, V> {}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// How many entries there are.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (chunk, place) = self.find(key);
        let (_, value) = self.chunks.get(chunk)?.get(place.ok()?)?;
        Some(value)
    }

    /// Whether a key is there.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// The value of a key, to be changed.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (chunk, place) = self.find(key);
        let place = place.ok()?;
        let chunk = Arc::make_mut(Arc::make_mut(&mut self.chunks).get_mut(chunk)?);
        chunk.get_mut(place).map(|(_, value)| value)
    }

    /// Gives a key a value, and returns the one it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let (at, place) = self.find(&key);
        let chunks = Arc::make_mut(&mut self.chunks);
        let Some(chunk) = chunks.get_mut(at) else {
            chunks.push(Arc::new(vec![(key, value)]));
            self.len += 1;
            return None;
        };
        let chunk = Arc::make_mut(chunk);
        match place {
            Ok(place) => chunk.get_mut(place).map(|(_, old)| std::mem::replace(old, value)),
            Err(place) => {
                chunk.insert(place, (key, value));
                self.len += 1;
                if chunk.len() > CHUNK_MAX {
                    let upper = chunk.split_off(CHUNK_MAX / 2);
                    chunks.insert(at + 1, Arc::new(upper));
                }
                None
            }
        }
    }

    /// Takes an entry out.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let (at, place) = self.find(key);
        let place = place.ok()?;
        let chunks = Arc::make_mut(&mut self.chunks);
        let chunk = Arc::make_mut(chunks.get_mut(at)?);
        let entry = chunk.remove(place);
        self.len -= 1;
        if chunk.is_empty() {
            chunks.remove(at);
        } else {
            join(chunks, at);
            join(chunks, at.saturating_sub(1));
        }
        Some(entry)
    }

    /// Keeps the entries that fit.
    pub fn retain(&mut self, fits: impl Fn(&K, &V) -> bool) {
        if self.iter().all(|(key, value)| fits(key, value)) {
            return;
        }
        let chunks = Arc::make_mut(&mut self.chunks);
        for chunk in chunks.iter_mut() {
            if !chunk.iter().all(|(key, value)| fits(key, value)) {
                Arc::make_mut(chunk).retain(|(key, value)| fits(key, value));
            }
        }
        chunks.retain(|chunk| !chunk.is_empty());
        for at in (0..chunks.len()).rev() {
            join(chunks, at);
        }
        self.len = chunks.iter().map(|chunk| chunk.len()).sum();
    }

    /// The entries in order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.chunks
            .iter()
            .flat_map(|chunk| chunk.iter())
            .map(|(key, value)| (key, value))
    }

    /// The entries from a key on, that one included, in order.
    pub fn range_from<Q: Ord + ?Sized>(&self, from: &Q) -> impl Iterator<Item = (&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (at, place) = self.find(from);
        self.iter_at(at, place.unwrap_or_else(|place| place))
    }

    /// The entries from `first` to `last`, both included, in order.
    pub fn between<'a>(
        &'a self,
        first: &K,
        last: &K,
    ) -> impl DoubleEndedIterator<Item = (&'a K, &'a V)> + use<'a, K, V> {
        let ((from, start), (to, end)) = (self.find(first), self.find(last));
        let (start, end) = (
            start.unwrap_or_else(|place| place),
            end.map_or_else(|place| place, |place| place + 1),
        );
        let entries = (from..=to).filter_map(move |at| {
            let chunk = self.chunks.get(at)?;
            chunk.get(if at == from { start } else { 0 }..if at == to { end } else { chunk.len() })
        });
        entries.flatten().map(|(key, value)| (key, value))
    }

    /// The entries in order, but for the first ones, of which `is_before` holds: for a place that has no key at hand.
    pub fn iter_after(&self, is_before: impl Fn(&K) -> bool) -> impl Iterator<Item = (&K, &V)> {
        let begins_before = |chunk: &Chunk<K, V>| chunk.first().is_some_and(|(first, _)| is_before(first));
        let at = self.chunks.partition_point(begins_before).saturating_sub(1);
        let place = self
            .chunks
            .get(at)
            .map_or(0, |chunk| chunk.partition_point(|(key, _)| is_before(key)));
        self.iter_at(at, place)
    }

    fn iter_at(&self, at: usize, place: usize) -> impl Iterator<Item = (&K, &V)> {
        let first = self
            .chunks
            .get(at)
            .and_then(|chunk| chunk.get(place..))
            .unwrap_or_default();
        let rest = self.chunks.get(at.saturating_add(1)..).unwrap_or_default();
        let entries = first.iter().chain(rest.iter().flat_map(|chunk| chunk.iter()));
        entries.map(|(key, value)| (key, value))
    }

    /// The chunk a key belongs into, and its place there; or where it would be inserted.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> (usize, Result<usize, usize>)
    where
        K: Borrow<Q>,
    {
        let begins_at_or_before =
            |chunk: &Chunk<K, V>| chunk.first().is_some_and(|(first, _)| first.borrow() <= key);
        let at = self.chunks.partition_point(begins_at_or_before).saturating_sub(1);
        let place = match self.chunks.get(at) {
            Some(chunk) => chunk.binary_search_by(|(other, _)| other.borrow().cmp(key)),
            None => Err(0),
        };
        (at, place)
    }
}

/// Joins a chunk and the next one, where both are small.
fn join<K: Clone, V: Clone>(chunks: &mut Vec<Chunk<K, V>>, at: usize) {
    let size = |at: usize| chunks.get(at).map(|chunk| chunk.len());
    if let (Some(size), Some(next)) = (size(at), size(at + 1))
        && size + next <= JOIN_MAX
    {
        let next = chunks.remove(at + 1);
        if let Some(chunk) = chunks.get_mut(at) {
            Arc::make_mut(chunk).extend_from_slice(&next);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_range_may_begin_and_end_in_any_chunk() {
        let mut map = SharedMap::default();
        for key in (0..1_000).step_by(2) {
            map.insert(key, ());
        }
        for (first, last) in (-1..1_001).flat_map(|first| [-1, 0, 1, 600].map(|more| (first, first + more))) {
            let expected = (first..=last).filter(|key| map.contains_key(key));
            assert!(
                map.between(&first, &last)
                    .rev()
                    .map(|(key, ())| *key)
                    .eq(expected.rev())
            );
        }
    }

    proptest! {
        #[test]
        fn a_shared_map_holds_what_an_ordinary_one_does(
            steps in proptest::collection::vec((0..100u8, 0..900u16), 0..3000),
            from in 0..900u16,
        ) {
            let (mut shared, mut plain) = (SharedMap::default(), BTreeMap::new());
            let mut earlier = Vec::new();
            for (at, (step, key)) in steps.into_iter().enumerate() {
                match step {
                    99 => {
                        shared.retain(|other, _| other % 3 != key % 3);
                        plain.retain(|other, _| other % 3 != key % 3);
                    }
                    0..33 => prop_assert_eq!(shared.remove(&key).map(|(_, value)| value), plain.remove(&key)),
                    33..66 => prop_assert_eq!(shared.insert(key, at), plain.insert(key, at)),
                    _ => {
                        let (ours, theirs) = (shared.get_mut(&key), plain.get_mut(&key));
                        prop_assert_eq!(ours.map(|value| *value += 1), theirs.map(|value| *value += 1));
                    }
                }
                if at % 500 == 0 {
                    earlier.push((shared.clone(), plain.clone()));
                }
            }
            earlier.push((shared, plain));
            for (shared, plain) in earlier {
                prop_assert_eq!(shared.len(), plain.len());
                prop_assert!(shared.iter().eq(plain.iter()), "a clone does not see later changes");
                prop_assert!(shared.range_from(&from).eq(plain.range(from..)));
                prop_assert_eq!(shared.get(&from), plain.get(&from));
                prop_assert!(shared.chunks.iter().all(|chunk| (1..=CHUNK_MAX).contains(&chunk.len())));
            }
        }
    }

    #[test]
    fn a_change_copies_one_chunk_of_what_is_shared() {
        let mut map = SharedMap::default();
        for key in 0..10_000_u32 {
            map.insert(key, key);
        }
        let before = map.clone();
        *map.get_mut(&5_000).unwrap() = 1;
        let copied = before
            .chunks
            .iter()
            .zip(map.chunks.iter())
            .filter(|(a, b)| !Arc::ptr_eq(a, b));
        assert_eq!(copied.count(), 1);
        assert_eq!((before.get(&5_000), map.get(&5_000)), (Some(&5_000), Some(&1)));
    }

    #[test]
    fn what_is_removed_leaves_no_crumbs() {
        let mut map = SharedMap::default();
        for key in 0..10_000_u32 {
            map.insert(key, ());
        }
        for key in (0..10_000_u32).filter(|key| key % 100 != 0) {
            map.remove(&key);
        }
        assert_eq!(map.len(), 100);
        assert!(map.chunks.len() <= 3, "{} chunks", map.chunks.len());
        assert!(map.iter().map(|(key, ())| *key).eq((0..10_000).step_by(100)));
    }
}
