//! Threads that start when there is work for them.

use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::JoinHandle;

use broker_runtime::halt::Halt;
use parking_lot::{Condvar, Mutex};

use crate::replicas::threads::{join_all, spawn_as};

/// More threads of one kind only take memory.
const THREADS_MAX: usize = 256;

type Job = Box<dyn FnOnce() + Send>;

pub(super) struct Pool {
    name: &'static str,
    halt: Arc<Halt>,
    shared: Arc<(Mutex<State>, Condvar)>,
}

#[derive(Default)]
struct State {
    jobs: VecDeque<Job>,
    threads: Vec<JoinHandle<()>>,
    busy: usize,
    size: usize,
    is_stopped: bool,
}

impl Pool {
    pub(super) fn new(name: &'static str, halt: &Arc<Halt>) -> Pool {
        Pool {
            name,
            halt: halt.clone(),
            shared: Arc::default(),
        }
    }

    /// Sets how many jobs run at a time.
    pub(super) fn resize(&self, size: usize) {
        self.shared.0.lock().size = size.clamp(1, THREADS_MAX);
        self.shared.1.notify_all();
    }

    pub(super) fn size(&self) -> usize {
        self.shared.0.lock().size
    }

    /// The share of the pool that is idle, and the number of jobs that wait.
    pub(super) fn load(&self) -> (f64, usize) {
        let state = self.shared.0.lock();
        (
            state.size.saturating_sub(state.busy) as f64 / state.size as f64,
            state.jobs.len(),
        )
    }

    /// Queues a job. After a stop it is dropped.
    pub(super) fn submit(&self, job: impl FnOnce() + Send + 'static) {
        let mut state = self.shared.0.lock();
        if state.is_stopped {
            return;
        }
        state.jobs.push_back(Box::new(job));
        if state.threads.len() < state.size.min(state.busy + state.jobs.len()) {
            let (shared, name) = (
                self.shared.clone(),
                format!("{}-{}", self.name, state.threads.len()),
            );
            match spawn_as(&self.halt, self.name, name, move || work(&shared)) {
                Ok(thread) => state.threads.push(thread),
                // The next job tries again.
                Err(error) => tracing::warn!("cannot start a {} thread: {error}", self.name),
            }
        }
        self.shared.1.notify_one();
    }

    /// Drops the queued jobs, and waits for those that run.
    pub(super) fn stop(&self) {
        let mut state = self.shared.0.lock();
        state.is_stopped = true;
        let (jobs, threads) = (
            std::mem::take(&mut state.jobs),
            std::mem::take(&mut state.threads),
        );
        drop((state, jobs));
        self.shared.1.notify_all();
        join_all(threads);
    }
}

fn work((state, changed): &(Mutex<State>, Condvar)) {
    let mut state = state.lock();
    while !state.is_stopped {
        let may_run = state.busy < state.size;
        let Some(job) = state.jobs.pop_front_if(|_| may_run) else {
            changed.wait(&mut state);
            continue;
        };
        state.busy += 1;
        parking_lot::MutexGuard::unlocked(&mut state, job);
        state.busy -= 1;
    }
}
