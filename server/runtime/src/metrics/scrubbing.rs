//! What the scrubbers have read, found and repaired.

use std::sync::atomic::{AtomicU64, Ordering};

use super::page::Page;

/// Of all log directories together.
#[derive(Debug, Default)]
pub struct Scrubbing {
    /// Bytes of segments that were checked.
    pub checked_bytes: AtomicU64,
    /// Passes over a log directory that came to their end.
    pub passes: AtomicU64,
    /// Segments that were found damaged, in their batches or indexes.
    pub found: AtomicU64,
    /// Those that were repaired.
    pub repaired: AtomicU64,
    /// Those that are damaged now.
    pub damaged: AtomicU64,
}

pub fn write(page: &mut Page, counts: &Scrubbing) {
    page.counter(
        "gracchus_scrubber_checked_bytes_total",
        "Bytes of closed segments that the scrubber verified.",
        &counts.checked_bytes,
    );
    page.counter(
        "gracchus_scrubber_passes_total",
        "Completed scrubber passes over a log directory.",
        &counts.passes,
    );
    page.counter(
        "gracchus_scrubber_found_segments_total",
        "Segments in which the scrubber found corrupt batches or indexes.",
        &counts.found,
    );
    page.counter(
        "gracchus_scrubber_repaired_segments_total",
        "Corrupt segments that were repaired.",
        &counts.repaired,
    );
    page.gauge(
        "gracchus_scrubber_damaged_segments",
        "Segments currently known to be corrupt. See the log for what to do.",
        counts.damaged.load(Ordering::Relaxed),
    );
}
