//! A coordinator's state machine on one partition of its internal topic: loading, activation, ordered appends and failure. Kafka:
//! `CoordinatorRuntime.CoordinatorContext`.
//!
//! A [`Shard`] serves once. After a failure or a change of leader, a new one is loaded from the log.

mod loading;

use std::collections::VecDeque;

use coordinator::{Machine, Now, Outcome, Write, WriteError};
use model::Offset;
use replication::{AppendRefused, LeaderRefusal};
use storage::AppendError;

pub use loading::{LoadError, Loaded, ShardLog, load};

/// The pause before a failed shard is loaded again. It doubles with each failed load, up to 64 seconds.
const RETRY_MS: i64 = 250;
const RETRY_DOUBLINGS: u32 = 8;

/// Why a shard does not serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotServing {
    /// It will.
    Loading,
    /// It has failed or was closed.
    Gone,
}

/// One shard. `T` addresses responses, and `H` is what the host keeps while the shard is active.
pub struct Shard<M: Machine<T>, T, H> {
    state: State<M, T, H>,
    /// Consecutive failed loads before this one.
    failures: u32,
}

enum State<M: Machine<T>, T, H> {
    Loading,
    /// The log is replayed up to this offset. Nothing is served until that is committed: the next leader may lack the rest, and
    /// decide otherwise.
    Replayed(Box<M>, Offset),
    Active(Box<Active<M, T, H>>),
    Closed,
    Failed {
        retry_ms: i64,
    },
}

/// A shard that serves.
pub struct Active<M: Machine<T>, T, H> {
    /// The coordinator's state machine.
    pub machine: M,
    /// The writes that it has decided, in the order in which they must be appended.
    pub writes: VecDeque<Write<M::Record>>,
    /// The host's own state.
    pub host: H,
}

impl<M: Machine<T>, T, H> Shard<M, T, H> {
    /// A shard that is loading, after so many consecutive failed loads.
    pub fn new(failures: u32) -> Self {
        Shard {
            state: State::Loading,
            failures,
        }
    }

    /// Whether it still waits for [`Shard::replayed`].
    pub fn is_loading(&self) -> bool {
        matches!(self.state, State::Loading)
    }

    /// Whether it waits for [`Shard::activate`].
    pub fn is_replayed(&self) -> bool {
        matches!(self.state, State::Replayed(..))
    }

    /// [`load`] has replayed the log up to `end`.
    pub fn replayed(&mut self, machine: M, end: Offset) {
        if self.is_loading() {
            self.state = State::Replayed(Box::new(machine), end);
        }
    }

    /// Makes it active if what it has replayed is committed. If so, the host calls [`Machine::activate`] next.
    pub fn activate(&mut self, high_watermark: Offset, host: impl FnOnce() -> H) -> bool {
        match std::mem::replace(&mut self.state, State::Closed) {
            State::Replayed(machine, end) if end <= high_watermark => {
                let active = Active {
                    machine: *machine,
                    writes: VecDeque::new(),
                    host: host(),
                };
                self.state = State::Active(Box::new(active));
                true
            }
            other => {
                self.state = other;
                false
            }
        }
    }

    /// Its state while it serves.
    pub fn active(&mut self) -> Result<&mut Active<M, T, H>, NotServing> {
        match &mut self.state {
            State::Active(active) => Ok(active),
            State::Loading | State::Replayed(..) => Err(NotServing::Loading),
            State::Closed | State::Failed { .. } => Err(NotServing::Gone),
        }
    }

    /// The same for reading.
    pub fn serving(&self) -> Option<&Active<M, T, H>> {
        match &self.state {
            State::Active(active) => Some(active),
            _ => None,
        }
    }

    /// Ends it for good. If it was active, the host calls [`Machine::resign`] on what is returned.
    pub fn close(&mut self) -> Option<M> {
        self.end(State::Closed)
    }

    /// Ends it like [`Shard::close`], to be loaded again. Also returns the pause before that.
    pub fn fail(&mut self, now_ms: i64) -> (Option<M>, i64) {
        let was_loading = self.active().is_err_and(|why| why == NotServing::Loading);
        self.failures = if was_loading {
            self.failures.saturating_add(1)
        } else {
            0
        };
        let pause_ms = RETRY_MS << self.failures.min(RETRY_DOUBLINGS);
        let retry_ms = now_ms.saturating_add(pause_ms);
        (self.end(State::Failed { retry_ms }), pause_ms)
    }

    /// If it has failed: when to load its successor, and the argument for [`Shard::new`].
    pub fn retry(&self) -> Option<(i64, u32)> {
        match self.state {
            State::Failed { retry_ms } => Some((retry_ms, self.failures)),
            _ => None,
        }
    }

    fn end(&mut self, state: State<M, T, H>) -> Option<M> {
        match std::mem::replace(&mut self.state, state) {
            State::Active(active) => Some(active.machine),
            _ => None,
        }
    }
}

impl<M: Machine<T>, T, H> Active<M, T, H> {
    /// The next write to append. Those that depend on a failed one are dropped.
    pub fn next_write(&mut self) -> Option<Write<M::Record>> {
        std::iter::from_fn(|| self.writes.pop_front()).find(|write| !self.machine.is_withdrawn(write))
    }
}

/// Tells a machine the result of an append: the first offset, or the error.
pub fn appended<M: Machine<T>, T>(
    machine: &mut M,
    now: Now,
    write: Write<M::Record>,
    result: Result<Offset, WriteError>,
) -> Outcome<T, M> {
    match result {
        Ok(first_offset) => machine.appended(now, write, first_offset.0),
        Err(error) => machine.append_failed(now, write, error),
    }
}

/// What a refused append means to a coordinator.
pub fn write_error(refused: &AppendRefused) -> WriteError {
    match refused {
        AppendRefused::Leader(LeaderRefusal::Offline) => WriteError::Storage,
        AppendRefused::Leader(_) => WriteError::NotLeader,
        AppendRefused::NotEnoughReplicas { .. } => WriteError::NotEnoughReplicas,
        AppendRefused::Log(AppendError::TooLarge { .. } | AppendError::LargerThanSegment { .. }) => {
            WriteError::TooLarge
        }
        AppendRefused::Log(AppendError::ProducerFenced { .. }) => WriteError::ProducerFenced,
        AppendRefused::Log(AppendError::CoordinatorFenced { .. }) => WriteError::CoordinatorFenced,
        AppendRefused::ReadReplica | AppendRefused::Log(_) => WriteError::Storage,
    }
}
