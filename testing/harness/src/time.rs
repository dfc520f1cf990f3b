//! Wall-clock time and polling with a timeout.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::Result;

/// Milliseconds since the Unix epoch.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Tries something after each pause until it succeeds; when the time is up, fails as it did last.
pub fn patiently<T>(most: Duration, pause: Duration, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + most;
    loop {
        match attempt() {
            Ok(done) => return Ok(done),
            Err(why) if Instant::now() > deadline => return Err(why.context(format!("after {most:?}"))),
            Err(_) => std::thread::sleep(pause),
        }
    }
}
