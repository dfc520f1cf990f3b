//! The answers of Produce.

use std::collections::BTreeSet;

use broker_replicas::SlotEnd;
use model::ErrorCode;
use replication::{Accepted, AppendRefused, ProduceOutcome};
use wire::messages::produce::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, PartitionProduceResponse, ProduceRequest, ProduceResponse,
    TopicProduceData, TopicProduceResponse,
};

use super::named;
use crate::handlers::Refusal;
use crate::handlers::data::guide::Guide;

/// The first version that names the leader to who asked the wrong broker (KIP-951).
const LEADER_VERSION: i16 = 10;

/// Where the records went.
pub(super) fn appended(index: i32, accepted: &Accepted) -> PartitionProduceResponse {
    PartitionProduceResponse {
        index,
        base_offset: accepted.appended.first_offset.0,
        log_append_time_ms: accepted.appended.log_append_time_ms.unwrap_or(-1),
        log_start_offset: accepted.log_start_offset.0,
        ..PartitionProduceResponse::default()
    }
}

pub(super) fn failed(index: i32, code: ErrorCode) -> PartitionProduceResponse {
    PartitionProduceResponse {
        index,
        error_code: code as i16,
        base_offset: -1,
        ..PartitionProduceResponse::default()
    }
}

pub(super) fn refused(index: i32, refusal: Refusal) -> PartitionProduceResponse {
    PartitionProduceResponse {
        error_message: refusal.message,
        ..failed(index, refusal.code)
    }
}

pub(super) fn not_appended(index: i32, refused: &AppendRefused) -> PartitionProduceResponse {
    let faults = match refused {
        AppendRefused::Log(error) => error.record_faults(),
        AppendRefused::Leader(_) | AppendRefused::NotEnoughReplicas { .. } | AppendRefused::ReadReplica => {
            &[]
        }
    };
    let fault = |fault: &storage::RecordFault| BatchIndexAndErrorMessage {
        batch_index: fault.index,
        batch_index_error_message: Some(fault.message.as_str().into()),
    };
    PartitionProduceResponse {
        record_errors: faults.iter().map(fault).collect(),
        error_message: Some(match refused.code() {
            // Apache Kafka's tests know these words; each record says what is wrong with it.
            ErrorCode::InvalidTimestamp => {
                "One or more records have been rejected due to invalid timestamp".into()
            }
            _ => refused.to_string().into(),
        }),
        ..failed(index, refused.code())
    }
}

pub(super) fn has_error(response: &ProduceResponse) -> bool {
    let mut partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partition_responses);
    partitions.any(|partition| partition.error_code != 0)
}

/// The answer with what became of the partitions that waited.
pub(super) fn with_ends(mut response: ProduceResponse, ends: Vec<(usize, SlotEnd)>) -> ProduceResponse {
    let mut partitions: Vec<&mut PartitionProduceResponse> = response
        .responses
        .iter_mut()
        .flat_map(|topic| &mut topic.partition_responses)
        .collect();
    for (slot, end) in ends {
        let code = match end {
            SlotEnd::Ended(ProduceOutcome::Replicated) => continue,
            SlotEnd::Ended(ProduceOutcome::NotLeader) => ErrorCode::NotLeaderOrFollower,
            SlotEnd::Ended(ProduceOutcome::Offline) => ErrorCode::KafkaStorageError,
            SlotEnd::TimedOut => ErrorCode::RequestTimedOut,
        };
        if let Some(partition) = partitions.get_mut(slot) {
            **partition = failed(partition.index, code);
        }
    }
    response
}

/// The answer with the leaders of the partitions that are led elsewhere.
pub(super) fn with_leaders(mut response: ProduceResponse, guide: &Guide) -> ProduceResponse {
    if guide.version < LEADER_VERSION {
        return response;
    }
    let mut leaders = BTreeSet::new();
    for topic in &mut response.responses {
        let named = named(guide.version, &topic.name, topic.topic_id);
        for partition in &mut topic.partition_responses {
            if partition.error_code == ErrorCode::NotLeaderOrFollower as i16
                && let Some((leader, epoch)) = guide.leader(named, partition.index)
            {
                partition.current_leader = LeaderIdAndEpoch {
                    leader_id: leader.0,
                    leader_epoch: epoch.0,
                };
                leaders.insert(leader);
            }
        }
    }
    response.node_endpoints = guide.places(&leaders);
    response
}

pub(super) fn refuse_all(
    request: &ProduceRequest,
    code_of: impl Fn(&TopicProduceData) -> ErrorCode,
) -> ProduceResponse {
    let topics = request.topic_data.iter().map(|topic| {
        let code = code_of(topic);
        let partitions = topic.partition_data.iter();
        TopicProduceResponse {
            topic_id: topic.topic_id,
            name: topic.name.clone(),
            partition_responses: partitions.map(|data| failed(data.index, code)).collect(),
        }
    });
    ProduceResponse {
        responses: topics.collect(),
        ..ProduceResponse::default()
    }
}
