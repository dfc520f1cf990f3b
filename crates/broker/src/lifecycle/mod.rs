//! A broker's life in its cluster: it registers, says that it lives, and leaves in order.
//!
//! The epoch of a broker names one life of its process. Nothing is led or followed before this node knows its own
//! registration: what it heard before was said of an earlier life, which may have had more records.
//!
//! Kafka: `BrokerLifecycleManager` and `ControllerRegistrationManager`.

mod can_restart;
mod directories;

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use broker_api::dispatch::Node;
use broker_cluster::Unanswered;
use broker_cluster::metadata::MetadataCache;
use broker_config::SessionsConfig;
use broker_runtime::clock::steady_ms;
use broker_runtime::log_limit::LogLimit;
use controller::CONTROLLER_REGISTRATION;
use metadata::Image;
use model::{BrokerEpoch, ErrorCode};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use wire::messages::broker_heartbeat::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use wire::messages::broker_registration::BrokerRegistrationRequest;
use wire::messages::controller_registration::ControllerRegistrationRequest;

use crate::start_error::{CannotJoin, StartError};
pub(crate) use can_restart::RestartQuery;
use directories::{Amendments, tell_places};

/// How often somebody who waits is told for what.
const TELL_EVERY: Duration = Duration::from_secs(5);
/// The pause after a question that was not answered as it should be.
const BACK_OFF: Duration = Duration::from_millis(50);
/// The pause between two heartbeats of a broker that wants to change its state.
const HURRY: Duration = Duration::from_millis(50);
/// For how long a broker that leaves tries to find a controller that lets it go.
const LEAVE_ALONE: Duration = Duration::from_secs(5);
/// For how long its leaderships may take to move.
const LEAVE: Duration = Duration::from_secs(60);
/// For how long clients' records may be held back so that others take over with all that was written.
const HAND_OVER: Duration = Duration::from_secs(1);
/// For how much of that the followers may take.
const CATCH_UP: Duration = Duration::from_millis(500);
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
    let knows = |image: &Image| {
        let broker = image.cluster.broker(id);
        broker.is_some_and(|broker| broker.epoch >= epoch)
    };
    wait_for(node, node.metadata.wait_for(knows))?;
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
                Some(error) if is_final(error) => return Err(CannotJoin::Refused(error)),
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

/// Whether trying again would come to the same.
fn is_final(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::InconsistentClusterId
            | ErrorCode::UnsupportedVersion
            | ErrorCode::InvalidRegistration
            | ErrorCode::InvalidRequest
    )
}

/// What a broker wants of the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wish {
    Serve,
    /// Once others have taken over.
    Leave,
    /// At once: `controlled.shutdown.enable=false`.
    LeaveAtOnce,
}

/// The thread that says that this broker lives.
pub(crate) struct Lifecycle {
    wish: watch::Sender<Wish>,
    thread: JoinHandle<()>,
}

impl Lifecycle {
    /// Starts the thread: the broker wants to serve, and does as soon as the controller lets it. Returns once this node
    /// knows that it does.
    pub(crate) fn start(
        node: &Arc<Node>,
        epoch: BrokerEpoch,
        registration: BrokerRegistrationRequest,
        controller: Option<ControllerRegistrationRequest>,
    ) -> std::io::Result<Lifecycle> {
        let (wish, wishes) = watch::channel(Wish::Serve);
        let beating = Beating {
            node: node.clone(),
            epoch,
            amendments: Amendments::new(registration),
            wishes,
            controller,
        };
        let (runtime, guard) = (runtime()?, node.halt.on_panic("heartbeat"));
        let thread = std::thread::Builder::new()
            .name("heartbeat".to_owned())
            .spawn(move || {
                let _guard = guard;
                runtime.block_on(beating.run());
            })?;
        Ok(Lifecycle { wish, thread })
    }

    /// Waits until this node knows that its broker serves.
    pub(crate) fn wait_until_serving(node: &Arc<Node>) -> Result<(), StartError> {
        let id = node.config.node_id;
        let serves = |image: &Image| image.cluster.broker(id).is_some_and(|broker| !broker.fenced);
        wait_for(node, node.metadata.wait_for(serves)).map(drop)
    }

    /// Has the controller move what this broker leads, and returns when it may go. The broker serves meanwhile.
    pub(crate) fn leave(self, config: &SessionsConfig) {
        self.wish.send_replace(match config.controlled_shutdown {
            true => Wish::Leave,
            false => Wish::LeaveAtOnce,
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

struct Beating {
    node: Arc<Node>,
    epoch: BrokerEpoch,
    amendments: Amendments,
    wishes: watch::Receiver<Wish>,
    /// What this node tells of itself as a controller, until the metadata has it.
    controller: Option<ControllerRegistrationRequest>,
}

impl Beating {
    async fn run(mut self) {
        let mut leaves_since = None;
        let mut heard_at = Instant::now();
        loop {
            if self.is_replaced() {
                let id = self.node.config.node_id;
                self.node.halt.call(format!(
                    "another process registered as broker {id}; if it has stopped, restart this node, otherwise \
                     give each node its own node.id and log.dirs (not a clone of the other's)"
                ));
                return;
            }
            self.register_controller().await;
            let wish = *self.wishes.borrow_and_update();
            if wish == Wish::Leave && leaves_since.is_none() {
                self.hand_over().await;
            }
            if wish != Wish::Serve {
                if self.is_unregistered() {
                    return;
                }
                let since = *leaves_since.get_or_insert_with(Instant::now);
                if since.elapsed() > LEAVE || (since.elapsed().min(heard_at.elapsed()) > LEAVE_ALONE) {
                    tracing::warn!("controlled shutdown timed out; stopping without moving leadership");
                    return;
                }
            }
            if wish == Wish::Serve {
                self.amendments.tell(&self.node, self.epoch).await;
            }
            self.tell_places().await;
            let session_end_ms = steady_ms().saturating_add(self.node.config.sessions.session_timeout_ms);
            let answer = self.beat(wish).await;
            if answer.as_ref().is_ok_and(|response| !response.is_fenced) {
                self.node.metadata.session_lasts(session_end_ms);
            }
            if answer.is_ok() {
                heard_at = Instant::now();
            }
            let pause = match answer {
                Ok(response) if response.should_shut_down => return,
                Ok(response) if (response.is_fenced && !self.is_withdrawn()) || wish != Wish::Serve => HURRY,
                Ok(_) => self.interval(),
                Err(error) => {
                    if let Some(left_out) = REFUSALS.permit() {
                        tracing::warn!(left_out, "broker heartbeat failed: {error}");
                    }
                    BACK_OFF
                }
            };
            self.pause(pause).await;
        }
    }

    /// Has the controller give what this broker leads to others, which then have all that was written to it. Where that takes
    /// too long, clients write on, and the heartbeats that follow ask for the same.
    async fn hand_over(&self) {
        let id = self.node.config.node_id;
        let image = self.node.metadata.image();
        if !image
            .cluster
            .brokers()
            .any(|other| other.id != id && other.is_active())
        {
            return;
        }
        let replicas = self.node.replicas();
        let _held = replicas.hold_writes();
        let handed_over = timeout(HAND_OVER, async {
            let _ = timeout(CATCH_UP, replicas.written_everywhere()).await;
            let asked = self.beat(Wish::Leave).await;
            let leads_no_more =
                |image: &Image| image.cluster.broker(id).is_none_or(|broker| !broker.is_active());
            if asked.is_ok() {
                self.node.metadata.wait_for(leads_no_more).await;
            }
        });
        let _ = handed_over.await;
    }

    /// Whether another process has this broker's id by now. What this one is asked to write counts nowhere then.
    fn is_replaced(&self) -> bool {
        let image = self.node.metadata.image();
        let registered = image.cluster.broker(self.node.config.node_id);
        registered.is_some_and(|broker| broker.epoch > self.epoch)
    }

    /// Whether somebody has had the cluster forget this broker. The node goes on: it may be a controller too.
    fn is_unregistered(&self) -> bool {
        let image = self.node.metadata.image();
        image.cluster.broker(self.node.config.node_id).is_none()
    }

    fn is_withdrawn(&self) -> bool {
        *self.node.withdrawn.borrow()
    }

    fn interval(&self) -> Duration {
        Duration::from_millis(self.node.config.sessions.heartbeat_interval_ms.unsigned_abs())
    }

    /// Waits, but no longer than until something has to be told.
    async fn pause(&mut self, pause: Duration) {
        let replicas = self.node.replicas();
        tokio::select! {
            () = sleep(pause) => {}
            // Who forgot this thread has stopped in another way.
            changed = self.wishes.changed() => if changed.is_err() { sleep(pause).await },
            () = replicas.news() => {}
        }
    }

    async fn beat(&self, wish: Wish) -> Result<BrokerHeartbeatResponse, String> {
        let request = BrokerHeartbeatRequest {
            broker_id: self.node.config.node_id.0,
            broker_epoch: self.epoch.0,
            current_metadata_offset: self.node.metadata.image().position.offset.0,
            want_fence: wish == Wish::LeaveAtOnce || self.is_withdrawn(),
            want_shut_down: wish != Wish::Serve,
            offline_log_dirs: self.node.replicas().failed_dirs(),
            cordoned_log_dirs: Some(self.node.replicas().cordoned_dirs()),
        };
        let answer = self.node.cluster.ask_controller(QUESTION, |_| request).await;
        let response = answer.map_err(|error| error.to_string())?;
        match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::None) => Ok(response),
            Some(ErrorCode::StaleBrokerEpoch) => Err(
                "STALE_BROKER_EPOCH: this broker is no longer registered and leads no partitions; restart it"
                    .to_owned(),
            ),
            Some(error) => Err(error.name().to_owned()),
            None => Err(format!("error {}", response.error_code)),
        }
    }

    /// Tells where replicas lie that the metadata log has elsewhere; until it says so, again and again.
    async fn tell_places(&self) {
        let replicas = self.node.replicas();
        let places = [replicas.misplaced(), replicas.lost(&self.node.metadata.image())].concat();
        if let Err(failure) = tell_places(&self.node, self.epoch, &places).await
            && let Some(left_out) = REFUSALS.permit()
        {
            tracing::warn!(
                left_out,
                "AssignReplicasToDirs request failed: {failure}; retrying"
            );
        }
    }

    /// Tells of this node as a controller, once.
    async fn register_controller(&mut self) {
        if let Some(request) = &self.controller
            && takes_controllers(&self.node.metadata.image())
            && tell_of_controller(&self.node, request).await
        {
            self.controller = None;
        }
    }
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
