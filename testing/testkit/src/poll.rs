//! Polls a condition until it holds, and fails the test at a timeout.

use std::time::{Duration, Instant};

/// A timeout, and the interval between attempts.
#[derive(Clone, Copy, Debug)]
pub struct Poll(Duration, Duration);

impl Poll {
    /// Tries every `interval_ms` for `timeout_s`.
    pub const fn new(timeout_s: u64, interval_ms: u64) -> Poll {
        Poll(Duration::from_secs(timeout_s), Duration::from_millis(interval_ms))
    }

    /// Returns the first success, or panics with the last error.
    #[track_caller]
    pub fn retry<T, E: std::fmt::Display>(self, mut attempt: impl FnMut() -> Result<T, E>) -> T {
        let (Poll(timeout, interval), start) = (self, Instant::now());
        loop {
            match attempt() {
                Ok(value) => return value,
                Err(error) => assert!(start.elapsed() < timeout, "timed out: {error}"),
            }
            std::thread::sleep(interval);
        }
    }

    /// Waits for the condition that `what` describes.
    #[track_caller]
    pub fn until(self, what: &str, mut holds: impl FnMut() -> bool) {
        self.retry(|| holds().then_some(()).ok_or(what));
    }
}

/// Waits up to a minute for `attempt` to return a value.
#[track_caller]
pub fn eventually<T>(mut attempt: impl FnMut() -> Option<T>) -> T {
    Poll::new(60, 10).retry(|| attempt().ok_or("the condition never held"))
}

/// Waits up to a minute for a condition.
#[track_caller]
pub fn wait_until(mut holds: impl FnMut() -> bool) {
    eventually(|| holds().then_some(()));
}
