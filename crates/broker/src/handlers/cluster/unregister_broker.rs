//! `UnregisterBroker` (KIP-631): a broker that will not come back is forgotten.

use std::sync::Arc;

use controller::{BrokerError, unregister_broker};
use model::acl::Operation;
use model::{BrokerId, ErrorCode};
use wire::messages::unregister_broker::{
    UnregisterBrokerRequest as Request, UnregisterBrokerResponse as Response,
};

use super::outcome;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::CLUSTER_REFUSED;

/// The handler.
pub struct UnregisterBroker;

impl Handler for UnregisterBroker {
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
        let id = BrokerId(request.broker_id);
        let decided = node
            .controller
            .ask_for_client(move |context, sessions, _| unregister_broker(context, sessions, id));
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
