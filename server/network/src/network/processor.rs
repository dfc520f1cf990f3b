//! A processor: one thread with a runtime of its own, and the connections it was given. Other threads
//! touch only their [`Sockets`], so nothing here is locked.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Poll, Waker};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use broker_runtime::metrics::Metrics;
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use super::connection::{Accepted, Connection};
use super::deadlines::Timeouts;
use super::end_log::EndLog;
use super::limits::ByteBudget;
use super::request_queue::RequestQueue;
use super::service::Service;
use super::sockets::{Registered, Sockets};

/// Accepted connections that wait for their processor to take them over. Few: they wait as long as it is busy, and
/// another one may not be.
const HANDOVER_MAX: usize = 16;

/// For how long request handlers have the writes after a slow one.
const SLOW_FOR: Duration = Duration::from_secs(1);

/// How often the allocator is asked to give back what was freed a while ago. By itself it does so only when it frees
/// something else: a broker that is idle after a burst would keep the memory of all its requests.
const GIVE_BACK_EVERY: Duration = Duration::from_secs(10);

/// How far the end of the reactor has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// Everything is served.
    Serving,
    /// Nothing new is accepted or started; what was started is answered.
    Draining,
    /// All connections are closed.
    Closed,
}

/// What all processors are given.
#[derive(Clone)]
pub(super) struct Parts {
    pub(super) service: Arc<dyn Service>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) settings: Settings,
    pub(super) budget: Arc<ByteBudget>,
    pub(super) queue: RequestQueue,
    pub(super) end_log: Arc<EndLog>,
    pub(super) sockets: Arc<Sockets>,
}

/// What is configured for every connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    pub(super) frame_max: usize,
    pub(super) timeouts: Timeouts,
    /// `produce.pipelining.window.ms`.
    pub(super) pipelining_window: Duration,
    pub(super) slow_write: Duration,
}

/// What the connections of one processor share.
pub(super) struct Shared {
    pub(super) service: Arc<dyn Service>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) settings: Settings,
    pub(super) budget: Arc<ByteBudget>,
    pub(super) queue: RequestQueue,
    draining: Cell<bool>,
    /// Until when writes are left to request handlers, because the last one inline took long.
    slow_until: Cell<Option<Instant>>,
    /// By connection, to tell all of them that the broker stops.
    wakers: RefCell<BTreeMap<u64, Waker>>,
}

impl Shared {
    fn new(parts: Parts) -> Shared {
        Shared {
            service: parts.service,
            metrics: parts.metrics,
            settings: parts.settings,
            budget: parts.budget,
            queue: parts.queue,
            draining: Cell::new(false),
            slow_until: Cell::new(None),
            wakers: RefCell::default(),
        }
    }

    /// Whether the broker stops: nothing is started any more.
    pub(super) fn draining(&self) -> bool {
        self.draining.get()
    }

    /// Whether writes are left to request handlers at present.
    pub(super) fn writes_are_slow(&self, now: Instant) -> bool {
        self.slow_until.get().is_some_and(|until| now < until) || self.metrics.log_dir_moves.is_switching()
    }

    /// Notes how long a write inline took: past its measure the kernel throttles writers, and every connection of this
    /// thread waited with that one.
    pub(super) fn write_took(&self, start: Instant, duration: Duration) {
        if duration > self.settings.slow_write {
            self.slow_until.set(Some(start + duration + SLOW_FOR));
        }
    }

    /// Counts the calling task as a connection's.
    pub(super) async fn enter(&self, connection: u64) {
        poll_fn(|context| {
            self.wakers
                .borrow_mut()
                .insert(connection, context.waker().clone());
            Poll::Ready(())
        })
        .await;
    }

    /// A connection's task ends.
    pub(super) fn leave(&self, connection: u64) {
        self.wakers.borrow_mut().remove(&connection);
    }

    fn drain(&self) {
        self.draining.set(true);
        for waker in self.wakers.borrow().values() {
            waker.wake_by_ref();
        }
    }
}

/// An acceptor's way to a processor.
#[derive(Clone)]
pub(super) struct ProcessorHandle {
    accepted: mpsc::Sender<(Accepted<Registered>, Counted)>,
    load: Arc<AtomicUsize>,
}

/// One of a processor's connections, from the moment it was chosen; no longer counted when dropped.
struct Counted(Arc<AtomicUsize>);

impl Counted {
    fn new(load: &Arc<AtomicUsize>) -> Counted {
        load.fetch_add(1, Ordering::Relaxed);
        Counted(load.clone())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Hands a connection to the processor with the fewest among those that keep up. Waits for the first that does when none
/// is; the connection is closed when they have ended.
pub(super) async fn hand_over(processors: &[ProcessorHandle], accepted: Accepted<Registered>) {
    let mut by_load: Vec<&ProcessorHandle> = processors.iter().collect();
    by_load.sort_by_key(|processor| processor.load.load(Ordering::Relaxed));
    let reserved = by_load
        .iter()
        .map(|processor| Box::pin(processor.accepted.reserve()));
    let mut places: Vec<_> = reserved.collect();
    let free = poll_fn(|context| {
        let ready = places.iter_mut().zip(&by_load).find_map(|(place, processor)| {
            match place.as_mut().poll(context) {
                Poll::Ready(place) => Some((place, *processor)),
                Poll::Pending => None,
            }
        });
        ready.map_or(Poll::Pending, Poll::Ready)
    });
    if let (Ok(place), processor) = free.await {
        place.send((accepted, Counted::new(&processor.load)));
    }
}

/// Starts a processor's thread.
pub(super) fn start(
    number: usize,
    parts: Parts,
    phase: watch::Receiver<Phase>,
) -> io::Result<(ProcessorHandle, JoinHandle<()>)> {
    let (sender, accepted) = mpsc::channel(HANDOVER_MAX);
    let load = Arc::new(AtomicUsize::new(0));
    let handle = ProcessorHandle {
        accepted: sender,
        load,
    };
    // The runtime cannot move between threads, so its thread reports whether it was built.
    let (started, is_started) = std::sync::mpsc::channel();
    let thread = std::thread::Builder::new()
        .name(format!("network-{number}"))
        .spawn(move || {
            match Builder::new_current_thread()
                .enable_all()
                .build_local(LocalOptions::default())
            {
                Ok(runtime) => {
                    let _ = started.send(Ok(()));
                    runtime.block_on(run(parts, accepted, phase));
                }
                Err(error) => drop(started.send(Err(error))),
            }
        })?;
    is_started.recv().map_err(io::Error::other)??;
    Ok((handle, thread))
}

async fn run(
    parts: Parts,
    mut accepted: mpsc::Receiver<(Accepted<Registered>, Counted)>,
    mut phase: watch::Receiver<Phase>,
) {
    let (end_log, sockets) = (parts.end_log.clone(), parts.sockets.clone());
    let thread = parts.metrics.network_threads.register();
    let shared = Rc::new(Shared::new(parts));
    let (mut connections, mut is_given_more) = (JoinSet::new(), true);
    let mut give_back = tokio::time::interval(GIVE_BACK_EVERY);
    loop {
        let phase_now = *phase.borrow_and_update();
        if phase_now >= Phase::Draining && !shared.draining() {
            shared.drain();
        }
        if phase_now == Phase::Closed || (shared.draining() && connections.is_empty()) {
            break;
        }
        tokio::select! {
            given = accepted.recv(), if is_given_more => match given {
                Some((accepted, counted)) => {
                    let (id, shared, end_log) = (accepted.info.id, shared.clone(), end_log.clone());
                    let thread = thread.clone();
                    let task = connections.spawn_local(async move {
                        let _counted = counted;
                        thread.run(pin!(serve(accepted, shared, end_log))).await;
                    });
                    sockets.set_task(id, task);
                }
                // There is one processor too many: what was started is answered, and its clients connect anew.
                None => {
                    is_given_more = false;
                    shared.drain();
                }
            },
            Some(_) = connections.join_next(), if !connections.is_empty() => {}
            _ = give_back.tick() => mimalloc::collect(false),
            changed = phase.changed() => {
                if changed.is_err() {
                    break;
                }
            }
        }
    }
    connections.shutdown().await;
}

async fn serve(accepted: Accepted<Registered>, shared: Rc<Shared>, end_log: Arc<EndLog>) {
    let info = accepted.info.clone();
    match shared.service.connection_delay(info.peer.ip()) {
        Some(Duration::ZERO) => {}
        Some(wait) => tokio::time::sleep(wait).await,
        None => return tokio::time::sleep(crate::quotas::CONNECTION_WAIT_MAX).await,
    }
    match accepted.socket.open(shared.settings.frame_max) {
        Ok(Some(framed)) => {
            let end = Connection::new(accepted, framed, shared).run().await;
            end_log.ended(&info, &end);
        }
        Ok(None) => {}
        Err(error) => tracing::warn!(peer = %info.peer, %error, "cannot set up a new connection"),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::{IpAddr, TcpListener};
    use std::sync::OnceLock;
    use std::sync::atomic::AtomicI64;
    use std::task::Context;

    use broker_config::{ANONYMOUS, ListenerUse, NodeConfig};
    use bytes::Bytes;
    use testkit::framed;
    use wire::Segment;

    use super::*;
    use crate::network::SaslGate;
    use crate::network::limits::ConnectionLimits;
    use crate::request::{CloseReason, ConnectionInfo, ListenerInfo, Outcome, Request};

    fn accepted() -> Accepted<Registered> {
        connected_to(&TcpListener::bind("127.0.0.1:0").unwrap(), &Sockets::new(None))
    }

    fn connected_to(listener: &TcpListener, sockets: &Arc<Sockets>) -> Accepted<Registered> {
        let address = listener.local_addr().unwrap();
        let config = NodeConfig::from_properties(testkit::settings(&[])).unwrap();
        let info = ConnectionInfo {
            client: Default::default(),
            id: 1,
            peer: address,
            listener: Arc::new(ListenerInfo {
                name: "PLAINTEXT".to_owned(),
                used_by: ListenerUse::Broker,
                protocol: security::SecurityProtocol::Plaintext,
                address,
            }),
            principal: ANONYMOUS.into(),
            proof: crate::request::Proof::None,
            software: OnceLock::new(),
            muted_until_ms: AtomicI64::default(),
            lacks_idempotence: false.into(),
            at_end: OnceLock::new(),
        };
        let socket = std::net::TcpStream::connect(address).unwrap();
        socket.set_nonblocking(true).unwrap();
        Accepted {
            socket,
            tls: None,
            info: Arc::new(info),
            permit: Arc::new(ConnectionLimits::new(&config.network))
                .take(address.ip())
                .unwrap(),
        }
        .register(sockets)
        .unwrap()
    }

    #[tokio::test]
    async fn a_processor_that_does_not_keep_up_holds_up_no_new_connection() {
        let (stuck, mut waiting) = mpsc::channel(1);
        let (free, mut taken) = mpsc::channel(8);
        let processors = [stuck, free].map(|accepted| ProcessorHandle {
            accepted,
            load: Arc::default(),
        });
        let loads = || processors.each_ref().map(|it| it.load.load(Ordering::Relaxed));
        // By their numbers alone the first would have half of them.
        for _ in 0..6 {
            hand_over(&processors, accepted()).await;
        }
        assert_eq!(loads(), [1, 5]);
        // However a connection ends, it is counted no more.
        drop(waiting.try_recv().unwrap());
        drop(taken.try_recv().unwrap());
        assert_eq!(loads(), [0, 4]);
        hand_over(&processors, accepted()).await;
        assert_eq!(loads(), [1, 4], "it keeps up again");
    }

    /// Echoes each frame and throttles its sender.
    #[derive(Clone, Copy)]
    struct Throttling {
        throttle_ms: i32,
        /// How long each poll is held up between its reads and its timer, as if the thread were preempted.
        pause_ms: u64,
    }

    impl Service for Throttling {
        fn connection_delay(&self, _: IpAddr) -> Option<Duration> {
            Some(Duration::ZERO)
        }

        fn gate(&self, _: &ConnectionInfo) -> Option<Box<dyn SaslGate>> {
            Some(Box::new(*self))
        }

        fn parse(&self, _: Bytes) -> Result<Request, Outcome> {
            unreachable!("the gate takes every frame")
        }

        fn run(&self, _: Request, _: &Arc<ConnectionInfo>) -> Outcome {
            unreachable!("the gate takes every frame")
        }
    }

    impl SaslGate for Throttling {
        fn catch_up(&mut self, _: &mut Arc<ConnectionInfo>) -> Result<(), CloseReason> {
            Ok(())
        }

        fn frame_max(&self, of_requests: usize) -> usize {
            of_requests
        }

        fn poll_overdue(&mut self, _: &mut Context<'_>) -> Poll<CloseReason> {
            std::thread::sleep(Duration::from_millis(self.pause_ms));
            Poll::Pending
        }

        fn admit(&mut self, connection: &Arc<ConnectionInfo>, frame: Bytes) -> Result<Request, Outcome> {
            connection.mute(self.throttle_ms);
            Err(Outcome::Answer(vec![Segment::Bytes(frame)]))
        }
    }

    fn parts(service: Throttling, idle: Option<Duration>, sockets: &Arc<Sockets>) -> Parts {
        Parts {
            service: Arc::new(service),
            metrics: Arc::default(),
            settings: Settings {
                frame_max: 1024,
                timeouts: Timeouts {
                    first_request: None,
                    idle,
                    write: None,
                },
                pipelining_window: Duration::ZERO,
                slow_write: Duration::ZERO,
            },
            budget: Arc::new(ByteBudget::new(None)),
            queue: RequestQueue::new(1),
            end_log: Arc::default(),
            sockets: sockets.clone(),
        }
    }

    /// A connection that no task polls.
    pub(crate) fn connection_to(listener: &TcpListener) -> Connection {
        let sockets = Sockets::new(None);
        let service = Throttling {
            throttle_ms: 0,
            pause_ms: 0,
        };
        let shared = Rc::new(Shared::new(parts(service, None, &sockets)));
        let accepted = connected_to(listener, &sockets);
        let framed = accepted.socket.open(shared.settings.frame_max).unwrap().unwrap();
        Connection::new(accepted, framed, shared)
    }

    /// A processor with one connection to [`Throttling`], which has sent a frame of 16 zeros. Its thread ends when this is dropped.
    struct Throttled {
        client: std::net::TcpStream,
        _processor: (ProcessorHandle, watch::Sender<Phase>),
    }

    impl Throttled {
        async fn start(service: Throttling, idle: Option<Duration>) -> Throttled {
            let sockets = Sockets::new(None);
            let parts = parts(service, idle, &sockets);
            let (phase, watched) = watch::channel(Phase::Serving);
            let (processor, _) = start(0, parts, watched).unwrap();
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let accepted = connected_to(&listener, &sockets);
            let (mut client, _) = listener.accept().unwrap();
            client.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
            client.write_all(&framed(&[0; 16])).unwrap();
            hand_over(std::slice::from_ref(&processor), accepted).await;
            Throttled {
                client,
                _processor: (processor, phase),
            }
        }
    }

    #[tokio::test]
    async fn a_throttle_that_expires_during_a_poll_does_not_stall_the_connection() {
        let service = Throttling {
            throttle_ms: 20,
            pause_ms: 40,
        };
        let mut connection = Throttled::start(service, None).await;
        let payloads = [[0; 16], [1; 16], [2; 16], [3; 16]];
        connection
            .client
            .write_all(
                &payloads[1..]
                    .iter()
                    .flat_map(|it| framed(it))
                    .collect::<Vec<u8>>(),
            )
            .unwrap();
        for payload in payloads {
            let mut echo = [9; 16];
            connection.client.read_exact(&mut echo).unwrap();
            assert_eq!(echo, payload);
        }
    }

    #[tokio::test]
    async fn the_idle_timeout_starts_at_the_end_of_a_throttle() {
        let service = Throttling {
            throttle_ms: 600,
            pause_ms: 0,
        };
        let began = Instant::now();
        let mut connection = Throttled::start(service, Some(Duration::from_millis(500))).await;
        assert_eq!(connection.client.read_to_end(&mut Vec::new()).unwrap(), 16);
        let closed_after = began.elapsed();
        assert!(closed_after > Duration::from_secs(1), "{closed_after:?}");
    }
}
