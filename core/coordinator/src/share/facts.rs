//! What the log says of a share group: one [`ShareFact`] a record, and their sum.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::Uuid;

use crate::consumer::{GroupEpoch, PartitionId, Partitions, Subscriber};
use crate::recorded::{ENTRY_BYTES, Fact, Facts, HeldPartitions};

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

/// One record of a share group: a consumer group's with less in it. Its own says which partitions have state.
pub type ShareFact = Fact<GroupEpoch, Subscriber, Partitions, HeldPartitions, Option<Arc<StatePartitions>>>;

/// The kind of share groups, and what only they record.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Shares {
    pub(super) partitions: Option<Arc<StatePartitions>>,
}

impl Facts<Shares> {
    pub(super) fn partitions(&self) -> Arc<StatePartitions> {
        self.own.partitions.clone().unwrap_or_default()
    }
}
