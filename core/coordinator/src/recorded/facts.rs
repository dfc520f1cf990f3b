//! What the log says of a group: one [`Fact`] a record, and their sum.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::SharedMap;

use super::Kind;
use crate::consumer::{PartitionId, Subscriptions};

/// About what an entry of a set takes in memory, beside its text.
pub(crate) const ENTRY_BYTES: usize = 48;

/// Partitions, each with the epoch since which a member has had it (KIP-1251).
pub type HeldPartitions = BTreeMap<PartitionId, i32>;

/// How far a member is on the way to its target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MemberState {
    /// It has the target of its epoch.
    #[default]
    Stable = 0,
    /// It has partitions to give up before it gets a new epoch.
    UnrevokedPartitions = 1,
    /// Others still have partitions of its target.
    UnreleasedPartitions = 2,
}

/// What a member has now: partitions, or the tasks of a streams application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holding<H = HeldPartitions> {
    /// The member's epoch.
    pub epoch: i32,
    /// The one it still goes by if an answer was lost.
    pub previous_epoch: i32,
    /// How far it is.
    pub state: MemberState,
    /// What it may work on.
    pub assigned: H,
    /// What it was told to give up. An active task may be assigned as a standby meanwhile.
    pub revoking: H,
}

/// The group epoch that the targets were computed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetEpoch {
    /// The epoch.
    pub epoch: i32,
    /// When, by the wall clock.
    pub timestamp_ms: i64,
}

/// One record of a group that is not classic; `None` removes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact<E, M, T, H, O> {
    /// The group's epoch.
    Epoch(Option<E>),
    /// That of its targets.
    TargetEpoch(Option<TargetEpoch>),
    /// A member, by its id.
    Member(Arc<str>, Option<Arc<M>>),
    /// What a member shall have.
    Target(Arc<str>, Option<Arc<T>>),
    /// What a member has.
    Holding(Arc<str>, Option<Arc<Holding<H>>>),
    /// What only groups of its kind have.
    Own(O),
}

/// The facts of a kind.
pub(crate) type FactOf<K> =
    Fact<<K as Kind>::Epoch, <K as Kind>::Member, <K as Kind>::Target, <K as Kind>::Held, <K as Kind>::Own>;

/// Something of each member, by its id.
pub(crate) type ByMember<V> = SharedMap<Arc<str>, Arc<V>>;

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
