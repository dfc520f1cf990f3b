//! Quotas, metrics and telemetry.

use super::super::row::*;

broker_keys! {
    "alter.log.dirs.replication.quota.window.num" Int "11", at_least(1), ReadOnly, LATER;
    "alter.log.dirs.replication.quota.window.size.seconds" Int "1", at_least(1), ReadOnly, LATER;
    "client.quota.callback.class" Class NONE, ANY, ReadOnly, LATER;
    "controller.quota.window.num" Int "11", at_least(1), ReadOnly,
        "Changes to the cluster are averaged over so many samples, less one, for `controller_mutation_rate`.";
    "controller.quota.window.size.seconds" Int "1", at_least(1), ReadOnly,
        "The length of such a sample.";
    "kafka.metrics.polling.interval.secs" Int "10", at_least(1), ReadOnly, LATER;
    "kafka.metrics.reporters" List "", ANY, ReadOnly, LATER;
    "metric.reporters" List "org.apache.kafka.common.metrics.JmxReporter", ANY, ClusterWide, LATER;
    "metrics.num.samples" Int "2", at_least(1), ReadOnly, LATER;
    "metrics.recording.level" String "INFO", ANY, ReadOnly, LATER;
    "metrics.sample.window.ms" Long "30000", at_least(1), ReadOnly, LATER;
    "otlp.metrics.endpoint" String "", ANY, ReadOnly,
        "Where to push the metrics of /metrics, and those that clients push, by OTLP over HTTP, such as http://collector:4318. Nowhere when empty. Gracchus's own.";
    "otlp.metrics.headers" Password NONE, ANY, ReadOnly,
        "HTTP headers for otlp.metrics.endpoint, as name=value,name=value with percent-encoded values. Gracchus's own.";
    "otlp.metrics.interval.ms" Int "60000", at_least(1_000), ReadOnly,
        "How often to push the metrics of /metrics. Gracchus's own.";
    "otlp.metrics.ssl.truststore.location" String NONE, ANY, ReadOnly,
        "The trust store for an https otlp.metrics.endpoint: PEM, PKCS12 or JKS. By default the system's CAs are trusted. Gracchus's own.";
    "otlp.metrics.ssl.truststore.password" Password NONE, ANY, ReadOnly,
        "The password of otlp.metrics.ssl.truststore.location. Gracchus's own.";
    "quota.window.num" Int "11", at_least(1), ReadOnly,
        "What clients use is averaged over so many samples, less one, for their quotas.";
    "quota.window.size.seconds" Int "1", at_least(1), ReadOnly,
        "The length of such a sample.";
    "replication.quota.window.num" Int "11", at_least(1), ReadOnly,
        "A throttled replica gets one batch in so many samples, however large that is beside the rate.";
    "replication.quota.window.size.seconds" Int "1", at_least(1), ReadOnly,
        "The length of such a sample.";
    "telemetry.max.bytes" Int "1048576", at_least(1), ReadOnly,
        "The most bytes of metrics that a client may push at a time, as sent and decompressed.";
}
