//! The keys of a cluster that ZooKeeper coordinates. Apache Kafka 4 has none of them; the names are those that 3.9 has.

use crate::config::row::*;

broker_keys! {
    "zookeeper.connect" String NONE, ANY, ReadOnly,
        "The ZooKeeper connection string with an optional chroot path, such as `zk1:2181,zk2:2181/events`. If set, ZooKeeper elects the controller and stores the metadata log instead of a KRaft quorum. Ignored if controller.quorum.voters or controller.quorum.bootstrap.servers is set. Gracchus-specific.";
    "zookeeper.connection.timeout.ms" Int NONE, at_least(1), ReadOnly,
        "How long a node waits for ZooKeeper on its first start. Defaults to zookeeper.session.timeout.ms. Gracchus-specific.";
    "zookeeper.sasl.jaas.config" Password NONE, ANY, ReadOnly,
        "The DIGEST-MD5 credentials with which this node authenticates to ZooKeeper: `org.apache.zookeeper.server.auth.DigestLoginModule required username=\"..\" password=\"..\";`. Gracchus-specific.";
    "zookeeper.session.timeout.ms" Int "18000", at_least(1), ReadOnly,
        "The ZooKeeper session timeout. When a node's session expires, its broker is fenced and, if it was the controller, a new controller is elected. ZooKeeper may negotiate a different timeout. Gracchus-specific.";
    "zookeeper.set.acl" Boolean "false", ANY, ReadOnly,
        "Whether to set ZooKeeper ACLs so that only the user in zookeeper.sasl.jaas.config can modify the cluster's znodes and read the metadata log. Gracchus-specific.";
    "zookeeper.ssl.client.enable" Boolean "false", ANY, ReadOnly,
        "Must be false. TLS to ZooKeeper is not supported; if true, the node fails to start rather than connect in plaintext. Gracchus-specific.";
}
