//! What connections may take together: their number, all in all, for each listener and for each address, how fast they
//! come, and the bytes of their requests.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use broker_config::{Listener, NetworkConfig, NodeConfig};
use broker_runtime::descriptors::Descriptors;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::memory::memory_bytes;

/// The share of the memory that requests may take together when nothing else is configured.
const MEMORY_SHARE: usize = 4;
/// Requests that have begun to arrive may be finished up to this many quarters of the limit, so that they do not wait
/// for each other.
const BEGUN_QUARTERS: usize = 5;
/// The rate of new connections is an average over this time, and none waits longer for it than a second more: what
/// Apache Kafka's quota windows come to.
const RATE_WINDOW: Duration = Duration::from_secs(10);
const RATE_WAIT_MAX: Duration = Duration::from_secs(11);

/// How long connections are taken to be short once the system refused one: silent ones are looked at meanwhile.
const CROWDED_FOR: Duration = Duration::from_secs(30);

/// The bytes of requests that are in the broker: being received, or received and not answered.
#[derive(Debug)]
pub(crate) struct ByteBudget {
    used: AtomicUsize,
    limit: usize,
}

impl ByteBudget {
    pub(crate) fn new(configured: Option<usize>) -> ByteBudget {
        ByteBudget {
            used: AtomicUsize::new(0),
            limit: configured.unwrap_or_else(|| memory_bytes() / MEMORY_SHARE),
        }
    }

    /// Whether a connection may begin to receive another request.
    pub(crate) fn may_begin(&self) -> bool {
        self.used.load(Ordering::Relaxed) < self.limit
    }

    /// Whether a connection may receive more of a request that has begun.
    pub(crate) fn may_continue(&self) -> bool {
        self.used.load(Ordering::Relaxed) < self.limit / 4 * BEGUN_QUARTERS
    }

    /// One connection's part, 0 bytes at first.
    pub(crate) fn share(self: &Arc<ByteBudget>) -> ByteShare {
        ByteShare {
            budget: self.clone(),
            bytes: 0,
        }
    }
}

/// What one connection has of the budget; given back when dropped.
#[derive(Debug)]
pub(crate) struct ByteShare {
    budget: Arc<ByteBudget>,
    bytes: usize,
}

impl ByteShare {
    pub(crate) fn set(&mut self, bytes: usize) {
        if bytes > self.bytes {
            self.budget.used.fetch_add(bytes - self.bytes, Ordering::Relaxed);
        } else if bytes < self.bytes {
            self.budget.used.fetch_sub(self.bytes - bytes, Ordering::Relaxed);
        }
        self.bytes = bytes;
    }

    pub(crate) fn budget(&self) -> &ByteBudget {
        &self.budget
    }
}

impl Drop for ByteShare {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// How many connections there are, and may be.
#[derive(Debug)]
pub(crate) struct ConnectionLimits {
    allowed: ArcSwap<Allowed>,
    counts: Mutex<Counts>,
    /// Told when there may be room again.
    freed: Notify,
    rate: CreationRate,
}

/// How many connections there may be.
#[derive(Debug)]
struct Allowed {
    max: usize,
    max_per_ip: usize,
    overrides: HashMap<IpAddr, usize>,
}

impl Allowed {
    /// What is configured, and never more connections than the process has descriptors for. `look_up` yields the addresses
    /// of a host that has a limit of its own.
    fn new(config: &NetworkConfig, look_up: impl Fn(&str) -> Vec<IpAddr>) -> Allowed {
        let overrides = config.max_connections_per_ip_overrides.iter();
        let overrides = overrides.flat_map(|(host, limit)| look_up(host).into_iter().map(|ip| (ip, *limit)));
        Allowed {
            max: config
                .max_connections
                .min(Descriptors::of_process().for_connections()),
            max_per_ip: config.max_connections_per_ip,
            overrides: overrides.collect(),
        }
    }
}

#[derive(Debug, Default)]
struct Counts {
    all: usize,
    /// Until when the system is taken to have no descriptor for another.
    refused_until: Option<Instant>,
    by_ip: HashMap<IpAddr, usize>,
}

/// Why a connection is not taken.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Refused {
    /// Its address has as many as it may.
    AddressFull(usize),
}

impl ConnectionLimits {
    /// The configured limits.
    pub(crate) fn new(config: &NetworkConfig) -> ConnectionLimits {
        ConnectionLimits {
            allowed: ArcSwap::from_pointee(Allowed::new(config, resolve)),
            counts: Mutex::default(),
            freed: Notify::new(),
            rate: CreationRate::new(config.max_connection_creation_rate, Instant::now()),
        }
    }

    /// Other limits from now on. Connections beyond them stay until they end. Those of hosts that have names hold once the
    /// names are looked up, which may take its time: nobody waits for that.
    pub(super) fn reconfigure(self: &Arc<ConnectionLimits>, config: &NetworkConfig) {
        let without_names = Arc::new(Allowed::new(config, |host| address(host).into_iter().collect()));
        self.allowed.store(without_names.clone());
        self.rate.set(config.max_connection_creation_rate);
        self.freed.notify_waiters();
        let mut hosts = config.max_connections_per_ip_overrides.iter();
        if hosts.any(|(host, _)| address(host).is_none()) {
            let (limits, config) = (self.clone(), config.clone());
            let looked_up = std::thread::Builder::new()
                .name("look-up".to_owned())
                .spawn(move || {
                    let all = Arc::new(Allowed::new(&config, resolve));
                    // Unless there are other limits by now.
                    limits.allowed.compare_and_swap(&without_names, all);
                });
            if let Err(error) = looked_up {
                tracing::error!(
                    "cannot start resolving the host names in max.connections.per.ip.overrides; their limits \
                     are not applied: {error}"
                );
            }
        }
    }

    /// How long the listener of a connection that came now has to wait until it takes it and the next.
    pub(crate) fn throttle(&self) -> Duration {
        self.rate.throttle(Instant::now())
    }

    /// Waits until there is room for one more connection.
    async fn wait_for_room(&self) {
        self.wait_until(|all| all < self.allowed.load().max).await;
    }

    /// Waits until something holds that may come to hold when a connection ends; it is given their number.
    async fn wait_until(&self, holds: impl Fn(usize) -> bool) {
        loop {
            let freed = self.freed.notified();
            if holds(self.counts.lock().all) {
                return;
            }
            freed.await;
        }
    }

    /// The system had no descriptor for another connection.
    pub(crate) fn none_left(&self) {
        self.counts.lock().refused_until = Some(Instant::now() + CROWDED_FOR);
    }

    /// Whether one more of every eight would find no place, or the last that came found none.
    fn is_crowded(&self) -> bool {
        let (counts, max) = (self.counts.lock(), self.allowed.load().max);
        counts.all >= max - max / 8 || counts.refused_until.is_some_and(|until| Instant::now() < until)
    }

    /// Counts a connection from `ip`, or says why it cannot stay.
    pub(crate) fn take(self: &Arc<ConnectionLimits>, ip: IpAddr) -> Result<ConnectionPermit, Refused> {
        let ip = ip.to_canonical();
        let allowed = self.allowed.load();
        let max = allowed.overrides.get(&ip).copied().unwrap_or(allowed.max_per_ip);
        let mut counts = self.counts.lock();
        // Nothing is kept of who is refused: anybody can come from many addresses.
        if counts.by_ip.get(&ip).copied().unwrap_or(0) >= max {
            return Err(Refused::AddressFull(max));
        }
        *counts.by_ip.entry(ip).or_default() += 1;
        counts.all += 1;
        Ok(ConnectionPermit {
            limits: self.clone(),
            ip,
            of_listener: None,
        })
    }
}

/// The limits that one listener goes by: its own, and those of all.
#[derive(Debug)]
pub(super) struct ListenerLimits {
    of_all: Arc<ConnectionLimits>,
    /// Brokers reach each other by it, and clients have another: they must not keep replication out.
    is_protected: bool,
    open: AtomicUsize,
    max: AtomicUsize,
    rate: CreationRate,
}

impl ListenerLimits {
    pub(super) fn new(
        of_all: Arc<ConnectionLimits>,
        now: &NodeConfig,
        listener: &Listener,
    ) -> ListenerLimits {
        let limits = ListenerLimits {
            of_all,
            is_protected: now.advertised.len() > 1 && listener.endpoint.name == now.inter_broker_listener,
            open: AtomicUsize::new(0),
            max: AtomicUsize::new(usize::MAX),
            rate: CreationRate::new(u32::MAX, Instant::now()),
        };
        limits.reconfigure(now, listener);
        limits
    }

    /// Other limits from now on. Connections beyond them stay until they end.
    pub(super) fn reconfigure(&self, now: &NodeConfig, listener: &Listener) {
        let own = now.of_listener(&listener.endpoint.name);
        self.max
            .store(own.max_connections.unwrap_or(usize::MAX), Ordering::SeqCst);
        self.rate
            .set(own.max_connection_creation_rate.unwrap_or(u32::MAX));
        self.of_all.freed.notify_waiters();
    }

    /// Waits until there is room for one more connection.
    pub(super) async fn wait_for_room(&self) {
        let has_room = |_| self.open.load(Ordering::SeqCst) < self.max.load(Ordering::SeqCst);
        self.of_all.wait_until(has_room).await;
        if self.is_protected {
            let descriptors = Descriptors::of_process().for_connections();
            self.of_all.wait_until(|all| all < descriptors).await;
        } else {
            self.of_all.wait_for_room().await;
        }
    }

    /// How many connections it may have, if other listeners have none.
    pub(super) fn connections_max(&self) -> usize {
        self.max
            .load(Ordering::SeqCst)
            .min(self.of_all.allowed.load().max)
    }

    /// See [`ConnectionLimits::throttle`].
    pub(super) fn throttle(&self) -> Duration {
        let own = self.rate.throttle(Instant::now());
        match self.is_protected {
            true => own,
            false => own.max(self.of_all.throttle()),
        }
    }

    /// See [`ConnectionLimits::none_left`].
    pub(super) fn none_left(&self) {
        self.of_all.none_left();
    }

    /// See [`ConnectionLimits::take`].
    pub(super) fn take(self: &Arc<ListenerLimits>, ip: IpAddr) -> Result<ConnectionPermit, Refused> {
        let mut permit = self.of_all.take(ip)?;
        self.open.fetch_add(1, Ordering::SeqCst);
        permit.of_listener = Some(self.clone());
        Ok(permit)
    }
}

/// How fast connections come, and may come.
#[derive(Debug)]
struct CreationRate {
    /// What connections have between them, on the average, in nanoseconds.
    spacing: AtomicU64,
    /// When the connections so far would all have come if each had kept its distance.
    paid: Mutex<Instant>,
}

impl CreationRate {
    fn new(per_second: u32, now: Instant) -> CreationRate {
        let rate = CreationRate {
            spacing: AtomicU64::new(0),
            paid: Mutex::new(now),
        };
        rate.set(per_second);
        rate
    }

    fn set(&self, per_second: u32) {
        let spacing = Duration::from_secs(1)
            .checked_div(per_second)
            .unwrap_or(RATE_WAIT_MAX);
        let nanoseconds = u64::try_from(spacing.as_nanos()).unwrap_or(u64::MAX);
        self.spacing.store(nanoseconds, Ordering::Relaxed);
    }

    fn throttle(&self, now: Instant) -> Duration {
        let mut paid = self.paid.lock();
        let latest = now + RATE_WINDOW + RATE_WAIT_MAX;
        let spacing = Duration::from_nanos(self.spacing.load(Ordering::Relaxed));
        *paid = ((*paid).max(now) + spacing).min(latest);
        paid.duration_since(now).saturating_sub(RATE_WINDOW)
    }
}

/// A counted connection; no longer counted when dropped.
#[derive(Debug)]
pub(crate) struct ConnectionPermit {
    limits: Arc<ConnectionLimits>,
    ip: IpAddr,
    of_listener: Option<Arc<ListenerLimits>>,
}

impl ConnectionPermit {
    /// Whether places for connections are short.
    pub(crate) fn is_crowded(&self) -> bool {
        let is_full = |it: &ListenerLimits| it.open.load(Ordering::SeqCst) >= it.max.load(Ordering::SeqCst);
        self.limits.is_crowded() || self.of_listener.as_deref().is_some_and(is_full)
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut counts = self.limits.counts.lock();
        counts.all = counts.all.saturating_sub(1);
        if let Some(count) = counts.by_ip.get_mut(&self.ip) {
            *count -= 1;
            if *count == 0 {
                counts.by_ip.remove(&self.ip);
            }
        }
        drop(counts);
        if let Some(listener) = &self.of_listener {
            listener.open.fetch_sub(1, Ordering::SeqCst);
        }
        self.limits.freed.notify_waiters();
    }
}

fn address(host: &str) -> Option<IpAddr> {
    host.parse().ok().map(|ip: IpAddr| ip.to_canonical())
}

fn resolve(host: &str) -> Vec<IpAddr> {
    std::net::ToSocketAddrs::to_socket_addrs(&(host, 0))
        .map(|addresses| addresses.map(|address| address.ip().to_canonical()).collect())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits(max: usize, max_per_ip: usize) -> Arc<ConnectionLimits> {
        let allowed = Allowed {
            max,
            max_per_ip,
            overrides: HashMap::from([("127.0.0.9".parse().unwrap(), 3)]),
        };
        Arc::new(ConnectionLimits {
            allowed: ArcSwap::from_pointee(allowed),
            counts: Mutex::default(),
            freed: Notify::new(),
            rate: CreationRate::new(1, Instant::now()),
        })
    }

    #[test]
    fn an_address_has_its_own_limit() {
        let limits = limits(100, 2);
        let ip: IpAddr = "127.0.0.1".parse().unwrap();
        let mapped: IpAddr = "::ffff:127.0.0.1".parse().unwrap();
        let first = limits.take(ip).unwrap();
        let _second = limits.take(mapped).unwrap();
        assert_eq!(limits.take(ip).unwrap_err(), Refused::AddressFull(2));
        drop(first);
        assert!(limits.take(ip).is_ok());
        let more: Vec<_> = (0..4)
            .map(|_| limits.take("127.0.0.9".parse().unwrap()))
            .collect();
        assert_eq!(more.iter().filter(|taken| taken.is_ok()).count(), 3);
    }

    #[test]
    fn addresses_without_connections_take_no_memory() {
        let limits = limits(100, 0);
        for last in 1..=8 {
            let refused = limits.take(IpAddr::from([127, 0, 0, last])).unwrap_err();
            assert_eq!(refused, Refused::AddressFull(0));
        }
        drop(limits.take("127.0.0.9".parse().unwrap()).unwrap());
        assert!(limits.counts.lock().by_ip.is_empty());
    }

    #[test]
    fn places_are_short_when_few_are_left_or_the_system_gives_none() {
        let limits = limits(8, 100);
        let ip: IpAddr = "127.0.0.1".parse().unwrap();
        let mut permits: Vec<_> = (0..6).map(|_| limits.take(ip).unwrap()).collect();
        assert!(!permits[0].is_crowded());
        permits.push(limits.take(ip).unwrap());
        assert!(permits[0].is_crowded());
        permits.pop();
        assert!(!permits[0].is_crowded());
        limits.none_left();
        assert!(permits[0].is_crowded());
    }

    #[tokio::test]
    async fn a_closed_connection_makes_room_for_one_that_waits() {
        let limits = limits(1, 10);
        let permit = limits.take("127.0.0.1".parse().unwrap()).unwrap();
        let waiting = tokio::spawn({
            let limits = limits.clone();
            async move { limits.wait_for_room().await }
        });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        drop(permit);
        waiting.await.unwrap();
    }

    #[tokio::test]
    async fn other_limits_hold_for_whoever_waits_and_whoever_comes() {
        let limits = limits(1, 1);
        let ip: IpAddr = "127.0.0.1".parse().unwrap();
        let _permit = limits.take(ip).unwrap();
        let waiting = tokio::spawn({
            let limits = limits.clone();
            async move { limits.wait_for_room().await }
        });
        tokio::task::yield_now().await;
        let more = [("max.connections", "2"), ("max.connections.per.ip", "2")];
        let config = broker_config::NodeConfig::from_properties(testkit::settings(&more)).unwrap();
        limits.reconfigure(&config.network);
        waiting.await.unwrap();
        let _second = limits.take(ip).unwrap();
        assert_eq!(limits.take(ip).unwrap_err(), Refused::AddressFull(2));
    }

    #[test]
    fn a_listener_has_a_rate_of_its_own() {
        let more = [("listener.name.plaintext.max.connection.creation.rate", "0")];
        let config = NodeConfig::from_properties(testkit::settings(&more)).unwrap();
        let of_all = Arc::new(ConnectionLimits::new(&config.network));
        let waits = |at: usize| {
            !ListenerLimits::new(of_all.clone(), &config, &config.listeners[at])
                .throttle()
                .is_zero()
        };
        assert_eq!((waits(0), waits(1)), (true, false));
    }

    #[test]
    fn connections_that_come_too_fast_wait_and_none_waits_for_ever() {
        let start = Instant::now();
        let second = Duration::from_secs(1);
        let rate = CreationRate::new(5, start);
        for _ in 0..50 {
            assert_eq!(rate.throttle(start), Duration::ZERO, "the average is kept");
        }
        assert_eq!(rate.throttle(start), second / 5);
        assert_eq!(rate.throttle(start), second * 2 / 5);
        assert_eq!(rate.throttle(start + 2 * second), Duration::ZERO);
        let longest = (0..1000).map(|_| rate.throttle(start)).max();
        assert_eq!(longest, Some(RATE_WAIT_MAX));

        let unlimited = CreationRate::new(i32::MAX.unsigned_abs(), start);
        assert!((0..100_000).all(|_| unlimited.throttle(start) == Duration::ZERO));
        let none = CreationRate::new(0, start);
        none.throttle(start);
        assert_eq!(none.throttle(start), RATE_WAIT_MAX);
    }

    #[test]
    fn what_has_begun_may_be_finished_beyond_the_limit() {
        let budget = Arc::new(ByteBudget::new(Some(1000)));
        let mut share = budget.share();
        share.set(1000);
        assert!(!budget.may_begin());
        assert!(budget.may_continue());
        share.set(1250);
        assert!(!budget.may_continue());
        drop(share);
        assert!(budget.may_begin());
    }
}
