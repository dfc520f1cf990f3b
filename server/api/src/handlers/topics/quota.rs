//! `controller_mutation_rate` (KIP-599): a client pays for the partitions that are made or deleted for it, not for what it asks.
//!
//! While it owes, newer versions are refused, topic by topic: one that begins within the quota is done whole. Older ones know no
//! such error: they are served, and then not listened to.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};

use broker_network::quotas::{Exhausted, Mutations};
use controller::{Context, Decision, DeletedTopic, TopicError};
use metadata::MetadataRecord;
use wire::ApiKey;

use crate::dispatch::{ConnectionInfo, Node, RequestContext};

/// Whether a request counts for the quota, and cannot be refused for it.
pub(crate) fn is_paused_instead(api: ApiKey, version: i16) -> bool {
    match api {
        ApiKey::CreateTopics => version < 6,
        ApiKey::DeleteTopics => version < 5,
        ApiKey::CreatePartitions => version < 3,
        _ => false,
    }
}

/// A request that may go on to the controller.
#[derive(Clone)]
pub(super) struct Admitted {
    account: Mutations,
    to_pause: Option<Arc<ConnectionInfo>>,
    /// What the client owed when a topic of the request was refused.
    refused_ms: Arc<AtomicI32>,
}

/// The outcome of each topic, in the order of their records.
pub(super) trait OfTopics {
    /// Refuses all that succeeded but the first so many.
    fn refuse_after(&mut self, done: usize, error: &TopicError);
}

impl<T> OfTopics for Vec<(Arc<str>, Result<T, TopicError>)> {
    fn refuse_after(&mut self, done: usize, error: &TopicError) {
        for (_, result) in self.iter_mut().filter(|(_, result)| result.is_ok()).skip(done) {
            *result = Err(error.clone());
        }
    }
}

impl<F> OfTopics for (Vec<DeletedTopic>, F) {
    fn refuse_after(&mut self, done: usize, error: &TopicError) {
        for topic in self.0.iter_mut().filter(|topic| topic.result.is_ok()).skip(done) {
            topic.result = Err(error.clone());
        }
    }
}

/// For each topic that records make, enlarge or delete: where its records begin, and how many partitions that is.
fn costs(context: &Context<'_>, records: &[MetadataRecord]) -> Vec<(usize, usize)> {
    let (mut costs, mut last_id) = (Vec::<(usize, usize)>::new(), None);
    for (place, record) in records.iter().enumerate() {
        let (id, partitions) = match record {
            MetadataRecord::Topic(made) => (made.topic_id, 0),
            MetadataRecord::Partition(made) => (made.topic_id, 1),
            MetadataRecord::RemoveTopic(removed) => {
                let topic = context.image.topics.by_id(removed.topic_id);
                (removed.topic_id, topic.map_or(0, |topic| topic.partition_count()))
            }
            _ => continue,
        };
        match costs.last_mut().filter(|_| last_id == Some(id)) {
            Some((_, cost)) => *cost += partitions,
            None => costs.push((place, partitions)),
        }
        last_id = Some(id);
    }
    costs
}

pub(super) fn admit(node: &Node, context: &RequestContext, api: ApiKey) -> Result<Admitted, Exhausted> {
    let account = node.quotas.mutations(&node.metadata.image(), context);
    let to_pause = is_paused_instead(api, context.api_version).then(|| context.connection.clone());
    match account.owed_ms() {
        owed_ms @ 1.. if to_pause.is_none() => Err(Exhausted(owed_ms)),
        _ => Ok(Admitted {
            account,
            to_pause,
            refused_ms: Arc::default(),
        }),
    }
}

impl Admitted {
    /// Charges what is decided, where it is decided: also to a client that does not wait for its answer.
    pub(super) fn charge<R: OfTopics>(
        &self,
        context: &Context<'_>,
        mut decision: Decision<R>,
    ) -> Decision<R> {
        let costs = costs(context, &decision.records);
        if self.to_pause.is_some() {
            self.account
                .add(costs.iter().map(|(_, partitions)| partitions).sum());
            return decision;
        }
        for (done, (first, partitions)) in costs.into_iter().enumerate() {
            let owed_ms = self.account.owed_ms();
            if owed_ms > 0 {
                self.refused_ms.store(owed_ms, Ordering::Relaxed);
                decision.records.truncate(first);
                decision
                    .reply
                    .refuse_after(done, &TopicError::Quota(Exhausted(owed_ms).to_string()));
                break;
            }
            self.account.add(partitions);
        }
        decision
    }

    /// The throttle time of the answer; an older client's connection is not read for so long.
    pub(super) fn pause(&self) -> i32 {
        let refused_ms = self.refused_ms.load(Ordering::Relaxed);
        self.to_pause.as_ref().map_or(refused_ms, |connection| {
            let owed_ms = self.account.owed_ms();
            connection.mute(owed_ms);
            owed_ms
        })
    }
}
