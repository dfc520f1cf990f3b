//! A node: starts its parts in order, and stops them in the opposite one.
//!
//! Start: listeners are opened first, so that a port in use costs nothing; then the directories are locked, and this node
//! takes part in its quorum, for which the other nodes are served at once. What is committed says which logs a broker
//! opens; with what they have kept it registers, leads and follows what it is told to, and serves clients last. Stop:
//! others lead first what this node led; nothing new is accepted; what waits is answered; the coordinators, the
//! controller and the replicas end, and the mark of a clean stop is written last (rule 93).

use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use metadata::{Delta, Image};
use model::{BrokerEpoch, Uuid};
use scopeguard::{ScopeGuard, guard};
use storage::{Disk, RealDisk};
use wire::messages::allocate_producer_ids::AllocateProducerIdsRequest;
use wire::messages::broker_registration::BrokerRegistrationRequest;

use crate::after_recovery;
use crate::audit::Audit;
use crate::balancing::Balancing;
use crate::cluster::{ClusterClient, Creations};
use crate::config::{ConfigErrors, Endpoint, ListenerUse, NodeConfig};
use crate::controller::{ControllerThread, OpenController};
use crate::coordinators::{
    Groups, MarkerChannel, NodeCatalog, ShareErrands, ShareStates, Transactions, carry_out_all,
};
use crate::descriptors::Descriptors;
use crate::dispatch::{Api, BrokerParts, Node};
use crate::followers::Followers;
use crate::format::format_if_new;
use crate::halt::Halt;
use crate::handlers::APIS;
use crate::inside::Inside;
use crate::lifecycle::{Lifecycle, QUESTION, load_in_time, register, register_controller, wait_for_quorum};
use crate::logins::{Logins, Offers, ScramAccounts, TokenIndex};
use crate::metadata::{Listeners, registration};
use crate::metrics::Metrics;
use crate::network::{self, BindError, Bound, NetworkServer, ServerParts, Serves};
use crate::peers::Peers;
use crate::probes::{Probes, Progress, Step};
use crate::quotas::Quotas;
use crate::replicas::{AskController, DiskMonitor, OpenReplicas, ProducerIds, Repairs, Replicas};
use crate::request::ListenerInfo;
use crate::running::Running;
use crate::secured::Secured;
use crate::service::ApiService;
use crate::share_partitions::SharePartitions;
use crate::start_error::StartError;
use crate::storage_dirs::{OpenedDir, OpenedDirs, open_log_dirs, random_uuid};
use crate::telemetry::Telemetry;

/// How long a stop waits for requests that were started.
const DRAIN_PATIENCE: Duration = Duration::from_secs(5);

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
        let bound = network::bind(&config.listeners, &config.network)?;
        let listeners: Vec<_> = bound.iter().map(|bound| bound.info.clone()).collect();
        let http = network::bind_http(&config.network)?;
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
            network.stop(DRAIN_PATIENCE);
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
    network::bind(&config.listeners, &config.network)?;
    network::bind_http(&config.network).map(drop)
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

/// What a stop does with the partitions' logs.
#[derive(Clone, Copy)]
enum Logs {
    /// Flushes them, and marks the shutdown clean.
    Close,
    /// Leaves them as a killed process does: the next start recovers them.
    Abandon,
}

/// What of a node has to be stopped.
pub(crate) struct Parts {
    pub(crate) node: Arc<Node>,
    controller: ControllerThread,
    lifecycle: Option<Lifecycle>,
    balancing: Option<Balancing>,
    pub(crate) broker_epoch: BrokerEpoch,
    /// The directories whose `meta.properties` have no ids yet.
    nameless: Vec<OpenedDir>,
}

impl Parts {
    /// Has others lead what this node leads.
    fn leave(&mut self) {
        if let Some(balancing) = self.balancing.take() {
            balancing.stop();
        }
        if let Some(lifecycle) = self.lifecycle.take() {
            lifecycle.leave(&self.node.config.sessions);
        }
    }

    /// Stops a node that nobody asks any more.
    pub(crate) fn stop_all(self) {
        self.stop_unserved(Logs::Close);
    }

    /// Ends the threads of a start that failed, so that its directories are unlocked when it returns.
    fn abandon(self) {
        self.stop_unserved(Logs::Abandon);
    }

    fn stop_unserved(mut self, logs: Logs) {
        self.leave();
        if let Some(broker) = self.node.broker.get() {
            broker.share_partitions.begin_stop();
            broker.groups.begin_stop();
            broker.transactions.begin_stop();
            broker.share_states.begin_stop();
            broker.replicas.begin_stop();
        }
        self.stop(logs);
    }

    /// Everything behind the network, once nothing asks it any more.
    fn stop(self, logs: Logs) {
        if let Some(broker) = self.node.broker.get() {
            broker.share_partitions.stop();
            broker.followers.stop();
            broker.groups.stop();
            broker.transactions.stop();
            broker.share_states.stop();
        }
        self.controller.stop();
        // Apache Kafka may be next, and would draw others than those that are registered.
        if matches!(logs, Logs::Close) && self.node.metadata.image().features.has_directory_ids() {
            for error in self.nameless.iter().filter_map(|dir| dir.publish_id().err()) {
                tracing::warn!("cannot write directory.id to meta.properties: {error}");
            }
        }
        if let Some(broker) = self.node.broker.get() {
            match logs {
                Logs::Close => broker.replicas.close(self.broker_epoch),
                Logs::Abandon => broker.replicas.abandon(),
            }
        }
        self.node.peers.stop();
        self.node.audit.stop();
        self.node.secured.stop();
    }
}

/// A node that takes part in its quorum, and no more yet.
struct Opened {
    progress: Arc<Progress>,
    parts: Parts,
    node: Arc<Node>,
    dirs: OpenedDirs,
    advertised: Vec<Endpoint>,
    controllers: Vec<Endpoint>,
    incarnation_id: Uuid,
}

impl Opened {
    fn open(
        disk: Arc<dyn Disk>,
        config: Arc<NodeConfig>,
        bound: &[Bound],
        progress: &Arc<Progress>,
    ) -> Result<Opened, StartError> {
        let secured = Secured::open(&config).map_err(|all| StartError::Stores(ConfigErrors::of(all)))?;
        let halt = Arc::<Halt>::default();
        let served = bound.iter().map(|bound| bound.info.name.as_str());
        let offers = Offers::open(&config.sasl, served).map_err(StartError::Sasl)?;
        let dirs = open_dirs(&disk, &config)?;
        let audit = Arc::new(Audit::start(config.audit.as_ref()).map_err(StartError::Audit)?);
        let metrics = Arc::<Metrics>::default();
        let controllers = with_ports(&config.advertised_controllers, bound);
        let advertised = with_ports(&config.advertised, bound);
        let peers = Peers::start_secured(format!("node-{}", config.node_id), &secured)?;
        let controller = OpenController {
            disk,
            config: config.clone(),
            endpoints: &controllers,
            advertised: &advertised,
            dirs: &dirs,
            peers: peers.clone(),
            halt: halt.clone(),
            metrics: metrics.clone(),
        }
        .start()?;
        let accounts = ScramAccounts::new(
            config.clone(),
            controller.metadata.clone(),
            controller.early_users.clone(),
            controller.member.me.key.directory_id,
        );
        let logins = Logins::new(&config.sasl, offers, accounts, metrics.clone(), audit.clone());
        let node = Arc::new_cyclic(|node: &Weak<Node>| Node {
            cluster_id: dirs.cluster_id.clone(),
            metadata: controller.metadata.clone(),
            controller: controller.controller.clone(),
            member: controller.member.clone(),
            cluster: Arc::new(ClusterClient::new(
                config.clone(),
                &controller,
                peers.clone(),
                node.clone(),
            )),
            peers,
            logins: Arc::new(logins),
            secured,
            creations: Creations::default(),
            audit,
            token_index: TokenIndex::default(),
            quotas: Quotas::new(&config.quotas),
            telemetry: Telemetry::new(&config),
            metrics,
            halt,
            withdrawn: tokio::sync::watch::Sender::new(false),
            broker: OnceLock::new(),
            running: Arc::new(Running::new(config.clone())),
            config: config.clone(),
        });
        node.running.attach(&node.logins);
        let running = node.running.clone();
        controller
            .loader
            .watch(Box::new(move |image, delta| running.apply(image, delta)));
        progress.is_of(&node);
        progress.reached(Step::Joins);
        node.running.attach(&node.secured);
        Ok(Opened {
            progress: progress.clone(),
            parts: Parts {
                node: node.clone(),
                controller,
                lifecycle: None,
                balancing: None,
                broker_epoch: BrokerEpoch(-1),
                nameless: dirs.nameless(),
            },
            node,
            dirs,
            advertised,
            controllers,
            incarnation_id: random_uuid()?,
        })
    }

    /// Takes its place in the cluster: a broker opens its logs, registers with what they have kept, and serves.
    fn join(&mut self) -> Result<(), StartError> {
        let node = self.node.clone();
        let roles = node.config.roles;
        let me = registration::controller(&node.config, &self.controllers, self.incarnation_id);
        let me = Some(me).filter(|_| roles.is_controller());
        if !roles.is_broker() {
            load_in_time(&node);
            if let Some(me) = me {
                register_controller(&node, me);
            }
            return Ok(());
        }
        let image = wait_for_quorum(&node)?;
        // Only the loader sets what runs: from here an older image could overwrite a newer one.
        self.parts.controller.loader.settle();
        node.secured.settle();
        after_recovery::keep_unknown(&node, &image, &self.dirs)?;
        self.progress.reached(Step::Opens);
        let begun = Instant::now();
        let replicas = Replicas::open(OpenReplicas {
            opening: self.progress.opening.clone(),
            config: node.running.config(),
            halt: node.halt.clone(),
            dirs: self.dirs.log_dirs.clone(),
            image: image.clone(),
            descriptors: Descriptors::of_process(),
            ask_controller: ask_for_in_sync_sets(&node),
            metrics: node.metrics.clone(),
        })?;
        replicas.log_start(&self.dirs.log_dirs, begun.elapsed());
        let (config, halt) = (&node.config, &node.halt);
        let catalog = NodeCatalog::new(node.metadata.clone(), node.running.clone());
        // Until these are in the node, `Parts::abandon` does not find them.
        let replicas = guard(replicas, |it| it.abandon());
        let (share_errands, errands_thread) = ShareErrands::new(node.cluster.clone())?;
        let due = share_errands.due.clone();
        let groups = Groups::of_replicas(config, replicas.clone(), catalog.clone(), due, halt)?;
        let groups = guard(groups, |it| it.stop());
        let share_states = ShareStates::of_replicas(config, replicas.clone(), catalog.clone(), halt)?;
        let share_states = guard(share_states, |it| it.stop());
        let (transactions, endings) = Transactions::of_replicas(config, replicas.clone(), catalog, halt)?;
        let transactions = guard(transactions, |it| it.stop());
        let (epoch, registration) = self.register_broker(&image, &replicas)?;
        replicas.set_broker_epoch(epoch);
        let followers = Followers::new(
            replicas.clone(),
            config.node_id,
            node.secured.to_brokers.clone(),
            halt.clone(),
        );
        node.running.attach(&replicas);
        let (share_partitions, arrivals) = SharePartitions::new(
            node.running.clone(),
            node.cluster.clone(),
            replicas.clone(),
            share_errands.clone(),
        );
        let parts = BrokerParts {
            share_partitions,
            producer_ids: producer_ids(&node, epoch),
            replicas: ScopeGuard::into_inner(replicas),
            followers,
            groups: ScopeGuard::into_inner(groups),
            transactions: ScopeGuard::into_inner(transactions),
            share_states: ScopeGuard::into_inner(share_states),
            share_errands,
        };
        let listeners = listeners(&node.running, &parts);
        // Nobody else sets it.
        let _ = node.broker.set(parts);
        carry_out_all(marker_channel(&node), endings, halt)?;
        errands_thread.start(
            node.groups().clone(),
            node.share_states(),
            node.replicas().clone(),
            halt,
        )?;
        node.share_partitions().start(arrivals, halt)?;
        // The thread that acts ends after this one at the earliest.
        let _ = self.parts.controller.loader.install(listeners).blocking_recv();
        self.parts.lifecycle = Some(Lifecycle::start(&node, epoch, registration, me)?);
        Lifecycle::wait_until_serving(&node)?;
        // The coordinators come last, and the first client may ask for one.
        self.parts.controller.loader.settle();
        self.parts.balancing = Some(Balancing::start(&node)?);
        Ok(self.watch_disks()?)
    }

    /// Has the log directories scrubbed, watched for hangs, and brought back when they fail.
    fn watch_disks(&self) -> std::io::Result<()> {
        let node = &self.node;
        let monitor = DiskMonitor {
            config: node.config.clone(),
            running: node.running.clone(),
            cluster_id: node.cluster_id.clone(),
            metadata: node.metadata.clone(),
            peers: node.peers.clone(),
            halt: node.halt.clone(),
            withdrawn: node.withdrawn.clone(),
            replicas: node.replicas().clone(),
        };
        monitor.start(&self.parts.controller.loader, &self.dirs.metadata_dir.log_dir)
    }

    /// Registers with what the disks have kept.
    fn register_broker(
        &mut self,
        image: &Image,
        replicas: &Replicas,
    ) -> Result<(BrokerEpoch, BrokerRegistrationRequest), StartError> {
        let node = self.node.clone();
        // Nobody has looked at the logs of one that could not be read, and nothing can be noted there.
        let failed = replicas.failed_dirs();
        self.dirs
            .log_dirs
            .retain(|dir| !failed.contains(&dir.directory_id));
        let mut kept = self.dirs.kept(&node.config, image, replicas.counted_early());
        // What is damaged lacks records, however the directory was left.
        let repairs = replicas.repairs().iter();
        kept.doubtful.extend(repairs.flat_map(|repairs| &repairs.lacking));
        kept.doubtful.extend(replicas.eligible_in_lost_dirs(image));
        kept.doubtful
            .extend(after_recovery::lacking(&node, image, replicas));
        let request = registration::broker(
            &node.config,
            &node.cluster_id,
            &self.advertised,
            self.dirs.log_dirs.iter().map(|dir| dir.directory_id).collect(),
            self.incarnation_id,
            &kept,
        );
        self.progress.reached(Step::Registers);
        let registered = image.cluster.broker(node.config.node_id);
        self.dirs.note_incarnation(self.incarnation_id, registered)?;
        let epoch = register(&node, &request)?;
        self.dirs.note_broker_epoch(epoch)?;
        self.parts.broker_epoch = epoch;
        Ok((epoch, request))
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

fn marker_channel(node: &Node) -> MarkerChannel {
    MarkerChannel {
        cluster: node.cluster.clone(),
        metrics: node.metrics.clone(),
        replicas: node.replicas().clone(),
        groups: node.groups().clone(),
        transactions: node.transactions().clone(),
    }
}

/// Locks the directories; where ZooKeeper coordinates, a new node formats them first.
fn open_dirs(disk: &Arc<dyn Disk>, config: &NodeConfig) -> Result<OpenedDirs, StartError> {
    if let Some(ensemble) = &config.quorum.zookeeper {
        format_if_new(disk, config, ensemble)?;
    }
    let dirs = open_log_dirs(disk, config)?;
    log_start(config, &dirs);
    Ok(dirs)
}

/// Says who this node is, and which of its directories it cannot use.
fn log_start(config: &NodeConfig, dirs: &OpenedDirs) {
    tracing::info!(
        "gracchus {}, node {} of cluster {}",
        env!("CARGO_PKG_VERSION"),
        config.node_id,
        dirs.cluster_id
    );
    for error in &dirs.offline {
        tracing::error!(
            "a log directory is offline; its partitions are unavailable on this broker until it is repaired: \
             {error}"
        );
    }
}

/// Who acts on new metadata.
fn listeners(running: &Arc<Running>, parts: &BrokerParts) -> Listeners {
    let (groups, transactions) = (parts.groups.clone(), parts.transactions.clone());
    let share_states = parts.share_states.clone();
    let coordinate = move |image: &Image, delta: &Delta| {
        groups.apply(image, delta);
        transactions.apply(image, delta);
        share_states.apply(image, delta);
    };
    let (running, replicas, followers) = (running.clone(), parts.replicas.clone(), parts.followers.clone());
    let begun = (
        running.clone(),
        replicas.clone(),
        followers.clone(),
        coordinate.clone(),
    );
    let unhosted = replicas.clone();
    Listeners {
        begin: Box::new(move |image| {
            let (running, replicas, followers, coordinate) = &begun;
            replicas.become_as(image);
            followers.resize(image, running.config().replication.fetchers);
            followers.follow_all(image);
            coordinate(image, &Delta::of_whole(image));
        }),
        unhosted: Box::new(move || unhosted.unhosted()),
        replicas: Box::new(move |image, delta| {
            replicas.apply(image, delta);
            followers.apply(image, delta);
            followers.resize(image, running.config().replication.fetchers);
        }),
        coordinators: Box::new(move |image, delta| coordinate(image, delta)),
    }
}

/// How leaders here have the active controller change in-sync sets.
fn ask_for_in_sync_sets(node: &Arc<Node>) -> AskController {
    let node = Arc::downgrade(node);
    Arc::new(move |request, answered| {
        let Some(node) = node.upgrade() else {
            return answered(None);
        };
        let peers = node.peers.clone();
        peers.run(async move {
            let answer = node.cluster.ask_controller(QUESTION, |_| request).await;
            answered(answer.ok());
        });
    })
}

fn producer_ids(node: &Arc<Node>, epoch: BrokerEpoch) -> Arc<ProducerIds> {
    let node = Arc::downgrade(node);
    ProducerIds::new(Box::new(move |came| {
        let Some(node) = node.upgrade() else {
            return came(None);
        };
        let peers = node.peers.clone();
        peers.run(async move {
            let request = AllocateProducerIdsRequest {
                broker_id: node.config.node_id.0,
                broker_epoch: epoch.0,
            };
            let answer = node.cluster.ask_controller(QUESTION, |_| request).await;
            let block = answer.ok().filter(|answer| answer.error_code == 0);
            came(block.map(|block| {
                let first = block.producer_id_start;
                first..first.saturating_add(block.producer_id_len.into())
            }));
        });
    }))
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

/// The endpoints that others are told, with the ports the system chose where it was asked to.
fn with_ports(endpoints: &[Endpoint], bound: &[Bound]) -> Vec<Endpoint> {
    let mut endpoints = endpoints.to_vec();
    for endpoint in endpoints.iter_mut().filter(|endpoint| endpoint.port == 0) {
        if let Some(bound) = bound.iter().find(|bound| bound.info.name == endpoint.name) {
            endpoint.port = bound.info.address.port();
        }
    }
    endpoints
}

#[cfg(test)]
mod tests {
    use controller::{CreateTopic, Mode, create_topics};
    use model::{BrokerId, Uuid};

    use super::*;
    use crate::clock::now_ms;
    use crate::format::{FormatOptions, format};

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
