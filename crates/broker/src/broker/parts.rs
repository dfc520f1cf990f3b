//! The parts of a node behind its listeners, and the order in which they stop. Kafka: `BrokerServer.shutdown`.

use broker_config::storage_dirs::publish_id;
use std::sync::Arc;

use broker_api::dispatch::Node;
use broker_cluster::controller::ControllerThread;
use broker_config::storage_dirs::OpenedDir;
use model::BrokerEpoch;

use crate::balancing::Balancing;
use crate::bucket_upkeep::BucketUpkeep;
use crate::lifecycle::HeartbeatThread;

/// What a stop does with the partitions' logs.
#[derive(Clone, Copy)]
pub(super) enum Logs {
    /// Flushes them, and marks the shutdown clean.
    Close,
    /// Leaves them as a killed process does: the next start recovers them.
    Abandon,
}

/// What of a node has to be stopped.
pub(crate) struct Parts {
    pub(crate) node: Arc<Node>,
    pub(super) controller: ControllerThread,
    pub(super) lifecycle: Option<HeartbeatThread>,
    pub(super) balancing: Option<Balancing>,
    pub(super) bucket_upkeep: Option<BucketUpkeep>,
    pub(crate) broker_epoch: BrokerEpoch,
    /// The directories whose `meta.properties` have no ids yet.
    pub(super) nameless: Vec<OpenedDir>,
}

impl Parts {
    /// Has others lead what this node leads.
    pub(super) fn leave(&mut self) {
        if let Some(balancing) = self.balancing.take() {
            balancing.stop();
        }
        if let Some(upkeep) = self.bucket_upkeep.take() {
            upkeep.stop();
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
    pub(super) fn abandon(self) {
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
    pub(super) fn stop(self, logs: Logs) {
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
            for error in self.nameless.iter().filter_map(|dir| publish_id(dir).err()) {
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
