//! The same requests, made up by the schema, to Apache Kafka and to us: every answer that differs is explained in
//! `peers/differ/known.tsv`, or is a fault.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use clap::Args;

use crate::node::{KAFKA_NODE, Node, fresh_dir};

const DIFFER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/peers/differ/differ.py");
const KNOWN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/peers/differ/known.tsv");

/// What to compare.
#[derive(Args)]
pub(crate) struct Options {
    /// How many requests.
    #[arg(long, default_value_t = 20_000, value_name = "NUMBER")]
    requests: u32,
    /// What the requests are made from: the same seed makes the same ones.
    #[arg(long, default_value_t = 1, value_name = "NUMBER")]
    seed: u64,
    /// Only these APIs.
    #[arg(long, num_args = 1.., value_name = "NAME")]
    api: Vec<String>,
}

/// Starts both brokers and compares them; whether nothing was found that is not explained.
pub(crate) fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let home = fresh_dir(&work.join("differ"))?;
    let settings = [
        "auto.create.topics.enable=false",
        "offsets.topic.num.partitions=5",
        // The records are stamped 2023.
        "log.retention.ms=-1",
        // When a cleaner comes by is each broker's own affair.
        "log.cleaner.enable=false",
        "offsets.retention.check.interval.ms=86400000",
        // Requests come one at a time: there is nothing to wait for.
        "controller.quorum.append.linger.ms=0",
        "group.coordinator.append.linger.ms=0",
    ];
    let (ours, theirs) = (home.join("gracchus"), home.join("kafka"));
    let mut tested = Node::with_id(1, binary, &ours, &ours.join("data"), &settings)?.serving()?;
    let mut reference = Node::with_id(1, binary, &theirs, &theirs.join("data"), &settings)?;
    reference.format()?;
    reference.hand_to(Path::new(KAFKA_NODE));
    reference.start()?;
    let mut command = Command::new(DIFFER);
    command
        .args([reference.bootstrap(), tested.bootstrap(), "--known", KNOWN])
        .arg(format!("--requests={}", options.requests))
        .arg(format!("--seed={}", options.seed));
    if !options.api.is_empty() {
        command.arg("--api").args(&options.api);
    }
    let outcome = command.status();
    reference.stop()?;
    tested.stop()?;
    Ok(outcome?.success())
}
