//! `/can-restart` on the probes' port: asks the active controller, and says its answer in lines for people.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use broker_api::dispatch::Node;
use model::{BrokerId, CLUSTER_METADATA};
use tokio::time::{Instant, sleep};
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestPartitionData, DescribeQuorumRequestTopicData,
    RestartObstacle,
};

use super::QUESTION;

/// The pause between two questions.
const AGAIN: Duration = Duration::from_millis(400);
/// The longest that may be waited for a yes.
const WAIT_MAX_S: u64 = 3_600;
/// So many partitions are named in a line.
const NAMED: usize = 10;

/// What a query says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RestartQuery {
    /// This node unless said.
    node: Option<BrokerId>,
    /// For how long a no is not taken for the answer.
    pub(crate) wait: Duration,
    allows_unavoidable: bool,
}

impl RestartQuery {
    /// Reads `node=3&wait=600&allow-unavoidable`; `None` for anything else, which might have been meant to make a no.
    pub(crate) fn parse(query: &str) -> Option<RestartQuery> {
        let mut asked = RestartQuery::default();
        for part in query.split('&').filter(|part| !part.is_empty()) {
            match part.split_once('=').unwrap_or((part, "true")) {
                ("node", id) => asked.node = Some(BrokerId(id.parse().ok().filter(|id: &i32| *id >= 0)?)),
                ("wait", seconds) => asked.wait = Duration::from_secs(WAIT_MAX_S.min(seconds.parse().ok()?)),
                ("allow-unavoidable", is_so) => asked.allows_unavoidable = is_so.parse().ok()?,
                _ => return None,
            }
        }
        Some(asked)
    }

    /// Whether it is about another node than this one.
    pub(crate) fn is_about_another(&self, node: &Node) -> bool {
        self.node.is_some_and(|id| id != node.config.node_id)
    }

    /// Asks once: the text of a yes, or of a no.
    pub(crate) async fn ask(&self, node: &Arc<Node>) -> Result<String, String> {
        let id = self.node.unwrap_or(node.config.node_id);
        let obstacles = obstacles(node, id).await.map_err(|why| format!("no: {why}"))?;
        let is_waived = |it: &RestartObstacle| it.is_unavoidable && self.allows_unavoidable;
        let mut lines = String::new();
        for obstacle in &obstacles {
            let named: Vec<&str> = obstacle.names.iter().take(NAMED).map(|name| &**name).collect();
            let (meaning, count, named) = (&*obstacle.meaning, obstacle.count, named.join(", "));
            let _ = write!(lines, "\n{} ({count}): {meaning}: {named}", &*obstacle.reason);
        }
        match obstacles.iter().all(is_waived) {
            true => Ok(format!("yes{lines}")),
            false => Err(format!("no{lines}")),
        }
    }
}

/// Asks until all nodes were heard, or have had their time.
async fn obstacles(node: &Arc<Node>, id: BrokerId) -> Result<Vec<RestartObstacle>, String> {
    let begun = Instant::now();
    loop {
        let ago_ms = i32::try_from(begun.elapsed().as_millis()).unwrap_or(i32::MAX);
        let request = DescribeQuorumRequest {
            topics: vec![DescribeQuorumRequestTopicData {
                topic_name: CLUSTER_METADATA.into(),
                partitions: vec![DescribeQuorumRequestPartitionData::default()],
            }],
            restart_of: id.0,
            restart_asked_ago_ms: ago_ms,
            ..DescribeQuorumRequest::default()
        };
        let answer = node.cluster.ask_controller(QUESTION, |_| request).await;
        let response = answer.map_err(|error| error.to_string())?;
        if response.restart_patience_ms < 0 {
            let why = "the controller cannot check restarts: it is no longer active, runs an older version, or \
                       does not authorize this node to Describe the cluster";
            return Err(why.to_owned());
        }
        if ago_ms >= response.restart_patience_ms {
            return Ok(response.restart_obstacles);
        }
        sleep(AGAIN).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_that_is_not_understood_whole_is_refused() {
        let all = RestartQuery {
            node: Some(BrokerId(3)),
            wait: Duration::from_secs(WAIT_MAX_S),
            allows_unavoidable: true,
        };
        assert_eq!(
            RestartQuery::parse("node=3&wait=99999&allow-unavoidable"),
            Some(all)
        );
        assert_eq!(RestartQuery::parse(""), Some(RestartQuery::default()));
        for wrong in ["nod=3", "node=-1", "wait", "allow-unavoidable=1"] {
            assert_eq!(RestartQuery::parse(wrong), None, "{wrong}");
        }
    }
}
