//! Committed offsets, and the group identity under which they are committed.

use std::collections::BTreeMap;

use model::{TopicPartition, Uuid};

/// An offset that a group committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The offset of the next record to consume.
    pub offset: i64,
    /// The leader epoch of the previous record; -1 if unknown.
    pub leader_epoch: i32,
    /// The metadata string committed with the offset.
    pub metadata: String,
}

/// The offset of the next record to consume, for each partition.
pub type Offsets = BTreeMap<TopicPartition, CommittedOffset>;

/// The id of the topic that each partition's offset was read from; zero or absent if unknown.
pub type TopicIds = BTreeMap<TopicPartition, Uuid>;

/// A member's current identity in its group. The coordinator accepts offsets only while it is valid (KIP-447).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadata {
    /// The group id.
    pub group_id: String,
    /// The generation in a classic group, otherwise the member epoch; -1 for a non-member.
    pub generation: i32,
    /// The member id; empty for a non-member.
    pub member_id: String,
    /// The `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
}

impl GroupMetadata {
    /// The identity of a non-member.
    pub(crate) fn outsider(group_id: &str, group_instance_id: Option<String>) -> GroupMetadata {
        GroupMetadata {
            group_id: group_id.to_owned(),
            generation: -1,
            member_id: String::new(),
            group_instance_id,
        }
    }
}
