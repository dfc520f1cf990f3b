//! `SyncGroup`: a member asks for its assignment; the leader brings everybody's. The answer comes when the leader's
//! assignment is committed.
//!
//! - v3 (KIP-345): static members. v5: the member says which type of protocol, and which protocol, it believes in; it
//!   must.

use std::sync::Arc;

use bytes::Bytes;
use coordinator::Answer;
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::messages::sync_group::{SyncGroupRequest as Request, SyncGroupResponse as Response};

use super::{MISMATCH, ask, code, own, own_some, text};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;

/// The handler.
pub struct SyncGroup;

impl Handler for SyncGroup {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast).parking();
    const ACCESS: Access = Access::Each(&[(Operation::Read, ResourceType::Group)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let says_protocol = request.protocol_type.is_some() && request.protocol_name.is_some();
        if context.api_version >= 5 && !says_protocol {
            return Reply::refused(ErrorCode::InconsistentGroupProtocol);
        }
        if let Err(error) = node.rights(context).on_group(Operation::Read, &request.group_id) {
            return Reply::refused(error);
        }
        let assignments = request.assignments.iter().map(|assignment| {
            (
                own(&assignment.member_id),
                Bytes::copy_from_slice(&assignment.assignment),
            )
        });
        let sync = coordinator::SyncGroup {
            group: own(&request.group_id),
            generation: request.generation_id,
            member: own(&request.member_id),
            instance: own_some(&request.group_instance_id),
            protocol_type: own_some(&request.protocol_type),
            protocol: own_some(&request.protocol_name),
            assignments: assignments.collect(),
        };
        ask(
            node,
            &request.group_id,
            move |shard, now, waiter| shard.sync(now, sync, waiter),
            |answer| match answer {
                Ok(Answer::Sync(Ok(synced))) => Response {
                    protocol_type: synced.protocol_type.as_ref().map(text),
                    protocol_name: synced.protocol.as_ref().map(text),
                    assignment: synced.assignment,
                    ..Response::default()
                },
                Ok(Answer::Sync(Err(error))) => Response::refused(code(error)),
                Ok(_) => Response::refused(MISMATCH),
                Err(error) => Response::refused(error),
            },
        )
    }
}
