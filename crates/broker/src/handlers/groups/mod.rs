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

use coordinator::{Answer, GroupError, GroupShard, Now, Step, TopicNames, WriteError};
use model::ErrorCode;
use tokio::sync::oneshot;
use wire::Str;

use crate::coordinators::Waiter;
use crate::dispatch::{Keeps, Node, Reply, Rights};

/// The error code of a refusal.
pub(crate) fn code(error: GroupError) -> ErrorCode {
    match error {
        GroupError::InvalidGroupId => ErrorCode::InvalidGroupId,
        GroupError::InvalidSessionTimeout => ErrorCode::InvalidSessionTimeout,
        GroupError::InconsistentProtocol => ErrorCode::InconsistentGroupProtocol,
        GroupError::UnknownMember => ErrorCode::UnknownMemberId,
        GroupError::MemberIdRequired => ErrorCode::MemberIdRequired,
        GroupError::NameTooLong => ErrorCode::InvalidRequest,
        GroupError::GroupFull => ErrorCode::GroupMaxSizeReached,
        GroupError::OffsetsFull => ErrorCode::InvalidCommitOffsetSize,
        GroupError::FencedInstance => ErrorCode::FencedInstanceId,
        GroupError::IllegalGeneration => ErrorCode::IllegalGeneration,
        GroupError::RebalanceInProgress => ErrorCode::RebalanceInProgress,
        GroupError::NonEmptyGroup => ErrorCode::NonEmptyGroup,
        GroupError::GroupNotFound
        | GroupError::NoConsumerGroup
        | GroupError::NoShareGroup
        | GroupError::NoUpgrade(_) => ErrorCode::GroupIdNotFound,
        GroupError::FencedMemberEpoch | GroupError::EpochAhead(..) => ErrorCode::FencedMemberEpoch,
        GroupError::StaleMemberEpoch => ErrorCode::StaleMemberEpoch,
        GroupError::UnreleasedInstance => ErrorCode::UnreleasedInstanceId,
        GroupError::CommitTooOld => ErrorCode::UnsupportedVersion,
        GroupError::Busy => ErrorCode::CoordinatorLoadInProgress,
        GroupError::NoStreamsGroup => ErrorCode::GroupIdNotFound,
        GroupError::OtherTopology | GroupError::OtherTopologyEpoch(..) | GroupError::UnknownTask => {
            ErrorCode::InvalidRequest
        }
        GroupError::NotCoordinator => ErrorCode::NotCoordinator,
        GroupError::Write(error) => match error {
            WriteError::NotLeader | WriteError::Storage => ErrorCode::NotCoordinator,
            WriteError::NotEnoughReplicas | WriteError::TimedOut => ErrorCode::CoordinatorNotAvailable,
            WriteError::ProducerFenced => ErrorCode::InvalidProducerEpoch,
            WriteError::CoordinatorFenced => ErrorCode::TransactionCoordinatorFenced,
            WriteError::TooLarge => ErrorCode::UnknownServerError,
        },
    }
}

/// The words of a refusal: Apache Kafka's where its tools look at them.
pub(in crate::handlers) fn message(group: &str, error: GroupError) -> String {
    match error {
        GroupError::GroupNotFound => format!("Group {group:.1024} not found."),
        GroupError::NoConsumerGroup => format!("Group {group} is not a consumer group."),
        GroupError::NoShareGroup => format!("Group {group} is not a share group."),
        GroupError::NoUpgrade(why) => {
            format!("Cannot upgrade classic group {group} to consumer group because {why}.")
        }
        GroupError::NoStreamsGroup => format!("Group {group} is not a streams group."),
        _ => error.to_string(),
    }
}

/// Whether both this node and its cluster have the consumer protocol switched on.
fn serves_consumer_groups(node: &Node) -> bool {
    node.config.consumer_groups.enabled && node.metadata.image().features.level("group.version") > 0
}

/// The same of streams groups.
fn serves_streams_groups(node: &Node) -> bool {
    node.config.streams_groups.enabled && node.metadata.image().features.level("streams.version") > 0
}

/// Brings a request to its group's shard. `respond` makes a response of the answer, or of the code of an error.
pub(in crate::handlers) fn ask<R: Send + 'static>(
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
    let (sender, receiver) = oneshot::channel();
    // A connection that is gone waits for nothing.
    let waiter = Waiter::new(move |answer| drop(sender.send(answer)));
    match node
        .groups()
        .decide(group, |shard, now| decide(shard, now, waiter))
    {
        Ok(()) => Reply::after(receiver, Keeps::Request, |answer| go_on(Ok(answer))),
        Err(unavailable) => go_on(Err(unavailable.code())),
    }
}

/// A text of a request in memory of its own: the request's is a slice of the frame.
pub(in crate::handlers) fn own(text: &Str) -> Arc<str> {
    Arc::from(&**text)
}

pub(in crate::handlers) fn own_some(text: &Option<Str>) -> Option<Arc<str>> {
    text.as_ref().map(own)
}

/// The topics that a heartbeat subscribes to, if it says so.
pub(in crate::handlers) fn own_names(names: &Option<Vec<Str>>) -> Option<Arc<TopicNames>> {
    Some(Arc::new(names.as_ref()?.iter().map(own).collect()))
}

/// Whether a heartbeat may subscribe to the topics that it names.
pub(in crate::handlers) fn may_subscribe(rights: &Rights, names: &Option<Vec<Str>>) -> Result<(), ErrorCode> {
    rights.on_all_topics(names.iter().flatten().map(|name| &**name))
}

pub(in crate::handlers) fn is_blank(text: &Str) -> bool {
    text.trim().is_empty()
}

/// The words of the first mistake that is made.
pub(in crate::handlers) fn first_made(mistakes: &[(bool, &'static str)]) -> Option<&'static str> {
    mistakes
        .iter()
        .find_map(|(is_made, words)| is_made.then_some(*words))
}

pub(in crate::handlers) fn text(text: &Arc<str>) -> Str {
    Str::from(&**text)
}

/// Apache Kafka's words for a group that is not described, because of a topic that its members have (CVE-2026-41115).
pub(in crate::handlers) const HAS_HIDDEN_TOPICS: &str =
    "The group has described topic(s) that the client is not authorized to describe.";

/// What a shard answers to another request than it was asked: an error of ours.
pub(in crate::handlers) const MISMATCH: ErrorCode = ErrorCode::UnknownServerError;

#[cfg(test)]
mod tests {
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
