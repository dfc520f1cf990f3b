//! The nodes of a cluster are restarted in order, one after the other, while clients that nobody here wrote go on working.
//!
//! Wanted: no error reaches an application, nothing is lost, doubled or out of order, and a partition takes no record for less
//! than a second. What is measured is the longest time between two acknowledgements around a restart, less the usual pace; and
//! likewise for reading, less what a client waits of its own accord. As a control, a node is then paused, which must exceed the bound.

mod client;
pub mod upgrade;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
pub(crate) use client::{Client, NAMES};
use harness::cluster::Cluster;
use harness::cluster::IDS;
use harness::history::Broken;
use harness::node::fresh_dir;
use harness::program::{Printed as _, cli};
use harness::time::now_ms;
use rustix::process::Signal;

use client::{PACE_MS, PARTITIONS};

/// Which clients, and how often.
#[derive(Args)]
pub struct Options {
    /// The clients, all when none is named: librdkafka, java, franz-go, kafka-python, gracchus.
    names: Vec<String>,
    /// How often each of the three nodes is restarted.
    #[arg(long, default_value_t = 5)]
    passes: usize,
    /// Restart nodes of Apache Kafka instead, to compare.
    #[arg(long)]
    kafka: bool,
}

/// A partition may take no record, or give none, for so long, in 99 of 100 restarts.
const PAUSE_MAX_MS: u64 = 1000;
/// Between the moment when all is whole and the next restart.
const REST: Duration = Duration::from_secs(3);
/// The longest pauses of all partitions around restarts, in milliseconds, the shortest first.
#[derive(Clone, Debug, Default)]
struct Pauses(Vec<u64>);

impl Pauses {
    /// Adds those of one restart, and returns the longest of them.
    fn add(&mut self, pauses: &[(u64, u64)]) -> u64 {
        let lengths = pauses
            .iter()
            .map(|(from, to)| (to - from).saturating_sub(PACE_MS));
        self.0.extend(lengths.clone());
        self.0.sort_unstable();
        lengths.max().unwrap_or(0)
    }

    /// The pause that so many of a hundred do not exceed.
    fn percentile(&self, percent: usize) -> u64 {
        let place = (self.0.len() * percent).div_ceil(100).saturating_sub(1);
        self.0.get(place).copied().unwrap_or(0)
    }

    fn figures(&self) -> String {
        let [median, p99, longest] = [50, 99, 100].map(|percent| self.percentile(percent));
        format!("{median}/{p99}/{longest}")
    }
}

/// A client with what was seen of it.
struct Seen {
    client: Client,
    /// While nothing was restarted.
    usual: Pauses,
    writes: Pauses,
    reads: Pauses,
    broken: Vec<Broken>,
}

/// Restarts the nodes; `true` when nothing was wrong for any client.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let known = |name: &String| NAMES.contains(&name.as_str());
    ensure!(options.names.iter().all(known), "there are {}", NAMES.join(", "));
    let home = fresh_dir(&work.join("rolling"))?;
    let mut cluster = match options.kafka {
        true => Cluster::start_kafka(binary, &home, &["default.replication.factor=3"])?,
        false => Cluster::start(
            binary,
            &home,
            &["default.replication.factor=3\noffsets.topic.replication.factor=3"],
        )?,
    };
    let mut all = Vec::new();
    for name in NAMES {
        if options.names.is_empty() || options.names.iter().any(|wanted| wanted == name) {
            make_topic(binary, &cluster.bootstrap(), name)?;
            let mut client = Client::start(name, binary, &cluster.bootstrap(), &home)?;
            client.wait_for_records()?;
            println!("{name} writes and reads");
            all.push(Seen {
                client,
                usual: Pauses::default(),
                writes: Pauses::default(),
                reads: Pauses::default(),
                broken: Vec::new(),
            });
        }
    }
    let quiet_ms = now_ms();
    std::thread::sleep(2 * REST);
    for seen in &mut all {
        seen.client.hear()?;
        seen.usual.add(&seen.client.told.pauses_since(quiet_ms));
    }
    for pass in 1..=options.passes {
        for node in IDS {
            let began = Instant::now();
            let pauses = around(&mut all, || {
                cluster.restart(node)?;
                cluster.wait_until_healthy()
            })?;
            let whole_ms = began.elapsed().saturating_sub(REST).as_millis();
            println!(
                "pass {pass}, node {node}: whole after {whole_ms} ms; at most without a write/read: {pauses}"
            );
        }
    }
    for seen in &mut all {
        seen.broken = seen.client.judge(&cluster.bootstrap())?;
    }
    let can_fail = options.kafka || shows_a_pause(binary, &mut cluster, &home)?;
    report(&all, options.passes);
    let is_good = |seen: &Seen| {
        seen.broken.is_empty()
            && seen.writes.percentile(99) < PAUSE_MAX_MS
            && seen.reads.percentile(99) < PAUSE_MAX_MS + seen.client.own_read_pause_ms()
    };
    Ok(can_fail && all.iter().all(is_good))
}

/// Measures the pauses of all clients around something, and says which were the longest.
fn around(all: &mut [Seen], work: impl FnOnce() -> Result<()>) -> Result<String> {
    let since = now_ms();
    work()?;
    std::thread::sleep(REST);
    let mut longest = Vec::new();
    for seen in all {
        seen.client.hear()?;
        let told = &seen.client.told;
        let writes = seen.writes.add(&told.pauses_since(since));
        let reads = seen.reads.add(&told.read_pauses_since(since));
        longest.push(format!("{} {writes}/{reads}", seen.client.name));
    }
    Ok(longest.join(", "))
}

/// The negative control: a paused ISR member blocks writes. A kill would not do, because its failover can be within the bound.
fn shows_a_pause(binary: &Path, cluster: &mut Cluster, home: &Path) -> Result<bool> {
    let home = fresh_dir(&home.join("control"))?;
    make_topic(binary, &cluster.bootstrap(), "librdkafka")?;
    let mut client = Client::start("librdkafka", binary, &cluster.bootstrap(), &home)?;
    client.wait_for_records()?;
    let since = now_ms();
    let node = cluster.node(1)?;
    node.signal(Signal::STOP)?;
    std::thread::sleep(Duration::from_millis(2 * PAUSE_MAX_MS));
    node.signal(Signal::CONT)?;
    cluster.wait_until_healthy()?;
    std::thread::sleep(REST);
    client.hear()?;
    let longest = Pauses::default().add(&client.told.pauses_since(since));
    println!("\tcontrol with a paused node: {longest} ms without a write, which must reach {PAUSE_MAX_MS}");
    Ok(longest >= PAUSE_MAX_MS)
}

fn report(all: &[Seen], passes: usize) {
    for seen in all {
        seen.broken
            .iter()
            .take(20)
            .for_each(|broken| println!("  {}: {broken}", seen.client.name));
        println!(
            "\t{}: {} restarts, {} acknowledged, {} broken promises, ms without a write p50/p99/max {} (usually {}), without a \
             read {}",
            seen.client.name,
            passes * 3,
            seen.client.told.acknowledged(),
            seen.broken.len(),
            seen.writes.figures(),
            seen.usual.figures(),
            seen.reads.figures()
        );
    }
}

/// Makes the topic of a library, unless it is there.
pub(crate) fn make_topic(binary: &Path, bootstrap: &str, name: &str) -> Result<()> {
    let create = format!(
        "topic create rolling-{name} --if-not-exists --partitions {PARTITIONS} --replication-factor 3"
    );
    let created = cli(binary, bootstrap, &create).printed();
    created.map(drop).with_context(|| format!("no topic for {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_is_a_pause_that_was_seen() {
        let mut pauses = Pauses::default();
        assert_eq!(pauses.percentile(99), 0);
        let seen: Vec<(u64, u64)> = (1..=200).rev().map(|ms| (1000, 1000 + PACE_MS + ms)).collect();
        assert_eq!(pauses.add(&seen), 200);
        assert_eq!(
            [50, 99, 100].map(|percent| pauses.percentile(percent)),
            [100, 198, 200]
        );
        assert_eq!(pauses.add(&[(0, 5)]), 0);
        assert_eq!(pauses.percentile(0), 0);
    }
}
