//! What the node's configuration says about the quorum and about decisions.

use std::sync::Arc;

use broker_config::{Address, NodeConfig};
use controller::Settings;
use model::config::{Value, broker_key};
use model::{BrokerId, Uuid};
use quorum::raft::{Node, RaftConfig, ReplicaKey, VoterNode, VoterSet};
use quorum::{Joining, QuorumConfig, VoterEndpoint};
use quorum_controller::Upkeep;

/// ZooKeeper has the log since the last snapshot in memory, and lists its znodes in one answer: some 20,000 at most by this.
const LOG_BYTES_IN_ZOOKEEPER: u64 = 2 << 20;

/// The settings of decisions.
pub(super) fn of_decisions(config: &NodeConfig) -> Settings {
    Settings {
        num_partitions: config.topics.num_partitions,
        default_replication_factor: config.topics.default_replication_factor,
        min_insync_replicas: match value(config, "min.insync.replicas") {
            Some(Value::Integer(number)) => i32::try_from(number).unwrap_or(i32::MAX),
            _ => 1,
        },
        unclean_leader_election: value(config, "unclean.leader.election.enable")
            == Some(Value::Boolean(true)),
        partitions_max: config.topics.max_partitions,
        given: Arc::new(config.properties.clone()),
        ..Settings::default()
    }
}

/// What the file says, or the table.
fn value(config: &NodeConfig, name: &str) -> Option<Value> {
    let key = broker_key(name)?;
    key.parse(config.properties.get(name).map(String::as_str).or(key.default)?)
        .ok()
}

/// The settings of the metadata log.
pub(super) fn of_log(config: &NodeConfig) -> QuorumConfig {
    let log = &config.metadata_log;
    let most = match config.quorum.zookeeper {
        Some(_) => LOG_BYTES_IN_ZOOKEEPER,
        None => u64::MAX,
    };
    QuorumConfig {
        bytes_between_snapshots: log.max_record_bytes_between_snapshots.min(most),
        snapshot_interval_ms: log.max_snapshot_interval_ms,
        segment_bytes: u32::try_from(log.segment_bytes).unwrap_or(u32::MAX),
        segment_ms: log.segment_ms,
        retention_bytes: u64::try_from(log.retention_bytes).ok(),
        retention_ms: Some(log.retention_ms).filter(|kept_ms| *kept_ms >= 0),
    }
}

/// What the active controller does by itself.
pub(super) fn upkeep(config: &NodeConfig) -> Upkeep {
    let leaders = &config.leaders;
    Upkeep {
        session_timeout_ms: config.sessions.session_timeout_ms,
        balance_every_ms: leaders
            .auto_rebalance
            .then_some(leaders.imbalance_check_interval_ms),
        unclean_every_ms: leaders.unclean_election_interval_ms,
        tokens_every_ms: config.tokens.expiry_check_interval_ms,
    }
}

/// Who votes, where the configuration says it.
pub(super) fn voters(config: &NodeConfig) -> VoterSet {
    if config.quorum.zookeeper.is_some() {
        return VoterSet::of_ensemble();
    }
    let voter = |voter: &broker_config::VoterAddress| VoterNode {
        key: ReplicaKey {
            id: voter.id,
            directory_id: Uuid::ZERO,
        },
        node: node(config, voter.id, &voter.address),
    };
    VoterSet(config.quorum.voters.iter().map(voter).collect())
}

/// Whether this node asks to vote.
pub(super) fn joining(config: &NodeConfig) -> Joining {
    match config.quorum.auto_join && config.roles.is_controller() {
        true => Joining::ByItself,
        false => Joining::WhenAdded,
    }
}

/// Whom to ask for the leader, where the log says who votes.
pub(super) fn bootstrap(config: &NodeConfig) -> Vec<Node> {
    // Each has a number of its own, so that one that does not answer is not taken for the others.
    let ids = (2..).map(|number: i32| BrokerId(-number));
    let servers = config.quorum.bootstrap_servers.iter();
    ids.zip(servers)
        .map(|(id, address)| node(config, id, address))
        .collect()
}

fn node(config: &NodeConfig, id: BrokerId, address: &Address) -> Node {
    let name = config
        .controller_listeners
        .first()
        .map_or("", |name| name.as_str());
    Node {
        id,
        endpoints: [VoterEndpoint {
            name: name.into(),
            host: address.host.as_str().into(),
            port: address.port,
        }]
        .into(),
    }
}

/// The times of the quorum.
pub(super) fn times(config: &NodeConfig) -> RaftConfig {
    RaftConfig {
        election_timeout_ms: config.quorum.election_timeout_ms,
        fetch_timeout_ms: config.quorum.fetch_timeout_ms,
        request_timeout_ms: config.quorum.request_timeout_ms,
        retry_backoff_ms: config.quorum.retry_backoff_ms,
        ..RaftConfig::default()
    }
}
