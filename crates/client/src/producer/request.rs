//! Produce requests from batches, and what their answers say of each batch.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::acl::{Operation, Resource};
use model::{ErrorCode, TopicPartition, Uuid};
use wire::messages::produce::{
    LeaderIdAndEpoch, PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse,
    TopicProduceData,
};
use wire::{Records, Str};

use super::accumulator::{Outcome, Protocol};
use super::batch::Batch;
use crate::config::ProducerConfig;
use crate::error::{BrokerError, ClientError};
use crate::metadata::Metadata;

/// The last version before topics are named by nothing but their ids.
const NAMED_UP_TO: i16 = 12;
/// The last version by which a broker does not add the partition to the transaction itself (KIP-890).
const ADDED_BEFORE_UP_TO: i16 = 11;

/// What became of one batch of a request.
#[derive(Debug)]
pub(crate) struct Answered {
    pub(crate) partition: TopicPartition,
    pub(crate) batch: Batch,
    pub(crate) outcome: Outcome,
    /// Who leads the partition, as a broker says that does not (KIP-951).
    pub(crate) hint: Option<LeaderIdAndEpoch>,
}

/// A request with the batches in it.
#[derive(Debug)]
pub(crate) struct Prepared {
    pub(crate) request: ProduceRequest,
    pub(crate) batches: Vec<(TopicPartition, Batch)>,
    /// The ids by which the answer may name topics.
    ids: BTreeMap<Uuid, Arc<str>>,
    /// The highest version at which it means what it shall.
    pub(crate) version_max: i16,
}

/// Encodes batches into one request; those that have no form on the wire come back with the reason.
pub(crate) fn prepare(
    batches: Vec<(TopicPartition, Batch)>,
    config: &ProducerConfig,
    timeout_ms: i32,
    metadata: &Metadata,
    protocol: Option<Protocol>,
) -> (Prepared, Vec<(TopicPartition, Batch, ClientError)>) {
    let mut topics: BTreeMap<Arc<str>, Vec<PartitionProduceData>> = BTreeMap::new();
    let mut sent = Vec::new();
    let mut unsendable = Vec::new();
    for (partition, mut batch) in batches {
        match batch.encode() {
            Ok(bytes) => {
                topics
                    .entry(partition.topic.clone())
                    .or_default()
                    .push(PartitionProduceData {
                        index: partition.partition,
                        records: Some(Records::from(bytes)),
                        ..Default::default()
                    });
                sent.push((partition, batch));
            }
            Err(error) => {
                let error =
                    ClientError::refused(format!("cannot encode the records for {partition}: {error}"));
                unsendable.push((partition, batch, error));
            }
        }
    }
    let id = |name: &str| metadata.topic(name).map(|topic| topic.id).unwrap_or_default();
    let ids: BTreeMap<Uuid, Arc<str>> = topics.keys().map(|name| (id(name), name.clone())).collect();
    let topic = |(name, partition_data): (Arc<str>, _)| TopicProduceData {
        topic_id: id(&name),
        name: Str::from(&*name),
        partition_data,
    };
    let request = ProduceRequest {
        transactional_id: config.transactional_id.as_deref().map(Str::from),
        acks: config.acks.code(),
        timeout_ms,
        topic_data: topics.into_iter().map(topic).collect(),
    };
    let prepared = Prepared {
        request,
        batches: sent,
        version_max: match protocol {
            Some(Protocol::V1) => ADDED_BEFORE_UP_TO,
            _ if ids.keys().any(|id| id.is_zero()) => NAMED_UP_TO,
            _ => i16::MAX,
        },
        ids,
    };
    (prepared, unsendable)
}

/// The outcomes of all batches of a request, from its answer.
pub(crate) fn outcomes(prepared: Prepared, response: ProduceResponse) -> Vec<Answered> {
    let mut answers: BTreeMap<TopicPartition, PartitionProduceResponse> = BTreeMap::new();
    for topic in response.responses {
        let name = match prepared.ids.get(&topic.topic_id) {
            Some(name) if !topic.topic_id.is_zero() => name.clone(),
            _ => Arc::from(&*topic.name),
        };
        for partition in topic.partition_responses {
            answers.insert(TopicPartition::new(name.clone(), partition.index), partition);
        }
    }
    let outcome = |(partition, batch): (TopicPartition, Batch)| {
        let answer = answers.get(&partition);
        let hint = answer.map(|it| it.current_leader.clone());
        let outcome = match answer {
            Some(answer) => read_answer(&partition, answer),
            None => Outcome::Retry(ClientError::Malformed {
                api: "Produce",
                reason: format!("the response does not include {partition}").into(),
            }),
        };
        let hint = hint.filter(|it| it.leader_id >= 0 && it.leader_epoch >= 0);
        Answered {
            partition,
            batch,
            outcome,
            hint,
        }
    };
    prepared.batches.into_iter().map(outcome).collect()
}

fn read_answer(partition: &TopicPartition, answer: &PartitionProduceResponse) -> Outcome {
    // What is said of a record tells more than what is said of its batch.
    let of_record = answer
        .record_errors
        .first()
        .and_then(|it| it.batch_index_error_message.as_deref());
    let message = of_record.or(answer.error_message.as_deref());
    let Some(error) = BrokerError::from_code(answer.error_code, message) else {
        return Outcome::Delivered {
            base_offset: (answer.base_offset >= 0).then_some(answer.base_offset),
            append_time: (answer.log_append_time_ms >= 0).then_some(answer.log_append_time_ms),
        };
    };
    let code = error.code;
    let error = error.needing(Operation::Write, Resource::topic(&partition.topic));
    let error = ClientError::broker(format!("producing to {partition}"), error);
    match code {
        // The broker has it from an earlier try, and does not know any more where.
        ErrorCode::DuplicateSequenceNumber => Outcome::Delivered {
            base_offset: None,
            append_time: None,
        },
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => Outcome::Split(error),
        ErrorCode::OutOfOrderSequenceNumber
        | ErrorCode::UnknownProducerId
        | ErrorCode::InvalidProducerEpoch => Outcome::Renew(error),
        ErrorCode::UnknownServerError => Outcome::Lost(error),
        _ if code.is_retriable() => Outcome::Retry(error),
        _ => Outcome::Refused(error),
    }
}
