//! The consumer: partitions of its own choice, or its share of a group's, read ahead and given out by `poll`.
//!
//! Everything that changes what the consumer has, or where it is, happens inside [`Consumer::poll`], so that the records
//! of one poll are dealt with before their partitions can go to another member. Fetches and heartbeats go on beside it.
//!
//! Every future of a consumer may be dropped, as `select!` and `timeout` do: what the group asked for stays noted until it
//! is done, calls go on in tasks ([`crate::aside`]), and from the moment records leave the buffer nothing is awaited.

use std::sync::Arc;
use std::time::Duration;

use model::TopicPartition;
use regex::Regex;
use tokio::time::{Instant, timeout_at};

mod assignor;
mod beginnings;
mod commits;
mod fetched;
mod fetcher;
mod group;
mod metrics;
mod positions;
mod protocol;
mod record;
mod session;

pub use assignor::{Assignment, Assignor, Member};
pub use commits::{GroupMetadata, Offsets};
pub use metrics::ConsumerMetrics;
pub use record::ConsumerRecord;

use crate::admin::CommittedOffset;
use crate::aside::Aside;
use crate::client::{Client, WhenMissing};
use crate::config::{ConsumerConfig, OffsetReset};
use crate::error::ClientError;
use crate::metadata::Metadata;
use crate::patience::Patience;
use beginnings::Beginnings;
use commits::Commits;
use fetcher::Fetcher;
use group::{GroupEvent, Membership, Wish};
use positions::{Place, Positions};

/// What a consumer reads.
#[derive(Debug)]
enum Interest {
    Nothing,
    /// These partitions, by itself.
    Assigned,
    /// Its share of these topics.
    Topics(Vec<Arc<str>>),
    /// Its share of all topics that match.
    Pattern {
        pattern: Regex,
        matching: Vec<Arc<str>>,
        looked: Option<Instant>,
    },
}

/// Reads records.
#[derive(Debug)]
pub struct Consumer {
    client: Client,
    config: ConsumerConfig,
    interest: Interest,
    positions: Positions,
    fetcher: Fetcher,
    membership: Option<Membership>,
    commits: Option<Commits>,
    is_cooperative: bool,
    /// What the group gave it, until it has taken that over.
    assigned: Option<Vec<TopicPartition>>,
    /// It has to join the group, again or for the first time, once it has committed.
    has_to_join: bool,
    /// The look for where to begin, and when there may be another one.
    beginnings: Aside<Beginnings>,
    look_again: Instant,
    /// The look for topics that match a pattern.
    all_topics: Aside<Arc<Metadata>>,
    /// Since when it has no partitions of its group.
    idle_since: Instant,
    /// It is a member, and has nothing to read.
    without_partitions: Option<Patience>,
    /// Why the group takes this consumer no more: every later poll says so again.
    failure: Option<ClientError>,
}

impl Consumer {
    /// A consumer that reads nothing yet; must be made inside a tokio runtime.
    pub fn new(client: Client, config: ConsumerConfig) -> Result<Consumer, ClientError> {
        let named = config.assignors.iter().map(|name| {
            Assignor::by_name(name).ok_or_else(|| {
                ClientError::refused(format!(
                    "there is no assignor `{name}`; there are range, roundrobin and cooperative-sticky"
                ))
            })
        });
        let assignors: Vec<Assignor> = named.collect::<Result<_, _>>()?;
        let is_cooperative =
            !assignors.is_empty() && assignors.iter().all(|assignor| assignor.is_cooperative());
        let membership = config
            .group_id
            .clone()
            .map(|group| Membership::start(client.clone(), group, config.clone(), assignors));
        Ok(Consumer {
            fetcher: Fetcher::new(client.clone(), config.clone()),
            commits: config
                .group_id
                .clone()
                .map(|group| Commits::new(client.clone(), group, config.group_instance_id.clone())),
            client,
            config,
            interest: Interest::Nothing,
            positions: Positions::default(),
            membership,
            is_cooperative,
            assigned: None,
            has_to_join: false,
            beginnings: Aside::default(),
            look_again: Instant::now(),
            all_topics: Aside::default(),
            idle_since: Instant::now(),
            without_partitions: None,
            failure: None,
        })
    }

    /// Reads these partitions, whatever other consumers read.
    pub fn assign(&mut self, partitions: &[TopicPartition]) {
        self.interest = Interest::Assigned;
        (self.assigned, self.has_to_join) = (None, false);
        self.positions.assign(partitions);
    }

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

    /// What it did so far.
    pub fn metrics(&self) -> ConsumerMetrics {
        self.fetcher.metrics.clone()
    }

    /// The partitions this consumer has now.
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.positions.keys()
    }

    /// The offset of the next record of a partition, once it is known.
    pub fn position(&self, partition: &TopicPartition) -> Option<i64> {
        match self.positions.get(partition)?.place {
            Place::At { offset, .. } => Some(offset),
            Place::Committed | Place::End(_) => None,
        }
    }

    /// Reads on from another offset.
    pub fn seek(&mut self, partition: &TopicPartition, offset: i64) -> Result<(), ClientError> {
        let place = Place::At {
            offset,
            leader_epoch: -1,
        };
        self.move_to(partition, place)
    }

    /// Reads on from the first or from the end.
    pub fn seek_to(&mut self, partition: &TopicPartition, end: OffsetReset) -> Result<(), ClientError> {
        self.move_to(partition, Place::End(end))
    }

    fn move_to(&mut self, partition: &TopicPartition, place: Place) -> Result<(), ClientError> {
        if !self.positions.contains(partition) {
            return Err(ClientError::refused(format!(
                "{partition} is not assigned to this consumer"
            )));
        }
        self.positions.move_to(partition, place);
        Ok(())
    }

    /// Waits for records, at most `timeout`. An empty answer means that there were none, or that the group rebalances.
    /// Dropping it loses nothing: the next poll goes on where this one was.
    pub async fn poll(&mut self, timeout: Duration) -> Result<Vec<ConsumerRecord>, ClientError> {
        const FAR: Duration = Duration::from_secs(365 * 86_400);
        let deadline = Instant::now() + timeout.min(FAR);
        // Who polls without end must let the tasks have their turn on the same thread.
        tokio::task::coop::consume_budget().await;
        loop {
            if let Some(membership) = &self.membership {
                membership.note_poll();
            }
            match timeout_at(deadline, self.follow_group()).await {
                Ok(followed) => followed?,
                Err(_) => return Ok(Vec::new()),
            }
            if let Some(patience) = &mut self.without_partitions {
                patience.failed(&ClientError::refused(
                    "its other members have them all, or its topics are not there",
                ));
            }
            self.look_for_beginnings();
            self.commit_by_the_way();
            self.fetcher.receive_ready(&mut self.positions)?;
            let records = self
                .fetcher
                .drain(self.config.max_poll_records, &mut self.positions)?;
            // While the caller deals with these, the next ones come. The positions have moved behind them: an await here
            // would lose them with the future.
            self.fetcher.send_fetches(&self.positions);
            if !records.is_empty() {
                return Ok(records);
            }
            self.check_denials()?;
            if Instant::now() >= deadline {
                return Ok(records);
            }
            self.wait(deadline).await?;
        }
    }

    /// A topic that it may not see has no partitions and no leaders: without this it would be waited for in silence.
    fn check_denials(&self) -> Result<(), ClientError> {
        if let Interest::Topics(topics) = &self.interest {
            return self.client.check_denials(topics.iter().map(|topic| &**topic));
        }
        let assigned = self.positions.iter();
        self.client
            .check_denials(assigned.map(|(partition, _)| &*partition.topic))
    }

    /// Waits until something may have changed.
    async fn wait(&mut self, deadline: Instant) -> Result<(), ClientError> {
        let pause = self.client.config().retry_backoff;
        let is_settled =
            !self.fetcher.has_to_retry() && self.positions.known().count() == self.positions.keys().len();
        let until = match &self.interest {
            Interest::Pattern { .. } => deadline.min(Instant::now() + self.client.config().retry_backoff_max),
            _ if is_settled => deadline,
            _ => deadline.min(Instant::now() + pause),
        };
        let event = async {
            match &mut self.membership {
                Some(membership) => membership.events.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            event = event => if let Some(event) = event {
                self.note(event);
            },
            found = self.beginnings.finished() => self.begin_at(found)?,
            received = self.fetcher.receive(&mut self.positions) => received?,
            () = tokio::time::sleep_until(until) => {}
        }
        Ok(())
    }

    /// Notes what the group says; [`Consumer::follow_group`] does it.
    fn note(&mut self, event: GroupEvent) {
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
    async fn follow_group(&mut self) -> Result<(), ClientError> {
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

    /// Has it looked up where to begin in partitions that have no offset yet. Records of the others do not wait for that.
    fn look_for_beginnings(&mut self) {
        if !self.beginnings.is_idle() || Instant::now() < self.look_again {
            return;
        }
        let unknown = self.positions.unknown();
        if !unknown.is_empty() {
            let (client, config) = (self.client.clone(), self.config.clone());
            self.beginnings.begin(beginnings::find(client, config, unknown));
        }
    }

    fn begin_at(&mut self, found: Result<Beginnings, ClientError>) -> Result<(), ClientError> {
        let found = found.unwrap_or_else(|error| Beginnings {
            failure: Some(error),
            ..Beginnings::default()
        });
        for (partition, (serial, place)) in found.places {
            self.positions.found(&partition, serial, place);
        }
        for (partition, error) in &found.unreadable {
            self.fetcher.unreadable(partition, error);
        }
        if found.failure.is_some() || !found.unreadable.is_empty() {
            self.look_again = Instant::now() + self.client.config().retry_backoff;
        }
        let Some(error) = found.failure else {
            return Ok(());
        };
        if !error.is_retriable() {
            return Err(error);
        }
        tracing::debug!(%error, "looking for positions again");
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
    fn commit_by_the_way(&mut self) {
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

    /// The partitions of a topic, to assign them.
    pub async fn partitions_of(&self, topic: &str) -> Result<Vec<TopicPartition>, ClientError> {
        let topic = self.client.topic(topic, WhenMissing::Fail).await?;
        let partitions = topic.partitions.iter();
        Ok(partitions
            .map(|partition| TopicPartition::new(topic.name.clone(), partition.index))
            .collect())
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
