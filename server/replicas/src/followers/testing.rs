//! Lets tests force an order of events on the fetchers.

use std::sync::Arc;

use model::BrokerId;
use node::follower::{Applied, apply};
use replication::FollowerPosition;
use wire::messages::fetch::PartitionData;

use super::Followers;
use crate::replicas::{FollowedPartition, HostedPartition, Truncations};

/// Ends the fetcher of a leader, after calling `meanwhile` until that fetcher has taken its changes.
pub fn end_fetcher(followers: &Followers, leader: BrokerId, meanwhile: impl Fn()) {
    let mut state = followers.state.lock();
    let (_, fetcher) = state
        .fetchers
        .extract_if(.., |id, _| id.leader == leader)
        .next()
        .expect("the leader has a fetcher");
    drop(state);
    while fetcher.inbox.has_changes() {
        meanwhile();
    }
    fetcher.inbox.stop();
    fetcher.thread.join().expect("the fetcher does not panic");
}

/// Applies a leader's response to a fetch that was sent from `position`.
pub fn apply_response(
    partition: &Arc<HostedPartition>,
    position: &FollowerPosition,
    data: PartitionData,
) -> Applied {
    let truncations = &mut Truncations::default();
    apply(
        &mut FollowedPartition {
            partition,
            truncations,
        },
        position,
        data,
        0,
    )
}
