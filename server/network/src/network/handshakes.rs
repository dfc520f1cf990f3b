//! The handshakes of one listener with TLS: on the thread of its acceptor, so that they cost no network thread anything,
//! and a flood on one listener nothing on another.
//!
//! They are bounded in time, in number, and by address. Who has most of the places gives way when they are short.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker_config::secured::Secured;
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use transport::tls::HandshakeError;

use super::connection::Accepted;
use crate::request::Proof;

/// How long a handshake may take (bad input 6).
const TIMEOUT: Duration = Duration::from_secs(10);
/// Handshakes at one time, and at least so many however few connections there may be.
const PLACES_MAX: usize = 1024;
const PLACES_MIN: usize = 16;
/// No handshake gives way before it had this long: the places of a flood turn over 2,500 times a second.
const GRACE: Duration = Duration::from_millis(400);
/// After this any gives way: else a few young ones of one address would shield the old ones of all others.
const GRACE_OF_ANY: Duration = Duration::from_secs(2);
/// The pause between two looks for a place.
const PLACE_POLL: Duration = Duration::from_millis(2);
/// An address may begin at once what it may in so long.
const BURST: Duration = Duration::from_secs(4);
/// A handshake that does not succeed counts as so many more.
const FAILURE_COSTS: u32 = 4;
/// Finished ones that wait for a processor.
const DONE_MAX: usize = 16;

/// See the module.
pub(super) struct Handshakes {
    secured: Arc<Secured>,
    state: Mutex<State>,
    done: mpsc::Sender<Accepted>,
    foreign: LogLimit,
    failures: LogLimit,
    floods: LogLimit,
}

#[derive(Default)]
struct State {
    /// What the handshakes of an address have between them, on the average.
    spacing: Duration,
    /// By connection, so the oldest first.
    under_way: BTreeMap<u64, Place>,
    /// When the handshakes of an address would all have begun if each had kept its distance.
    paid: HashMap<IpAddr, Instant>,
    /// With so many addresses those are forgotten that owe nothing.
    forget_at: usize,
}

struct Place {
    address: IpAddr,
    since: Instant,
    /// Dropped to end the handshake.
    _held: oneshot::Sender<()>,
}

impl State {
    /// Counts a handshake, unless its address has had its share.
    fn admit(&mut self, address: IpAddr, now: Instant) -> bool {
        if self.paid.get(&address).is_some_and(|paid| *paid > now + BURST) {
            return false;
        }
        self.charge(address, 1, now);
        true
    }

    fn charge(&mut self, address: IpAddr, handshakes: u32, now: Instant) {
        if self.paid.len() >= self.forget_at {
            self.paid.retain(|_, paid| *paid > now);
            self.forget_at = (2 * self.paid.len()).max(PLACES_MAX);
        }
        let paid = self.paid.entry(address).or_insert(now);
        *paid = ((*paid).max(now) + self.spacing * handshakes).min(now + 2 * BURST);
    }

    /// Whether there is a place, if need be that of the oldest handshake of the address with the most.
    fn make_room(&mut self, places: usize, now: Instant) -> bool {
        if self.under_way.len() < places {
            return true;
        }
        let mut counts = HashMap::<IpAddr, usize>::new();
        for place in self.under_way.values() {
            *counts.entry(place.address).or_default() += 1;
        }
        let first = self
            .under_way
            .iter()
            .min_by_key(|(_, place)| Reverse(counts.get(&place.address).copied()));
        let oldest = self.under_way.first_key_value();
        let due = first
            .filter(|(_, place)| now.duration_since(place.since) >= GRACE)
            .or(oldest.filter(|(_, place)| now.duration_since(place.since) >= GRACE_OF_ANY))
            .map(|(id, _)| *id);
        due.is_some_and(|id| self.under_way.remove(&id).is_some())
    }
}

impl Handshakes {
    /// None yet, and where the connections come out that have had theirs.
    pub(super) fn new(
        secured: Arc<Secured>,
        rate_per_ip: u32,
    ) -> (Arc<Handshakes>, mpsc::Receiver<Accepted>) {
        let (done, finished) = mpsc::channel(DONE_MAX);
        let state = State {
            spacing: Duration::from_secs(1) / rate_per_ip.max(1),
            ..State::default()
        };
        let handshakes = Handshakes {
            secured,
            state: Mutex::new(state),
            done,
            foreign: LogLimit::new(),
            failures: LogLimit::new(),
            floods: LogLimit::new(),
        };
        (Arc::new(handshakes), finished)
    }

    /// Begins the handshake of a connection, or closes it. Handshakes take a quarter of `connections_max` at most.
    pub(super) async fn begin(self: &Arc<Handshakes>, accepted: Accepted, connections_max: usize) {
        let (id, peer) = (accepted.info.id, accepted.info.peer);
        if !self.state.lock().admit(peer.ip(), Instant::now()) {
            Metrics::add(&self.secured.handshakes.refused, 1);
            if let Some(left_out) = self.floods.permit() {
                tracing::warn!(%peer, left_out,
                    "connection rejected: this address exceeds max.handshake.rate.per.ip");
            }
            return;
        }
        let places = (connections_max / 4).clamp(PLACES_MIN, PLACES_MAX);
        while !self.state.lock().make_room(places, Instant::now()) {
            tokio::time::sleep(PLACE_POLL).await;
        }
        let (held, lost) = oneshot::channel();
        let place = Place {
            address: peer.ip(),
            since: Instant::now(),
            _held: held,
        };
        self.state.lock().under_way.insert(id, place);
        tokio::spawn(self.clone().see_through(accepted, lost));
        // Those that can go on do so first: places are for who waits for a peer.
        tokio::task::yield_now().await;
    }

    async fn see_through(self: Arc<Handshakes>, accepted: Accepted, lost: oneshot::Receiver<()>) {
        let (id, peer, listener) = (
            accepted.info.id,
            accepted.info.peer,
            accepted.info.listener.clone(),
        );
        let late = || HandshakeError::Io(io::ErrorKind::TimedOut.into());
        let outcome = tokio::select! {
            outcome = tokio::time::timeout(TIMEOUT, self.shake_hands(accepted)) => outcome.unwrap_or_else(|_| Err(late())),
            _ = lost => Err(late()),
        };
        self.state.lock().under_way.remove(&id);
        let error = match outcome {
            Ok(accepted) => {
                Metrics::add(&self.secured.handshakes.completed, 1);
                // Nobody takes it when the listener is closed.
                let _ = self.done.send(accepted).await;
                return;
            }
            Err(error) => error,
        };
        Metrics::add(&self.secured.handshakes.failed, 1);
        self.state.lock().charge(peer.ip(), FAILURE_COSTS, Instant::now());
        let permit = match error {
            HandshakeError::NotTls => self.foreign.permit(),
            HandshakeError::Refused(_) => self.failures.permit(),
            // Who only looks whether the port is open does that.
            HandshakeError::Closed | HandshakeError::Io(_) => None,
        };
        match permit {
            Some(left_out) => tracing::warn!(%peer, %listener, left_out, "connection closed: {error}"),
            None => tracing::debug!(%peer, %listener, "connection ended: {error}"),
        }
    }

    async fn shake_hands(&self, mut accepted: Accepted) -> Result<Accepted, HandshakeError> {
        let refused = |why: &str| HandshakeError::Refused(why.to_owned());
        let tls = self.secured.of(&accepted.info.listener.name);
        let tls = tls.ok_or_else(|| refused("the listener has no certificate yet"))?;
        let mut socket = TcpStream::from_std(accepted.socket)?;
        let session = tls.acceptor.accept(&mut socket).await?;
        accepted.socket = socket.into_std()?;
        // With SASL a certificate lets in, and the login says who it is.
        if let Some(peer) = session
            .peer()
            .filter(|_| !accepted.info.listener.protocol.has_sasl())
        {
            let unmapped = || {
                refused(&format!(
                    "no rule in ssl.principal.mapping.rules matches {:?}",
                    peer.subject
                ))
            };
            let principal = tls.rules.principal(&peer.subject).ok_or_else(unmapped)?;
            let info = Arc::get_mut(&mut accepted.info)
                .expect("nobody else knows of a connection before its handshake");
            info.principal = principal.into();
            info.proof = Proof::Own;
        }
        accepted.tls = Some(session);
        Ok(accepted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FLOOD: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));
    const OTHER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));

    #[test]
    fn an_address_that_floods_uses_up_its_own_share_only() {
        let (mut state, now) = (
            State {
                spacing: BURST / 100,
                ..State::default()
            },
            Instant::now(),
        );
        assert_eq!((0..2000).filter(|_| state.admit(FLOOD, now)).count(), 101);
        assert!(state.admit(OTHER, now));
        assert!(state.admit(FLOOD, now + BURST));
    }

    #[test]
    fn who_has_most_places_gives_way_once_it_had_its_chance() {
        let (mut state, since) = (State::default(), Instant::now());
        for (id, address) in [(1, OTHER), (2, FLOOD), (3, FLOOD)] {
            state.under_way.insert(
                id,
                Place {
                    address,
                    since,
                    _held: oneshot::channel().0,
                },
            );
        }
        assert!(!state.make_room(3, since));
        assert!(state.make_room(3, since + GRACE));
        assert_eq!(state.under_way.keys().copied().collect::<Vec<_>>(), [1, 3]);
    }

    #[test]
    fn young_handshakes_of_one_address_shield_no_old_ones_of_others() {
        let (mut state, old) = (State::default(), Instant::now());
        let now = old + GRACE_OF_ANY;
        for (id, address, since) in [(1, OTHER, old), (2, FLOOD, now), (3, FLOOD, now)] {
            let _held = oneshot::channel().0;
            state.under_way.insert(
                id,
                Place {
                    address,
                    since,
                    _held,
                },
            );
        }
        assert!(state.make_room(3, now));
        assert_eq!(state.under_way.keys().copied().collect::<Vec<_>>(), [2, 3]);
    }
}
