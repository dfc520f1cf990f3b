//! The thread that serves: it takes connections, bounds them, and hands requests that pass the guard to the routers.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::thread::JoinHandle;
use std::time::Duration;
use std::{fmt, io};

use axum::body::Body;
use axum::extract::DefaultBodyLimit;
use axum::http::Request;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use hyper::body::{Body as _, Incoming};
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt;
use transport::tls::rustls::ServerConfig;

use crate::aside::{STACK, THREAD_PREFIX};
use crate::body::{BODY_MAX, Bounded, Share, too_large};
use crate::guard::Arrival;
use crate::seats::{Seat, Seats};
use crate::stall::Watched;
use crate::{Address, Cluster, Listener, Refusal, session_router, unread};

/// The most that a request's head, and what is read ahead of a handler, may take.
const BUFFER_MAX: usize = 128 << 10;

/// Which service a request is for. Where they share a port and a path, the first has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    /// The console.
    Console,
    /// The schema registry.
    Registry,
    /// The REST proxy.
    Rest,
}

impl Service {
    pub(crate) const COUNT: usize = 3;

    /// The `client.id` of what it asks for its callers.
    pub fn client_id(self) -> &'static str {
        match self {
            Service::Console => "gracchus-console",
            Service::Registry => "gracchus-schema-registry",
            Service::Rest => "gracchus-rest",
        }
    }
}

/// The TLS of the next connection; asked each time, so that a renewed certificate is shown.
pub type Certificate = Arc<dyn Fn() -> Arc<ServerConfig> + Send + Sync>;

/// What holds for all addresses of a server.
#[derive(Clone)]
pub struct Settings {
    /// Names by which it is reached, beyond `localhost`, addresses and those that it listens on; `*` for any.
    pub hosts: Vec<String>,
    /// Whether it serves beyond loopback without TLS or a sign-in.
    pub is_insecure: bool,
    /// For `https`.
    pub certificate: Option<Certificate>,
    /// Whether its threads give way to the others of the process.
    pub gives_way: bool,
    /// How long a peer may be silent, between requests or in one, or leave an answer unread.
    pub patience: Duration,
    /// The most connections. One address beyond loopback gets a quarter, unless it may be a proxy's.
    pub connections_max: usize,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            hosts: Vec::new(),
            is_insecure: false,
            certificate: None,
            gives_way: false,
            patience: Duration::from_secs(60),
            connections_max: 512,
        }
    }
}

impl Settings {
    /// Whether an address may be served.
    pub fn check(&self, address: &Address, cluster: &Cluster) -> Result<(), StartError> {
        let lacks = match (address.has_tls, cluster.needs_sign_in()) {
            (true, _) if self.certificate.is_none() => {
                return Err(StartError::NoCertificate(address.clone()));
            }
            _ if address.is_loopback() || self.is_insecure => return Ok(()),
            (true, true) => return Ok(()),
            (true, false) => "authentication (a SASL listener)",
            (false, true) => "https",
            (false, false) => "https and authentication (a SASL listener)",
        };
        Err(StartError::Exposed(address.clone(), lacks))
    }
}

/// An address and what is served there.
#[derive(Debug)]
pub struct Site {
    /// Its port.
    pub listener: Listener,
    /// The routers, none with a fallback.
    pub services: Vec<(Service, Router)>,
}

/// Why nothing is served.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// It is no address.
    #[error("invalid listen address `{0}`; examples: http://localhost:8080, https://0.0.0.0:8443")]
    Address(String),
    /// The port cannot be had.
    #[error("cannot listen on {0}: {1}; choose another port, or stop the process that uses it")]
    Bind(Address, io::Error),
    /// `https` without a key.
    #[error("{0} requires a certificate; set ssl.keystore.location")]
    NoCertificate(Address),
    /// Others could reach it, and it is not secured.
    #[error(
        "{0} is reachable from other hosts and requires {1}; listen on localhost, or set \
         web.insecure=true if the network or a proxy secures it"
    )]
    Exposed(Address, &'static str),
    /// The system gives no thread, or no descriptor.
    #[error("cannot serve HTTP: {0}")]
    System(#[from] io::Error),
}

/// Serves until it is dropped, which ends all connections and waits for the thread.
pub struct Server {
    runtime: Handle,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Server {
    /// Serves the sites on one thread. Without any it is a place for tasks, by [`Server::runtime`].
    pub fn start(settings: Settings, cluster: Cluster, sites: Vec<Site>) -> Result<Server, StartError> {
        for site in &sites {
            settings.check(site.listener.address(), &cluster)?;
        }
        let (stop, stopped) = oneshot::channel();
        let (tell, told) = std::sync::mpsc::channel();
        let thread = std::thread::Builder::new()
            .name(THREAD_PREFIX.to_owned())
            .stack_size(STACK);
        let thread = thread.spawn(move || {
            if let Err(error) = run(settings, cluster, sites, &tell, stopped) {
                let _ = tell.send(Err(error));
            }
        })?;
        let runtime = told.recv().map_err(io::Error::other)??;
        let running = Some((stop, thread));
        Ok(Server { runtime, running })
    }

    /// Where its tasks run.
    pub fn runtime(&self) -> &Handle {
        &self.runtime
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}

struct Shared {
    settings: Settings,
    cluster: Cluster,
    hosts: Arc<[String]>,
    seats: Arc<Seats>,
    body_bytes: Arc<AtomicUsize>,
}

fn run(
    settings: Settings,
    cluster: Cluster,
    sites: Vec<Site>,
    tell: &std::sync::mpsc::Sender<io::Result<Handle>>,
    stopped: oneshot::Receiver<()>,
) -> io::Result<()> {
    // Only there is it a thread's own, which those that it starts inherit.
    if settings.gives_way && cfg!(target_os = "linux") {
        let _ = rustix::process::nice(5);
    }
    let runtime = Builder::new_current_thread()
        .enable_all()
        .thread_name(format!("{THREAD_PREFIX}-waiting"))
        .max_blocking_threads(8)
        .build()?;
    let listened = sites.iter().map(|site| &site.listener.address().host);
    let hosts = listened.chain(&settings.hosts).map(|it| it.to_ascii_lowercase());
    let shared = Arc::new(Shared {
        hosts: hosts.collect(),
        seats: Arc::new(Seats {
            open: Mutex::default(),
            most: settings.connections_max,
            has_proxy: settings.is_insecure,
            tells_users_apart: cluster.needs_sign_in(),
        }),
        settings,
        cluster,
        body_bytes: Arc::default(),
    });
    for Site { listener, services } in sites {
        let _inside = runtime.enter();
        let address = listener.address().clone();
        let socket = TcpListener::from_std(listener.socket)?;
        runtime.spawn(accept(shared.clone(), socket, address, joined(services)));
    }
    let _ = tell.send(Ok(runtime.handle().clone()));
    let _ = runtime.block_on(stopped);
    // The look-up of a name cannot be ended.
    runtime.shutdown_timeout(Duration::from_secs(1));
    Ok(())
}

/// Each is asked for what those before it have no route for.
fn joined(mut services: Vec<(Service, Router)>) -> Router {
    services.sort_by_key(|(service, _)| *service);
    let mut rest = Router::new().fallback(async || Refusal::not_found("path not found"));
    for (service, router) in services.into_iter().rev() {
        rest = router.layer(Extension(service)).fallback_service(rest);
        if service == Service::Console {
            rest = session_router().fallback_service(rest);
        }
    }
    rest.layer(DefaultBodyLimit::max(BODY_MAX))
}

/// Who has one address of IPv6 has its whole network.
pub(crate) fn party(peer: IpAddr) -> IpAddr {
    match peer.to_canonical() {
        IpAddr::V6(peer) if !peer.is_loopback() => IpAddr::V6((peer.to_bits() >> 64 << 64).into()),
        peer => peer,
    }
}

async fn accept(shared: Arc<Shared>, listener: TcpListener, address: Address, router: Router) {
    loop {
        let Ok((socket, peer)) = listener.accept().await else {
            // As when there are no descriptors.
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        let peer = peer.ip();
        let Some(seat) = shared.seats.take(party(peer)) else {
            tracing::debug!(%peer, "HTTP connection rejected: too many connections");
            continue;
        };
        let arrival = Arrival {
            cluster: shared.cluster.clone(),
            hosts: shared.hosts.clone(),
            peer,
            place: seat.1.clone(),
            port: address.port,
            has_tls: address.has_tls,
        };
        let conversing = converse(shared.clone(), socket, arrival, router.clone());
        tokio::spawn(while_seated(seat, conversing));
    }
}

async fn while_seated(seat: Seat, conversing: impl Future<Output = ()>) {
    tokio::select! {
        () = conversing => {}
        () = seat.1.ending.notified() => {}
    }
}

/// So that hyper is compiled once.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

async fn converse(shared: Arc<Shared>, socket: TcpStream, arrival: Arrival, router: Router) {
    let patience = shared.settings.patience;
    let _ = socket.set_nodelay(true);
    let socket = Watched::new(socket, patience);
    let stream: Box<dyn Stream> = match shared.settings.certificate.as_ref().filter(|_| arrival.has_tls) {
        None => Box::new(socket),
        Some(current) => match timeout(patience / 4, TlsAcceptor::from(current()).accept(socket)).await {
            Ok(Ok(secured)) => Box::new(secured),
            _ => return,
        },
    };
    let service = hyper::service::service_fn(|request| {
        let answering = answer(shared.clone(), arrival.clone(), router.clone(), request);
        async { Ok::<_, Infallible>(answering.await) }
    });
    let served = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        // It runs from the end of the last answer, and so ends idle connections too.
        .header_read_timeout(patience)
        .max_buf_size(BUFFER_MAX)
        .serve_connection(TokioIo::new(stream), service);
    if let Err(error) = served.await {
        tracing::debug!(peer = %arrival.peer, %error, "HTTP connection closed with an error");
    }
}

async fn answer(
    shared: Arc<Shared>,
    arrival: Arrival,
    router: Router,
    request: Request<Incoming>,
) -> Response {
    let (mut parts, body) = request.into_parts();
    let is_for_pages = parts.uri.path().starts_with("/api/");
    let mut response = match arrival.check(&parts) {
        Err(refusal) => refusal.into_response(),
        Ok(()) if body.size_hint().lower() > BODY_MAX as u64 => too_large().into_response(),
        Ok(()) => {
            parts.extensions.insert(arrival.clone());
            let share = Share::of(shared.body_bytes.clone());
            parts.extensions.insert(share.clone());
            let body = Body::new(Bounded::new(body, share.clone(), shared.settings.patience));
            let uncounted = unread::uncounted(&parts);
            let Ok(response) = router.oneshot(Request::from_parts(parts, body)).await;
            let response = unread::counted(response, uncounted, &shared.cluster, share.sender.get()).await;
            share
                .refusal
                .get()
                .cloned()
                .map_or(response, Refusal::into_response)
        }
    };
    arrival.finish(&mut response, is_for_pages);
    response
}
