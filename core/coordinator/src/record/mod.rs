//! The records of `__consumer_offsets` in words of this crate, and from and to their bytes.
//!
//! A key starts with the number of its kind, a value with its version. Values are written as Apache Kafka 4.4.0 writes
//! them: groups at version 3, offsets at version 4 (version 1 where the client asked for a retention of its own).

mod codec;
mod consumer;
mod fact;
mod share;
mod streams;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use model::{ProducerEpoch, ProducerId, Uuid};
use wire::internal::consumer_protocol::ConsumerProtocolSubscription;
use wire::internal::offsets::{
    GroupMetadataKey, GroupMetadataValue, LegacyOffsetCommitKey, MemberMetadata, OffsetCommitKey,
    OffsetCommitValue,
};
use wire::internal::{from_key_bytes, from_versioned_bytes, key_type, to_key_bytes, to_versioned_bytes};
use wire::{DecodeError, EncodeError, Keyed, Message, Reader, Str};

pub use consumer::{
    ClassicOffer, ConsumerFact, ConsumerOwn, GroupEpoch, PartitionId, Partitions, Resolved, Subscriber,
    TopicNames, by_topic,
};
pub(crate) use consumer::{names_bytes, read, write};
pub(crate) use fact::ByMember;
pub use fact::{Fact, HeldPartitions, Holding, MemberState, Protocol, TargetEpoch};
pub(crate) use share::add;
pub use share::{ShareFact, StatePartitions, StateTopic, StateTopics};
pub use streams::{
    Endpoint, HeldTasks, Role, StreamsEpoch, StreamsFact, TaskId, Tasks, Worker, Workload, by_subtopology,
    read_topology,
};
pub(crate) use streams::{TASK_BYTES, roles};

const GROUP_METADATA_VERSION: i16 = 3;
const OFFSET_VERSION: i16 = 4;
const PLAIN_OFFSET_VERSION: i16 = 3;
const OFFSET_WITH_EXPIRY_VERSION: i16 = 1;

/// A member of a classic group as the log keeps it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The member's id.
    pub member: Arc<str>,
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// The client's `client.id`.
    pub client_id: Arc<str>,
    /// The client's address.
    pub client_host: Arc<str>,
    /// How long the group waits for it to rejoin.
    pub rebalance_timeout_ms: i32,
    /// How long it may be silent.
    pub session_timeout_ms: i32,
    /// What it said for the chosen protocol.
    pub subscription: Bytes,
    /// What it was given.
    pub assignment: Bytes,
}

/// A generation of a classic group as the log keeps it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadata {
    /// Such as `consumer`; `None` before the first member.
    pub protocol_type: Option<Arc<str>>,
    /// The generation.
    pub generation: i32,
    /// The chosen protocol; `None` without members.
    pub protocol: Option<Arc<str>>,
    /// The leader; `None` without members.
    pub leader: Option<Arc<str>>,
    /// Since when the group has been in this state, by the wall clock. `None` in records of old brokers.
    pub state_since_ms: Option<i64>,
    /// The members. None of them means the group is empty.
    pub members: Vec<GroupMember>,
}

/// A committed offset as the log keeps it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommit {
    /// The offset.
    pub offset: i64,
    /// The epoch of the record before it.
    pub leader_epoch: Option<i32>,
    /// The client's own words.
    pub metadata: Box<str>,
    /// When it was committed, by the wall clock.
    pub commit_timestamp_ms: i64,
    /// When it expires, where the client asked for a retention of its own.
    pub expire_timestamp_ms: Option<i64>,
    /// The topic's id; zero in records of old brokers.
    pub topic_id: Uuid,
}

/// One record of the partition. A value of `None` removes what the key names.
#[derive(Clone, Debug, PartialEq)]
pub enum Record {
    /// A classic group.
    Group {
        /// The group.
        group: Arc<str>,
        /// Its present generation.
        metadata: Option<GroupMetadata>,
    },
    /// A committed offset.
    Offset {
        /// The group.
        group: Arc<str>,
        /// The topic's name.
        topic: Arc<str>,
        /// The partition.
        partition: i32,
        /// The offset.
        commit: Option<OffsetCommit>,
    },
    /// Something of a consumer group.
    Consumer {
        /// The group.
        group: Arc<str>,
        /// What is said of it.
        fact: ConsumerFact,
    },
    /// Something of a share group.
    Share {
        /// The group.
        group: Arc<str>,
        /// What is said of it.
        fact: ShareFact,
    },
    /// Something of a streams group.
    Streams {
        /// The group.
        group: Arc<str>,
        /// What is said of it.
        fact: StreamsFact,
    },
}

/// Why bytes are no record that this crate can apply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeRecordError {
    /// A kind of key, or a version, that a later Kafka may write. Whoever loads passes over it.
    #[error("record of unknown kind {kind} or version {version}")]
    Unknown {
        /// The number the key starts with.
        kind: i16,
        /// The version the value starts with, -1 where the kind is unknown already.
        version: i16,
    },
    /// A record without a key.
    #[error("record without a key")]
    NoKey,
    /// The bytes do not follow the format.
    #[error("malformed record: {0}")]
    Malformed(#[from] DecodeError),
}

/// A record's bytes: its key, and its value unless it is a tombstone.
pub type RecordBytes = (Bytes, Option<Bytes>);

impl Record {
    /// Whether its group applied it when it was decided, and not only once it is committed (`docs/design/coordinators.md`).
    pub(crate) fn is_decided_ahead(&self) -> bool {
        matches!(
            self,
            Record::Consumer { .. } | Record::Share { .. } | Record::Streams { .. }
        )
    }

    /// Whether this is the last tombstone of a group that is not classic.
    pub(crate) fn ends_group(&self) -> bool {
        match self {
            Record::Consumer { fact, .. } => matches!(fact, ConsumerFact::Epoch(None)),
            Record::Share { fact, .. } => matches!(fact, ShareFact::Epoch(None)),
            Record::Streams { fact, .. } => matches!(fact, StreamsFact::Epoch(None)),
            Record::Group { .. } | Record::Offset { .. } => false,
        }
    }

    /// The group that it is of.
    pub(crate) fn group(&self) -> &Arc<str> {
        match self {
            Record::Group { group, .. }
            | Record::Offset { group, .. }
            | Record::Consumer { group, .. }
            | Record::Share { group, .. }
            | Record::Streams { group, .. } => group,
        }
    }

    /// The topic and partition of the offset that it sets or removes, and what it sets.
    pub(crate) fn offset(&self) -> Option<(&Arc<str>, i32, Option<&OffsetCommit>)> {
        match self {
            Record::Offset {
                topic,
                partition,
                commit,
                ..
            } => Some((topic, *partition, commit.as_ref())),
            _ => None,
        }
    }

    /// The record as it is written into the log.
    pub fn encode(&self) -> Result<RecordBytes, EncodeError> {
        self.encode_at(ValueVersions::Tagged)
    }

    pub(crate) fn encode_at(&self, versions: ValueVersions) -> Result<RecordBytes, EncodeError> {
        match self {
            Record::Group { group, metadata } => {
                let key = GroupMetadataKey { group: text(group) };
                Ok((
                    to_key_bytes(&key)?,
                    metadata.as_ref().map(encode_group).transpose()?,
                ))
            }
            Record::Offset {
                group,
                topic,
                partition,
                commit,
            } => {
                let key = OffsetCommitKey {
                    group: text(group),
                    topic: text(topic),
                    partition: *partition,
                };
                Ok((
                    to_key_bytes(&key)?,
                    commit
                        .as_ref()
                        .map(|it| encode_offset(it, versions))
                        .transpose()?,
                ))
            }
            Record::Consumer { group, fact } => consumer::encode(group, fact),
            Record::Share { group, fact } => share::encode(group, fact),
            Record::Streams { group, fact } => streams::encode(group, fact),
        }
    }

    /// Reads a record of the log. What is kept is copied: the bytes may be a slice of a large buffer.
    pub fn decode(key: Option<&Bytes>, value: Option<&Bytes>) -> Result<Record, DecodeRecordError> {
        let key = key.ok_or(DecodeRecordError::NoKey)?;
        match key_type(key)? {
            kind @ LegacyOffsetCommitKey::KEY => {
                let LegacyOffsetCommitKey {
                    group,
                    topic,
                    partition,
                } = from_key_bytes(key.clone())?;
                decode_offset(
                    kind,
                    OffsetCommitKey {
                        group,
                        topic,
                        partition,
                    },
                    value,
                )
            }
            kind @ OffsetCommitKey::KEY => decode_offset(kind, from_key_bytes(key.clone())?, value),
            kind @ GroupMetadataKey::KEY => {
                let GroupMetadataKey { group } = from_key_bytes(key.clone())?;
                let metadata = value.map(|value| decode_group(kind, value)).transpose()?;
                Ok(Record::Group {
                    group: shared(&group),
                    metadata,
                })
            }
            kind @ 10..=15 => share::decode(kind, key, value),
            kind @ 17..=23 => streams::decode(kind, key, value),
            kind => consumer::decode(kind, key, value),
        }
    }
}

pub(crate) fn text(text: &Arc<str>) -> Str {
    Str::from(&**text)
}

pub(crate) fn shared(text: &Str) -> Arc<str> {
    Arc::from(&**text)
}

/// -1 in a record means "not set".
fn set<N: PartialOrd + From<i8>>(number: N) -> Option<N> {
    (number >= N::from(0)).then_some(number)
}

fn encode_offset(commit: &OffsetCommit, versions: ValueVersions) -> Result<Bytes, EncodeError> {
    let value = OffsetCommitValue {
        offset: commit.offset,
        leader_epoch: commit.leader_epoch.unwrap_or(-1),
        metadata: Str::from(&*commit.metadata),
        commit_timestamp: commit.commit_timestamp_ms,
        expire_timestamp: commit.expire_timestamp_ms.unwrap_or(-1),
        topic_id: commit.topic_id,
    };
    let version = match versions {
        _ if commit.expire_timestamp_ms.is_some() => OFFSET_WITH_EXPIRY_VERSION,
        ValueVersions::Plain => PLAIN_OFFSET_VERSION,
        ValueVersions::Tagged => OFFSET_VERSION,
    };
    to_versioned_bytes(&value, version)
}

fn decode_offset(
    kind: i16,
    key: OffsetCommitKey,
    value: Option<&Bytes>,
) -> Result<Record, DecodeRecordError> {
    let commit = value
        .map(|value| versioned::<OffsetCommitValue>(kind, value))
        .transpose()?;
    Ok(Record::Offset {
        group: shared(&key.group),
        topic: shared(&key.topic),
        partition: key.partition,
        commit: commit.map(|commit| OffsetCommit {
            offset: commit.offset,
            leader_epoch: set(commit.leader_epoch),
            metadata: (&*commit.metadata).into(),
            commit_timestamp_ms: commit.commit_timestamp,
            expire_timestamp_ms: set(commit.expire_timestamp),
            topic_id: commit.topic_id,
        }),
    })
}

fn encode_group(metadata: &GroupMetadata) -> Result<Bytes, EncodeError> {
    let members = metadata.members.iter().map(|member| MemberMetadata {
        member_id: text(&member.member),
        group_instance_id: member.instance.as_ref().map(text),
        client_id: text(&member.client_id),
        client_host: text(&member.client_host),
        rebalance_timeout: member.rebalance_timeout_ms,
        session_timeout: member.session_timeout_ms,
        subscription: member.subscription.clone(),
        assignment: member.assignment.clone(),
    });
    let value = GroupMetadataValue {
        protocol_type: metadata.protocol_type.as_ref().map(text).unwrap_or_default(),
        generation: metadata.generation,
        protocol: metadata.protocol.as_ref().map(text),
        leader: metadata.leader.as_ref().map(text),
        current_state_timestamp: metadata.state_since_ms.unwrap_or(-1),
        members: members.collect(),
    };
    to_versioned_bytes(&value, GROUP_METADATA_VERSION)
}

fn decode_group(kind: i16, value: &Bytes) -> Result<GroupMetadata, DecodeRecordError> {
    let value: GroupMetadataValue = versioned(kind, value)?;
    let members = value.members.iter().map(|member| GroupMember {
        member: shared(&member.member_id),
        instance: member.group_instance_id.as_ref().map(shared),
        client_id: shared(&member.client_id),
        client_host: shared(&member.client_host),
        // Records of old brokers have no time-out for rebalances: it was the session's.
        rebalance_timeout_ms: set(member.rebalance_timeout).unwrap_or(member.session_timeout),
        session_timeout_ms: member.session_timeout,
        subscription: Bytes::copy_from_slice(&member.subscription),
        assignment: Bytes::copy_from_slice(&member.assignment),
    });
    Ok(GroupMetadata {
        protocol_type: (!value.protocol_type.is_empty()).then(|| shared(&value.protocol_type)),
        generation: value.generation,
        protocol: value.protocol.as_ref().map(shared),
        leader: value.leader.as_ref().map(shared),
        state_since_ms: set(value.current_state_timestamp),
        members: members.collect(),
    })
}

/// Reads a value of a version that is known.
pub(crate) fn versioned<M: Message>(kind: i16, value: &Bytes) -> Result<M, DecodeRecordError> {
    let version = Reader::new(value.clone()).read_i16()?;
    if M::form(version).is_none() {
        return Err(DecodeRecordError::Unknown { kind, version });
    }
    Ok(from_versioned_bytes(value.clone())?.1)
}

/// The topics in subscriptions of Kafka's consumers; `None` where one cannot be read. Every version begins like the
/// first. Most members name what the one before them does: that is not read again.
pub(crate) fn subscribed_topics(subscriptions: impl Iterator<Item = Bytes>) -> Option<BTreeSet<Arc<str>>> {
    let (mut topics, mut last_list) = (BTreeSet::new(), None::<Bytes>);
    for subscription in subscriptions {
        let mut reader = Reader::new(subscription.clone());
        reader.read_i16().ok()?;
        let body = subscription.slice(reader.position()..);
        if last_list.as_ref().is_some_and(|list| body.starts_with(list)) {
            continue;
        }
        let names = ConsumerProtocolSubscription::decode(&mut reader, 0).ok()?.topics;
        // A count of four bytes, and two before each name.
        let list_bytes = 4 + names.iter().map(|name| 2 + name.len()).sum::<usize>();
        last_list = Some(body.slice(..list_bytes.min(body.len())));
        topics.extend(names.iter().map(shared));
    }
    Some(topics)
}

/// Which versions of values are written: those that every release can read which may have to load them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueVersions {
    /// Without tagged fields, which Apache Kafka reads from 3.5 on (KIP-915). An offset does not name its topic's id.
    Plain,
    /// Those of today.
    Tagged,
}

/// A producer at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdentity {
    /// Its id.
    pub id: ProducerId,
    /// Its epoch: a newer one takes over.
    pub epoch: ProducerEpoch,
}
