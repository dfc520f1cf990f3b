//! An acceptor: one thread per listener that takes connections and hands each to a processor, after its handshake where
//! the listener has TLS.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use broker_config::secured::Secured;
use broker_config::{Listener, NetworkConfig};
use broker_runtime::log_limit::LogLimit;
use rustix::io::Errno;
use tokio::net::TcpListener;
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use transport::TcpOptions;

use super::connection::Accepted;
use super::handshakes::Handshakes;
use super::limits::{ListenerLimits, Refused};
use super::processors::Processors;
use super::server::{Bound, bind_one};
use super::sockets::reject;
use crate::request::{ConnectionInfo, ListenerInfo};

/// The pause when the process or the system has no room for another connection (rule 111).
const BACK_OFF: Duration = Duration::from_millis(100);

static NEXT_CONNECTION_ID: AtomicU64 = AtomicU64::new(1);

/// The pause until a listener that could not be opened is tried again.
const BIND_AGAIN: Duration = Duration::from_secs(1);

/// Where an acceptor has its socket from.
pub(super) enum Socket {
    /// The start of the node has opened it.
    Bound(Bound),
    /// It opens it itself: a name may take long to look up, and a port may be in use for a while.
    ToBind(Box<NetworkConfig>),
}

/// A listener's acceptor.
pub(super) struct Acceptor {
    pub(super) listener: Listener,
    pub(super) options: TcpOptions,
    pub(super) limits: Arc<ListenerLimits>,
    /// The processors of this listener alone, if it has any.
    pub(super) own: Arc<Processors>,
    pub(super) shared: Arc<Processors>,
    pub(super) refusals: LogLimit,
    pub(super) secured: Arc<Secured>,
    pub(super) handshake_rate_per_ip: u32,
}

impl Acceptor {
    /// Starts its thread, which ends when the sender of `closed` is dropped.
    pub(super) fn start(self, socket: Socket, closed: oneshot::Receiver<()>) -> io::Result<JoinHandle<()>> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let thread = std::thread::Builder::new().name(format!("acceptor-{}", self.listener.endpoint.name));
        match socket {
            Socket::Bound(bound) => {
                let guard = runtime.enter();
                let socket = std::future::ready((TcpListener::from_std(bound.socket)?, bound.info));
                drop(guard);
                thread.spawn(move || runtime.block_on(self.run(socket, closed)))
            }
            Socket::ToBind(config) => {
                thread.spawn(move || runtime.block_on(self.run(self.bind(&config), closed)))
            }
        }
    }

    async fn run(
        &self,
        socket: impl Future<Output = (TcpListener, Arc<ListenerInfo>)>,
        closed: oneshot::Receiver<()>,
    ) {
        let (handshakes, mut finished) = Handshakes::new(self.secured.clone(), self.handshake_rate_per_ip);
        let serving = async {
            let (socket, listener) = socket.await;
            self.accept_for_ever(&socket, &listener, &handshakes).await;
        };
        let handing_over = async {
            while let Some(accepted) = finished.recv().await {
                self.own.take(accepted, &self.shared).await;
            }
        };
        tokio::select! {
            _ = closed => {}
            () = serving => {}
            () = handing_over => {}
        }
        // Only starting a thread can fail.
        let _ = self.own.resize(0);
    }

    async fn bind(&self, config: &NetworkConfig) -> (TcpListener, Arc<ListenerInfo>) {
        loop {
            let bound = bind_one(&self.listener, config).map_err(io::Error::other);
            match bound.and_then(|bound| Ok((TcpListener::from_std(bound.socket)?, bound.info))) {
                Ok((socket, listener)) => {
                    tracing::info!("listener {listener} started (not advertised)");
                    return (socket, listener);
                }
                Err(error) if self.refusals.permit().is_some() => {
                    tracing::error!("{error}; retrying")
                }
                Err(_) => {}
            }
            tokio::time::sleep(BIND_AGAIN).await;
        }
    }

    async fn accept_for_ever(
        &self,
        socket: &TcpListener,
        listener: &Arc<ListenerInfo>,
        handshakes: &Arc<Handshakes>,
    ) {
        let sockets = self.shared.sockets();
        loop {
            // A processor that is blocked on a hung disk frees no room.
            sockets.unless_withdrawn(self.limits.wait_for_room()).await;
            match socket.accept().await {
                Ok((socket, _)) if sockets.is_withdrawn() => reject(socket),
                Ok((socket, peer)) => {
                    let admission = self.accepted(socket, peer, listener, handshakes);
                    sockets.unless_withdrawn(admission).await;
                }
                Err(error) if is_shortage(&error) => {
                    self.limits.none_left();
                    if let Some(left_out) = self.refusals.permit() {
                        tracing::warn!(
                            %listener, left_out, %error,
                            "cannot accept connections; raise the open file limit (ulimit -n)"
                        );
                    }
                    tokio::time::sleep(BACK_OFF).await;
                }
                // The client is gone already, or a firewall said no: the next one may be well.
                Err(error) => tracing::debug!(%listener, %error, "accept failed"),
            }
        }
    }

    async fn accepted(
        &self,
        socket: tokio::net::TcpStream,
        peer: SocketAddr,
        listener: &Arc<ListenerInfo>,
        handshakes: &Arc<Handshakes>,
    ) {
        let wait = self.limits.throttle();
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        // Meanwhile another listener may have taken the place, or the limit may have been lowered.
        self.limits.wait_for_room().await;
        let permit = match self.limits.take(peer.ip()) {
            Ok(permit) => permit,
            Err(Refused::AddressFull(max)) => {
                if let Some(left_out) = self.refusals.permit() {
                    tracing::warn!(%peer, %listener, left_out,
                        "connection rejected: this address has reached its limit of {max} connections \
                         (max.connections.per.ip)");
                }
                return;
            }
        };
        let socket = match self.options.apply(&socket).and_then(|()| socket.into_std()) {
            Ok(socket) => socket,
            Err(error) => {
                tracing::debug!(%peer, %error, "connection closed before it was set up");
                return;
            }
        };
        let id = NEXT_CONNECTION_ID.fetch_add(1, Ordering::Relaxed);
        let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
        let info = Arc::new(ConnectionInfo::new(id, peer, listener.clone()));
        let accepted = Accepted {
            socket,
            tls: None,
            info,
            permit,
        };
        match listener.protocol.has_tls() {
            true => handshakes.begin(accepted, self.limits.connections_max()).await,
            false => self.own.take(accepted, &self.shared).await,
        }
    }
}

/// Errors that say something about this machine, not about one client.
fn is_shortage(error: &io::Error) -> bool {
    let shortages = [Errno::MFILE, Errno::NFILE, Errno::NOBUFS, Errno::NOMEM];
    Errno::from_io_error(error).is_some_and(|errno| shortages.contains(&errno))
}
