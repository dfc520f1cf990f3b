//! Three nodes that vote and a fourth that comes and goes, each with three log directories; and the operator's commands.
//!
//! Every command stands in `commands.log` beside the nodes' folders, with its time and with what it printed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use harness::cluster;
use harness::coordination::is_zookeeper;
use harness::layout::{self, Partition};
use harness::node::{Node, output_file};
use harness::ports::Addresses;
use harness::program::{Owned, cli, note};
use harness::replicas::records;
use harness::time::retry;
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
/// The timeout of every wait.
pub(super) const TIMEOUT: Duration = Duration::from_secs(180);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);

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
    // Dropped before the disk, which cannot be unmounted while they run.
    pub(super) nodes: cluster::Cluster,
    pub(super) disk: Image,
}

/// A command of the operator that runs.
pub(super) struct Call {
    child: Owned,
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
            nodes: cluster::Cluster::new(binary, home, Addresses::in_block(21_000..23_000, 10, 4)?)?,
            disk: Image::create(home, 2048)?,
        };
        cluster.nodes.stop_timeout = TIMEOUT;
        let voters = cluster.nodes.initial_controllers(VOTERS);
        for id in VOTERS {
            cluster.nodes.add(id, cluster.configure(id)?);
            cluster
                .nodes
                .format(id, &["--initial-controllers", &voters])?
                .launch()?;
        }
        cluster.nodes.wait_until_serving()?;
        Ok(cluster)
    }

    /// Writes a node's server.properties. The fourth node's does not list the controllers.
    fn configure(&self, id: i32) -> Result<Node> {
        let (addresses, client) = (&self.nodes.addresses, self.nodes.address(id));
        let role = match id {
            FOURTH => format!("process.roles=broker\nlisteners=PLAINTEXT://{client}"),
            _ => format!(
                "process.roles=broker,controller\nlisteners={}\ncontroller.quorum.bootstrap.servers={}",
                addresses.listeners(id),
                VOTERS.map(|id| addresses.controller(id)).join(",")
            ),
        };
        let properties = format!(
            "node.id={id}\n{role}\nadvertised.listeners=PLAINTEXT://{client}\nmetadata.log.dir={}\nlog.dirs={}\n\
             broker.session.timeout.ms={SESSION_MS}\n{SETTINGS}\n",
            self.metadata_dir(id).display(),
            self.log_dirs(id).map(|dir| dir.display().to_string()).join(",")
        );
        self.nodes.configure(id, &self.nodes.binary, &properties)
    }

    /// Launches the fourth node with empty disks and `--join`. On ZooKeeper its server.properties is enough.
    pub(super) fn launch_fourth(&mut self) -> Result<()> {
        self.wipe(FOURTH)?;
        let node = self.configure(FOURTH)?;
        if is_zookeeper() {
            self.nodes.add(FOURTH, node);
            return self.nodes.format(FOURTH, &[])?.launch();
        }
        let node = node.with_flags(&["--join", &self.nodes.address(1)]);
        self.nodes.add(FOURTH, node).launch()
    }

    /// Stops the fourth node for good.
    pub(super) fn retire_fourth(&mut self) -> Result<()> {
        self.nodes.remove(FOURTH)?;
        note(&self.nodes.home, &format!("node {FOURTH} has stopped"))
    }

    /// All that a stopped node had on its disks is gone.
    pub(super) fn wipe(&self, id: i32) -> Result<()> {
        let dirs = self.log_dirs(id).into_iter().chain([self.metadata_dir(id)]);
        Ok(dirs.filter(|dir| dir.exists()).try_for_each(fs::remove_dir_all)?)
    }

    fn metadata_dir(&self, id: i32) -> PathBuf {
        self.nodes.dir(id).join("metadata")
    }

    pub(super) fn log_dirs(&self, id: i32) -> [PathBuf; 3] {
        ["a", "b", "c"].map(|name| match (id, name) {
            (WITH_DISK, "c") => self.disk.mount_point().join(name),
            _ => self.nodes.dir(id).join(name),
        })
    }

    /// The log directories of a node in which a partition has a folder.
    pub(super) fn dirs_with(&self, id: i32, partition: &Partition) -> Vec<PathBuf> {
        let dirs = self.log_dirs(id).into_iter();
        dirs.filter(|dir| dir.join(partition.name()).exists()).collect()
    }

    /// The addresses clients start with.
    pub(super) fn bootstrap(&self) -> String {
        VOTERS.map(|id| self.nodes.address(id)).join(",")
    }

    /// Waits for the end of a controlled shutdown, and logs it.
    pub(super) fn wait_for_stop(&mut self, id: i32) -> Result<()> {
        self.nodes.wait_for_stop(id)?;
        note(&self.nodes.home, &format!("node {id} has stopped"))
    }

    /// The nodes whose process is not there.
    pub(super) fn ended(&mut self) -> Vec<i32> {
        let mut ids = self.nodes.ids();
        ids.retain(|id| !self.nodes.node(*id).is_ok_and(Node::is_running));
        ids
    }

    /// All partitions, as the first node has them.
    pub(super) fn partitions(&self) -> Result<Vec<Partition>> {
        layout::partitions(&self.nodes.address(1), None)
    }

    /// Waits until nothing moves and all replicas are in the ISR, according to every node and to `cluster health`.
    pub(super) fn wait_until_in_sync(&mut self) -> Result<()> {
        self.nodes.wait_until_serving()?;
        retry(TIMEOUT, POLL_INTERVAL, || {
            self.nodes.check_three_replicas()?;
            self.must("cluster health").map(|_| ())
        })
    }

    /// Starts a command, of which one runs at a time.
    pub(super) fn begin(&self, words: &str) -> Result<Call> {
        let line = format!("gracchus {words} -b {}", self.bootstrap());
        note(&self.nodes.home, &format!("$ {line}"))?;
        let child = cli(&self.nodes.binary.canonicalize()?, &self.bootstrap(), words)
            .current_dir(&self.nodes.home)
            .stdin(Stdio::null())
            .stdout(output_file(&self.nodes.home.join("stdout"))?)
            .stderr(output_file(&self.nodes.home.join("stderr"))?)
            .spawn()?;
        Ok(Call {
            child: Owned(child),
            line,
            home: self.nodes.home.clone(),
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
        retry(TIMEOUT, POLL_INTERVAL, || {
            let quorum = self.ask("quorum describe")?;
            let leader = VOTERS.into_iter().find(|id| quorum["leader"] == *id);
            leader.with_context(|| format!("nobody leads {quorum}"))
        })
    }

    /// Has `partition verify` compare all copies. One that has fallen out of sync for a moment is waited for.
    pub(super) fn verify(&self) -> Result<()> {
        let outcome = retry(TIMEOUT, POLL_INTERVAL, || {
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
        self.wait_until_in_sync()?;
        let all = self.partitions()?;
        self.nodes.iter().try_for_each(|node| node.signal(Signal::TERM))?;
        self.nodes
            .ids()
            .into_iter()
            .try_for_each(|id| self.wait_for_stop(id))?;
        // Coordinators may write while the nodes stop.
        for partition in all.iter().filter(|it| !it.topic.starts_with("__")) {
            let (name, mut logs) = (partition.name(), Vec::new());
            for id in self.nodes.ids() {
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
        matches!(self.child.0.try_wait(), Ok(None))
    }

    /// Waits for its end, whichever that is; one that hangs is an error.
    pub(super) fn finish(mut self) -> Result<Outcome> {
        let ended = self.child.wait_for(2 * TIMEOUT, Duration::from_millis(10))?;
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
