//! Moving and deleting groups, and ending transactions.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, CommittedOffset};
use model::{TopicPartition, counted};

use super::line::Line;
use super::{Done, Planned, Tally, each_once, named};
use crate::asking::refusal;
use crate::groups::reset::{self, Target};
use crate::groups::share::Keeping;
use crate::groups::{find, streams};
use crate::{Applied, Change, OffsetMove, Plan, Position, ResetTo, partitions, transactions};

fn by_partition(offsets: &[Position]) -> BTreeMap<TopicPartition, i64> {
    offsets
        .iter()
        .map(|it| (TopicPartition::new(it.topic.as_str(), it.partition), it.offset))
        .collect()
}

/// Where to, and the same as `--to` has it; nothing of that where each partition has its own.
fn target(to: &ResetTo) -> Result<(Target, Option<String>), ClientError> {
    let (target, word) = match to {
        ResetTo::Earliest => (Target::Earliest, "earliest".to_owned()),
        ResetTo::Latest => (Target::Latest, "latest".to_owned()),
        ResetTo::Offset { offset } if *offset < 0 => return Err(refusal("offset must not be negative")),
        ResetTo::Offset { offset } => (Target::Offset(*offset), offset.to_string()),
        ResetTo::Shift { by } => (Target::Shift(*by), format!("{by:+}")),
        ResetTo::Time { ms } => {
            let time = jiff::Timestamp::from_millisecond(*ms).ok().filter(|_| *ms >= 0);
            (
                Target::Time(*ms),
                time.ok_or_else(|| refusal("invalid timestamp: expected milliseconds since the epoch"))?
                    .to_string(),
            )
        }
        ResetTo::Exact { offsets } => return Ok((Target::Each(by_partition(offsets)), None)),
    };
    Ok((target, Some(word)))
}

pub(super) async fn plan_reset(client: &Client, group: &str, topics: &[String], to: &ResetTo) -> Planned {
    let (target, word) = target(to)?;
    let scope = match &target {
        Target::Each(offsets) => offsets.keys().cloned().collect(),
        _ => partitions::named(client, topics).await?,
    };
    let keeping = Keeping::of(client, group).await?;
    let reset = reset::of_group(client, group, keeping, scope, &target).await?;
    if reset.offsets.is_empty() {
        return Err(refusal(format!(
            "group {group} has no committed offsets to shift in these partitions; choose another reset target"
        )));
    }
    // The offsets will be committed under the cached topic ids, which may be those of deleted topics.
    let names = BTreeSet::from_iter(reset.offsets.keys().map(|it| it.topic.clone()));
    client.refresh_leaders(&Vec::from_iter(names)).await?;
    let line = |topics: &[String], to: &str| {
        let line = Line::new("group reset-offsets")
            .name(group)
            .options("topic", topics);
        line.option("to", to).flag("execute").flag("yes").text(client)
    };
    let command = word.map(|word| line(topics, &word)).unwrap_or_else(|| {
        let mut by_offset = BTreeMap::<i64, Vec<&TopicPartition>>::new();
        reset
            .offsets
            .iter()
            .for_each(|(it, offset)| by_offset.entry(*offset).or_default().push(it));
        let lines = by_offset
            .into_iter()
            .map(|(offset, all)| line(&partitions::scopes(all), &offset.to_string()));
        Vec::from_iter(lines).join("\n")
    });
    let moves = reset.moves();
    let offsets = moves.iter().map(|it| Position {
        topic: it.topic.clone(),
        partition: it.partition,
        offset: it.offset,
    });
    let to = ResetTo::Exact {
        offsets: offsets.collect(),
    };
    let change = Change::ResetOffsets {
        group: group.to_owned(),
        topics: topics.to_vec(),
        to,
    };
    let mut plan = Plan::new(format!("Reset the offsets of group {group}"), command, change);
    match find(client, group).await {
        Ok((found, _)) if !found.members.is_empty() => plan.warnings.push(format!(
            "the group has {}; stop all consumers before resetting offsets",
            counted(found.members.len(), "member")
        )),
        Err(error) if error.code() == Some(model::ErrorCode::GroupIdNotFound) => {
            plan.warnings
                .push(format!("group {group} does not exist and will be created"));
        }
        _ => {}
    }
    plan.warnings.extend(consequences(&moves));
    plan.warnings.extend(reset.doubt.into_iter().chain(reset.notes));
    plan.is_destructive = moves
        .iter()
        .any(|it| it.before.is_some_and(|before| before != it.offset));
    plan.offsets = moves;
    Ok(plan)
}

/// How much is skipped, and how much is read again.
fn consequences(moves: &[OffsetMove]) -> Vec<String> {
    let sum = |figure: fn(i64) -> i64| {
        let shifts = moves
            .iter()
            .filter_map(|it| Some(figure(it.offset.saturating_sub(it.before?))));
        shifts.fold(0, i64::saturating_add)
    };
    let (skipped, repeated) = (sum(|by| by.max(0)), sum(|by| by.saturating_neg().max(0)));
    let skips = (skipped > 0).then(|| format!("the group will skip up to {}", counted(skipped, "record")));
    let repeats =
        (repeated > 0).then(|| format!("the group will reprocess up to {}", counted(repeated, "record")));
    skips.into_iter().chain(repeats).collect()
}

pub(super) async fn reset(client: &Client, group: &str, offsets: &[Position]) -> Done {
    if find(client, group)
        .await
        .is_ok_and(|(found, _)| !found.members.is_empty())
    {
        return Err(has_members(group));
    }
    let offsets = by_partition(offsets);
    Keeping::of(client, group)
        .await?
        .set(client, group, &offsets)
        .await?;
    Ok(Applied::whole(format!(
        "reset offsets of group {group} for {}",
        counted(offsets.len(), "partition")
    )))
}

fn has_members(group: &str) -> ClientError {
    refusal(format!("group {group} has active members; stop them first"))
}

pub(super) async fn plan_delete(client: &Client, groups: &[String]) -> Planned {
    let groups = each_once(groups);
    let line = Line::new("group delete").names(&groups).flag("execute");
    let change = Change::DeleteGroups {
        groups: groups.clone(),
    };
    let mut plan = Plan::new(
        format!("Delete {}", named(&groups, "group")),
        line.text(client),
        change,
    );
    plan.is_destructive = true;
    for group in &groups {
        let (found, keeping) = find(client, group).await?;
        if !found.members.is_empty() {
            return Err(has_members(group));
        }
        let offsets = keeping.offsets(client, group).await?.1.len();
        plan.step(format!("group {group}"), Some(counted(offsets, "offset")), None);
        if let Some(streams) = streams::find(client, group).await? {
            let left = streams::left_behind(client, &streams).await?.join(", ");
            plan.warnings.extend((!left.is_empty()).then(|| {
                format!(
                    "the internal topics of {group} are not deleted; an application with the same \
                     application.id would reuse their state: {left}"
                )
            }));
        }
    }
    Ok(plan)
}

pub(super) async fn delete(client: &Client, groups: &[String]) -> Done {
    let mut tally = Tally::default();
    for (group, outcome) in client.delete_groups(&each_once(groups)).await? {
        tally.answer(&format!("group {group}"), outcome);
    }
    tally.end("deleted", "group")
}

/// The partitions among some that a group knows, and its offsets.
async fn known_among(
    client: &Client,
    group: &str,
    keeping: Keeping,
    topics: &[String],
) -> Result<(Vec<TopicPartition>, BTreeMap<TopicPartition, CommittedOffset>), ClientError> {
    let scope = BTreeSet::from_iter(partitions::named(client, topics).await?);
    let (known, offsets) = keeping.offsets(client, group).await?;
    match keeping.within(known, &scope)? {
        meant if meant.is_empty() => Err(refusal(format!("group {group} has no matching offsets"))),
        meant => Ok((meant, offsets)),
    }
}

pub(super) async fn plan_forget(client: &Client, group: &str, topics: &[String]) -> Planned {
    let (meant, offsets) = known_among(client, group, Keeping::of(client, group).await?, topics).await?;
    let line = Line::new("group delete-offsets")
        .name(group)
        .options("topic", topics)
        .flag("execute");
    let change = Change::DeleteOffsets {
        group: group.to_owned(),
        topics: partitions::scopes(&meant),
    };
    let mut plan = Plan::new(
        format!("Delete offsets of group {group}"),
        line.text(client),
        change,
    );
    plan.is_destructive = true;
    for partition in &meant {
        let offset = offsets
            .get(partition)
            .map_or("no offset".to_owned(), |it| format!("offset {}", it.offset));
        plan.step(partition.to_string(), Some(offset), None);
    }
    plan.warnings
        .push("if the group consumes these partitions again, auto.offset.reset applies".to_owned());
    Ok(plan)
}

pub(super) async fn forget(client: &Client, group: &str, topics: &[String]) -> Done {
    let keeping = Keeping::of(client, group).await?;
    let (meant, _) = known_among(client, group, keeping, topics).await?;
    let mut tally = Tally::default();
    for (partition, outcome) in keeping.delete(client, group, &meant).await? {
        tally.answer(&partition, outcome);
    }
    tally.end("deleted", "offset")
}

const ABORTED: &str = "read_committed consumers will never receive the transaction's records";

pub(super) async fn plan_abort(client: &Client, topic: &str, partition: i32, start_offset: i64) -> Planned {
    let key = TopicPartition::new(topic, partition);
    let producer = transactions::hanging_at(client, &key, start_offset)
        .await?
        .producer_id;
    let line = Line::new("txn abort")
        .option("topic", topic)
        .option("partition", &partition.to_string())
        .option("start-offset", &start_offset.to_string());
    let change = Change::AbortHanging {
        topic: topic.to_owned(),
        partition,
        start_offset,
    };
    let mut plan = Plan::new(
        format!("Abort the hanging transaction in {key}"),
        line.text(client),
        change,
    );
    plan.is_destructive = true;
    plan.step(
        format!("transaction of producer {producer}"),
        Some(format!("open from offset {start_offset}")),
        Some("aborted".to_owned()),
    );
    plan.warnings.push(ABORTED.to_owned());
    plan.warnings
        .push("a live transaction appears to hang if you lack Describe on its transactional id".to_owned());
    Ok(plan)
}

pub(super) async fn abort(client: &Client, topic: &str, partition: i32, offset: i64) -> Done {
    let key = TopicPartition::new(topic, partition);
    let producer = transactions::hanging_at(client, &key, offset).await?;
    client.abort_in_partition(&key, producer.abort_marker()).await?;
    Ok(Applied::whole(format!(
        "aborted the transaction at offset {offset} of {key}"
    )))
}

pub(super) async fn plan_end(client: &Client, id: &str) -> Planned {
    let known = transactions::view(&client.describe_transaction(id).await?);
    let line = Line::new("txn abort").name(id);
    let mut plan = Plan::new(
        format!("Abort the transaction of {id}"),
        line.text(client),
        Change::EndTransaction { id: id.to_owned() },
    );
    plan.is_destructive = true;
    if known.state == "Ongoing" {
        plan.step(
            "transaction".to_owned(),
            Some(format!("open in {}", known.partitions.join(", "))),
            Some("aborted".to_owned()),
        );
        plan.warnings.push(ABORTED.to_owned());
    }
    plan.step(
        format!("producer {}", known.producer_id),
        Some(format!("epoch {}", known.producer_epoch)),
        Some("fenced".to_owned()),
    );
    plan.warnings
        .push("the producer will be fenced and must be restarted".to_owned());
    Ok(plan)
}

pub(super) async fn end(client: &Client, id: &str) -> Done {
    client.abort_transaction(id).await?;
    Ok(Applied::whole(format!(
        "aborted any open transaction of {id} and fenced its producer"
    )))
}
