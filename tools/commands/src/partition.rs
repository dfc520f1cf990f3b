//! `gracchus partition`: where partitions are, and who leads them.

use clap::{Args, Subcommand};
use client::{ElectionKind, ElectionOutcomes};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::{exit, output};
use model::ErrorCode;
use serde_json::json;

use super::moves::{self, MoveArgs, MovesArgs};
use super::verify::{self, VerifyArgs};
use crate::connect::ClusterArgs;
use crate::selection::Chosen;
pub use crate::selection::{Selected, selected};

#[derive(Debug, Subcommand)]
pub enum PartitionCommand {
    /// Run a preferred leader election, or an unclean one for partitions without a leader
    Elect(ElectArgs),
    /// Reassign partitions to other brokers or log directories, or change their replication factor
    ///
    /// Partitions stay available, and brokers throttle the replication automatically. The command waits for
    /// the reassignments to complete and reports what blocks them. Ctrl-C stops waiting but does not cancel
    /// them.
    Move(Box<MoveArgs>),
    /// Show the progress of ongoing reassignments and what blocks them
    Moves(MovesArgs),
    /// Verify that all replicas of each partition hold the same records
    ///
    /// Exits with 0 if they do, and 3 if some differ or could not be compared.
    Verify(VerifyArgs),
}

#[derive(Debug, Args)]
pub struct ElectArgs {
    /// Partitions, as TOPIC:0 or TOPIC:0,1 [default: all that need an election]
    partitions: Vec<Chosen>,
    /// Elect an out-of-sync replica if no in-sync replica is available; records that it lacks are lost
    #[arg(long)]
    unclean: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: PartitionCommand) -> anyhow::Result<()> {
    match command {
        PartitionCommand::Elect(args) => elect(args).await,
        PartitionCommand::Move(args) => moves::run_move(*args).await,
        PartitionCommand::Moves(args) => moves::run_moves(args).await,
        PartitionCommand::Verify(args) => verify::run(args).await,
    }
}

async fn elect(args: ElectArgs) -> anyhow::Result<()> {
    let kind = match args.unclean {
        true => ElectionKind::Unclean,
        false => ElectionKind::Preferred,
    };
    let client = args.cluster.connect.client().await?;
    let chosen: Vec<_> = args
        .partitions
        .iter()
        .flat_map(|chosen| chosen.0.clone())
        .collect();
    let wanted = (!chosen.is_empty()).then_some(chosen.as_slice());
    let outcomes = client.elect_leaders(kind, wanted).await?;
    let elections = Elections::of(outcomes);
    output::done(args.cluster.output, &elections.sentence(), &elections.json())?;
    anyhow::ensure!(elections.failed.is_empty(), Exit(exit::FAILED));
    Ok(())
}

/// What an election came to, by partition.
#[derive(Debug, Default)]
struct Elections {
    elected: Vec<String>,
    not_needed: Vec<String>,
    failed: Vec<(String, String)>,
}

impl Elections {
    fn of(outcomes: ElectionOutcomes) -> Elections {
        let mut elections = Elections::default();
        for (partition, outcome) in outcomes {
            let name = partition.to_string();
            match outcome {
                Ok(()) => elections.elected.push(name),
                Err(error) if error.code == ErrorCode::ElectionNotNeeded => elections.not_needed.push(name),
                Err(error) => elections.failed.push((name, error.to_string())),
            }
        }
        elections
    }

    fn sentence(&self) -> String {
        let mut lines = Vec::new();
        if !self.elected.is_empty() {
            lines.push(format!("elected leaders for: {}", self.elected.join(", ")));
        }
        if !self.not_needed.is_empty() {
            lines.push(format!("election not needed for: {}", self.not_needed.join(", ")));
        }
        lines.extend(
            self.failed
                .iter()
                .map(|(name, why)| format!("election failed for {name}: {why}")),
        );
        match lines.is_empty() {
            true => "no partition needs an election".to_owned(),
            false => lines.join("\n"),
        }
    }

    fn json(&self) -> serde_json::Value {
        let failed = self
            .failed
            .iter()
            .map(|(name, why)| json!({ "partition": name, "error": why }));
        json!({
            "elected": self.elected,
            "not_needed": self.not_needed,
            "failed": failed.collect::<Vec<_>>(),
        })
    }
}

#[cfg(test)]
mod tests {
    use model::TopicPartition;

    use super::*;

    #[test]
    fn partitions_are_named_with_their_topic() {
        let chosen: Chosen = "a:b:0,2".parse().unwrap();
        assert_eq!(
            chosen.0,
            [TopicPartition::new("a:b", 0), TopicPartition::new("a:b", 2)]
        );
        for wrong in ["orders", "orders:", "orders:-1", "orders:0,x"] {
            assert!(
                wrong.parse::<Chosen>().unwrap_err().contains("orders:0"),
                "{wrong}"
            );
        }
    }

    #[test]
    fn each_outcome_is_told_once() {
        let outcome = |index, code: Option<ErrorCode>| {
            (
                TopicPartition::new("t", index),
                code.map_or(Ok(()), |code| Err(code.into())),
            )
        };
        let elections = Elections::of(ElectionOutcomes::from([
            outcome(0, None),
            outcome(1, Some(ErrorCode::ElectionNotNeeded)),
            outcome(2, Some(ErrorCode::PreferredLeaderNotAvailable)),
        ]));
        let sentence = elections.sentence();
        let lines: Vec<_> = sentence.lines().collect();
        assert_eq!(
            lines[..2],
            ["elected leaders for: t-0", "election not needed for: t-1"]
        );
        assert!(lines[2].starts_with("election failed for t-2: "), "{sentence}");
        assert_eq!(
            Elections::of(ElectionOutcomes::new()).sentence(),
            "no partition needs an election"
        );
    }
}
