//! What clients ask a broker and only the active controller can do travels on to it, in an Envelope with who asked
//! (KIP-590), and the answer travels back.
//!
//! An answer of one of our controllers says up to where the log was committed when it was given: the broker passes it on
//! once it has acted on that, so that a client finds here what it was told of.
//!
//! Kafka: `ForwardingManager`.

use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::Lane;
use broker_network::request::{ConnectionInfo, RequestContext, principal_data};
use bytes::Bytes;
use model::{ErrorCode, Offset};
use tokio::time::{Instant, sleep, timeout};
use wire::header::{RequestHeader, ResponseHeader};
use wire::messages::envelope::EnvelopeRequest;
use wire::{ApiKey, EncodeError, Message, Reader, Request, Writer};

use super::ask::{ClusterClient, Unanswered};

/// For how long a controller is looked for: `request.timeout.ms` of brokers, as Apache Kafka has it.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between two attempts.
const BACK_OFF: Duration = Duration::from_millis(50);
/// A request that a controller had for so long without an answer is not repeated: it may be what it died of.
const TAKEN: Duration = Duration::from_secs(1);
/// What an Envelope has around a request, and more.
const ENVELOPE_BYTES: usize = 4096;
/// For how long an answer waits until this node has acted on what it tells of.
const ACTED_ON: Duration = Duration::from_secs(5);
const NO_RESPONSE: &str = "no controller responded to a forwarded request";

/// What became of a request that was to travel to the controller.
pub enum Forwarded {
    /// The answer, its length left out.
    Response(Bytes),
    /// The controller is this node.
    IsHere,
    /// There is no answer.
    Lost(&'static str),
}

impl ClusterClient {
    /// Has the active controller answer what this broker leaves of a client's request. Nobody reads the answer before this node
    /// has acted on what it tells of.
    pub async fn forward_rest<R: Request + Send + 'static>(
        &self,
        context: &RequestContext,
        rest: R,
    ) -> Result<R::Response, Unanswered> {
        let (key, version) = (R::API_KEY, context.api_version);
        let failed = |why: &dyn std::fmt::Display| Unanswered::Failed(why.to_string());
        let frame = frame(context, key, &rest).map_err(|error| failed(&error))?;
        match self.forward_frame(&context.connection, frame).await {
            Forwarded::Lost(why) => Err(failed(&why)),
            Forwarded::IsHere => {
                let client = &context.connection;
                let connection =
                    self.on_controller(client.id, client.peer, client.principal.clone(), client.proof);
                let context = RequestContext {
                    api_key: key,
                    connection,
                    ..context.clone()
                };
                self.call(context, rest).await
            }
            Forwarded::Response(data) => {
                let mut reader = Reader::new(data);
                let header = ResponseHeader::decode(&mut reader, ResponseHeader::version(key, version));
                let response = header.and_then(|_| Message::decode(&mut reader, version));
                response.map_err(|error| failed(&error))
            }
        }
    }

    /// Brings a request to the controller, and its answer back once this node has acted on what that tells of.
    pub async fn forward_frame(&self, connection: &Arc<ConnectionInfo>, frame: Bytes) -> Forwarded {
        let deadline = Instant::now() + TIMEOUT;
        if frame.len().saturating_add(ENVELOPE_BYTES) > self.config.network.socket_request_max_bytes {
            return Forwarded::Lost("request too large to forward to the controller");
        }
        while Instant::now() < deadline {
            // It may have come here meanwhile.
            if self.controller.is_active() {
                return Forwarded::IsHere;
            }
            if let Some(forwarded) = self.envelope(connection, frame.clone()).await {
                return forwarded;
            }
            sleep(BACK_OFF).await;
        }
        Forwarded::Lost(NO_RESPONSE)
    }

    /// One attempt; `None` where there may be a better one.
    async fn envelope(&self, connection: &ConnectionInfo, frame: Bytes) -> Option<Forwarded> {
        let address = self.controller_address()?;
        let request = EnvelopeRequest {
            request_data: frame,
            request_principal: Some(principal_data(&connection.principal, connection.proof)),
            client_host_address: match connection.peer.ip() {
                std::net::IpAddr::V4(ip) => Bytes::copy_from_slice(&ip.octets()),
                std::net::IpAddr::V6(ip) => Bytes::copy_from_slice(&ip.octets()),
            },
        };
        let sent_at = Instant::now();
        let answer = self.peers.answer(&address, Lane::Forwarded, TIMEOUT, |_| request);
        let Ok(response) = answer.await else {
            return (sent_at.elapsed() > TAKEN).then_some(Forwarded::Lost(NO_RESPONSE));
        };
        if response.error_code == ErrorCode::NotController.code() {
            return None;
        }
        let Some(data) = response.response_data.filter(|_| response.error_code == 0) else {
            return Some(Forwarded::Lost("the controller rejected a forwarded request"));
        };
        let has_acted = self.metadata.has_all_before(Offset(response.committed_end));
        // Late is better than never: the client asks again.
        let _ = timeout(ACTED_ON, has_acted).await;
        Some(Forwarded::Response(data))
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
