//! What clients ask a broker and only the active controller can do travels on to it, in an Envelope with who asked
//! (KIP-590), and the answer travels back.
//!
//! An answer of one of our controllers says up to where the log was committed when it was given: the broker passes it on
//! once it has acted on that, so that a client finds here what it was told of.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use model::{ErrorCode, Offset};
use tokio::time::{Instant, sleep, timeout};
use wire::header::{RequestHeader, ResponseHeader};
use wire::messages::envelope::EnvelopeRequest;
use wire::{ApiKey, EncodeError, Message, Reader, Segment, Writer};

use super::ask::{Unanswered, answer_here, controller_address, on_controller};
use crate::dispatch::{
    CloseReason, ConnectionInfo, Handler, Node, Outcome, Pending, Request, RequestContext,
};
use crate::handlers::quorum::envelope::principal_data;
use crate::handlers::topics::quota::pause_in;
use crate::peers::Lane;

/// For how long a controller is looked for: `request.timeout.ms` of brokers, as Apache Kafka has it.
const PATIENCE: Duration = Duration::from_secs(30);
/// The pause between two attempts.
const BACK_OFF: Duration = Duration::from_millis(50);
/// A request that a controller had for so long without an answer is not repeated: it may be what it died of.
const TAKEN: Duration = Duration::from_secs(1);
/// What an Envelope has around a request, and more.
const ENVELOPE_BYTES: usize = 4096;
/// For how long an answer waits until this node has acted on what it tells of.
const ACTED_ON: Duration = Duration::from_secs(5);

/// A request on its way to the controller and back.
pub(crate) struct Forwarded(Pin<Box<dyn Future<Output = Outcome> + Send>>);

impl Pending for Forwarded {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Outcome> {
        self.0.as_mut().poll(context)
    }
}

/// What became of a request that was to travel to the controller.
enum Travelled {
    /// The answer, its length left out.
    Answer(Bytes),
    /// The controller is this node.
    IsHere,
    /// There is no answer.
    Lost(&'static str),
}

/// Sends a client's request on. `frame` is the whole of it, header included.
pub(crate) fn forward(
    node: &Arc<Node>,
    connection: &Arc<ConnectionInfo>,
    frame: Bytes,
    request: Request,
) -> Forwarded {
    let (node, connection) = (node.clone(), connection.clone());
    Forwarded(Box::pin(async move {
        match travel(&node, &connection, frame).await {
            Travelled::IsHere => request.run_here(&node, &connection),
            Travelled::Lost(why) => Outcome::Close(CloseReason::Handler(why)),
            Travelled::Answer(data) => {
                connection.mute(pause_in(request.api(), request.version(), &data));
                let length = i32::try_from(data.len()).unwrap_or(i32::MAX);
                let length = Bytes::copy_from_slice(&length.to_be_bytes());
                Outcome::Answer(vec![Segment::Bytes(length), Segment::Bytes(data)])
            }
        }
    }))
}

/// Has the active controller answer what this broker leaves of a client's request. Nobody reads the answer before this node
/// has acted on what it tells of.
pub(crate) async fn forward_rest<H: Handler>(
    node: &Arc<Node>,
    context: &RequestContext,
    rest: H::Request,
) -> Result<<H::Request as wire::Request>::Response, Unanswered> {
    let (key, version) = (H::SPEC.key, context.api_version);
    let failed = |why: &dyn std::fmt::Display| Unanswered::Failed(why.to_string());
    let frame = frame(context, key, &rest).map_err(|error| failed(&error))?;
    match travel(node, &context.connection, frame).await {
        Travelled::Lost(why) => Err(failed(&why)),
        Travelled::IsHere => {
            let client = &context.connection;
            let connection = on_controller(
                node,
                client.id,
                client.peer,
                client.principal.clone(),
                client.proof,
            );
            let context = RequestContext {
                api_key: key,
                connection,
                ..context.clone()
            };
            answer_here::<H>(node, &context, rest).await
        }
        Travelled::Answer(data) => {
            let mut reader = Reader::new(data);
            let header = ResponseHeader::decode(&mut reader, ResponseHeader::version(key, version));
            let response = header.and_then(|_| Message::decode(&mut reader, version));
            response.map_err(|error| failed(&error))
        }
    }
}

/// A request as its client would have sent it.
fn frame<M: Message>(context: &RequestContext, key: ApiKey, request: &M) -> Result<Bytes, EncodeError> {
    let version = context.api_version;
    let mut writer = Writer::new();
    let header = RequestHeader {
        request_api_key: key.key(),
        request_api_version: version,
        correlation_id: context.correlation_id,
        client_id: context.client_id.clone(),
    };
    header.encode(&mut writer, RequestHeader::version(key, version))?;
    request.encode(&mut writer, version)?;
    writer
        .into_bytes()
        .map_err(|error| EncodeError::Unreadable(error.kind()))
}

/// Brings a request to the controller, and its answer back once this node has acted on what that tells of.
async fn travel(node: &Arc<Node>, connection: &Arc<ConnectionInfo>, frame: Bytes) -> Travelled {
    let deadline = Instant::now() + PATIENCE;
    if frame.len().saturating_add(ENVELOPE_BYTES) > node.config.network.socket_request_max_bytes {
        return Travelled::Lost("request too large to forward to the controller");
    }
    while Instant::now() < deadline {
        // It may have come here meanwhile.
        if node.controller.is_active() {
            return Travelled::IsHere;
        }
        let asked_at = Instant::now();
        if let Some(travelled) = envelope(node, connection, frame.clone()).await {
            return travelled;
        }
        if asked_at.elapsed() > TAKEN {
            break;
        }
        sleep(BACK_OFF).await;
    }
    Travelled::Lost("no controller responded to a forwarded request")
}

/// One attempt; `None` where there may be a better one.
async fn envelope(node: &Arc<Node>, connection: &ConnectionInfo, frame: Bytes) -> Option<Travelled> {
    let address = controller_address(node)?;
    let request = EnvelopeRequest {
        request_data: frame,
        request_principal: Some(principal_data(&connection.principal, connection.proof)),
        client_host_address: match connection.peer.ip() {
            std::net::IpAddr::V4(ip) => Bytes::copy_from_slice(&ip.octets()),
            std::net::IpAddr::V6(ip) => Bytes::copy_from_slice(&ip.octets()),
        },
    };
    let answer = node
        .peers
        .answer(&address, Lane::Forwarded, PATIENCE, |_| request);
    let response = answer.await.ok()?;
    if response.error_code == ErrorCode::NotController.code() {
        return None;
    }
    let Some(data) = response.response_data.filter(|_| response.error_code == 0) else {
        return Some(Travelled::Lost("the controller rejected a forwarded request"));
    };
    let has_acted = node.metadata.has_all_before(Offset(response.committed_end));
    // Late is better than never: the client asks again.
    let _ = timeout(ACTED_ON, has_acted).await;
    Some(Travelled::Answer(data))
}
