//! Replication.

use super::super::row::*;

broker_keys! {
    "default.replication.factor" Int "1", ANY, ReadOnly,
        "The default replication factor for a new topic.";
    "min.insync.replicas" Int "1", at_least(1), ClusterWide,
        "The minimum number of in-sync replicas required for a write with acks=all to succeed.";
    "num.replica.fetchers" Int "1", at_least(1), ClusterWide,
        "The number of fetcher threads that replicate from each source broker.";
    "reassignment.max.bytes.per.second" Long "9223372036854775807", at_least(1), ClusterWide,
        "The maximum rate at which a broker replicates data for replicas added by reassignments. Applies separately to sending and fetching. Gracchus-specific.";
    "reassignment.min.bytes.per.second" Long "4194304", at_least(1), ClusterWide,
        "The minimum rate at which replicas added by reassignments catch up with their leaders, regardless of the impact on producers. Gracchus-specific.";
    "replica.fetch.backoff.ms" Int "1000", at_least(0), ReadOnly,
        "The time that a follower waits after a failed fetch.";
    "replica.fetch.max.bytes" Int "1048576", at_least(0), ReadOnly,
        "The maximum number of bytes that a follower fetches per partition. A larger batch is still returned whole.";
    "replica.fetch.min.bytes" Int "1", ANY, ReadOnly,
        "The minimum number of bytes in a follower's fetch response. The leader waits up to replica.fetch.wait.max.ms for them.";
    "replica.fetch.response.max.bytes" Int "10485760", at_least(0), ReadOnly,
        "The maximum number of bytes that a follower fetches in one request.";
    "replica.fetch.wait.max.ms" Int "500", ANY, ReadOnly,
        "The maximum time that a leader delays a follower's fetch while waiting for replica.fetch.min.bytes.";
    "replica.high.watermark.checkpoint.interval.ms" Long "5000", ANY, ReadOnly,
        "The interval at which high watermarks are checkpointed to disk.";
    "replica.lag.time.max.ms" Long "30000", ANY, ReadOnly,
        "The time after which a follower that has not caught up with the leader is removed from the ISR.";
    "replica.selector.class" String NONE, ANY, ReadOnly,
        "Selects the replica that consumers fetch from. By default this is the leader. With org.apache.kafka.common.replica.RackAwareReplicaSelector it is a replica in the consumer's client.rack.";
    "replica.socket.receive.buffer.bytes" Int "65536", ANY, ReadOnly, LATER;
    "replica.socket.timeout.ms" Int "30000", ANY, ReadOnly,
        "The timeout for a follower's requests to the leader.";
}
