//! `Fetch`, API key 1, of the metadata log.

use model::{CLUSTER_METADATA, ErrorCode, LeaderEpoch, Offset, Uuid};
use quorum::raft::{Body, Fetch, LogPoint, Request, Response};
use wire::Records;
use wire::messages::fetch::{
    EpochEndOffset, FetchPartition, FetchRequest, FetchResponse, FetchTopic, FetchableTopicResponse,
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ReplicaState, SnapshotId,
};
use wire::messages::vote;

use super::{Member, code, leader_endpoint, leader_id, replica, standing};

pub(crate) fn request(me: &Member, fetch: &Fetch, max_bytes: i32) -> FetchRequest {
    let replica_id = fetch.replica.id.0;
    FetchRequest {
        cluster_id: me.cluster(),
        replica_id,
        replica_state: ReplicaState {
            replica_id,
            ..ReplicaState::default()
        },
        max_wait_ms: i32::try_from(fetch.max_wait_ms).unwrap_or(i32::MAX),
        max_bytes,
        topics: vec![FetchTopic {
            topic: CLUSTER_METADATA.into(),
            topic_id: Uuid::METADATA_TOPIC,
            partitions: vec![FetchPartition {
                partition: 0,
                current_leader_epoch: fetch.epoch.0,
                fetch_offset: fetch.end.offset.0,
                last_fetched_epoch: fetch.end.epoch.0,
                replica_directory_id: fetch.replica.directory_id,
                high_watermark: fetch.high_watermark.0,
                ..FetchPartition::default()
            }],
        }],
        ..FetchRequest::default()
    }
}

pub fn asked(me: &Member, version: i16, request: FetchRequest) -> Result<Request, ErrorCode> {
    me.is_of_quorum(request.cluster_id.as_ref())?;
    let mut topics = request.topics.into_iter();
    let (Some(topic), None) = (topics.next(), topics.next()) else {
        return Err(ErrorCode::InvalidRequest);
    };
    let is_known = match version {
        ..13 => &*topic.topic == CLUSTER_METADATA,
        _ => topic.topic_id == Uuid::METADATA_TOPIC,
    };
    let mut partitions = topic.partitions.into_iter();
    let first = partitions.next().filter(|it| is_known && it.partition == 0);
    let (Some(partition), None) = (first, partitions.next()) else {
        return Err(ErrorCode::InvalidRequest);
    };
    let replica_id = if version < 15 {
        request.replica_id
    } else {
        request.replica_state.replica_id
    };
    let epochs = (partition.last_fetched_epoch, partition.current_leader_epoch);
    if request.max_wait_ms < 0 || partition.fetch_offset < 0 || epochs.0 < 0 || epochs.0 > epochs.1 {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok(Request::Fetch(Fetch {
        epoch: LeaderEpoch(partition.current_leader_epoch),
        replica: replica(replica_id, partition.replica_directory_id),
        end: LogPoint {
            epoch: LeaderEpoch(partition.last_fetched_epoch),
            offset: Offset(partition.fetch_offset),
        },
        high_watermark: Offset(partition.high_watermark),
        max_wait_ms: request.max_wait_ms.into(),
    }))
}

pub fn refused(error: ErrorCode) -> FetchResponse {
    FetchResponse {
        error_code: error.code(),
        ..FetchResponse::default()
    }
}

/// The same with the generation of this node, where it has one: every node that looks for a leader fetches, and learns so why
/// it is refused.
pub fn refused_by(me: &Member, error: ErrorCode) -> FetchResponse {
    let generation = me.generations.own().map(|own| own.to_string());
    FetchResponse {
        quorum_generation: generation.unwrap_or_default().into(),
        ..refused(error)
    }
}

/// What another node has answered to this one.
pub(crate) fn answered_to(me: &Member, response: FetchResponse) -> Option<Response> {
    if !response.quorum_generation.is_empty() {
        me.generations.told(&response.quorum_generation);
    }
    answered(response)
}

pub fn response(response: Response, listener: &str) -> FetchResponse {
    let standing = response.standing;
    let mut partition = PartitionData {
        partition_index: 0,
        error_code: code(standing.refusal),
        high_watermark: -1,
        current_leader: LeaderIdAndEpoch {
            leader_id: leader_id(&standing),
            leader_epoch: standing.epoch.0,
        },
        aborted_transactions: None,
        records: Some(Records::empty()),
        ..PartitionData::default()
    };
    match response.body {
        Body::Records {
            high_watermark,
            records,
        } => {
            partition.high_watermark = high_watermark.0;
            partition.records = Some(Records::from(records));
        }
        Body::Diverging(end) => {
            partition.diverging_epoch = EpochEndOffset {
                epoch: end.epoch.0,
                end_offset: end.offset.0,
            }
        }
        Body::Snapshot(id) => {
            partition.snapshot_id = SnapshotId {
                end_offset: id.offset.0,
                epoch: id.epoch.0,
            }
        }
        Body::Nothing | Body::Vote { .. } | Body::SnapshotPart { .. } => {}
    }
    let endpoint = leader_endpoint(&standing, listener).map(|endpoint| NodeEndpoint {
        node_id: endpoint.node_id,
        host: endpoint.host,
        port: endpoint.port.into(),
        rack: None,
    });
    FetchResponse {
        responses: vec![FetchableTopicResponse {
            topic: CLUSTER_METADATA.into(),
            topic_id: Uuid::METADATA_TOPIC,
            partitions: vec![partition],
        }],
        node_endpoints: endpoint.into_iter().collect(),
        ..FetchResponse::default()
    }
}

fn answered(response: FetchResponse) -> Option<Response> {
    let endpoints = response.node_endpoints;
    let partition = response
        .responses
        .into_iter()
        .next()?
        .partitions
        .into_iter()
        .next()?;
    let leader = &partition.current_leader;
    let endpoints = endpoints.into_iter().filter_map(|node| {
        Some(vote::NodeEndpoint {
            node_id: node.node_id,
            host: node.host,
            port: u16::try_from(node.port).ok()?,
        })
    });
    let standing = standing(
        partition.error_code,
        (leader.leader_id, leader.leader_epoch),
        endpoints,
    )?;
    let point = |epoch: i32, offset: i64| LogPoint {
        epoch: LeaderEpoch(epoch),
        offset: Offset(offset),
    };
    let (diverging, snapshot) = (partition.diverging_epoch, partition.snapshot_id);
    let body = if standing.refusal.is_some() {
        Body::Nothing
    } else if diverging.epoch >= 0 {
        Body::Diverging(point(diverging.epoch, diverging.end_offset))
    } else if snapshot.epoch >= 0 && snapshot.end_offset >= 0 {
        Body::Snapshot(point(snapshot.epoch, snapshot.end_offset))
    } else {
        Body::Records {
            high_watermark: Offset(partition.high_watermark),
            records: partition.records.unwrap_or_default().to_bytes().ok()?,
        }
    };
    Some(Response { standing, body })
}
