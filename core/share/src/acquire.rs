//! Which records a member gets. The partition says which offsets it would give; the host looks at the log, without any
//! lock, and comes back with what is there. What others have taken meanwhile is passed over.

use std::ops::Range;
use std::sync::Arc;

use crate::partition::{Rules, SharePartition};
use crate::runs::{Change, Run, State};

/// How far a batch that is given whole may reach beyond the limit of locks: a producer decides how many records it has.
pub const OVERSHOOT_MAX: i64 = 10_000;

/// How the number of records that a member asks for is meant (KIP-1206).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcquireMode {
    /// Up to the end of the batch in which it is reached.
    BatchOptimized,
    /// Exactly.
    RecordLimit,
}

/// What a member asks for.
#[derive(Clone, Debug)]
pub struct Ask {
    /// Who.
    pub member: Arc<str>,
    /// How many records.
    pub max_records: i64,
    /// How that is meant.
    pub mode: AcquireMode,
    /// How many records it likes in one range, where the batches of the log allow it.
    pub batch_size: i64,
}

/// Whether a batch has anything for members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Records. Where compaction has removed some of them, the member says so.
    Records,
    /// A marker, records of an aborted transaction, or what retention has taken.
    Nothing,
}

/// A batch of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outline {
    /// Its offsets.
    pub offsets: Range<i64>,
    /// What it has.
    pub content: Content,
}

/// Records that a member holds from now on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acquired {
    /// Which.
    pub offsets: Range<i64>,
    /// How often they were delivered, this time included.
    pub deliveries: i16,
}

/// What is chosen for a member so far.
struct Choice<'a> {
    ask: &'a Ask,
    ranges: Vec<Acquired>,
    count: i64,
    /// Nothing is to be added, though there is room.
    is_closed: bool,
    /// The lowest [`suspects_at_once`] of the chosen records.
    suspects_max: Option<i64>,
}

impl Choice<'_> {
    fn is_full(&self) -> bool {
        self.is_closed || self.count >= self.ask.max_records
    }

    fn add(&mut self, offsets: Range<i64>, deliveries: i16) {
        self.count += offsets.end - offsets.start;
        let has_room = |last: &Acquired| {
            self.ask.mode == AcquireMode::RecordLimit
                || last.offsets.end - last.offsets.start < self.ask.batch_size
        };
        match self.ranges.last_mut() {
            Some(last)
                if (last.offsets.end, last.deliveries) == (offsets.start, deliveries) && has_room(last) =>
            {
                last.offsets.end = offsets.end;
            }
            _ => self.ranges.push(Acquired { offsets, deliveries }),
        }
    }

    /// Suspects are delivered only with records of the same delivery count, and at most `max` in total.
    fn add_throttled(&mut self, offsets: Range<i64>, deliveries: i16, max: i64) {
        let previous = self.ranges.last();
        if self.count >= max || previous.is_some_and(|it| it.deliveries != deliveries) {
            self.is_closed = true;
            return;
        }
        let count = (offsets.end - offsets.start).min(max - self.count);
        self.add(offsets.start..offsets.start + count, deliveries);
        self.suspects_max = Some(max);
        self.is_closed = self.count == max;
    }
}

impl SharePartition {
    /// The offsets to look at in the log for so many records; `None` while none may be delivered.
    pub fn wanted(&self, max_records: i64, rules: &Rules) -> Option<Range<i64>> {
        if !self.is_anchored {
            return None;
        }
        let limit = self.limit(rules);
        let free = self.runs.all().iter().filter(|run| run.is_free());
        let allowed = free.map(|run| match run.deliveries {
            0 => run.offsets.start..run.offsets.end.min(limit),
            _ => run.offsets.clone(),
        });
        let (mut wanted, mut left) = (None::<Range<i64>>, max_records);
        for offsets in allowed.chain(std::iter::once(self.runs.end()..limit)) {
            let count = offsets.end.saturating_sub(offsets.start).min(left);
            if count > 0 {
                left -= count;
                wanted.get_or_insert(offsets.clone()).end = offsets.start + count;
            }
        }
        wanted
    }

    /// Gives a member what is free among `batches`, which are all that the log has from `from` to the last of them. Offsets
    /// without anything to deliver are archived by the way.
    pub fn acquire(
        &mut self,
        now_ms: i64,
        ask: &Ask,
        (from, batches): (i64, &[Outline]),
        rules: &Rules,
    ) -> Vec<Acquired> {
        let mut choice = Choice {
            ask,
            ranges: Vec::new(),
            count: 0,
            is_closed: !self.is_anchored,
            suspects_max: None,
        };
        let mut reached = from.max(self.runs.start());
        for batch in batches {
            if choice.is_full() {
                break;
            }
            self.archive(reached..batch.offsets.start);
            let offsets = reached.max(batch.offsets.start)..batch.offsets.end;
            reached = reached.max(batch.offsets.end);
            match batch.content {
                Content::Records => self.choose(offsets, &mut choice, rules),
                Content::Nothing => self.archive(offsets),
            }
        }
        for range in &choice.ranges {
            for run in self.runs.exactly(range.offsets.clone()) {
                if run.deliveries == 0 {
                    run.cohort = range.offsets.end - range.offsets.start;
                }
                run.deliveries = range.deliveries;
                run.state = State::Acquired {
                    member: ask.member.clone(),
                    until_ms: now_ms.saturating_add(rules.lock_ms),
                };
            }
        }
        self.runs.tidy();
        choice.ranges
    }

    /// From here on nothing is delivered for the first time.
    fn limit(&self, rules: &Rules) -> i64 {
        self.runs.start().saturating_add(rules.max_locks)
    }

    fn archive(&mut self, offsets: Range<i64>) {
        let write = self.next_write;
        for run in self.runs.exactly(offsets).iter_mut().filter(|run| run.is_free()) {
            let to = State::Archived;
            run.change = Some(Change { to, write });
        }
    }

    /// Chooses among the offsets of one batch.
    fn choose(&self, offsets: Range<i64>, choice: &mut Choice<'_>, rules: &Rules) {
        let beyond = Run::fresh(self.runs.end()..offsets.end);
        let count_before = choice.count;
        for run in self.runs.touching(offsets.clone()).chain([&beyond]) {
            let first = run.offsets.start.max(offsets.start);
            let mut count = run.offsets.end.min(offsets.end) - first;
            let mut room = self.limit(rules) - first;
            match choice.ask.mode {
                AcquireMode::RecordLimit => count = count.min(choice.ask.max_records - choice.count),
                AcquireMode::BatchOptimized if room > 0 || choice.count > count_before => {
                    room += OVERSHOOT_MAX
                }
                AcquireMode::BatchOptimized => {}
            }
            if run.deliveries == 0 {
                count = count.min(room);
            }
            if count <= 0 || !run.is_free() {
                continue;
            }
            let deliveries = run.deliveries.saturating_add(1);
            let limits = [choice.suspects_max, suspects_at_once(run, rules)];
            match limits.into_iter().flatten().min() {
                Some(max) => choice.add_throttled(first..first + count, deliveries, max),
                None => choice.add(first..first + count, deliveries),
            }
            if choice.is_closed {
                return;
            }
        }
    }
}

/// A record that makes its consumer fail takes along all that were delivered with it. So those that have used up half of
/// their deliveries come by themselves, half as many each time, and the last time one by one.
fn suspects_at_once(run: &Run, rules: &Rules) -> Option<i64> {
    let (deliveries, limit) = (i64::from(run.deliveries), i64::from(rules.delivery_limit));
    let half = ((limit + 1) / 2).max(2);
    if deliveries < half {
        return None;
    }
    let halvings = (deliveries - half + 1).min(62);
    Some(match deliveries + 1 >= limit {
        true => 1,
        false => (run.cohort >> halvings).max(1),
    })
}
