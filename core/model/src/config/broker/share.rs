//! Share groups state.

use super::super::row::*;

broker_keys! {
    "errors.deadletterqueue.auto.create.topics.enable" Boolean "false", ANY, ClusterWide,
        "Whether the dead-letter topic of a share group is made when it is first needed.";
    "errors.deadletterqueue.topic.name.prefix" String "dlq.", ANY, ClusterWide,
        "What the names of dead-letter topics begin with.";
    "share.coordinator.append.linger.ms" Int "-1", at_least(-1), ReadOnly, LATER;
    "share.coordinator.cached.buffer.max.bytes" Int "1048588", at_least(524_288), ClusterWide, LATER;
    "share.coordinator.load.buffer.size" Int "5242880", at_least(1), ReadOnly, LATER;
    "share.coordinator.snapshot.update.records.per.snapshot" Int "500", between(0, 500), ReadOnly,
        "After so many changes the state of a share partition is written whole.";
    "share.coordinator.state.topic.compression.codec" Int "0", ANY, ReadOnly, LATER;
    "share.coordinator.state.topic.min.isr" Short "2", at_least(1), ReadOnly,
        "The `min.insync.replicas` that `__share_group_state` is made with.";
    "share.coordinator.state.topic.num.partitions" Int "50", at_least(1), ReadOnly,
        "The partitions that `__share_group_state` is made with. The state that one broker keeps takes at most 384 MiB.";
    "share.coordinator.state.topic.replication.factor" Short "3", at_least(1), ReadOnly,
        "The replicas that `__share_group_state` is made with. Share groups get no partitions while there are fewer brokers.";
    "share.coordinator.state.topic.segment.bytes" Int "104857600", at_least(1), ReadOnly,
        "The `segment.bytes` that `__share_group_state` is made with.";
    "share.coordinator.threads" Int "1", at_least(1), ReadOnly, LATER;
    "share.coordinator.write.timeout.ms" Int "5000", at_least(1), ReadOnly,
        "How long a change of share state may take to be committed before its answer is an error.";
    "share.fetch.purgatory.purge.interval.requests" Int "1000", ANY, ReadOnly, LATER;
}
