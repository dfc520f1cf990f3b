//! Finds transactions that are open in a partition led here and that no coordinator will end, and aborts them
//! (`docs/design/coordinators.md`).
//!
//! Age only makes a suspect. What decides is that every partition of `__transaction_state` has said that it has no such
//! transaction: an abort of one that is still to be committed would tear it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::Lane;
use broker_replicas::{Hosted, HostedPartition, Sighting};
use broker_runtime::clock::steady_ms;
use broker_runtime::metrics::Metrics;
use coordinator::TransactionState;
use metadata::Image;
use model::{BrokerId, ErrorCode, TRANSACTION_STATE};
use tokio::time::sleep;
use wire::Str;
use wire::messages::describe_transactions::{DescribeTransactionsRequest, DescribeTransactionsResponse};
use wire::messages::list_transactions::{ListTransactionsRequest, ListTransactionsResponse};

use super::markers::{abort_of, append, codes};
use super::transactions::MarkerChannel;

/// So many checks for time-outs may pass before a transaction is suspected: its coordinator comes first.
const MARGIN_CHECKS: i64 = 3;
/// For how long a coordinator, or the replicas of markers, are waited for.
const TIMEOUT: Duration = Duration::from_secs(10);
/// So many suspects are asked about at once.
const ASKED_MAX: usize = 1_000;
/// Those in which a coordinator will still write markers.
const UNENDED: [TransactionState; 3] = [
    TransactionState::Ongoing,
    TransactionState::PrepareCommit,
    TransactionState::PrepareAbort,
];

type Suspect = (Arc<HostedPartition>, Sighting);
/// Partitions of `__transaction_state` with their leader epochs.
type Led = BTreeSet<(i32, i32)>;
/// The producer id, topic and partition of each marker that coordinators still owe.
type Owed = BTreeSet<(i64, String, i32)>;

/// Looks again and again.
pub(super) async fn watch(channel: &MarkerChannel) {
    let config = &channel.cluster.config.transactions;
    let interval_ms = i64::from(config.check_interval_ms);
    let old_ms = i64::from(config.max_timeout_ms) + MARGIN_CHECKS * interval_ms;
    loop {
        sleep(Duration::from_millis(interval_ms.unsigned_abs())).await;
        for suspects in suspects(channel, old_ms).chunks(ASKED_MAX) {
            let Some(owed) = ask_all(channel, suspects).await else {
                tracing::debug!(
                    "cannot check for hanging transactions: not every transaction coordinator responded"
                );
                break;
            };
            let hangs = |(partition, seen): &&Suspect| {
                let place = partition.topic_partition();
                !owed.contains(&(seen.open.producer_id.0, place.topic.to_string(), place.partition))
            };
            let hanging: Vec<&Suspect> = suspects.iter().filter(hangs).collect();
            abort(channel, &hanging).await;
        }
    }
}

fn suspects(channel: &MarkerChannel, old_ms: i64) -> Vec<Suspect> {
    let topics = channel.replicas.topics();
    let mut found = Vec::new();
    for hosted in topics.iter().flat_map(|topic| topic.partitions.values()) {
        if let Hosted::Online(partition) = hosted {
            let old = partition
                .look_at_transactions()
                .into_iter()
                .filter(|seen| seen.age_ms > old_ms);
            found.extend(old.map(|seen| (partition.clone(), seen)));
        }
    }
    found
}

/// Who has to answer for what; `None` where nobody can for some partition.
fn coordinators(image: &Image) -> Option<BTreeMap<BrokerId, Led>> {
    let mut all = BTreeMap::<BrokerId, Led>::new();
    for (index, partition) in &image.topics.by_name(TRANSACTION_STATE)?.partitions {
        all.entry(partition.leader?)
            .or_default()
            .insert((*index, partition.leader_epoch.0));
    }
    (!all.is_empty()).then_some(all)
}

/// What is still owed to the producers of these; `None` unless all coordinators have told.
async fn ask_all(channel: &MarkerChannel, suspects: &[Suspect]) -> Option<Owed> {
    // This broker may not know who the coordinators are.
    if channel.cluster.metadata.may_be_deposed(steady_ms()) {
        return None;
    }
    let all = coordinators(&channel.cluster.metadata.image())?;
    let mut owed = Owed::new();
    for (broker, led) in all {
        let list = ListTransactionsRequest {
            state_filters: UNENDED.map(|state| Str::from_static(state.name())).into(),
            producer_id_filters: suspects.iter().map(|(_, seen)| seen.open.producer_id.0).collect(),
            asks_for_searched: true,
            ..ListTransactionsRequest::default()
        };
        let listed = channel
            .cluster
            .ask_broker(broker, Lane::Clients, TIMEOUT, |_| list)
            .await;
        let transactional_ids = ids_of(listed.ok()?, &led)?;
        if !transactional_ids.is_empty() {
            let describe = DescribeTransactionsRequest { transactional_ids };
            let described = channel
                .cluster
                .ask_broker(broker, Lane::Clients, TIMEOUT, |_| describe)
                .await;
            owed.extend(owed_by(&described.ok()?)?);
        }
    }
    Some(owed)
}

/// The ids that a coordinator has listed, if it speaks for all that it leads. Apache Kafka does not say, and never does.
fn ids_of(listed: ListTransactionsResponse, led: &Led) -> Option<Vec<Str>> {
    let searched = listed
        .searched
        .iter()
        .map(|it| (it.partition_index, it.leader_epoch));
    let is_whole = listed.error_code == ErrorCode::None.code() && led.is_subset(&searched.collect());
    let ids = listed
        .transaction_states
        .into_iter()
        .map(|it| it.transactional_id);
    is_whole.then(|| ids.collect())
}

fn owed_by(described: &DescribeTransactionsResponse) -> Option<Owed> {
    let mut owed = Owed::new();
    // One that has ended since it was listed has no partitions.
    for transaction in &described.transaction_states {
        if transaction.error_code != ErrorCode::None.code() {
            return None;
        }
        for topic in &transaction.topics {
            let marker = |index: &i32| (transaction.producer_id, topic.topic.to_string(), *index);
            owed.extend(topic.partitions.iter().map(marker));
        }
    }
    Some(owed)
}

/// What is not aborted now is seen again by the next look.
async fn abort(channel: &MarkerChannel, hanging: &[&Suspect]) {
    let begin = |(partition, seen): &&Suspect| {
        let _admitted = partition.admit_abort(seen).ok_or(ErrorCode::InvalidTxnState)?;
        let (producer, end) = abort_of(&seen.open);
        append(&channel.groups, partition, producer, end)
    };
    let fates = hanging.iter().map(begin).collect();
    for ((partition, seen), code) in hanging.iter().zip(codes(fates, sleep(TIMEOUT)).await) {
        // A marker whose replicas are late is in the log all the same.
        if !matches!(code, ErrorCode::None | ErrorCode::RequestTimedOut) {
            continue;
        }
        Metrics::add(&channel.metrics.hanging_transactions_aborted, 1);
        let client = seen
            .client
            .map_or_else(|| "unknown".to_owned(), |client| client.to_string());
        tracing::warn!(
            "{}: aborted a hanging transaction: producer id {}, epoch {}, host {client}, first offset {}, \
             open for at least {} s",
            partition.topic_partition(),
            seen.open.producer_id.0,
            seen.open.producer_epoch.0,
            seen.open.first_offset.0,
            seen.age_ms / 1_000,
        );
    }
}

#[cfg(test)]
mod tests {
    use wire::messages::describe_transactions;
    use wire::messages::list_transactions::SearchedPartition;

    use super::*;

    #[test]
    fn a_list_counts_only_if_it_speaks_for_every_partition_in_its_present_epoch() {
        let counts = |searched: &[(i32, i32)]| {
            let searched = searched
                .iter()
                .map(|&(partition_index, leader_epoch)| SearchedPartition {
                    partition_index,
                    leader_epoch,
                });
            let listed = ListTransactionsResponse {
                searched: searched.collect(),
                ..ListTransactionsResponse::default()
            };
            ids_of(listed, &[(0, 4), (1, 7)].into()).is_some()
        };
        assert!(counts(&[(0, 4), (1, 7)]));
        assert!(!counts(&[(0, 4)]), "one is not served");
        assert!(!counts(&[(0, 4), (1, 6)]), "one is of an earlier leadership");
        assert!(!counts(&[]), "Apache Kafka");
    }

    #[test]
    fn a_transaction_that_cannot_be_described_may_be_any() {
        let moved = describe_transactions::TransactionState {
            error_code: ErrorCode::NotCoordinator.code(),
            ..describe_transactions::TransactionState::default()
        };
        let described = DescribeTransactionsResponse {
            transaction_states: vec![moved],
            ..DescribeTransactionsResponse::default()
        };
        assert_eq!(owed_by(&described), None);
    }
}
