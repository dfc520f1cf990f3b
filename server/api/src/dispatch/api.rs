//! What a handler is, and what it says about its API.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use broker_network::quotas::Charge;
use broker_network::request::{ApiSpec, Keeps, RequestContext};
use model::acl::{Operation, ResourceType};
use tokio::sync::oneshot;
use wire::Request;
use wire::api::ApiKey;

use super::node::Node;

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
    type Request: Request<Response: Send + 'static> + Send + 'static;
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

    /// Whether asking it runs more of the handler, rather than only making the answer. That has the handler's [`super::Place`] too,
    /// where it is one that writes.
    fn takes_steps(&self) -> bool {
        false
    }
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
    /// Waits for a future, on the connection's thread. It may append only where its handler is [`super::Place::InlineWhileFast`].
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
