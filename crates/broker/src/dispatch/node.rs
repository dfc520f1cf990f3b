//! What every handler can reach: the handles to the parts of this node.

use std::sync::{Arc, OnceLock};

use tokio::sync::watch;

use crate::audit::Audit;
use crate::cluster::{ClusterClient, Creations};
use crate::config::NodeConfig;
use crate::controller::{Controller, QuorumMember};
use crate::coordinators::{Groups, ShareErrands, ShareStates, Transactions};
use crate::followers::Followers;
use crate::halt::Halt;
use crate::logins::{Logins, TokenIndex};
use crate::metadata::MetadataCache;
use crate::metrics::Metrics;
use crate::peers::Peers;
use crate::quotas::Quotas;
use crate::replicas::{ProducerIds, Replicas};
use crate::running::Running;
use crate::secured::Secured;
use crate::share_partitions::SharePartitions;
use crate::telemetry::Telemetry;

/// The parts of a running node. Shared by all threads; each part guards itself.
pub struct Node {
    /// What the node was told at its start.
    pub(crate) config: Arc<NodeConfig>,
    /// What of that has changed since.
    pub(crate) running: Arc<Running>,
    /// The id of the cluster, from `meta.properties`.
    pub(crate) cluster_id: Arc<str>,
    /// What this node knows of the cluster.
    pub(crate) metadata: Arc<MetadataCache>,
    /// This node's part in the quorum; decides on changes of the metadata where it leads.
    pub(crate) controller: Controller,
    /// Who this node is to the others of the quorum.
    pub(crate) member: QuorumMember,
    /// The way to other nodes.
    pub(crate) peers: Arc<Peers>,
    /// Sends requests to the active controller and to brokers.
    pub(crate) cluster: Arc<ClusterClient>,
    /// What logins by SASL share.
    pub(crate) logins: Arc<Logins>,
    /// The certificates of its listeners, and what it shows to other nodes.
    pub(crate) secured: Arc<Secured>,
    /// The internal topics that are asked of the controller for streams groups.
    pub(crate) creations: Creations,
    /// Where it is written down who did what.
    pub(crate) audit: Arc<Audit>,
    /// Which delegation token an HMAC proves.
    pub(crate) token_index: TokenIndex,
    /// What clients may use.
    pub(crate) quotas: Quotas,
    /// The metrics that clients push.
    pub(crate) telemetry: Telemetry,
    /// What is counted, for who watches this node.
    pub(crate) metrics: Arc<Metrics>,
    /// What a part calls when going on would do harm.
    pub(crate) halt: Arc<Halt>,
    /// Whether the broker has withdrawn from its cluster because a disk hangs: it asks to be fenced and serves no clients.
    pub(crate) withdrawn: watch::Sender<bool>,
    /// What only a broker has; there once its logs are open.
    pub(crate) broker: OnceLock<BrokerParts>,
}

/// The parts of a broker.
pub(crate) struct BrokerParts {
    /// The partitions here.
    pub(crate) replicas: Arc<Replicas>,
    /// What is fetched from other brokers.
    pub(crate) followers: Arc<Followers>,
    /// What share groups have of the partitions that are led here.
    pub(crate) share_partitions: Arc<SharePartitions>,
    /// Ids for producers.
    pub(crate) producer_ids: Arc<ProducerIds>,
    /// The groups this node coordinates.
    pub(crate) groups: Arc<Groups>,
    /// The transactions this node coordinates.
    pub(crate) transactions: Arc<Transactions>,
    /// The share partitions whose state this node keeps.
    pub(crate) share_states: Arc<ShareStates>,
    /// Where that state is asked for, here or elsewhere.
    pub(crate) share_errands: Arc<ShareErrands>,
}

impl Node {
    fn broker(&self) -> &BrokerParts {
        self.broker
            .get()
            .expect("listeners of brokers are served once the broker's parts are there")
    }

    /// The partitions here.
    pub(crate) fn replicas(&self) -> &Arc<Replicas> {
        &self.broker().replicas
    }

    /// What share groups have of the partitions that are led here.
    pub(crate) fn share_partitions(&self) -> &Arc<SharePartitions> {
        &self.broker().share_partitions
    }

    /// Ids for producers.
    pub(crate) fn producer_ids(&self) -> &Arc<ProducerIds> {
        &self.broker().producer_ids
    }

    /// The groups this node coordinates.
    pub(crate) fn groups(&self) -> &Arc<Groups> {
        &self.broker().groups
    }

    /// The transactions this node coordinates.
    pub(crate) fn transactions(&self) -> &Arc<Transactions> {
        &self.broker().transactions
    }

    /// The share partitions whose state this node keeps.
    pub(crate) fn share_states(&self) -> &Arc<ShareStates> {
        &self.broker().share_states
    }

    /// Where that state is asked for, here or elsewhere.
    pub(crate) fn share_errands(&self) -> &Arc<ShareErrands> {
        &self.broker().share_errands
    }
}
