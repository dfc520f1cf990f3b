//! `DescribeGroups`: classic groups with their members.
//!
//! - v3: the operations that the client may do, if asked. v4 (KIP-345): static members.
//! - A group is described once however often it is asked for.
//! - v6: an unknown group is GROUP_ID_NOT_FOUND; before, a group in state Dead without an error. Groups of other
//!   protocols are unknown here.

use std::sync::Arc;

use model::ErrorCode;
use model::acl::{Operation, Resource, ResourceType};
use wire::messages::describe_groups::{
    DescribeGroupsRequest as Request, DescribeGroupsResponse as Response, DescribedGroup,
    DescribedGroupMember,
};

use super::text;
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::{Refusable, Refusal, distinct};

/// What the texts of one member take, about.
const MEMBER_TEXT: usize = 200;

/// The handler.
pub struct DescribeGroups;

impl Handler for DescribeGroups {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[(Operation::Describe, ResourceType::Group)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (rights, mut budget) = (node.rights(context), AnswerBudget::default());
        let groups = distinct(request.groups.iter()).map(|group_id| {
            let mut described = describe(node, &rights, context.api_version, group_id, &mut budget)
                .unwrap_or_else(DescribedGroup::refused);
            if request.include_authorized_operations && described.error_code == 0 {
                described.authorized_operations = rights.operations(Resource::group(group_id));
            }
            described.group_id = group_id.clone();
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
    version: i16,
    id: &str,
    budget: &mut AnswerBudget,
) -> Result<DescribedGroup, Refusal> {
    rights.on_group(Operation::Describe, id)?;
    budget.check()?;
    let Some(group) = node.groups().look(id, |shard, _| shard.describe(id))? else {
        let outcome = match version {
            ..6 => Ok(()),
            _ => Err(Refusal::new(
                ErrorCode::GroupIdNotFound,
                format!("Group {id} not found."),
            )),
        };
        return Ok(DescribedGroup {
            group_state: "Dead".into(),
            ..DescribedGroup::telling(outcome)
        });
    };
    let members: Vec<_> = group.members.into_iter().map(described).collect();
    for member in &members {
        // The payloads are the group's own; written, they are copied.
        let payloads = member.member_metadata.len() + member.member_assignment.len();
        budget.take(std::slice::from_ref(member), MEMBER_TEXT + payloads);
    }
    Ok(DescribedGroup {
        group_state: group.state.into(),
        protocol_type: text(&group.protocol_type),
        protocol_data: text(&group.protocol),
        members,
        ..DescribedGroup::default()
    })
}

fn described(member: coordinator::DescribedMember) -> DescribedGroupMember {
    DescribedGroupMember {
        member_id: text(&member.member),
        group_instance_id: member.instance.as_ref().map(text),
        client_id: text(&member.client_id),
        client_host: text(&member.client_host),
        member_metadata: member.metadata,
        member_assignment: member.assignment,
    }
}
