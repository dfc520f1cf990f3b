//! What members of groups, and those who look at them, ask. The rules stand in the crate `coordinator`; here requests
//! are translated, and errors become codes.

pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
pub mod delete_groups;
pub mod describe_groups;
pub mod find_coordinator;
pub mod heartbeat;
pub mod join_group;
pub mod leave_group;
pub mod list_groups;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod streams_group_describe;
pub mod streams_group_heartbeat;
pub mod streams_group_topology_description_update;
pub mod sync_group;

use std::sync::Arc;

use crate::dispatch::{Keeps, Node, Reply, Rights};
use crate::handlers::Refusal;
use broker_coordinators::Waiter;
pub(crate) use broker_coordinators::group_error_code as code;
use coordinator::{Answer, GroupError, GroupShard, Now, Step, TopicNames};
use model::ErrorCode;
use model::acl::Operation;
use tokio::sync::oneshot;
use wire::Str;

/// A refusal with its words: Apache Kafka's where its tools look at them.
pub(super) fn refusal(group: &str, error: GroupError) -> Refusal {
    let why = match error {
        GroupError::GroupNotFound => format!("Group {group:.1024} not found."),
        GroupError::NoConsumerGroup => format!("Group {group} is not a consumer group."),
        GroupError::NoShareGroup => format!("Group {group} is not a share group."),
        GroupError::NoUpgrade(why) => {
            format!("Cannot upgrade classic group {group} to consumer group because {why}.")
        }
        GroupError::NoStreamsGroup => format!("Group {group} is not a streams group."),
        _ => error.to_string(),
    };
    Refusal::new(code(error), why)
}

/// Whether both this node and its cluster have the consumer protocol switched on.
fn serves_consumer_groups(node: &Node) -> bool {
    node.config.consumer_groups.enabled && node.metadata.image().features.level("group.version") > 0
}

/// The same of streams groups.
fn serves_streams_groups(node: &Node) -> bool {
    node.config.streams_groups.enabled && node.metadata.image().features.level("streams.version") > 0
}

/// What is refused of an administrator without a look at the group.
pub(super) fn judge(
    is_served: bool,
    rights: &Rights,
    operation: Operation,
    group: &str,
) -> Result<(), ErrorCode> {
    if !is_served {
        return Err(ErrorCode::UnsupportedVersion);
    }
    rights.on_group(operation, group)?;
    match group {
        "" => Err(ErrorCode::InvalidGroupId),
        _ => Ok(()),
    }
}

/// Asks a group's shard something that it can answer at once.
pub(super) fn look<T>(
    node: &Node,
    group: &str,
    ask: impl FnOnce(&mut GroupShard<Waiter>, Now) -> Result<T, GroupError>,
) -> Result<T, Refusal> {
    let looked = node.groups().look(group, ask)?;
    looked.map_err(|error| refusal(group, error))
}

/// Has a group's shard decide. Yields where its answer comes.
pub(super) fn submit(
    node: &Node,
    group: &str,
    decide: impl FnOnce(&mut GroupShard<Waiter>, Now, Waiter) -> Step<Waiter>,
) -> Result<oneshot::Receiver<Answer>, ErrorCode> {
    let (sender, receiver) = oneshot::channel();
    // A connection that is gone waits for nothing.
    let waiter = Waiter::new(move |answer| drop(sender.send(answer)));
    let decided = node
        .groups()
        .decide(group, |shard, now| decide(shard, now, waiter));
    decided.map_err(|unavailable| unavailable.code())?;
    Ok(receiver)
}

/// Brings a request to its group's shard. `respond` makes a response of the answer, or of the code of an error.
pub(super) fn ask<R: Send + 'static>(
    node: &Arc<Node>,
    group: &str,
    decide: impl FnOnce(&mut GroupShard<Waiter>, Now, Waiter) -> Step<Waiter>,
    respond: impl FnOnce(Result<Answer, ErrorCode>) -> R + Send + 'static,
) -> Reply<R> {
    ask_and_go_on(node, group, decide, |answer| Reply::Now(respond(answer)))
}

/// The same where more is to be done before the response.
fn ask_and_go_on<R: Send + 'static>(
    node: &Arc<Node>,
    group: &str,
    decide: impl FnOnce(&mut GroupShard<Waiter>, Now, Waiter) -> Step<Waiter>,
    go_on: impl FnOnce(Result<Answer, ErrorCode>) -> Reply<R> + Send + 'static,
) -> Reply<R> {
    match submit(node, group, decide) {
        Ok(receiver) => Reply::after(receiver, Keeps::Request, |answer| go_on(Ok(answer))),
        Err(error) => go_on(Err(error)),
    }
}

/// A text of a request in memory of its own: the request's is a slice of the frame.
/// Logs why a client joins or leaves (KIP-800). Only the client knows that it exceeded `max.poll.interval.ms`.
fn log_reason(group: &str, member: &str, request: &str, reason: Option<&str>) {
    let [group, member, reason] = [group, member, reason.unwrap_or_default()].map(coordinator::abridged);
    if !reason.is_empty() {
        tracing::info!(
            event = "member_reason",
            group,
            member,
            request,
            reason,
            "group {group:?}: member {member:?} asks to {request}: {reason:?}"
        );
    }
}

pub(super) fn own(text: &Str) -> Arc<str> {
    Arc::from(&**text)
}

pub(super) fn own_some(text: &Option<Str>) -> Option<Arc<str>> {
    text.as_ref().map(own)
}

/// The topics that a heartbeat subscribes to, if it says so.
pub(super) fn own_names(names: &Option<Vec<Str>>) -> Option<Arc<TopicNames>> {
    Some(Arc::new(names.as_ref()?.iter().map(own).collect()))
}

/// Whether a heartbeat may subscribe to the topics that it names.
pub(super) fn may_subscribe(rights: &Rights, names: &Option<Vec<Str>>) -> Result<(), ErrorCode> {
    rights.on_all_topics(names.iter().flatten().map(|name| &**name))
}

pub(super) fn is_blank(text: &Str) -> bool {
    text.trim().is_empty()
}

/// Refuses a request that has made a mistake.
pub(super) fn invalid_if(is_made: bool, mistake: &'static str) -> Result<(), Refusal> {
    match is_made {
        true => Err(Refusal::fixed(ErrorCode::InvalidRequest, mistake)),
        false => Ok(()),
    }
}

/// What heartbeats of all kinds say of the names that they have.
pub(super) fn check_names(group: &Str, instance: Option<&Str>, rack: Option<&Str>) -> Result<(), Refusal> {
    invalid_if(is_blank(group), "GroupId can't be empty.")?;
    invalid_if(instance.is_some_and(is_blank), "InstanceId can't be empty.")?;
    invalid_if(rack.is_some_and(is_blank), "RackId can't be empty.")
}

pub(super) fn text(text: &Arc<str>) -> Str {
    Str::from(&**text)
}

/// Apache Kafka's words for a group that is not described, because of a topic that its members have (CVE-2026-41115).
pub(super) const HAS_HIDDEN_TOPICS: &str =
    "The group has described topic(s) that the client is not authorized to describe.";

/// What a shard answers to another request than it was asked: an error of ours.
pub(super) const MISMATCH: ErrorCode = ErrorCode::UnknownServerError;

#[cfg(test)]
mod tests {
    use coordinator::WriteError;

    use super::*;

    #[test]
    fn writes_that_fail_are_told_as_kafka_tells_them() {
        let told = [
            (WriteError::NotLeader, ErrorCode::NotCoordinator),
            (WriteError::Storage, ErrorCode::NotCoordinator),
            (WriteError::NotEnoughReplicas, ErrorCode::CoordinatorNotAvailable),
            (WriteError::TimedOut, ErrorCode::CoordinatorNotAvailable),
            (WriteError::TooLarge, ErrorCode::UnknownServerError),
        ];
        for (error, expected) in told {
            assert_eq!(code(GroupError::Write(error)), expected, "{error}");
        }
    }
}
