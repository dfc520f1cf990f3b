//! A ZooKeeper ensemble in place of the quorum: it elects the controller and keeps the metadata log (`docs/design/quorum.md`).
//!
//! To the node's part in the quorum the ensemble is one more replica, [`quorum::raft::ENSEMBLE`]; this crate speaks for it.
//! An [`Ensemble`] holds the node's session on a thread of its own, registers the broker, stands for controller, and while it
//! is one writes the log to ZooKeeper. `znodes` says what lies where.

mod error;
mod kept;
mod member;
mod session;
mod shown;
mod term;
mod znodes;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use metadata::Image;
use model::{BrokerId, LeaderEpoch, Uuid};
use quorum::raft::{Input, LogPoint, Node, Request, Response};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{mpsc, oneshot};
use wire::messages::broker_registration::Listener;

pub use error::EnsembleError;
use member::Member;
use session::Session;

/// How an ensemble is reached.
#[derive(Clone)]
pub struct Settings {
    /// `zookeeper.connect`: servers, and a path behind them.
    pub connect: String,
    /// `zookeeper.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `zookeeper.connection.timeout.ms`.
    pub connection_timeout: Duration,
    /// User and password for DIGEST-MD5.
    pub login: Option<(String, String)>,
    /// `zookeeper.set.acl`.
    pub sets_acls: bool,
}

/// Without the password.
impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut shown = f.debug_struct("Settings");
        shown.field("connect", &self.connect).finish_non_exhaustive()
    }
}

/// Who a node is.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The cluster that its directories are formatted for.
    pub cluster_id: Arc<str>,
    /// `node.id`.
    pub id: BrokerId,
    /// The directory of its metadata log. Only one process has that: what bears this id in ZooKeeper is the node's own.
    pub directory_id: Uuid,
    /// The newest epoch of controllers that it has heard of.
    pub epoch: LeaderEpoch,
    /// Where clients find it; none for a node that is no broker.
    pub listeners: Vec<Listener>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Where other nodes find it as controller; `None` for a node that is not to be one.
    pub controller: Option<Node>,
}

/// The node, as the ensemble needs it. Nothing here waits.
pub trait Host: Send + 'static {
    /// Lets something happen to the node's part in the quorum.
    fn tell(&self, input: Input);
    /// Asks it, as another replica of the log would; after all that it was told.
    fn ask(&self, request: Request) -> oneshot::Receiver<Response>;
    /// Where its newest snapshot ends.
    fn latest_snapshot(&self) -> oneshot::Receiver<Option<LogPoint>>;
    /// Whether it leads, and another node has fetched from it a moment ago.
    fn is_followed(&self) -> oneshot::Receiver<bool>;
    /// What is committed.
    fn image(&self) -> Arc<Image>;
    /// These brokers have a session: all others are to be fenced. It is said again and again, and need not be heard.
    fn present(&self, brokers: BTreeSet<BrokerId>);
    /// The node cannot be part of this cluster.
    fn halt(&self, why: String);
}

/// What a node that was appointed asks the ensemble, and who wants the answer. It may go unanswered.
pub struct Question {
    /// A fetch of the log, or of a snapshot.
    pub request: Request,
    /// Takes the answer.
    pub answer: Box<dyn FnOnce(Response) + Send>,
}

/// A node's session with its ensemble, at work.
#[derive(Debug)]
pub struct Ensemble {
    stop: oneshot::Sender<()>,
    thread: JoinHandle<()>,
}

impl Ensemble {
    /// Starts the thread, which goes on trying for as long as the ensemble cannot be reached.
    pub fn start(
        settings: Settings,
        identity: Identity,
        host: Box<dyn Host>,
        questions: mpsc::Receiver<Question>,
    ) -> std::io::Result<Ensemble> {
        let (runtime, (stop, stopped)) = (runtime()?, oneshot::channel());
        let thread = std::thread::Builder::new().name("zookeeper".to_owned());
        let thread = thread.spawn(move || {
            let mut member = Member::new(settings, identity, host, questions);
            let ran = std::panic::AssertUnwindSafe(|| runtime.block_on(member.run(stopped)));
            if std::panic::catch_unwind(ran).is_err() {
                member.halt("thread `zookeeper` panicked; this is a bug, please report it");
            }
            // A name that is being looked up does not hold up the end.
            runtime.shutdown_background();
        })?;
        Ok(Ensemble { stop, thread })
    }

    /// Ends the session, so that others need not wait until it has run out.
    pub fn stop(self) {
        drop(self.stop);
        let _ = self.thread.join();
    }
}

/// The id of the cluster at the ensemble's path, for a node without one. Where there is none, a cluster is begun with `new`.
pub fn cluster_id(settings: &Settings, new: &str) -> Result<String, EnsembleError> {
    runtime().map_err(EnsembleError::System)?.block_on(async {
        let deadline = tokio::time::Instant::now() + settings.connection_timeout;
        loop {
            let found = async {
                let session = Session::open(settings).await?;
                let id = session.found(new).await;
                session.close().await;
                id
            };
            match found.await {
                Err(error) if !error.is_lasting() && tokio::time::Instant::now() < deadline => {
                    tokio::time::sleep(member::PAUSE).await;
                }
                found => return found,
            }
        }
    })
}

fn runtime() -> std::io::Result<Runtime> {
    Builder::new_current_thread().enable_time().build()
}
