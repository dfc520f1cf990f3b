//! Share groups (KIP-932): their members, and where they stand. They are listed and deleted like any group.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{ErrorCode, TopicPartition};
use wire::Str;
use wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use wire::messages::share_group_describe::{Member, ShareGroupDescribeRequest};

use super::{
    GroupDescription, GroupMember, MemberAssignment, Outcomes, PartitionOutcomes, by_topic, in_order,
};
use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// The position of a share group in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareOffset {
    /// The share-partition start offset, before which all records are processed; `None` until the group
    /// starts consuming.
    pub start_offset: Option<i64>,
    /// The epoch of the leader that last delivered records.
    pub leader_epoch: Option<i32>,
    /// The number of unprocessed records; `None` if the broker does not report it.
    pub lag: Option<i64>,
}

impl Client {
    /// Describes a share group. A group of another type is reported as not found.
    pub async fn describe_share_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        let request = ShareGroupDescribeRequest {
            group_ids: vec![group.into()],
            ..ShareGroupDescribeRequest::default()
        };
        let what = format!("describing share group `{group}`");
        let response = self.ask_coordinator(group, &what, &request, |response| {
            let mut groups = response.groups.iter();
            groups.try_for_each(|it| BrokerError::check(it.error_code, it.error_message.as_deref()))
        });
        let Some(described) = response.await?.groups.into_iter().next() else {
            return Err(ClientError::broker(&what, ErrorCode::GroupIdNotFound.into()));
        };
        let mut members: Vec<GroupMember> = described.members.into_iter().map(member).collect();
        members.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(GroupDescription {
            id: group.to_owned(),
            state: described.group_state.to_string(),
            assignor: described.assignor_name.to_string(),
            protocol_type: "share".to_owned(),
            coordinator: self.coordinator(group).await?,
            members,
            epochs: Some((described.group_epoch, described.assignment_epoch)),
        })
    }

    /// Returns a share group's offsets in all partitions for which it has state.
    pub async fn share_offsets(
        &self,
        group: &str,
    ) -> Result<BTreeMap<TopicPartition, ShareOffset>, ClientError> {
        let request = DescribeShareGroupOffsetsRequest {
            groups: vec![DescribeShareGroupOffsetsRequestGroup {
                group_id: group.into(),
                topics: None,
            }],
        };
        let what = format!("fetching the offsets of share group `{group}`");
        let response = self.ask_coordinator(group, &what, &request, |response| {
            let mut groups = response.groups.iter();
            groups.try_for_each(|it| BrokerError::check(it.error_code, it.error_message.as_deref()))
        });
        let mut offsets = BTreeMap::new();
        for topic in response.await?.groups.into_iter().flat_map(|group| group.topics) {
            let name: Arc<str> = Arc::from(&*topic.topic_name);
            for it in topic.partitions {
                // Beside an error, Apache Kafka leaves zeros.
                let is_sound = it.error_code == 0;
                let offset = ShareOffset {
                    start_offset: (is_sound && it.start_offset >= 0).then_some(it.start_offset),
                    leader_epoch: (is_sound && it.leader_epoch >= 0).then_some(it.leader_epoch),
                    lag: (is_sound && it.lag >= 0).then_some(it.lag),
                };
                offsets.insert(TopicPartition::new(name.clone(), it.partition_index), offset);
            }
        }
        Ok(offsets)
    }

    /// Resets the start offsets of a share group that has no members. Creates the group if it does not exist.
    pub async fn alter_share_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<PartitionOutcomes, ClientError> {
        let topics = by_topic(offsets.iter().map(|(partition, &start_offset)| {
            let asked = AlterShareGroupOffsetsRequestPartition {
                partition_index: partition.partition,
                start_offset,
            };
            (partition, asked)
        }));
        let topic = |(topic_name, partitions)| AlterShareGroupOffsetsRequestTopic {
            topic_name,
            partitions,
        };
        let request = AlterShareGroupOffsetsRequest {
            group_id: group.into(),
            topics: topics.map(topic).collect(),
        };
        let what = format!("altering offsets of share group `{group}`");
        let response = self.ask_coordinator(group, &what, &request, |it| {
            BrokerError::check(it.error_code, it.error_message.as_deref())
        });
        let mut outcomes = BTreeMap::new();
        for topic in response.await?.responses {
            for it in topic.partitions {
                let outcome = BrokerError::check(it.error_code, it.error_message.as_deref());
                outcomes.insert(
                    TopicPartition::new(&*topic.topic_name, it.partition_index),
                    outcome,
                );
            }
        }
        Ok(outcomes)
    }

    /// Deletes the offsets of entire topics from a share group that has no members.
    pub async fn delete_share_offsets(
        &self,
        group: &str,
        topics: &[String],
    ) -> Result<Outcomes<()>, ClientError> {
        let topic = |name: &String| DeleteShareGroupOffsetsRequestTopic {
            topic_name: Str::from(name.as_str()),
        };
        let request = DeleteShareGroupOffsetsRequest {
            group_id: group.into(),
            topics: topics.iter().map(topic).collect(),
        };
        let what = format!("deleting offsets of share group `{group}`");
        let response = self.ask_coordinator(group, &what, &request, |it| {
            BrokerError::check(it.error_code, it.error_message.as_deref())
        });
        let topics = response.await?.responses.into_iter();
        let outcomes = topics.map(|it| {
            (
                it.topic_name.to_string(),
                BrokerError::check(it.error_code, it.error_message.as_deref()),
            )
        });
        Ok(outcomes.collect())
    }
}

fn member(member: Member) -> GroupMember {
    let topics = member.assignment.topic_partitions.iter();
    let partitions = in_order(topics.map(|it| (&it.topic_name, &it.partitions)));
    GroupMember {
        id: member.member_id.to_string(),
        instance_id: None,
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assignment: MemberAssignment {
            epoch: Some(member.member_epoch),
            partitions,
        },
        target: None,
    }
}
