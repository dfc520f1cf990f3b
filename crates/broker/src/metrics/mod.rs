//! What a node counts of its work, and the page that monitoring reads: `/metrics` of `http.listener`.
//!
//! To count costs an addition; all else happens when somebody asks. Names are those that dashboards for Apache Kafka know:
//! what its JMX exporter makes of its metrics, and those of kafka_exporter for offsets and groups.

mod balancing;
mod cluster;
mod disks;
mod groups;
mod hour;
mod log_dir_moves;
mod logins;
mod moves;
mod otlp;
mod page;
mod partitions;
mod process;
mod raft;
mod recent;
mod requests;
mod scrubbing;
mod share_partitions;
mod traffic;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::dispatch::Node;
pub use hour::{Hour, Sample};
pub use log_dir_moves::LogDirMoves;
pub use logins::{LoginCounts, LoginEvent};
pub(crate) use otlp::push;
pub(crate) use page::CONTENT_TYPE;
use page::Page;
use recent::Recent;
pub(crate) use requests::{ProduceTimes, Requests};
pub use scrubbing::Scrubbing;
pub(crate) use traffic::{Traffic, TrafficThen};

/// How often rates and shares are looked at, for what they were lately.
pub(crate) const LOOK_EVERY: Duration = Duration::from_secs(15);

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
    pub(crate) balancing: balancing::Balancing,
    /// Replicas that move between log directories.
    pub log_dir_moves: LogDirMoves,
    /// What became of logins.
    pub logins: LoginCounts,
    /// The metadata log and the requests to the quorum.
    pub(crate) raft: raft::RaftMetrics,
    /// Answered requests.
    pub(crate) requests: Requests,
    /// For how long request handlers were at work, in microseconds.
    pub(crate) handlers_busy_us: AtomicU64,
    /// Open connections by listener.
    pub(crate) connections: Mutex<std::collections::BTreeMap<String, u64>>,
    /// In-sync sets that were proposed with fewer members, and with more.
    pub(crate) in_sync_shrinks: AtomicU64,
    pub(crate) in_sync_expands: AtomicU64,
    /// Partitions that got a leader who may lack records.
    pub(crate) unclean_elections: AtomicU64,
    /// For how long clients were told to wait for their quotas, in milliseconds.
    pub(crate) throttled_ms: AtomicU64,
    recent: Mutex<Recent>,
}

impl Metrics {
    /// Adds to a counter.
    pub(crate) fn add(counter: &AtomicU64, count: u64) {
        counter.fetch_add(count, Ordering::Relaxed);
    }

    /// A connection of a listener was opened; it is counted until what this yields is dropped.
    pub(crate) fn connected(self: &Arc<Metrics>, listener: &str) -> Connected {
        *self.connections.lock().entry(listener.to_owned()).or_default() += 1;
        Connected {
            metrics: Arc::clone(self),
            listener: listener.to_owned(),
        }
    }

    /// Takes note of how things are now, so that the next page can say how they went lately.
    pub(crate) fn look(&self) {
        self.recent.lock().look(self);
    }
}

/// A connection that is counted.
#[derive(Debug)]
pub(crate) struct Connected {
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

fn write_connections(page: &mut Page, metrics: &Metrics) {
    let mut open = page.gauges(
        "kafka_server_socket_server_metrics_connection_count",
        "Open connections.",
    );
    for (listener, count) in metrics.connections.lock().iter() {
        open.add(&[("listener", listener)], count);
    }
    page.counter(
        "gracchus_quota_throttle_time_ms_total",
        "Total time that clients were throttled by byte-rate and request quotas, in milliseconds.",
        &metrics.throttled_ms,
    );
}

fn write_audit(page: &mut Page, node: &Node) {
    let counts = &node.audit.counts;
    page.counter(
        "gracchus_authorization_refusals_total",
        "Operations denied by the authorizer.",
        &counts.refusals,
    );
    page.counter(
        "gracchus_authentication_failures_total",
        "Failed SASL authentications. For TLS, see gracchus_tls_handshakes_total.",
        &counts.failed_authentications,
    );
    page.counter(
        "gracchus_audit_lines_dropped_total",
        "Audit log lines dropped because of the rate limit or a slow or failed disk.",
        &counts.dropped,
    );
}

fn write_tls(page: &mut Page, node: &Node) {
    let listeners = node.secured.all();
    let mut ends = page.gauges(
        "gracchus_tls_certificate_expiry_timestamp_seconds",
        "The expiry time of the listener's certificate, in seconds since the Unix epoch.",
    );
    for (listener, tls) in &listeners {
        ends.add(
            &[("listener", listener.as_str())],
            tls.acceptor.certificate().not_after,
        );
    }
    if listeners.is_empty() {
        return;
    }
    let mut handshakes = page.counters(
        "gracchus_tls_handshakes_total",
        "TLS handshakes on all listeners.",
    );
    let counts = &node.secured.handshakes;
    for (outcome, count) in [
        ("completed", &counts.completed),
        ("failed", &counts.failed),
        ("refused", &counts.refused),
    ] {
        handshakes.add(&[("outcome", outcome)], count.load(Ordering::Relaxed));
    }
}

fn write_telemetry(page: &mut Page, node: &Node) {
    let Some(outbox) = &node.telemetry.outbox else {
        return;
    };
    page.gauge(
        "gracchus_client_metrics_instances",
        "Client instances that recently requested a telemetry subscription or pushed metrics.",
        node.telemetry.instance_count(),
    );
    let mut pushes = page.counters(
        "gracchus_client_metrics_pushes_total",
        "Client metrics pushes that were forwarded to the collector or dropped.",
    );
    for (outcome, count) in [("forwarded", &outbox.forwarded), ("dropped", &outbox.dropped)] {
        pushes.add(&[("outcome", outcome)], count.load(Ordering::Relaxed));
    }
}

/// The page, in the text format of Prometheus.
pub(crate) async fn page(node: &Arc<Node>) -> String {
    fill(node, Page::default()).await
}

async fn fill(node: &Arc<Node>, mut page: Page) -> String {
    process::write(&mut page);
    requests::write(&mut page, &node.metrics);
    recent::write(&mut page, node);
    cluster::write(&mut page, node).await;
    raft::write(&mut page, &node.metrics.raft);
    write_connections(&mut page, &node.metrics);
    write_audit(&mut page, node);
    write_telemetry(&mut page, node);
    logins::write(&mut page, &node.metrics.logins);
    write_tls(&mut page, node);
    if node.broker.get().is_some() {
        page.gauge(
            "kafka_log_logcleanermanager_uncleanable_partitions_count",
            "Partitions whose compaction failed and is not retried. See the log for the cause.",
            node.replicas().uncleanable(),
        );
        page.counter(
            "gracchus_hanging_transactions_aborted_total",
            "Hanging transactions that this broker aborted in partitions that it leads.",
            &node.metrics.hanging_transactions_aborted,
        );
        disks::write(&mut page, node.replicas());
        scrubbing::write(&mut page, &node.metrics.scrubbing);
        balancing::write(&mut page, node);
        moves::write(&mut page, node);
        log_dir_moves::write(&mut page, &node.metrics.log_dir_moves);
        share_partitions::write(&mut page, node.share_partitions());
        let led = partitions::write(&mut page, node);
        groups::write(&mut page, node, led).await;
    }
    page.gauge(
        "gracchus_metrics_samples_left_out",
        "Samples omitted from this response because their metric families exceed the size limit.",
        page.left_out(),
    );
    page.finish()
}
