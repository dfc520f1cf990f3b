//! Share groups state.

use super::super::row::*;

broker_keys! {
    "errors.deadletterqueue.auto.create.topics.enable" Boolean "false", ANY, ClusterWide,
        "Whether the dead-letter topic of a share group is created automatically on first use.";
    "errors.deadletterqueue.topic.name.prefix" String "dlq.", ANY, ClusterWide,
        "The required prefix of dead-letter topic names.";
    "share.coordinator.append.linger.ms" Int "-1", at_least(-1), ReadOnly, LATER;
    "share.coordinator.cached.buffer.max.bytes" Int "1048588", at_least(524_288), ClusterWide, LATER;
    "share.coordinator.load.buffer.size" Int "5242880", at_least(1), ReadOnly, LATER;
    "share.coordinator.snapshot.update.records.per.snapshot" Int "500", between(0, 500), ReadOnly,
        "The number of update records written between snapshots of a share partition's state.";
    "share.coordinator.state.topic.compression.codec" Int "0", ANY, ReadOnly, LATER;
    "share.coordinator.state.topic.min.isr" Short "2", at_least(1), ReadOnly,
        "The `min.insync.replicas` with which `__share_group_state` is created.";
    "share.coordinator.state.topic.num.partitions" Int "50", at_least(1), ReadOnly,
        "The number of partitions with which `__share_group_state` is created. The share state on one broker is limited to 384 MiB.";
    "share.coordinator.state.topic.replication.factor" Short "3", at_least(1), ReadOnly,
        "The replication factor with which `__share_group_state` is created. Share groups are assigned no partitions until the cluster has this many brokers.";
    "share.coordinator.state.topic.segment.bytes" Int "104857600", at_least(1), ReadOnly,
        "The `segment.bytes` with which `__share_group_state` is created.";
    "share.coordinator.threads" Int "1", at_least(1), ReadOnly, LATER;
    "share.coordinator.write.timeout.ms" Int "5000", at_least(1), ReadOnly,
        "The maximum time to wait for a write of share state to be committed before the request fails.";
    "share.fetch.purgatory.purge.interval.requests" Int "1000", ANY, ReadOnly, LATER;
}
