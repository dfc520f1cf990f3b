//! Keys that DescribeConfigs does not show, unless somebody has set them while brokers ran.

use super::super::row::*;

broker_keys! {
    "allow.everyone.if.no.acl.found" Boolean "false", ANY, ReadOnly,
        "Whether all principals may access a resource that has no ACLs. If false, only `super.users` may.";
    "controller.performance.always.log.threshold.ms" Long "2000", at_least(0), ReadOnly, LATER;
    "controller.performance.sample.period.ms" Long "60000", at_least(100), ReadOnly, LATER;
    "follower.replication.throttled.rate" Long "9223372036854775807", at_least(0), ClusterWide,
        "The maximum rate, in bytes per second, at which a broker fetches for out-of-sync replicas listed in `follower.replication.throttled.replicas`.";
    "group.consumer.assignor.offload.enable" Boolean "true", ANY, ClusterWide, LATER;
    "group.consumer.regex.refresh.interval.ms" Int "600000", at_least(10_000), ReadOnly, LATER;
    "group.share.assignor.offload.enable" Boolean "true", ANY, ClusterWide, LATER;
    "group.share.dlq.manager.class.name" String "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", ANY, ReadOnly, LATER;
    "group.share.initialize.retry.interval.ms" Int "30000", at_least(1), ReadOnly, LATER;
    "group.share.persister.class.name" String "org.apache.kafka.server.share.persister.DefaultStatePersister", ANY, ReadOnly,
        "For tests: an empty value, or `NoOpStatePersister` in the default's package, disables persistence of share group state. Java classes are not loaded.";
    "group.streams.acceptable.recovery.lag" Long "10000", at_least(0), ReadOnly,
        "The maximum lag, in records, at which a member's copy of a task's state counts as caught up. With a larger lag, the task is warmed up before it moves to that member.";
    "group.streams.assignor.offload.enable" Boolean "true", ANY, ClusterWide, LATER;
    "group.streams.max.warmup.replicas" Int "20", at_least(0), ReadOnly,
        "The maximum value allowed for the group configuration `streams.num.warmup.replicas`.";
    "group.streams.min.task.offset.interval.ms" Int "15000", at_least(1), ReadOnly,
        "The minimum value allowed for the group configuration `streams.task.offset.interval.ms`.";
    "group.streams.num.warmup.replicas" Int "2", at_least(0), ReadOnly,
        "The maximum number of warm-up tasks in a streams group at a time. With 0, tasks move without warm-up, as in Apache Kafka 4.4.0.";
    "group.streams.task.offset.interval.ms" Int "60000", at_least(1), ReadOnly,
        "The interval at which members of a streams group report the changelog offsets of their tasks.";
    "internal.metadata.delete.delay.millis" Long "60000", ANY, ReadOnly, LATER;
    "internal.metadata.log.segment.bytes" Int NONE, ANY, ReadOnly, LATER;
    "internal.metadata.max.batch.size.in.bytes" Int "8388608", ANY, ReadOnly, LATER;
    "leader.replication.throttled.rate" Long "9223372036854775807", at_least(0), ClusterWide,
        "The maximum rate, in bytes per second, at which a broker sends data to out-of-sync followers from replicas listed in `leader.replication.throttled.replicas`.";
    "log.initial.task.delay.ms" Long "30000", at_least(0), ReadOnly,
        "The delay after startup before the first log retention check.";
    "producer.id.expiration.check.interval.ms" Int "600000", at_least(1), ReadOnly,
        "The interval at which the broker checks for expired producer ids.";
    "remote.log.index.file.cache.ttl.ms" Long "900000", at_least(-1), ReadOnly, LATER;
    "remote.log.manager.task.retry.backoff.max.ms" Long "30000", at_least(1), ReadOnly, LATER;
    "remote.log.manager.task.retry.backoff.ms" Long "500", at_least(1), ReadOnly, LATER;
    "remote.log.manager.task.retry.jitter" Double "0.2", fraction(0.0, 0.5), ReadOnly, LATER;
    "replica.alter.log.dirs.io.max.bytes.per.second" Long "9223372036854775807", at_least(0), ClusterWide,
        "The maximum total rate, in bytes per second, at which a broker moves replicas between its log directories.";
    "server.max.startup.time.ms" Long "9223372036854775807", at_least(0), ReadOnly, LATER;
    "share.coordinator.cold.partition.snapshot.interval.ms" Int "300000", at_least(1), ReadOnly,
        "The time after which a new snapshot of a share partition's state is written if the old one prevents pruning of `__share_group_state`.";
    "share.coordinator.state.topic.prune.interval.ms" Int "300000", at_least(1), ReadOnly,
        "The interval at which obsolete records are pruned from `__share_group_state`.";
    "super.users" String "", ANY, ReadOnly,
        "The principals that are allowed every operation regardless of ACLs, separated by semicolons: `User:admin;User:node`. Must include the principal of the controllers.";
    "unclean.leader.election.interval.ms" Long "300000", at_least(1), ReadOnly,
        "The interval at which the controller checks for leaderless partitions of topics that allow unclean leader election.";
    "unstable.api.versions.enable" Boolean "false", ANY, ReadOnly,
        "For tests: whether to advertise and accept unstable API versions (InitProducerId 6). Requests for two-phase commit are still rejected.";
    "unstable.feature.versions.enable" Boolean "false", ANY, ReadOnly,
        "For tests: whether to support metadata.version 4.5-IV0, which changes no metadata record.";
}
