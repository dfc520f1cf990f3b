//! One connection: frames in, requests started in order, replies out in the same order.
//!
//! A single task does both directions. It never waits for a disk or a lock; what could is with a request handler, and
//! what waits for others is a reply that is not ready yet. Everything it holds is bounded: requests without an answer,
//! by number and bytes; answers that the client does not read; time.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use broker_runtime::metrics::Connected;
use tokio::sync::oneshot;
use transport::{ConnectionError, FramedConnection};
use wire::Segment;
use wire::api::ApiKey;

use super::cold_read::{ColdReads, read_small};
use super::deadlines::{Activity, Deadlines};
use super::limits::{ByteShare, ConnectionPermit};
use super::processor::Shared;
use super::request_queue::{PermitWait, RequestQueue};
use super::service::SaslGate;
use super::sockets::{Registered, Sockets};
use super::steps::Bell;
use crate::request::{CloseReason, ConnectionInfo, Keeps, Order, Outcome, Pending, Place, Request};

/// Requests of one connection that may wait for their answers.
const AWAITED_MAX: usize = 1024;
/// Their bytes; one request alone may have more.
const AWAITED_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Answers on their way out beyond which no request is started; one answer alone may have more.
const OUT_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Requests and reads of one connection before the others of its thread have their turn.
const TURNS_MAX: usize = 64;

/// A socket that was accepted, with all that belongs to it.
pub(super) struct Accepted<S = std::net::TcpStream> {
    pub(super) socket: S,
    /// What the handshake on it has agreed on, where its listener has TLS.
    pub(super) tls: Option<transport::tls::Session>,
    pub(super) info: Arc<ConnectionInfo>,
    pub(super) permit: ConnectionPermit,
}

impl Accepted {
    /// See [`Sockets::register`].
    pub(super) fn register(self, sockets: &Arc<Sockets>) -> Option<Accepted<Registered>> {
        Some(Accepted {
            socket: sockets.register(self.info.id, self.socket)?,
            tls: self.tls,
            info: self.info,
            permit: self.permit,
        })
    }
}

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum End {
    #[error(transparent)]
    Network(#[from] ConnectionError),
    #[error("{0}")]
    Request(CloseReason),
    #[error("timed out waiting for a complete request")]
    NoRequest,
    #[error("idle for longer than connections.max.idle.ms")]
    Idle,
    #[error("the client is not reading its responses")]
    NotReading,
    #[error("not enough memory to receive the rest of a request")]
    NoMemory,
    #[error("the broker is shutting down")]
    Stopping,
}

/// A request that was started.
struct Awaited {
    outcome: Outcome,
    /// Those of its frame.
    frame_bytes: usize,
    /// What it holds at present.
    bytes: usize,
    order: Order,
    timed: Option<Timed>,
    /// A request handler works on it: its appends may be yet to come, so nothing behind it starts.
    with_handler: bool,
    /// There from the first later step of a handler that writes.
    bell: Option<Arc<Bell>>,
}

impl Awaited {
    /// Whether a request that started now could take effect before this one.
    fn has_yet_to_act(&self) -> bool {
        match &self.outcome {
            Outcome::Blocking(_) => true,
            Outcome::Pending(pending) => self.with_handler || pending.keeps() == Keeps::Turn,
            Outcome::Answer(_) | Outcome::Nothing | Outcome::Close(_) => false,
        }
    }

    /// Whether it has done all that it does, and may wait long for its answer.
    fn is_parked(&self) -> bool {
        self.timed.is_some_and(|timed| timed.parks)
            && matches!(self.outcome, Outcome::Pending(_))
            && !self.has_yet_to_act()
    }
}

/// Which request, and since when it is here.
#[derive(Clone, Copy)]
struct Timed {
    api: ApiKey,
    since: Instant,
    /// Whether its handler may append.
    writes: bool,
    /// Whether its answer may wait for minutes.
    parks: bool,
}

/// Whether something was done that may let something else be done.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Progress,
    Blocked,
}

impl Step {
    fn or(self, other: Step) -> Step {
        if self == Step::Progress { self } else { other }
    }
}

pub(super) struct Connection {
    /// Dropped first, so that a reset is not preceded by a clean end of the TLS session.
    _registered: Registered,
    framed: FramedConnection,
    info: Arc<ConnectionInfo>,
    /// There where the listener has SASL.
    gate: Option<Box<dyn SaslGate>>,
    shared: Rc<Shared>,
    /// Started requests whose answers have not left, in order.
    awaited: VecDeque<Awaited>,
    awaited_bytes: usize,
    /// A received request that has to wait for those before it.
    held_back: Option<(Request, usize)>,
    closing: Option<CloseReason>,
    share: ByteShare,
    permit_wait: PermitWait,
    cold_reads: ColdReads,
    deadlines: Deadlines,
    permit: ConnectionPermit,
    _connected: Connected,
}

impl Connection {
    pub(super) fn new(
        accepted: Accepted<Registered>,
        framed: FramedConnection,
        shared: Rc<Shared>,
    ) -> Connection {
        let connected = shared.metrics.connected(&accepted.info.listener.name);
        Connection {
            _registered: accepted.socket,
            framed: framed.secured(accepted.tls),
            gate: shared.service.gate(&accepted.info),
            info: accepted.info,
            awaited: VecDeque::new(),
            awaited_bytes: 0,
            held_back: None,
            closing: None,
            share: shared.budget.share(),
            permit_wait: PermitWait::default(),
            cold_reads: ColdReads::default(),
            deadlines: Deadlines::new(shared.settings.timeouts, Instant::now()),
            shared,
            permit: accepted.permit,
            _connected: connected,
        }
    }

    /// Serves the connection to its end.
    pub(super) async fn run(mut self) -> End {
        self.shared.enter(self.info.id).await;
        poll_fn(|context| self.poll(context)).await
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<End> {
        let now = Instant::now();
        if self.info.muted().is_some() {
            self.deadlines.throttled(now);
            self.info.unmute_if_expired();
        }
        if let Err(end) = self.work(context, now) {
            return Poll::Ready(end);
        }
        self.follow_gate();
        if let Some(gate) = &mut self.gate
            && let Poll::Ready(reason) = gate.poll_overdue(context)
        {
            return Poll::Ready(End::Request(reason));
        }
        if let Some(end) = self.finished() {
            return Poll::Ready(end);
        }
        if self.deadlines.has_rung() {
            self.framed.received_mut().release_if_empty();
        }
        self.account();
        let activity = self.activity();
        if let Some(end) = self.deadlines.overdue(now, activity) {
            return Poll::Ready(end);
        }
        self.deadlines.sleep(context, now, activity);
        Poll::Pending
    }

    /// Tells the budget what this connection holds. A buffer that is kept only to be used again is given back where
    /// others are short of memory: who waits for replicas must not keep their requests out.
    fn account(&mut self) {
        let others = self.awaited_bytes + self.framed.sending().bytes_in_memory();
        let received = self.framed.received_mut();
        self.share.set(received.held() + others);
        if received.partial() == 0 && received.held() > 0 && !self.share.budget().may_begin() {
            received.release_if_empty();
            self.share.set(others);
        }
    }

    fn activity(&self) -> Activity {
        let received = self.framed.received();
        let has_begun = received.partial() > 0;
        let muted = self.info.muted();
        Activity {
            muted,
            is_busy: muted.is_some()
                || self.held_back.is_some()
                || !self.awaited.is_empty()
                || !self.framed.sending().is_empty(),
            has_begun,
            holds_buffer: !has_begun && received.held() > 0,
            is_crowded: !self.deadlines.has_requested() && self.permit.is_crowded(),
            lacks_memory: !self.share.budget().may_begin(),
        }
    }

    /// Does all that can be done now, or its turns of it.
    fn work(&mut self, context: &mut Context<'_>, now: Instant) -> Result<(), End> {
        let mut turns = TURNS_MAX;
        while turns > 0 {
            turns -= 1;
            let mut step = self.start_received(now, &mut turns)?;
            step = step.or(self.drive_blocking(context));
            step = step.or(self.advance_last(context));
            step = step.or(self.settle(context));
            step = step.or(self.send(context, now)?);
            // Any of these can have made room for requests that are here already.
            if step == Step::Blocked && self.receive(context, now)? == Step::Blocked {
                return Ok(());
            }
        }
        context.waker().wake_by_ref();
        Ok(())
    }

    /// Starts received requests as far as they may start. Progress when it stopped only because it had its turns.
    fn start_received(&mut self, now: Instant, turns: &mut usize) -> Result<Step, End> {
        loop {
            self.follow_gate();
            if !self.may_start(now) {
                return Ok(Step::Blocked);
            }
            if *turns == 0 {
                return Ok(Step::Progress);
            }
            let (request, bytes) = match self.held_back.take() {
                Some(held_back) => held_back,
                None => {
                    let received = self.framed.received_mut();
                    let Some(frame) = received.next_frame().map_err(ConnectionError::from)? else {
                        return Ok(Step::Blocked);
                    };
                    *turns -= 1;
                    self.deadlines.request_received(now);
                    let bytes = frame.len();
                    let admitted = match &mut self.gate {
                        None => self.shared.service.parse(frame),
                        Some(gate) => gate.admit(&self.info, frame),
                    };
                    match admitted {
                        Ok(request) => (request, bytes),
                        Err(outcome) => {
                            self.await_outcome(outcome, 0, Order::Alone, None);
                            continue;
                        }
                    }
                }
            };
            let order = request.order();
            if !self.awaited.is_empty() && (order == Order::Alone || self.would_miss_a_write(&request)) {
                self.held_back = Some((request, bytes));
                return Ok(Step::Blocked);
            }
            let timed = Timed {
                api: request.api(),
                since: now,
                writes: request.writes(),
                parks: request.parks(),
            };
            let outcome = self.start(request, now);
            self.await_outcome(outcome, bytes, order, Some(timed));
        }
    }

    /// Goes by what has come of a login: who the client is, how large its frames may be, and whether it stays.
    fn follow_gate(&mut self) {
        let Some(gate) = &mut self.gate else {
            return;
        };
        if let Err(reason) = gate.catch_up(&mut self.info) {
            self.closing.get_or_insert(reason);
        }
        let frame_max = gate.frame_max(self.shared.settings.frame_max);
        self.framed.received_mut().set_frame_max(frame_max);
    }

    /// Whether a request is a read behind a write that is not committed yet, which its client expects to see.
    fn would_miss_a_write(&self, request: &Request) -> bool {
        let writes = |earlier: &Awaited| earlier.timed.is_some_and(|timed| timed.writes);
        !request.writes() && self.awaited.iter().any(writes)
    }

    fn may_start(&self, now: Instant) -> bool {
        let last = self.awaited.back();
        self.closing.is_none()
            && !self.shared.draining()
            && self.info.muted().is_none()
            && last.is_none_or(|last| last.order == Order::Pipelined && !last.has_yet_to_act())
            && self.awaited.len() < AWAITED_MAX
            && (self.awaited_bytes < AWAITED_BYTES_MAX || self.awaited.is_empty())
            && !self.is_output_full()
            && !self.is_window_closed(now)
    }

    fn lacks_idempotence(&self) -> bool {
        self.info.lacks_idempotence.load(Ordering::Relaxed)
    }

    /// After a failover a producer without idempotence duplicates all that was appended and not acknowledged, so nothing
    /// more is appended while acknowledgements stall. This needs no timer: only a response opens the window again.
    fn is_window_closed(&self, now: Instant) -> bool {
        let oldest = self.awaited.front().and_then(|oldest| oldest.timed);
        oldest.is_some_and(|oldest| {
            self.lacks_idempotence() && now >= oldest.since + self.shared.settings.pipelining_window
        })
    }

    /// Whether responses have to leave before another request starts. With one request at a time, all of them do.
    fn is_output_full(&self) -> bool {
        let queued = self.framed.sending().len();
        queued >= OUT_BYTES_MAX
            || (self.shared.settings.pipelining_window.is_zero() && queued > 0 && self.lacks_idempotence())
    }

    fn start(&self, request: Request, now: Instant) -> Outcome {
        let (service, info) = (&self.shared.service, &self.info);
        match request.place() {
            Place::Inline => service.run(request, info),
            Place::RequestHandler => self.defer(request),
            Place::InlineWhileFast if self.shared.writes_are_slow(now) => self.defer(request),
            Place::InlineWhileFast => {
                let start = Instant::now();
                let outcome = service.run(request, info);
                self.shared.write_took(start, start.elapsed());
                outcome
            }
        }
    }

    /// Leaves a request to a request handler thread.
    fn defer(&self, request: Request) -> Outcome {
        let (service, info) = (self.shared.service.clone(), self.info.clone());
        Outcome::Blocking(Box::new(move || service.run(request, &info)))
    }

    fn await_outcome(&mut self, outcome: Outcome, bytes: usize, order: Order, timed: Option<Timed>) {
        if self.awaited.is_empty() {
            // The common case costs no place in the line.
            match outcome {
                Outcome::Answer(frame) => return self.enqueue(frame, timed),
                Outcome::Nothing => return,
                Outcome::Close(reason) => {
                    self.closing = Some(reason);
                    return;
                }
                Outcome::Pending(_) | Outcome::Blocking(_) => {}
            }
        }
        // Nothing starts behind the end of a connection.
        let is_last = matches!(outcome, Outcome::Close(_));
        let order = if is_last { Order::Alone } else { order };
        let holds = outcome.holds(bytes);
        self.awaited_bytes += holds;
        self.awaited.push_back(Awaited {
            outcome,
            frame_bytes: bytes,
            bytes: holds,
            order,
            timed,
            with_handler: false,
            bell: None,
        });
    }

    /// A request takes a step towards its answer.
    fn becomes(&mut self, at: usize, outcome: Outcome) {
        if let Some(request) = self.awaited.get_mut(at) {
            self.awaited_bytes -= request.bytes;
            request.bytes = outcome.holds(request.frame_bytes);
            self.awaited_bytes += request.bytes;
            if matches!(outcome, Outcome::Close(_)) {
                request.order = Order::Alone;
            }
            request.outcome = outcome;
            request.with_handler = false;
        }
    }

    fn enqueue(&mut self, mut frame: Vec<Segment>, timed: Option<Timed>) {
        if let Some(Timed { api, since, .. }) = timed {
            self.shared.metrics.requests.answered(api, since.elapsed());
        }
        read_small(&mut frame);
        self.framed.enqueue(frame);
    }

    /// Has request handlers do what may block. That can be the last request, since no later one starts before it is
    /// done, and the first, when what it was waiting for has come.
    fn drive_blocking(&mut self, context: &mut Context<'_>) -> Step {
        match self.awaited.len() {
            0 => Step::Blocked,
            1 => self.drive(0, context),
            count => self.drive(0, context).or(self.drive(count - 1, context)),
        }
    }

    /// Hands a request to a request handler when it may block, and sees whether that one is done with it.
    fn drive(&mut self, at: usize, context: &mut Context<'_>) -> Step {
        let Some(request) = self.awaited.get_mut(at) else {
            return Step::Blocked;
        };
        if matches!(request.outcome, Outcome::Blocking(_)) {
            let Poll::Ready(permit) = self.permit_wait.poll(&self.shared.queue, context) else {
                return Step::Blocked;
            };
            let blocking = std::mem::replace(&mut request.outcome, Outcome::Close(CloseReason::Abandoned));
            if let (Outcome::Blocking(work), Some(permit)) = (blocking, permit) {
                request.outcome = submit(&self.shared.queue, permit, work);
                request.with_handler = true;
            }
        }
        if request.with_handler
            && let Outcome::Pending(submitted) = &mut request.outcome
            && let Poll::Ready(outcome) = submitted.poll(context)
        {
            self.becomes(at, outcome);
            return Step::Progress;
        }
        Step::Blocked
    }

    /// A request that keeps its turn does not wait for the answers before it: they have acted, and those behind wait for it.
    fn advance_last(&mut self, context: &mut Context<'_>) -> Step {
        match self.awaited.len() {
            count @ 2.. if self.awaited.back().is_some_and(Awaited::has_yet_to_act) => {
                self.advance(count - 1, context)
            }
            _ => Step::Blocked,
        }
    }

    /// Asks a request that waits whether it goes on.
    fn advance(&mut self, at: usize, context: &mut Context<'_>) -> Step {
        let Some(request) = self.awaited.get_mut(at).filter(|request| !request.with_handler) else {
            return Step::Blocked;
        };
        let Outcome::Pending(pending) = &mut request.outcome else {
            return Step::Blocked;
        };
        let outcome = if request.timed.is_some_and(|timed| timed.writes) && pending.takes_steps() {
            let bell = request.bell.get_or_insert_with(|| Bell::new(context.waker()));
            if !bell.take_ring() {
                return Step::Blocked;
            }
            match std::mem::replace(&mut request.outcome, Outcome::Nothing) {
                Outcome::Pending(pending) => bell.step(pending, &self.shared),
                other => other,
            }
        } else {
            let Poll::Ready(outcome) = pending.poll(context) else {
                return Step::Blocked;
            };
            outcome
        };
        self.becomes(at, outcome);
        Step::Progress
    }

    /// Moves answers that are ready to the way out, in the order of the requests. Only the first is asked whether it is:
    /// what the others say would have to wait.
    fn settle(&mut self, context: &mut Context<'_>) -> Step {
        let mut step = Step::Blocked;
        while self.framed.sending().len() < OUT_BYTES_MAX
            && let Some(first) = self.awaited.front()
        {
            if matches!(first.outcome, Outcome::Pending(_) | Outcome::Blocking(_)) {
                step = step.or(self.advance(0, context));
                // One step a turn: a future that wakes itself must let the others of this thread go on.
                let waits =
                    |first: &Awaited| matches!(first.outcome, Outcome::Pending(_) | Outcome::Blocking(_));
                if self.awaited.front().is_some_and(waits) {
                    break;
                }
            }
            let Some(first) = self.awaited.pop_front() else {
                break;
            };
            self.awaited_bytes -= first.bytes;
            step = Step::Progress;
            match first.outcome {
                Outcome::Answer(frame) => self.enqueue(frame, first.timed),
                Outcome::Close(reason) => {
                    self.closing = Some(reason);
                    self.awaited.clear();
                    self.awaited_bytes = 0;
                }
                Outcome::Nothing | Outcome::Pending(_) | Outcome::Blocking(_) => {}
            }
        }
        step
    }

    /// Gives the socket what waits for it. Progress when that makes room for more answers.
    fn send(&mut self, context: &mut Context<'_>, now: Instant) -> Result<Step, End> {
        if self.framed.sending().is_empty() {
            return Ok(Step::Blocked);
        }
        let was_full = self.is_output_full();
        let (cold_reads, queue) = (&mut self.cold_reads, &self.shared.queue);
        let sent = self.framed.poll_send(context, |range, context| {
            cold_reads.poll_resident(range, queue, context)
        });
        if let Poll::Ready(result) = sent {
            result?;
        }
        self.deadlines.sending(self.framed.sending(), now);
        if was_full && !self.is_output_full() {
            Ok(Step::Progress)
        } else {
            Ok(Step::Blocked)
        }
    }

    fn receive(&mut self, context: &mut Context<'_>, now: Instant) -> Result<Step, End> {
        if self.held_back.is_some() || !self.may_start(now) {
            // It waits for its turn now, and not for memory.
            self.deadlines.fed();
            return self.see_if_left(context);
        }
        let received = self.framed.received();
        let held = received.held() + self.awaited_bytes + self.framed.sending().bytes_in_memory();
        let budget = self.share.budget();
        let room = match received.partial() {
            0 => budget.may_begin(),
            _ => received.growth() == 0 || budget.may_continue(),
        };
        if !room {
            self.deadlines.starved(now);
            return Ok(Step::Blocked);
        }
        self.deadlines.fed();
        self.share.set(held + received.growth());
        match self.framed.poll_receive(context) {
            Poll::Ready(count) => {
                self.deadlines.bytes_received(count?, now);
                Ok(Step::Progress)
            }
            Poll::Pending => Ok(Step::Blocked),
        }
    }

    /// A client that leaves while it is not listened to, or while its answer is parked, keeps no socket for the rest of that
    /// time. What it has sent before is done first.
    fn see_if_left(&mut self, context: &mut Context<'_>) -> Result<Step, End> {
        let only_waits = match self.awaited.back() {
            Some(last) => last.is_parked(),
            None => self.info.muted().is_some(),
        };
        if only_waits
            && self.held_back.is_none()
            && self.framed.sending().is_empty()
            && let Poll::Ready(end) = self.framed.poll_end(context)
        {
            return Err(end.into());
        }
        Ok(Step::Blocked)
    }

    /// Whether nothing is left to do for a connection that is to end.
    fn finished(&mut self) -> Option<End> {
        if !self.framed.sending().is_empty() || !self.awaited.is_empty() {
            return None;
        }
        match self.closing.take() {
            Some(reason) => Some(End::Request(reason)),
            None if self.shared.draining() => Some(End::Stopping),
            None => None,
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.shared.leave(self.info.id);
        if std::thread::panicking() {
            tracing::error!(peer = %self.info.peer, "a request handler panicked; closing the connection");
        }
    }
}

/// Queues work that may block. What it comes to is what the connection waits for.
fn submit(
    queue: &RequestQueue,
    permit: super::request_queue::QueuePermit,
    work: Box<dyn FnOnce() -> Outcome + Send>,
) -> Outcome {
    let (done, outcome) = oneshot::channel();
    queue.submit(permit, move || {
        let mut outcome = work();
        while let Outcome::Blocking(more) = outcome {
            outcome = more();
        }
        // Nobody waits any more when the connection has ended.
        let _ = done.send(outcome);
    });
    Outcome::Pending(Box::new(Submitted(outcome)))
}

struct Submitted(oneshot::Receiver<Outcome>);

impl Pending for Submitted {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Outcome> {
        let outcome = ready!(Pin::new(&mut self.0).poll(context));
        Poll::Ready(outcome.unwrap_or(Outcome::Close(CloseReason::Abandoned)))
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::task::Waker;
    use std::time::Duration;

    use super::super::processor::tests::connection_to;
    use super::*;

    #[tokio::test]
    async fn a_connection_that_is_not_read_does_not_wait_for_memory() {
        let pauses: [fn(&mut Connection); 2] = [
            |it| it.info.mute(600_000),
            |it| it.closing = Some(CloseReason::Abandoned),
        ];
        for pause in pauses {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let (mut connection, now) = (connection_to(&listener), Instant::now());
            let activity = Activity {
                has_begun: true,
                ..connection.activity()
            };
            let overdue = |it: &Connection| it.deadlines.overdue(now + Duration::from_secs(60), activity);
            connection.deadlines.starved(now);
            assert!(matches!(overdue(&connection), Some(End::NoMemory)));
            pause(&mut connection);
            let step = connection.receive(&mut Context::from_waker(Waker::noop()), now);
            assert!(matches!(step, Ok(Step::Blocked)));
            assert!(overdue(&connection).is_none());
        }
    }
}
