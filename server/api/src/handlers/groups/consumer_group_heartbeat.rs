//! `ConsumerGroupHeartbeat` (KIP-848): a member joins, is alive, says what it reads, or leaves; and is told what it may read.
//!
//! - v0: a member may ask for an id. v1 (KIP-1082): it brings its own; and may subscribe by a regular expression.
//!
//! Where we differ from Apache Kafka: a regular expression gives each member the topics that this member may describe, as soon as
//! the rules change; there it is those of whichever member came when it was matched, every ten minutes.

use std::sync::Arc;

use broker_config::pattern;
use broker_config::storage_dirs::random_uuid;
use coordinator::{Answer, ConsumerHeartbeat, Membership, Sight, Viewer, by_topic};
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::Str;
use wire::messages::consumer_group_heartbeat::{
    Assignment, ConsumerGroupHeartbeatRequest as Request, ConsumerGroupHeartbeatResponse as Response,
    TopicPartitions,
};

use super::{
    MISMATCH, ask, check_names, invalid_if, is_blank, may_subscribe, own, own_names, own_some, refusal,
    serves_consumer_groups,
};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct ConsumerGroupHeartbeat;

impl Handler for ConsumerGroupHeartbeat {
    type Request = Request;
    // It compiles patterns, and an assignment may be as large as the cluster.
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::Read, ResourceType::Group),
        (Operation::Describe, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, mut request: Request) -> Reply<Response> {
        if let Err(why) = check(node, context, &request) {
            return Reply::refused(why);
        }
        if request.member_id.is_empty() {
            let Ok(id) = random_uuid() else {
                return Reply::refused(ErrorCode::UnknownServerError);
            };
            request.member_id = id.to_string().into();
        }
        let heartbeat = to_domain(node, context, &request);
        let (group, member) = (request.group_id, request.member_id);
        ask(
            node,
            &heartbeat.group,
            |shard, now, waiter| shard.consumer_heartbeat(now, &heartbeat, waiter),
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
    if !serves_consumer_groups(node) {
        return Err(ErrorCode::UnsupportedVersion.into());
    }
    let rights = node.rights(context);
    rights.on_group(Operation::Read, &request.group_id)?;
    may_subscribe(&rights, &request.subscribed_topic_names)?;
    check_fields(context.api_version, request)?;
    let assignors = || node.config.consumer_groups.assignors.iter().map(|it| it.name());
    if let Some(name) = request.server_assignor.as_deref()
        && assignors().all(|it| it != name)
    {
        let known = assignors().collect::<Vec<_>>().join(", ");
        let why = format!("ServerAssignor {name:.100} is not supported. Supported assignors: {known}.");
        return Err(Refusal::new(ErrorCode::UnsupportedAssignor, why));
    }
    let text = request.subscribed_topic_regex.as_deref().unwrap_or_default();
    if !text.is_empty()
        && let Err(cause) = pattern::of_topics(text)
    {
        let why = format!("SubscribedTopicRegex `{text:.1000}` is not a valid regular expression: {cause}.");
        return Err(Refusal::new(ErrorCode::InvalidRegularExpression, why));
    }
    Ok(())
}

fn check_fields(version: i16, request: &Request) -> Result<(), Refusal> {
    let epoch = request.member_epoch;
    let joins = epoch == ConsumerHeartbeat::JOINS;
    let owns_nothing = request.topic_partitions.as_ref().is_some_and(Vec::is_empty);
    let subscribes = request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some();
    invalid_if(
        (version > 0 || !joins) && is_blank(&request.member_id),
        "MemberId can't be empty.",
    )?;
    check_names(
        &request.group_id,
        request.instance_id.as_ref(),
        request.rack_id.as_ref(),
    )?;
    invalid_if(
        joins && request.rebalance_timeout_ms == -1,
        "RebalanceTimeoutMs must be provided in first request.",
    )?;
    invalid_if(
        joins && !owns_nothing,
        "TopicPartitions must be empty when (re-)joining.",
    )?;
    invalid_if(
        joins && !subscribes,
        "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
    )?;
    invalid_if(
        epoch == ConsumerHeartbeat::PAUSES && request.instance_id.is_none(),
        "InstanceId can't be null.",
    )?;
    invalid_if(epoch < ConsumerHeartbeat::PAUSES, "MemberEpoch is invalid.")
}

/// The topics that a member may describe.
#[derive(Debug)]
struct VisibleTopics(Rights);

impl Sight for VisibleTopics {
    fn sees(&self, topic: &str) -> bool {
        self.0.sees_topic(topic)
    }
}

/// Who a member is to the rules, where there are any.
fn viewer(node: &Node, context: &RequestContext) -> Option<Viewer> {
    node.config.authorizer.is_some().then(|| Viewer {
        who: format!("{} {}", context.connection.peer.ip(), context.principal()).into(),
        // Before the rights, which are then at least as new.
        rules_version: node.metadata.acls_changed().0,
        sight: Arc::new(VisibleTopics(node.rights(&context.detached()))),
    })
}

fn to_domain(node: &Node, context: &RequestContext, request: &Request) -> ConsumerHeartbeat {
    let owned = |topics: &Vec<TopicPartitions>| {
        topics
            .iter()
            .flat_map(|it| it.partitions.iter().map(|index| (it.topic_id, *index)))
            .collect()
    };
    ConsumerHeartbeat {
        group: own(&request.group_id),
        member: own(&request.member_id),
        epoch: request.member_epoch,
        instance: own_some(&request.instance_id),
        rack: own_some(&request.rack_id),
        client_id: context.client_id().into(),
        client_host: context.client_host().into(),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|timeout| *timeout != -1),
        topics: own_names(&request.subscribed_topic_names),
        pattern: own_some(&request.subscribed_topic_regex),
        viewer: viewer(node, context),
        assignor: own_some(&request.server_assignor),
        owned: request.topic_partitions.as_ref().map(owned),
    }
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
