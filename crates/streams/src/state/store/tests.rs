//! Both engines under a store, against a map.

use std::path::{Path, PathBuf};

use proptest::prelude::*;

use super::*;
use crate::state::{KeyValue, MemoryEngine, StateDir, Stored};

fn store_on(engine: Box<dyn Engine>) -> SharedStore {
    let layout = KeyValue::<String, String>::new().layout();
    SharedStore::new("t".into(), Resources::default(), layout, engine)
}

fn all(
    store: &SharedStore,
    first: Bound<Vec<u8>>,
    last: Bound<Vec<u8>>,
    order: Order,
) -> Vec<(Vec<u8>, Vec<u8>)> {
    let pages = Pages::new(store.clone(), first, last, order).map(Result::unwrap);
    pages.map(|(key, found)| (key, found.value)).collect()
}

#[derive(Clone, Debug)]
enum Step {
    Put(Vec<u8>, Option<Vec<u8>>),
    Commit,
    Persist,
    Abort,
    Scan(Bound<Vec<u8>>, Bound<Vec<u8>>),
}

fn step() -> impl Strategy<Value = Step> {
    let bytes = || prop::collection::vec(0..3_u8, 0..3);
    let bound = || {
        prop_oneof![
            Just(Bound::Unbounded),
            bytes().prop_map(Bound::Included),
            bytes().prop_map(Bound::Excluded)
        ]
    };
    prop_oneof![
        8 => (bytes(), prop::option::of(bytes())).prop_map(|(key, value)| Step::Put(key, value)),
        2 => Just(Step::Commit),
        1 => Just(Step::Persist),
        1 => Just(Step::Abort),
        4 => (bound(), bound()).prop_map(|(first, last)| Step::Scan(first, last)),
    ]
}

fn follow(store: &SharedStore, steps: Vec<Step>) {
    let (mut now, mut committed) = (BTreeMap::new(), BTreeMap::new());
    for step in steps {
        match step {
            Step::Put(key, value) => {
                let had = store.read().get(&key, |found| Ok(found.value.to_vec())).unwrap();
                store.write().put(&key, value.as_deref(), 1).unwrap();
                let expected = match value {
                    Some(value) => now.insert(key, value),
                    None => now.remove(&key),
                };
                assert_eq!(had, expected);
            }
            Step::Commit => {
                store.write().commit(b"c").unwrap();
                committed = now.clone();
            }
            Step::Persist => store.write().persist().unwrap(),
            Step::Abort => {
                store.write().abort();
                now = committed.clone();
            }
            Step::Scan(first, last) => {
                let bounds = (first.clone(), last.clone());
                let within = |(key, _): &(Vec<u8>, _)| std::ops::RangeBounds::contains(&bounds, key);
                let mut expected: Vec<_> = now.clone().into_iter().filter(within).collect();
                assert_eq!(
                    all(store, first.clone(), last.clone(), Order::Ascending),
                    expected
                );
                expected.reverse();
                assert_eq!(all(store, first, last, Order::Descending), expected);
            }
        }
    }
}

#[test]
fn a_store_is_a_map_with_commits_on_either_engine() {
    let folder = tempfile::tempdir().unwrap();
    let on_disk = store_on(
        StateDir::open(folder.path(), 1 << 20)
            .unwrap()
            .engine("s")
            .unwrap(),
    );
    proptest!(ProptestConfig::with_cases(24), |(steps in prop::collection::vec(step(), 0..120))| {
        follow(&store_on(Box::<MemoryEngine>::default()), steps.clone());
        on_disk.write().clear().unwrap();
        follow(&on_disk, steps);
    });
}

#[test]
fn a_disk_keeps_what_was_committed_with_its_checkpoint_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let open = || {
        store_on(
            StateDir::open(folder.path(), 1 << 20)
                .unwrap()
                .engine("s")
                .unwrap(),
        )
    };
    let store = open();
    assert_eq!(store.read().checkpoint().unwrap(), b"");
    for number in 0..600_u16 {
        store.write().put(&number.to_be_bytes(), Some(b"v"), 1).unwrap();
    }
    store.write().commit(b"600").unwrap();
    store.write().put(b"uncommitted", Some(b"v"), 1).unwrap();
    let refusal = StateDir::open(folder.path(), 1 << 20).err().unwrap().to_string();
    assert!(refusal.contains("its own state.dir"), "{refusal}");
    drop(store);
    let store = open();
    assert_eq!(store.read().checkpoint().unwrap(), b"600");
    for order in [Order::Ascending, Order::Descending] {
        assert_eq!(all(&store, Bound::Unbounded, Bound::Unbounded, order).len(), 600);
    }
}

/// Every path below `dir` with its content, or `None` for a directory. Parents come first.
fn contents(dir: &Path) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let mut all = BTreeMap::new();
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            all.extend(contents(&path));
            all.insert(path, None);
        } else if let Ok(content) = std::fs::read(&path) {
            all.insert(path, Some(content));
        }
    }
    all
}

/// Copies a directory as it was at one instant, as a crash leaves it. fjall compacts in the background, so a single
/// pass can find a version without its tables; two equal passes cannot.
fn copy(from: &Path, to: &Path) {
    let (mut before, mut now) = (contents(from), contents(from));
    while before != now {
        (before, now) = (now, contents(from));
    }
    for (path, content) in now {
        let path = to.join(path.strip_prefix(from).unwrap());
        match content {
            Some(content) => std::fs::write(path, content).unwrap(),
            None => std::fs::create_dir(path).unwrap(),
        }
    }
}

#[test]
fn a_crash_leaves_the_last_table_with_its_checkpoint_also_after_a_clearing() {
    let (folder, crashed) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let open = |path: &Path| store_on(StateDir::open(path, 1 << 20).unwrap().engine("s").unwrap());
    let store = open(folder.path());
    let commit = |key: &[u8], bytes: usize| {
        store.write().put(key, Some(&vec![0; bytes]), 1).unwrap();
        store.write().commit(key).unwrap();
    };
    commit(b"cleared", 2 << 20);
    store.write().clear().unwrap();
    commit(b"small", 1);
    commit(b"too much for the memory", 2 << 20);
    commit(b"gathered", 1);
    // No engine is dropped, as in a crash; the copy has no lock.
    copy(folder.path(), crashed.path());
    let store = open(crashed.path());
    assert_eq!(store.read().checkpoint().unwrap(), b"too much for the memory");
    let keys = all(&store, Bound::Unbounded, Bound::Unbounded, Order::Ascending);
    assert!(
        keys.iter()
            .map(|(key, _)| &key[..])
            .eq([&b"small"[..], b"too much for the memory"])
    );
}

#[test]
fn the_changelog_gets_each_key_once_and_again_only_after_a_change() {
    let store = store_on(Box::<MemoryEngine>::default());
    let mut store = store.write();
    let logged = |store: &mut Store| {
        let mut all = Vec::new();
        store.log_changes(|key, value, timestamp| all.push((key[0], value.map(|it| it[0]), timestamp)));
        all
    };
    assert_eq!(store.put(b"a", Some(b"1"), 1).unwrap(), Touched::First);
    assert_eq!(store.put(b"a", Some(b"2"), 2).unwrap(), Touched::Again);
    store.put(b"b", None, 3).unwrap();
    assert_eq!(logged(&mut store), [(b'a', Some(b'2'), 2), (b'b', None, 3)]);
    assert_eq!(store.put(b"a", Some(b"3"), 4).unwrap(), Touched::First);
    assert_eq!(logged(&mut store), [(b'a', Some(b'3'), 4)]);
}

#[test]
fn a_key_that_no_engine_takes_is_refused_and_never_found() {
    let folder = tempfile::tempdir().unwrap();
    let store = store_on(
        StateDir::open(folder.path(), 1 << 20)
            .unwrap()
            .engine("s")
            .unwrap(),
    );
    let long = vec![1; 70_000];
    assert!(store.write().put(&long, Some(b"v"), 1).is_err());
    assert_eq!(store.read().get(&long, |_| Ok(())).unwrap(), None);
    assert!(all(&store, Bound::Included(long), Bound::Unbounded, Order::Ascending).is_empty());
}
