//! Joins the quorum, registers the broker and the controller, and owns the heartbeat thread. The rules are in
//! `core/node/src/lifecycle.rs`. Kafka: `BrokerLifecycleManager` and `ControllerRegistrationManager`.

mod can_restart;
mod heartbeats;

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use broker_api::dispatch::Node;
use broker_cluster::Unanswered;
use broker_cluster::metadata::MetadataCache;
use broker_config::SessionsConfig;
use broker_runtime::log_limit::LogLimit;
use controller::CONTROLLER_REGISTRATION;
use metadata::Image;
use model::{BrokerEpoch, ErrorCode};
use node::lifecycle::{Intent, RETRY_MS, has_registration, is_fatal};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use wire::messages::broker_registration::BrokerRegistrationRequest;
use wire::messages::controller_registration::ControllerRegistrationRequest;

use crate::start_error::{CannotJoin, StartError};
pub(crate) use can_restart::RestartQuery;
use heartbeats::Heartbeats;

/// How often somebody who waits is told for what.
const TELL_EVERY: Duration = Duration::from_secs(5);
const BACK_OFF: Duration = Duration::from_millis(RETRY_MS.unsigned_abs());
/// For how long a question to the controller may take.
pub(crate) const QUESTION: Duration = Duration::from_secs(4);

fn runtime() -> std::io::Result<Runtime> {
    Builder::new_current_thread().enable_time().build()
}

/// Waits on a thread that may block, but not for a node that has halted.
fn wait_for<T>(node: &Node, work: impl Future<Output = T>) -> Result<T, StartError> {
    runtime()?.block_on(async {
        tokio::select! {
            biased;
            reason = node.halt.called() => Err(StartError::Halted(reason.to_owned())),
            done = work => Ok(done),
        }
    })
}

/// Waits until this node has taken what its quorum had committed, and yields what that says. Tells meanwhile for what it
/// waits.
pub(crate) fn wait_for_quorum(node: &Arc<Node>) -> Result<Arc<Image>, StartError> {
    wait_for(node, async {
        let mut standing = node.controller.standing().clone();
        let caught_up = loop {
            let waits = timeout(TELL_EVERY, standing.wait_for(|standing| standing.is_caught_up)).await;
            match waits {
                Ok(Ok(standing)) => break standing.committed_end,
                // The quorum's thread has ended, and halts the node.
                Ok(Err(_)) => std::future::pending().await,
                Err(_) => tell_who_is_missing(node),
            }
        };
        let image = node.metadata.has_all_before(caught_up).await;
        node.metadata.note_loaded();
        image
    })
}

/// Has it noted when a node knows the metadata that does not wait for them at its start: a controller alone.
pub(crate) fn load_in_time(node: &Node) {
    let (mut standing, metadata) = (node.controller.standing().clone(), node.metadata.clone());
    node.peers.run(async move {
        let caught_up = standing
            .wait_for(|now| now.is_caught_up)
            .await
            .map(|now| now.committed_end);
        let Ok(caught_up) = caught_up else { return };
        metadata.has_all_before(caught_up).await;
        metadata.note_loaded();
    });
}

fn tell_who_is_missing(node: &Node) {
    let standing = node.controller.standing().borrow().clone();
    match standing.leader {
        Some(leader) => tracing::info!("catching up with the metadata log of node {}", leader.id),
        None if node.config.quorum.zookeeper.is_some() => tracing::warn!(
            "waiting for a controller to be elected in ZooKeeper and to respond (epoch {})",
            standing.epoch
        ),
        None => tracing::warn!(
            "waiting for a quorum leader (epoch {}); check that a majority of the voters is running and reachable",
            standing.epoch
        ),
    }
}

/// Registers this broker, and waits until this node knows of it.
pub(crate) fn register(
    node: &Arc<Node>,
    request: &BrokerRegistrationRequest,
) -> Result<BrokerEpoch, StartError> {
    let timeout_ms = node.config.sessions.initial_registration_timeout_ms;
    let patience = Duration::from_millis(timeout_ms.unsigned_abs());
    let epoch = wait_for(node, async {
        timeout(patience, ask_to_register(node, request)).await
    })?
    .unwrap_or(Err(CannotJoin::TimedOut(timeout_ms)))?;
    let id = node.config.node_id;
    wait_for(
        node,
        node.metadata.wait_for(|image| has_registration(image, id, epoch)),
    )?;
    Ok(epoch)
}

async fn ask_to_register(
    node: &Arc<Node>,
    request: &BrokerRegistrationRequest,
) -> Result<BrokerEpoch, CannotJoin> {
    loop {
        let asked = request.clone();
        match node.cluster.ask_controller(QUESTION, |_| asked).await {
            Ok(response) => match ErrorCode::from_code(response.error_code) {
                Some(ErrorCode::None) => return Ok(BrokerEpoch(response.broker_epoch)),
                Some(error) if is_fatal(error) => return Err(CannotJoin::Refused(error)),
                error => tell_refusal(error),
            },
            Err(error) => tell_unanswered(&error),
        }
        sleep(BACK_OFF).await;
    }
}

static REFUSALS: LogLimit = LogLimit::new();

fn tell_refusal(error: Option<ErrorCode>) {
    let Some(left_out) = REFUSALS.permit() else { return };
    match error {
        Some(ErrorCode::DuplicateBrokerRegistration) => tracing::info!(
            left_out,
            "broker registration delayed: the previous session of this broker, or of a broker that stopped with \
             it, has not expired yet (broker.session.timeout.ms); retrying"
        ),
        error => {
            let error = error.map_or("unknown error code", |it| it.name());
            tracing::warn!(left_out, "broker registration failed: {error}; retrying");
        }
    }
}

fn tell_unanswered(error: &Unanswered) {
    if let Some(left_out) = REFUSALS.permit() {
        tracing::warn!(left_out, "request to the controller failed: {error}; retrying");
    }
}

/// The heartbeat thread.
pub(crate) struct HeartbeatThread {
    intent: watch::Sender<Intent>,
    thread: JoinHandle<()>,
}

impl HeartbeatThread {
    /// Starts the thread: the broker wants to serve, and does as soon as the controller lets it. Returns once this node
    /// knows that it does.
    pub(crate) fn start(
        node: &Arc<Node>,
        epoch: BrokerEpoch,
        registration: BrokerRegistrationRequest,
        controller: Option<ControllerRegistrationRequest>,
    ) -> std::io::Result<HeartbeatThread> {
        let (intent, intents) = watch::channel(Intent::Serve);
        let heartbeats = Heartbeats {
            node: node.clone(),
            epoch,
            registration,
            intents,
            controller,
        };
        let (runtime, guard) = (runtime()?, node.halt.on_panic("heartbeat"));
        let thread = std::thread::Builder::new()
            .name("heartbeat".to_owned())
            .spawn(move || {
                let _guard = guard;
                runtime.block_on(heartbeats.run());
            })?;
        Ok(HeartbeatThread { intent, thread })
    }

    /// Waits until this node knows that its broker serves.
    pub(crate) fn wait_until_serving(node: &Arc<Node>) -> Result<(), StartError> {
        let id = node.config.node_id;
        let serves = |image: &Image| image.cluster.broker(id).is_some_and(|broker| !broker.fenced);
        wait_for(node, node.metadata.wait_for(serves)).map(drop)
    }

    /// Has the controller move what this broker leads, and returns when it may go. The broker serves meanwhile.
    pub(crate) fn leave(self, config: &SessionsConfig) {
        self.intent.send_replace(match config.controlled_shutdown {
            true => Intent::ShutDown,
            false => Intent::ShutDownNow,
        });
        // A panic of the thread has halted the node.
        let _ = self.thread.join();
    }
}

/// Tells of a node that is a controller only, until the metadata has it or the node stops.
pub(crate) fn register_controller(node: &Arc<Node>, request: ControllerRegistrationRequest) {
    let (peers, node) = (&node.peers, node.clone());
    peers.run(async move {
        until_told(&node.metadata, || tell_of_controller(&node, &request)).await;
    });
}

/// Tries again and again, but only while the cluster takes registrations of controllers.
async fn until_told<F: Future<Output = bool>>(metadata: &MetadataCache, tell: impl Fn() -> F) {
    loop {
        metadata.wait_for(takes_controllers).await;
        if tell().await {
            return;
        }
        sleep(BACK_OFF).await;
    }
}

fn takes_controllers(image: &Image) -> bool {
    let level = image.features.metadata_version();
    level.is_none_or(|level| level >= CONTROLLER_REGISTRATION)
}

/// Whether the metadata tells of this controller now.
async fn tell_of_controller(node: &Arc<Node>, request: &ControllerRegistrationRequest) -> bool {
    let asked = request.clone();
    let answer = node.cluster.ask_controller(QUESTION, |_| asked).await;
    answer.is_ok_and(|response| response.error_code == 0)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::task::{Context, Waker};

    use metadata::image::METADATA_VERSION;
    use metadata::{Delta, MetadataRecord};
    use wire::internal::metadata_log::FeatureLevelRecord;

    use super::*;

    #[test]
    fn a_controller_does_not_ask_a_cluster_that_knows_no_registrations_of_controllers() {
        for (feature_level, asks) in [(14, false), (15, true)] {
            let record = MetadataRecord::FeatureLevel(FeatureLevelRecord {
                name: METADATA_VERSION.into(),
                feature_level,
            });
            let mut image = Image::default();
            image.apply(&record, &mut Delta::default()).unwrap();
            let (cache, has_asked) = (MetadataCache::new(Arc::new(image)), Cell::new(false));
            let telling = std::pin::pin!(until_told(&cache, || {
                has_asked.set(true);
                std::future::ready(true)
            }));
            let is_done = telling.poll(&mut Context::from_waker(Waker::noop())).is_ready();
            assert_eq!((has_asked.get(), is_done), (asks, asks));
        }
    }
}
