//! Brings records that a group has given up to its dead-letter topic (KIP-1191), at least once.
//!
//! Where we differ from Apache Kafka: while the topic cannot be used the records are kept, and the log says why. They
//! hold the start offset back, so that the partition delivers `share.partition.max.record.locks` more and then waits.
//!
//! Letters are written, and their topic is made, with the rights of the broker, not of a member. What keeps a group from
//! writing anywhere is the prefix of the name, and that the topic has to say that it is meant for this.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::Lane;
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;
use bytes::Bytes;
use model::{BrokerId, ErrorCode, Uuid};
use share::DeadLetter;
use tokio::time::{sleep, timeout};
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use super::SharePartitions;
use super::led::LedShare;
use super::letter::{Copying, Letters};

/// The most letters in one batch.
const LETTERS_MAX: i64 = 1_000;
/// For how long a broker or the controller is waited for.
const TIMEOUT: Duration = Duration::from_secs(15);
/// After an attempt that failed; then twice that, up to the longest.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// What a topic has to say of itself to be written to.
const ENABLED: &str = "errors.deadletterqueue.group.enable";

static KEPT: LogLimit = LogLimit::new();
static GONE: LogLimit = LogLimit::new();
static UNCOPIED: LogLimit = LogLimit::new();

/// Why letters were not written.
enum Unwritten {
    /// The topic takes no batch of this size.
    TooLarge,
    /// What is wrong, and what would be right.
    Because(String),
}

impl From<String> for Unwritten {
    fn from(why: String) -> Unwritten {
        Unwritten::Because(why)
    }
}

/// Where the letters of one partition go.
struct Target {
    name: Arc<str>,
    id: Uuid,
    index: i32,
    leader: BrokerId,
}

/// Writes the letters of a share partition as they become due.
pub(super) async fn write_all(all: &Arc<SharePartitions>, share: &Arc<LedShare>) -> Infallible {
    let (mut most, mut pause, mut may_copy) = (LETTERS_MAX, FIRST_PAUSE, true);
    loop {
        let settings = all.settings(&share.group);
        let letters = share.dead_letters(most);
        let Some(topic) = settings.dead_letter_topic.filter(|_| !letters.is_empty()) else {
            if !letters.is_empty() {
                // The group names no topic any more: the keeper archives them.
                share.due.notify_one();
            }
            (most, may_copy) = (LETTERS_MAX, true);
            share.letters_due.notified().await;
            continue;
        };
        let copying = match settings.copies_records && may_copy {
            true => Copying::KeyAndValue,
            false => Copying::Nothing,
        };
        let (group, partition) = (&share.group, share.log.topic_partition());
        let why = match write(all, share, &topic, letters, copying).await {
            Ok(()) => {
                (most, pause, may_copy) = (LETTERS_MAX.min(most * 2), FIRST_PAUSE, true);
                continue;
            }
            Err(Unwritten::TooLarge) if most > 1 => {
                most /= 2;
                continue;
            }
            Err(Unwritten::TooLarge) if copying == Copying::KeyAndValue => {
                if let Some(left_out) = UNCOPIED.permit() {
                    tracing::warn!(?group, %partition, left_out,
                        "a record exceeds max.message.bytes of dead-letter topic {topic}; writing its \
                         dead-letter record without key and value");
                }
                may_copy = false;
                continue;
            }
            Err(Unwritten::TooLarge) => {
                "its max.message.bytes is too small for a dead-letter record".to_owned()
            }
            Err(Unwritten::Because(why)) => why,
        };
        if let Some(left_out) = KEPT.permit() {
            tracing::warn!(?group, %partition, left_out,
                "cannot write to dead-letter topic {topic}: {why}; retrying; the share group cannot advance \
                 past these records until then");
        }
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(pause * 2);
    }
}

/// Writes as many of them as fit into a batch.
async fn write(
    all: &Arc<SharePartitions>,
    share: &Arc<LedShare>,
    topic: &Arc<str>,
    letters: Vec<DeadLetter>,
    copying: Copying,
) -> Result<(), Unwritten> {
    let target = target(all, topic, share.id.index).await?;
    let of = share.clone();
    let composed =
        tokio::task::spawn_blocking(move || Letters::compose(&of.group, &of.log, &letters, copying));
    let Letters {
        batch,
        offsets,
        without_record,
    } = composed.await.map_err(|error| error.to_string())??;
    produce(all, target, batch).await?;
    if without_record > 0
        && let Some(left_out) = GONE.permit()
    {
        let (group, partition) = (&share.group, share.log.topic_partition());
        tracing::warn!(?group, %partition, left_out,
            "wrote {without_record} record(s) to dead-letter topic {topic} without key and value: the source \
             records were deleted or are unreadable");
    }
    let count = offsets.iter().map(|range| range.end.abs_diff(range.start)).sum();
    Metrics::add(&all.counts.letters, count);
    share.lettered(offsets);
    Ok(())
}

async fn target(all: &Arc<SharePartitions>, name: &Arc<str>, source_index: i32) -> Result<Target, String> {
    let config = all.running.config().share_partitions.clone();
    if !name.starts_with(&config.dead_letter_prefix) {
        let prefix = config.dead_letter_prefix;
        return Err(format!(
            "its name does not start with errors.deadletterqueue.topic.name.prefix={prefix}"
        ));
    }
    if config.makes_dead_letter_topics && all.cluster.metadata.image().topics.by_name(name).is_none() {
        create(all, name).await?;
    }
    let image = all.cluster.metadata.image();
    let topic = image.topics.by_name(name);
    let topic = topic.ok_or_else(|| format!("the topic does not exist; create it with {ENABLED}=true"))?;
    let enabled = image.configs.topic(name).get(ENABLED);
    if !enabled.is_some_and(|text| text.trim().eq_ignore_ascii_case("true")) {
        return Err(format!(
            "it is not enabled as a dead-letter topic; set {ENABLED}=true on it"
        ));
    }
    let count = i32::try_from(topic.partition_count()).unwrap_or(i32::MAX);
    let index = source_index.checked_rem(count).unwrap_or(0);
    let leader = topic.partition(index).and_then(|partition| partition.leader);
    Ok(Target {
        name: name.clone(),
        id: topic.id,
        index,
        leader: leader.ok_or_else(|| format!("its partition {index} has no leader"))?,
    })
}

async fn create(all: &Arc<SharePartitions>, name: &Arc<str>) -> Result<(), String> {
    let setting = |(name, value): (&str, &str)| CreatableTopicConfig {
        name: name.into(),
        value: Some(value.into()),
    };
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: (&**name).into(),
            num_partitions: -1,
            replication_factor: -1,
            configs: [(ENABLED, "true"), ("message.timestamp.type", "CreateTime")]
                .map(setting)
                .into(),
            ..CreatableTopic::default()
        }],
        timeout_ms: i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX),
        ..CreateTopicsRequest::default()
    };
    let answer = all.cluster.ask_controller(TIMEOUT, |_| request).await;
    for topic in answer
        .map_err(|error| format!("topic creation failed: {error}"))?
        .topics
    {
        if topic.error_code != 0 && topic.error_code != ErrorCode::TopicAlreadyExists.code() {
            return Err(format!(
                "topic creation failed: {}",
                words(topic.error_code, topic.error_message.as_deref())
            ));
        }
    }
    let is_there = all
        .cluster
        .metadata
        .wait_for(|image| image.topics.by_name(name).is_some());
    // Late is better than never: the next attempt finds it.
    let _ = timeout(TIMEOUT, is_there).await;
    Ok(())
}

async fn produce(all: &Arc<SharePartitions>, target: Target, batch: Bytes) -> Result<(), Unwritten> {
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX),
        topic_data: vec![TopicProduceData {
            name: (&*target.name).into(),
            topic_id: target.id,
            partition_data: vec![PartitionProduceData {
                index: target.index,
                records: Some(batch.into()),
                ..Default::default()
            }],
        }],
    };
    let answer = all
        .cluster
        .ask_broker(target.leader, Lane::DeadLetters, 2 * TIMEOUT, |_| request)
        .await;
    let answer = answer.map_err(|error| error.to_string())?;
    let partition = answer
        .responses
        .first()
        .and_then(|topic| topic.partition_responses.first());
    let partition = partition.ok_or_else(|| "the Produce response contains no partition".to_owned())?;
    match ErrorCode::from_code(partition.error_code) {
        Some(ErrorCode::None) => Ok(()),
        Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => Err(Unwritten::TooLarge),
        _ => Err(words(partition.error_code, partition.error_message.as_deref()).into()),
    }
}

fn words(code: i16, message: Option<&str>) -> String {
    let code = ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
    message.unwrap_or(code.name()).to_owned()
}
