//! The messages of `DescribeQuorum`, API key 55.

use model::Uuid;
use wire_derive::{Fields, Message};

use crate::Str;

pub use super::add_raft_voter::Listener;

/// Asks to see a quorum's leader, voters and observers.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = DescribeQuorum, versions = "0-2", flexible = "0+")]
pub struct DescribeQuorumRequest {
    pub topics: Vec<DescribeQuorumRequestTopicData>,
    /// Ours: the node of which it is asked whether it may be restarted.
    #[wire(tag = 1000, default = -1)]
    pub restart_of: i32,
    /// Ours: how long ago that was asked first. Only nodes that were heard since then count.
    #[wire(tag = 1001)]
    pub restart_asked_ago_ms: i32,
    /// Ours: whether it is asked what each node runs.
    #[wire(tag = 1002)]
    pub asks_for_releases: bool,
}

/// An element of [`DescribeQuorumRequest::topics`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DescribeQuorumRequestTopicData {
    pub topic_name: Str,
    pub partitions: Vec<DescribeQuorumRequestPartitionData>,
}

/// An element of [`DescribeQuorumRequestTopicData::partitions`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DescribeQuorumRequestPartitionData {
    pub partition_index: i32,
}

/// Answers [`DescribeQuorumRequest`]: the quorum's state.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0-2", flexible = "0+")]
pub struct DescribeQuorumResponse {
    pub error_code: i16,
    #[wire(versions = "2+", default = Some(Str::new()))]
    pub error_message: Option<Str>,
    pub topics: Vec<DescribeQuorumResponseTopicData>,
    #[wire(versions = "2+")]
    pub nodes: Vec<Node>,
    /// Ours: until how long after the question silent nodes may still be heard; -1 where nothing was judged.
    #[wire(tag = 1000, default = -1)]
    pub restart_patience_ms: i32,
    /// Ours: what is in the way of the restart.
    #[wire(tag = 1001)]
    pub restart_obstacles: Vec<RestartObstacle>,
    /// Ours: the registered nodes.
    #[wire(tag = 1002)]
    pub node_releases: Vec<NodeRelease>,
    /// Ours: the levels in force, each as a range of one.
    #[wire(tag = 1003)]
    pub levels_in_force: Vec<FeatureLevels>,
}

/// An element of [`DescribeQuorumResponse::restart_obstacles`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct RestartObstacle {
    pub reason: Str,
    pub meaning: Str,
    pub is_unavoidable: bool,
    pub count: i32,
    pub names: Vec<Str>,
}

/// An element of [`DescribeQuorumResponse::node_releases`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct NodeRelease {
    pub node_id: i32,
    pub is_controller: bool,
    pub is_fenced: bool,
    pub version: Str,
    pub features: Vec<FeatureLevels>,
}

/// An element of [`NodeRelease::features`] and the like.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct FeatureLevels {
    pub name: Str,
    pub min_level: i16,
    pub max_level: i16,
}

/// An element of [`DescribeQuorumResponse::topics`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DescribeQuorumResponseTopicData {
    pub topic_name: Str,
    pub partitions: Vec<DescribeQuorumResponsePartitionData>,
}

/// An element of [`DescribeQuorumResponseTopicData::partitions`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DescribeQuorumResponsePartitionData {
    pub partition_index: i32,
    pub error_code: i16,
    #[wire(versions = "2+", default = Some(Str::new()))]
    pub error_message: Option<Str>,
    pub leader_id: i32,
    pub leader_epoch: i32,
    pub high_watermark: i64,
    pub current_voters: Vec<ReplicaState>,
    pub observers: Vec<ReplicaState>,
}

/// An element of [`DescribeQuorumResponsePartitionData::current_voters`] and the like.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct ReplicaState {
    pub replica_id: i32,
    #[wire(versions = "2+")]
    pub replica_directory_id: Uuid,
    pub log_end_offset: i64,
    #[wire(versions = "1+", default = -1)]
    pub last_fetch_timestamp: i64,
    #[wire(versions = "1+", default = -1)]
    pub last_caught_up_timestamp: i64,
}

/// An element of [`DescribeQuorumResponse::nodes`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct Node {
    pub node_id: i32,
    pub listeners: Vec<Listener>,
}
