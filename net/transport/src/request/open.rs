//! How a connection is made: whose name is looked up, how long it may take, and what the peer is told of this side.
//!
//! Nothing is remembered from one attempt to the next: a node that moved is found at its new address.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

use super::error::{RequestError, connection_refused};
use crate::options::TcpOptions;
use crate::security::Security;
use crate::tls::{HandshakeError, Session, Verdict};

const TIMED_OUT: &str = "connection setup timed out";

/// Finds the addresses of `host:port`, the best first. It may wait: it has a thread to itself.
pub type Lookup = fn(&str) -> io::Result<Vec<SocketAddr>>;

/// How connections are opened. The times are Apache Kafka's.
#[derive(Clone, Debug)]
pub struct OpenOptions {
    /// What each request says of who sends it.
    pub client_id: String,
    /// The program's name (KIP-511): letters, digits, `-` and `.`.
    pub software_name: String,
    /// The program's version, of the same letters.
    pub software_version: String,
    /// How long the name and the handshake may take.
    pub connection_setup_timeout: Duration,
    /// How long the peer may take to say which versions it serves.
    pub request_timeout: Duration,
    /// Who has to be there (KIP-1242). Peers that do not know ApiVersions v5 are not asked.
    pub expected: Option<ExpectedNode>,
    /// TLS and SASL.
    pub security: Security,
    /// Options of the socket.
    pub tcp: TcpOptions,
    /// Who knows the addresses of names: the system, but in tests.
    pub lookup: Lookup,
}

/// The node that a connection is meant for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedNode {
    /// Its cluster.
    pub cluster_id: String,
    /// Its id there.
    pub node_id: i32,
}

impl Default for OpenOptions {
    fn default() -> OpenOptions {
        OpenOptions {
            client_id: String::new(),
            software_name: "gracchus".to_owned(),
            software_version: env!("CARGO_PKG_VERSION").to_owned(),
            connection_setup_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            expected: None,
            security: Security::default(),
            tcp: TcpOptions::default(),
            lookup: |address| address.to_socket_addrs().map(Iterator::collect),
        }
    }
}

/// The end of a new connection as a refusal, where the peer has said that it is one.
pub(super) fn explained(error: RequestError, verdict: Option<&Verdict>) -> RequestError {
    match error {
        RequestError::Disconnected { address, reason } if verdict.is_some_and(Verdict::is_refusal) => {
            RequestError::Authentication { address, reason }
        }
        other => other,
    }
}

impl OpenOptions {
    /// Connects to `host:port` and closes the connection, without sending anything. Returns the address that accepted it.
    pub async fn probe(&self, address: &str) -> Result<SocketAddr, RequestError> {
        let connected = self.connect(address).await;
        connected
            .and_then(|socket| socket.peer_addr().map_err(|error| error.to_string()))
            .map_err(|reason| RequestError::disconnected(&address.into(), reason))
    }

    /// The handshake of TLS with `host:port`, if there is to be one.
    pub(super) async fn shake_hands(
        &self,
        socket: &mut TcpStream,
        address: &Arc<str>,
    ) -> Result<Option<Session>, RequestError> {
        let Some(tls) = &self.security.tls else {
            return Ok(None);
        };
        let host = address.rsplit_once(':').map_or(&**address, |(host, _)| host);
        // Boxed, so that no plain connection carries the room for it.
        let shaken = Box::pin(timeout(self.connection_setup_timeout, tls.connect(socket, host))).await;
        let shaken = shaken.unwrap_or_else(|_| Err(HandshakeError::Io(io::ErrorKind::TimedOut.into())));
        shaken.map(Some).map_err(|error| {
            let (address, reason) = (address.clone(), error.to_string().into());
            match error {
                HandshakeError::Refused(_) | HandshakeError::NotTls => {
                    RequestError::Authentication { address, reason }
                }
                HandshakeError::Closed | HandshakeError::Io(_) => {
                    RequestError::Disconnected { address, reason }
                }
            }
        })
    }

    /// Connects to the first address of `host:port` that takes it.
    pub(super) async fn connect(&self, address: &str) -> Result<TcpStream, String> {
        let deadline = Instant::now() + self.connection_setup_timeout;
        let found = match timeout_at(deadline, self.look_up(address)).await {
            Ok(found) => found.map_err(|error| error.to_string())?,
            Err(_) => return Err("DNS lookup timed out".to_owned()),
        };
        let mut reasons = Vec::new();
        for (tried, socket_address) in found.iter().enumerate() {
            // One that never answers leaves time for those behind it.
            let others = u32::try_from(found.len() - tried).unwrap_or(u32::MAX);
            let share = deadline.saturating_duration_since(Instant::now()) / others;
            reasons.push(match timeout(share, TcpStream::connect(socket_address)).await {
                Ok(Ok(socket)) => match self.tcp.apply(&socket) {
                    Ok(()) => return Ok(socket),
                    Err(error) => error.to_string(),
                },
                Ok(Err(error)) => error.to_string(),
                Err(_) => TIMED_OUT.to_owned(),
            });
        }
        // The peer may live at an address that timed out. One that has no route, as IPv6 often does, says nothing.
        let telling = [TIMED_OUT.to_owned(), connection_refused()];
        let reason = telling
            .into_iter()
            .find(|it| reasons.contains(it))
            .or(reasons.pop());
        Err(reason.unwrap_or_else(|| "the host name resolves to no address".to_owned()))
    }

    async fn look_up(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(numeric) = address.parse() {
            return Ok(vec![numeric]);
        }
        let (lookup, address) = (self.lookup, address.to_owned());
        tokio::task::spawn_blocking(move || lookup(&address))
            .await
            .map_err(io::Error::other)?
    }
}
