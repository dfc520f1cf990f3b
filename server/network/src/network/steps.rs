//! The later steps of a handler that writes: each may append, as its first may, and so has the same place. While writes
//! are fast it is taken on the network thread, and timed; while they are slow, by a request handler.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Instant;

use tokio::runtime::Handle;

use super::processor::Shared;
use crate::request::{Outcome, Pending};

/// Tells whether a request is worth another step. A connection is woken for much else, and none of that is to cost a way to
/// a request handler and back.
pub(super) struct Bell {
    has_rung: AtomicBool,
    connection: Waker,
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.has_rung.store(true, Ordering::Release);
        self.connection.wake_by_ref();
    }
}

impl Bell {
    /// One that has rung: the first step waits for nothing.
    pub(super) fn new(connection: &Waker) -> Arc<Bell> {
        Arc::new(Bell {
            has_rung: AtomicBool::new(true),
            connection: connection.clone(),
        })
    }

    /// Whether it has rung since this was last asked.
    pub(super) fn take_ring(&self) -> bool {
        self.has_rung.swap(false, Ordering::AcqRel)
    }

    /// Takes a step, or leaves it to a request handler.
    pub(super) fn step(self: &Arc<Self>, pending: Box<dyn Pending>, shared: &Shared) -> Outcome {
        let start = Instant::now();
        if shared.writes_are_slow(start) {
            let (bell, runtime) = (self.clone(), Handle::current());
            return Outcome::Blocking(Box::new(move || {
                // Its timers stay those of its connection.
                let _entered = runtime.enter();
                bell.step_here(pending)
            }));
        }
        let outcome = self.step_here(pending);
        shared.write_took(start, start.elapsed());
        outcome
    }

    fn step_here(self: &Arc<Self>, mut pending: Box<dyn Pending>) -> Outcome {
        let waker = Waker::from(self.clone());
        match pending.poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(outcome) => {
                // What follows has not been asked yet, so nobody would ring for it.
                self.has_rung.store(true, Ordering::Release);
                outcome
            }
            Poll::Pending => Outcome::Pending(pending),
        }
    }
}
