//! `gracchus group`: list, describe, and the changes, which show their plan unless told to execute it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal as _};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use client::{Client, ClientError, CommittedOffset, GroupDescription, GroupMember, ListedGroup, OffsetSpec};
use model::{TopicPartition, counted};
use serde_json::json;

use super::partitions;
use super::share_group::{self, Keeping};
use super::streams_group;
use crate::args::Format;
use crate::commands::reset::{self, Target};
use crate::commands::topic::ClusterArgs;
use crate::failure::Usage;
use crate::output::{self, dash};

#[derive(Debug, Subcommand)]
pub(crate) enum GroupCommand {
    /// Name all groups
    List(ListArgs),
    /// Show a group's members, and how far it is in each partition
    Describe(DescribeArgs),
    /// Move a group that has no members to other offsets: shows the plan, and --execute does it
    #[command(visible_alias = "reset")]
    ResetOffsets(ResetArgs),
    /// Delete groups that have no members, with their offsets: shows the plan, and --execute does it
    Delete(DeleteArgs),
    /// Delete a group's offsets of topics that it reads no more: shows the plan, and --execute does it
    DeleteOffsets(DeleteOffsetsArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// Only groups in this state, such as stable or empty; may be given several times
    #[arg(long)]
    state: Vec<String>,
    /// Only groups of this type; may be given several times
    #[arg(long = "type", value_name = "TYPE", ignore_case = true, value_parser = ["classic", "consumer", "share", "streams"])]
    types: Vec<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DescribeArgs {
    /// The groups' ids
    #[arg(required = true)]
    groups: Vec<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ResetArgs {
    /// The group's id
    group: String,
    /// A topic, or some of its partitions as TOPIC:0,1; may be given several times [default: all partitions of the
    /// topics that it has offsets of; of a streams group, of its source topics]
    #[arg(short, long)]
    topic: Vec<String>,
    /// earliest, latest, an offset, +N or -N to move, or a time: -15m, 14:30, 2026-12-17T14:30, @SECONDS
    #[arg(long, value_name = "WHERE", allow_hyphen_values = true)]
    to: String,
    /// Make a share group, where there is no group of this id yet
    #[arg(long)]
    share: bool,
    /// With --execute: move it without asking, even to where no records are
    #[arg(short, long)]
    yes: bool,
    /// Set the offsets, instead of only showing them
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    /// The groups' ids
    #[arg(required = true)]
    groups: Vec<String>,
    /// Delete them, instead of only showing what would go
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DeleteOffsetsArgs {
    /// The group's id
    group: String,
    /// A topic, or some of its partitions as TOPIC:0,1; may be given several times
    #[arg(short, long, required = true)]
    topic: Vec<String>,
    /// Delete the offsets, instead of only showing them
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(command: GroupCommand) -> anyhow::Result<()> {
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
        return output::line("there are no such groups; `gracchus consume TOPIC --group NAME` makes one");
    }
    let mut lags = lags(&client, &groups).await?;
    for group in groups.iter().filter(|group| group.group_type == "share") {
        let lag = client
            .share_offsets(&group.id)
            .await
            .ok()
            .as_ref()
            .and_then(share_group::lag);
        lags.extend(lag.map(|lag| (group.id.clone(), lag)));
    }
    let lag = |group: &ListedGroup| lags.get(&group.id).copied();
    let values = groups.iter().map(|group| {
        json!({
            "group": group.id,
            "type": group.group_type,
            "state": group.state,
            "protocol_type": group.protocol_type,
            "lag": lag(group),
        })
    });
    let columns = ["group", "type", "state", "lag"];
    output::listed(args.cluster.output, &columns, values.collect())
}

/// How many records each group has still to read, of the topics that it committed an offset of or that its topology reads:
/// of a partition without an offset, all there are. The ends of all partitions are asked for once, however many groups read
/// them.
pub(super) async fn lags(
    client: &Client,
    groups: &[ListedGroup],
) -> Result<BTreeMap<String, i64>, ClientError> {
    let ids: Vec<String> = groups.iter().map(|group| group.id.clone()).collect();
    let mut committed = client.committed_offsets_of(&ids).await?;
    let mut inputs = BTreeMap::new();
    for group in groups.iter().filter(|group| group.group_type == "streams") {
        if let Some(streams) = streams_group::find(client, &group.id).await? {
            inputs.insert(&group.id, streams_group::inputs(client, &streams).await?);
        }
    }
    committed.retain(|group, offsets| !offsets.is_empty() || inputs.contains_key(group));
    let read: BTreeSet<&TopicPartition> = committed.values().flat_map(BTreeMap::keys).collect();
    let read: Vec<TopicPartition> = read.into_iter().cloned().collect();
    let ends = partitions::offsets(client, &read, OffsetSpec::Latest).await?;
    let lag = |(partition, committed): (&TopicPartition, &CommittedOffset)| {
        Some(partitions::offset(&ends, partition)? - committed.offset)
    };
    let mut unread = Vec::new();
    for (group, offsets) in &committed {
        let inputs = inputs.remove(group).unwrap_or_default();
        unread.push(without_offset(client, offsets.keys().collect(), inputs).await?);
    }
    let bounds = partitions::bounds(client, &Vec::from_iter(BTreeSet::from_iter(unread.concat()))).await?;
    let held = |partition: &TopicPartition| bounds.get(partition).map(|(start, end)| end - start);
    let lags = committed.iter().zip(&unread).map(|((group, offsets), unread)| {
        let lags = offsets
            .iter()
            .filter_map(lag)
            .chain(unread.iter().filter_map(held));
        (group.clone(), lags.sum())
    });
    Ok(lags.collect())
}

/// The partitions that a group has no offset of: among its inputs, and in the topics that it has others of.
async fn without_offset(
    client: &Client,
    read: BTreeSet<&TopicPartition>,
    inputs: Vec<TopicPartition>,
) -> Result<Vec<TopicPartition>, ClientError> {
    let mut unread = BTreeSet::from_iter(partitions::others(client, read.iter().copied()).await?);
    unread.extend(inputs.into_iter().filter(|partition| !read.contains(partition)));
    Ok(Vec::from_iter(unread))
}

async fn describe(args: DescribeArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let mut pages = Vec::new();
    let mut values = Vec::new();
    let mut failed = None;
    for id in &args.groups {
        match describe_one(&client, id).await {
            Ok((page, value)) => {
                pages.push(page);
                values.push(value);
            }
            // The others are shown all the same.
            Err(error) => failed = failed.or(Some(error)),
        }
    }
    output::either(args.cluster.output, &pages.join("\n"), &values.into())?;
    failed.map_or(Ok(()), |error| Err(error.into()))
}

/// A group as text and as JSON.
async fn describe_one(client: &Client, id: &str) -> Result<(String, serde_json::Value), ClientError> {
    let (group, keeping) = find(client, id).await?;
    if keeping == Keeping::Shared {
        return share_group::describe(client, &group).await;
    }
    let mut states = partition_states(client, &group).await?;
    let (mut streams, mut inputs) = (None, Vec::new());
    if group.protocol_type == "streams" {
        inputs =
            streams_group::inputs(client, streams.insert(client.describe_streams_group(id).await?)).await?;
    }
    add_unread(client, &mut states, inputs).await?;
    let (mut page, mut value) = (
        page(&group, &states),
        group_json(&group, partitions_json(&states)),
    );
    if let Some(streams) = &streams {
        streams_group::add_tasks(streams, &mut page, &mut value);
        streams_group::add_hindrance(client, streams, &mut page, &mut value).await?;
    }
    Ok((page, value))
}

/// A group of any kind.
async fn find(client: &Client, id: &str) -> Result<(GroupDescription, Keeping), ClientError> {
    Ok(match share_group::find(client, id).await? {
        Some(group) => (group, Keeping::Shared),
        None => (
            client.describe_group(id).await.and_then(existing)?,
            Keeping::Committed,
        ),
    })
}

/// Adds the partitions without an offset: of its inputs, and of the topics that a group has offsets of, such as a topic got
/// since.
async fn add_unread(
    client: &Client,
    states: &mut Vec<PartitionState>,
    inputs: Vec<TopicPartition>,
) -> Result<(), ClientError> {
    let read = states.iter().filter(|state| state.committed.is_some());
    let unread = without_offset(client, read.map(|state| &state.partition).collect(), inputs).await?;
    let bounds = partitions::bounds(client, &unread).await?;
    let assigned: BTreeSet<TopicPartition> = states.iter().map(|state| state.partition.clone()).collect();
    for partition in unread
        .into_iter()
        .filter(|partition| !assigned.contains(partition))
    {
        states.push(PartitionState::new(partition, None, None));
    }
    for state in states {
        if let Some((start, end)) = bounds.get(&state.partition) {
            (state.start, state.end) = (Some(*start), Some(*end));
        }
    }
    Ok(())
}

/// A classic group that does not exist is answered as a dead one.
pub(crate) fn existing(group: GroupDescription) -> Result<GroupDescription, ClientError> {
    if group.state != "Dead" {
        return Ok(group);
    }
    Err(ClientError::Broker {
        what: format!("group `{}`", group.id).into(),
        error: model::ErrorCode::GroupIdNotFound.into(),
    })
}

/// Ends a command that has only shown its plan.
pub(super) fn say_not_executed() {
    eprintln!("nothing was changed; the same command with --execute does it");
}

/// All groups are looked at before the first is deleted.
async fn delete(args: DeleteArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    for id in &args.groups {
        let (group, _) = find(&client, id).await?;
        anyhow::ensure!(
            group.members.is_empty(),
            "group {id} has members; stop them first"
        );
    }
    for group in &args.groups {
        // Asked first: the topology goes with the group.
        let left = match streams_group::find(&client, group).await? {
            Some(streams) => streams_group::left_behind(&client, &streams).await?,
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
                "note: the internal topics of {group} stay, and an application of that name would go on with their state; \
                 `gracchus topic delete {}` deletes them",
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
        anyhow::bail!("group {group} has no offsets there; `gracchus group describe {group}` shows its own");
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
    all.context("some offsets were kept")
}

/// Where a group would be moved to, and where it is.
async fn plan_reset(
    client: &Client,
    args: &ResetArgs,
    keeping: Keeping,
    target: &Target,
) -> anyhow::Result<(reset::Plan, BTreeMap<TopicPartition, CommittedOffset>)> {
    let (known, committed) = keeping.offsets(client, &args.group).await?;
    let streams = streams_group::find(client, &args.group).await?;
    let partitions = match &streams {
        _ if !args.topic.is_empty() => reset::scope(client, &args.topic).await?,
        Some(streams) if !streams.subtopologies.is_empty() => streams_group::sources(client, streams).await?,
        _ => {
            let others = partitions::others(client, &known).await?;
            known.into_iter().chain(others).collect()
        }
    };
    if partitions.is_empty() {
        anyhow::bail!(
            "group {} has no offsets; --topic says where it is to get some",
            args.group
        );
    }
    let mut plan = reset::plan(client, &partitions, &committed, target).await?;
    if let Some(streams) = &streams {
        plan.notes
            .extend(streams_group::notes_on_moving(streams, &partitions));
    }
    if keeping == Keeping::Shared {
        share_group::note_repeats(client, &args.group, &mut plan).await?;
    }
    Ok((plan, committed))
}

async fn reset(args: ResetArgs) -> anyhow::Result<()> {
    let target = Target::parse(&args.to).map_err(Usage)?;
    let client = args.cluster.connect.client().await?;
    let keeping = match args.share {
        true => Keeping::Shared,
        false => Keeping::of(&client, &args.group).await?,
    };
    let (plan, committed) = plan_reset(&client, &args, keeping, &target).await?;
    if let Target::Time(time) = &target {
        eprintln!("to {}", time.shown());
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
            .with_context(|| format!("group {} was not moved", args.group))?;
    }
    let rows = plan.offsets.iter().map(|(partition, offset)| {
        let before = committed.get(partition).map(|committed| committed.offset);
        vec![
            partition.topic.to_string(),
            partition.partition.to_string(),
            dash(before),
            offset.to_string(),
        ]
    });
    let values = plan
        .offsets
        .iter()
        .map(|(partition, offset)| json!({ "topic": &*partition.topic, "partition": partition.partition, "offset": offset }));
    let columns = [
        "TOPIC",
        "PARTITION",
        "BEFORE",
        if args.execute { "NOW" } else { "WOULD BE" },
    ];
    output::found(args.cluster.output, &columns, rows.collect(), &values.collect())?;
    match (args.execute, needs_yes) {
        (true, _) => eprintln!("moved group {}", args.group),
        (false, true) => eprintln!("nothing was changed; the same command with --execute --yes does it"),
        (false, false) => say_not_executed(),
    }
    Ok(())
}

/// Asks whether a group is to be moved to where it can hardly be meant to go.
fn confirm(group: &str) -> anyhow::Result<()> {
    if !io::stdin().is_terminal() {
        anyhow::bail!(
            "group {group} was not moved, since that can hardly be meant; --yes moves it all the same"
        );
    }
    eprint!("move group {group} all the same? [y/N] ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => anyhow::bail!("group {group} was not moved"),
    }
}

/// How far a group is in a partition, and who reads it.
#[derive(Clone, Debug)]
pub(crate) struct PartitionState {
    pub(crate) partition: TopicPartition,
    pub(crate) committed: Option<CommittedOffset>,
    /// The first offset of a partition without a committed one, where its records count as unread.
    pub(crate) start: Option<i64>,
    /// The end of the partition; `None` where it could not be found out.
    pub(crate) end: Option<i64>,
    pub(crate) member: Option<GroupMember>,
}

impl PartitionState {
    fn new(
        partition: TopicPartition,
        committed: Option<CommittedOffset>,
        member: Option<GroupMember>,
    ) -> Self {
        PartitionState {
            partition,
            committed,
            start: None,
            end: None,
            member,
        }
    }

    /// The offset that is committed.
    pub(crate) fn offset(&self) -> Option<i64> {
        Some(self.committed.as_ref()?.offset)
    }

    /// The leader epoch that is committed with it.
    pub(crate) fn leader_epoch(&self) -> Option<i32> {
        Some(self.committed.as_ref()?.leader_epoch).filter(|epoch| *epoch >= 0)
    }

    /// How many records are still to be read.
    pub(crate) fn lag(&self) -> Option<i64> {
        Some(self.end? - self.offset().or(self.start)?)
    }
}

/// The partitions of a group: those of the members with the most first, then those that only have an offset.
pub(crate) async fn partition_states(
    client: &Client,
    group: &GroupDescription,
) -> Result<Vec<PartitionState>, ClientError> {
    let mut committed = client.committed_offsets(&group.id).await?;
    let mut members: Vec<&GroupMember> = group.members.iter().collect();
    members.sort_by_key(|member| std::cmp::Reverse(member.assignment.partitions.len()));
    let mut states = Vec::new();
    for member in members {
        for partition in &member.assignment.partitions {
            let offset = committed.remove(partition);
            states.push(PartitionState::new(
                partition.clone(),
                offset,
                Some(member.clone()),
            ));
        }
    }
    for (partition, offset) in committed {
        states.push(PartitionState::new(partition, Some(offset), None));
    }
    let all: Vec<_> = states.iter().map(|state| state.partition.clone()).collect();
    let ends = partitions::offsets(client, &all, OffsetSpec::Latest).await?;
    for state in &mut states {
        state.end = partitions::offset(&ends, &state.partition);
    }
    Ok(states)
}

/// How many partitions a member has, and what is to become of that.
fn share(member: &GroupMember) -> String {
    /// The epoch of a static member that has closed.
    const AWAY: i32 = -2;
    let held = &member.assignment.partitions;
    match member.target.as_ref().map(|target| &target.partitions) {
        _ if member.assignment.epoch == Some(AWAY) => {
            format!("{} (away; kept until its session ends)", held.len())
        }
        Some(target) if target != held => format!("{} (moving to {})", held.len(), target.len()),
        _ => held.len().to_string(),
    }
}

/// What a description says before its partitions.
pub(super) fn head(group: &GroupDescription, lag: i64) -> String {
    let assignor = if group.assignor.is_empty() {
        "none yet"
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
        page += &format!("{protocol} protocol, epoch {epoch}, assigned for epoch {assigned}\n");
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

fn page(group: &GroupDescription, states: &[PartitionState]) -> String {
    let mut page = head(group, states.iter().filter_map(PartitionState::lag).sum());
    let rows = states.iter().map(|state| {
        vec![
            state.partition.topic.to_string(),
            state.partition.partition.to_string(),
            dash(state.offset()),
            dash(state.end),
            dash(state.lag()),
            dash(state.member.as_ref().map(|member| &member.client_id)),
        ]
    });
    if !states.is_empty() {
        page += &output::table(
            &["TOPIC", "PARTITION", "OFFSET", "END", "LAG", "READ BY"],
            rows.collect(),
        );
    }
    page
}

pub(super) fn group_json(group: &GroupDescription, partitions: Vec<serde_json::Value>) -> serde_json::Value {
    let member = |member: &GroupMember| {
        let partitions = member.assignment.partitions.iter().map(ToString::to_string);
        json!({
            "member": member.id,
            "instance": member.instance_id,
            "client": member.client_id,
            "host": member.host,
            "partitions": partitions.collect::<Vec<_>>(),
        })
    };
    let members: Vec<_> = group.members.iter().map(member).collect();
    json!({
        "group": group.id,
        "state": group.state,
        "assignor": group.assignor,
        "coordinator": group.coordinator.id,
        "members": members,
        "partitions": partitions,
    })
}

fn partitions_json(states: &[PartitionState]) -> Vec<serde_json::Value> {
    states
        .iter()
        .map(|state| {
            json!({
                "topic": &*state.partition.topic,
                "partition": state.partition.partition,
                "offset": state.offset(),
                "end": state.end,
                "lag": state.lag(),
                "member": state.member.as_ref().map(|member| &member.id),
            })
        })
        .collect()
}
