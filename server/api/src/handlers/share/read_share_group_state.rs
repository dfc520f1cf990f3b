//! `ReadShareGroupState` (KIP-932): a leader takes share partitions over, and thereby fences the leaders before it.

use std::sync::Arc;

use broker_coordinators::{Told, nest};
use coordinator::{PartitionId, ShareState, StateRequest};
use model::acl::Operation;
use wire::messages::read_share_group_state::{
    PartitionResult, ReadShareGroupStateRequest as Request, ReadShareGroupStateResponse as Response,
    ReadStateResult,
};

use super::states::{kept_out, serve, to_fields};
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct ReadShareGroupState;

impl Handler for ReadShareGroupState {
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
        partitions.map(|it| {
            (
                (topic.topic_id, it.partition),
                StateRequest::TakeOver {
                    leader_epoch: it.leader_epoch,
                    epoch_starts: it.epoch_starts.clone(),
                },
            )
        })
    })
}

fn respond(told: Told<Arc<ShareState>>) -> Response {
    let mut budget = AnswerBudget::default();
    let partition = |partition, answer: Result<Arc<ShareState>, _>| {
        let room = budget.check().map_err(|full| full.code().into());
        let (error_code, error_message, state) = to_fields(room.and(answer));
        budget.take(&state.batches, 0);
        PartitionResult {
            partition,
            error_code,
            error_message,
            state_epoch: state.state_epoch,
            start_offset: state.start_offset,
            state_batches: state.batches.clone(),
            group_log_end: state.group_log_end,
        }
    };
    let topic = |topic_id, partitions| ReadStateResult { topic_id, partitions };
    Response {
        results: nest(told, partition, topic),
    }
}
