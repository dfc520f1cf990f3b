//! `Vote`, API key 52.

use model::{CLUSTER_METADATA, ErrorCode, LeaderEpoch, Offset};
use quorum::raft::{Body, Candidacy, LogPoint, Node, Request, Response};
use wire::messages::vote::{
    VoteRequest, VoteRequestPartitionData, VoteRequestTopicData, VoteResponse, VoteResponsePartitionData,
    VoteResponseTopicData,
};

use super::{Member, code, leader_endpoint, leader_id, replica, standing};

pub(crate) fn request(me: &Member, to: &Node, candidacy: &Candidacy) -> VoteRequest {
    VoteRequest {
        cluster_id: me.cluster(),
        voter_id: to.id.0,
        topics: vec![VoteRequestTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![VoteRequestPartitionData {
                partition_index: 0,
                replica_epoch: candidacy.epoch.0,
                replica_id: candidacy.candidate.id.0,
                replica_directory_id: candidacy.candidate.directory_id,
                voter_directory_id: candidacy.voter.directory_id,
                last_offset_epoch: candidacy.end.epoch.0,
                last_offset: candidacy.end.offset.0,
                pre_vote: candidacy.is_pre_vote,
            }],
        }],
    }
}

pub fn asked(me: &Member, request: VoteRequest) -> Result<Request, ErrorCode> {
    me.is_of_quorum(request.cluster_id.as_ref())?;
    let voter_id = request.voter_id;
    let partition = only_partition!(request)?;
    me.is_meant(voter_id, partition.voter_directory_id)?;
    if partition.last_offset < 0 || partition.last_offset_epoch < 0 || partition.replica_id < 0 {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok(Request::Vote(Candidacy {
        epoch: LeaderEpoch(partition.replica_epoch),
        candidate: replica(partition.replica_id, partition.replica_directory_id),
        voter: me.key,
        end: LogPoint {
            epoch: LeaderEpoch(partition.last_offset_epoch),
            offset: Offset(partition.last_offset),
        },
        is_pre_vote: partition.pre_vote,
    }))
}

pub fn refused(error: ErrorCode) -> VoteResponse {
    VoteResponse {
        error_code: error.code(),
        ..VoteResponse::default()
    }
}

pub fn response(response: &Response, listener: &str) -> VoteResponse {
    let standing = &response.standing;
    VoteResponse {
        error_code: 0,
        topics: vec![VoteResponseTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![VoteResponsePartitionData {
                partition_index: 0,
                error_code: code(standing.refusal),
                leader_id: leader_id(standing),
                leader_epoch: standing.epoch.0,
                vote_granted: matches!(response.body, Body::Vote { is_granted: true }),
            }],
        }],
        node_endpoints: leader_endpoint(standing, listener).into_iter().collect(),
    }
}

pub(crate) fn answered(response: VoteResponse) -> Option<Response> {
    let partition = only_partition!(response).ok()?;
    let leader = (partition.leader_id, partition.leader_epoch);
    Some(Response {
        standing: standing(partition.error_code, leader, response.node_endpoints)?,
        body: Body::Vote {
            is_granted: partition.vote_granted,
        },
    })
}
