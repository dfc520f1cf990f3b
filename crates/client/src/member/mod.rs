//! Membership in a group for who divides something other than partitions, such as the tasks of a streams application.
//! A [`crate::Consumer`] needs none of this.
//!
//! [`ClassicMember`] speaks JoinGroup and SyncGroup with bytes of the caller's, as every broker does; [`StreamsMember`]
//! speaks the protocol of KIP-1071, in which the broker assigns. Both heartbeat in a task, never make their owner wait,
//! and leave their group when they are dropped. Offsets are committed by [`crate::Client::commit_offsets`].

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
