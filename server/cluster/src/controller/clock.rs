//! The clock of the quorum: it begins with the system's time and runs evenly from then on, so that nobody who sets the
//! system's clock ends a leadership.

use std::sync::LazyLock;
use std::time::Instant;

use broker_runtime::clock::now_ms;

/// Milliseconds since 1970, about; never back, never a leap.
pub fn quorum_ms() -> i64 {
    static START: LazyLock<(i64, Instant)> = LazyLock::new(|| (now_ms(), Instant::now()));
    let (began_ms, began) = *START;
    began_ms.saturating_add(i64::try_from(began.elapsed().as_millis()).unwrap_or(i64::MAX))
}
