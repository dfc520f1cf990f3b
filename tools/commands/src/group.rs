//! `gracchus group`: list, describe, and the changes, which show their plan unless told to execute it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal as _};
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use client::{Client, GroupDescription, GroupMember};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, Format, dash};
use gracchus_terminal::times::Moment;
use model::counted;
use serde_json::json;
use views::groups::ages::Ages;
use views::groups::reset::{Target, of_group};
use views::groups::share::Keeping;
use views::groups::{self, find, streams};
use views::{Group, GroupPartition};

use crate::connect::ClusterArgs;
use crate::reset;

const AGES_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// List groups
    List(ListArgs),
    /// Show a group's members, offsets and lag
    Describe(DescribeArgs),
    /// Reset the offsets of an inactive group; a dry run without --execute
    #[command(visible_alias = "reset")]
    ResetOffsets(ResetArgs),
    /// Delete inactive groups and their offsets; a dry run without --execute
    Delete(DeleteArgs),
    /// Delete a group's offsets for topics that it no longer consumes; a dry run without --execute
    DeleteOffsets(DeleteOffsetsArgs),
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Only groups in this state, such as stable or empty; repeatable
    #[arg(long)]
    state: Vec<String>,
    /// Only groups of this type; repeatable
    #[arg(long = "type", value_name = "TYPE", ignore_case = true, value_parser = ["classic", "consumer", "share", "streams"])]
    types: Vec<String>,
    /// Also show the age of the oldest unread record; needs Read on the topics
    #[arg(long)]
    time_lag: bool,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// Group ids
    #[arg(required = true)]
    groups: Vec<String>,
    /// Also show the age of the oldest unread record; needs Read on the topics
    #[arg(long)]
    time_lag: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct ResetArgs {
    /// Group id
    group: String,
    /// Topic, or partitions as TOPIC:0,1; repeatable [default: all partitions of the topics with committed
    /// offsets; for a streams group, of its source topics]
    #[arg(short, long)]
    topic: Vec<String>,
    /// Use all topics with committed offsets; this is the default
    #[arg(long, conflicts_with = "topic")]
    all_topics: bool,
    #[command(flatten)]
    to: reset::TargetArgs,
    /// Create the group as a share group if it does not exist
    #[arg(long)]
    share: bool,
    /// With --execute: skip the confirmation, even if the target is out of range
    #[arg(short, long)]
    yes: bool,
    /// Apply the new offsets [default: dry run]
    #[arg(long)]
    execute: bool,
    /// Only show the new offsets; this is the default
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// Group ids
    #[arg(required = true)]
    groups: Vec<String>,
    /// Delete the groups [default: dry run]
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct DeleteOffsetsArgs {
    /// Group id
    group: String,
    /// Topic, or partitions as TOPIC:0,1; repeatable
    #[arg(short, long, required = true)]
    topic: Vec<String>,
    /// Delete the offsets [default: dry run]
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: GroupCommand) -> anyhow::Result<()> {
    match command {
        GroupCommand::List(args) => list(args).await,
        GroupCommand::Describe(args) => describe(args).await,
        GroupCommand::ResetOffsets(args) => reset(args).await,
        GroupCommand::Delete(args) => delete(args).await,
        GroupCommand::DeleteOffsets(args) => delete_offsets(args).await,
    }
}

async fn list(args: ListArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let groups = client.list_groups(&args.state, &args.types).await?;
    if groups.is_empty() && args.cluster.output == Format::Table {
        return output::line("no groups found; `gracchus consume TOPIC --group NAME` creates one");
    }
    let mut rows = groups::rows(&client, &groups).await?;
    let mut columns = vec!["group", "type", "state", "lag"];
    if args.time_lag {
        Ages::default()
            .add_to_rows(&client, &mut rows, AGES_TIMEOUT)
            .await;
        columns.push("age as TIME LAG");
    }
    rows.iter()
        .filter(|it| it.lag_is_partial)
        .for_each(|it| warn_of_partial_lag(&it.group));
    let mut values = output::values(&rows);
    if args.cluster.output == Format::Table {
        values
            .iter_mut()
            .zip(&rows)
            .for_each(|(value, row)| value["age"] = age(row.lag_ms).into());
    }
    output::listed(args.cluster.output, &columns, values)
}

fn warn_of_partial_lag(group: &str) {
    eprintln!(
        "warning: the lag of group {} omits partitions that are offline",
        output::harmless(group)
    );
}

fn age(ms: Option<i64>) -> String {
    dash(ms.map(|ms| format!("{:#}", jiff::SignedDuration::from_secs(ms / 1000))))
}

async fn describe(args: DescribeArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let mut pages = Vec::new();
    let mut values = Vec::new();
    let mut failed = None;
    for id in &args.groups {
        match groups::describe(&client, id).await {
            Ok((described, mut group)) => {
                let mut text = page(&described, &group);
                if args.time_lag {
                    Ages::default()
                        .add_to_group(&client, &mut group, AGES_TIMEOUT)
                        .await;
                    text += &format!("time lag: {}\n", age(group.lag_ms));
                }
                if group.lag_is_partial {
                    warn_of_partial_lag(id);
                }
                pages.push(text);
                values.push(json!(group));
            }
            // The others are shown all the same.
            Err(error) => failed = failed.or(Some(error)),
        }
    }
    output::either(args.cluster.output, &pages.join("\n"), &values.into())?;
    failed.map_or(Ok(()), |error| Err(error.into()))
}

/// Ends a command that has only shown its plan.
pub(super) fn say_not_executed() {
    eprintln!("dry run: nothing was changed; add --execute to apply");
}

/// All groups are looked at before the first is deleted.
async fn delete(args: DeleteArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    for id in &args.groups {
        let (group, _) = find(&client, id).await?;
        anyhow::ensure!(
            group.members.is_empty(),
            "group {id} has active members; stop them first"
        );
    }
    for group in &args.groups {
        // Asked first: the topology goes with the group.
        let left = match streams::find(&client, group).await? {
            Some(streams) => streams::left_behind(&client, &streams).await?,
            None => Vec::new(),
        };
        let (sentence, mut value) = if args.execute {
            client.delete_group(group).await?;
            (format!("deleted group {group}"), json!({ "deleted": group }))
        } else {
            let keeping = Keeping::of(&client, group).await?;
            let offsets = keeping.offsets(&client, group).await?.1.len();
            (
                format!("would delete group {group} with {}", counted(offsets, "offset")),
                json!({ "would_delete": group, "offsets": offsets }),
            )
        };
        if !left.is_empty() {
            value["internal_topics"] = json!(left);
            eprintln!(
                "note: the internal topics of group {group} are not deleted, and an application with the \
                 same id would reuse their state; delete them with `gracchus topic delete {}`",
                output::harmless(&left.join(" "))
            );
        }
        output::done(args.cluster.output, &sentence, &value)?;
    }
    if !args.execute {
        say_not_executed();
    }
    Ok(())
}

async fn delete_offsets(args: DeleteOffsetsArgs) -> anyhow::Result<()> {
    let (client, group) = (args.cluster.connect.client().await?, &args.group);
    let scope = BTreeSet::from_iter(reset::scope(&client, &args.topic).await?);
    let keeping = Keeping::of(&client, group).await?;
    let (known, offsets) = keeping.offsets(&client, group).await?;
    let meant = keeping.within(known, &scope)?;
    if meant.is_empty() {
        anyhow::bail!(
            "group {group} has no committed offsets for these partitions; see `gracchus group describe \
             {group}`"
        );
    }
    let mut outcomes = BTreeMap::new();
    if args.execute {
        outcomes = keeping.delete(&client, group, &meant).await?;
    }
    let mut values = Vec::new();
    for key in &meant {
        let offset = offsets.get(key).map(|committed| committed.offset);
        let outcome = match outcomes.get(key) {
            None => "would be deleted".to_owned(),
            Some(Ok(())) => "deleted".to_owned(),
            Some(Err(error)) => format!("kept: {}", error.code.name()),
        };
        let (topic, partition) = (&*key.topic, key.partition);
        values.push(json!({ "topic": topic, "partition": partition, "offset": offset, "outcome": outcome }));
    }
    let columns = ["topic", "partition", "offset", "outcome"];
    output::listed(args.cluster.output, &columns, values)?;
    if !args.execute {
        say_not_executed();
    }
    let all: Result<(), _> = outcomes.into_values().collect();
    all.context("some offsets were not deleted")
}

async fn reset(args: ResetArgs) -> anyhow::Result<()> {
    let target = args.to.target().map_err(Usage)?;
    let client = args.cluster.connect.client().await?;
    if let Some(active) = active_members(&client, &args.group).await {
        anyhow::ensure!(!args.execute, active);
        eprintln!("note: {active}");
    }
    let keeping = match args.share {
        true => Keeping::Shared,
        false => Keeping::of(&client, &args.group).await?,
    };
    let named = reset::scope(&client, &args.topic).await?;
    let mut plan = of_group(&client, &args.group, keeping, named, &target).await?;
    reset::note_time(&mut plan, &target);
    if let Target::Time(time) = &target {
        eprintln!("resetting to {}", Moment(*time).shown());
    }
    for note in plan.notes.iter().chain(&plan.doubt) {
        eprintln!("note: {note}");
    }
    let needs_yes = !args.yes && (plan.doubt.is_some() || plan.is_adjusted);
    if args.execute {
        if needs_yes {
            confirm(&args.group)?;
        }
        keeping
            .set(&client, &args.group, &plan.offsets)
            .await
            .with_context(|| format!("offsets of group {} were not reset", args.group))?;
    }
    let moves = plan.moves();
    let rows = moves.iter().map(|it| {
        vec![
            it.topic.clone(),
            it.partition.to_string(),
            dash(it.before),
            it.offset.to_string(),
        ]
    });
    let columns = [
        "TOPIC",
        "PARTITION",
        "OLD OFFSET",
        if args.execute {
            "NEW OFFSET"
        } else {
            "PLANNED OFFSET"
        },
    ];
    output::found(args.cluster.output, &columns, rows.collect(), &json!(moves))?;
    match (args.execute, needs_yes) {
        (true, _) => eprintln!("reset the offsets of group {}", args.group),
        (false, true) => eprintln!("dry run: nothing was changed; add --execute --yes to apply"),
        (false, false) => say_not_executed(),
    }
    Ok(())
}

/// Asks whether a group is to be moved to where it can hardly be meant to go.
fn confirm(group: &str) -> anyhow::Result<()> {
    if !io::stdin().is_terminal() {
        anyhow::bail!(
            "offsets of group {group} were not reset (see the note above); add --yes to reset them anyway"
        );
    }
    let is_confirmed = super::confirm::ask(&format!("reset the offsets of group {group} anyway?"))?;
    anyhow::ensure!(is_confirmed, "offsets of group {group} were not reset");
    Ok(())
}

/// Why the coordinator would refuse a reset, which it reports only as UNKNOWN_MEMBER_ID. Other errors are left to the reset.
async fn active_members(client: &Client, id: &str) -> Option<String> {
    let (group, _) = find(client, id).await.ok()?;
    let members = counted(group.members.len(), "member");
    (!group.members.is_empty())
        .then(|| format!("group {id} is {} with {members}; stop them first", group.state))
}

/// How many partitions a member has, and what is to become of that.
fn share(member: &GroupMember) -> String {
    /// The epoch of a static member that has closed.
    const AWAY: i32 = -2;
    let held = &member.assignment.partitions;
    match member.target.as_ref().map(|target| &target.partitions) {
        _ if member.assignment.epoch == Some(AWAY) => {
            format!(
                "{} (static member left; assigned until its session expires)",
                held.len()
            )
        }
        Some(target) if target != held => format!("{} (target: {})", held.len(), target.len()),
        _ => held.len().to_string(),
    }
}

/// What a description says before its partitions.
fn head(group: &GroupDescription, lag: i64) -> String {
    let assignor = if group.assignor.is_empty() {
        "none"
    } else {
        &output::harmless(&group.assignor)
    };
    let mut page = format!(
        "group {}: {}, {}, assignor {assignor}, coordinator {} ({}), lag {lag}\n",
        output::harmless(&group.id),
        group.state,
        counted(group.members.len(), "member"),
        group.coordinator.id,
        group.coordinator.address(),
    );
    if let Some((epoch, assigned)) = group.epochs {
        let protocol = &group.protocol_type;
        page += &format!("{protocol} protocol, group epoch {epoch}, assignment epoch {assigned}\n");
    }
    let members = group.members.iter().map(|member| {
        vec![
            member.id.clone(),
            member.client_id.clone(),
            member.host.clone(),
            share(member),
        ]
    });
    if !group.members.is_empty() {
        page += &output::table(&["MEMBER", "CLIENT", "HOST", "PARTITIONS"], members.collect());
    }
    page
}

fn page(described: &GroupDescription, group: &Group) -> String {
    let mut page = head(described, group.lag.unwrap_or(0));
    let clients: BTreeMap<&String, &String> =
        group.members.iter().map(|it| (&it.member, &it.client)).collect();
    let row = |it: &GroupPartition| {
        let mut cells = vec![it.topic.clone(), it.partition.to_string(), dash(it.offset)];
        match &it.members {
            Some(readers) => cells.extend([dash(it.lag), readers.len().to_string()]),
            None => cells.extend([
                dash(it.end),
                dash(it.lag),
                dash(it.member.as_ref().and_then(|id| clients.get(id))),
            ]),
        }
        cells
    };
    let columns: &[&str] = match group.kind.as_str() {
        "share" => &["TOPIC", "PARTITION", "START OFFSET", "LAG", "MEMBERS"],
        _ => &["TOPIC", "PARTITION", "OFFSET", "END OFFSET", "LAG", "CLIENT"],
    };
    if !group.partitions.is_empty() {
        page += &output::table(columns, group.partitions.iter().map(row).collect());
    }
    page + &tasks(group)
}

/// The topology of a streams group, its members' tasks, and why it is not ready; nothing of another group.
fn tasks(group: &Group) -> String {
    let Some(parts) = &group.subtopologies else {
        return String::new();
    };
    let cell = |words: &[String]| output::or_dash(words.join(" "));
    let rows = parts
        .iter()
        .map(|(id, part)| vec![id.clone(), cell(&part.reads), cell(&part.changelogs)]);
    let mut page = output::table(&["SUBTOPOLOGY", "SOURCE TOPICS", "CHANGELOGS"], rows.collect());
    let rows = group.members.iter().filter_map(|it| {
        let tasks = it.tasks.as_ref()?;
        let mut cells = vec![
            it.member.clone(),
            it.process.clone()?,
            cell(it.endpoint.as_slice()),
        ];
        cells.extend([&tasks.active, &tasks.standby, &tasks.warmup].map(|names| cell(names)));
        Some(cells)
    });
    let rows: Vec<Vec<String>> = rows.collect();
    if !rows.is_empty() {
        page += &output::table(
            &["MEMBER", "PROCESS", "ENDPOINT", "ACTIVE", "STANDBY", "WARMUP"],
            rows,
        );
    }
    page.extend(group.not_ready.as_ref().map(|why| format!("not ready: {why}\n")));
    page
}
