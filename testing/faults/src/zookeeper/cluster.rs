//! An ensemble, and three nodes whose files know nothing of roles, voters and controller listeners. Nothing is formatted.
//!
//! Each node reaches ZooKeeper through its own relay.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use harness::cluster::{self, IDS};
use harness::ensemble::{Ensemble, SERVERS, USER};
use harness::node::{Node, fresh_dir};
use harness::ports::{Addresses, free_port};
use harness::program::{Printed as _, cli};
use harness::relay::Relay;
use harness::time::retry;
use rustix::process::Signal;

/// Where the cluster lives in the ensemble; nobody has made it.
pub(super) const ROOT: &str = "/clusters/events";
/// The timeout of every wait.
pub(super) const TIMEOUT: Duration = Duration::from_secs(90);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);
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
    pub(super) nodes: cluster::Cluster,
    /// By node id.
    pub(super) relays: BTreeMap<i32, Relay>,
    pub(super) ensemble: Ensemble,
    pub(super) session: Duration,
    access: Access,
}

/// The id of the node after `id`, wrapping around.
pub(super) fn next_id(id: i32) -> i32 {
    id % 3 + 1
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
    /// Empties `home`, and starts the ensemble and the nodes in it.
    pub(super) fn start(binary: &Path, home: &Path, access: Access, session: Duration) -> Result<Cluster> {
        let home = fresh_dir(home)?;
        let mut cluster = Cluster {
            ensemble: Ensemble::start(&home.join("ensemble"))?,
            nodes: cluster::Cluster::new(binary, &home, Addresses::for_three(1)?)?,
            relays: BTreeMap::new(),
            session,
            access,
        };
        let servers: Vec<_> = (0..SERVERS).map(|it| cluster.ensemble.address(it)).collect();
        for id in IDS {
            let relay = Relay::start("127.0.0.1", &servers)?;
            let connect = format!("zookeeper.connect={}{ROOT}", relay.addresses());
            let node = cluster.configure(&cluster.nodes.dir(id), id, cluster.nodes.address(id), &connect)?;
            cluster.nodes.add(id, node).launch()?;
            cluster.relays.insert(id, relay);
        }
        cluster.nodes.wait_until_serving()?;
        cluster.wait_until_in_sync()?;
        Ok(cluster)
    }

    /// Empties `dir`, and writes a server.properties into it that ends with `settings`.
    fn configure(&self, dir: &Path, id: i32, address: String, settings: &str) -> Result<Node> {
        let acls = match self.access {
            Access::Open => String::new(),
            Access::Guarded => format!("zookeeper.set.acl=true\n{}\n", login(USER.1)),
        };
        let properties = format!(
            "broker.id={id}\nlog.dirs={}/data\nzookeeper.session.timeout.ms={}\n{SETTINGS}\n{acls}\
             listeners=PLAINTEXT://{address}\n{settings}\n",
            fresh_dir(dir)?.display(),
            self.session.as_millis()
        );
        Node::with_properties(&self.nodes.binary, dir, address, &properties)
    }

    /// An extra node with empty disks, not started. `setting` overrides the members' settings.
    pub(super) fn stranger(&self, id: i32, path: &str, setting: &str) -> Result<Node> {
        let address = format!("127.0.0.1:{}", free_port()?);
        let settings = format!("zookeeper.connect={}{path}\n{setting}", self.ensemble.connect());
        self.configure(&self.nodes.home.join("stranger"), id, address, &settings)
    }

    /// The nodes' client addresses.
    pub(super) fn addresses(&self) -> [String; 3] {
        IDS.map(|id| self.nodes.address(id))
    }

    /// Kills all nodes. They are paused first, so that none reacts to another's death.
    pub(super) fn kill_all(&mut self) -> Result<()> {
        self.nodes.resume_all()?;
        self.nodes.iter().try_for_each(|node| node.signal(Signal::STOP))?;
        IDS.into_iter().try_for_each(|id| self.nodes.kill(id))
    }

    /// Waits until every node lists all brokers, and all replicas in the ISR.
    pub(super) fn wait_until_in_sync(&self) -> Result<()> {
        retry(TIMEOUT, POLL_INTERVAL, || {
            for id in IDS {
                let brokers = self.nodes.check_in_sync(id)?.brokers;
                ensure!(
                    brokers.values().eq(&self.addresses()),
                    "node {id} lists {brokers:?}"
                );
            }
            Ok(())
        })
    }

    /// Runs a CLI command against node 1.
    pub(super) fn command(&self, arguments: &str) -> Result<String> {
        cli(&self.nodes.binary, &self.nodes.address(1), arguments).printed()
    }

    /// Waits until node `asked` reports a controller with an epoch above `epoch`. Returns its id and epoch.
    pub(super) fn controller_after(&self, epoch: i64, asked: i32) -> Result<(i32, i64)> {
        retry(TIMEOUT, POLL_INTERVAL, || {
            let found = self.nodes.active_controller(&self.nodes.address(asked))?;
            ensure!(found.1 > epoch, "no controller is elected after epoch {epoch}");
            Ok(found)
        })
    }

    /// The controller of any epoch, while all nodes run.
    pub(super) fn controller(&self) -> Result<(i32, i64)> {
        self.controller_after(-1, 1)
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
