//! The cluster as a whole, its nodes, and figures over time.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Event, Incident};

/// A part of a page that was denied or did not come; the rest is shown all the same.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct LeftOut {
    /// The name of the field that is empty for it.
    pub part: String,
    pub reason: String,
    /// Whether the user lacks an ACL for it.
    #[serde(default)]
    pub denied: bool,
}

/// The first page. Topics, partitions and groups are counted as far as one may describe them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Overview {
    pub cluster: Cluster,
    pub topics: usize,
    pub groups: Option<usize>,
    pub health: Option<Health>,
    /// The causes of what `health` lists, the worst first.
    #[serde(default)]
    pub incidents: Vec<Incident>,
    /// What the user may do to the cluster, in the words of ACLs; null where that is not told.
    pub operations: Option<Vec<String>>,
    pub left_out: Vec<LeftOut>,
}

/// A cluster and its brokers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Cluster {
    /// Its id.
    pub cluster: String,
    pub features: BTreeMap<String, i16>,
    pub brokers: Vec<Broker>,
}

/// A broker, and its share of the partitions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Broker {
    pub id: i32,
    pub address: String,
    pub rack: Option<String>,
    /// Registered, and not there.
    pub fenced: bool,
    pub leads: usize,
    pub copies: usize,
}

/// What is amiss; lists that are empty are what one wants. Partitions are named as `orders-0`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Health {
    pub well: bool,
    pub brokers: usize,
    pub partitions: usize,
    /// No controller leads: what is known of brokers is of before.
    pub without_controller: bool,
    /// Brokers that are registered, and not there.
    pub fenced_brokers: Vec<i32>,
    /// Brokers that do not answer, and that the controller has not fenced so far.
    pub silent_brokers: Vec<i32>,
    /// Nobody leads them: they can be neither written nor read.
    pub without_leader: Vec<String>,
    /// Fewer copies are in sync than `min.insync.replicas`: acks=all is refused.
    pub under_min_isr: Vec<String>,
    /// Not all copies are in sync.
    pub under_replicated: Vec<String>,
    /// A broker or directory with a copy is not there.
    pub offline_replicas: Vec<String>,
    /// Nothing is amiss with these: copies that are being made are not missing.
    pub moving: usize,
    /// Partitions that another than their first replica leads; nothing is amiss with these either.
    pub not_preferred: usize,
    /// Topics with one copy in a cluster that could hold more, as one that has grown has them. It may be meant so.
    pub single_copy_topics: Vec<String>,
    pub offline_log_dirs: Vec<OfflineDir>,
    /// The first errors of each broker's tiered storage.
    #[serde(default)]
    pub remote_storage_errors: Vec<String>,
    /// Full log directories, and logs that cannot be opened.
    #[serde(default)]
    pub local_storage_errors: Vec<String>,
}

/// A log directory that is out of use.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct OfflineDir {
    pub broker: i32,
    pub path: String,
    /// Why, and what its broker does about it.
    pub trouble: String,
}

/// The nodes, their disks, and what moves between them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct ClusterPage {
    pub cluster: Cluster,
    pub quorum: Option<Quorum>,
    pub log_dirs: Vec<LogDir>,
    pub moves: Vec<Move>,
    pub throttles: Vec<Throttle>,
    pub left_out: Vec<LeftOut>,
}

/// The controllers, and who else has the metadata log.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Quorum {
    pub leader: i32,
    pub leader_epoch: i32,
    pub high_watermark: i64,
    pub replicas: Vec<QuorumReplica>,
}

/// How far a node is in the metadata log.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct QuorumReplica {
    pub node: i32,
    pub directory: Option<String>,
    /// `leader`, `voter` or `observer`.
    pub role: String,
    pub log_end_offset: i64,
    pub lag: i64,
    pub last_fetch_ms: Option<i64>,
    pub last_caught_up_ms: Option<i64>,
    pub endpoints: Vec<String>,
}

/// A log directory of a broker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct LogDir {
    pub broker: i32,
    pub path: String,
    /// Why it is out of use.
    pub trouble: Option<String>,
    /// It gets no new partitions.
    pub cordoned: bool,
    pub partitions: usize,
    /// Of its partitions.
    pub bytes: i64,
    /// Of its disk.
    pub total_bytes: Option<i64>,
    pub usable_bytes: Option<i64>,
}

/// A partition on its way to other brokers or directories.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Move {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<i32>,
    pub adding_replicas: Vec<i32>,
    pub removing_replicas: Vec<i32>,
    pub log_dirs: Vec<DirMove>,
    pub bytes_copied: u64,
    /// Of all new copies together.
    pub bytes: u64,
    pub held_up_by: Option<String>,
}

/// A replica on its way to another directory of its broker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct DirMove {
    pub broker: i32,
    pub from: String,
    pub to: String,
}

/// A setting that limits the moves of a broker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Throttle {
    pub broker: i32,
    pub name: String,
    /// Bytes a second.
    pub value: String,
    /// Where it is set, in words.
    pub from: String,
    /// The same in Kafka's terms.
    pub source_name: String,
}

/// What only a node itself knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct NodeReport {
    pub node: i32,
    pub version: String,
    pub started_ms: i64,
    /// When the values of all charts were taken: the last hour, the oldest first.
    pub times_ms: Vec<i64>,
    pub charts: Vec<Chart>,
    /// Of disks, journals, recovery, scrubbing.
    pub facts: Vec<Facts>,
    /// Its clock when it wrote this.
    #[serde(default)]
    pub now_ms: i64,
    pub open_files: Option<u64>,
    pub open_files_max: Option<u64>,
    /// What it has seen happen in the cluster, the newest first.
    #[serde(default)]
    pub events: Vec<Event>,
}

/// Figures of one unit over time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Chart {
    pub title: String,
    pub unit: Unit,
    pub series: Vec<Series>,
}

/// A line of a chart.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Series {
    pub name: String,
    /// One for each time; null is a gap.
    pub values: Vec<Option<f64>>,
}

/// What a figure counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "snake_case")]
pub enum Unit {
    #[default]
    Count,
    PerSecond,
    Bytes,
    BytesPerSecond,
    Milliseconds,
    /// From 0 to 100.
    Percent,
    /// A moment.
    Time,
}

/// What is known of one thing, such as a disk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Facts {
    pub title: String,
    pub facts: Vec<Fact>,
}

/// A figure, or words.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Fact {
    pub name: String,
    pub value: Option<f64>,
    pub unit: Unit,
    /// Instead of the figure, or beside it.
    pub text: Option<String>,
    /// Somebody should look at it.
    pub is_trouble: bool,
}

/// A topic's records a second, or a group's lag, since the user first looked at it; an hour at most.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct History {
    /// The oldest first.
    pub times_ms: Vec<i64>,
    pub values: Vec<f64>,
}
