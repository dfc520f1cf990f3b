//! `ElectLeaders` (KIP-183): the first replicas lead again, or with v1 (KIP-460) any replica where nobody leads.
//!
//! Without partitions all are meant; those that need no election are left out of the answer, though not their topics.

use std::sync::Arc;

use broker_cluster::refusal::controller_code;
use controller::{ElectionError, ElectionResults, ElectionType, elect_leaders};
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::elect_leaders::{
    ElectLeadersRequest as Request, ElectLeadersResponse as Response, PartitionResult, ReplicaElectionResult,
};

use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;
use crate::handlers::deciding::{deadline_ms, submit};

/// What the answer for a partition takes, but for its topic's name, which an error repeats.
const ROW_BYTES: usize = 200;

/// The handler.
pub struct ElectLeaders;

impl Handler for ElectLeaders {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(request: Request) -> Option<Response> {
        Some(refuse(&request, ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let election = match request.election_type {
            0 => ElectionType::Preferred,
            1 => ElectionType::Unclean,
            _ => return Reply::Now(refuse(&request, ErrorCode::InvalidRequest)),
        };
        let mut budget = AnswerBudget::default();
        for topic in request.topic_partitions.iter().flatten() {
            budget.take(&topic.partitions, ROW_BYTES + topic.topic.len());
        }
        if let Err(full) = budget.check() {
            return Reply::Now(refuse(&request, full.code()));
        }
        let named = request
            .topic_partitions
            .as_ref()
            .map(|topics| -> Vec<(Arc<str>, i32)> {
                let partitions = topics.iter().flat_map(|topic| {
                    let name: Arc<str> = Arc::from(&*topic.topic);
                    topic.partitions.iter().map(move |index| (name.clone(), *index))
                });
                partitions.collect()
            });
        let decided = submit(node, deadline_ms(request.timeout_ms), move |context, _| {
            elect_leaders(context, election, named.as_deref())
        });
        Reply::after(decided, Keeps::Request, move |reply| match reply {
            // Of all partitions it may be many.
            Ok(results) => Reply::blocking(move || respond(results)),
            Err(error) => Reply::Now(refuse(&request, controller_code(error))),
        })
    }
}

/// The first version has no error but those of the partitions.
fn refuse(request: &Request, error: ErrorCode) -> Response {
    let partition = |index: &i32| PartitionResult {
        partition_id: *index,
        ..PartitionResult::refused(error)
    };
    let topics = request.topic_partitions.iter().flatten();
    let refused = topics.map(|topic| ReplicaElectionResult {
        topic: topic.topic.clone(),
        partition_result: topic.partitions.iter().map(partition).collect(),
    });
    Response {
        replica_election_results: refused.collect(),
        ..Response::refused(error)
    }
}

fn respond(results: ElectionResults) -> Response {
    let partition = |(partition_id, result): (i32, Result<(), ElectionError>)| PartitionResult {
        partition_id,
        ..PartitionResult::telling(result)
    };
    let topics = results.into_iter().map(|(topic, results)| ReplicaElectionResult {
        topic: (&*topic).into(),
        partition_result: results.into_iter().map(partition).collect(),
    });
    Response {
        replica_election_results: topics.collect(),
        ..Response::default()
    }
}
