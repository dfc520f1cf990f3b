//! What the network layer needs from the layer that handles requests. Kafka: `RequestChannel`.

use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;

use crate::request::{CloseReason, ConnectionInfo, Outcome, Request};

/// The APIs of one kind of listener. Kafka: `ApiRequestHandler`.
pub trait Service: Send + Sync {
    /// How long a new connection waits for its address's creation quota. `None` if it is to be closed.
    fn connection_delay(&self, address: IpAddr) -> Option<Duration>;

    /// The gate of a new connection, if its listener has SASL.
    fn gate(&self, connection: &ConnectionInfo) -> Option<Box<dyn SaslGate>>;

    /// Decodes the header of a frame. `Err` is the outcome of a frame that no handler sees.
    fn parse(&self, frame: Bytes) -> Result<Request, Outcome>;

    /// Starts a request on this thread.
    fn run(&self, request: Request, connection: &Arc<ConnectionInfo>) -> Outcome;
}

/// The SASL state of one connection. Every frame passes through it.
pub trait SaslGate {
    /// Applies the result of the last SASL message: the first successful login replaces `connection`. An error closes the
    /// connection once its responses are sent.
    fn catch_up(&mut self, connection: &mut Arc<ConnectionInfo>) -> Result<(), CloseReason>;

    /// The size limit of the next frame, given that of requests.
    fn frame_max(&self, of_requests: usize) -> usize;

    /// Ready when the first login has timed out.
    fn poll_overdue(&mut self, context: &mut Context<'_>) -> Poll<CloseReason>;

    /// Replaces [`Service::parse`] on this connection.
    fn admit(&mut self, connection: &Arc<ConnectionInfo>, frame: Bytes) -> Result<Request, Outcome>;
}
