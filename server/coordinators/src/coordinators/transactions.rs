//! The transactions that this broker coordinates.

use std::sync::Arc;

use broker_cluster::ClusterClient;
use broker_config::NodeConfig;
use broker_replicas::Replicas;
use broker_runtime::halt::Halt;
use broker_runtime::metrics::Metrics;
use coordinator::{Catalog, Ending, TransactionConfig, TransactionEvent};
use model::TRANSACTION_STATE;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::all::Coordinators;
use super::groups::{Groups, find_log};
use super::kind::OfTransactions;

/// All transactional ids whose partitions this broker leads.
pub type Transactions = Coordinators<OfTransactions>;

/// Transactions whose markers are to be written. There are no more than ids: each ends once at a time.
pub(crate) type Endings = UnboundedReceiver<Ending>;

impl Transactions {
    /// The transactions whose partitions lie on these replicas.
    pub fn of_replicas(
        config: &NodeConfig,
        replicas: Arc<Replicas>,
        catalog: Arc<dyn Catalog>,
        halt: &Arc<Halt>,
    ) -> std::io::Result<(Arc<Transactions>, Endings)> {
        let (sender, endings) = unbounded_channel();
        let act = move |event| match event {
            // Nobody takes them after the stop: the next coordinator finds them in its log.
            TransactionEvent::Ended(ending) => drop(sender.send(ending)),
            TransactionEvent::Full => tracing::warn!("{event}"),
            TransactionEvent::TimedOut(ref id) => {
                tracing::warn!(
                    event = "transaction_timed_out",
                    transactional_id = &**id,
                    "{event}"
                );
            }
        };
        let transactions = &config.transactions;
        let limits = TransactionConfig {
            max_timeout_ms: transactions.max_timeout_ms,
            check_interval_ms: transactions.check_interval_ms,
            id_expiration_ms: transactions.id_expiration_ms,
            add_patience_ms: transactions.add_patience_ms,
            catalog,
            ..TransactionConfig::default()
        };
        let find_log = find_log(replicas, TRANSACTION_STATE);
        let all = Transactions::start(config.node_id, limits, find_log, act, halt)?;
        Ok((all, endings))
    }
}

/// What the thread `txn-markers` uses. Kafka: `TransactionMarkerChannelManager`.
pub struct MarkerChannel {
    pub cluster: Arc<ClusterClient>,
    pub metrics: Arc<Metrics>,
    pub replicas: Arc<Replicas>,
    pub groups: Arc<Groups>,
    pub transactions: Arc<Transactions>,
}
