//! The connection to one address for one lane: opened when it is needed, one attempt at a time, shared by all who ask.

use std::cell::Cell;
use std::time::Duration;

use broker_config::secured::Way;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout_at};
use transport::{OpenOptions, RequestConnection, RequestError};
use wire::Request;

use super::PeerError;

/// Requests that may wait for one node on one lane.
const WAITING_MAX: usize = 1024;
/// A handshake or a login costs both sides milliseconds, and one that was refused ends the same way soon after.
const REFUSAL_STANDS: Duration = Duration::from_secs(1);

pub(super) struct Line {
    address: String,
    options: OpenOptions,
    way: Way,
    /// Locked while a connection is opened, and until a request is on its way: they leave in the order they came.
    place: Mutex<Place>,
    /// Attempts to connect that came to an end.
    attempts: Cell<u64>,
    waiting: Cell<usize>,
    used_at: Cell<Instant>,
}

#[derive(Default)]
struct Place {
    connection: Option<RequestConnection>,
    /// Why the last attempt failed.
    failure: Option<RequestError>,
    /// Until when that stands, where one side did not believe the other.
    refused_until: Option<Instant>,
}

/// Counts a request for as long as it waits.
struct Waiting<'l>(&'l Line);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.waiting.set(self.0.waiting.get() - 1);
        self.0.touch();
    }
}

impl Line {
    /// A line to `host:port`, not connected yet.
    pub(super) fn new(address: String, options: OpenOptions, way: Way) -> Line {
        Line {
            address,
            options,
            way,
            place: Mutex::default(),
            attempts: Cell::new(0),
            waiting: Cell::new(0),
            used_at: Cell::new(Instant::now()),
        }
    }

    /// Notes that it is used.
    pub(super) fn touch(&self) {
        self.used_at.set(Instant::now());
    }

    /// Whether nobody has used it for a time.
    pub(super) fn is_idle_for(&self, time: Duration) -> bool {
        self.waiting.get() == 0 && self.used_at.get().elapsed() >= time
    }

    /// Sends a request and waits for its answer, until `deadline` at most.
    pub(super) async fn exchange<R: Request>(
        &self,
        deadline: Instant,
        build: impl FnOnce(i16) -> R,
    ) -> Result<(i16, R::Response), PeerError> {
        if self.waiting.get() >= WAITING_MAX {
            return Err(PeerError::Busy);
        }
        self.waiting.set(self.waiting.get() + 1);
        let _waiting = Waiting(self);
        let began = Instant::now();
        let Ok(sent) = timeout_at(deadline, self.send(deadline, build)).await else {
            return Err(PeerError::Request(RequestError::TimedOut {
                api: R::API_KEY.name(),
                address: self.address.as_str().into(),
                after: began.elapsed(),
            }));
        };
        let (version, answer) = sent?;
        Ok((version, answer.await?))
    }

    /// Sends a request in its turn; the future is its answer.
    async fn send<R: Request>(
        &self,
        deadline: Instant,
        build: impl FnOnce(i16) -> R,
    ) -> Result<(i16, impl Future<Output = Result<R::Response, RequestError>>), RequestError> {
        let attempts_before = self.attempts.get();
        let mut place = self.place.lock().await;
        let connection = self.connection(&mut place, attempts_before).await?;
        let version = connection.version::<R>()?;
        let left = deadline.saturating_duration_since(Instant::now());
        let answer = connection.start(&build(version), version, left).await?;
        Ok((version, answer))
    }

    /// The open connection, or a new one. Who has waited while an attempt failed shares that failure: a node that is
    /// away costs one attempt, not one for each request.
    async fn connection(
        &self,
        place: &mut Place,
        attempts_before: u64,
    ) -> Result<RequestConnection, RequestError> {
        if let Some(open) = place.connection.as_ref().filter(|known| known.is_open()) {
            return Ok(open.clone());
        }
        place.connection = None;
        let is_refused = place.refused_until.is_some_and(|until| Instant::now() < until);
        if (is_refused || self.attempts.get() != attempts_before)
            && let Some(failure) = &place.failure
        {
            return Err(failure.clone());
        }
        place.failure = None;
        let options = self.way.secure(&self.address, self.options.clone())?;
        let opened = RequestConnection::open(&self.address, &options).await;
        self.attempts.set(self.attempts.get() + 1);
        let is_refused = matches!(opened, Err(RequestError::Authentication { .. }));
        place.refused_until = is_refused.then(|| Instant::now() + REFUSAL_STANDS);
        match &opened {
            Ok(connection) => place.connection = Some(connection.clone()),
            Err(error) => place.failure = Some(error.clone()),
        }
        opened
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::rc::Rc;
    use std::sync::Barrier;

    use tokio::task::{JoinSet, LocalSet};
    use wire::messages::heartbeat::HeartbeatRequest;

    use super::*;

    /// Asks so many times at once, while the name is looked up; `gate` holds that up until all have asked. Returns how
    /// many were refused as too many, and how many failed to connect.
    async fn ask_at_once(line: &Rc<Line>, gate: &Barrier, count: usize) -> (usize, usize) {
        let begun = Rc::<Cell<usize>>::default();
        let mut asking = JoinSet::new();
        for _ in 0..count {
            let (line, begun) = (line.clone(), begun.clone());
            let deadline = Instant::now() + Duration::from_secs(20);
            asking.spawn_local(async move {
                begun.set(begun.get() + 1);
                let asked = line.exchange(deadline, |_| HeartbeatRequest::default());
                asked.await.unwrap_err()
            });
        }
        while begun.get() < count {
            tokio::task::yield_now().await;
        }
        gate.wait();
        let errors = asking.join_all().await;
        let of = |wanted: fn(&PeerError) -> bool| errors.iter().filter(|error| wanted(error)).count();
        (
            of(|error| *error == PeerError::Busy),
            of(|error| matches!(error, PeerError::Request(RequestError::Disconnected { .. }))),
        )
    }

    #[tokio::test]
    async fn an_attempt_that_fails_fails_for_all_who_waited_for_it_and_for_nobody_else() {
        static GATE: Barrier = Barrier::new(2);
        let options = OpenOptions {
            lookup: |_| {
                GATE.wait();
                Err(io::Error::other("nobody knows it"))
            },
            ..OpenOptions::default()
        };
        let line = Rc::new(Line::new("node:9092".to_owned(), options, Way::default()));
        let asking = async {
            assert_eq!(ask_at_once(&line, &GATE, 20).await, (0, 20));
            assert_eq!(line.attempts.get(), 1);
            assert_eq!(ask_at_once(&line, &GATE, 1).await, (0, 1));
            assert_eq!(line.attempts.get(), 2);
        };
        LocalSet::new().run_until(asking).await;
    }

    #[tokio::test]
    async fn no_more_wait_for_a_node_than_may() {
        static GATE: Barrier = Barrier::new(2);
        let options = OpenOptions {
            lookup: |_| {
                GATE.wait();
                Err(io::Error::other("nobody knows it"))
            },
            ..OpenOptions::default()
        };
        let line = Rc::new(Line::new("node:9092".to_owned(), options, Way::default()));
        let asking = ask_at_once(&line, &GATE, WAITING_MAX + 3);
        assert_eq!(LocalSet::new().run_until(asking).await, (3, WAITING_MAX));
        assert_eq!(line.waiting.get(), 0);
    }
}
