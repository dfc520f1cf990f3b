//! `ControllerRegistration` (KIP-919): a controller says where it listens and what it can work with.

use std::sync::Arc;

use controller::{BrokerError, ControllerRegistration as Registration, register_controller};
use metadata::image::{Endpoint, LevelRange};
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::controller_registration::{
    ControllerRegistrationRequest as Request, ControllerRegistrationResponse as Response,
};

use super::outcome;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::CLUSTER_REFUSED;

/// The handler.
pub struct ControllerRegistration;

impl Handler for ControllerRegistration {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response {
            throttle_time_ms: 0,
            error_code: ErrorCode::ClusterAuthorizationFailed.code(),
            error_message: Some(CLUSTER_REFUSED.into()),
        })
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let registration = registration(&request);
        let decided = node
            .controller
            .ask_for_node(move |context, _, _| register_controller(context, &registration));
        Reply::after(decided, Keeps::Bytes(0), move |reply| {
            let (error, message) = match outcome(reply, BrokerError::code) {
                Ok(()) => (ErrorCode::None, None),
                Err((error, message)) => (error, Some(message)),
            };
            Reply::Now(Response {
                throttle_time_ms: 0,
                error_code: error.code(),
                error_message: message.map(Into::into),
            })
        })
    }
}

fn registration(request: &Request) -> Registration {
    let endpoints = request.listeners.iter().map(|listener| Endpoint {
        name: Arc::from(&*listener.name),
        host: Arc::from(&*listener.host),
        port: listener.port,
        security_protocol: listener.security_protocol,
    });
    let features = request.features.iter().map(|feature| {
        let range = LevelRange {
            min: feature.min_supported_version,
            max: feature.max_supported_version,
        };
        (Arc::from(&*feature.name), range)
    });
    Registration {
        id: request.controller_id,
        incarnation_id: request.incarnation_id,
        endpoints: endpoints.collect(),
        features: features.collect(),
    }
}
