//! The reactor as a whole: its listeners, threads and limits, from the start to the last answer.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker_config::running::{Reconfigured, Running};
use broker_config::secured::Secured;
use broker_config::{Endpoint, Listener, ListenerUse, NetworkConfig, NodeConfig, SecurityProtocol};
use broker_runtime::metrics::Metrics;
use tokio::sync::watch;
use transport::TcpOptions;

use super::acceptor::Socket;
use super::acceptors::Acceptors;
use super::deadlines::Timeouts;
use super::end_log::EndLog;
use super::limits::{ByteBudget, ConnectionLimits};
use super::port_holder::PortHolder;
use super::processor::{Parts, Phase, Settings};
use super::processors::Processors;
use super::request_queue::{RequestHandlers, RequestQueue};
use super::service::Service;
use super::sockets::{Disconnector, Sockets};
use crate::request::ListenerInfo;

/// The pause between two looks whether all connections have ended.
const DRAIN_POLL: Duration = Duration::from_millis(5);

/// A listener that cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// Its host has no address.
    #[error("cannot resolve the host of listener {listener}: {error}; change it in `listeners`")]
    Resolve {
        /// As configured.
        listener: String,
        /// What the system said.
        error: io::Error,
    },
    /// Another process has the port.
    #[error(
        "the port of listener {listener} is in use by {holder}; stop that process, or change `listeners`"
    )]
    InUse {
        /// As configured.
        listener: String,
        /// Who has the port.
        holder: PortHolder,
    },
    /// The port is for privileged processes.
    #[error(
        "cannot bind listener {0}: ports below 1024 require root; choose a higher port in `listeners`, or \
         grant the CAP_NET_BIND_SERVICE capability"
    )]
    Forbidden(String),
    /// Anything else.
    #[error("cannot bind listener {listener}: {error}")]
    Other {
        /// As configured.
        listener: String,
        /// What the system said.
        error: io::Error,
    },
}

/// A listener that is open, though nobody accepts yet: clients that come early wait.
#[derive(Debug)]
pub struct Bound {
    /// What requests will see of it.
    pub info: Arc<ListenerInfo>,
    pub(super) socket: std::net::TcpListener,
}

/// Opens the listeners, in order. Done before anything else starts, so that a port in use costs nothing.
pub fn bind(listeners: &[Listener], config: &NetworkConfig) -> Result<Vec<Bound>, BindError> {
    listeners
        .iter()
        .map(|listener| bind_one(listener, config))
        .collect()
}

/// Opens the place where probes are answered, if there is to be one.
pub fn bind_http(config: &NetworkConfig) -> Result<Option<std::net::TcpListener>, BindError> {
    let Some(address) = &config.http_listener else {
        return Ok(None);
    };
    let listener = Listener {
        endpoint: Endpoint {
            name: "HTTP".to_owned(),
            host: address.host.clone(),
            port: address.port,
        },
        protocol: SecurityProtocol::Plaintext,
        used_by: ListenerUse::Controller,
    };
    Ok(Some(bind_one(&listener, config)?.socket))
}

pub(super) fn bind_one(listener: &Listener, config: &NetworkConfig) -> Result<Bound, BindError> {
    let endpoint = &listener.endpoint;
    let addresses = addresses(&endpoint.host, endpoint.port).map_err(|error| BindError::Resolve {
        listener: endpoint.to_string(),
        error,
    })?;
    let open = || -> io::Result<Bound> {
        let mut result = Err(io::Error::from(io::ErrorKind::AddrNotAvailable));
        for address in &addresses {
            result = tcp_options(config).listen(*address, config.socket_listen_backlog_size);
            if result.as_ref().is_err_and(is_without_family) {
                continue;
            }
            break;
        }
        let socket = result?;
        let info = Arc::new(ListenerInfo {
            name: endpoint.name.clone(),
            used_by: listener.used_by,
            protocol: listener.protocol,
            address: socket.local_addr()?,
        });
        Ok(Bound { info, socket })
    };
    open().map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => BindError::InUse {
            listener: endpoint.to_string(),
            holder: PortHolder::of(endpoint.port),
        },
        io::ErrorKind::PermissionDenied => BindError::Forbidden(endpoint.to_string()),
        _ => BindError::Other {
            listener: endpoint.to_string(),
            error,
        },
    })
}

/// The addresses to try, IPv4 first as Java has it; for every interface, the one that takes both families.
fn addresses(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if host.is_empty() {
        return Ok(vec![
            SocketAddr::from(([0u16; 8], port)),
            SocketAddr::from(([0u8; 4], port)),
        ]);
    }
    let mut addresses: Vec<_> = (host, port).to_socket_addrs()?.collect();
    addresses.sort_by_key(SocketAddr::is_ipv6);
    Ok(addresses)
}

/// A machine without IPv6 says so when a socket is made or bound.
fn is_without_family(error: &io::Error) -> bool {
    use rustix::io::Errno;
    let errors = [Errno::AFNOSUPPORT, Errno::ADDRNOTAVAIL];
    Errno::from_io_error(error).is_some_and(|errno| errors.contains(&errno))
}

pub(super) fn tcp_options(config: &NetworkConfig) -> TcpOptions {
    TcpOptions {
        send_buffer_bytes: config.socket_send_buffer_bytes,
        receive_buffer_bytes: config.socket_receive_buffer_bytes,
        congestion_control: config.congestion_control.clone(),
    }
}

/// Whom a reactor serves. Threads and memory of the one are not those of the other: what clients can use up must not keep
/// the nodes of a cluster from hearing of one another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serves {
    /// Clients, and brokers as they replicate.
    Clients,
    /// The nodes of the quorum, and brokers that speak to the controller.
    Nodes,
}

/// Threads for connections, and for requests that may block, where nodes are served: few and small requests.
const NODES_THREADS: (usize, usize) = (1, 2);

/// The parts of a node that the reactor uses.
#[derive(Clone, Copy)]
pub struct ServerParts<'a> {
    /// The configuration at startup.
    pub config: &'a NodeConfig,
    pub running: &'a Running,
    pub metrics: &'a Arc<Metrics>,
    pub secured: &'a Arc<Secured>,
    /// Whether the broker has withdrawn because a disk hangs.
    pub withdrawn: &'a watch::Sender<bool>,
}

/// The running reactor.
pub struct NetworkServer {
    end_log: Arc<EndLog>,
    phase: watch::Sender<Phase>,
    sizes: Arc<Sizes>,
    disconnector: Option<Disconnector>,
}

/// What of a reactor may change while it runs: its listeners, its threads, and how many connections it takes.
struct Sizes {
    serves: Serves,
    limits: Arc<ConnectionLimits>,
    processors: Arc<Processors>,
    handlers: RequestHandlers,
    acceptors: Acceptors,
}

impl Reconfigured for Sizes {
    fn reconfigure(&self, now: &NodeConfig) {
        // What is set for brokers must not shut the controllers: only they can take it back, and a restart brings it again.
        if self.serves == Serves::Clients {
            self.limits.reconfigure(&now.network);
        }
        let (network_threads, io_threads) = self.serves.threads(&now.network);
        let socket = |_: &Listener| Socket::ToBind(Box::new(now.network.clone()));
        let resized = self
            .processors
            .resize(network_threads)
            .and(self.acceptors.become_as(now, socket));
        if let Err(error) = resized.and_then(|()| self.handlers.resize(io_threads)) {
            tracing::error!(
                "cannot start a network or request handler thread; continuing with fewer: {error}"
            );
        }
    }
}

impl Serves {
    pub fn listeners(self) -> ListenerUse {
        match self {
            Serves::Clients => ListenerUse::Broker,
            Serves::Nodes => ListenerUse::Controller,
        }
    }

    /// Threads for connections, and for requests that may block.
    fn threads(self, config: &NetworkConfig) -> (usize, usize) {
        match self {
            Serves::Clients => (config.network_threads, config.io_threads),
            Serves::Nodes => NODES_THREADS,
        }
    }
}

impl NetworkServer {
    /// Starts the threads: from now on requests are served.
    pub fn start(
        mut bound: Vec<Bound>,
        service: Arc<dyn Service>,
        node: ServerParts<'_>,
        serves: Serves,
    ) -> io::Result<NetworkServer> {
        let now = node.running.config();
        let config = &now.network;
        let (network_threads, io_threads) = serves.threads(config);
        let queue = RequestQueue::new(config.queued_max_requests);
        let handlers = RequestHandlers::start(queue.clone(), io_threads, node.metrics)?;
        let (phase, phase_receiver) = watch::channel(Phase::Serving);
        let end_log = Arc::<EndLog>::default();
        let parts = Parts {
            service,
            metrics: node.metrics.clone(),
            settings: Settings {
                frame_max: config.socket_request_max_bytes,
                timeouts: Timeouts::new(config),
                pipelining_window: Duration::from_millis(config.pipelining_window_ms),
                slow_write: Duration::from_millis(config.slow_write_ms),
            },
            budget: Arc::new(ByteBudget::new(config.queued_max_request_bytes)),
            queue,
            end_log: end_log.clone(),
            sockets: Sockets::new(matches!(serves, Serves::Clients).then(|| node.withdrawn.subscribe())),
        };
        let disconnector = Disconnector::start(parts.sockets.clone())?;
        let processors = Processors::start(parts, phase_receiver, network_threads)?;
        let limits = Arc::new(ConnectionLimits::new(match serves {
            Serves::Clients => config,
            Serves::Nodes => &node.config.network,
        }));
        let acceptors = Acceptors::new(
            serves.listeners(),
            limits.clone(),
            processors.clone(),
            node.secured.clone(),
        );
        // The sockets are those of the node's file, and the metadata may say otherwise.
        acceptors.become_as(&now, |listener| {
            let place = bound.iter().position(|it| it.info.name == listener.endpoint.name);
            match place.filter(|_| node.config.listeners.contains(listener)) {
                Some(place) => Socket::Bound(bound.swap_remove(place)),
                None => Socket::ToBind(Box::new(config.clone())),
            }
        })?;
        let sizes = Arc::new(Sizes {
            serves,
            limits,
            processors,
            handlers,
            acceptors,
        });
        node.running.attach(&sizes);
        Ok(NetworkServer {
            end_log,
            phase,
            sizes,
            disconnector,
        })
    }

    /// The node has begun to stop: requests that get no answer from now on are nobody's fault.
    pub fn expect_ends(&self) {
        self.end_log.expect_ends();
    }

    /// Accepts no connection and starts no request any more. What was started goes on.
    pub fn drain(&self) {
        self.sizes.acceptors.close();
        self.phase.send_replace(Phase::Draining);
    }

    /// Waits until all that was started is answered, at most `patience`, and closes what is left.
    pub fn stop(self, patience: Duration) {
        self.drain();
        let deadline = Instant::now() + patience;
        let have_ended = || self.sizes.acceptors.have_ended() && self.sizes.processors.have_ended();
        while !have_ended() && Instant::now() < deadline {
            std::thread::sleep(DRAIN_POLL);
        }
        self.phase.send_replace(Phase::Closed);
        self.sizes.acceptors.join();
        self.sizes.processors.join();
        drop(self.disconnector);
        self.sizes.handlers.stop(deadline);
    }
}
