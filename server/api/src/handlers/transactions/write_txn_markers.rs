//! WriteTxnMarkers (key 27): a coordinator has transactions ended in partitions that this broker leads. Each is answered when
//! its marker is as durable as records with acks=all, or with REQUEST_TIMED_OUT. Markers are appended as they come, while
//! earlier ones of the connection still wait.
//!
//! Who may alter the cluster may send them too: that is how tools abort a transaction that hangs (KIP-664).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_coordinators::markers::{Fate, append, codes};
use broker_replicas::Hosted;
use coordinator::TransactionVersion;
use model::ErrorCode;
use model::acl::{Operation, Resource, ResourceType};
use wire::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest as Request, WriteTxnMarkersResponse as Response,
};
use wire::records::{ControlRecordType, EndTransactionMarker};

use super::identity;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, steady_ms};

/// For how long the replicas are waited for. Less than coordinators wait, so that they hear of the other partitions; not
/// much less, for a follower that is slower than this lets no marker be confirmed.
const TIMEOUT_MS: i64 = 25_000;

/// The handler.
pub struct WriteTxnMarkers;

impl Handler for WriteTxnMarkers {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast).pipelined();
    const ACCESS: Access = Access::Each(&[
        (Operation::ClusterAction, ResourceType::Cluster),
        (Operation::Alter, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let rights = node.rights(context);
        if !rights.could(Operation::Alter, Resource::CLUSTER)
            && let Err(code) = rights.on_cluster(Operation::ClusterAction)
        {
            let markers = request.markers.iter().map(|marker| refused(marker, code));
            return Reply::Now(Response {
                markers: markers.collect(),
            });
        }
        let mut waiting = Vec::new();
        let markers = request
            .markers
            .iter()
            .map(|marker| write(node, marker, &mut waiting));
        let mut response = Response {
            markers: markers.collect(),
        };
        let replicas = node.replicas().clone();
        let deadline_ms = steady_ms().saturating_add(TIMEOUT_MS);
        let answer = async move {
            let codes = codes(waiting, replicas.timers().reached(deadline_ms)).await;
            let topics = response.markers.iter_mut().flat_map(|marker| &mut marker.topics);
            for (partition, code) in topics.flat_map(|topic| &mut topic.partitions).zip(codes) {
                partition.error_code = code.code();
            }
            Reply::Now(response)
        };
        Reply::of_future(answer, Keeps::Request)
    }
}

fn refused(marker: &WritableTxnMarker, code: ErrorCode) -> WritableTxnMarkerResult {
    let partition = |index: &i32| WritableTxnMarkerPartitionResult {
        partition_index: *index,
        error_code: code.code(),
    };
    let topics = marker.topics.iter().map(|topic| WritableTxnMarkerTopicResult {
        name: topic.name.clone(),
        partitions: topic.partition_indexes.iter().map(partition).collect(),
    });
    WritableTxnMarkerResult {
        producer_id: marker.producer_id,
        topics: topics.collect(),
    }
}

fn write(node: &Node, marker: &WritableTxnMarker, fates: &mut Vec<Fate>) -> WritableTxnMarkerResult {
    let producer = identity(marker.producer_id, marker.producer_epoch);
    let end = EndTransactionMarker {
        kind: match marker.transaction_result {
            true => ControlRecordType::Commit,
            false => ControlRecordType::Abort,
        },
        coordinator_epoch: marker.coordinator_epoch,
    };
    let version = match marker.transaction_version {
        ..2 => TransactionVersion::V0,
        _ => TransactionVersion::V2,
    };
    let hosted = node.replicas().topics();
    // A partition that is named again gets no second marker, and no second answer.
    let mut named = BTreeMap::<&str, BTreeSet<i32>>::new();
    let topics = marker.topics.iter().map(|topic| {
        let found = hosted.by_name(&topic.name);
        let named = named.entry(&topic.name).or_default();
        let distinct = topic
            .partition_indexes
            .iter()
            .filter(|index| named.insert(**index));
        let partitions = distinct.map(|index| {
            let partition = found.and_then(|found| found.partitions.get(index));
            fates.push(match partition {
                None => Err(ErrorCode::UnknownTopicOrPartition),
                Some(_) if marker.producer_id < 0 || marker.producer_epoch < 0 => {
                    Err(ErrorCode::InvalidRecord)
                }
                Some(Hosted::Offline) => Err(ErrorCode::KafkaStorageError),
                Some(Hosted::Online(partition)) => partition
                    .admit_marker(producer, version)
                    .and_then(|_admitted| append(node.groups(), partition, producer, end)),
            });
            WritableTxnMarkerPartitionResult {
                partition_index: *index,
                ..WritableTxnMarkerPartitionResult::default()
            }
        });
        WritableTxnMarkerTopicResult {
            name: topic.name.clone(),
            partitions: partitions.collect(),
        }
    });
    WritableTxnMarkerResult {
        producer_id: marker.producer_id,
        topics: topics.collect(),
    }
}
