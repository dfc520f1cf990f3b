//! The records of consumer groups, and their encoding in Kafka's format.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::Uuid;
use wire::internal::consumer_groups::{
    ClassicMemberMetadata, ClassicProtocol, ConsumerGroupCurrentMemberAssignmentKey as HoldingKey,
    ConsumerGroupCurrentMemberAssignmentValue as HoldingValue, ConsumerGroupMemberMetadataKey as MemberKey,
    ConsumerGroupMemberMetadataValue as MemberValue, ConsumerGroupMetadataKey as EpochKey,
    ConsumerGroupMetadataValue as EpochValue, ConsumerGroupPartitionMetadataKey as TopicsKey,
    ConsumerGroupPartitionMetadataValue as TopicsValue, ConsumerGroupRegularExpressionKey as PatternKey,
    ConsumerGroupRegularExpressionValue as PatternValue, ConsumerGroupTargetAssignmentMemberKey as TargetKey,
    ConsumerGroupTargetAssignmentMemberValue as TargetValue,
    ConsumerGroupTargetAssignmentMetadataKey as TargetEpochKey,
    ConsumerGroupTargetAssignmentMetadataValue as TargetEpochValue, TopicPartition, TopicPartitions,
};
use wire::internal::{from_key_bytes, to_key_bytes, to_versioned_bytes};
use wire::{EncodeError, Keyed, Message, Str};

use super::codec::{Decoded, group_codec};
use super::fact::{Fact, HeldPartitions, Holding, MemberState, Protocol, TargetEpoch};
use super::{DecodeRecordError, Record, RecordBytes, shared, text, versioned};
use crate::config::ENTRY_BYTES;

/// A topic id and a partition index.
pub type PartitionId = (Uuid, i32);

/// Partitions, by topic and index.
pub type Partitions = BTreeSet<PartitionId>;

/// Names of topics.
pub type TopicNames = BTreeSet<Arc<str>>;

/// A member's metadata and subscription.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscriber {
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// Its `client.rack`.
    pub rack: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// Its subscribed topics.
    pub topics: Arc<TopicNames>,
    /// A regular expression for further topics; empty for none.
    pub pattern: Arc<str>,
    /// How long it may take to revoke partitions.
    pub rebalance_timeout_ms: i32,
    /// Its preferred server-side assignor.
    pub assignor: Option<Arc<str>>,
    /// Set if it uses the classic protocol.
    pub classic: Option<ClassicOffer>,
}

/// The extra metadata of a member that uses the classic protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicOffer {
    /// Its session timeout.
    pub session_timeout_ms: i32,
    /// Its supported protocols, in order of preference.
    pub protocols: Vec<Protocol>,
}

/// The group epoch, which is bumped whenever a new assignment is needed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupEpoch {
    /// The epoch.
    pub epoch: i32,
    /// The hash of the ids and partition counts of the last assigned topics.
    pub topics_hash: i64,
}

/// What a regular expression matched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolved {
    /// The topics.
    pub topics: TopicNames,
    /// The catalog version at resolution.
    pub version: i64,
    /// The wall-clock time of resolution.
    pub timestamp_ms: i64,
}

/// One record of a consumer group.
pub type ConsumerFact = Fact<GroupEpoch, Subscriber, Partitions, HeldPartitions, ConsumerOwn>;

/// A record that only consumer groups have; `None` removes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerOwn {
    /// A regular expression that members subscribe to.
    Pattern(Arc<str>, Option<Arc<Resolved>>),
    /// Kafka 4.0's partition metadata, which the hash replaced. It is ignored, and deleted with its group.
    Topics(Option<()>),
}

pub(crate) fn names_bytes(names: &TopicNames) -> usize {
    names.iter().map(|name| ENTRY_BYTES + name.len()).sum()
}

impl Subscriber {
    /// The estimated memory in bytes.
    pub fn bytes(&self) -> usize {
        self.unshared_bytes() + names_bytes(&self.topics)
    }

    pub(crate) fn unshared_bytes(&self) -> usize {
        let texts = [&self.client_id, &self.pattern]
            .into_iter()
            .chain(&self.instance)
            .chain(&self.rack);
        let offered = self
            .protocols()
            .iter()
            .map(|it| ENTRY_BYTES + it.name.len() + it.metadata.len());
        texts.map(|text| text.len()).chain(offered).sum()
    }

    pub(crate) fn protocols(&self) -> &[Protocol] {
        self.classic.as_ref().map_or(&[], |offer| &offer.protocols)
    }
}

impl Holding {
    /// The partitions that the member owns, including those pending revocation.
    pub fn partitions(&self) -> impl Iterator<Item = &PartitionId> {
        self.assigned.keys().chain(self.revoking.keys())
    }
}

/// Groups sorted partitions by topic.
pub fn by_topic<'a>(partitions: impl IntoIterator<Item = &'a PartitionId>) -> Vec<(Uuid, Vec<i32>)> {
    let mut topics: Vec<(Uuid, Vec<i32>)> = Vec::new();
    for &(topic, index) in partitions {
        match topics.last_mut() {
            Some((last, indexes)) if *last == topic => indexes.push(index),
            _ => topics.push((topic, vec![index])),
        }
    }
    topics
}

pub(crate) fn write(key: &impl Keyed, value: Option<impl Message>) -> Result<RecordBytes, EncodeError> {
    let value = value.map(|value| to_versioned_bytes(&value, 0)).transpose()?;
    Ok((to_key_bytes(key)?, value))
}

pub(crate) fn read<K: Keyed, V: Message>(
    key: &Bytes,
    value: Option<&Bytes>,
) -> Result<(K, Option<V>), DecodeRecordError> {
    let value = value.map(|value| versioned(K::KEY, value)).transpose()?;
    Ok((from_key_bytes(key.clone())?, value))
}

group_codec!(ConsumerFact, Consumer);

fn encode_own(group_id: Str, it: &ConsumerOwn) -> Result<RecordBytes, EncodeError> {
    match it {
        ConsumerOwn::Topics(it) => write(&TopicsKey { group_id }, it.map(|()| TopicsValue::default())),
        ConsumerOwn::Pattern(pattern, it) => {
            let key = PatternKey {
                group_id,
                regular_expression: text(pattern),
            };
            let value = it.as_ref().map(|it| PatternValue {
                topics: it.topics.iter().map(text).collect(),
                version: it.version,
                timestamp: it.timestamp_ms,
            });
            write(&key, value)
        }
    }
}

fn decode_own(kind: i16, key: &Bytes, value: Option<&Bytes>) -> Decoded<ConsumerFact> {
    Ok(match kind {
        TopicsKey::KEY => {
            let (key, it) = read::<TopicsKey, TopicsValue>(key, value)?;
            Some((key.group_id, Fact::Own(ConsumerOwn::Topics(it.map(drop)))))
        }
        PatternKey::KEY => {
            let (key, it) = read::<PatternKey, PatternValue>(key, value)?;
            let it = it.map(|it| Resolved {
                topics: it.topics.iter().map(shared).collect(),
                version: it.version,
                timestamp_ms: it.timestamp,
            });
            let pattern = ConsumerOwn::Pattern(shared(&key.regular_expression), it.map(Arc::new));
            Some((key.group_id, Fact::Own(pattern)))
        }
        _ => None,
    })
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
    let protocol = |it: &Protocol| ClassicProtocol {
        name: text(&it.name),
        metadata: it.metadata.clone(),
    };
    MemberValue {
        instance_id: member.instance.as_ref().map(text),
        rack_id: member.rack.as_ref().map(text),
        client_id: text(&member.client_id),
        client_host: text(&member.client_host),
        subscribed_topic_names: member.topics.iter().map(text).collect(),
        subscribed_topic_regex: Some(text(&member.pattern)),
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        server_assignor: member.assignor.as_ref().map(text),
        classic_member_metadata: member.classic.as_ref().map(|offer| ClassicMemberMetadata {
            session_timeout_ms: offer.session_timeout_ms,
            supported_protocols: offer.protocols.iter().map(protocol).collect(),
        }),
    }
}

fn member(value: MemberValue) -> Arc<Subscriber> {
    let protocol = |it: &ClassicProtocol| Protocol {
        name: shared(&it.name),
        metadata: Bytes::copy_from_slice(&it.metadata),
    };
    let classic = value.classic_member_metadata.map(|it| ClassicOffer {
        session_timeout_ms: it.session_timeout_ms,
        protocols: it.supported_protocols.iter().map(protocol).collect(),
    });
    Arc::new(Subscriber {
        instance: value.instance_id.as_ref().map(shared),
        rack: value.rack_id.as_ref().map(shared),
        client_id: shared(&value.client_id),
        client_host: shared(&value.client_host),
        topics: Arc::new(value.subscribed_topic_names.iter().map(shared).collect()),
        pattern: value
            .subscribed_topic_regex
            .as_ref()
            .map(shared)
            .unwrap_or_default(),
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        assignor: value.server_assignor.as_ref().map(shared),
        // An absent field decodes as an empty protocol list.
        classic: classic.filter(|offer| !offer.protocols.is_empty()),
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
    let topics = |held: &BTreeMap<PartitionId, i32>| {
        let mut epochs = held.values().copied();
        let topics = by_topic(held.keys())
            .into_iter()
            .map(|(topic_id, partitions)| TopicPartitions {
                assignment_epochs: Some(epochs.by_ref().take(partitions.len()).collect()),
                topic_id,
                partitions,
            });
        topics.collect()
    };
    HoldingValue {
        member_epoch: holding.epoch,
        previous_member_epoch: holding.previous_epoch,
        state: holding.state as i8,
        assigned_partitions: topics(&holding.assigned),
        partitions_pending_revocation: topics(&holding.revoking),
    }
}

fn holding(value: HoldingValue) -> Arc<Holding> {
    let held = |topics: &[TopicPartitions]| {
        let mut held = BTreeMap::new();
        for topic in topics {
            // Older brokers stored no assignment epochs.
            let kept = topic.assignment_epochs.iter().flatten().copied();
            let epochs = kept.chain(std::iter::repeat(value.member_epoch.max(0)));
            held.extend(
                topic
                    .partitions
                    .iter()
                    .map(|index| (topic.topic_id, *index))
                    .zip(epochs),
            );
        }
        held
    };
    Arc::new(Holding {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        state: match value.state {
            0 => MemberState::Stable,
            2 => MemberState::UnreleasedPartitions,
            // An unknown state from a newer Kafka maps to the safest one.
            _ => MemberState::UnrevokedPartitions,
        },
        assigned: held(&value.assigned_partitions),
        revoking: held(&value.partitions_pending_revocation),
    })
}
