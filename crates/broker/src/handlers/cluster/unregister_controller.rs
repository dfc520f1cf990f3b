//! `UnregisterController`: a controller that will not come back is forgotten.

use std::sync::Arc;

use controller::unregister_controller;
use model::BrokerId;
use model::acl::Operation;
use wire::messages::unregister_controller::{
    UnregisterControllerRequest as Request, UnregisterControllerResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::outcome;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct UnregisterController;

impl Handler for UnregisterController {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let (id, active) = (BrokerId(request.controller_id), node.config.node_id);
        let decided = node
            .controller
            .ask_for_client(move |context, _, _| unregister_controller(context, id, active));
        Reply::after(decided, Keeps::Bytes(0), |reply| {
            Reply::Now(Response::telling(outcome(reply)))
        })
    }
}
