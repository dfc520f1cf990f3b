//! `ReadShareGroupState` (KIP-932): a leader takes share partitions over, and thereby fences the leaders before it.

use std::sync::Arc;

use coordinator::{EpochStart, PartitionId, ShareState, StateRequest};
use model::acl::Operation;
use wire::Str;
use wire::messages::read_share_group_state::{
    PartitionData, PartitionResult, ReadShareGroupStateRequest as Request,
    ReadShareGroupStateResponse as Response, ReadStateData, ReadStateResult,
};

use super::states::{from_fields, kept_out, nest, serve, to_fields};
use crate::coordinators::{StateApi, Told};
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

impl StateApi for ReadShareGroupState {
    /// The leader's epoch, and where the newest epochs begin in its log.
    type Asked = (i32, Vec<EpochStart>);
    type Answered = ShareState;

    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Request {
        let partition = |partition, (leader_epoch, epoch_starts): &Self::Asked| PartitionData {
            partition,
            leader_epoch: *leader_epoch,
            epoch_starts: epoch_starts.clone(),
        };
        let topic = |topic_id, partitions| ReadStateData { topic_id, partitions };
        Request {
            group_id,
            topics: nest(asked.iter().copied(), partition, topic),
        }
    }

    fn told(response: Response) -> Told<ShareState> {
        let mut told = Told::new();
        for topic in response.results {
            for it in topic.partitions {
                let state = ShareState {
                    state_epoch: it.state_epoch,
                    start_offset: it.start_offset,
                    batches: it.state_batches,
                    group_log_end: it.group_log_end,
                    ..ShareState::default()
                };
                let answer = from_fields(it.error_code, it.error_message, state);
                told.insert((topic.topic_id, it.partition), answer);
            }
        }
        told
    }
}
