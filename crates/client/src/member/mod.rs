//! Group membership for applications that distribute something other than partitions, such as the tasks of a
//! streams application. Users of [`crate::Consumer`] do not need this module.
//!
//! [`ClassicMember`] uses `JoinGroup` and `SyncGroup` with caller-defined payloads, and works with every
//! broker. [`StreamsMember`] uses the protocol of KIP-1071, in which the broker assigns tasks. Both send
//! heartbeats from a background task, never block the caller, and leave the group when dropped. Commit
//! offsets with [`crate::Client::commit_offsets`].

use std::time::Duration;

mod classic;
pub(crate) mod heartbeats;
pub(crate) mod link;
mod streams;
mod topology;

pub use classic::{ClassicEvent, ClassicMember, MemberConfig};
pub use streams::{
    Endpoint, EndpointPartitions, StatusCode, StreamsEvent, StreamsMember, StreamsMemberConfig, Task, Tasks,
};
pub use topology::{InternalTopic, Subtopology, Topology};

/// How long leaving may take: a coordinator that does not answer finds out by itself.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn milliseconds(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}
