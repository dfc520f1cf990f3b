//! What the network layer has to know about an API: its versions and listeners, and when and where a request runs.

use broker_config::{ListenerUse, Versions};
use wire::Request;
use wire::api::{ApiKey, Listeners};

/// The facts about one API, stated once, in the file of its handler. ApiVersions' answer, the page of the protocol and
/// the conformance matrix come from them. Versions and listeners are Apache Kafka 4.4.0's unless this says otherwise.
#[derive(Clone, Copy, Debug)]
pub struct ApiSpec {
    /// Which API.
    pub key: ApiKey,
    /// The lowest version that ApiVersions shows, where it is not the lowest that is served.
    advertised_min: Option<i16>,
    /// The highest version that its messages have, stable or not.
    newest: i16,
    /// Whether ApiVersions shows it only on a node that has a collector of metrics.
    pub needs_collector: bool,
    /// The kind of listener on which another handler serves it.
    not_on: Option<ListenerUse>,
    /// Whether only the active controller can do it: brokers forward it.
    pub by_controller: bool,
    /// Whether the broker that is asked does a part of it first, and forwards the rest itself.
    pub has_part_of_broker: bool,
    /// When a request may start.
    pub order: Order,
    /// Whether its answer may wait for minutes, for others, with nothing left to do but to give it.
    pub parks: bool,
    /// Where the handler runs.
    pub place: Place,
}

/// When a request may start, seen from the other requests of its connection. Replies always leave in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// When every earlier request of the connection has its answer, and the next one waits likewise: what Apache Kafka
    /// does with every request (rule 150).
    Alone,
    /// While earlier requests of this kind still wait for their answers: appends happen in the order they came, but
    /// waiting for a disk does not hold up the next one.
    Pipelined,
}

/// Where a handler runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// On the network thread, unless the request is large. It must not wait for a disk, a lock held by someone who does,
    /// or another thread, nor make an answer whose size the request does not bound.
    Inline,
    /// On the network thread as long as that is fast: it writes to the page cache, which is no wait until the kernel
    /// throttles writers. Then on a request handler thread. The same holds for each step of a `Reply::of_future`.
    InlineWhileFast,
    /// On a request handler thread, where it may block, and make large answers.
    RequestHandler,
}

impl ApiSpec {
    /// An API at all its stable versions, on its listeners, one request at a time. The place has no default: where an
    /// answer may be as large as the cluster, it is none of the network threads.
    pub const fn of<R: Request>(place: Place) -> ApiSpec {
        ApiSpec {
            key: R::API_KEY,
            advertised_min: None,
            newest: R::MAX_VERSION,
            needs_collector: false,
            not_on: None,
            by_controller: false,
            has_part_of_broker: false,
            order: Order::Alone,
            parks: false,
            place,
        }
    }

    /// Another handler serves it on listeners of this kind.
    pub const fn not_on(self, role: ListenerUse) -> ApiSpec {
        ApiSpec {
            not_on: Some(role),
            ..self
        }
    }

    /// Only the active controller can do it: brokers forward it.
    pub const fn by_controller(self) -> ApiSpec {
        ApiSpec {
            by_controller: true,
            ..self
        }
    }

    /// The active controller does what the broker that is asked leaves of it: the handler runs on both, and tells them apart
    /// by the listener.
    pub const fn by_broker_and_controller(self) -> ApiSpec {
        ApiSpec {
            by_controller: true,
            has_part_of_broker: true,
            ..self
        }
    }

    /// ApiVersions shows it from a version on that is not served.
    pub const fn advertised_from(self, version: i16) -> ApiSpec {
        ApiSpec {
            advertised_min: Some(version),
            ..self
        }
    }

    /// ApiVersions shows it only on a node that has a collector of metrics.
    pub const fn advertised_with_collector(self) -> ApiSpec {
        ApiSpec {
            needs_collector: true,
            ..self
        }
    }

    /// It may start while earlier pipelined requests still wait.
    pub const fn pipelined(self) -> ApiSpec {
        ApiSpec {
            order: Order::Pipelined,
            ..self
        }
    }

    /// Its answer may wait for minutes, and is dropped when its client leaves. A step that must still be taken keeps its
    /// turn, [`super::Keeps::Turn`].
    pub const fn parking(self) -> ApiSpec {
        ApiSpec { parks: true, ..self }
    }

    /// Whether a listener of this kind serves it.
    pub fn is_on(&self, role: ListenerUse) -> bool {
        let is_in_kafka = match self.key.listeners() {
            Listeners::Broker => role == ListenerUse::Broker,
            Listeners::Controller => role == ListenerUse::Controller,
            Listeners::Both => true,
        };
        is_in_kafka && self.not_on != Some(role)
    }

    /// Whether a version is served.
    pub fn serves(&self, version: i16, versions: Versions) -> bool {
        self.key.has_version(version) || versions == Versions::Unstable && version == self.newest
    }

    /// The lowest and the highest version that ApiVersions shows.
    pub fn advertised(&self, versions: Versions) -> (i16, i16) {
        let (min, stable) = self.key.versions();
        let max = match versions {
            Versions::Stable => stable,
            Versions::Unstable => self.newest,
        };
        (self.advertised_min.unwrap_or(min), max)
    }
}
