//! Forwards a client's request unchanged to the active controller, and relays the response. Kafka: `ForwardingManager`.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use broker_cluster::Forwarded;
use broker_network::request::{CloseReason, ConnectionInfo, Outcome, Pending, Request};
use bytes::Bytes;
use wire::header::ResponseHeader;
use wire::{ApiKey, Message as _, Reader, Segment};

use crate::dispatch::{ApiTable, Node};
use crate::handlers::topics::quota::is_paused_instead;

struct Forwarding(Pin<Box<dyn Future<Output = Outcome> + Send>>);

impl Pending for Forwarding {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Outcome> {
        self.0.as_mut().poll(context)
    }
}

/// `frame` is the whole request, with its header.
pub(super) fn forward(
    node: Arc<Node>,
    apis: Arc<ApiTable>,
    connection: Arc<ConnectionInfo>,
    frame: Bytes,
    request: Request,
) -> Outcome {
    Outcome::Pending(Box::new(Forwarding(Box::pin(async move {
        match node.cluster.forward_frame(&connection, frame).await {
            Forwarded::IsHere => apis.run_here(&node, request, &connection),
            Forwarded::Lost(why) => Outcome::Close(CloseReason::Handler(why)),
            Forwarded::Response(data) => {
                connection.mute(pause_in(request.api(), request.version(), &data));
                let length = i32::try_from(data.len()).unwrap_or(i32::MAX);
                let length = Bytes::copy_from_slice(&length.to_be_bytes());
                Outcome::Answer(vec![Segment::Bytes(length), Segment::Bytes(data)])
            }
        }
    }))))
}

/// The pause in an answer of the controller, which the broker that has the client's connection has to keep.
fn pause_in(api: ApiKey, version: i16, answer: &Bytes) -> i32 {
    if !is_paused_instead(api, version) {
        return 0;
    }
    // The throttle time comes first in all three.
    let mut reader = Reader::new(answer.clone());
    let header = ResponseHeader::decode(&mut reader, ResponseHeader::version(api, version));
    header.and_then(|_| reader.read_i32()).unwrap_or(0)
}
