//! Share groups (KIP-932): what their members and administrators ask of the group coordinator, and what brokers ask of the share
//! coordinator. The rules stand in the crate `coordinator`; here requests are translated, and errors become codes.

pub mod alter_share_group_offsets;
pub mod delete_share_group_offsets;
pub mod delete_share_group_state;
pub mod describe_share_group_offsets;
pub mod initialize_share_group_state;
pub mod read_share_group_state;
pub mod read_share_group_state_summary;
pub mod share_group_describe;
pub mod share_group_heartbeat;
mod states;
pub mod write_share_group_state;

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_coordinators::{Waiter, ask_group, carry_out};
use coordinator::{Answer, Errand, GroupShard, Now, PartitionId, Step};
use metadata::Image;
use model::acl::Operation;
use model::{ErrorCode, Uuid};

use super::groups::{self, MISMATCH, refusal};
use super::{GROUP_REFUSED, TOPIC_REFUSED};
use crate::dispatch::{Keeps, Node, Reply, Rights};
use crate::handlers::{Refusable, Refusal};

/// The cluster's `share.version`: 1 is share groups, 2 their dead-letter topics.
pub(crate) fn level(node: &Node) -> i16 {
    node.metadata.image().features.level("share.version")
}

/// Whether the cluster has share groups switched on.
pub(crate) fn is_enabled(node: &Node) -> bool {
    level(node) > 0
}

/// What is refused without a look at the group.
fn judge(node: &Node, rights: &Rights, operation: Operation, group: &str) -> Result<(), ErrorCode> {
    groups::judge(is_enabled(node), rights, operation, group)
}

/// Zero for a topic that is not there.
fn id_of(image: &Image, name: &str) -> Uuid {
    image.topics.by_name(name).map_or(Uuid::ZERO, |topic| topic.id)
}

/// A refusal about offsets, which has words where a right is lacking.
fn worded(code: ErrorCode) -> Refusal {
    match code {
        ErrorCode::GroupAuthorizationFailed => Refusal::fixed(code, GROUP_REFUSED),
        ErrorCode::TopicAuthorizationFailed => Refusal::fixed(code, TOPIC_REFUSED),
        _ => code.into(),
    }
}

/// Has the offsets of a group changed on the thread of the errands.
fn change_offsets<R: Refusable + Send + 'static>(
    node: &Node,
    change: impl Future<Output = Result<R, Refusal>> + Send + 'static,
) -> Reply<R> {
    Reply::after(node.persister().run(change), Keeps::Request, |changed| {
        Reply::Now(changed.unwrap_or_else(R::refused))
    })
}

/// The errand that a group answers an administrator with, if any.
async fn errand_of(
    node: &Node,
    group: &str,
    decide: impl FnOnce(&mut GroupShard<Waiter>, Now, Waiter) -> Step<Waiter>,
) -> Result<Option<Errand>, Refusal> {
    match ask_group(node.groups(), group, decide).await? {
        Answer::Errand(errand) => errand.map_err(|error| refusal(group, error)),
        _ => Err(MISMATCH.into()),
    }
}

/// Does it, and yields the partitions for which that failed. Where the share coordinator was not there the whole request has
/// failed: only that do clients ask again.
pub(super) async fn see_through(
    node: &Arc<Node>,
    errand: Option<Errand>,
) -> Result<BTreeMap<PartitionId, Refusal>, Refusal> {
    let Some(errand) = errand else {
        return Ok(BTreeMap::new());
    };
    let group = errand.group.clone();
    let refused = carry_out(node.groups(), &node.cluster, errand)
        .await
        .map_err(|error| refusal(&group, error))?;
    let unavailable = refused
        .values()
        .find(|it| it.code == ErrorCode::CoordinatorNotAvailable)
        .cloned();
    unavailable.map_or(Ok(refused), Err)
}
