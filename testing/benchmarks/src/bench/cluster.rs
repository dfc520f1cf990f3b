//! Three nodes beside three nodes: each record has a copy on all of them before it is acknowledged.

use std::time::Duration;

use anyhow::Result;
use harness::node::fresh_dir;
use harness::three::Three;
use serde_json::Value;

use super::Bench;
use super::ledger::Figures;
use super::process::{Stray, children_cpu, tree_cpu};
use super::rows::{ALL_BATCH_16K, ALL_BATCH_64K, CLUSTER_PRODUCE};
use super::session::{finish, load_command, start};
use super::subject::{Running, Subject};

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

    fn load(&self, bench: &Bench, words: &str, topic: &str, settings: &[&str]) -> Result<Value> {
        let bootstrap = match &self.nodes {
            Nodes::Three(three) => three.bootstrap(),
            Nodes::Ceiling(running) => running.bootstrap().to_owned(),
        };
        let partitions = CLUSTER_PRODUCE.partitions;
        let mut command = load_command(bench, &bootstrap, words, topic, partitions, settings);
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
    produce(bench, subject, ALL_BATCH_64K)
}

/// Batches of 16 KiB.
pub(super) fn produce_16k(bench: &Bench, subject: Subject) -> Result<Figures> {
    produce(bench, subject, ALL_BATCH_16K)
}

fn produce(bench: &Bench, subject: Subject, settings: &[&str]) -> Result<Figures> {
    let cluster = Cluster::start(bench, subject)?;
    let replicated = "topic --replication 3";
    cluster.load(bench, replicated, "warm", &[])?;
    std::thread::sleep(Duration::from_secs(1));
    // A Java virtual machine gets faster for so many records; the others need fewer.
    let warm_up = match subject {
        Subject::Kafka => "produce --records 6000000",
        _ => "produce --records 1500000",
    };
    cluster.load(bench, warm_up, "warm", settings)?;
    cluster.load(bench, replicated, "measured", &[])?;
    std::thread::sleep(Duration::from_secs(1));
    let (brokers, clients) = (cluster.cpu()?, children_cpu()?);
    let told = cluster.load(bench, &CLUSTER_PRODUCE.words(), "measured", settings)?;
    CLUSTER_PRODUCE.figures(&told, cluster.cpu()? - brokers, children_cpu()? - clients)
}
