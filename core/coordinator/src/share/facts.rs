//! What the log says of a share group: one [`ShareFact`] a record, and their sum.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::Uuid;

use crate::consumer::{
    ConsumerFact, ENTRY_BYTES, Facts, GroupEpoch, Holding, PartitionId, Partitions, Subscriber, TargetEpoch,
};

/// Some partitions of a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateTopic {
    /// The topic's name.
    pub name: Arc<str>,
    /// Their indexes.
    pub partitions: BTreeSet<i32>,
}

/// Partitions, by the id of their topic.
pub type StateTopics = BTreeMap<Uuid, StateTopic>;

/// Which partitions have state at the share coordinator. What is about to be done there stands here first, so that nothing is
/// ever there of which the group does not know.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatePartitions {
    /// Those that may have state already.
    pub initializing: StateTopics,
    /// Those that have: only they are assigned.
    pub initialized: StateTopics,
    /// Topics whose partitions may have state still, with their names.
    pub deleting: BTreeMap<Uuid, Arc<str>>,
}

impl StatePartitions {
    /// Whether a partition has state, or is about to.
    pub(super) fn knows(&self, (topic, index): PartitionId) -> bool {
        let has = |topics: &StateTopics| {
            topics
                .get(&topic)
                .is_some_and(|it| it.partitions.contains(&index))
        };
        has(&self.initialized) || has(&self.initializing)
    }

    /// The topics of all three, some of them twice.
    pub(super) fn topics(&self) -> impl Iterator<Item = Uuid> {
        let kept = self.initializing.keys().chain(self.initialized.keys());
        kept.chain(self.deleting.keys()).copied()
    }

    /// How many have state, or are about to.
    pub(super) fn count(&self) -> usize {
        let kept = self.initializing.values().chain(self.initialized.values());
        kept.map(|topic| topic.partitions.len()).sum()
    }

    /// About what it takes in memory, with the longest of names.
    pub(super) fn bytes(&self) -> usize {
        self.count() * ENTRY_BYTES + self.topics().count() * 8 * ENTRY_BYTES
    }
}

/// Puts a partition among others.
pub(super) fn add(topics: &mut StateTopics, name: &Arc<str>, (topic, index): PartitionId) {
    let topic = topics.entry(topic).or_default();
    topic.name = name.clone();
    topic.partitions.insert(index);
}

/// One record of a share group; `None` removes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareFact {
    /// The group's epoch.
    Epoch(Option<GroupEpoch>),
    /// That of its targets.
    TargetEpoch(Option<TargetEpoch>),
    /// A member, by its id: rack, client and topics.
    Member(Arc<str>, Option<Arc<Subscriber>>),
    /// What a member shall have.
    Target(Arc<str>, Option<Arc<Partitions>>),
    /// What a member has: its epochs, and its partitions without any.
    Holding(Arc<str>, Option<Arc<Holding>>),
    /// Which partitions have state.
    Partitions(Option<Arc<StatePartitions>>),
}

/// The sum of a group's records. Clones share their content.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ShareFacts {
    /// Epochs and members, which are a consumer group's with less in them.
    pub(super) roster: Facts,
    partitions: Option<Arc<StatePartitions>>,
    partitions_bytes: usize,
}

impl ShareFacts {
    pub(crate) fn apply(&mut self, fact: ShareFact) {
        let fact = match fact {
            ShareFact::Epoch(it) => ConsumerFact::Epoch(it),
            ShareFact::TargetEpoch(it) => ConsumerFact::TargetEpoch(it),
            ShareFact::Member(id, it) => ConsumerFact::Member(id, it),
            ShareFact::Target(id, it) => ConsumerFact::Target(id, it),
            ShareFact::Holding(id, it) => ConsumerFact::Holding(id, it),
            ShareFact::Partitions(it) => {
                self.partitions_bytes = it.as_deref().map_or(0, StatePartitions::bytes);
                self.partitions = it;
                return;
            }
        };
        self.roster.apply(fact);
    }

    /// Whether no record is left.
    pub(crate) fn is_vacant(&self) -> bool {
        self.roster.is_vacant() && self.partitions.is_none()
    }

    pub(super) fn partitions(&self) -> Arc<StatePartitions> {
        self.partitions.clone().unwrap_or_default()
    }

    pub(super) fn bytes(&self) -> usize {
        self.roster.bytes + self.partitions_bytes
    }

    /// What removes the group, in the order that Apache Kafka's loader insists on.
    pub(super) fn tombstones(&self) -> Vec<ShareFact> {
        let own = |fact| match fact {
            ConsumerFact::Epoch(_) => vec![ShareFact::Partitions(None), ShareFact::Epoch(None)],
            ConsumerFact::TargetEpoch(_) => vec![ShareFact::TargetEpoch(None)],
            ConsumerFact::Member(id, _) => vec![ShareFact::Member(id, None)],
            ConsumerFact::Target(id, _) => vec![ShareFact::Target(id, None)],
            ConsumerFact::Holding(id, _) => vec![ShareFact::Holding(id, None)],
            ConsumerFact::Pattern(..) | ConsumerFact::Topics(_) => Vec::new(),
        };
        self.roster.tombstones().into_iter().flat_map(own).collect()
    }
}
