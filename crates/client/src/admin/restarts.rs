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

/// Something that is in the way of a restart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartObstacle {
    /// A word for programs, such as `under-min-isr`.
    pub reason: String,
    /// What it means, for people.
    pub meaning: String,
    /// Whether no waiting helps.
    pub is_unavoidable: bool,
    /// For how many partitions or nodes it holds.
    pub count: usize,
    /// The first thousand of them.
    pub names: Vec<String>,
}

/// A broker or a controller as it has registered; a node that is both is there twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRelease {
    /// Its id.
    pub id: i32,
    /// Whether this is its registration as a controller.
    pub is_controller: bool,
    /// Whether it is a broker that does not serve.
    pub is_fenced: bool,
    /// The version of Gracchus that it runs, if it has told one.
    pub version: Option<String>,
    /// The levels that it works with, from and to, by name.
    pub supported: BTreeMap<String, (i16, i16)>,
}

/// What a cluster runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Releases {
    /// The nodes that have registered.
    pub nodes: Vec<NodeRelease>,
    /// The ids of the voters, registered or not.
    pub voters: Vec<i32>,
    /// The levels in the metadata log, those that clients are not told of too.
    pub levels: BTreeMap<String, i16>,
}

impl Client {
    /// What is in the way of a restart of a node; `None` where the active controller does not know the question. Takes until
    /// every node has given a sign of life, or should have: some seconds.
    pub async fn restart_obstacles(&self, node: i32) -> Result<Option<Vec<RestartObstacle>>, ClientError> {
        let begun = Instant::now();
        loop {
            let ago_ms = i32::try_from(begun.elapsed().as_millis()).unwrap_or(i32::MAX);
            let request = DescribeQuorumRequest {
                restart_of: node,
                restart_asked_ago_ms: ago_ms,
                ..question()
            };
            let response = self.ask_leader("asking about a restart", &request).await?;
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

    /// What the nodes run; `None` where the active controller does not know the question.
    pub async fn describe_releases(&self) -> Result<Option<Releases>, ClientError> {
        let request = DescribeQuorumRequest {
            asks_for_releases: true,
            ..question()
        };
        let response = self.ask_leader("asking what the nodes run", &request).await?;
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
