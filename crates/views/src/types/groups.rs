//! Groups of every kind, and transactions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{LeftOut, Producer};

/// A group in a list.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct GroupRow {
    pub group: String,
    /// `classic`, `consumer`, `share` or `streams`.
    #[serde(rename = "type")]
    pub kind: String,
    pub state: String,
    pub protocol_type: String,
    /// Records still to be read; null without offsets, and in the console's bare list.
    pub lag: Option<i64>,
    /// The age of the oldest unread record. Measured on request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub lag_ms: Option<i64>,
    /// By how many records a second the lag has recently grown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub lag_trend: Option<f64>,
    /// Offline partitions are missing from the lag.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(test, ts(as = "Option<bool>", optional))]
    pub lag_is_partial: bool,
    /// Which of `read`, `delete` and `describe-configs` the console's user lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, ts(as = "Option<Vec<String>>", optional))]
    pub denied: Vec<String>,
    /// Only among the console's figures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub members: Option<usize>,
}

/// A group with its members, and how far it is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Group {
    pub group: String,
    /// `classic`, `consumer`, `share` or `streams`.
    #[serde(rename = "type")]
    pub kind: String,
    pub state: String,
    pub assignor: String,
    pub coordinator: i32,
    pub lag: Option<i64>,
    /// The age of the oldest unread record. Measured on request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub lag_ms: Option<i64>,
    /// By how many records a second the lag has recently grown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub lag_trend: Option<f64>,
    /// Offline partitions are missing from the lag.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(test, ts(as = "Option<bool>", optional))]
    pub lag_is_partial: bool,
    /// Which of `read`, `delete` and `describe-configs` the console's user lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, ts(as = "Option<Vec<String>>", optional))]
    pub denied: Vec<String>,
    pub members: Vec<Member>,
    pub partitions: Vec<GroupPartition>,
    /// Of a streams group, by their ids.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub subtopologies: Option<BTreeMap<String, Subtopology>>,
    /// Why a streams group does not begin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub not_ready: Option<String>,
}

/// A member of a group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Member {
    pub member: String,
    pub instance: Option<String>,
    pub client: String,
    pub host: String,
    /// As `orders-0`.
    pub partitions: Vec<String>,
    /// In a streams group, like the next two.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub process: Option<String>,
    pub endpoint: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub tasks: Option<Tasks>,
}

/// The tasks of a member of a streams group, as `1_0`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Tasks {
    pub active: Vec<String>,
    pub standby: Vec<String>,
    pub warmup: Vec<String>,
}

/// A part of a streams application.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Subtopology {
    pub reads: Vec<String>,
    pub changelogs: Vec<String>,
}

/// How far a group is in a partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct GroupPartition {
    pub topic: String,
    pub partition: i32,
    /// What is committed; of a share group, its start offset.
    pub offset: Option<i64>,
    pub end: Option<i64>,
    pub lag: Option<i64>,
    /// The age of the oldest unread record. Measured on request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub lag_ms: Option<i64>,
    /// Who reads it; null in a share group.
    pub member: Option<String>,
    /// Who reads it in a share group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub members: Option<Vec<String>>,
}

/// What a reset does in a partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct OffsetMove {
    pub topic: String,
    pub partition: i32,
    pub before: Option<i64>,
    /// Afterwards.
    pub offset: i64,
    pub lag_before: Option<i64>,
    /// Afterwards.
    pub lag: Option<i64>,
}

/// What its coordinator knows of a transactional id.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Transaction {
    pub id: String,
    pub state: String,
    /// Whether readers of what is committed wait for it.
    pub open: bool,
    pub started_ms: Option<i64>,
    pub timeout_ms: i32,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub coordinator: i32,
    /// As `orders-0`.
    pub partitions: Vec<String>,
}

/// All transactional ids, and the transactions that no coordinator will end.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Transactions {
    pub transactions: Vec<Transaction>,
    pub hanging: Vec<Producer>,
    pub left_out: Vec<LeftOut>,
}
