//! Tiered storage, under the names of Kafka's JMX exporter where Kafka has the metric. Requests are those to the bucket.

use broker_api::dispatch::Node;
use broker_replicas::{RemoteFigures, RemoteTraffic};
use broker_runtime::metrics::page::Page;

type Gauge = (&'static str, &'static str, fn(&RemoteFigures) -> u64);
type Counter = (&'static str, &'static str, fn(&RemoteTraffic) -> u64);

const GAUGES: [Gauge; 4] = [
    (
        "kafka_server_brokertopicmetrics_remotelogsizebytes",
        "The remote size of the partitions that this broker leads.",
        |it| it.bytes.unwrap_or(0),
    ),
    (
        "kafka_server_brokertopicmetrics_remotelogmetadatacount",
        "Their remote segments.",
        |it| it.segments as u64,
    ),
    (
        "kafka_server_brokertopicmetrics_remotecopylagbytes",
        "The size of the closed segments that are not uploaded yet.",
        |it| it.lag_bytes,
    ),
    (
        "kafka_server_brokertopicmetrics_remotecopylagsegments",
        "Closed segments that are not uploaded yet.",
        |it| it.lag_segments as u64,
    ),
];

const COUNTERS: [Counter; 8] = [
    (
        "kafka_server_brokertopicmetrics_remotecopyrequests_total",
        "Write requests to the bucket.",
        |it| it.copies[0],
    ),
    (
        "kafka_server_brokertopicmetrics_remotecopyerrors_total",
        "Failed write requests to the bucket.",
        |it| it.copies[1],
    ),
    (
        "kafka_server_brokertopicmetrics_remotecopybytes_total",
        "Bytes written to the bucket.",
        |it| it.copies[2],
    ),
    (
        "kafka_server_brokertopicmetrics_remotefetchrequests_total",
        "Read and list requests to the bucket.",
        |it| it.fetches[0],
    ),
    (
        "kafka_server_brokertopicmetrics_remotefetcherrors_total",
        "Failed read and list requests to the bucket.",
        |it| it.fetches[1],
    ),
    (
        "kafka_server_brokertopicmetrics_remotefetchbytes_total",
        "Bytes read from the bucket.",
        |it| it.fetches[2],
    ),
    (
        "kafka_server_brokertopicmetrics_remotedeleterequests_total",
        "Delete requests to the bucket.",
        |it| it.deletes[0],
    ),
    (
        "kafka_server_brokertopicmetrics_remotedeleteerrors_total",
        "Failed delete requests to the bucket.",
        |it| it.deletes[1],
    ),
];

pub(super) fn write(page: &mut Page, node: &Node) {
    if node.config.remote.bucket.is_none() {
        return;
    }
    let report = node.replicas().remote_report();
    for (name, help, value) in GAUGES {
        let mut family = page.gauges(name, help);
        report
            .topics
            .iter()
            .for_each(|(topic, (figures, _))| family.add(&[("topic", topic)], value(figures)));
    }
    for (name, help, value) in COUNTERS {
        let mut family = page.counters(name, help);
        report
            .topics
            .iter()
            .for_each(|(topic, (_, traffic))| family.add(&[("topic", topic)], value(traffic)));
    }
    page.gauge(
        "kafka_log_remote_remotelogmanager_remotelogmanagertasksavgidlepercent",
        "The idle share of the threads that upload, from 0 to 1.",
        report.idle[0],
    );
    page.gauge(
        "kafka_log_remote_remotestoragethreadpool_remotelogreaderavgidlepercent",
        "The idle share of the threads that read the bucket, from 0 to 1.",
        report.idle[1],
    );
    page.gauge(
        "kafka_log_remote_remotestoragethreadpool_remotelogreadertaskqueuesize",
        "Reads from the bucket that wait for a thread or for memory.",
        report.queued_reads,
    );
    page.gauge(
        "gracchus_remote_cache_bytes",
        "The memory of data that was read from the bucket.",
        report.cache_bytes,
    );
    page.gauge("gracchus_remote_errors", "Partitions whose tiered storage is failing, plus 1 if the bucket itself is. See `gracchus cluster health`.", node.replicas().remote_errors().len());
    let mut throttled = page.counters(
        "gracchus_remote_throttle_seconds_total",
        "The time that requests to the bucket have waited for their quota.",
    );
    for (direction, time) in ["copy", "fetch"].into_iter().zip(report.throttled) {
        throttled.add(&[("direction", direction)], time.as_secs_f64());
    }
}
