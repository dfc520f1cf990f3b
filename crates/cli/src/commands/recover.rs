//! `gracchus quorum recover`: a cluster goes on whose majority of controllers is lost. Without `--execute` it only tells.

use std::path::PathBuf;
use std::sync::Arc;

use broker::lost_majority::{self, EPOCH_LEAP, Generation, LogCopy, Recovery, Survivor};
use clap::Args;
use model::BrokerId;
use storage::{Disk, RealDisk};

use super::dev::now_ms;
use super::server::node_config;
use crate::output;

/// Topics or partitions that are named in one line.
const NAMED: usize = 20;

const DRY_RUN: &str = "Nothing was changed: --execute does it.";

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// The server.properties of a stopped node on this machine, controller or broker; may be given several times
    #[arg(short, long, value_name = "FILE", required = true)]
    config: Vec<PathBuf>,
    /// A copy of another node's meta.properties and __cluster_metadata-0, to compare and to recover from; may be given
    /// several times
    #[arg(long, value_name = "FOLDER")]
    copy: Vec<PathBuf>,
    /// The node whose log to go on from [default: the best]
    #[arg(long, value_name = "NODE")]
    from: Option<i32>,
    /// The controller that becomes the one voter [default: that node, else the first]
    #[arg(long, value_name = "NODE")]
    voter: Option<i32>,
    /// The quorum was recovered elsewhere, under this name: have the nodes join it
    #[arg(long, value_name = "GENERATION", conflicts_with_all = ["copy", "from", "voter"])]
    join: Option<Generation>,
    /// Do it; without this nothing is changed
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
    output::line(&format!("The best of these is the log of node {best}."))?;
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
        done.push(told(voter, "is the one voter", voter.lead(&recovery, now_ms())?));
    }
    for other in here().filter(|survivor| !is_voter(survivor)) {
        done.push(told(other, "has joined", other.join(generation, now_ms())?));
    }
    output::line(&format!(
        "{}\nBefore any other node of the cluster starts again, run there:\n  gracchus quorum recover --config FILE --join \
         {generation} --execute\nThen start the nodes, and add voters with `gracchus quorum add`.",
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
            output::line(&format!("Node {} has joined already.", copy.node))?;
            continue;
        }
        if copy.rank() > (generation.number.saturating_sub(1), generation.from) {
            output::line(&format!(
                "The log of node {} goes further than the one that was recovered from, which ended at offset {} in epoch {}. \
                 What it has beyond is lost: partitions of topics that the cluster does not know are kept as -stray, and \
                 records that the new leaders lack are cut off. Copy its directories first if you need them.",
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
        true => "Start the nodes: they fetch the metadata, and keep their partitions.",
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
        "END",
        "SNAPSHOT",
        "VOTERS",
        "TOPICS",
        "DIRECTORY",
    ];
    let mut text = output::table(&columns, survivors.iter().map(row).collect());
    for copy in survivors.iter().map(|survivor| &survivor.copy) {
        for damage in &copy.damage {
            text += &format!("The log of node {} is damaged: {damage}\n", copy.node);
        }
    }
    text + "Logs are compared by recoveries, then epoch, then end. What a snapshot holds is known to be committed.\n\n"
}

/// What a recovery does, and what may be lost by it.
fn consequences(recovery: &Recovery, survivors: &[Survivor]) -> String {
    let (generation, image) = (&recovery.generation, &recovery.image);
    let (source, from, voter) = (recovery.source, generation.from, generation.voter.id);
    let mut lines = vec![
        format!("node {voter} becomes the one voter; all others are fenced for good, until they join"),
        format!("all that the log of node {source} holds counts as committed, up to offset {}", from.offset),
        "what only the lost controllers have behind that is lost: new topics, settings, users, ACLs, changes of leaders"
            .to_owned(),
        format!("epochs go on {EPOCH_LEAP} later, and producer ids and broker epochs likewise: none is handed out twice"),
    ];
    let copies = || survivors.iter().map(|survivor| &survivor.copy);
    let newest = copies().map(|copy: &LogCopy| copy.epoch).max();
    if let Some(epoch) = newest.filter(|epoch| *epoch > from.epoch) {
        lines.push(format!(
            "epoch {epoch} was heard of, and the log ends in epoch {}: a leader may have written more",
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
            "look first at the logs of these brokers, if they are left: one may go further",
            &unseen,
        ),
        (
            "these topics are lost, though another log has them; brokers keep their folders as -stray",
            &lost,
        ),
        (
            "these partitions wait for other brokers, or for an unclean election",
            &recovery.waiting,
        ),
    ] {
        if !names.is_empty() {
            let named: Vec<&str> = names.iter().take(NAMED).map(String::as_str).collect();
            lines.push(format!("{what} ({}): {}", names.len(), named.join(", ")));
        }
    }
    if recovery.raises_format {
        lines.push(
            "the upgrade is finalised: earlier versions and Apache Kafka do not start on it any more"
                .to_owned(),
        );
    }
    format!("Recovering from node {source}:\n  {}\n", lines.join("\n  "))
}
