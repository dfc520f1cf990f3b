//! Judges the built binary from outside: by clients nobody here wrote, by killing it and cutting its power, and by
//! measuring it beside other brokers.
//!
//! Nothing here links the broker: what is measured is what a user runs. `cargo xtask conformance` and
//! `cargo xtask crash` build the binary and call this program.

use std::path::PathBuf;
use std::process::ExitCode;

use benchmarks::{bench, counts, crowds, growth, tiered};
use clap::{Parser, Subcommand};
use faults::{
    chaos, crash, exactly_once, mirror, operations, rolling, scenarios, scrub, soak, starvation, zookeeper,
};
use harness::{coordination, ensemble};
use suites::{clients, dashboard, differ, files, import, interop, mixed, moving, security};

/// Judges a built `gracchus` from outside.
#[derive(Parser)]
struct Arguments {
    /// The binary to judge.
    #[arg(
        long,
        global = true,
        default_value = "target/release/gracchus",
        value_name = "PATH"
    )]
    binary: PathBuf,
    /// Where the runs keep their data and logs.
    #[arg(long, global = true, default_value = "target/conformance", value_name = "DIR")]
    work: PathBuf,
    /// Have three servers of ZooKeeper coordinate our nodes, in place of their quorum: for suites, chaos, operations, scrub,
    /// rolling, exactly-once, smoke and scenarios.
    #[arg(long, global = true)]
    zookeeper: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run the suites of foreign clients and compare each test with what Apache Kafka scores.
    Suites(clients::Options),
    /// Kill the broker and cut its power under load, and check that nothing acknowledged is lost.
    Crash(crash::Options),
    /// The same for a cluster of three nodes, whose members and links fail under load.
    Chaos(chaos::Options),
    /// Starve three nodes of CPU, and check that no broker is fenced.
    Starvation(starvation::Options),
    /// Run three nodes for hours under churn, and check that memory, descriptors, threads and latency stay flat.
    Soak(soak::Options),
    /// Grow, move, drain, replace, lose a disk and restart under five client libraries; then kill each step in the middle.
    Operations(operations::Options),
    /// Damage sealed segments of running nodes, and check that they are repaired from a peer, or reported.
    Scrub(scrub::Options),
    /// Fill groups of every kind with 10,000 members and 5,000 topics, and check that they settle or are refused by a bound.
    Crowds(crowds::Options),
    /// Double the partitions, topics, connections and groups of one node, and name what bends.
    Growth(growth::Options),
    /// Measure tiered storage on MinIO, and restore a destroyed cluster from its bucket.
    Tiered(tiered::Options),
    /// Send the same requests to Apache Kafka and to us, and compare the answers.
    Differ(differ::Options),
    /// Look at a broker through Prometheus with the dashboard of `deploy/grafana`.
    Dashboard,
    /// Restart the nodes of a cluster in order under other people's clients, and check that none of them notices.
    Rolling(rolling::Options),
    /// Roll a cluster from the previous version to this one and back under load, before and after it is finalised.
    Upgrade(rolling::upgrade::Options),
    /// Kill nodes and instances under transactional applications, and check that output equals input.
    ExactlyOnce(exactly_once::Options),
    /// Have the driver of Kafka Streams' smoke test judge that test's application on gracchus-streams, which is killed.
    Smoke(exactly_once::smoke::Options),
    /// Run the scenarios of our client on three nodes, ours or Apache Kafka's, while these are killed.
    Scenarios(scenarios::Options),
    /// Connect other people's clients to secured nodes by every mechanism, try what TLS refuses, and flood a listener.
    Security(security::Options),
    /// Import a cluster of Apache Kafka 3.9 from its ZooKeeper, and compare the two with Kafka's client.
    Import(import::Options),
    /// Pass a data directory between us and Apache Kafka, let its tools judge ours, and run one cluster with it.
    Interop(interop::Options),
    /// Have three nodes of Apache Kafka and three of ours be one cluster under load, kill both, and let either leave.
    Mixed(mixed::Options),
    /// Move a cluster of Apache Kafka to us by `gracchus move` under load, with a step back at each step, and back again.
    Move(moving::Options),
    /// Read a cluster's znodes with ZooKeeper's command line; let sessions expire and the ensemble fail under load.
    Zookeeper(zookeeper::Options),
    /// Mirror a cluster while its nodes, those of the target and the mirror are killed, and compare every record.
    Mirror(mirror::Options),
    /// Open the directories of Apache Kafka's releases in place and give them back; serve its old formats of messages.
    Files(files::Options),
    /// Measure brokers under the same workloads in one run, and render what came of it.
    Bench(Box<bench::Options>),
    /// Count what requests cost under callgrind, and compare with the committed counts.
    Counts(counts::Options),
}

impl Command {
    /// Why `--zookeeper` is not for it, if it is not.
    fn needs_quorum(&self) -> Option<&'static str> {
        match self {
            Command::Suites(_)
            | Command::Chaos(_)
            | Command::Operations(_)
            | Command::Scrub(_)
            | Command::Rolling(_)
            | Command::ExactlyOnce(_)
            | Command::Smoke(_)
            | Command::Scenarios(_) => None,
            Command::Zookeeper(_) => Some("it starts ensembles of its own"),
            Command::Upgrade(_) => Some("the previous version does not run on ZooKeeper"),
            Command::Security(_) => Some("its first users are formatted into a quorum's log"),
            _ => Some(
                "it judges a single node, or nodes beside those of Apache Kafka 4, which has no ZooKeeper",
            ),
        }
    }
}

/// With `--zookeeper`, starts the ensemble. Such runs keep their rounds in a folder of their own.
fn coordinate(arguments: &mut Arguments) -> anyhow::Result<Option<ensemble::Ensemble>> {
    if !arguments.zookeeper {
        return Ok(None);
    }
    if let Some(why) = arguments.command.needs_quorum() {
        anyhow::bail!("--zookeeper is not for this campaign: {why}");
    }
    arguments.work.push("on-zookeeper");
    let home = arguments.work.join(format!("ensemble-{}", std::process::id()));
    coordination::switch_to_zookeeper(&home).map(Some)
}

fn main() -> ExitCode {
    let mut arguments = Arguments::parse();
    let _ensemble = match coordinate(&mut arguments) {
        Ok(ensemble) => ensemble,
        Err(error) => {
            eprintln!("conformance: {error:#}");
            return ExitCode::FAILURE;
        }
    };
    let outcome = match &arguments.command {
        Command::Suites(options) => clients::run(&arguments.binary, &arguments.work, options),
        Command::Crash(options) => crash::run(&arguments.binary, &arguments.work, options),
        Command::Chaos(options) => chaos::run(&arguments.binary, &arguments.work, options),
        Command::Soak(options) => soak::run(&arguments.binary, &arguments.work, options),
        Command::Starvation(options) => starvation::run(&arguments.binary, &arguments.work, options),
        Command::Operations(options) => operations::run(&arguments.binary, &arguments.work, options),
        Command::Scrub(options) => scrub::run(&arguments.binary, &arguments.work, options),
        Command::Crowds(options) => crowds::run(&arguments.binary, &arguments.work, options),
        Command::Growth(options) => growth::run(&arguments.binary, &arguments.work, options),
        Command::Tiered(options) => tiered::run(&arguments.binary, &arguments.work, options),
        Command::Dashboard => dashboard::run(&arguments.binary, &arguments.work),
        Command::Differ(options) => differ::run(&arguments.binary, &arguments.work, options),
        Command::Rolling(options) => rolling::run(&arguments.binary, &arguments.work, options),
        Command::Upgrade(options) => rolling::upgrade::run(&arguments.binary, &arguments.work, options),
        Command::ExactlyOnce(options) => exactly_once::run(&arguments.binary, &arguments.work, options),
        Command::Smoke(options) => exactly_once::smoke::run(&arguments.binary, &arguments.work, options),
        Command::Scenarios(options) => scenarios::run(&arguments.binary, &arguments.work, options),
        Command::Security(options) => security::run(&arguments.binary, &arguments.work, options),
        Command::Import(options) => import::run(&arguments.binary, &arguments.work, options),
        Command::Interop(options) => interop::run(&arguments.binary, &arguments.work, options),
        Command::Mixed(options) => mixed::run(&arguments.binary, &arguments.work, options),
        Command::Move(options) => moving::run(&arguments.binary, &arguments.work, options),
        Command::Zookeeper(options) => zookeeper::run(&arguments.binary, &arguments.work, options),
        Command::Mirror(options) => mirror::run(&arguments.binary, &arguments.work, options),
        Command::Files(options) => files::run(&arguments.binary, &arguments.work, options),
        Command::Bench(options) => bench::run(&arguments.binary, &arguments.work, options),
        Command::Counts(options) => counts::run(&arguments.binary, &arguments.work, options),
    };
    match outcome {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("conformance: {error:#}");
            ExitCode::FAILURE
        }
    }
}
