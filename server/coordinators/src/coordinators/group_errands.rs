//! Carries out what share groups have decided about their state, and reports back to them (`docs/design/share-groups.md`).

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_cluster::ClusterClient;
use broker_runtime::log_limit::LogLimit;
use coordinator::{Answer, Errand, GroupError, GroupShard, Now, PartitionId, Setback, Step};
use model::ErrorCode;
use tokio::sync::oneshot;
use wire::messages::delete_share_group_state::DeleteShareGroupStateRequest;
use wire::messages::initialize_share_group_state::InitializeShareGroupStateRequest;

use super::groups::Groups;
use super::kind::Waiter;
use super::share_errands::{StateRefused, ask_all};

/// Every share group says so, again and again, while the share coordinator is not there.
static SETBACKS: LogLimit = LogLimit::new();

/// Lets the shard of a group decide, and waits for its answer. On the thread of the errands: it may append.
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

/// A group has said that it has an errand. Whatever goes wrong here, it will say so again.
pub(super) async fn fetch_and_carry_out(groups: Arc<Groups>, cluster: Arc<ClusterClient>, group: Arc<str>) {
    let fetched = ask_group(&groups, &group, |shard, now, waiter| {
        shard.share_errand(now, &group, waiter)
    });
    if let Ok(Answer::Errand(Ok(Some(errand)))) = fetched.await
        && let Ok(refused) = carry_out(&groups, &cluster, errand).await
        && let Some(StateRefused { code, message }) = refused.values().next()
        && let Some(left_out) = SETBACKS.permit()
    {
        let (partitions, why) = (refused.len(), message.as_deref().unwrap_or(code.name()));
        tracing::warn!(
            left_out,
            "share group {group:?}: cannot initialize or delete the state of {partitions} partitions yet: {why}"
        );
    }
}

/// Does an errand, and yields the partitions for which that failed, once the group has written down the others.
pub async fn carry_out(
    groups: &Groups,
    cluster: &Arc<ClusterClient>,
    errand: Errand,
) -> Result<BTreeMap<PartitionId, StateRefused>, GroupError> {
    let group = &errand.group;
    // A coordinator that was replaced asks no more. What it has sent until then is known to be late by `group_log_end`.
    let is_wanted = || groups.look(group, |shard, _| shard.awaits(&errand)) == Ok(true);
    let to_delete = errand
        .delete
        .iter()
        .map(|partition| (*partition, errand.group_log_end));
    let mut told =
        ask_all::<DeleteShareGroupStateRequest>(cluster, group, to_delete.collect(), is_wanted).await;
    let to_begin = errand
        .initialize
        .iter()
        .map(|(partition, offset)| (*partition, (errand.state_epoch, *offset, errand.group_log_end)));
    let to_begin = to_begin.collect();
    told.extend(ask_all::<InitializeShareGroupStateRequest>(cluster, group, to_begin, is_wanted).await);
    let refused: BTreeMap<_, _> = told
        .into_iter()
        .filter_map(|(partition, it)| Some((partition, it.err()?)))
        .collect();
    let setbacks: BTreeMap<_, _> = refused
        .iter()
        .map(|(partition, it)| (*partition, setback(it)))
        .collect();
    let reported = ask_group(groups, group, |shard, now, waiter| {
        shard.share_errand_done(now, &errand, &setbacks, waiter)
    });
    match reported.await {
        Ok(Answer::Errand(written)) => written.map(|_| refused),
        _ => Err(GroupError::NotCoordinator),
    }
}

fn setback(refused: &StateRefused) -> Setback {
    match refused.code {
        ErrorCode::FencedStateEpoch => Setback::Fenced,
        _ => Setback::Unanswered,
    }
}
