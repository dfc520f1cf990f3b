//! What only a controller of Gracchus says: whether a node may be restarted, and what each node runs.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use wire::messages::describe_quorum::{DescribeQuorumRequest, FeatureLevels};

use super::quorum::question;
use crate::client::Client;
use crate::error::ClientError;

/// The pause between two questions.
const AGAIN: Duration = Duration::from_millis(400);

/// A condition that makes restarting a node unsafe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartObstacle {
    /// A machine-readable reason, such as `under-min-isr`.
    pub reason: String,
    /// A human-readable explanation.
    pub meaning: String,
    /// Whether the condition is permanent, so that waiting does not clear it.
    pub is_unavoidable: bool,
    /// The number of affected partitions or nodes.
    pub count: usize,
    /// The names of the first 1,000 affected partitions or nodes.
    pub names: Vec<String>,
}

/// The registration of a broker or controller. A node with both roles has two.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRelease {
    /// The node id.
    pub id: i32,
    /// Whether this is the node's controller registration.
    pub is_controller: bool,
    /// Whether this is a fenced broker.
    pub is_fenced: bool,
    /// The Gracchus version that the node runs, if it reported one.
    pub version: Option<String>,
    /// The minimum and maximum level that the node supports, by feature name.
    pub supported: BTreeMap<String, (i16, i16)>,
}

/// The software versions and feature levels of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Releases {
    /// The registered nodes.
    pub nodes: Vec<NodeRelease>,
    /// The ids of the voters, registered or not.
    pub voters: Vec<i32>,
    /// The feature levels in the metadata log, including those not exposed to clients.
    pub levels: BTreeMap<String, i16>,
}

impl Client {
    /// Returns the conditions that make restarting a node unsafe; `None` if the active controller does not
    /// support the request. Takes a few seconds, because it waits until each node has responded or is
    /// overdue.
    pub async fn restart_obstacles(&self, node: i32) -> Result<Option<Vec<RestartObstacle>>, ClientError> {
        let begun = Instant::now();
        loop {
            let ago_ms = i32::try_from(begun.elapsed().as_millis()).unwrap_or(i32::MAX);
            let request = DescribeQuorumRequest {
                restart_of: node,
                restart_asked_ago_ms: ago_ms,
                ..question()
            };
            let response = self
                .ask_leader("checking whether the restart is safe", &request)
                .await?;
            if response.restart_patience_ms < 0 {
                return Ok(None);
            }
            if ago_ms >= response.restart_patience_ms {
                let obstacles = response.restart_obstacles.iter().map(|it| RestartObstacle {
                    reason: it.reason.to_string(),
                    meaning: it.meaning.to_string(),
                    is_unavoidable: it.is_unavoidable,
                    count: usize::try_from(it.count).unwrap_or_default(),
                    names: it.names.iter().map(|name| name.to_string()).collect(),
                });
                return Ok(Some(obstacles.collect()));
            }
            sleep(AGAIN).await;
        }
    }

    /// Returns the versions that the nodes run; `None` if the active controller does not support the request.
    pub async fn describe_releases(&self) -> Result<Option<Releases>, ClientError> {
        let request = DescribeQuorumRequest {
            asks_for_releases: true,
            ..question()
        };
        let response = self.ask_leader("describing node versions", &request).await?;
        let range = |it: &FeatureLevels| (it.name.to_string(), (it.min_level, it.max_level));
        let nodes = response.node_releases.iter().map(|node| NodeRelease {
            id: node.node_id,
            is_controller: node.is_controller,
            is_fenced: node.is_fenced,
            version: Some(node.version.to_string()).filter(|version| !version.is_empty()),
            supported: node.features.iter().map(range).collect(),
        });
        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let voters = partitions.flat_map(|partition| &partition.current_voters);
        let levels = response.levels_in_force.iter();
        let releases = Releases {
            nodes: nodes.collect(),
            voters: voters.map(|voter| voter.replica_id).collect(),
            levels: levels.map(|it| (it.name.to_string(), it.max_level)).collect(),
        };
        Ok(Some(releases).filter(|releases| !releases.levels.is_empty()))
    }
}
