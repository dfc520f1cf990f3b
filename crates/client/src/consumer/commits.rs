//! The commits of one consumer. One at a time, so that an older one never comes after a newer one; and each to its end,
//! whether or not somebody still waits for it.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use model::{ErrorCode, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::client::Client;
use crate::error::ClientError;
use crate::group_offsets::{GroupMetadata, Offsets, TopicIds};
use crate::member::link::Standing;

/// What of a member changes while it keeps its partitions. A request that has crossed such a change is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Renewal {
    Never,
    Generation,
    Epoch,
}

/// In whose name offsets are committed and fetched.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(super) group: GroupMetadata,
    life: u64,
    standing: Option<watch::Receiver<Standing>>,
    renewal: Renewal,
}

impl Identity {
    pub(super) fn outsider(group: &str) -> Identity {
        let group = GroupMetadata::outsider(group, None);
        Identity {
            group,
            life: 0,
            standing: None,
            renewal: Renewal::Never,
        }
    }

    pub(super) fn of((life, standing): (u64, watch::Receiver<Standing>), renewal: Renewal) -> Identity {
        let group = standing.borrow().group.clone();
        Identity {
            group,
            life,
            standing: Some(standing),
            renewal,
        }
    }

    /// Where the error says that the member is further on, waits to hear how far. False when it has lost its partitions.
    async fn renew(&mut self, error: &ClientError, deadline: Instant) -> bool {
        let is_behind = matches!(
            (self.renewal, error.code()),
            (Renewal::Epoch, Some(ErrorCode::StaleMemberEpoch))
                | (
                    Renewal::Generation,
                    Some(ErrorCode::IllegalGeneration | ErrorCode::RebalanceInProgress)
                )
        );
        let Some(standing) = self.standing.as_mut().filter(|_| is_behind) else {
            return false;
        };
        let changed = standing.wait_for(|now| now.life != self.life || now.group != self.group);
        let now = timeout_at(deadline, changed).await.ok().and_then(Result::ok);
        let Some(group) = now
            .filter(|now| now.life == self.life)
            .map(|now| now.group.clone())
        else {
            return false;
        };
        self.group = group;
        true
    }

    async fn commit(mut self, client: &Client, offsets: &Offsets, ids: &TopicIds) -> Result<(), ClientError> {
        let deadline = Instant::now() + client.config().default_api_timeout;
        loop {
            match client.commit_offsets_with_ids(&self.group, offsets, ids).await {
                Err(error) if self.renew(&error, deadline).await => {}
                committed => return committed,
            }
        }
    }

    /// What the group has committed of these partitions.
    pub(super) async fn fetch(
        mut self,
        client: &Client,
        partitions: &[TopicPartition],
    ) -> Result<Offsets, ClientError> {
        let deadline = Instant::now() + client.config().default_api_timeout;
        while self.renewal == Renewal::Epoch && self.group.generation > 0 {
            let error = match client.fetch_offsets_as(&self.group, Some(partitions)).await {
                Ok(offsets) => return Ok(offsets),
                Err(error) => error,
            };
            if !matches!(
                error.code(),
                Some(ErrorCode::StaleMemberEpoch | ErrorCode::UnknownMemberId)
            ) {
                return Err(error);
            }
            // That it is lost, the heartbeat tells the consumer. Anybody may look.
            if !self.renew(&error, deadline).await {
                break;
            }
        }
        client.fetch_offsets(&self.group.group_id, Some(partitions)).await
    }
}

type Outcome = Option<Result<(), ClientError>>;

/// A commit running in the background. Await it for the result, or drop it. A failure is logged and counted
/// either way.
#[derive(Clone, Debug)]
pub struct PendingCommit(watch::Receiver<Outcome>);

impl PendingCommit {
    /// Returns the result; `None` while the commit is in progress.
    pub fn outcome(&self) -> Option<Result<(), ClientError>> {
        self.0.borrow().clone()
    }
}

impl IntoFuture for PendingCommit {
    type Output = Result<(), ClientError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(mut self) -> Self::IntoFuture {
        Box::pin(async move {
            let ended = self.0.wait_for(Option::is_some).await.ok();
            // A task that did not come to its end went down with its runtime.
            ended
                .and_then(|it| it.clone())
                .unwrap_or(Err(ClientError::Closed))
        })
    }
}

#[derive(Debug)]
struct Commit {
    identity: Identity,
    offsets: Offsets,
    ids: TopicIds,
    outcome: watch::Sender<Outcome>,
}

/// Those that wait behind the one under way; `None` when no task is at work.
type Queue = Arc<Mutex<Option<VecDeque<Commit>>>>;

#[derive(Debug)]
pub(super) struct Commits {
    client: Client,
    queue: Queue,
    /// When this one has ended, all have.
    last: PendingCommit,
    begun: Instant,
}

impl Commits {
    pub(super) fn new(client: Client) -> Commits {
        Commits {
            client,
            queue: Queue::default(),
            last: PendingCommit(watch::channel(Some(Ok(()))).1),
            begun: Instant::now(),
        }
    }

    /// Commits after what is under way. Those that wait in one name become one, so that they are never many.
    pub(super) fn begin(
        &mut self,
        identity: Identity,
        mut offsets: Offsets,
        mut ids: TopicIds,
    ) -> PendingCommit {
        self.begun = Instant::now();
        let mut queue = self.queue.lock();
        let is_idle = queue.is_none();
        let waiting = queue.get_or_insert_default();
        match waiting.back_mut() {
            Some(it) if it.identity.group == identity.group && it.identity.life == identity.life => {
                it.offsets.append(&mut offsets);
                it.ids.append(&mut ids);
            }
            _ => {
                let (outcome, pending) = watch::channel(None);
                waiting.push_back(Commit {
                    identity,
                    offsets,
                    ids,
                    outcome,
                });
                self.last = PendingCommit(pending);
            }
        }
        drop(queue);
        if is_idle {
            tokio::spawn(work_off(self.client.clone(), self.queue.clone()));
        }
        self.last.clone()
    }

    /// Whether the last one began `interval` ago, and has ended.
    pub(super) fn is_due(&self, interval: Duration) -> bool {
        self.begun.elapsed() >= interval && self.last.outcome().is_some()
    }

    pub(super) fn last(&self) -> PendingCommit {
        self.last.clone()
    }
}

async fn work_off(client: Client, queue: Queue) {
    let next = || {
        let mut queue = queue.lock();
        let next = queue.as_mut()?.pop_front();
        if next.is_none() {
            *queue = None;
        }
        next
    };
    while let Some(Commit {
        identity,
        offsets,
        ids,
        outcome,
    }) = next()
    {
        let (began, group) = (Instant::now(), identity.group.group_id.clone());
        let committed = identity.commit(&client, &offsets, &ids).await;
        let labels = [("client_id", client.config().client_id.clone())];
        match &committed {
            Ok(()) if offsets.is_empty() => {}
            Ok(()) => {
                metrics::counter!("kafka_consumer_commit_total", &labels).increment(1);
                metrics::histogram!("kafka_consumer_commit_latency_seconds", &labels).record(began.elapsed());
            }
            Err(error) => {
                tracing::warn!(group, %error, "offset commit failed");
                metrics::counter!("kafka_consumer_commit_failed_total", &labels).increment(1);
            }
        }
        outcome.send_replace(Some(committed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standing(generation: i32, life: u64) -> Standing {
        let group = GroupMetadata {
            generation,
            ..GroupMetadata::outsider("g", None)
        };
        Standing { group, life }
    }

    #[tokio::test]
    async fn a_stale_epoch_is_renewed_only_within_one_life() {
        let stale = ClientError::broker("committing", ErrorCode::StaleMemberEpoch.into());
        let deadline = Instant::now() + Duration::from_secs(60);
        let (member, seen) = watch::channel(standing(3, 0));
        let mut identity = Identity::of((0, seen), Renewal::Epoch);
        member.send_replace(standing(4, 0));
        assert!(!identity.renew(&ClientError::Closed, deadline).await);
        assert!(identity.renew(&stale, deadline).await);
        member.send_replace(standing(9, 1));
        assert!(!identity.renew(&stale, deadline).await);
        assert_eq!(identity.group.generation, 4);
    }
}
