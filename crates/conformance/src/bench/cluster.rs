//! Three nodes beside three nodes: each record has a copy on all of them before it is acknowledged.

use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use serde_json::Value;

use super::Bench;
use super::ledger::Figures;
use super::process::{Stray, children_cpu, tree_cpu};
use super::rows::{CLUSTER_PRODUCE, Produce};
use super::session::{finish, number, produce_words, put, start};
use super::subject::{Running, Subject};
use crate::node::fresh_dir;
use crate::three::Three;

/// Copies on all nodes, and two of them needed for an acknowledgement.
const SETTINGS: [&str; 3] = [
    "default.replication.factor=3",
    "min.insync.replicas=2",
    "offsets.topic.replication.factor=3",
];

/// Nodes that run.
struct Cluster {
    nodes: Nodes,
    pids: Vec<u32>,
    /// Those of Apache Kafka, which are no children of this program.
    strays: Vec<Stray>,
}

enum Nodes {
    Three(Three),
    /// One process that keeps all copies.
    Ceiling(Running),
}

impl Cluster {
    fn start(bench: &Bench, subject: Subject) -> Result<Cluster> {
        if matches!(subject, Subject::Ceiling | Subject::CeilingDurable) {
            let running = subject.start_ceiling(bench, 3)?;
            return Ok(Cluster {
                pids: vec![running.pid()?],
                nodes: Nodes::Ceiling(running),
                strays: Vec::new(),
            });
        }
        let dir = fresh_dir(&bench.home.join(format!("{subject}-cluster")))?;
        let ours = |durability| Three::start(&bench.binary, &dir, &[&[durability], &SETTINGS[..]].concat());
        let three = match subject {
            Subject::Kafka => Three::start_kafka(&dir, &SETTINGS)?,
            Subject::GracchusPagecache => ours("log.durability=pagecache")?,
            _ => ours("log.durability=fsync")?,
        };
        let pids = three.pids()?;
        let files = (1..=pids.len()).map(|id| dir.join(format!("{id}.pid")));
        let strays = files.filter(|_| subject == Subject::Kafka);
        Ok(Cluster {
            strays: strays.map(|file| Stray::started(&file)).collect::<Result<_>>()?,
            nodes: Nodes::Three(three),
            pids,
        })
    }

    fn load(&self, bench: &Bench, words: &[&str], topic: &str, settings: &[&str]) -> Result<Value> {
        let bootstrap = match &self.nodes {
            Nodes::Three(three) => three.bootstrap(),
            Nodes::Ceiling(running) => running.bootstrap().to_owned(),
        };
        let mut command = Command::new(bench.tools.join("load"));
        command
            .args(words)
            .args(["--bootstrap", &bootstrap, "--topic", topic, "--partitions", "6"]);
        command.args(settings.iter().flat_map(|setting| ["--set", setting]));
        finish(start(&mut command)?)
    }

    fn cpu(&self) -> Result<f64> {
        self.pids.iter().map(|pid| tree_cpu(*pid)).sum()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Before the nodes end, which they do next.
        self.strays.iter().for_each(Stray::ends);
    }
}

/// Batches of 64 KiB.
pub(super) fn produce_64k(bench: &Bench, subject: Subject) -> Result<Figures> {
    produce(bench, subject, &["acks=all", "linger.ms=5", "batch.size=65536"])
}

/// Batches of 16 KiB.
pub(super) fn produce_16k(bench: &Bench, subject: Subject) -> Result<Figures> {
    produce(bench, subject, &["acks=all", "linger.ms=5", "batch.size=16384"])
}

fn produce(bench: &Bench, subject: Subject, settings: &[&str]) -> Result<Figures> {
    let cluster = Cluster::start(bench, subject)?;
    let replicated = ["topic", "--replication", "3"];
    cluster.load(bench, &replicated, "warm", &[])?;
    std::thread::sleep(Duration::from_secs(1));
    // A Java virtual machine gets faster for so many records; the others need fewer.
    let warm_up = match subject {
        Subject::Kafka => "6000000",
        _ => "1500000",
    };
    cluster.load(bench, &["produce", "--records", warm_up], "warm", settings)?;
    cluster.load(bench, &replicated, "measured", &[])?;
    std::thread::sleep(Duration::from_secs(1));
    measure(bench, &cluster, &CLUSTER_PRODUCE, settings)
}

fn measure(bench: &Bench, cluster: &Cluster, work: &Produce, settings: &[&str]) -> Result<Figures> {
    let words = produce_words(work);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let (brokers, clients) = (cluster.cpu()?, children_cpu()?);
    let told = cluster.load(bench, &words, "measured", settings)?;
    let millions = work.records as f64 / 1e6;
    let mut figures = Figures::new();
    put(&mut figures, "MB/s", number(&told, "/MB~1s")?);
    let cpu = [
        ("broker", cluster.cpu()? - brokers),
        ("client", children_cpu()? - clients),
    ];
    for (who, seconds) in cpu {
        put(
            &mut figures,
            &format!("{who} CPU s per million"),
            seconds / millions,
        );
    }
    put(&mut figures, "ack p50 ms", number(&told, "/ack ms/p50")?);
    put(&mut figures, "ack p99 ms", number(&told, "/ack ms/p99")?);
    Ok(figures)
}
