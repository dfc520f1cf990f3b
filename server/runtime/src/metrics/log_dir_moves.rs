//! Replicas that move between the log directories of this broker.

use std::sync::atomic::{AtomicU64, Ordering};

use super::page::Page;

/// Of all log directories together.
#[derive(Debug, Default)]
pub struct LogDirMoves {
    /// Replicas that are being copied, or wait for it.
    pub pending: AtomicU64,
    /// Those that change over just now: network threads leave all writes to request handlers meanwhile.
    pub switching: AtomicU64,
    /// Bytes of segments that were copied.
    pub copied_bytes: AtomicU64,
    /// Replicas that have arrived.
    pub completed: AtomicU64,
    /// Moves that have ended otherwise, and were not cancelled.
    pub failed: AtomicU64,
}

impl LogDirMoves {
    /// Whether an append may have to wait for a replica that changes directories.
    pub fn is_switching(&self) -> bool {
        self.switching.load(Ordering::Relaxed) > 0
    }
}

pub fn write(page: &mut Page, counts: &LogDirMoves) {
    page.gauge(
        "gracchus_log_dir_moves",
        "Replica moves between log directories that are in progress or queued.",
        counts.pending.load(Ordering::Relaxed),
    );
    page.counter(
        "gracchus_log_dir_moves_copied_bytes_total",
        "Bytes copied between log directories.",
        &counts.copied_bytes,
    );
    page.counter(
        "gracchus_log_dir_moves_completed_total",
        "Completed replica moves between log directories.",
        &counts.completed,
    );
    page.counter(
        "gracchus_log_dir_moves_failed_total",
        "Replica moves that failed because of a disk error or lack of space. See the log for details.",
        &counts.failed,
    );
}
