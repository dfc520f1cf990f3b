//! `Fetch` on a controller's listener: the metadata log, for the other voters and for brokers.

use std::sync::Arc;

use model::ErrorCode;
use model::acl::Operation;
use wire::messages::fetch::{FetchRequest, FetchResponse};

use super::ask;
use crate::controller::messages::fetch;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct FetchMetadata;

impl Handler for FetchMetadata {
    type Request = FetchRequest;
    const SPEC: ApiSpec = ApiSpec::of::<FetchRequest>(Place::Inline).not_on_broker();
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: FetchRequest) -> Option<FetchResponse> {
        Some(fetch::refused(ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: FetchRequest) -> Reply<FetchResponse> {
        match fetch::asked(&node.member.me, context.api_version, request) {
            Ok(asked) => ask(node, context, asked, fetch::response),
            Err(error) => Reply::Now(fetch::refused(error)),
        }
    }
}
