//! The quorum of controllers: who leads, and how far the others are (KIP-595, KIP-836).

use model::{CLUSTER_METADATA, Uuid};
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestPartitionData, DescribeQuorumRequestTopicData,
    DescribeQuorumResponse, Node, ReplicaState,
};

use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// The state of the metadata quorum, as its leader reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumDescription {
    /// The id of the active controller.
    pub leader: i32,
    /// The leader epoch.
    pub leader_epoch: i32,
    /// The high watermark of the metadata log.
    pub high_watermark: i64,
    /// The voters, sorted by id.
    pub voters: Vec<QuorumReplica>,
    /// The observers: brokers, and controllers that are not voters.
    pub observers: Vec<QuorumReplica>,
}

/// A replica of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumReplica {
    /// The node id.
    pub id: i32,
    /// The directory id; zero if unknown.
    pub directory_id: Uuid,
    /// The log end offset; -1 if unknown.
    pub log_end_offset: i64,
    /// The time of the last fetch from the leader, in milliseconds since the Unix epoch.
    pub last_fetch_ms: Option<i64>,
    /// The time when the replica was last caught up with the leader, in milliseconds since the Unix epoch.
    pub last_caught_up_ms: Option<i64>,
    /// The controller endpoints, as `NAME://host:port`; empty if the leader does not report them.
    pub endpoints: Vec<String>,
}

impl QuorumDescription {
    /// Returns the leader's entry among the voters.
    pub fn leader_replica(&self) -> Option<&QuorumReplica> {
        self.voters.iter().find(|voter| voter.id == self.leader)
    }

    /// Returns a replica's lag behind the leader, in records.
    pub fn lag_of(&self, replica: &QuorumReplica) -> i64 {
        let end = self
            .leader_replica()
            .map_or(self.high_watermark, |leader| leader.log_end_offset);
        end - replica.log_end_offset
    }
}

impl Client {
    /// Describes the metadata quorum.
    pub async fn describe_quorum(&self) -> Result<QuorumDescription, ClientError> {
        let mut response = self
            .ask_leader("describing the metadata quorum", &question())
            .await?;
        let topic = response.topics.pop();
        let Some(partition) = topic.and_then(|mut topic| topic.partitions.pop()) else {
            return Err(ClientError::refused(
                "the DescribeQuorum response contains no quorum",
            ));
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
        self.query_controller(what, request, read).await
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
