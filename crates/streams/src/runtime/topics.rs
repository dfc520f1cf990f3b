//! The topics of an application in the cluster: found, made and checked.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::{
    BrokerError, Client, ClientError, ConfigDetail, ConfigResource, CreateMode, ErrorCode, IsolationLevel,
    NewTopic, OffsetSpec, TopicPartition, Uuid, WhenMissing,
};
use tokio::time::{Instant, sleep, timeout};

use crate::assignment::partitions::{self, Counts};
use crate::config::{Rebalancing, StreamsConfig};
use crate::error::{Result, StreamsError};
use crate::topology::Plan;

/// How long a broker may take to hear of a topic that was just made.
const NEWS: Duration = Duration::from_secs(2);
/// How long it may take to make one that is asked for, unless `max.block.ms` is less.
const MAKING: Duration = Duration::from_secs(10);
const PARTITIONS_A_PAGE: i32 = 2000;

/// The topics that are there.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) counts: Counts,
    pub(super) ids: BTreeMap<Arc<str>, Uuid>,
}

pub(super) fn refusal(what: String, error: BrokerError) -> StreamsError {
    let what = what.into();
    ClientError::Broker { what, error }.into()
}

/// Tries until the cluster answers: an application outlasts its brokers' absence.
pub(super) async fn patiently<T, F>(client: &Client, mut call: impl FnMut() -> F) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    loop {
        match call().await {
            Err(StreamsError::Client(error)) if error.is_retriable() => {
                tracing::warn!("request failed, retrying: {error}")
            }
            outcome => return outcome,
        }
        sleep(client.config().retry_backoff_max).await;
    }
}

/// All that a plan reads, writes or keeps state in.
pub(super) fn names(plan: &Plan) -> Vec<Arc<str>> {
    let mut names: Vec<Arc<str>> = plan.global_stores().map(|store| plan.topic_of(store)).collect();
    for (subtopology, part) in plan.subtopologies.iter().enumerate() {
        names.extend(part.sources.keys().chain(&part.sinks).cloned());
        names.extend(partitions::logged(plan, subtopology).map(|store| plan.topic_of(store)));
    }
    names.sort();
    names.dedup();
    names
}

/// Asks for topics now; those that do not exist are left out.
pub(super) async fn look_up(client: &Client, names: &[Arc<str>]) -> Result<Found> {
    let mut found = Found::default();
    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
    if names.is_empty() {
        return Ok(found);
    }
    for (name, outcome) in client.describe_topics(&names, PARTITIONS_A_PAGE).await? {
        match outcome {
            Ok(topic) => {
                let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
                found.counts.insert(name.as_str().into(), count);
                found.ids.insert(name.into(), topic.id);
            }
            Err(error) if error.code == ErrorCode::UnknownTopicOrPartition => {}
            Err(error) => return Err(refusal(format!("topic `{name}`"), error)),
        }
    }
    Ok(found)
}

/// The same for topics that have to be there.
pub(super) async fn require(client: &Client, names: &[Arc<str>]) -> Result<Found> {
    let deadline = Instant::now() + NEWS;
    loop {
        let found = look_up(client, names).await?;
        let missing = names.iter().filter(|name| !found.counts.contains_key(*name));
        let missing: Vec<String> = missing.map(|name| format!("`{name}`")).collect();
        if missing.is_empty() {
            return Ok(found);
        } else if Instant::now() >= deadline {
            let missing = missing.join(", ");
            return Err(StreamsError::invalid(format!(
                "missing source topics: {missing}; create them first"
            )));
        }
        sleep(client.config().retry_backoff).await;
    }
}

/// Fails for a topic that is to be written, does not exist, and is not made by the broker as it would be for a producer.
pub(super) async fn require_written(client: &Client, config: &StreamsConfig, names: &[Arc<str>]) -> Result {
    let found = look_up(client, names).await?;
    for name in names.iter().filter(|name| !found.counts.contains_key(*name)) {
        // Not `Client::topic` alone: it may know one that was deleted, and fails too where brokers are away.
        let made = client.topic(name, WhenMissing::Create);
        let _ = timeout(MAKING.min(config.producer.max_block), made).await;
        match require(client, std::slice::from_ref(name)).await {
            Err(StreamsError::Invalid(_)) => {
                let words = format!("sink topic `{name}` does not exist; create it first");
                return Err(StreamsError::Invalid(words));
            }
            outcome => drop(outcome?),
        }
    }
    Ok(())
}

/// The internal topics with their settings.
pub(super) fn internal(plan: &Plan, config: &StreamsConfig) -> BTreeMap<Arc<str>, Vec<(String, String)>> {
    let merged = |own: &[(String, String)]| {
        // As in Java: state is restored with the times of its events, whatever the broker's default is.
        let mut all = BTreeMap::from([("message.timestamp.type".to_owned(), "CreateTime".to_owned())]);
        all.extend(config.topic_configs.clone());
        all.extend(own.iter().cloned());
        all.into_iter().collect()
    };
    let repartitions = plan.repartition_topics.iter();
    let mut topics: BTreeMap<_, _> = repartitions
        .map(|(name, it)| (name.clone(), merged(&it.configs)))
        .collect();
    for store in (0..plan.subtopologies.len()).flat_map(|part| partitions::logged(plan, part)) {
        let own = plan.stores[store.0].changelog.as_deref().unwrap_or_default();
        topics.insert(plan.topic_of(store), merged(own));
    }
    topics
}

/// The partitions of all that tasks read. Makes the internal topics that are missing, unless the broker does that.
pub(super) async fn settle(client: &Client, plan: &Plan, config: &StreamsConfig) -> Result<Counts> {
    let sources: Vec<Arc<str>> = partitions::sources(plan).cloned().collect();
    let counts = partitions::derive(plan, require(client, &sources).await?.counts)?;
    if config.rebalancing == Rebalancing::Streams {
        return Ok(counts);
    }
    let internal = internal(plan, config);
    let names: Vec<Arc<str>> = internal.keys().cloned().collect();
    loop {
        let (found, mut missing) = (look_up(client, &names).await?, Vec::new());
        for (name, configs) in &internal {
            match (found.counts.get(name), counts.get(name)) {
                (Some(has), Some(needs)) if has != needs => {
                    return Err(StreamsError::invalid(format!(
                        "internal topic `{name}` has {has} partitions, expected {needs}; reset the \
                         application, or choose another application.id"
                    )));
                }
                (None, Some(needs)) => missing.push(NewTopic {
                    name: name.to_string(),
                    partitions: Some(*needs),
                    replication_factor: config.replication_factor,
                    configs: configs.clone(),
                    ..NewTopic::default()
                }),
                _ => {}
            }
        }
        if missing.is_empty() {
            return Ok(counts);
        }
        for (name, outcome) in client.create_topics(&missing, CreateMode::Create).await? {
            match outcome {
                Ok(_) => {}
                Err(error) if error.code == ErrorCode::TopicAlreadyExists => {}
                Err(error) => return Err(refusal(format!("creating the internal topic `{name}`"), error)),
            }
        }
        sleep(client.config().retry_backoff).await;
    }
}

/// Refuses internal topics that would lose records: changelogs that are not compacted, repartition topics that are.
pub(super) async fn check_policies(client: &Client, plan: &Plan, config: &StreamsConfig) -> Result {
    const POLICY: &str = "cleanup.policy";
    let internal = internal(plan, config);
    let topics: Vec<_> = internal
        .keys()
        .map(|name| ConfigResource::Topic(name.to_string()))
        .collect();
    if topics.is_empty() {
        return Ok(());
    }
    for (name, entries) in client.describe_configs(&topics, ConfigDetail::Values).await? {
        // What is not there yet, or may not be looked at, is not judged.
        let has = entries.into_iter().flatten().find(|entry| entry.name == POLICY);
        let mut wanted = internal.get(name.as_str()).into_iter().flatten();
        if let Some(has) = has.and_then(|entry| entry.value)
            && let Some((_, needs)) = wanted.find(|(key, _)| key == POLICY)
            && has.contains("compact") != needs.contains("compact")
        {
            return Err(StreamsError::invalid(format!(
                "the internal topic `{name}` has {POLICY}={has}, which loses records; set it to {needs}"
            )));
        }
    }
    Ok(())
}

/// For how long each of these topics keeps tombstones, in milliseconds; those that are not compacted are left out. One
/// whose configuration may not be described is taken to be compacted, with Kafka's default.
pub(super) async fn delete_retentions(client: &Client, names: &[Arc<str>]) -> Result<BTreeMap<String, i64>> {
    const DEFAULT_MS: i64 = 86_400_000;
    let mut retentions = BTreeMap::new();
    if names.is_empty() {
        return Ok(retentions);
    }
    let topics: Vec<_> = names
        .iter()
        .map(|name| ConfigResource::Topic(name.to_string()))
        .collect();
    for (name, entries) in client.describe_configs(&topics, ConfigDetail::Values).await? {
        let entries = entries.unwrap_or_default();
        let value = |key: &str| {
            entries
                .iter()
                .find(|it| it.name == key)
                .and_then(|it| it.value.clone())
        };
        if value("cleanup.policy").is_none_or(|policy| policy.contains("compact")) {
            let retention = value("delete.retention.ms").and_then(|it| it.parse().ok());
            retentions.insert(name, retention.unwrap_or(DEFAULT_MS));
        }
    }
    Ok(retentions)
}

/// The same end of several partitions.
pub(super) async fn offsets(
    client: &Client,
    partitions: &[TopicPartition],
    end: OffsetSpec,
    isolation: IsolationLevel,
) -> Result<BTreeMap<TopicPartition, i64>> {
    let mut offsets = BTreeMap::new();
    if partitions.is_empty() {
        return Ok(offsets);
    }
    let wanted = partitions
        .iter()
        .map(|partition| (partition.clone(), end))
        .collect();
    let mut found = client.list_offsets(&wanted, isolation).await?;
    for partition in partitions {
        let outcome = found
            .remove(partition)
            .unwrap_or(Err(ErrorCode::OffsetNotAvailable.into()));
        let offset = outcome.and_then(|it| it.offset.ok_or(ErrorCode::OffsetNotAvailable.into()));
        let offset = offset.map_err(|error| refusal(format!("listing offsets for {partition}"), error))?;
        offsets.insert(partition.clone(), offset);
    }
    Ok(offsets)
}

/// Where partitions begin, and where they end now: at the high watermark, whatever transactions are open.
pub(super) async fn extents(
    client: &Client,
    partitions: &[TopicPartition],
) -> Result<BTreeMap<TopicPartition, std::ops::Range<i64>>> {
    let all = IsolationLevel::ReadUncommitted;
    let starts = offsets(client, partitions, OffsetSpec::Earliest, all).await?;
    let ends = offsets(client, partitions, OffsetSpec::Latest, all).await?;
    let both = starts.into_iter().zip(ends.into_values());
    Ok(both
        .map(|((partition, start), end)| (partition, start..end))
        .collect())
}
