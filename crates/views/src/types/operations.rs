//! Incidents, events, brokers and their clients. Brokers of other versions send some of these, so a new field needs a default.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Broker, Chart, GroupRow, LeftOut, LogDir, NodeReport};

/// The worst first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    Error,
    Warning,
    #[default]
    Info,
}

/// A cause, with its effects.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Incident {
    pub severity: Severity,
    pub cause: String,
    pub advice: String,
    pub brokers: Vec<i32>,
    /// The worst first.
    pub effects: Vec<Effect>,
}

/// What an incident does to clients. A partition counts only under its worst effect.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Effect {
    pub severity: Severity,
    pub text: String,
    /// The first few, with users' topics before internal ones.
    pub topics: Vec<String>,
    pub more_topics: usize,
}

/// A fencing, an election, an ISR change or a step of a reassignment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Event {
    pub at_ms: i64,
    pub severity: Severity,
    pub text: String,
    /// The first few that it affected.
    pub topics: Vec<String>,
}

/// The last hour of all brokers together.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct ClusterActivity {
    /// The brokers that the charts include.
    pub brokers: Vec<i32>,
    /// Those that are offline or have no report, as in Apache Kafka.
    pub missing_brokers: Vec<i32>,
    pub versions: Vec<String>,
    pub times_ms: Vec<i64>,
    pub charts: Vec<Chart>,
    /// The newest first.
    pub events: Vec<Event>,
    /// When the broker that reported the events started.
    pub events_since_ms: Option<i64>,
}

/// What a broker serves over HTTP.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Services {
    /// With the host that it is bound to, which may be a wildcard.
    pub schema_registry: Option<String>,
}

/// A client that a broker has served in the last hour.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct BrokerClient {
    pub client_id: String,
    pub principal: String,
    pub host: String,
    pub software: Option<String>,
    pub connections: usize,
    /// The broker has reached a limit, so topics or other clients may be missing.
    pub truncated: bool,
    pub produced_bytes: u64,
    /// When it last produced to each topic.
    pub produced_ms: BTreeMap<String, i64>,
}

/// The worst first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "snake_case")]
pub enum ReplicaState {
    Offline,
    OutOfSync,
    Leader,
    #[default]
    Follower,
}

/// A replica on a broker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct BrokerReplica {
    pub topic: String,
    pub partition: i32,
    pub state: ReplicaState,
    pub leader: Option<i32>,
    pub bytes: Option<i64>,
}

/// All about one broker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct BrokerPage {
    pub broker: Broker,
    /// False if it is fenced or timed out.
    pub responds: bool,
    /// `leader`, `voter` or `observer`.
    pub quorum_role: Option<String>,
    pub replicas: Vec<BrokerReplica>,
    pub log_dirs: Vec<LogDir>,
    pub report: Option<NodeReport>,
    pub clients: Option<Vec<BrokerClient>>,
    pub left_out: Vec<LeftOut>,
}

/// Where the replicas of some topics are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct ReplicaMap {
    pub brokers: Vec<PlacedBroker>,
    pub partitions: usize,
    /// Partitions whose replicas are all in one rack, in a cluster with several.
    pub in_one_rack: usize,
}

/// A broker's share of a placement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct PlacedBroker {
    /// Its counts are of the chosen topics.
    pub broker: Broker,
    /// The first few hundred, with unhealthy partitions first.
    pub replicas: Vec<BrokerReplica>,
}

/// Which clients write and which groups read topics.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Flows {
    /// Those with a producer or a group.
    pub topics: Vec<TopicFlow>,
    /// Whether every online broker has reported its clients.
    pub has_all_producers: bool,
    pub left_out: Vec<LeftOut>,
}

/// The producers and the groups of one topic.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct TopicFlow {
    pub topic: String,
    pub producers: Vec<TopicProducer>,
    pub groups: Vec<GroupRow>,
}

/// A client that has produced to a topic in the last hour.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct TopicProducer {
    pub client_id: String,
    pub principal: String,
    pub last_ms: i64,
}
