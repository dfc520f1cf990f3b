//! A server's keys, loaded again and again by a thread of their own, so that no exchange waits for them.

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

/// Anybody can name a key that is unknown: that brings a load forward only once in this time.
const HURRY_GAP: Duration = Duration::from_secs(10);

/// When to load.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    /// After a success.
    pub(crate) period: Duration,
    /// After the first failure; it doubles with each further one.
    pub(crate) backoff: Duration,
    pub(crate) backoff_max: Duration,
}

impl Pace {
    /// For a small file. Reading it is as cheap as asking whether it has changed, and cannot be wrong.
    pub(crate) const FILE: Pace = Pace {
        period: Duration::from_secs(2),
        backoff: Duration::from_secs(2),
        backoff_max: Duration::from_secs(2),
    };

    pub(crate) fn after(&self, failures: u32) -> Duration {
        let pause = match failures.checked_sub(1) {
            None => self.period,
            Some(doublings) => self
                .backoff
                .saturating_mul(1 << doublings.min(20))
                .min(self.backoff_max),
        };
        pause.max(Duration::from_millis(50))
    }
}

struct State<T> {
    value: Arc<T>,
    is_hurried: bool,
    is_loading: bool,
    is_over: bool,
}

/// What was last loaded with success.
pub(crate) struct Fresh<T> {
    state: Mutex<State<T>>,
    bell: Condvar,
}

impl<T> Fresh<T> {
    pub(crate) fn get(&self) -> Arc<T> {
        Arc::clone(&self.state.lock().value)
    }

    /// Asks for a load before its time, and does not wait for it.
    pub(crate) fn hurry(&self) {
        if !std::mem::replace(&mut self.state.lock().is_hurried, true) {
            self.bell.notify_one();
        }
    }

    /// Whether there is to be another load.
    fn wait(&self, due: Instant, may_hurry: &mut Instant) -> bool {
        let mut state = self.state.lock();
        state.is_loading = false;
        while !state.is_over {
            let until = if state.is_hurried {
                due.min(*may_hurry)
            } else {
                due
            };
            let now = Instant::now();
            if now >= until {
                if std::mem::take(&mut state.is_hurried) {
                    *may_hurry = now + HURRY_GAP;
                }
                state.is_loading = true;
                return true;
            }
            self.bell.wait_until(&mut state, until);
        }
        false
    }

    fn keep(&self, pace: Pace, load: impl Fn() -> Result<T, String>) {
        let (mut failures, mut may_hurry) = (0_u32, Instant::now());
        while self.wait(Instant::now() + pace.after(failures), &mut may_hurry) {
            match load() {
                Ok(value) => {
                    self.state.lock().value = Arc::new(value);
                    failures = 0;
                }
                Err(problem) => {
                    failures = failures.saturating_add(1);
                    if failures.is_power_of_two() {
                        tracing::warn!(failures, "{problem}; continuing with the cached keys");
                    }
                }
            }
        }
    }
}

/// Owns the thread. Dropping it waits for no load: whoever changes settings or ends a connection may be the one.
pub(crate) struct Keeper<T> {
    pub(crate) fresh: Arc<Fresh<T>>,
    thread: Option<JoinHandle<()>>,
}

impl<T: Send + Sync + 'static> Keeper<T> {
    pub(crate) fn start(
        name: &str,
        first: T,
        pace: Pace,
        load: impl Fn() -> Result<T, String> + Send + 'static,
    ) -> Result<Keeper<T>, String> {
        let state = State {
            value: Arc::new(first),
            is_hurried: false,
            is_loading: false,
            is_over: false,
        };
        let fresh = Arc::new(Fresh {
            state: Mutex::new(state),
            bell: Condvar::new(),
        });
        let kept = Arc::clone(&fresh);
        let thread = thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || kept.keep(pace, load));
        let thread = thread.map_err(|error| format!("cannot start the key refresh thread: {error}"))?;
        Ok(Keeper {
            fresh,
            thread: Some(thread),
        })
    }
}

impl<T> Drop for Keeper<T> {
    fn drop(&mut self) {
        let is_loading = {
            let mut state = self.fresh.state.lock();
            state.is_over = true;
            state.is_loading
        };
        self.fresh.bell.notify_one();
        // A load has a deadline, and the thread ends after it.
        let thread = self.thread.take().filter(|it| !is_loading || it.is_finished());
        if thread.is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the key refresh thread panicked");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn who_drops_a_keeper_does_not_wait_for_a_provider_that_hangs() {
        let ((began, has_begun), (answer, answers)) = (channel(), channel());
        let load = move || {
            began.send(()).unwrap();
            answers
                .recv_timeout(Duration::from_secs(20))
                .map_err(|error| error.to_string())
        };
        let keeper = Keeper::start("test", 0, Pace::FILE, load).unwrap();
        keeper.fresh.hurry();
        has_begun.recv().unwrap();
        drop(keeper);
        assert!(answer.send(1).is_ok(), "the load has ended");
    }
}
