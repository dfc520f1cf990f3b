//! `UnregisterController`: a controller that will not come back is forgotten.

use std::sync::Arc;

use controller::{UnregisterControllerError, unregister_controller};
use model::acl::Operation;
use model::{BrokerId, ErrorCode};
use wire::messages::unregister_controller::{
    UnregisterControllerRequest as Request, UnregisterControllerResponse as Response,
};

use super::outcome;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::CLUSTER_REFUSED;

/// The handler.
pub struct UnregisterController;

impl Handler for UnregisterController {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response {
            throttle_time_ms: 0,
            error_code: ErrorCode::ClusterAuthorizationFailed.code(),
            error_message: Some(CLUSTER_REFUSED.into()),
        })
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let (id, active) = (BrokerId(request.controller_id), node.config.node_id);
        let decided = node
            .controller
            .ask_for_client(move |context, _, _| unregister_controller(context, id, active));
        Reply::after(decided, Keeps::Bytes(0), move |reply| {
            let (error, message) = match outcome(reply, UnregisterControllerError::code) {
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
