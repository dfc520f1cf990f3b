//! Three nodes of Apache Kafka and three of ours as one cluster, from its beginning with one kind to its end with the other.
//!
//! Under load the second kind joins, votes and takes replicas. Under a controller of each kind, Kafka's tools and settings are
//! tried on both. Leaders of both are killed. Then the first kind leaves, and all that the clients were told is judged.

mod acls;
pub(crate) mod cluster;
mod configs;
mod files;
mod history;
mod kills;
pub(crate) mod load;
mod quorum;
mod replicas;
mod security;
mod tools;

use std::fs;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use harness::node::files_of;
use harness::program::note;
use harness::rounds::Rounds;
use serde_json::json;

use self::cluster::{Cluster, Kind, at_length};
use self::history::Fault;
use self::load::Load;

/// What is tried.
#[derive(Args)]
pub struct Options {
    /// Which kind begins and leaves; both, one after the other, unless one is named.
    #[arg(long, value_delimiter = ',', default_value = "from-kafka,to-kafka")]
    direction: Vec<Direction>,
    /// How many leaders of each kind are killed in each direction.
    #[arg(long, default_value_t = 50)]
    kills: usize,
    /// The release of Apache Kafka.
    #[arg(long, default_value = "4.4.0", value_parser = ["4.3.1", "4.4.0"])]
    kafka: String,
    /// After so long without a heartbeat others lead what a broker led.
    #[arg(long, default_value_t = 2500, value_name = "MS")]
    session_ms: u32,
    /// Do not try the tools and settings while the cluster is mixed.
    #[arg(long)]
    only_kills: bool,
    /// Use TLS and SCRAM between the nodes, and ACLs for the clients.
    #[arg(long)]
    secured: bool,
    /// Run the controllers as processes of their own.
    #[arg(long)]
    dedicated: bool,
    /// Run again what this binary has passed.
    #[arg(long)]
    restart: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Direction {
    /// Apache Kafka's nodes begin, and ours stay.
    FromKafka,
    /// Ours begin, and Apache Kafka's stay.
    ToKafka,
}

/// Runs each direction that this binary has not passed; an error is the first thing that was wrong.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let work = work.join("mixed");
    fs::create_dir_all(&work)?;
    let path = work.join("rounds.tsv");
    if options.restart {
        Rounds::clear(&path)?;
    }
    let (rounds, earlier) = Rounds::open(&path, binary)?;
    for direction in &options.direction {
        let (first, word) = match direction {
            Direction::FromKafka => (Kind::Theirs, "from"),
            Direction::ToKafka => (Kind::Ours, "to"),
        };
        let notes = [
            (options.only_kills, " and no tools"),
            (options.secured, ", secured"),
            (options.dedicated, ", dedicated controllers"),
        ];
        let rest: String = notes.iter().filter(|it| it.0).map(|it| it.1).collect();
        let name = format!(
            "{word} Apache Kafka {}, {} kills a side{rest}:",
            options.kafka, options.kills
        );
        if let Some(row) = earlier.iter().find(|row| row.starts_with(&name)) {
            println!("\t{row}");
            continue;
        }
        let home = work.join(format!("{word}-{}", options.kafka));
        let mut cluster = Cluster::new(binary, &home, &options.kafka, options.session_ms)?;
        cluster.security = options
            .secured
            .then(|| security::Security::create(&cluster.nodes.home))
            .transpose()?;
        if options.dedicated {
            cluster.dedicate_controllers()?;
        }
        record(&rounds, &name, &home, live(&mut cluster, first, options))?;
    }
    Ok(true)
}

/// Prints the outcome of a run in `home`, and appends it to `rounds` if it passed.
pub(crate) fn record(rounds: &Rounds, name: &str, home: &Path, outcome: Result<String>) -> Result<()> {
    let figures = outcome.map_err(|error| {
        let message = format!("{error:#}");
        println!("\t{name} {}", message.lines().next().unwrap_or_default());
        error.context(format!("see {}", home.display()))
    })?;
    rounds.append(&format!("{name} {figures}"))?;
    println!("\t{name} {figures}");
    Ok(())
}

/// The whole life of a cluster; its figures.
fn live(cluster: &mut Cluster, first: Kind, options: &Options) -> Result<String> {
    let (second, began) = (first.other(), Instant::now());
    let tell = |cluster: &Cluster, what: &str| {
        println!("{:4} s: {what}", began.elapsed().as_secs());
        note(&cluster.nodes.home, what)
    };
    cluster.archive_classes()?;
    cluster.begin(first)?;
    if options.secured {
        acls::grant(cluster, cluster.controller_of(first.ids()[0]))?;
    }
    let words = format!(
        "--create --if-not-exists --topic {} --partitions {}",
        configs::TOPIC,
        load::PARTITIONS
    );
    at_length(|| cluster.tool("kafka-topics", &words))?;
    let mut load = Load::start(cluster)?;
    tell(cluster, &format!("three nodes, {first}, are under load"))?;
    cluster.join(second)?;
    second
        .ids()
        .into_iter()
        .try_for_each(|id| quorum::add(cluster, cluster.controller_of(id)))?;
    replicas::spread(cluster)?;
    load.wait_for_all()?;
    tell(cluster, &format!("three more, {second}, vote and have replicas"))?;
    for kind in [first, second].into_iter().filter(|_| !options.only_kills) {
        quorum::hand_to(cluster, kind)?;
        quorum::check(cluster)?;
        configs::check(cluster)?;
        if options.secured {
            acls::check(cluster)?;
        }
        files::check(cluster)?;
        load.hear()?;
        tell(
            cluster,
            &format!("tools and settings work on both kinds while the controller is {kind}"),
        )?;
    }
    let killed = kills::run(cluster, &mut load, options.kills)?;
    load.wait_for_all()?;
    let compared = replicas::compare(cluster)?;
    tell(
        cluster,
        &format!("replicas of both kinds hold the same {compared} bytes"),
    )?;
    leave(cluster, first)?;
    let controller = cluster.broker_of(quorum::status(cluster)?.leader);
    kills::kill(cluster, &mut load, controller)?;
    quorum::check(cluster)?;
    load.wait_for_all()?;
    tell(cluster, &format!("{first} have left, and {second} go on"))?;
    load.finish(cluster)?;
    replicas::compare(cluster)?;
    check_protocols(cluster)?;
    control(cluster, &load)?;
    Ok(format!(
        "{killed}; {} records acknowledged, {} aborted, {} accepted by a share group, {} of them delivered once more; \
         0 lost, 0 twice, 0 aborted ones read, 0 errors, {} hung producers of librdkafka replaced; replicas equal; {} s",
        load.told.acknowledged(),
        load.told.aborted,
        load.told.accepted,
        load.told.late(),
        load.told.hung,
        began.elapsed().as_secs()
    ))
}

/// The nodes of a kind give up their replicas, under a controller of the other; then their votes, and their registrations.
fn leave(cluster: &mut Cluster, kind: Kind) -> Result<()> {
    quorum::hand_to(cluster, kind.other())?;
    replicas::gather(cluster, kind.other())?;
    let tool = |cluster: &Cluster, words: &str| {
        cluster.tools.run(&format!(
            "kafka-cluster {words} --bootstrap-server {}",
            cluster.nodes.bootstrap()
        ))
    };
    for id in kind.ids() {
        let controller = cluster.controller_of(id);
        quorum::remove(cluster, controller)?;
        cluster.nodes.remove(id)?;
        cluster
            .controllers
            .as_mut()
            .map_or(Ok(()), |it| it.remove(controller))?;
        at_length(|| tool(cluster, &format!("unregister --id {id}")))?;
    }
    at_length(|| {
        let listed = tool(cluster, "list-endpoints --include-fenced-brokers")?;
        let mut ids: Vec<i32> = listed
            .lines()
            .filter_map(|line| line.split(' ').next()?.parse().ok())
            .collect();
        ids.sort_unstable();
        ensure!(ids == cluster.nodes.ids(), "the brokers are {listed}");
        Ok(())
    })
}

/// Both protocols of transactions were spoken: that of KIP-890 has a new epoch for each, the original one keeps it.
fn check_protocols(cluster: &Cluster) -> Result<()> {
    let epoch = |library: &str| -> Result<u32> {
        let words = format!("describe --transactional-id {library}-transactional");
        let printed = at_length(|| cluster.tool("kafka-transactions", &words))?;
        let row = printed
            .lines()
            .find(|line| line.contains(library) && line.contains("Complete"));
        let epoch = row.and_then(|row| row.split_whitespace().nth(3)?.parse().ok());
        epoch.with_context(|| format!("kafka-transactions says {printed}"))
    };
    let (java, librdkafka) = (epoch("java")?, epoch("librdkafka")?);
    ensure!(
        java > 10 && librdkafka < 10,
        "Java's producer has epoch {java}, and librdkafka's {librdkafka}"
    );
    Ok(())
}

/// The judge can fail: the same cluster is read with what was aborted, loses a record, and has a replica damaged.
fn control(cluster: &mut Cluster, load: &Load) -> Result<()> {
    let file = cluster.nodes.home.join("delete.json");
    let lost =
        json!({"version": 1, "partitions": [{"topic": "java-idempotent", "partition": 0, "offset": 1}]});
    fs::write(&file, lost.to_string())?;
    cluster.tool(
        "kafka-delete-records",
        &format!("--offset-json-file {}", file.display()),
    )?;
    let found = load.told.judge(&load::held(cluster, "read_uncommitted")?);
    for fault in [Fault::Lost, Fault::Duplicate, Fault::Aborted, Fault::Phantom] {
        ensure!(
            found.iter().any(|it| it.0 == fault),
            "the control: the judge does not find {fault:?}"
        );
    }
    let all = cluster.wait_until_in_sync()?;
    let partition = all
        .iter()
        .find(|it| it.topic == "java-plain")
        .context("a topic is gone")?;
    let folder = cluster.data(partition.leader).join(partition.name());
    let segment = files_of(&folder, &["log"])?
        .pop()
        .context("a partition has a segment")?;
    fs::write(
        &segment,
        fs::read(&segment)?
            .iter()
            .map(|byte| byte ^ 1)
            .collect::<Vec<_>>(),
    )?;
    ensure!(
        replicas::compare_one(cluster, partition).is_err(),
        "the control: a damaged replica passes"
    );
    println!("the control: the judge finds what is lost, twice, aborted and damaged on purpose");
    Ok(())
}
