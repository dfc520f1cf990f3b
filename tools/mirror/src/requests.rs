//! The three requests that go to leaders, each about many partitions of one broker. No failure is retried here.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use client::{BrokerError, Client, ClientError};
use model::{ErrorCode, TopicPartition, Uuid};
use wire::Str;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::records::EntryPrefix;

use crate::batches::{bytes_of, stable_end};

/// The most bytes of a request or an answer, but for one batch that is larger.
pub(crate) const REQUEST_BYTES: usize = 8 << 20;
/// The last version of Fetch that names topics by name.
const FETCH_BY_NAME: i16 = 12;
/// The last version of Fetch in which a leader cannot send a consumer to another replica (KIP-392).
const FETCH_FROM_LEADER: i16 = 10;
const READ_COMMITTED: i8 = 1;
const EARLIEST: i64 = -2;
const EARLIEST_LOCAL: i64 = -4;
const LATEST: i64 = -1;

/// What a request is for. A broker has one of each under way at most, each on a connection of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Job {
    /// At the target: batches, or none, to learn where a log ends.
    Append,
    /// At the target: the last batch of a copy.
    Seam,
    /// At the source: where a log begins and ends.
    Bounds,
    /// At the source: records that are known to be there.
    CatchUp,
    /// At the source: records that are waited for.
    Follow,
}

/// One partition in a request.
#[derive(Clone, Debug)]
pub(crate) struct Asked {
    pub(crate) partition: TopicPartition,
    /// Zero where the cluster has no ids.
    pub(crate) topic_id: Uuid,
    pub(crate) leader_epoch: i32,
    /// Where to read, or where the log has to end.
    pub(crate) offset: i64,
    /// What to append.
    pub(crate) records: Bytes,
}

/// What a leader says of one partition.
#[derive(Debug)]
pub(crate) enum Answer {
    Appended,
    /// The log does not end where it had to, but here.
    EndsAt(i64),
    Fetched {
        data: PartitionData,
        /// Whether no other partition can have taken its room in the answer.
        had_room: bool,
    },
    Bounds {
        start: i64,
        stable_end: i64,
    },
}

/// A broker that is over a quota leaves partitions out.
pub(crate) type Answers = BTreeMap<TopicPartition, Result<Answer, BrokerError>>;

/// Sends the request of a job.
pub(crate) async fn ask(
    client: &Client,
    broker: i32,
    job: Job,
    asked: &[Asked],
) -> Result<Answers, ClientError> {
    match job {
        Job::Append => append(client, broker, asked).await,
        Job::Bounds => bounds(client, broker, asked).await,
        Job::Seam | Job::CatchUp | Job::Follow => fetch(client, broker, job, asked).await,
    }
}

/// Neighbours of the same topic; the order stays, for a fetch is served in it.
fn runs<T>(asked: &[Asked], each: impl Fn(&Asked) -> T) -> Vec<(Str, Uuid, Vec<T>)> {
    let runs = asked.chunk_by(|a, b| a.partition.topic == b.partition.topic);
    let of = |run: &[Asked]| {
        let first = run.first()?;
        let name = Str::from(&*first.partition.topic);
        Some((name, first.topic_id, run.iter().map(&each).collect()))
    };
    runs.filter_map(of).collect()
}

/// The names of topics that an answer may know by their ids alone.
struct TopicNames(BTreeMap<Uuid, Arc<str>>);

impl TopicNames {
    fn of(asked: &[Asked]) -> TopicNames {
        TopicNames(
            asked
                .iter()
                .map(|it| (it.topic_id, it.partition.topic.clone()))
                .collect(),
        )
    }

    fn get(&self, name: &str, id: Uuid) -> Arc<str> {
        let known = self.0.get(&id).filter(|_| name.is_empty());
        known.cloned().unwrap_or_else(|| name.into())
    }
}

async fn append(client: &Client, broker: i32, asked: &[Asked]) -> Result<Answers, ClientError> {
    let topics = runs(asked, |it| PartitionProduceData {
        index: it.partition.partition,
        records: Some(it.records.clone().into()),
        mirrored_after: it.offset,
    });
    let topic = |(name, topic_id, partition_data)| TopicProduceData {
        name,
        topic_id,
        partition_data,
    };
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        // The leader's word on each partition is worth more than no answer.
        timeout_ms: i32::try_from(client.config().request_timeout.as_millis() / 2).unwrap_or(i32::MAX),
        topic_data: topics.into_iter().map(topic).collect(),
    };
    let response = client
        .ask_broker(broker, Job::Append as u8, &request, i16::MAX)
        .await?;
    let (names, mut answers) = (TopicNames::of(asked), Answers::new());
    let first_offset = |it: &Asked| EntryPrefix::parse(&it.records).map_or(it.offset, |first| first.offset.0);
    let sent: BTreeMap<_, _> = asked.iter().map(|it| (&it.partition, first_offset(it))).collect();
    for topic in response.responses {
        let name = names.get(&topic.name, topic.topic_id);
        for it in topic.partition_responses {
            let partition = TopicPartition::new(name.clone(), it.index);
            let answer = match BrokerError::from_code(it.error_code, it.error_message.as_deref()) {
                None if sent.get(&partition) == Some(&it.base_offset) => Ok(Answer::Appended),
                None => Err(BrokerError {
                    code: ErrorCode::InvalidRecord,
                    message: Some(format!(
                        "broker {broker} does not preserve offsets; the target must run Gracchus"
                    )),
                }),
                Some(error) if error.code == ErrorCode::OutOfOrderSequenceNumber && it.base_offset >= 0 => {
                    Ok(Answer::EndsAt(it.base_offset))
                }
                Some(error) => Err(error),
            };
            answers.insert(partition, answer);
        }
    }
    Ok(answers)
}

async fn fetch(client: &Client, broker: i32, job: Job, asked: &[Asked]) -> Result<Answers, ClientError> {
    let has_ids = asked.iter().all(|it| !it.topic_id.is_zero());
    let version_max = if has_ids { i16::MAX } else { FETCH_BY_NAME };
    let mut answers = fetch_at(client, broker, job, asked, version_max).await?;
    // A custom replica selector redirects even without a rack. Its empty responses would look like a gap left by compaction.
    let is_redirected = |it: &&Asked| {
        let answer = answers.get(&it.partition);
        matches!(answer, Some(Ok(Answer::Fetched { data, .. })) if data.preferred_read_replica >= 0)
    };
    let redirected: Vec<Asked> = asked.iter().filter(is_redirected).cloned().collect();
    if !redirected.is_empty() {
        for it in &redirected {
            answers.remove(&it.partition);
        }
        answers.extend(fetch_at(client, broker, job, &redirected, FETCH_FROM_LEADER).await?);
    }
    excuse_remote_reads(client, broker, asked, &mut answers).await?;
    Ok(answers)
}

/// A broker returns no records while it waits for its bucket. That must not be taken for a gap in the log.
async fn excuse_remote_reads(
    client: &Client,
    broker: i32,
    asked: &[Asked],
    answers: &mut Answers,
) -> Result<(), ClientError> {
    let looks_like_gap = |it: &&Asked| matches!(answers.get(&it.partition), Some(Ok(Answer::Fetched { data, had_room: true })) if bytes_of(data).is_empty() && it.offset < stable_end(data));
    let doubtful: Vec<Asked> = asked.iter().filter(looks_like_gap).cloned().collect();
    if doubtful.is_empty() {
        return Ok(());
    }
    let starts = offsets(client, broker, &doubtful, EARLIEST_LOCAL).await?;
    for it in &doubtful {
        if let Some(Ok(Answer::Fetched { had_room, .. })) = answers.get_mut(&it.partition) {
            *had_room = starts.get(&it.partition).is_some_and(|start| match start {
                Ok(start) => *start <= it.offset,
                // So say brokers from before tiered storage.
                Err(error) => matches!(
                    error.code,
                    ErrorCode::UnsupportedVersion | ErrorCode::OffsetNotAvailable
                ),
            });
        }
    }
    Ok(())
}

async fn fetch_at(
    client: &Client,
    broker: i32,
    job: Job,
    asked: &[Asked],
    version_max: i16,
) -> Result<Answers, ClientError> {
    let share = (REQUEST_BYTES / asked.len().max(2)).max(1 << 20);
    let topics = runs(asked, |it| FetchPartition {
        partition: it.partition.partition,
        current_leader_epoch: it.leader_epoch,
        fetch_offset: it.offset,
        partition_max_bytes: share as i32,
        ..FetchPartition::default()
    });
    let topic = |(topic, topic_id, partitions)| FetchTopic {
        topic,
        topic_id,
        partitions,
    };
    let request = FetchRequest {
        max_wait_ms: if job == Job::Follow { 500 } else { 0 },
        min_bytes: 1,
        max_bytes: REQUEST_BYTES as i32,
        isolation_level: READ_COMMITTED,
        topics: topics.into_iter().map(topic).collect(),
        ..FetchRequest::default()
    };
    let response = client
        .ask_broker(broker, job as u8, &request, version_max)
        .await?;
    if let Some(error) = BrokerError::from_code(response.error_code, None) {
        let what = "fetching".into();
        return Err(ClientError::Broker { what, error });
    }
    let mut all = response.responses.iter().flat_map(|topic| &topic.partitions);
    let is_empty = all.all(|data| bytes_of(data).is_empty());
    let (names, mut answers) = (TopicNames::of(asked), Answers::new());
    for topic in response.responses {
        let name = names.get(&topic.topic, topic.topic_id);
        for data in topic.partitions {
            let partition = TopicPartition::new(name.clone(), data.partition_index);
            let is_first = asked.first().is_some_and(|first| first.partition == partition);
            // Who is over its quota gets nothing, whatever there is.
            let had_room = (is_empty || is_first) && response.throttle_time_ms <= 0;
            let error = BrokerError::from_code(data.error_code, None);
            answers.insert(
                partition,
                error.map_or(Ok(Answer::Fetched { data, had_room }), Err),
            );
        }
    }
    Ok(answers)
}

async fn bounds(client: &Client, broker: i32, asked: &[Asked]) -> Result<Answers, ClientError> {
    let starts = offsets(client, broker, asked, EARLIEST).await?;
    let mut ends = offsets(client, broker, asked, LATEST).await?;
    let both = |(partition, start): (TopicPartition, Result<i64, BrokerError>)| {
        let end = ends.remove(&partition)?;
        let answer = start.and_then(|start| end.map(|stable_end| Answer::Bounds { start, stable_end }));
        Some((partition, answer))
    };
    Ok(starts.into_iter().filter_map(both).collect())
}

async fn offsets(
    client: &Client,
    broker: i32,
    asked: &[Asked],
    timestamp: i64,
) -> Result<BTreeMap<TopicPartition, Result<i64, BrokerError>>, ClientError> {
    let topics = runs(asked, |it| ListOffsetsPartition {
        partition_index: it.partition.partition,
        current_leader_epoch: it.leader_epoch,
        timestamp,
    });
    let topic = |(name, _, partitions)| ListOffsetsTopic { name, partitions };
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: READ_COMMITTED,
        topics: topics.into_iter().map(topic).collect(),
        timeout_ms: 10_000,
    };
    let response = client
        .ask_broker(broker, Job::Bounds as u8, &request, i16::MAX)
        .await?;
    let mut found = BTreeMap::new();
    for topic in response.topics {
        for it in topic.partitions {
            let offset = match BrokerError::from_code(it.error_code, None) {
                Some(error) => Err(error),
                None if it.offset < 0 => Err(ErrorCode::OffsetNotAvailable.into()),
                None => Ok(it.offset),
            };
            found.insert(TopicPartition::new(&*topic.name, it.partition_index), offset);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use testkit::Peer;
    use wire::ApiKey;
    use wire::messages::fetch::{FetchResponse, FetchableTopicResponse};
    use wire::messages::metadata::{MetadataRequest, MetadataResponse, MetadataResponseBroker};

    use super::*;

    const TOPIC: Uuid = Uuid([1; 16]);
    const RECREATED: Uuid = Uuid([2; 16]);

    /// A broker whose replica selector sends every consumer to broker 2, in the versions that can say so. It no longer has the
    /// topic with the id [`RECREATED`], but has one of its name.
    fn redirecting_leader() -> Peer {
        let port = Arc::new(std::sync::OnceLock::<u16>::new());
        let own_port = port.clone();
        let peer = Peer::start(move |asked| match asked.api {
            ApiKey::ApiVersions => asked.answer_versions(&[]),
            ApiKey::Metadata => asked.answer::<MetadataRequest>(&MetadataResponse {
                brokers: vec![MetadataResponseBroker {
                    node_id: 1,
                    host: "127.0.0.1".into(),
                    port: (*own_port.wait()).into(),
                    rack: None,
                }],
                ..MetadataResponse::default()
            }),
            _ => {
                let redirects = asked.header.request_api_version >= 11;
                let respond = |topic: &FetchTopic| {
                    let partition = match topic.topic_id == RECREATED {
                        true => PartitionData {
                            error_code: ErrorCode::UnknownTopicId.code(),
                            ..PartitionData::default()
                        },
                        false => PartitionData {
                            preferred_read_replica: if redirects { 2 } else { -1 },
                            records: Some(Bytes::from(if redirects { "" } else { "batch" }).into()),
                            ..PartitionData::default()
                        },
                    };
                    FetchableTopicResponse {
                        topic: topic.topic.clone(),
                        topic_id: topic.topic_id,
                        partitions: vec![partition],
                    }
                };
                asked.answer::<FetchRequest>(&FetchResponse {
                    responses: asked
                        .request::<FetchRequest>()
                        .topics
                        .iter()
                        .map(respond)
                        .collect(),
                    ..FetchResponse::default()
                })
            }
        });
        port.set(peer.address.port()).unwrap();
        peer
    }

    #[tokio::test]
    async fn a_leader_that_redirects_consumers_is_read_all_the_same() {
        let leader = redirecting_leader();
        let client = Client::of(&leader.address.to_string()).unwrap();
        client.refresh_all().await.unwrap();
        let asked = [("t", TOPIC), ("recreated", RECREATED)].map(|(name, topic_id)| Asked {
            partition: TopicPartition::new(name, 0),
            topic_id,
            leader_epoch: 0,
            offset: 0,
            records: Bytes::new(),
        });
        let answers = ask(&client, 1, Job::Follow, &asked).await.unwrap();
        let Ok(Answer::Fetched { data, .. }) = &answers[&asked[0].partition] else {
            panic!("{answers:?}");
        };
        assert_eq!(bytes_of(data), "batch");
        // Version 10 has no topic ids, and would read the new topic.
        let error = answers[&asked[1].partition].as_ref().unwrap_err();
        assert_eq!(error.code, ErrorCode::UnknownTopicId);
    }
}
