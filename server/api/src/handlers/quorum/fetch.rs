//! `Fetch` on a controller's listener: the metadata log, for the other voters and for brokers.

use std::sync::Arc;

use broker_cluster::controller::messages::fetch;
use broker_cluster::controller::trimmed;
use broker_config::ListenerUse;
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::fetch::{FetchRequest as Request, FetchResponse as Response};

use super::ask;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct FetchMetadata;

impl Handler for FetchMetadata {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).not_on(ListenerUse::Broker);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(fetch::refused(ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let named = request.cluster_id.as_deref();
        let is_of_cluster = named.is_some_and(|named| node.member.me.is_named_by(named));
        let max_bytes = request.max_bytes;
        match fetch::asked(&node.member.me, context.api_version, request) {
            Ok(asked) => ask(node, context, asked, move |response, listener| {
                fetch::response(trimmed(response, max_bytes), listener)
            }),
            // A node of another cluster must not take our generation for one of its own.
            Err(error) if is_of_cluster => Reply::Now(fetch::refused_by(&node.member.me, error)),
            Err(error) => Reply::Now(fetch::refused(error)),
        }
    }
}
