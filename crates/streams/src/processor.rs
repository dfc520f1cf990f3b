//! The processor API: what every node between sources and sinks is, those of the DSL included.
//!
//! A record goes depth first: [`Context::forward`] returns when the children are done with it. Each task has processors
//! of its own, all on one thread, so they need not be `Send` and need no locks.

use std::cell::RefCell;
use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;

use crate::error::{Result, StreamsError};
use crate::record::{Data, Origin, Record};
use crate::state::{StoreHandle, Stored};
use crate::task::{Environment, TaskId, Timer};
use crate::topology::{Plan, StoreId};

/// Takes records with keys `K` and values `V`, and forwards any number of others.
pub trait Processor<K, V>: 'static {
    /// The keys that it forwards.
    type Key: Data;
    /// The values that it forwards.
    type Value: Data;

    /// Takes one record. What becomes of an error is the application's [`Reaction`](crate::Reaction).
    fn process(&mut self, record: Record<K, V>, context: &mut Context<'_, Self::Key, Self::Value>) -> Result;

    /// The time has come that [`Setup::schedule`] asked for. An error here, or in a flush, is met like a record's.
    fn punctuate(&mut self, _due: Punctuation, _context: &mut Context<'_, Self::Key, Self::Value>) -> Result {
        Ok(())
    }

    /// A commit follows: what the processor holds outside of its stores has to be forwarded now, or is lost in a crash.
    /// Parents are flushed before their children.
    fn flush(&mut self, _context: &mut Context<'_, Self::Key, Self::Value>) -> Result {
        Ok(())
    }
}

/// A processor that is one function.
pub fn from_fn<K, V, K2: Data, V2: Data>(
    process: impl FnMut(Record<K, V>, &mut Context<'_, K2, V2>) -> Result + 'static,
) -> impl Processor<K, V, Key = K2, Value = V2> {
    FromFn(process, PhantomData)
}

struct FromFn<F, K2, V2>(F, PhantomData<(K2, V2)>);

impl<K, V, K2: Data, V2: Data, F> Processor<K, V> for FromFn<F, K2, V2>
where
    F: FnMut(Record<K, V>, &mut Context<'_, K2, V2>) -> Result + 'static,
{
    type Key = K2;
    type Value = V2;

    fn process(&mut self, record: Record<K, V>, context: &mut Context<'_, K2, V2>) -> Result {
        (self.0)(record, context)
    }
}

/// The time that a schedule goes by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    /// The newest timestamp that the task has processed: stands still without records.
    StreamTime,
    /// The system's.
    WallClock,
}

/// One of a task's schedules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule(pub(crate) usize);

/// A schedule that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Punctuation {
    /// Which one.
    pub schedule: Schedule,
    /// The time by its clock, in milliseconds since 1970.
    pub timestamp: i64,
}

/// What a processor is made with, once for each task and when the task's state is restored.
pub struct Setup<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) node: usize,
    pub(crate) environment: &'a mut Environment,
}

impl Setup<'_> {
    /// The task's part of a store that is connected to this processor, or all of a global store.
    pub fn store<S: Stored>(&mut self, handle: &StoreHandle<S>) -> Result<S::Store> {
        let StoreId(index) = handle.id();
        let (node, spec) = (&self.plan.nodes[self.node], self.plan.stores.get(index));
        let may = spec.is_some_and(|spec| spec.global.is_some()) || node.stores.contains(&handle.id());
        match self.environment.stores.get(&handle.id()).filter(|_| may) {
            Some(store) => Ok(handle.open(store.clone())),
            None => Err(StreamsError::invalid(format!(
                "store `{}` is not connected to processor `{}`; name it where the processor is added",
                handle.name(),
                node.name
            ))),
        }
    }

    /// Has [`Processor::punctuate`] called once in every `interval`, of at least a millisecond. Intervals that are
    /// missed are left out. By stream time the first call follows the first record.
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

    /// The task.
    pub fn task(&self) -> TaskId {
        self.environment.id
    }

    /// Whether updates of tables may be held until the next commit: `statestore.cache.max.bytes` is not 0.
    pub(crate) fn is_caching(&self) -> bool {
        self.environment.settings.is_caching
    }
}

/// What takes records from its parents.
pub(crate) trait Inlet<K, V> {
    fn accept(&mut self, record: Record<K, V>, environment: &mut Environment) -> Result;
}

/// A node's child. Children are added after their parents, so none is entered twice at once.
pub(crate) type Child<K, V> = Rc<RefCell<dyn Inlet<K, V>>>;

/// Where a processor's records go, and what it may know of its task.
pub struct Context<'a, K, V> {
    pub(crate) children: &'a [Child<K, V>],
    pub(crate) environment: &'a mut Environment,
}

impl<K: Data, V: Data> Context<'_, K, V> {
    /// Has every child process a record, in the order in which they were added.
    #[inline]
    pub fn forward(&mut self, record: Record<K, V>) -> Result {
        let Some((last, others)) = self.children.split_last() else {
            return Ok(());
        };
        for child in others {
            child.borrow_mut().accept(record.clone(), self.environment)?;
        }
        last.borrow_mut().accept(record, self.environment)
    }

    /// Has one child process a record; they count from 0, in the order in which they were added.
    pub fn forward_to(&mut self, child: usize, record: Record<K, V>) -> Result {
        let count = self.children.len();
        let missing =
            || StreamsError::invalid(format!("a processor has {count} children, and no child {child}"));
        let child = self.children.get(child).ok_or_else(missing)?;
        child.borrow_mut().accept(record, self.environment)
    }

    /// The newest timestamp that the task has seen, that of the present record included; -1 before the first.
    pub fn stream_time(&self) -> i64 {
        self.environment.stream_time
    }

    /// The system's time in milliseconds since 1970, as it was read last: once for many records.
    pub fn wall_clock(&self) -> i64 {
        self.environment.now
    }

    /// Where the present record was read; `None` in a punctuation or a flush.
    pub fn origin(&self) -> Option<Origin> {
        self.environment.origin()
    }

    /// The task.
    pub fn task(&self) -> TaskId {
        self.environment.id
    }

    /// Ends a schedule of this task.
    pub fn cancel(&mut self, schedule: Schedule) {
        if let Some(timer) = self.environment.timers.get_mut(schedule.0) {
            timer.due = None;
        }
    }

    /// Asks for a commit soon.
    pub fn commit(&mut self) {
        self.environment.wants_commit = true;
    }

    /// Counts a record that is left out: it is too late, or lacks a key.
    pub(crate) fn drop_record(&mut self, why: &'static str) {
        self.environment.drop_record(why);
    }
}
