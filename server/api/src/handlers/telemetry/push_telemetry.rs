//! `PushTelemetry`: a client's metrics. The answer says that they were accepted, not that the collector has them.

use std::sync::Arc;

use model::{ErrorCode, Uuid};
use wire::messages::push_telemetry::{PushTelemetryRequest as Request, PushTelemetryResponse as Response};

use super::{code, sender};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;
use crate::telemetry::Push;

/// The handler.
pub struct PushTelemetry;

impl Handler for PushTelemetry {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler).advertised_with_collector();
    const ACCESS: Access = Access::Open;

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let push = Push {
            subscription_id: request.subscription_id,
            is_last: request.terminating,
            codec: request.compression_type,
            metrics: request.metrics,
        };
        let taken = match request.client_instance_id {
            // No client is given one of these.
            Uuid::ZERO | Uuid::METADATA_TOPIC => Err(ErrorCode::InvalidRequest),
            id => {
                let (image, sender) = (node.metadata.image(), sender(node, context, id));
                node.telemetry.push(&image.configs, &sender, &push).map_err(code)
            }
        };
        Reply::Now(Response::telling(taken))
    }
}
