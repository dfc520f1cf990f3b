//! The sets of names that the members of a group subscribe to. Each is kept once and known by its address, so that ten thousand
//! members with the same five thousand names cost what one does: in memory, and in time.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use model::SharedMap;

use super::facts::{Subscriber, TopicNames, names_bytes};

/// A set of names that need not be read to be found equal to itself.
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

/// The places of members that subscribe to the same, in order.
pub(crate) type Circle = Arc<[usize]>;

/// See the module. Clones share their content.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Subscriptions {
    /// Each set, and how many have it.
    sets: SharedMap<Names, (Arc<TopicNames>, usize)>,
}

impl Subscriptions {
    /// The equal set that is kept, if any.
    pub(crate) fn find(&self, names: &Arc<TopicNames>) -> Option<&Arc<TopicNames>> {
        self.sets.get(&Names(names.clone())).map(|(kept, _)| kept)
    }

    /// How many different ones there are.
    pub(crate) fn len(&self) -> usize {
        self.sets.len()
    }

    /// The names of all, some of them more than once.
    pub(crate) fn names(&self) -> impl Iterator<Item = &Arc<str>> {
        self.sets.iter().flat_map(|(names, _)| names.0.iter())
    }

    /// One more member has these. Yields the set that it is to hold, and the bytes that this has added.
    pub(super) fn add(&mut self, names: &Arc<TopicNames>) -> (Arc<TopicNames>, usize) {
        let key = Names(names.clone());
        if let Some((kept, count)) = self.sets.get_mut(&key) {
            *count += 1;
            return (kept.clone(), 0);
        }
        self.sets.insert(key, (names.clone(), 1));
        (names.clone(), names_bytes(names))
    }

    /// One member less has these. Yields the bytes that this has freed.
    pub(super) fn remove(&mut self, names: &Arc<TopicNames>) -> usize {
        let key = Names(names.clone());
        match self.sets.get_mut(&key) {
            Some((_, count)) if *count > 1 => {
                *count -= 1;
                0
            }
            _ => self.sets.remove(&key).map_or(0, |_| names_bytes(names)),
        }
    }

    /// Each set with the places of those among the group's members who have it.
    pub(crate) fn circles<'a>(
        &self,
        members: impl Iterator<Item = &'a Subscriber>,
    ) -> impl Iterator<Item = (&TopicNames, Vec<usize>)> {
        let mut places: BTreeMap<*const TopicNames, Vec<usize>> = BTreeMap::new();
        for (place, member) in members.enumerate() {
            places.entry(Arc::as_ptr(&member.topics)).or_default().push(place);
        }
        // In the order of the names: that of addresses is another in each run.
        self.sets
            .iter()
            .filter_map(move |(names, _)| Some((&*names.0, places.remove(&Arc::as_ptr(&names.0))?)))
    }
}

/// What `find` makes of each name, by the circles that subscribe to it. It is asked once a name.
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
