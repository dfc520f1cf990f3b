//! `AssignReplicasToDirs` (KIP-858): a broker says in which of its log directories replicas lie.

use std::sync::Arc;

use controller::{PlacedReplica, PlacedReplicasReply, assign_replicas_to_dirs};
use model::acl::Operation;
use model::{BrokerEpoch, BrokerId, ErrorCode};
use wire::messages::assign_replicas_to_dirs::{
    AssignReplicasToDirsRequest as Request, AssignReplicasToDirsResponse as Response,
    AssignReplicasToDirsResponseDirectoryData, AssignReplicasToDirsResponsePartitionData,
    AssignReplicasToDirsResponseTopicData,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::answer_with;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct AssignReplicasToDirs;

impl Handler for AssignReplicasToDirs {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let (id, epoch) = (BrokerId(request.broker_id), BrokerEpoch(request.broker_epoch));
        let replicas = replicas(&request);
        let decided = node
            .controller
            .ask_for_node(move |context, _, _| assign_replicas_to_dirs(context, id, epoch, &replicas));
        answer_with(decided, Keeps::Request, move |results| {
            respond(&request, &results)
        })
    }
}

fn replicas(request: &Request) -> Vec<PlacedReplica> {
    let mut replicas = Vec::new();
    for directory in &request.directories {
        for topic in &directory.topics {
            replicas.extend(topic.partitions.iter().map(|partition| PlacedReplica {
                directory: directory.id,
                topic_id: topic.topic_id,
                partition: partition.partition_index,
                is_moved_log: partition.is_moved_log,
            }));
        }
    }
    replicas
}

/// The results stand in the order in which the request names the replicas.
fn respond(request: &Request, results: &PlacedReplicasReply) -> Response {
    let mut results = results.iter();
    let mut next = || match results.next() {
        Some(Ok(())) => ErrorCode::None,
        Some(Err(error)) => error.code(),
        None => ErrorCode::UnknownServerError,
    };
    let mut directories = Vec::new();
    for directory in &request.directories {
        let mut topics = Vec::new();
        for topic in &directory.topics {
            let partitions = topic.partitions.iter();
            topics.push(AssignReplicasToDirsResponseTopicData {
                topic_id: topic.topic_id,
                partitions: partitions
                    .map(|partition| AssignReplicasToDirsResponsePartitionData {
                        partition_index: partition.partition_index,
                        error_code: next().code(),
                    })
                    .collect(),
            });
        }
        directories.push(AssignReplicasToDirsResponseDirectoryData {
            id: directory.id,
            topics,
        });
    }
    Response {
        directories,
        ..Response::default()
    }
}
