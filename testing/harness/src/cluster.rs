//! The one cluster launcher: it configures, formats, starts, stops and queries nodes by their `node.id`.
//!
//! It knows no campaign. Disks, namespaces and workloads belong to the caller, and so do properties beyond a static quorum's.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::Signal;
use serde_json::Value;

use crate::coordination::{self, Coordination};
use crate::layout::{self, Metadata, Partition};
use crate::node::{Node, STOP_MAX};
use crate::peers::KAFKA;
use crate::ports::Addresses;
use crate::program::{Printed as _, cli};
use crate::time::wait_until;

/// The node ids of a three-node cluster.
pub const IDS: [i32; 3] = [1, 2, 3];
/// The metadata directory ids of a dynamic quorum's first voters.
const DIRECTORY_IDS: [&str; 3] = [
    "b3BlcmF0aW9ucy1ub2RlMQ",
    "b3BlcmF0aW9ucy1ub2RlMg",
    "b3BlcmF0aW9ucy1ub2RlMw",
];
const HEALTH_TIMEOUT: Duration = Duration::from_secs(120);

/// Nodes of Gracchus, of Apache Kafka, or of both. Dropping it ends them.
pub struct Cluster {
    nodes: BTreeMap<i32, Node>,
    /// Whether `peers/kafka` runs the nodes. They are then no child processes, and `nodes` is empty.
    is_scripted: bool,
    coordination: Coordination,
    /// The `gracchus` that runs CLI commands.
    pub binary: PathBuf,
    /// Contains a directory for each node.
    pub home: PathBuf,
    pub addresses: Addresses,
    /// How long a controlled shutdown may take.
    pub stop_timeout: Duration,
}

impl Cluster {
    /// A cluster without nodes.
    pub fn new(binary: &Path, home: &Path, addresses: Addresses) -> Result<Cluster> {
        let coordination = match &addresses {
            Addresses::Loopback { .. } => Coordination::on_loopback(),
            Addresses::Subnet { gateway, .. } => Coordination::by_way_of(gateway)?,
        };
        Ok(Cluster {
            nodes: BTreeMap::new(),
            is_scripted: false,
            binary: binary.to_owned(),
            home: home.to_owned(),
            addresses,
            coordination,
            stop_timeout: STOP_MAX,
        })
    }

    /// Formats and starts [`IDS`] as a static quorum in an empty directory. `settings` are lines of server.properties.
    pub fn start(binary: &Path, home: &Path, settings: &[&str]) -> Result<Cluster> {
        Cluster::start_with(binary, home, 1, [binary; 3], &[], settings)
    }

    /// Like [`Cluster::start`], with ids from `first_id`, a program for each node, and a `prefix` before its command line.
    pub fn start_with(
        binary: &Path,
        home: &Path,
        first_id: i32,
        programs: [&Path; 3],
        prefix: &[&str],
        settings: &[&str],
    ) -> Result<Cluster> {
        let mut cluster = Cluster::new(binary, home, Addresses::for_three(first_id)?)?;
        let voters = [0, 1, 2].map(|index| first_id + index);
        for (id, program) in voters.into_iter().zip(programs) {
            let (dir, quorum) = (cluster.dir(id), cluster.static_quorum(id, &voters));
            let settings = [&[&*quorum], settings].concat();
            let node = Node::with_id(id.try_into()?, program, &dir, &dir.join("data"), &settings)?;
            cluster.add(id, node.under(prefix.iter().map(Into::into).collect()));
            cluster.format(id, &[])?.launch()?;
        }
        cluster.wait_until_serving()?;
        Ok(cluster)
    }

    /// Starts [`IDS`] on Apache Kafka, with the properties and JVM options of `peers/kafka`.
    pub fn start_kafka(binary: &Path, home: &Path, settings: &[&str]) -> Result<Cluster> {
        ensure!(
            !coordination::is_zookeeper(),
            "Apache Kafka 4 does not run on ZooKeeper: leave out --zookeeper"
        );
        let mut cluster = Cluster::new(binary, home, Addresses::for_three(1)?)?;
        cluster.is_scripted = true;
        let (mut start, port) = (Command::new(KAFKA), cluster.addresses.port(1).to_string());
        start.arg("start").arg(home).args(["3", &port]).args(settings);
        let failure = || format!("Apache Kafka did not start; see {}", home.display());
        start.printed().with_context(failure)?;
        Ok(cluster)
    }

    /// The voters and listeners of a combined node in a static quorum, as lines of server.properties.
    pub fn static_quorum(&self, id: i32, voters: &[i32]) -> String {
        let voter = |id: &i32| format!("{id}@{}", self.addresses.controller(*id));
        let voters = voters.iter().map(voter).collect::<Vec<_>>().join(",");
        let (listeners, address) = (self.addresses.listeners(id), self.address(id));
        format!(
            "controller.quorum.voters={voters}\nlisteners={listeners}\nadvertised.listeners=PLAINTEXT://{address}"
        )
    }

    /// The value of `storage format --initial-controllers` for a dynamic quorum.
    pub fn initial_controllers(&self, voters: [i32; 3]) -> String {
        let voter = |(id, directory)| format!("{id}@{}:{directory}", self.addresses.controller(id));
        let voters: Vec<String> = voters.into_iter().zip(DIRECTORY_IDS).map(voter).collect();
        voters.join(",")
    }

    /// Writes a node's complete server.properties. The node is neither formatted nor added.
    pub fn configure(&self, id: i32, program: &Path, properties: &str) -> Result<Node> {
        Node::with_properties(program, &self.dir(id), self.address(id), properties)
    }

    /// Makes a node a member, without starting it.
    pub fn add(&mut self, id: i32, node: Node) -> &mut Node {
        self.nodes.entry(id).insert_entry(node).into_mut()
    }

    /// Formats a member's empty directories with `storage format` and `arguments`, or with `--zookeeper` points it at the ensemble.
    pub fn format(&mut self, id: i32, arguments: &[&str]) -> Result<&mut Node> {
        let node = self.nodes.get(&id).context("no such node")?;
        self.coordination.prepare(node, arguments)?;
        self.node(id)
    }

    /// Stops a node, and ends its membership.
    pub fn remove(&mut self, id: i32) -> Result<()> {
        self.stop(id)?;
        self.nodes.remove(&id);
        Ok(())
    }

    /// The ids of the members, in ascending order.
    pub fn ids(&self) -> Vec<i32> {
        match self.is_scripted {
            true => IDS.into(),
            false => self.nodes.keys().copied().collect(),
        }
    }

    /// A member. Fails for the nodes of [`Cluster::start_kafka`].
    pub fn node(&mut self, id: i32) -> Result<&mut Node> {
        self.nodes
            .get_mut(&id)
            .with_context(|| format!("there is no node {id}"))
    }

    /// The members, in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values()
    }

    /// The directory with a node's server.properties and server.log.
    pub fn dir(&self, id: i32) -> PathBuf {
        self.home.join(id.to_string())
    }

    /// The address of a node's client listener.
    pub fn address(&self, id: i32) -> String {
        self.addresses.client(id)
    }

    /// The addresses of all members, separated by commas.
    pub fn bootstrap(&self) -> String {
        let addresses: Vec<_> = self.ids().into_iter().map(|id| self.address(id)).collect();
        addresses.join(",")
    }

    /// The process ids of the running members.
    pub fn pids(&self) -> Result<Vec<u32>> {
        if !self.is_scripted {
            return Ok(self.iter().filter_map(Node::pid).collect());
        }
        let pid = |id| {
            let file = self.home.join(format!("{id}.pid"));
            let pid = fs::read_to_string(&file)?.trim().parse();
            pid.with_context(|| format!("no process id in {}", file.display()))
        };
        IDS.into_iter().map(pid).collect()
    }

    /// Starts a stopped node, and waits until it serves.
    pub fn resume(&mut self, id: i32) -> Result<()> {
        match self.is_scripted {
            true => self.script("resume", id),
            false => self.node(id)?.start(),
        }
    }

    /// Starts all nodes that were stopped or killed, and calls [`Cluster::wait_until_serving`].
    pub fn resume_all(&mut self) -> Result<()> {
        let mut stopped = self.nodes.values_mut().filter(|node| node.pid().is_none());
        stopped.try_for_each(Node::launch)?;
        self.wait_until_serving()
    }

    /// Waits until every node has logged that it serves. Fails if one has exited.
    pub fn wait_until_serving(&mut self) -> Result<()> {
        for (id, node) in &mut self.nodes {
            node.wait_until_serving().with_context(|| format!("node {id}"))?;
            let log = node.log();
            ensure!(
                node.is_running(),
                "node {id} has ended by itself; see {}",
                log.display()
            );
        }
        Ok(())
    }

    /// Sends SIGTERM, and calls [`Cluster::wait_for_stop`].
    pub fn stop(&mut self, id: i32) -> Result<()> {
        if self.is_scripted {
            return self.script("stop", id);
        }
        self.node(id)?.signal(Signal::TERM)?;
        self.wait_for_stop(id)
    }

    /// Waits for the end of a controlled shutdown, which must succeed.
    pub fn wait_for_stop(&mut self, id: i32) -> Result<()> {
        let (timeout, node) = (self.stop_timeout, self.node(id)?);
        let status = node.wait_for_end(timeout)?;
        // A JVM exits with the number of the signal.
        ensure!(
            status.success() || node.is_kafka(),
            "node {id} stopped with {status}"
        );
        Ok(())
    }

    /// Sends SIGKILL.
    pub fn kill(&mut self, id: i32) -> Result<()> {
        match self.is_scripted {
            true => self.script("kill", id),
            false => self.node(id)?.kill(),
        }
    }

    /// Stops a node with a controlled shutdown, and starts it again.
    pub fn restart(&mut self, id: i32) -> Result<()> {
        self.stop(id)?;
        self.resume(id)
    }

    /// Kills a node, and starts it again after `downtime`.
    pub fn kill_for(&mut self, id: i32, downtime: Duration) -> Result<()> {
        self.kill(id)?;
        std::thread::sleep(downtime);
        self.resume(id)
    }

    fn script(&self, action: &str, id: i32) -> Result<()> {
        let mut command = Command::new(KAFKA);
        let status = command.arg(action).arg(&self.home).arg(id.to_string()).status()?;
        ensure!(status.success(), "cannot {action} a node of Apache Kafka");
        Ok(())
    }

    /// A CLI command against all members.
    pub fn command(&self, arguments: &str) -> Command {
        cli(&self.binary, &self.bootstrap(), arguments)
    }

    /// The id and epoch of the active controller, according to the brokers in `bootstrap`.
    pub fn active_controller(&self, bootstrap: &str) -> Result<(i32, i64)> {
        let output = cli(&self.binary, bootstrap, "quorum describe -o json").printed()?;
        let quorum: Value = serde_json::from_str(&output)?;
        let leader = self.ids().into_iter().find(|id| quorum["leader"] == *id);
        let found = leader.zip(quorum["leader_epoch"].as_i64());
        found.with_context(|| format!("no active controller in {quorum}"))
    }

    /// One node's metadata. Fails if it has an offline or under-replicated partition.
    pub fn check_in_sync(&self, id: i32) -> Result<Metadata> {
        let metadata = layout::metadata(&self.address(id), None)?;
        match metadata.partitions.iter().find(|it| !it.is_whole()) {
            Some(partition) => bail!("node {id} has {partition:?}"),
            None => Ok(metadata),
        }
    }

    /// All partitions. Fails unless every node reports exactly three replicas for each, all in the ISR.
    pub fn check_three_replicas(&self) -> Result<Vec<Partition>> {
        let mut partitions = Vec::new();
        for id in self.ids() {
            partitions = self.check_in_sync(id)?.partitions;
            if let Some(partition) = partitions.iter().find(|it| it.replicas.len() != 3) {
                bail!("node {id} has {partition:?}");
            }
        }
        Ok(partitions)
    }

    /// Waits until `cluster health` succeeds, as an operator does before restarting the next node.
    pub fn wait_until_healthy(&self) -> Result<()> {
        let mut report = String::new();
        let is_healthy = wait_until(HEALTH_TIMEOUT, Duration::from_millis(100), || {
            let output = self.command("cluster health").output()?;
            report = String::from_utf8_lossy(&output.stdout).trim().to_owned();
            Ok(output.status.success())
        })?;
        ensure!(is_healthy, "not healthy after {HEALTH_TIMEOUT:?}: {report}");
        Ok(())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Child processes end with their `Node`.
        if self.is_scripted {
            let _ = Command::new(KAFKA).arg("stop").arg(&self.home).status();
        }
    }
}
