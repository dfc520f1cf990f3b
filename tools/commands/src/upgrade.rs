//! `gracchus upgrade`: what the nodes run, and the step after which they write what an earlier version cannot read.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use client::{Client, CreateMode, FeatureChange, NodeRelease, Releases};
use gracchus_terminal::output;
use metadata::image::{
    FEATURES, FORMAT, FORMAT_MAX, Format as OwnFormat, KRAFT_VERSION, METADATA_VERSION, METADATA_VERSION_MAX,
    RECOVERED, TIERED,
};
use serde_json::{Value, json};

use crate::connect::ClusterArgs;

#[derive(Debug, Subcommand)]
pub enum UpgradeCommand {
    /// Show each node's version, what finalizing would change, and whether it can be undone
    Status(ClusterArgs),
    /// Enable this version's formats once all nodes run it; until then you can roll back to the previous
    /// version
    Finalize(FinalizeArgs),
    /// Lower the gracchus.format level, if nothing has been written in the newer formats
    Undo(UndoArgs),
}

#[derive(Debug, Args)]
pub struct FinalizeArgs {
    /// Also apply changes that cannot be undone
    #[arg(long = "irreversible", alias = "for-good")]
    for_good: bool,
    /// Validate the changes without applying them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct UndoArgs {
    /// Target level of gracchus.format [default: the lowest possible]
    #[arg(long, value_name = "LEVEL")]
    to: Option<i16>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// A level that finalising raises.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Step {
    feature: &'static str,
    from: i16,
    to: i16,
    /// The nodes that do not work with it.
    lacking: Vec<String>,
}

pub async fn run(command: UpgradeCommand) -> anyhow::Result<()> {
    match command {
        UpgradeCommand::Status(args) => {
            let releases = releases(&args.connect.client().await?).await?;
            output::either(args.output, &page(&releases), &value(&releases))
        }
        UpgradeCommand::Finalize(args) => finalize(&args).await,
        UpgradeCommand::Undo(args) => undo(&args).await,
    }
}

async fn releases(client: &Client) -> anyhow::Result<Releases> {
    client.describe_releases().await?.context(
        "the active controller runs an earlier version or Apache Kafka; upgrade all nodes before finalizing \
         (`kafka-features describe` shows the finalized levels)",
    )
}

async fn finalize(args: &FinalizeArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let steps = steps(&releases(&client).await?);
    if let Some(step) = steps.iter().find(|step| !step.lacking.is_empty()) {
        bail!(
            "nothing was changed: {} {} is not supported by {}; upgrade these nodes, or unregister those \
             that were permanently removed",
            step.feature,
            step.to,
            step.lacking.join(", ")
        );
    }
    if let Some(step) = steps
        .iter()
        .find(|step| step.is_for_good() && !args.for_good && !args.dry_run)
    {
        bail!(
            "nothing was changed: {}; add --irreversible to finalize anyway",
            step.line()
        );
    }
    let levels: BTreeMap<String, i16> = steps
        .iter()
        .map(|step| (step.feature.to_owned(), step.to))
        .collect();
    let (mode, done) = match args.dry_run {
        true => (CreateMode::ValidateOnly, "can be finalized"),
        false => (CreateMode::Create, "finalized"),
    };
    let sentence = match steps.is_empty() {
        true => "nothing to finalize".to_owned(),
        false => {
            update(&client, &levels, FeatureChange::Upgrade, mode).await?;
            let lines: Vec<String> = steps.iter().map(Step::line).collect();
            format!("{done}:\n  {}", lines.join("\n  "))
        }
    };
    let json = json!({ "levels": levels, "dry_run": args.dry_run });
    output::done(args.cluster.output, &sentence, &json)
}

async fn undo(args: &UndoArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    // One finalization raises the level by several steps, and its undo goes all the way back.
    let releases = releases(&client).await?;
    let lowest = if can_undo(&releases) {
        lowest_format(&releases)
    } else {
        (level(&releases, FORMAT) - 1).max(0)
    };
    let to = args.to.unwrap_or(lowest);
    let levels = BTreeMap::from([(FORMAT.to_owned(), to)]);
    update(&client, &levels, FeatureChange::SafeDowngrade, CreateMode::Create).await?;
    let sentence = format!(
        "{FORMAT} is now at level {to}; a version that supports this level can start on any node that has \
         received the change, which includes all running nodes"
    );
    output::done(args.cluster.output, &sentence, &json!({ "levels": levels }))
}

async fn update(
    client: &Client,
    levels: &BTreeMap<String, i16>,
    change: FeatureChange,
    mode: CreateMode,
) -> anyhow::Result<()> {
    for (_, outcome) in client.update_features(levels, change, mode).await? {
        outcome?;
    }
    Ok(())
}

fn level(releases: &Releases, feature: &str) -> i16 {
    releases.levels.get(feature).copied().unwrap_or(0)
}

fn role(node: &NodeRelease) -> &'static str {
    if node.is_controller {
        "controller"
    } else {
        "broker"
    }
}

fn highest(node: &NodeRelease, feature: &str) -> i16 {
    node.supported.get(feature).map_or(0, |(_, max)| *max)
}

/// What there is to raise. Of Apache Kafka's features those levels that came after the cluster's `metadata.version`: one that
/// is lower than that would have it was switched off by somebody. Who votes is no matter of an upgrade.
fn steps(releases: &Releases) -> Vec<Step> {
    let now = level(releases, METADATA_VERSION);
    let came_since = FEATURES.iter().filter(|feature| {
        let brought = feature.since.iter().filter(|since| **since <= now).count();
        let is_as_brought =
            usize::try_from(level(releases, feature.name)).is_ok_and(|level| level >= brought);
        feature.name != KRAFT_VERSION && is_as_brought
    });
    let wanted = [(FORMAT, FORMAT_MAX), (METADATA_VERSION, METADATA_VERSION_MAX)];
    let wanted = wanted
        .into_iter()
        .chain(came_since.map(|feature| (feature.name, feature.max)));
    let step = |(feature, to): (&'static str, i16)| Step {
        feature,
        from: level(releases, feature),
        to,
        lacking: lacking(releases, feature, to),
    };
    wanted.map(step).filter(|step| step.from < step.to).collect()
}

fn lacking(releases: &Releases, feature: &str, level: i16) -> Vec<String> {
    let behind = releases
        .nodes
        .iter()
        .filter(|node| highest(node, feature) < level);
    let behind = behind.map(|node| format!("{} {}", role(node), node.id));
    let has_registered = |id: i32| {
        releases
            .nodes
            .iter()
            .any(|node| node.is_controller && node.id == id)
    };
    // Before `metadata.version` 3.7-IV0 none does.
    let do_register = releases.nodes.iter().any(|node| node.is_controller);
    let unknown = releases
        .voters
        .iter()
        .filter(|id| do_register && !has_registered(**id));
    behind
        .chain(unknown.map(|id| format!("controller {id}, which has not registered")))
        .collect()
}

impl Step {
    /// Nearly every level of `metadata.version` has brought new records.
    fn is_for_good(&self) -> bool {
        self.feature == METADATA_VERSION
    }

    fn line(&self) -> String {
        let Step {
            feature, from, to, ..
        } = self;
        let own = OwnFormat::ALL.into_iter().filter(|format| format.level() > *from);
        let own = own.map(|format| {
            let (brings, until) = (format.brings(), format.is_final_after());
            format!("{brings}; reversible with `gracchus upgrade undo` until {until}")
        });
        let meaning = match *feature {
            FORMAT => {
                own.collect::<Vec<_>>().join("; ") + "; earlier versions and Apache Kafka can no longer start"
            }
            METADATA_VERSION => "cannot be undone".to_owned(),
            _ => "reversible with `kafka-features downgrade`".to_owned(),
        };
        format!("{feature} from {from} to {to}: {meaning}")
    }
}

fn page(releases: &Releases) -> String {
    let row = |node: &NodeRelease| {
        vec![
            node.id.to_string(),
            format!("{}{}", role(node), if node.is_fenced { " (fenced)" } else { "" }),
            node.version
                .clone()
                .unwrap_or_else(|| "older Gracchus, or Apache Kafka".to_owned()),
            highest(node, FORMAT).to_string(),
            highest(node, METADATA_VERSION).to_string(),
        ]
    };
    let columns = ["NODE", "ROLE", "VERSION", "MAX FORMAT", "MAX METADATA VERSION"];
    let mut page = output::table(&columns, releases.nodes.iter().map(row).collect());
    let (format, metadata) = (level(releases, FORMAT), level(releases, METADATA_VERSION));
    page += &format!("\nfinalized levels: {FORMAT} {format}, {METADATA_VERSION} {metadata}\n");
    page += match (format, can_undo(releases)) {
        (0, _) => "any version that supports these levels can start on the same disks\n",
        (_, true) => "earlier versions cannot start; run `gracchus upgrade undo` to allow a rollback\n",
        (_, false) => {
            "earlier versions cannot start, and this cannot be undone because the quorum was recovered\n"
        }
    };
    let steps = steps(releases);
    page += match steps.is_empty() {
        true => "nothing to finalize\n",
        false => "`gracchus upgrade finalize` would raise:\n",
    };
    for step in steps {
        page += &format!("  {}\n", step.line());
        if !step.lacking.is_empty() {
            page += &format!("    not yet supported by: {}\n", step.lacking.join(", "));
        }
    }
    page
}

fn can_undo(releases: &Releases) -> bool {
    level(releases, FORMAT) > lowest_format(releases)
}

/// The highest format that was written.
fn lowest_format(releases: &Releases) -> i16 {
    let written = [(TIERED, OwnFormat::Tiered), (RECOVERED, OwnFormat::Generations)];
    let floor = written.iter().find(|(feature, _)| level(releases, feature) > 0);
    floor.map_or(0, |(_, format)| format.level())
}

fn value(releases: &Releases) -> Value {
    let node = |node: &NodeRelease| {
        json!({
            "node": node.id,
            "role": role(node),
            "fenced": node.is_fenced,
            "version": node.version,
            "supported": node.supported,
        })
    };
    let step = |step: &Step| {
        json!({
            "feature": step.feature,
            "from": step.from,
            "to": step.to,
            "for_good": step.is_for_good(),
            "irreversible": step.is_for_good(),
            "lacking": step.lacking,
        })
    };
    json!({
        "nodes": releases.nodes.iter().map(node).collect::<Vec<_>>(),
        "levels": releases.levels,
        "can_undo": can_undo(releases),
        "to_finalize": steps(releases).iter().map(step).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_came_since_is_raised_and_who_lacks_it_is_named() {
        let node = |id, format| NodeRelease {
            id,
            is_controller: true,
            is_fenced: false,
            version: None,
            supported: [(FORMAT, format), (METADATA_VERSION, 33), ("share.version", 2)]
                .map(|(name, max)| (name.to_owned(), (0, max)))
                .into(),
        };
        // All others were switched off.
        let levels = [(METADATA_VERSION, 30), ("share.version", 1)];
        let releases = Releases {
            nodes: vec![node(1, 2), node(2, 1)],
            voters: vec![1, 2, 3],
            levels: levels.map(|(name, level)| (name.to_owned(), level)).into(),
        };
        let steps = steps(&releases);
        let raised: Vec<_> = steps.iter().map(|step| (step.feature, step.to)).collect();
        assert_eq!(
            raised,
            [(FORMAT, 2), (METADATA_VERSION, 33), ("share.version", 2)]
        );
        assert_eq!(
            steps[0].lacking,
            ["controller 2", "controller 3, which has not registered"]
        );
    }
}
