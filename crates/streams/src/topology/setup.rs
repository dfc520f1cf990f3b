//! What a processor can access while its task creates it.

use std::time::Duration;

use super::Plan;
use crate::error::{Result, StreamsError};
use crate::processor::{Clock, Environment, Schedule, TaskId, Timer};
use crate::state::{StoreHandle, StoreId, Stored};

/// The context in which a processor is initialized, once per task, after the task's state is restored.
pub struct Setup<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) node: usize,
    pub(crate) environment: &'a mut Environment,
}

impl Setup<'_> {
    /// Opens the task's partition of a store that is connected to this processor, or a whole global store.
    pub fn store<S: Stored>(&mut self, handle: &StoreHandle<S>) -> Result<S::Store> {
        let StoreId(index) = handle.id();
        let (node, spec) = (&self.plan.nodes[self.node], self.plan.stores.get(index));
        let may = spec.is_some_and(|spec| spec.global.is_some()) || node.stores.contains(&handle.id());
        match self.environment.stores.get(&handle.id()).filter(|_| may) {
            Some(store) => Ok(handle.open(store.clone())),
            None => Err(StreamsError::invalid(format!(
                "store `{}` is not connected to processor `{}`; pass it when adding the processor",
                handle.name(),
                node.name
            ))),
        }
    }

    /// Schedules [`Processor::punctuate`](crate::Processor::punctuate) once per `interval` (at least 1 ms). Missed intervals are skipped.
    /// With stream time, the first call follows the first record.
    pub fn schedule(&mut self, interval: Duration, clock: Clock) -> Schedule {
        let interval = i64::try_from(interval.as_millis()).unwrap_or(i64::MAX).max(1);
        let due = match clock {
            Clock::StreamTime => 0,
            Clock::WallClock => self.environment.now.saturating_add(interval),
        };
        let timers = &mut self.environment.timers;
        timers.push(Timer {
            node: self.node,
            clock,
            interval,
            due: Some(due),
        });
        Schedule(timers.len() - 1)
    }

    /// Returns the task id.
    pub fn task(&self) -> TaskId {
        self.environment.id
    }

    /// Whether updates of tables may be held until the next commit: `statestore.cache.max.bytes` is not 0.
    pub(crate) fn is_caching(&self) -> bool {
        self.environment.settings.is_caching
    }
}
