//! What the checks know of a cluster. It is also the bundle, so it never holds a secret or a record.

use std::collections::BTreeMap;

use serde::Serialize;
use views::{GroupRow, LogDir, Move, NodeReport, Overview, Producer, Quorum, Throttle};

pub(crate) type Config = BTreeMap<String, String>;

#[derive(Debug, Default, Serialize)]
pub(crate) struct Facts {
    pub(crate) overview: Overview,
    /// Why this client cannot use the advertised listener of a broker.
    pub(crate) unreachable: BTreeMap<i32, String>,
    pub(crate) quorum: Option<Quorum>,
    pub(crate) log_dirs: Vec<LogDir>,
    pub(crate) reassignments: Vec<Move>,
    pub(crate) throttles: Vec<Throttle>,
    pub(crate) nodes: Vec<NodeReport>,
    /// What differs from the defaults.
    pub(crate) broker_configs: BTreeMap<i32, Config>,
    pub(crate) topics: BTreeMap<String, Topic>,
    pub(crate) groups: Vec<Group>,
    pub(crate) hanging_transactions: Vec<Producer>,
    /// What could not be gathered, and why.
    pub(crate) skipped: BTreeMap<&'static str, String>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Topic {
    /// What differs from the defaults; `None` without DescribeConfigs.
    pub(crate) config: Option<Config>,
    pub(crate) partitions: Vec<Partition>,
}

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Partition {
    pub(crate) leader: Option<i32>,
    pub(crate) replicas: Vec<i32>,
    pub(crate) isr: Vec<i32>,
    pub(crate) start: Option<i64>,
    pub(crate) end: Option<i64>,
    pub(crate) bytes: Option<i64>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Group {
    #[serde(flatten)]
    pub(crate) row: GroupRow,
    /// Whether it was rebalancing whenever it was looked at.
    pub(crate) keeps_rebalancing: bool,
    /// The partitions in which it has records to read, or whose offset is out of range.
    pub(crate) positions: Vec<Position>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Position {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) start: i64,
    pub(crate) end: i64,
    /// The member that has the partition and has not committed in it, as `client at host`.
    pub(crate) stalled_member: Option<String>,
    /// The age of its next record.
    pub(crate) lag_ms: Option<i64>,
}
