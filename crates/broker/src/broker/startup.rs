//! Opens the parts of a node, from its directories to its leaderships. Kafka: `BrokerServer.startup`.

use std::sync::Arc;
use std::time::Instant;

use broker_api::dispatch::{BrokerParts, Node, NodeParts};
use broker_api::logins::Offers;
use broker_cluster::controller::OpenController;
use broker_cluster::metadata::{Listeners, registration};
use broker_config::format::format_if_new;
use broker_config::running::Running;
use broker_config::secured::Secured;
use broker_config::storage_dirs::{OpenedDirs, open_log_dirs, random_uuid};
use broker_config::{ConfigErrors, Endpoint, NodeConfig};
use broker_coordinators::share_partitions::SharePartitions;
use broker_coordinators::{
    Groups, MarkerChannel, NodeCatalog, Persister, ShareStates, Transactions, carry_out_all,
};
use broker_network::Bound;
use broker_network::audit::Audit;
use broker_network::peers::Peers;
use broker_replicas::followers::Followers;
use broker_replicas::{AskController, DiskMonitor, OpenReplicas, ProducerIds, Replicas};
use broker_runtime::descriptors::Descriptors;
use broker_runtime::halt::Halt;
use broker_runtime::metrics::Metrics;
use metadata::{Delta, Image};
use model::{BrokerEpoch, Uuid};
use scopeguard::{ScopeGuard, guard};
use storage::Disk;
use tiering::Bucket;
use wire::messages::allocate_producer_ids::AllocateProducerIdsRequest;
use wire::messages::broker_registration::BrokerRegistrationRequest;
use wire::messages::controller_registration::ControllerRegistrationRequest;

use super::parts::Parts;
use crate::after_recovery;
use crate::balancing::Balancing;
use crate::bucket_upkeep::{self, BucketUpkeep};
use crate::lifecycle::{
    HeartbeatThread, QUESTION, load_in_time, register, register_controller, wait_for_quorum,
};
use crate::probes::{Progress, Step};
use crate::start_error::StartError;

/// A node that takes part in its quorum, and no more yet.
pub(super) struct Opened {
    progress: Arc<Progress>,
    pub(super) parts: Parts,
    pub(super) node: Arc<Node>,
    dirs: OpenedDirs,
    advertised: Vec<Endpoint>,
    controllers: Vec<Endpoint>,
    incarnation_id: Uuid,
}

impl Opened {
    pub(super) fn open(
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
        let cluster_id = dirs.cluster_id.clone();
        let node = Node::new(
            NodeParts {
                config,
                cluster_id,
                secured,
                offers,
                audit,
                metrics,
                halt,
                peers,
            },
            &controller,
        );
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
                bucket_upkeep: None,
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
    pub(super) fn join(&mut self) -> Result<(), StartError> {
        let node = self.node.clone();
        let roles = node.config.roles;
        let me = registration::controller(&node.config, &self.controllers, self.incarnation_id);
        let me = roles.is_controller().then_some(me);
        if !roles.is_broker() {
            load_in_time(&node);
            if let Some(me) = me {
                register_controller(&node, me);
            }
            return Ok(());
        }
        let image = wait_for_quorum(&node)?;
        let bucket = bucket_upkeep::open(&node, &image)?;
        let replicas = self.open_replicas(&image)?;
        let (config, halt) = (&node.config, &node.halt);
        let catalog = NodeCatalog::new(node.metadata.clone(), node.running.clone());
        // Until these are in the node, `Parts::abandon` does not find them.
        let replicas = guard(replicas, |it| it.abandon());
        let (persister, persister_thread) = Persister::new(node.cluster.clone())?;
        let due = persister.due.clone();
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
            persister.clone(),
        );
        let parts = BrokerParts {
            share_partitions,
            producer_ids: producer_ids(&node, epoch),
            replicas: ScopeGuard::into_inner(replicas),
            followers,
            groups: ScopeGuard::into_inner(groups),
            transactions: ScopeGuard::into_inner(transactions),
            share_states: ScopeGuard::into_inner(share_states),
            persister,
        };
        let listeners = listeners(&node.running, &parts);
        // Nobody else sets it.
        let _ = node.broker.set(parts);
        carry_out_all(marker_channel(&node), endings, halt)?;
        persister_thread.start(
            node.groups().clone(),
            node.share_states(),
            node.replicas().clone(),
            halt,
        )?;
        node.share_partitions().start(arrivals, halt)?;
        self.serve(listeners, (epoch, registration), me, bucket)
    }

    /// Takes up its roles, and starts what a serving broker does in the background.
    fn serve(
        &mut self,
        listeners: Listeners,
        (epoch, registration): (BrokerEpoch, BrokerRegistrationRequest),
        me: Option<ControllerRegistrationRequest>,
        bucket: Option<[Arc<dyn Bucket>; 2]>,
    ) -> Result<(), StartError> {
        let node = self.node.clone();
        // The thread that acts ends after this one at the earliest.
        let _ = self.parts.controller.loader.install(listeners).blocking_recv();
        self.parts.bucket_upkeep = bucket.map(|it| BucketUpkeep::start(&node, it)).transpose()?;
        self.parts.lifecycle = Some(HeartbeatThread::start(&node, epoch, registration, me)?);
        HeartbeatThread::wait_until_serving(&node)?;
        // The coordinators come last, and the first client may ask for one.
        self.parts.controller.loader.settle();
        self.parts.balancing = Some(Balancing::start(&node)?);
        Ok(self.watch_disks()?)
    }

    /// Opens the logs that the metadata assigns to this broker.
    fn open_replicas(&self, image: &Arc<Image>) -> Result<Arc<Replicas>, StartError> {
        let node = &self.node;
        // Only the loader sets what runs: from here an older image could overwrite a newer one.
        self.parts.controller.loader.settle();
        node.secured.settle();
        after_recovery::keep_unknown(node, image, &self.dirs)?;
        self.progress.reached(Step::Opens);
        let begun = Instant::now();
        let replicas = Replicas::open(OpenReplicas {
            opening: self.progress.opening.clone(),
            config: node.running.config(),
            halt: node.halt.clone(),
            dirs: self.dirs.log_dirs.clone(),
            image: image.clone(),
            descriptors: Descriptors::of_process(),
            ask_controller: ask_for_in_sync_sets(node),
            metrics: node.metrics.clone(),
        })?;
        replicas.log_start(&self.dirs.log_dirs, begun.elapsed());
        Ok(replicas)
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
        let mut kept = replicas.kept(&self.dirs.log_dirs, image);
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
