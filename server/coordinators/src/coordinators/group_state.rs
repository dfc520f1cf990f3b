//! Initializes and deletes the state of share partitions for their groups (`docs/design/share-groups.md`). Kafka:
//! `GroupCoordinatorService.persisterInitialize`.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_cluster::ClusterClient;
use broker_cluster::refusal::Refusal;
use broker_runtime::log_limit::LogLimit;
use coordinator::{Answer, Errand, GroupError, GroupShard, Now, PartitionId, Step};
use model::ErrorCode;
use tokio::sync::oneshot;
use wire::messages::delete_share_group_state::DeleteShareGroupStateRequest;
use wire::messages::initialize_share_group_state::InitializeShareGroupStateRequest;

use super::groups::Groups;
use super::kind::Waiter;
use super::persister::ask_all;

/// Every share group says so, again and again, while the share coordinator is not there.
static FAILURES: LogLimit = LogLimit::new();

/// Lets the shard of a group decide, and waits for its answer. Runs on the persister's thread, since it may append.
pub async fn ask_group(
    groups: &Groups,
    group: &str,
    decide: impl FnOnce(&mut GroupShard<Waiter>, Now, Waiter) -> Step<Waiter>,
) -> Result<Answer, ErrorCode> {
    let (sender, receiver) = oneshot::channel();
    let waiter = Waiter::new(move |answer| drop(sender.send(answer)));
    let decided = groups.decide(group, |shard, now| decide(shard, now, waiter));
    decided.map_err(|unavailable| unavailable.code())?;
    receiver.await.map_err(|_| ErrorCode::NotCoordinator)
}

/// A group has a persister request. If this fails, the group announces it again.
pub(super) async fn fetch_and_carry_out(groups: Arc<Groups>, cluster: Arc<ClusterClient>, group: Arc<str>) {
    let fetched = ask_group(&groups, &group, |shard, now, waiter| {
        shard.share_errand(now, &group, waiter)
    });
    if let Ok(Answer::Errand(Ok(Some(request)))) = fetched.await
        && let Ok(refused) = carry_out(&groups, &cluster, request).await
        && let Some(Refusal { code, message }) = refused.values().next()
        && let Some(left_out) = FAILURES.permit()
    {
        let (partitions, why) = (refused.len(), message.as_deref().unwrap_or(code.name()));
        tracing::warn!(
            left_out,
            "share group {group:?}: cannot initialize or delete the state of {partitions} partitions yet: {why}"
        );
    }
}

/// Sends a persister request. Returns the partitions that failed, once the group has recorded the others.
pub async fn carry_out(
    groups: &Groups,
    cluster: &Arc<ClusterClient>,
    request: Errand,
) -> Result<BTreeMap<PartitionId, Refusal>, GroupError> {
    let group = &request.group;
    // A coordinator that was replaced asks no more. What it has sent until then is known to be late by `group_log_end`.
    let is_wanted = || groups.look(group, |shard, _| shard.awaits(&request)) == Ok(true);
    let to_delete = request
        .delete
        .iter()
        .map(|partition| (*partition, request.group_log_end));
    let mut told =
        ask_all::<DeleteShareGroupStateRequest>(cluster, group, to_delete.collect(), is_wanted).await;
    let to_begin = request
        .initialize
        .iter()
        .map(|(partition, offset)| (*partition, (request.state_epoch, *offset, request.group_log_end)));
    let to_begin = to_begin.collect();
    told.extend(ask_all::<InitializeShareGroupStateRequest>(cluster, group, to_begin, is_wanted).await);
    let refused: BTreeMap<_, _> = told
        .into_iter()
        .filter_map(|(partition, it)| Some((partition, it.err()?)))
        .collect();
    let failures = node::share::failures(&refused);
    let reported = ask_group(groups, group, |shard, now, waiter| {
        shard.share_errand_done(now, &request, &failures, waiter)
    });
    match reported.await {
        Ok(Answer::Errand(written)) => written.map(|_| refused),
        _ => Err(GroupError::NotCoordinator),
    }
}
