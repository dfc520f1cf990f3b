//! The share partitions whose state this broker keeps, and the thread that asks for that state wherever it is.
//! Kafka: `ShareCoordinatorService`.

use std::sync::Arc;
use std::time::Duration;

use broker_cluster::ClusterClient;
use broker_config::NodeConfig;
use broker_replicas::Replicas;
use broker_runtime::halt::Halt;
use coordinator::{Catalog, ShareConfig};
use model::{Offset, SHARE_GROUP_STATE};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use super::all::Coordinators;
use super::group_state::fetch_and_carry_out;
use super::groups::{Groups, find_log};
use super::kind::OfShares;

/// All share partitions whose partitions of `__share_group_state` this broker leads.
pub type ShareStates = Coordinators<OfShares>;

impl ShareStates {
    /// The share partitions whose state lies on these replicas.
    pub fn of_replicas(
        config: &NodeConfig,
        replicas: Arc<Replicas>,
        catalog: Arc<dyn Catalog>,
        halt: &Arc<Halt>,
    ) -> std::io::Result<Arc<ShareStates>> {
        let shares = &config.share_groups;
        let limits = ShareConfig {
            updates_per_snapshot: shares.updates_per_snapshot,
            write_timeout_ms: shares.write_timeout_ms,
            cold_interval_ms: shares.cold_interval_ms,
            catalog,
            ..ShareConfig::default()
        };
        let find_log = find_log(replicas, SHARE_GROUP_STATE);
        ShareStates::start(config.node_id, limits, find_log, |never| match never {}, halt)
    }
}

/// The way to the thread `share-persister`. What is asked of this broker itself is appended there, which may wait for a disk.
pub struct Persister {
    runtime: Handle,
    pub(super) cluster: Arc<ClusterClient>,
    /// Groups that have a persister request. Each says so once a second at most.
    pub due: UnboundedSender<Arc<str>>,
}

/// That thread, before it is started.
pub struct PersisterThread {
    runtime: Runtime,
    cluster: Arc<ClusterClient>,
    due: UnboundedReceiver<Arc<str>>,
}

impl Persister {
    pub fn new(cluster: Arc<ClusterClient>) -> std::io::Result<(Arc<Persister>, PersisterThread)> {
        let runtime = Builder::new_current_thread().enable_time().build()?;
        let (sender, due) = unbounded_channel();
        let persister = Persister {
            runtime: runtime.handle().clone(),
            cluster: cluster.clone(),
            due: sender,
        };
        Ok((
            Arc::new(persister),
            PersisterThread {
                runtime,
                cluster,
                due,
            },
        ))
    }

    /// Has something done there. After the stop it is dropped.
    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(work);
    }

    /// The same with an outcome. It goes on when nobody waits for that any more.
    pub fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> oneshot::Receiver<T> {
        let (sender, receiver) = oneshot::channel();
        self.spawn(async move { drop(sender.send(work.await)) });
        receiver
    }

    /// The same for what changes nothing: it ends with whoever waits for it.
    pub fn look<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> oneshot::Receiver<T> {
        let (mut sender, receiver) = oneshot::channel();
        self.spawn(async move {
            tokio::select! {
                outcome = work => drop(sender.send(outcome)),
                () = sender.closed() => {}
            }
        });
        receiver
    }
}

impl PersisterThread {
    /// Sends requests and prunes, until the node stops.
    pub fn start(
        self,
        groups: Arc<Groups>,
        states: &Arc<ShareStates>,
        replicas: Arc<Replicas>,
        halt: &Arc<Halt>,
    ) -> std::io::Result<()> {
        let (
            PersisterThread {
                runtime,
                cluster,
                mut due,
            },
            own,
        ) = (self, states.clone());
        let serve = async move {
            let period = Duration::from_millis(cluster.config.share_groups.prune_interval_ms.max(1));
            let mut pruning = tokio::time::interval(period);
            pruning.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            loop {
                tokio::select! {
                    Some(group) = due.recv() => {
                        tokio::spawn(fetch_and_carry_out(groups.clone(), cluster.clone(), group));
                    }
                    _ = pruning.tick() => prune(&own, &replicas),
                    () = own.stopped.notified() => return,
                }
            }
        };
        states.spawn("share-persister", halt, move || runtime.block_on(serve))
    }
}

/// The topic is not compacted, for an update does not replace the one before it: each log begins at its oldest snapshot that
/// is still needed. Retention removes the segments below.
fn prune(states: &ShareStates, replicas: &Replicas) {
    for host in states.hosts() {
        if let Ok(needed) = host.look(|shard, _| shard.first_needed_offset())
            && let Some(log) = replicas.partition(SHARE_GROUP_STATE, host.partition)
        {
            log.prune(Offset(needed));
        }
    }
}
