//! What probes ask over HTTP: whether this node lives, and whether clients may be sent to it.
//!
//! `/livez` is well as long as the process runs, also through a recovery of hours: ending that would only begin it anew.
//! `/readyz` tells the truth of every step of a start, in a line for people. `/can-restart` says whether a node may go.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use broker_api::dispatch::Node;
use broker_config::CollectorConfig;
use broker_replicas::Opening;
use broker_runtime::metrics::{self, page};
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use model::counted;
use parking_lot::Mutex;
use quorum::raft::VoterNode;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::exporter;
use crate::lifecycle::RestartQuery;

/// Probes that are answered at one time.
const CONNECTIONS: usize = 64;
/// For how long a probe may take to ask, and may keep its connection.
const PATIENCE: Duration = Duration::from_secs(10);
/// For how long another controller may take to accept a connection before it counts as missing.
const REACHABLE: Duration = Duration::from_millis(300);

/// The pause before it is asked anew whether a node may be restarted.
const ASK_AGAIN: Duration = Duration::from_secs(1);

/// How far a node is. Steps only go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// It reads what it is.
    Begins,
    /// It looks for the quorum, and takes what that has committed.
    Joins,
    /// It opens its logs, and repairs them where it ended in a crash.
    Opens,
    /// It asks the controller to take it in.
    Registers,
    /// It serves as long as the cluster says so.
    Serves,
    /// It hands over, and ends.
    Stops,
}

/// What probes are told from.
pub(crate) struct Progress {
    step: Mutex<(Step, Instant)>,
    pub(crate) opening: Arc<Opening>,
    node: OnceLock<Weak<Node>>,
    was_in_sync: AtomicBool,
    page: Arc<tokio::sync::Mutex<()>>,
}

impl Default for Progress {
    fn default() -> Progress {
        Progress {
            step: Mutex::new((Step::Begins, Instant::now())),
            opening: Arc::default(),
            node: OnceLock::new(),
            was_in_sync: AtomicBool::new(false),
            page: Arc::default(),
        }
    }
}

impl Progress {
    pub(crate) fn reached(&self, step: Step) {
        *self.step.lock() = (step, Instant::now());
    }

    /// The node, once there is something of it to look at.
    pub(crate) fn is_of(&self, node: &Arc<Node>) {
        let _ = self.node.set(Arc::downgrade(node));
    }

    /// What the node waits for; nothing once clients may come.
    async fn waits_for(&self) -> Option<String> {
        let (step, since) = *self.step.lock();
        let node = self.node.get().and_then(Weak::upgrade);
        match (step, node) {
            (Step::Joins, Some(node)) => {
                Some(quorum(&node).await.unwrap_or_else(|| "catching up".to_owned()))
            }
            (Step::Opens, _) => {
                let [opened, found] = [&self.opening.opened, &self.opening.found];
                Some(format!(
                    "recovering: {} of {} partitions loaded after {} s",
                    opened.load(Ordering::Relaxed),
                    found.load(Ordering::Relaxed),
                    since.elapsed().as_secs()
                ))
            }
            (Step::Registers, Some(node)) => {
                let missing = quorum(&node).await;
                Some(missing.unwrap_or_else(|| "registering with the controller".to_owned()))
            }
            (Step::Serves, Some(node)) if node.config.roles.is_broker() && has_leader(&node) => {
                is_fenced(&node).or_else(|| self.catching_up(&node))
            }
            (Step::Serves, Some(node)) => quorum(&node).await,
            (Step::Stops, _) => Some("stopping".to_owned()),
            (Step::Begins, _) | (_, None) => Some("starting".to_owned()),
        }
    }

    /// A broker without one of its directories is ready: it serves what lies in the others.
    fn ready(&self) -> String {
        let node = self.node.get().and_then(Weak::upgrade);
        let states = node.and_then(|node| Some(node.broker.get()?.replicas.dir_states()));
        let troubles = states.into_iter().flatten().filter_map(|state| {
            let trouble = state.trouble?;
            Some(format!(
                "log directory {} is offline: {trouble}",
                state.path.display()
            ))
        });
        let lines: Vec<String> = std::iter::once("ready".to_owned()).chain(troubles).collect();
        lines.join("\n")
    }

    /// The text of a yes, or of a no. That this node is starting it knows best itself.
    async fn can_restart(&self, asked: &RestartQuery) -> Result<String, String> {
        let (step, _) = *self.step.lock();
        match self.node.get().and_then(Weak::upgrade) {
            Some(node) if step == Step::Serves || asked.is_about_another(&node) => asked.ask(&node).await,
            _ => Err(format!("no: {}", self.waits_for().await.unwrap_or_default())),
        }
    }

    /// Whoever restarts nodes in turn waits for this one's copies. Once after a start only: a follower that falls behind
    /// later still serves what it leads.
    fn catching_up(&self, node: &Node) -> Option<String> {
        if self.was_in_sync.load(Ordering::Relaxed) {
            return None;
        }
        let image = node.metadata.image();
        // No waiting brings a copy in sync that has no leader, or no sound disk.
        let behind = image.topics.partitions().filter(|(topic, index, partition)| {
            partition.leader.is_some()
                && !partition.isr.contains(&node.config.node_id)
                && node.replicas().partition(&topic.name, *index).is_some()
        });
        let behind = behind.count();
        self.was_in_sync.store(behind == 0, Ordering::Relaxed);
        let are = if behind == 1 { "is" } else { "are" };
        (behind > 0).then(|| format!("catching up: {} {are} not in sync", counted(behind, "partition")))
    }
}

/// Without one a broker goes on serving what it leads, but cannot know whether others have taken over.
fn has_leader(node: &Node) -> bool {
    node.controller.standing().borrow().leader.is_some()
}

fn is_fenced(node: &Node) -> Option<String> {
    if *node.withdrawn.borrow() {
        return Some("fenced: a disk is not responding (log.dir.hang.timeout.ms)".to_owned());
    }
    let image = node.metadata.image();
    let broker = image.cluster.broker(node.config.node_id);
    let is_serving = broker.is_some_and(|broker| !broker.fenced);
    (!is_serving)
        .then(|| "fenced: the controller has not received a recent heartbeat from this broker".to_owned())
}

/// What the quorum lacks, if it does.
async fn quorum(node: &Node) -> Option<String> {
    let standing = node.controller.standing().borrow().clone();
    match standing.leader {
        Some(_) if standing.is_caught_up => None,
        Some(leader) => Some(format!(
            "catching up with the metadata log of node {}: at offset {}",
            leader.id, standing.committed_end
        )),
        None => Some(format!(
            "no quorum: no leader in epoch {}; {}",
            standing.epoch,
            missing(node).await
        )),
    }
}

/// The other controllers that take no connection.
async fn missing(node: &Node) -> String {
    if node.config.quorum.zookeeper.is_some() {
        return "ZooKeeper is unreachable, or no responding controller is registered in it".to_owned();
    }
    let voters = node
        .controller
        .look(|quorum| quorum.raft().voters().latest().clone());
    let mut missing = Vec::new();
    for VoterNode { node: voter, .. } in voters.await.map(|voters| voters.0).unwrap_or_default() {
        let endpoint = voter
            .endpoints
            .first()
            .filter(|_| voter.id != node.config.node_id);
        if let Some(endpoint) = endpoint {
            let connects = TcpStream::connect((&*endpoint.host, endpoint.port));
            if !timeout(REACHABLE, connects)
                .await
                .is_ok_and(|connected| connected.is_ok())
            {
                missing.push(format!("{} ({}:{})", voter.id, endpoint.host, endpoint.port));
            }
        }
    }
    match missing.is_empty() {
        true => "all controllers are reachable, and an election is in progress".to_owned(),
        false => format!("unreachable controllers: {}", missing.join(", ")),
    }
}

/// The threads that answer probes, and that make and push metrics: a page takes time and locks, and `/livez` waits for neither.
pub(crate) struct Probes {
    _answers: Reactor,
    _pages: Reactor,
}

impl Probes {
    /// Answers from now on.
    pub(crate) fn start(
        socket: Option<std::net::TcpListener>,
        collector: Option<CollectorConfig>,
        progress: Arc<Progress>,
    ) -> io::Result<Probes> {
        let (answers, pages) = (Reactor::start("probes")?, Reactor::start("metrics")?);
        pages.handle.spawn(look_now_and_then(progress.clone()));
        if let Some(collector) = collector {
            pages.handle.spawn(push_metrics(collector, progress.clone()));
        }
        if let Some(socket) = socket {
            socket.set_nonblocking(true)?;
            let pages = pages.handle.clone();
            answers.handle.spawn(async {
                let Err(error) = serve(socket, progress, pages).await;
                tracing::error!("http.listener stopped serving health checks: {error}");
            });
        }
        Ok(Probes {
            _answers: answers,
            _pages: pages,
        })
    }
}

/// A thread that runs tasks until it is dropped.
struct Reactor {
    handle: Handle,
    stopping: Arc<Notify>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Reactor {
    fn start(name: &str) -> io::Result<Reactor> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let (handle, stopping) = (runtime.handle().clone(), Arc::<Notify>::default());
        let stopped = stopping.clone();
        let thread = std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || runtime.block_on(stopped.notified()))?;
        Ok(Reactor {
            handle,
            stopping,
            thread: Some(thread),
        })
    }
}

/// What a probe was not told it learns from the closed port.
impl Drop for Reactor {
    fn drop(&mut self) {
        self.stopping.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

async fn serve(
    socket: std::net::TcpListener,
    progress: Arc<Progress>,
    pages: Handle,
) -> io::Result<Infallible> {
    let socket = TcpListener::from_std(socket)?;
    let mut open: VecDeque<JoinHandle<()>> = VecDeque::new();
    loop {
        let Ok((connection, _)) = socket.accept().await else {
            // Without a descriptor there is nothing to do but to wait for one.
            tokio::time::sleep(REACHABLE).await;
            continue;
        };
        let (progress, pages) = (progress.clone(), pages.clone());
        open.retain(|task| !task.is_finished());
        // Sockets that say nothing must not have a healthy node taken for dead.
        if open.len() >= CONNECTIONS
            && let Some(oldest) = open.pop_front()
        {
            oldest.abort();
        }
        open.push_back(tokio::spawn(async move {
            let is_asking = AtomicBool::new(false);
            let answers = service_fn(|request| answer(&progress, &pages, &is_asking, request));
            let mut http = http1::Builder::new();
            http.timer(TokioTimer::new()).header_read_timeout(PATIENCE);
            // Who asks wrongly or leaves is nobody's concern.
            let mut served = std::pin::pin!(http.serve_connection(TokioIo::new(connection), answers));
            while timeout(PATIENCE, &mut served).await.is_err() && is_asking.load(Ordering::Relaxed) {}
        }));
    }
}

/// So that the page of metrics can say how things went lately.
async fn look_now_and_then(progress: Arc<Progress>) {
    let mut looks = tokio::time::interval(metrics::LOOK_EVERY);
    looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        looks.tick().await;
        if let Some(node) = progress.node.get().and_then(Weak::upgrade) {
            node.metrics.look();
        }
    }
}

/// Begins as soon as there is a node to tell of.
async fn push_metrics(collector: CollectorConfig, progress: Arc<Progress>) {
    loop {
        if let Some(node) = progress.node.get() {
            return exporter::push(collector, node.clone()).await;
        }
        tokio::time::sleep(REACHABLE).await;
    }
}

async fn answer(
    progress: &Progress,
    pages: &Handle,
    is_asking: &AtomicBool,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let asked = RestartQuery::parse(request.uri().query().unwrap_or_default());
    let (status, text) = match request.uri().path() {
        "/livez" => (StatusCode::OK, "alive".to_owned()),
        "/readyz" => match progress.waits_for().await {
            None => (StatusCode::OK, progress.ready()),
            Some(waits) => (StatusCode::SERVICE_UNAVAILABLE, waits),
        },
        "/can-restart" => {
            is_asking.store(true, Ordering::Relaxed);
            let answer = can_restart(progress, asked).await;
            is_asking.store(false, Ordering::Relaxed);
            answer
        }
        "/metrics" => return Ok(metrics(progress, pages).await),
        _ => (
            StatusCode::NOT_FOUND,
            "not found; the endpoints are /livez, /readyz, /can-restart and /metrics".to_owned(),
        ),
    };
    Ok(response(status, "text/plain; charset=utf-8", text + "\n"))
}

async fn can_restart(progress: &Progress, asked: Option<RestartQuery>) -> (StatusCode, String) {
    let Some(asked) = asked else {
        let usage = "invalid query; the parameters are node=ID, wait=SECONDS and allow-unavoidable";
        return (StatusCode::BAD_REQUEST, usage.to_owned());
    };
    let begun = Instant::now();
    loop {
        match progress.can_restart(&asked).await {
            Ok(yes) => return (StatusCode::OK, yes),
            Err(no) if begun.elapsed() >= asked.wait => return (StatusCode::SERVICE_UNAVAILABLE, no),
            Err(_) => tokio::time::sleep(ASK_AGAIN).await,
        }
    }
}

async fn metrics(progress: &Progress, pages: &Handle) -> Response<Full<Bytes>> {
    let Some(node) = progress.node.get().and_then(Weak::upgrade) else {
        return response(StatusCode::OK, page::CONTENT_TYPE, String::new());
    };
    // A page may be large: one at a time, also where who asked for it has left.
    let turn = progress.page.clone().lock_owned().await;
    let page = pages.spawn(async move {
        let _turn = turn;
        exporter::page(&node).await
    });
    match page.await {
        Ok(page) => response(StatusCode::OK, page::CONTENT_TYPE, page),
        Err(_) => response(StatusCode::SERVICE_UNAVAILABLE, page::CONTENT_TYPE, String::new()),
    }
}

fn response(status: StatusCode, kind: &'static str, text: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(text)));
    *response.status_mut() = status;
    let kind = HeaderValue::from_static(kind);
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::SocketAddr;

    use broker_config::NodeConfig;
    use broker_config::format::{FormatOptions, InitialControllers, format};
    use broker_runtime::clock::now_ms;
    use storage::{Disk, RealDisk};
    use testkit::free_address;

    use super::*;
    use crate::broker::Broker;

    /// The status and the text of an answer; nothing where nobody listens.
    fn ask(address: SocketAddr, path: &str) -> Option<(u16, String)> {
        let mut socket = std::net::TcpStream::connect(address).ok()?;
        socket.set_read_timeout(Some(testkit::PATIENCE)).unwrap();
        write!(
            socket,
            "GET {path} HTTP/1.1\r\nHost: here\r\nConnection: close\r\n\r\n"
        )
        .unwrap();
        let mut answer = String::new();
        socket.read_to_string(&mut answer).unwrap();
        let (head, text) = answer.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Some((status, text.trim().to_owned()))
    }

    fn formatted(more: &[(&str, &str)]) -> (NodeConfig, tempfile::TempDir) {
        let dir = tempfile::tempdir().unwrap();
        let config = NodeConfig::from_properties(testkit::settings_in(dir.path(), more)).unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        let mut options = FormatOptions::standalone("cluster");
        if more.iter().any(|(key, _)| *key == "controller.quorum.voters") {
            options.initial_controllers = InitialControllers::Configured;
        }
        format(&disk, &config, &options, now_ms()).unwrap();
        (config, dir)
    }

    #[test]
    fn a_node_that_serves_is_ready() {
        let address = free_address();
        let (config, _dir) = formatted(&[("http.listener", &address.to_string())]);
        let broker = Broker::start(config).unwrap();
        assert_eq!(ask(address, "/readyz"), Some((200, "ready".to_owned())));
        assert_eq!(ask(address, "/livez"), Some((200, "alive".to_owned())));
        let (status, text) = ask(address, "/can-restart").unwrap();
        assert!(status == 503 && text.contains("too-few-voters"), "{text}");
        assert_eq!(
            ask(address, "/can-restart?allow-unavoidable&wait=15").unwrap().0,
            200
        );
        assert_eq!(ask(address, "/can-restart?nod=1").unwrap().0, 400);
        let silent = Vec::from_iter((0..CONNECTIONS).map(|_| std::net::TcpStream::connect(address).unwrap()));
        assert_eq!(ask(address, "/").unwrap().0, 404);
        // Not by waiting for their time to be up.
        let mut newest = silent.last().unwrap();
        newest.set_nonblocking(true).unwrap();
        assert_eq!(
            newest.read(&mut [0]).unwrap_err().kind(),
            io::ErrorKind::WouldBlock
        );
        broker.stop();
        assert_eq!(ask(address, "/livez"), None);
    }

    #[test]
    fn a_node_that_recovers_lives_and_says_how_far_it_is() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        let progress = Arc::<Progress>::default();
        let _probes = Probes::start(Some(socket), None, progress.clone()).unwrap();
        assert_eq!(ask(address, "/readyz"), Some((503, "starting".to_owned())));
        progress.reached(Step::Opens);
        progress.opening.found.store(5, Ordering::Relaxed);
        progress.opening.opened.store(2, Ordering::Relaxed);
        let (status, text) = ask(address, "/readyz").unwrap();
        assert!(status == 503 && text.starts_with("recovering: 2 of 5 "), "{text}");
        let (status, text) = ask(address, "/can-restart").unwrap();
        assert!(
            status == 503 && text.starts_with("no: recovering: 2 of 5 "),
            "{text}"
        );
        assert_eq!(ask(address, "/livez").unwrap().0, 200);
    }

    #[test]
    fn metrics_have_the_names_that_dashboards_ask_for() {
        let address = free_address();
        let (config, _dir) = formatted(&[("http.listener", &address.to_string())]);
        let broker = Broker::start(config).unwrap();
        let (status, page) = ask(address, "/metrics").unwrap();
        assert_eq!(status, 200);
        for sample in [
            "kafka_controller_kafkacontroller_activecontrollercount 1",
            "kafka_controller_kafkacontroller_offlinepartitionscount 0",
            "kafka_server_replicamanager_leadercount 0",
            "kafka_server_replicamanager_underreplicatedpartitions 0",
            "kafka_server_raftmetrics_current_state{current_state=\"leader\"} 1",
            "kafka_brokers 1",
        ] {
            assert!(page.lines().any(|line| line == sample), "{sample}\n{page}");
        }
        assert!(page.contains("\nprocess_cpu_seconds_total "), "{page}");
        let described = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/operations/metrics.md");
        let described = std::fs::read_to_string(described).unwrap();
        let families = page.lines().filter_map(|line| line.strip_prefix("# TYPE "));
        for name in families.filter_map(|family| family.split(' ').next()) {
            assert!(
                described.contains(&format!("`{name}`")),
                "{name} is described nowhere"
            );
        }
        broker.stop();
    }

    #[test]
    fn a_node_lives_while_its_page_waits_for_a_lock() {
        let address = free_address();
        let (config, _dir) = formatted(&[("http.listener", &address.to_string())]);
        let broker = Broker::start(config).unwrap();
        let held = broker.metrics().connections.lock();
        let page = std::thread::spawn(move || ask(address, "/metrics"));
        for _ in 0..10 {
            std::thread::sleep(Duration::from_millis(20));
            assert_eq!(ask(address, "/livez").unwrap().0, 200);
        }
        drop(held);
        assert_eq!(page.join().unwrap().unwrap().0, 200);
        broker.stop();
    }

    #[test]
    fn metrics_are_pushed_to_a_collector() {
        let collector = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}", collector.local_addr().unwrap());
        let (config, _dir) = formatted(&[("otlp.metrics.endpoint", &endpoint)]);
        let broker = Broker::start(config).unwrap();
        let (mut socket, _) = collector.accept().unwrap();
        let mut told = String::new();
        while !told.ends_with("]}]}]}") {
            let mut part = [0; 4096];
            let read = socket.read(&mut part).unwrap();
            told.push_str(std::str::from_utf8(&part[..read]).unwrap());
        }
        assert!(told.starts_with("POST /v1/metrics HTTP/1.1\r\n"), "{told}");
        assert!(told.contains(r#""name":"kafka_controller_kafkacontroller_activecontrollercount""#));
        socket
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
            .unwrap();
        broker.stop();
    }

    #[test]
    fn a_node_without_a_quorum_lives_and_says_who_is_missing() {
        let (address, own, other) = (free_address(), free_address(), free_address());
        let (config, _dir) = formatted(&[
            ("http.listener", &address.to_string()),
            (
                "listeners",
                &format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{own}"),
            ),
            ("controller.quorum.voters", &format!("1@{own},2@{other}")),
        ]);
        // It waits for as long as the process of these tests lives.
        std::thread::spawn(|| Broker::start(config).map(drop));
        let is_missing = format!("unreachable controllers: 2 ({other})");
        let patience = Instant::now() + Duration::from_secs(20);
        loop {
            let told = ask(address, "/readyz");
            if told
                .as_ref()
                .is_some_and(|(status, text)| *status == 503 && text.ends_with(&is_missing))
            {
                break;
            }
            assert!(Instant::now() < patience, "{told:?}");
            std::thread::sleep(Duration::from_millis(20));
        }
        assert_eq!(ask(address, "/livez"), Some((200, "alive".to_owned())));
    }
}
