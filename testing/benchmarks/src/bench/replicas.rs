//! Three nodes with very many replicas: making them, keeping them, losing the node that leads all, and starting.
//!
//! A partition counts as served when a broker names its leader, and that leader tells where it ends.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use harness::cluster::{Cluster, IDS};
use harness::layout::{self, Partition};
use harness::node::fresh_dir;
use harness::peers::KAFKA_NODE;
use harness::program::Printed as _;
use harness::raw::{Answer, Frame};
use harness::time::retry;
use rustix::process::Signal;

use super::Bench;
use super::large::JAVA;
use super::ledger::Figures;
use super::process::{tree_cpu, tree_resident_mb};
use super::session::put;
use super::subject::Subject;

/// Of each topic. Apache Kafka's controller makes no 10,000 at once.
const PARTITIONS: i32 = 1000;
/// Long enough that nobody is fenced for being busy.
const SESSION: Duration = Duration::from_secs(18);
/// So much of a session may have passed when its broker is killed.
const HEARTBEAT: Duration = Duration::from_millis(500);
const PATIENCE: Duration = Duration::from_secs(900);
const LOOK: Duration = Duration::from_millis(50);

struct Run {
    cluster: Cluster,
    dir: PathBuf,
    topics: Vec<String>,
    figures: Figures,
}

/// 10,000 partitions with three replicas each, or a tenth of that for a quick look.
pub(super) fn many(bench: &Bench, subject: Subject) -> Result<Figures> {
    let dir = fresh_dir(&bench.home.join(format!("{subject}-replicas")))?;
    // Without a bound half of all descriptors are kept for connections. Leaders stay where a failover has put them.
    let settings = format!(
        "max.connections=100\nmin.insync.replicas=2\nauto.create.topics.enable=false\nauto.leader.rebalance.enable=false\n\
         broker.session.timeout.ms={}\nbroker.heartbeat.interval.ms={}",
        SESSION.as_millis(),
        HEARTBEAT.as_millis()
    );
    let kafka = [Path::new(KAFKA_NODE); 3];
    let cluster = match subject {
        Subject::Kafka => Cluster::start_with(&bench.binary, &dir, 1, kafka, &JAVA, &[&settings])?,
        _ => Cluster::start(&bench.binary, &dir, &[&settings, "balancer.enable=false"])?,
    };
    let (topics, idle_seconds) = if bench.is_quick { (1, 6) } else { (10, 60) };
    let mut run = Run {
        cluster,
        dir: dir.clone(),
        topics: (0..topics).map(|number| format!("many-{number}")).collect(),
        figures: Figures::new(),
    };
    put(&mut run.figures, "replicas", f64::from(topics * PARTITIONS * 3));
    // Not the active controller: its successor would begin all sessions anew.
    let leader = run.controller()? % 3 + 1;
    run.make(leader).context("making the partitions")?;
    run.idle(Duration::from_secs(idle_seconds))?;
    run.fail_over(leader).context("failing over")?;
    run.restart().context("starting the cluster")?;
    let figures = std::mem::take(&mut run.figures);
    drop(run);
    fs::remove_dir_all(dir)?;
    Ok(figures)
}

impl Run {
    fn note(&mut self, name: &str, took: Duration) {
        put(&mut self.figures, name, took.as_secs_f64() * 1e3);
    }

    fn controller(&self) -> Result<i32> {
        let bootstrap = self.cluster.bootstrap();
        Ok(retry(PATIENCE, LOOK, || self.cluster.active_controller(&bootstrap))?.0)
    }

    /// Waits until all partitions are as wanted in the eyes of a node, and served with at least so many records.
    fn wait(&self, asked: i32, records: i64, is_wanted: impl Fn(&Partition) -> bool) -> Result<()> {
        for topic in &self.topics {
            retry(PATIENCE, LOOK, || {
                let mut led = BTreeMap::<i32, Vec<i32>>::new();
                for partition in layout::partitions(&self.cluster.address(asked), Some(topic.as_str()))? {
                    if !is_wanted(&partition) {
                        bail!("node {asked} has {partition:?}");
                    }
                    led.entry(partition.leader).or_default().push(partition.index);
                }
                ensure!(!led.is_empty(), "{topic} has no partitions");
                for (leader, indexes) in led {
                    ensure!(IDS.contains(&leader), "{topic} has a partition without a leader");
                    let ends = layout::ends(&self.cluster.address(leader), topic, &indexes)?;
                    ensure!(
                        ends.iter().all(|end| *end >= records),
                        "records of {topic} are missing"
                    );
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Until each partition has a record on all three nodes: metadata alone would not say that the replicas are there.
    fn make(&mut self, leader: i32) -> Result<()> {
        let input = self.dir.join("records.json");
        let line = |index: i32| format!("{{\"partition\":{index},\"value\":\"one\"}}\n");
        fs::write(&input, (0..PARTITIONS).map(line).collect::<String>())?;
        let began = Instant::now();
        for topic in &self.topics {
            create(&self.cluster.address(leader), topic, leader)?;
        }
        self.wait(leader, 0, Partition::is_whole)?;
        for topic in &self.topics {
            let words = format!("produce {topic} --input json --acks all");
            retry(PATIENCE, LOOK, || {
                self.cluster
                    .command(&words)
                    .stdin(fs::File::open(&input)?)
                    .printed()
            })?;
        }
        self.wait(leader, 1, Partition::is_whole)?;
        self.note("made and written ms", began.elapsed());
        Ok(())
    }

    /// What the three together cost while nobody asks anything, after half as long to calm down.
    fn idle(&mut self, period: Duration) -> Result<()> {
        let pids = self.cluster.pids()?;
        let sum = |of: fn(u32) -> Result<f64>| pids.iter().copied().map(of).sum::<Result<f64>>();
        std::thread::sleep(period / 2);
        let before = sum(tree_cpu)?;
        std::thread::sleep(period);
        let share = (sum(tree_cpu)? - before) / period.as_secs_f64();
        put(&mut self.figures, "idle CPU % of a core", share * 100.0);
        put(&mut self.figures, "resident MB", sum(tree_resident_mb)?);
        Ok(())
    }

    fn fail_over(&mut self, leader: i32) -> Result<()> {
        let other = leader % 3 + 1;
        let has_left = |it: &Partition| it.leader >= 0 && it.leader != leader;
        self.have_lead(leader)?;
        let began = Instant::now();
        self.cluster.node(leader)?.signal(Signal::TERM)?;
        self.wait(other, 1, has_left)?;
        self.note("failover by a stop ms", began.elapsed());
        self.cluster.node(leader)?.wait_for_end(PATIENCE)?;
        self.cluster.node(leader)?.launch()?;

        self.have_lead(leader)?;
        let began = Instant::now();
        self.cluster.node(leader)?.kill()?;
        std::thread::sleep((SESSION - HEARTBEAT).saturating_sub(began.elapsed()));
        self.wait(other, 1, has_left)?;
        self.note(
            "failover after the session ms",
            began.elapsed().saturating_sub(SESSION - HEARTBEAT),
        );
        let began = Instant::now();
        self.cluster.node(leader)?.launch()?;
        self.wait(other, 1, Partition::is_whole)?;
        self.note("killed node in sync again ms", began.elapsed());
        Ok(())
    }

    /// Has a node lead all partitions, and not the quorum.
    fn have_lead(&mut self, leader: i32) -> Result<()> {
        let other = leader % 3 + 1;
        self.wait(other, 1, Partition::is_whole)?;
        while self.controller()? == leader {
            self.cluster.node(leader)?.signal(Signal::TERM)?;
            self.cluster.node(leader)?.wait_for_end(PATIENCE)?;
            self.cluster.node(leader)?.launch()?;
            self.wait(other, 1, Partition::is_whole)?;
        }
        retry(PATIENCE, 20 * LOOK, || {
            let all = layout::partitions(&self.cluster.address(other), None)?;
            if all.iter().any(|it| it.leader != leader) {
                self.cluster.command("partition elect").printed()?;
                bail!("node {leader} does not lead all partitions");
            }
            Ok(())
        })?;
        self.wait(other, 1, Partition::is_whole)
    }

    /// All stop in order, and start together.
    fn restart(&mut self) -> Result<()> {
        for id in IDS {
            self.cluster.node(id)?.signal(Signal::TERM)?;
        }
        for id in IDS {
            self.cluster.node(id)?.wait_for_end(PATIENCE)?;
        }
        let began = Instant::now();
        for id in IDS {
            self.cluster.node(id)?.launch()?;
        }
        // Until all have registered anew, the metadata may be that of before.
        for id in IDS {
            retry(PATIENCE, 4 * LOOK, || {
                ensure!(self.cluster.node(id)?.serves()?, "node {id} does not serve");
                Ok(())
            })?;
        }
        for id in IDS {
            self.wait(id, 1, Partition::is_whole)?;
        }
        self.note("start until in sync ms", began.elapsed());
        Ok(())
    }
}

/// CreateTopics 5: one node leads all partitions, and the others are next in turns.
fn create(address: &str, topic: &str, leader: i32) -> Result<()> {
    let mut request = Frame::new(19, 5);
    request.array(1);
    request.bytes(topic.as_bytes());
    request.i32(-1);
    request.i16(-1);
    request.array(usize::try_from(PARTITIONS)?);
    for index in 0..PARTITIONS {
        request.i32(index);
        request.array(3);
        request.i32(leader);
        request.i32((leader + index % 2) % 3 + 1);
        request.i32((leader + 1 - index % 2) % 3 + 1);
        request.end();
    }
    request.array(0);
    request.end();
    request.i32(100_000);
    request.i8(0);
    request.end();
    let bytes = layout::call(address, request)?;
    let mut answer = Answer::new(&bytes);
    let _throttle_and_topic = (answer.i32()?, answer.length()?, answer.bytes()?);
    answer.no_error().with_context(|| format!("{topic} is not made"))
}
