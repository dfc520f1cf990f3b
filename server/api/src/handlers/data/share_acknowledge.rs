//! ShareAcknowledge (key 79): a member of a share group says what is to become of records that it holds (KIP-932). It is
//! answered when that is durable at the share coordinator.
//!
//! Versions: 2 renews locks (KIP-1222).
//!
//! Where we differ from Apache Kafka: who acknowledges at a broker that has not given the records out is told that
//! another one leads, or that it does not hold them; there it is UNKNOWN_TOPIC_OR_PARTITION. The last request of a
//! session is answered when the other records of its member are free.

use std::sync::Arc;

use broker_coordinators::share_partitions::session_refusal;
use model::acl::{Operation, ResourceType};
use share::{PartitionId, SessionError, Step};
use wire::messages::share_acknowledge::{
    LeaderIdAndEpoch, PartitionData, ShareAcknowledgeRequest as Request,
    ShareAcknowledgeResponse as Response, ShareAcknowledgeTopicResponse,
};

use super::guide::Guide;
use super::sharing::{Directions, Noted, Outcomes, Said, by_topic, member};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::Refusal;

/// See the module.
pub struct ShareAcknowledge;

impl Handler for ShareAcknowledge {
    type Request = Request;

    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Read, ResourceType::Group),
        (Operation::Read, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let guide = Guide::of(node, context);
        match note(node, &guide, &request) {
            Ok((noted, lock_ms)) => {
                let answer = async move { Reply::Now(response(noted.outcomes().await, lock_ms, &guide)) };
                Reply::of_future(answer, Keeps::Request)
            }
            Err(why) => Reply::refused(why),
        }
    }
}

/// Yields the duration of a lock too.
fn note(node: &Node, guide: &Guide, request: &Request) -> Result<(Noted, i64), Refusal> {
    let member = member(
        node,
        &guide.rights,
        request.group_id.as_ref(),
        request.member_id.as_ref(),
    )?;
    let rules = node.share_partitions().settings(&member.group).rules;
    let mut said = Said::new(request.is_renew_ack);
    for topic in &request.topics {
        for partition in &topic.partitions {
            let id = PartitionId {
                topic_id: topic.topic_id,
                index: partition.partition_index,
            };
            let batches = partition.acknowledgement_batches.iter();
            said.add(
                id,
                batches.map(|it| (it.first_offset, it.last_offset, &*it.acknowledge_types)),
            );
        }
    }
    said.keep_to_rights(guide);
    let noted = match Step::from_epoch(request.share_session_epoch) {
        // Only a fetch opens a session.
        Step::Open => return Err(session_refusal(SessionError::Epoch(0))),
        Step::Resume(epoch) => {
            node.share_partitions().resume(&member, epoch)?;
            said.note(node, &member, &rules)
        }
        Step::Close => said.note_last(node, &member, &rules)?,
    };
    Ok((noted, rules.lock_ms))
}

fn response(outcomes: Outcomes, lock_ms: i64, guide: &Guide) -> Response {
    let mut directions = Directions::new(guide);
    let partitions = outcomes.into_iter().map(|(id, outcome)| {
        let (error_code, error_message, leader) = outcome
            .err()
            .map_or((0, None, None), |why| directions.tell(id, why));
        let (leader_id, leader_epoch) = leader.unwrap_or_default();
        let data = PartitionData {
            partition_index: id.index,
            error_code,
            error_message,
            current_leader: LeaderIdAndEpoch {
                leader_id,
                leader_epoch,
            },
        };
        (id, data)
    });
    let topics = by_topic(partitions).into_iter();
    Response {
        acquisition_lock_timeout_ms: i32::try_from(lock_ms).unwrap_or(i32::MAX),
        responses: topics
            .map(|(topic_id, partitions)| ShareAcknowledgeTopicResponse { topic_id, partitions })
            .collect(),
        node_endpoints: directions.places(),
        ..Response::default()
    }
}
