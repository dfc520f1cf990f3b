//! `DescribeQuorum` (KIP-595): who leads the metadata log, and how far its replicas are. Only the leader knows.
//!
//! Beside those of the voters it tells the listeners of controllers that only follow: a tool adds one by its id alone.

use std::sync::Arc;

use metadata::Image;
use model::acl::Operation;
use model::{BrokerId, CLUSTER_METADATA, ErrorCode};
use quorum::raft::{self, ENSEMBLE, ReplicaProgress, VoterSet};
use quorum_controller::QuorumController;
use wire::Str;
use wire::messages::describe_quorum::{
    DescribeQuorumRequest as Request, DescribeQuorumRequestTopicData, DescribeQuorumResponse as Response,
    DescribeQuorumResponsePartitionData, DescribeQuorumResponseTopicData, Listener, Node as QuorumNode,
    ReplicaState,
};

use super::operators;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

/// Apache Kafka says it with an empty text here, and its tools expect one.
const NOTHING_WRONG: Option<Str> = Some(Str::from_static(""));

const ONLY_ONE: Refusal = Refusal::fixed(
    ErrorCode::UnknownTopicOrPartition,
    "only __cluster_metadata-0 has a quorum",
);
/// So many topics and partitions without a quorum are refused one by one; more, by one error for all.
const REFUSED_MAX: usize = 100;

/// The handler.
pub struct DescribeQuorum;

impl Handler for DescribeQuorum {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Describe);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let is_known = match request.topics.as_slice() {
            [topic] => {
                &*topic.topic_name == CLUSTER_METADATA
                    && matches!(topic.partitions.as_slice(), [partition] if partition.partition_index == 0)
            }
            _ => false,
        };
        if !is_known {
            return Reply::Now(unknown(&request));
        }
        let node = node.clone();
        Reply::after(node.controller.look(describe), Keeps::Request, move |response| {
            if !operators::is_asked(&request) {
                return Reply::Now(response);
            }
            let answered = async move { Reply::Now(operators::answer(node, request, response).await) };
            Reply::of_future(answered, Keeps::Request)
        })
    }
}

fn unknown(request: &Request) -> Response {
    let named: usize = request
        .topics
        .iter()
        .map(|topic| 1 + topic.partitions.len())
        .sum();
    if named > REFUSED_MAX {
        return Response::refused(ONLY_ONE);
    }
    let partitions = |topic: &DescribeQuorumRequestTopicData| {
        let partitions = topic.partitions.iter();
        let refused = partitions.map(|partition| DescribeQuorumResponsePartitionData {
            partition_index: partition.partition_index,
            ..DescribeQuorumResponsePartitionData::refused(ONLY_ONE)
        });
        refused.collect()
    };
    let topics = request
        .topics
        .iter()
        .map(|topic| DescribeQuorumResponseTopicData {
            topic_name: topic.topic_name.clone(),
            partitions: partitions(topic),
        });
    Response {
        topics: topics.collect(),
        ..Response::default()
    }
}

fn describe(node: &QuorumController) -> Response {
    let raft = node.raft();
    let mut partition = DescribeQuorumResponsePartitionData {
        partition_index: 0,
        leader_epoch: raft.epoch().0,
        leader_id: raft.leader().map_or(-1, |leader| leader.id.0),
        high_watermark: raft.high_watermark().0,
        error_message: NOTHING_WRONG,
        ..DescribeQuorumResponsePartitionData::default()
    };
    let mut nodes = nodes(raft.voters().latest());
    match raft.progress() {
        // An ensemble is no node. Who it has appointed stands in its place: tools look for the leader among the voters.
        Some((_, all)) if raft.is_of_ensemble() => {
            let (voters, observers) = all
                .iter()
                .map(state)
                .partition(|it| it.replica_id == partition.leader_id);
            (partition.current_voters, partition.observers) = (voters, observers);
            // The leader's registration may not be committed yet.
            let others = all.iter().map(|it| it.replica.id);
            let others = others.filter(|id| id.0 != partition.leader_id);
            nodes.extend(raft.leader().map(quorum_node));
            nodes.extend(others.filter_map(|id| registered(node.image(), id)));
        }
        Some((voters, observers)) => {
            partition.current_voters = voters.iter().map(state).collect();
            partition.observers = observers.iter().map(state).collect();
            let ids = observers.iter().map(|observer| observer.replica.id);
            let others = ids.filter(|id| raft.voters().latest().get(*id).is_none());
            nodes.extend(others.filter_map(|id| registered(node.image(), id)));
        }
        None => {
            partition.error_code = ErrorCode::NotLeaderOrFollower.code();
            partition.high_watermark = -1;
        }
    }
    Response {
        error_code: 0,
        error_message: NOTHING_WRONG,
        topics: vec![DescribeQuorumResponseTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![partition],
        }],
        nodes,
        ..Response::default()
    }
}

fn state(progress: &ReplicaProgress) -> ReplicaState {
    ReplicaState {
        replica_id: progress.replica.id.0,
        replica_directory_id: progress.replica.directory_id,
        log_end_offset: progress.end.0,
        last_fetch_timestamp: progress.heard_at,
        last_caught_up_timestamp: progress.caught_up_at,
    }
}

fn nodes(voters: &VoterSet) -> Vec<QuorumNode> {
    let voters = voters.0.iter().filter(|voter| voter.key != ENSEMBLE);
    voters.map(|voter| quorum_node(&voter.node)).collect()
}

fn quorum_node(node: &raft::Node) -> QuorumNode {
    QuorumNode {
        node_id: node.id.0,
        listeners: node.endpoints.to_vec(),
    }
}

fn registered(image: &Image, id: BrokerId) -> Option<QuorumNode> {
    let endpoints = image.cluster.controller(id.0)?.endpoints.iter();
    let listeners = endpoints.map(|endpoint| Listener {
        name: (&*endpoint.name).into(),
        host: (&*endpoint.host).into(),
        port: endpoint.port,
    });
    Some(QuorumNode {
        node_id: id.0,
        listeners: listeners.collect(),
    })
}
