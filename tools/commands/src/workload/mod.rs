//! Measuring what a cluster and our client do: the work behind `gracchus perf` and the scripts of Kafka that do the same.

use std::time::Duration;

use client::ConsumerBatch;
use rustix::time::{ClockId, clock_gettime};

pub mod latencies;
pub mod latency;
pub(crate) mod pace;
pub mod payload;
pub mod producing;

/// The CPU time this process has used.
pub(crate) fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let whole = Duration::from_secs(u64::try_from(time.tv_sec).unwrap_or_default());
    whole + Duration::from_nanos(u64::try_from(time.tv_nsec).unwrap_or_default())
}

/// The bytes of the keys and values of a batch.
pub fn bytes_of(batch: &ConsumerBatch) -> u64 {
    let length = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len) as u64;
    batch
        .records()
        .map(|record| length(record.key) + length(record.value))
        .sum()
}

/// Milliseconds with their fraction.
pub(crate) fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}
