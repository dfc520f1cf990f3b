//! The processor API: what every node between sources and sinks is, those of the DSL included.
//!
//! A record goes depth first: [`Context::forward`] returns when the children are done with it. Each task has processors
//! of its own, all on one thread, so they need not be `Send` and need no locks.

mod environment;
mod output;
mod reaction;

use std::cell::RefCell;
use std::marker::PhantomData;
use std::rc::Rc;

use crate::error::{Origin, Result, StreamsError};
use crate::record::{Data, Record};
pub use environment::TaskId;
pub(crate) use environment::{Environment, TaskSettings, Timer};
pub(crate) use output::Output;
pub use reaction::Reaction;

/// A stream processor: receives records with keys `K` and values `V`, and forwards zero or more records.
pub trait Processor<K, V>: 'static {
    /// The output key type.
    type Key: Data;
    /// The output value type.
    type Value: Data;

    /// Processes one record. Errors are handled by the configured [`Reaction`].
    fn process(&mut self, record: Record<K, V>, context: &mut Context<'_, Self::Key, Self::Value>) -> Result;

    /// Called when a punctuation from [`crate::Setup::schedule`] is due. Errors here and in `flush` are handled like
    /// processing errors.
    fn punctuate(&mut self, _due: Punctuation, _context: &mut Context<'_, Self::Key, Self::Value>) -> Result {
        Ok(())
    }

    /// Called before each commit. Forward anything buffered outside state stores now, or a crash loses it.
    /// Parents are flushed before their children.
    fn flush(&mut self, _context: &mut Context<'_, Self::Key, Self::Value>) -> Result {
        Ok(())
    }
}

/// Creates a processor from a function.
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

/// The time that drives a punctuation: Java's `PunctuationType`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    /// Stream time: the largest timestamp that the task has processed. It advances only with records.
    StreamTime,
    /// Wall-clock (system) time.
    WallClock,
}

/// A handle to a scheduled punctuation of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule(pub(crate) usize);

/// A punctuation that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Punctuation {
    /// The schedule that triggered it.
    pub schedule: Schedule,
    /// The current time on the schedule's clock, in milliseconds since the Unix epoch.
    pub timestamp: i64,
}

/// What takes records from its parents.
pub(crate) trait Inlet<K, V> {
    fn accept(&mut self, record: Record<K, V>, environment: &mut Environment) -> Result;
}

/// A node's child. Children are added after their parents, so none is entered twice at once.
pub(crate) type Child<K, V> = Rc<RefCell<dyn Inlet<K, V>>>;

/// Forwards a processor's output and exposes task and record metadata: Java's `ProcessorContext`.
pub struct Context<'a, K, V> {
    pub(crate) children: &'a [Child<K, V>],
    pub(crate) environment: &'a mut Environment,
}

impl<K: Data, V: Data> Context<'_, K, V> {
    /// Forwards a record to all children, in the order in which they were added.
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

    /// Forwards a record to one child. Children are indexed from 0, in the order in which they were added.
    pub fn forward_to(&mut self, child: usize, record: Record<K, V>) -> Result {
        let count = self.children.len();
        let missing = || {
            StreamsError::invalid(format!(
                "child index {child} is out of range: the processor has {count} children"
            ))
        };
        let child = self.children.get(child).ok_or_else(missing)?;
        child.borrow_mut().accept(record, self.environment)
    }

    /// Returns the stream time: the largest timestamp that the task has seen, including the current record's,
    /// or -1 before the first record.
    pub fn stream_time(&self) -> i64 {
        self.environment.stream_time
    }

    /// Returns the cached system time in milliseconds since the Unix epoch. It is not refreshed for every
    /// record.
    pub fn wall_clock(&self) -> i64 {
        self.environment.now
    }

    /// Returns the current record's partition and offset, or `None` during a punctuation or flush.
    pub fn origin(&self) -> Option<Origin> {
        self.environment.origin()
    }

    /// Returns the task id.
    pub fn task(&self) -> TaskId {
        self.environment.id
    }

    /// Cancels a scheduled punctuation of this task.
    pub fn cancel(&mut self, schedule: Schedule) {
        if let Some(timer) = self.environment.timers.get_mut(schedule.0) {
            timer.due = None;
        }
    }

    /// Requests a commit as soon as possible.
    pub fn commit(&mut self) {
        self.environment.wants_commit = true;
    }

    /// Counts a record that is left out: it is too late, or lacks a key.
    pub(crate) fn drop_record(&mut self, why: &'static str) {
        self.environment.drop_record(why);
    }
}
