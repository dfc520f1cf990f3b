//! Nodes, the quorum and the metadata log.

use super::super::row::*;

broker_keys! {
    "alter.config.policy.class.name" Class NONE, ANY, ReadOnly, LATER;
    "auto.leader.rebalance.enable" Boolean "true", ANY, ReadOnly,
        "Whether the controller automatically moves leadership back to preferred replicas.";
    "broker.heartbeat.interval.ms" Int "2000", ANY, ReadOnly,
        "The interval between a broker's heartbeats to the controller.";
    "broker.id" Int "-1", ANY, ReadOnly, "The legacy name of node.id.";
    "broker.rack" String NONE, ANY, ReadOnly,
        "The rack of the broker. Reported to clients and used for rack-aware replica placement.";
    "broker.session.timeout.ms" Int "9000", ANY, ReadOnly,
        "The time without a heartbeat after which the controller fences a broker and elects new leaders for its partitions.";
    "controlled.shutdown.enable" Boolean "true", ANY, ReadOnly,
        "Whether a broker transfers the leadership of its partitions before it shuts down.";
    "controller.listener.names" List NONE, ANY, ReadOnly,
        "The names of the controller listeners, which are not advertised to clients. A broker-only node does not bind them, and uses the first to connect to controllers.";
    "controller.quorum.append.linger.ms" Int "25", at_least(0), ReadOnly, LATER;
    "controller.quorum.auto.join.enable" Boolean "false", ANY, ReadOnly,
        "Whether an observer controller automatically joins the voters once it has caught up. It replaces a voter with the same node id and a different directory id. A controller that is removed does not rejoin until it restarts.";
    "controller.quorum.bootstrap.servers" List "", ANY, ReadOnly,
        "The controllers used to discover a dynamic quorum, as a list of host:port.";
    "controller.quorum.election.backoff.max.ms" Int "1000", at_least(0), ReadOnly, LATER;
    "controller.quorum.election.timeout.ms" Int "1000", at_least(0), ReadOnly,
        "The time that a candidate waits for a majority of votes. Random jitter of up to the same time is added.";
    "controller.quorum.fetch.max.bytes" Int "1048576", at_least(1), ReadOnly,
        "The maximum number of bytes of the metadata log that this node requests in one fetch. A larger batch is still returned whole. After a timeout the node requests less.";
    "controller.quorum.fetch.snapshot.max.bytes" Int "1048576", at_least(1), ReadOnly,
        "The maximum number of bytes of a metadata snapshot that this node fetches in one request. After a timeout the node requests less.";
    "controller.quorum.fetch.timeout.ms" Int "2000", at_least(0), ReadOnly,
        "The time without contact with the quorum leader after which a voter starts an election.";
    "controller.quorum.request.timeout.ms" Int "2000", at_least(0), ReadOnly,
        "The timeout for a request to another controller.";
    "controller.quorum.retry.backoff.ms" Int "20", at_least(0), ReadOnly,
        "The time to wait before retrying a failed request to another controller.";
    "controller.quorum.voters" List "", ANY, ReadOnly,
        "The voters of a static quorum, as a list of id@host:port. Must be the same on every node. Leave it unset for a dynamic quorum.";
    "controller.socket.timeout.ms" Int "30000", ANY, ReadOnly, LATER;
    "create.topic.policy.class.name" Class NONE, ANY, ReadOnly, LATER;
    "fast.failover.enable" Boolean "true", ANY, ReadOnly,
        "Whether a node that closes its connections and refuses new ones is treated as dead at once. Its broker is then fenced, and a controller is replaced, without waiting for a timeout. Gracchus-specific.";
    "initial.broker.registration.timeout.ms" Int "60000", ANY, ReadOnly,
        "How long a starting broker tries to register with the controller before it exits.";
    "leader.imbalance.check.interval.seconds" Long "300", at_least(1), ReadOnly,
        "The interval at which the controller checks for partitions that are not led by their preferred replica.";
    "log.dir.failure.timeout.ms" Long "30000", at_least(1), ReadOnly,
        "The time after which a broker halts if it is still the leader of partitions in a failed log directory that other replicas could lead.";
    "metadata.log.dir" String NONE, ANY, ReadOnly,
        "The directory of the cluster metadata log. Defaults to the first directory in log.dirs.";
    "metadata.log.max.record.bytes.between.snapshots" Long "20971520", at_least(1), ReadOnly,
        "The number of bytes appended to the metadata log since the last snapshot that triggers a new snapshot.";
    "metadata.log.max.snapshot.interval.ms" Long "3600000", at_least(0), ReadOnly,
        "The maximum time between metadata snapshots if the log has new records. 0 disables time-based snapshots.";
    "metadata.log.segment.bytes" Int "1073741824", at_least(8_388_608), ReadOnly,
        "The maximum size of a metadata log segment.";
    "metadata.log.segment.ms" Long "604800000", ANY, ReadOnly,
        "The maximum age of the active metadata log segment before a new one is rolled.";
    "metadata.max.idle.interval.ms" Int "500", at_least(0), ReadOnly, LATER;
    "metadata.max.retention.bytes" Long "104857600", ANY, ReadOnly,
        "The maximum size of the metadata log segments and snapshots that are retained from before the latest snapshot.";
    "metadata.max.retention.ms" Long "604800000", ANY, ReadOnly,
        "How long metadata log segments and snapshots from before the latest snapshot are retained.";
    "node.id" Int NONE, at_least(0), ReadOnly,
        "The unique id of this node in the cluster. It is recorded in the node's log directories and must stay the same.";
    "process.roles" List NONE, LIST_OF(&["broker", "controller"]), ReadOnly,
        "The roles of this node: broker, controller, or both.";
    "unclean.leader.election.enable" Boolean "false", ANY, ClusterWide,
        "Whether a replica outside the ISR may be elected leader as a last resort, which can lose data.";
}
