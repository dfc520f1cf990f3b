//! `gracchus records`: records of partitions as a whole.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use client::{DeletedRecords, RecordsToDelete};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::{exit, output};
use model::ErrorCode;
use serde_json::json;

use super::confirm;
use crate::connect::ClusterArgs;
use crate::selection::Chosen;

#[derive(Debug, Subcommand)]
pub enum RecordsCommand {
    /// Delete the oldest records of partitions
    Delete(DeleteArgs),
}

#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// Partitions, as TOPIC:0 or TOPIC:0,1
    #[arg(required = true)]
    partitions: Vec<Chosen>,
    /// Delete the records before this offset
    #[arg(long, value_name = "OFFSET", required_unless_present = "all", conflicts_with = "all",
        value_parser = clap::value_parser!(i64).range(0..))]
    before: Option<i64>,
    /// Delete all records up to the high watermark
    #[arg(long)]
    all: bool,
    /// Do not ask for confirmation on a terminal
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: RecordsCommand) -> anyhow::Result<()> {
    let RecordsCommand::Delete(args) = command;
    let which = args.before.map_or(RecordsToDelete::All, RecordsToDelete::Before);
    let chosen = args.partitions.into_iter().flat_map(|chosen| chosen.0);
    let wanted: BTreeMap<_, _> = chosen.map(|partition| (partition, which)).collect();
    let client = args.cluster.connect.client().await?;
    if !args.yes {
        let before = args
            .before
            .map(|offset| format!(" before offset {offset}"))
            .unwrap_or_default();
        confirm::deletion(&format!(
            "all records{before} of {}",
            output::joined(wanted.keys(), ", ")
        ))?;
    }
    let deleted = client.delete_records(&wanted).await?;
    output::done(args.cluster.output, &sentence(&deleted), &as_json(&deleted))?;
    anyhow::ensure!(deleted.values().all(Result::is_ok), Exit(exit::FAILED));
    Ok(())
}

fn sentence(deleted: &DeletedRecords) -> String {
    let lines = deleted.iter().map(|(partition, outcome)| match outcome {
        Ok(first) => format!("{partition}: log start offset is now {first}"),
        Err(error) => format!(
            "{partition}: no records were deleted: {error}{}",
            hint(error.code)
        ),
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// The answer has a code and no words.
fn hint(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::PolicyViolation => "; the topic's cleanup.policy does not include `delete`",
        ErrorCode::OffsetOutOfRange => "; the offset is past the high watermark; --all deletes everything",
        _ => "",
    }
}

fn as_json(deleted: &DeletedRecords) -> serde_json::Value {
    let partitions = deleted.iter().map(|(partition, outcome)| {
        let (topic, index) = (&*partition.topic, partition.partition);
        match outcome {
            Ok(first) => json!({ "topic": topic, "partition": index, "first_offset": first }),
            Err(error) => json!({ "topic": topic, "partition": index, "error": error.to_string() }),
        }
    });
    json!({ "partitions": partitions.collect::<Vec<_>>() })
}

#[cfg(test)]
mod tests {
    use model::TopicPartition;

    use super::*;

    #[test]
    fn each_partition_is_told_of() {
        let deleted = DeletedRecords::from([
            (TopicPartition::new("t", 0), Ok(7)),
            (
                TopicPartition::new("t", 1),
                Err(ErrorCode::OffsetOutOfRange.into()),
            ),
        ]);
        let text = sentence(&deleted);
        assert!(
            text.starts_with("t-0: log start offset is now 7\nt-1: no records were deleted: "),
            "{text}"
        );
        assert!(text.ends_with("--all deletes everything"), "{text}");
        let json = as_json(&deleted);
        assert_eq!(json["partitions"][0]["first_offset"], 7);
        assert!(json["partitions"][1]["error"].is_string());
    }
}
