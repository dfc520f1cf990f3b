//! Kafka Streams' smoke test with the application on gracchus-streams: `crates/streams/examples/smoke.rs`.
//!
//! Apache Kafka's own driver feeds the topics for a minute and a half and judges the results, unmodified. Two instances
//! run exactly once on three nodes, and one of them is killed every few seconds meanwhile.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::Args;
use harness::cluster::Cluster;
use harness::node::{fresh_dir, output_file};
use harness::peers::KAFKA;
use harness::program::{Owned, Printed as _, append_to};
use harness::random::Random;

use super::SETTINGS;
use super::application::example;

/// Those that the driver writes and reads.
const TOPICS: &str =
    "data fk echo min min-raw min-suppressed max sum cnt dif avg tagg sws-raw sws-suppressed";
/// So long the driver feeds.
const FEEDING: Duration = Duration::from_secs(90);
/// The driver gives up before.
const PATIENCE: Duration = Duration::from_secs(20 * 60);

/// Where, and by which protocols.
#[derive(Args)]
pub struct Options {
    /// On the nodes of Apache Kafka instead of ours.
    #[arg(long)]
    kafka: bool,
    /// The group protocols, separated by commas.
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "LIST",
        default_value = "classic,streams"
    )]
    only: Vec<String>,
    /// Chooses which instance is killed, and when.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

/// Runs the test by each protocol; `true` when the driver is content with all.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let mut is_clean = true;
    for protocol in &options.only {
        let home = fresh_dir(&work.join(format!("smoke-{protocol}")))?;
        let cluster = match options.kafka {
            true => Cluster::start_kafka(binary, &home, SETTINGS)?,
            false => Cluster::start(binary, &home, SETTINGS)?,
        };
        let bootstrap = cluster.bootstrap();
        for topic in TOPICS.split(' ') {
            cluster
                .command(&format!("topic create {topic} --partitions 5"))
                .printed()?;
        }
        let instance = |number: usize| -> Result<Owned> {
            let files = home.join(format!("instance-{number}"));
            let log = append_to(&files.with_extension("log"))?;
            let mut command = Command::new(example(binary, "smoke"));
            command
                .args([&bootstrap, protocol])
                .arg(files.with_extension("state"));
            Ok(Owned(command.stdin(Stdio::null()).stderr(log).spawn()?))
        };
        let kills = drive(&home, &bootstrap, &mut Random(options.seed), instance)?;
        let said = fs::read_to_string(home.join("driver.log"))?;
        let is_verdict = |line: &&str| {
            ["SUCCESS", "FAIL", "PROCESSED-", "ALL-RECORDS", "records"]
                .iter()
                .any(|it| line.starts_with(it))
        };
        let verdicts: Vec<&str> = said.lines().filter(is_verdict).collect();
        println!("\t{protocol}: {}; {kills} instances killed", verdicts.join(", "));
        let is_wrong = |line: &&str| line.starts_with("FAIL") || line.starts_with("PROCESSED-");
        is_clean &= verdicts.contains(&"SUCCESS") && !verdicts.iter().any(is_wrong);
    }
    Ok(is_clean)
}

/// Runs the driver to its end beside two instances; how many were killed.
fn drive(
    home: &Path,
    bootstrap: &str,
    random: &mut Random,
    start: impl Fn(usize) -> Result<Owned>,
) -> Result<usize> {
    let properties = home.join("driver.properties");
    fs::write(
        &properties,
        format!("bootstrap.servers={bootstrap}\nprocessing.guarantee=exactly_once_v2\n"),
    )?;
    let mut instances = [start(0)?, start(1)?];
    let log = output_file(&home.join("driver.log"))?;
    let mut command = Command::new(KAFKA);
    command
        .args(["run", "streams-smoke-test"])
        .arg(&properties)
        .arg("run");
    let mut driver = Owned::spawn(&mut command, log)?;
    let (began, mut kills) = (Instant::now(), 0);
    while driver.0.try_wait()?.is_none() {
        ensure!(
            began.elapsed() < PATIENCE,
            "the driver does not end; see {}",
            home.display()
        );
        std::thread::sleep(random.ms(3_000, 12_000));
        for instance in &mut instances {
            let is_running = instance.0.try_wait()?.is_none();
            ensure!(
                is_running,
                "an instance has ended by itself; see {}",
                home.display()
            );
        }
        // The last windows have to close before the driver looks.
        if began.elapsed() < FEEDING - Duration::from_secs(15) {
            let number = random.below(instances.len());
            instances[number].kill()?;
            instances[number] = start(number)?;
            kills += 1;
        }
    }
    Ok(kills)
}
