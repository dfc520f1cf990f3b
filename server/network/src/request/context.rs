//! What a handler knows about the request beside its body.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use broker_config::ANONYMOUS;
use broker_runtime::clock::steady_ms;
use wire::{ApiKey, Str};

use super::clients::Registration;
use super::listener::ListenerInfo;

/// One request's circumstances. Cheap to clone, for work that outlives the call; but `client_id` is a slice of the
/// received frame: copy it out before keeping it.
#[derive(Clone, Debug)]
pub struct RequestContext {
    /// The API of the request.
    pub api_key: ApiKey,
    /// The version of the request, and of its response.
    pub api_version: i16,
    /// The number that ties the response to the request.
    pub correlation_id: i32,
    /// The name the client gives itself; null and empty are both allowed (bad input 42).
    pub client_id: Option<Str>,
    /// The connection it came on.
    pub connection: Arc<ConnectionInfo>,
}

impl RequestContext {
    /// The client's name, empty when it gave none.
    pub fn client_id(&self) -> &str {
        self.client_id.as_deref().unwrap_or_default()
    }

    /// The client's address in the form that group descriptions show: `/127.0.0.1`.
    pub fn client_host(&self) -> String {
        format!("/{}", self.connection.peer.ip())
    }

    /// Who asks.
    pub fn principal(&self) -> &str {
        &self.connection.principal
    }

    /// The listener it came through.
    pub fn listener(&self) -> &ListenerInfo {
        &self.connection.listener
    }

    /// The same for what is kept beyond the connection: whatever is to end with that does not wait for this.
    pub fn detached(&self) -> RequestContext {
        let own = &self.connection;
        RequestContext {
            connection: Arc::new(own.of_principal(own.principal.clone(), own.proof)),
            ..self.clone()
        }
    }

    /// A request of some client, for tests of handlers.
    #[cfg(any(test, feature = "testing"))]
    pub fn for_test(api_version: i16) -> RequestContext {
        let listener = ListenerInfo {
            name: "PLAINTEXT".to_owned(),
            used_by: broker_config::ListenerUse::Broker,
            protocol: security::SecurityProtocol::Plaintext,
            address: SocketAddr::from(([127, 0, 0, 1], 9092)),
        };
        RequestContext {
            api_key: ApiKey::ApiVersions,
            api_version,
            correlation_id: 7,
            client_id: Some("test-client".into()),
            connection: Arc::new(ConnectionInfo::new(
                1,
                SocketAddr::from(([127, 0, 0, 1], 40_000)),
                Arc::new(listener),
            )),
        }
    }
}

/// One connection's circumstances.
#[derive(Debug)]
pub struct ConnectionInfo {
    /// Unique in the life of the process.
    pub id: u64,
    /// The client's address.
    pub peer: SocketAddr,
    /// The listener that accepted it.
    pub listener: Arc<ListenerInfo>,
    /// Who the client is, in Kafka's form. Nobody has to say so on a plaintext listener.
    pub principal: Arc<str>,
    /// How that is known.
    pub proof: Proof,
    /// What the client said about itself in ApiVersions, when it did (KIP-511).
    pub software: OnceLock<ClientSoftware>,
    /// Until when nothing is read from it, by the steady clock: its client used more than its quota.
    pub muted_until_ms: AtomicI64,
    /// Whether it has produced a batch without a producer id, which a retry would duplicate.
    pub lacks_idempotence: AtomicBool,
    /// What its end triggers: the end of share sessions, or a check of the broker that sent heartbeats on it.
    pub at_end: OnceLock<AtEnd>,
    /// Its entry in the list of clients, from its first request on; `None` if it is not listed.
    pub client: OnceLock<Option<Registration>>,
}

/// How the principal of a connection is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// Not at all: it is [`ANONYMOUS`].
    None,
    /// By its certificate, or by SASL.
    Own,
    /// By a delegation token, which gets nobody another one.
    Token,
    /// It is this node itself, which may do everything.
    ThisNode,
}

/// Something to do when a connection has ended, and the last of its requests with it. It must not block.
pub struct AtEnd(Box<dyn Fn() + Send + Sync>);

impl AtEnd {
    pub fn new(act: impl Fn() + Send + Sync + 'static) -> AtEnd {
        AtEnd(Box::new(act))
    }
}

impl Drop for AtEnd {
    fn drop(&mut self) {
        (self.0)();
    }
}

impl std::fmt::Debug for AtEnd {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("AtEnd")
    }
}

impl ConnectionInfo {
    /// One whose client has not said who it is.
    pub fn new(id: u64, peer: SocketAddr, listener: Arc<ListenerInfo>) -> ConnectionInfo {
        ConnectionInfo {
            id,
            peer,
            listener,
            principal: ANONYMOUS.into(),
            proof: Proof::None,
            software: OnceLock::new(),
            muted_until_ms: AtomicI64::default(),
            lacks_idempotence: AtomicBool::new(false),
            at_end: OnceLock::new(),
            client: OnceLock::new(),
        }
    }

    /// Another one between the same ends, for a client that is known as somebody. Nothing of this one ends with it.
    pub fn of_principal(&self, principal: Arc<str>, proof: Proof) -> ConnectionInfo {
        ConnectionInfo {
            principal,
            proof,
            software: self.software.clone(),
            ..ConnectionInfo::new(self.id, self.peer, self.listener.clone())
        }
    }

    /// Whether it stands for the client of a broker that has passed a request on, in an Envelope or by a call: one of its ends
    /// is no socket.
    pub fn is_passed_on(&self) -> bool {
        self.peer.port() == 0 || self.listener.address.port() == 0
    }

    /// Limits the pipelining of this connection from now on (`docs/design/network.md`).
    pub fn note_batch_without_idempotence(&self) {
        self.lacks_idempotence.store(true, Ordering::Relaxed);
    }

    /// Reads nothing from the client for so long.
    pub fn mute(&self, ms: i32) {
        if ms > 0 {
            let until = steady_ms().saturating_add(ms.into());
            self.muted_until_ms.fetch_max(until, Ordering::Relaxed);
        }
    }

    /// The remaining throttle time. An expired throttle counts until [`Self::unmute_if_expired`]: otherwise it could end
    /// after a poll has skipped the read, and before that poll sets its timer.
    pub(crate) fn muted(&self) -> Option<Duration> {
        match self.muted_until_ms.load(Ordering::Relaxed) {
            0 => None,
            until => Some(Duration::from_millis(
                u64::try_from(until - steady_ms()).unwrap_or(0),
            )),
        }
    }

    pub(crate) fn unmute_if_expired(&self) {
        let until = self.muted_until_ms.load(Ordering::Relaxed);
        if until != 0 && until <= steady_ms() {
            // Fails if a request handler has just extended the throttle.
            let _ = self
                .muted_until_ms
                .compare_exchange(until, 0, Ordering::Relaxed, Ordering::Relaxed);
        }
    }
}

/// A client's library.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientSoftware {
    /// Its name, such as `librdkafka`.
    pub name: String,
    /// Its version.
    pub version: String,
}

#[cfg(test)]
mod tests {
    use super::RequestContext;

    #[test]
    fn a_client_is_shown_by_its_name_and_by_its_address_as_java_prints_it() {
        let mut context = RequestContext::for_test(0);
        assert_eq!(
            (context.client_id(), &*context.client_host()),
            ("test-client", "/127.0.0.1")
        );
        context.client_id = None;
        assert_eq!(context.client_id(), "");
    }
}
