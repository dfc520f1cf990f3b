//! Keeps an idempotent producer's batches in order across retriable errors: every such refusal is noted, and the batches that
//! were in flight behind it get a retriable error too.

use broker_replicas::{HostedPartition, Sequence};
use broker_runtime::clock::steady_ms;
use model::ErrorCode;
use model::acl::Operation;
use node::sequences::Refusal;
use replication::AppendRefused;
use wire::Str;
use wire::messages::produce::{PartitionProduceData, PartitionProduceResponse, ProduceRequest};
use wire::records::BatchHeader;

use super::answer::{failed, not_appended};
use super::named;
use crate::handlers::data::guide::{Guide, Named};

/// A refusal; one for the moment also of batches that come behind another that was refused for the moment.
pub(super) fn refuse(
    guide: &Guide,
    partition: &HostedPartition,
    index: i32,
    batch: Option<Sequence>,
    refused: &AppendRefused,
) -> PartitionProduceResponse {
    let may_be_deposed = || guide.metadata.may_be_deposed(steady_ms()) || guide.metadata.is_overtaken();
    let explains_gap = |expected| batch.is_some_and(|batch| partition.follows_refused(batch, expected));
    match Refusal::of(refused, may_be_deposed, explains_gap) {
        Refusal::Retriable => note_refused(partition, batch),
        Refusal::Deposed => return failed(index, ErrorCode::NotLeaderOrFollower),
        Refusal::BehindRefused => {
            let message = "an earlier batch from this producer was rejected; retry both batches";
            return PartitionProduceResponse {
                error_message: Some(Str::from_static(message)),
                ..failed(index, ErrorCode::NotEnoughReplicas)
            };
        }
        Refusal::Final => {}
    }
    not_appended(index, refused)
}

pub(super) fn note_refused(partition: &HostedPartition, batch: Option<Sequence>) {
    if let Some(batch) = batch {
        partition.refused_for_now(batch);
    }
}

/// Notes a batch that is refused before it reaches a partition.
#[cold]
pub(super) fn note_not_hosted(guide: &Guide, topic: Named<'_>, data: &PartitionProduceData) {
    let records = data.records.as_ref().and_then(|records| records.to_bytes().ok());
    let header = records.and_then(|records| BatchHeader::parse(&records).ok());
    if let Some(batch) = header.as_ref().and_then(Sequence::of) {
        guide.replicas.early_batches.note((topic, data.index), batch);
    }
}

/// Notes the batches of a request that is held for a controlled shutdown: it will be refused.
#[cold]
pub(super) fn note_held(guide: &Guide, request: &ProduceRequest) {
    for topic in &request.topic_data {
        let named = named(guide.version, &topic.name, topic.topic_id);
        if guide.allows(Operation::Write, named) != Err(ErrorCode::TopicAuthorizationFailed) {
            for data in &topic.partition_data {
                note_not_hosted(guide, named, data);
            }
        }
    }
}
