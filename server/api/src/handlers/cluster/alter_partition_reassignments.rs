//! `AlterPartitionReassignments` (KIP-455): partitions are to move to other brokers, or to stop moving. With v1 (KIP-860) a
//! move that changes the number of replicas can be forbidden.

use std::sync::Arc;

use controller::{Reassignment, ReplicationFactorChange, alter_reassignments};
use model::BrokerId;
use model::acl::Operation;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest as Request, AlterPartitionReassignmentsResponse as Response,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};

use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::{deadline_ms, submit};
use crate::handlers::{Refusable, Refusal};

/// What the answer for a partition takes, but for its topic's name, which an error repeats.
const ROW_BYTES: usize = 250;

/// The handler.
pub struct AlterPartitionReassignments;

impl Handler for AlterPartitionReassignments {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(request: Request) -> Option<Response> {
        Some(refuse(&request, Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let mut budget = AnswerBudget::default();
        for topic in &request.topics {
            budget.take(&topic.partitions, ROW_BYTES + topic.name.len());
        }
        if let Err(full) = budget.check() {
            return Reply::Now(refuse(&request, full.into()));
        }
        let wanted = reassignments(&request);
        let factor = match request.allow_replication_factor_change {
            true => ReplicationFactorChange::Allowed,
            false => ReplicationFactorChange::Refused,
        };
        let decided = submit(node, deadline_ms(request.timeout_ms), move |context, _| {
            alter_reassignments(context, &wanted, factor)
        });
        Reply::after(decided, Keeps::Request, move |reply| match reply {
            Ok(results) => Reply::blocking(move || respond(&request, results.into_iter())),
            Err(error) => Reply::Now(refuse(&request, error.into())),
        })
    }
}

fn reassignments(request: &Request) -> Vec<Reassignment> {
    let mut all = Vec::new();
    for topic in &request.topics {
        let name: Arc<str> = Arc::from(&*topic.name);
        all.extend(topic.partitions.iter().map(|partition| {
            let replicas = partition.replicas.as_ref();
            Reassignment {
                topic: name.clone(),
                partition: partition.partition_index,
                replicas: replicas.map(|ids| ids.iter().copied().map(BrokerId).collect()),
            }
        }));
    }
    all
}

/// Clients look at the partitions, or at the whole.
fn refuse(request: &Request, why: Refusal) -> Response {
    let each = respond(request, std::iter::repeat(Err(why.code)));
    Response {
        error_code: why.code.code(),
        error_message: why.message,
        ..each
    }
}

/// `results` are in the order of the request.
fn respond(request: &Request, mut results: impl Iterator<Item = Result<(), impl Into<Refusal>>>) -> Response {
    let mut responses = Vec::new();
    for topic in &request.topics {
        let answered = topic.partitions.iter().zip(&mut results);
        let partitions = answered.map(|(partition, result)| ReassignablePartitionResponse {
            partition_index: partition.partition_index,
            ..ReassignablePartitionResponse::telling(result)
        });
        responses.push(ReassignableTopicResponse {
            name: topic.name.clone(),
            partitions: partitions.collect(),
        });
    }
    Response {
        allow_replication_factor_change: request.allow_replication_factor_change,
        error_message: None,
        responses,
        ..Response::default()
    }
}
