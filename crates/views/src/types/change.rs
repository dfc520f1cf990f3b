//! Changes, and what they would do.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Acl, OffsetMove, Owner};

/// Something to be done to a cluster. It is planned first; what is applied is the `change` of that plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Change {
    /// What is left out is as the brokers have it.
    CreateTopic {
        topic: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        partitions: Option<i32>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        replication_factor: Option<i16>,
        #[serde(default)]
        settings: BTreeMap<String, String>,
    },
    /// A new topic with the partitions, copies and settings of another, without its records. Planned as `create_topic`.
    CloneTopic {
        from: String,
        topic: String,
    },
    /// So that it has so many in all.
    AddPartitions {
        topic: String,
        partitions: i32,
    },
    /// Deletes the records that are there when it is planned.
    EmptyTopic {
        topic: String,
        /// Only these.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        partitions: Option<Vec<i32>>,
        /// Filled in by the plan.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        exact: Option<Emptying>,
        /// Only the records before this offset.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        before: Option<i64>,
    },
    DeleteTopics {
        topics: Vec<String>,
        /// Filled in by the plan: a topic that is made anew meanwhile stays.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        ids: Option<Vec<String>>,
    },
    /// Null unsets.
    AlterSettings {
        owner: Owner,
        settings: BTreeMap<String, Option<String>>,
    },
    /// Of a group of any kind that has no members.
    ResetOffsets {
        group: String,
        /// As `orders` or `orders:0,1`; none are all that it reads.
        #[serde(default)]
        topics: Vec<String>,
        to: ResetTo,
    },
    DeleteGroups {
        groups: Vec<String>,
    },
    DeleteOffsets {
        group: String,
        /// As `orders` or `orders:0,1`.
        topics: Vec<String>,
    },
    /// Aborts a transaction that no coordinator will end.
    AbortHanging {
        topic: String,
        partition: i32,
        start_offset: i64,
    },
    /// Aborts what a transactional id has open, and shuts its producer out.
    EndTransaction {
        id: String,
    },
    /// Makes a user, or gives one another password.
    SetUser {
        user: String,
        password: Password,
    },
    DeleteUsers {
        users: Vec<String>,
    },
    CreateAcls {
        acls: Vec<Acl>,
    },
    DeleteAcls {
        acls: Vec<Acl>,
    },
    /// Entity and names as in `Quota`; a value of null removes that limit.
    AlterQuota {
        entity: BTreeMap<String, Option<String>>,
        values: BTreeMap<String, Option<f64>>,
    },
    /// Gives partitions back to their preferred leaders.
    ElectLeaders {
        /// As `orders` or `orders:0,1`; none are all.
        #[serde(default)]
        topics: Vec<String>,
    },
    MoveReplicas {
        moves: Vec<Placement>,
        /// Bytes a second for each broker; without it the brokers throttle by themselves.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        throttle: Option<i64>,
    },
    CancelMoves {
        /// As `orders` or `orders:0,1`; none are all.
        #[serde(default)]
        topics: Vec<String>,
    },
    RegisterSchema {
        subject: String,
        /// `AVRO`, `PROTOBUF` or `JSON`.
        schema_type: String,
        schema: String,
        #[serde(default)]
        references: Vec<SchemaReference>,
    },
    /// Of a subject, or of all that have none of their own.
    SetCompatibility {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        subject: Option<String>,
        /// Such as `BACKWARD` or `FULL_TRANSITIVE`.
        level: String,
    },
    DeleteSubject {
        subject: String,
        /// Only this version.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, ts(optional))]
        version: Option<i32>,
        /// For good: records that were written with it may not be read any more.
        #[serde(default)]
        permanent: bool,
    },
}

/// Which records of which topic go.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Emptying {
    /// The topic's.
    pub id: String,
    /// Whether the plan has said that its policy is widened for the while.
    pub is_compacted: bool,
    pub before: Vec<Position>,
}

/// Where a group is to go.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum ResetTo {
    Earliest,
    Latest,
    /// To the first record of at least this time.
    Time {
        ms: i64,
    },
    Offset {
        offset: i64,
    },
    /// So many records on, or back.
    Shift {
        by: i64,
    },
    /// Each partition to its own offset: what a plan makes of the others.
    Exact {
        offsets: Vec<Position>,
    },
}

/// An offset of a partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Position {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
}

/// The brokers that a partition is to be on; the first is its preferred leader.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Placement {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<i32>,
}

/// A schema that another one imports.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct SchemaReference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

/// A password. It comes back empty in a plan's `change`: who applies that puts it in again.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Password(pub String);

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(secret)")
    }
}

/// What a change would do. Nothing was changed for it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Plan {
    pub title: String,
    pub steps: Vec<Step>,
    /// Of a reset, instead of steps.
    pub offsets: Vec<OffsetMove>,
    pub warnings: Vec<String>,
    /// Something is lost that cannot be brought back.
    pub is_destructive: bool,
    /// The same for a shell, a command a line, without secrets.
    pub command: String,
    /// Made exact, to be applied. Secrets are empty in it (a user's password, the value of a secret setting): put them in again.
    pub change: Change,
}

/// One thing that changes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Step {
    pub what: String,
    /// Null where it is not there yet.
    pub before: Option<String>,
    /// Null where it goes.
    pub after: Option<String>,
}

/// What came of a change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Applied {
    /// What was done, as a sentence.
    pub message: String,
    /// The parts that were refused while others were done, each with its reason.
    pub failures: Vec<String>,
}
