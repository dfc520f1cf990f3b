//! `Vote`: a node asks for this one's vote, or whether it would get it (v2, KIP-996).

use std::sync::Arc;

use broker_cluster::controller::messages::vote;
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::vote::{VoteRequest as Request, VoteResponse as Response};

use super::ask;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct Vote;

impl Handler for Vote {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(vote::refused(ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        match vote::asked(&node.member.me, request) {
            Ok(asked) => ask(node, context, asked, |response, listener| {
                vote::response(&response, listener)
            }),
            Err(error) => Reply::Now(vote::refused(error)),
        }
    }
}
