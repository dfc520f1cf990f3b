//! DeleteRecords (key 21): deletes the records of partitions below an offset (KIP-107, rule 123).
//!
//! Answered when the log of every replica that is there begins behind them. Where we differ from Apache Kafka: that the log
//! begins later is on stable storage before the answer, and the room is free after `file.delete.delay.ms`, not with the next
//! look at retention. And records that are written are given a moment to be committed: that takes a sync here, and who has
//! their acknowledgement (`acks=1`) is not to be told that they are out of range.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_replicas::{Hosted, HostedPartition, NotedStarts, ProduceToken, Replicas, SlotEnd, Topics, Waits};
use metadata::Image;
use model::acl::{Operation, Resource, ResourceType};
use model::{ErrorCode, Offset, is_internal};
use replication::ProduceOutcome;
use wire::Str;
use wire::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsPartitionResult, DeleteRecordsRequest as Request,
    DeleteRecordsResponse as Response, DeleteRecordsTopicResult,
};

use crate::dispatch::{
    Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights, steady_ms,
};

/// Everything that is committed.
const HIGH_WATERMARK: i64 = -1;
/// The longest that an answer waits, whatever the request says.
const TIMEOUT_MAX_MS: i64 = 3_600_000;
/// The longest that records are waited for to be committed.
const COMMIT_WAIT_MAX_MS: i64 = 2_000;

/// See the module.
pub struct DeleteRecords;

impl Handler for DeleteRecords {
    type Request = Request;

    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler).parking();
    const ACCESS: Access = Access::Each(&[(Operation::Delete, ResourceType::Topic)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        delete_records(
            node.replicas(),
            &node.metadata.image(),
            &node.rights(context),
            &request,
        )
    }
}

pub(crate) fn delete_records(
    replicas: &Arc<Replicas>,
    image: &Image,
    rights: &Rights,
    request: &Request,
) -> Reply<Response> {
    // One lookup for both phases: a topic that is recreated during the wait keeps its records.
    let hosted = Arc::clone(&replicas.topics());
    let waits = Waits::default();
    let mut slots = 0..;
    for (name, partitions) in distinct(request) {
        if !rights.could(Operation::Delete, Resource::topic(name)) {
            continue;
        }
        for (asked, slot) in partitions.into_iter().zip(&mut slots) {
            if let Ok(partition) = find(&hosted, image, rights, name, asked.partition_index) {
                partition.await_commit(Offset(asked.offset), || token(&waits, slot, &partition));
            }
        }
    }
    let wait_ms = i64::from(request.timeout_ms).clamp(0, COMMIT_WAIT_MAX_MS);
    let mut committed = waits.pending().wait(replicas.timers(), steady_ms() + wait_ms);
    if committed.try_recv().is_ok() {
        return delete_committed(replicas, &hosted, image, rights, request);
    }
    let (replicas, image, request) = (replicas.clone(), image.clone(), request.clone());
    let rights = rights.clone();
    Reply::after(committed, Keeps::Turn, move |_| {
        drop(waits);
        Reply::Blocking(Box::new(move || {
            delete_committed(&replicas, &hosted, &image, &rights, &request)
        }))
    })
}

/// What waits on a partition for one slot of a request.
fn token(waits: &Waits, slot: usize, partition: &Arc<HostedPartition>) -> ProduceToken {
    let pending = waits.pending().clone();
    pending.add(slot, partition.clone());
    ProduceToken::Request { pending, slot }
}

/// A partition that was asked for, and what to say of it.
struct Asked {
    partition: Option<Arc<HostedPartition>>,
    result: DeleteRecordsPartitionResult,
}

fn delete_committed(
    replicas: &Arc<Replicas>,
    hosted: &Topics,
    image: &Image,
    rights: &Rights,
    request: &Request,
) -> Reply<Response> {
    let waits = Waits::default();
    let mut all = Vec::new();
    let topics = distinct(request);
    for (name, partitions) in &topics {
        for asked in partitions {
            let slot = all.len();
            let deleted = find(hosted, image, rights, name, asked.partition_index)
                .and_then(|partition| delete(partition, asked, (&waits, slot)));
            all.push(match deleted {
                Ok((partition, low_watermark)) => Asked {
                    partition: Some(partition),
                    result: result(asked.partition_index, Ok(low_watermark)),
                },
                Err(code) => Asked {
                    partition: None,
                    result: result(asked.partition_index, Err(code)),
                },
            });
        }
    }
    let mut noted = NotedStarts::default();
    for asked in &mut all {
        if let Some(partition) = &asked.partition
            && !partition.note_log_start(&mut noted)
        {
            *asked = Asked {
                partition: None,
                result: result(asked.result.partition_index, Err(ErrorCode::KafkaStorageError)),
            };
        }
    }
    let names: Vec<(Str, usize)> = topics
        .iter()
        .map(|(name, partitions)| (Str::from(*name), partitions.len()))
        .collect();
    let timeout_ms = i64::from(request.timeout_ms).clamp(0, TIMEOUT_MAX_MS);
    let deadline_ms = steady_ms().saturating_add(timeout_ms);
    let ends = waits.pending().wait(replicas.timers(), deadline_ms);
    let keeps = Keeps::Bytes(all.len() * size_of::<Asked>());
    Reply::after(ends, keeps, move |ends| {
        drop(waits);
        let tiered = all
            .iter()
            .filter_map(|it| it.partition.clone())
            .filter(|it| it.config().tier.is_some());
        let tiered: Vec<_> = tiered.collect();
        if tiered.is_empty() {
            return Reply::Now(answer(names, all, ends));
        }
        // Their starts have moved only now. If this fails, the manifest still has them.
        Reply::Blocking(Box::new(move || {
            let mut noted = NotedStarts::default();
            for partition in tiered {
                partition.note_log_start(&mut noted);
            }
            Reply::Now(answer(names, all, ends))
        }))
    })
}

/// What is asked, by topics. Of a partition that is named again the last counts, as in Apache Kafka.
fn distinct(request: &Request) -> Vec<(&str, Vec<&DeleteRecordsPartition>)> {
    let mut named = BTreeMap::<&str, BTreeSet<i32>>::new();
    let mut topics = Vec::new();
    for topic in request.topics.iter().rev() {
        let named = named.entry(&topic.name).or_default();
        let from_last = topic.partitions.iter().rev();
        let mut partitions: Vec<_> = from_last.filter(|it| named.insert(it.partition_index)).collect();
        partitions.reverse();
        topics.push((&*topic.name, partitions));
    }
    topics.reverse();
    topics
}

/// The partition, where this broker may lead it.
fn find(
    topics: &Topics,
    image: &Image,
    rights: &Rights,
    topic: &str,
    index: i32,
) -> Result<Arc<HostedPartition>, ErrorCode> {
    rights.on_topic(Operation::Delete, topic)?;
    let known = image
        .topics
        .by_name(topic)
        .and_then(|topic| topic.partition(index));
    if known.is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    if is_internal(topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let hosted = topics
        .by_name(topic)
        .and_then(|topic| topic.partitions.get(&index));
    match hosted {
        Some(Hosted::Online(partition)) => Ok(partition.clone()),
        Some(Hosted::Offline) => Err(ErrorCode::KafkaStorageError),
        None => Err(ErrorCode::NotLeaderOrFollower),
    }
}

fn delete(
    partition: Arc<HostedPartition>,
    asked: &DeleteRecordsPartition,
    (waits, slot): (&Waits, usize),
) -> Result<(Arc<HostedPartition>, Offset), ErrorCode> {
    let upto = Some(Offset(asked.offset)).filter(|offset| offset.0 != HIGH_WATERMARK);
    let deleted = partition.delete_records(upto, || token(waits, slot, &partition));
    let low_watermark = deleted.map_err(|refused| refused.code())?.low_watermark;
    Ok((partition, low_watermark))
}

fn result(partition_index: i32, outcome: Result<Offset, ErrorCode>) -> DeleteRecordsPartitionResult {
    DeleteRecordsPartitionResult {
        partition_index,
        low_watermark: outcome.map_or(-1, |low_watermark| low_watermark.0),
        error_code: outcome.err().map_or(0, ErrorCode::code),
    }
}

/// The answer with what became of the partitions that waited for their followers.
fn answer(names: Vec<(Str, usize)>, mut all: Vec<Asked>, ends: Vec<(usize, SlotEnd)>) -> Response {
    for (slot, end) in ends {
        let Some(Asked {
            partition: Some(partition),
            result: told,
        }) = all.get_mut(slot)
        else {
            continue;
        };
        let outcome = match end {
            SlotEnd::Ended(ProduceOutcome::Replicated) => {
                partition.low_watermark().ok_or(ErrorCode::NotLeaderOrFollower)
            }
            SlotEnd::Ended(ProduceOutcome::NotLeader) => Err(ErrorCode::NotLeaderOrFollower),
            SlotEnd::Ended(ProduceOutcome::Offline) => Err(ErrorCode::KafkaStorageError),
            // They are deleted, and some replica has not said so yet.
            SlotEnd::TimedOut => {
                told.error_code = ErrorCode::RequestTimedOut.code();
                continue;
            }
        };
        *told = result(told.partition_index, outcome);
    }
    let mut results = all.into_iter().map(|asked| asked.result);
    let topics = names.into_iter().map(|(name, count)| DeleteRecordsTopicResult {
        name,
        partitions: results.by_ref().take(count).collect(),
    });
    Response {
        topics: topics.collect(),
        ..Response::default()
    }
}
