//! Exports a node's metrics: `/metrics` of `http.listener`, OTLP, and the last hour for the console.
//!
//! The names are those that Kafka's dashboards know from its JMX exporter, and from kafka_exporter for offsets and groups.

mod cluster;
mod disks;
mod groups;
mod hour;
mod moves;
mod otlp;
mod partitions;
mod remote;
mod share_partitions;

use std::sync::Arc;
use std::sync::atomic::Ordering;

pub use hour::{Hour, Sample};
pub(crate) use otlp::push;

use broker_api::dispatch::Node;
use broker_config::NodeConfig;
use broker_runtime::metrics::page::Page;
use broker_runtime::metrics::{
    Metrics, balancing, log_dir_moves, logins, process, raft, recent, requests, scrubbing,
};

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
    let config = node.running.config();
    recent::write(
        &mut page,
        &node.metrics,
        network_threads(&config),
        config.network.io_threads,
    );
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
        balancing::write(&mut page, &node.metrics.balancing, node.replicas().sync_time_us());
        moves::write(&mut page, node);
        remote::write(&mut page, node);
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

/// The shared network threads, and those that listeners have to themselves.
fn network_threads(config: &NodeConfig) -> usize {
    let own = config.listeners.iter().map(|it| config.own_network_threads(it));
    config.network.network_threads + own.sum::<usize>()
}
