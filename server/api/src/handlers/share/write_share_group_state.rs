//! `WriteShareGroupState` (KIP-932): a leader has kept what became of records. Writes are appended as they come, while earlier
//! ones of the connection still wait for their sync.
//!
//! - v1 (KIP-1226): how many records from the start on are done with.

use std::sync::Arc;

use broker_coordinators::Told;
use coordinator::{PartitionId, ShareState, StateChange, StateRequest};
use model::acl::Operation;
use wire::messages::write_share_group_state::{
    PartitionData, WriteShareGroupStateRequest as Request, WriteShareGroupStateResponse as Response,
};

use super::states::{kept_out, serve, to_results};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct WriteShareGroupState;

impl Handler for WriteShareGroupState {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast).pipelined();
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
    let write = StateRequest::Write(StateChange {
        state_epoch: asked.state_epoch,
        leader_epoch: asked.leader_epoch,
        start_offset: asked.start_offset,
        delivery_complete_count: asked.delivery_complete_count,
        batches: asked.state_batches.clone(),
    });
    StateRequest::AsOf(asked.group_log_end, write.into())
}
