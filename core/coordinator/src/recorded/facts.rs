//! The state of a group as replayed from its records, each a [`Fact`].

use std::sync::Arc;

use super::Kind;
use super::subscriptions::Subscriptions;
use crate::config::ENTRY_BYTES;
use crate::record::{ByMember, Fact, Holding, TargetEpoch};

/// The facts of a kind.
pub(crate) type FactOf<K> =
    Fact<<K as Kind>::Epoch, <K as Kind>::Member, <K as Kind>::Target, <K as Kind>::Held, <K as Kind>::Own>;

/// The sum of a group's records. Compaction may leave them in any order, so no part counts on another. Clones share
/// their content.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Facts<K: Kind> {
    pub(crate) epoch: Option<K::Epoch>,
    pub(crate) target_epoch: Option<TargetEpoch>,
    pub(crate) members: ByMember<K::Member>,
    pub(crate) targets: ByMember<K::Target>,
    pub(crate) holdings: ByMember<Holding<K::Held>>,
    /// The sets of names that `members` point to, where they name topics.
    pub(crate) subscriptions: Subscriptions,
    pub(crate) own: K,
    /// About what all that takes in memory.
    pub(crate) bytes: usize,
}

impl<K: Kind> Facts<K> {
    /// Applies a fact to a group that is there for as long as any of its records is.
    pub(crate) fn apply_to(group: &mut Option<Box<Facts<K>>>, fact: FactOf<K>) {
        K::apply(group.get_or_insert_default(), fact);
        group.take_if(|it| {
            it.epoch.is_none() && it.target_epoch.is_none() && it.bytes == 0 && it.own == K::default()
        });
    }

    /// Groups begin at 1: 0 is the epoch of those who join.
    pub(crate) fn group_epoch(&self) -> i32 {
        self.epoch.as_ref().map_or(1, K::number)
    }

    pub(crate) fn assignment_epoch(&self) -> i32 {
        self.target_epoch.map_or(1, |it| it.epoch)
    }

    pub(crate) fn holding(&self, member: &str) -> Arc<Holding<K::Held>> {
        self.holdings.get(member).cloned().unwrap_or_default()
    }

    pub(crate) fn target(&self, member: &str) -> Arc<K::Target> {
        self.targets.get(member).cloned().unwrap_or_default()
    }

    /// What removes the group, in the order that Apache Kafka's loader insists on.
    pub(super) fn tombstones(&self) -> Vec<FactOf<K>> {
        let mut all: Vec<FactOf<K>> = Vec::new();
        all.extend(ids(&self.holdings).map(|id| Fact::Holding(id.clone(), None)));
        all.extend(ids(&self.targets).map(|id| Fact::Target(id.clone(), None)));
        all.push(Fact::TargetEpoch(None));
        all.extend(ids(&self.members).map(|id| Fact::Member(id.clone(), None)));
        all.extend(self.own.tombstones().into_iter().map(Fact::Own));
        all.push(Fact::Epoch(None));
        all
    }
}

fn ids<V>(map: &ByMember<V>) -> impl Iterator<Item = &Arc<str>> {
    map.iter().map(|(id, _)| id)
}

pub(crate) fn put<V>(
    map: &mut ByMember<V>,
    bytes: &mut usize,
    key: Arc<str>,
    value: Option<Arc<V>>,
    weigh: impl Fn(&V) -> usize,
) {
    let fixed = 8 * ENTRY_BYTES + key.len();
    let weight = |value: &Option<Arc<V>>| value.as_ref().map_or(0, |value| fixed + weigh(value));
    *bytes += weight(&value);
    *bytes -= weight(&match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key).map(|(_, value)| value),
    });
}
