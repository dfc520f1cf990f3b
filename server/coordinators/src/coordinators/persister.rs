//! Sends requests to the share coordinators, on the thread `share-persister`. The retries are in [`StateRequests`]. Kafka:
//! `DefaultStatePersister`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_cluster::refusal::Refusal;
use broker_cluster::{ClusterClient, auto_create, creation_failure};
use broker_network::peers::Lane;
use broker_runtime::clock::steady_ms;
use coordinator::{PartitionId, ShareKey};
use model::{BrokerId, ErrorCode, SHARE_GROUP_STATE};
use node::share::StateRequests;
use tokio::sync::oneshot;
use tokio::time::sleep;
use wire::Str;

use super::share_requests::{StateApi, Told};
use super::share_states::Persister;

/// The timeout of one attempt: longer than a coordinator waits for its replicas.
const ATTEMPT: Duration = Duration::from_secs(7);

/// Asks about one share partition, for its leader. A write that is refused for want of a coordinator may have been kept all the
/// same.
pub(crate) fn ask_one<A: StateApi>(
    persister: &Persister,
    key: ShareKey,
    asked: A::Asked,
) -> oneshot::Receiver<Result<A::Answered, Refusal>> {
    let cluster = persister.cluster.clone();
    persister.run(async move {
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
    left: BTreeMap<PartitionId, A::Asked>,
    is_wanted: impl Fn() -> bool,
) -> Told<A::Answered> {
    if !cluster.config.share_groups.keeps_state {
        return left
            .into_keys()
            .map(|partition| (partition, Ok(A::Answered::default())))
            .collect();
    }
    let mut requests = StateRequests::new(group.clone(), left, steady_ms());
    let mut message = None;
    while !requests.is_finished(steady_ms()) && is_wanted() {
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
        attempt::<A>(cluster, group, &mut requests).await;
        if let Some(pause_ms) = requests.backoff_ms() {
            sleep(Duration::from_millis(pause_ms.unsigned_abs())).await;
        }
    }
    let code = ErrorCode::CoordinatorNotAvailable;
    requests.finish(&Refusal { code, message })
}

/// Sends one request to each coordinator, all at the same time.
async fn attempt<A: StateApi>(
    cluster: &Arc<ClusterClient>,
    group: &str,
    requests: &mut StateRequests<A::Asked, A::Answered, Refusal>,
) {
    let mut by_coordinator = BTreeMap::<(BrokerId, Lane), Vec<_>>::new();
    for ((broker, index), key, asked) in requests.attempt(&cluster.metadata.image()) {
        let all = by_coordinator
            .entry((broker, Lane::share_states(index)))
            .or_default();
        all.push(((key.topic, key.partition), asked));
    }
    let mut in_flight = Vec::new();
    for ((broker, lane), asked) in by_coordinator {
        let (cluster, request) = (cluster.clone(), A::request(Str::from(group), &asked));
        let response = async move { cluster.ask_broker(broker, lane, ATTEMPT, |_| request).await };
        in_flight.push((broker, tokio::spawn(response)));
    }
    for (broker, response) in in_flight {
        match response.await {
            Ok(Ok(response)) => {
                for (partition, result) in A::told(response) {
                    requests.respond(&cluster.metadata.image(), partition, result);
                }
            }
            Ok(Err(error)) => {
                tracing::debug!("share group {group:?}: state request to broker {broker} failed: {error}")
            }
            Err(_) => {}
        }
    }
}
