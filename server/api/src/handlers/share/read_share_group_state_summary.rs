//! `ReadShareGroupStateSummary` (KIP-932): where share partitions stand, for who only looks. One without state starts at -1.
//!
//! - v1 (KIP-1226): how many records from the start on are done with.

use std::sync::Arc;

use broker_coordinators::{Told, nest};
use coordinator::{PartitionId, ShareState, StateRequest};
use model::acl::Operation;
use wire::messages::read_share_group_state_summary::{
    PartitionResult, ReadShareGroupStateSummaryRequest as Request,
    ReadShareGroupStateSummaryResponse as Response, ReadStateSummaryResult,
};

use super::states::{kept_out, serve, to_fields};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct ReadShareGroupStateSummary;

impl Handler for ReadShareGroupStateSummary {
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
        partitions.map(|it| ((topic.topic_id, it.partition), StateRequest::Summary))
    })
}

fn respond(told: Told<Arc<ShareState>>) -> Response {
    let partition = |partition, answer: Result<Arc<ShareState>, _>| {
        let (error_code, error_message, state) = to_fields(answer);
        PartitionResult {
            partition,
            error_code,
            error_message,
            state_epoch: state.state_epoch,
            leader_epoch: state.leader_epoch,
            start_offset: state.start_offset,
            delivery_complete_count: state.delivery_complete_count,
        }
    };
    let topic = |topic_id, partitions| ReadStateSummaryResult { topic_id, partitions };
    Response {
        results: nest(told, partition, topic),
    }
}
