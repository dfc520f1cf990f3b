//! What clients may use of a broker, and for how long one that used more is not listened to.
//!
//! An answer leaves at once and says how long its client has to wait (KIP-219); its connection is not read meanwhile, for
//! those that do not care. A fetch is cut to its quota before it reads, where Apache Kafka reads and then holds back.

mod pace;
mod rules;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_config::QuotasConfig;
use broker_runtime::clock::steady_ms;
use metadata::Image;
use metadata::image::ClientQuotas;

use crate::request::RequestContext;
use pace::Paces;
use rules::{Client, Limit};

/// The longest that a connection beyond its quota is kept waiting.
pub(crate) const CONNECTION_WAIT_MAX: Duration = Duration::from_secs(1);

/// What is bounded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Resource {
    /// Bytes produced.
    Produced,
    /// Bytes fetched.
    Fetched,
    /// Time of threads.
    Time,
    /// Partitions made and deleted.
    Mutations,
    /// New connections.
    Connections,
}

impl Resource {
    fn key(self) -> &'static str {
        match self {
            Resource::Produced => "producer_byte_rate",
            Resource::Fetched => "consumer_byte_rate",
            Resource::Time => "request_percentage",
            Resource::Mutations => "controller_mutation_rate",
            Resource::Connections => "connection_creation_rate",
        }
    }
}

/// A client that asked for changes of the cluster more often than it may.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("controller_mutation_rate quota exceeded; retry in {0} ms")]
pub struct Exhausted(pub i32);

/// How fast everybody has been.
#[derive(Debug)]
pub struct Quotas {
    window_ms: i64,
    controller_window_ms: i64,
    paces: Arc<Paces>,
}

/// Where the changes that one client makes to the cluster are noted.
#[derive(Clone, Debug)]
pub struct Mutations {
    paces: Arc<Paces>,
    limit: Option<Limit>,
    window_ms: i64,
}

impl Mutations {
    /// Takes note of partitions that were made or deleted.
    pub fn add(&self, partitions: usize) {
        self.pay(partitions as f64);
    }

    /// For how long the client has to wait before it changes more, in milliseconds.
    pub fn owed_ms(&self) -> i32 {
        i32::try_from(self.pay(0.0)).unwrap_or(i32::MAX)
    }

    fn pay(&self, amount: f64) -> i64 {
        let pay = |limit| self.paces.pay(limit, self.window_ms, amount, steady_ms());
        self.limit.as_ref().map_or(0, pay)
    }
}

impl Quotas {
    pub fn new(config: &QuotasConfig) -> Quotas {
        Quotas {
            window_ms: config.window_ms,
            controller_window_ms: config.controller_window_ms,
            paces: Arc::default(),
        }
    }

    /// Takes note of records as they come: until their answer leaves, a connection could send many times its quota. For how
    /// long the client has to wait, in milliseconds.
    pub fn produced(&self, image: &Image, context: &RequestContext, bytes: usize) -> i32 {
        self.spend(image, Resource::Produced, &Client::of(context), bytes as f64)
    }

    /// Takes note of what an answered request has used. For how long its client has to wait, in milliseconds.
    pub fn charge(&self, image: &Image, context: &RequestContext, used: &Used) -> i32 {
        let client = Client::of(context);
        let bytes = match used.charge {
            Charge::Exempt => return 0,
            Charge::Time => 0,
            Charge::Produced => self.produced(image, context, 0),
            Charge::Fetched => self.spend(image, Resource::Fetched, &client, used.answer_bytes as f64),
        };
        // A percentage of one thread.
        let time = self.spend(image, Resource::Time, &client, used.time.as_secs_f64() * 100.0);
        // A request that took long is over: nobody waits longer for it than a second.
        bytes.max(time.min(1_000))
    }

    /// The bytes that a consumer with a quota may fetch at once: a window's worth, so that its wait ends before its requests
    /// time out. Nothing while it owes more than that, or each new connection would be served in full. A smaller debt does not
    /// count: consumers that share a quota would keep each other from it with their empty answers.
    pub fn fetch_allowance(&self, image: &Image, context: &RequestContext) -> Option<i32> {
        if image.quotas.is_empty() {
            return None;
        }
        let limit = rules::of_client(&image.quotas, Resource::Fetched, &Client::of(context))?;
        if i64::from(self.pay(&limit, self.window_ms, 0.0)) > self.window_ms {
            return Some(0);
        }
        Some(((limit.a_second * self.window_ms as f64 / 1000.0) as i32).max(1))
    }

    /// The account of a client's changes to the cluster.
    pub fn mutations(&self, image: &Image, context: &RequestContext) -> Mutations {
        Mutations {
            paces: Arc::clone(&self.paces),
            limit: rules::of_client(&image.quotas, Resource::Mutations, &Client::of(context)),
            window_ms: self.controller_window_ms,
        }
    }

    /// For how long a new connection from an address waits before it is served; `None` for one that would have to wait longer
    /// than `CONNECTION_WAIT_MAX`, and is closed after that (KIP-612).
    pub fn connected(&self, quotas: &ClientQuotas, ip: IpAddr) -> Option<Duration> {
        if quotas.is_empty() {
            return Some(Duration::ZERO);
        }
        rules::of_address(quotas, ip).map_or(Some(Duration::ZERO), |limit| self.admit(&limit))
    }

    fn admit(&self, limit: &Limit) -> Option<Duration> {
        let wait_ms = self.pay(limit, self.window_ms, 1.0);
        let wait = Duration::from_millis(u64::from(wait_ms.unsigned_abs()));
        if wait <= CONNECTION_WAIT_MAX {
            return Some(wait);
        }
        // Or clients that keep trying would never get in.
        self.pay(limit, self.window_ms, -1.0);
        None
    }

    fn spend(&self, image: &Image, resource: Resource, client: &Client<'_>, amount: f64) -> i32 {
        let limit = rules::of_client(&image.quotas, resource, client);
        limit.map_or(0, |limit| self.pay(&limit, self.window_ms, amount))
    }

    fn pay(&self, limit: &Limit, window_ms: i64, amount: f64) -> i32 {
        let owed_ms = self.paces.pay(limit, window_ms, amount, steady_ms());
        i32::try_from(owed_ms).unwrap_or(i32::MAX)
    }
}

/// What a request has used.
#[derive(Clone, Copy, Debug)]
pub struct Used {
    pub charge: Charge,
    pub answer_bytes: usize,
    /// Of threads of this broker.
    pub time: Duration,
}

/// What a request is charged for, beside the time it takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Charge {
    /// Nothing: another node asks.
    Exempt,
    /// Its time alone.
    Time,
    /// Its own bytes.
    Produced,
    /// The bytes of its answer.
    Fetched,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_that_are_refused_keep_no_later_one_out() {
        let quotas = Quotas {
            window_ms: 1_000,
            controller_window_ms: 1_000,
            paces: Arc::default(),
        };
        let limit = Limit {
            holder: rules::Holder {
                resource: Resource::Connections,
                names: [None, None],
            },
            a_second: 1.0,
        };
        let served = (0..10_000).filter_map(|_| quotas.admit(&limit)).count();
        assert!((2..1_000).contains(&served), "{served}");
        assert!(quotas.pay(&limit, 1_000, 0.0) <= 1_001);
    }
}
