//! The share coordinator (KIP-932): how far each share group is in each partition, on `__share_group_state`.
//!
//! The partitions' leaders hand records out and know what became of them; here that is kept, so that the next leader knows too.
//! Two epochs fence: that of the state, which the group sets, and that of the partition's leader.

mod batches;
mod fence;
mod record;
mod rules;
mod shard;

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use model::ErrorCode;
use model::Uuid;

pub use record::{ShareRecord, Snapshot, StateEntry, Update};
pub use shard::ShareShard;
pub use wire::internal::share_state::StateBatch;
pub use wire::messages::read_share_group_state::EpochStart;

use crate::catalog::{Catalog, NoTopics};
use crate::error::WriteError;

/// The start offset of a partition in which the group has not begun: `share.auto.offset.reset` decides. In a change, the start
/// offset that there is.
pub const NOT_BEGUN: i64 = -1;

/// A share partition: a partition as one group reads it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShareKey {
    /// The group.
    pub group: Arc<str>,
    /// The topic's id.
    pub topic: Uuid,
    /// The partition's index.
    pub partition: i32,
}

/// The text whose hash says which partition of `__share_group_state` has it.
impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.group, self.topic, self.partition)
    }
}

impl FromStr for ShareKey {
    type Err = ShareStateError;

    /// The group's name may have colons of its own.
    fn from_str(text: &str) -> Result<ShareKey, ShareStateError> {
        let key = || {
            let (rest, partition) = text.rsplit_once(':')?;
            let (group, topic) = rest
                .rsplit_once(':')
                .filter(|(group, _)| !group.trim().is_empty())?;
            Some(ShareKey {
                group: group.into(),
                topic: topic.parse().ok()?,
                partition: partition.parse().ok()?,
            })
        };
        key().ok_or(ShareStateError::Invalid(
            "invalid share partition key; expected GROUP:TOPIC_ID:PARTITION",
        ))
    }
}

/// How far a group is in a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareState {
    /// The group's epoch when this state was begun.
    pub state_epoch: i32,
    /// That of the newest leader that has read it.
    pub leader_epoch: i32,
    /// All before this is done with; or [`NOT_BEGUN`].
    pub start_offset: i64,
    /// So many records from there on are done with too; -1 where that is not known.
    pub delivery_complete_count: i32,
    /// What is known of records from there on: in order, and none overlaps another.
    pub batches: Vec<StateBatch>,
    /// That of its [`Snapshot`]. It tells apart the states of two groups of one name, whose epochs may be equal.
    pub group_log_end: i64,
}

/// What is said of a share partition that has no state.
impl Default for ShareState {
    fn default() -> ShareState {
        ShareState {
            state_epoch: 0,
            leader_epoch: 0,
            start_offset: NOT_BEGUN,
            delivery_complete_count: -1,
            batches: Vec::new(),
            group_log_end: -1,
        }
    }
}

/// What a leader has to add. An epoch of -1 is not looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateChange {
    /// The epoch of the state that it has read.
    pub state_epoch: i32,
    /// Its own.
    pub leader_epoch: i32,
    /// The start offset from now on, or [`NOT_BEGUN`].
    pub start_offset: i64,
    /// So many records from there on are done with.
    pub delivery_complete_count: i32,
    /// The records with which something has happened.
    pub batches: Vec<StateBatch>,
}

/// What is asked about a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateRequest {
    /// Its group has it begin, anew if it had begun.
    Initialize {
        /// The group's epoch.
        state_epoch: i32,
        /// Where, or [`NOT_BEGUN`].
        start_offset: i64,
    },
    /// A leader takes it over, and fences those before it.
    Read {
        /// The leader's epoch.
        leader_epoch: i32,
    },
    /// The same, and what the state says of records that this leader's log has lost is dropped.
    TakeOver {
        /// The leader's epoch.
        leader_epoch: i32,
        /// Where the newest epochs begin in its log, oldest first.
        epoch_starts: Vec<EpochStart>,
    },
    /// Somebody looks.
    Summary,
    /// Its leader has something to add.
    Write(StateChange),
    /// Its group is done with it.
    Delete,
    /// One of the group's requests, made when the log of its coordinator ended at this offset. That tells which of two is the
    /// later one, across coordinators and across groups of one name; -1 tells nothing.
    AsOf(i64, Box<StateRequest>),
}

/// The state after a request, once that is committed.
pub type ShareAnswer = Result<Arc<ShareState>, ShareStateError>;

/// Why a request about a share partition was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareStateError {
    /// It makes no sense.
    #[error("{0}")]
    Invalid(&'static str),
    /// The group has not had it begin, or is done with it.
    #[error("the share partition is not initialized")]
    NotInitialized,
    /// This broker knows no such partition.
    #[error("unknown topic or partition")]
    UnknownPartition,
    /// A later leader has read it.
    #[error("the leader epoch of the share partition is fenced")]
    FencedLeader,
    /// It was begun anew.
    #[error("the state epoch of the share partition is fenced")]
    FencedState,
    /// It, or the state of the node, is as large as allowed.
    #[error("share group state reached its memory limit; delete unused groups, or add brokers")]
    Full,
    /// This shard gave up its partition.
    #[error("this broker is no longer the coordinator")]
    NotCoordinator,
    /// What the request decided could not be made durable.
    #[error("cannot write to __share_group_state: {0}")]
    Write(#[from] WriteError),
}

impl ShareStateError {
    /// Its code in a response.
    pub fn code(self) -> ErrorCode {
        match self {
            ShareStateError::Invalid(_) | ShareStateError::NotInitialized => ErrorCode::InvalidRequest,
            ShareStateError::UnknownPartition => ErrorCode::UnknownTopicOrPartition,
            ShareStateError::FencedLeader => ErrorCode::FencedLeaderEpoch,
            ShareStateError::FencedState => ErrorCode::FencedStateEpoch,
            ShareStateError::Full => ErrorCode::UnknownServerError,
            ShareStateError::NotCoordinator => ErrorCode::NotCoordinator,
            ShareStateError::Write(error) => error.code(),
        }
    }
}

/// The limits and times of the share coordinator.
#[derive(Clone, Debug)]
pub struct ShareConfig {
    /// `share.coordinator.snapshot.update.records.per.snapshot`.
    pub updates_per_snapshot: u32,
    /// `share.coordinator.write.timeout.ms`.
    pub write_timeout_ms: i32,
    /// `share.coordinator.cold.partition.snapshot.interval.ms`.
    pub cold_interval_ms: i32,
    /// What the state of the node may take before further share partitions are refused. Those that are there may grow by half
    /// of that.
    pub max_node_bytes: usize,
    /// The topics.
    pub catalog: Arc<dyn Catalog>,
}

impl ShareConfig {
    /// Batches of one share partition: three times the records that a leader may have in flight.
    pub const MAX_BATCHES: usize = 30_000;
}

impl Default for ShareConfig {
    fn default() -> ShareConfig {
        ShareConfig {
            updates_per_snapshot: 500,
            write_timeout_ms: 5_000,
            cold_interval_ms: 300_000,
            max_node_bytes: 256 << 20,
            catalog: Arc::new(NoTopics),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_from_its_end_so_that_a_group_may_have_colons() {
        let text = "a:b:xsHMgVT6T2CVmKbCxmsrSw:7";
        let key: ShareKey = text.parse().unwrap();
        assert_eq!((&*key.group, key.partition, &*key.to_string()), ("a:b", 7, text));
        for wrong in [
            "",
            "g",
            "g:0",
            " :xsHMgVT6T2CVmKbCxmsrSw:7",
            "g:topic:7",
            "g:xsHMgVT6T2CVmKbCxmsrSw:",
        ] {
            assert!(wrong.parse::<ShareKey>().is_err(), "{wrong}");
        }
    }
}
