//! What a node is in its cluster: its roles, its quorum, how brokers keep in touch with controllers and with each other.
//!
//! Which listeners a role may have is in `listeners`. Nothing here is looked up or connected to.

use model::BrokerId;

use super::listeners::host_and_port;
use super::reader::Reader;
use super::throttles::ThrottlesConfig;
use super::zookeeper;

/// What a node does for its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Roles {
    /// Holds records and serves clients.
    Broker,
    /// Votes on the metadata of the cluster.
    Controller,
    /// Both in one process.
    Both,
}

impl Roles {
    /// Whether clients are served.
    pub fn is_broker(self) -> bool {
        self != Roles::Controller
    }

    /// Whether the node can be a voter.
    pub fn is_controller(self) -> bool {
        self != Roles::Broker
    }

    pub(super) fn read(reader: &Reader<'_>) -> Roles {
        let roles = reader.list("process.roles").unwrap_or_default();
        let has = |role: &str| roles.iter().any(|other| other == role);
        match (has("broker"), has("controller")) {
            (true, false) => Roles::Broker,
            (false, true) => Roles::Controller,
            (true, true) => Roles::Both,
            (false, false) if zookeeper::coordinates(reader.properties) => Roles::Both,
            (false, false) => {
                let expected = "it must be broker, controller or broker,controller";
                reader.missing("process.roles", expected);
                Roles::Both
            }
        }
    }
}

/// Where another node listens. The name is looked up whenever somebody connects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// A name or an address, without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl std::fmt::Display for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// A controller that the configuration names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterAddress {
    /// Its `node.id`.
    pub id: BrokerId,
    /// Its controller's listener.
    pub address: Address,
}

impl VoterAddress {
    /// Reads `id@host:port`, an address of IPv6 in brackets.
    pub(crate) fn parse(text: &str) -> Option<VoterAddress> {
        let (id, address) = text.split_once('@')?;
        let id = id.parse().ok().filter(|id: &i32| *id >= 0)?;
        let (host, port) = host_and_port(address)?;
        (!host.is_empty()).then_some(VoterAddress {
            id: BrokerId(id),
            address: Address { host, port },
        })
    }
}

/// The quorum of controllers, and its times in milliseconds.
#[derive(Clone, Debug)]
pub struct QuorumConfig {
    /// Who votes, each id once; empty where the metadata log says it.
    pub voters: Vec<VoterAddress>,
    /// Controllers to ask for the quorum; used where no voters are named.
    pub bootstrap_servers: Vec<Address>,
    /// The ensemble that is there in place of voters.
    pub zookeeper: Option<metadata_zookeeper::Settings>,
    /// Whether a controller that does not vote asks to.
    pub auto_join: bool,
    /// A candidate without a majority after this stands again; random time up to as much is added.
    pub election_timeout_ms: i64,
    /// A follower that heard nothing of the leader for this long asks for votes; a leader without a majority that fetches
    /// for one and a half times as long resigns.
    pub fetch_timeout_ms: i64,
    /// How long an answer of another controller is waited for.
    pub request_timeout_ms: i64,
    /// The most bytes of the metadata log that one fetch asks for.
    pub fetch_max_bytes: i32,
    /// The same for a snapshot.
    pub fetch_snapshot_max_bytes: i32,
    /// The pause after a request that failed.
    pub retry_backoff_ms: i64,
}

impl QuorumConfig {
    pub(super) fn read(reader: &Reader<'_>, node_id: BrokerId, roles: Roles) -> QuorumConfig {
        let bootstrap_servers = bootstrap_servers(reader);
        let zookeeper = zookeeper::read(reader);
        QuorumConfig {
            voters: voters(
                reader,
                node_id,
                roles,
                bootstrap_servers.is_empty() && zookeeper.is_none(),
            ),
            bootstrap_servers,
            auto_join: reader.flag("controller.quorum.auto.join.enable") && zookeeper.is_none(),
            zookeeper,
            election_timeout_ms: reader.number("controller.quorum.election.timeout.ms"),
            fetch_timeout_ms: reader.number("controller.quorum.fetch.timeout.ms"),
            request_timeout_ms: reader.number("controller.quorum.request.timeout.ms"),
            fetch_max_bytes: reader.number("controller.quorum.fetch.max.bytes"),
            fetch_snapshot_max_bytes: reader.number("controller.quorum.fetch.snapshot.max.bytes"),
            retry_backoff_ms: reader.number("controller.quorum.retry.backoff.ms"),
        }
    }
}

const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

fn voters(reader: &Reader<'_>, node_id: BrokerId, roles: Roles, asks_nobody: bool) -> Vec<VoterAddress> {
    let texts = reader.list(VOTERS).unwrap_or_default();
    let mut voters: Vec<VoterAddress> = Vec::new();
    for text in &texts {
        match VoterAddress::parse(text) {
            None => reader.wrong(VOTERS, text, "each entry must be id@host:port"),
            Some(voter) if voters.iter().any(|other| other.id == voter.id) => {
                reader.wrong(VOTERS, text, format!("node {} is listed twice", voter.id));
            }
            Some(voter) => voters.push(voter),
        }
    }
    // What was not understood may be this node.
    if voters.len() < texts.len() {
        return voters;
    }
    let is_named = voters.iter().any(|voter| voter.id == node_id);
    let all = texts.join(",");
    match roles {
        Roles::Broker if is_named => reader.wrong(
            VOTERS,
            &all,
            format!(
                "node {node_id} is only a broker; remove it from the voters, or add `controller` to \
                 process.roles"
            ),
        ),
        Roles::Broker if voters.is_empty() && asks_nobody => reader.missing(
            BOOTSTRAP_SERVERS,
            "a broker needs the addresses of the controllers; list them here as host:port, or in \
             controller.quorum.voters as id@host:port",
        ),
        Roles::Controller | Roles::Both if !voters.is_empty() && !is_named => reader.wrong(
            VOTERS,
            &all,
            format!("node {node_id} is a controller and must be listed, as {node_id}@host:port"),
        ),
        _ => {}
    }
    voters
}

fn bootstrap_servers(reader: &Reader<'_>) -> Vec<Address> {
    let mut servers = Vec::new();
    for text in reader.list(BOOTSTRAP_SERVERS).unwrap_or_default() {
        match host_and_port(&text) {
            Some((host, port)) if !host.is_empty() => servers.push(Address { host, port }),
            _ => reader.wrong(BOOTSTRAP_SERVERS, &text, "each entry must be host:port"),
        }
    }
    servers
}

/// How a broker keeps in touch with the controller; times in milliseconds.
#[derive(Clone, Debug)]
pub struct SessionsConfig {
    /// How often a broker says that it lives.
    pub heartbeat_interval_ms: i64,
    /// A broker that was silent for this long is fenced; the active controller's setting holds.
    pub session_timeout_ms: i64,
    /// How long a broker tries to register before it gives up.
    pub initial_registration_timeout_ms: i64,
    /// Whether a broker hands over what it leads before it stops.
    pub controlled_shutdown: bool,
    /// Whether a node that refuses connections is dead without a timeout.
    pub fast_failover: bool,
}

impl SessionsConfig {
    pub(super) fn read(reader: &Reader<'_>) -> SessionsConfig {
        SessionsConfig {
            heartbeat_interval_ms: reader.time("broker.heartbeat.interval.ms"),
            session_timeout_ms: reader.time("broker.session.timeout.ms"),
            initial_registration_timeout_ms: reader.time("initial.broker.registration.timeout.ms"),
            controlled_shutdown: reader.flag("controlled.shutdown.enable"),
            fast_failover: reader.flag("fast.failover.enable"),
        }
    }

    /// Whether a broker that loses one heartbeat may be fenced by it.
    pub fn is_tight(&self) -> bool {
        self.heartbeat_interval_ms.saturating_mul(2) > self.session_timeout_ms
    }
}

/// Which replica a consumer is sent to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaSelector {
    /// The leader.
    Leader,
    /// One in the consumer's rack (`client.rack`), else the leader (KIP-392).
    RackAware,
}

/// How followers fetch from leaders; times in milliseconds.
#[derive(Clone, Debug)]
pub struct ReplicationConfig {
    /// Fetching threads to each leader.
    pub fetchers: usize,
    /// How long a leader may hold back an answer that is too small.
    pub fetch_wait_max_ms: i64,
    /// What an answer should have at least, in bytes.
    pub fetch_min_bytes: i32,
    /// The most bytes of one partition in an answer.
    pub fetch_max_bytes: i32,
    /// The most bytes of an answer.
    pub fetch_response_max_bytes: i32,
    /// The pause after a fetch that failed.
    pub fetch_backoff_ms: i64,
    /// A follower that was not caught up for this long leaves the in-sync set.
    pub lag_time_max_ms: i64,
    /// How long an answer of a leader is waited for.
    pub socket_timeout_ms: i64,
    /// Which replica a consumer is sent to.
    pub selector: ReplicaSelector,
    /// How fast replicas that are not in sync may be copied.
    pub throttles: ThrottlesConfig,
}

impl ReplicationConfig {
    pub(super) fn read(reader: &Reader<'_>) -> ReplicationConfig {
        let config = ReplicationConfig {
            fetchers: reader.threads("num.replica.fetchers"),
            fetch_wait_max_ms: reader.time("replica.fetch.wait.max.ms"),
            fetch_min_bytes: reader.number("replica.fetch.min.bytes"),
            fetch_max_bytes: reader.number("replica.fetch.max.bytes"),
            fetch_response_max_bytes: reader.number("replica.fetch.response.max.bytes"),
            fetch_backoff_ms: reader.number("replica.fetch.backoff.ms"),
            lag_time_max_ms: reader.time("replica.lag.time.max.ms"),
            socket_timeout_ms: reader.time("replica.socket.timeout.ms"),
            selector: selector(reader),
            throttles: ThrottlesConfig::read(reader),
        };
        for (name, most, why) in [
            (
                "replica.socket.timeout.ms",
                config.socket_timeout_ms,
                "or idle fetch requests would time out",
            ),
            (
                "replica.lag.time.max.ms",
                config.lag_time_max_ms,
                "or idle followers would be removed from the ISR",
            ),
        ] {
            if config.fetch_wait_max_ms > most {
                let expected = format!("it must not exceed {name}={most}, {why}");
                let wait = config.fetch_wait_max_ms.to_string();
                reader.wrong("replica.fetch.wait.max.ms", &wait, expected);
            }
        }
        config
    }
}

/// The two selectors that Apache Kafka brings, by the names of their classes.
fn selector(reader: &Reader<'_>) -> ReplicaSelector {
    const KEY: &str = "replica.selector.class";
    const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    match reader.text(KEY).as_deref() {
        None | Some("org.apache.kafka.common.replica.LeaderSelector") => ReplicaSelector::Leader,
        Some(RACK_AWARE) => ReplicaSelector::RackAware,
        Some(other) => {
            let expected = format!("it must be {RACK_AWARE} or unset; custom Java classes are not supported");
            reader.wrong(KEY, other, expected);
            ReplicaSelector::Leader
        }
    }
}

/// Who leads, where nobody asked for an election; times in milliseconds.
#[derive(Clone, Debug)]
pub struct LeadersConfig {
    /// Whether leadership goes back to the preferred replicas by itself.
    pub auto_rebalance: bool,
    /// How often that is looked for.
    pub imbalance_check_interval_ms: i64,
    /// How often partitions are looked for that nobody leads, and that may be led uncleanly.
    pub unclean_election_interval_ms: i64,
}

impl LeadersConfig {
    pub(super) fn read(reader: &Reader<'_>) -> LeadersConfig {
        let seconds: i64 = reader.number("leader.imbalance.check.interval.seconds");
        LeadersConfig {
            auto_rebalance: reader.flag("auto.leader.rebalance.enable"),
            imbalance_check_interval_ms: seconds.saturating_mul(1000),
            unclean_election_interval_ms: reader.number("unclean.leader.election.interval.ms"),
        }
    }
}

#[cfg(test)]
mod tests;
