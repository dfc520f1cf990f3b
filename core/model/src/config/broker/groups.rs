//! Consumer groups and their offsets.

use super::super::row::*;

broker_keys! {
    "group.consumer.assignment.interval.ms" Int "1000", at_least(0), ClusterWide,
        "The least time between two assignments of a consumer group: who joins or leaves meanwhile is taken together.";
    "group.consumer.assignors" List "uniform,range", ANY, ReadOnly,
        "What members of consumer groups may choose from, of `uniform` and `range`; the first is for those who do not.";
    "group.consumer.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "How often members of a consumer group send a heartbeat. Those that wait for partitions are told to come sooner.";
    "group.consumer.max.assignment.interval.ms" Int "15000", at_least(0), ReadOnly,
        "The highest `consumer.assignment.interval.ms` that a group may be given.";
    "group.consumer.max.heartbeat.interval.ms" Int "15000", at_least(1), ReadOnly,
        "The highest `consumer.heartbeat.interval.ms` that a group may be given.";
    "group.consumer.max.session.timeout.ms" Int "60000", at_least(1), ReadOnly,
        "The highest `consumer.session.timeout.ms` that a group may be given.";
    "group.consumer.max.size" Int "2147483647", at_least(1), ReadOnly,
        "The most members of a consumer group; 20,000 where it is not set. Besides, a member may say 2 MiB, a group holds 64 MiB of subscriptions and assignments and 256 different patterns at most, and all groups of a node 512 MiB.";
    "group.consumer.migration.policy" String "bidirectional", ONE_OF_ANY_CASE(&["disabled", "downgrade", "upgrade", "bidirectional"]), ReadOnly,
        "Which way a group with members may change between the classic and the consumer protocol.";
    "group.consumer.min.assignment.interval.ms" Int "0", at_least(0), ReadOnly,
        "The lowest `consumer.assignment.interval.ms` that a group may be given.";
    "group.consumer.min.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The lowest `consumer.heartbeat.interval.ms` that a group may be given.";
    "group.consumer.min.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The lowest `consumer.session.timeout.ms` that a group may be given.";
    "group.consumer.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "How long a member of a consumer group may be silent.";
    "group.coordinator.append.linger.ms" Int "-1", at_least(-1), ReadOnly, LATER;
    "group.coordinator.background.threads" Int "2", at_least(1), ReadOnly, LATER;
    "group.coordinator.cached.buffer.max.bytes" Int "1048588", at_least(524_288), ClusterWide, LATER;
    "group.coordinator.rebalance.protocols" List "classic,consumer,streams", LIST_OF(&["consumer", "classic", "share", "streams"]), ReadOnly,
        "Without `consumer` or `streams`, groups of that protocol are refused. Classic groups are always served.";
    "group.coordinator.threads" Int "4", at_least(1), ReadOnly, LATER;
    "group.initial.rebalance.delay.ms" Int "3000", ANY, ReadOnly,
        "How long a new classic group waits for more members before its first rebalance.";
    "group.max.session.timeout.ms" Int "1800000", ANY, ReadOnly,
        "The longest session timeout a member of a classic group may ask for.";
    "group.max.size" Int "2147483647", at_least(1), ReadOnly, "The most members of a classic group.";
    "group.min.session.timeout.ms" Int "6000", ANY, ReadOnly,
        "The shortest session timeout a member of a classic group may ask for.";
    "group.share.assignment.interval.ms" Int "1000", at_least(0), ClusterWide,
        "The least time between two assignments of a share group: who joins or leaves meanwhile is taken together.";
    "group.share.assignors" List "simple", ANY, ReadOnly,
        "How share groups are assigned. There is one way, `simple`.";
    "group.share.delivery.count.limit" Int "5", between(2, 10), ReadOnly,
        "How often a record is handed to members of a share group before it is given up.";
    "group.share.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "How often members of a share group send a heartbeat. Those that wait for partitions are told to come sooner.";
    "group.share.max.assignment.interval.ms" Int "15000", at_least(0), ReadOnly,
        "The highest `share.assignment.interval.ms` that a group may be given.";
    "group.share.max.delivery.count.limit" Int "10", between(5, 25), ReadOnly,
        "The highest `share.delivery.count.limit` that a group may be given.";
    "group.share.max.heartbeat.interval.ms" Int "15000", at_least(1), ReadOnly,
        "The highest `share.heartbeat.interval.ms` that a group may be given.";
    "group.share.max.partition.max.record.locks" Int "4000", between(2_000, 10_000), ReadOnly,
        "The highest `share.partition.max.record.locks` that a group may be given.";
    "group.share.max.record.lock.duration.ms" Int "60000", between(30_000, 3_600_000), ReadOnly,
        "The highest `share.record.lock.duration.ms` that a group may be given.";
    "group.share.max.session.timeout.ms" Int "60000", at_least(1), ReadOnly,
        "The highest `share.session.timeout.ms` that a group may be given.";
    "group.share.max.share.sessions" Int "2000", at_least(1), ReadOnly,
        "The most share sessions on this broker.";
    "group.share.max.size" Int "200", between(1, 1_000), ReadOnly,
        "The most members of a share group. A group has state of at most 100,000 partitions, and holds at most 64 MiB.";
    "group.share.min.assignment.interval.ms" Int "0", at_least(0), ReadOnly,
        "The lowest `share.assignment.interval.ms` that a group may be given.";
    "group.share.min.delivery.count.limit" Int "2", between(2, 5), ReadOnly,
        "The lowest `share.delivery.count.limit` that a group may be given.";
    "group.share.min.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The lowest `share.heartbeat.interval.ms` that a group may be given.";
    "group.share.min.partition.max.record.locks" Int "100", between(100, 2_000), ReadOnly,
        "The lowest `share.partition.max.record.locks` that a group may be given.";
    "group.share.min.record.lock.duration.ms" Int "15000", between(1_000, 30_000), ReadOnly,
        "The lowest `share.record.lock.duration.ms` that a group may be given.";
    "group.share.min.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The lowest `share.session.timeout.ms` that a group may be given.";
    "group.share.partition.max.record.locks" Int "2000", between(100, 10_000), ReadOnly,
        "How many records of one partition a share group may have in flight.";
    "group.share.record.lock.duration.ms" Int "30000", between(1_000, 3_600_000), ReadOnly,
        "How long a member of a share group has a record to itself before another may get it.";
    "group.share.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "How long a member of a share group may be silent.";
    "group.streams.assignment.interval.ms" Int "1000", at_least(0), ClusterWide,
        "The least time between two assignments of a streams group: who joins or leaves meanwhile is taken together.";
    "group.streams.assignors" List "sticky", ANY, ReadOnly,
        "There is `sticky` alone.";
    "group.streams.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "How often members of a streams group send a heartbeat. Those that wait for tasks are told to come sooner.";
    "group.streams.initial.rebalance.delay.ms" Int "3000", at_least(0), ReadOnly,
        "How long a streams group that was empty waits for more members before it assigns.";
    "group.streams.max.assignment.interval.ms" Int "15000", at_least(0), ReadOnly,
        "The highest `streams.assignment.interval.ms` that a group may be given.";
    "group.streams.max.heartbeat.interval.ms" Int "15000", at_least(1), ReadOnly,
        "The highest `streams.heartbeat.interval.ms` that a group may be given.";
    "group.streams.max.session.timeout.ms" Int "60000", at_least(1), ReadOnly,
        "The highest `streams.session.timeout.ms` that a group may be given.";
    "group.streams.max.size" Int "2147483647", at_least(1), ReadOnly,
        "The most members of a streams group; 20,000 where it is not set. Besides, a topology and what a member says may take 2 MiB each, a group holds 64 MiB (some 150,000 tasks and standbys), and all groups of a node 512 MiB.";
    "group.streams.max.standby.replicas" Int "2", at_least(0), ReadOnly,
        "The highest `streams.num.standby.replicas` that a group may be given.";
    "group.streams.min.assignment.interval.ms" Int "0", at_least(0), ReadOnly,
        "The lowest `streams.assignment.interval.ms` that a group may be given.";
    "group.streams.min.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The lowest `streams.heartbeat.interval.ms` that a group may be given.";
    "group.streams.min.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The lowest `streams.session.timeout.ms` that a group may be given.";
    "group.streams.num.standby.replicas" Int "0", at_least(0), ReadOnly,
        "How many other processes of a streams group keep a copy of each task with state.";
    "group.streams.rack.aware.assignment.tags" List "", ANY, ReadOnly,
        "Members of a streams group that lack one of these `client.tag` keys are told so. As in Apache Kafka 4.4.0, tags do not steer the assignor.";
    "group.streams.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "How long a member of a streams group may be silent.";
    "group.streams.topology.description.plugin.class" Class NONE, ANY, ReadOnly,
        "With any value, coordinators ask streams applications for descriptions of their topologies and keep them in memory. No class is loaded.";
    "offset.metadata.max.bytes" Int "4096", ANY, ReadOnly,
        "The longest metadata a client may commit with an offset.";
    "offsets.commit.timeout.ms" Int "5000", at_least(1), ReadOnly,
        "How long an offset commit may take to be durable.";
    "offsets.load.buffer.size" Int "5242880", at_least(1), ReadOnly, LATER;
    "offsets.retention.check.interval.ms" Long "600000", at_least(1), ReadOnly,
        "How often offsets past their retention are looked for.";
    "offsets.retention.minutes" Int "10080", at_least(1), ReadOnly,
        "How long the offsets of a group without members are kept.";
    "offsets.topic.compression.codec" Int "0", ANY, ReadOnly, LATER;
    "offsets.topic.num.partitions" Int "50", at_least(1), ReadOnly,
        "The partitions of __consumer_offsets. Fixed once it exists.";
    "offsets.topic.replication.factor" Short "3", at_least(1), ReadOnly,
        "The replicas of __consumer_offsets.";
    "offsets.topic.segment.bytes" Int "104857600", at_least(1), ReadOnly,
        "The largest size of a segment of __consumer_offsets.";
}
