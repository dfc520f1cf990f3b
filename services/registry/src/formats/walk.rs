//! The bookkeeping of a comparison of two schemas that may be recursive.
//!
//! A pair of types is compared once. A pair that is met again within itself is taken to fit; if it
//! turns out not to, all that was concluded since is forgotten. Work and depth are bounded, and a
//! comparison that meets a bound counts as failed.

use std::collections::HashMap;

use super::document::shortened;

/// A unit of work is about a comparison of two names.
const MAX_WORK: usize = 20_000_000;
const WORK_OF_A_PAIR: usize = 40;
const MAX_DEPTH: usize = 600;
const MAX_FAULTS: usize = 50;
/// Of a longer path, a message has the beginning.
const MAX_STEPS_TOLD: usize = 60;

/// A reader's type and a writer's, by their numbers.
pub(super) type Pair = (usize, usize);

/// One part of a path.
#[derive(Clone, Copy)]
pub(super) enum Step<'a> {
    Name(&'a str),
    Index(usize),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    /// It is being compared.
    Open,
    /// It is being compared, and something relied on its fitting.
    Assumed,
    Fits,
    /// It failed within a trial, so nobody was told why.
    Fails,
    Told,
}

/// A pair that is being compared.
pub(super) struct Visit {
    pair: Pair,
    faults: usize,
    concluded: usize,
    path: usize,
}

#[derive(Default)]
pub(super) struct Walk<'a> {
    verdicts: HashMap<Pair, Verdict>,
    /// The pairs that fit, in the order in which that was found.
    concluded: Vec<Pair>,
    path: Vec<Step<'a>>,
    messages: Vec<String>,
    faults: usize,
    trials: usize,
    depth: usize,
    work: usize,
}

impl<'a> Walk<'a> {
    /// Counts work, and says whether it may be done.
    pub(super) fn affords(&mut self, work: usize) -> bool {
        self.work = self.work.saturating_add(work);
        self.work <= MAX_WORK
    }

    /// Begins with a pair that lies `steps` further on, unless all about it is known.
    pub(super) fn enter(&mut self, pair: Pair, steps: &[Step<'a>]) -> Option<Visit> {
        if !self.affords(if self.depth < MAX_DEPTH {
            WORK_OF_A_PAIR
        } else {
            usize::MAX
        }) {
            return None;
        }
        match self.verdicts.get_mut(&pair) {
            Some(verdict @ (Verdict::Open | Verdict::Assumed)) => *verdict = Verdict::Assumed,
            Some(Verdict::Fits) => {}
            Some(Verdict::Told) => self.faults += 1,
            Some(Verdict::Fails) if self.trials > 0 => self.faults += 1,
            Some(Verdict::Fails) | None => {
                let (faults, concluded, path) = (self.faults, self.concluded.len(), self.path.len());
                self.verdicts.insert(pair, Verdict::Open);
                self.path.extend(steps);
                self.depth += 1;
                return Some(Visit {
                    pair,
                    faults,
                    concluded,
                    path,
                });
            }
        }
        None
    }

    pub(super) fn leave(&mut self, visit: Visit) {
        self.depth -= 1;
        self.path.truncate(visit.path);
        if self.faults == visit.faults {
            self.verdicts.insert(visit.pair, Verdict::Fits);
            self.concluded.push(visit.pair);
            return;
        }
        let verdict = if self.trials > 0 {
            Verdict::Fails
        } else {
            Verdict::Told
        };
        if self.verdicts.insert(visit.pair, verdict) == Some(Verdict::Assumed) {
            for pair in self.concluded.drain(visit.concluded..) {
                self.verdicts.remove(&pair);
            }
        }
    }

    /// From here until [`Walk::end_trial`], faults are not held against the schemas.
    pub(super) fn begin_trial(&mut self) -> usize {
        self.trials += 1;
        self.faults
    }

    /// Whether there was no fault since the trial began.
    pub(super) fn end_trial(&mut self, began: usize) -> bool {
        self.trials -= 1;
        std::mem::replace(&mut self.faults, began) == began
    }

    /// Notes a fault that lies `steps` further on; `message` is given its path.
    pub(super) fn fault(&mut self, steps: &[Step<'_>], message: &dyn Fn(&str) -> String) {
        self.faults += 1;
        if self.trials > 0 || self.messages.len() >= MAX_FAULTS {
            return;
        }
        let parts = self
            .path
            .iter()
            .chain(steps)
            .take(MAX_STEPS_TOLD)
            .map(|step| match step {
                Step::Name(name) => shortened(name),
                Step::Index(index) => index.to_string(),
            });
        self.messages
            .push(message(&format!("/{}", parts.collect::<Vec<_>>().join("/"))));
    }

    /// The first faults; none if the schemas fit.
    pub(super) fn finish(self) -> Vec<String> {
        if self.work > MAX_WORK {
            let why = "the schemas are too deep or too complex to compare: simplify them, or set the subject's \
                 compatibility to NONE";
            return vec![format!("{{errorType:'TOO_COMPLEX', description:'{why}'}}")];
        }
        self.messages
    }
}
