//! Nodes of Apache Kafka and of ours that come and go in one cluster: each is broker and controller, and the quorum is dynamic.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs};

use anyhow::{Context as _, Result, bail, ensure};
use harness::layout::{self, Partition};
use harness::node::{Node, fresh_dir};
use harness::peers::KAFKA_NODE;
use harness::time::patiently;

use super::tools::{JAVA_OPTIONS, Tools};

/// The longest that anything may take.
pub(crate) const PATIENCE: Duration = Duration::from_secs(240);
/// Between two looks at the cluster.
pub(crate) const LOOK: Duration = Duration::from_millis(250);

const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";
/// The ids of the first voters' metadata directories.
const DIRECTORIES: [&str; 3] = [
    "b3BlcmF0aW9ucy1ub2RlMQ",
    "b3BlcmF0aW9ucy1ub2RlMg",
    "b3BlcmF0aW9ucy1ub2RlMw",
];
/// From the port of a node's clients to that of the other controllers.
const TO_CONTROLLER: i32 = 6;
/// Snapshots are frequent and the log behind them goes soon, so that a node that joins needs one of the other kind.
const SETTINGS: &str = "process.roles=broker,controller
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
default.replication.factor=3
min.insync.replicas=2
offsets.topic.num.partitions=6
transaction.state.log.num.partitions=6
share.coordinator.state.topic.num.partitions=6
auto.create.topics.enable=false
auto.leader.rebalance.enable=false
group.initial.rebalance.delay.ms=0
broker.heartbeat.interval.ms=500
replica.fetch.backoff.ms=200
log.segment.delete.delay.ms=1000
log.cleaner.dedupe.buffer.size=4194304
metadata.log.max.snapshot.interval.ms=10000
metadata.log.segment.ms=10000
metadata.max.retention.ms=20000";

/// Tries something until it succeeds, less and less often, and notes why it has not where that takes long.
pub(super) fn at_length<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let mut failures = 0;
    patiently(PATIENCE, LOOK, || {
        attempt().inspect_err(|why| {
            failures += 1;
            if failures == 15 {
                println!(
                    "still waiting: {}",
                    format!("{why:#}").lines().next().unwrap_or_default()
                );
            }
            std::thread::sleep(LOOK * (failures / 10));
        })
    })
}

/// Whose program a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Theirs,
    Ours,
}

impl Kind {
    /// That of a node.
    pub(crate) fn of(id: i32) -> Kind {
        if id <= 3 { Kind::Theirs } else { Kind::Ours }
    }

    /// The nodes of this kind.
    pub(crate) fn ids(self) -> [i32; 3] {
        match self {
            Kind::Theirs => [1, 2, 3],
            Kind::Ours => [4, 5, 6],
        }
    }

    pub(crate) fn other(self) -> Kind {
        match self {
            Kind::Theirs => Kind::Ours,
            Kind::Ours => Kind::Theirs,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::Theirs => "Apache Kafka's",
            Kind::Ours => "ours",
        })
    }
}

/// The nodes that are members, and Apache Kafka's tools.
pub(crate) struct Cluster {
    nodes: BTreeMap<i32, Node>,
    pub(crate) tools: Tools,
    pub(crate) binary: PathBuf,
    pub(crate) home: PathBuf,
    /// The release of Apache Kafka.
    pub(crate) version: String,
    session_ms: u32,
    port: i32,
}

impl Cluster {
    /// One without nodes, in an empty folder. After `session_ms` without a heartbeat others lead what a broker led.
    pub(crate) fn new(binary: &Path, home: &Path, version: &str, session_ms: u32) -> Result<Cluster> {
        let home = fresh_dir(home)?;
        Ok(Cluster {
            nodes: BTreeMap::new(),
            tools: Tools::start(&home, version)?,
            binary: binary.canonicalize()?,
            home,
            version: version.to_owned(),
            session_ms,
            port: free_ports()?,
        })
    }

    /// Three nodes of a kind begin the cluster as its voters, at the levels of that release of Apache Kafka.
    pub(crate) fn begin(&mut self, kind: Kind) -> Result<()> {
        let voter = |(id, directory)| format!("{id}@{}:{directory}", self.controller_address(id));
        let voters: Vec<String> = kind.ids().into_iter().zip(DIRECTORIES).map(voter).collect();
        let release = self.version.rsplit_once('.').map_or("", |it| it.0);
        let flags = format!(
            "--release-version {release} --initial-controllers {}",
            voters.join(",")
        );
        self.launch(kind, &flags)
    }

    /// Three nodes of a kind join as brokers, and as controllers that do not vote yet.
    pub(crate) fn join(&mut self, kind: Kind) -> Result<()> {
        self.launch(kind, "--no-initial-controllers")
    }

    fn launch(&mut self, kind: Kind, flags: &str) -> Result<()> {
        for id in kind.ids() {
            self.launch_from(id, flags, &str::to_owned)?;
        }
        self.wait_until_serving()
    }

    /// Formats a node with these flags and launches it, from another file than the usual one, which `change` is given.
    pub(crate) fn launch_from(
        &mut self,
        id: i32,
        flags: &str,
        change: &dyn Fn(&str) -> String,
    ) -> Result<()> {
        let mut node = self.configure(id)?;
        let file = node.properties();
        fs::write(&file, change(&fs::read_to_string(&file)?))?;
        match Kind::of(id) {
            Kind::Ours => node.format_with(&flags.split(' ').collect::<Vec<_>>())?,
            Kind::Theirs => {
                let words = format!(
                    "kafka-storage format -t {CLUSTER_ID} -c {} {flags}",
                    file.display()
                );
                self.tools.run(&words)?;
            }
        }
        node.launch()?;
        self.nodes.insert(id, node);
        Ok(())
    }

    /// Writes the file of a node, which is the same for both kinds.
    pub(crate) fn configure(&self, id: i32) -> Result<Node> {
        let program = match Kind::of(id) {
            Kind::Theirs => Path::new(KAFKA_NODE),
            Kind::Ours => &self.binary,
        };
        let (home, data) = (self.home.join(id.to_string()), self.data(id));
        let node = Node::with_id(id.unsigned_abs(), program, &home, &data, &[])?;
        let listeners = format!(
            "PLAINTEXT://{},CONTROLLER://{}",
            self.address(id),
            self.controller_address(id)
        );
        let controllers: Vec<String> = (1..=6).map(|id| self.controller_address(id)).collect();
        let text = format!(
            "node.id={id}\nlisteners={listeners}\nadvertised.listeners={listeners}\nlog.dirs={}\n\
             controller.quorum.bootstrap.servers={}\nbroker.session.timeout.ms={}\n{SETTINGS}\n",
            data.display(),
            controllers.join(","),
            self.session_ms,
        );
        fs::write(node.properties(), text)?;
        Ok(match Kind::of(id) {
            Kind::Theirs => node.under(self.environment("SharedArchiveFile")),
            Kind::Ours => node,
        })
    }

    /// The words before a node of Apache Kafka, which reads or writes the archive of its classes as `flag` says.
    fn environment(&self, flag: &str) -> Vec<std::ffi::OsString> {
        let options = format!(
            "JDK_JAVA_OPTIONS={JAVA_OPTIONS} -XX:{flag}={}",
            self.archive().display()
        );
        [
            "env".to_owned(),
            format!("KAFKA_VERSION={}", self.version),
            options,
        ]
        .map(Into::into)
        .into()
    }

    fn archive(&self) -> PathBuf {
        self.home.with_file_name(format!("kafka-{}.jsa", self.version))
    }

    /// Has a node of Apache Kafka, alone, write the archive of its classes, unless that is there: it halves each start.
    pub(crate) fn archive_classes(&self) -> Result<()> {
        if self.archive().exists() {
            return Ok(());
        }
        let home = self.home.join("alone");
        let node = Node::new(Path::new(KAFKA_NODE), &home, &home.join("data"), &[])?;
        let file = node.properties().display().to_string();
        self.tools
            .run(&format!("kafka-storage format -t {CLUSTER_ID} -c {file}"))?;
        let mut node = node.under(self.environment("ArchiveClassesAtExit"));
        node.start()?;
        self.tools.run(&format!(
            "kafka-topics --bootstrap-server {} --create --topic one",
            node.bootstrap()
        ))?;
        node.signal(rustix::process::Signal::TERM)?;
        node.wait_for_end(PATIENCE).map(drop)
    }

    /// The log directory of a node, which has its metadata too.
    pub(crate) fn data(&self, id: i32) -> PathBuf {
        self.home.join(format!("{id}/data"))
    }

    /// Where a node listens for clients.
    pub(crate) fn address(&self, id: i32) -> String {
        format!("127.0.0.1:{}", self.port + id)
    }

    /// Where it listens as a controller.
    pub(crate) fn controller_address(&self, id: i32) -> String {
        self.address(id + TO_CONTROLLER)
    }

    /// The addresses of the members.
    pub(crate) fn bootstrap(&self) -> String {
        let addresses: Vec<String> = self.nodes.keys().map(|id| self.address(*id)).collect();
        addresses.join(",")
    }

    /// The members.
    pub(crate) fn ids(&self) -> Vec<i32> {
        self.nodes.keys().copied().collect()
    }

    pub(crate) fn node(&mut self, id: i32) -> Result<&mut Node> {
        self.nodes
            .get_mut(&id)
            .with_context(|| format!("there is no node {id}"))
    }

    /// Stops a node in order, and for good.
    pub(crate) fn retire(&mut self, id: i32) -> Result<()> {
        let node = self.node(id)?;
        node.signal(rustix::process::Signal::TERM)?;
        let status = node.wait_for_end(PATIENCE)?;
        // A virtual machine ends with the number of the signal.
        ensure!(
            status.success() || Kind::of(id) == Kind::Theirs,
            "node {id} stopped with {status}"
        );
        self.nodes.remove(&id);
        Ok(())
    }

    /// Waits until each node has said that it serves; none may have ended.
    pub(crate) fn wait_until_serving(&mut self) -> Result<()> {
        for (id, node) in &mut self.nodes {
            node.wait_until_serving().with_context(|| format!("node {id}"))?;
            ensure!(
                node.is_running(),
                "node {id} has ended by itself; see {}",
                node.log().display()
            );
        }
        Ok(())
    }

    /// Runs one of Apache Kafka's tools against the members; what it printed.
    pub(crate) fn tool(&self, name: &str, words: &str) -> Result<String> {
        self.tools
            .run(&format!("{name} --bootstrap-server {} {words}", self.bootstrap()))
    }

    /// Waits until nothing moves and all copies are in sync, in the eyes of every node; all partitions.
    pub(crate) fn wait_until_whole(&mut self) -> Result<Vec<Partition>> {
        self.wait_until_serving()?;
        let whole = at_length(|| {
            let mut all = Vec::new();
            for id in self.nodes.keys() {
                all = layout::partitions(&self.address(*id), None)?;
                if let Some(lacking) = all.iter().find(|it| !it.is_whole() || it.replicas.len() != 3) {
                    bail!("node {id} has {lacking:?}");
                }
            }
            Ok(all)
        });
        self.wait_until_serving()?;
        whole
    }

    /// Has the first replica of each partition lead it; all partitions.
    pub(crate) fn elect_preferred(&mut self) -> Result<Vec<Partition>> {
        at_length(|| {
            let all = self.wait_until_whole()?;
            if let Some(other) = all.iter().find(|it| it.replicas.first() != Some(&it.leader)) {
                self.tool(
                    "kafka-leader-election",
                    "--election-type preferred --all-topic-partitions",
                )?;
                bail!("the first replica does not lead {other:?}");
            }
            Ok(all)
        })
    }
}

/// One less than the first of the ports of six nodes, below those that the system gives to whoever connects. Those of nodes
/// that join later stay unused for long, so each process begins to look at another place.
fn free_ports() -> Result<i32> {
    let is_free =
        |port| u16::try_from(port).is_ok_and(|it| TcpListener::bind((Ipv4Addr::LOCALHOST, it)).is_ok());
    let own = i32::try_from(std::process::id() % 200)?;
    (own..own + 200)
        .map(|place| 12_000 + place % 200 * 15)
        .find(|port| (1..=2 * TO_CONTROLLER).all(|it| is_free(port + it)))
        .context("no free ports between 12000 and 15000")
}
