//! `DeleteShareGroupState` (KIP-932): a group's coordinator has share partitions forgotten. That there are none is no error.

use std::sync::Arc;

use broker_coordinators::Told;
use coordinator::{PartitionId, ShareState, StateRequest};
use model::acl::Operation;
use wire::messages::delete_share_group_state::{
    DeleteShareGroupStateRequest as Request, DeleteShareGroupStateResponse as Response, PartitionData,
};

use super::states::{kept_out, serve, to_results};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct DeleteShareGroupState;

impl Handler for DeleteShareGroupState {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(request: Request) -> Option<Response> {
        Some(respond(kept_out(asked(&request))))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        serve(node, &request.group_id, asked(&request), respond)
    }
}

fn asked(request: &Request) -> impl Iterator<Item = (PartitionId, StateRequest)> {
    request.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        let delete = |it: &PartitionData| StateRequest::AsOf(it.group_log_end, StateRequest::Delete.into());
        partitions.map(move |it| ((topic.topic_id, it.partition), delete(it)))
    })
}

fn respond(told: Told<Arc<ShareState>>) -> Response {
    Response {
        results: to_results(told),
    }
}
