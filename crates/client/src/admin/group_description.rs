//! What a group is doing: its state, its members, what each of them has.
//!
//! Groups of the protocol of KIP-848 are described by their own API, classic ones by the old one; which a group is, the
//! first API's refusal tells.

use model::{ErrorCode, TopicPartition};
use wire::Message as _;
use wire::Reader;
use wire::internal::consumer_protocol::ConsumerProtocolAssignment;
use wire::messages::consumer_group_describe::{self, ConsumerGroupDescribeRequest};
use wire::messages::describe_groups::{self, DescribeGroupsRequest};

use super::in_order;
use crate::client::Client;
use crate::error::{BrokerError, ClientError};
use crate::metadata::Broker;

/// A description of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    /// The group id.
    pub id: String,
    /// The group state, such as `Stable`; `Dead` for a classic group that does not exist.
    pub state: String,
    /// The partition assignor; empty while the group has no members.
    pub assignor: String,
    /// The protocol type: `consumer` for consumers.
    pub protocol_type: String,
    /// The group coordinator.
    pub coordinator: Broker,
    /// The members, sorted by member id.
    pub members: Vec<GroupMember>,
    /// The group epoch and the target assignment epoch; `None` for a classic group.
    pub epochs: Option<(i32, i32)>,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The member id.
    pub id: String,
    /// The `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// The member's `client.id`.
    pub client_id: String,
    /// The host that the member connects from, such as `/127.0.0.1`.
    pub host: String,
    /// The current assignment.
    pub assignment: MemberAssignment,
    /// The target assignment; `None` in a classic group.
    pub target: Option<MemberAssignment>,
}

/// The partitions assigned to a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberAssignment {
    /// The epoch of the assignment; `None` in a classic group.
    pub epoch: Option<i32>,
    /// The partitions, sorted.
    pub partitions: Vec<TopicPartition>,
}

impl Client {
    /// Describes a consumer group.
    pub async fn describe_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        let what = format!("describing group `{group}`");
        self.retry(&what, || async {
            match self.describe_consumer_group(group, &what).await {
                Err(ClientError::UnsupportedApi { .. }) => {}
                Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
                described => return described,
            }
            let classic = self.describe_classic_group(group, &what).await;
            let is_missing = match &classic {
                Ok(classic) => classic.state == "Dead",
                Err(error) => error.code() == Some(ErrorCode::GroupIdNotFound),
            };
            if is_missing && let Ok(streams) = self.describe_streams_group(group).await {
                return Ok(streams.group);
            }
            classic
        })
        .await
    }

    async fn describe_consumer_group(
        &self,
        group: &str,
        what: &str,
    ) -> Result<GroupDescription, ClientError> {
        let request = ConsumerGroupDescribeRequest {
            group_ids: vec![group.into()],
            ..ConsumerGroupDescribeRequest::default()
        };
        let response = self.ask_coordinator_once(group, what, &request, |response| {
            let mut groups = response.groups.iter();
            groups.try_for_each(|it| BrokerError::check(it.error_code, it.error_message.as_deref()))
        });
        let Some(described) = response.await?.groups.into_iter().next() else {
            return Err(ClientError::broker(what, ErrorCode::GroupIdNotFound.into()));
        };
        let mut members: Vec<GroupMember> = described.members.into_iter().map(consumer_member).collect();
        for member in &mut members {
            if let Some(target) = &mut member.target {
                target.epoch = Some(described.assignment_epoch);
            }
        }
        members.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(GroupDescription {
            id: group.to_owned(),
            state: described.group_state.to_string(),
            assignor: described.assignor_name.to_string(),
            protocol_type: "consumer".to_owned(),
            coordinator: self.coordinator(group).await?,
            members,
            epochs: Some((described.group_epoch, described.assignment_epoch)),
        })
    }

    async fn describe_classic_group(&self, group: &str, what: &str) -> Result<GroupDescription, ClientError> {
        let request = DescribeGroupsRequest {
            groups: vec![group.into()],
            ..DescribeGroupsRequest::default()
        };
        let response = self.ask_coordinator_once(group, what, &request, |response| {
            let mut groups = response.groups.iter();
            groups.try_for_each(|it| BrokerError::check(it.error_code, it.error_message.as_deref()))
        });
        let Some(described) = response.await?.groups.into_iter().next() else {
            return Err(ClientError::broker(what, ErrorCode::GroupIdNotFound.into()));
        };
        let mut members: Vec<GroupMember> = described.members.into_iter().map(classic_member).collect();
        members.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(GroupDescription {
            id: group.to_owned(),
            state: described.group_state.to_string(),
            assignor: described.protocol_data.to_string(),
            protocol_type: described.protocol_type.to_string(),
            coordinator: self.coordinator(group).await?,
            members,
            epochs: None,
        })
    }
}

fn consumer_member(member: consumer_group_describe::Member) -> GroupMember {
    GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assignment: MemberAssignment {
            epoch: Some(member.member_epoch),
            partitions: consumer_partitions(&member.assignment),
        },
        target: Some(MemberAssignment {
            epoch: None,
            partitions: consumer_partitions(&member.target_assignment),
        }),
    }
}

fn consumer_partitions(assignment: &consumer_group_describe::Assignment) -> Vec<TopicPartition> {
    let topics = assignment.topic_partitions.iter();
    in_order(topics.map(|it| (&it.topic_name, &it.partitions)))
}

fn classic_member(member: describe_groups::DescribedGroupMember) -> GroupMember {
    GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.group_instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assignment: MemberAssignment {
            epoch: None,
            partitions: classic_partitions(member.member_assignment),
        },
        target: None,
    }
}

/// The partitions in what a leader handed out; none where it is empty or of another kind of client.
fn classic_partitions(assignment: bytes::Bytes) -> Vec<TopicPartition> {
    let mut reader = Reader::new(assignment);
    let decoded = reader.read_i16().and_then(|version| {
        let known = version.clamp(0, ConsumerProtocolAssignment::MAX_VERSION);
        ConsumerProtocolAssignment::decode(&mut reader, known)
    });
    let topics = decoded.unwrap_or_default().assigned_partitions;
    in_order(topics.iter().map(|it| (&it.topic, &it.partitions)))
}
