//! `InitializeShareGroupState` (KIP-932): a group's coordinator has share partitions begin, anew if they had begun.

use std::sync::Arc;

use broker_coordinators::Told;
use coordinator::{PartitionId, ShareState, StateRequest};
use model::acl::Operation;
use wire::messages::initialize_share_group_state::{
    InitializeShareGroupStateRequest as Request, InitializeShareGroupStateResponse as Response, PartitionData,
};

use super::states::{kept_out, serve, to_results};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct InitializeShareGroupState;

impl Handler for InitializeShareGroupState {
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
        partitions.map(|it| ((topic.topic_id, it.partition), to_domain(it)))
    })
}

fn respond(told: Told<Arc<ShareState>>) -> Response {
    Response {
        results: to_results(told),
    }
}

fn to_domain(asked: &PartitionData) -> StateRequest {
    let begin = StateRequest::Initialize {
        state_epoch: asked.state_epoch,
        start_offset: asked.start_offset,
    };
    StateRequest::AsOf(asked.group_log_end, begin.into())
}
