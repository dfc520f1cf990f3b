//! Lets one task at a time do work that takes `log.cleaner.dedupe.buffer.size` of memory.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How long a task whose work has failed leaves the permit to the others.
const YIELD_MS: i64 = 30_000;

/// One task's claim to a semaphore of the broker.
pub(super) struct Permit {
    semaphore: Arc<Semaphore>,
    held: Option<OwnedSemaphorePermit>,
    /// By the steady clock.
    not_before_ms: i64,
}

impl Permit {
    pub(super) fn of(semaphore: &Arc<Semaphore>) -> Permit {
        Permit {
            semaphore: semaphore.clone(),
            held: None,
            not_before_ms: i64::MIN,
        }
    }

    /// Takes or returns the permit, for a task that holds no such memory now. Returns whether its next step may run.
    pub(super) fn allows(&mut self, is_needed: bool, now_ms: i64) -> bool {
        if !is_needed {
            self.held = None;
        } else if self.held.is_none() && now_ms >= self.not_before_ms {
            self.held = self.semaphore.clone().try_acquire_owned().ok();
        }
        !is_needed || self.held.is_some()
    }

    /// The task's own backoff counts from the start of a step, so one that fails slowly would keep the permit for good.
    pub(super) fn failed(&mut self, now_ms: i64) {
        if self.held.take().is_some() {
            self.not_before_ms = now_ms.saturating_add(YIELD_MS);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_that_keeps_failing_lets_the_others_have_their_turn() {
        let semaphore = Arc::new(Semaphore::new(1));
        let (mut failing, mut other) = (Permit::of(&semaphore), Permit::of(&semaphore));
        assert!(failing.allows(true, 0) && failing.allows(true, 1));
        assert!(!other.allows(true, 1) && other.allows(false, 1));
        failing.failed(2);
        assert!(!failing.allows(true, 2) && other.allows(true, 2));
        assert!(other.allows(false, 3) && !failing.allows(true, 3));
        assert!(failing.allows(true, 2 + YIELD_MS));
    }
}
