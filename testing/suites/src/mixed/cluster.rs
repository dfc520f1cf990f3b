//! Nodes of Apache Kafka and of ours that come and go in one cluster: the quorum is dynamic, and each broker is a controller
//! too, or has a dedicated one that comes and goes with it.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, bail};
use harness::cluster;
use harness::layout::Partition;
use harness::node::{CLUSTER_ID, Node, fresh_dir};
use harness::peers::KAFKA_NODE;
use harness::ports::Addresses;
use harness::time::retry;

use super::security::{self, Security};
use super::tools::{JAVA_OPTIONS, Tools};

/// The timeout of every wait.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(240);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The ids of dedicated controllers are so far above those of their brokers.
const BROKERS: i32 = 6;

/// Snapshots are frequent and the log behind them goes soon, so that a node that joins needs one of the other kind.
const SETTINGS: &str = "controller.listener.names=CONTROLLER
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
    retry(TIMEOUT, POLL_INTERVAL, || {
        attempt().inspect_err(|why| {
            failures += 1;
            if failures == 15 {
                println!(
                    "still waiting: {}",
                    format!("{why:#}").lines().next().unwrap_or_default()
                );
            }
            std::thread::sleep(POLL_INTERVAL * (failures / 10));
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
        if (id - 1) % BROKERS < 3 {
            Kind::Theirs
        } else {
            Kind::Ours
        }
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
    pub(crate) nodes: cluster::Cluster,
    pub(crate) tools: Tools,
    /// The release of Apache Kafka.
    pub(crate) version: String,
    session_ms: u32,
    /// The dedicated controllers, if the brokers are none.
    pub(super) controllers: Option<cluster::Cluster>,
    pub(super) security: Option<Security>,
}

impl Cluster {
    /// Empties `home` for a cluster without nodes. `session_ms` is their broker.session.timeout.ms.
    pub(crate) fn new(binary: &Path, home: &Path, version: &str, session_ms: u32) -> Result<Cluster> {
        let home = fresh_dir(home)?;
        let tools = Tools::start(&home, version)?;
        let addresses = Addresses::in_block(12_000..15_000, 25, 12)?;
        let mut nodes = cluster::Cluster::new(&binary.canonicalize()?, &home, addresses)?;
        nodes.stop_timeout = TIMEOUT;
        Ok(Cluster {
            nodes,
            tools,
            version: version.to_owned(),
            session_ms,
            controllers: None,
            security: None,
        })
    }

    /// Gives each broker that is started from now on a dedicated controller.
    pub(super) fn dedicate_controllers(&mut self) -> Result<()> {
        let nodes = &self.nodes;
        let mut controllers = cluster::Cluster::new(&nodes.binary, &nodes.home, nodes.addresses.clone())?;
        controllers.stop_timeout = TIMEOUT;
        self.controllers = Some(controllers);
        Ok(())
    }

    /// The id of a broker's controller.
    pub(super) fn controller_of(&self, broker: i32) -> i32 {
        broker + if self.controllers.is_some() { BROKERS } else { 0 }
    }

    /// The id of a controller's broker.
    pub(super) fn broker_of(&self, controller: i32) -> i32 {
        controller - self.controller_of(0)
    }

    /// The brokers or the dedicated controllers, whichever has this id.
    pub(super) fn group_of(&mut self, id: i32) -> &mut cluster::Cluster {
        self.controllers
            .as_mut()
            .filter(|_| id > BROKERS)
            .unwrap_or(&mut self.nodes)
    }

    /// The flags with which Apache Kafka's tools reach a controller.
    pub(super) fn controller_flags(&self, id: i32) -> String {
        let config = self
            .security
            .as_ref()
            .map(|it| format!(" --command-config {}", it.client_file.display()));
        format!(
            "--bootstrap-controller {}{}",
            self.nodes.addresses.controller(id),
            config.unwrap_or_default()
        )
    }

    /// Starts three nodes of one kind as the first voters, at the feature levels of the Apache Kafka release.
    pub(crate) fn begin(&mut self, kind: Kind) -> Result<()> {
        let voters = self
            .nodes
            .initial_controllers(kind.ids().map(|id| self.controller_of(id)));
        let user = if self.security.is_some() {
            security::ADD_USER
        } else {
            ""
        };
        let release = self.version.rsplit_once('.').map_or("", |it| it.0);
        self.launch(
            kind,
            &format!("--release-version {release} --initial-controllers {voters}{user}"),
        )
    }

    /// Three nodes of a kind join as brokers, and as controllers that do not vote yet.
    pub(crate) fn join(&mut self, kind: Kind) -> Result<()> {
        self.launch(kind, "--no-initial-controllers")
    }

    fn launch(&mut self, kind: Kind, flags: &str) -> Result<()> {
        for id in kind.ids() {
            self.launch_from(self.controller_of(id), flags, &str::to_owned)?;
            if self.controllers.is_some() {
                self.launch_from(id, "--no-initial-controllers", &str::to_owned)?;
            }
        }
        self.nodes.wait_until_serving()
    }

    /// Formats a node with `flags` and launches it. `change` rewrites its server.properties.
    pub(crate) fn launch_from(
        &mut self,
        id: i32,
        flags: &str,
        change: &dyn Fn(&str) -> String,
    ) -> Result<()> {
        let properties = change(&self.properties(id));
        if Kind::of(id) == Kind::Ours {
            let group = self.group_of(id);
            group.add(id, group.configure(id, &group.binary, &properties)?);
            return group.format(id, &flags.split(' ').collect::<Vec<_>>())?.launch();
        }
        let node = self.nodes.configure(id, Path::new(KAFKA_NODE), &properties)?;
        let file = node.properties().display().to_string();
        self.tools
            .run(&format!("kafka-storage format -t {CLUSTER_ID} -c {file} {flags}"))?;
        let node = node.under(self.environment("SharedArchiveFile"));
        self.group_of(id).add(id, node).launch()
    }

    /// A node's server.properties, which is the same for both kinds.
    fn properties(&self, id: i32) -> String {
        let (addresses, mut roles, mut listeners) = (&self.nodes.addresses, Vec::new(), Vec::new());
        if id <= BROKERS {
            roles.push("broker");
            listeners.push(format!("PLAINTEXT://{}", addresses.client(id)));
            // No dedicated controller needs its port for clients.
            listeners.extend(
                self.security
                    .as_ref()
                    .map(|_| format!("BROKERS://{}", addresses.client(id + BROKERS))),
            );
        }
        if id > BROKERS || self.controllers.is_none() {
            roles.push("controller");
            listeners.push(format!("CONTROLLER://{}", addresses.controller(id)));
        }
        let (roles, listeners) = (roles.join(","), listeners.join(","));
        let security = self.security.as_ref().map_or(security::NONE, |it| &it.properties);
        let controllers =
            Vec::from_iter((1..=BROKERS).map(|id| addresses.controller(self.controller_of(id))));
        format!(
            "node.id={id}\nprocess.roles={roles}\nlisteners={listeners}\nadvertised.listeners={listeners}\nlog.dirs={}\n\
             controller.quorum.bootstrap.servers={}\nbroker.session.timeout.ms={}\n{security}\n{SETTINGS}\n",
            self.data(id).display(),
            controllers.join(","),
            self.session_ms,
        )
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
        self.nodes
            .home
            .with_file_name(format!("kafka-{}.jsa", self.version))
    }

    /// Has a node of Apache Kafka, alone, write the archive of its classes, unless that is there: it halves each start.
    pub(crate) fn archive_classes(&self) -> Result<()> {
        if self.archive().exists() {
            return Ok(());
        }
        let home = self.nodes.home.join("alone");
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
        node.wait_for_end(TIMEOUT).map(drop)
    }

    /// The log directory of a node, which has its metadata too.
    pub(crate) fn data(&self, id: i32) -> PathBuf {
        self.nodes.dir(id).join("data")
    }

    /// Runs one of Apache Kafka's tools against the members; what it printed.
    pub(crate) fn tool(&self, name: &str, words: &str) -> Result<String> {
        self.tools.run(&format!(
            "{name} --bootstrap-server {} {words}",
            self.nodes.bootstrap()
        ))
    }

    /// Waits until nothing moves and every node reports all replicas in the ISR. Returns all partitions.
    pub(crate) fn wait_until_in_sync(&mut self) -> Result<Vec<Partition>> {
        self.nodes.wait_until_serving()?;
        let partitions = at_length(|| self.nodes.check_three_replicas());
        self.nodes.wait_until_serving()?;
        self.controllers
            .as_mut()
            .map_or(Ok(()), cluster::Cluster::wait_until_serving)?;
        partitions
    }

    /// Has the first replica of each partition lead it; all partitions.
    pub(crate) fn elect_preferred(&mut self) -> Result<Vec<Partition>> {
        at_length(|| {
            let all = self.wait_until_in_sync()?;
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
