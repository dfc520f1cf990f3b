//! The owner of a connection's socket: sends what callers hand over, and gives each answer to the caller whose turn it
//! is.
//!
//! It ends with the last handle, with the connection, or when it is told to; whoever waits then is told why.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use wire::Segment;

use super::error::RequestError;
use super::session::Session;
use crate::connection::FramedConnection;

/// What the task is asked to do.
#[derive(Debug)]
pub(super) enum Outgoing {
    /// Send a frame; its answer goes to `reply`.
    Call {
        frame: Vec<Segment>,
        correlation_id: i32,
        /// When the caller gives the connection up.
        deadline: Instant,
        reply: Reply,
    },
    /// Send a frame that is not answered.
    Cast { frame: Vec<Segment> },
    /// Log in, now and whenever it is due; `reply` is told of the first time, with no bytes.
    LogIn { session: Box<Session>, reply: Reply },
}

/// Who waits for an answer.
pub(super) type Reply = oneshot::Sender<Result<Bytes, RequestError>>;

/// Where handles say that the connection is of no use any more.
#[derive(Debug, Default)]
pub(super) struct Ending {
    reason: OnceLock<&'static str>,
    called: Notify,
}

impl Ending {
    /// Ends the connection; the first reason is the one that is told.
    pub(super) fn call(&self, reason: &'static str) {
        self.reason.get_or_init(|| reason);
        self.called.notify_one();
    }

    pub(super) fn is_called(&self) -> bool {
        self.reason.get().is_some()
    }

    async fn called(&self) -> &'static str {
        loop {
            if let Some(reason) = self.reason.get() {
                return reason;
            }
            self.called.notified().await;
        }
    }
}

pub(super) struct Task {
    pub(super) address: Arc<str>,
    pub(super) connection: FramedConnection,
    pub(super) ending: Arc<Ending>,
    /// How long what was cast may take to leave once nobody holds the connection.
    pub(super) flush_timeout: Duration,
    /// Those whose requests were sent, in that order.
    pub(super) waiting: VecDeque<(i32, Reply)>,
    /// The latest of their deadlines, about.
    pub(super) answered_by: Option<Instant>,
    /// There once it has logged in.
    pub(super) session: Option<Box<Session>>,
}

impl Outgoing {
    /// It will not be done.
    fn fail(self, error: &RequestError) {
        if let Outgoing::Call { reply, .. } | Outgoing::LogIn { reply, .. } = self {
            let _ = reply.send(Err(error.clone()));
        }
    }
}

impl Task {
    pub(super) async fn run(mut self, mut inbox: mpsc::Receiver<Outgoing>) {
        let (error, unsent) = self.exchange(&mut inbox).await;
        inbox.close();
        for (_, reply) in self.waiting.drain(..) {
            let _ = reply.send(Err(error.clone()));
        }
        if let Some(outgoing) = unsent {
            outgoing.fail(&error);
        }
        // Closed, it still yields what was on its way into it.
        while let Some(outgoing) = inbox.recv().await {
            outgoing.fail(&error);
        }
    }

    /// Sends and receives until something ends it; returns what, and what was to be sent just then.
    async fn exchange(&mut self, inbox: &mut mpsc::Receiver<Outgoing>) -> (RequestError, Option<Outgoing>) {
        let ending = self.ending.clone();
        let reason = loop {
            tokio::select! {
                outgoing = inbox.recv() => {
                    let Some(mut outgoing) = outgoing else {
                        // The last handle is gone: what was cast still leaves.
                        let _ = tokio::time::timeout(self.flush_timeout, self.connection.flush()).await;
                        break "the connection is no longer in use".to_owned();
                    };
                    let lasts = self.session.as_ref().is_none_or(|it| it.lasts(self.answered_by));
                    // Boxed, so that no connection carries the room for it.
                    if (!lasts || matches!(outgoing, Outgoing::LogIn { .. }))
                        && let Err(error) = Box::pin(self.log_in_before(&mut outgoing)).await
                    {
                        return (error, Some(outgoing));
                    }
                    self.send(outgoing);
                }
                frame = self.connection.next_frame() => match frame {
                    Ok(frame) => if let Err(reason) = self.answer(frame) {
                        break reason;
                    },
                    Err(error) => break error.to_string(),
                },
                reason = ending.called() => break reason.to_owned(),
            }
        };
        (RequestError::disconnected(&self.address, reason), None)
    }

    fn send(&mut self, outgoing: Outgoing) {
        match outgoing {
            Outgoing::Call {
                frame,
                correlation_id,
                deadline,
                reply,
            } => {
                self.connection.enqueue(frame);
                self.waiting.push_back((correlation_id, reply));
                self.answered_by = self.answered_by.max(Some(deadline));
            }
            Outgoing::Cast { frame } => self.connection.enqueue(frame),
            Outgoing::LogIn { session, reply } => {
                self.session = Some(session);
                let _ = reply.send(Ok(Bytes::new()));
            }
        }
    }

    /// Waits for all answers, and sees to it that there is a session for what comes next.
    async fn log_in_before(&mut self, outgoing: &mut Outgoing) -> Result<(), RequestError> {
        let ending = self.ending.clone();
        let logging_in = async {
            self.wait_for_answers()
                .await
                .map_err(|reason| RequestError::disconnected(&self.address, reason))?;
            match (outgoing, &mut self.session) {
                (Outgoing::LogIn { session, .. }, _) => session.log_in(&mut self.connection).await,
                (_, Some(session)) => session.renew(&mut self.connection).await,
                (_, None) => Ok(()),
            }
        };
        let reason = tokio::select! {
            done = logging_in => return done,
            reason = ending.called() => reason,
        };
        Err(RequestError::disconnected(&self.address, reason))
    }

    async fn wait_for_answers(&mut self) -> Result<(), String> {
        while let Some(answered_by) = self.answered_by {
            // Callers end the connection at their deadlines, unless they have left.
            let frame = timeout_at(answered_by + self.flush_timeout, self.connection.next_frame()).await;
            let frame = frame.map_err(|_| "a request timed out")?;
            self.answer(frame.map_err(|error| error.to_string())?)?;
        }
        Ok(())
    }

    fn answer(&mut self, frame: Bytes) -> Result<(), String> {
        let Some((expected, reply)) = self.waiting.pop_front() else {
            return Err("received an unexpected response".to_owned());
        };
        if self.waiting.is_empty() {
            self.answered_by = None;
        }
        let answered = frame.first_chunk().map(|id| i32::from_be_bytes(*id));
        if answered != Some(expected) {
            return Err(format!(
                "correlation id mismatch: expected {expected}, got {answered:?}"
            ));
        }
        // A caller that gave up does not mind.
        let _ = reply.send(Ok(frame));
        Ok(())
    }
}
