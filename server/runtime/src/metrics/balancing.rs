//! What the balancer does, on the broker where it is active.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::page::Page;

/// See the module.
#[derive(Debug, Default)]
pub struct Balancing {
    /// Steps that were begun.
    pub steps: AtomicU64,
    /// The bytes that they were to copy.
    pub bytes: AtomicU64,
    moves: AtomicU64,
    blocked: AtomicU64,
    /// The rest of a sentence that begins with "the balancer"; empty where another broker balances.
    state: Mutex<String>,
}

impl Balancing {
    /// So many of its moves run, and so many replicas cannot leave a broker that is drained.
    pub fn under_way(&self, moves: usize, blocked: usize) {
        self.moves.store(moves as u64, Ordering::Relaxed);
        self.blocked.store(blocked as u64, Ordering::Relaxed);
    }

    /// What who asks is told from now on.
    pub fn say(&self, state: String) {
        *self.state.lock() = state;
    }

    /// What it has said last.
    pub fn state(&self) -> String {
        self.state.lock().clone()
    }

    /// Another broker balances from now on.
    pub fn rest(&self) {
        self.under_way(0, 0);
        self.say(String::new());
    }
}

pub fn write(page: &mut Page, counts: &Balancing, sync_time_us: Option<u64>) {
    page.gauge(
        "gracchus_balancer_active",
        "1 on the broker that runs the balancer, 0 on the others.",
        u64::from(!counts.state().is_empty()),
    );
    page.counter(
        "gracchus_balancer_steps_total",
        "Reassignments, leader changes and cancellations started by the balancer.",
        &counts.steps,
    );
    page.counter(
        "gracchus_balancer_bytes_total",
        "Total size in bytes of the replicas that the balancer started to move.",
        &counts.bytes,
    );
    page.gauge(
        "gracchus_balancer_moves",
        "Balancer reassignments between brokers that are in progress.",
        counts.moves.load(Ordering::Relaxed),
    );
    page.gauge(
        "gracchus_balancer_blocked_replicas",
        "Replicas that cannot be moved off a draining broker. See the log for the cause.",
        counts.blocked.load(Ordering::Relaxed),
    );
    page.gauge(
        "gracchus_balancer_sync_microseconds",
        "Recent fsync latency of this broker's slowest log directory; 0 if there are too few samples.",
        sync_time_us.unwrap_or(0),
    );
}
