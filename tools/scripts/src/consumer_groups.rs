//! `kafka-consumer-groups`: its flags and its tables. What it moves and deletes goes through the commands' functions.

use std::collections::BTreeMap;

use client::{Client, ClientError, GroupDescription, GroupMember, ListedGroup, MemberAssignment};
use gracchus_commands::reset;
use gracchus_terminal::output::{self, dash, joined};
use gracchus_terminal::times;
use model::{ErrorCode, TopicPartition};
use views::groups::reset::Target;
use views::groups::share::{Keeping, note_repeats};
use views::groups::{PartitionState, existing, partition_states};

use super::admin::ask;
use super::columns::{Align, Table};
use super::java;
use super::offset_file::OffsetFile;
use super::options::{
    Flag, Misuse, NEW_CONSUMER, OF_BROKERS, Parsed, Script, ZOOKEEPER, flag, option, optional,
};

pub(super) const SCRIPT: Script = Script {
    about: "This script lists, describes and deletes consumer groups, and resets or deletes their offsets.",
    flags: &[OF_BROKERS, OF_GROUPS, OF_READERS, FLAGS],
    program: None,
    run,
};

/// Flags of the scripts of all kinds of groups.
pub(super) const OF_GROUPS: &[Flag] = &[
    flag("delete", "Delete groups."),
    flag(
        "dry-run",
        "With --reset-offsets: show the new offsets without committing them.",
    ),
    flag("execute", "With --reset-offsets: commit the new offsets."),
    flag(
        "export",
        "With --reset-offsets: print lines of topic,partition,offset.",
    ),
    flag("reset-offsets", "Reset the offsets of an inactive group."),
    optional(
        "state",
        "String",
        "With --describe: show the group state. With --list: show states, or filter by the given states.",
    ),
    option(
        "to-datetime",
        "String: YYYY-MM-DDThh:mm:ss.sss",
        "Reset offsets to this date and time.",
    ),
    flag("to-earliest", "Reset offsets to the earliest offset."),
    flag("to-latest", "Reset offsets to the latest offset."),
    option("to-offset", "Long: offset", "Reset offsets to this offset."),
    flag("verbose", "With --describe: show additional columns."),
];

/// Those that `kafka-share-groups` has too.
pub(super) const OF_READERS: &[Flag] = &[
    flag(
        "all-topics",
        "With --reset-offsets: all topics for which the group has committed offsets.",
    ),
    flag(
        "describe",
        "Describe the offsets and lag, members or state of groups.",
    ),
    option(
        "from-file",
        "String: path to CSV file",
        "Reset offsets to the values in a CSV file from --export.",
    ),
    flag("members", "With --describe: show the members."),
    flag("offsets", "With --describe: show offsets and lag (the default)."),
    option(
        "timeout",
        "Long: timeout (ms)",
        "Request timeout (default: 30000).",
    ),
];

const FLAGS: &[Flag] = &[
    flag("all-groups", "All groups."),
    option(
        "by-duration",
        "String: PnDTnHnMnS",
        "Reset offsets to this duration before now.",
    ),
    flag("delete-offsets", "Delete a group's offsets for the given topics."),
    option("group", "String: consumer group", "Group id. Repeatable."),
    flag("list", "List groups."),
    option(
        "shift-by",
        "Long: number-of-offsets",
        "Shift offsets by this number, which may be negative.",
    ),
    flag("to-current", "Reset offsets to the current offsets."),
    option(
        "topic",
        "String: topic",
        "Topic, optionally with partitions as topic:0,1. Repeatable.",
    ),
    optional(
        "type",
        "String",
        "With --list: show group types, or filter by the given types.",
    ),
    option(
        "validate-regex",
        "String: regex",
        "Validate a regular expression for topic subscriptions.",
    ),
    NEW_CONSUMER,
    ZOOKEEPER,
];

const ACTIONS: [&str; 6] = [
    "list",
    "describe",
    "delete",
    "reset-offsets",
    "delete-offsets",
    "validate-regex",
];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let action = parsed.action(
        &ACTIONS,
        "--list, --describe, --delete, --reset-offsets, --delete-offsets, --validate-regex",
    )?;
    if let Some(pattern) = parsed.get("validate-regex") {
        return output::line(&format!(
            "The regular expression `{pattern}` is {}.",
            validity(pattern)
        ));
    }
    check(parsed, action)?;
    let outcome = ask(parsed, async |client| match action {
        "list" => list(client, parsed).await,
        "describe" => describe(client, parsed).await,
        "delete" => delete(client, parsed).await,
        "reset-offsets" => reset_offsets(client, parsed).await,
        _ => delete_offsets(client, parsed, parsed.all("topic")).await,
    });
    // The script says what went wrong, and still ends with 0.
    outcome.or_else(|error| {
        let reason = match &error.downcast::<ClientError>()? {
            whole @ ClientError::Broker { error, .. } if action == "reset-offsets" => {
                // Java's message does not name the partition.
                eprintln!("ERROR {whole}");
                java::message(error)
            }
            error => java::exception_of(error),
        };
        output::line(&format!(
            "\nError: Executing consumer group command failed due to {reason}"
        ))
    })
}

fn validity(pattern: &str) -> String {
    match text::regex::re2(pattern) {
        Ok(_) => "valid".to_owned(),
        Err(error) => format!("invalid: {error}"),
    }
}

fn check(parsed: &Parsed, action: &str) -> Result<(), Misuse> {
    parsed.require("bootstrap-server")?;
    parsed.forbid_with("group", &["all-groups", "list"])?;
    let has_group = parsed.has("group") || parsed.has("all-groups");
    let mistake = match action {
        "describe" => return check_describe(parsed),
        "delete-offsets" if !(parsed.has("group") && parsed.has("topic")) => {
            "takes the following options: [topic], [group]"
        }
        "reset-offsets" if parsed.has("execute") && parsed.has("dry-run") => {
            "only accepts one of [execute] and [dry-run]"
        }
        "delete" | "reset-offsets" if !has_group => "takes one of these options: [group], [all-groups]",
        "reset-offsets" => return target(parsed).map(drop),
        _ => return Ok(()),
    };
    Err(Misuse::with_usage(format!("Option [{action}] {mistake}")))
}

pub(super) fn check_describe(parsed: &Parsed) -> Result<(), Misuse> {
    let mistake = if !parsed.has("group") && !parsed.has("all-groups") {
        "takes one of these options: [group], [all-groups]"
    } else if matches!(parsed.exactly_one(&["members", "offsets", "state"]), Err(2..)) {
        "takes at most one of these options: [members], [offsets], [state]"
    } else if parsed.get("state").is_some() {
        "does not take a value for [state]"
    } else {
        return Ok(());
    };
    Err(Misuse::with_usage(format!("Option [describe] {mistake}")))
}

/// The groups that `--group` or `--all-groups` names.
async fn groups(client: &Client, parsed: &Parsed) -> Result<Vec<String>, ClientError> {
    if !parsed.has("all-groups") {
        return Ok(parsed.all("group"));
    }
    let listed = client.list_groups(&[], &[]).await?;
    Ok(consumers(listed).map(|group| group.id).collect())
}

/// Groups of consumers, among others.
fn consumers(listed: Vec<ListedGroup>) -> impl Iterator<Item = ListedGroup> {
    let is_consumers = |group: &ListedGroup| matches!(group.protocol_type.as_str(), "" | "consumer");
    listed
        .into_iter()
        .filter(move |group| is_consumers(group) && !matches!(group.group_type.as_str(), "share" | "streams"))
}

/// What stands between the commas of a flag's value.
pub(super) fn words(parsed: &Parsed, flag: &str) -> Vec<String> {
    let words = parsed.get(flag).unwrap_or_default().split(',').map(str::trim);
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// The groups of another type, `share` or `streams`, that `--group` or `--all-groups` names.
pub(super) async fn groups_of(
    kind: &str,
    client: &Client,
    parsed: &Parsed,
) -> Result<Vec<String>, ClientError> {
    if !parsed.has("all-groups") {
        return Ok(parsed.all("group"));
    }
    let listed = client.list_groups(&[], &[kind.to_owned()]).await?;
    Ok(listed.into_iter().map(|group| group.id).collect())
}

/// `--list` for such groups, in some of the states that they can be in.
pub(super) async fn list_of(
    kind: &str,
    client: &Client,
    parsed: &Parsed,
    states: &[String],
    valid: &[&str],
) -> anyhow::Result<()> {
    let is_valid = |state: &String| valid.iter().any(|it| it.eq_ignore_ascii_case(state));
    if !states.iter().all(is_valid) {
        let (asked, valid) = (parsed.get("state").unwrap_or_default(), valid.join(", "));
        let text = format!("Invalid state list '{asked}'. Valid states are: {valid}");
        return Err(Misuse::with_usage(text).into());
    }
    let groups = client.list_groups(states, &[kind.to_owned()]).await?;
    if !parsed.has("state") {
        return output::text(&group_list(&groups, false, false));
    }
    let table = Table::of(&groups)
        .at_least("GROUP", 15, |it| &it.id)
        .fixed("STATE", 0, |it| &it.state);
    output::text(&table.text(Align::Ragged))
}

async fn list(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let (states, types) = (words(parsed, "state"), words(parsed, "type"));
    let listed: Vec<ListedGroup> = consumers(client.list_groups(&states, &types).await?).collect();
    output::text(&group_list(&listed, parsed.has("type"), parsed.has("state")))
}

fn group_list(listed: &[ListedGroup], with_type: bool, with_state: bool) -> String {
    if !with_type && !with_state {
        return listed.iter().map(|group| format!("{}\n", group.id)).collect();
    }
    let width = listed.iter().map(|group| group.id.len()).fold(15, usize::max) + 10;
    Table::of(listed)
        .fixed("GROUP", width, |it| &it.id)
        .fixed("TYPE", 20, |it| capitalized(&it.group_type))
        .only_if(with_type)
        .fixed("STATE", 20, |it| &it.state)
        .only_if(with_state)
        .text(Align::Padded)
}

pub(super) fn capitalized(word: &str) -> String {
    let mut letters = word.chars();
    letters
        .next()
        .map(|first| first.to_uppercase().chain(letters).collect())
        .unwrap_or_default()
}

async fn describe(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    for id in groups(client, parsed).await? {
        let group = client
            .describe_group(&id)
            .await
            .and_then(existing)
            .map_err(|error| not_found(error, &id))?;
        let is_verbose = parsed.has("verbose");
        let text = if parsed.has("members") {
            say_state(&group);
            members_table(&group, is_verbose)
        } else if parsed.has("state") {
            say_state(&group);
            state_table(&group, is_verbose)
        } else {
            let states = partition_states(client, &group).await?;
            say_state(&group);
            offsets_table(&group.id, &states, is_verbose)
        };
        output::text(&text)?;
    }
    Ok(())
}

/// The words of Kafka's broker, which a classic description does not carry.
fn not_found(error: ClientError, group: &str) -> ClientError {
    match error {
        ClientError::Broker { what, mut error } if error.code == ErrorCode::GroupIdNotFound => {
            error.message = Some(format!("Group {group} not found."));
            ClientError::Broker { what, error }
        }
        other => other,
    }
}

fn say_state(group: &GroupDescription) {
    match group.state.as_str() {
        "Empty" => eprintln!("\nConsumer group '{}' has no active members.", group.id),
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
            eprintln!("\nWarning: Consumer group '{}' is rebalancing.", group.id);
        }
        _ => {}
    }
}

fn offsets_table(group: &str, states: &[PartitionState], is_verbose: bool) -> String {
    if states.is_empty() {
        return String::new();
    }
    let member =
        |state: &PartitionState, part: fn(&GroupMember) -> &String| dash(state.member.as_ref().map(part));
    Table::of(states)
        .at_least("GROUP", 15, |_| group)
        .at_least("TOPIC", 15, |it| &it.partition.topic)
        .fixed("PARTITION", 10, |it| it.partition.partition)
        .fixed("LEADER-EPOCH", 15, |it| dash(it.leader_epoch()))
        .only_if(is_verbose)
        .fixed("CURRENT-OFFSET", 15, |it| dash(it.offset()))
        .fixed("LOG-END-OFFSET", 15, |it| dash(it.end))
        .fixed("LAG", 15, |it| dash(it.lag()))
        .at_least("CONSUMER-ID", 15, |it| member(it, |who| &who.id))
        .at_least("HOST", 15, |it| member(it, |who| &who.host))
        .fixed("CLIENT-ID", 0, |it| member(it, |who| &who.client_id))
        .page(Align::Ragged)
}

fn members_table(group: &GroupDescription, is_verbose: bool) -> String {
    let has_static = group.members.iter().any(|member| member.instance_id.is_some());
    let mut members: Vec<_> = group.members.iter().collect();
    members.sort_by_key(|member| std::cmp::Reverse(member.assignment.partitions.len()));
    let table = Table::of(members)
        .at_least("GROUP", 15, |_| &group.id)
        .at_least("CONSUMER-ID", 15, |it| &it.id)
        .at_least("GROUP-INSTANCE-ID", 17, |it| {
            it.instance_id.as_deref().unwrap_or_default()
        })
        .only_if(has_static)
        .at_least("HOST", 15, |it| &it.host)
        .at_least("CLIENT-ID", 15, |it| &it.client_id)
        .fixed("#PARTITIONS", 15, |it| it.assignment.partitions.len());
    if !is_verbose {
        return table.page(Align::Spaced);
    }
    table
        .fixed("CURRENT-EPOCH", 15, |it| dash(it.assignment.epoch))
        .fixed("CURRENT-ASSIGNMENT", 20, |it| {
            assignment_text(Some(&it.assignment))
        })
        .fixed("TARGET-EPOCH", 15, |it| {
            dash(it.target.as_ref().and_then(|target| target.epoch))
        })
        .fixed("TARGET-ASSIGNMENT", 20, |it| assignment_text(it.target.as_ref()))
        .page(Align::Padded)
}

/// `topic:0,1;other:2`, or a dash.
pub(super) fn assignment_text(assignment: Option<&MemberAssignment>) -> String {
    let topics = as_scope(assignment.into_iter().flat_map(|it| &it.partitions));
    dash((!topics.is_empty()).then(|| topics.join(";")))
}

/// Partitions as `--topic` takes them: `topic:0,1` for each topic.
pub(super) fn as_scope<'a>(partitions: impl Iterator<Item = &'a TopicPartition>) -> Vec<String> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for it in partitions {
        topics.entry(&it.topic).or_default().push(it.partition);
    }
    let topics = topics.into_iter();
    topics
        .map(|(topic, indexes)| format!("{topic}:{}", joined(indexes, ",")))
        .collect()
}

pub(super) fn coordinator(group: &GroupDescription) -> String {
    format!("{}  ({})", group.coordinator.address(), group.coordinator.id)
}

fn state_table(group: &GroupDescription, is_verbose: bool) -> String {
    let assignor = Some(&group.assignor).filter(|assignor| !assignor.is_empty());
    let (epoch, assigned) = group.epochs.unzip();
    Table::of([group])
        .at_least("GROUP", 15, |it| &it.id)
        .at_least("COORDINATOR (ID)", 25, coordinator)
        .fixed("ASSIGNMENT-STRATEGY", 20, |_| dash(assignor))
        .fixed("STATE", 20, |it| &it.state)
        .fixed("GROUP-EPOCH", 15, |_| dash(epoch))
        .only_if(is_verbose)
        .fixed("TARGET-ASSIGNMENT-EPOCH", 25, |_| dash(assigned))
        .only_if(is_verbose)
        .fixed("#MEMBERS", 0, |it| it.members.len())
        .page(Align::Ragged)
}

async fn delete(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let mut outcomes = Vec::new();
    for group in groups(client, parsed).await? {
        let outcome = client.delete_group(&group).await;
        outcomes.push((group, outcome.map_err(|error| java::exception_of(&error))));
    }
    say_deleted("consumer", &outcomes)
}

/// Says which groups of a kind were deleted, and why others were not.
pub(super) fn say_deleted(kind: &str, outcomes: &[(String, Result<(), String>)]) -> anyhow::Result<()> {
    let (mut deleted, mut failed) = (Vec::new(), Vec::new());
    for (group, outcome) in outcomes {
        match outcome {
            Ok(()) => deleted.push(format!("'{group}'")),
            Err(why) => failed.push(format!("* Group '{group}' could not be deleted due to: {why}")),
        }
    }
    let deleted = deleted.join(", ");
    if failed.is_empty() {
        return output::line(&format!(
            "Deletion of requested {kind} groups ({deleted}) was successful."
        ));
    }
    output::line(&format!(
        "\nError: Deletion of some {kind} groups failed:\n{}",
        failed.join("\n")
    ))?;
    if deleted.is_empty() {
        return Ok(());
    }
    output::line(&format!(
        "\nThese {kind} groups were deleted successfully: {deleted}"
    ))
}

pub(super) async fn delete_offsets(
    client: &Client,
    parsed: &Parsed,
    topics: Vec<String>,
) -> anyhow::Result<()> {
    let group = parsed.require("group")?;
    let mut rows: Vec<(String, Option<i32>, String)> = Vec::new();
    let mut has_failed = false;
    for topic in topics {
        let partitions = match reset::scope(client, std::slice::from_ref(&topic)).await {
            Ok(partitions) => partitions,
            Err(error) => {
                let reason = java::exception_of(&error.downcast::<ClientError>()?);
                rows.push((topic, None, format!("Error: {reason}")));
                continue;
            }
        };
        for (partition, outcome) in client.delete_offsets(group, &partitions).await? {
            has_failed |= outcome.is_err();
            let status = outcome.map_or_else(
                |error| format!("Error: {}", java::exception(&error)),
                |()| "Successful".to_owned(),
            );
            rows.push((partition.topic.to_string(), Some(partition.partition), status));
        }
    }
    let sentence = if has_failed {
        format!("Encountered some partition level error, see the follow-up details for group {group}:")
    } else {
        format!("Request succeeded for deleting offsets from group {group}.")
    };
    let table = Table::of(&rows)
        .at_least("TOPIC", 15, |(topic, ..)| topic)
        .fixed("PARTITION", 10, |(_, index, _)| dash(*index))
        .fixed("STATUS", 15, |(.., status)| status);
    output::text(&format!("{sentence}\n{}", table.page(Align::Padded)))
}

/// Where `--reset-offsets` moves to; `None` for a file, which is read later.
pub(super) fn target(parsed: &Parsed) -> Result<Option<Target>, Misuse> {
    const TARGETS: [&str; 8] = [
        "to-offset",
        "to-datetime",
        "by-duration",
        "to-earliest",
        "to-latest",
        "shift-by",
        "from-file",
        "to-current",
    ];
    let name = parsed.exactly_one(&TARGETS).map_err(|_| {
        Misuse::with_usage(format!(
            "Option [reset-offsets] takes exactly one of these options: [{}]",
            TARGETS.join("], [")
        ))
    })?;
    let value = parsed.get(name).unwrap_or_default();
    let wrong = || Misuse::plain(format!("invalid value `{value}` for --{name}"));
    Ok(Some(match name {
        "to-offset" => Target::Offset(value.parse().map_err(|_| wrong())?),
        "shift-by" => Target::Shift(value.parse().map_err(|_| wrong())?),
        "to-datetime" => Target::Time(times::parse_kafka_datetime(value).ok_or_else(wrong)?.0),
        "by-duration" => Target::Time(times::parse_kafka_duration(value).ok_or_else(wrong)?.0),
        "to-earliest" => Target::Earliest,
        "to-latest" => Target::Latest,
        "to-current" => Target::Current,
        _ => return Ok(None),
    }))
}

async fn reset_offsets(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    if !parsed.has("execute") && !parsed.has("dry-run") {
        eprintln!(
            "WARN: No action will be performed as the --execute option is missing. Add --dry-run to suppress this warning."
        );
    }
    let groups = groups(client, parsed).await?;
    let file = OffsetFile::read(parsed, &groups)?;
    let mut moved = Vec::new();
    for group in &groups {
        if can_be_moved(client, group).await? {
            let topics = parsed.all("topic");
            moved.extend(reset_group(client, parsed, Keeping::Committed, group, &topics, &file).await?);
        }
    }
    say_moved(parsed, &moved, groups.len())
}

/// Where a group is moved to in a partition.
pub(super) struct Moved {
    pub(super) group: String,
    pub(super) partition: TopicPartition,
    pub(super) offset: i64,
}

/// Prints where so many groups are moved to.
pub(super) fn say_moved(parsed: &Parsed, moved: &[Moved], groups: usize) -> anyhow::Result<()> {
    if parsed.has("export") {
        return output::line(&exported(moved, groups));
    }
    let table = Table::of(moved)
        .at_least("GROUP", 15, |it| &it.group)
        .at_least("TOPIC", 15, |it| &it.partition.topic)
        .fixed("PARTITION", 10, |it| it.partition.partition)
        .fixed("NEW-OFFSET", 0, |it| it.offset);
    output::text(&table.page(Align::Ragged))
}

/// The same as `--from-file` reads it.
pub(super) fn exported(moved: &[Moved], groups: usize) -> String {
    let line = |it: &Moved| {
        let (index, offset) = (it.partition.partition.to_string(), it.offset.to_string());
        let group = (groups != 1).then_some(it.group.as_str());
        text::csv::line(group.into_iter().chain([&*it.partition.topic, &index, &offset])) + "\n"
    };
    moved.iter().map(line).collect()
}

/// Of a group that has members it says why not.
pub(super) async fn can_be_moved(client: &Client, group: &str) -> anyhow::Result<bool> {
    let state = match client.describe_group(group).await {
        Ok(described) if !matches!(&*described.state, "Empty" | "Dead") => described.state,
        // A group that does not exist is made by its first offset.
        Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => return Err(error.into()),
        _ => return Ok(true),
    };
    output::line(&format!(
        "\nError: Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}."
    ))?;
    Ok(false)
}

pub(super) async fn reset_group(
    client: &Client,
    parsed: &Parsed,
    keeping: Keeping,
    group: &str,
    topics: &[String],
    file: &OffsetFile,
) -> anyhow::Result<Vec<Moved>> {
    let (known, committed) = keeping.offsets(client, group).await?;
    let (partitions, target) = match target(parsed)? {
        Some(target) if parsed.has("all-topics") => (known, target),
        Some(_) if topics.is_empty() => {
            let text = "One of the reset scopes should be defined: --all-topics, --topic.";
            return Err(Misuse::with_usage(text).into());
        }
        Some(target) => (reset::scope(client, topics).await?, target),
        None => {
            let Some(offsets) = file.of(group).cloned() else {
                return Ok(Vec::new());
            };
            (offsets.keys().cloned().collect(), Target::Each(offsets))
        }
    };
    let mut plan = views::groups::reset::plan(client, &partitions, &committed, &target).await?;
    reset::note_time(&mut plan, &target);
    if keeping == Keeping::Shared {
        note_repeats(client, group, &mut plan).await?;
    }
    for note in &plan.notes {
        eprintln!("WARN {note}");
    }
    if parsed.has("execute") {
        keeping.set(client, group, &plan.offsets).await?;
    }
    let moved = |(partition, offset)| Moved {
        group: group.to_owned(),
        partition,
        offset,
    };
    Ok(plan.offsets.into_iter().map(moved).collect())
}

#[cfg(test)]
mod tests;
