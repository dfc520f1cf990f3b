//! What an operator can set about groups. The names and defaults of the keys stand in `model::config`.

use std::sync::Arc;

use crate::catalog::{Catalog, NoTopics};

/// Which way a group with members may change its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MigrationPolicy {
    /// Neither.
    Disabled,
    /// From classic to consumer.
    Upgrade,
    /// From consumer to classic.
    Downgrade,
    /// Both.
    Bidirectional,
}

/// The limits and time-outs of groups and offsets.
#[derive(Clone, Debug)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`.
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay_ms: i32,
    /// How long a new member that never heard back may hold up its group.
    pub new_member_join_timeout_ms: i32,
    /// `group.streams.max.size`, at most [`GroupConfig::MAX_CONSUMER_MEMBERS`] unless the operator says otherwise.
    pub max_streams_members: usize,
    /// Whether `group.streams.topology.description.plugin.class` is set.
    pub keeps_topology_descriptions: bool,
    /// `group.max.size`, at most [`GroupConfig::MAX_MEMBERS`] unless the operator says otherwise.
    pub max_members: usize,
    /// The most that the members of one group may say and be assigned together, in bytes. Their record must fit into the
    /// log. So must the offsets of one commit, which may take as much.
    pub max_group_bytes: usize,
    /// The same of all groups of the node.
    pub max_node_bytes: usize,
    /// What all offsets of the node may take before those of further partitions are refused. Those that are there may grow
    /// by half of that.
    pub max_node_offset_bytes: usize,
    /// `offset.metadata.max.bytes`; like Kafka, counted in UTF-16 units.
    pub max_offset_metadata_units: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention_ms: i64,
    /// `offsets.retention.check.interval.ms`.
    pub offsets_retention_check_interval_ms: i64,
    /// `offsets.commit.timeout.ms`: how long a write may stay uncommitted before its answer is an error.
    pub commit_timeout_ms: i32,
    /// `group.consumer.max.size`, at most [`GroupConfig::MAX_CONSUMER_MEMBERS`] unless the operator says otherwise.
    pub max_consumer_members: usize,
    /// `group.share.max.size`.
    pub max_share_members: usize,
    /// `group.consumer.assignors`.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.migration.policy`.
    pub migration: MigrationPolicy,
    /// Topics, and the settings that change while a node runs.
    pub catalog: Arc<dyn Catalog>,
}

impl GroupConfig {
    /// Members of one group unless `group.max.size` is set (bad input, row 45).
    pub const MAX_MEMBERS: usize = 5_000;
    /// Members of one consumer group unless `group.consumer.max.size` is set.
    pub const MAX_CONSUMER_MEMBERS: usize = 20_000;
    /// What one member of a consumer group may say: some 20,000 names. Each change of it is written whole.
    pub const MAX_MEMBER_BYTES: usize = 2 << 20;
    /// Partitions that one share group has state of. They stand in one record.
    pub const MAX_SHARE_PARTITIONS: usize = 100_000;
    /// Names in the different subscriptions of one share group together. Its shard goes through them when one changes.
    pub const MAX_SHARE_NAMES: usize = 100_000;
    /// A streams group with more members is told who answers queries for what only while it is stable.
    pub const MAX_MEMBERS_TOLD_EACH_STEP: usize = 500;
    /// A classic group that holds more stays one while it has members: all of it would be read under the shard's lock.
    pub const MAX_UPGRADE_BYTES: usize = 8 << 20;
    /// Different regular expressions in one consumer group.
    pub const MAX_PATTERNS: usize = 256;
    /// Bytes of any other name in a group's record.
    pub const MAX_NAME_BYTES: usize = i16::MAX as usize;
    /// Bytes of a group's name.
    pub const MAX_GROUP_ID_BYTES: usize = 1_024;
}

impl Default for GroupConfig {
    fn default() -> GroupConfig {
        GroupConfig {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            new_member_join_timeout_ms: 300_000,
            max_streams_members: GroupConfig::MAX_CONSUMER_MEMBERS,
            keeps_topology_descriptions: false,
            max_members: GroupConfig::MAX_MEMBERS,
            max_group_bytes: 64 * 1024 * 1024,
            max_node_bytes: 512 * 1024 * 1024,
            max_node_offset_bytes: 1024 * 1024 * 1024,
            max_offset_metadata_units: 4_096,
            offsets_retention_ms: 10_080 * 60_000,
            offsets_retention_check_interval_ms: 600_000,
            commit_timeout_ms: 5_000,
            max_consumer_members: GroupConfig::MAX_CONSUMER_MEMBERS,
            max_share_members: 200,
            assignors: Assignor::ALL.into(),
            migration: MigrationPolicy::Bidirectional,
            catalog: Arc::new(NoTopics),
        }
    }
}

/// The estimated memory of a set entry, excluding its strings.
pub(crate) const ENTRY_BYTES: usize = 48;

/// A server-side assignor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Balances partitions as evenly as subscriptions allow, moving as few as possible.
    Uniform,
    /// Gives each member a range of each topic, which co-partitions topics of equal size for joins.
    Range,
}

impl Assignor {
    /// Every assignor.
    pub const ALL: [Assignor; 2] = [Assignor::Uniform, Assignor::Range];

    /// Its name in `group.remote.assignor`.
    pub const fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }
}
