//! What a handler is, and what it says about its API.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use model::acl::{Operation, ResourceType};
use tokio::sync::oneshot;
use wire::Request;
use wire::api::{ApiKey, Listeners};

use super::context::RequestContext;
use super::node::Node;
use crate::config::ListenerUse;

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

/// Which versions a node serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versions {
    /// Those that will not change.
    Stable,
    /// Also those that may: `unstable.api.versions.enable`.
    Unstable,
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
    /// throttles writers. Then on a request handler thread. The same holds for each step of a [`Reply::of_future`].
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
    /// turn, [`Keeps::Turn`].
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

/// Who may use an API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Whoever has a connection.
    Open,
    /// Who may do this to the cluster. Others get [`Handler::refusal`], and the handler does not run.
    Cluster(Operation),
    /// The handler asks [`super::Rights`] for each resource that a request names or its answer would: for these.
    Each(&'static [(Operation, ResourceType)]),
}

/// The code of one API: translates a request to what the cores understand, and their answer back.
pub trait Handler: 'static {
    /// The request; its response goes with it.
    type Request: Request<Response: Send + 'static>;
    /// The facts.
    const SPEC: ApiSpec;
    /// Who may use it. There is no default: nothing is open by oversight.
    const ACCESS: Access;

    /// The answer to whom [`Access::Cluster`] keeps out; without one the connection is closed.
    fn refusal(_request: Self::Request) -> Option<<Self::Request as Request>::Response> {
        None
    }

    /// What quotas charge for a request.
    fn charge(_request: &Self::Request) -> Charge {
        match Self::SPEC.key {
            // What brokers ask of each other.
            ApiKey::WriteTxnMarkers
            | ApiKey::InitializeShareGroupState
            | ApiKey::ReadShareGroupState
            | ApiKey::ReadShareGroupStateSummary
            | ApiKey::WriteShareGroupState
            | ApiKey::DeleteShareGroupState => Charge::Exempt,
            _ => Charge::Time,
        }
    }

    /// Answers one request. `context.api_version` is one that [`ApiSpec`] serves.
    fn handle(
        node: &Arc<Node>,
        context: &RequestContext,
        request: Self::Request,
    ) -> Reply<<Self::Request as Request>::Response>;
}

/// An answer that is not there yet. It is dropped when nobody waits for it any more: then it lets go of what it holds.
pub trait Awaited<R>: Send {
    /// Ready with what became of it, or with how it goes on. Until then `context` is woken once it is worth asking
    /// again. Called on the thread of the connection: whoever has what is missing only wakes, so that a fault in making
    /// the answer ends this connection and nothing else.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Reply<R>>;

    /// Whether asking it runs more of the handler, rather than only making the answer. That has the handler's [`Place`] too,
    /// where it is one that writes.
    fn takes_steps(&self) -> bool {
        false
    }
}

/// What an answer that is not there yet still holds of its request, for the budget of requests' bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeps {
    /// Slices of it, and with them the whole.
    Request,
    /// All of it, and its turn: no request of its connection starts before there is one more step.
    Turn,
    /// Nothing; what it has instead takes so many bytes.
    Bytes(usize),
}

/// What a handler gives back.
pub enum Reply<R> {
    /// The answer.
    Now(R),
    /// The answer will come.
    Later {
        /// It.
        answer: Box<dyn Awaited<R>>,
        /// What it holds meanwhile.
        keeps: Keeps,
    },
    /// The rest may block, or take long: a request handler thread runs it.
    Blocking(Box<dyn FnOnce() -> Reply<R> + Send>),
    /// The client expects no answer (acks=0).
    None,
    /// The connection is to be closed, with why.
    Close(&'static str),
}

impl<R> Reply<R> {
    /// Hands `work`, which may block or take long, to a request handler thread.
    pub fn blocking(work: impl FnOnce() -> R + Send + 'static) -> Reply<R> {
        Reply::Blocking(Box::new(move || Reply::Now(work())))
    }

    /// Waits for what comes through a channel, and goes on with that on the connection's thread. When the sender is
    /// dropped without a word, the connection is closed.
    pub fn after<T: Send + 'static>(
        receiver: oneshot::Receiver<T>,
        keeps: Keeps,
        then: impl FnOnce(T) -> Reply<R> + Send + 'static,
    ) -> Reply<R> {
        let answer = Box::new(After {
            receiver,
            then: Some(then),
        });
        Reply::Later { answer, keeps }
    }
}

impl<R: Send + 'static> Reply<R> {
    /// Waits for a future, on the connection's thread. It may append only where its handler is [`Place::InlineWhileFast`].
    pub fn of_future(future: impl Future<Output = Reply<R>> + Send + 'static, keeps: Keeps) -> Reply<R> {
        let answer = Box::new(OfFuture(Box::pin(future)));
        Reply::Later { answer, keeps }
    }
}

struct OfFuture<R>(Pin<Box<dyn Future<Output = Reply<R>> + Send>>);

impl<R> Awaited<R> for OfFuture<R> {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Reply<R>> {
        self.0.as_mut().poll(context)
    }

    fn takes_steps(&self) -> bool {
        true
    }
}

struct After<T, F> {
    receiver: oneshot::Receiver<T>,
    then: Option<F>,
}

impl<R, T: Send, F: FnOnce(T) -> Reply<R> + Send> Awaited<R> for After<T, F> {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Reply<R>> {
        let came = ready!(Pin::new(&mut self.receiver).poll(context)).ok();
        Poll::Ready(match came.zip(self.then.take()) {
            Some((came, then)) => then(came),
            None => Reply::Close("the request was dropped without a response"),
        })
    }
}
