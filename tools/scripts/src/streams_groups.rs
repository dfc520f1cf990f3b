//! `kafka-streams-groups`: its flags, and what it moves and deletes. Unlike `kafka-consumer-groups` it ends with 1 when a call
//! fails.

mod tables;

use std::collections::BTreeSet;

use client::{Client, StreamsGroupDescription};
use gracchus_terminal::output;
use model::ErrorCode;
use views::groups::share::Keeping;

use super::admin::ask;
use super::columns::{Align, Table};
use super::consumer_groups::{
    OF_GROUPS, as_scope, can_be_moved, delete_offsets, exported, groups_of, list_of, reset_group,
    say_deleted, target, words,
};
use super::java;
use super::offset_file::OffsetFile;
use super::options::{COMMAND_CONFIG, Flag, Misuse, Parsed, Script, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This script lists, describes and deletes streams groups, resets or deletes their offsets, and \
         deletes their internal topics.",
    flags: &[OF_GROUPS, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    flag("all-groups", "All streams groups."),
    flag(
        "all-input-topics",
        "With --reset-offsets or --delete-offsets: all source topics for which the group has committed \
         offsets.",
    ),
    option(
        "bootstrap-server",
        "String: server",
        "REQUIRED: Bootstrap brokers, as a comma-separated list of host:port.",
    ),
    option(
        "by-duration",
        "String: PnDTnHnMnS",
        "Reset offsets to this duration before now.",
    ),
    COMMAND_CONFIG,
    flag(
        "delete-all-internal-topics",
        "With --delete or --reset-offsets: delete all changelog and repartition topics.",
    ),
    option(
        "delete-internal-topic",
        "String: topic",
        "With --reset-offsets: delete this internal topic. Repeatable.",
    ),
    flag("delete-offsets", "Delete a group's offsets for the given topics."),
    flag(
        "describe",
        "Describe the offsets and lag, members, state or topology of groups.",
    ),
    option(
        "from-file",
        "String: file",
        "Reset offsets to the values in a CSV file from --export.",
    ),
    option("group", "String: streams group", "Group id. Repeatable."),
    option(
        "input-topic",
        "String: topic",
        "Source topic, optionally with partitions as topic:0,1. Repeatable.",
    ),
    flag("list", "List streams groups."),
    flag("members", "With --describe: show the members and their tasks."),
    flag("offsets", "With --describe: show the lag (the default)."),
    option(
        "shift-by",
        "Long: records",
        "Shift offsets by this number, which may be negative.",
    ),
    option("timeout", "Long: ms", "Request timeout (default: 30000)."),
    flag("to-current", "Reset offsets to the current offsets."),
    flag(
        "topology",
        "With --describe: show the topology, if the broker stores it.",
    ),
];

const KIND: &str = "streams";
const ACTIONS: [&str; 5] = ["list", "describe", "delete", "reset-offsets", "delete-offsets"];
const STATES: [&str; 6] = ["NotReady", "Stable", "Dead", "Empty", "Assigning", "Reconciling"];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let action = parsed.action(
        &ACTIONS,
        "--list, --describe, --delete, --reset-offsets, or --delete-offsets.",
    )?;
    check(parsed, action)?;
    ask(parsed, async |client| match action {
        "list" => list_of(KIND, client, parsed, &words(parsed, "state"), &STATES).await,
        "describe" => describe(client, parsed).await,
        "delete" => delete(client, parsed).await,
        "reset-offsets" => reset_offsets(client, parsed).await,
        _ => {
            let topics = input_topics(client, parsed, parsed.require("group")?).await?;
            delete_offsets(client, parsed, topics).await
        }
    })
}

fn check(parsed: &Parsed, action: &str) -> Result<(), Misuse> {
    parsed.require("bootstrap-server")?;
    parsed.forbid_with("group", &["all-groups", "list"])?;
    parsed.forbid_with("list", &["members", "offsets", "topology"])?;
    let count = |names: &[&str]| names.iter().filter(|name| parsed.has(name)).count();
    let has_topics = count(&["input-topic", "all-input-topics"]) > 0;
    let resets = action == "reset-offsets";
    let mistakes = [
        (
            action != "list" && count(&["group", "all-groups"]) == 0,
            "takes one of these options: [all-groups], [group]",
        ),
        (
            action == "describe" && count(&["members", "offsets", "state", "topology"]) > 1,
            "takes at most one of these options: [members], [offsets], [state], [topology]",
        ),
        (
            action == "describe" && parsed.get("state").is_some(),
            "does not take a value for [state]",
        ),
        (
            action == "delete" && has_topics,
            "deletes entire groups and does not accept topics",
        ),
        (
            action == "delete-offsets" && !(has_topics && parsed.all("group").len() == 1),
            "takes one [group] and one of these options: [all-input-topics], [input-topic]",
        ),
        (
            count(&["execute", "dry-run"]) > usize::from(resets),
            "accepts only one of [execute] and [dry-run], and only with [reset-offsets]",
        ),
        (
            resets && count(&["execute", "dry-run"]) == 0,
            "takes the option: [execute] or [dry-run]",
        ),
        (
            resets && !has_topics && !parsed.has("from-file"),
            "takes one of these options: [all-input-topics], [input-topic], [from-file]",
        ),
        (
            !resets
                && (parsed.has("delete-internal-topic")
                    || action != "delete" && parsed.has("delete-all-internal-topics")),
            "does not support this option for deleting internal topics",
        ),
    ];
    if let Some((_, mistake)) = mistakes.iter().find(|(is_made, _)| *is_made) {
        return Err(Misuse::with_usage(format!("Option [{action}] {mistake}")));
    }
    if resets {
        target(parsed)?;
    }
    Ok(())
}

async fn describe(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    for id in groups_of(KIND, client, parsed).await? {
        let streams = client.describe_streams_group(&id).await?;
        if parsed.has("topology") {
            let missing = || anyhow::anyhow!("No topology description is stored for streams group '{id}'.");
            output::text(&streams.processors.ok_or_else(missing)?)?;
            continue;
        }
        let is_empty = streams.members.is_empty();
        if is_empty {
            eprintln!("\nStreams group '{id}' has no active members.");
        }
        if parsed.has("state") {
            output::text(&tables::state(&streams, parsed))?;
        } else if parsed.has("members") && !is_empty {
            output::text(&tables::members(&streams, parsed))?;
        } else if !is_empty {
            output::text(&tables::offsets(client, &streams, parsed).await?)?;
        }
    }
    Ok(())
}

/// The internal topics that may be deleted; of the others it is said that they stay.
fn internal_topics(streams: &StreamsGroupDescription) -> Vec<String> {
    let (own, others) = views::groups::streams::internal_topics(streams);
    let id = &streams.group.id;
    for name in others {
        eprintln!("The topic '{name}' is not an internal topic of group '{id}' and was not deleted.");
    }
    own
}

/// One that is gone already is no failure.
async fn delete_topics(client: &Client, names: &[String]) -> anyhow::Result<()> {
    if names.is_empty() {
        return Ok(());
    }
    for (name, outcome) in client.delete_topics(names).await? {
        if let Some(error) = outcome
            .err()
            .filter(|it| it.code != ErrorCode::UnknownTopicOrPartition)
        {
            anyhow::bail!(
                "Failed to delete internal topic {name}: {}",
                java::exception(&error)
            );
        }
    }
    Ok(())
}

async fn delete(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let (mut outcomes, mut owners, mut topics) = (Vec::new(), Vec::new(), Vec::new());
    for id in groups_of(KIND, client, parsed).await? {
        // Described first: a group of another kind stays, and the topology goes with the group.
        let outcome = async {
            let streams = client.describe_streams_group(&id).await?;
            client.delete_group(&id).await.map(|()| streams)
        };
        let outcome = outcome.await.map_err(|error| java::exception_of(&error));
        if let Ok(streams) = &outcome
            && parsed.has("delete-all-internal-topics")
        {
            topics.extend(internal_topics(streams));
            owners.push(format!("'{id}'"));
        }
        outcomes.push((id, outcome.map(drop)));
    }
    say_deleted("streams", &outcomes)?;
    if topics.is_empty() {
        return Ok(());
    }
    delete_topics(client, &topics).await?;
    let owners = owners.join(", ");
    output::line(&format!(
        "Deletion of associated internal topics of the streams groups ({owners}) was successful."
    ))
}

/// What `--input-topic` or `--all-input-topics` names, in the form of the first.
async fn input_topics(client: &Client, parsed: &Parsed, group: &str) -> anyhow::Result<Vec<String>> {
    if !parsed.has("all-input-topics") {
        return Ok(parsed.all("input-topic"));
    }
    let streams = client.describe_streams_group(group).await?;
    let sources = streams.subtopologies.values().flat_map(|it| &it.sources);
    let sources: BTreeSet<&str> = sources.map(String::as_str).collect();
    let committed = client.committed_offsets(group).await?;
    Ok(as_scope(
        committed.keys().filter(|it| sources.contains(&*it.topic)),
    ))
}

async fn reset_offsets(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let groups = groups_of(KIND, client, parsed).await?;
    let file = OffsetFile::read(parsed, &groups)?;
    let mut moved = Vec::new();
    for group in &groups {
        if !can_be_moved(client, group).await? {
            continue;
        }
        let topics = input_topics(client, parsed, group).await?;
        if !topics.is_empty() || parsed.has("from-file") {
            moved.extend(reset_group(client, parsed, Keeping::Committed, group, &topics, &file).await?);
        }
        if parsed.has("execute") {
            let doomed = match parsed.has("delete-all-internal-topics") {
                true => internal_topics(&client.describe_streams_group(group).await?),
                false => parsed.all("delete-internal-topic"),
            };
            delete_topics(client, &doomed).await?;
        }
    }
    if parsed.has("export") {
        return output::line(&exported(&moved, groups.len()));
    }
    let table = Table::of(&moved)
        .fixed("GROUP", 30, |it| &it.group)
        .fixed("TOPIC", 30, |it| &it.partition.topic)
        .fixed("PARTITION", 10, |it| it.partition.partition)
        .fixed("NEW-OFFSET", 15, |it| it.offset);
    output::text(&table.page(Align::Padded))
}
