//! What all nodes of a task share: its times, its stores, its schedules and its output.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::{Resources, TopicPartition};

use super::{Output, Reaction, TaskId};
use crate::processor::Clock;
use crate::record::Origin;
use crate::state::SharedStore;
use crate::topology::StoreId;

/// What tasks are told.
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

/// A schedule of a processor.
#[derive(Debug)]
pub(crate) struct Timer {
    pub(crate) node: usize,
    pub(crate) clock: Clock,
    pub(crate) interval: i64,
    /// `None` when it is cancelled.
    pub(crate) due: Option<i64>,
}

impl Timer {
    /// Whether it is due; then the next time is the first of its intervals that ends later.
    pub(super) fn take_if_due(&mut self, time: i64) -> bool {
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

/// What is handed down with every record.
pub(crate) struct Environment {
    pub(crate) id: TaskId,
    pub(crate) settings: Arc<TaskSettings>,
    pub(crate) stores: BTreeMap<StoreId, SharedStore>,
    pub(crate) output: Output,
    pub(crate) timers: Vec<Timer>,
    pub(crate) stream_time: i64,
    /// What stores knew of later times when the task began may be of records that are processed again: the stream time
    /// that was committed, -1 where none was, and `i64::MAX` where state and offsets were committed together.
    pub(crate) resumed_at: i64,
    pub(crate) now: i64,
    pub(crate) wants_commit: bool,
    /// How many records were left out.
    pub(crate) dropped: u64,
    /// Those of the inputs.
    pub(super) partitions: Vec<TopicPartition>,
    /// The input and the offset of the record that is being processed.
    pub(super) present: Option<(usize, i64)>,
}

impl Environment {
    pub(super) fn new(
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

    /// Counts a record that is left out, and says so ever more rarely.
    #[cold]
    pub(crate) fn drop_record(&mut self, why: &'static str) {
        self.dropped += 1;
        if self.dropped.is_power_of_two() {
            tracing::warn!(task = %self.id, so_far = self.dropped, "dropped a record: {why}");
        }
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
