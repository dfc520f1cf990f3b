//! Asking the share coordinator, on whichever broker it is for a share partition: this one by a call.
//!
//! All of it runs on the thread `share-errands`. While a coordinator moves, loads or cannot write, it is asked again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_cluster::refusal::Refusal;
use broker_cluster::{ClusterClient, auto_create, creation_failure};
use broker_network::peers::Lane;
use coordinator::{PartitionId, ShareKey};
use metadata::Image;
use model::{BrokerId, ErrorCode, SHARE_GROUP_STATE, partition_for_id};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use wire::Str;

use super::share_requests::{StateApi, Told};
use super::share_states::ShareErrands;

/// For how long attempts are begun: longer than a broker takes to be found dead, shorter than clients wait.
const PATIENCE: Duration = Duration::from_secs(15);
/// For how long one is waited for: longer than a coordinator waits for its replicas.
const ATTEMPT: Duration = Duration::from_secs(7);
/// After an attempt that left share partitions without an answer; then twice that, up to the longest.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Why the share coordinator did not do what it was asked.
pub(crate) type StateRefused = Refusal;

/// Asks about one share partition, for its leader. A write that is refused for want of a coordinator may have been kept all the
/// same.
pub(crate) fn ask_one<A: StateApi>(
    errands: &ShareErrands,
    key: ShareKey,
    asked: A::Asked,
) -> oneshot::Receiver<Result<A::Answered, StateRefused>> {
    let cluster = errands.cluster.clone();
    errands.run(async move {
        let asked = BTreeMap::from([((key.topic, key.partition), asked)]);
        let told = ask_all::<A>(&cluster, &key.group, asked, || true).await;
        let unanswered = || Err(ErrorCode::CoordinatorNotAvailable.into());
        told.into_values().next().unwrap_or_else(unanswered)
    })
}

/// Asks about share partitions of a group, for as long as that `is_wanted`. Each has an answer, if only
/// COORDINATOR_NOT_AVAILABLE.
pub async fn ask_all<A: StateApi>(
    cluster: &Arc<ClusterClient>,
    group: &Arc<str>,
    mut left: BTreeMap<PartitionId, A::Asked>,
    is_wanted: impl Fn() -> bool,
) -> Told<A::Answered> {
    if !cluster.config.share_groups.keeps_state {
        return left
            .into_keys()
            .map(|partition| (partition, Ok(A::Answered::default())))
            .collect();
    }
    let (deadline, mut pause) = (Instant::now() + PATIENCE, FIRST_PAUSE);
    let mut told = Told::new();
    let mut message = None;
    while !left.is_empty() && Instant::now() < deadline && is_wanted() {
        if cluster
            .metadata
            .image()
            .topics
            .by_name(SHARE_GROUP_STATE)
            .is_none()
        {
            let not_made = auto_create(cluster, None, &[SHARE_GROUP_STATE.into()]).await;
            message = creation_failure(&not_made, SHARE_GROUP_STATE).map(Str::from);
            if message.is_some() {
                break;
            }
        }
        for (partition, answer) in attempt::<A>(cluster, group, &left).await {
            let is_final = answer
                .as_ref()
                .err()
                .is_none_or(|it| !may_pass(cluster, partition, it.code));
            if is_final && left.remove(&partition).is_some() {
                told.insert(partition, answer);
            }
        }
        if !left.is_empty() {
            sleep(pause).await;
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    }
    let code = ErrorCode::CoordinatorNotAvailable;
    let unanswered = StateRefused { code, message };
    told.extend(
        left.into_keys()
            .map(|partition| (partition, Err(unanswered.clone()))),
    );
    told
}

/// Whether asking again may help. The coordinator may not have heard yet of a topic that this broker knows.
fn may_pass(cluster: &ClusterClient, (topic, index): PartitionId, code: ErrorCode) -> bool {
    match code {
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress => true,
        ErrorCode::UnknownTopicOrPartition => {
            let image = cluster.metadata.image();
            image
                .topics
                .by_id(topic)
                .is_some_and(|topic| topic.partition(index).is_some())
        }
        _ => false,
    }
}

/// Asks every coordinator once, all at the same time. Who does not answer is left out.
async fn attempt<A: StateApi>(
    cluster: &Arc<ClusterClient>,
    group: &Arc<str>,
    left: &BTreeMap<PartitionId, A::Asked>,
) -> Told<A::Answered> {
    let mut by_coordinator = BTreeMap::<(BrokerId, Lane), Vec<_>>::new();
    {
        let image = cluster.metadata.image();
        for (partition, asked) in left {
            if let Some(coordinator) = coordinator_of(&image, group, *partition) {
                by_coordinator
                    .entry(coordinator)
                    .or_default()
                    .push((*partition, asked));
            }
        }
    }
    let mut under_way = Vec::new();
    for ((broker, lane), asked) in by_coordinator {
        let (cluster, request) = (cluster.clone(), A::request(Str::from(&**group), &asked));
        let answer = async move { cluster.ask_broker(broker, lane, ATTEMPT, |_| request).await };
        under_way.push((broker, tokio::spawn(answer)));
    }
    let mut told = Told::new();
    for (broker, answer) in under_way {
        match answer.await {
            Ok(Ok(response)) => told.extend(A::told(response)),
            Ok(Err(error)) => {
                tracing::debug!("share group {group:?}: state request to broker {broker} failed: {error}")
            }
            Err(_) => {}
        }
    }
    told
}

fn coordinator_of(
    image: &Image,
    group: &Arc<str>,
    (topic, partition): PartitionId,
) -> Option<(BrokerId, Lane)> {
    let states = image.topics.by_name(SHARE_GROUP_STATE)?;
    let key = ShareKey {
        group: group.clone(),
        topic,
        partition,
    };
    let index = partition_for_id(
        &key.to_string(),
        i32::try_from(states.partition_count()).unwrap_or(i32::MAX),
    );
    Some((states.partition(index)?.leader?, Lane::share_states(index)))
}
