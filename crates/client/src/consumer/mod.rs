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
mod batch;
mod beginnings;
mod commits;
mod fetched;
mod fetcher;
mod flow;
mod gathering;
mod group;
mod metrics;
mod offsets;
mod positions;
mod protocol;
mod receiving;
mod record;
mod session;
mod subscribed;

pub use assignor::{Assignment, Assignor, Member};
pub use batch::{BorrowedRecord, BorrowedRecords, ConsumerBatch};
pub use commits::{GroupMetadata, Offsets};
pub use metrics::ConsumerMetrics;
pub use receiving::RecordStream;
pub use record::ConsumerRecord;

use crate::aside::Aside;
use crate::client::{Client, WhenMissing};
use crate::config::{ConsumerConfig, OffsetReset};
use crate::error::ClientError;
use crate::metadata::Metadata;
use crate::patience::Patience;
use beginnings::Beginnings;
use commits::Commits;
use fetcher::Fetcher;
use gathering::{Gathering, UpTo};
use group::Membership;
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
    /// The client whose resources formats are given.
    pub(crate) fn for_formats(&self) -> &Client {
        &self.client
    }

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
            Place::Committed | Place::End(_) | Place::Time(_) => None,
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

    /// Reads on from the first record, from the end, or from some time ago.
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

    /// Waits for records, at most `timeout`. An empty answer means that there were none, that the group rebalances, or
    /// that a position moved past what nobody is shown, such as the marker of a transaction.
    /// Dropping it loses nothing: the next poll goes on where this one was.
    pub async fn poll(&mut self, timeout: Duration) -> Result<Vec<ConsumerRecord>, ClientError> {
        let mut records = UpTo::new(self.config.max_poll_records);
        self.poll_into(&mut records, timeout).await?;
        Ok(records.items)
    }

    /// Every way to read. When it fails or is dropped, nothing was gathered.
    async fn poll_into(
        &mut self,
        gathering: &mut impl Gathering,
        timeout: Duration,
    ) -> Result<(), ClientError> {
        const FAR: Duration = Duration::from_secs(365 * 86_400);
        let deadline = Instant::now() + timeout.min(FAR);
        // Who polls without end must let the tasks have their turn on the same thread.
        tokio::task::coop::consume_budget().await;
        loop {
            self.fetcher.disturb();
            if let Some(membership) = &self.membership {
                membership.note_poll();
            }
            match timeout_at(deadline, self.follow_group()).await {
                Ok(followed) => followed?,
                Err(_) => return Ok(()),
            }
            if let Some(patience) = &mut self.without_partitions {
                patience.failed(&ClientError::refused(
                    "its other members have them all, or its topics are not there",
                ));
            }
            // A poll without time never waits, and must get on all the same.
            if !self.beginnings.is_idle() && !self.beginnings.is_running() {
                let found = self.beginnings.finished().await;
                self.begin_at(found)?;
            }
            self.look_for_beginnings();
            self.commit_by_the_way();
            self.fetcher.receive_ready(&mut self.positions)?;
            // While the caller deals with these records, the next ones come.
            if self.fetcher.send_fetches(&mut self.positions) {
                tokio::task::yield_now().await;
            }
            // The positions move behind the records: an await after this would lose them with the future.
            let has_moved = self.fetcher.drain(gathering, &mut self.positions)?;
            if gathering.count() > 0 {
                return Ok(());
            }
            // Answers without a record to show have made room.
            self.fetcher.send_fetches(&mut self.positions);
            if has_moved {
                return Ok(());
            }
            self.check_denials()?;
            if Instant::now() >= deadline {
                tokio::task::yield_now().await;
                return Ok(());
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
            !self.fetcher.has_to_retry() && self.positions.iter().all(|(_, it)| it.next_fetch().is_some());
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

    /// The partitions of a topic, to assign them.
    pub async fn partitions_of(&self, topic: &str) -> Result<Vec<TopicPartition>, ClientError> {
        let topic = self.client.topic(topic, WhenMissing::Fail).await?;
        let partitions = topic.partitions.iter();
        Ok(partitions
            .map(|partition| TopicPartition::new(topic.name.clone(), partition.index))
            .collect())
    }
}
