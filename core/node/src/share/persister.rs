//! Retries a request about share partitions of one group while their coordinators move, load or cannot write. Kafka:
//! `PersisterStateManager`.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::{PartitionId, Setback, ShareKey};
use metadata::Image;
use model::{BrokerId, ErrorCode, SHARE_GROUP_STATE, partition_for_id};

use super::ApiError;
use crate::partition_in;

/// No attempt begins after this time: longer than a broker's session, and shorter than clients wait.
const TIMEOUT_MS: i64 = 15_000;
/// The first pause between attempts, which then doubles up to the second.
const BACKOFF_MS: i64 = 10;
const BACKOFF_MAX_MS: i64 = 1_000;

/// What is asked about each share partition, until there is a final result `R` or an error `E`.
#[derive(Debug)]
pub struct StateRequests<A, R, E> {
    group: Arc<str>,
    pending: BTreeMap<PartitionId, A>,
    results: BTreeMap<PartitionId, Result<R, E>>,
    deadline_ms: i64,
    backoff_ms: i64,
}

impl<A, R, E: ApiError> StateRequests<A, R, E> {
    /// The first attempt is due at once.
    pub fn new(group: Arc<str>, pending: BTreeMap<PartitionId, A>, now_ms: i64) -> Self {
        StateRequests {
            group,
            pending,
            results: BTreeMap::new(),
            deadline_ms: now_ms + TIMEOUT_MS,
            backoff_ms: BACKOFF_MS,
        }
    }

    /// Whether no further attempt is to be made.
    pub fn is_finished(&self, now_ms: i64) -> bool {
        self.pending.is_empty() || self.deadline_ms <= now_ms
    }

    /// What an attempt sends, with the leader and the index of each share partition's partition of `__share_group_state`.
    pub fn attempt(&self, image: &Image) -> Vec<((BrokerId, i32), ShareKey, &A)> {
        let Some(states) = image.topics.by_name(SHARE_GROUP_STATE) else {
            return Vec::new();
        };
        let count = i32::try_from(states.partition_count()).unwrap_or(i32::MAX);
        let routed = self.pending.iter().filter_map(|(&(topic, partition), asked)| {
            let group = self.group.clone();
            let key = ShareKey {
                group,
                topic,
                partition,
            };
            let index = partition_for_id(&key.to_string(), count);
            Some(((states.partition(index)?.leader?, index), key, asked))
        });
        routed.collect()
    }

    /// A coordinator has responded about one share partition.
    pub fn respond(&mut self, image: &Image, partition: PartitionId, result: Result<R, E>) {
        let is_retriable = match result.as_ref().map_err(E::code) {
            Err(
                ErrorCode::NotCoordinator
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::CoordinatorLoadInProgress,
            ) => true,
            // The coordinator's metadata may be behind this broker's.
            Err(ErrorCode::UnknownTopicOrPartition) => partition_in(image, partition).is_some(),
            _ => false,
        };
        if !is_retriable && self.pending.remove(&partition).is_some() {
            self.results.insert(partition, result);
        }
    }

    /// An attempt has ended. Returns the pause before the next, unless every share partition has its result.
    pub fn backoff_ms(&mut self) -> Option<i64> {
        let next_ms = BACKOFF_MAX_MS.min(2 * self.backoff_ms);
        (!self.pending.is_empty()).then(|| std::mem::replace(&mut self.backoff_ms, next_ms))
    }

    /// The results, with `unanswered` for the share partitions that have none. A write may have been stored all the same.
    pub fn finish(mut self, unanswered: &E) -> BTreeMap<PartitionId, Result<R, E>> {
        let failed = self.pending.into_keys().map(|it| (it, Err(unanswered.clone())));
        self.results.extend(failed);
        self.results
    }
}

/// What a share group is told about the partitions whose state could not be initialized or deleted.
pub fn failures<'a, E: ApiError + 'a>(
    errors: impl IntoIterator<Item = (&'a PartitionId, &'a E)>,
) -> BTreeMap<PartitionId, Setback> {
    let failure = |(partition, error): (&PartitionId, &E)| match error.code() {
        ErrorCode::FencedStateEpoch => (*partition, Setback::Fenced),
        _ => (*partition, Setback::Unanswered),
    };
    errors.into_iter().map(failure).collect()
}
