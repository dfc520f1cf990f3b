//! The offsets in flight, as runs that fare alike: a fetch that is accepted whole is one run, however many records it has.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use crate::partition::{Cause, WriteId};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Available,
    Acquired {
        member: Arc<str>,
        until_ms: i64,
    },
    /// Given up; their letters are yet to be written.
    Archiving(Cause),
    /// Their letters are written, which the coordinator has yet to hear.
    Lettered,
    Acknowledged,
    Archived,
}

impl State {
    pub(crate) fn is_done(&self) -> bool {
        matches!(self, State::Acknowledged | State::Archived)
    }
}

/// What a run becomes once a write is durable. Until then nothing else happens to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) to: State,
    pub(crate) write: WriteId,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) offsets: Range<i64>,
    pub(crate) state: State,
    pub(crate) deliveries: i16,
    /// How many were delivered together at first.
    pub(crate) cohort: i64,
    pub(crate) change: Option<Change>,
}

impl Run {
    /// Offsets that were never delivered.
    pub(crate) fn fresh(offsets: Range<i64>) -> Run {
        Run {
            offsets,
            state: State::Available,
            deliveries: 0,
            cohort: 0,
            change: None,
        }
    }

    pub(crate) fn len(&self) -> i64 {
        self.offsets.end - self.offsets.start
    }

    pub(crate) fn is_free(&self) -> bool {
        self.state == State::Available && self.change.is_none()
    }

    fn is_like(&self, other: &Run) -> bool {
        (&self.state, self.deliveries, self.cohort, &self.change)
            == (&other.state, other.deliveries, other.cohort, &other.change)
    }
}

/// Runs without a gap between them, from the start offset on.
#[derive(Debug)]
pub(crate) struct Runs {
    start: i64,
    runs: Vec<Run>,
}

impl Runs {
    pub(crate) fn new(start: i64) -> Runs {
        Runs {
            start,
            runs: Vec::new(),
        }
    }

    /// Everything below is done with.
    pub(crate) fn start(&self) -> i64 {
        self.start
    }

    /// Nothing from here on was looked at.
    pub(crate) fn end(&self) -> i64 {
        self.runs.last().map_or(self.start, |run| run.offsets.end)
    }

    pub(crate) fn all(&self) -> &[Run] {
        &self.runs
    }

    pub(crate) fn all_mut(&mut self) -> &mut [Run] {
        &mut self.runs
    }

    /// Cohorts are not stored, so after a load the free records with one delivery count are taken as one.
    pub(crate) fn estimate_cohorts(&mut self) {
        let is_returned = |run: &Run| run.is_free() && run.deliveries > 0;
        let mut sizes = BTreeMap::<i16, i64>::new();
        for run in self.runs.iter().filter(|run| is_returned(run)) {
            *sizes.entry(run.deliveries).or_default() += run.len();
        }
        for run in self.runs.iter_mut().filter(|run| is_returned(run)) {
            run.cohort = sizes.get(&run.deliveries).copied().unwrap_or_default();
        }
    }

    /// The runs that have some of these offsets.
    pub(crate) fn touching(&self, offsets: Range<i64>) -> impl Iterator<Item = &Run> {
        let first = self.runs.partition_point(|run| run.offsets.end <= offsets.start);
        let from_there = self.runs.iter().skip(first);
        from_there.take_while(move |run| !offsets.is_empty() && run.offsets.start < offsets.end)
    }

    /// The runs of exactly these offsets, as far as they are not below the start.
    pub(crate) fn exactly(&mut self, offsets: Range<i64>) -> &mut [Run] {
        if offsets.is_empty() {
            return &mut [];
        }
        if offsets.end > self.end() {
            self.runs.push(Run::fresh(self.end()..offsets.end));
        }
        let places = self.split_at(offsets.start)..self.split_at(offsets.end);
        self.runs.get_mut(places).unwrap_or_default()
    }

    /// Has a run begin at an offset, and yields its place.
    fn split_at(&mut self, offset: i64) -> usize {
        let place = self.runs.partition_point(|run| run.offsets.end <= offset);
        match self.runs.get_mut(place) {
            Some(run) if run.offsets.start < offset => {
                let mut rest = run.clone();
                (run.offsets.end, rest.offsets.start) = (offset, offset);
                self.runs.insert(place + 1, rest);
                place + 1
            }
            _ => place,
        }
    }

    /// Joins neighbours that fare alike, and moves the start past what is done with.
    pub(crate) fn tidy(&mut self) {
        self.runs.dedup_by(|next, run| {
            let is_like = run.is_like(next);
            if is_like {
                run.offsets.end = next.offsets.end;
            }
            is_like
        });
        let done = self.runs.iter().take_while(|run| run.state.is_done()).count();
        if let Some(last) = self.runs.drain(..done).next_back() {
            self.start = last.offsets.end;
        }
    }
}
