//! Sends a request to the active controller or to a broker: by a call if that is this node, or else over the network.
//!
//! Kafka: `NodeToControllerChannelManager` and `InterBrokerSendThread`.

use std::any::Any;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use broker_config::{ANONYMOUS, ListenerUse, NodeConfig};
use broker_network::peers::{Address, Lane, Peers};
use broker_network::request::{ConnectionInfo, ListenerInfo, Proof, RequestContext};
use model::BrokerId;
use wire::Request;

use crate::controller::{Controller, ControllerThread, QuorumMember};
use crate::metadata::MetadataCache;

/// Why the controller gave no answer. What was asked may have been done all the same.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unanswered {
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

/// A request or a response. The API key of its context determines its type.
pub type AnyMessage = Box<dyn Any + Send>;

/// The response of a handler on this node.
pub type LocalResponse = Pin<Box<dyn Future<Output = Result<AnyMessage, Unanswered>> + Send>>;

/// The handlers of this node, which are in a higher layer.
pub trait LocalApis: Send + Sync {
    /// Authorizes and handles a request. Whoever polls the result runs the handler, including its blocking steps.
    fn call(self: Arc<Self>, context: RequestContext, request: AnyMessage) -> LocalResponse;
}

/// Sends this node's own requests.
pub struct ClusterClient {
    /// The configuration at startup.
    pub config: Arc<NodeConfig>,
    pub metadata: Arc<MetadataCache>,
    pub(super) controller: Controller,
    member: QuorumMember,
    pub(super) peers: Arc<Peers>,
    local: Weak<dyn LocalApis>,
}

impl ClusterClient {
    pub fn new(
        config: Arc<NodeConfig>,
        controller: &ControllerThread,
        peers: Arc<Peers>,
        local: Weak<dyn LocalApis>,
    ) -> ClusterClient {
        ClusterClient {
            config,
            metadata: controller.metadata.clone(),
            controller: controller.controller.clone(),
            member: controller.member.clone(),
            peers,
            local,
        }
    }

    /// Sends a request to the active controller. `build` gets the version that both sides support.
    pub async fn ask_controller<R: Request<Response: Send> + Send + 'static>(
        &self,
        timeout: Duration,
        build: impl FnOnce(i16) -> R + Send + 'static,
    ) -> Result<R::Response, Unanswered> {
        let mut standing = self.controller.standing().clone();
        let asked = standing.borrow().leader.as_ref().map(|leader| leader.id);
        // Also just before it becomes active: over the network this node would have to authenticate to itself.
        if self.controller.is_active() || asked == Some(self.config.node_id) {
            return self.ask_here(build).await;
        }
        let address = self.controller_address().ok_or(Unanswered::NoController)?;
        // A controller that hangs closes no connection, and its successor soon fences a broker that it does not hear from.
        let replaced = async {
            let another =
                standing.wait_for(|now| now.leader.as_ref().is_some_and(|leader| Some(leader.id) != asked));
            another.await.is_ok()
        };
        tokio::select! {
            biased;
            response = self.ask_there(&address, Lane::Control, timeout, build) => response,
            true = replaced => Err(Unanswered::Failed("the active controller changed".to_owned())),
        }
    }

    /// Sends a request to a broker, which may be this one.
    pub async fn ask_broker<R: Request<Response: Send> + Send + 'static>(
        &self,
        broker: BrokerId,
        lane: Lane,
        timeout: Duration,
        build: impl FnOnce(i16) -> R + Send + 'static,
    ) -> Result<R::Response, Unanswered> {
        if broker == self.config.node_id {
            return self.ask_here(build).await;
        }
        let address = {
            let image = self.metadata.image();
            let broker = image.cluster.broker(broker).filter(|broker| broker.is_active());
            let endpoint = broker.and_then(|broker| broker.endpoint(&self.config.inter_broker_listener));
            endpoint.map(|endpoint| Address {
                host: endpoint.host.to_string(),
                port: endpoint.port,
            })
        };
        let address = address.ok_or(Unanswered::NoBroker(broker))?;
        self.ask_there(&address, lane, timeout, build).await
    }

    async fn ask_there<R: Request<Response: Send> + Send + 'static>(
        &self,
        address: &Address,
        lane: Lane,
        timeout: Duration,
        build: impl FnOnce(i16) -> R + Send + 'static,
    ) -> Result<R::Response, Unanswered> {
        let response = self.peers.answer(address, lane, timeout, build).await;
        response.map_err(|error| Unanswered::Failed(error.to_string()))
    }

    /// The address of the quorum's leader.
    pub(super) fn controller_address(&self) -> Option<Address> {
        let standing = self.controller.standing().borrow();
        self.member.address_of(standing.leader.as_ref()?)
    }

    async fn ask_here<R: Request + Send + 'static>(
        &self,
        build: impl FnOnce(i16) -> R,
    ) -> Result<R::Response, Unanswered> {
        let (_, version) = R::API_KEY.versions();
        let here = SocketAddr::from(([127, 0, 0, 1], 0));
        let context = RequestContext {
            api_key: R::API_KEY,
            api_version: version,
            correlation_id: 0,
            client_id: None,
            connection: self.on_controller(0, here, ANONYMOUS.into(), Proof::ThisNode),
        };
        self.call(context, build(version)).await
    }

    /// A connection as if it had come in on this node's controller listener.
    pub(super) fn on_controller(
        &self,
        id: u64,
        peer: SocketAddr,
        principal: Arc<str>,
        proof: Proof,
    ) -> Arc<ConnectionInfo> {
        let listener = ListenerInfo {
            name: self.member.listener.clone(),
            used_by: ListenerUse::Controller,
            protocol: security::SecurityProtocol::Plaintext,
            address: SocketAddr::from(([127, 0, 0, 1], 0)),
        };
        Arc::new(ConnectionInfo {
            principal,
            proof,
            ..ConnectionInfo::new(id, peer, Arc::new(listener))
        })
    }

    /// Runs this node's handler. `context` must have the API key of `R`.
    pub(super) async fn call<R: Request + Send + 'static>(
        &self,
        context: RequestContext,
        request: R,
    ) -> Result<R::Response, Unanswered> {
        let stopped = || Unanswered::Failed("the node is shutting down".to_owned());
        let local = self.local.upgrade().ok_or_else(stopped)?;
        let response = local.call(context, Box::new(request)).await?;
        Ok(*response.downcast().expect("an API key has one response type"))
    }
}
