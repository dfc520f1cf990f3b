//! ListOffsets (key 2): finds offsets by time, and the first and the last.
//!
//! Versions: 2 has isolation levels; 4 the leader epoch the client knows (KIP-320); each of the later named offsets came
//! with a version: 7 the largest time (KIP-734), 8 the earliest local (KIP-405), 9 the latest tiered (KIP-1005), 11 the
//! earliest that waits to be tiered (KIP-1023).
//!
//! Followers respond only to a debugging tool. Unlike in Apache Kafka, a client that asks as one or as a broker sees no more of
//! the log than a consumer, unless it may act as a broker.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_replicas::{Hosted, HostedPartition, Topics, sync_now};
use model::acl::{Operation, ResourceType};
use model::{ErrorCode, LeaderEpoch};
use replication::{FoundOffset, Isolation, OffsetQuery, OffsetsRefused, Source, TierLookup};
use wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest as Request,
    ListOffsetsResponse as Response, ListOffsetsTopicResponse,
};

use super::fetch::MAX_WAIT_MS;
use super::guide::Guide;
use crate::dispatch::{Access, ApiSpec, Charge, Handler, Keeps, Node, Place, Reply, RequestContext};

/// `replica_id` of a consumer.
const CONSUMER: i32 = -1;
/// `replica_id` of a debugging tool.
const DEBUGGING: i32 = -2;
/// `isolation_level` of those who read committed records only.
const READ_COMMITTED: i8 = 1;
/// The first version whose clients know that an offset may not be available yet.
const NOT_AVAILABLE_VERSION: i16 = 5;

/// See the module.
pub struct ListOffsets;

impl Handler for ListOffsets {
    type Request = Request;

    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[(Operation::Describe, ResourceType::Topic)]);

    fn charge(request: &Request) -> Charge {
        match request.replica_id >= 0 {
            true => Charge::Exempt,
            false => Charge::Time,
        }
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        list_offsets(Guide::of(node, context), request)
    }
}

pub(crate) fn list_offsets(guide: Guide, mut request: Request) -> Reply<Response> {
    let source = match request.replica_id {
        DEBUGGING => Source::AnyReplica,
        _ => Source::Leader,
    };
    if request.replica_id != CONSUMER && !guide.rights.are_a_brokers() {
        request.replica_id = CONSUMER;
    }
    let mut asked = request.topics.iter().flat_map(|topic| &topic.partitions);
    let reads = asked.any(|asked| query_of(asked, guide.version).is_some_and(OffsetQuery::reads_records));
    let owing = owing(&guide.replicas.topics(), &guide, &request);
    if reads || !owing.is_empty() {
        return Reply::Blocking(Box::new(move || {
            // The end of a partition is never told to be before what was acknowledged.
            sync_now(&owing);
            answer(&guide, &request, source)
        }));
    }
    answer(&guide, &request, source)
}

/// A lookup that continues in the bucket, and its place in the response.
struct RemoteLookup {
    place: (usize, usize),
    partition: Arc<HostedPartition>,
    lookup: TierLookup,
}

/// Why a partition has no result yet.
enum Unanswered {
    Error(ErrorCode),
    InTier(Arc<HostedPartition>, TierLookup),
}

/// Completes the lookups concurrently, without holding a thread (KIP-1075).
async fn complete(
    mut response: Response,
    lookups: Vec<RemoteLookup>,
    timeout: Duration,
    version: i16,
) -> Reply<Response> {
    let deadline = tokio::time::Instant::now() + timeout;
    let find = async |RemoteLookup {
                          place,
                          partition,
                          lookup,
                      }| {
        let found = tokio::time::timeout_at(deadline, partition.find_in_tier(lookup)).await;
        (place, found.unwrap_or(Err(ErrorCode::RequestTimedOut)))
    };
    for ((topic, index), found) in futures_util::future::join_all(lookups.into_iter().map(find)).await {
        if let Some(slot) = response
            .topics
            .get_mut(topic)
            .and_then(|it| it.partitions.get_mut(index))
        {
            *slot = partition_response(
                slot.partition_index,
                found.map_err(|code| for_version(code, version)),
            );
        }
    }
    Reply::Now(response)
}

fn for_version(code: ErrorCode, version: i16) -> ErrorCode {
    match code {
        ErrorCode::OffsetNotAvailable if version < NOT_AVAILABLE_VERSION => ErrorCode::LeaderNotAvailable,
        code => code,
    }
}

/// The partitions asked for their end whose watermark is behind what was acknowledged.
fn owing(topics: &Topics, guide: &Guide, request: &Request) -> Vec<Arc<HostedPartition>> {
    let looks_at_end =
        |asked: &&ListOffsetsPartition| query_of(asked, guide.version).is_some_and(OffsetQuery::looks_at_end);
    let asked = request.topics.iter().flat_map(|topic| {
        let hosted = topics
            .by_name(&topic.name)
            .filter(|it| guide.rights.sees_topic(&it.name));
        let partitions = topic.partitions.iter().filter(looks_at_end);
        partitions.filter_map(move |asked| hosted?.partitions.get(&asked.partition_index))
    });
    let online = asked.filter_map(|hosted| match hosted {
        Hosted::Online(partition) if partition.owes_sync() => Some(partition.clone()),
        _ => None,
    });
    online.collect()
}

/// What a partition is asked for, if that version may ask it.
fn query_of(asked: &ListOffsetsPartition, version: i16) -> Option<OffsetQuery> {
    let query = OffsetQuery::from_timestamp(asked.timestamp)?;
    let first_version = match query {
        OffsetQuery::Latest | OffsetQuery::Earliest | OffsetQuery::Time(_) => 1,
        OffsetQuery::MaxTimestamp => 7,
        OffsetQuery::EarliestLocal => 8,
        OffsetQuery::LatestTiered => 9,
        OffsetQuery::EarliestPendingUpload => 11,
    };
    (version >= first_version).then_some(query)
}

fn answer(guide: &Guide, request: &Request, source: Source) -> Reply<Response> {
    let topics = guide.replicas.topics();
    let isolation = match (request.replica_id, request.isolation_level) {
        (CONSUMER, READ_COMMITTED) => Isolation::ReadCommitted,
        (CONSUMER, _) => Isolation::ReadUncommitted,
        // Brokers and debugging tools see the whole log.
        _ => Isolation::LogEnd,
    };
    let twice = asked_twice(request);
    let mut lookups = Vec::new();
    let answers = request.topics.iter().enumerate().map(|(number, topic)| {
        let allowed = guide.rights.on_topic(Operation::Describe, &topic.name);
        let partitions = topic.partitions.iter().enumerate().map(|(index, asked)| {
            let found = if let Err(code) = allowed {
                Err(code)
            } else if twice.contains(&(&*topic.name, asked.partition_index)) {
                Err(ErrorCode::InvalidRequest)
            } else {
                find((&topics, guide), &topic.name, asked, source, isolation).map_err(|unanswered| {
                    match unanswered {
                        Unanswered::Error(code) => for_version(code, guide.version),
                        Unanswered::InTier(partition, lookup) => {
                            lookups.push(RemoteLookup {
                                place: (number, index),
                                partition,
                                lookup,
                            });
                            ErrorCode::RequestTimedOut
                        }
                    }
                })
            };
            partition_response(asked.partition_index, found)
        });
        ListOffsetsTopicResponse {
            name: topic.name.clone(),
            partitions: partitions.collect(),
        }
    });
    let response = Response {
        topics: answers.collect(),
        ..Response::default()
    };
    if lookups.is_empty() {
        return Reply::Now(response);
    }
    let own_ms = u64::try_from(request.timeout_ms).ok().filter(|ms| *ms > 0);
    let timeout_ms = own_ms
        .unwrap_or(guide.replicas.list_offsets_timeout_ms())
        .min(MAX_WAIT_MS.unsigned_abs());
    Reply::of_future(
        complete(
            response,
            lookups,
            Duration::from_millis(timeout_ms),
            guide.version,
        ),
        Keeps::Request,
    )
}

/// The partitions that a request names more than once.
fn asked_twice(request: &Request) -> BTreeSet<(&str, i32)> {
    let mut seen = BTreeSet::new();
    let asked = request.topics.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(move |asked| (&*topic.name, asked.partition_index))
    });
    asked.filter(|asked| !seen.insert(*asked)).collect()
}

fn find(
    (topics, guide): (&Topics, &Guide),
    topic: &str,
    asked: &ListOffsetsPartition,
    source: Source,
    isolation: Isolation,
) -> Result<FoundOffset, Unanswered> {
    let query = query_of(asked, guide.version).ok_or(Unanswered::Error(ErrorCode::UnsupportedVersion))?;
    let partition = guide
        .online(topics, topic, asked.partition_index)
        .map_err(Unanswered::Error)?;
    let current_leader_epoch = Some(LeaderEpoch(asked.current_leader_epoch)).filter(|epoch| epoch.0 >= 0);
    partition
        .find_offset_at(source, query, isolation, current_leader_epoch)
        .map_err(|refused| match refused {
            OffsetsRefused::InTier(lookup) => Unanswered::InTier(partition.clone(), *lookup),
            refused => Unanswered::Error(refused.code()),
        })
}

fn partition_response(index: i32, found: Result<FoundOffset, ErrorCode>) -> ListOffsetsPartitionResponse {
    let (code, found) = match found {
        Ok(found) => (ErrorCode::None, found),
        Err(code) => (code, FoundOffset::NONE),
    };
    ListOffsetsPartitionResponse {
        partition_index: index,
        error_code: code as i16,
        timestamp: found.timestamp,
        offset: found.offset.0,
        leader_epoch: found.leader_epoch.0,
    }
}
