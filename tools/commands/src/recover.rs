//! `gracchus quorum recover`: a cluster goes on whose majority of controllers is lost. Without `--execute` it only tells.

use std::path::PathBuf;
use std::sync::Arc;

use broker::lost_majority::{self, EPOCH_LEAP, Generation, LogCopy, Recovery, Survivor};
use clap::Args;
use gracchus_terminal::output;
use model::BrokerId;
use storage::{Disk, RealDisk};

use crate::clock::now_ms;
use crate::node_config::node_config;

/// Topics or partitions that are named in one line.
const NAMED: usize = 20;

const DRY_RUN: &str = "Dry run: nothing was changed. Add --execute to apply.";

#[derive(Debug, Args)]
pub struct RecoverArgs {
    /// The server.properties of a stopped controller or broker on this machine; repeatable
    #[arg(short, long, value_name = "FILE", required = true)]
    config: Vec<PathBuf>,
    /// Directory with a copy of another node's meta.properties and `__cluster_metadata-0`, to compare and
    /// recover from; repeatable
    #[arg(long, value_name = "DIR")]
    copy: Vec<PathBuf>,
    /// Node whose metadata log to recover from [default: the most complete]
    #[arg(long, value_name = "NODE")]
    from: Option<i32>,
    /// Controller that becomes the only voter [default: the --from node, else the first controller]
    #[arg(long, value_name = "NODE")]
    voter: Option<i32>,
    /// Join the nodes to a quorum recovered on another machine; use the value printed there
    #[arg(long, value_name = "GENERATION", conflicts_with_all = ["copy", "from", "voter"])]
    join: Option<Generation>,
    /// Apply the recovery [default: dry run]
    #[arg(long)]
    execute: bool,
}

pub(crate) fn run(args: &RecoverArgs) -> anyhow::Result<()> {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let mut survivors = Vec::new();
    for file in &args.config {
        survivors.push(Survivor::of_node(&disk, node_config(file, &[])?)?);
    }
    for folder in &args.copy {
        survivors.push(Survivor::of_copy(&disk, folder)?);
    }
    lost_majority::check_together(&survivors)?;
    output::text(&holdings(&survivors))?;
    match &args.join {
        Some(generation) => join(args, &survivors, generation),
        None => recover(args, &survivors),
    }
}

fn recover(args: &RecoverArgs, survivors: &[Survivor]) -> anyhow::Result<()> {
    let best = lost_majority::best(survivors).unwrap_or(BrokerId::NONE);
    output::line(&format!("Node {best} has the most complete log."))?;
    let from = args.from.map_or(best, BrokerId);
    let recovery = lost_majority::plan(survivors, from, args.voter.map(BrokerId))?;
    output::text(&consequences(&recovery, survivors))?;
    if !args.execute {
        return output::line(DRY_RUN);
    }
    let generation = &recovery.generation;
    let here = || survivors.iter().filter(|survivor| survivor.config.is_some());
    let is_voter = |survivor: &&Survivor| survivor.copy.node.0 == generation.voter.id;
    // The voter first: from then on it has all that the source has, should this command have to be given again.
    let mut done = Vec::new();
    for voter in here().filter(is_voter) {
        done.push(told(
            voter,
            "is now the only voter",
            voter.lead(&recovery, now_ms())?,
        ));
    }
    for other in here().filter(|survivor| !is_voter(survivor)) {
        done.push(told(other, "has joined", other.join(generation, now_ms())?));
    }
    output::line(&format!(
        "{}\nBefore restarting any other node of the cluster, run on that node:\n  gracchus quorum recover \
         --config FILE --join {generation} --execute\nThen start the nodes, and add voters with `gracchus \
         quorum add`.",
        done.join("\n")
    ))
}

fn join(args: &RecoverArgs, survivors: &[Survivor], generation: &Generation) -> anyhow::Result<()> {
    for survivor in survivors {
        survivor.check_join(generation)?;
    }
    for survivor in survivors {
        let copy = &survivor.copy;
        if survivor.is_of(generation) {
            output::line(&format!("Node {} has already joined.", copy.node))?;
            continue;
        }
        if copy.rank() > (generation.number.saturating_sub(1), generation.from) {
            output::line(&format!(
                "The log of node {} is ahead of the recovered log, which ended at offset {} in epoch {}. \
                 Its later entries are lost: partitions of topics unknown to the cluster are kept as \
                 -stray, and records that the new leaders lack are truncated. Back up its directories first \
                 if you need them.",
                copy.node, generation.from.offset, generation.from.epoch
            ))?;
        }
        if args.execute {
            output::line(&told(
                survivor,
                "has joined",
                survivor.join(generation, now_ms())?,
            ))?;
        }
    }
    output::line(match args.execute {
        true => "Start the nodes: they will fetch the metadata and keep their partitions.",
        false => DRY_RUN,
    })
}

fn told(survivor: &Survivor, what: &str, kept: Option<PathBuf>) -> String {
    let kept = kept.map(|kept| format!("; its old log is kept in {}", kept.display()));
    format!("Node {} {what}{}.", survivor.copy.node, kept.unwrap_or_default())
}

/// What each log holds.
fn holdings(survivors: &[Survivor]) -> String {
    let row = |survivor: &Survivor| {
        let copy = &survivor.copy;
        let voters = output::joined(copy.voters.iter().map(|voter| voter.id), ",");
        let role = match &survivor.config {
            Some(config) if config.roles.is_controller() => "controller",
            Some(_) => "broker",
            None => "copy",
        };
        vec![
            copy.node.to_string(),
            role.to_owned(),
            copy.rank().0.to_string(),
            copy.end.epoch.to_string(),
            copy.end.offset.to_string(),
            output::dash(copy.snapshot.map(|id| id.end_offset)),
            output::or_dash(voters),
            copy.image.topics.len().to_string(),
            survivor.path().display().to_string(),
        ]
    };
    let columns = [
        "NODE",
        "ROLE",
        "RECOVERIES",
        "EPOCH",
        "END OFFSET",
        "SNAPSHOT",
        "VOTERS",
        "TOPICS",
        "DIRECTORY",
    ];
    let mut text = output::table(&columns, survivors.iter().map(row).collect());
    for copy in survivors.iter().map(|survivor| &survivor.copy) {
        for damage in &copy.damage {
            text += &format!("The log of node {} is corrupt: {damage}\n", copy.node);
        }
    }
    text + "Logs are ranked by recoveries, then epoch, then end offset. Everything in a snapshot is \
         committed.\n\n"
}

/// What a recovery does, and what may be lost by it.
fn consequences(recovery: &Recovery, survivors: &[Survivor]) -> String {
    let (generation, image) = (&recovery.generation, &recovery.image);
    let (source, from, voter) = (recovery.source, generation.from, generation.voter.id);
    let mut lines = vec![
        format!("node {voter} becomes the only voter; all other nodes stay fenced until they join"),
        format!(
            "the log of node {source} is treated as committed up to offset {}",
            from.offset
        ),
        "later changes that only the lost controllers had are lost: new topics, configurations, users, \
         ACLs, leader changes"
            .to_owned(),
        format!(
            "epochs advance by {EPOCH_LEAP}, and producer ids and broker epochs also skip ahead, so that \
             none is reused"
        ),
    ];
    let copies = || survivors.iter().map(|survivor| &survivor.copy);
    let newest = copies().map(|copy: &LogCopy| copy.epoch).max();
    if let Some(epoch) = newest.filter(|epoch| *epoch > from.epoch) {
        lines.push(format!(
            "epoch {epoch} was seen, but the log ends in epoch {}: a later leader may have written more",
            from.epoch
        ));
    }
    let unseen = image
        .cluster
        .brokers()
        .filter(|broker| copies().all(|copy| copy.node != broker.id));
    let unseen: Vec<String> = unseen.map(|broker| broker.id.to_string()).collect();
    let lost: Vec<String> = recovery.lost_topics.iter().map(ToString::to_string).collect();
    for (what, names) in [
        (
            "check the metadata logs of these brokers first, if available, as one may be more complete",
            &unseen,
        ),
        (
            "these topics are lost although another log has them; brokers keep their directories as -stray",
            &lost,
        ),
        (
            "these partitions stay offline until other brokers return or an unclean leader election is run",
            &recovery.waiting,
        ),
    ] {
        if !names.is_empty() {
            let named: Vec<&str> = names.iter().take(NAMED).map(String::as_str).collect();
            lines.push(format!("{what} ({} in total): {}", names.len(), named.join(", ")));
        }
    }
    if recovery.raises_format {
        lines.push(
            "the upgrade is finalized: earlier versions and Apache Kafka can no longer start on this data"
                .to_owned(),
        );
    }
    format!("Recovering from node {source}:\n  {}\n", lines.join("\n  "))
}
