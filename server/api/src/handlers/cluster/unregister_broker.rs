//! `UnregisterBroker` (KIP-631): a broker that will not come back is forgotten.

use std::sync::Arc;

use controller::unregister_broker;
use model::BrokerId;
use model::acl::Operation;
use wire::messages::unregister_broker::{
    UnregisterBrokerRequest as Request, UnregisterBrokerResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::outcome;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct UnregisterBroker;

impl Handler for UnregisterBroker {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let id = BrokerId(request.broker_id);
        let decided = node
            .controller
            .ask_for_client(move |context, sessions, _| unregister_broker(context, sessions, id));
        Reply::after(decided, Keeps::Bytes(0), |reply| {
            Reply::Now(Response::telling(outcome(reply)))
        })
    }
}
