//! `ConsumerGroupDescribe` (KIP-848): consumer groups with what their members have and shall have.
//!
//! - v1 (KIP-1099): which protocol a member speaks.
//! - A group is described once however often it is asked for. Groups of other kinds are GROUP_ID_NOT_FOUND.

use std::collections::BTreeSet;
use std::sync::Arc;

use coordinator::{DescribedConsumer, PartitionId, by_topic};
use metadata::Image;
use model::acl::{Operation, Resource, ResourceType};
use wire::messages::consumer_group_describe::{
    Assignment, ConsumerGroupDescribeRequest as Request, ConsumerGroupDescribeResponse as Response,
    DescribedGroup, Member, TopicPartitions,
};

use super::{HAS_HIDDEN_TOPICS, judge, look, serves_consumer_groups, text};
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::{Refusable, Refusal, distinct};

/// The handler.
pub struct ConsumerGroupDescribe;

impl Handler for ConsumerGroupDescribe {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Group),
        (Operation::Describe, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (rights, mut budget) = (node.rights(context), AnswerBudget::default());
        let groups = distinct(request.group_ids.iter()).map(|id| {
            let mut described =
                describe(node, &rights, id, &mut budget).unwrap_or_else(DescribedGroup::refused);
            if request.include_authorized_operations && described.error_code == 0 {
                described.authorized_operations = rights.operations(Resource::group(id));
            }
            described.group_id = id.clone();
            described
        });
        Reply::Now(Response {
            groups: groups.collect(),
            ..Response::default()
        })
    }
}

fn describe(
    node: &Node,
    rights: &Rights,
    id: &str,
    budget: &mut AnswerBudget,
) -> Result<DescribedGroup, Refusal> {
    judge(serves_consumer_groups(node), rights, Operation::Describe, id)?;
    let group = look(node, id, |shard, _| shard.describe_consumers(id))?;
    let image = node.metadata.image();
    let mut members = Vec::new();
    for described in &group.members {
        budget.check()?;
        members.push(member(&image, described, budget));
    }
    let assignments = members
        .iter()
        .flat_map(|it| [&it.assignment, &it.target_assignment]);
    let topics = assignments.flat_map(|it| &it.topic_partitions);
    rights
        .on_all_topics(topics.map(|it| &*it.topic_name))
        .map_err(|code| Refusal::fixed(code, HAS_HIDDEN_TOPICS))?;
    Ok(DescribedGroup {
        group_state: group.state.into(),
        group_epoch: group.epoch,
        assignment_epoch: group.assignment_epoch,
        assignor_name: group.assignor.name().into(),
        members,
        ..DescribedGroup::default()
    })
}

fn member(image: &Image, described: &DescribedConsumer, budget: &mut AnswerBudget) -> Member {
    let said = &described.subscriber;
    let held: BTreeSet<_> = described.holding.partitions().collect();
    let member = Member {
        member_id: text(&described.member),
        instance_id: said.instance.as_ref().map(text),
        rack_id: said.rack.as_ref().map(text),
        member_epoch: described.holding.epoch,
        client_id: text(&said.client_id),
        client_host: text(&said.client_host),
        subscribed_topic_names: said.topics.iter().map(text).collect(),
        subscribed_topic_regex: Some(text(&said.pattern)),
        assignment: assignment(image, held.into_iter(), budget),
        target_assignment: assignment(image, described.target.iter(), budget),
        member_type: said.classic.is_none().into(),
    };
    budget.take(
        std::slice::from_ref(&member),
        described.member.len() + said.bytes(),
    );
    member
}

/// Without topics that are gone.
pub(crate) fn assignment<'a>(
    image: &Image,
    partitions: impl Iterator<Item = &'a PartitionId>,
    budget: &mut AnswerBudget,
) -> Assignment {
    let topics = by_topic(partitions)
        .into_iter()
        .filter_map(|(topic_id, partitions)| {
            let topic_name = text(&image.topics.by_id(topic_id)?.name);
            budget.take(
                &[topic_id],
                size_of::<TopicPartitions>() + topic_name.len() + size_of_val(&*partitions),
            );
            Some(TopicPartitions {
                topic_id,
                topic_name,
                partitions,
            })
        });
    Assignment {
        topic_partitions: topics.collect(),
    }
}
