//! The gate of a connection to a listener with SASL: every frame passes it, and none gets to a handler without a session.
//!
//! Before a login there is ApiVersions and SaslHandshake; after the handshake the messages of the mechanism and nothing
//! else; after those everything, until the session ends. A session with an end may be renewed at any time, also after it
//! (KIP-368). Whatever the gate answers itself has its connection to itself: the next frame is not taken before.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use broker_network::SaslGate;
use broker_network::request::{CloseReason, ConnectionInfo, Outcome, Pending, Request, RequestContext};
use broker_runtime::clock::steady_ms;
use broker_runtime::metrics::LoginEvent;
use bytes::Bytes;
use model::ErrorCode;
use tokio::sync::oneshot;
use tokio::time::{Sleep, sleep};
use wire::Segment;
use wire::api::ApiKey;
use wire::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use wire::messages::metadata::{MetadataRequest, MetadataResponse, MetadataResponseTopic};
use wire::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use wire::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::dispatch::{ApiTable, Handler, Node, Reply, answer_to, read_body};
use crate::handlers::cluster::api_versions::ApiVersions;
use crate::logins::{Attempt, Session, Step, not_offered};

/// The frames of one login: ApiVersions a few times, the handshake, and more messages than any mechanism has.
const FRAMES_MAX: usize = 12;
/// Renewals of one session begin no closer to each other.
const RENEWALS_APART_MS: i64 = 1000;

/// See the module.
pub(super) struct Gate {
    node: Arc<Node>,
    apis: Arc<ApiTable>,
    state: State,
    /// There from the first login on.
    session: Option<Session>,
    /// When the last renewal began, by the steady clock.
    renewed_ms: Option<i64>,
    /// Those of the login under way.
    frames: usize,
    /// Until the first login is done.
    deadline: Option<Pin<Box<Sleep>>>,
}

enum State {
    /// No mechanism is chosen.
    Idle,
    /// The client's next message is due.
    Exchanging(Box<Attempt>, Framing),
    /// A message is being judged; what comes of it is sent before its answer is ready.
    Judging(oneshot::Receiver<State>),
    /// A login is done, and the connection does not know yet.
    Admitted(Session),
    /// The connection is to end.
    Refused,
}

/// How the messages of a mechanism travel.
#[derive(Clone, Copy)]
enum Framing {
    /// As frames of their own, after version 0 of the handshake.
    Bare,
    /// In SaslAuthenticate.
    Requests,
}

impl SaslGate for Gate {
    fn catch_up(&mut self, connection: &mut Arc<ConnectionInfo>) -> Result<(), CloseReason> {
        if let State::Judging(judged) = &mut self.state
            && let Ok(state) = judged.try_recv()
        {
            self.state = state;
        }
        match &self.state {
            State::Admitted(session) => {
                // A renewal changes nobody, and what ends with the connection must not end now.
                if self.session.is_none() {
                    *connection = Arc::new(connection.of_principal(session.principal.clone(), session.proof));
                }
                self.session = Some(session.clone());
                (self.state, self.frames, self.deadline) = (State::Idle, 0, None);
                Ok(())
            }
            State::Refused => Err(CloseReason::RefusedLogin),
            State::Idle | State::Exchanging(..) | State::Judging(_) => Ok(()),
        }
    }

    fn frame_max(&self, of_requests: usize) -> usize {
        match self.is_open() {
            true => of_requests,
            false => of_requests.min(self.node.config.sasl.frame_max),
        }
    }

    fn poll_overdue(&mut self, context: &mut Context<'_>) -> Poll<CloseReason> {
        let Some(deadline) = &mut self.deadline else {
            return Poll::Pending;
        };
        let overdue = deadline.as_mut().poll(context);
        overdue.map(|()| {
            CloseReason::Handler("SASL authentication not completed within sasl.server.login.timeout.ms")
        })
    }

    fn admit(&mut self, connection: &Arc<ConnectionInfo>, frame: Bytes) -> Result<Request, Outcome> {
        let versions = self.node.config.network.versions;
        if self.is_open() {
            return self.admit_in_session(self.apis.parse(versions, frame)?, connection);
        }
        self.frames += 1;
        if self.frames > FRAMES_MAX {
            return Err(Outcome::Close(CloseReason::Handler(
                "too many requests before SASL authentication completed",
            )));
        }
        // Whatever does not say how it goes on is the end.
        let outcome = match std::mem::replace(&mut self.state, State::Refused) {
            State::Idle => {
                self.state = State::Idle;
                let request = self.apis.parse(versions, frame)?;
                match request.api() {
                    ApiKey::ApiVersions => self.tell_versions(request, connection)?,
                    ApiKey::SaslHandshake => self.shake_hands(request, connection)?,
                    api => Outcome::Close(CloseReason::NoLogin(api.name())),
                }
            }
            State::Exchanging(attempt, Framing::Bare) => self.judge(attempt, frame, None),
            State::Exchanging(attempt, Framing::Requests) => {
                let request = self.apis.parse(versions, frame)?;
                match request.api() {
                    ApiKey::SaslAuthenticate => {
                        let (message, context) = read_body::<SaslAuthenticateRequest>(request, connection)?;
                        self.judge(attempt, message.auth_bytes, Some(context))
                    }
                    // Its handler says ILLEGAL_SASL_STATE, and does nothing else.
                    ApiKey::SaslHandshake => self.apis.run_here(&self.node, request, connection),
                    ApiKey::ApiVersions => versions_too_late(request, connection)?,
                    ApiKey::Metadata => too_early(request, connection)?,
                    api => Outcome::Close(CloseReason::NoLogin(api.name())),
                }
            }
            State::Judging(_) | State::Admitted(_) | State::Refused => {
                Outcome::Close(CloseReason::RefusedLogin)
            }
        };
        Err(outcome)
    }
}

impl Gate {
    /// The gate of a new connection.
    pub(super) fn new(node: Arc<Node>, apis: Arc<ApiTable>) -> Gate {
        let timeout = Duration::from_millis(node.config.sasl.login_timeout_ms.unsigned_abs());
        Gate {
            node,
            apis,
            state: State::Idle,
            session: None,
            renewed_ms: None,
            frames: 0,
            deadline: Some(Box::pin(sleep(timeout))),
        }
    }

    fn is_open(&self) -> bool {
        self.session.is_some() && matches!(self.state, State::Idle)
    }

    fn admit_in_session(
        &mut self,
        request: Request,
        connection: &Arc<ConnectionInfo>,
    ) -> Result<Request, Outcome> {
        let Some(ends_ms) = self.session.as_ref().and_then(|session| session.ends_ms) else {
            return Ok(request);
        };
        let now_ms = steady_ms();
        let may_renew = self
            .renewed_ms
            .is_none_or(|last| now_ms - last >= RENEWALS_APART_MS);
        if request.api() == ApiKey::SaslHandshake && may_renew {
            self.renewed_ms = Some(now_ms);
            return Err(self.shake_hands(request, connection)?);
        }
        if now_ms > ends_ms {
            self.node
                .metrics
                .logins
                .count(&connection.listener.name, LoginEvent::Expired);
            let what = "the SASL session expired and the client did not re-authenticate";
            return Err(Outcome::Close(CloseReason::Handler(what)));
        }
        Ok(request)
    }

    /// Past the quotas, which all strangers would share.
    fn tell_versions(&self, request: Request, connection: &Arc<ConnectionInfo>) -> Result<Outcome, Outcome> {
        let (mut request, context) = read_body::<ApiVersionsRequest>(request, connection)?;
        // A stranger is not told whether it has guessed the cluster and the node.
        if request.cluster_id.is_some() && request.node_id != -1 {
            (request.cluster_id, request.node_id) = (None, -1);
        }
        Ok(match ApiVersions::handle(&self.node, &context, request) {
            Reply::Now(response) => answer_to::<ApiVersionsRequest>(&context, &response),
            _ => Outcome::Close(CloseReason::Abandoned),
        })
    }

    fn shake_hands(
        &mut self,
        request: Request,
        connection: &Arc<ConnectionInfo>,
    ) -> Result<Outcome, Outcome> {
        let (request, context) = read_body::<SaslHandshakeRequest>(request, connection)?;
        let offered = self.node.logins.mechanisms(&connection.listener.name);
        let mut response = SaslHandshakeResponse {
            error_code: 0,
            mechanisms: offered.into_iter().map(Into::into).collect(),
        };
        let before = self.session.as_ref();
        if let Some(attempt) = Attempt::begin(&self.node.logins, connection, &request.mechanism, before) {
            let framing = match context.api_version {
                0 => Framing::Bare,
                _ => Framing::Requests,
            };
            self.state = State::Exchanging(attempt, framing);
            return Ok(answer_to::<SaslHandshakeRequest>(&context, &response));
        }
        not_offered(&self.node.logins, connection, &request.mechanism, before);
        self.state = State::Refused;
        response.error_code = ErrorCode::UnsupportedSaslMechanism.code();
        let delay = Duration::from_millis(self.node.config.sasl.failure_delay_ms.unsigned_abs());
        Ok(later(async move {
            sleep(delay).await;
            answer_to::<SaslHandshakeRequest>(&context, &response)
        }))
    }

    /// Has a message judged, which came in a request or bare.
    fn judge(&mut self, attempt: Box<Attempt>, message: Bytes, request: Option<RequestContext>) -> Outcome {
        let (judged, state) = oneshot::channel();
        self.state = State::Judging(state);
        later(async move {
            let step = attempt.step(message).await;
            let (outcome, framing) = match &request {
                Some(context) => (answer_in_request(&step, context), Framing::Requests),
                None => (answer_bare(&step), Framing::Bare),
            };
            // Nobody waits any more when the connection has ended.
            let _ = judged.send(match step {
                Step::Challenge(_, attempt) => State::Exchanging(attempt, framing),
                Step::Done(_, session) => State::Admitted(session),
                Step::Refused(_) | Step::TurnedAway => State::Refused,
            });
            outcome
        })
    }
}

/// Versions are asked for before the handshake.
fn versions_too_late(request: Request, connection: &Arc<ConnectionInfo>) -> Result<Outcome, Outcome> {
    let (_, context) = read_body::<ApiVersionsRequest>(request, connection)?;
    let response = ApiVersionsResponse {
        error_code: ErrorCode::IllegalSaslState.code(),
        ..ApiVersionsResponse::default()
    };
    Ok(answer_to::<ApiVersionsRequest>(&context, &response))
}

/// The first question of a client that has taken a refusal for the end of its login, as kafkajs does that of a token. A mere
/// close would have it try for minutes, and say nothing of why.
fn too_early(request: Request, connection: &Arc<ConnectionInfo>) -> Result<Outcome, Outcome> {
    let (request, context) = read_body::<MetadataRequest>(request, connection)?;
    let error_code = ErrorCode::IllegalSaslState.code();
    let topics = request
        .topics
        .into_iter()
        .flatten()
        .map(|topic| MetadataResponseTopic {
            error_code,
            name: Some(topic.name.unwrap_or_default()),
            topic_id: topic.topic_id,
            ..MetadataResponseTopic::default()
        });
    let response = MetadataResponse {
        topics: topics.collect(),
        error_code: if context.api_version >= 13 { error_code } else { 0 },
        ..MetadataResponse::default()
    };
    Ok(answer_to::<MetadataRequest>(&context, &response))
}

fn answer_in_request(step: &Step, context: &RequestContext) -> Outcome {
    let mut response = SaslAuthenticateResponse::default();
    match step {
        Step::Challenge(answer, _) => response.auth_bytes = answer.clone().into(),
        Step::Done(answer, session) => {
            response.auth_bytes = answer.clone().into();
            // Version 0 has no place for it. Its sessions end all the same.
            if context.api_version >= 1 {
                response.session_lifetime_ms = session.lifetime_ms;
            }
        }
        Step::Refused(told) => {
            response.error_code = ErrorCode::SaslAuthenticationFailed.code();
            response.error_message = Some(told.as_str().into());
        }
        Step::TurnedAway => return Outcome::Close(CloseReason::RefusedLogin),
    }
    answer_to::<SaslAuthenticateRequest>(context, &response)
}

fn answer_bare(step: &Step) -> Outcome {
    match step {
        // Its clients are done with their last message, and would take another frame for the answer to a request.
        Step::Done(answer, session) if answer.is_empty() && session.mechanism == "GSSAPI" => Outcome::Nothing,
        Step::Challenge(answer, _) | Step::Done(answer, _) => {
            let length = u32::try_from(answer.len()).unwrap_or(u32::MAX).to_be_bytes();
            Outcome::Answer(vec![Segment::Bytes([&length[..], &answer[..]].concat().into())])
        }
        Step::Refused(_) | Step::TurnedAway => Outcome::Close(CloseReason::RefusedLogin),
    }
}

fn later(outcome: impl Future<Output = Outcome> + Send + 'static) -> Outcome {
    Outcome::Pending(Box::new(OfLogin(Box::pin(outcome))))
}

struct OfLogin(Pin<Box<dyn Future<Output = Outcome> + Send>>);

impl Pending for OfLogin {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Outcome> {
        self.0.as_mut().poll(context)
    }
}
