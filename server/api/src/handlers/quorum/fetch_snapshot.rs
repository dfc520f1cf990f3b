//! `FetchSnapshot`: a part of a snapshot, for a node that lags behind the log's beginning.

use std::sync::Arc;

use broker_cluster::controller::messages::fetch_snapshot;
use broker_cluster::controller::trimmed;
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::fetch_snapshot::{FetchSnapshotRequest as Request, FetchSnapshotResponse as Response};

use super::ask;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct FetchSnapshot;

impl Handler for FetchSnapshot {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(fetch_snapshot::refused(ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let max_bytes = request.max_bytes;
        match fetch_snapshot::asked(&node.member.me, request) {
            Ok((asked, snapshot)) => ask(node, context, asked, move |response, listener| {
                fetch_snapshot::response(trimmed(response, max_bytes), snapshot, listener)
            }),
            Err(error) => Reply::Now(fetch_snapshot::refused(error)),
        }
    }
}
