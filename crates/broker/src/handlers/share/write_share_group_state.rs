//! `WriteShareGroupState` (KIP-932): a leader has kept what became of records. Writes are appended as they come, while earlier
//! ones of the connection still wait for their sync.
//!
//! - v1 (KIP-1226): how many records from the start on are done with.

use std::sync::Arc;

use coordinator::{PartitionId, ShareState, StateBatch, StateChange, StateRequest};
use model::acl::Operation;
use wire::Str;
use wire::messages::write_share_group_state::{
    PartitionData, PartitionResult, StateBatch as WireBatch, WriteShareGroupStateRequest as Request,
    WriteShareGroupStateResponse as Response, WriteStateData, WriteStateResult,
};

use super::states::{from_fields, kept_out, nest, serve, to_fields};
use crate::coordinators::{StateApi, Told};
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
    let partition = |partition, answer| {
        let (error_code, error_message, _) = to_fields(answer);
        PartitionResult {
            partition,
            error_code,
            error_message,
        }
    };
    let topic = |topic_id, partitions| WriteStateResult { topic_id, partitions };
    Response {
        results: nest(told, partition, topic),
    }
}

impl StateApi for WriteShareGroupState {
    type Asked = StateChange;
    type Answered = ();

    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Request {
        let partition = |partition, change: &StateChange| PartitionData {
            partition,
            state_epoch: change.state_epoch,
            leader_epoch: change.leader_epoch,
            start_offset: change.start_offset,
            delivery_complete_count: change.delivery_complete_count,
            state_batches: change.batches.iter().map(to_wire).collect(),
        };
        let topic = |topic_id, partitions| WriteStateData { topic_id, partitions };
        Request {
            group_id,
            topics: nest(asked.iter().copied(), partition, topic),
        }
    }

    fn told(response: Response) -> Told<()> {
        let mut told = Told::new();
        for topic in response.results {
            for it in topic.partitions {
                let answer = from_fields(it.error_code, it.error_message, ());
                told.insert((topic.topic_id, it.partition), answer);
            }
        }
        told
    }
}

fn to_domain(asked: &PartitionData) -> StateRequest {
    let batches = asked.state_batches.iter().map(|it| StateBatch {
        first_offset: it.first_offset,
        last_offset: it.last_offset,
        delivery_state: it.delivery_state,
        delivery_count: it.delivery_count,
    });
    StateRequest::Write(StateChange {
        state_epoch: asked.state_epoch,
        leader_epoch: asked.leader_epoch,
        start_offset: asked.start_offset,
        delivery_complete_count: asked.delivery_complete_count,
        batches: batches.collect(),
    })
}

fn to_wire(it: &StateBatch) -> WireBatch {
    WireBatch {
        first_offset: it.first_offset,
        last_offset: it.last_offset,
        delivery_state: it.delivery_state,
        delivery_count: it.delivery_count,
    }
}
