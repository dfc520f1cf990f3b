//! `BrokerRegistration` (KIP-631): a broker joins, and learns its epoch.
//!
//! - v2 (KIP-858): its log directories; v3 (KIP-966): the registration since which it kept everything. Two tagged fields of
//!   ours say that log by log.

use std::sync::Arc;

use broker_runtime::log_limit::LogLimit;
use controller::{BrokerRegistration as Registration, KeptLogs, register_broker};
use metadata::image::{Endpoint, read_features};
use model::acl::Operation;
use model::{BrokerEpoch, BrokerId, ErrorCode};
use wire::messages::broker_registration::{
    BrokerRegistrationRequest as Request, BrokerRegistrationResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::outcome;

static REFUSALS: LogLimit = LogLimit::new();

/// The handler.
pub struct BrokerRegistration;

impl Handler for BrokerRegistration {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(respond(Err(ErrorCode::ClusterAuthorizationFailed)))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        if *request.cluster_id != *node.cluster_id {
            return Reply::Now(respond(Err(ErrorCode::InconsistentClusterId)));
        }
        // Brokers of a cluster that ZooKeeper coordinates cannot join one that has left it behind.
        if request.is_migrating_zk_broker || request.broker_id < 0 {
            return Reply::Now(respond(Err(ErrorCode::BrokerIdNotRegistered)));
        }
        let id = request.broker_id;
        let registration = registration(&request);
        let decided = node.controller.ask_for_node(move |context, sessions, now_ms| {
            register_broker(context, sessions, now_ms, &registration)
        });
        Reply::after(decided, Keeps::Bytes(0), move |reply| {
            let joined = outcome(reply);
            match &joined {
                Ok(epoch) => tracing::debug!(broker = id, %epoch, "broker registered"),
                Err(why) => {
                    // Who comes back soon after a crash tries many times a second.
                    if let Some(left_out) = REFUSALS.permit() {
                        let error = why.message.as_deref().unwrap_or_default();
                        tracing::warn!(broker = id, left_out, "broker registration rejected: {error}");
                    }
                }
            }
            Reply::Now(respond(joined.map_err(|why| why.code)))
        })
    }
}

fn respond(joined: Result<BrokerEpoch, ErrorCode>) -> Response {
    Response {
        throttle_time_ms: 0,
        error_code: joined.err().unwrap_or(ErrorCode::None).code(),
        broker_epoch: joined.map_or(-1, |epoch| epoch.0),
    }
}

fn registration(request: &Request) -> Registration {
    let epoch = |epoch: i64| (epoch >= 0).then_some(BrokerEpoch(epoch));
    let mut kept = KeptLogs {
        previous_broker_epoch: epoch(request.previous_broker_epoch),
        kept_broker_epoch: epoch(request.kept_broker_epoch),
        ..KeptLogs::default()
    };
    for topic in &request.doubtful {
        let partitions = kept.doubtful.entry(topic.topic_id).or_default();
        partitions.extend(&topic.partitions);
    }
    Registration {
        id: BrokerId(request.broker_id),
        incarnation_id: request.incarnation_id,
        endpoints: request.listeners.iter().map(Endpoint::from).collect(),
        features: read_features(&request.features),
        rack: request.rack.as_deref().map(Arc::from),
        log_dirs: request.log_dirs.clone(),
        kept,
        amends: epoch(request.amended_broker_epoch),
    }
}
