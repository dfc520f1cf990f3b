//! The records of share groups, and their encoding in Kafka's format.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::Uuid;
use wire::internal::share_groups::{
    ShareGroupCurrentMemberAssignmentKey as HoldingKey,
    ShareGroupCurrentMemberAssignmentValue as HoldingValue, ShareGroupMemberMetadataKey as MemberKey,
    ShareGroupMemberMetadataValue as MemberValue, ShareGroupMetadataKey as EpochKey,
    ShareGroupMetadataValue as EpochValue, ShareGroupStatePartitionMetadataKey as PartitionsKey,
    ShareGroupStatePartitionMetadataValue as PartitionsValue,
    ShareGroupTargetAssignmentMemberKey as TargetKey, ShareGroupTargetAssignmentMemberValue as TargetValue,
    ShareGroupTargetAssignmentMetadataKey as TargetEpochKey,
    ShareGroupTargetAssignmentMetadataValue as TargetEpochValue, TopicInfo, TopicPartition, TopicPartitions,
    TopicPartitionsInfo,
};
use wire::{EncodeError, Keyed};

use super::consumer::{GroupEpoch, PartitionId, Partitions, Subscriber, by_topic, read, write};
use super::fact::{Fact, HeldPartitions, Holding, TargetEpoch};
use super::{DecodeRecordError, Record, RecordBytes, shared, text};
use crate::config::ENTRY_BYTES;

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

/// The partitions with state at the share coordinator. Changes are recorded here first, so no state is ever orphaned.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatePartitions {
    /// Partitions that may already have state.
    pub initializing: StateTopics,
    /// Partitions that have state. Only these are assigned.
    pub initialized: StateTopics,
    /// Topics whose state is being deleted, with their names.
    pub deleting: BTreeMap<Uuid, Arc<str>>,
}

impl StatePartitions {
    /// Whether a partition has state, or is about to.
    pub(crate) fn knows(&self, (topic, index): PartitionId) -> bool {
        let has = |topics: &StateTopics| {
            topics
                .get(&topic)
                .is_some_and(|it| it.partitions.contains(&index))
        };
        has(&self.initialized) || has(&self.initializing)
    }

    /// The topics of all three sets, possibly with duplicates.
    pub(crate) fn topics(&self) -> impl Iterator<Item = Uuid> {
        let kept = self.initializing.keys().chain(self.initialized.keys());
        kept.chain(self.deleting.keys()).copied()
    }

    /// The number of initialized and initializing partitions.
    pub(crate) fn count(&self) -> usize {
        let kept = self.initializing.values().chain(self.initialized.values());
        kept.map(|topic| topic.partitions.len()).sum()
    }

    /// The estimated memory in bytes, assuming the longest topic names.
    pub(crate) fn bytes(&self) -> usize {
        self.count() * ENTRY_BYTES + self.topics().count() * 8 * ENTRY_BYTES
    }
}

/// Adds a partition.
pub(crate) fn add(topics: &mut StateTopics, name: &Arc<str>, (topic, index): PartitionId) {
    let topic = topics.entry(topic).or_default();
    topic.name = name.clone();
    topic.partitions.insert(index);
}

/// One record of a share group. The type-specific record lists the partitions that have state.
pub type ShareFact = Fact<GroupEpoch, Subscriber, Partitions, HeldPartitions, Option<Arc<StatePartitions>>>;

pub(super) fn encode(group: &Arc<str>, fact: &ShareFact) -> Result<RecordBytes, EncodeError> {
    let group_id = text(group);
    match fact {
        ShareFact::Epoch(it) => {
            let value = it.map(|it| EpochValue {
                epoch: it.epoch,
                metadata_hash: it.topics_hash,
            });
            write(&EpochKey { group_id }, value)
        }
        ShareFact::TargetEpoch(it) => {
            let value = it.map(|it| TargetEpochValue {
                assignment_epoch: it.epoch,
                assignment_timestamp: it.timestamp_ms,
            });
            write(&TargetEpochKey { group_id }, value)
        }
        ShareFact::Member(id, it) => {
            let (member_id, value) = (text(id), it.as_deref().map(member_value));
            write(&MemberKey { group_id, member_id }, value)
        }
        ShareFact::Target(id, it) => {
            let (member_id, value) = (text(id), it.as_deref().map(target_value));
            write(&TargetKey { group_id, member_id }, value)
        }
        ShareFact::Holding(id, it) => {
            let (member_id, value) = (text(id), it.as_deref().map(holding_value));
            write(&HoldingKey { group_id, member_id }, value)
        }
        ShareFact::Own(it) => write(&PartitionsKey { group_id }, it.as_deref().map(partitions_value)),
    }
}

/// Decodes a share group record.
pub(super) fn decode(kind: i16, key: &Bytes, value: Option<&Bytes>) -> Result<Record, DecodeRecordError> {
    let (group, fact) = match kind {
        EpochKey::KEY => {
            let (key, it) = read::<EpochKey, EpochValue>(key, value)?;
            let it = it.map(|it| GroupEpoch {
                epoch: it.epoch,
                topics_hash: it.metadata_hash,
            });
            (key.group_id, ShareFact::Epoch(it))
        }
        TargetEpochKey::KEY => {
            let (key, it) = read::<TargetEpochKey, TargetEpochValue>(key, value)?;
            let it = it.map(|it| TargetEpoch {
                epoch: it.assignment_epoch,
                timestamp_ms: it.assignment_timestamp,
            });
            (key.group_id, ShareFact::TargetEpoch(it))
        }
        MemberKey::KEY => {
            let (MemberKey { group_id, member_id }, it) = read(key, value)?;
            (group_id, Fact::Member(shared(&member_id), it.map(member)))
        }
        TargetKey::KEY => {
            let (TargetKey { group_id, member_id }, it) = read(key, value)?;
            (group_id, Fact::Target(shared(&member_id), it.map(target)))
        }
        HoldingKey::KEY => {
            let (HoldingKey { group_id, member_id }, it) = read(key, value)?;
            (group_id, Fact::Holding(shared(&member_id), it.map(holding)))
        }
        PartitionsKey::KEY => {
            let (key, it) = read::<PartitionsKey, _>(key, value)?;
            (key.group_id, ShareFact::Own(it.map(partitions)))
        }
        _ => return Err(DecodeRecordError::Unknown { kind, version: -1 }),
    };
    let group = shared(&group);
    Ok(Record::Share { group, fact })
}

fn member_value(member: &Subscriber) -> MemberValue {
    MemberValue {
        rack_id: member.rack.as_ref().map(text),
        client_id: text(&member.client_id),
        client_host: text(&member.client_host),
        subscribed_topic_names: member.topics.iter().map(text).collect(),
    }
}

fn member(value: MemberValue) -> Arc<Subscriber> {
    Arc::new(Subscriber {
        rack: value.rack_id.as_ref().map(shared),
        client_id: shared(&value.client_id),
        client_host: shared(&value.client_host),
        topics: Arc::new(value.subscribed_topic_names.iter().map(shared).collect()),
        ..Subscriber::default()
    })
}

fn target_value(target: &Partitions) -> TargetValue {
    let topic = |(topic_id, partitions)| TopicPartition { topic_id, partitions };
    TargetValue {
        topic_partitions: by_topic(target).into_iter().map(topic).collect(),
    }
}

fn target(value: TargetValue) -> Arc<Partitions> {
    let topics = value.topic_partitions.iter();
    Arc::new(
        topics
            .flat_map(|it| it.partitions.iter().map(|index| (it.topic_id, *index)))
            .collect(),
    )
}

fn holding_value(holding: &Holding) -> HoldingValue {
    let topic = |(topic_id, partitions)| TopicPartitions { topic_id, partitions };
    HoldingValue {
        member_epoch: holding.epoch,
        previous_member_epoch: holding.previous_epoch,
        state: holding.state as i8,
        assigned_partitions: by_topic(holding.assigned.keys()).into_iter().map(topic).collect(),
    }
}

fn holding(value: HoldingValue) -> Arc<Holding> {
    let topics = value.assigned_partitions.iter();
    let assigned = topics.flat_map(|it| it.partitions.iter().map(|index| ((it.topic_id, *index), 0)));
    Arc::new(Holding {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        assigned: assigned.collect(),
        ..Holding::default()
    })
}

fn partitions_value(partitions: &StatePartitions) -> PartitionsValue {
    let topics = |topics: &StateTopics| {
        let topics = topics.iter().map(|(id, topic)| TopicPartitionsInfo {
            topic_id: *id,
            topic_name: text(&topic.name),
            partitions: topic.partitions.iter().copied().collect(),
        });
        topics.collect()
    };
    let deleting = partitions.deleting.iter().map(|(id, name)| TopicInfo {
        topic_id: *id,
        topic_name: text(name),
    });
    PartitionsValue {
        initializing_topics: topics(&partitions.initializing),
        initialized_topics: topics(&partitions.initialized),
        deleting_topics: deleting.collect(),
    }
}

fn partitions(value: PartitionsValue) -> Arc<StatePartitions> {
    let topics = |written: &[TopicPartitionsInfo]| {
        let mut topics = StateTopics::new();
        for topic in written {
            let name = shared(&topic.topic_name);
            for index in &topic.partitions {
                add(&mut topics, &name, (topic.topic_id, *index));
            }
        }
        topics
    };
    let deleting = value.deleting_topics.iter();
    Arc::new(StatePartitions {
        initializing: topics(&value.initializing_topics),
        initialized: topics(&value.initialized_topics),
        deleting: deleting.map(|it| (it.topic_id, shared(&it.topic_name))).collect(),
    })
}
