//! The messages of `ReadShareGroupState`, API key 84.

use model::Uuid;
use wire_derive::{Fields, Message};

use crate::Str;

pub use crate::internal::share_state::StateBatch;

/// Asks to read the state of share partitions.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = ReadShareGroupState, versions = "0", flexible = "0+")]
pub struct ReadShareGroupStateRequest {
    pub group_id: Str,
    pub topics: Vec<ReadStateData>,
}

/// An element of [`ReadShareGroupStateRequest::topics`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct ReadStateData {
    pub topic_id: Uuid,
    pub partitions: Vec<PartitionData>,
}

/// An element of [`ReadStateData::partitions`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct PartitionData {
    pub partition: i32,
    pub leader_epoch: i32,
    /// Ours alone: where the newest epochs begin in the leader's log, oldest first.
    #[wire(tag = 1000)]
    pub epoch_starts: Vec<EpochStart>,
}

/// An element of [`PartitionData::epoch_starts`].
#[derive(Fields, Clone, Debug, PartialEq, Eq)]
pub struct EpochStart {
    pub leader_epoch: i32,
    pub start_offset: i64,
}

/// Answers [`ReadShareGroupStateRequest`]: the state of each partition.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct ReadShareGroupStateResponse {
    pub results: Vec<ReadStateResult>,
}

/// An element of [`ReadShareGroupStateResponse::results`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct ReadStateResult {
    pub topic_id: Uuid,
    pub partitions: Vec<PartitionResult>,
}

/// An element of [`ReadStateResult::partitions`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct PartitionResult {
    pub partition: i32,
    pub error_code: i16,
    pub error_message: Option<Str>,
    pub state_epoch: i32,
    pub start_offset: i64,
    pub state_batches: Vec<StateBatch>,
    /// Ours alone: where the log of the group's coordinator ended when it initialized this state.
    #[wire(tag = 1000, default = -1)]
    pub group_log_end: i64,
}
