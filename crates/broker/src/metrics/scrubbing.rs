//! What the scrubbers have read, found and repaired.

use std::sync::atomic::{AtomicU64, Ordering};

use super::page::{Kind, Page};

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

pub(super) fn write(page: &mut Page, counts: &Scrubbing) {
    for (name, kind, help, count) in [
        (
            "gracchus_scrubber_checked_bytes_total",
            Kind::Counter,
            "Bytes of sealed segments that were read back and checked.",
            &counts.checked_bytes,
        ),
        (
            "gracchus_scrubber_passes_total",
            Kind::Counter,
            "Completed passes over a log directory.",
            &counts.passes,
        ),
        (
            "gracchus_scrubber_found_segments_total",
            Kind::Counter,
            "Segments in which batches or indexes were found damaged.",
            &counts.found,
        ),
        (
            "gracchus_scrubber_repaired_segments_total",
            Kind::Counter,
            "Segments that were repaired.",
            &counts.repaired,
        ),
        (
            "gracchus_scrubber_damaged_segments",
            Kind::Gauge,
            "Segments that are known to be damaged now: the log says what to do.",
            &counts.damaged,
        ),
    ] {
        page.one(name, kind, help, count.load(Ordering::Relaxed));
    }
}
