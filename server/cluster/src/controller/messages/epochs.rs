//! `BeginQuorumEpoch` and `EndQuorumEpoch`, API keys 53 and 54: a leader says that it leads, or no longer does.

use model::{BrokerId, CLUSTER_METADATA, ErrorCode, LeaderEpoch, Uuid};
use quorum::raft::{Node, Request, Response};
use wire::messages::begin_quorum_epoch::{
    BeginQuorumEpochRequest, BeginQuorumEpochRequestPartitionData, BeginQuorumEpochRequestTopicData,
    BeginQuorumEpochResponse, BeginQuorumEpochResponsePartitionData, BeginQuorumEpochResponseTopicData,
};
use wire::messages::end_quorum_epoch::{
    EndQuorumEpochRequest, EndQuorumEpochRequestPartitionData, EndQuorumEpochRequestTopicData,
    EndQuorumEpochResponse, ReplicaInfo,
};

use super::{Member, code, leader_endpoint, leader_id, nothing, standing};

pub(crate) fn begin_request(
    me: &Member,
    to: &Node,
    epoch: LeaderEpoch,
    leader: &Node,
) -> BeginQuorumEpochRequest {
    BeginQuorumEpochRequest {
        cluster_id: me.cluster(),
        voter_id: to.id.0,
        topics: vec![BeginQuorumEpochRequestTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![BeginQuorumEpochRequestPartitionData {
                partition_index: 0,
                leader_id: leader.id.0,
                leader_epoch: epoch.0,
                ..BeginQuorumEpochRequestPartitionData::default()
            }],
        }],
        leader_endpoints: leader.endpoints.to_vec(),
    }
}

pub fn begin_asked(me: &Member, request: BeginQuorumEpochRequest) -> Result<Request, ErrorCode> {
    me.is_of_quorum(request.cluster_id.as_ref())?;
    let (voter_id, endpoints) = (request.voter_id, request.leader_endpoints);
    let partition = only_partition!(request)?;
    me.is_meant(voter_id, partition.voter_directory_id)?;
    Ok(Request::Begin {
        epoch: LeaderEpoch(partition.leader_epoch),
        leader: Node {
            id: BrokerId(partition.leader_id),
            endpoints: endpoints.into(),
        },
    })
}

pub fn begin_refused(error: ErrorCode) -> BeginQuorumEpochResponse {
    BeginQuorumEpochResponse {
        error_code: error.code(),
        ..BeginQuorumEpochResponse::default()
    }
}

pub fn begin_response(response: &Response, listener: &str) -> BeginQuorumEpochResponse {
    let standing = &response.standing;
    let endpoint = leader_endpoint(standing, listener);
    BeginQuorumEpochResponse {
        error_code: 0,
        topics: vec![BeginQuorumEpochResponseTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![BeginQuorumEpochResponsePartitionData {
                partition_index: 0,
                error_code: code(standing.refusal),
                leader_id: leader_id(standing),
                leader_epoch: standing.epoch.0,
            }],
        }],
        node_endpoints: endpoint.into_iter().collect(),
    }
}

pub(crate) fn begin_answered(response: BeginQuorumEpochResponse) -> Option<Response> {
    let partition = only_partition!(response).ok()?;
    let leader = (partition.leader_id, partition.leader_epoch);
    standing(partition.error_code, leader, response.node_endpoints).map(nothing)
}

pub(crate) fn end_request(
    me: &Member,
    epoch: LeaderEpoch,
    leader_id: BrokerId,
    successors: &[BrokerId],
) -> EndQuorumEpochRequest {
    let candidate = |id: &BrokerId| ReplicaInfo {
        candidate_id: id.0,
        candidate_directory_id: Uuid::ZERO,
    };
    EndQuorumEpochRequest {
        cluster_id: me.cluster(),
        topics: vec![EndQuorumEpochRequestTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![EndQuorumEpochRequestPartitionData {
                partition_index: 0,
                leader_id: leader_id.0,
                leader_epoch: epoch.0,
                preferred_successors: successors.iter().map(|id| id.0).collect(),
                preferred_candidates: successors.iter().map(candidate).collect(),
            }],
        }],
        ..EndQuorumEpochRequest::default()
    }
}

pub fn end_asked(me: &Member, request: EndQuorumEpochRequest) -> Result<Request, ErrorCode> {
    me.is_of_quorum(request.cluster_id.as_ref())?;
    let partition = only_partition!(request)?;
    let by_id = partition.preferred_successors.into_iter();
    let by_key = partition
        .preferred_candidates
        .into_iter()
        .map(|candidate| candidate.candidate_id);
    Ok(Request::End {
        epoch: LeaderEpoch(partition.leader_epoch),
        leader_id: BrokerId(partition.leader_id),
        successors: by_id.chain(by_key).map(BrokerId).collect(),
    })
}

pub fn end_refused(error: ErrorCode) -> EndQuorumEpochResponse {
    EndQuorumEpochResponse {
        error_code: error.code(),
        ..EndQuorumEpochResponse::default()
    }
}

/// Both are answered with the same fields.
pub fn end_response(response: &Response, listener: &str) -> EndQuorumEpochResponse {
    let same = begin_response(response, listener);
    EndQuorumEpochResponse {
        error_code: same.error_code,
        topics: same.topics,
        node_endpoints: same.node_endpoints,
    }
}

pub(crate) fn end_answered(response: EndQuorumEpochResponse) -> Option<Response> {
    let partition = only_partition!(response).ok()?;
    let leader = (partition.leader_id, partition.leader_epoch);
    standing(partition.error_code, leader, response.node_endpoints).map(nothing)
}
