//! Topics, their partitions, and settings of all kinds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{GroupRow, LeftOut};

/// The names of all topics that one may describe, sorted.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct TopicNames {
    /// Without the brokers' own.
    pub topics: Vec<String>,
    /// The brokers' own.
    pub internal: Vec<String>,
}

/// The topics or groups that figures are wanted of: 200 at most.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Names {
    pub names: Vec<String>,
}

/// A topic in a list. A figure is null where a leader does not tell it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct TopicRow {
    pub topic: String,
    pub partitions: usize,
    pub replication_factor: usize,
    /// At most: the marks of transactions, and what compaction took, count too.
    pub records: Option<i64>,
    /// Of the leaders' copies.
    pub bytes: Option<i64>,
    pub internal: bool,
    /// Partitions with copies that are not in sync.
    pub under_replicated: usize,
    /// Partitions without a leader.
    #[serde(default)]
    pub offline: usize,
    /// Partitions with a leader that rejects acks=all.
    #[serde(default)]
    pub under_min_isr: usize,
    /// The sum of the partitions' end offsets.
    pub written: Option<i64>,
    /// Records a second; known from the console's second look on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub rate: Option<f64>,
}

/// A topic with its partitions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Topic {
    pub topic: String,
    pub id: String,
    pub internal: bool,
    /// Those that differ from the built-in defaults.
    pub settings: BTreeMap<String, Option<String>>,
    pub partitions: Vec<Partition>,
}

/// Where a partition is, and what it holds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Partition {
    pub partition: i32,
    pub leader: Option<i32>,
    /// The first is the preferred leader.
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    pub adding_replicas: Vec<i32>,
    pub removing_replicas: Vec<i32>,
    pub eligible_leader_replicas: Option<Vec<i32>>,
    pub last_known_eligible_leader_replicas: Option<Vec<i32>>,
    pub offline_replicas: Option<Vec<i32>>,
    pub start: Option<i64>,
    pub end: Option<i64>,
    pub records: Option<i64>,
    pub bytes: Option<i64>,
    /// For a tiered partition, the size in the bucket. `bytes` is the local size.
    pub remote_bytes: Option<i64>,
    /// For a tiered partition, the size of the closed segments that are not uploaded yet.
    pub upload_lag_bytes: Option<i64>,
}

/// One broker's copy of a partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Replica {
    pub partition: i32,
    pub broker: i32,
    pub log_dir: String,
    pub bytes: i64,
    /// By how many offsets it is behind its leader; null where that is not told.
    pub lag: Option<i64>,
}

/// A producer that a partition remembers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Producer {
    pub topic: String,
    pub partition: i32,
    /// Where its open transaction begins.
    pub start_offset: Option<i64>,
    pub producer_id: i64,
    pub producer_epoch: i32,
    pub coordinator_epoch: i32,
    pub last_timestamp: i64,
    pub host: Option<String>,
    /// Since when its transaction is open.
    pub open_since: Option<i64>,
    /// Its transactional id, where that was looked up.
    pub id: Option<String>,
}

/// All about one topic but who reads it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct TopicPage {
    pub topic: Topic,
    pub replicas: Vec<Replica>,
    pub producers: Vec<Producer>,
    /// What the user may do to it, in the words of ACLs; null where that is not told.
    pub operations: Option<Vec<String>>,
    /// Records a second.
    pub rate: Option<f64>,
    pub left_out: Vec<LeftOut>,
}

/// The groups that read a topic, each with its lag in that topic alone.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Readers {
    pub groups: Vec<GroupRow>,
    pub left_out: Vec<LeftOut>,
}

/// Who reads a topic, and whether it is still written to.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct TopicUse {
    pub topic: String,
    /// Each with its lag in this topic alone.
    pub groups: Vec<GroupRow>,
    /// The largest timestamp of its records.
    pub latest_ms: Option<i64>,
    /// The user lacks Delete on it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(test, ts(as = "Option<bool>", optional))]
    pub delete_denied: bool,
}

/// What has settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "snake_case")]
pub enum OwnerKind {
    Topic,
    Broker,
    /// All brokers that have nothing else of their own.
    #[default]
    Cluster,
    Group,
}

/// Whose settings.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Owner {
    pub kind: OwnerKind,
    /// A broker's is its id; the cluster's is empty.
    #[serde(default)]
    pub name: String,
}

/// A setting, and where its value comes from.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Setting {
    pub name: String,
    /// Null for a secret.
    pub value: Option<String>,
    /// In words, such as `topic` or `built in`.
    pub from: String,
    /// The same in Kafka's terms, such as `topic` or `default`.
    pub source_name: String,
    pub secret: bool,
    /// Whether it is set for this very owner, so that it can be unset.
    pub own: bool,
    pub is_default: bool,
    pub read_only: bool,
    pub built_in: Option<String>,
    /// What it does; only where details were asked for, like the next two.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub does: Option<String>,
    /// Which values it takes, in words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub takes: Option<String>,
    /// All places that have a value for it: the first holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub layers: Option<Vec<Layer>>,
}

/// A place that has a value for a setting.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Layer {
    pub from: String,
    pub source_name: String,
    pub name: String,
    pub value: Option<String>,
}
