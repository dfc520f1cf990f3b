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
        "How long the cluster must be imbalanced, with all brokers online and all replicas in sync, before automatic balancing starts. The delay does not apply to draining or to slow disks. Gracchus-specific.";
    "balancer.enable" Boolean "true", ANY, ClusterWide,
        "Whether the balancer automatically balances the cluster and moves leadership away from brokers with slow disks. Draining and manually requested balancing work regardless. Gracchus-specific.";
    "balancer.excluded.topics" List "", ANY, ClusterWide,
        "Topics that the balancer does not reassign to balance the cluster. A name ending in * matches a prefix. Their replicas are still moved off a draining broker. Gracchus-specific.";
    "balancer.max.concurrent.moves" Int "32", between(1, 1000), ClusterWide,
        "The maximum number of replicas that the balancer reassigns concurrently. Gracchus-specific.";
    "balancer.requested" Boolean "false", ANY, ClusterWide,
        "Requests immediate balancing. Set cluster-wide by `gracchus cluster balance` and removed by the balancer afterwards. Has no effect in a configuration file. Gracchus-specific.";
    "balancer.slow.brokers" List "", ANY, ClusterWide,
        "The brokers that are excluded from leadership because their disks are slow. Maintained by the balancer. Has no effect in a configuration file. Gracchus-specific.";
    "balancer.slow.disk.ms" Long "100", at_least(0), ClusterWide,
        "The fsync latency at which a disk counts as slow. Leadership moves off a broker whose latency is at least this value, and five times that of its peers, for 30 seconds. 0 disables the check. Gracchus-specific.";
    "balancer.tolerance.bytes" Long "1073741824", at_least(0), ClusterWide,
        "The deviation in bytes from an even distribution that is always tolerated for a broker or log directory, regardless of balancer.tolerance.percent. Gracchus-specific.";
    "balancer.tolerance.percent" Int "10", between(0, 1000), ClusterWide,
        "The percentage by which a broker's replicas, leaders or bytes may deviate from an even distribution before automatic balancing starts. Gracchus-specific.";
    "balancer.tolerance.replicas" Int "50", at_least(1), ClusterWide,
        "The deviation in replicas or leaders from an even distribution that is always tolerated for a broker, regardless of balancer.tolerance.percent. This avoids automatic balancing in small clusters. Gracchus-specific.";
    "broker.drain.enable" Boolean "false", ANY, PerBroker,
        "Whether the broker is draining: it receives no new replicas, and the balancer reassigns its existing ones. Set per broker by `gracchus broker drain`. Has no effect in a configuration file. Gracchus-specific.";
}
