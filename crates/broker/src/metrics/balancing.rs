//! What the balancer does, on the broker where it is active.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::page::{Kind, Page};
use crate::dispatch::Node;

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct Balancing {
    /// Steps that were begun.
    pub(crate) steps: AtomicU64,
    /// The bytes that they were to copy.
    pub(crate) bytes: AtomicU64,
    moves: AtomicU64,
    blocked: AtomicU64,
    /// The rest of a sentence that begins with "the balancer"; empty where another broker balances.
    state: Mutex<String>,
}

impl Balancing {
    /// So many of its moves run, and so many replicas cannot leave a broker that is drained.
    pub(crate) fn under_way(&self, moves: usize, blocked: usize) {
        self.moves.store(moves as u64, Ordering::Relaxed);
        self.blocked.store(blocked as u64, Ordering::Relaxed);
    }

    /// What who asks is told from now on.
    pub(crate) fn say(&self, state: String) {
        *self.state.lock() = state;
    }

    /// What it has said last.
    pub(crate) fn state(&self) -> String {
        self.state.lock().clone()
    }

    /// Another broker balances from now on.
    pub(crate) fn rest(&self) {
        self.under_way(0, 0);
        self.say(String::new());
    }
}

pub(super) fn write(page: &mut Page, node: &Node) {
    let counts = &node.metrics.balancing;
    let read = |count: &AtomicU64| count.load(Ordering::Relaxed);
    let sync_time = node
        .broker
        .get()
        .and_then(|broker| broker.replicas.sync_time_us());
    for (name, kind, help, value) in [
        (
            "gracchus_balancer_active",
            Kind::Gauge,
            "1 on the broker that balances the cluster.",
            u64::from(!counts.state().is_empty()),
        ),
        (
            "gracchus_balancer_steps_total",
            Kind::Counter,
            "Moves, changes of leaders and cancellations that the balancer has begun.",
            read(&counts.steps),
        ),
        (
            "gracchus_balancer_bytes_total",
            Kind::Counter,
            "The sizes of the replicas that it has begun to move.",
            read(&counts.bytes),
        ),
        (
            "gracchus_balancer_moves",
            Kind::Gauge,
            "Its moves between brokers that are running.",
            read(&counts.moves),
        ),
        (
            "gracchus_balancer_blocked_replicas",
            Kind::Gauge,
            "Replicas that cannot leave a broker that is drained: the log says why.",
            read(&counts.blocked),
        ),
        (
            "gracchus_balancer_sync_microseconds",
            Kind::Gauge,
            "What a sync has lately taken in the slowest log directory of this broker; 0 where there were too few.",
            sync_time.unwrap_or(0),
        ),
    ] {
        page.one(name, kind, help, value);
    }
}
