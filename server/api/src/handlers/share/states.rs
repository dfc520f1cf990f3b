//! What the five APIs of the share coordinator have in common: each names share partitions of one group, topic by topic, and is
//! answered for each. One that is named twice is asked about once. Those beyond the most that a group can have are left out of
//! the answer, which has no other way to refuse them; brokers ask again for what is left out.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_coordinators::{Told, Waiter, nest};
use coordinator::{PartitionId, ShareKey, ShareState, ShareStateError, StateRequest};
use model::ErrorCode;
use tokio::sync::oneshot;
use wire::Str;
use wire::messages::write_share_group_state::{PartitionResult, WriteStateResult};

use crate::dispatch::{Keeps, Node, Reply};
use crate::handlers::Refusal;

/// Brings each request to the shard of its share partition, all at once, and makes a response when all are answered.
pub(super) fn serve<R: Send + 'static>(
    node: &Node,
    group: &str,
    asked: impl Iterator<Item = (PartitionId, StateRequest)>,
    respond: impl FnOnce(Told<Arc<ShareState>>) -> R + Send + 'static,
) -> Reply<R> {
    let group: Arc<str> = group.into();
    let mut waiting = BTreeMap::new();
    for ((topic, partition), request) in asked.take(coordinator::GroupConfig::MAX_SHARE_PARTITIONS) {
        let key = ShareKey {
            group: group.clone(),
            topic,
            partition,
        };
        waiting.entry((topic, partition)).or_insert_with(|| {
            // Before its hash is taken, once for each partition.
            if group.len() > coordinator::GroupConfig::MAX_GROUP_ID_BYTES {
                return Err(ErrorCode::InvalidGroupId);
            }
            let (sender, receiver) = oneshot::channel();
            let waiter = Waiter::new(move |answer| drop(sender.send(answer)));
            let decided = node.share_states().decide(&key.to_string(), |shard, now| {
                shard.ask(now, &key, &request, waiter)
            });
            decided
                .map(|()| receiver)
                .map_err(|unavailable| unavailable.code())
        });
    }
    let answer = async move {
        let mut told = Told::new();
        for (partition, waiting) in waiting {
            let answer = match waiting {
                Ok(answer) => answer
                    .await
                    .unwrap_or(Err(ShareStateError::NotCoordinator))
                    .map_err(refusal),
                Err(code) => Err(code.into()),
            };
            told.insert(partition, answer);
        }
        Reply::Now(respond(told))
    };
    Reply::of_future(answer, Keeps::Request)
}

/// What is told to who is no broker.
pub(super) fn kept_out(asked: impl Iterator<Item = (PartitionId, StateRequest)>) -> Told<Arc<ShareState>> {
    let asked = asked.take(coordinator::GroupConfig::MAX_SHARE_PARTITIONS);
    asked
        .map(|(partition, _)| (partition, Err(Refusal::CLUSTER)))
        .collect()
}

fn refusal(error: ShareStateError) -> Refusal {
    Refusal::new(error.code(), error)
}

/// An answer as messages have it: a code, a text, and what is said where there is no error.
pub(super) fn to_fields<T: Default>(answer: Result<T, Refusal>) -> (i16, Option<Str>, T) {
    match answer {
        Ok(said) => (ErrorCode::None.code(), None, said),
        Err(refused) => (refused.code.code(), refused.message, T::default()),
    }
}

/// The answers of the three APIs that change a state: whether it was done, and no more.
pub(super) fn to_results(told: Told<Arc<ShareState>>) -> Vec<WriteStateResult> {
    let partition = |partition, answer| {
        let (error_code, error_message, _) = to_fields(answer);
        PartitionResult {
            partition,
            error_code,
            error_message,
        }
    };
    let topic = |topic_id, partitions| WriteStateResult { topic_id, partitions };
    nest(told, partition, topic)
}
