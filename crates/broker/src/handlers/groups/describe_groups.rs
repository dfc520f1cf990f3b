//! `DescribeGroups`: classic groups with their members.
//!
//! - v3: the operations that the client may do, if asked. v4 (KIP-345): static members.
//! - A group is described once however often it is asked for.
//! - v6: an unknown group is GROUP_ID_NOT_FOUND; before, a group in state Dead without an error. Groups of other
//!   protocols are unknown here.

use std::sync::Arc;

use model::ErrorCode;
use model::acl::{Operation, Resource, ResourceType};
use wire::Str;
use wire::messages::describe_groups::{
    DescribeGroupsRequest as Request, DescribeGroupsResponse as Response, DescribedGroup,
    DescribedGroupMember,
};

use super::text;
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::distinct;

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
            if let Err(error) = rights.on_group(Operation::Describe, group_id) {
                return DescribedGroup {
                    error_code: error.code(),
                    group_id: group_id.clone(),
                    ..DescribedGroup::default()
                };
            }
            let mut described = describe(node, context.api_version, group_id.clone(), &mut budget);
            if request.include_authorized_operations && described.error_code == ErrorCode::None.code() {
                described.authorized_operations = rights.operations(Resource::group(group_id));
            }
            described
        });
        Reply::Now(Response {
            groups: groups.collect(),
            ..Response::default()
        })
    }
}

fn describe(node: &Node, version: i16, group_id: Str, budget: &mut AnswerBudget) -> DescribedGroup {
    if let Err(full) = budget.check() {
        return DescribedGroup {
            error_code: full.code().code(),
            error_message: Some(full.to_string().into()),
            group_id,
            ..DescribedGroup::default()
        };
    }
    match node
        .groups()
        .look(&group_id, |shard, _| shard.describe(&group_id))
    {
        Ok(Some(group)) => {
            let members: Vec<_> = group.members.into_iter().map(described).collect();
            for member in &members {
                // The payloads are the group's own; written, they are copied.
                let payloads = member.member_metadata.len() + member.member_assignment.len();
                budget.take(std::slice::from_ref(member), MEMBER_TEXT + payloads);
            }
            DescribedGroup {
                group_state: group.state.into(),
                protocol_type: text(&group.protocol_type),
                protocol_data: text(&group.protocol),
                members,
                group_id,
                ..DescribedGroup::default()
            }
        }
        Ok(None) if version >= 6 => DescribedGroup {
            error_code: ErrorCode::GroupIdNotFound.code(),
            error_message: Some(format!("Group {group_id} not found.").into()),
            group_state: "Dead".into(),
            group_id,
            ..DescribedGroup::default()
        },
        Ok(None) => DescribedGroup {
            group_state: "Dead".into(),
            group_id,
            ..DescribedGroup::default()
        },
        Err(unavailable) => DescribedGroup {
            error_code: unavailable.code().code(),
            group_id,
            ..DescribedGroup::default()
        },
    }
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
