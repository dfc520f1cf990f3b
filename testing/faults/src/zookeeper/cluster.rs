//! An ensemble, and three nodes whose files know nothing of roles, voters and controller listeners. Nothing is formatted.
//!
//! Nodes are counted from 0, and their ids from 1. Each has a way of its own to ZooKeeper.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use harness::ensemble::{Ensemble, SERVERS, USER};
use harness::layout;
use harness::node::{Node, free_port, fresh_dir};
use harness::program::Printed as _;
use harness::relay::Relay;
use harness::three::free_ports;
use harness::time::patiently;
use serde_json::Value;

pub(super) const NODES: usize = 3;
/// Where the cluster lives in the ensemble; nobody has made it.
pub(super) const ROOT: &str = "/clusters/events";
/// The longest that anything may take.
pub(super) const PATIENCE: Duration = Duration::from_secs(90);
/// Between two looks at the cluster.
pub(super) const LOOK: Duration = Duration::from_millis(250);
const SETTINGS: &str = "default.replication.factor=3
min.insync.replicas=2
offsets.topic.replication.factor=3
offsets.topic.num.partitions=5
auto.create.topics.enable=false
group.initial.rebalance.delay.ms=0
replica.lag.time.max.ms=10000
zookeeper.connection.timeout.ms=18000
metadata.log.max.record.bytes.between.snapshots=65536";

/// Who may read and write in ZooKeeper.
#[derive(Clone, Copy, Debug)]
pub(super) enum Access {
    Open,
    /// The nodes log in, and set ACLs.
    Guarded,
}

pub(super) struct Cluster {
    pub(super) nodes: Vec<Node>,
    pub(super) relays: Vec<Relay>,
    pub(super) ensemble: Ensemble,
    /// Where clients reach the nodes.
    pub(super) addresses: Vec<String>,
    pub(super) session: Duration,
    pub(super) home: PathBuf,
    binary: PathBuf,
    access: Access,
}

/// The id of a node.
pub(super) fn id_of(number: usize) -> i32 {
    number as i32 + 1
}

/// The line with which a node logs in.
pub(super) fn login(password: &str) -> String {
    format!(
        "zookeeper.sasl.jaas.config=org.apache.zookeeper.server.auth.DigestLoginModule required \
         username=\"{}\" password=\"{password}\";",
        USER.0
    )
}

impl Cluster {
    /// Empties `home`, and starts all under it.
    pub(super) fn start(binary: &Path, home: &Path, access: Access, session: Duration) -> Result<Cluster> {
        let home = fresh_dir(home)?;
        let mut cluster = Cluster {
            nodes: Vec::new(),
            relays: Vec::new(),
            ensemble: Ensemble::start(&home.join("ensemble"))?,
            addresses: Vec::new(),
            session,
            home,
            binary: binary.to_owned(),
            access,
        };
        let servers: Vec<_> = (0..SERVERS).map(|it| cluster.ensemble.address(it)).collect();
        for (number, port) in (0..NODES).zip(free_ports()?..) {
            let relay = Relay::start("127.0.0.1", &servers)?;
            let own = format!(
                "listeners=PLAINTEXT://127.0.0.1:{port}\nzookeeper.connect={}{ROOT}",
                relay.addresses()
            );
            let mut node = cluster.lay_out(&id_of(number).to_string(), id_of(number), &own)?;
            node.launch()?;
            cluster.nodes.push(node);
            cluster.relays.push(relay);
            cluster.addresses.push(format!("127.0.0.1:{port}"));
        }
        cluster.wait_until_serving()?;
        cluster.wait_until_whole()?;
        Ok(cluster)
    }

    fn lay_out(&self, name: &str, id: i32, own: &str) -> Result<Node> {
        let home = fresh_dir(&self.home.join(name))?;
        let node = Node::new(&self.binary, &home, &home.join("data"), &[])?;
        let guard = match self.access {
            Access::Open => String::new(),
            Access::Guarded => format!("zookeeper.set.acl=true\n{}\n", login(USER.1)),
        };
        let file = format!(
            "broker.id={id}\nlog.dirs={}/data\nzookeeper.session.timeout.ms={}\n{SETTINGS}\n{guard}{own}\n",
            home.display(),
            self.session.as_millis()
        );
        fs::write(node.properties(), file)?;
        Ok(node)
    }

    /// Another node, with empty disks, that is not started. `setting` wins over what the three are told.
    pub(super) fn stranger(&self, id: i32, path: &str, setting: &str) -> Result<Node> {
        let (port, servers) = (free_port()?, self.ensemble.connect());
        let own =
            format!("listeners=PLAINTEXT://127.0.0.1:{port}\nzookeeper.connect={servers}{path}\n{setting}");
        self.lay_out("stranger", id, &own)
    }

    pub(super) fn data(&self, number: usize) -> PathBuf {
        self.home.join(format!("{}/data", id_of(number)))
    }

    /// Kills all nodes, and none says anything after another has died.
    pub(super) fn kill_all(&mut self) -> Result<()> {
        self.wait_until_serving()?;
        for node in &self.nodes {
            node.signal(rustix::process::Signal::STOP)?;
        }
        self.nodes.iter_mut().try_for_each(Node::kill)
    }

    /// Starts those that were ended here, and waits until all serve. None may have ended by itself.
    pub(super) fn wait_until_serving(&mut self) -> Result<()> {
        let mut ended = self.nodes.iter_mut().filter(|node| node.pid().is_none());
        ended.try_for_each(Node::launch)?;
        for (id, node) in (1..).zip(&mut self.nodes) {
            node.wait_until_serving().with_context(|| format!("node {id}"))?;
            ensure!(node.is_running(), "node {id} has ended by itself");
        }
        Ok(())
    }

    /// Until every node lists all, and has every copy in sync.
    pub(super) fn wait_until_whole(&self) -> Result<()> {
        patiently(PATIENCE, LOOK, || {
            for address in &self.addresses {
                let seen = layout::metadata(address, None)?;
                ensure!(
                    seen.brokers.values().eq(&self.addresses),
                    "{address} lists {:?}",
                    seen.brokers
                );
                if let Some(lacking) = seen.partitions.iter().find(|it| !it.is_whole()) {
                    bail!("{address} has {lacking:?}");
                }
            }
            Ok(())
        })
    }

    /// Runs a command of ours against one node.
    pub(super) fn command(&self, number: usize, words: &str) -> Result<String> {
        let mut command = Command::new(&self.binary);
        command
            .args(words.split(' '))
            .args(["-b", &self.addresses[number]]);
        command.printed()
    }

    /// The controller and its epoch, as one node knows them now.
    pub(super) fn controller_of(&self, number: usize) -> Result<(usize, i64)> {
        let quorum: Value = serde_json::from_str(&self.command(number, "quorum describe -o json")?)?;
        let leader = (0..NODES).find(|number| quorum["leader"] == id_of(*number));
        let epoch = quorum["leader_epoch"].as_i64();
        leader
            .zip(epoch)
            .with_context(|| format!("nobody leads {quorum}"))
    }

    /// The same as soon as there is one, of a later epoch than this.
    pub(super) fn controller_after(&self, epoch: i64, asked: usize) -> Result<(usize, i64)> {
        patiently(PATIENCE, LOOK, || {
            let found = self.controller_of(asked)?;
            ensure!(found.1 > epoch, "no controller is elected after epoch {epoch}");
            Ok(found)
        })
    }

    /// The same of any epoch, where all nodes run.
    pub(super) fn controller(&self) -> Result<(usize, i64)> {
        self.controller_after(-1, 0)
    }

    /// What ZooKeeper's command line says to who may read all; `~` stands for [`ROOT`].
    pub(super) fn ask(&self, commands: &[&str]) -> Result<Vec<String>> {
        let commands: Vec<String> = commands.iter().map(|it| it.replace('~', ROOT)).collect();
        let commands: Vec<&str> = commands.iter().map(String::as_str).collect();
        match self.access {
            Access::Open => self.ensemble.command_line(&commands),
            Access::Guarded => self.ensemble.command_line_as_user(&commands),
        }
    }

    /// The same for one command.
    pub(super) fn ask_one(&self, command: &str) -> Result<String> {
        Ok(self.ask(&[command])?.concat())
    }
}

/// Starts a node that has to end by its own decision, with an error that has one of these words.
pub(super) fn refuses(node: &mut Node, words: &[&str]) -> Result<()> {
    let Err(why) = node.start() else {
        bail!("a node that should refuse serves; see {}", node.log().display());
    };
    ensure!(node.has_refused()?, "a node that should refuse does not: {why:#}");
    let said = format!("{why:#}").to_lowercase();
    let says_why = !said.contains("exit status: 0") && words.iter().any(|word| said.contains(word));
    ensure!(says_why, "a node refuses without a word of {words:?}: {said}");
    println!("  refused: {}", said.rsplit(" | ").next().unwrap_or_default());
    Ok(())
}
