//! `kafka-share-groups`: its flags and its tables. What it moves goes through the commands' functions.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, GroupDescription, ShareOffset};
use gracchus_terminal::output::{self, dash};
use model::{ErrorCode, TopicPartition};
use views::groups::share::Keeping;

use super::admin::ask;
use super::columns::{Align, Table};
use super::consumer_groups::{
    OF_GROUPS, OF_READERS, assignment_text, check_describe, coordinator, groups_of, list_of, reset_group,
    say_deleted, say_moved, target,
};
use super::java;
use super::offset_file::OffsetFile;
use super::options::{Flag, Misuse, OF_BROKERS, Parsed, Script, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This script lists, describes and deletes share groups, and resets or deletes their offsets.",
    flags: &[OF_BROKERS, OF_GROUPS, OF_READERS, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    flag("all-groups", "All share groups."),
    flag("delete-offsets", "Delete a group's offsets for entire topics."),
    option("group", "String: share group", "Group id. Repeatable."),
    flag("list", "List share groups."),
    flag("to-current", "Reset offsets to the current start offsets."),
    option(
        "topic",
        "String: topic",
        "Topic; with --reset-offsets, optionally with partitions as topic:0,1. Repeatable.",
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

/// The groups that `--group` or `--all-groups` names.
async fn groups(client: &Client, parsed: &Parsed) -> Result<BTreeSet<String>, ClientError> {
    groups_of("share", client, parsed).await.map(BTreeSet::from_iter)
}

async fn list(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let states = parsed.get("state").unwrap_or_default().split_terminator(',');
    let states: Vec<String> = states.map(|state| state.trim().to_owned()).collect();
    list_of("share", client, parsed, &states, &STATES).await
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

fn offsets_table(group: &str, offsets: &BTreeMap<TopicPartition, ShareOffset>, parsed: &Parsed) -> String {
    if offsets.is_empty() {
        return format!("\nShare group '{group}' has no offset information.\n");
    }
    let epoch = |offset: &ShareOffset| dash(offset.start_offset.and(offset.leader_epoch));
    Table::of(offsets)
        .at_least("GROUP", 15, |_| group)
        .at_least("TOPIC", 15, |(it, _)| &it.topic)
        .fixed("PARTITION", 10, |(it, _)| it.partition)
        .fixed("LEADER-EPOCH", 13, |(_, it)| epoch(it))
        .only_if(parsed.has("verbose"))
        .fixed("START-OFFSET", 13, |(_, it)| dash(it.start_offset))
        .fixed("LAG", 0, |(_, it)| dash(it.lag))
        .page(Align::Ragged)
}

fn members_table(group: &GroupDescription, parsed: &Parsed) -> String {
    if group.members.is_empty() {
        return String::new();
    }
    Table::of(&group.members)
        .at_least("GROUP", 15, |_| &group.id)
        .at_least("CONSUMER-ID", 15, |it| &it.id)
        .at_least("HOST", 15, |it| &it.host)
        .at_least("CLIENT-ID", 15, |it| &it.client_id)
        .fixed("#PARTITIONS", 12, |it| it.assignment.partitions.len())
        .fixed("MEMBER-EPOCH", 13, |it| dash(it.assignment.epoch))
        .only_if(parsed.has("verbose"))
        .fixed("ASSIGNMENT", 0, |it| assignment_text(Some(&it.assignment)))
        .page(Align::Ragged)
}

fn state_table(group: &GroupDescription, parsed: &Parsed) -> String {
    let (epoch, assigned) = group.epochs.unzip();
    Table::of([group])
        .at_least("GROUP", 15, |it| &it.id)
        .at_least("COORDINATOR (ID)", 25, coordinator)
        .fixed("STATE", 15, |it| &it.state)
        .fixed("GROUP-EPOCH", 12, |_| dash(epoch))
        .only_if(parsed.has("verbose"))
        .fixed("ASSIGNMENT-EPOCH", 17, |_| dash(assigned))
        .only_if(parsed.has("verbose"))
        .fixed("#MEMBERS", 0, |it| it.members.len())
        .page(Align::Ragged)
}

/// DeleteGroups takes groups of any kind, so the others are sorted out here.
async fn delete(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let known = client.list_groups(&[], &["share".to_owned()]).await?;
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
    let (group, topics) = (parsed.require("group")?, parsed.all("topic"));
    let mut outcomes = match client.delete_share_offsets(group, &topics).await {
        Err(ClientError::Broker { error, .. }) => {
            output::line(&format!("\nError: {}", java::message(&error)))?;
            topics.iter().map(|it| (it.clone(), Err(error.clone()))).collect()
        }
        outcomes => outcomes?,
    };
    outcomes.sort_by(|a, b| a.0.cmp(&b.0));
    let table = Table::of(&outcomes)
        .at_least("TOPIC", 15, |(topic, _)| topic)
        .fixed("STATUS", 0, |(_, outcome)| match outcome {
            Ok(()) => "Successful".to_owned(),
            Err(error) => format!("Error: {}", java::message(error)),
        });
    output::text(&table.page(Align::Ragged))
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
    let file = OffsetFile::read(parsed, &[group.to_owned()])?;
    let moved = reset_group(
        client,
        parsed,
        Keeping::Shared,
        group,
        &parsed.all("topic"),
        &file,
    )
    .await?;
    say_moved(parsed, &moved, 1)
}
