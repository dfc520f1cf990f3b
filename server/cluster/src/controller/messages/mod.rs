//! What nodes of a quorum say to one another, on the wire: both directions of each API, in one file each.
//!
//! [`quorum::raft`] speaks of epochs and ends of logs; Kafka's messages name the topic `__cluster_metadata`, the cluster and
//! the endpoints besides. Nothing here decides anything.

/// [`only`], for a message with the usual field names.
macro_rules! only_partition {
    ($message:ident) => {
        super::only(
            $message.topics,
            |it| (it.topic_name, it.partitions),
            |it| it.partition_index,
        )
    };
}

pub mod epochs;
pub mod fetch;
pub mod fetch_snapshot;
pub mod vote;
pub(crate) mod voters;

use std::sync::Arc;

use broker_runtime::log_limit::LogLimit;
use model::{BrokerId, CLUSTER_METADATA, ErrorCode, LeaderEpoch, Uuid};
use quorum::VoterEndpoint;
use quorum::raft::{Body, Node, Refusal, ReplicaKey, Response, Standing};
use wire::Str;
use wire::messages::vote::NodeEndpoint;

use super::generation::{BETWEEN, Generations};

/// Who asks, or is asked.
#[derive(Clone, Debug)]
pub struct Member {
    /// `cluster.id`.
    pub cluster_id: Arc<str>,
    /// The node and its directory.
    pub key: ReplicaKey,
    /// Which quorum of the cluster it is of, once one was recovered.
    pub generations: Arc<Generations>,
}

impl Member {
    fn cluster(&self) -> Option<Str> {
        Some(self.generations.name(&self.cluster_id))
    }

    /// A request that names no cluster is for any.
    pub fn is_of(&self, cluster_id: Option<&Str>) -> Result<(), ErrorCode> {
        match cluster_id {
            Some(other) if !self.is_named_by(other) => {
                static STRANGERS: LogLimit = LogLimit::new();
                if let Some(left_out) = STRANGERS.permit() {
                    // Anybody may send any text.
                    let other: String = other.chars().take(64).collect();
                    tracing::warn!(
                        left_out,
                        "rejected a quorum request with cluster id {other:?}, expected {:?}; format all nodes with the \
                         same --cluster-id (`gracchus storage info` shows a node's cluster id)",
                        self.cluster_id
                    );
                }
                Err(ErrorCode::InconsistentClusterId)
            }
            _ => Ok(()),
        }
    }

    /// What the nodes of a quorum ask one another is also of its generation.
    fn is_of_quorum(&self, cluster_id: Option<&Str>) -> Result<(), ErrorCode> {
        self.is_of(cluster_id)?;
        let named = cluster_id.map_or(&*self.cluster_id, |named| &**named);
        match self.generations.admits(&self.cluster_id, named) {
            Some(true) => Ok(()),
            Some(false) | None => Err(ErrorCode::InconsistentClusterId),
        }
    }

    /// Whether a request names this cluster, of whichever generation.
    pub fn is_named_by(&self, named: &str) -> bool {
        let rest = named.strip_prefix(&*self.cluster_id);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(BETWEEN))
    }

    /// Whether a request is meant for this voter, where it says for whom it is.
    fn is_meant(&self, voter_id: i32, directory_id: Uuid) -> Result<(), ErrorCode> {
        let meant = ReplicaKey {
            id: BrokerId(voter_id),
            directory_id,
        };
        if voter_id < 0 || meant.is_same(self.key) {
            Ok(())
        } else {
            Err(ErrorCode::InvalidVoterKey)
        }
    }
}

/// The one partition that a message of the quorum is about: partition 0 of the metadata topic.
fn only<T, P>(
    topics: Vec<T>,
    parts: impl Fn(T) -> (Str, Vec<P>),
    index: impl Fn(&P) -> i32,
) -> Result<P, ErrorCode> {
    let mut topics = topics.into_iter();
    let (Some(topic), None) = (topics.next(), topics.next()) else {
        return Err(ErrorCode::InvalidRequest);
    };
    let (name, partitions) = parts(topic);
    let mut partitions = partitions.into_iter();
    match (partitions.next(), partitions.next()) {
        (Some(partition), None) if &*name == CLUSTER_METADATA && index(&partition) == 0 => Ok(partition),
        (Some(_), None) => Err(ErrorCode::UnknownTopicOrPartition),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

fn replica(id: i32, directory_id: Uuid) -> ReplicaKey {
    ReplicaKey {
        // All negative ids are nobody's: no message from the network may speak as the ensemble, which commits.
        id: BrokerId(id).max(BrokerId::NONE),
        directory_id,
    }
}

fn code(refusal: Option<Refusal>) -> i16 {
    let code = match refusal {
        None => ErrorCode::None,
        Some(Refusal::FencedEpoch) => ErrorCode::FencedLeaderEpoch,
        Some(Refusal::UnknownEpoch) => ErrorCode::UnknownLeaderEpoch,
        Some(Refusal::NotLeader) => ErrorCode::NotLeaderOrFollower,
        Some(Refusal::Invalid) => ErrorCode::InvalidRequest,
        Some(Refusal::NoSnapshot) => ErrorCode::SnapshotNotFound,
    };
    code.code()
}

/// What another node's error means. `None` for one that says nothing of its place in the quorum: as if it had not answered.
fn refusal(told: i16) -> Option<Option<Refusal>> {
    use Refusal::{FencedEpoch, Invalid, NoSnapshot, NotLeader, UnknownEpoch};
    let refusals = [FencedEpoch, UnknownEpoch, NotLeader, Invalid, NoSnapshot].map(Some);
    refusals.into_iter().chain([None]).find(|it| code(*it) == told)
}

/// Where the leader listens, for who asked on a listener: by its name, else whatever there is.
fn leader_endpoint(standing: &Standing, listener: &str) -> Option<NodeEndpoint> {
    let leader = standing.leader.as_ref()?;
    let endpoint = leader.endpoint(listener)?;
    Some(NodeEndpoint {
        node_id: leader.id.0,
        host: endpoint.host.clone(),
        port: endpoint.port,
    })
}

fn leader_id(standing: &Standing) -> i32 {
    standing.leader.as_ref().map_or(-1, |leader| leader.id.0)
}

/// The place in the quorum that another node's answer tells of. An endpoint that it leaves out is known from the voters, or
/// not at all.
fn standing(
    code: i16,
    (leader_id, leader_epoch): (i32, i32),
    endpoints: impl IntoIterator<Item = NodeEndpoint>,
) -> Option<Standing> {
    let refusal = refusal(code)?;
    let endpoint = endpoints.into_iter().find(|node| node.node_id == leader_id);
    let endpoints = endpoint.map(|NodeEndpoint { host, port, .. }| VoterEndpoint {
        name: Str::default(),
        host,
        port,
    });
    Some(Standing {
        refusal,
        epoch: LeaderEpoch(leader_epoch),
        leader: (leader_id >= 0).then(|| Node {
            id: BrokerId(leader_id),
            endpoints: endpoints.into_iter().collect(),
        }),
    })
}

fn nothing(standing: Standing) -> Response {
    Response {
        standing,
        body: Body::Nothing,
    }
}
