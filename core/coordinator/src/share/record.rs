//! The facts of share groups from and to Apache Kafka's bytes.

use std::sync::Arc;

use bytes::Bytes;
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

use super::facts::add;
use super::{ShareFact, StatePartitions, StateTopics};
use crate::consumer::record::{read, write};
use crate::consumer::{GroupEpoch, Partitions, Subscriber, by_topic};
use crate::record::{DecodeRecordError, Record, RecordBytes, shared, text};
use crate::recorded::{Fact, Holding, TargetEpoch};

pub(crate) fn encode(group: &Arc<str>, fact: &ShareFact) -> Result<RecordBytes, EncodeError> {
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

/// A record of one of the kinds of share groups.
pub(crate) fn decode(kind: i16, key: &Bytes, value: Option<&Bytes>) -> Result<Record, DecodeRecordError> {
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
