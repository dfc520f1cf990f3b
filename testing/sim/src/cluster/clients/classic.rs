//! What a member of the classic protocol says: it gives up all its partitions before it joins, and deals them out in turn
//! where it leads.

use std::sync::Arc;

use bytes::Bytes;
use coordinator::{JoinGroup, Joined, Newcomers, Protocol, Rejoins, SyncGroup};
use wire::internal::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, TopicPartition,
};
use wire::internal::{from_versioned_bytes, to_versioned_bytes};

use super::{GROUP, INPUT, SESSION_MS};

/// Of what members tell each other.
const VERSION: i16 = 3;

/// `member` is empty where it has no id yet; then it gets `new_member`.
pub(super) fn join(member: Arc<str>, new_member: u64) -> JoinGroup {
    let subscription = ConsumerProtocolSubscription {
        topics: vec![INPUT.0.into()],
        ..ConsumerProtocolSubscription::default()
    };
    JoinGroup {
        group: GROUP.into(),
        member,
        new_member: new_member.to_string().into(),
        instance: None,
        client_id: "".into(),
        client_host: "".into(),
        session_timeout_ms: SESSION_MS,
        // Nobody is left out of a rebalance while its session lasts.
        rebalance_timeout_ms: SESSION_MS,
        protocol_type: "consumer".into(),
        protocols: vec![Protocol {
            name: "turns".into(),
            metadata: to_versioned_bytes(&subscription, VERSION).unwrap_or_default(),
        }],
        newcomers: Newcomers::MustComeBack,
        rejoins: Rejoins::MaySkipAssignment,
    }
}

pub(super) fn sync(joined: &Joined) -> SyncGroup {
    let assignments = (0..).zip(&joined.members).map(|(first, member)| {
        let assignment = ConsumerProtocolAssignment {
            assigned_partitions: vec![TopicPartition {
                topic: INPUT.0.into(),
                partitions: (first..INPUT.1.partitions)
                    .step_by(joined.members.len())
                    .collect(),
            }],
            user_data: None,
        };
        let assignment = to_versioned_bytes(&assignment, VERSION).unwrap_or_default();
        (member.member.clone(), assignment)
    });
    SyncGroup {
        group: GROUP.into(),
        generation: joined.generation,
        member: joined.member.clone(),
        instance: None,
        protocol_type: None,
        protocol: None,
        assignments: assignments.collect(),
    }
}

/// The partitions of an assignment.
pub(super) fn assigned(assignment: Bytes) -> impl Iterator<Item = i32> {
    let (_, told) = from_versioned_bytes::<ConsumerProtocolAssignment>(assignment).unwrap_or_default();
    told.assigned_partitions
        .into_iter()
        .flat_map(|topic| topic.partitions)
}
