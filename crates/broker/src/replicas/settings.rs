//! What the node was told about replication.

use model::config::{Value, broker_key};

use crate::config::NodeConfig;

/// Kafka's selector of replicas for consumers, by the name that its configuration has.
const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// See the module. Times are in milliseconds.
#[derive(Clone, Debug)]
pub(crate) struct ReplicationSettings {
    /// How long a follower in sync may lack a record.
    pub(crate) lag_time_max_ms: i64,
    /// Whether consumers are sent to a replica in their own rack.
    pub(crate) reads_by_rack: bool,
    /// Connections for data to each leader.
    pub(crate) fetchers: usize,
    /// How long a leader waits for records before it answers.
    pub(crate) fetch_wait_max_ms: i32,
    /// From how many bytes on it answers at once.
    pub(crate) fetch_min_bytes: i32,
    /// The most bytes of a partition in an answer.
    pub(crate) fetch_max_bytes: i32,
    /// The most bytes of an answer.
    pub(crate) fetch_response_max_bytes: i32,
    /// The longest that a partition with a fault is left alone.
    pub(crate) fetch_backoff_ms: i64,
    /// How long an answer may take.
    pub(crate) socket_timeout_ms: i64,
    /// The listener that brokers call each other by.
    pub(crate) listener: String,
}

impl ReplicationSettings {
    pub(crate) fn of(config: &NodeConfig) -> ReplicationSettings {
        let number = |name| match value(config, name) {
            Some(Value::Integer(number)) => number,
            _ => 0,
        };
        let bytes = |name| i32::try_from(number(name)).unwrap_or(i32::MAX);
        ReplicationSettings {
            lag_time_max_ms: number("replica.lag.time.max.ms"),
            reads_by_rack: text(config, "replica.selector.class").as_deref() == Some(RACK_AWARE),
            fetchers: usize::try_from(number("num.replica.fetchers"))
                .unwrap_or(1)
                .max(1),
            fetch_wait_max_ms: bytes("replica.fetch.wait.max.ms"),
            fetch_min_bytes: bytes("replica.fetch.min.bytes"),
            fetch_max_bytes: bytes("replica.fetch.max.bytes"),
            fetch_response_max_bytes: bytes("replica.fetch.response.max.bytes"),
            fetch_backoff_ms: number("replica.fetch.backoff.ms"),
            socket_timeout_ms: number("replica.socket.timeout.ms"),
            listener: listener(config),
        }
    }
}

fn value(config: &NodeConfig, name: &str) -> Option<Value> {
    let key = broker_key(name).expect("a key read here is in the table");
    let given = config.properties.get(name).and_then(|text| key.parse(text).ok());
    given.or_else(|| key.parse(key.default?).ok())
}

fn text(config: &NodeConfig, name: &str) -> Option<String> {
    match value(config, name) {
        Some(Value::Text(text)) if !text.is_empty() => Some(text),
        _ => None,
    }
}

/// The one that is named, else the first that speaks the protocol of brokers.
fn listener(config: &NodeConfig) -> String {
    if let Some(name) = text(config, "inter.broker.listener.name") {
        return name.to_uppercase();
    }
    let protocol = text(config, "security.inter.broker.protocol").unwrap_or_default();
    let mut advertised = config.advertised.iter();
    let first = config.advertised.first();
    let named = advertised.find(|endpoint| endpoint.name == protocol).or(first);
    named.map(|endpoint| endpoint.name.clone()).unwrap_or_default()
}
