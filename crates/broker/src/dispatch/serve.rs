//! One request's way: header, the API it is for, its body, the handler, the frame of the answer.
//!
//! Nothing here waits and nothing knows sockets: the connection drives the [`Outcome`].

use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use bytes::Bytes;
use wire::api::ApiKey;
use wire::header::{RequestHeader, ResponseHeader};
use wire::{DecodeError, EncodeError, Message, Reader, Segment, Writer};

use super::answer_budget::ANSWER_BYTES_MAX;
use super::api::{Awaited, Charge, Handler, Keeps, Order, Place, Reply, Versions};
use super::context::{ConnectionInfo, RequestContext};
use super::node::Node;
use super::registry::{Api, ApiTable, ServeApi};
use super::rights::admit;
use crate::cluster::forward;
use crate::config::ListenerUse;
use crate::handlers::cluster::api_versions;
use crate::metrics::Metrics;
use crate::quotas::Used;

/// The largest request that is read and answered on a network thread, but for those that carry records: some
/// milliseconds of work.
const INLINE_BYTES_MAX: usize = 256 * 1024;

/// What became of a request, for its connection to act on.
pub(crate) enum Outcome {
    /// The frame of the answer.
    Answer(Vec<Segment>),
    /// The answer will come.
    Pending(Box<dyn Pending>),
    /// A request handler thread has to go on.
    Blocking(Box<dyn FnOnce() -> Outcome + Send>),
    /// There is no answer to this request.
    Nothing,
    /// The connection is to be closed.
    Close(CloseReason),
}

impl Outcome {
    /// The bytes of memory that it holds, when its request had so many.
    pub(crate) fn holds(&self, request_bytes: usize) -> usize {
        match self {
            Outcome::Answer(frame) => frame.iter().map(in_memory).sum(),
            Outcome::Pending(pending) => match pending.keeps() {
                Keeps::Request | Keeps::Turn => request_bytes,
                Keeps::Bytes(bytes) => bytes,
            },
            Outcome::Blocking(_) => request_bytes,
            Outcome::Nothing | Outcome::Close(_) => 0,
        }
    }
}

/// An answer that will come.
pub(crate) trait Pending: Send {
    /// Ready with what became of it, which may be one more step.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Outcome>;

    /// What it holds of its request.
    fn keeps(&self) -> Keeps {
        Keeps::Request
    }

    /// See [`Awaited::takes_steps`].
    fn takes_steps(&self) -> bool {
        false
    }
}

/// Why the broker closes a connection because of a request.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CloseReason {
    #[error("malformed request: {0}")]
    Malformed(DecodeError),
    #[error("malformed {api} request (version {version}): {error}")]
    MalformedBody {
        api: &'static str,
        version: i16,
        error: DecodeError,
    },
    #[error("{0} requests are not supported on this listener")]
    UnservedApi(&'static str),
    #[error("unsupported version {version} of the {api} request")]
    UnsupportedVersion { api: &'static str, version: i16 },
    #[error("unexpected {0} request before SASL authentication; this listener requires SASL")]
    NoLogin(&'static str),
    #[error("SASL authentication failed")]
    RefusedLogin,
    #[error("{0}")]
    Handler(&'static str),
    #[error("cannot encode the response: {0}")]
    Encode(EncodeError),
    #[error("the {api} response of {bytes} bytes exceeds the size limit; request fewer items at a time")]
    LargeAnswer { api: &'static str, bytes: usize },
    #[error("the request was dropped without a response")]
    Abandoned,
}

/// A request whose header was read.
pub(crate) struct Request {
    api: &'static Api,
    header: RequestHeader,
    body: Reader,
    /// The whole, where it may have to travel on.
    frame: Option<Bytes>,
}

/// Reads a frame's header. `Err` is what becomes of a frame that no handler sees: nearly always the end of its
/// connection.
pub(crate) fn parse(apis: &ApiTable, versions: Versions, frame: Bytes) -> Result<Request, Outcome> {
    let mut body = Reader::of_request(frame.clone());
    let (key, header) = match RequestHeader::read_any(&mut body) {
        Ok(read) => read,
        Err(error) => return Err(Outcome::Close(CloseReason::Malformed(error))),
    };
    let Some(api) = apis.get(key) else {
        return Err(Outcome::Close(CloseReason::UnservedApi(key.name())));
    };
    let version = header.request_api_version;
    if api.spec.serves(version, versions) {
        let travels = api.spec.by_controller && !api.spec.has_part_of_broker;
        let frame = travels.then_some(frame);
        return Ok(Request {
            api,
            header,
            body,
            frame,
        });
    }
    if key == ApiKey::ApiVersions {
        let answer = api_versions::unsupported_version();
        return Err(encode(Head::new(key, 0, header.correlation_id), &answer));
    }
    Err(Outcome::Close(CloseReason::UnsupportedVersion {
        api: key.name(),
        version,
    }))
}

impl Request {
    pub(crate) fn api(&self) -> ApiKey {
        self.api.spec.key
    }

    pub(crate) fn version(&self) -> i16 {
        self.header.request_api_version
    }

    pub(crate) fn order(&self) -> Order {
        self.api.spec.order
    }

    /// Where it is to be run: what takes long because there is much of it holds up no network thread.
    pub(crate) fn place(&self) -> Place {
        match self.api.spec.place {
            // Records are large and quickly dealt with; where they are not, their handler leaves by itself.
            _ if self.body.remaining() > INLINE_BYTES_MAX && self.api() != ApiKey::Produce => {
                Place::RequestHandler
            }
            place => place,
        }
    }

    /// Whether its handler may append to a log on a network thread.
    pub(crate) fn writes(&self) -> bool {
        self.api.spec.place == Place::InlineWhileFast
    }

    /// Whether its answer is given up when its client leaves.
    pub(crate) fn parks(&self) -> bool {
        self.api.spec.parks
    }

    /// Whether only the active controller can do it.
    pub(crate) fn is_by_controller(&self) -> bool {
        self.api.spec.by_controller
    }

    /// Runs the handler on this thread, or has the active controller do what only it can.
    pub(crate) fn run(mut self, node: &Arc<Node>, connection: &Arc<ConnectionInfo>) -> Outcome {
        let is_clients = connection.listener.used_by == ListenerUse::Broker;
        match self
            .frame
            .take()
            .filter(|_| is_clients && !node.controller.is_active())
        {
            Some(frame) => Outcome::Pending(Box::new(forward(node, connection, frame, self))),
            None => self.run_here(node, connection),
        }
    }

    /// Runs the handler on this thread.
    pub(crate) fn run_here(self, node: &Arc<Node>, connection: &Arc<ConnectionInfo>) -> Outcome {
        let (serve, context, body) = self.parts(connection);
        serve(node, context, body)
    }

    /// Leaves the handler to a request handler thread.
    pub(crate) fn defer(self, node: &Arc<Node>, connection: &Arc<ConnectionInfo>) -> Outcome {
        let (node, connection) = (node.clone(), connection.clone());
        Outcome::Blocking(Box::new(move || self.run(&node, &connection)))
    }

    /// Its message, for who answers it in the place of its handler.
    pub(super) fn read<R: Message>(
        self,
        connection: &Arc<ConnectionInfo>,
    ) -> Result<(R, RequestContext), Outcome> {
        let (_, context, mut body) = self.parts(connection);
        Ok((decode(&mut body, &context)?, context))
    }

    fn parts(self, connection: &Arc<ConnectionInfo>) -> (ServeApi, RequestContext, Reader) {
        let context = RequestContext {
            api_key: self.api.spec.key,
            api_version: self.header.request_api_version,
            correlation_id: self.header.correlation_id,
            client_id: self.header.client_id,
            connection: connection.clone(),
        };
        (self.api.serve, context, self.body)
    }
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
pub(super) fn answer_to<R: wire::Request>(context: &RequestContext, response: &R::Response) -> Outcome {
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

fn in_memory(segment: &Segment) -> usize {
    match segment {
        Segment::Bytes(bytes) => bytes.len(),
        Segment::File(_) => 0,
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

impl fmt::Debug for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Answer(_) => f.write_str("Answer"),
            Outcome::Pending(_) => f.write_str("Pending"),
            Outcome::Blocking(_) => f.write_str("Blocking"),
            Outcome::Nothing => f.write_str("Nothing"),
            Outcome::Close(reason) => write!(f, "Close({reason})"),
        }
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
