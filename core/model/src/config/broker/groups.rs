//! Consumer groups and their offsets.

use super::super::row::*;

broker_keys! {
    "group.consumer.assignment.interval.ms" Int "1000", at_least(0), ClusterWide,
        "The minimum time between two assignments of a consumer group. Membership changes within the interval are combined into one assignment.";
    "group.consumer.assignors" List "uniform,range", ANY, ReadOnly,
        "The server-side assignors available to consumer groups: `uniform`, `range` or both. The first is the default.";
    "group.consumer.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The heartbeat interval for members of a consumer group. Members that are waiting for partitions get a shorter interval.";
    "group.consumer.max.assignment.interval.ms" Int "15000", at_least(0), ReadOnly,
        "The maximum value allowed for the group configuration `consumer.assignment.interval.ms`.";
    "group.consumer.max.heartbeat.interval.ms" Int "15000", at_least(1), ReadOnly,
        "The maximum value allowed for the group configuration `consumer.heartbeat.interval.ms`.";
    "group.consumer.max.session.timeout.ms" Int "60000", at_least(1), ReadOnly,
        "The maximum value allowed for the group configuration `consumer.session.timeout.ms`.";
    "group.consumer.max.size" Int "2147483647", at_least(1), ReadOnly,
        "The maximum number of members in a consumer group. If unset, the effective limit is 20,000. Fixed limits also apply: 2 MiB of metadata per member, 64 MiB of subscriptions and assignments and 256 distinct regular expressions per group, and 512 MiB for all groups on a node.";
    "group.consumer.migration.policy" String "bidirectional", ONE_OF_ANY_CASE(&["disabled", "downgrade", "upgrade", "bidirectional"]), ReadOnly,
        "The directions in which a non-empty group may migrate between the classic and the consumer protocol.";
    "group.consumer.min.assignment.interval.ms" Int "0", at_least(0), ReadOnly,
        "The minimum value allowed for the group configuration `consumer.assignment.interval.ms`.";
    "group.consumer.min.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The minimum value allowed for the group configuration `consumer.heartbeat.interval.ms`.";
    "group.consumer.min.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The minimum value allowed for the group configuration `consumer.session.timeout.ms`.";
    "group.consumer.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The time without a heartbeat after which a member is removed from a consumer group.";
    "group.coordinator.append.linger.ms" Int "-1", at_least(-1), ReadOnly, LATER;
    "group.coordinator.background.threads" Int "2", at_least(1), ReadOnly, LATER;
    "group.coordinator.cached.buffer.max.bytes" Int "1048588", at_least(524_288), ClusterWide, LATER;
    "group.coordinator.rebalance.protocols" List "classic,consumer,streams", LIST_OF(&["consumer", "classic", "share", "streams"]), ReadOnly,
        "The enabled rebalance protocols. Consumer groups are rejected without `consumer`, and streams groups without `streams`. Classic groups are always enabled.";
    "group.coordinator.threads" Int "4", at_least(1), ReadOnly, LATER;
    "group.initial.rebalance.delay.ms" Int "3000", ANY, ReadOnly,
        "The time that a new classic group waits for more members to join before its first rebalance.";
    "group.max.session.timeout.ms" Int "1800000", ANY, ReadOnly,
        "The maximum session timeout allowed for a member of a classic group.";
    "group.max.size" Int "2147483647", at_least(1), ReadOnly,
        "The maximum number of members in a classic group. With the default value of 2147483647, whether set or not, the effective limit is 5,000. Any other value applies as given.";
    "group.min.session.timeout.ms" Int "6000", ANY, ReadOnly,
        "The minimum session timeout allowed for a member of a classic group.";
    "group.share.assignment.interval.ms" Int "1000", at_least(0), ClusterWide,
        "The minimum time between two assignments of a share group. Membership changes within the interval are combined into one assignment.";
    "group.share.assignors" List "simple", ANY, ReadOnly,
        "The assignors for share groups. Only `simple` is supported.";
    "group.share.delivery.count.limit" Int "5", between(2, 10), ReadOnly,
        "The maximum number of delivery attempts for a record in a share group before it is archived.";
    "group.share.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The heartbeat interval for members of a share group. Members that are waiting for partitions get a shorter interval.";
    "group.share.max.assignment.interval.ms" Int "15000", at_least(0), ReadOnly,
        "The maximum value allowed for the group configuration `share.assignment.interval.ms`.";
    "group.share.max.delivery.count.limit" Int "10", between(5, 25), ReadOnly,
        "The maximum value allowed for the group configuration `share.delivery.count.limit`.";
    "group.share.max.heartbeat.interval.ms" Int "15000", at_least(1), ReadOnly,
        "The maximum value allowed for the group configuration `share.heartbeat.interval.ms`.";
    "group.share.max.partition.max.record.locks" Int "4000", between(2_000, 10_000), ReadOnly,
        "The maximum value allowed for the group configuration `share.partition.max.record.locks`.";
    "group.share.max.record.lock.duration.ms" Int "60000", between(30_000, 3_600_000), ReadOnly,
        "The maximum value allowed for the group configuration `share.record.lock.duration.ms`.";
    "group.share.max.session.timeout.ms" Int "60000", at_least(1), ReadOnly,
        "The maximum value allowed for the group configuration `share.session.timeout.ms`.";
    "group.share.max.share.sessions" Int "2000", at_least(1), ReadOnly,
        "The maximum number of share sessions per broker.";
    "group.share.max.size" Int "200", between(1, 1_000), ReadOnly,
        "The maximum number of members in a share group. A group is also limited to state for 100,000 partitions and to 64 MiB of memory.";
    "group.share.min.assignment.interval.ms" Int "0", at_least(0), ReadOnly,
        "The minimum value allowed for the group configuration `share.assignment.interval.ms`.";
    "group.share.min.delivery.count.limit" Int "2", between(2, 5), ReadOnly,
        "The minimum value allowed for the group configuration `share.delivery.count.limit`.";
    "group.share.min.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The minimum value allowed for the group configuration `share.heartbeat.interval.ms`.";
    "group.share.min.partition.max.record.locks" Int "100", between(100, 2_000), ReadOnly,
        "The minimum value allowed for the group configuration `share.partition.max.record.locks`.";
    "group.share.min.record.lock.duration.ms" Int "15000", between(1_000, 30_000), ReadOnly,
        "The minimum value allowed for the group configuration `share.record.lock.duration.ms`.";
    "group.share.min.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The minimum value allowed for the group configuration `share.session.timeout.ms`.";
    "group.share.partition.max.record.locks" Int "2000", between(100, 10_000), ReadOnly,
        "The maximum number of in-flight records per share partition.";
    "group.share.record.lock.duration.ms" Int "30000", between(1_000, 3_600_000), ReadOnly,
        "The duration of a share group member's acquisition lock on a record. After it expires, the record can be delivered to another member.";
    "group.share.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The time without a heartbeat after which a member is removed from a share group.";
    "group.streams.assignment.interval.ms" Int "1000", at_least(0), ClusterWide,
        "The minimum time between two assignments of a streams group. Membership changes within the interval are combined into one assignment.";
    "group.streams.assignors" List "sticky", ANY, ReadOnly,
        "The task assignors for streams groups. Only `sticky` is supported.";
    "group.streams.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The heartbeat interval for members of a streams group. Members that are waiting for tasks get a shorter interval.";
    "group.streams.initial.rebalance.delay.ms" Int "3000", at_least(0), ReadOnly,
        "The time that an empty streams group waits for more members to join before its first assignment.";
    "group.streams.max.assignment.interval.ms" Int "15000", at_least(0), ReadOnly,
        "The maximum value allowed for the group configuration `streams.assignment.interval.ms`.";
    "group.streams.max.heartbeat.interval.ms" Int "15000", at_least(1), ReadOnly,
        "The maximum value allowed for the group configuration `streams.heartbeat.interval.ms`.";
    "group.streams.max.session.timeout.ms" Int "60000", at_least(1), ReadOnly,
        "The maximum value allowed for the group configuration `streams.session.timeout.ms`.";
    "group.streams.max.size" Int "2147483647", at_least(1), ReadOnly,
        "The maximum number of members in a streams group. If unset, the effective limit is 20,000. Fixed limits also apply: 2 MiB per topology, 2 MiB of metadata per member, 64 MiB per group (about 150,000 active and standby tasks), and 512 MiB for all groups on a node.";
    "group.streams.max.standby.replicas" Int "2", at_least(0), ReadOnly,
        "The maximum value allowed for the group configuration `streams.num.standby.replicas`.";
    "group.streams.min.assignment.interval.ms" Int "0", at_least(0), ReadOnly,
        "The minimum value allowed for the group configuration `streams.assignment.interval.ms`.";
    "group.streams.min.heartbeat.interval.ms" Int "5000", at_least(1), ReadOnly,
        "The minimum value allowed for the group configuration `streams.heartbeat.interval.ms`.";
    "group.streams.min.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The minimum value allowed for the group configuration `streams.session.timeout.ms`.";
    "group.streams.num.standby.replicas" Int "0", at_least(0), ReadOnly,
        "The number of standby replicas of each stateful task in a streams group, each in a different process.";
    "group.streams.rack.aware.assignment.tags" List "", ANY, ReadOnly,
        "The `client.tag` keys expected from members of a streams group. A member that lacks one is notified. As in Apache Kafka 4.4.0, the assignor does not use the tags.";
    "group.streams.session.timeout.ms" Int "45000", at_least(1), ReadOnly,
        "The time without a heartbeat after which a member is removed from a streams group.";
    "group.streams.topology.description.plugin.class" Class NONE, ANY, ReadOnly,
        "If set to any value, the group coordinator requests topology descriptions from streams applications and keeps them in memory. The class is not loaded.";
    "offset.metadata.max.bytes" Int "4096", ANY, ReadOnly,
        "The maximum size of the metadata committed with an offset.";
    "offsets.commit.timeout.ms" Int "5000", at_least(1), ReadOnly,
        "The maximum time to wait for an offset commit to become durable.";
    "offsets.load.buffer.size" Int "5242880", at_least(1), ReadOnly, LATER;
    "offsets.retention.check.interval.ms" Long "600000", at_least(1), ReadOnly,
        "The interval at which the group coordinator checks for expired offsets.";
    "offsets.retention.minutes" Int "10080", at_least(1), ReadOnly,
        "How long the committed offsets of an empty group are retained.";
    "offsets.topic.compression.codec" Int "0", ANY, ReadOnly, LATER;
    "offsets.topic.num.partitions" Int "50", at_least(1), ReadOnly,
        "The number of partitions of `__consumer_offsets`. Cannot be changed after the topic is created.";
    "offsets.topic.replication.factor" Short "3", at_least(1), ReadOnly,
        "The replication factor of `__consumer_offsets`.";
    "offsets.topic.segment.bytes" Int "104857600", at_least(1), ReadOnly,
        "The segment size of `__consumer_offsets`.";
}
