//! Interns the subscriptions of a group's members. Equal sets of topic names share one allocation and are compared by address, so
//! 10,000 members with the same 5,000 topics cost as much memory and time as one.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use model::SharedMap;

use crate::record::{Subscriber, TopicNames, names_bytes};

/// A set of topic names that is compared by address first.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Names(Arc<TopicNames>);

impl Ord for Names {
    fn cmp(&self, other: &Names) -> Ordering {
        match Arc::ptr_eq(&self.0, &other.0) {
            true => Ordering::Equal,
            false => self.0.cmp(&other.0),
        }
    }
}

impl PartialOrd for Names {
    fn partial_cmp(&self, other: &Names) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The sorted indexes of members with the same subscription.
pub(crate) type Circle = Arc<[usize]>;

/// The distinct subscriptions of a group. Clones share their content.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Subscriptions {
    /// Each set, with its member count.
    sets: SharedMap<Names, (Arc<TopicNames>, usize)>,
}

impl Subscriptions {
    /// The interned set that equals `names`, if any.
    pub(crate) fn find(&self, names: &Arc<TopicNames>) -> Option<&Arc<TopicNames>> {
        self.sets.get(&Names(names.clone())).map(|(kept, _)| kept)
    }

    /// The number of distinct sets.
    pub(crate) fn len(&self) -> usize {
        self.sets.len()
    }

    /// All topic names, possibly with duplicates.
    pub(crate) fn names(&self) -> impl Iterator<Item = &Arc<str>> {
        self.sets.iter().flat_map(|(names, _)| names.0.iter())
    }

    /// Adds a member's subscription. Returns the interned set and the bytes added.
    pub(crate) fn add(&mut self, names: &Arc<TopicNames>) -> (Arc<TopicNames>, usize) {
        let key = Names(names.clone());
        if let Some((kept, count)) = self.sets.get_mut(&key) {
            *count += 1;
            return (kept.clone(), 0);
        }
        self.sets.insert(key, (names.clone(), 1));
        (names.clone(), names_bytes(names))
    }

    /// Removes a member's subscription. Returns the bytes freed.
    pub(crate) fn remove(&mut self, names: &Arc<TopicNames>) -> usize {
        let key = Names(names.clone());
        match self.sets.get_mut(&key) {
            Some((_, count)) if *count > 1 => {
                *count -= 1;
                0
            }
            _ => self.sets.remove(&key).map_or(0, |_| names_bytes(names)),
        }
    }

    /// Each set, with the indexes of the members that have it.
    pub(crate) fn circles<'a>(
        &self,
        members: impl Iterator<Item = &'a Subscriber>,
    ) -> impl Iterator<Item = (&TopicNames, Vec<usize>)> {
        let mut places: BTreeMap<*const TopicNames, Vec<usize>> = BTreeMap::new();
        for (place, member) in members.enumerate() {
            places.entry(Arc::as_ptr(&member.topics)).or_default().push(place);
        }
        // Ordered by name, because addresses differ between runs.
        self.sets
            .iter()
            .filter_map(move |(names, _)| Some((&*names.0, places.remove(&Arc::as_ptr(&names.0))?)))
    }
}

/// Groups the results of `find` by the members that subscribe to them. Calls `find` once per name.
pub(crate) fn by_readers<'a, T>(
    subscribed: impl Iterator<Item = (&'a TopicNames, Vec<usize>)>,
    find: impl Fn(&str) -> Option<T>,
) -> Vec<(Vec<Circle>, Vec<T>)> {
    let mut circles: Vec<Circle> = Vec::new();
    let mut readers: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (names, members) in subscribed {
        for name in names {
            readers.entry(name).or_default().push(circles.len());
        }
        circles.push(members.into());
    }
    let mut pools: BTreeMap<Vec<usize>, Vec<T>> = BTreeMap::new();
    for (name, readers) in readers {
        if let Some(found) = find(name) {
            pools.entry(readers).or_default().push(found);
        }
    }
    let members = |readers: Vec<usize>| readers.iter().map(|circle| circles[*circle].clone()).collect();
    pools
        .into_iter()
        .map(|(readers, found)| (members(readers), found))
        .collect()
}
