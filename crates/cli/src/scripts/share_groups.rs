//! `kafka-share-groups`: its flags and its tables. What it moves goes through the commands' functions.

use std::collections::{BTreeMap, BTreeSet};

use client::{BrokerError, Client, ClientError, GroupDescription, GroupMember, ListedGroup, ShareOffset};
use model::{ErrorCode, TopicPartition};

use super::admin::ask;
use super::columns::{Align, Column, table};
use super::consumer_groups::{
    OF_GROUPS, OF_READERS, assignment_text, check_describe, dash, read_csv, say_deleted, say_moved, target,
};
use super::java;
use super::options::{Flag, Misuse, OF_BROKERS, Parsed, Script, flag, option};
use crate::commands::reset::{self, Target};
use crate::commands::share_group::{Keeping, note_repeats};
use crate::output;

pub(super) const SCRIPT: Script = Script {
    about: "This script lists and describes share groups, deletes them and their offsets, and moves them.",
    flags: &[OF_BROKERS, OF_GROUPS, OF_READERS, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    flag("all-groups", "All share groups."),
    flag("delete-offsets", "Delete a group's offsets of whole topics."),
    option(
        "group",
        "String: share group",
        "The group. Several times for several.",
    ),
    flag("list", "List share groups."),
    flag("to-current", "Move to where the group starts."),
    option(
        "topic",
        "String: topic",
        "The topic; to be moved, some of its partitions as topic:0,1. Several times for several.",
    ),
];

const ACTIONS: [&str; 5] = ["list", "describe", "delete", "reset-offsets", "delete-offsets"];
const STATES: [&str; 3] = ["Stable", "Dead", "Empty"];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let action = parsed.action(&ACTIONS, &format!("--{}.", ACTIONS.join(", --")))?;
    check(parsed, action)?;
    let outcome = ask(parsed, async |client| match action {
        "list" => list(client, parsed).await,
        "describe" => describe(client, parsed).await,
        "delete" => delete(client, parsed).await,
        "reset-offsets" => reset_offsets(client, parsed).await,
        _ => delete_offsets(client, parsed).await,
    });
    // The script says what went wrong, and still ends with 0.
    outcome.or_else(|error| {
        let reason = java::exception_of(&error.downcast::<ClientError>()?);
        output::line(&format!(
            "\nError: Executing share group command failed due to {reason}"
        ))
    })
}

fn check(parsed: &Parsed, action: &str) -> Result<(), Misuse> {
    parsed.require("bootstrap-server")?;
    parsed.forbid_with("group", &["all-groups", "list"])?;
    let one_of = |names: &[&str]| {
        let misuse = |_| {
            Misuse::with_usage(format!(
                "Option [{action}] takes one of these options: [{}]",
                names.join("], [")
            ))
        };
        parsed.exactly_one(names).map(drop).map_err(misuse)
    };
    match action {
        "describe" => check_describe(parsed),
        "delete" => one_of(&["all-groups", "group"]).and(parsed.forbid_with("delete", &["topic"])),
        "delete-offsets" => one_of(&["group"]).and(one_of(&["topic"])),
        "reset-offsets" => {
            one_of(&["dry-run", "execute"]).and(one_of(&["group"]))?;
            target(parsed)?.map_or(Ok(()), |_| one_of(&["all-topics", "topic"]))
        }
        _ => Ok(()),
    }
}

async fn listed(client: &Client, states: &[String]) -> Result<Vec<ListedGroup>, ClientError> {
    client.list_groups(states, &["share".to_owned()]).await
}

/// The groups that `--group` or `--all-groups` names.
async fn groups(client: &Client, parsed: &Parsed) -> Result<BTreeSet<String>, ClientError> {
    Ok(match parsed.has("all-groups") {
        true => listed(client, &[])
            .await?
            .into_iter()
            .map(|group| group.id)
            .collect(),
        false => parsed.all("group").into_iter().collect(),
    })
}

async fn list(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let text = parsed.get("state").unwrap_or_default();
    let states: Vec<String> = text
        .split_terminator(',')
        .map(|state| state.trim().to_owned())
        .collect();
    if !states
        .iter()
        .all(|state| STATES.iter().any(|known| known.eq_ignore_ascii_case(state)))
    {
        let valid = STATES.join(", ");
        return Err(
            Misuse::with_usage(format!("Invalid state list '{text}'. Valid states are: {valid}")).into(),
        );
    }
    let groups = listed(client, &states).await?.into_iter();
    if !parsed.has("state") {
        return output::text(&groups.map(|group| group.id + "\n").collect::<String>());
    }
    let rows: Vec<_> = groups.map(|group| vec![group.id, group.state]).collect();
    output::text(&table(
        &[Column::at_least("GROUP", 15), Column::new("STATE", 0)],
        &rows,
        Align::Ragged,
    ))
}

async fn describe(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    for id in groups(client, parsed).await? {
        let group = client.describe_share_group(&id).await?;
        if group.members.is_empty() && (parsed.has("members") || parsed.has("state")) {
            eprintln!("\nShare group '{id}' has no active members.");
        }
        output::text(&match (parsed.has("members"), parsed.has("state")) {
            (true, _) => members_table(&group, parsed),
            (_, true) => state_table(&group, parsed),
            _ => offsets_table(&id, &client.share_offsets(&id).await?, parsed),
        })?;
    }
    Ok(())
}

/// A table after an empty line, with the columns at these places only where `--verbose` asks for them.
fn page(
    mut columns: Vec<Column>,
    mut rows: Vec<Vec<String>>,
    verbose: std::ops::Range<usize>,
    parsed: &Parsed,
) -> String {
    if !parsed.has("verbose") {
        columns.drain(verbose.clone());
        for row in &mut rows {
            row.drain(verbose.clone());
        }
    }
    format!("\n{}", table(&columns, &rows, Align::Ragged))
}

fn offsets_table(group: &str, offsets: &BTreeMap<TopicPartition, ShareOffset>, parsed: &Parsed) -> String {
    if offsets.is_empty() {
        return format!("\nShare group '{group}' has no offset information.\n");
    }
    let columns = vec![
        Column::at_least("GROUP", 15),
        Column::at_least("TOPIC", 15),
        Column::new("PARTITION", 10),
        Column::new("LEADER-EPOCH", 13),
        Column::new("START-OFFSET", 13),
        Column::new("LAG", 0),
    ];
    let row = |(partition, offset): (&TopicPartition, &ShareOffset)| {
        vec![
            group.to_owned(),
            partition.topic.to_string(),
            partition.partition.to_string(),
            dash(offset.start_offset.and(offset.leader_epoch)),
            dash(offset.start_offset),
            dash(offset.lag),
        ]
    };
    page(columns, offsets.iter().map(row).collect(), 3..4, parsed)
}

fn members_table(group: &GroupDescription, parsed: &Parsed) -> String {
    if group.members.is_empty() {
        return String::new();
    }
    let mut columns =
        Vec::from(["GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID"].map(|name| Column::at_least(name, 15)));
    columns.extend([
        Column::new("#PARTITIONS", 12),
        Column::new("MEMBER-EPOCH", 13),
        Column::new("ASSIGNMENT", 0),
    ]);
    let row = |member: &GroupMember| {
        vec![
            group.id.clone(),
            member.id.clone(),
            member.host.clone(),
            member.client_id.clone(),
            member.assignment.partitions.len().to_string(),
            dash(member.assignment.epoch),
            assignment_text(Some(&member.assignment)),
        ]
    };
    page(columns, group.members.iter().map(row).collect(), 5..6, parsed)
}

fn state_table(group: &GroupDescription, parsed: &Parsed) -> String {
    let columns = vec![
        Column::at_least("GROUP", 15),
        Column::at_least("COORDINATOR (ID)", 25),
        Column::new("STATE", 15),
        Column::new("GROUP-EPOCH", 12),
        Column::new("ASSIGNMENT-EPOCH", 17),
        Column::new("#MEMBERS", 0),
    ];
    let row = vec![
        group.id.clone(),
        format!("{}  ({})", group.coordinator.address(), group.coordinator.id),
        group.state.clone(),
        dash(group.epochs.map(|(group, _)| group)),
        dash(group.epochs.map(|(_, target)| target)),
        group.members.len().to_string(),
    ];
    page(columns, vec![row], 3..5, parsed)
}

/// DeleteGroups takes groups of any kind, so the others are sorted out here.
async fn delete(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let known = listed(client, &[]).await?;
    let mut outcomes = Vec::new();
    for group in groups(client, parsed).await? {
        let outcome = match known.iter().any(|it| it.id == group) {
            true => client
                .delete_group(&group)
                .await
                .map_err(|error| java::exception_of(&error)),
            false => Err(format!(
                "java.lang.IllegalArgumentException: Group '{group}' is not a share group."
            )),
        };
        outcomes.push((group, outcome));
    }
    say_deleted("share", &outcomes)
}

async fn delete_offsets(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let mut outcomes = match client
        .delete_share_offsets(parsed.require("group")?, &parsed.all("topic"))
        .await
    {
        Err(ClientError::Broker { error, .. }) => {
            output::line(&format!("\nError: {}", java::message(&error)))?;
            parsed
                .all("topic")
                .into_iter()
                .map(|topic| (topic, Err(error.clone())))
                .collect()
        }
        outcomes => outcomes?,
    };
    outcomes.sort_by(|a, b| a.0.cmp(&b.0));
    let row = |(topic, outcome): (String, Result<(), BrokerError>)| match outcome {
        Ok(()) => vec![topic, "Successful".to_owned()],
        Err(error) => vec![topic, format!("Error: {}", java::message(&error))],
    };
    let columns = vec![Column::at_least("TOPIC", 15), Column::new("STATUS", 0)];
    output::text(&page(
        columns,
        outcomes.into_iter().map(row).collect(),
        0..0,
        parsed,
    ))
}

async fn reset_offsets(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let group = parsed.require("group")?;
    match client.describe_share_group(group).await {
        Ok(described) if !described.members.is_empty() => {
            return Err(Misuse::plain(format!("Share group '{group}' is not empty.")).into());
        }
        // A group that does not exist is made by its first offset.
        Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => return Err(error.into()),
        _ => {}
    }
    let (known, begun) = Keeping::Shared.offsets(client, group).await?;
    let (partitions, target) = match target(parsed)? {
        Some(target) if parsed.has("all-topics") => (known, target),
        Some(target) => (reset::scope(client, &parsed.all("topic")).await?, target),
        None => {
            let offsets = read_csv(parsed.get("from-file").unwrap_or_default(), group)?;
            (offsets.keys().cloned().collect(), Target::Each(offsets))
        }
    };
    let mut plan = reset::plan(client, &partitions, &begun, &target).await?;
    note_repeats(client, group, &mut plan).await?;
    for note in &plan.notes {
        eprintln!("WARN {note}");
    }
    if parsed.has("execute") {
        Keeping::Shared.set(client, group, &plan.offsets).await?;
    }
    let row = |(partition, offset): (&TopicPartition, &i64)| {
        vec![
            group.to_owned(),
            partition.topic.to_string(),
            partition.partition.to_string(),
            offset.to_string(),
        ]
    };
    say_moved(
        parsed,
        &plan.offsets.iter().map(row).collect::<Vec<_>>(),
        &[group.to_owned()],
    )
}
