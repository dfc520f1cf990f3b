//! `gracchus partition move` and `moves`: partitions go to other brokers and log directories.
//!
//! The cluster does the work, and throttles it. These commands ask for it and look on: whenever they end, it goes on.

pub mod places;
pub mod placing;
pub mod plan;
mod running;
pub(crate) mod throttles;
mod wish;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use clap::Args;
use client::{Client, FactorChange};
use gracchus_terminal::bar::size;
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, Format};
use gracchus_terminal::signals::until_signal;
use model::{ErrorCode, TopicPartition, counted};
use serde_json::json;
use views::ids;
use views::moves::{Disks, Moves, Moving, look, serving};
use views::partitions::{described, topics_of};

use crate::connect::ClusterArgs;
use places::{disks_of, send_to_dirs};
use plan::{Assignment, Plan};
use wish::Wish;

/// For how long brokers may lag behind what the controller has decided.
const HEARSAY: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(200);

const GOES_ON: &str = "the reassignments continue in the cluster: follow them with `gracchus partition moves --wait`, or \
     cancel a topic's with `gracchus partition move TOPIC --cancel`";

#[derive(Debug, Args)]
pub struct MoveArgs {
    #[command(flatten)]
    wish: Wish,
    /// Only show the planned reassignments; with `-o json`, as a file for --plan
    #[arg(long)]
    dry_run: bool,
    /// Cancel the reassignments of these partitions and keep their original replicas
    #[arg(long, conflicts_with = "where")]
    cancel: bool,
    /// Return as soon as the reassignments have started
    #[arg(long, conflicts_with_all = ["dry_run", "cancel"])]
    no_wait: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct MovesArgs {
    /// Wait until all reassignments complete
    #[arg(short, long)]
    wait: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run_move(args: MoveArgs) -> anyhow::Result<()> {
    if !args.cancel && !args.wish.has_target() {
        let text =
            "one of --to, --replication-factor, --min-replication-factor, --log-dir or --cancel is required";
        return Err(Usage(text.to_owned()).into());
    }
    let (client, format) = (args.cluster.connect.client().await?, args.cluster.output);
    if args.cancel {
        return cancel(&client, &args).await;
    }
    let (current, plan) = args.wish.plan(&client).await?;
    let changes = changes(&current, &plan);
    if args.dry_run {
        return show(format, &current, &changes);
    }
    begin(&client, &current, &changes).await?;
    let names: Vec<String> = changes.replicas.keys().map(ToString::to_string).collect();
    let count = counted(names.len(), "partition");
    if args.no_wait {
        let sentence = format!("started reassigning {count}; see `gracchus partition moves` for progress");
        return output::done(format, &sentence, &json!({ "moving": names }));
    }
    // Also those that an earlier call has sent on the same way.
    let bytes = until_signal(arrive(&client, &plan, format), GOES_ON).await?;
    let sentence = match (names.is_empty(), bytes) {
        (true, _) => "all partitions have the requested assignment".to_owned(),
        (false, 0) => format!("reassigned {count}"),
        (false, _) => format!("reassigned {count}, {}", size(bytes)),
    };
    output::done(format, &sentence, &json!({ "moved": names }))
}

/// What of a plan is not so already.
fn changes(current: &Assignment, plan: &Plan) -> Plan {
    let mut changes = plan.clone();
    changes.replicas.retain(|partition, replicas| {
        let has_dir = |broker: &i32| plan.dirs.contains_key(&(*broker, partition.clone()));
        current.get(partition) != Some(&*replicas) || replicas.iter().any(has_dir)
    });
    changes
}

fn show(format: Format, current: &Assignment, changes: &Plan) -> anyhow::Result<()> {
    if format == Format::Json {
        return output::line(&changes.json());
    }
    let row = |(partition, replicas): (&TopicPartition, &Vec<i32>)| {
        let place = |broker: &i32| match changes.dirs.get(&(*broker, partition.clone())) {
            Some(path) => format!("{broker}:{path}"),
            None => broker.to_string(),
        };
        let places: Vec<String> = replicas.iter().map(place).collect();
        let from = current.get(partition).map(|it| ids(it)).unwrap_or_default();
        vec![partition.to_string(), from, places.join(",")]
    };
    let rows: Vec<Vec<String>> = changes.replicas.iter().map(row).collect();
    let count = counted(rows.len(), "partition");
    if !rows.is_empty() {
        output::text(&output::table(&["PARTITION", "FROM", "TO"], rows))?;
    }
    output::line(&format!("dry run: {count} would be reassigned"))
}

async fn begin(client: &Client, current: &Assignment, changes: &Plan) -> anyhow::Result<()> {
    // A broker that hears of the directory first makes a new replica there, and need not copy it twice.
    let mut pending = changes.dirs.clone();
    send_to_dirs(client, &mut pending).await?;
    let mut targets = BTreeMap::new();
    for (partition, replicas) in &changes.replicas {
        if current.get(partition) != Some(replicas) {
            targets.insert(partition.clone(), Some(replicas.clone()));
        }
    }
    reassign(client, &targets).await?;
    let deadline = Instant::now() + HEARSAY;
    while let Some(((broker, partition), path)) = pending.first_key_value() {
        anyhow::ensure!(
            Instant::now() < deadline,
            "broker {broker} has no replica of {partition} yet to move to {path}; retry once it has one"
        );
        tokio::time::sleep(PAUSE).await;
        send_to_dirs(client, &mut pending).await?;
    }
    Ok(())
}

/// Fails with all that the controller has refused.
async fn reassign(
    client: &Client,
    targets: &BTreeMap<TopicPartition, Option<Vec<i32>>>,
) -> anyhow::Result<()> {
    if targets.is_empty() {
        return Ok(());
    }
    let outcomes = client
        .alter_partition_reassignments(targets, FactorChange::Allow)
        .await?;
    let mut lines = Vec::new();
    for (partition, outcome) in &outcomes {
        match outcome {
            // It ended before it could be cancelled, or an answer was lost.
            Err(error) if error.code == ErrorCode::NoReassignmentInProgress => {}
            Err(error) => lines.push(format!("{partition}: {error}")),
            Ok(()) => {}
        }
    }
    anyhow::ensure!(
        lines.is_empty(),
        "reassignment rejected for {} of {}:\n  {}",
        lines.len(),
        counted(outcomes.len(), "partition"),
        lines.join("\n  ")
    );
    Ok(())
}

/// Waits until the partitions are where a plan has them; the bytes that were seen to be copied.
async fn arrive(client: &Client, plan: &Plan, format: Format) -> anyhow::Result<u64> {
    let all = plan.partitions();
    let bytes = running::wait(client, Some(&all), format).await?;
    let mut deadline = Instant::now() + HEARSAY;
    while let Some(astray) = astray(client, plan).await? {
        anyhow::ensure!(
            Instant::now() < deadline,
            "{astray}: the reassignment was cancelled, replaced or failed; check the broker logs"
        );
        tokio::time::sleep(PAUSE).await;
        // A broker that did not answer may have had a copy under way.
        if !look(client, Some(&all)).await?.is_empty() {
            running::wait(client, Some(&all), format).await?;
            deadline = Instant::now() + HEARSAY;
        }
    }
    Ok(bytes)
}

/// The first partition that is not where a plan has it, in words. One that was deleted is nowhere.
async fn astray(client: &Client, plan: &Plan) -> anyhow::Result<Option<String>> {
    let all = plan.partitions();
    let found = described(client, topics_of(&all)).await?;
    for (partition, replicas) in &plan.replicas {
        if let Some(state) = found.get(partition).filter(|it| it.replicas != *replicas) {
            let (is, wanted) = (ids(&state.replicas), ids(replicas));
            return Ok(Some(format!("{partition} has replicas {is}, expected {wanted}")));
        }
    }
    let disks = disks_of(client, plan).await?;
    for ((broker, partition), path) in &plan.dirs {
        let is_there = disks
            .current(*broker, partition)
            .is_some_and(|(dir, _)| dir.path == *path);
        if !is_there && found.contains_key(partition) {
            return Ok(Some(format!("{partition} is not in {path} on broker {broker}")));
        }
    }
    Ok(None)
}

async fn cancel(client: &Client, args: &MoveArgs) -> anyhow::Result<()> {
    let (found, _) = args.wish.partitions(client).await?;
    let chosen: Vec<TopicPartition> = found.into_keys().collect();
    let moving = client.list_partition_reassignments(Some(&chosen)).await?;
    let disks = Disks::of(client, &serving(client).await?, Some(&chosen)).await?;
    let mut back = disks.leaving();
    let mut ended: Vec<&TopicPartition> = moving.keys().chain(back.keys().map(|(_, it)| it)).collect();
    ended.sort();
    ended.dedup();
    let names: Vec<String> = ended.iter().map(ToString::to_string).collect();
    if !args.dry_run {
        send_to_dirs(client, &mut back).await?;
        let targets: BTreeMap<_, _> = moving.into_keys().map(|it| (it, None)).collect();
        reassign(client, &targets).await?;
    }
    let sentence = match (names.is_empty(), args.dry_run) {
        (true, _) => "none of these partitions is being reassigned".to_owned(),
        (false, true) => format!("would cancel the reassignment of {}", names.join(", ")),
        (false, false) => format!("cancelled the reassignment of {}", names.join(", ")),
    };
    let json = json!({ "cancelled": names, "dry_run": args.dry_run });
    output::done(args.cluster.output, &sentence, &json)
}

pub(crate) async fn run_moves(args: MovesArgs) -> anyhow::Result<()> {
    let (client, format) = (args.cluster.connect.client().await?, args.cluster.output);
    let moves = match args.wait {
        true => {
            let waiting = async { anyhow::Ok(running::wait(&client, None, format).await?) };
            until_signal(waiting, GOES_ON).await?;
            Moves::new()
        }
        false => look(&client, None).await?,
    };
    if moves.is_empty() {
        return output::done(format, "no reassignments in progress", &json!([]));
    }
    let json = views::moves::views(&moves);
    let columns = ["PARTITION", "FROM", "TO", "COPIED", "SIZE", "BLOCKED BY"];
    output::found(
        format,
        &columns,
        moves.iter().map(move_row).collect(),
        &json!(json),
    )?;
    if format == Format::Table {
        for hint in running::hints(&client, &moves).await {
            eprintln!("{}", output::harmless(&hint));
        }
    }
    Ok(())
}

fn move_row((partition, it): (&TopicPartition, &Moving)) -> Vec<String> {
    let (mut from, mut to) = (Vec::new(), Vec::new());
    if let Some(brokers) = &it.brokers {
        from.push(ids(&brokers.origin()));
        to.push(ids(&brokers.target()));
    }
    for dir in &it.dirs {
        from.push(format!("{}:{}", dir.broker, dir.from));
        to.push(format!("{}:{}", dir.broker, dir.to));
    }
    vec![
        partition.to_string(),
        from.join(" "),
        to.join(" "),
        size(it.copied),
        size(it.bytes),
        it.obstacle.clone().unwrap_or_else(|| "-".to_owned()),
    ]
}
