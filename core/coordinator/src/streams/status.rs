//! What a member is told beside its tasks. Applications show these words to their operators, so they are Apache Kafka's.

use std::sync::Arc;

/// Something that keeps a group or a member from working as it should.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Status {
    /// The member runs an earlier version of the application: its epoch, and the group's.
    #[error("The member's topology epoch {0} is behind the group's topology epoch {1}.")]
    StaleTopology(i32, i32),
    /// With some of their names.
    #[error("Source topics {0} are missing.")]
    MissingSourceTopics(String),
    /// With what does not fit.
    #[error("{0}")]
    IncorrectlyPartitionedTopics(String),
    /// With some of their names.
    #[error("Internal topics are missing: {0}")]
    MissingInternalTopics(String),
    /// With the member that asked for it.
    #[error(
        "Streams group member {0} encountered a fatal error and requested a shutdown for the entire application."
    )]
    ShutdownApplication(Arc<str>),
    /// With what it waits for.
    #[error("Assignment delayed due to {0}.")]
    AssignmentDelayed(&'static str),
    /// With their keys.
    #[error(
        "Missing required client tags for rack-aware standby assignment: [{0}]. Configure them via \
         'client.tag.<tagKey>' in your Streams config."
    )]
    MissingClientTags(String),
}
