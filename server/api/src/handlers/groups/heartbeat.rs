//! `Heartbeat`: a member is alive, and learns whether its group rebalances.
//!
//! - v3 (KIP-345): static members.
//!
//! As in Kafka, a coordinator that still loads answers without an error: the member has its whole session time-out
//! before it once the group is loaded.

use std::sync::Arc;

use broker_coordinators::Unavailable;
use model::acl::{Operation, ResourceType};
use wire::messages::heartbeat::{HeartbeatRequest as Request, HeartbeatResponse as Response};

use super::{code, own, own_some};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;

/// The handler.
pub struct Heartbeat;

impl Handler for Heartbeat {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[(Operation::Read, ResourceType::Group)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        if let Err(error) = node.rights(context).on_group(Operation::Read, &request.group_id) {
            return Reply::refused(error);
        }
        let heartbeat = coordinator::Heartbeat {
            group: own(&request.group_id),
            generation: request.generation_id,
            member: own(&request.member_id),
            instance: own_some(&request.group_instance_id),
        };
        let outcome = match node
            .groups()
            .look(&request.group_id, |shard, now| shard.heartbeat(now, &heartbeat))
        {
            Ok(result) => result.map_err(code),
            Err(Unavailable::Loading) => Ok(()),
            Err(unavailable) => Err(unavailable.code()),
        };
        Reply::Now(Response::telling(outcome))
    }
}
