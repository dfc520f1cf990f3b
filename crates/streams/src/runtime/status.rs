//! What an instance is doing and what it is told to do. It is waited for by threads and by futures of any runtime.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::sync::{Notify, watch};

use crate::error::{Result, StreamsError};

/// The lifecycle state of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Checking topics and restoring global stores.
    Starting,
    /// Tasks are being assigned or restored. Tasks that stay on this instance keep processing.
    Rebalancing,
    /// All assigned tasks are running.
    Running,
    /// Committing and leaving the group.
    Closing,
    /// Shut down cleanly.
    Closed,
    /// Stopped by an error, which [`Streams::close`](crate::Streams::close) returns.
    Failed,
}

/// What the threads are to do. It only ever rises.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Command {
    Run,
    /// Commit and leave.
    Close,
    /// End at once, as in a crash.
    Halt,
}

pub(super) struct Status {
    facts: Mutex<Facts>,
    for_threads: Condvar,
    for_futures: Notify,
    command: watch::Sender<Command>,
}

#[derive(Default)]
struct Facts {
    /// Whether each thread runs all that it was given; `None` before the threads.
    settled: Option<Vec<bool>>,
    is_closing: bool,
    has_ended: bool,
    has_failed: bool,
    failure: Option<Arc<StreamsError>>,
}

impl Facts {
    fn state(&self) -> State {
        match &self.settled {
            _ if self.has_ended && self.has_failed => State::Failed,
            _ if self.has_ended => State::Closed,
            _ if self.is_closing => State::Closing,
            None => State::Starting,
            Some(threads) if threads.contains(&false) => State::Rebalancing,
            Some(_) => State::Running,
        }
    }
}

impl Status {
    pub(super) fn new() -> Status {
        Status {
            facts: Mutex::default(),
            for_threads: Condvar::new(),
            for_futures: Notify::new(),
            command: watch::Sender::new(Command::Run),
        }
    }

    fn change(&self, change: impl FnOnce(&mut Facts)) {
        let mut facts = self.facts.lock();
        let before = facts.state();
        change(&mut facts);
        if facts.state() != before {
            tracing::info!(state = ?facts.state(), "state transition");
            self.for_threads.notify_all();
            self.for_futures.notify_waiters();
        }
    }

    pub(super) fn state(&self) -> State {
        self.facts.lock().state()
    }

    pub(super) fn has_begun(&self) -> bool {
        self.facts.lock().settled.is_some()
    }

    pub(super) fn begin(&self, threads: usize) {
        self.change(|facts| facts.settled = Some(vec![false; threads]));
    }

    pub(super) fn set_settled(&self, thread: usize, is_settled: bool) {
        self.change(|facts| facts.settled.iter_mut().for_each(|all| all[thread] = is_settled));
    }

    pub(super) fn end(&self) {
        self.change(|facts| facts.has_ended = true);
    }

    /// Ends the instance; the first failure is the one that is told.
    pub(super) fn fail(&self, error: StreamsError) {
        tracing::error!("shutting down after a fatal error: {error}");
        self.change(|facts| {
            (facts.is_closing, facts.has_failed) = (true, true);
            facts.failure.get_or_insert(Arc::new(error));
        });
        self.command(Command::Close);
    }

    pub(super) fn command(&self, command: Command) {
        self.change(|facts| facts.is_closing = true);
        self.command.send_modify(|known| *known = command.max(*known));
    }

    pub(super) fn is_told(&self, command: Command) -> bool {
        *self.command.borrow() >= command
    }

    pub(super) async fn told(&self, command: Command) {
        // This has the sender.
        let _ = self.command.subscribe().wait_for(|it| *it >= command).await;
    }

    /// Blocks until the state is one that is wanted, or the time is up.
    pub(super) fn block(&self, is_wanted: fn(State) -> bool, timeout: Duration) -> State {
        let mut facts = self.facts.lock();
        self.for_threads
            .wait_while_for(&mut facts, |it| !is_wanted(it.state()), timeout);
        facts.state()
    }

    pub(super) async fn reached(&self, is_wanted: fn(State) -> bool) -> State {
        loop {
            let changed = self.for_futures.notified();
            match self.state() {
                state if is_wanted(state) => return state,
                _ => changed.await,
            }
        }
    }

    /// Why it does not run in a state.
    pub(super) fn unless_running(&self, state: State) -> Result {
        match (state, &self.facts.lock().failure) {
            (State::Running, _) => Ok(()),
            (_, Some(failure)) => Err(StreamsError::Ended(failure.clone())),
            _ => Err(StreamsError::Unavailable(format!(
                "the instance is not running: state is {state:?}"
            ))),
        }
    }

    pub(super) fn take_outcome(&self) -> Result {
        let failure = self.facts.lock().failure.take();
        failure.map_or(Ok(()), |it| {
            Err(Arc::try_unwrap(it).unwrap_or_else(StreamsError::Ended))
        })
    }
}
