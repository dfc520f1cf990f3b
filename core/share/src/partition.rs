//! A share partition, and how its changes become durable.
//!
//! Whatever the coordinator keeps changes in two steps: it is noted, and counts once the write that carries it is durable.
//! When that fails the note is dropped, and all is as it was. One write is under way at a time; the next one carries
//! whatever was noted meanwhile.

use std::ops::Range;

use crate::runs::{Change, Run, Runs, State};
use crate::stored::{StateBatch, StoredState, Write};

/// The settings of a group. They come with each call, so that a change holds at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// `share.record.lock.duration.ms`.
    pub lock_ms: i64,
    /// `share.delivery.count.limit`.
    pub delivery_limit: i16,
    /// `share.partition.max.record.locks`: how far beyond the start offset records are delivered for the first time.
    pub max_locks: i64,
    /// `share.renew.acknowledge.enable`.
    pub renews: bool,
    /// Whether the group names a dead-letter topic.
    pub has_dead_letters: bool,
}

impl Rules {
    /// What becomes of records that are not to be delivered again.
    pub(crate) fn given_up(&self, cause: Cause) -> State {
        match self.has_dead_letters {
            true => State::Archiving(cause),
            false => State::Archived,
        }
    }

    /// What becomes of records that their holder lets go of.
    pub(crate) fn given_back(&self, deliveries: i16) -> State {
        match deliveries < self.delivery_limit {
            true => State::Available,
            false => self.given_up(Cause::DeliveryLimit),
        }
    }
}

/// Why records are given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A member has rejected them.
    Rejected,
    /// They were delivered as often as is allowed.
    DeliveryLimit,
}

/// Records that belong into the dead-letter topic (KIP-1191).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// Which.
    pub offsets: Range<i64>,
    /// How often they were delivered.
    pub deliveries: i16,
    /// Why.
    pub cause: Cause,
}

/// Names a write; later ones are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteId(u64);

/// What metrics tell of a share partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    /// Everything below is done with.
    pub start_offset: i64,
    /// The offsets from there to the last that was delivered.
    pub in_flight: i64,
    /// Those that members hold.
    pub acquired: i64,
    /// Those that wait for the dead-letter topic.
    pub dead_letters: i64,
}

/// What one group has of one partition, under one leader.
#[derive(Debug)]
pub struct SharePartition {
    pub(crate) runs: Runs,
    /// Whether the coordinator knows where the group begins. Before that nothing is delivered: the next leader would
    /// choose another beginning, and what lies between the two would be lost.
    pub(crate) is_anchored: bool,
    /// The write that carries what is noted now.
    pub(crate) next_write: WriteId,
    under_way: Option<WriteId>,
    /// The mistake that the simulation has to find.
    #[cfg(test)]
    pub(crate) answers_before_durable: bool,
}

impl SharePartition {
    /// For a group that has no start offset yet, and begins at this one.
    pub fn beginning_at(start_offset: i64) -> SharePartition {
        SharePartition {
            runs: Runs::new(start_offset),
            is_anchored: false,
            next_write: WriteId(0),
            under_way: None,
            #[cfg(test)]
            answers_before_durable: false,
        }
    }

    /// Of what the coordinator keeps. Offsets that it says nothing of are to be delivered.
    pub fn load(start_offset: i64, batches: &[StateBatch], rules: &Rules) -> SharePartition {
        let mut partition = SharePartition::beginning_at(start_offset);
        partition.is_anchored = true;
        for batch in batches {
            let state = match batch.state {
                StoredState::Available => State::Available,
                StoredState::Acknowledged => State::Acknowledged,
                StoredState::Archived => State::Archived,
                // The cause is not kept: who rejects a last delivery is taken for the limit.
                StoredState::Archiving if batch.deliveries >= rules.delivery_limit => {
                    State::Archiving(Cause::DeliveryLimit)
                }
                StoredState::Archiving => State::Archiving(Cause::Rejected),
            };
            for run in partition.runs.exactly(batch.offsets.clone()) {
                run.state = state.clone();
                run.deliveries = batch.deliveries.max(0);
            }
        }
        partition.runs.estimate_cohorts();
        partition.runs.tidy();
        partition
    }

    /// Whether what the coordinator keeps, read between two writes, is what this one has written. `None` has no start offset.
    pub fn agrees_with(&self, stored: Option<&SharePartition>) -> bool {
        // A later group of the same name may begin just where this one is held up.
        let settled = |partition: &SharePartition| -> i64 {
            let is_open = |run: &&Run| matches!(run.state, State::Available | State::Acquired { .. });
            partition
                .runs
                .all()
                .iter()
                .filter(|run| !is_open(run))
                .map(Run::len)
                .sum()
        };
        stored.map_or(!self.is_anchored, |stored| {
            stored.runs.start() == self.runs.start() && settled(stored) == settled(self)
        })
    }

    /// Notes what time, and earlier writes, have made due. Yields the number of records whose locks have run out.
    pub fn catch_up(&mut self, now_ms: i64, rules: &Rules) -> i64 {
        let (write, mut expired) = (self.next_write, 0);
        for run in self.runs.all_mut().iter_mut().filter(|run| run.change.is_none()) {
            let to = match run.state {
                State::Acquired { until_ms, .. } if until_ms <= now_ms => {
                    expired += if until_ms == RELEASED { 0 } else { run.len() };
                    rules.given_back(run.deliveries)
                }
                State::Lettered => State::Archived,
                State::Archiving(_) if !rules.has_dead_letters => State::Archived,
                _ => continue,
            };
            run.change = Some(Change { to, write });
        }
        expired
    }

    /// When the next lock runs out.
    pub fn next_expiry_ms(&self) -> Option<i64> {
        let unchanged = self.runs.all().iter().filter(|run| run.change.is_none());
        let ends = unchanged.filter_map(|run| match run.state {
            State::Acquired { until_ms, .. } => Some(until_ms),
            _ => None,
        });
        ends.min()
    }

    /// A member is gone, and its locks with it; also those that come back to it because a write fails. Yields the write
    /// that frees its records, if it held any.
    pub fn release_all(&mut self, gone: &str, rules: &Rules) -> Option<WriteId> {
        let (write, mut has_held) = (self.next_write, false);
        for run in self.runs.all_mut() {
            let State::Acquired { member, until_ms } = &mut run.state else {
                continue;
            };
            if **member != *gone {
                continue;
            }
            *until_ms = RELEASED;
            if run.change.is_none() {
                let to = rules.given_back(run.deliveries);
                run.change = Some(Change { to, write });
                has_held = true;
            }
        }
        has_held.then_some(write)
    }

    /// Whether something is noted that no write has made durable yet.
    pub fn has_unwritten(&self) -> bool {
        !self.is_anchored || self.runs.all().iter().any(|run| run.change.is_some())
    }

    /// What is to be written now; nothing while a write is under way. Its end has to be told.
    pub fn begin_write(&mut self) -> Option<(WriteId, Write)> {
        if self.under_way.is_some() || !self.has_unwritten() {
            return None;
        }
        let id = self.next_write;
        (self.under_way, self.next_write) = (Some(id), WriteId(id.0 + 1));
        let (mut batches, mut complete) = (Vec::<StateBatch>::new(), 0);
        for run in self.runs.all() {
            let then = run.change.as_ref().map_or(&run.state, |change| &change.to);
            complete += if then.is_done() { run.len() } else { 0 };
            if run.change.is_none() {
                continue;
            }
            let (offsets, state, deliveries) = (run.offsets.clone(), stored(then), run.deliveries);
            match batches.last_mut() {
                Some(last)
                    if (last.offsets.end, last.state, last.deliveries)
                        == (offsets.start, state, deliveries) =>
                {
                    last.offsets.end = offsets.end;
                }
                _ => batches.push(StateBatch {
                    offsets,
                    state,
                    deliveries,
                }),
            }
        }
        let write = Write {
            start_offset: self.runs.start(),
            delivery_complete_count: i32::try_from(complete).unwrap_or(i32::MAX),
            batches,
        };
        Some((id, write))
    }

    /// The write under way is durable: what it carries counts.
    pub fn written(&mut self) {
        self.is_anchored |= self.under_way.is_some();
        self.end_write(|state, to| *state = to);
    }

    /// The write under way has failed, or nobody knows: records are with those who held them.
    pub fn write_failed(&mut self) {
        self.end_write(|_, _| {});
    }

    fn end_write(&mut self, apply: impl Fn(&mut State, State)) {
        let ended = self.under_way.take();
        for run in self.runs.all_mut() {
            if let Some(change) = run.change.take_if(|change| Some(change.write) == ended) {
                apply(&mut run.state, change.to);
            }
        }
        self.runs.tidy();
    }

    /// The first records that wait for the dead-letter topic, `most` at most. They keep the start offset where it is.
    pub fn dead_letters(&self, most: i64) -> Vec<DeadLetter> {
        let (mut letters, mut left) = (Vec::new(), most);
        for run in self.runs.all().iter().filter(|run| run.change.is_none()) {
            if let State::Archiving(cause) = run.state
                && left > 0
            {
                let count = run.len().min(left);
                left -= count;
                letters.push(DeadLetter {
                    offsets: run.offsets.start..run.offsets.start + count,
                    deliveries: run.deliveries,
                    cause,
                });
            }
        }
        letters
    }

    /// The dead-letter topic has these.
    pub fn lettered(&mut self, offsets: Range<i64>) {
        let known = offsets.start..offsets.end.min(self.runs.end());
        for run in self.runs.exactly(known) {
            if matches!(run.state, State::Archiving(_)) {
                run.state = State::Lettered;
            }
        }
    }

    /// How things stand.
    pub fn figures(&self) -> Figures {
        let count = |is_meant: fn(&State) -> bool| -> i64 {
            let meant = self.runs.all().iter().filter(|run| is_meant(&run.state));
            meant.map(|run| run.len()).sum()
        };
        Figures {
            start_offset: self.runs.start(),
            in_flight: self.runs.end() - self.runs.start(),
            acquired: count(|state| matches!(state, State::Acquired { .. })),
            dead_letters: count(|state| matches!(state, State::Archiving(_))),
        }
    }
}

/// The end of a lock whose holder is gone.
const RELEASED: i64 = i64::MIN;

fn stored(state: &State) -> StoredState {
    match state {
        State::Available | State::Acquired { .. } => StoredState::Available,
        State::Archiving(_) | State::Lettered => StoredState::Archiving,
        State::Acknowledged => StoredState::Acknowledged,
        State::Archived => StoredState::Archived,
    }
}
