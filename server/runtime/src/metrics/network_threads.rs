//! How long the network threads have been blocked, in ticks of the disk watchdog. A poll costs two stores and reads no clock.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// The network threads of a node.
#[derive(Debug, Default)]
pub struct NetworkThreads(Mutex<Vec<Weak<AtomicU32>>>);

/// Zero between polls; otherwise one more than the ticks during the current poll.
#[derive(Clone, Debug)]
pub struct NetworkThread(Arc<AtomicU32>);

impl NetworkThreads {
    /// Adds a thread, until the result and its clones are dropped.
    pub fn register(&self) -> NetworkThread {
        let (thread, mut threads) = (Arc::default(), self.0.lock());
        threads.retain(|it| it.strong_count() > 0);
        threads.push(Arc::downgrade(&thread));
        NetworkThread(thread)
    }

    /// Counts a tick, and returns the number of ticks in the longest poll that is still running.
    pub fn tick(&self) -> u32 {
        let count = |it: u32| (it > 0).then(|| it.saturating_add(1));
        let threads = self.0.lock();
        let running = threads.iter().filter_map(Weak::upgrade);
        let ticks = running.filter_map(|it| it.try_update(Relaxed, Relaxed, count).ok());
        ticks.max().unwrap_or(0)
    }
}

impl NetworkThread {
    /// Runs a task of this thread.
    pub async fn run<T>(&self, mut task: Pin<&mut impl Future<Output = T>>) -> T {
        poll_fn(|context| {
            let _polling = Polling::begin(&self.0);
            task.as_mut().poll(context)
        })
        .await
    }
}

/// A guard, because the thread survives a task that panics.
struct Polling<'a>(&'a AtomicU32);

impl Polling<'_> {
    fn begin(state: &AtomicU32) -> Polling<'_> {
        state.store(1, Relaxed);
        Polling(state)
    }
}

impl Drop for Polling<'_> {
    fn drop(&mut self) {
        self.0.store(0, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    #[test]
    fn only_ticks_within_one_poll_add_up() {
        let threads = NetworkThreads::default();
        let (thread, _idle) = (threads.register(), threads.register());
        let task = pin!(poll_fn(|_| {
            assert_eq!([threads.tick(), threads.tick()], [1, 2]);
            Poll::<()>::Pending
        }));
        let mut running = pin!(thread.run(task));
        for _ in 0..2 {
            let polled = running.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            assert_eq!((polled, threads.tick()), (Poll::Pending, 0));
        }
    }

    #[test]
    fn a_task_that_panics_does_not_leave_its_thread_blocked() {
        let threads = NetworkThreads::default();
        let thread = threads.register();
        let task = pin!(poll_fn(|_| -> Poll<()> { panic!("a bug in a handler") }));
        let running = pin!(thread.run(task));
        let poll = || running.poll(&mut Context::from_waker(Waker::noop()));
        assert!(catch_unwind(AssertUnwindSafe(poll)).is_err());
        assert_eq!(threads.tick(), 0);
    }
}
