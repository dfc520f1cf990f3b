//! `InitializeShareGroupState` (KIP-932): a group's coordinator has share partitions begin, anew if they had begun.

use std::sync::Arc;

use coordinator::{PartitionId, ShareState, StateRequest};
use model::acl::Operation;
use wire::Str;
use wire::messages::initialize_share_group_state::{
    InitializeShareGroupStateRequest as Request, InitializeShareGroupStateResponse as Response,
    InitializeStateData, PartitionData,
};

use super::states::{from_results, kept_out, nest, serve, to_results};
use crate::coordinators::{StateApi, Told};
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

impl StateApi for InitializeShareGroupState {
    /// The epoch of the state, its start offset, and where the group's log ends.
    type Asked = (i32, i64, i64);
    type Answered = ();

    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Request {
        let partition =
            |partition, &(state_epoch, start_offset, group_log_end): &Self::Asked| PartitionData {
                group_log_end,
                partition,
                state_epoch,
                start_offset,
            };
        let topic = |topic_id, partitions| InitializeStateData { topic_id, partitions };
        Request {
            group_id,
            topics: nest(asked.iter().copied(), partition, topic),
        }
    }

    fn told(response: Response) -> Told<()> {
        from_results(response.results)
    }
}

fn to_domain(asked: &PartitionData) -> StateRequest {
    let begin = StateRequest::Initialize {
        state_epoch: asked.state_epoch,
        start_offset: asked.start_offset,
    };
    StateRequest::AsOf(asked.group_log_end, begin.into())
}
