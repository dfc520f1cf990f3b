//! Keys that DescribeConfigs does not show, unless somebody has set them while brokers ran.

use super::super::row::*;

broker_keys! {
    "allow.everyone.if.no.acl.found" Boolean "false", ANY, ReadOnly,
        "Whether a resource that no ACL is about is open to everybody; else only to `super.users`.";
    "controller.performance.always.log.threshold.ms" Long "2000", at_least(0), ReadOnly, LATER;
    "controller.performance.sample.period.ms" Long "60000", at_least(100), ReadOnly, LATER;
    "follower.replication.throttled.rate" Long "9223372036854775807", at_least(0), ClusterWide,
        "The bytes a second that a broker fetches for the replicas in `follower.replication.throttled.replicas` that are not in sync.";
    "group.consumer.assignor.offload.enable" Boolean "true", ANY, ClusterWide, LATER;
    "group.consumer.regex.refresh.interval.ms" Int "600000", at_least(10_000), ReadOnly, LATER;
    "group.share.assignor.offload.enable" Boolean "true", ANY, ClusterWide, LATER;
    "group.share.dlq.manager.class.name" String "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", ANY, ReadOnly, LATER;
    "group.share.initialize.retry.interval.ms" Int "30000", at_least(1), ReadOnly, LATER;
    "group.share.persister.class.name" String "org.apache.kafka.server.share.persister.DefaultStatePersister", ANY, ReadOnly,
        "For tests: empty, or `NoOpStatePersister` of the same package, keeps no state of share groups. No Java classes are loaded.";
    "group.streams.acceptable.recovery.lag" Long "10000", at_least(0), ReadOnly,
        "A task is warmed up before it moves to a member that lacks more records of its state than this.";
    "group.streams.assignor.offload.enable" Boolean "true", ANY, ClusterWide, LATER;
    "group.streams.max.warmup.replicas" Int "20", at_least(0), ReadOnly,
        "The highest `streams.num.warmup.replicas` that a group may be given.";
    "group.streams.min.task.offset.interval.ms" Int "15000", at_least(1), ReadOnly,
        "The lowest `streams.task.offset.interval.ms` that a group may be given.";
    "group.streams.num.warmup.replicas" Int "2", at_least(0), ReadOnly,
        "How many tasks of a streams group are warmed up at a time. With 0 they move at once, as in Apache Kafka 4.4.0.";
    "group.streams.task.offset.interval.ms" Int "60000", at_least(1), ReadOnly,
        "How often members of a streams group say how far the state of their tasks is.";
    "internal.metadata.delete.delay.millis" Long "60000", ANY, ReadOnly, LATER;
    "internal.metadata.log.segment.bytes" Int NONE, ANY, ReadOnly, LATER;
    "internal.metadata.max.batch.size.in.bytes" Int "8388608", ANY, ReadOnly, LATER;
    "leader.replication.throttled.rate" Long "9223372036854775807", at_least(0), ClusterWide,
        "The bytes a second that a broker sends from the replicas in `leader.replication.throttled.replicas` to followers that are not in sync.";
    "log.initial.task.delay.ms" Long "30000", at_least(0), ReadOnly,
        "How long after the start the first look for segments past their retention comes.";
    "producer.id.expiration.check.interval.ms" Int "600000", at_least(1), ReadOnly,
        "How often producers past their expiration are looked for.";
    "remote.log.index.file.cache.ttl.ms" Long "900000", at_least(-1), ReadOnly, LATER;
    "remote.log.manager.task.retry.backoff.max.ms" Long "30000", at_least(1), ReadOnly, LATER;
    "remote.log.manager.task.retry.backoff.ms" Long "500", at_least(1), ReadOnly, LATER;
    "remote.log.manager.task.retry.jitter" Double "0.2", fraction(0.0, 0.5), ReadOnly, LATER;
    "replica.alter.log.dirs.io.max.bytes.per.second" Long "9223372036854775807", at_least(0), ClusterWide,
        "The bytes a second that a broker copies between its log directories, for all moves together.";
    "server.max.startup.time.ms" Long "9223372036854775807", at_least(0), ReadOnly, LATER;
    "share.coordinator.cold.partition.snapshot.interval.ms" Int "300000", at_least(1), ReadOnly,
        "After this the state of a share partition is written anew, if it keeps `__share_group_state` from being pruned.";
    "share.coordinator.state.topic.prune.interval.ms" Int "300000", at_least(1), ReadOnly,
        "How often records of `__share_group_state` that are not needed any more are deleted.";
    "super.users" String "", ANY, ReadOnly,
        "Who may do everything, whatever ACLs say: `User:admin;User:node`. The principal of controllers has to be among them.";
    "unclean.leader.election.interval.ms" Long "300000", at_least(1), ReadOnly,
        "How often partitions without a leader are looked for whose topics allow an unclean election.";
    "unstable.api.versions.enable" Boolean "false", ANY, ReadOnly,
        "Whether versions of APIs that may still change are advertised and served, for tests: InitProducerId 6. Two-phase commit, which that can ask for, stays refused.";
    "unstable.feature.versions.enable" Boolean "false", ANY, ReadOnly,
        "Whether metadata.version 4.5-IV0, which changes no record, is supported, for tests.";
}
