//! What all nodes of a task share: its times, its stores, its schedules and its output.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use client::{Resources, TopicPartition};

use super::Clock;
use super::output::Output;
use super::reaction::Reaction;
use crate::error::Origin;
use crate::state::{SharedStore, StoreId};

/// The settings of all tasks.
#[derive(Clone, Debug, Default)]
pub(crate) struct TaskSettings {
    pub(crate) resources: Resources,
    /// Whether updates of tables may be held until the next commit.
    pub(crate) is_caching: bool,
    pub(crate) on_undecodable: Reaction,
    pub(crate) on_failure: Reaction,
    /// How many partitions the topics of sources and sinks have.
    pub(crate) partitions: BTreeMap<Arc<str>, i32>,
}

/// A punctuation schedule.
#[derive(Debug)]
pub(crate) struct Timer {
    pub(crate) node: usize,
    pub(crate) clock: Clock,
    pub(crate) interval: i64,
    /// `None` when it is cancelled.
    pub(crate) due: Option<i64>,
}

impl Timer {
    /// Returns whether it is due, and if so advances it to the first interval that ends after `time`.
    pub(crate) fn take_if_due(&mut self, time: i64) -> bool {
        if self.clock == Clock::WallClock {
            // A clock that was set back does not make the wait longer than an interval.
            self.due = self.due.map(|due| due.min(time.saturating_add(self.interval)));
        }
        let Some(due) = self.due.filter(|due| *due <= time) else {
            return false;
        };
        self.due = (time - (time - due) % self.interval).checked_add(self.interval);
        true
    }
}

/// The task state that is passed along with every record.
pub(crate) struct Environment {
    pub(crate) id: TaskId,
    pub(crate) settings: Arc<TaskSettings>,
    pub(crate) stores: BTreeMap<StoreId, SharedStore>,
    pub(crate) output: Output,
    pub(crate) timers: Vec<Timer>,
    pub(crate) stream_time: i64,
    /// The committed stream time at startup, beyond which stores may reflect records that are reprocessed: -1 if none, and
    /// `i64::MAX` if state and offsets were committed atomically.
    pub(crate) resumed_at: i64,
    pub(crate) now: i64,
    pub(crate) wants_commit: bool,
    /// The number of dropped records.
    pub(crate) dropped: u64,
    /// The input partitions.
    pub(crate) partitions: Vec<TopicPartition>,
    /// The input and the offset of the record that is being processed.
    pub(crate) present: Option<(usize, i64)>,
}

impl Environment {
    pub(crate) fn new(
        id: TaskId,
        stores: BTreeMap<StoreId, SharedStore>,
        settings: Arc<TaskSettings>,
        now: i64,
    ) -> Environment {
        Environment {
            id,
            settings,
            stores,
            output: Output::default(),
            timers: Vec::new(),
            stream_time: -1,
            resumed_at: -1,
            now,
            wants_commit: false,
            dropped: 0,
            partitions: Vec::new(),
            present: None,
        }
    }

    pub(crate) fn origin(&self) -> Option<Origin> {
        self.present.map(|(input, offset)| Origin {
            partition: self.partitions[input].clone(),
            offset,
        })
    }

    /// Counts a dropped record, and logs at powers of two.
    #[cold]
    pub(crate) fn drop_record(&mut self, why: &'static str) {
        self.dropped += 1;
        if self.dropped.is_power_of_two() {
            tracing::warn!(task = %self.id, so_far = self.dropped, "dropped a record: {why}");
        }
    }
}

/// The id of a task, displayed as `SUBTOPOLOGY_PARTITION` as in Java.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId {
    /// The subtopology's index, from 0.
    pub subtopology: usize,
    /// The partition of the task's input topics and changelogs.
    pub partition: i32,
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.subtopology, self.partition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As librdkafka#2145 and KAFKA-4051.
    #[test]
    fn a_schedule_goes_on_when_the_clock_is_set_back() {
        let mut timer = Timer {
            node: 0,
            clock: Clock::WallClock,
            interval: 10,
            due: Some(5000),
        };
        let called = [5000, 100, 109, 110, 120].map(|time| timer.take_if_due(time));
        assert_eq!(called, [true, false, false, true, true]);
    }
}
