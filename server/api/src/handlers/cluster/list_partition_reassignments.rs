//! `ListPartitionReassignments` (KIP-455): the partitions that move, of those that are named or of all, as the active
//! controller has them. What is unknown, or does not move, is left out.

use std::collections::BTreeSet;
use std::sync::Arc;

use controller::Decision;
use metadata::image::Topics;
use model::BrokerId;
use model::acl::Operation;
use wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest as Request, ListPartitionReassignmentsResponse as Response,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::{deadline_ms, submit};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct ListPartitionReassignments;

impl Handler for ListPartitionReassignments {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Describe);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let decided = submit(node, deadline_ms(request.timeout_ms), |context, _| {
            Decision::without_records(context.image.topics.clone())
        });
        Reply::after(decided, Keeps::Request, move |reply| match reply {
            // They may be many.
            Ok(topics) => Reply::blocking(move || respond(&request, &topics)),
            Err(error) => Reply::refused(error),
        })
    }
}

fn respond(request: &Request, known: &Topics) -> Response {
    let mut named = BTreeSet::new();
    for topic in request.topics.iter().flatten() {
        if let Some(found) = known.by_name(&topic.name) {
            named.extend(topic.partition_indexes.iter().map(|index| (found.id, *index)));
        }
    }
    let ids = |brokers: &[BrokerId]| -> Vec<i32> { brokers.iter().map(|broker| broker.0).collect() };
    let mut topics: Vec<OngoingTopicReassignment> = Vec::new();
    for (topic, index, partition) in known.moving() {
        if request.topics.is_some() && !named.contains(&(topic.id, index)) {
            continue;
        }
        let ongoing = OngoingPartitionReassignment {
            partition_index: index,
            replicas: ids(&partition.replicas),
            adding_replicas: ids(&partition.adding_replicas),
            removing_replicas: ids(&partition.removing_replicas),
        };
        match topics.last_mut() {
            Some(last) if *last.name == *topic.name => last.partitions.push(ongoing),
            _ => topics.push(OngoingTopicReassignment {
                name: (&*topic.name).into(),
                partitions: vec![ongoing],
            }),
        }
    }
    Response {
        error_message: None,
        topics,
        ..Response::default()
    }
}
