//! The keys of the balancer, all of them our own.

use crate::config::row::*;

/// Whether the balancer acts without being asked.
pub const BALANCER_ENABLE: &str = "balancer.enable";
/// That somebody has asked for balancing now. Counts in the metadata of the cluster only.
pub const BALANCER_REQUESTED: &str = "balancer.requested";
/// The brokers that were found slow. Counts in the metadata of the cluster only.
pub const BALANCER_SLOW_BROKERS: &str = "balancer.slow.brokers";
/// That a broker gives away all it holds. Counts in the metadata of the cluster only.
pub const BROKER_DRAIN: &str = "broker.drain.enable";

broker_keys! {
    "balancer.delay.ms" Long "300000", at_least(0), ClusterWide,
        "For how long a cluster has to be uneven, with all brokers there and all replicas in sync, before the balancer begins by itself. Draining and slow disks do not wait for it. Gracchus's own.";
    "balancer.enable" Boolean "true", ANY, ClusterWide,
        "Whether the balancer evens the cluster out by itself, and takes leaderships from slow disks. Draining, and balancing that somebody asks for, go on without it. Gracchus's own.";
    "balancer.excluded.topics" List "", ANY, ClusterWide,
        "Topics that are not moved to make the cluster even; a name that ends in * stands for all that begin so. They do leave a broker that is drained. Gracchus's own.";
    "balancer.max.concurrent.moves" Int "32", between(1, 1000), ClusterWide,
        "How many replicas the balancer moves at a time. Gracchus's own.";
    "balancer.requested" Boolean "false", ANY, ClusterWide,
        "Set for all brokers by `gracchus cluster balance`: the cluster is evened out now, and the balancer then removes this. Without effect in a file. Gracchus's own.";
    "balancer.slow.brokers" List "", ANY, ClusterWide,
        "Kept by the balancer: the brokers that lead nothing because their disks are slow. Without effect in a file. Gracchus's own.";
    "balancer.slow.disk.ms" Long "100", at_least(0), ClusterWide,
        "A broker gives its leaderships away when its syncs take at least this long, and five times as long as those of its peers, for half a minute. 0: never. Gracchus's own.";
    "balancer.tolerance.bytes" Long "1073741824", at_least(0), ClusterWide,
        "By how many bytes a broker or a log directory may differ from its share, whatever balancer.tolerance.percent says. Gracchus's own.";
    "balancer.tolerance.percent" Int "10", between(0, 1000), ClusterWide,
        "By how much a broker may differ from its share of replicas, leaders or bytes before the balancer begins by itself. Gracchus's own.";
    "balancer.tolerance.replicas" Int "50", at_least(1), ClusterWide,
        "By how many replicas or leaders a broker may differ from its share, whatever balancer.tolerance.percent says: small clusters are left alone. Gracchus's own.";
    "broker.drain.enable" Boolean "false", ANY, PerBroker,
        "Set for one broker by `gracchus broker drain`: it gets no new replicas, and the balancer moves away those it has. Without effect in a file. Gracchus's own.";
}
