//! The scenarios of our client run again and again on three nodes, ours or Apache Kafka's, while one after the other is killed.
//!
//! What is checked is in `crates/client/tests/scenarios`. This only makes the weather, and counts.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::Args;
use harness::cluster::{Cluster, IDS};
use harness::node::fresh_dir;
use harness::program::Owned;
use harness::random::Random;

/// Which tests, on what, and for how long.
#[derive(Args)]
pub struct Options {
    /// The built test binary `scenarios` of the client.
    #[arg(long, value_name = "PATH")]
    tests: PathBuf,
    /// Apache Kafka's nodes in place of ours.
    #[arg(long)]
    kafka: bool,
    /// For how long new runs are begun.
    #[arg(long, default_value_t = 10)]
    minutes: u64,
    /// How many times as many records the long scenarios take as in the gate.
    #[arg(long, default_value_t = 10)]
    scale: u32,
    /// Only the tests that have one of these in their names.
    #[arg(long, num_args = 1.., value_name = "PART")]
    only: Vec<String>,
    /// Chooses what is killed, and when.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

/// What the scenarios expect of a cluster, and time-outs short enough for many kills.
const SETTINGS: &str = include_str!("../../../crates/client/tests/scenarios/server.properties");
/// The tests mostly wait: the more of them run, the more a kill hits.
const SIDE_BY_SIDE: &str = "12";

/// What runs came to.
#[derive(Debug, Default, PartialEq, Eq)]
struct Tally {
    passed: u64,
    failed: Vec<String>,
    records: u64,
}

impl Tally {
    /// From what the test binary has printed.
    fn of(output: &str) -> Tally {
        let mut tally = Tally::default();
        for line in output.lines() {
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["test", _, "...", "ok"] => tally.passed += 1,
                ["test", name, "...", "FAILED"] => tally.failed.push(name.to_owned()),
                ["checked", count, "records"] => tally.records += count.parse().unwrap_or(0),
                _ => {}
            }
        }
        tally
    }

    fn words(&self, kills: u32) -> String {
        let (passed, failed, records) = (self.passed, self.failed.len(), self.records);
        let names: String = self.failed.iter().map(|name| format!("; {name}")).collect();
        format!("{passed} tests passed, {failed} failed, {kills} kills, {records} records checked{names}")
    }
}

struct Campaign<'a> {
    options: &'a Options,
    cluster: Cluster,
    random: Random,
    next_kill: Instant,
}

/// Runs the scenarios; `true` when all have passed every time.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let whose = if options.kafka { "kafka" } else { "gracchus" };
    let home = fresh_dir(&work.join(format!("scenarios-{whose}")))?;
    let settings: Vec<&str> = SETTINGS.lines().filter(|line| !line.starts_with('#')).collect();
    let cluster = match options.kafka {
        true => Cluster::start_kafka(binary, &home, &settings)?,
        false => Cluster::start(binary, &home, &settings)?,
    };
    let began = Instant::now();
    let mut campaign = Campaign {
        options,
        cluster,
        random: Random(options.seed),
        next_kill: began + Duration::from_secs(5),
    };
    let (mut all, mut all_kills, mut runs) = (Tally::default(), 0, 0);
    while runs == 0 || began.elapsed() < Duration::from_secs(60 * options.minutes) {
        runs += 1;
        let (tally, kills) = campaign.once(&home.join(format!("run-{runs}.log")))?;
        let seconds = began.elapsed().as_secs();
        println!("{seconds} s: run {runs}: {}", tally.words(kills));
        all.passed += tally.passed;
        all.failed.extend(tally.failed);
        all.records += tally.records;
        all_kills += kills;
    }
    if !all.failed.is_empty() {
        println!("what the tests said is in {}", home.display());
    }
    let seconds = began.elapsed().as_secs();
    println!("\t{whose}, {runs} runs in {seconds} s: {}", all.words(all_kills));
    Ok(all.failed.is_empty())
}

impl Campaign<'_> {
    /// One run of the tests, and how many nodes were killed during it.
    fn once(&mut self, log: &Path) -> Result<(Tally, u32)> {
        let output = File::create(log)?;
        let mut tests = Command::new(&self.options.tests);
        tests
            .args([
                "--include-ignored",
                "--show-output",
                "--test-threads",
                SIDE_BY_SIDE,
            ])
            .args(&self.options.only)
            .env("SCENARIOS_BOOTSTRAP", self.cluster.bootstrap())
            .env("SCENARIOS_SCALE", self.options.scale.to_string())
            .stderr(output.try_clone()?)
            .stdout(output);
        let mut run = Owned(tests.spawn().context("the tests do not start; see --tests")?);
        let mut kills = 0;
        let status = loop {
            if let Some(status) = run.0.try_wait()? {
                break status;
            }
            if Instant::now() >= self.next_kill {
                self.kill()?;
                kills += 1;
            }
            sleep(Duration::from_millis(100));
        };
        let mut tally = Tally::of(&String::from_utf8_lossy(&fs::read(log)?));
        if tally.failed.is_empty() && (!status.success() || tally.passed == 0) {
            tally.failed.push(format!("no verdict ({status})"));
        }
        Ok((tally, kills))
    }

    /// Kills a node for a moment or for longer than its session. The next is not killed before this one is in sync again.
    fn kill(&mut self) -> Result<()> {
        self.next_kill = Instant::now() + self.random.ms(10_000, 20_000);
        let (node, away) = (self.random.of(&IDS), self.random.ms(0, 7_000));
        self.cluster.kill_for(node, away)?;
        self.cluster.wait_until_healthy()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdicts_and_records_are_counted_and_nothing_else() {
        let output = "test a::b ... ok\ntest a::c has been running for over 60 seconds\ntest a::c ... FAILED\n\
            checked 12 records\nchecked 30 records\ntest result: FAILED. 1 passed; 1 failed";
        let words = "1 tests passed, 1 failed, 2 kills, 42 records checked; a::c";
        assert_eq!(Tally::of(output).words(2), words);
    }
}
