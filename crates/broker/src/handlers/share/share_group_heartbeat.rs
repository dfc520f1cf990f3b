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

use super::{is_enabled, refusal};
use crate::coordinators::StateRefused;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::groups::{MISMATCH, ask, first_made, is_blank, may_subscribe, own, own_names, own_some};

/// The longest member id: a UUID with its dashes.
pub(crate) const MEMBER_ID_MAX: usize = 36;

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
        if !is_enabled(node) {
            return Reply::Now(refused(ErrorCode::UnsupportedVersion.into()));
        }
        let rights = node.rights(context);
        let is_member = rights.on_group(Operation::Read, &request.group_id);
        if let Err(error) = is_member.and_then(|()| may_subscribe(&rights, &request.subscribed_topic_names)) {
            return Reply::Now(refused(error.into()));
        }
        if let Some(mistake) = mistake(&request) {
            return Reply::Now(refused(StateRefused {
                code: ErrorCode::InvalidRequest,
                message: Some(mistake.into()),
            }));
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
                Ok(Answer::Membership(Err(error))) => refused(refusal(&group, error)),
                Ok(_) => refused(MISMATCH.into()),
                Err(error) => refused(error.into()),
            },
        )
    }
}

fn mistake(request: &Request) -> Option<&'static str> {
    let subscribes = request
        .subscribed_topic_names
        .as_ref()
        .is_some_and(|names| !names.is_empty());
    let mistakes = [
        (
            is_blank(&request.member_id) || request.member_id.len() > MEMBER_ID_MAX,
            "MemberId has 1 to 36 characters.",
        ),
        (is_blank(&request.group_id), "GroupId can't be empty."),
        (
            request.rack_id.as_ref().is_some_and(is_blank),
            "RackId can't be empty.",
        ),
        (
            request.member_epoch == ShareHeartbeat::JOINS && !subscribes,
            "Who joins must give SubscribedTopicNames.",
        ),
        (
            request.member_epoch < ShareHeartbeat::LEAVES,
            "MemberEpoch is invalid.",
        ),
    ];
    first_made(&mistakes)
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

fn refused(why: StateRefused) -> Response {
    Response {
        error_code: why.code.code(),
        error_message: why.message,
        ..Response::default()
    }
}
