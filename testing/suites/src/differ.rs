//! The same requests, made up by the schema, to Apache Kafka and to us: every answer that differs is explained in
//! `peers/differ/known.tsv`, or is a fault.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use clap::Args;
use harness::node::{Node, fresh_dir};
use harness::peers::KAFKA_NODE;
use harness::ports::free_port;

const DIFFER: &str = harness::peer!("/differ/differ.py");
const KNOWN: &str = harness::peer!("/differ/known.tsv");

const SETTINGS: &[&str] = &[
    "auto.create.topics.enable=false",
    "offsets.topic.num.partitions=5",
    "transaction.state.log.num.partitions=5",
    "transaction.state.log.min.isr=1",
    "share.coordinator.state.topic.num.partitions=5",
    "share.coordinator.state.topic.min.isr=1",
    // The records are stamped 2023.
    "log.retention.ms=-1",
    // Nothing may depend on a clock.
    "log.cleaner.enable=false",
    "offsets.retention.check.interval.ms=86400000",
    "group.share.record.lock.duration.ms=60000",
    "group.consumer.assignment.interval.ms=0",
    "group.share.assignment.interval.ms=0",
    "group.streams.assignment.interval.ms=0",
    "group.streams.initial.rebalance.delay.ms=0",
    // Requests come one at a time: there is nothing to wait for.
    "controller.quorum.append.linger.ms=0",
    "group.coordinator.append.linger.ms=0",
    "share.coordinator.append.linger.ms=0",
    "connection.failed.authentication.delay.ms=0",
    // For the APIs of ACLs, SASL and delegation tokens.
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS;User:differ",
    "delegation.token.secret.key=differ",
    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT",
    "listener.name.sasl.sasl.enabled.mechanisms=PLAIN",
    "listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
     required user_differ=\"differ\";",
];

/// What to compare.
#[derive(Args)]
pub struct Options {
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
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let home = fresh_dir(&work.join("differ"))?;
    let (ours, theirs) = (home.join("gracchus"), home.join("kafka"));
    let mut tested = Node::with_id(1, binary, &ours, &ours.join("data"), SETTINGS)?;
    let mut reference = Node::with_id(1, binary, &theirs, &theirs.join("data"), SETTINGS)?;
    let addresses = [add_sasl_listener(&reference)?, add_sasl_listener(&tested)?];
    tested = tested.serving()?;
    reference.format()?;
    reference.hand_to(Path::new(KAFKA_NODE));
    reference.start()?;
    let mut command = Command::new(DIFFER);
    command
        .args(addresses)
        .args(["--known", KNOWN])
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

/// Returns the node's address as `differ.py` takes it.
fn add_sasl_listener(node: &Node) -> Result<String> {
    let port = free_port()?;
    let listeners = format!("listeners=SASL://127.0.0.1:{port},PLAINTEXT");
    node.edit_properties(|text| text.replace("listeners=PLAINTEXT", &listeners))?;
    Ok(format!("{}:{port}", node.bootstrap()))
}
