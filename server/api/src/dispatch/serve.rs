//! One request's way: header, the API it is for, its body, the handler, the frame of the answer.
//! Kafka: `KafkaRequestHandler`.
//!
//! Nothing here waits and nothing knows sockets: the connection drives the [`Outcome`].

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use broker_cluster::{AnyMessage, LocalResponse, Unanswered};
use broker_config::{ListenerUse, Versions};
use broker_network::quotas::{Charge, Used};
use broker_network::request::{
    CloseReason, ConnectionInfo, Keeps, Outcome, Pending, Request, RequestContext, in_memory,
};
use broker_runtime::metrics::Metrics;
use bytes::Bytes;
use model::ErrorCode;
use wire::api::ApiKey;
use wire::header::{RequestHeader, ResponseHeader};
use wire::messages::api_versions::{ApiVersion, ApiVersionsResponse};
use wire::{Message, Reader, Segment, Writer};

use super::admit::admit;
use super::answer_budget::ANSWER_BYTES_MAX;
use super::api::{Awaited, Handler, Reply};
use super::node::Node;
use super::registry::ApiTable;

impl ApiTable {
    /// Decodes the header of a frame. `Err` is the outcome of a frame that no handler sees, which nearly always closes its
    /// connection.
    pub fn parse(&self, versions: Versions, frame: Bytes) -> Result<Request, Outcome> {
        let mut body = Reader::of_request(frame.clone());
        let (key, header) = match RequestHeader::read_any(&mut body) {
            Ok(read) => read,
            Err(error) => return Err(Outcome::Close(CloseReason::Malformed(error))),
        };
        let Some(api) = self.get(key) else {
            return Err(Outcome::Close(CloseReason::UnservedApi(key.name())));
        };
        let version = header.request_api_version;
        if api.spec.serves(version, versions) {
            return Ok(Request::new(&api.spec, header, body, frame));
        }
        if key == ApiKey::ApiVersions {
            let (min_version, max_version) = api.spec.advertised(Versions::Stable);
            let response = ApiVersionsResponse {
                error_code: ErrorCode::UnsupportedVersion.code(),
                api_keys: vec![ApiVersion {
                    api_key: key.key(),
                    min_version,
                    max_version,
                }],
                ..ApiVersionsResponse::default()
            };
            return Err(encode(Head::new(key, 0, header.correlation_id), &response));
        }
        Err(Outcome::Close(CloseReason::UnsupportedVersion {
            api: key.name(),
            version,
        }))
    }

    /// Runs the handler of a request on this thread, without forwarding.
    pub(crate) fn run_here(
        &self,
        node: &Arc<Node>,
        request: Request,
        connection: &Arc<ConnectionInfo>,
    ) -> Outcome {
        let Some(api) = self.get(request.api()) else {
            return Outcome::Close(CloseReason::UnservedApi(request.api().name()));
        };
        let (context, body) = request.into_parts(connection);
        (api.serve)(node, context, body)
    }
}

/// Decodes a request for a caller that responds in place of its handler.
pub(crate) fn read_body<R: Message>(
    request: Request,
    connection: &Arc<ConnectionInfo>,
) -> Result<(R, RequestContext), Outcome> {
    let (context, mut body) = request.into_parts(connection);
    Ok((decode(&mut body, &context)?, context))
}

/// Runs a handler for a request of this node itself, without encoding anything.
pub(super) fn call<H: Handler>(
    node: Arc<Node>,
    context: RequestContext,
    request: AnyMessage,
) -> LocalResponse {
    Box::pin(async move {
        let request = request.downcast().expect("an API key has one request type");
        let mut reply = admit::<H>(&node, &context, *request);
        loop {
            reply = match reply {
                Reply::Now(response) => return Ok(Box::new(response) as AnyMessage),
                Reply::Later { mut answer, .. } => poll_fn(|context| answer.poll(context)).await,
                Reply::Blocking(work) => work(),
                Reply::None => return Err(Unanswered::Failed("the request produced no response".to_owned())),
                Reply::Close(reason) => return Err(Unanswered::Failed(reason.to_owned())),
            }
        }
    })
}

/// One API's way from the body's bytes to the outcome.
pub(super) fn serve<H: Handler>(node: &Arc<Node>, context: RequestContext, mut body: Reader) -> Outcome {
    let head = Head::new(H::SPEC.key, context.api_version, context.correlation_id);
    let request_bytes = body.remaining();
    let request = match decode::<H::Request>(&mut body, &context) {
        Ok(request) => request,
        Err(closed) => return closed,
    };
    if body.remaining() > 0 {
        // Apache Kafka does not look; some clients depend on that (bad input 13).
        Metrics::add(&node.metrics.trailing_bytes, 1);
    }
    drop(body);
    node.clients.observe(&context);
    // What the cluster needs to go on must not wait for clients that share its principal.
    if !node.metadata.has_quotas() || context.connection.listener.used_by != ListenerUse::Broker {
        return outcome(head, None, admit::<H>(node, &context, request));
    }
    let charge = match H::charge(&request) {
        Charge::Exempt if !is_from_broker(node, &context) => Charge::Time,
        charge => charge,
    };
    if charge == Charge::Produced {
        let wait_ms = node
            .quotas
            .produced(&node.metadata.image(), &context, request_bytes);
        context.connection.mute(wait_ms);
    }
    let begun = Instant::now();
    let reply = admit::<H>(node, &context, request);
    let bill = Bill {
        node: node.clone(),
        used: Used {
            charge,
            answer_bytes: 0,
            time: begun.elapsed(),
        },
        context,
    };
    outcome(head, Some(Box::new(bill)), reply)
}

fn decode<R: Message>(body: &mut Reader, context: &RequestContext) -> Result<R, Outcome> {
    let (api, version) = (context.api_key.name(), context.api_version);
    R::decode(body, version)
        .map_err(|error| Outcome::Close(CloseReason::MalformedBody { api, version, error }))
}

/// To say that one is a broker frees nobody of a quota.
fn is_from_broker(node: &Node, context: &RequestContext) -> bool {
    context.listener().name == node.config.inter_broker_listener && node.rights(context).are_a_brokers()
}

/// What a request has used so far, and whose it is.
struct Bill {
    node: Arc<Node>,
    context: RequestContext,
    used: Used,
}

impl Bill {
    /// For how long the client has to wait after an answer of so many bytes. Its connection is not listened to meanwhile.
    fn settle(mut self, answer_bytes: usize) -> i32 {
        self.used.answer_bytes = answer_bytes;
        let (node, context) = (&self.node, &self.context);
        let wait_ms = node.quotas.charge(&node.metadata.image(), context, &self.used);
        context.connection.mute(wait_ms);
        if wait_ms > 0 {
            Metrics::add(&node.metrics.throttled_ms, wait_ms.unsigned_abs().into());
        }
        wait_ms
    }
}

/// Nothing where nobody has a quota.
type Billed = Option<Box<Bill>>;

fn outcome<R: Message + Send + 'static>(head: Head, bill: Billed, reply: Reply<R>) -> Outcome {
    match reply {
        Reply::Now(response) => answer(head, bill, response),
        Reply::Later { answer, keeps } => Outcome::Pending(Box::new(Later {
            head,
            bill,
            answer,
            keeps,
        })),
        Reply::Blocking(work) => Outcome::Blocking(Box::new(move || {
            let begun = Instant::now();
            let reply = work();
            let mut bill = bill;
            if let Some(bill) = &mut bill {
                bill.used.time += begun.elapsed();
            }
            outcome(head, bill, reply)
        })),
        Reply::None => {
            // With acks=0 nobody can be told to wait, and is not listened to all the same.
            if let Some(bill) = bill {
                bill.settle(0);
            }
            Outcome::Nothing
        }
        Reply::Close(reason) => Outcome::Close(CloseReason::Handler(reason)),
    }
}

/// What an answer needs of its request.
#[derive(Clone, Copy)]
struct Head {
    key: ApiKey,
    version: i16,
    correlation_id: i32,
}

impl Head {
    fn new(key: ApiKey, version: i16, correlation_id: i32) -> Head {
        Head {
            key,
            version,
            correlation_id,
        }
    }
}

/// Writes an answer, which says how long its client has to wait, if it does.
fn answer<R: Message>(head: Head, bill: Billed, mut response: R) -> Outcome {
    let written = encode(head, &response);
    let (Some(bill), Outcome::Answer(frame)) = (bill, &written) else {
        return written;
    };
    match bill.settle(frame.iter().map(Segment::len).sum()) {
        0 => written,
        wait_ms => {
            response.set_throttle_time_ms(wait_ms);
            encode(head, &response)
        }
    }
}

/// Writes the answer to a request that no handler saw.
pub(crate) fn answer_to<R: wire::Request>(context: &RequestContext, response: &R::Response) -> Outcome {
    encode(
        Head::new(R::API_KEY, context.api_version, context.correlation_id),
        response,
    )
}

fn encode<R: Message>(head: Head, response: &R) -> Outcome {
    let frame = || {
        let mut writer = Writer::framed();
        let header = ResponseHeader {
            correlation_id: head.correlation_id,
        };
        header.encode(&mut writer, ResponseHeader::version(head.key, head.version))?;
        response.encode(&mut writer, head.version)?;
        writer.finish_frame()
    };
    match frame() {
        Ok(frame) => {
            let bytes = frame.iter().map(in_memory).sum();
            if bytes > ANSWER_BYTES_MAX {
                let api = head.key.name();
                return Outcome::Close(CloseReason::LargeAnswer { api, bytes });
            }
            Outcome::Answer(frame)
        }
        Err(error) => Outcome::Close(CloseReason::Encode(error)),
    }
}

struct Later<R> {
    head: Head,
    bill: Billed,
    answer: Box<dyn Awaited<R>>,
    keeps: Keeps,
}

impl<R: Message + Send + 'static> Pending for Later<R> {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Outcome> {
        let reply = ready!(self.answer.poll(context));
        Poll::Ready(outcome(self.head, self.bill.take(), reply))
    }

    fn keeps(&self) -> Keeps {
        self.keeps
    }

    fn takes_steps(&self) -> bool {
        self.answer.takes_steps()
    }
}

#[cfg(test)]
mod tests {
    use wire::Records;
    use wire::messages::fetch::{FetchResponse, FetchableTopicResponse, PartitionData};

    use super::*;

    /// What becomes of an answer with so many megabytes of records, which are all the same one.
    fn answer_with(megabytes: usize) -> Outcome {
        let records = Records::from(Bytes::from(vec![0; 1_000_000]));
        let partition = PartitionData {
            records: Some(records),
            ..PartitionData::default()
        };
        let response = FetchResponse {
            responses: vec![FetchableTopicResponse {
                partitions: vec![partition; megabytes],
                ..FetchableTopicResponse::default()
            }],
            ..FetchResponse::default()
        };
        encode(Head::new(ApiKey::Fetch, 12, 1), &response)
    }

    #[test]
    fn an_answer_that_takes_more_than_any_may_ends_its_connection() {
        assert!(matches!(answer_with(99), Outcome::Answer(_)));
        let refused = answer_with(100);
        assert!(
            matches!(refused, Outcome::Close(CloseReason::LargeAnswer { bytes, .. }) if bytes > ANSWER_BYTES_MAX),
            "{refused:?}"
        );
    }
}
