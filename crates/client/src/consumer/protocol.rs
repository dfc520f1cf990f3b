//! What consumers tell each other inside JoinGroup and SyncGroup: two bytes of version, then the message.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::TopicPartition;
use wire::internal::consumer_protocol::{
    self as wire_protocol, ConsumerProtocolAssignment, ConsumerProtocolSubscription,
};
use wire::messages::join_group::JoinGroupResponseMember;
use wire::{DecodeError, EncodeError, Message, Reader, Str};

use super::assignor::Member;

fn encode<M: Message>(message: &M) -> Result<Bytes, EncodeError> {
    let body = message.to_bytes(M::MAX_VERSION)?;
    let mut bytes = BytesMut::with_capacity(2 + body.len());
    bytes.put_i16(M::MAX_VERSION);
    bytes.put(body);
    Ok(bytes.freeze())
}

/// Of a later version, what this one has: fields are only ever added at the end.
fn decode<M: Message>(bytes: Bytes) -> Result<M, DecodeError> {
    let mut reader = Reader::new(bytes);
    let version = reader.read_i16()?;
    M::decode(&mut reader, version.min(M::MAX_VERSION))
}

fn grouped(partitions: &[TopicPartition]) -> Vec<wire_protocol::TopicPartition> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        topics
            .entry(&partition.topic)
            .or_default()
            .push(partition.partition);
    }
    let topic = |(topic, partitions): (&str, _)| wire_protocol::TopicPartition {
        topic: topic.into(),
        partitions,
    };
    topics.into_iter().map(topic).collect()
}

fn flat(topics: &[wire_protocol::TopicPartition]) -> Vec<TopicPartition> {
    let partitions = |topic: &wire_protocol::TopicPartition| -> Vec<TopicPartition> {
        let name: Arc<str> = Arc::from(&*topic.topic);
        let indexes = topic.partitions.iter();
        indexes
            .map(|index| TopicPartition::new(name.clone(), *index))
            .collect()
    };
    topics.iter().flat_map(partitions).collect()
}

/// What a member wants, and what it has since `generation`.
pub(crate) fn subscription(
    topics: &[Arc<str>],
    owned: &[TopicPartition],
    generation: i32,
    user_data: Option<Bytes>,
    rack: Option<&str>,
) -> Result<Bytes, EncodeError> {
    encode(&ConsumerProtocolSubscription {
        topics: topics.iter().map(|topic| Str::from(&**topic)).collect(),
        user_data,
        owned_partitions: grouped(owned),
        generation_id: generation,
        rack_id: rack.map(Str::from),
    })
}

/// A member as its leader sees it.
pub(crate) fn member(joined: &JoinGroupResponseMember) -> Result<Member, DecodeError> {
    let subscription: ConsumerProtocolSubscription = decode(joined.metadata.clone())?;
    Ok(Member {
        id: joined.member_id.to_string(),
        instance_id: joined.group_instance_id.as_ref().map(ToString::to_string),
        topics: subscription
            .topics
            .iter()
            .map(|topic| Arc::from(&**topic))
            .collect(),
        owned: flat(&subscription.owned_partitions),
        generation: subscription.generation_id,
        rack: subscription.rack_id.as_ref().map(ToString::to_string),
        user_data: subscription.user_data,
    })
}

/// What a leader hands to a member.
pub(crate) fn assignment(partitions: &[TopicPartition]) -> Result<Bytes, EncodeError> {
    encode(&ConsumerProtocolAssignment {
        assigned_partitions: grouped(partitions),
        user_data: None,
    })
}

/// What a member was handed; nothing where the bytes are empty.
pub(crate) fn assigned(bytes: Bytes) -> Result<Vec<TopicPartition>, DecodeError> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let assignment: ConsumerProtocolAssignment = decode(bytes)?;
    Ok(flat(&assignment.assigned_partitions))
}

/// What a member of the eager sticky assignor had, and since when. These bytes have no version before them.
pub(crate) fn sticky_data(partitions: &[TopicPartition], generation: i32) -> Option<Bytes> {
    let topics = grouped(partitions);
    let mut bytes = BytesMut::new();
    bytes.put_i32(topics.len().try_into().ok()?);
    for topic in topics {
        bytes.put_i16(topic.topic.len().try_into().ok()?);
        bytes.put_slice(topic.topic.as_bytes());
        bytes.put_i32(topic.partitions.len().try_into().ok()?);
        topic.partitions.iter().for_each(|index| bytes.put_i32(*index));
    }
    bytes.put_i32(generation);
    Some(bytes.freeze())
}

/// The reverse; the first members of this kind wrote no generation.
pub(crate) fn read_sticky_data(mut bytes: &[u8]) -> Option<(Vec<TopicPartition>, i32)> {
    let mut partitions = Vec::new();
    for _ in 0..bytes.try_get_i32().ok()? {
        let length = bytes.try_get_u16().ok()?;
        let topic: Arc<str> = str::from_utf8(bytes.split_off(..usize::from(length))?)
            .ok()?
            .into();
        for _ in 0..bytes.try_get_i32().ok()? {
            partitions.push(TopicPartition::new(topic.clone(), bytes.try_get_i32().ok()?));
        }
    }
    Some((partitions, bytes.try_get_i32().unwrap_or(-1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_sticky_member_had_is_written_as_java_does() {
        let had = vec![TopicPartition::new("a", 2)];
        let bytes = [0, 0, 0, 1, 0, 1, b'a', 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 7];
        assert_eq!(sticky_data(&had, 7).unwrap(), &bytes[..]);
        assert_eq!(read_sticky_data(&bytes), Some((had.clone(), 7)));
        assert_eq!(read_sticky_data(&bytes[..15]), Some((had, -1)));
        assert_eq!(read_sticky_data(&bytes[..14]), None);
    }

    #[test]
    fn a_subscription_reaches_the_leader_whole() {
        let owned = [TopicPartition::new("a", 0), TopicPartition::new("a", 2)];
        let joined = JoinGroupResponseMember {
            member_id: "m".into(),
            group_instance_id: Some("i".into()),
            metadata: subscription(&["a".into(), "b".into()], &owned, 4, None, Some("r")).unwrap(),
        };
        let member = member(&joined).unwrap();
        assert_eq!(member.topics.len(), 2);
        assert_eq!((member.owned.as_slice(), member.generation), (&owned[..], 4));
        assert_eq!(member.instance_id.as_deref(), Some("i"));
        assert_eq!(member.rack.as_deref(), Some("r"));
    }

    #[test]
    fn an_assignment_of_a_later_version_is_read_as_far_as_it_is_known() {
        let partitions = [TopicPartition::new("a", 1), TopicPartition::new("b", 0)];
        let mut bytes = assignment(&partitions).unwrap().to_vec();
        bytes[..2].copy_from_slice(&9i16.to_be_bytes());
        bytes.extend_from_slice(b"what comes later");
        assert_eq!(assigned(bytes.into()).unwrap(), partitions);
        assert_eq!(assigned(Bytes::new()).unwrap(), []);
        assert!(assigned(Bytes::from_static(&[0, 0, 0, 0])).is_err());
    }
}
