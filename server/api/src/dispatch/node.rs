//! What every handler can reach: the handles to the parts of this node.

use std::sync::{Arc, OnceLock, Weak};

use broker_cluster::controller::{Controller, ControllerThread, Liveness, QuorumMember};
use broker_cluster::metadata::MetadataCache;
use broker_cluster::{ClusterClient, Creations};
use broker_config::NodeConfig;
use broker_config::running::Running;
use broker_config::secured::Secured;
use broker_coordinators::share_partitions::SharePartitions;
use broker_coordinators::{Groups, Persister, ShareStates, Transactions};
use broker_network::audit::Audit;
use broker_network::peers::Peers;
use broker_network::quotas::Quotas;
use broker_network::request::clients::Clients;
use broker_replicas::followers::Followers;
use broker_replicas::{ProducerIds, Replicas};
use broker_runtime::halt::Halt;
use broker_runtime::metrics::Metrics;
use tokio::sync::watch;

use crate::logins::{Logins, Offers, ScramAccounts, TokenIndex};
use crate::telemetry::Telemetry;

/// Writes the report of a name as JSON, naming only topics that the predicate accepts. `None` for an unknown name.
pub type Reporter = Box<dyn Fn(&str, &dyn Fn(&str) -> bool) -> Option<Vec<u8>> + Send + Sync>;

/// The parts of a running node. Shared by all threads; each part guards itself.
pub struct Node {
    /// What the node was told at its start.
    pub config: Arc<NodeConfig>,
    /// What of that has changed since.
    pub running: Arc<Running>,
    /// The id of the cluster, from `meta.properties`.
    pub cluster_id: Arc<str>,
    /// What this node knows of the cluster.
    pub metadata: Arc<MetadataCache>,
    /// This node's part in the quorum; decides on changes of the metadata where it leads.
    pub controller: Controller,
    /// Who this node is to the others of the quorum.
    pub member: QuorumMember,
    /// Detects dead brokers while this node is the active controller.
    pub liveness: Arc<Liveness>,
    /// The way to other nodes.
    pub peers: Arc<Peers>,
    /// Sends requests to the active controller and to brokers.
    pub cluster: Arc<ClusterClient>,
    /// What logins by SASL share.
    pub logins: Arc<Logins>,
    /// The certificates of its listeners, and what it shows to other nodes.
    pub secured: Arc<Secured>,
    /// The internal topics that are asked of the controller for streams groups.
    pub creations: Creations,
    /// Where it is written down who did what.
    pub audit: Arc<Audit>,
    /// Which delegation token an HMAC proves.
    pub token_index: TokenIndex,
    /// What clients may use.
    pub quotas: Quotas,
    /// The metrics that clients push.
    pub telemetry: Telemetry,
    /// The clients that it has served recently.
    pub clients: Clients,
    /// Set by the binary, which defines the reports.
    pub reporter: OnceLock<Reporter>,
    /// What is counted, for who watches this node.
    pub metrics: Arc<Metrics>,
    /// What a part calls when going on would do harm.
    pub halt: Arc<Halt>,
    /// Whether the broker has withdrawn from its cluster because a disk hangs: it asks to be fenced and serves no clients.
    pub withdrawn: watch::Sender<bool>,
    /// What only a broker has; there once its logs are open.
    pub broker: OnceLock<BrokerParts>,
}

/// The parts of a broker.
pub struct BrokerParts {
    /// The partitions here.
    pub replicas: Arc<Replicas>,
    /// What is fetched from other brokers.
    pub followers: Arc<Followers>,
    /// What share groups have of the partitions that are led here.
    pub share_partitions: Arc<SharePartitions>,
    /// Ids for producers.
    pub producer_ids: Arc<ProducerIds>,
    /// The groups this node coordinates.
    pub groups: Arc<Groups>,
    /// The transactions this node coordinates.
    pub transactions: Arc<Transactions>,
    /// The share partitions whose state this node keeps.
    pub share_states: Arc<ShareStates>,
    /// Where that state is asked for, here or elsewhere.
    pub persister: Arc<Persister>,
}

/// The parts of a node that are opened before its controller.
pub struct NodeParts {
    pub config: Arc<NodeConfig>,
    pub cluster_id: Arc<str>,
    pub secured: Arc<Secured>,
    pub offers: Offers,
    pub audit: Arc<Audit>,
    pub metrics: Arc<Metrics>,
    pub halt: Arc<Halt>,
    pub peers: Arc<Peers>,
}

impl Node {
    /// A node without its broker parts. Its dynamic configuration follows the metadata from now on.
    pub fn new(parts: NodeParts, controller: &ControllerThread) -> Arc<Node> {
        let NodeParts {
            config,
            cluster_id,
            secured,
            offers,
            audit,
            metrics,
            halt,
            peers,
        } = parts;
        let accounts = ScramAccounts::new(
            config.clone(),
            controller.metadata.clone(),
            controller.early_users.clone(),
            controller.member.me.key.directory_id,
        );
        let logins = Logins::new(&config.sasl, offers, accounts, metrics.clone(), audit.clone());
        let node = Arc::new_cyclic(|node: &Weak<Node>| Node {
            cluster_id,
            metadata: controller.metadata.clone(),
            controller: controller.controller.clone(),
            member: controller.member.clone(),
            cluster: Arc::new(ClusterClient::new(
                config.clone(),
                controller,
                peers.clone(),
                node.clone(),
            )),
            liveness: Liveness::new(config.clone(), controller, peers.clone()),
            peers,
            logins: Arc::new(logins),
            secured,
            creations: Creations::default(),
            audit,
            token_index: TokenIndex::default(),
            quotas: Quotas::new(&config.quotas),
            telemetry: Telemetry::new(&config),
            clients: Clients::default(),
            reporter: OnceLock::new(),
            metrics,
            halt,
            withdrawn: watch::Sender::new(false),
            broker: OnceLock::new(),
            running: Arc::new(Running::new(config.clone())),
            config: config.clone(),
        });
        node.running.attach(&node.logins);
        let running = node.running.clone();
        controller
            .loader
            .watch(Box::new(move |image, delta| running.apply(image, delta)));
        node
    }

    fn broker(&self) -> &BrokerParts {
        self.broker
            .get()
            .expect("listeners of brokers are served once the broker's parts are there")
    }

    /// The partitions here.
    pub fn replicas(&self) -> &Arc<Replicas> {
        &self.broker().replicas
    }

    /// What share groups have of the partitions that are led here.
    pub fn share_partitions(&self) -> &Arc<SharePartitions> {
        &self.broker().share_partitions
    }

    /// Ids for producers.
    pub(crate) fn producer_ids(&self) -> &Arc<ProducerIds> {
        &self.broker().producer_ids
    }

    /// The groups this node coordinates.
    pub fn groups(&self) -> &Arc<Groups> {
        &self.broker().groups
    }

    /// The transactions this node coordinates.
    pub fn transactions(&self) -> &Arc<Transactions> {
        &self.broker().transactions
    }

    /// The share partitions whose state this node keeps.
    pub fn share_states(&self) -> &Arc<ShareStates> {
        &self.broker().share_states
    }

    /// Where that state is asked for, here or elsewhere.
    pub(crate) fn persister(&self) -> &Arc<Persister> {
        &self.broker().persister
    }
}
