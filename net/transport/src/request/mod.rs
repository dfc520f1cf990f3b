//! Requests to one peer: they go out as they come, answers come back in the same order, and each finds its caller.
//! Clients, brokers and controllers ask each other through this.
//!
//! It knows headers, ApiVersions, which versions are agreed on by, the two messages of a login, and no other. It never
//! connects again and never asks twice: whoever holds it decides that.

mod error;
mod open;
mod session;
mod task;
#[cfg(test)]
mod tests;
mod versions;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use bytes::Bytes;
use model::ErrorCode;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use wire::header::{RequestHeader, ResponseHeader};
use wire::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use wire::{ApiKey, EncodeError, Message, Reader, Request, Segment, Str, Writer};

pub use self::error::RequestError;
pub use self::open::{ExpectedNode, Lookup, OpenOptions};
use self::session::Session;
use self::task::{Ending, Outgoing, Task};
pub use self::versions::Versions;
use crate::connection::FramedConnection;

/// Requests handed to the task and not yet on their way.
const QUEUE_LENGTH: usize = 64;
/// The largest answer taken: as much as an array in Java can hold, and so as any broker sends.
const FRAME_MAX: usize = i32::MAX as usize;

/// A handle to a connection. Cheap to clone; the connection closes with the last one. A task of the runtime that opened
/// it owns the socket.
#[derive(Clone, Debug)]
pub struct RequestConnection {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    address: Arc<str>,
    client_id: Str,
    versions: Versions,
    correlation_id: AtomicI32,
    outbox: mpsc::Sender<Outgoing>,
    ending: Arc<Ending>,
}

/// An answer to come.
type Answer = oneshot::Receiver<Result<Bytes, RequestError>>;

impl RequestConnection {
    /// Connects to `host:port`, whose name is looked up now, asks which versions are served, and logs in.
    pub async fn open(address: &str, options: &OpenOptions) -> Result<RequestConnection, RequestError> {
        let address: Arc<str> = address.into();
        let connecting = options.connect(&address).await;
        let mut socket = connecting.map_err(|reason| RequestError::disconnected(&address, reason))?;
        let tls = options.shake_hands(&mut socket, &address).await?;
        let verdict = tls.as_ref().map(|tls| tls.verdict.clone());
        let (outbox, inbox) = mpsc::channel(QUEUE_LENGTH);
        let ending = Arc::<Ending>::default();
        let task = Task {
            address: address.clone(),
            connection: FramedConnection::new(socket, FRAME_MAX).secured(tls),
            ending: ending.clone(),
            flush_timeout: options.request_timeout,
            waiting: VecDeque::new(),
            answered_by: None,
            session: None,
        };
        tokio::spawn(task.run(inbox));
        let explained = |error| open::explained(error, verdict.as_ref());
        let mut shared = Shared {
            address,
            client_id: options.client_id.as_str().into(),
            versions: Versions::default(),
            correlation_id: AtomicI32::new(0),
            outbox,
            ending,
        };
        shared.versions = shared.learn_versions(options).await.map_err(explained)?;
        shared.log_in(options).await?;
        Ok(RequestConnection {
            shared: Arc::new(shared),
        })
    }

    /// The address it was opened with.
    pub fn address(&self) -> &str {
        &self.shared.address
    }

    /// Whether it can still be used. One that the peer has just closed may seem so for a moment.
    pub fn is_open(&self) -> bool {
        !self.shared.ending.is_called() && !self.shared.outbox.is_closed()
    }

    /// Ends it for all who hold it; those who wait for answers are told.
    pub fn close(&self) {
        self.shared.ending.call("closed locally");
    }

    /// What the peer serves.
    pub fn versions(&self) -> &Versions {
        &self.shared.versions
    }

    /// The highest version of an API that both sides speak; an error when there is none.
    pub fn version<R: Request>(&self) -> Result<i16, RequestError> {
        self.shared
            .versions
            .common(R::API_KEY)
            .ok_or_else(|| RequestError::UnsupportedApi {
                address: self.shared.address.clone(),
                api: R::API_KEY.name(),
            })
    }

    /// Sends a request at the best common version and waits for its answer.
    pub async fn call<R: Request>(
        &self,
        request: &R,
        timeout: Duration,
    ) -> Result<R::Response, RequestError> {
        self.call_at(request, self.version::<R>()?, timeout).await
    }

    /// Sends a request at a version that [`RequestConnection::version`] gave, or a lower one.
    pub async fn call_at<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<R::Response, RequestError> {
        let frame = self.shared.call(request, version, timeout).await?;
        read_body::<R>(frame, version)
    }

    /// Sends a request; the future is its answer. Requests leave in the order of these calls. A peer that does not
    /// answer within `timeout` from now loses the connection, and with it all that wait behind.
    pub async fn start<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<impl Future<Output = Result<R::Response, RequestError>> + Send + use<R>, RequestError> {
        let deadline = Instant::now() + timeout;
        let answer = self.shared.hand_over(request, version, deadline).await?;
        let shared = self.shared.clone();
        Ok(async move {
            let frame = shared.answered::<R>(answer, deadline, timeout).await?;
            read_body::<R>(frame, version)
        })
    }

    /// Sends a request that the peer does not answer.
    pub async fn cast<R: Request>(&self, request: &R, version: i16) -> Result<(), RequestError> {
        let (frame, _) = self.shared.encode(request, version)?;
        let sent = self.shared.outbox.send(Outgoing::Cast { frame }).await;
        sent.map_err(|_| self.shared.ended())
    }
}

/// The frame of a request.
fn encode<R: Request>(
    client_id: &Str,
    correlation_id: i32,
    request: &R,
    version: i16,
) -> Result<Vec<Segment>, RequestError> {
    let header = RequestHeader {
        request_api_key: R::API_KEY as i16,
        request_api_version: version,
        correlation_id,
        client_id: Some(client_id.clone()),
    };
    let encoded = || -> Result<Vec<Segment>, EncodeError> {
        let mut writer = Writer::framed();
        header.encode(&mut writer, RequestHeader::version(R::API_KEY, version))?;
        request.encode(&mut writer, version)?;
        writer.finish_frame()
    };
    encoded().map_err(|error| RequestError::Unencodable {
        api: R::API_KEY.name(),
        error,
    })
}

/// The message behind the header of an answer.
fn read_body<R: Request>(frame: Bytes, version: i16) -> Result<R::Response, RequestError> {
    let mut reader = Reader::new(frame);
    ResponseHeader::decode(&mut reader, ResponseHeader::version(R::API_KEY, version))
        .and_then(|_| R::Response::decode(&mut reader, version))
        .map_err(|error| RequestError::Malformed {
            api: R::API_KEY.name(),
            error,
        })
}

impl Shared {
    /// The first question on every connection. A peer that does not know our version of it answers in version 0, naming
    /// those it does (KIP-511).
    async fn learn_versions(&self, options: &OpenOptions) -> Result<Versions, RequestError> {
        const UNSUPPORTED_VERSION: [u8; 2] = ErrorCode::UnsupportedVersion.code().to_be_bytes();
        const CORRELATION_ID: usize = 4;
        let expected = options.expected.as_ref();
        let request = ApiVersionsRequest {
            client_software_name: options.software_name.as_str().into(),
            client_software_version: options.software_version.as_str().into(),
            cluster_id: expected.map(|node| node.cluster_id.as_str().into()),
            node_id: expected.map_or(-1, |node| node.node_id),
        };
        let newest = ApiKey::ApiVersions.versions().1;
        let frame = self.call(&request, newest, options.request_timeout).await?;
        if frame.get(CORRELATION_ID..CORRELATION_ID + 2) != Some(&UNSUPPORTED_VERSION) {
            return self.versions_of(&read_body::<ApiVersionsRequest>(frame, newest)?);
        }
        let served = Versions::from(&read_body::<ApiVersionsRequest>(frame, 0)?);
        let version = served.common(ApiKey::ApiVersions).unwrap_or(0);
        let frame = self.call(&request, version, options.request_timeout).await?;
        self.versions_of(&read_body::<ApiVersionsRequest>(frame, version)?)
    }

    /// Has the task log in, if there is anything to log in with.
    async fn log_in(&self, options: &OpenOptions) -> Result<(), RequestError> {
        let Some(login) = options.security.login.clone() else {
            return Ok(());
        };
        let session = Box::new(Session::new(self, login, options.request_timeout)?);
        let (reply, done) = oneshot::channel();
        let sent = self.outbox.send(Outgoing::LogIn { session, reply }).await;
        sent.map_err(|_| self.ended())?;
        done.await.unwrap_or_else(|_| Err(self.ended()))?;
        if options.expected.is_some() {
            // A stranger is not told whether the node is the one that it expects.
            self.learn_versions(options).await?;
        }
        Ok(())
    }

    fn versions_of(&self, response: &ApiVersionsResponse) -> Result<Versions, RequestError> {
        match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::None) => Ok(Versions::from(response)),
            code => Err(RequestError::Refused {
                address: self.address.clone(),
                code: code.unwrap_or(ErrorCode::UnknownServerError),
            }),
        }
    }

    async fn call<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<Bytes, RequestError> {
        let deadline = Instant::now() + timeout;
        match timeout_at(deadline, self.hand_over(request, version, deadline)).await {
            Ok(answer) => self.answered::<R>(answer?, deadline, timeout).await,
            Err(_) => Err(self.overdue::<R>(timeout)),
        }
    }

    /// Gives a request to the task; requests leave in the order of these calls.
    async fn hand_over<R: Request>(
        &self,
        request: &R,
        version: i16,
        deadline: Instant,
    ) -> Result<Answer, RequestError> {
        let (frame, correlation_id) = self.encode(request, version)?;
        let (reply, answer) = oneshot::channel();
        let call = Outgoing::Call {
            frame,
            correlation_id,
            deadline,
            reply,
        };
        self.outbox.send(call).await.map_err(|_| self.ended())?;
        Ok(answer)
    }

    async fn answered<R: Request>(
        &self,
        answer: Answer,
        deadline: Instant,
        timeout: Duration,
    ) -> Result<Bytes, RequestError> {
        match timeout_at(deadline, answer).await {
            Ok(answer) => answer.unwrap_or_else(|_| Err(self.ended())),
            Err(_) => Err(self.overdue::<R>(timeout)),
        }
    }

    /// Gives the connection up: what comes behind an overdue answer is not to be waited for either.
    fn overdue<R: Request>(&self, timeout: Duration) -> RequestError {
        self.ending.call("a request timed out");
        RequestError::TimedOut {
            api: R::API_KEY.name(),
            address: self.address.clone(),
            after: timeout,
        }
    }

    fn encode<R: Request>(&self, request: &R, version: i16) -> Result<(Vec<Segment>, i32), RequestError> {
        let correlation_id = self.correlation_id.fetch_add(1, Ordering::Relaxed);
        let frame = encode(&self.client_id, correlation_id, request, version)?;
        Ok((frame, correlation_id))
    }

    fn ended(&self) -> RequestError {
        RequestError::disconnected(&self.address, "the connection is closed")
    }
}
