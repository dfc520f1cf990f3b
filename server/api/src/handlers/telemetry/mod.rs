//! Metrics that clients push (KIP-714). Both APIs are always answered, and advertised only where there is a collector.

pub mod get_telemetry_subscriptions;
pub mod push_telemetry;

use model::{ErrorCode, Uuid};

use crate::dispatch::{Node, RequestContext};
use crate::telemetry::{Sender, TelemetryError};

fn sender(node: &Node, context: &RequestContext, instance_id: Uuid) -> Sender {
    let connection = &context.connection;
    let software = connection.software.get();
    let (name, version) = software.map_or(("unknown", "unknown"), |it| (&it.name, &it.version));
    Sender {
        instance_id,
        connection: connection.id,
        labels: vec![
            ("client_instance_id", instance_id.to_string()),
            ("client_id", context.client_id().to_owned()),
            ("client_software_name", name.to_owned()),
            ("client_software_version", version.to_owned()),
            ("client_source_address", connection.peer.ip().to_string()),
            ("client_source_port", connection.peer.port().to_string()),
            ("principal", context.principal().to_owned()),
            ("node_id", node.config.node_id.to_string()),
        ],
    }
}

fn code(error: TelemetryError) -> ErrorCode {
    match error {
        TelemetryError::TooEarly => ErrorCode::ThrottlingQuotaExceeded,
        TelemetryError::Terminated => ErrorCode::InvalidRequest,
        TelemetryError::UnknownSubscription => ErrorCode::UnknownSubscriptionId,
        TelemetryError::UnknownCodec => ErrorCode::UnsupportedCompressionType,
        TelemetryError::TooLarge => ErrorCode::TelemetryTooLarge,
        TelemetryError::Malformed => ErrorCode::InvalidRecord,
    }
}
