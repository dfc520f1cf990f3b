//! Lets one task at a time do work that takes `log.cleaner.dedupe.buffer.size` of memory.

use std::sync::Arc;

use tiering::{Step, Task};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How long a task whose work has failed leaves the permit to the others.
const YIELD_MS: i64 = 30_000;

/// The memory that a task keeps between its steps.
pub(super) trait Memory {
    fn is_compacting(&self) -> bool;
    fn is_looking_ahead(&self) -> bool;
    fn drop_lookahead(&mut self);
}

impl Memory for Task {
    fn is_compacting(&self) -> bool {
        Task::is_compacting(self)
    }

    fn is_looking_ahead(&self) -> bool {
        Task::is_looking_ahead(self)
    }

    fn drop_lookahead(&mut self) {
        self.rest();
    }
}

/// The permits of one task.
pub(super) struct Permits {
    compaction: Permit,
    lookahead: Permit,
}

impl Permits {
    pub(super) fn new(compactions: &Arc<Semaphore>, lookaheads: &Arc<Semaphore>) -> Permits {
        Permits {
            compaction: Permit::of(compactions),
            lookahead: Permit::of(lookaheads),
        }
    }

    /// Takes and returns permits for the task's next step, and returns whether that may run.
    pub(super) fn allow(
        &mut self,
        task: &mut impl Memory,
        step: Option<&Step>,
        looks_ahead: bool,
        now_ms: i64,
    ) -> bool {
        let compacts = step == Some(&Step::Compact);
        // A task that waited for one permit while it kept the other could deadlock.
        if step.is_none() || compacts {
            task.drop_lookahead();
        }
        let may_compact = task.is_compacting() || self.compaction.allows(compacts, now_ms);
        let may_upload = task.is_looking_ahead() || self.lookahead.allows(looks_ahead, now_ms);
        may_compact && may_upload
    }

    /// Yields the permits after a failed step, except that of a compaction that continues.
    pub(super) fn failed(&mut self, task: &mut impl Memory, now_ms: i64) {
        task.drop_lookahead();
        self.lookahead.failed(now_ms);
        if !task.is_compacting() {
            self.compaction.failed(now_ms);
        }
    }
}

/// One task's claim to a semaphore of the broker.
struct Permit {
    semaphore: Arc<Semaphore>,
    held: Option<OwnedSemaphorePermit>,
    /// By the steady clock.
    not_before_ms: i64,
}

impl Permit {
    fn of(semaphore: &Arc<Semaphore>) -> Permit {
        Permit {
            semaphore: semaphore.clone(),
            held: None,
            not_before_ms: i64::MIN,
        }
    }

    /// Takes or returns the permit, for a task that holds no such memory now. Returns whether its next step may run.
    fn allows(&mut self, is_needed: bool, now_ms: i64) -> bool {
        if !is_needed {
            self.held = None;
        } else if self.held.is_none() && now_ms >= self.not_before_ms {
            self.held = self.semaphore.clone().try_acquire_owned().ok();
        }
        !is_needed || self.held.is_some()
    }

    /// The task's own backoff counts from the start of a step, so one that fails slowly would keep the permit for good.
    fn failed(&mut self, now_ms: i64) {
        if self.held.take().is_some() {
            self.not_before_ms = now_ms.saturating_add(YIELD_MS);
        }
    }
}

#[cfg(test)]
mod tests {
    use model::Offset;

    use super::*;

    const UPLOAD: Step = Step::Upload(Offset(0)..Offset(1));

    #[derive(Default)]
    struct Held {
        pass: bool,
        lookahead: bool,
    }

    impl Memory for Held {
        fn is_compacting(&self) -> bool {
            self.pass
        }

        fn is_looking_ahead(&self) -> bool {
            self.lookahead
        }

        fn drop_lookahead(&mut self) {
            self.lookahead = false;
        }
    }

    /// Its uploads all look ahead.
    struct Partition(Permits, Held);

    impl Partition {
        fn two() -> [Partition; 2] {
            let [compactions, lookaheads] = [(); 2].map(|()| Arc::new(Semaphore::new(1)));
            [(); 2].map(|()| Partition(Permits::new(&compactions, &lookaheads), Held::default()))
        }

        fn runs(&mut self, step: Step, now_ms: i64) -> bool {
            let Partition(permits, held) = self;
            let is_allowed = permits.allow(held, Some(&step), step == UPLOAD, now_ms);
            held.pass |= is_allowed && step == Step::Compact;
            held.lookahead |= is_allowed && step == UPLOAD;
            is_allowed
        }
    }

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

    #[test]
    fn two_tasks_do_not_wait_for_each_others_permit() {
        let [mut first, mut second] = Partition::two();
        assert!(first.runs(UPLOAD, 0) && second.runs(Step::Compact, 0));
        assert!(!second.runs(UPLOAD, 1) && !first.runs(Step::Compact, 1));
        assert!(second.runs(UPLOAD, 2));
    }

    #[test]
    fn a_failure_after_an_upload_yields_the_lookahead() {
        for step in [Step::Commit, Step::Sweep] {
            let [mut failing, mut other] = Partition::two();
            assert!(failing.runs(UPLOAD, 0) && failing.runs(step, 0) && !other.runs(UPLOAD, 0));
            failing.0.failed(&mut failing.1, 1);
            assert!(!failing.runs(UPLOAD, 1) && other.runs(UPLOAD, 1));
        }
    }
}
