//! The messages of `DeleteShareGroupState`, API key 86.

use model::Uuid;
use wire_derive::{Fields, Message};

use crate::Str;

pub use super::write_share_group_state::{PartitionResult, WriteStateResult as DeleteStateResult};

/// Asks to delete the state of share partitions.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = DeleteShareGroupState, versions = "0", flexible = "0+")]
pub struct DeleteShareGroupStateRequest {
    pub group_id: Str,
    pub topics: Vec<DeleteStateData>,
}

/// An element of [`DeleteShareGroupStateRequest::topics`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DeleteStateData {
    pub topic_id: Uuid,
    pub partitions: Vec<PartitionData>,
}

/// An element of [`DeleteStateData::partitions`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct PartitionData {
    pub partition: i32,
    /// Ours alone: where the log of the group's coordinator ended when this was asked.
    #[wire(tag = 1000, default = -1)]
    pub group_log_end: i64,
}

/// Answers [`DeleteShareGroupStateRequest`]: the outcome for each partition.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct DeleteShareGroupStateResponse {
    pub results: Vec<DeleteStateResult>,
}
