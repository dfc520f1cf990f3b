//! A node: starts its parts in order, and stops them in the opposite one. Kafka: `KafkaRaftServer` and `BrokerServer`.
//!
//! Start: listeners are opened first, so that a port in use costs nothing; then the directories are locked, and this node
//! takes part in its quorum, for which the other nodes are served at once. What is committed says which logs a broker
//! opens; with what they have kept it registers, leads and follows what it is told to, and serves clients last. Stop:
//! others lead first what this node led; nothing new is accepted; what waits is answered; the coordinators, the
//! controller and the replicas end, and the mark of a clean stop is written last (rule 93).

mod parts;
mod startup;

use std::sync::Arc;
use std::time::Duration;

use broker_api::dispatch::{Api, Node};
use broker_api::handlers::APIS;
use broker_api::logins::Offers;
use broker_api::service::ApiService;
use broker_config::{ListenerUse, NodeConfig};
use broker_network::request::ListenerInfo;
use broker_network::{BindError, Bound, NetworkServer, ServerParts, Serves, bind, bind_http};
use broker_replicas::Repairs;
use broker_runtime::halt::Halt;
use broker_runtime::metrics::Metrics;
use storage::{Disk, RealDisk};

use crate::inside::Inside;
use crate::probes::{Probes, Progress, Step};
use crate::start_error::StartError;
use parts::Logs;
pub(crate) use parts::Parts;
use startup::Opened;

/// How long a stop waits for requests that were started.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// A running node.
pub struct Broker {
    parts: Parts,
    listeners: Vec<Arc<ListenerInfo>>,
    /// Serves the other nodes of the cluster: apart from clients, who may use up what they are given.
    cluster_network: Option<NetworkServer>,
    client_network: Option<NetworkServer>,
    progress: Arc<Progress>,
    probes: Option<Probes>,
}

impl Broker {
    /// Starts a node and returns once it serves.
    pub fn start(config: NodeConfig) -> Result<Broker, StartError> {
        Broker::start_on(Arc::new(RealDisk), config)
    }

    /// The same on a disk of the caller's, such as one in memory.
    pub fn start_on(disk: Arc<dyn Disk>, config: NodeConfig) -> Result<Broker, StartError> {
        Broker::start_serving(disk, config, APIS)
    }

    /// The same with a table of its own, for tests of the reactor.
    pub(crate) fn start_serving(
        disk: Arc<dyn Disk>,
        config: NodeConfig,
        apis: &'static [Api],
    ) -> Result<Broker, StartError> {
        let bound = bind(&config.listeners, &config.network)?;
        let listeners: Vec<_> = bound.iter().map(|bound| bound.info.clone()).collect();
        let http = bind_http(&config.network)?;
        let progress = Arc::<Progress>::default();
        let collector = config.collector.clone();
        let has_probes = http.is_some() || collector.is_some();
        let probes = has_probes
            .then(|| Probes::start(http, collector, progress.clone()))
            .transpose()?;
        let mut opened = Opened::open(disk, Arc::new(config), &bound, &progress)?;
        let is_clients = |bound: &Bound| bound.info.used_by == ListenerUse::Broker;
        let (clients, controllers): (Vec<_>, Vec<_>) = bound.into_iter().partition(is_clients);
        let node = opened.node.clone();
        // The quorum needs to be heard before this node can know its cluster.
        let serve = |bound: Vec<Bound>, serves| match bound.is_empty() {
            true => Ok(None),
            false => start_network(&node, bound, apis, serves).map(Some),
        };
        let mut cluster_network = None;
        let started = (|| {
            cluster_network = serve(controllers, Serves::Nodes)?;
            opened.join()?;
            Ok(serve(clients, Serves::Clients)?)
        })();
        let client_network = match started {
            Ok(network) => network,
            Err(error) => {
                opened.parts.abandon();
                if let Some(network) = cluster_network {
                    network.stop(Duration::ZERO);
                }
                return Err(error);
            }
        };
        progress.reached(Step::Serves);
        log_addresses(&node.config, &listeners);
        // Testcontainers and the harnesses of Apache Kafka wait for these very lines.
        if node.config.roles.is_broker() {
            tracing::info!(
                "[BrokerLifecycleManager id={}] Transitioning from RECOVERY to RUNNING",
                node.config.node_id.0
            );
        }
        tracing::info!(
            "[KafkaRaftServer nodeId={}] Kafka Server started",
            node.config.node_id.0
        );
        Ok(Broker {
            parts: opened.parts,
            listeners,
            cluster_network,
            client_network,
            progress,
            probes,
        })
    }

    /// The listeners of the start, with the addresses they are bound to.
    pub fn listeners(&self) -> &[Arc<ListenerInfo>] {
        &self.listeners
    }

    /// What it counts.
    pub fn metrics(&self) -> &Arc<Metrics> {
        &self.parts.node.metrics
    }

    /// What services in the same process get of it.
    pub fn inside(&self) -> Inside {
        Inside {
            node: Arc::downgrade(&self.parts.node),
            config: self.parts.node.config.clone(),
            listeners: self.listeners.clone(),
        }
    }

    /// Its parts, for tests to look at.
    #[cfg(test)]
    pub(crate) fn node(&self) -> &Node {
        &self.parts.node
    }

    /// What a part calls in an emergency.
    pub(crate) fn halt(&self) -> Arc<Halt> {
        self.parts.node.halt.clone()
    }

    /// Stops in order, with everything flushed and marked clean. Others lead first what this node led.
    pub fn stop(mut self) {
        let node = self.parts.node.clone();
        self.progress.reached(Step::Stops);
        for network in self.client_network.iter().chain(&self.cluster_network) {
            network.expect_ends();
        }
        self.parts.leave();
        if let Some(network) = self.client_network {
            network.drain();
            node.share_partitions().begin_stop();
            node.groups().begin_stop();
            node.transactions().begin_stop();
            node.share_states().begin_stop();
            node.replicas().begin_stop();
            network.stop(DRAIN_TIMEOUT);
        }
        self.parts.stop(Logs::Close);
        if let Some(network) = self.cluster_network {
            network.stop(Duration::ZERO);
        }
        drop(self.probes);
        tracing::info!(
            "[KafkaRaftServer nodeId={}] Kafka Server stopped",
            node.config.node_id.0
        );
    }
}

/// Whether the listeners of a node can be opened now: for who wants to know before anything is written.
pub fn check_listeners(config: &NodeConfig) -> Result<(), BindError> {
    bind(&config.listeners, &config.network)?;
    bind_http(&config.network).map(drop)
}

/// Whether the mechanisms of SASL can be offered now: keytabs are read, and providers of tokens asked for their keys.
pub fn check_logins(config: &NodeConfig) -> Result<(), StartError> {
    let all = config.sasl.listeners.keys().map(String::as_str);
    Offers::open(&config.sasl, all)
        .map(drop)
        .map_err(StartError::Sasl)
}

/// Repairs what an unclean end has left and replays the journals, without serving anybody, and leaves the directories as a
/// clean stop does: any broker can go on from there. Yields what was found and done, a directory after the other.
pub fn recover(config: NodeConfig) -> Result<Vec<Repairs>, StartError> {
    let parts = start_parts(Arc::new(RealDisk), Arc::new(config), &[])?;
    let node = parts.node.clone();
    parts.stop_all();
    Ok(node.replicas().repairs().to_vec())
}

/// Everything behind the network, from the directories to the leaderships.
pub(crate) fn start_parts(
    disk: Arc<dyn Disk>,
    config: Arc<NodeConfig>,
    bound: &[Bound],
) -> Result<Parts, StartError> {
    let mut opened = Opened::open(disk, config, bound, &Arc::default())?;
    match opened.join() {
        Ok(()) => Ok(opened.parts),
        Err(error) => {
            opened.parts.abandon();
            Err(error)
        }
    }
}

fn start_network(
    node: &Arc<Node>,
    bound: Vec<Bound>,
    apis: &'static [Api],
    serves: Serves,
) -> std::io::Result<NetworkServer> {
    let service = ApiService::new(node.clone(), apis, serves.listeners());
    let parts = ServerParts {
        config: &node.config,
        running: &node.running,
        metrics: &node.metrics,
        secured: &node.secured,
        withdrawn: &node.withdrawn,
    };
    NetworkServer::start(bound, Arc::new(service), parts, serves)
}

/// Says where each listener serves, and what its clients are told.
fn log_addresses(config: &NodeConfig, listeners: &[Arc<ListenerInfo>]) {
    for listener in listeners {
        let (name, address) = (&listener.name, listener.address);
        match config.advertised.iter().find(|told| told.name == *name) {
            Some(told) => {
                let port = if told.port == 0 { address.port() } else { told.port };
                tracing::info!(
                    "listener {name} is listening on {address}, advertised as {}:{port}",
                    told.host
                );
            }
            None => tracing::info!("controller listener {name} is listening on {address}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use broker_config::format::{FormatOptions, format};
    use broker_runtime::clock::now_ms;
    use std::time::Instant;

    use controller::{CreateTopic, Mode, create_topics};
    use model::{BrokerId, Uuid};

    use super::*;

    /// A node with two log directories, formatted; the second path is the one without the metadata log.
    fn with_two_dirs(dir: &std::path::Path) -> (Arc<NodeConfig>, std::path::PathBuf) {
        let (first, second) = (dir.join("a"), dir.join("b"));
        let dirs = format!("{},{}", first.display(), second.display());
        let settings = testkit::settings_in(
            dir,
            &[("log.dirs", &dirs), ("log.dir.retry.backoff.ms", "600000")],
        );
        let config = Arc::new(NodeConfig::from_properties(settings).unwrap());
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        format(&disk, &config, &FormatOptions::standalone("cluster"), now_ms()).unwrap();
        (config, second)
    }

    fn start(config: &Arc<NodeConfig>) -> Parts {
        start_parts(Arc::new(RealDisk), config.clone(), &[]).unwrap()
    }

    /// Makes a topic of eight partitions, and tells in how many directories they lie and how many are served.
    fn spread(node: &Node, name: &str) -> (usize, usize) {
        let topic = CreateTopic {
            name: name.into(),
            num_partitions: 8,
            replication_factor: 1,
            ..CreateTopic::default()
        };
        let made = node
            .controller
            .ask(move |context, entropy| create_topics(context, &[topic], Mode::Commit, entropy));
        assert!(made.blocking_recv().unwrap().unwrap()[0].1.is_ok());
        let (dirs, leaders) = places(node, name);
        let served = (0..8).filter(|index| node.replicas().partition(name, *index).is_some());
        assert_eq!(leaders, 8);
        (dirs.len(), served.count())
    }

    /// The directories of a topic, and how many of its partitions are led.
    fn places(node: &Node, name: &str) -> (std::collections::BTreeSet<Uuid>, usize) {
        let image = node.metadata.image();
        let topic = image.topics.by_name(name).unwrap();
        let partitions = || (0..8).filter_map(|index| topic.partition(index));
        let dirs = partitions().filter_map(|it| it.directory_of(BrokerId(1)));
        (
            dirs.collect(),
            partitions().filter(|it| it.leader.is_some()).count(),
        )
    }

    #[test]
    fn a_directory_that_fails_during_the_start_gets_no_new_partitions() {
        let dir = tempfile::tempdir().unwrap();
        let (config, second) = with_two_dirs(dir.path());
        let node = start(&config);
        assert_eq!(spread(&node.node, "before"), (2, 8));
        node.stop_all();

        // What a start removes, and cannot: the directory does not work.
        let in_the_way = second.join("gracchus-journal-kept.tmp");
        std::fs::create_dir(&in_the_way).unwrap();
        let node = start(&config);
        assert_eq!(node.node.replicas().failed_dirs().len(), 1);
        assert_eq!(
            places(&node.node, "before").1,
            4,
            "what lies there is led by nobody"
        );
        assert_eq!(spread(&node.node, "after"), (1, 8));
        node.stop_all();

        std::fs::remove_dir(&in_the_way).unwrap();
        let node = start(&config);
        assert_eq!(places(&node.node, "before").1, 8, "it is back");
        assert_eq!(spread(&node.node, "later"), (1, 8));
        assert_ne!(
            places(&node.node, "later").0,
            places(&node.node, "after").0,
            "it has the fewest"
        );
        node.stop_all();
    }

    #[test]
    fn a_directory_that_fails_while_the_node_runs_gets_no_new_partitions() {
        let dir = tempfile::tempdir().unwrap();
        let (config, second) = with_two_dirs(dir.path());
        let node = start(&config);
        assert_eq!(spread(&node.node, "before"), (2, 8));
        node.node.replicas().fail_dir(&second);
        let patience = Instant::now() + Duration::from_secs(20);
        while places(&node.node, "before").1 != 4 {
            assert!(
                Instant::now() < patience,
                "what lies there has to be led by nobody"
            );
            std::thread::sleep(Duration::from_millis(5));
        }
        assert_eq!(spread(&node.node, "after"), (1, 8));
        node.stop_all();
    }
}
