//! Topics: their names cheaply, figures for some of them, and all about one.

use std::collections::{BTreeMap, BTreeSet};

use client::{
    BrokerError, Client, ClientError, ConfigDetail, ConfigEntry, ConfigResource, OffsetSpec,
    PartitionDescription, TopicDescription,
};
use model::TopicPartition;
use model::acl::Operation;
use tokio::time::timeout;

use crate::asking::{MOMENT, about, in_time, kept, refusal, within};
use crate::moves::{Disks, Reassignments, copies, reassignments_if_told, serving};
use crate::partitions::{self, Content, contents};
use crate::{Partition, Replica, Topic, TopicNames, TopicPage, TopicRow, access, transactions};

/// The most partitions whose producers a page shows, and the most producers.
const PRODUCERS_MAX: usize = 1000;

/// Partitions per answer when topics are described: the broker's own default.
pub const PAGE: i32 = 2000;

/// Describes topics, each of which must be there.
pub async fn describe(
    client: &Client,
    names: &[String],
    page: i32,
) -> Result<Vec<TopicDescription>, ClientError> {
    let mut described = Vec::new();
    // No names at all would mean every topic.
    if !names.is_empty() {
        for (name, outcome) in client.describe_topics(names, page).await? {
            described.push(outcome.map_err(|mut error| {
                if error.is_denial() {
                    error.message = Some("not authorized: needs Describe on the topic".to_owned());
                }
                refused(&name, error)
            })?);
        }
    }
    Ok(described)
}

/// Describes topics that were listed; one that was deleted meanwhile is left out.
pub async fn still_there(client: &Client, names: &[String]) -> Result<Vec<TopicDescription>, ClientError> {
    // No names at all would mean every topic.
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let described = client.describe_topics(names, PAGE).await?;
    Ok(described.into_iter().filter_map(|(_, it)| it.ok()).collect())
}

/// The settings of topics by the topics' names. Who may not see them sees none.
pub async fn configs_of(
    client: &Client,
    topics: &[TopicDescription],
) -> Result<BTreeMap<String, Vec<ConfigEntry>>, ClientError> {
    if topics.is_empty() {
        return Ok(BTreeMap::new());
    }
    let resources: Vec<ConfigResource> = topics
        .iter()
        .map(|topic| ConfigResource::Topic(topic.name.clone()))
        .collect();
    let described = client.describe_configs(&resources, ConfigDetail::Values).await?;
    Ok(described
        .into_iter()
        .filter_map(|(name, outcome)| Some((name, outcome.ok()?)))
        .collect())
}

/// The `min.insync.replicas` of those topics whose configuration the user may describe.
pub(crate) async fn min_isrs(
    client: &Client,
    topics: &[String],
) -> Result<BTreeMap<String, usize>, ClientError> {
    let mut minima = BTreeMap::new();
    for some in topics.chunks(5000) {
        let allowed = permitted(client, some, Operation::DescribeConfigs).await?;
        let resources = Vec::from_iter(allowed.into_iter().map(ConfigResource::Topic));
        let described = client
            .describe_config_keys(&resources, &["min.insync.replicas"], ConfigDetail::Values)
            .await?;
        minima.extend(
            described
                .into_iter()
                .filter_map(|(topic, it)| Some((topic, it.ok()?.pop()?.value?.parse::<usize>().ok()?))),
        );
    }
    Ok(minima)
}

/// Those of some topics on which the user may perform an operation.
pub(crate) async fn permitted(
    client: &Client,
    topics: &[String],
    operation: Operation,
) -> Result<BTreeSet<String>, ClientError> {
    let all = client.topic_operations(topics).await?.into_iter();
    Ok(all
        .filter_map(|(topic, it)| it.ok()?.contains(&operation).then_some(topic))
        .collect())
}

/// Whether the cluster or its schema registry owns a topic.
pub fn is_system(topic: &str) -> bool {
    model::is_internal(topic) || topic == "_schemas"
}

/// A broker's refusal of a topic.
pub fn refused(name: &str, error: BrokerError) -> ClientError {
    about(format!("topic {name}"), error)
}

/// The names of all topics, by one request.
pub async fn names(client: &Client) -> Result<TopicNames, ClientError> {
    let mut names = TopicNames::default();
    for topic in client.refresh_all().await?.topics() {
        let list = if topic.is_internal {
            &mut names.internal
        } else {
            &mut names.topics
        };
        list.push(topic.name.to_string());
    }
    Ok(names)
}

/// One topic, which must be there.
pub(crate) async fn one(client: &Client, name: &str) -> Result<TopicDescription, ClientError> {
    let found = describe(client, &[name.to_owned()], PAGE).await?.pop();
    found.ok_or_else(|| refusal(format!("the broker returned no metadata for topic {name}")))
}

/// The names of a topic's partitions.
pub(crate) fn keys(topic: &TopicDescription) -> Vec<TopicPartition> {
    topic.partitions.iter().map(|it| key(topic, it)).collect()
}

fn key(topic: &TopicDescription, partition: &PartitionDescription) -> TopicPartition {
    TopicPartition::new(topic.name.as_str(), partition.index)
}

/// The figures of those topics that are there.
pub async fn rows(client: &Client, names: &[String]) -> Result<Vec<TopicRow>, ClientError> {
    let described = still_there(client, names).await?;
    // A leader that does not answer costs the figures, not the list.
    let contents = timeout(MOMENT, contents(client, &described)).await;
    let contents = contents.ok().and_then(Result::ok).unwrap_or_default();
    let lacks = |it: &PartitionDescription| it.isr.len() < it.replicas.len();
    let lacking = described
        .iter()
        .filter(|topic| topic.partitions.iter().any(lacks));
    let lacking = Vec::from_iter(lacking.map(|topic| topic.name.clone()));
    let moving = match lacking.is_empty() {
        false => reassignments_if_told(client).await,
        true => Reassignments::new(),
    };
    let minima = within(MOMENT, min_isrs(client, &lacking))
        .await
        .unwrap_or_default();
    let row = |topic: &TopicDescription| {
        let keys = keys(topic);
        let sum = |figure: fn(&Content) -> Option<i64>| -> Option<i64> {
            keys.iter().map(|key| figure(contents.get(key)?)).sum()
        };
        let all = topic.partitions.iter().zip(&keys);
        let minimum = minima.get(&topic.name).copied().unwrap_or(1);
        let led = all.clone().filter(|(it, _)| it.leader.is_some());
        TopicRow {
            topic: topic.name.clone(),
            offline: keys.len() - led.clone().count(),
            under_min_isr: led
                .filter(|(it, key)| it.isr.len() < minimum.min(copies(it, moving.get(key))))
                .count(),
            partitions: keys.len(),
            replication_factor: topic.partitions.first().map_or(0, |it| it.replicas.len()),
            records: sum(Content::records),
            bytes: sum(|content| content.bytes),
            internal: topic.is_internal,
            under_replicated: all
                .filter(|(it, key)| it.isr.len() < copies(it, moving.get(key)))
                .count(),
            written: sum(|content| content.end),
            rate: None,
        }
    };
    Ok(described.iter().map(row).collect())
}

/// The sum of the end offsets of each of these topics whose leaders all tell theirs.
pub async fn written(client: &Client, names: &[String]) -> Result<BTreeMap<String, i64>, ClientError> {
    let described = still_there(client, names).await?;
    let all: Vec<TopicPartition> = described.iter().flat_map(keys).collect();
    let ends = partitions::offsets(client, &all, OffsetSpec::Latest).await?;
    let sum = |topic: &TopicDescription| {
        let sum: Option<i64> = keys(topic).iter().map(|it| partitions::offset(&ends, it)).sum();
        Some((topic.name.clone(), sum?))
    };
    Ok(described.iter().filter_map(sum).collect())
}

/// Topics with their settings and partitions; each must be there.
pub async fn details(client: &Client, names: &[String]) -> Result<Vec<Topic>, ClientError> {
    let described = describe(client, names, PAGE).await?;
    let configs = configs_of(client, &described).await?;
    let contents = contents(client, &described).await?;
    let moving = reassignments_if_told(client).await;
    Ok(described
        .iter()
        .map(|topic| view(topic, &configs, &contents, &moving))
        .collect())
}

fn view(
    topic: &TopicDescription,
    configs: &BTreeMap<String, Vec<ConfigEntry>>,
    contents: &BTreeMap<TopicPartition, Content>,
    moving: &Reassignments,
) -> Topic {
    let partition = |it: &PartitionDescription| {
        let content = contents.get(&key(topic, it)).copied().unwrap_or_default();
        let its = moving.get(&key(topic, it)).cloned().unwrap_or_default();
        Partition {
            partition: it.index,
            leader: it.leader,
            replicas: it.replicas.clone(),
            isr: it.isr.clone(),
            adding_replicas: its.adding,
            removing_replicas: its.removing,
            eligible_leader_replicas: it.eligible_leaders.clone(),
            last_known_eligible_leader_replicas: it.last_known_eligible_leaders.clone(),
            offline_replicas: it.offline_replicas.clone(),
            start: content.start,
            end: content.end,
            records: content.records(),
            bytes: content.bytes,
            remote_bytes: content.remote.and_then(|it| it.bytes),
            upload_lag_bytes: content.remote.map(|it| it.upload_lag_bytes),
        }
    };
    let set = configs
        .get(&topic.name)
        .into_iter()
        .flatten()
        .filter(|it| !it.is_default());
    Topic {
        topic: topic.name.clone(),
        id: topic.id.to_string(),
        internal: topic.is_internal,
        settings: set.map(|it| (it.name.clone(), it.value.clone())).collect(),
        partitions: topic.partitions.iter().map(partition).collect(),
    }
}

/// All about one topic.
pub async fn page(client: &Client, name: &str) -> Result<TopicPage, ClientError> {
    let described = [one(client, name).await?];
    let [topic] = &described;
    let led = topic.partitions.iter().filter(|it| it.leader.is_some());
    let led: Vec<TopicPartition> = led.take(PRODUCERS_MAX).map(|it| key(topic, it)).collect();
    let (configs, contents, moving, producers, operations) = tokio::join!(
        in_time(configs_of(client, &described)),
        in_time(contents(client, &described)),
        reassignments_if_told(client),
        in_time(client.describe_producers(&led, None)),
        in_time(client.topic_operations(std::slice::from_ref(&topic.name))),
    );
    let mut left_out = Vec::new();
    let configs = configs.and_then(|all| match all.is_empty() {
        true => Err(refused(
            name,
            BrokerError {
                code: model::ErrorCode::TopicAuthorizationFailed,
                message: Some("not authorized: needs DescribeConfigs on the topic".to_owned()),
            },
        )),
        false => Ok(all),
    });
    let configs = kept(&mut left_out, "settings", configs).unwrap_or_default();
    let contents = kept(&mut left_out, "offsets", contents).unwrap_or_default();
    let mut producers = kept(&mut left_out, "producers", producers).unwrap_or_default();
    producers.sort_by_key(|it| (it.open_from.is_none(), std::cmp::Reverse(it.last_timestamp)));
    let replicas = in_time(replicas(client, topic, &contents)).await;
    Ok(TopicPage {
        topic: view(topic, &configs, &contents, &moving),
        replicas: kept(&mut left_out, "replicas", replicas).unwrap_or_default(),
        producers: producers
            .iter()
            .take(PRODUCERS_MAX)
            .map(transactions::producer)
            .collect(),
        operations: operations
            .ok()
            .and_then(|mut all| all.pop()?.1.ok())
            .map(|all| access::words(&all)),
        rate: None,
        left_out,
    })
}

/// Every copy that a broker tells of. One that is in sync has all that is committed; the others are asked how far they are.
async fn replicas(
    client: &Client,
    topic: &TopicDescription,
    contents: &BTreeMap<TopicPartition, Content>,
) -> Result<Vec<Replica>, ClientError> {
    let holding: BTreeSet<i32> = topic
        .partitions
        .iter()
        .flat_map(|it| it.replicas.clone())
        .collect();
    let brokers = &holding & &serving(client).await?;
    let disks = Disks::of(client, &brokers, Some(&keys(topic))).await?;
    let mut replicas = Vec::new();
    for broker in brokers {
        let is_behind =
            |it: &&PartitionDescription| it.replicas.contains(&broker) && !it.isr.contains(&broker);
        let behind = topic.partitions.iter().filter(is_behind);
        let behind: BTreeMap<_, _> = behind.map(|it| (key(topic, it), OffsetSpec::Latest)).collect();
        let mut reached = BTreeMap::new();
        if !behind.is_empty() {
            let asked = timeout(MOMENT, client.list_replica_offsets(broker, &behind)).await;
            reached = asked.ok().and_then(Result::ok).unwrap_or_default();
        }
        for it in &topic.partitions {
            let key = key(topic, it);
            let Some((dir, log)) = disks.current(broker, &key) else {
                continue;
            };
            let lag = || Some((contents.get(&key)?.end? - reached.get(&key)?.as_ref().ok()?.offset?).max(0));
            replicas.push(Replica {
                partition: it.index,
                broker,
                log_dir: dir.path.clone(),
                bytes: log.bytes,
                lag: if it.isr.contains(&broker) { Some(0) } else { lag() },
            });
        }
    }
    replicas.sort_by_key(|it| (it.partition, it.broker));
    Ok(replicas)
}
