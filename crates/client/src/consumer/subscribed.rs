//! The consumer as a member of a group: subscribing, taking partitions over and giving them up, committing.

use std::sync::Arc;

use model::TopicPartition;
use regex::Regex;
use tokio::time::Instant;

use super::group::{GroupEvent, Membership, Wish};
use super::positions::Positions;
use super::{Consumer, Interest, Offsets};
use crate::admin::CommittedOffset;
use crate::error::ClientError;
use crate::patience::Patience;

impl Consumer {
    /// Reads a share of these topics, together with the other members of the group. The next poll joins it.
    pub fn subscribe(&mut self, topics: &[String]) -> Result<(), ClientError> {
        self.membership()?;
        self.interest = Interest::Topics(topics.iter().map(|topic| Arc::from(topic.as_str())).collect());
        self.idle_since = Instant::now();
        self.has_to_join = true;
        Ok(())
    }

    /// Reads a share of all topics whose whole name matches, those made later included. The next poll joins the group.
    pub fn subscribe_pattern(&mut self, pattern: &str) -> Result<(), ClientError> {
        self.membership()?;
        let pattern = Regex::new(&format!("^(?:{pattern})$")).map_err(|error| {
            ClientError::refused(format!("`{pattern}` is no regular expression: {error}"))
        })?;
        self.interest = Interest::Pattern {
            pattern,
            matching: Vec::new(),
            looked: None,
        };
        self.idle_since = Instant::now();
        Ok(())
    }

    /// Who it is in its group, for a producer that commits offsets in a transaction; `None` without `group.id`.
    pub fn group_metadata(&self) -> Option<super::GroupMetadata> {
        self.commits.as_ref().map(super::Commits::group_metadata)
    }

    fn membership(&self) -> Result<&Membership, ClientError> {
        self.membership
            .as_ref()
            .ok_or_else(|| ClientError::refused("subscribing takes a group; set group.id"))
    }

    fn wish(&self, topics: Vec<Arc<str>>) -> Wish {
        let owned = if self.is_cooperative {
            self.positions.keys()
        } else {
            Vec::new()
        };
        Wish { topics, owned }
    }

    /// Notes what the group says; [`Consumer::follow_group`] does it.
    pub(super) fn note(&mut self, event: GroupEvent) {
        match event {
            GroupEvent::RebalanceNeeded => self.has_to_join = true,
            GroupEvent::Assigned {
                committer,
                partitions,
            } => {
                if let Some(commits) = &mut self.commits {
                    commits.now_as(committer);
                }
                self.assigned = Some(partitions);
            }
            GroupEvent::Lost => {
                self.assigned = None;
                self.give_up_all();
                self.has_to_join = true;
            }
            GroupEvent::Failed(error) => self.failure = Some(error),
        }
    }

    /// Does what the group asks for, and looks for new topics. Each step is noted as done in the moment it is.
    pub(super) async fn follow_group(&mut self) -> Result<(), ClientError> {
        while let Some(membership) = &mut self.membership
            && let Ok(event) = membership.events.try_recv()
        {
            self.note(event);
        }
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        self.take_over().await;
        self.match_topics().await?;
        if self.has_to_join {
            self.commit_before_giving_up().await;
            if !self.is_cooperative {
                self.give_up_all();
            }
            self.join().await;
            self.has_to_join = false;
        }
        Ok(())
    }

    /// Takes over the partitions that the group gave it, and gives up the others.
    async fn take_over(&mut self) {
        let Some(partitions) = &self.assigned else {
            return;
        };
        let held = self.positions.keys();
        let gives_up = held.iter().any(|held| !partitions.contains(held));
        if gives_up {
            self.commit_before_giving_up().await;
        }
        let partitions = self.assigned.take().unwrap_or_default();
        if self.positions.is_empty() && !partitions.is_empty() {
            self.fetcher.metrics.joined(self.idle_since.elapsed());
        }
        self.positions.assign(&partitions);
        match self.without_partitions.take() {
            Some(patience) if !partitions.is_empty() => patience.succeeded(),
            None if partitions.is_empty() => {
                let group = self.config.group_id.as_deref().unwrap_or_default();
                self.without_partitions = Some(Patience::new(format!("partitions of group `{group}`")));
            }
            still => self.without_partitions = still,
        }
        // What was given up goes to its new owner in the next round.
        self.has_to_join |= gives_up && self.is_cooperative;
    }

    fn give_up_all(&mut self) {
        if !self.positions.is_empty() {
            self.idle_since = Instant::now();
        }
        self.positions.assign(&[]);
    }

    async fn join(&self) {
        let topics = match &self.interest {
            Interest::Topics(topics) => topics.clone(),
            Interest::Pattern { matching, .. } => matching.clone(),
            Interest::Nothing | Interest::Assigned => return,
        };
        if let Some(membership) = &self.membership {
            membership.join(self.wish(topics)).await;
        }
    }

    /// With a pattern: joins again when other topics match it than before.
    async fn match_topics(&mut self) -> Result<(), ClientError> {
        let Interest::Pattern {
            pattern,
            matching,
            looked,
        } = &mut self.interest
        else {
            return Ok(());
        };
        if looked.is_some_and(|at| at.elapsed() < self.client.config().metadata_max_age) {
            return Ok(());
        }
        if self.all_topics.is_idle() {
            let client = self.client.clone();
            self.all_topics.begin(async move { client.refresh_all().await });
        }
        let metadata = match self.all_topics.finished().await {
            Err(error) if error.is_retriable() => {
                tracing::debug!(%error, "looking for topics again");
                return Ok(());
            }
            found => found?,
        };
        let is_first = looked.replace(Instant::now()).is_none();
        let now: Vec<Arc<str>> = metadata
            .topics()
            .filter(|topic| !topic.is_internal && pattern.is_match(&topic.name))
            .map(|topic| topic.name.clone())
            .collect();
        if is_first || now != *matching {
            *matching = now;
            self.has_to_join = true;
        }
        Ok(())
    }

    /// Commits the positions of all partitions, and waits until that is done. When this is dropped, the commit goes on.
    pub async fn commit(&mut self) -> Result<(), ClientError> {
        self.commit_offsets(&offsets_of(&self.positions)).await
    }

    /// Commits these offsets: of each partition the next one to read. When this is dropped, the commit goes on once it has
    /// begun, which it does when an earlier one has ended.
    pub async fn commit_offsets(&mut self, offsets: &Offsets) -> Result<(), ClientError> {
        match &mut self.commits {
            Some(commits) => commits.commit(offsets).await,
            None => Err(ClientError::refused("committing takes a group; set group.id")),
        }
    }

    /// Commits in the background when it is time to.
    pub(super) fn commit_by_the_way(&mut self) {
        if let Some(commits) = &mut self.commits
            && self.config.enable_auto_commit
        {
            let interval = self.config.auto_commit_interval;
            commits.commit_by_the_way(interval, || offsets_of(&self.positions));
        }
    }

    /// Before partitions go to another member, it must know how far this one came.
    async fn commit_before_giving_up(&mut self) {
        if !self.config.enable_auto_commit {
            return;
        }
        let offsets = offsets_of(&self.positions);
        if let Some(commits) = &mut self.commits
            && let Err(error) = commits.commit_once(offsets).await
        {
            tracing::warn!(group = self.config.group_id, %error, "offsets were not committed before a rebalance");
        }
    }

    /// Commits, where it commits by itself, and leaves the group. When this is dropped, it leaves all the same, and what
    /// was not committed by then is read again.
    pub async fn close(mut self) -> Result<(), ClientError> {
        let offsets = offsets_of(&self.positions);
        let committed = match &mut self.commits {
            Some(commits) if self.config.enable_auto_commit => commits.commit(&offsets).await,
            _ => Ok(()),
        };
        if let Some(membership) = self.membership.take() {
            membership.leave().await;
        }
        committed
    }
}

/// What is to be committed: the next offset of every partition read so far.
fn offsets_of(positions: &Positions) -> Offsets {
    let committed = |(partition, offset, leader_epoch): (&TopicPartition, i64, i32)| {
        let committed = CommittedOffset {
            offset,
            leader_epoch,
            metadata: String::new(),
        };
        (partition.clone(), committed)
    };
    positions.known().map(committed).collect()
}
