//! The statuses in a streams heartbeat response. Applications log the messages, so they match Kafka's.

use std::sync::Arc;

/// A problem of a group or a member.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Status {
    /// The member runs an earlier version of the application: its epoch, and the group's.
    #[error("The member's topology epoch {0} is behind the group's topology epoch {1}.")]
    StaleTopology(i32, i32),
    /// Holds some of the topic names.
    #[error("Source topics {0} are missing.")]
    MissingSourceTopics(String),
    /// Holds a description of the mismatch.
    #[error("{0}")]
    IncorrectlyPartitionedTopics(String),
    /// Holds some of the topic names.
    #[error("Internal topics are missing: {0}")]
    MissingInternalTopics(String),
    /// Holds the member that requested the shutdown.
    #[error(
        "Streams group member {0} encountered a fatal error and requested a shutdown for the entire application."
    )]
    ShutdownApplication(Arc<str>),
    /// Holds the reason.
    #[error("Assignment delayed due to {0}.")]
    AssignmentDelayed(&'static str),
    /// Holds the tag keys.
    #[error(
        "Missing required client tags for rack-aware standby assignment: [{0}]. Configure them via \
         'client.tag.<tagKey>' in your Streams config."
    )]
    MissingClientTags(String),
}
