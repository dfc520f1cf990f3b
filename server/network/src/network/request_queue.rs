//! The bounded queue to the request handler threads, for what may wait for a disk.
//!
//! Whoever submits first has a permit: a network thread never waits for room, its connection does, and is not read
//! meanwhile.

use std::collections::VecDeque;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::thread::JoinHandle;
use std::time::Instant;

use broker_runtime::metrics::Metrics;
use parking_lot::{Condvar, Mutex};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

type Job = Box<dyn FnOnce() + Send>;

/// The queue; cheap to clone.
#[derive(Clone)]
pub(crate) struct RequestQueue {
    shared: Arc<Shared>,
}

struct Shared {
    room: Arc<Semaphore>,
    state: Mutex<State>,
    work: Condvar,
}

#[derive(Default)]
struct State {
    jobs: VecDeque<(Job, QueuePermit)>,
    /// Once no job is taken any more: until when those queued are begun.
    closed: Option<Instant>,
    /// So many threads are to end, as soon as they have done what they do.
    surplus: usize,
}

/// The right to queue one job.
#[derive(Debug)]
pub(crate) struct QueuePermit {
    _room: OwnedSemaphorePermit,
}

impl RequestQueue {
    /// A queue of at most `queued_max` jobs.
    pub(crate) fn new(queued_max: usize) -> RequestQueue {
        RequestQueue {
            shared: Arc::new(Shared {
                room: Arc::new(Semaphore::new(queued_max.min(Semaphore::MAX_PERMITS))),
                state: Mutex::default(),
                work: Condvar::new(),
            }),
        }
    }

    /// A permit, when there is room.
    pub(crate) fn try_permit(&self) -> Option<QueuePermit> {
        let room = self.shared.room.clone().try_acquire_owned().ok()?;
        Some(QueuePermit { _room: room })
    }

    /// Queues a job. It is dropped unrun when the queue is closed.
    pub(crate) fn submit(&self, permit: QueuePermit, job: impl FnOnce() + Send + 'static) {
        let mut state = self.shared.state.lock();
        if state.closed.is_none() {
            state.jobs.push_back((Box::new(job), permit));
            drop(state);
            self.shared.work.notify_one();
        }
    }

    /// Takes no more jobs; those queued are still begun until `deadline`.
    fn close(&self, deadline: Instant) {
        self.shared.room.close();
        self.shared.state.lock().closed = Some(deadline);
        self.shared.work.notify_all();
    }

    fn run_jobs(&self, metrics: &Metrics) {
        while let Some(job) = self.next_job() {
            let begun = Instant::now();
            // The panic's message and place are printed by the panic hook; what the job owned is dropped, which closes
            // the connection that waits for it, and no other.
            if catch_unwind(AssertUnwindSafe(job)).is_err() {
                tracing::error!("a request handler panicked; closing the connection");
            }
            let busy_us = u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
            Metrics::add(&metrics.handlers_busy_us, busy_us);
        }
    }

    fn next_job(&self) -> Option<Job> {
        let mut state = self.shared.state.lock();
        loop {
            if state.closed.is_some_and(|deadline| Instant::now() >= deadline) {
                let left = std::mem::take(&mut state.jobs);
                // What they own may take its time to go.
                drop(state);
                drop(left);
                return None;
            }
            if state.surplus > 0 {
                state.surplus -= 1;
                return None;
            }
            if let Some((job, permit)) = state.jobs.pop_front() {
                drop(state);
                drop(permit);
                return Some(job);
            }
            if state.closed.is_some() {
                return None;
            }
            self.shared.work.wait(&mut state);
        }
    }
}

/// One waiter's place in the line for a permit.
#[derive(Default)]
pub(crate) struct PermitWait {
    waiting: Option<Pin<Box<dyn Future<Output = Option<QueuePermit>>>>>,
}

impl PermitWait {
    /// Ready with a permit, or with `None` once the queue is closed.
    pub(crate) fn poll(
        &mut self,
        queue: &RequestQueue,
        context: &mut Context<'_>,
    ) -> Poll<Option<QueuePermit>> {
        if self.waiting.is_none()
            && let Some(permit) = queue.try_permit()
        {
            return Poll::Ready(Some(permit));
        }
        let waiting = self.waiting.get_or_insert_with(|| {
            let room = queue.shared.room.clone();
            Box::pin(async move {
                let room = room.acquire_owned().await.ok()?;
                Some(QueuePermit { _room: room })
            })
        });
        let permit = ready!(waiting.as_mut().poll(context));
        self.waiting = None;
        Poll::Ready(permit)
    }
}

/// The threads behind a queue.
pub(crate) struct RequestHandlers {
    queue: RequestQueue,
    metrics: Arc<Metrics>,
    threads: Mutex<Threads>,
}

#[derive(Default)]
struct Threads {
    /// Those that were started, some of which may have ended.
    started: Vec<JoinHandle<()>>,
    /// How many there are to be.
    wanted: usize,
    next_number: usize,
}

impl RequestHandlers {
    /// Starts `threads` threads.
    pub(crate) fn start(
        queue: RequestQueue,
        threads: usize,
        metrics: &Arc<Metrics>,
    ) -> io::Result<RequestHandlers> {
        let handlers = RequestHandlers {
            queue,
            metrics: metrics.clone(),
            threads: Mutex::default(),
        };
        handlers.resize(threads)?;
        Ok(handlers)
    }

    /// Has so many threads from now on. Those that are too many end with what they do.
    pub(super) fn resize(&self, count: usize) -> io::Result<()> {
        let mut threads = self.threads.lock();
        threads.started.retain(|thread| !thread.is_finished());
        while threads.wanted < count {
            // One that was to end, and has not yet, stays instead.
            let mut state = self.queue.shared.state.lock();
            let stays = state.surplus > 0;
            state.surplus = state.surplus.saturating_sub(1);
            drop(state);
            if !stays {
                let (queue, metrics) = (self.queue.clone(), self.metrics.clone());
                let thread = std::thread::Builder::new()
                    .name(format!("request-handler-{}", threads.next_number))
                    .spawn(move || queue.run_jobs(&metrics))?;
                threads.started.push(thread);
                threads.next_number += 1;
            }
            threads.wanted += 1;
        }
        self.queue.shared.state.lock().surplus += threads.wanted - count;
        threads.wanted = count;
        self.queue.shared.work.notify_all();
        Ok(())
    }

    /// Runs what is queued and ends the threads. What was not begun by `deadline` is dropped: whoever stops has waited for
    /// answers until then, and nobody is left to have them.
    pub(crate) fn stop(&self, deadline: Instant) {
        self.queue.close(deadline);
        let threads = std::mem::take(&mut self.threads.lock().started);
        for thread in threads {
            // A thread ends only here, and panics of jobs are caught.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    fn in_good_time() -> Instant {
        Instant::now() + Duration::from_secs(3_600)
    }

    #[test]
    fn the_queue_is_bounded_by_its_permits() {
        let queue = RequestQueue::new(2);
        let first = queue.try_permit().unwrap();
        let second = queue.try_permit().unwrap();
        assert!(queue.try_permit().is_none());
        queue.submit(first, || {});
        queue.submit(second, || {});
        assert!(queue.try_permit().is_none());
        let handlers = RequestHandlers::start(queue.clone(), 1, &Arc::default()).unwrap();
        handlers.stop(in_good_time());
        assert_eq!(queue.shared.room.available_permits(), 2);
        assert!(queue.try_permit().is_none(), "a closed queue takes nothing");
    }

    #[test]
    fn a_panic_ends_its_job_only_and_stopping_runs_what_is_queued() {
        let queue = RequestQueue::new(100);
        let done = Arc::new(AtomicUsize::new(0));
        for number in 0..50 {
            let done = done.clone();
            queue.submit(queue.try_permit().unwrap(), move || {
                assert!(number % 10 != 3, "planned panic");
                done.fetch_add(1, Ordering::Relaxed);
            });
        }
        RequestHandlers::start(queue, 3, &Arc::default())
            .unwrap()
            .stop(in_good_time());
        assert_eq!(done.load(Ordering::Relaxed), 45);
    }

    #[test]
    fn threads_come_and_go_while_jobs_are_done() {
        let queue = RequestQueue::new(100);
        let handlers = RequestHandlers::start(queue.clone(), 3, &Arc::default()).unwrap();
        let alive = || {
            let threads = handlers.threads.lock();
            threads
                .started
                .iter()
                .filter(|thread| !thread.is_finished())
                .count()
        };
        for wanted in [5, 1, 2] {
            handlers.resize(wanted).unwrap();
            while alive() != wanted {
                std::thread::yield_now();
            }
            let (done, is_done) = mpsc::channel();
            for _ in 0..20 {
                let done = done.clone();
                queue.submit(queue.try_permit().unwrap(), move || done.send(()).unwrap());
            }
            drop(done);
            assert_eq!(is_done.iter().count(), 20);
        }
        handlers.stop(in_good_time());
    }

    #[test]
    fn a_stop_out_of_patience_waits_for_what_runs_and_drops_what_is_queued() {
        let queue = RequestQueue::new(100);
        let (started, has_started) = mpsc::channel();
        let (done, all_done) = mpsc::channel();
        let (same, first_done) = (queue.clone(), done.clone());
        queue.submit(queue.try_permit().unwrap(), move || {
            started.send(()).unwrap();
            while same.shared.state.lock().closed.is_none() {
                std::thread::yield_now();
            }
            first_done.send(0).unwrap();
        });
        for number in 1..50 {
            let done = done.clone();
            queue.submit(queue.try_permit().unwrap(), move || done.send(number).unwrap());
        }
        drop(done);
        let handlers = RequestHandlers::start(queue, 1, &Arc::default()).unwrap();
        has_started.recv().unwrap();
        handlers.stop(Instant::now());
        assert_eq!(all_done.iter().collect::<Vec<_>>(), [0]);
    }
}
