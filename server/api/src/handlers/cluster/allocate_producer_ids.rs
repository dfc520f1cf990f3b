//! `AllocateProducerIds` (KIP-730): a block of producer ids that no other broker gets.

use std::sync::Arc;

use controller::allocate_producer_ids;
use model::acl::Operation;
use model::{BrokerEpoch, BrokerId};
use wire::messages::allocate_producer_ids::{
    AllocateProducerIdsRequest as Request, AllocateProducerIdsResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::answer_with;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct AllocateProducerIds;

impl Handler for AllocateProducerIds {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let (id, epoch) = (BrokerId(request.broker_id), BrokerEpoch(request.broker_epoch));
        let decided = node
            .controller
            .ask_for_node(move |context, _, _| allocate_producer_ids(context, id, epoch));
        answer_with(decided, Keeps::Bytes(0), |block| Response {
            producer_id_start: block.first.0,
            producer_id_len: block.count,
            ..Response::default()
        })
    }
}
