//! Making, growing, emptying and deleting topics.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{
    Client, ClientError, ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource, CreateMode,
    DeletedRecords, NewPartitions, NewTopic, RecordsToDelete, TopicDescription,
};
use model::acl::Operation;
use model::{ErrorCode, TopicPartition, Uuid, byte_size, counted};

use super::line::Line;
use super::{Done, Planned, Tally, each_once, named};
use crate::asking::{in_time, refusal};
use crate::moves::{copies, reassignments_if_told};
use crate::topics::{PAGE, describe, keys, one, refused, rows};
use crate::{Applied, Change, Emptying, Plan, Position, groups, partitions, settings};

const POLICY: &str = "cleanup.policy";

pub(super) fn new(
    name: &str,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    settings: &BTreeMap<String, String>,
) -> NewTopic {
    NewTopic {
        name: name.to_owned(),
        partitions,
        replication_factor,
        assignments: BTreeMap::new(),
        configs: Vec::from_iter(settings.clone()),
    }
}

async fn ask_to_create(client: &Client, topic: &NewTopic, mode: CreateMode) -> Result<(), ClientError> {
    for (name, outcome) in client.create_topics(std::slice::from_ref(topic), mode).await? {
        outcome.map_err(|error| refused(&name, error))?;
    }
    Ok(())
}

pub(super) async fn plan_create(client: &Client, topic: NewTopic) -> Planned {
    ask_to_create(client, &topic, CreateMode::ValidateOnly).await?;
    let partitions = topic.partitions.filter(|it| *it > 0).map(|it| it.to_string());
    let copies = topic
        .replication_factor
        .filter(|it| *it > 0)
        .map(|it| it.to_string());
    let settings: Vec<String> = topic
        .configs
        .iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect();
    let line = Line::new("topic create")
        .name(&topic.name)
        .options("partitions", partitions.as_slice())
        .options("replication-factor", copies.as_slice())
        .options("config", &settings);
    let change = Change::CreateTopic {
        topic: topic.name.clone(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        settings: topic.configs.iter().cloned().collect(),
    };
    let mut plan = Plan::new(format!("Create topic {}", topic.name), line.text(client), change);
    for (what, value) in [("partitions", partitions), ("replication factor", copies)] {
        plan.step(what.to_owned(), None, value.or(Some("broker default".to_owned())));
    }
    for (key, value) in topic.configs {
        plan.step(key, None, Some(value));
    }
    if topic.replication_factor == Some(1) && client.metadata().brokers.len() > 1 {
        plan.warnings
            .push("with replication factor 1, losing a broker loses its partitions".to_owned());
    }
    Ok(plan)
}

pub(super) async fn create(client: &Client, topic: NewTopic) -> Done {
    ask_to_create(client, &topic, CreateMode::Create).await?;
    Ok(Applied::whole(format!("created topic {}", topic.name)))
}

pub(super) async fn plan_clone(client: &Client, from: &str, name: &str) -> Planned {
    let source = one(client, from).await?;
    let entries = settings::entries(
        client,
        &ConfigResource::Topic(from.to_owned()),
        ConfigDetail::Values,
    )
    .await?;
    // Throttles name replicas of the other topic.
    let own = entries
        .into_iter()
        .filter(|it| it.source == ConfigSource::Topic && !it.name.ends_with(".throttled.replicas"));
    let own = own.filter_map(|it| Some((it.name, it.value?))).collect();
    let moving = reassignments_if_told(client).await;
    let copies = source
        .partitions
        .first()
        .map(|it| copies(it, moving.get(&TopicPartition::new(from, it.index))));
    let topic = new(
        name,
        source.partitions.len().try_into().ok(),
        copies.and_then(|it| it.try_into().ok()),
        &own,
    );
    let mut plan = plan_create(client, topic).await?;
    plan.title += &format!(" as a clone of {from}, without records");
    Ok(plan)
}

async fn ask_to_grow(client: &Client, topic: &str, count: i32, mode: CreateMode) -> Result<(), ClientError> {
    let wanted = [NewPartitions {
        topic: topic.to_owned(),
        count,
        assignments: Vec::new(),
    }];
    for (name, outcome) in client.create_partitions_of(&wanted, mode).await? {
        outcome.map_err(|error| refused(&name, error))?;
    }
    Ok(())
}

pub(super) async fn plan_grow(client: &Client, topic: &str, partitions: i32) -> Planned {
    let before = one(client, topic).await?.partitions.len();
    ask_to_grow(client, topic, partitions, CreateMode::ValidateOnly).await?;
    let line = Line::new("topic alter")
        .name(topic)
        .option("partitions", &partitions.to_string());
    let change = Change::AddPartitions {
        topic: topic.to_owned(),
        partitions,
    };
    let mut plan = Plan::new(
        format!("Add partitions to topic {topic}"),
        line.text(client),
        change,
    );
    plan.step(
        "partitions".to_owned(),
        Some(before.to_string()),
        Some(partitions.to_string()),
    );
    let warning = "keys will map to different partitions and may be consumed out of order; \
                   the partition count cannot be reduced later";
    plan.warnings.push(warning.to_owned());
    plan.is_destructive = true;
    Ok(plan)
}

pub(super) async fn grow(client: &Client, topic: &str, partitions: i32) -> Done {
    ask_to_grow(client, topic, partitions, CreateMode::Create).await?;
    Ok(Applied::whole(format!(
        "topic {topic} now has {}",
        counted(partitions, "partition")
    )))
}

/// Deleting has no way of asking first, but rights can be asked for.
async fn check_deletable(client: &Client, topics: &[TopicDescription]) -> Result<(), ClientError> {
    if let Some(topic) = topics.iter().find(|it| it.is_internal) {
        return Err(refusal(format!(
            "{} is an internal topic; the brokers require its records",
            topic.name
        )));
    }
    let names: Vec<String> = topics.iter().map(|it| it.name.clone()).collect();
    for (name, allowed) in client.topic_operations(&names).await? {
        // A broker that names no right at all does not tell them.
        if allowed.is_ok_and(|all| !all.is_empty() && !all.contains(&Operation::Delete)) {
            return Err(refused(&name, ErrorCode::TopicAuthorizationFailed.into()));
        }
    }
    Ok(())
}

/// The policy of a topic from which brokers delete no records. It is widened for the while, which only all partitions can bear.
async fn compaction(
    client: &Client,
    topic: &TopicDescription,
    emptied: usize,
) -> Result<Option<ConfigEntry>, ClientError> {
    let entries = settings::entries(
        client,
        &ConfigResource::Topic(topic.name.clone()),
        ConfigDetail::Values,
    )
    .await;
    // Who may not see the policy hears of it from the broker.
    let policy = entries
        .unwrap_or_default()
        .into_iter()
        .find(|it| it.name == POLICY);
    let policy = policy.filter(|it| {
        it.value
            .as_ref()
            .is_some_and(|value| value.contains("compact") && !value.contains("delete"))
    });
    if policy.is_some() && emptied < topic.partitions.len() {
        return Err(refusal(format!(
            "cannot purge only some partitions of compacted topic {}: purging temporarily adds `delete` to \
             {POLICY}, so retention could delete records in the others; purge all partitions",
            topic.name
        )));
    }
    Ok(policy)
}

fn widened() -> [(String, ConfigChange); 1] {
    [(POLICY.to_owned(), ConfigChange::Set("compact,delete".to_owned()))]
}

/// The value of a policy that is the topic's own.
fn own_value(policy: &ConfigEntry) -> Option<String> {
    policy
        .value
        .clone()
        .filter(|_| policy.source == ConfigSource::Topic)
}

/// The partitions that are named, or else all.
fn chosen(topic: &TopicDescription, only: Option<&[i32]>) -> Result<Vec<TopicPartition>, ClientError> {
    let name = &topic.name;
    let mut chosen = keys(topic);
    if let Some(only) = only {
        let only = std::collections::BTreeSet::from_iter(only);
        chosen.retain(|it| only.contains(&it.partition));
        if chosen.is_empty() || chosen.len() < only.len() {
            return Err(refusal(format!(
                "invalid partitions: topic {name} has partitions 0 to {}",
                topic.partitions.len().saturating_sub(1)
            )));
        }
    }
    Ok(chosen)
}

pub(super) async fn plan_empty(
    client: &Client,
    name: &str,
    only: Option<&[i32]>,
    until: Option<i64>,
) -> Planned {
    let topic = one(client, name).await?;
    check_deletable(client, std::slice::from_ref(&topic)).await?;
    let chosen = chosen(&topic, only)?;
    let mut bounds = partitions::bounds(client, &chosen).await?;
    for (start, end) in bounds.values_mut() {
        *end = until.map_or(*end, |it| it.max(*start).min(*end));
    }
    if let Some(silent) = chosen.iter().find(|it| !bounds.contains_key(it)) {
        return Err(refusal(format!(
            "the leader of {silent} is unavailable; retry later"
        )));
    }
    let before = bounds.iter().map(|(it, (_, end))| Position {
        topic: name.to_owned(),
        partition: it.partition,
        offset: *end,
    });
    // Records that stay would be open to retention for the while.
    let emptied = if until.is_some() { 0 } else { chosen.len() };
    let policy = compaction(client, &topic, emptied).await?;
    let exact = Some(Emptying {
        id: topic.id.to_string(),
        is_compacted: policy.is_some(),
        before: before.collect(),
    });
    let change = Change::EmptyTopic {
        topic: name.to_owned(),
        partitions: only.map(<[i32]>::to_vec),
        exact,
        before: until,
    };
    let title = match until {
        Some(_) => format!("Delete records from {name}"),
        None => format!("Purge topic {name}"),
    };
    let mut plan = Plan::new(title, deleting_lines(client, &bounds), change);
    plan.is_destructive = true;
    for (partition, (start, end)) in &bounds {
        plan.step(
            partition.to_string(),
            Some(counted(end - start, "record")),
            Some(format!("log start offset {end}")),
        );
    }
    if let Some(policy) = policy {
        client
            .alter_configs(
                &ConfigResource::Topic(name.to_owned()),
                &widened(),
                CreateMode::ValidateOnly,
            )
            .await?;
        let set = |value: &str| Line::new("config set").name(&format!("{POLICY}={value}"));
        let back =
            own_value(&policy).map_or_else(|| Line::new("config unset").name(POLICY), |value| set(&value));
        let [widen, back] = [set("compact,delete"), back].map(|line| line.option("topic", name).text(client));
        plan.command = format!("{widen}\n{}\n{back}", plan.command);
        plan.warnings.push(format!(
            "the topic is compacted: {POLICY} is temporarily set to compact,delete and then restored; \
             if this node stops in between, restore it manually"
        ));
    }
    plan.warnings.extend(what_hangs_on(client, name).await);
    Ok(plan)
}

/// By offsets, since `--all` would also take what has come after the plan.
fn deleting_lines(client: &Client, bounds: &BTreeMap<TopicPartition, (i64, i64)>) -> String {
    let mut by_end = BTreeMap::<i64, Vec<&TopicPartition>>::new();
    for (partition, (_, end)) in bounds {
        by_end.entry(*end).or_default().push(partition);
    }
    let lines = by_end.into_iter().map(|(end, all)| {
        let line = Line::new("records delete").names(&partitions::scopes(all));
        line.option("before", &end.to_string()).text(client)
    });
    Vec::from_iter(lines).join("\n")
}

/// Who would miss the records of a topic.
async fn what_hangs_on(client: &Client, name: &str) -> Option<String> {
    if name == "_schemas" {
        return Some(
            "_schemas stores the schema registry's schemas; records that use them will become undecodable"
                .to_owned(),
        );
    }
    let readers = in_time(groups::readers(client, name)).await.ok()?.groups;
    let first: Vec<&str> = readers.iter().take(5).map(|it| it.group.as_str()).collect();
    let more = if readers.len() > first.len() {
        " and others"
    } else {
        ""
    };
    (!first.is_empty()).then(|| {
        format!(
            "{name} is consumed by {}: {}{more}",
            counted(readers.len(), "group"),
            first.join(", ")
        )
    })
}

pub(super) async fn empty(client: &Client, name: &str, exact: &Emptying) -> Done {
    let topic = one(client, name).await?;
    if topic.id.to_string() != exact.id {
        return Err(refusal(format!(
            "topic {name} was re-created since the plan; plan again"
        )));
    }
    check_deletable(client, std::slice::from_ref(&topic)).await?;
    let wanted = exact.before.iter().map(|it| {
        (
            TopicPartition::new(name, it.partition),
            RecordsToDelete::Before(it.offset.max(0)),
        )
    });
    let wanted: BTreeMap<_, _> = wanted.collect();
    let mut tally = Tally::default();
    let policy = compaction(client, &topic, wanted.len()).await?;
    if policy.is_some() != exact.is_compacted {
        let was = if exact.is_compacted { "was" } else { "was not" };
        return Err(refusal(format!(
            "{POLICY} of topic {name} has changed: it {was} `compact` when planned; check it and plan again"
        )));
    }
    let deleted = match policy {
        None => client.delete_records(&wanted).await?,
        Some(policy) => {
            let resource = ConfigResource::Topic(name.to_owned());
            // A change whose answer is lost may have been made: it is taken back all the same.
            let deleted = match client
                .alter_configs(&resource, &widened(), CreateMode::Create)
                .await
            {
                Ok(_) => delete_once_allowed(client, &wanted).await,
                Err(error) => Err(error),
            };
            let back = [(
                POLICY.to_owned(),
                own_value(&policy).map_or(ConfigChange::Delete, ConfigChange::Set),
            )];
            if let Err(error) = client.alter_configs(&resource, &back, CreateMode::Create).await {
                return Err(refusal(format!(
                    "cannot restore {POLICY} of topic {name}: {error}; it may still be compact,delete, \
                     which expires old records, so restore it manually"
                )));
            }
            deleted?
        }
    };
    for (partition, outcome) in deleted {
        tally.answer(&partition, outcome.map(drop));
    }
    tally.end("purged", "partition")
}

/// Leaders hear of a new policy a moment after the controller.
async fn delete_once_allowed(
    client: &Client,
    wanted: &BTreeMap<TopicPartition, RecordsToDelete>,
) -> Result<DeletedRecords, ClientError> {
    for _ in 0..100 {
        let deleted = client.delete_records(wanted).await?;
        if !deleted.values().any(|it| {
            it.as_ref()
                .is_err_and(|error| error.code == ErrorCode::PolicyViolation)
        }) {
            return Ok(deleted);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    client.delete_records(wanted).await
}

pub(super) async fn plan_delete(client: &Client, names: &[String]) -> Planned {
    /// Topics whose readers are looked for.
    const LOOKED_INTO: usize = 5;
    let topics = describe(client, &each_once(names), PAGE).await?;
    check_deletable(client, &topics).await?;
    let (names, ids): (Vec<String>, Vec<String>) = topics
        .iter()
        .map(|it| (it.name.clone(), it.id.to_string()))
        .unzip();
    let change = Change::DeleteTopics {
        topics: names.clone(),
        ids: Some(ids),
    };
    let line = Line::new("topic delete").names(&names);
    let mut plan = Plan::new(
        format!("Delete {}", named(&names, "topic")),
        line.text(client),
        change,
    );
    plan.is_destructive = true;
    for row in rows(client, &names).await? {
        let mut has = vec![counted(row.partitions, "partition")];
        has.extend(row.records.map(|it| counted(it, "record")));
        has.extend(row.bytes.map(|it| byte_size(it.unsigned_abs())));
        plan.step(format!("topic {}", row.topic), Some(has.join(", ")), None);
    }
    for (place, name) in names.iter().enumerate() {
        if place < LOOKED_INTO || name == "_schemas" {
            plan.warnings.extend(what_hangs_on(client, name).await);
        }
    }
    if names.len() > LOOKED_INTO {
        plan.warnings.push(format!(
            "only the first {LOOKED_INTO} topics were checked for consumer groups"
        ));
    }
    Ok(plan)
}

/// The ids say what goes; each must still be that of its name.
pub(super) async fn delete(client: &Client, names: &[String], ids: &[String]) -> Done {
    let planned: BTreeMap<&String, &String> = names.iter().zip(ids).collect();
    let topics = describe(client, &each_once(names), PAGE).await?;
    if let Some(topic) = topics
        .iter()
        .find(|it| planned.get(&it.name) != Some(&&it.id.to_string()))
    {
        return Err(refusal(format!(
            "topic {} was re-created since the plan; plan again",
            topic.name
        )));
    }
    check_deletable(client, &topics).await?;
    let ids: Vec<Uuid> = topics.iter().map(|it| it.id).collect();
    let mut outcomes = client.delete_topics_by_id(&ids).await?;
    let mut tally = Tally::default();
    for topic in &topics {
        let outcome = outcomes
            .remove(&topic.id)
            .unwrap_or(Err(ErrorCode::UnknownTopicId.into()));
        tally.answer(&format!("topic {}", topic.name), outcome);
    }
    tally.end("deleted", "topic")
}
