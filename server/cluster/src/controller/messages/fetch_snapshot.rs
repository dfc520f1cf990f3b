//! `FetchSnapshot`, API key 59.

use model::{CLUSTER_METADATA, ErrorCode, LeaderEpoch, Offset};
use quorum::raft::{Body, LogPoint, Request, Response};
use wire::Records;
use wire::messages::fetch_snapshot::{
    FetchSnapshotRequest, FetchSnapshotRequestPartitionSnapshot, FetchSnapshotRequestTopicSnapshot,
    FetchSnapshotResponse, FetchSnapshotResponsePartitionSnapshot, FetchSnapshotResponseTopicSnapshot,
    LeaderIdAndEpoch, SnapshotId,
};

use super::{Member, code, leader_endpoint, leader_id, only, replica, standing};

pub(crate) fn request(
    me: &Member,
    epoch: LeaderEpoch,
    snapshot: LogPoint,
    position: u64,
    max_bytes: i32,
) -> FetchSnapshotRequest {
    FetchSnapshotRequest {
        cluster_id: me.cluster(),
        replica_id: me.key.id.0,
        max_bytes,
        topics: vec![FetchSnapshotRequestTopicSnapshot {
            name: CLUSTER_METADATA.into(),
            partitions: vec![FetchSnapshotRequestPartitionSnapshot {
                partition: 0,
                current_leader_epoch: epoch.0,
                snapshot_id: wire::messages::fetch_snapshot::SnapshotId {
                    end_offset: snapshot.offset.0,
                    epoch: snapshot.epoch.0,
                },
                position: i64::try_from(position).unwrap_or(i64::MAX),
                replica_directory_id: me.key.directory_id,
            }],
        }],
    }
}

/// What is asked for; also which snapshot, for the answer.
pub fn asked(me: &Member, request: FetchSnapshotRequest) -> Result<(Request, LogPoint), ErrorCode> {
    me.is_of_quorum(request.cluster_id.as_ref())?;
    let partition = only(
        request.topics,
        |topic| (topic.name, topic.partitions),
        |it| it.partition,
    )?;
    let snapshot = LogPoint {
        epoch: LeaderEpoch(partition.snapshot_id.epoch),
        offset: Offset(partition.snapshot_id.end_offset),
    };
    let position = u64::try_from(partition.position).map_err(|_| ErrorCode::PositionOutOfRange)?;
    let epoch = LeaderEpoch(partition.current_leader_epoch);
    Ok((
        Request::FetchSnapshot {
            epoch,
            replica: replica(request.replica_id, partition.replica_directory_id),
            snapshot,
            position,
        },
        snapshot,
    ))
}

pub fn refused(error: ErrorCode) -> FetchSnapshotResponse {
    FetchSnapshotResponse {
        error_code: error.code(),
        ..FetchSnapshotResponse::default()
    }
}

pub fn response(response: Response, snapshot: LogPoint, listener: &str) -> FetchSnapshotResponse {
    let standing = response.standing;
    let mut partition = FetchSnapshotResponsePartitionSnapshot {
        index: 0,
        error_code: code(standing.refusal),
        snapshot_id: SnapshotId {
            end_offset: snapshot.offset.0,
            epoch: snapshot.epoch.0,
        },
        current_leader: LeaderIdAndEpoch {
            leader_id: leader_id(&standing),
            leader_epoch: standing.epoch.0,
        },
        ..FetchSnapshotResponsePartitionSnapshot::default()
    };
    if let Body::SnapshotPart {
        size,
        position,
        bytes,
    } = response.body
    {
        partition.size = i64::try_from(size).unwrap_or(i64::MAX);
        partition.position = i64::try_from(position).unwrap_or(i64::MAX);
        partition.unaligned_records = Records::from(bytes);
    }
    let endpoint = leader_endpoint(&standing, listener);
    FetchSnapshotResponse {
        topics: vec![FetchSnapshotResponseTopicSnapshot {
            name: CLUSTER_METADATA.into(),
            partitions: vec![partition],
        }],
        node_endpoints: endpoint.into_iter().collect(),
        ..FetchSnapshotResponse::default()
    }
}

pub(crate) fn answered(response: FetchSnapshotResponse) -> Option<Response> {
    let partition = only(
        response.topics,
        |topic| (topic.name, topic.partitions),
        |it| it.index,
    )
    .ok()?;
    let leader = (
        partition.current_leader.leader_id,
        partition.current_leader.leader_epoch,
    );
    let standing = standing(partition.error_code, leader, response.node_endpoints)?;
    let body = match standing.refusal {
        Some(_) => Body::Nothing,
        None => Body::SnapshotPart {
            size: u64::try_from(partition.size).ok()?,
            position: u64::try_from(partition.position).ok()?,
            bytes: partition.unaligned_records.to_bytes().ok()?,
        },
    };
    Some(Response { standing, body })
}
