//! `AllocateProducerIds` (KIP-730): a block of producer ids that no other broker gets.

use std::sync::Arc;

use controller::{ProducerIdError, allocate_producer_ids};
use model::acl::Operation;
use model::{BrokerEpoch, BrokerId, ErrorCode};
use wire::messages::allocate_producer_ids::{
    AllocateProducerIdsRequest as Request, AllocateProducerIdsResponse as Response,
};

use super::outcome;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};

/// The handler.
pub struct AllocateProducerIds;

impl Handler for AllocateProducerIds {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response {
            error_code: ErrorCode::ClusterAuthorizationFailed.code(),
            ..Response::default()
        })
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let (id, epoch) = (BrokerId(request.broker_id), BrokerEpoch(request.broker_epoch));
        let decided = node
            .controller
            .ask_for_node(move |context, _, _| allocate_producer_ids(context, id, epoch));
        Reply::after(decided, Keeps::Bytes(0), move |reply| {
            Reply::Now(match outcome(reply, ProducerIdError::code) {
                Ok(block) => Response {
                    throttle_time_ms: 0,
                    error_code: ErrorCode::None.code(),
                    producer_id_start: block.first.0,
                    producer_id_len: block.count,
                },
                Err((error, _)) => Response {
                    error_code: error.code(),
                    ..Response::default()
                },
            })
        })
    }
}
