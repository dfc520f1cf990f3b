//! Asking the leader of each of many partitions, and asking again for those whose leader has moved.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{ErrorCode, TopicPartition};
use parking_lot::Mutex;

use crate::client::{Client, WhenMissing};
use crate::error::{BrokerError, ClientError};

type Answers<T> = BTreeMap<TopicPartition, Result<T, BrokerError>>;

impl Client {
    /// Asks until no partition has an error that `is_awaited`; `ask` puts the question to one leader.
    pub(super) async fn ask_leaders<A: Copy, T: Clone, F>(
        &self,
        what: &str,
        wanted: &BTreeMap<TopicPartition, A>,
        is_awaited: impl Fn(&BrokerError) -> bool,
        ask: impl Fn(i32, Vec<(TopicPartition, A)>) -> F,
    ) -> Result<Answers<T>, ClientError>
    where
        F: Future<Output = Result<Answers<T>, ClientError>>,
    {
        let found = Mutex::new(Answers::<T>::new());
        let outcome = self
            .retry(what, || {
                self.ask_unsettled(what, wanted, &found, &is_awaited, &ask)
            })
            .await;
        match outcome {
            // Some partitions stayed without an answer; the others have theirs.
            Err(ClientError::Broker { .. }) | Ok(()) => Ok(found.into_inner()),
            Err(error) => Err(error),
        }
    }

    /// Asks for what has no answer yet, or one that may pass; an error when one of those is worth waiting for.
    pub(super) async fn ask_unsettled<A: Copy, T: Clone, F>(
        &self,
        what: &str,
        wanted: &BTreeMap<TopicPartition, A>,
        found: &Mutex<Answers<T>>,
        is_awaited: impl Fn(&BrokerError) -> bool,
        ask: impl Fn(i32, Vec<(TopicPartition, A)>) -> F,
    ) -> Result<(), ClientError>
    where
        F: Future<Output = Result<Answers<T>, ClientError>>,
    {
        let mut known = found.lock().clone();
        let missing: Vec<(TopicPartition, A)> = wanted
            .iter()
            .filter(|(partition, _)| !is_settled(&known, partition))
            .map(|(partition, asked)| (partition.clone(), *asked))
            .collect();
        let moved: Vec<&Arc<str>> = known
            .iter()
            .filter(|(_, outcome)| outcome.is_err())
            .map(|(partition, _)| &partition.topic)
            .collect();
        if !moved.is_empty() {
            self.refresh_topics(&moved, WhenMissing::Fail).await?;
        }
        let mut failure = None;
        for (leader, partitions) in self.by_leader(&missing, &mut known).await? {
            match ask(leader, partitions.clone()).await {
                Ok(answers) => known.extend(answers),
                Err(error) => {
                    // The other leaders are asked all the same, and by the next try this one may have followers.
                    for (partition, _) in partitions {
                        known.insert(partition, Err(ErrorCode::NetworkException.into()));
                    }
                    failure.get_or_insert(error);
                }
            }
        }
        let unsettled = known.values().find_map(|outcome| {
            let error = outcome.as_ref().err()?;
            is_awaited(error).then(|| ClientError::broker(what, error.clone()))
        });
        *found.lock() = known;
        failure.or(unsettled).map_or(Ok(()), Err)
    }

    /// Sorts partitions by the leader to ask; those that have none, or do not exist, get their error at once.
    async fn by_leader<A: Copy, T>(
        &self,
        wanted: &[(TopicPartition, A)],
        found: &mut Answers<T>,
    ) -> Result<BTreeMap<i32, Vec<(TopicPartition, A)>>, ClientError> {
        // What was not there at the last look may have been made since.
        let known = self.metadata();
        let mut unknown: Vec<&Arc<str>> = wanted
            .iter()
            .filter(|(it, _)| {
                known
                    .topic(&it.topic)
                    .and_then(|topic| topic.partition(it.partition))
                    .is_none()
            })
            .map(|(partition, _)| &partition.topic)
            .collect();
        unknown.dedup();
        if !unknown.is_empty() {
            self.refresh_topics(&unknown, WhenMissing::Fail).await?;
        }
        let metadata = self.metadata();
        let mut by_leader: BTreeMap<i32, Vec<(TopicPartition, A)>> = BTreeMap::new();
        for (partition, asked) in wanted {
            match metadata.leader(&partition.topic, partition.partition) {
                Some(leader) => by_leader
                    .entry(leader)
                    .or_default()
                    .push((partition.clone(), *asked)),
                None => {
                    let known = metadata
                        .topic(&partition.topic)
                        .and_then(|t| t.partition(partition.partition));
                    let code = match known {
                        Some(_) => ErrorCode::LeaderNotAvailable,
                        None => ErrorCode::UnknownTopicOrPartition,
                    };
                    found.insert(partition.clone(), Err(code.into()));
                }
            }
        }
        Ok(by_leader)
    }
}

/// Whether a partition has an answer that asking again would not change.
fn is_settled<T>(found: &Answers<T>, partition: &TopicPartition) -> bool {
    match found.get(partition) {
        Some(Ok(_)) => true,
        Some(Err(error)) => !may_pass(error),
        None => false,
    }
}

/// Whether asking again may help. A topic that does not exist is not waited for.
pub(super) fn may_pass(error: &BrokerError) -> bool {
    let is_missing = matches!(
        error.code,
        ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId
    );
    error.code.is_retriable() && !is_missing
}
