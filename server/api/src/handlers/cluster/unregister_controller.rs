//! `UnregisterController`: a controller that will not come back is forgotten. A voter is not: its registration keeps
//! feature levels within what it supports (KAFKA-20865).

use std::sync::Arc;

use broker_cluster::metadata::ControllerError;
use controller::unregister_controller;
use model::acl::Operation;
use model::{BrokerId, ErrorCode};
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
        let (node, id) = (node.clone(), BrokerId(request.controller_id));
        let done = async move { Reply::Now(Response::telling(unregister(&node, id).await)) };
        Reply::of_future(done, Keeps::Bytes(0))
    }
}

async fn unregister(node: &Node, id: BrokerId) -> Result<(), Refusal> {
    // Only the leader's voter set is current; any other node responds NOT_CONTROLLER below.
    let is_voter = node.controller.look(move |quorum| {
        let raft = quorum.raft();
        raft.is_leader() && raft.voters().latest().get(id).is_some()
    });
    if is_voter.await == Ok(true) {
        let why = format!(
            "controller {id} is a voter: remove it from the quorum first (`gracchus quorum remove {id}`)"
        );
        return Err(Refusal::new(ErrorCode::InvalidRequest, why));
    }
    let active = node.config.node_id;
    let decided = node
        .controller
        .ask_for_client(move |context, _, _| unregister_controller(context, id, active));
    outcome(decided.await.unwrap_or(Err(ControllerError::Stopped)))
}
