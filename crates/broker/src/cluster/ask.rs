//! Asking the active controller or a broker, wherever it is: this process, by a call, or another, by the network.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::atomic::AtomicI64;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use model::BrokerId;
use wire::Request;

use crate::config::ListenerUse;
use crate::dispatch::{
    ANONYMOUS, ConnectionInfo, Handler, ListenerInfo, Node, Proof, Reply, RequestContext, admit,
};
use crate::peers::{Address, Lane};

/// Why the controller gave no answer. What was asked may have been done all the same.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unanswered {
    /// Nobody leads the quorum, as far as this node knows.
    #[error("no active controller is known")]
    NoController,
    /// No such broker serves, as far as this node knows.
    #[error("broker {0} is offline")]
    NoBroker(BrokerId),
    /// It did not answer.
    #[error("request failed: {0}")]
    Failed(String),
}

/// Asks the active controller. `build` gets the version that both sides speak.
pub(crate) async fn ask_controller<H: Handler>(
    node: &Arc<Node>,
    timeout: Duration,
    build: impl FnOnce(i16) -> H::Request + Send + 'static,
) -> Result<<H::Request as Request>::Response, Unanswered>
where
    H::Request: Send,
{
    let mut standing = node.controller.standing().clone();
    let asked = standing.borrow().leader.as_ref().map(|leader| leader.id);
    // Also a moment before it decides: by the network this node would be a stranger to itself.
    if node.controller.is_active() || asked == Some(node.config.node_id) {
        return ask_here::<H>(node, build).await;
    }
    let address = controller_address(node).ok_or(Unanswered::NoController)?;
    // One that has fallen silent closes no connection, and its successor gives a broker only so long to be heard.
    let replaced = async {
        let another =
            standing.wait_for(|now| now.leader.as_ref().is_some_and(|leader| Some(leader.id) != asked));
        another.await.is_ok()
    };
    tokio::select! {
        biased;
        answer = ask_there(node, &address, Lane::Control, timeout, build) => answer,
        true = replaced => Err(Unanswered::Failed("the active controller changed".to_owned())),
    }
}

/// Asks a broker: this one by a call.
pub(crate) async fn ask_broker<H: Handler>(
    node: &Arc<Node>,
    broker: BrokerId,
    lane: Lane,
    timeout: Duration,
    build: impl FnOnce(i16) -> H::Request + Send + 'static,
) -> Result<<H::Request as Request>::Response, Unanswered>
where
    H::Request: Send,
{
    if broker == node.config.node_id {
        return ask_here::<H>(node, build).await;
    }
    let address = {
        let image = node.metadata.image();
        let broker = image.cluster.broker(broker).filter(|broker| broker.is_active());
        let endpoint = broker.and_then(|broker| broker.endpoint(&node.config.inter_broker_listener));
        endpoint.map(|endpoint| Address {
            host: endpoint.host.to_string(),
            port: endpoint.port,
        })
    };
    let address = address.ok_or(Unanswered::NoBroker(broker))?;
    ask_there(node, &address, lane, timeout, build).await
}

async fn ask_there<R: Request<Response: Send> + Send + 'static>(
    node: &Node,
    address: &Address,
    lane: Lane,
    timeout: Duration,
    build: impl FnOnce(i16) -> R + Send + 'static,
) -> Result<R::Response, Unanswered> {
    let answer = node.peers.answer(address, lane, timeout, build).await;
    answer.map_err(|error| Unanswered::Failed(error.to_string()))
}

/// Where the leader of the quorum listens.
pub(super) fn controller_address(node: &Node) -> Option<Address> {
    let standing = node.controller.standing().borrow();
    node.member.address_of(standing.leader.as_ref()?)
}

async fn ask_here<H: Handler>(
    node: &Arc<Node>,
    build: impl FnOnce(i16) -> H::Request,
) -> Result<<H::Request as Request>::Response, Unanswered> {
    let (_, version) = H::SPEC.key.versions();
    let here = SocketAddr::from(([127, 0, 0, 1], 0));
    let context = RequestContext {
        api_key: H::SPEC.key,
        api_version: version,
        correlation_id: 0,
        client_id: None,
        connection: on_controller(node, 0, here, ANONYMOUS.into(), Proof::ThisNode),
    };
    answer_here::<H>(node, &context, build(version)).await
}

/// A connection as it would have come in on the listener of this node's controller.
pub(super) fn on_controller(
    node: &Node,
    id: u64,
    peer: SocketAddr,
    principal: Arc<str>,
    proof: Proof,
) -> Arc<ConnectionInfo> {
    Arc::new(ConnectionInfo {
        id,
        peer,
        listener: Arc::new(ListenerInfo {
            name: node.member.listener.clone(),
            used_by: ListenerUse::Controller,
            protocol: security::SecurityProtocol::Plaintext,
            address: SocketAddr::from(([127, 0, 0, 1], 0)),
        }),
        principal,
        proof,
        software: OnceLock::new(),
        muted_until_ms: AtomicI64::default(),
        lacks_idempotence: false.into(),
        at_end: OnceLock::new(),
    })
}

/// Has the handler here answer.
pub(super) async fn answer_here<H: Handler>(
    node: &Arc<Node>,
    context: &RequestContext,
    request: H::Request,
) -> Result<<H::Request as Request>::Response, Unanswered> {
    let mut reply = admit::<H>(node, context, request);
    loop {
        reply = match reply {
            Reply::Now(response) => return Ok(response),
            Reply::Later { mut answer, .. } => poll_fn(|context| answer.poll(context)).await,
            Reply::Blocking(work) => work(),
            Reply::None => {
                return Err(Unanswered::Failed("the request produced no response".to_owned()));
            }
            Reply::Close(reason) => return Err(Unanswered::Failed(reason.to_owned())),
        }
    }
}
