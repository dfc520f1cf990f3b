//! Quotas, metrics and telemetry.

use super::super::row::*;

broker_keys! {
    "alter.log.dirs.replication.quota.window.num" Int "11", at_least(1), ReadOnly, LATER;
    "alter.log.dirs.replication.quota.window.size.seconds" Int "1", at_least(1), ReadOnly, LATER;
    "client.quota.callback.class" Class NONE, ANY, ReadOnly, LATER;
    "controller.quota.window.num" Int "11", at_least(1), ReadOnly,
        "The number of samples for the `controller_mutation_rate` quota. The rate is averaged over one sample fewer than this.";
    "controller.quota.window.size.seconds" Int "1", at_least(1), ReadOnly,
        "The duration of each sample for the `controller_mutation_rate` quota.";
    "kafka.metrics.polling.interval.secs" Int "10", at_least(1), ReadOnly, LATER;
    "kafka.metrics.reporters" List "", ANY, ReadOnly, LATER;
    "metric.reporters" List "org.apache.kafka.common.metrics.JmxReporter", ANY, ClusterWide, LATER;
    "metrics.num.samples" Int "2", at_least(1), ReadOnly, LATER;
    "metrics.recording.level" String "INFO", ANY, ReadOnly, LATER;
    "metrics.sample.window.ms" Long "30000", at_least(1), ReadOnly, LATER;
    "otlp.metrics.endpoint" String "", ANY, ReadOnly,
        "The OTLP/HTTP endpoint to which the node pushes its own metrics and those received from clients, such as http://collector:4318. Disabled if empty. Gracchus-specific.";
    "otlp.metrics.headers" Password NONE, ANY, ReadOnly,
        "HTTP headers for otlp.metrics.endpoint, as name=value,name=value with percent-encoded values. Gracchus-specific.";
    "otlp.metrics.interval.ms" Int "60000", at_least(1_000), ReadOnly,
        "The interval at which the node pushes its own metrics to otlp.metrics.endpoint. Gracchus-specific.";
    "otlp.metrics.ssl.truststore.location" String NONE, ANY, ReadOnly,
        "The truststore for an https otlp.metrics.endpoint, in PEM, PKCS12 or JKS format. If unset, the system truststore is used. Gracchus-specific.";
    "otlp.metrics.ssl.truststore.password" Password NONE, ANY, ReadOnly,
        "The password of otlp.metrics.ssl.truststore.location. Gracchus-specific.";
    "quota.window.num" Int "11", at_least(1), ReadOnly,
        "The number of samples for client quotas. Usage is averaged over one sample fewer than this.";
    "quota.window.size.seconds" Int "1", at_least(1), ReadOnly,
        "The duration of each sample for client quotas.";
    "replication.quota.window.num" Int "11", at_least(1), ReadOnly,
        "The number of samples in the replication quota window. A throttled replica receives at least one batch per window, even if the batch exceeds the rate.";
    "replication.quota.window.size.seconds" Int "1", at_least(1), ReadOnly,
        "The duration of each sample for replication quotas.";
    "telemetry.max.bytes" Int "1048576", at_least(1), ReadOnly,
        "The maximum size of the metrics that a client may push in one request, both compressed and decompressed.";
}
