//! Nodes, the quorum and the metadata log.

use super::super::row::*;

broker_keys! {
    "alter.config.policy.class.name" Class NONE, ANY, ReadOnly, LATER;
    "auto.leader.rebalance.enable" Boolean "true", ANY, ReadOnly,
        "Whether leadership goes back to the preferred replicas by itself.";
    "broker.heartbeat.interval.ms" Int "2000", ANY, ReadOnly,
        "How often a broker tells the controller that it lives.";
    "broker.id" Int "-1", ANY, ReadOnly, "The older name of node.id.";
    "broker.rack" String NONE, ANY, ReadOnly,
        "Where the broker stands; shown to clients, and used to spread replicas.";
    "broker.session.timeout.ms" Int "9000", ANY, ReadOnly,
        "A broker that the controller did not hear of for this long is fenced: others lead what it led.";
    "controlled.shutdown.enable" Boolean "true", ANY, ReadOnly,
        "Whether a broker hands over what it leads before it stops.";
    "controller.listener.names" List NONE, ANY, ReadOnly,
        "The listeners of controllers; clients are not told about them. A node that is a broker only has none of them, and speaks to controllers by the first.";
    "controller.quorum.append.linger.ms" Int "25", at_least(0), ReadOnly, LATER;
    "controller.quorum.auto.join.enable" Boolean "false", ANY, ReadOnly,
        "Whether a controller that does not vote asks to, once it has caught up; it takes the place of a voter with its id and another disk. One that is removed asks again only after its next start.";
    "controller.quorum.bootstrap.servers" List "", ANY, ReadOnly,
        "Controllers to ask for the quorum, as host:port; for quorums that keep their voters themselves.";
    "controller.quorum.election.backoff.max.ms" Int "1000", at_least(0), ReadOnly, LATER;
    "controller.quorum.election.timeout.ms" Int "1000", at_least(0), ReadOnly,
        "How long a candidate waits for a majority, with as much random time at most on top.";
    "controller.quorum.fetch.max.bytes" Int "1048576", at_least(1), ReadOnly,
        "The most bytes of the metadata log that this node asks for in one fetch; a larger batch is still sent whole. After a timeout the node asks for less.";
    "controller.quorum.fetch.snapshot.max.bytes" Int "1048576", at_least(1), ReadOnly,
        "The most bytes of a metadata snapshot that this node asks for in one request. After a timeout the node asks for less.";
    "controller.quorum.fetch.timeout.ms" Int "2000", at_least(0), ReadOnly,
        "Without the leader for this long a controller asks for votes.";
    "controller.quorum.request.timeout.ms" Int "2000", at_least(0), ReadOnly,
        "How long the answer of another controller is waited for.";
    "controller.quorum.retry.backoff.ms" Int "20", at_least(0), ReadOnly,
        "The pause after a request to another controller that failed.";
    "controller.quorum.voters" List "", ANY, ReadOnly,
        "The controllers as id@host:port, the same on every node; not set where the quorum keeps its voters itself.";
    "controller.socket.timeout.ms" Int "30000", ANY, ReadOnly, LATER;
    "create.topic.policy.class.name" Class NONE, ANY, ReadOnly, LATER;
    "initial.broker.registration.timeout.ms" Int "60000", ANY, ReadOnly,
        "A broker that cannot register with the controller for this long after its start gives up.";
    "leader.imbalance.check.interval.seconds" Long "300", at_least(1), ReadOnly,
        "How often partitions are looked for whose preferred replica does not lead.";
    "log.dir.failure.timeout.ms" Long "30000", at_least(1), ReadOnly,
        "A broker that is still named as the leader of partitions in a failed log directory after this long, while others could lead them, halts.";
    "metadata.log.dir" String NONE, ANY, ReadOnly,
        "The directory of the cluster metadata log; the first of log.dirs when unset.";
    "metadata.log.max.record.bytes.between.snapshots" Long "20971520", at_least(1), ReadOnly,
        "A snapshot of the metadata is written once this many bytes were logged since the one before.";
    "metadata.log.max.snapshot.interval.ms" Long "3600000", at_least(0), ReadOnly,
        "A snapshot of the metadata is written once this time has passed since the one before, if there is anything new; 0 turns it off.";
    "metadata.log.segment.bytes" Int "1073741824", at_least(8_388_608), ReadOnly,
        "The largest size of a segment of the metadata log.";
    "metadata.log.segment.ms" Long "604800000", ANY, ReadOnly,
        "The age at which a segment of the metadata log is closed.";
    "metadata.max.idle.interval.ms" Int "500", at_least(0), ReadOnly, LATER;
    "metadata.max.retention.bytes" Long "104857600", ANY, ReadOnly,
        "How much of the metadata log and its snapshots is kept beyond the newest snapshot.";
    "metadata.max.retention.ms" Long "604800000", ANY, ReadOnly,
        "How long the metadata log and its snapshots are kept beyond the newest snapshot.";
    "node.id" Int NONE, at_least(0), ReadOnly,
        "The number of this node in its cluster; it stays with the data directory.";
    "process.roles" List NONE, LIST_OF(&["broker", "controller"]), ReadOnly,
        "What this node is: broker, controller, or both in one process.";
    "unclean.leader.election.enable" Boolean "false", ANY, ClusterWide,
        "Whether a replica that is not in sync may lead when no other is left.";
}
