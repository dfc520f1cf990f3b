//! Threads that work for the replicas: how they begin, share work, rest and end.

use std::io;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use broker_runtime::halt::Halt;
use parking_lot::{Condvar, Mutex};

/// Starts a thread without which the node would only seem to work: the node halts should it panic.
pub(super) fn spawn(
    halt: &Arc<Halt>,
    name: &'static str,
    work: impl FnOnce() + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    spawn_as(halt, name, name.to_owned(), work)
}

/// The same for one of several of a kind.
pub(crate) fn spawn_as(
    halt: &Arc<Halt>,
    kind: &'static str,
    name: String,
    work: impl FnOnce() + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    let guard = halt.on_panic(kind);
    Builder::new().name(name).spawn(move || {
        let _guard = guard;
        work();
    })
}

/// Waits for threads that were told to end.
pub(crate) fn join_all(threads: impl IntoIterator<Item = JoinHandle<()>>) {
    for thread in threads {
        let name = thread.thread().name().unwrap_or_default().to_owned();
        if thread.join().is_err() {
            tracing::error!("thread `{name}` panicked");
        }
    }
}

/// What `work` comes to for each of many, in no order. The caller is one of the threads.
pub(super) fn in_parallel<T: Send, R: Send>(
    all: Vec<T>,
    threads: usize,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let threads = threads.min(all.len());
    let (all, results) = (Mutex::new(all.into_iter()), Mutex::new(Vec::new()));
    let share = || {
        loop {
            let Some(next) = all.lock().next() else { return };
            let result = work(next);
            results.lock().push(result);
        }
    };
    std::thread::scope(|scope| {
        for _ in 1..threads {
            // Where the system gives no more, fewer do the work.
            let _ = Builder::new().spawn_scoped(scope, share);
        }
        share();
    });
    results.into_inner()
}

/// Tells threads that rest between their rounds to end.
#[derive(Default)]
pub(super) struct Stop {
    is_called: Mutex<bool>,
    called: Condvar,
}

impl Stop {
    pub(super) fn call(&self) {
        *self.is_called.lock() = true;
        self.called.notify_all();
    }

    pub(super) fn is_called(&self) -> bool {
        *self.is_called.lock()
    }

    /// Waits; `None` when the broker stops.
    pub(super) fn pause(&self, time: Duration) -> Option<()> {
        let mut is_called = self.is_called.lock();
        self.called.wait_while_for(&mut is_called, |it| !*it, time);
        (!*is_called).then_some(())
    }
}
