//! Three nodes that vote and a fourth that comes and goes, each with three log directories; and the operator's commands.
//!
//! Every command stands in `commands.log` beside the nodes' folders, with its time and with what it printed.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use harness::coordination::{Coordination, is_zookeeper};
use harness::layout::{self, Partition};
use harness::node::{Node, output_file};
use harness::replicas::records;
use harness::time::{now_ms, patiently};
use rustix::process::Signal;
use serde_json::Value;

use crate::power::Image;

pub(super) const VOTERS: [i32; 3] = [1, 2, 3];
/// The node that joins, and is removed.
pub(super) const FOURTH: i32 = 4;
/// The node whose third directory is a disk that can die.
pub(super) const WITH_DISK: i32 = 2;
/// After so long without a heartbeat others lead what a broker led.
pub(super) const SESSION_MS: u64 = 3000;
/// The longest that anything may take.
pub(super) const PATIENCE: Duration = Duration::from_secs(180);
/// Between two looks at the cluster.
pub(super) const LOOK: Duration = Duration::from_millis(200);

/// The ids of the voters' first metadata directories.
const DIRECTORIES: [&str; 3] = [
    "b3BlcmF0aW9ucy1ub2RlMQ",
    "b3BlcmF0aW9ucy1ub2RlMg",
    "b3BlcmF0aW9ucy1ub2RlMw",
];
/// From the port of a node's clients to that of the other controllers.
const TO_CONTROLLER: i32 = 4;
const SETTINGS: &str = "controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
default.replication.factor=3
min.insync.replicas=2
offsets.topic.replication.factor=3
offsets.topic.num.partitions=5
auto.create.topics.enable=false
auto.leader.rebalance.enable=false
group.initial.rebalance.delay.ms=0
broker.heartbeat.interval.ms=500
replica.lag.time.max.ms=10000
log.segment.delete.delay.ms=1000
log.dir.retry.backoff.ms=20";

/// The nodes that are members, and the disk.
pub(super) struct Cluster {
    // Before the disk, which is unmounted when they have ended.
    nodes: BTreeMap<i32, Node>,
    pub(super) disk: Image,
    pub(super) binary: PathBuf,
    pub(super) home: PathBuf,
    port: i32,
    coordination: Coordination,
}

/// A command of the operator that runs.
pub(super) struct Call {
    child: Child,
    line: String,
    home: PathBuf,
}

/// What it has come to.
pub(super) struct Outcome {
    pub(super) code: Option<i32>,
    pub(super) printed: String,
    /// The command, its end and all its output, for people.
    pub(super) story: String,
}

impl Cluster {
    /// Formats the voters under `home`, and starts them.
    pub(super) fn start(binary: &Path, home: &Path) -> Result<Cluster> {
        let mut cluster = Cluster {
            nodes: BTreeMap::new(),
            disk: Image::create(home, 2048)?,
            binary: binary.to_owned(),
            home: home.to_owned(),
            port: free_ports()?,
            coordination: Coordination::on_loopback(),
        };
        let voter = |(id, directory): (i32, &str)| {
            format!("{id}@{}:{directory}", cluster.address(id + TO_CONTROLLER))
        };
        let voters: Vec<String> = VOTERS.into_iter().zip(DIRECTORIES).map(voter).collect();
        for id in VOTERS {
            let mut node = cluster.configure(id)?;
            cluster
                .coordination
                .prepare(&node, &["--initial-controllers", &voters.join(",")])?;
            node.launch()?;
            cluster.nodes.insert(id, node);
        }
        cluster.wait_until_serving()?;
        Ok(cluster)
    }

    /// Writes the file of a node. That of the fourth does not say where the controllers are.
    fn configure(&self, id: i32) -> Result<Node> {
        let (home, metadata) = (self.home.join(id.to_string()), self.metadata_dir(id));
        let node = Node::with_id(id.unsigned_abs(), &self.binary, &home, &metadata, &[])?;
        let own = format!("PLAINTEXT://{}", self.address(id));
        let role = match id {
            FOURTH => format!("process.roles=broker\nlisteners={own}"),
            _ => format!(
                "process.roles=broker,controller\nlisteners={own},CONTROLLER://{}\ncontroller.quorum.bootstrap.servers={}",
                self.address(id + TO_CONTROLLER),
                VOTERS.map(|id| self.address(id + TO_CONTROLLER)).join(",")
            ),
        };
        let text = format!(
            "node.id={id}\n{role}\nadvertised.listeners={own}\nmetadata.log.dir={}\nlog.dirs={}\n\
             broker.session.timeout.ms={SESSION_MS}\n{SETTINGS}\n",
            metadata.display(),
            self.log_dirs(id).map(|dir| dir.display().to_string()).join(",")
        );
        fs::write(node.properties(), text)?;
        Ok(node)
    }

    /// Launches a fourth node with empty disks, by the one command that joins a cluster; on ZooKeeper its file is enough.
    pub(super) fn launch_fourth(&mut self) -> Result<()> {
        self.wipe(FOURTH)?;
        let mut node = self.configure(FOURTH)?;
        match is_zookeeper() {
            true => self.coordination.prepare(&node, &[])?,
            false => node = node.with_flags(&["--join", &self.address(1)]),
        }
        node.launch()?;
        self.nodes.insert(FOURTH, node);
        Ok(())
    }

    /// Stops the fourth node for good.
    pub(super) fn retire_fourth(&mut self) -> Result<()> {
        self.stop(FOURTH)?;
        self.nodes.remove(&FOURTH);
        Ok(())
    }

    /// All that a stopped node had on its disks is gone.
    pub(super) fn wipe(&self, id: i32) -> Result<()> {
        let dirs = self.log_dirs(id).into_iter().chain([self.metadata_dir(id)]);
        Ok(dirs.filter(|dir| dir.exists()).try_for_each(fs::remove_dir_all)?)
    }

    fn metadata_dir(&self, id: i32) -> PathBuf {
        self.home.join(format!("{id}/metadata"))
    }

    pub(super) fn log_dirs(&self, id: i32) -> [PathBuf; 3] {
        ["a", "b", "c"].map(|name| match (id, name) {
            (WITH_DISK, "c") => self.disk.mount_point().join(name),
            _ => self.home.join(format!("{id}/{name}")),
        })
    }

    /// The log directories of a node in which a partition has a folder.
    pub(super) fn dirs_with(&self, id: i32, partition: &Partition) -> Vec<PathBuf> {
        let dirs = self.log_dirs(id).into_iter();
        dirs.filter(|dir| dir.join(partition.name()).exists()).collect()
    }

    fn address(&self, id: i32) -> String {
        format!("127.0.0.1:{}", self.port + id)
    }

    /// The addresses clients start with.
    pub(super) fn bootstrap(&self) -> String {
        VOTERS.map(|id| self.address(id)).join(",")
    }

    pub(super) fn ids(&self) -> Vec<i32> {
        self.nodes.keys().copied().collect()
    }

    pub(super) fn node(&mut self, id: i32) -> Result<&mut Node> {
        self.nodes
            .get_mut(&id)
            .with_context(|| format!("there is no node {id}"))
    }

    /// Has a node stop in order.
    pub(super) fn stop(&mut self, id: i32) -> Result<()> {
        self.node(id)?.signal(Signal::TERM)?;
        self.wait_for_stop(id)
    }

    /// The same for one that has been asked.
    pub(super) fn wait_for_stop(&mut self, id: i32) -> Result<()> {
        let status = self.node(id)?.wait_for_end(PATIENCE)?;
        ensure!(status.success(), "node {id} stopped with {status}");
        note(&self.home, &format!("node {id} has stopped"))
    }

    /// Waits until each node has said that it serves; none may have ended.
    pub(super) fn wait_until_serving(&mut self) -> Result<()> {
        for (id, node) in &mut self.nodes {
            node.wait_until_serving().with_context(|| format!("node {id}"))?;
            ensure!(node.is_running(), "node {id} has ended by itself");
        }
        Ok(())
    }

    /// The nodes whose process is not there.
    pub(super) fn ended(&mut self) -> Vec<i32> {
        let nodes = self.nodes.iter_mut();
        nodes
            .filter_map(|(id, node)| (!node.is_running()).then_some(*id))
            .collect()
    }

    /// All partitions, as the first node has them.
    pub(super) fn partitions(&self) -> Result<Vec<Partition>> {
        layout::partitions(&self.address(1), None)
    }

    /// Waits until nothing moves and all copies are in sync, in the eyes of every node and of `cluster health`.
    pub(super) fn wait_until_whole(&mut self) -> Result<()> {
        self.wait_until_serving()?;
        patiently(PATIENCE, LOOK, || {
            for id in self.nodes.keys() {
                let all = layout::partitions(&self.address(*id), None)?;
                if let Some(lacking) = all.iter().find(|it| !it.is_whole() || it.replicas.len() != 3) {
                    bail!("node {id} has {lacking:?}");
                }
            }
            self.must("cluster health").map(|_| ())
        })
    }

    /// Starts a command, of which one runs at a time.
    pub(super) fn begin(&self, words: &str) -> Result<Call> {
        let line = format!("gracchus {words} -b {}", self.bootstrap());
        note(&self.home, &format!("$ {line}"))?;
        let child = Command::new(self.binary.canonicalize()?)
            .args(line.split(' ').skip(1))
            .current_dir(&self.home)
            .stdin(Stdio::null())
            .stdout(output_file(&self.home.join("stdout"))?)
            .stderr(output_file(&self.home.join("stderr"))?)
            .spawn()?;
        Ok(Call {
            child,
            line,
            home: self.home.clone(),
        })
    }

    /// Runs a command that has to succeed; what it printed.
    pub(super) fn must(&self, words: &str) -> Result<String> {
        let outcome = self.begin(words)?.finish()?;
        ensure!(outcome.code == Some(0), "{}", outcome.story);
        Ok(outcome.printed)
    }

    /// The same as JSON.
    pub(super) fn ask(&self, words: &str) -> Result<Value> {
        let printed = self.must(&format!("{words} -o json"))?;
        serde_json::from_str(&printed).with_context(|| format!("`{words}` prints {printed:?}"))
    }

    /// The node that is the active controller.
    pub(super) fn controller(&self) -> Result<i32> {
        patiently(PATIENCE, LOOK, || {
            let quorum = self.ask("quorum describe")?;
            let leader = VOTERS.into_iter().find(|id| quorum["leader"] == *id);
            leader.with_context(|| format!("nobody leads {quorum}"))
        })
    }

    /// Has `partition verify` compare all copies. One that has fallen out of sync for a moment is waited for.
    pub(super) fn verify(&self) -> Result<()> {
        let outcome = patiently(PATIENCE, LOOK, || {
            let outcome = self.begin("partition verify -o json")?.finish()?;
            let told: Value = serde_json::from_str(&outcome.printed).unwrap_or_default();
            let differs = told["different"].as_array().is_some_and(|all| !all.is_empty());
            ensure!(differs || outcome.code == Some(0), "{}", outcome.story);
            Ok(outcome)
        })?;
        ensure!(outcome.code == Some(0), "{}", outcome.story);
        Ok(())
    }

    /// Stops all nodes, and looks at their files: each replica lies in one directory, and has the bytes of the others.
    pub(super) fn stop_and_compare(&mut self) -> Result<()> {
        self.wait_until_whole()?;
        let all = self.partitions()?;
        self.nodes
            .values()
            .try_for_each(|node| node.signal(Signal::TERM))?;
        self.ids().into_iter().try_for_each(|id| self.wait_for_stop(id))?;
        // Coordinators may write while the nodes stop.
        for partition in all.iter().filter(|it| !it.topic.starts_with("__")) {
            let (name, mut logs) = (partition.name(), Vec::new());
            for id in self.ids() {
                let dirs = self.dirs_with(id, partition);
                ensure!(
                    dirs.len() == usize::from(partition.replicas.contains(&id)),
                    "node {id} has {name} in {dirs:?}, and its replicas are {:?}",
                    partition.replicas
                );
                for dir in dirs {
                    logs.push(records(&dir.join(&name))?);
                }
            }
            let lengths: Vec<usize> = logs.iter().map(Vec::len).collect();
            logs.dedup();
            ensure!(
                logs.len() == 1,
                "the replicas of {name} differ; they hold {lengths:?} bytes"
            );
        }
        Ok(())
    }
}

impl Call {
    pub(super) fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Waits for its end, whichever that is; one that hangs is an error.
    pub(super) fn finish(mut self) -> Result<Outcome> {
        let ended = patiently(2 * PATIENCE, Duration::from_millis(10), || {
            self.child.try_wait()?.context("it still runs")
        });
        let printed = fs::read_to_string(self.home.join("stdout"))?;
        let said = fs::read_to_string(self.home.join("stderr"))? + &printed;
        let said: String = said.trim().chars().take(4000).collect();
        let status = ended.with_context(|| format!("`{}` hangs: {said}", self.line))?;
        note(&self.home, &format!("{status}: {said}"))?;
        Ok(Outcome {
            code: status.code(),
            printed,
            story: format!("`{}` ended with {status}: {said}", self.line),
        })
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        // Gone already, unless it hangs.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Adds to `commands.log`, with the time of day as the nodes log it.
pub(super) fn note(home: &Path, what: &str) -> Result<()> {
    let path = home.join("commands.log");
    let mut log = OpenOptions::new().create(true).append(true).open(path)?;
    let ms = now_ms();
    let (hours, minutes, seconds) = (ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1000 % 60);
    Ok(writeln!(
        log,
        "{hours:02}:{minutes:02}:{seconds:02}.{:03} {what}",
        ms % 1000
    )?)
}

/// The first of ten ports that no other cluster of this program has. They lie below those that the system gives to whoever
/// connects: one is still free when its node comes back.
fn free_ports() -> Result<i32> {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    for _ in 0..200 {
        let number = (std::process::id() + TAKEN.fetch_add(1, Ordering::Relaxed)) % 200;
        let first = 21_000 + 10 * u16::try_from(number)?;
        if (first..first + 10).all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()) {
            return Ok(first.into());
        }
    }
    bail!("no free ports between 21000 and 23000")
}
