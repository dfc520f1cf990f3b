//! `EndQuorumEpoch`: a node says that it leads the quorum no more, and who should.

use std::sync::Arc;

use broker_cluster::controller::messages::epochs;
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::end_quorum_epoch::{
    EndQuorumEpochRequest as Request, EndQuorumEpochResponse as Response,
};

use super::ask;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct EndQuorumEpoch;

impl Handler for EndQuorumEpoch {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(epochs::end_refused(ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        match epochs::end_asked(&node.member.me, request) {
            Ok(asked) => ask(node, context, asked, |response, listener| {
                epochs::end_response(&response, listener)
            }),
            Err(error) => Reply::Now(epochs::end_refused(error)),
        }
    }
}
