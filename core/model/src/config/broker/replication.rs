//! Replication.

use super::super::row::*;

broker_keys! {
    "default.replication.factor" Int "1", ANY, ReadOnly,
        "The replicas of a topic that is made without a number.";
    "min.insync.replicas" Int "1", at_least(1), ClusterWide, "The in-sync replicas that acks=all needs.";
    "num.replica.fetchers" Int "1", at_least(1), ClusterWide,
        "Threads of a broker that fetch from each leader.";
    "reassignment.max.bytes.per.second" Long "9223372036854775807", at_least(1), ClusterWide,
        "The most that a broker sends, and the most that it fetches, for replicas that reassignments add. Gracchus's own.";
    "reassignment.min.bytes.per.second" Long "4194304", at_least(1), ClusterWide,
        "What such replicas gain on their leaders at least, however much producers notice it. Gracchus's own.";
    "replica.fetch.backoff.ms" Int "1000", at_least(0), ReadOnly,
        "The pause after a follower's fetch that failed.";
    "replica.fetch.max.bytes" Int "1048576", at_least(0), ReadOnly,
        "The most bytes of one partition that a follower asks for; one batch comes whatever its size.";
    "replica.fetch.min.bytes" Int "1", ANY, ReadOnly,
        "A leader holds back an answer to a follower that would have less than this.";
    "replica.fetch.response.max.bytes" Int "10485760", at_least(0), ReadOnly,
        "The most bytes that a follower asks for at one time.";
    "replica.fetch.wait.max.ms" Int "500", ANY, ReadOnly,
        "How long a leader holds back an answer that is too small.";
    "replica.high.watermark.checkpoint.interval.ms" Long "5000", ANY, ReadOnly,
        "How often the high watermarks are written down.";
    "replica.lag.time.max.ms" Long "30000", ANY, ReadOnly,
        "A follower that was not caught up for this long leaves the in-sync set.";
    "replica.selector.class" String NONE, ANY, ReadOnly,
        "Which replica a consumer is sent to: the leader, or with org.apache.kafka.common.replica.RackAwareReplicaSelector one in the rack that it names by client.rack.";
    "replica.socket.receive.buffer.bytes" Int "65536", ANY, ReadOnly, LATER;
    "replica.socket.timeout.ms" Int "30000", ANY, ReadOnly,
        "How long a follower waits for an answer of its leader.";
}
