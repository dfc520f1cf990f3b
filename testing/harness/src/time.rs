//! Wall-clock time and polling with a timeout.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::Result;

/// Milliseconds since the Unix epoch.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Repeats `attempt` until it succeeds. After `timeout` it returns the last error.
pub fn retry<T>(timeout: Duration, interval: Duration, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + timeout;
    loop {
        match attempt() {
            Ok(done) => return Ok(done),
            Err(error) if Instant::now() > deadline => {
                return Err(error.context(format!("after {timeout:?}")));
            }
            Err(_) => std::thread::sleep(interval),
        }
    }
}

/// Polls `condition` until it holds, or returns `false` after `timeout`. Unlike [`retry`], it fails at the first error.
pub fn wait_until(
    timeout: Duration,
    interval: Duration,
    mut condition: impl FnMut() -> Result<bool>,
) -> Result<bool> {
    let deadline = Instant::now() + timeout;
    while !condition()? {
        if Instant::now() > deadline {
            return Ok(false);
        }
        std::thread::sleep(interval);
    }
    Ok(true)
}
