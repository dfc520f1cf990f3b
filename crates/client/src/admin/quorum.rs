//! The quorum of controllers: who leads, and how far the others are (KIP-595, KIP-836).

use model::{CLUSTER_METADATA, Uuid};
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestPartitionData, DescribeQuorumRequestTopicData,
    DescribeQuorumResponse, Node, ReplicaState,
};

use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// The quorum, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumDescription {
    /// The active controller.
    pub leader: i32,
    /// Its epoch.
    pub leader_epoch: i32,
    /// What a majority has.
    pub high_watermark: i64,
    /// Who votes, by ascending id.
    pub voters: Vec<QuorumReplica>,
    /// Who only follows: brokers, and controllers that do not vote.
    pub observers: Vec<QuorumReplica>,
}

/// A node that has the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumReplica {
    /// Its id.
    pub id: i32,
    /// The id of its directory; zero where it is not known.
    pub directory_id: Uuid,
    /// The end of its log; -1 where it is not known.
    pub log_end_offset: i64,
    /// When it last asked the leader, in milliseconds since 1970.
    pub last_fetch_ms: Option<i64>,
    /// When it last had all that the leader had.
    pub last_caught_up_ms: Option<i64>,
    /// Where it listens as a controller, as `NAME://host:port`; empty where the leader does not tell.
    pub endpoints: Vec<String>,
}

impl QuorumDescription {
    /// The leader among the voters.
    pub fn leader_replica(&self) -> Option<&QuorumReplica> {
        self.voters.iter().find(|voter| voter.id == self.leader)
    }

    /// How many records a node lacks.
    pub fn lag_of(&self, replica: &QuorumReplica) -> i64 {
        let end = self
            .leader_replica()
            .map_or(self.high_watermark, |leader| leader.log_end_offset);
        end - replica.log_end_offset
    }
}

impl Client {
    /// Describes the quorum.
    pub async fn describe_quorum(&self) -> Result<QuorumDescription, ClientError> {
        let mut response = self.ask_leader("describing the quorum", &question()).await?;
        let topic = response.topics.pop();
        let Some(partition) = topic.and_then(|mut topic| topic.partitions.pop()) else {
            return Err(ClientError::refused("the answer to DescribeQuorum has no quorum"));
        };
        Ok(QuorumDescription {
            leader: partition.leader_id,
            leader_epoch: partition.leader_epoch,
            high_watermark: partition.high_watermark,
            voters: replicas(&partition.current_voters, &response.nodes),
            observers: replicas(&partition.observers, &response.nodes),
        })
    }

    pub(super) async fn ask_leader(
        &self,
        what: &str,
        request: &DescribeQuorumRequest,
    ) -> Result<DescribeQuorumResponse, ClientError> {
        let read = |response: DescribeQuorumResponse| -> Result<DescribeQuorumResponse, BrokerError> {
            BrokerError::check(response.error_code, response.error_message.as_deref())?;
            for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
                BrokerError::check(partition.error_code, partition.error_message.as_deref())?;
            }
            Ok(response)
        };
        self.administer(what, request, read).await
    }
}

pub(super) fn question() -> DescribeQuorumRequest {
    DescribeQuorumRequest {
        topics: vec![DescribeQuorumRequestTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![DescribeQuorumRequestPartitionData { partition_index: 0 }],
        }],
        ..DescribeQuorumRequest::default()
    }
}

fn replicas(states: &[ReplicaState], nodes: &[Node]) -> Vec<QuorumReplica> {
    let replica = |state: &ReplicaState| QuorumReplica {
        id: state.replica_id,
        directory_id: state.replica_directory_id,
        log_end_offset: state.log_end_offset,
        last_fetch_ms: Some(state.last_fetch_timestamp).filter(|time| *time >= 0),
        last_caught_up_ms: Some(state.last_caught_up_timestamp).filter(|time| *time >= 0),
        endpoints: nodes
            .iter()
            .filter(|node| node.node_id == state.replica_id)
            .flat_map(|node| &node.listeners)
            .map(|listener| format!("{}://{}:{}", listener.name, listener.host, listener.port))
            .collect(),
    };
    let mut replicas: Vec<_> = states.iter().map(replica).collect();
    replicas.sort_by_key(|replica| replica.id);
    replicas
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lag_counts_from_the_end_of_the_leaders_log() {
        let state = |replica_id, log_end_offset| ReplicaState {
            replica_id,
            log_end_offset,
            ..ReplicaState::default()
        };
        let quorum = QuorumDescription {
            leader: 1,
            leader_epoch: 3,
            high_watermark: 8,
            voters: replicas(&[state(2, 7), state(1, 10)], &[]),
            observers: Vec::new(),
        };
        let lags: Vec<_> = quorum
            .voters
            .iter()
            .map(|voter| (voter.id, quorum.lag_of(voter)))
            .collect();
        assert_eq!(lags, [(1, 0), (2, 3)]);
        assert_eq!(quorum.voters[0].last_fetch_ms, None);
    }
}
