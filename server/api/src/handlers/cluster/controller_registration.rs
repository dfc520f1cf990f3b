//! `ControllerRegistration` (KIP-919): a controller says where it listens and what it can work with.

use std::sync::Arc;

use controller::{ControllerRegistration as Registration, register_controller};
use metadata::image::{Endpoint, read_features};
use model::acl::Operation;
use wire::messages::controller_registration::{
    ControllerRegistrationRequest as Request, ControllerRegistrationResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::outcome;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct ControllerRegistration;

impl Handler for ControllerRegistration {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let registration = registration(&request);
        let decided = node
            .controller
            .ask_for_node(move |context, _, _| register_controller(context, &registration));
        Reply::after(decided, Keeps::Bytes(0), |reply| {
            Reply::Now(Response::telling(outcome(reply)))
        })
    }
}

fn registration(request: &Request) -> Registration {
    Registration {
        id: request.controller_id,
        incarnation_id: request.incarnation_id,
        endpoints: request.listeners.iter().map(Endpoint::from).collect(),
        features: read_features(&request.features),
    }
}
