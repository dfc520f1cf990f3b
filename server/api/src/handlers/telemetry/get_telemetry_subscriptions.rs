//! `GetTelemetrySubscriptions`: which metrics a client is to push, and how often. One without an instance id gets one.

use std::sync::Arc;

use broker_config::storage_dirs::random_uuid;
use model::{ErrorCode, Uuid};
use wire::messages::get_telemetry_subscriptions::{
    GetTelemetrySubscriptionsRequest as Request, GetTelemetrySubscriptionsResponse as Response,
};
use wire::records::Codec;

use super::{code, sender};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;

/// A client takes the first that it has.
const CODECS: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

/// The handler.
pub struct GetTelemetrySubscriptions;

impl Handler for GetTelemetrySubscriptions {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler).advertised_with_collector();
    const ACCESS: Access = Access::Open;

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let answer = subscribe(node, context, request.client_instance_id);
        Reply::Now(answer.unwrap_or_else(Response::refused))
    }
}

fn subscribe(node: &Node, context: &RequestContext, id: Uuid) -> Result<Response, ErrorCode> {
    let id = match id.is_zero() {
        true => random_uuid().map_err(|_| ErrorCode::UnknownServerError)?,
        false => id,
    };
    let (image, sender) = (node.metadata.image(), sender(node, context, id));
    let subscription = node.telemetry.subscribe(&image.configs, &sender).map_err(code)?;
    Ok(Response {
        client_instance_id: id,
        subscription_id: subscription.id,
        accepted_compression_types: CODECS.map(Codec::id).to_vec(),
        push_interval_ms: subscription.interval_ms,
        telemetry_max_bytes: i32::try_from(node.config.telemetry_max_bytes).unwrap_or(i32::MAX),
        delta_temporality: true,
        requested_metrics: subscription.metrics.into_iter().map(Into::into).collect(),
        ..Response::default()
    })
}
