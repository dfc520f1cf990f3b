//! What scrubbing may take of a node.

use std::time::Duration;

use super::reader::Reader;

/// Scrubbing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScrubberConfig {
    /// What a pass reads of a log directory in a second at most; 0 where there are no passes.
    pub bytes_per_second: u64,
    /// From the beginning of one pass to that of the next, at least.
    pub interval: Duration,
}

impl ScrubberConfig {
    pub(super) fn read(reader: &Reader<'_>) -> ScrubberConfig {
        ScrubberConfig {
            bytes_per_second: reader.number("log.scrubber.io.max.bytes.per.second"),
            interval: Duration::from_millis(reader.number("log.scrubber.interval.ms")),
        }
    }
}
