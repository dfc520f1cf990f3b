//! `ShareGroupHeartbeat` (KIP-932): a member joins, is alive, or leaves; and is told what it may read.

use std::sync::Arc;

use coordinator::{Answer, Membership, ShareHeartbeat, by_topic};
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::Str;
use wire::messages::share_group_heartbeat::{
    Assignment, ShareGroupHeartbeatRequest as Request, ShareGroupHeartbeatResponse as Response,
    TopicPartitions,
};

use super::is_enabled;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::groups::{
    MISMATCH, ask, check_names, invalid_if, is_blank, may_subscribe, own, own_names, own_some, refusal,
};
use crate::handlers::{Refusable, Refusal};

/// The longest member id: a UUID with its dashes.
pub const MEMBER_ID_MAX: usize = 36;

/// The handler.
pub struct ShareGroupHeartbeat;

impl Handler for ShareGroupHeartbeat {
    type Request = Request;
    // It assigns, and an assignment may be as large as the cluster.
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::Read, ResourceType::Group),
        (Operation::Describe, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        if let Err(why) = check(node, context, &request) {
            return Reply::refused(why);
        }
        let heartbeat = ShareHeartbeat {
            group: own(&request.group_id),
            member: own(&request.member_id),
            epoch: request.member_epoch,
            rack: own_some(&request.rack_id),
            client_id: context.client_id().into(),
            client_host: context.client_host().into(),
            topics: own_names(&request.subscribed_topic_names),
        };
        let (group, member) = (request.group_id, request.member_id);
        ask(
            node,
            &heartbeat.group,
            |shard, now, waiter| shard.share_heartbeat(now, &heartbeat, waiter),
            move |answer| match answer {
                Ok(Answer::Membership(Ok(membership))) => accepted(member, &membership),
                Ok(Answer::Membership(Err(error))) => Response::refused(refusal(&group, error)),
                Ok(_) => Response::refused(MISMATCH),
                Err(error) => Response::refused(error),
            },
        )
    }
}

/// What is refused without a look at the group.
fn check(node: &Node, context: &RequestContext, request: &Request) -> Result<(), Refusal> {
    if !is_enabled(node) {
        return Err(ErrorCode::UnsupportedVersion.into());
    }
    let rights = node.rights(context);
    rights.on_group(Operation::Read, &request.group_id)?;
    may_subscribe(&rights, &request.subscribed_topic_names)?;
    let subscribes = request
        .subscribed_topic_names
        .as_ref()
        .is_some_and(|names| !names.is_empty());
    invalid_if(
        is_blank(&request.member_id) || request.member_id.len() > MEMBER_ID_MAX,
        "MemberId must be 1 to 36 characters long.",
    )?;
    check_names(&request.group_id, None, request.rack_id.as_ref())?;
    invalid_if(
        request.member_epoch == ShareHeartbeat::JOINS && !subscribes,
        "SubscribedTopicNames must be set in first request.",
    )?;
    invalid_if(
        request.member_epoch < ShareHeartbeat::LEAVES,
        "MemberEpoch is invalid.",
    )
}

fn accepted(member: Str, membership: &Membership) -> Response {
    let topic = |(topic_id, partitions)| TopicPartitions { topic_id, partitions };
    Response {
        member_id: Some(member),
        member_epoch: membership.epoch,
        heartbeat_interval_ms: membership.heartbeat_interval_ms,
        assignment: membership.assignment.as_ref().map(|partitions| Assignment {
            topic_partitions: by_topic(partitions).into_iter().map(topic).collect(),
        }),
        ..Response::default()
    }
}
