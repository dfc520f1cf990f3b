//! Takes a client's request to the active controller, also through a failover, and relays the response. Kafka: `ForwardingManager`.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use broker_cluster::Forwarded;
use broker_network::request::{CloseReason, ConnectionInfo, Outcome, Pending, Request};
use bytes::Bytes;
use wire::header::ResponseHeader;
use wire::{ApiKey, Message as _, Reader, Segment};

use crate::dispatch::{ApiTable, ControllerCall, Node};
use crate::handlers::topics::quota::is_paused_instead;

struct Forwarding(Pin<Box<dyn Future<Output = Outcome> + Send>>);

impl Pending for Forwarding {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Outcome> {
        self.0.as_mut().poll(context)
    }
}

fn later(outcome: impl Future<Output = Outcome> + Send + 'static) -> Outcome {
    Outcome::Pending(Box::new(Forwarding(Box::pin(outcome))))
}

/// A client's request that needs the active controller.
pub(super) struct ControllerRequest {
    pub(super) node: Arc<Node>,
    pub(super) apis: Arc<ApiTable>,
    pub(super) connection: Arc<ConnectionInfo>,
    /// The whole request, with its header.
    pub(super) frame: Bytes,
}

impl ControllerRequest {
    pub(super) fn route(self, request: Request) -> Outcome {
        if self.node.controller.is_active() {
            self.run_as_controller(request)
        } else if request.has_part_of_broker() {
            self.apis.run_here(&self.node, request, &self.connection)
        } else {
            later(self.forward(request))
        }
    }

    async fn forward(self, request: Request) -> Outcome {
        match self
            .node
            .cluster
            .forward_frame(&self.connection, self.frame.clone())
            .await
        {
            Forwarded::IsHere => self.run_as_controller(request),
            Forwarded::Lost(why) => Outcome::Close(CloseReason::Handler(why)),
            Forwarded::Response(data) => {
                self.connection
                    .mute(pause_in(request.api(), request.version(), &data));
                let length = i32::try_from(data.len()).unwrap_or(i32::MAX);
                let length = Bytes::copy_from_slice(&length.to_be_bytes());
                Outcome::Answer(vec![Segment::Bytes(length), Segment::Bytes(data)])
            }
        }
    }

    fn run_as_controller(self, request: Request) -> Outcome {
        let call = ControllerCall::begin(&self.node, request.api(), request.version());
        let outcome = self.apis.run_here(&self.node, request, &self.connection);
        self.reroute_if_resigned(call, outcome)
    }

    /// Kafka's brokers never pass `NOT_CONTROLLER` on, and librdkafka does not retry it.
    fn reroute_if_resigned(self, call: ControllerCall, outcome: Outcome) -> Outcome {
        match outcome {
            // The handler may need a request handler thread.
            Outcome::Answer(frame) if self.apis.is_not_controller(&self.node, call, &frame) => {
                Outcome::Blocking(Box::new(move || {
                    match self
                        .apis
                        .parse(self.node.config.network.versions, self.frame.clone())
                    {
                        Ok(request) => self.route(request),
                        Err(outcome) => outcome,
                    }
                }))
            }
            Outcome::Pending(mut pending) => later(async move {
                let outcome = poll_fn(|context| pending.poll(context)).await;
                self.reroute_if_resigned(call, outcome)
            }),
            Outcome::Blocking(work) => {
                Outcome::Blocking(Box::new(move || self.reroute_if_resigned(call, work())))
            }
            Outcome::Answer(_) | Outcome::Nothing | Outcome::Close(_) => outcome,
        }
    }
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
