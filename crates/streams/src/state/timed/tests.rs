//! Stores that go by time: against a map, over a restart on the disk, and restored from Java's bytes.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Resources;
use proptest::prelude::*;

use super::*;
use crate::state::engine::{Bounds, Visit, Writes};
use crate::state::{BySession, ByWindow, Engine, MemoryEngine, SessionWindow, StateDir, Stored, WindowStore};

const MINUTE: i64 = 60_000;

fn windows<K, V>(retention_minutes: u64) -> ByWindow<K, V> {
    ByWindow::new(
        Duration::from_millis(10),
        Duration::from_secs(60 * retention_minutes),
    )
}

fn open<S: Stored>(kind: &S, engine: Box<dyn Engine>) -> (SharedStore, S::Store) {
    let store = SharedStore::new("t".into(), Resources::default(), kind.layout(), engine);
    (store.clone(), kind.open(store))
}

fn changelog(store: &SharedStore) -> Vec<Vec<u8>> {
    let mut keys = Vec::new();
    store.write().log_changes(|key, _, _| keys.push(key.to_vec()));
    keys
}

fn values(store: &WindowStore<u8, i64>) -> Vec<i64> {
    let all = store.range(.., .., Order::Ascending).unwrap();
    all.map(|entry| entry.unwrap().1.value).collect()
}

fn key() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(prop::sample::select(&[0_u8, 1, 255][..]), 0..3)
}

fn bound() -> impl Strategy<Value = Bound<Vec<u8>>> {
    prop_oneof![
        Just(Bound::Unbounded),
        key().prop_map(Bound::Included),
        key().prop_map(Bound::Excluded)
    ]
}

proptest! {
    #[test]
    fn ranges_show_what_a_map_has_that_has_not_expired(
        writes in prop::collection::vec((key(), 0..12_i64, any::<Option<i64>>(), any::<bool>()), 1..60),
        (keys, one, from, length) in ((bound(), bound()), key(), 0..30_i64, 0..30_i64),
    ) {
        let (shared, mut store) = open(&windows::<Vec<u8>, i64>(2), Box::<MemoryEngine>::default());
        let (mut model, mut top) = (BTreeMap::new(), -1);
        for (place, (key, jitter, value, commits)) in writes.into_iter().enumerate() {
            let start = (place as i64 / 3 + jitter) * MINUTE / 4;
            top = top.max(start);
            match value {
                Some(value) => store.put(&key, start, &value, start).unwrap(),
                None => store.delete(&key, start, start).unwrap(),
            }
            prop_assert_eq!(store.get(&key, start).unwrap(), value.filter(|_| start > top - 2 * MINUTE));
            model.insert((start / MINUTE, key, start), value);
            if commits {
                shared.write().commit(&[]).unwrap();
                // The task's time is far ahead of the store's.
                shared.write().expire(i64::MAX);
            }
        }
        let starts = from * MINUTE / 4..(from + length) * MINUTE / 4;
        for keys in [keys, (Bound::Included(one.clone()), Bound::Included(one))] {
            let is_wanted = |key: &Vec<u8>, start| keys.contains(key) && starts.contains(&start) && start > top - 2 * MINUTE;
            let wanted = model.iter().filter(|((_, key, start), _)| is_wanted(key, *start));
            let mut wanted: Vec<_> = wanted.filter_map(|((_, key, start), value)| Some((key.clone(), *start, (*value)?))).collect();
            for order in [Order::Ascending, Order::Descending] {
                let found = store.range(keys.clone(), starts.clone(), order).unwrap().map(Result::unwrap);
                let found: Vec<_> = found.map(|(it, value)| (it.key, it.window.start, value.value)).collect();
                prop_assert_eq!(&found, &wanted);
                wanted.reverse();
            }
        }
    }
}

#[test]
fn a_store_on_the_disk_knows_its_time_and_its_sequence_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let dir = StateDir::open(folder.path(), 1 << 20).unwrap();
    let kind = windows::<u8, i64>(1).with_duplicates();
    let (shared, mut store) = open(&kind, dir.engine("s").unwrap());
    store.put(&7, 0, &1, 0).unwrap();
    store.put(&7, MINUTE, &2, 0).unwrap();
    shared.write().commit(b"here").unwrap();
    store.put(&7, 9 * MINUTE, &0, 0).unwrap();
    shared.write().abort();
    assert_eq!(values(&store), [2]);
    drop((shared, store));

    let (shared, mut store) = open(&kind, dir.engine("s").unwrap());
    assert_eq!(values(&store), [2]);
    store.put(&7, MINUTE, &3, 0).unwrap();
    assert_eq!(
        (values(&store), store.get(&7, MINUTE).unwrap()),
        (vec![2, 3], Some(3))
    );
    assert_eq!(
        changelog(&shared),
        [[7, 0, 0, 0, 0, 0, 0, 0xea, 0x60, 0, 0, 0, 3]]
    );
    assert_eq!(shared.read().checkpoint().unwrap(), b"here");
    drop((shared, store));

    // Other segments: nothing would be found where it lies.
    let (shared, store) = open(
        &windows::<u8, i64>(10).with_duplicates(),
        dir.engine("s").unwrap(),
    );
    assert_eq!(
        (values(&store), shared.read().checkpoint().unwrap()),
        (vec![], vec![])
    );
}

#[test]
fn duplicates_go_on_behind_the_restored_ones_though_the_sequence_has_gone_round() {
    let (shared, mut store) = open(
        &windows::<u8, i64>(1).with_duplicates(),
        Box::<MemoryEngine>::default(),
    );
    let logged = |sequence: i32| [&[7][..], &5_i64.to_be_bytes(), &sequence.to_be_bytes()].concat();
    for sequence in [i32::MAX - 1, 2, i32::MAX, 1] {
        shared
            .write()
            .restore(&logged(sequence), Some(&[0; 8]), 5)
            .unwrap();
    }
    changelog(&shared);
    store.put(&7, 5, &1, 5).unwrap();
    assert_eq!((changelog(&shared), values(&store).len()), (vec![logged(3)], 5));
    assert!(shared.write().restore(&[0; 11], None, 0).is_err());
}

#[test]
fn restored_sessions_are_found_by_the_times_that_they_touch() {
    let kind = BySession::<u8, u8>::new(Duration::from_millis(100));
    let (shared, mut store) = open(&kind, Box::<MemoryEngine>::default());
    for (key, start, end) in [
        (1, 0_i64, 20_i64),
        (1, 15, 30),
        (1, 50, 60),
        (2, 55, 55),
        (1, 110, 120),
    ] {
        let logged = [&[key][..], &end.to_be_bytes(), &start.to_be_bytes()].concat();
        shared.write().restore(&logged, Some(&[end as u8]), end).unwrap();
    }
    let ends = |entries: crate::SessionEntries<u8, u8>| entries.map(|it| it.unwrap().1).collect::<Vec<_>>();
    assert_eq!(
        ends(store.fetch(&1, .., Order::Ascending).unwrap()),
        [30, 60, 120]
    );
    assert_eq!(
        ends(store.fetch(&1, 30..=50, Order::Descending).unwrap()),
        [60, 30]
    );
    assert_eq!(
        ends(store.range(.., 31..110, Order::Ascending).unwrap()),
        [60, 55]
    );
    let session = SessionWindow { start: 50, end: 60 };
    assert_eq!(store.get(&1, session).unwrap(), Some(60));
    store.delete(&1, session).unwrap();
    assert_eq!(store.get(&1, session).unwrap(), None);
}

#[test]
fn a_changelog_that_is_ahead_of_the_offsets_hides_nothing_from_what_is_processed_again() {
    let mut segments = Segments::new(Shape::Windows, 10);
    segments.is_indexed = true;
    let (shared, store) = open(
        &ByWindow::<u8, i64>::of(segments, 10),
        Box::<MemoryEngine>::default(),
    );
    for start in [30, 1 << 50] {
        let logged = [&[7][..], &i64::to_be_bytes(start), &[0; 4]].concat();
        shared
            .write()
            .restore(&logged, Some(&start.to_be_bytes()), start)
            .unwrap();
    }
    assert_eq!(values(&store), [1 << 50]);
    store.timed.resume(35);
    assert_eq!(values(&store), [30, 1 << 50]);
    assert_eq!(
        [0, 31].map(|from| store.timed.first_time(from).unwrap()),
        [Some(30), Some(1 << 50)]
    );
}

#[test]
fn changelogs_are_kept_a_day_longer_than_their_stores() {
    let said = |kind: ByWindow<u8, u8>| {
        let configs = kind.layout().changelog_configs().into_iter();
        configs
            .map(|(key, value)| format!("{key}={value}"))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        said(windows(1)),
        ["cleanup.policy=compact,delete", "retention.ms=86460000"]
    );
    assert_eq!(
        said(windows(1).with_duplicates()),
        ["cleanup.policy=delete", "retention.ms=86460000"]
    );
}

/// Reads through to the partitions of a store, as a query does.
struct Partitions([SharedStore; 2]);

impl Engine for Partitions {
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result {
        for part in &self.0 {
            let found = part
                .read()
                .get(key, |it| Ok([&it.timestamp.to_be_bytes(), it.value].concat()))?;
            found.iter().for_each(|bytes| visit(bytes));
        }
        Ok(())
    }

    fn scan(&self, (first, last): Bounds<'_>, order: Order, visit: Visit<'_>) -> Result {
        let pages = |part: &SharedStore| {
            Pages::new(
                part.clone(),
                first.map(<[u8]>::to_vec),
                last.map(<[u8]>::to_vec),
                order,
            )
        };
        let mut all = self
            .0
            .iter()
            .flat_map(pages)
            .collect::<Result<BTreeMap<_, _>>>()?
            .into_iter();
        while let Some((key, it)) = order.next(&mut all)
            && visit(&key, &[&it.timestamp.to_be_bytes(), &it.value[..]].concat()).is_continue()
        {}
        Ok(())
    }

    fn apply(&mut self, _: Writes<'_>, _: &[u8]) -> Result {
        unreachable!("it is only read")
    }

    fn checkpoint(&self) -> Result<Vec<u8>> {
        Ok(Vec::new())
    }

    fn expire(&mut self, _: &[u8]) {}

    fn clear(&mut self) -> Result {
        unreachable!("it is only read")
    }
}

#[test]
fn a_view_of_several_partitions_goes_by_the_present_time_of_each() {
    let kind = windows::<u8, i64>(1);
    let [(one, mut fast), (other, mut slow)] = [(); 2].map(|()| open(&kind, Box::<MemoryEngine>::default()));
    fast.put(&1, 5, &1, 5).unwrap();
    slow.put(&2, 5, &2, 5).unwrap();
    one.write().commit(&[]).unwrap();
    let (_, mut view) = open(&kind, Box::new(Partitions([one, other])));
    assert_eq!(values(&view), [1, 2]);
    fast.put(&1, MINUTE + 5, &3, 5).unwrap();
    assert_eq!(values(&view), [2, 3]);
    let found = [(1, 5), (2, 5), (1, MINUTE + 5)].map(|(key, start)| view.get(&key, start).unwrap());
    assert_eq!(found, [None, Some(2), Some(3)]);
}
