//! The counters of a node, and the page that they are written to.
//!
//! Counting costs one addition. Everything else happens when the metrics are read.

pub mod balancing;
pub mod log_dir_moves;
pub mod logins;
pub mod network_threads;
pub mod page;
pub mod process;
pub mod raft;
pub mod recent;
pub mod requests;
pub mod scrubbing;
pub mod traffic;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

pub use log_dir_moves::LogDirMoves;
pub use logins::{LoginCounts, LoginEvent};
pub use network_threads::{NetworkThread, NetworkThreads};
use recent::Recent;
pub use requests::ProduceTimes;
pub(crate) use requests::Requests;
pub use scrubbing::Scrubbing;
pub use traffic::{Traffic, TrafficThen};

/// How often rates and shares are looked at, for what they were lately.
pub const LOOK_EVERY: Duration = Duration::from_secs(15);

/// What a node has counted since it started.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Requests with bytes behind their body: read, answered, counted (bad input 13).
    pub trailing_bytes: AtomicU64,
    /// Transactions that hung in a partition that is led here, and were aborted.
    pub hanging_transactions_aborted: AtomicU64,
    /// What the scrubbers have done.
    pub scrubbing: Scrubbing,
    /// What the balancer does.
    pub balancing: balancing::Balancing,
    /// Replicas that move between log directories.
    pub log_dir_moves: LogDirMoves,
    /// Whether a network thread is blocked.
    pub network_threads: NetworkThreads,
    /// What became of logins.
    pub logins: LoginCounts,
    /// The metadata log and the requests to the quorum.
    pub raft: raft::RaftMetrics,
    /// Answered requests.
    pub requests: Requests,
    /// For how long request handlers were at work, in microseconds.
    pub handlers_busy_us: AtomicU64,
    /// Open connections by listener.
    pub connections: Mutex<std::collections::BTreeMap<String, u64>>,
    /// In-sync sets that were proposed with fewer members, and with more.
    pub in_sync_shrinks: AtomicU64,
    pub in_sync_expands: AtomicU64,
    /// Partitions that got a leader who may lack records.
    pub unclean_elections: AtomicU64,
    /// For how long clients were told to wait for their quotas, in milliseconds.
    pub throttled_ms: AtomicU64,
    recent: Mutex<Recent>,
}

impl Metrics {
    /// Adds to a counter.
    pub fn add(counter: &AtomicU64, count: u64) {
        counter.fetch_add(count, Ordering::Relaxed);
    }

    /// A connection of a listener was opened; it is counted until what this yields is dropped.
    pub fn connected(self: &Arc<Metrics>, listener: &str) -> Connected {
        *self.connections.lock().entry(listener.to_owned()).or_default() += 1;
        Connected {
            metrics: Arc::clone(self),
            listener: listener.to_owned(),
        }
    }

    /// Takes note of how things are now, so that the next page can say how they went lately.
    pub fn look(&self) {
        self.recent.lock().look(self);
    }
}

/// A connection that is counted.
#[derive(Debug)]
pub struct Connected {
    metrics: Arc<Metrics>,
    listener: String,
}

impl Drop for Connected {
    fn drop(&mut self) {
        if let Some(count) = self.metrics.connections.lock().get_mut(&self.listener) {
            *count -= 1;
        }
    }
}
