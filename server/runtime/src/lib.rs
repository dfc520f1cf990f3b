//! The lowest layer of a node: clocks, the emergency stop, log levels and limits, and the counters behind its metrics.

pub mod clock;
pub mod descriptors;
pub mod halt;
pub mod log_levels;
pub mod log_limit;
pub mod metrics;
