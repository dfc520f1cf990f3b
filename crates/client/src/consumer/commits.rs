//! The commits of one consumer. One at a time, so that an older one never comes after a newer one; and each to its end,
//! whether or not somebody still waits for it.

use std::collections::BTreeMap;
use std::time::Duration;

use model::TopicPartition;
use tokio::time::{Instant, timeout};

use crate::admin::{CommittedOffset, Committer};
use crate::aside::Aside;
use crate::client::Client;
use crate::error::ClientError;

/// Of each partition the next offset to read.
pub type Offsets = BTreeMap<TopicPartition, CommittedOffset>;

/// Who a member of a group is at present: offsets count under it only while the group agrees (KIP-447).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadata {
    /// The group.
    pub group_id: String,
    /// The generation of a classic group, the member's epoch in the others; -1 for who is no member.
    pub generation: i32,
    /// The member; empty for who is none.
    pub member_id: String,
    /// The name of a static member.
    pub group_instance_id: Option<String>,
}

impl GroupMetadata {
    /// Of who is no member.
    pub(crate) fn outsider(group_id: &str, group_instance_id: Option<String>) -> GroupMetadata {
        GroupMetadata {
            group_id: group_id.to_owned(),
            generation: -1,
            member_id: String::new(),
            group_instance_id,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Commits {
    client: Client,
    group: String,
    committer: Committer,
    under_way: Aside<()>,
    /// What was committed last, or is being committed.
    last: Offsets,
    /// Whether that was begun by [`Commits::commit_once`], which has to take its outcome.
    is_last_try: bool,
    begun: Instant,
}

impl Commits {
    pub(crate) fn new(client: Client, group: String, instance_id: Option<String>) -> Commits {
        Commits {
            client,
            group,
            committer: Committer {
                generation: -1,
                member_id: String::new(),
                instance_id,
            },
            under_way: Aside::default(),
            last: Offsets::new(),
            is_last_try: false,
            begun: Instant::now(),
        }
    }

    pub(crate) fn group_metadata(&self) -> GroupMetadata {
        GroupMetadata {
            group_id: self.group.clone(),
            generation: self.committer.generation,
            member_id: self.committer.member_id.clone(),
            group_instance_id: self.committer.instance_id.clone(),
        }
    }

    /// Commits as another generation of the group from now on. What was committed before may have been changed since.
    pub(crate) fn now_as(&mut self, committer: Committer) {
        self.committer = committer;
        self.last.clear();
    }

    /// Commits, after what is under way, and waits for it. When this is dropped, the commit goes on once it has begun.
    pub(crate) async fn commit(&mut self, offsets: &Offsets) -> Result<(), ClientError> {
        // Whoever began the one before has its outcome, or did not want it.
        let _ = self.finish().await;
        self.begin(offsets.clone(), self.client.config().default_api_timeout);
        self.finish().await
    }

    /// Commits unless that was done; a call that was dropped on the way is taken up again.
    pub(crate) async fn commit_once(&mut self, offsets: Offsets) -> Result<(), ClientError> {
        // Its own failure stands: calls that are always dropped would otherwise never get to an end.
        if !self.is_last_try || self.last != offsets {
            let _ = self.finish().await;
            // One that has failed is forgotten by now.
            if self.last != offsets {
                self.begin(offsets, self.client.config().request_timeout);
                self.is_last_try = true;
            }
        }
        self.finish().await
    }

    /// Commits in the background, when the last one began `interval` ago.
    pub(crate) fn commit_by_the_way(&mut self, interval: Duration, offsets: impl FnOnce() -> Offsets) {
        if self.begun.elapsed() >= interval && !self.under_way.is_running() {
            self.begin(offsets(), self.client.config().request_timeout);
        }
    }

    fn begin(&mut self, offsets: Offsets, limit: Duration) {
        self.begun = Instant::now();
        self.last.clone_from(&offsets);
        self.is_last_try = false;
        if offsets.is_empty() {
            return;
        }
        let (client, group, committer) = (self.client.clone(), self.group.clone(), self.committer.clone());
        self.under_way.begin(async move {
            let what = format!("committing the offsets of group `{group}`");
            let committing = client.retry(&what, || client.commit_once(&group, &committer, &offsets));
            let outcomes = timeout(limit, committing).await;
            let outcomes = outcomes.unwrap_or_else(|_| {
                Err(ClientError::TimedOut {
                    what: what.as_str().into(),
                    after: limit,
                })
            });
            let committed = outcomes.and_then(|outcomes| {
                let failed = |(partition, outcome): (_, Result<(), _>)| Some((partition, outcome.err()?));
                match outcomes.into_iter().find_map(failed) {
                    Some((partition, error)) => {
                        Err(ClientError::broker(format!("committing {partition}"), error))
                    }
                    None => Ok(()),
                }
            });
            if let Err(error) = &committed {
                tracing::debug!(group, %error, "committing");
            }
            committed
        });
    }

    /// Waits for the one under way.
    async fn finish(&mut self) -> Result<(), ClientError> {
        if self.under_way.is_idle() {
            return Ok(());
        }
        let committed = self.under_way.finished().await;
        if committed.is_err() {
            self.last.clear();
        }
        committed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ClientConfig;

    fn offsets() -> Offsets {
        let committed = CommittedOffset {
            offset: 7,
            leader_epoch: -1,
            metadata: String::new(),
        };
        Offsets::from([(TopicPartition::new("t", 0), committed)])
    }

    /// Where no broker is: each commit ends with an error that may pass.
    fn commits() -> Commits {
        let config = ClientConfig {
            bootstrap_servers: vec!["127.0.0.1:1".to_owned()],
            request_timeout: Duration::from_millis(10),
            ..ClientConfig::default()
        };
        Commits::new(Client::new(config).unwrap(), "g".to_owned(), None)
    }

    #[tokio::test]
    async fn what_was_committed_by_the_way_is_committed_again_only_if_that_failed() {
        for outcome in [Ok(()), Err(ClientError::Closed)] {
            let (mut commits, has_failed) = (commits(), outcome.is_err());
            commits.commit_by_the_way(Duration::ZERO, offsets);
            commits.under_way.begin(std::future::ready(outcome));
            let error = commits.commit_once(offsets()).await.err();
            assert_eq!(error.map(|it| it.is_retriable()), has_failed.then_some(true));
        }
    }

    #[tokio::test]
    async fn a_call_that_was_dropped_ends_with_the_failure_of_its_own_commit() {
        let mut commits = commits();
        tokio::select! {
            biased;
            _ = commits.commit_once(offsets()) => panic!("it cannot have ended"),
            () = std::future::ready(()) => {}
        }
        commits
            .under_way
            .begin(std::future::ready(Err(ClientError::Closed)));
        let outcome = commits.commit_once(offsets()).await;
        assert!(matches!(outcome, Err(ClientError::Closed)));
    }
}
