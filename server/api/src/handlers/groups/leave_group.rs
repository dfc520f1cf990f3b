//! `LeaveGroup`: members leave, or an administrator removes them.
//!
//! - v0 to v2: one member, whose error is the answer's. v3 (KIP-345): several, each with its own; a static member can
//!   be named by its instance id alone. v5: a reason, for the log.

use std::sync::Arc;

use coordinator::{Answer, LeavingMember, LeftMember};
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::messages::leave_group::{
    LeaveGroupRequest as Request, LeaveGroupResponse as Response, MemberResponse,
};

use super::{MISMATCH, ask, code, log_reason, own, own_some, text};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;

/// An administrator who removes many members gives the same reason for each.
const REASONS_LOGGED_MAX: usize = 10;

/// The handler.
pub struct LeaveGroup;

impl Handler for LeaveGroup {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast);
    const ACCESS: Access = Access::Each(&[(Operation::Read, ResourceType::Group)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        if let Err(error) = node.rights(context).on_group(Operation::Read, &request.group_id) {
            return Reply::refused(error);
        }
        let version = context.api_version;
        let members = if version <= 2 {
            vec![LeavingMember {
                member: own(&request.member_id),
                instance: None,
            }]
        } else {
            let members = request.members.iter().map(|member| LeavingMember {
                member: own(&member.member_id),
                instance: own_some(&member.group_instance_id),
            });
            members.collect()
        };
        for leaving in request.members.iter().take(REASONS_LOGGED_MAX) {
            log_reason(
                &request.group_id,
                &leaving.member_id,
                "leave",
                leaving.reason.as_deref(),
            );
        }
        let leave = coordinator::LeaveGroup {
            group: own(&request.group_id),
            members,
        };
        ask(
            node,
            &request.group_id,
            move |shard, now, waiter| shard.leave(now, leave, waiter),
            move |answer| match answer {
                Ok(Answer::Leave(Ok(left))) => answered(version, &left),
                Ok(Answer::Leave(Err(error))) => Response::refused(code(error)),
                Ok(_) => Response::refused(MISMATCH),
                Err(error) => Response::refused(error),
            },
        )
    }
}

fn answered(version: i16, left: &[LeftMember]) -> Response {
    let error = |member: &LeftMember| member.result.err().map_or(ErrorCode::None, code);
    if version <= 2 {
        return Response::refused(left.first().map_or(ErrorCode::None, error));
    }
    let members = left.iter().map(|member| MemberResponse {
        member_id: text(&member.member),
        group_instance_id: member.instance.as_ref().map(text),
        error_code: error(member).code(),
    });
    Response {
        members: members.collect(),
        ..Response::default()
    }
}
