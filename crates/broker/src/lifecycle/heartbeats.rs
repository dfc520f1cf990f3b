//! Carries out the commands of [`node::lifecycle::Lifecycle`] on the heartbeat thread. Kafka: the event queue of
//! `BrokerLifecycleManager`.

use std::sync::Arc;
use std::time::Duration;

use broker_api::dispatch::Node;
use broker_cluster::controller::Standing;
use broker_cluster::metadata::registration;
use broker_runtime::clock::steady_ms;
use broker_runtime::log_limit::LogLimit;
use controller::{BrokerHeartbeat, BrokerWish};
use metadata::Image;
use model::{BrokerEpoch, ErrorCode, Uuid};
use node::PartitionKey;
use node::lifecycle::{BrokerState, Command, Exit, Intent, Lifecycle, Outcome};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use wire::messages::broker_heartbeat::BrokerHeartbeatRequest;
use wire::messages::broker_registration::BrokerRegistrationRequest;
use wire::messages::controller_registration::ControllerRegistrationRequest;

use super::{QUESTION, REFUSALS, takes_controllers, tell_of_controller};

/// How long produce requests are held back, so that the next leaders have every record.
const HAND_OVER: Duration = Duration::from_secs(1);
/// How much of that the followers may take to catch up.
const CATCH_UP: Duration = Duration::from_millis(500);

static AMENDMENT_FAILURES: LogLimit = LogLimit::new();

/// The state of the heartbeat thread.
pub(super) struct Heartbeats {
    pub(super) node: Arc<Node>,
    pub(super) epoch: BrokerEpoch,
    /// The first registration of this process.
    pub(super) registration: BrokerRegistrationRequest,
    pub(super) intents: watch::Receiver<Intent>,
    /// This node's registration as a controller, until it has succeeded.
    pub(super) controller: Option<ControllerRegistrationRequest>,
}

impl Heartbeats {
    pub(super) async fn run(mut self) {
        let node = self.node.clone();
        let (id, sessions) = (node.config.node_id, &node.config.sessions);
        let mut lifecycle = Lifecycle::new(
            id,
            self.epoch,
            sessions.heartbeat_interval_ms,
            sessions.session_timeout_ms,
            steady_ms(),
        );
        let mut outcome = Outcome::Done;
        self.register_controller().await;
        let exit = loop {
            let command = lifecycle.step(steady_ms(), outcome, &node.metadata.image(), &mut self);
            if let Some(end_ms) = lifecycle.session_end_ms() {
                node.metadata.session_lasts(end_ms);
            }
            outcome = match command {
                Command::Amend { log_dirs, doubtful } => self.amend(log_dirs, &doubtful).await,
                Command::AssignDirs(places) => self.assign_dirs(&places).await,
                Command::HandOver(heartbeat) => self.hand_over(heartbeat).await,
                Command::Heartbeat(heartbeat) => {
                    let sent = self.heartbeat(heartbeat).await;
                    logged(
                        &REFUSALS,
                        sent.map_err(|error| format!("broker heartbeat failed: {error}")),
                    )
                }
                Command::Sleep(pause_ms) => self.sleep(Duration::from_millis(pause_ms.unsigned_abs())).await,
                Command::Exit(exit) => break exit,
            };
        };
        match exit {
            Exit::ShutDown => {}
            Exit::TimedOut => {
                tracing::warn!("controlled shutdown timed out; stopping without moving leadership")
            }
            Exit::Replaced => node.halt.call(format!(
                "another process registered as broker {id}; if it has stopped, restart this node, otherwise \
                 give each node its own node.id and log.dirs (not a clone of the other's)"
            )),
        }
    }

    async fn amend(&self, log_dirs: Vec<Uuid>, doubtful: &[PartitionKey]) -> Outcome {
        let request = registration::amended(&self.registration, self.epoch, log_dirs, doubtful);
        let response = self.node.cluster.ask_controller(QUESTION, |_| request).await;
        let accepted = accepted(response.map(|response| response.error_code));
        let failure =
            |error| format!("cannot report a log directory change to the controller: {error}; retrying");
        logged(&AMENDMENT_FAILURES, accepted.map_err(failure))
    }

    async fn assign_dirs(&self, places: &[(PartitionKey, Uuid)]) -> Outcome {
        let is_moved_log = |key| self.node.replicas().is_moved_log(key);
        let request = registration::places(self.node.config.node_id, self.epoch, places, is_moved_log);
        let response = self.node.cluster.ask_controller(QUESTION, |_| request).await;
        let accepted = accepted(response.map(|response| response.error_code));
        let failure = |error| format!("AssignReplicasToDirs request failed: {error}; retrying");
        logged(&REFUSALS, accepted.map_err(failure))
    }

    /// If this takes too long, clients go on writing, and the following heartbeats ask for the same.
    async fn hand_over(&self, heartbeat: BrokerHeartbeat) -> Outcome {
        let (id, replicas) = (heartbeat.id, self.node.replicas());
        let _held = replicas.hold_writes();
        let handed_over = timeout(HAND_OVER, async {
            let _ = timeout(CATCH_UP, replicas.written_everywhere()).await;
            if self.heartbeat(heartbeat).await.is_ok() {
                let is_inactive = |image: &Image| image.cluster.broker(id).is_none_or(|it| !it.is_active());
                self.node.metadata.wait_for(is_inactive).await;
            }
        });
        handed_over.await.map_or(Outcome::Failed, |()| Outcome::Done)
    }

    async fn heartbeat(&self, heartbeat: BrokerHeartbeat) -> Result<Outcome, String> {
        let request = BrokerHeartbeatRequest {
            broker_id: heartbeat.id.0,
            broker_epoch: heartbeat.epoch.0,
            current_metadata_offset: heartbeat.applied.0,
            want_fence: matches!(heartbeat.wish, BrokerWish::Fence | BrokerWish::ShutDownNow),
            want_shut_down: matches!(heartbeat.wish, BrokerWish::ShutDown | BrokerWish::ShutDownNow),
            offline_log_dirs: heartbeat.offline_log_dirs,
            cordoned_log_dirs: heartbeat.cordoned_log_dirs,
        };
        let response = self.node.cluster.ask_controller(QUESTION, |_| request).await;
        let response = response.map_err(|error| error.to_string())?;
        match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::None) => Ok(Outcome::Heartbeat {
                is_fenced: response.is_fenced,
                should_shut_down: response.should_shut_down,
            }),
            Some(ErrorCode::StaleBrokerEpoch) => Err(
                "STALE_BROKER_EPOCH: this broker is no longer registered and leads no partitions; restart it"
                    .to_owned(),
            ),
            Some(error) => Err(error.name().to_owned()),
            None => Err(format!("error {}", response.error_code)),
        }
    }

    async fn sleep(&mut self, pause: Duration) -> Outcome {
        // A new controller detects no death, and fences no dead predecessor, before it has had heartbeats.
        let mut standing = self.node.controller.standing().clone();
        let leader_of = |it: &Standing| (it.epoch, it.leader.as_ref().map(|leader| leader.id));
        let before = leader_of(&standing.borrow());
        let elected = async { standing.wait_for(|now| leader_of(now) != before).await.is_ok() };
        tokio::select! {
            () = sleep(pause) => {}
            true = elected => {}
            // The sender is gone when the node stops without a controlled shutdown.
            changed = self.intents.changed() => if changed.is_err() { sleep(pause).await },
            () = self.node.replicas().news() => {}
        }
        self.register_controller().await;
        Outcome::Done
    }

    async fn register_controller(&mut self) {
        if let Some(request) = &self.controller
            && takes_controllers(&self.node.metadata.image())
            && tell_of_controller(&self.node, request).await
        {
            self.controller = None;
        }
    }
}

impl BrokerState for Heartbeats {
    fn intent(&mut self) -> Intent {
        *self.intents.borrow_and_update()
    }

    fn is_withdrawn(&self) -> bool {
        *self.node.withdrawn.borrow()
    }

    fn working_dirs(&self) -> Vec<Uuid> {
        self.node.replicas().working_dirs()
    }

    fn failed_dirs(&self) -> Vec<Uuid> {
        self.node.replicas().failed_dirs()
    }

    fn cordoned_dirs(&self) -> Vec<Uuid> {
        self.node.replicas().cordoned_dirs()
    }

    fn doubts(&mut self, image: &Image) -> Vec<PartitionKey> {
        self.node.replicas().open_doubts(image)
    }

    fn misplaced(&self, image: &Image) -> Vec<(PartitionKey, Uuid)> {
        let replicas = self.node.replicas();
        [replicas.misplaced(), replicas.lost(image)].concat()
    }
}

fn accepted(error_code: Result<i16, impl ToString>) -> Result<Outcome, String> {
    match error_code.map_err(|error| error.to_string())? {
        0 => Ok(Outcome::Done),
        code => Err(format!("error {code}")),
    }
}

fn logged(limit: &LogLimit, result: Result<Outcome, String>) -> Outcome {
    result.unwrap_or_else(|failure| {
        if let Some(left_out) = limit.permit() {
            tracing::warn!(left_out, "{failure}");
        }
        Outcome::Failed
    })
}
