//! `AlterPartitionReassignments` (KIP-455): partitions are to move to other brokers, or to stop moving. With v1 (KIP-860) a
//! move that changes the number of replicas can be forbidden.

use std::sync::Arc;

use controller::{Reassignment, ReplicationFactorChange, alter_reassignments};
use model::acl::Operation;
use model::{BrokerId, ErrorCode};
use tokio::sync::oneshot;
use wire::Str;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest as Request, AlterPartitionReassignmentsResponse as Response,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};

use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::CLUSTER_REFUSED;
use crate::handlers::topics::{controller_code, deadline_ms};

/// What the answer for a partition takes, but for its topic's name, which an error repeats.
const ROW_BYTES: usize = 250;

/// The handler.
pub struct AlterPartitionReassignments;

impl Handler for AlterPartitionReassignments {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(request: Request) -> Option<Response> {
        Some(refuse(
            &request,
            ErrorCode::ClusterAuthorizationFailed,
            CLUSTER_REFUSED,
        ))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let mut budget = AnswerBudget::default();
        for topic in &request.topics {
            budget.take(&topic.partitions, ROW_BYTES + topic.name.len());
        }
        if let Err(full) = budget.check() {
            return Reply::Now(refuse(&request, full.code(), &full.to_string()));
        }
        let wanted = reassignments(&request);
        let factor = match request.allow_replication_factor_change {
            true => ReplicationFactorChange::Allowed,
            false => ReplicationFactorChange::Refused,
        };
        let (sender, receiver) = oneshot::channel();
        node.controller.submit(
            deadline_ms(request.timeout_ms),
            move |context, _| alter_reassignments(context, &wanted, factor),
            // A connection that is gone waits for nothing.
            move |reply| drop(sender.send(reply)),
        );
        Reply::after(receiver, Keeps::Request, move |reply| match reply {
            Ok(results) => Reply::blocking(move || {
                let errors = results.into_iter().map(|result| match result {
                    Ok(()) => (ErrorCode::None, None),
                    Err(error) => (error.code(), Some(Str::from(error.to_string()))),
                });
                respond(&request, errors)
            }),
            Err(error) => Reply::Now(refuse(&request, controller_code(error), &error.to_string())),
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
fn refuse(request: &Request, code: ErrorCode, why: &str) -> Response {
    Response {
        error_code: code.code(),
        error_message: Some(why.into()),
        ..respond(request, std::iter::repeat((code, None)))
    }
}

/// `errors` are in the order of the request.
fn respond(request: &Request, mut errors: impl Iterator<Item = (ErrorCode, Option<Str>)>) -> Response {
    let mut responses = Vec::new();
    for topic in &request.topics {
        let answered = topic.partitions.iter().zip(&mut errors);
        let partitions = answered.map(
            |(partition, (code, error_message))| ReassignablePartitionResponse {
                partition_index: partition.partition_index,
                error_code: code.code(),
                error_message,
            },
        );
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
