//! The client's administration as calls from JSON to JSON; `admin/__init__.py` is their one caller.
//!
//! Where parts of a call can fail each for itself, a part is `{"ok": ..}` or `{"error": [code, text]}`.

use std::collections::BTreeMap;

use client::{
    Broker, BrokerError, Client, CommittedOffset, ConfigChange, ConfigDetail, ConfigResource, ConfigSource,
    CreateMode, ElectionKind, IsolationLevel, MemberAssignment, NewPartitions, NewTopic, OffsetSpec,
    Outcomes, RecordsToDelete, TopicPartition,
};
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::rights;

pub(crate) type Answer = Result<Value, Failure>;

pub(crate) async fn call(client: &Client, name: &str, asked: &Value) -> Answer {
    match name {
        "metadata" => metadata(client).await,
        "describe_cluster" => {
            let cluster = client.describe_cluster().await?;
            let nodes: Value = cluster.nodes.iter().map(|it| node(&it.broker)).collect();
            Ok(json!({"id": cluster.id, "controller": cluster.controller, "nodes": nodes}))
        }
        "describe_topics" => describe_topics(client, asked).await,
        "create_topics" => create_topics(client, asked).await,
        "delete_topics" => Ok(by_name(client.delete_topics(&each(asked, text)?).await?, |()| {
            Value::Null
        })),
        "create_partitions" => create_partitions(client, asked).await,
        "describe_configs" => describe_configs(client, asked).await,
        "alter_configs" => alter_configs(client, asked).await,
        "list_groups" => {
            let (states, types) = (each(&asked["states"], text)?, each(&asked["types"], text)?);
            let groups = client.list_groups(&states, &types).await?.into_iter();
            Ok(groups
                .map(|it| json!([it.id, it.protocol_type, it.state, it.group_type]))
                .collect())
        }
        "describe_group" => describe_group(client, &text(asked)?).await,
        "delete_group" => Ok(json!(client.delete_group(&text(asked)?).await?)),
        "group_offsets" => {
            let offsets = client.committed_offsets(&text(asked)?).await?.into_iter();
            let offsets = offsets.map(|(partition, it)| (partition, Ok(it))).collect();
            Ok(by_partition(offsets, |it| {
                json!([it.offset, it.leader_epoch, it.metadata])
            }))
        }
        "alter_offsets" => alter_offsets(client, asked).await,
        "list_offsets" => list_offsets(client, asked).await,
        "delete_records" => {
            let wanted = of_partitions(asked, |it| match number(&it[2])? {
                -1 => Ok(RecordsToDelete::All),
                offset => Ok(RecordsToDelete::Before(offset)),
            })?;
            Ok(by_partition(client.delete_records(&wanted).await?, Value::from))
        }
        "elect_leaders" => {
            let kind = if asked["type"] == 0 {
                ElectionKind::Preferred
            } else {
                ElectionKind::Unclean
            };
            let partitions = optional(&asked["partitions"], |list| each(list, partition))?;
            Ok(by_partition(
                client.elect_leaders(kind, partitions.as_deref()).await?,
                |()| Value::Null,
            ))
        }
        _ => rights::call(client, name, asked).await,
    }
}

pub(crate) fn text(value: &Value) -> Result<String, Failure> {
    let text = value.as_str().map(str::to_owned);
    text.ok_or_else(|| Failure::invalid(format!("expected a str, got {value}")))
}

pub(crate) fn number<T: TryFrom<i64>>(value: &Value) -> Result<T, Failure> {
    let number = value.as_i64().and_then(|number| T::try_from(number).ok());
    number.ok_or_else(|| Failure::invalid(format!("expected an int within the valid range, got {value}")))
}

pub(crate) fn each<T>(list: &Value, read: impl Fn(&Value) -> Result<T, Failure>) -> Result<Vec<T>, Failure> {
    let items = list.as_array();
    let items = items.ok_or_else(|| Failure::invalid(format!("expected a list, got {list}")))?;
    items.iter().map(read).collect()
}

pub(crate) fn optional<T>(
    value: &Value,
    read: impl Fn(&Value) -> Result<T, Failure>,
) -> Result<Option<T>, Failure> {
    (!value.is_null()).then(|| read(value)).transpose()
}

fn partition(row: &Value) -> Result<TopicPartition, Failure> {
    Ok(TopicPartition::new(text(&row[0])?, number(&row[1])?))
}

/// Of rows that begin with topic and partition.
fn of_partitions<T>(
    rows: &Value,
    read: impl Fn(&Value) -> Result<T, Failure>,
) -> Result<BTreeMap<TopicPartition, T>, Failure> {
    Ok(each(rows, |row| Ok((partition(row)?, read(row)?)))?
        .into_iter()
        .collect())
}

fn part(outcome: Result<Value, BrokerError>) -> Value {
    match outcome {
        Ok(value) => json!({"ok": value}),
        Err(error) => json!({"error": [error.code.code(), error.to_string()]}),
    }
}

pub(crate) fn by_name<T>(outcomes: Outcomes<T>, shown: impl Fn(T) -> Value) -> Value {
    let parts = outcomes.into_iter();
    parts
        .map(|(name, outcome)| (name, part(outcome.map(&shown))))
        .collect()
}

fn by_partition<T>(
    outcomes: BTreeMap<TopicPartition, Result<T, BrokerError>>,
    shown: impl Fn(T) -> Value,
) -> Value {
    let parts = outcomes.into_iter();
    parts
        .map(|(at, outcome)| json!([&*at.topic, at.partition, part(outcome.map(&shown))]))
        .collect()
}

fn node(broker: &Broker) -> Value {
    json!([broker.id, broker.host, broker.port, broker.rack])
}

fn mode(asked: &Value) -> CreateMode {
    if asked["validate_only"] == true {
        CreateMode::ValidateOnly
    } else {
        CreateMode::Create
    }
}

async fn metadata(client: &Client) -> Answer {
    let metadata = client.refresh_all().await?;
    let topics = metadata.topics().map(|topic| {
        let partitions = topic.partitions.iter();
        let partitions: Value = partitions
            .map(|it| json!([it.index, it.leader, it.replicas, it.isr]))
            .collect();
        (topic.name.to_string(), json!({"ok": {"partitions": partitions}}))
    });
    let (topics, nodes): (Value, Value) = (topics.collect(), metadata.brokers.values().map(node).collect());
    Ok(
        json!({"id": metadata.cluster_id, "controller": metadata.controller, "nodes": nodes, "topics": topics}),
    )
}

async fn describe_topics(client: &Client, asked: &Value) -> Answer {
    const PARTITIONS_IN_A_PAGE: i32 = 2000;
    let topics = client
        .describe_topics(&each(asked, text)?, PARTITIONS_IN_A_PAGE)
        .await?;
    Ok(by_name(topics, |topic| {
        let partitions = topic.partitions.iter();
        let partitions: Value = partitions
            .map(|it| json!([it.index, it.leader, it.replicas, it.isr]))
            .collect();
        json!({"id": topic.id.to_string(), "is_internal": topic.is_internal, "partitions": partitions})
    }))
}

fn replicas(lists: &Value) -> Result<Vec<Vec<i32>>, Failure> {
    each(lists, |list| each(list, number))
}

async fn create_topics(client: &Client, asked: &Value) -> Answer {
    let topics = each(&asked["topics"], |topic| {
        Ok(NewTopic {
            name: text(&topic[0])?,
            partitions: optional(&topic[1], number)?,
            replication_factor: optional(&topic[2], number)?,
            assignments: (0..).zip(replicas(&topic[3])?).collect(),
            configs: each(&topic[4], |pair| Ok((text(&pair[0])?, text(&pair[1])?)))?,
        })
    })?;
    Ok(by_name(client.create_topics(&topics, mode(asked)).await?, |_| {
        Value::Null
    }))
}

async fn create_partitions(client: &Client, asked: &Value) -> Answer {
    let topics = each(&asked["topics"], |topic| {
        Ok(NewPartitions {
            topic: text(&topic[0])?,
            count: number(&topic[1])?,
            assignments: replicas(&topic[2])?,
        })
    })?;
    Ok(by_name(
        client.create_partitions_of(&topics, mode(asked)).await?,
        |()| Value::Null,
    ))
}

fn resource(asked: &Value) -> Result<ConfigResource, Failure> {
    let name = text(&asked["name"])?;
    match text(&asked["type"])?.as_str() {
        "TOPIC" => Ok(ConfigResource::Topic(name)),
        "GROUP" => Ok(ConfigResource::Group(name)),
        "BROKER" if name.is_empty() => Ok(ConfigResource::AllBrokers),
        "BROKER" => match name.parse() {
            Ok(id) => Ok(ConfigResource::Broker(id)),
            Err(_) => Err(Failure::invalid(format!(
                "invalid broker resource name `{name}`: expected a broker id"
            ))),
        },
        other => Err(Failure::invalid(format!(
            "unsupported resource type {other}: expected a topic, group or broker"
        ))),
    }
}

/// The number on the wire.
fn source(source: ConfigSource) -> u8 {
    match source {
        ConfigSource::Unknown => 0,
        ConfigSource::Topic => 1,
        ConfigSource::Broker => 2,
        ConfigSource::AllBrokers => 3,
        ConfigSource::File => 4,
        ConfigSource::Default => 5,
        ConfigSource::Logger => 6,
        ConfigSource::ClientMetrics => 7,
        ConfigSource::Group => 8,
    }
}

async fn describe_configs(client: &Client, asked: &Value) -> Answer {
    let described = client
        .describe_configs(&[resource(asked)?], ConfigDetail::Synonyms)
        .await?;
    let mut rows = Vec::new();
    for (_, entries) in described {
        for it in entries? {
            let synonyms = it.synonyms.iter();
            let synonyms: Value = synonyms
                .map(|it| json!([it.name, it.value, source(it.source)]))
                .collect();
            rows.push(json!([
                it.name,
                it.value,
                source(it.source),
                it.is_read_only,
                it.is_sensitive,
                synonyms
            ]));
        }
    }
    Ok(rows.into())
}

async fn alter_configs(client: &Client, asked: &Value) -> Answer {
    let changes = each(&asked["changes"], |row| {
        let change = match text(&row[1])?.as_str() {
            "DELETE" => ConfigChange::Delete,
            "APPEND" => ConfigChange::Append(text(&row[2])?),
            "SUBTRACT" => ConfigChange::Subtract(text(&row[2])?),
            _ => ConfigChange::Set(text(&row[2])?),
        };
        Ok((text(&row[0])?, change))
    })?;
    client
        .alter_configs(&resource(asked)?, &changes, mode(asked))
        .await?;
    Ok(Value::Null)
}

async fn describe_group(client: &Client, id: &str) -> Answer {
    let group = client.describe_group(id).await?;
    let places = |assignment: &MemberAssignment| -> Value {
        assignment
            .partitions
            .iter()
            .map(|it| json!([&*it.topic, it.partition]))
            .collect()
    };
    let members = group.members.iter().map(|it| {
        json!([
            it.id,
            it.client_id,
            it.host,
            it.instance_id,
            places(&it.assignment),
            it.target.as_ref().map(places)
        ])
    });
    Ok(json!({
        "state": group.state,
        "assignor": group.assignor,
        "protocol_type": group.protocol_type,
        "type": if group.epochs.is_some() { "consumer" } else { "classic" },
        "coordinator": node(&group.coordinator),
        "members": members.collect::<Value>(),
    }))
}

async fn alter_offsets(client: &Client, asked: &Value) -> Answer {
    let offsets = of_partitions(&asked["offsets"], |row| {
        Ok(CommittedOffset {
            offset: number(&row[2])?,
            leader_epoch: number(&row[3])?,
            metadata: text(&row[4])?,
        })
    })?;
    let outcomes = client.alter_offsets(&text(&asked["group"])?, &offsets).await?;
    Ok(by_partition(outcomes, |()| Value::Null))
}

async fn list_offsets(client: &Client, asked: &Value) -> Answer {
    let wanted = of_partitions(&asked["partitions"], |row| {
        Ok(match number(&row[2])? {
            -1 => OffsetSpec::Latest,
            -2 => OffsetSpec::Earliest,
            -3 => OffsetSpec::MaxTimestamp,
            timestamp => OffsetSpec::Timestamp(timestamp),
        })
    })?;
    let isolation = if asked["committed"] == true {
        IsolationLevel::ReadCommitted
    } else {
        IsolationLevel::ReadUncommitted
    };
    let found = client.list_offsets(&wanted, isolation).await?;
    Ok(by_partition(found, |it| {
        json!([it.offset.unwrap_or(-1), it.timestamp, it.leader_epoch])
    }))
}
