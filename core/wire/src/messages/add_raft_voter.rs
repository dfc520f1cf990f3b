//! The messages of `AddRaftVoter`, API key 80.

use model::Uuid;
use wire_derive::Message;

use crate::Str;

pub use crate::internal::raft::Endpoint as Listener;

/// Asks to add a voter to the quorum (KIP-853).
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = AddRaftVoter, versions = "0-1", flexible = "0+")]
pub struct AddRaftVoterRequest {
    #[wire(default = Some(Str::new()))]
    pub cluster_id: Option<Str>,
    pub timeout_ms: i32,
    pub voter_id: i32,
    pub voter_directory_id: Uuid,
    pub listeners: Vec<Listener>,
    #[wire(versions = "1+", default = true)]
    pub ack_when_committed: bool,
}

/// Answers [`AddRaftVoterRequest`]: the outcome.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0-1", flexible = "0+")]
pub struct AddRaftVoterResponse {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    #[wire(default = Some(Str::new()))]
    pub error_message: Option<Str>,
}
