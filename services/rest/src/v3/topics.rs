//! Topics, their partitions, replicas and moves.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::http::StatusCode;
use client::{
    ConfigResource, CreateMode, NewTopic, PartitionDescription, Reassignment, TopicDescription,
    TopicPartition,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::configs::entries;
use super::{ALL, At, find_brokers, missing};
use crate::call::{Answer, Call, no_content, ok, with_status};
use crate::failure::{NO_TOPIC, only};
use crate::lookup;

/// How long a broker is given to hear of a change from the controller.
const SPREADING: Duration = Duration::from_secs(5);

fn show(call: &Call, name: &str, is_internal: bool, (partitions, replicas): (usize, usize)) -> Value {
    let fields = json!({
        "topic_name": name, "is_internal": is_internal, "replication_factor": replicas, "partitions_count": partitions,
    });
    let parts = [
        ("partitions", "partitions"),
        ("configs", "configs"),
        ("partition_reassignments", "partitions/-/reassignment"),
    ];
    call.resource("KafkaTopic", &At::topic(name), fields, &parts)
}

fn counts(topic: &TopicDescription) -> (usize, usize) {
    let first = topic.partitions.first();
    (topic.partitions.len(), first.map_or(0, |it| it.replicas.len()))
}

pub(super) async fn topics(call: &Call) -> Answer {
    let topics = match call.given("topic") {
        Some(name) => vec![lookup::topic(call.client(), name).await?],
        None => lookup::topics(call.client()).await?,
    };
    let mut rights = BTreeMap::new();
    if call.option("include_authorized_operations", "true or false")? == Some(true) {
        let names: Vec<_> = topics.iter().map(|it| it.name.clone()).collect();
        rights.extend(call.client().topic_operations(&names).await?);
    }
    let mut shown = topics.iter().map(|it| {
        let mut shown = show(call, &it.name, it.is_internal, counts(it));
        if let Some(Ok(rights)) = rights.get(&it.name) {
            shown["authorized_operations"] = rights.iter().map(|it| it.name()).collect();
        }
        shown
    });
    call.one_or_list("topic", "KafkaTopic", &mut shown)
}

/// The counts of a topic once the broker knows of so many partitions, so that the caller's next request finds them.
async fn spread(call: &Call, name: &str, partitions: usize) -> Option<(usize, usize)> {
    let deadline = Instant::now() + SPREADING;
    while Instant::now() < deadline {
        match lookup::topic(call.client(), name).await {
            Ok(topic) if topic.partitions.len() >= partitions => return Some(counts(&topic)),
            Err(failure) if failure.code != NO_TOPIC => break,
            _ => sleep(Duration::from_millis(20)).await,
        }
    }
    None
}

#[derive(Deserialize)]
struct Creation {
    topic_name: String,
    partitions_count: Option<i32>,
    replication_factor: Option<i16>,
    replicas_assignments: Option<BTreeMap<i32, Vec<i32>>>,
    configs: Option<Vec<Setting>>,
    validate_only: Option<bool>,
}

#[derive(Deserialize)]
struct Setting {
    name: String,
    value: Option<String>,
}

/// Puts a broker's defaults in place of counts that are 0. `None` where the caller may not describe its settings.
async fn with_defaults(call: &Call, (partitions, replicas): (usize, usize)) -> Option<(usize, usize)> {
    let broker = find_brokers(call, None).await.ok()?.first()?.id;
    let settings = entries(call, &ConfigResource::Broker(broker)).await.ok()?;
    let or_default = |count: usize, key: &str| match count {
        0 => settings
            .iter()
            .find(|it| it.name == key)?
            .value
            .as_ref()?
            .parse()
            .ok(),
        _ => Some(count),
    };
    or_default(partitions, "num.partitions").zip(or_default(replicas, "default.replication.factor"))
}

pub(super) fn mode(validate_only: Option<bool>) -> CreateMode {
    match validate_only {
        Some(true) => CreateMode::ValidateOnly,
        _ => CreateMode::Create,
    }
}

pub(super) async fn create(call: &Call) -> Answer {
    let request: Creation = call.json().await?;
    let configs = request.configs.into_iter().flatten();
    let topic = NewTopic {
        name: request.topic_name,
        partitions: request.partitions_count,
        replication_factor: request.replication_factor,
        assignments: request.replicas_assignments.unwrap_or_default(),
        configs: configs.filter_map(|it| Some((it.name, it.value?))).collect(),
    };
    let mode = mode(request.validate_only);
    only(
        call.client()
            .create_topics(std::slice::from_ref(&topic), mode)
            .await?,
    )?;
    let count = |it: Option<i32>| it.and_then(|it| usize::try_from(it).ok()).unwrap_or(0);
    let asked = match topic.assignments.values().next() {
        Some(replicas) => (topic.assignments.len(), replicas.len()),
        None => (
            count(topic.partitions),
            count(topic.replication_factor.map(i32::from)),
        ),
    };
    let (status, counts) = match mode {
        CreateMode::ValidateOnly if asked.0 == 0 || asked.1 == 0 => {
            (StatusCode::OK, with_defaults(call, asked).await)
        }
        CreateMode::ValidateOnly => (StatusCode::OK, None),
        CreateMode::Create => (StatusCode::CREATED, spread(call, &topic.name, 1).await),
    };
    with_status(status, show(call, &topic.name, false, counts.unwrap_or(asked)))
}

pub(super) async fn grow(call: &Call) -> Answer {
    #[derive(Deserialize)]
    struct Growth {
        partitions_count: i32,
    }
    let (name, count) = (call.named("topic"), call.json::<Growth>().await?.partitions_count);
    only(call.client().create_partitions(name, count, &[]).await?)?;
    spread(call, name, usize::try_from(count).unwrap_or(0)).await;
    let topic = lookup::topic(call.client(), name).await?;
    ok(show(call, name, topic.is_internal, counts(&topic)))
}

pub(super) async fn delete(call: &Call) -> Answer {
    only(
        call.client()
            .delete_topics(&[call.named("topic").to_owned()])
            .await?,
    )?;
    no_content()
}

pub(super) async fn partitions(call: &Call) -> Answer {
    let topic = call.named("topic");
    let partitions = lookup::partitions(call.client(), topic, call.number("partition")?).await?;
    let mut shown = partitions.iter().map(|it| {
        let at = At::partition(topic, it.index);
        let leader = it
            .leader
            .map(|id| call.link(&at.item("replicas", "replica", &id)));
        let fields = json!({"topic_name": topic, "partition_id": it.index, "leader": leader});
        let parts = [("replicas", "replicas"), ("reassignment", "reassignment")];
        call.resource("KafkaPartition", &at, fields, &parts)
    });
    call.one_or_list("partition", "KafkaPartition", &mut shown)
}

pub(super) async fn offsets(call: &Call) -> Answer {
    let (topic, index) = (call.named("topic"), call.number("partition")?.unwrap_or_default());
    let [first, end] = lookup::ends(call.client(), topic, index).await?;
    let fields =
        json!({"topic_name": topic, "partition_id": index, "earliest_offset": first, "latest_offset": end});
    let at = At::partition(topic, index).part("offset");
    ok(call.resource("KafkaPartitionWithOffsets", &at, fields, &[]))
}

fn replica(call: &Call, topic: &str, partition: &PartitionDescription, id: i32) -> Value {
    let fields = json!({
        "topic_name": topic, "partition_id": partition.index, "broker_id": id, "broker": call.link(&At::broker(id)),
        "is_leader": partition.leader == Some(id), "is_in_sync": partition.isr.contains(&id),
    });
    let at = At::partition(topic, partition.index).item("replicas", "replica", &id);
    call.resource("KafkaReplica", &at, fields, &[])
}

pub(super) async fn replicas(call: &Call) -> Answer {
    let (topic, broker) = (call.named("topic"), call.number("broker")?);
    let partitions = lookup::partitions(call.client(), topic, call.number("partition")?).await?;
    let all = partitions
        .iter()
        .flat_map(|it| it.replicas.iter().map(move |id| (it, *id)));
    let meant = all.filter(|(_, id)| broker.is_none_or(|it| it == *id));
    call.one_or_list(
        "broker",
        "KafkaReplica",
        &mut meant.map(|(it, id)| replica(call, topic, it, id)),
    )
}

pub(super) async fn replicas_of_broker(call: &Call) -> Answer {
    let id = call.number("broker")?.unwrap_or_default();
    find_brokers(call, Some(id)).await?;
    let topics = lookup::topics(call.client()).await?;
    let all = topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|it| (&topic.name, it)));
    let meant = all.filter(|(_, it)| it.replicas.contains(&id));
    call.list(
        "KafkaReplica",
        &mut meant.map(|(topic, it)| replica(call, topic, it, id)),
    )
}

pub(super) async fn reassignments(call: &Call) -> Answer {
    let topic = call.named("topic");
    let index = if call.named("partition") == ALL {
        None
    } else {
        call.number("partition")?
    };
    let mut moves = call.client().list_partition_reassignments(None).await?;
    if topic != ALL {
        lookup::partitions(call.client(), topic, index).await?;
        moves.retain(|it, _| *it.topic == *topic && index.is_none_or(|index| it.partition == index));
    }
    if index.is_some() && moves.is_empty() {
        return Err(missing("reassignment"));
    }
    let show = |(it, moving): (TopicPartition, Reassignment)| {
        let at = At::partition(&it.topic, it.partition);
        let fields = json!({
            "topic_name": &*it.topic, "partition_id": it.partition, "replicas": call.link(&at.part("replicas")),
            "adding_replicas": moving.adding, "removing_replicas": moving.removing,
        });
        call.resource("KafkaReassignment", &at.part("reassignment"), fields, &[])
    };
    call.one_or_list("partition", "KafkaReassignment", &mut moves.into_iter().map(show))
}
