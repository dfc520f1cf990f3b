//! `EndQuorumEpoch`: a node says that it leads the quorum no more, and who should.

use std::sync::Arc;

use model::ErrorCode;
use model::acl::Operation;
use wire::messages::end_quorum_epoch::{EndQuorumEpochRequest, EndQuorumEpochResponse};

use super::ask;
use crate::controller::messages::epochs;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct EndQuorumEpoch;

impl Handler for EndQuorumEpoch {
    type Request = EndQuorumEpochRequest;
    const SPEC: ApiSpec = ApiSpec::of::<EndQuorumEpochRequest>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: EndQuorumEpochRequest) -> Option<EndQuorumEpochResponse> {
        Some(epochs::end_refused(ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(
        node: &Arc<Node>,
        context: &RequestContext,
        request: EndQuorumEpochRequest,
    ) -> Reply<EndQuorumEpochResponse> {
        match epochs::end_asked(&node.member.me, request) {
            Ok(asked) => ask(node, context, asked, |response, listener| {
                epochs::end_response(&response, listener)
            }),
            Err(error) => Reply::Now(epochs::end_refused(error)),
        }
    }
}
