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
use wire::{EncodeError, Keyed, Str};

use super::codec::{Decoded, group_codec};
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

group_codec!(ShareFact, Share);

fn encode_own(group_id: Str, it: &Option<Arc<StatePartitions>>) -> Result<RecordBytes, EncodeError> {
    write(&PartitionsKey { group_id }, it.as_deref().map(partitions_value))
}

fn decode_own(kind: i16, key: &Bytes, value: Option<&Bytes>) -> Decoded<ShareFact> {
    let read = (kind == PartitionsKey::KEY)
        .then(|| read(key, value))
        .transpose()?;
    Ok(read.map(|(PartitionsKey { group_id }, it)| (group_id, Fact::Own(it.map(partitions)))))
}

fn epoch_value(it: &GroupEpoch) -> EpochValue {
    EpochValue {
        epoch: it.epoch,
        metadata_hash: it.topics_hash,
    }
}

fn epoch(it: EpochValue) -> GroupEpoch {
    GroupEpoch {
        epoch: it.epoch,
        topics_hash: it.metadata_hash,
    }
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
