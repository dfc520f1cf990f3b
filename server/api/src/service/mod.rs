//! Connects the handlers to the layers below: to listeners, and to the requests that a node sends to itself.
//! Kafka: `KafkaApis` and `ControllerApis`.

mod forward;
mod gate;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_cluster::{AnyMessage, LocalApis, LocalResponse, Unanswered};
use broker_config::ListenerUse;
use broker_network::request::{ConnectionInfo, Outcome, Request, RequestContext};
use broker_network::{SaslGate, Service};
use bytes::Bytes;

use crate::dispatch::{Api, ApiTable, Node};
use crate::handlers::APIS;
use forward::ControllerRequest;
use gate::Gate;

/// Serves the APIs of one kind of listener. Kafka: `KafkaApis` and `ControllerApis`.
pub struct ApiService {
    node: Arc<Node>,
    apis: Arc<ApiTable>,
}

impl ApiService {
    pub fn new(node: Arc<Node>, apis: &'static [Api], listeners: ListenerUse) -> ApiService {
        let apis = Arc::new(ApiTable::new(apis, listeners));
        ApiService { node, apis }
    }
}

impl Service for ApiService {
    fn connection_delay(&self, address: IpAddr) -> Option<Duration> {
        let node = &self.node;
        node.quotas.connected(&node.metadata.image().quotas, address)
    }

    fn gate(&self, connection: &ConnectionInfo) -> Option<Box<dyn SaslGate>> {
        let gate = || Box::new(Gate::new(self.node.clone(), self.apis.clone())) as _;
        connection.listener.protocol.has_sasl().then(gate)
    }

    fn parse(&self, frame: Bytes) -> Result<Request, Outcome> {
        self.apis.parse(self.node.config.network.versions, frame)
    }

    fn run(&self, request: Request, connection: &Arc<ConnectionInfo>) -> Outcome {
        let (node, apis) = (&self.node, &self.apis);
        let is_clients = connection.listener.used_by == ListenerUse::Broker;
        match request.controller_frame() {
            Some(frame) if is_clients => {
                let routed = ControllerRequest {
                    node: node.clone(),
                    apis: apis.clone(),
                    connection: connection.clone(),
                    frame,
                };
                routed.route(request)
            }
            _ => apis.run_here(node, request, connection),
        }
    }
}

impl LocalApis for Node {
    fn call(self: Arc<Self>, context: RequestContext, request: AnyMessage) -> LocalResponse {
        match APIS.iter().find(|api| api.spec.key == context.api_key) {
            Some(api) => (api.call)(self, context, request),
            None => {
                Box::pin(async { Err(Unanswered::Failed("this node does not serve the API".to_owned())) })
            }
        }
    }
}
