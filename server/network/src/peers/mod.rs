//! Requests to other nodes, brokers and controllers, from any thread.
//!
//! One thread owns the connections: one for each address and [`Lane`], opened when it is needed. Every request is
//! answered, if only with an error. Nothing is asked twice and no pause is made between attempts: who asks knows what a
//! request is worth, and backs off. Fetches of followers do not pass here.

mod line;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use model::partition_for_id;
use parking_lot::Mutex;
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};
use transport::{OpenOptions, RequestError};
use wire::Request;

pub use broker_config::Address;

use broker_config::secured::{Secured, Way};

use self::line::Line;

/// Requests that the thread has not taken up yet. It only waits for callers, so that more than a few mean a flood.
const HANDOVER_MAX: usize = 1024;
/// Connections unused for this long, or twice that at most, are closed: before an Apache Kafka broker does it
/// (`connections.max.idle.ms`, ten minutes), which would cost a request.
const IDLE_MAX: Duration = Duration::from_secs(4 * 60);

/// What a connection is for. Answers come in the order of requests: what may wait at the other node, as a fetch of the
/// metadata log does, must not hold up a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Votes, epochs and fetches of the metadata log.
    Quorum,
    /// Registrations, heartbeats, and whatever else brokers ask controllers.
    Control,
    /// Changes of the voters, which wait for fetches and must not hold up a heartbeat.
    Voters,
    /// What clients ask of the controller, of any size and number.
    Forwarded,
    /// What is asked of other brokers for clients and for monitoring.
    Clients,
    /// Records that are fetched to repair a segment.
    Repair,
    /// What the balancer asks of brokers: both may wait for their disks.
    Balancing,
    /// Records that share groups have given up, on their way to a dead-letter topic.
    DeadLetters,
    /// Questions to the coordinators of transactions; see [`Lane::enlistments`].
    Enlistments(i32),
    /// Markers that end transactions; see [`Lane::markers`].
    Markers(i32),
    /// Questions to share coordinators; see [`Lane::share_states`].
    ShareStates(i32),
}

impl Lane {
    /// What waits for the replicas of a partition is spread over so many connections: one that stalls holds up those that
    /// share its connection, and no others. A prime, since a broker tends to lead every n-th partition.
    const SPREAD: i32 = 7;

    /// The lane for questions to a partition of `__transaction_state`.
    pub fn enlistments(partition: i32) -> Lane {
        Lane::Enlistments(partition.rem_euclid(Lane::SPREAD))
    }

    /// The lane for questions to a partition of `__share_group_state`.
    pub fn share_states(partition: i32) -> Lane {
        Lane::ShareStates(partition.rem_euclid(Lane::SPREAD))
    }

    /// The lane for the markers of a partition: always the same, so that they arrive in order.
    pub fn markers(topic: &str, partition: i32) -> Lane {
        let first = partition_for_id(topic, Lane::SPREAD);
        Lane::Markers(first.wrapping_add(partition).rem_euclid(Lane::SPREAD))
    }
}

/// Why another node's answer did not come.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// There was no connection, no answer in time, or none that can be read.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// Too many wait already. Nothing was sent.
    #[error("too many pending requests to other nodes; retry later")]
    Busy,
    /// The node stops. What became of the request is not known.
    #[error("the node is shutting down")]
    Stopped,
}

/// The way to all other nodes.
pub struct Peers {
    handover: mpsc::Sender<Asked>,
    work: mpsc::UnboundedSender<Work>,
    stopping: Arc<Notify>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// A request on its way to the thread.
struct Asked {
    to: Address,
    lane: Lane,
    errand: Errand,
}

/// Something of this node that waits for answers.
type Work = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Sends a request over a line and tells its caller. Dropped at any point, it tells the caller too.
type Errand = Box<dyn FnOnce(Rc<Line>) -> Pin<Box<dyn Future<Output = ()>>> + Send>;

/// Who asked: told one way or another, and once.
pub struct Caller<T> {
    done: Option<Done<T>>,
    /// What it is told where this is dropped on its way, with the queue of a thread that ended for example.
    dropped: fn() -> T,
}

type Done<T> = Box<dyn FnOnce(T) + Send>;

impl<T> Caller<T> {
    pub fn new(done: impl FnOnce(T) + Send + 'static, dropped: fn() -> T) -> Caller<T> {
        let done: Option<Done<T>> = Some(Box::new(done));
        Caller { done, dropped }
    }

    pub fn tell(mut self, answer: T) {
        if let Some(done) = self.done.take() {
            done(answer);
        }
    }
}

impl<T> Drop for Caller<T> {
    fn drop(&mut self) {
        if let Some(done) = self.done.take() {
            done((self.dropped)());
        }
    }
}

/// How connections are made and kept.
#[derive(Clone, Debug)]
struct Settings {
    options: OpenOptions,
    idle_max: Duration,
    to_brokers: Way,
    to_controllers: Way,
}

impl Settings {
    /// Nothing is secured.
    fn plain(client_id: String) -> Settings {
        Settings {
            options: OpenOptions {
                client_id,
                ..OpenOptions::default()
            },
            idle_max: IDLE_MAX,
            to_brokers: Way::default(),
            to_controllers: Way::default(),
        }
    }

    /// A lane leads to one kind of listener.
    fn way(&self, lane: Lane) -> Way {
        match lane {
            Lane::Quorum | Lane::Control | Lane::Voters | Lane::Forwarded => self.to_controllers.clone(),
            _ => self.to_brokers.clone(),
        }
    }
}

impl Peers {
    /// Starts the thread; it ends with [`Peers::stop`]. Nothing is connected to yet.
    pub fn start_secured(client_id: String, secured: &Secured) -> io::Result<Arc<Peers>> {
        Peers::start_with(Settings {
            to_brokers: secured.to_brokers.clone(),
            to_controllers: secured.to_controllers.clone(),
            ..Settings::plain(client_id)
        })
    }

    /// The same without TLS and SASL.
    #[cfg(any(test, feature = "testing"))]
    pub fn start(client_id: String) -> io::Result<Arc<Peers>> {
        Peers::start_with(Settings::plain(client_id))
    }

    fn start_with(settings: Settings) -> io::Result<Arc<Peers>> {
        let (handover, inbox) = mpsc::channel(HANDOVER_MAX);
        let (work, works) = mpsc::unbounded_channel();
        let stopping = Arc::<Notify>::default();
        let stopped = stopping.clone();
        let runtime = || {
            Builder::new_current_thread()
                .enable_all()
                .build_local(LocalOptions::default())
        };
        // Built once here only to report a failure to whoever starts the node.
        drop(runtime()?);
        let thread = std::thread::Builder::new()
            .name("peers".to_owned())
            .spawn(move || match runtime() {
                Ok(runtime) => {
                    runtime.block_on(run(inbox, works, &stopped, &settings));
                    // A name that is being looked up cannot be called back, and is not waited for.
                    runtime.shutdown_background();
                }
                Err(error) => tracing::error!(%error, "cannot start the inter-node client thread"),
            })?;
        Ok(Arc::new(Peers {
            handover,
            work,
            stopping,
            thread: Mutex::new(Some(thread)),
        }))
    }

    /// Sends a request to another node. Its name is looked up for every attempt to connect. `build` gets the highest
    /// version that both sides speak, and `done` that version with the answer; `timeout` is for all of it, connecting
    /// included. Requests to one address and lane leave in the order of these calls.
    ///
    /// `done` is called once, whatever happens, on the thread of the peers, and must not wait. After the stop, and when
    /// that thread has a thousand requests to take up, it is called here instead: hold no lock that it takes.
    pub fn ask<R: Request + 'static>(
        &self,
        to: &Address,
        lane: Lane,
        timeout: Duration,
        build: impl FnOnce(i16) -> R + Send + 'static,
        done: impl FnOnce(Result<(i16, R::Response), PeerError>) + Send + 'static,
    ) {
        let caller = Caller::new(done, || Err(PeerError::Stopped));
        let room = match self.handover.try_reserve() {
            Ok(room) => room,
            Err(TrySendError::Full(())) => return caller.tell(Err(PeerError::Busy)),
            Err(TrySendError::Closed(())) => return caller.tell(Err(PeerError::Stopped)),
        };
        let deadline = Instant::now() + timeout;
        room.send(Asked {
            to: to.clone(),
            lane,
            errand: Box::new(move |line| {
                Box::pin(async move {
                    let answer = line.exchange(deadline, build).await;
                    caller.tell(answer);
                })
            }),
        });
    }

    /// The same for who can wait for the answer. The request leaves with this call.
    pub fn answer<R, B>(
        &self,
        to: &Address,
        lane: Lane,
        timeout: Duration,
        build: B,
    ) -> impl Future<Output = Result<R::Response, PeerError>> + use<R, B>
    where
        R: Request<Response: Send> + 'static,
        B: FnOnce(i16) -> R + Send + 'static,
    {
        let (sender, receiver) = oneshot::channel::<Result<(i16, R::Response), PeerError>>();
        // Who asked may have stopped waiting.
        self.ask(to, lane, timeout, build, move |answer| drop(sender.send(answer)));
        async move {
            let answer = receiver.await.unwrap_or(Err(PeerError::Stopped));
            answer.map(|(_, response)| response)
        }
    }

    /// Runs what waits for answers of other nodes, on the thread of the peers. For the node's own errands, of which there are
    /// few; after the stop they are dropped.
    pub fn run(&self, work: impl Future<Output = ()> + Send + 'static) {
        let _ = self.work.send(Box::pin(work));
    }

    /// Tells everybody who waits, closes the connections and joins the thread. Not to be called by a `done`.
    pub fn stop(&self) {
        self.stopping.notify_one();
        if let Some(thread) = self.thread.lock().take()
            && thread.join().is_err()
        {
            tracing::error!("the inter-node client thread panicked; this is a bug, please report it");
        }
    }
}

async fn run(
    mut inbox: mpsc::Receiver<Asked>,
    mut works: mpsc::UnboundedReceiver<Work>,
    stopping: &Notify,
    settings: &Settings,
) {
    let mut lines = BTreeMap::<(Address, Lane), Rc<Line>>::new();
    let mut errands = JoinSet::new();
    let mut sweep = tokio::time::interval(settings.idle_max);
    sweep.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            asked = inbox.recv() => {
                let Some(Asked { to, lane, errand }) = asked else { break };
                let address = to.to_string();
                let line = lines
                    .entry((to, lane))
                    .or_insert_with(|| Rc::new(Line::new(address, settings.options.clone(), settings.way(lane))));
                line.touch();
                errands.spawn_local(errand(line.clone()));
            }
            Some(work) = works.recv() => {
                errands.spawn_local(work);
            }
            // One that panicked has told its caller when it was dropped.
            Some(_) = errands.join_next() => {}
            _ = sweep.tick(), if !lines.is_empty() => {
                lines.retain(|_, line| !line.is_idle_for(settings.idle_max));
            }
            () = stopping.notified() => break,
        }
    }
    inbox.close();
    errands.shutdown().await;
    while let Some(asked) = inbox.recv().await {
        drop(asked);
    }
}
