//! Replicas that move between the log directories of this broker.

use std::sync::atomic::{AtomicU64, Ordering};

use super::page::{Kind, Page};

/// Of all log directories together.
#[derive(Debug, Default)]
pub struct LogDirMoves {
    /// Replicas that are being copied, or wait for it.
    pub pending: AtomicU64,
    /// Bytes of segments that were copied.
    pub copied_bytes: AtomicU64,
    /// Replicas that have arrived.
    pub completed: AtomicU64,
    /// Moves that have ended otherwise, and were not cancelled.
    pub failed: AtomicU64,
}

pub(super) fn write(page: &mut Page, counts: &LogDirMoves) {
    for (name, kind, help, count) in [
        (
            "gracchus_log_dir_moves",
            Kind::Gauge,
            "Replicas that are being copied to another log directory, or wait for it.",
            &counts.pending,
        ),
        (
            "gracchus_log_dir_moves_copied_bytes_total",
            Kind::Counter,
            "Bytes that were copied between log directories.",
            &counts.copied_bytes,
        ),
        (
            "gracchus_log_dir_moves_completed_total",
            Kind::Counter,
            "Replicas that have arrived in another log directory.",
            &counts.completed,
        ),
        (
            "gracchus_log_dir_moves_failed_total",
            Kind::Counter,
            "Moves that a disk, or want of room, has ended: the log says what to do.",
            &counts.failed,
        ),
    ] {
        page.one(name, kind, help, count.load(Ordering::Relaxed));
    }
}
