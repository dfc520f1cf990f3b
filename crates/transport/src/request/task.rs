//! The owner of a connection's socket: sends what callers hand over, and gives each answer to the caller whose turn it
//! is.
//!
//! It ends with the last handle, with the connection, or when it is told to; whoever waits then is told why.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, mpsc, oneshot};
use wire::Segment;

use super::error::RequestError;
use crate::connection::FramedConnection;

/// What the task is asked to do.
#[derive(Debug)]
pub(super) enum Outgoing {
    /// Send a frame; its answer goes to `reply`.
    Call {
        frame: Vec<Segment>,
        correlation_id: i32,
        reply: Reply,
    },
    /// Send a frame that is not answered.
    Cast { frame: Vec<Segment> },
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
}

impl Task {
    pub(super) async fn run(mut self, mut inbox: mpsc::Receiver<Outgoing>) {
        let reason = self.exchange(&mut inbox).await;
        inbox.close();
        let error = RequestError::Disconnected {
            address: self.address.clone(),
            reason: reason.into(),
        };
        for (_, reply) in self.waiting.drain(..) {
            let _ = reply.send(Err(error.clone()));
        }
        // Closed, it still yields what was on its way into it.
        while let Some(outgoing) = inbox.recv().await {
            if let Outgoing::Call { reply, .. } = outgoing {
                let _ = reply.send(Err(error.clone()));
            }
        }
    }

    /// Sends and receives until something ends it; returns what.
    async fn exchange(&mut self, inbox: &mut mpsc::Receiver<Outgoing>) -> String {
        let ending = self.ending.clone();
        loop {
            tokio::select! {
                outgoing = inbox.recv() => match outgoing {
                    Some(Outgoing::Call { frame, correlation_id, reply }) => {
                        self.connection.enqueue(frame);
                        self.waiting.push_back((correlation_id, reply));
                    }
                    Some(Outgoing::Cast { frame }) => self.connection.enqueue(frame),
                    None => {
                        // The last handle is gone: what was cast still leaves.
                        let _ = tokio::time::timeout(self.flush_timeout, self.connection.flush()).await;
                        return "it is not used any more".to_owned();
                    }
                },
                frame = self.connection.next_frame() => match frame {
                    Ok(frame) => if let Err(reason) = self.answer(frame) {
                        return reason;
                    },
                    Err(error) => return error.to_string(),
                },
                reason = ending.called() => return reason.to_owned(),
            }
        }
    }

    fn answer(&mut self, frame: Bytes) -> Result<(), String> {
        let Some((expected, reply)) = self.waiting.pop_front() else {
            return Err("an answer came that was not asked for".to_owned());
        };
        let answered = frame.first_chunk().map(|id| i32::from_be_bytes(*id));
        if answered != Some(expected) {
            return Err(format!("answer {answered:?} came where {expected} was due"));
        }
        // A caller that gave up does not mind.
        let _ = reply.send(Ok(frame));
        Ok(())
    }
}
