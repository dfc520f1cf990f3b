//! How long a connection may take: for its first request, between requests, to read its answers.
//!
//! One timer a connection, set to the earliest time at which something can be overdue and not touched by each request:
//! when it rings, what happened since says how long it sleeps on. A connection on which nothing happens is not looked
//! at before its time is up.

use std::pin::Pin;
use std::task::Context;
use std::time::{Duration, Instant};

use broker_config::NetworkConfig;
use tokio::time::Sleep;
use transport::SendQueue;

use super::connection::End;

/// How long a connection keeps a buffer that has nothing in it.
const RELEASE_AFTER: Duration = Duration::from_secs(10);
/// Where nothing is ever overdue.
const FAR: Duration = Duration::from_secs(24 * 3600);
/// The time between two looks while there is no memory for what comes in.
const STARVED_TICK: Duration = Duration::from_millis(10);
/// How long a request that has begun may wait for memory. Its own part may be what others wait for.
const STARVED_MAX: Duration = Duration::from_secs(30);
/// How long a client may leave its answers unread while others wait for memory: less than those may wait.
const UNREAD_MAX: Duration = Duration::from_secs(10);
/// Fewer bytes than this are no activity: a client that trickles is idle (bad input 7).
const TRICKLE_BYTES: usize = 4096;

/// What is configured; `None` is for ever.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timeouts {
    pub(super) first_request: Option<Duration>,
    pub(super) idle: Option<Duration>,
    pub(super) write: Option<Duration>,
}

impl Timeouts {
    pub(super) fn new(config: &NetworkConfig) -> Timeouts {
        Timeouts {
            first_request: positive(config.first_request_timeout_ms),
            idle: positive(config.connections_max_idle_ms),
            write: positive(config.write_timeout_ms),
        }
    }
}

fn positive(milliseconds: i64) -> Option<Duration> {
    u64::try_from(milliseconds)
        .ok()
        .filter(|milliseconds| *milliseconds > 0)
        .map(Duration::from_millis)
}

/// What a connection is about, as far as time matters.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Activity {
    /// For how long nothing is read from it, whatever comes.
    pub(super) muted: Option<Duration>,
    /// A request was started, or its answer has not left: the client waits, and is not idle.
    pub(super) is_busy: bool,
    /// A part of a request is here.
    pub(super) has_begun: bool,
    /// There is a buffer with nothing in it.
    pub(super) holds_buffer: bool,
    /// Others may soon find no place for a connection.
    pub(super) is_crowded: bool,
    /// Nobody may begin to send a request, for want of memory.
    pub(super) lacks_memory: bool,
}

/// What happened when on one connection.
pub(super) struct Deadlines {
    timeouts: Timeouts,
    accepted: Instant,
    has_requested: bool,
    active: Instant,
    trickled: usize,
    /// Since when the client has read nothing of what waits for it, and how much had left by then.
    unread: Option<(u64, Instant)>,
    starved: Option<Instant>,
    tick: Pin<Box<Sleep>>,
}

impl Deadlines {
    pub(super) fn new(timeouts: Timeouts, now: Instant) -> Deadlines {
        Deadlines {
            timeouts,
            accepted: now,
            has_requested: false,
            active: now,
            trickled: 0,
            unread: None,
            starved: None,
            tick: Box::pin(tokio::time::sleep(timeouts.first_request.unwrap_or(FAR))),
        }
    }

    /// Whether a whole request has come yet.
    pub(super) fn has_requested(&self) -> bool {
        self.has_requested
    }

    /// A whole request came.
    pub(super) fn request_received(&mut self, now: Instant) {
        self.has_requested = true;
        self.trickled = 0;
        self.active = now;
    }

    /// Bytes came.
    pub(super) fn bytes_received(&mut self, count: usize, now: Instant) {
        self.trickled += count;
        if self.trickled >= TRICKLE_BYTES {
            self.trickled = 0;
            self.active = now;
        }
    }

    /// There was no memory to receive into.
    pub(super) fn starved(&mut self, now: Instant) {
        self.starved.get_or_insert(now);
    }

    /// There is memory to receive into, or none is needed.
    pub(super) fn fed(&mut self) {
        self.starved = None;
    }

    /// The connection has been throttled until now. That time is not idle.
    pub(super) fn throttled(&mut self, now: Instant) {
        self.active = now;
    }

    /// The socket took what it could of the answers.
    pub(super) fn sending(&mut self, queue: &SendQueue, now: Instant) {
        if queue.is_empty() {
            self.unread = None;
            self.active = now;
        } else if self.unread.is_none_or(|(sent, _)| sent != queue.sent()) {
            self.unread = Some((queue.sent(), now));
            self.active = now;
        }
    }

    /// Why the connection has to end now, if it does.
    pub(super) fn overdue(&self, now: Instant, activity: Activity) -> Option<End> {
        self.ends(activity)
            .into_iter()
            .flatten()
            .find_map(|(at, end)| (at <= now).then_some(end))
    }

    /// When the connection would have to end if nothing happened, for each reason that counts at present.
    fn ends(&self, activity: Activity) -> [Option<(Instant, End)>; 5] {
        let end = |counts: bool, since: Option<Instant>, limit: Option<Duration>, end: End| {
            since
                .filter(|_| counts)
                .zip(limit)
                .map(|(since, limit)| (since + limit, end))
        };
        let (timeouts, unread) = (&self.timeouts, self.unread.map(|(_, since)| since));
        [
            end(
                // Clients open connections ahead of their requests: those are idle ones, unless their places are needed.
                !self.has_requested && activity.is_crowded,
                Some(self.accepted),
                timeouts.first_request,
                End::NoRequest,
            ),
            end(true, unread, timeouts.write, End::NotReading),
            end(activity.lacks_memory, unread, Some(UNREAD_MAX), End::NotReading),
            end(activity.has_begun, self.starved, Some(STARVED_MAX), End::NoMemory),
            end(!activity.is_busy, Some(self.active), timeouts.idle, End::Idle),
        ]
    }

    /// The next time at which something has to be done though nothing happens.
    fn next(&self, now: Instant, activity: Activity) -> Instant {
        let ends = self.ends(activity).into_iter().flatten().map(|(at, _)| at);
        let starved = self.starved.map(|_| now + STARVED_TICK);
        let muted = activity.muted.map(|muted| now + muted);
        let release = activity.holds_buffer.then(|| now + RELEASE_AFTER);
        // Whether there is memory may be another question by then.
        let unread = self.unread.map(|_| now + UNREAD_MAX);
        // One that has asked for nothing yet is looked at now and then, whether its place is needed by now.
        let first_request = self.timeouts.first_request.filter(|_| !self.has_requested);
        let look = first_request.map(|limit| match self.accepted + limit {
            at if at > now => at,
            _ => now + limit,
        });
        ends.chain(starved)
            .chain(muted)
            .chain(release)
            .chain(unread)
            .chain(look)
            .fold(now + FAR, Instant::min)
    }

    /// Whether the time has come that [`Deadlines::sleep`] was waiting for.
    pub(super) fn has_rung(&self) -> bool {
        self.tick.is_elapsed()
    }

    /// Has the connection polled again at the next time at which something is to be done.
    pub(super) fn sleep(&mut self, context: &mut Context<'_>, now: Instant, activity: Activity) {
        let next = self.next(now, activity).into();
        // What came later than the timer was set for is found out when it rings.
        if self.has_rung() || next < self.tick.deadline() {
            self.tick.as_mut().reset(next);
        }
        if self.tick.as_mut().poll(context).is_ready() {
            context.waker().wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn deadlines(start: Instant) -> Deadlines {
        let timeouts = Timeouts {
            first_request: Some(10 * SECOND),
            idle: Some(600 * SECOND),
            write: Some(60 * SECOND),
        };
        Deadlines::new(timeouts, start)
    }

    const IDLE: Activity = Activity {
        muted: None,
        is_busy: false,
        has_begun: false,
        holds_buffer: false,
        is_crowded: false,
        lacks_memory: false,
    };
    const BUSY: Activity = Activity {
        is_busy: true,
        ..IDLE
    };
    const BEGUN: Activity = Activity {
        has_begun: true,
        ..IDLE
    };

    #[tokio::test]
    async fn a_trickle_is_no_request_and_no_activity() {
        let start = Instant::now();
        let mut deadlines = deadlines(start);
        for second in 0..9 {
            deadlines.bytes_received(1, start + second * SECOND);
        }
        let crowded = Activity {
            is_crowded: true,
            ..BEGUN
        };
        assert!(deadlines.overdue(start + 9 * SECOND, crowded).is_none());
        let end = deadlines.overdue(start + 10 * SECOND, crowded);
        assert!(matches!(end, Some(End::NoRequest)));

        deadlines.request_received(start + 5 * SECOND);
        deadlines.bytes_received(100, start + 300 * SECOND);
        assert!(deadlines.overdue(start + 604 * SECOND, BEGUN).is_none());
        let end = deadlines.overdue(start + 605 * SECOND, BEGUN);
        assert!(matches!(end, Some(End::Idle)));
        assert!(deadlines.overdue(start + 605 * SECOND, BUSY).is_none());
    }

    #[tokio::test]
    async fn a_connection_opened_ahead_is_idle_until_its_place_is_needed() {
        let start = Instant::now();
        let deadlines = deadlines(start);
        let crowded = Activity {
            is_crowded: true,
            ..IDLE
        };
        let late = start + 599 * SECOND;
        assert!(deadlines.overdue(late, IDLE).is_none());
        assert_eq!(deadlines.next(start + 15 * SECOND, IDLE), start + 25 * SECOND);
        assert!(matches!(deadlines.overdue(late, crowded), Some(End::NoRequest)));
        assert!(matches!(deadlines.overdue(late + SECOND, IDLE), Some(End::Idle)));
    }

    #[tokio::test]
    async fn a_client_that_does_not_read_is_given_its_time_from_the_last_progress() {
        let start = Instant::now();
        let mut deadlines = deadlines(start);
        deadlines.request_received(start);
        let mut queue = SendQueue::default();
        queue.push(vec![wire::Segment::Bytes("answer".into())]);
        deadlines.sending(&queue, start + 5 * SECOND);
        deadlines.sending(&queue, start + 30 * SECOND);
        assert!(deadlines.overdue(start + 64 * SECOND, BUSY).is_none());
        let end = deadlines.overdue(start + 65 * SECOND, BUSY);
        assert!(matches!(end, Some(End::NotReading)));
        let in_the_way = Activity {
            lacks_memory: true,
            ..BUSY
        };
        assert!(deadlines.overdue(start + 14 * SECOND, in_the_way).is_none());
        let end = deadlines.overdue(start + 15 * SECOND, in_the_way);
        assert!(
            matches!(end, Some(End::NotReading)),
            "others wait for that memory"
        );
        deadlines.sending(&SendQueue::default(), start + 66 * SECOND);
        assert!(deadlines.overdue(start + 200 * SECOND, IDLE).is_none());
    }

    #[tokio::test]
    async fn only_a_request_that_has_begun_gives_its_memory_back_by_ending() {
        let start = Instant::now();
        let mut deadlines = deadlines(start);
        deadlines.request_received(start);
        deadlines.starved(start);
        let late = start + STARVED_MAX;
        assert!(matches!(deadlines.overdue(late, BEGUN), Some(End::NoMemory)));
        assert!(deadlines.overdue(late, IDLE).is_none());
        deadlines.fed();
        assert!(deadlines.overdue(late, BEGUN).is_none());
    }

    #[tokio::test]
    async fn an_idle_connection_is_looked_at_only_when_its_time_is_up() {
        let start = Instant::now();
        let mut deadlines = deadlines(start);
        assert_eq!(deadlines.next(start, IDLE), start + 10 * SECOND);
        deadlines.request_received(start + SECOND);
        let now = start + SECOND;
        assert_eq!(deadlines.next(now, IDLE), now + 600 * SECOND);
        assert_eq!(
            deadlines.next(now, BUSY),
            now + FAR,
            "a parked fetch ends by itself"
        );
        let holding = Activity {
            holds_buffer: true,
            ..IDLE
        };
        assert_eq!(deadlines.next(now, holding), now + RELEASE_AFTER);
        let mut queue = SendQueue::default();
        queue.push(vec![wire::Segment::Bytes("answer".into())]);
        deadlines.sending(&queue, now);
        assert_eq!(deadlines.next(now, BUSY), now + UNREAD_MAX);
        deadlines.starved(now);
        assert_eq!(deadlines.next(now, BUSY), now + STARVED_TICK);
    }

    #[tokio::test]
    async fn a_timer_that_is_early_enough_is_not_set_anew() {
        let start = Instant::now();
        let timeouts = Timeouts {
            first_request: Some(Duration::from_millis(20)),
            idle: Some(600 * SECOND),
            write: None,
        };
        let mut deadlines = Deadlines::new(timeouts, start);
        let mut context = Context::from_waker(std::task::Waker::noop());
        let first = deadlines.tick.deadline();
        for second in 1..10 {
            let now = start + second * SECOND;
            deadlines.request_received(now);
            deadlines.sleep(&mut context, now, IDLE);
        }
        assert_eq!(deadlines.tick.deadline(), first);
        tokio::time::sleep(Duration::from_millis(40)).await;
        assert!(deadlines.has_rung());
        let now = start + 10 * SECOND;
        deadlines.sleep(&mut context, now, IDLE);
        assert_eq!(deadlines.tick.deadline().into_std(), start + 609 * SECOND);
        assert!(!deadlines.has_rung());
    }
}
