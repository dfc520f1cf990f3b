//! `BrokerHeartbeat` (KIP-631): a broker lives, says what it wants to be, and learns what it is.
//!
//! - v1 (KIP-858): its log directories that have failed; v2 (KIP-1066): those that take no new replicas.

use std::sync::Arc;

use controller::{BrokerHeartbeat as Heartbeat, BrokerWish, heartbeat};
use model::acl::Operation;
use model::{BrokerEpoch, BrokerId, Offset};
use wire::messages::broker_heartbeat::{
    BrokerHeartbeatRequest as Request, BrokerHeartbeatResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::answer_with;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct BrokerHeartbeat;

impl Handler for BrokerHeartbeat {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let beat = Heartbeat {
            id: BrokerId(request.broker_id),
            epoch: BrokerEpoch(request.broker_epoch),
            applied: Offset(request.current_metadata_offset),
            wish: match (request.want_fence, request.want_shut_down) {
                (false, false) => BrokerWish::Serve,
                (true, false) => BrokerWish::Fence,
                (false, true) => BrokerWish::ShutDown,
                (true, true) => BrokerWish::ShutDownNow,
            },
            offline_log_dirs: request.offline_log_dirs,
            cordoned_log_dirs: request.cordoned_log_dirs,
        };
        node.liveness.heartbeat(&context.connection, beat.id, beat.epoch);
        let decided = node
            .controller
            .ask_for_node(move |context, sessions, now_ms| heartbeat(context, sessions, now_ms, &beat));
        answer_with(decided, Keeps::Bytes(0), |told| Response {
            is_caught_up: told.is_caught_up,
            is_fenced: told.is_fenced,
            should_shut_down: told.should_shut_down,
            ..Response::default()
        })
    }
}
