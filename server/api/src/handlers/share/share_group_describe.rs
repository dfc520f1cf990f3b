//! `ShareGroupDescribe` (KIP-932): share groups with what their members have.
//!
//! A group is described once however often it is asked for. Groups of other kinds are GROUP_ID_NOT_FOUND.

use std::sync::Arc;

use coordinator::{DescribedConsumer, SHARE_ASSIGNOR};
use metadata::Image;
use model::acl::{Operation, Resource, ResourceType};
use wire::messages::share_group_describe::{
    DescribedGroup, Member, ShareGroupDescribeRequest as Request, ShareGroupDescribeResponse as Response,
};

use super::judge;
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::groups::consumer_group_describe::assignment;
use crate::handlers::groups::{HAS_HIDDEN_TOPICS, look, text};
use crate::handlers::{Refusable, Refusal, distinct};

/// The handler.
pub struct ShareGroupDescribe;

impl Handler for ShareGroupDescribe {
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
    judge(node, rights, Operation::Describe, id)?;
    let group = look(node, id, |shard, _| shard.describe_shares(id))?;
    let image = node.metadata.image();
    let mut members = Vec::new();
    for described in &group.members {
        budget.check().map_err(|full| full.code())?;
        members.push(member(&image, described, budget));
    }
    let topics = members.iter().flat_map(|it| &it.assignment.topic_partitions);
    let seen = rights.on_all_topics(topics.map(|it| &*it.topic_name));
    seen.map_err(|code| Refusal::fixed(code, HAS_HIDDEN_TOPICS))?;
    Ok(DescribedGroup {
        group_state: group.state.into(),
        group_epoch: group.epoch,
        assignment_epoch: group.assignment_epoch,
        assignor_name: SHARE_ASSIGNOR.into(),
        members,
        ..DescribedGroup::default()
    })
}

fn member(image: &Image, described: &DescribedConsumer, budget: &mut AnswerBudget) -> Member {
    let said = &described.subscriber;
    let member = Member {
        member_id: text(&described.member),
        rack_id: said.rack.as_ref().map(text),
        member_epoch: described.holding.epoch,
        client_id: text(&said.client_id),
        client_host: text(&said.client_host),
        subscribed_topic_names: said.topics.iter().map(text).collect(),
        assignment: assignment(image, described.holding.partitions(), budget),
    };
    budget.take(
        std::slice::from_ref(&member),
        described.member.len() + said.bytes(),
    );
    member
}
