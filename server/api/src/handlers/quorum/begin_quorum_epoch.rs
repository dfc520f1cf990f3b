//! `BeginQuorumEpoch`: a node says that it leads the quorum.

use std::sync::Arc;

use broker_cluster::controller::messages::epochs;
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::begin_quorum_epoch::{
    BeginQuorumEpochRequest as Request, BeginQuorumEpochResponse as Response,
};

use super::ask;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct BeginQuorumEpoch;

impl Handler for BeginQuorumEpoch {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(epochs::begin_refused(ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        match epochs::begin_asked(&node.member.me, request) {
            Ok(asked) => ask(node, context, asked, |response, listener| {
                epochs::begin_response(&response, listener)
            }),
            Err(error) => Reply::Now(epochs::begin_refused(error)),
        }
    }
}
