//! The consumer: partitions of its own choice, or its share of a group's, read ahead and given out by `poll`.
//!
//! Everything that changes what the consumer has, or where it is, happens inside [`Consumer::poll`], so that the records
//! of one poll are dealt with before their partitions can go to another member. Fetches and heartbeats go on beside it.
//!
//! Every future of a consumer may be dropped, as `select!` and `timeout` do: what the group asked for stays noted until it
//! is done, calls go on in tasks ([`crate::aside`]), and from the moment records leave the buffer nothing is awaited.

use std::sync::Arc;
use std::time::Duration;

use model::{TopicPartition, Uuid};
use tokio::time::{Instant, timeout_at};

mod assignor;
mod batch;
mod beginnings;
mod classic;
mod commits;
mod fetched;
mod fetcher;
mod flow;
mod gathering;
mod group;
mod metrics;
mod offsets;
mod pattern;
mod positions;
mod protocol;
mod receiving;
mod reconciled;
mod record;
mod session;
mod subscribed;

pub use assignor::{Assignment, Assignor, Layout, Member, PartitionAssignor};
pub use batch::{BorrowedRecord, BorrowedRecords, ConsumerBatch};
pub use commits::PendingCommit;
pub use metrics::ConsumerMetrics;
pub use receiving::RecordStream;
pub use record::ConsumerRecord;
pub use subscribed::ConsumerEvent;

use crate::aside::Aside;
use crate::client::{Client, WhenMissing};
use crate::config::{ConsumerConfig, OffsetReset};
use crate::error::ClientError;
use beginnings::Beginnings;
use fetcher::Fetcher;
use gathering::{Gathering, UpTo};
use positions::{Place, Positions};
use subscribed::Group;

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
        pattern: pattern::TopicPattern,
        matching: Vec<Arc<str>>,
        looked: Option<Instant>,
    },
    /// The same, by the broker's matching.
    Regex(String),
}

/// A client that consumes records, as a member of a consumer group or from manually assigned partitions.
#[derive(Debug)]
pub struct Consumer {
    client: Client,
    config: ConsumerConfig,
    interest: Interest,
    positions: Positions,
    fetcher: Fetcher,
    group: Group,
    /// The look for where to begin, and when there may be another one.
    beginnings: Aside<Beginnings>,
    look_again: Instant,
}

impl Consumer {
    /// The client whose resources formats are given.
    pub(crate) fn for_formats(&self) -> &Client {
        &self.client
    }

    /// Creates a consumer with no subscription or assignment. Must be called inside a tokio runtime.
    pub fn new(client: Client, config: ConsumerConfig) -> Result<Consumer, ClientError> {
        Ok(Consumer {
            fetcher: Fetcher::new(client.clone(), config.clone()),
            group: Group::new(&client, &config)?,
            client,
            config,
            interest: Interest::Nothing,
            positions: Positions::default(),
            beginnings: Aside::default(),
            look_again: Instant::now(),
        })
    }

    /// Assigns partitions manually, without group coordination. A subscribed consumer leaves its group.
    pub fn assign(&mut self, partitions: &[TopicPartition]) {
        if self.interest.is_subscription() {
            self.withdraw();
        }
        self.interest = Interest::Assigned;
        self.positions.assign(partitions);
    }

    /// Returns the consumer's cumulative statistics.
    pub fn metrics(&self) -> ConsumerMetrics {
        self.fetcher.metrics.clone()
    }

    /// Returns the currently assigned partitions.
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.positions.keys()
    }

    /// Returns the offset of the next record to consume from a partition; `None` until it is known.
    pub fn position(&self, partition: &TopicPartition) -> Option<i64> {
        match self.positions.get(partition)?.place {
            Place::At { offset, .. } => Some(offset),
            Place::Committed | Place::End(_) | Place::Time(_) => None,
        }
    }

    /// Returns the leader epoch of the record before [`Consumer::position`], if known. Commit it with that
    /// offset.
    pub fn position_epoch(&self, partition: &TopicPartition) -> Option<i32> {
        match self.positions.get(partition)?.place {
            Place::At { leader_epoch, .. } if leader_epoch >= 0 => Some(leader_epoch),
            _ => None,
        }
    }

    /// Sets the offset of the next record to consume from a partition.
    pub fn seek(&mut self, partition: &TopicPartition, offset: i64) -> Result<(), ClientError> {
        self.seek_with_epoch(partition, offset, -1)
    }

    /// Like [`Consumer::seek`], with the leader epoch of the record before `offset`, or -1. With an epoch,
    /// the consumer detects log truncation and does not let a stale leader reset its position (KIP-320).
    pub fn seek_with_epoch(
        &mut self,
        partition: &TopicPartition,
        offset: i64,
        leader_epoch: i32,
    ) -> Result<(), ClientError> {
        self.move_to(partition, Place::At { offset, leader_epoch })
    }

    /// Seeks back to a record that this consumer has returned, given its offset and its leader epoch or -1.
    /// Unlike a seek, this retains the topic id, so the offset is not applied to a re-created topic of the
    /// same name.
    pub fn rewind(
        &mut self,
        partition: &TopicPartition,
        offset: i64,
        leader_epoch: i32,
    ) -> Result<(), ClientError> {
        let topic_id = self.positions.get(partition).map(|it| it.topic_id_of(offset));
        self.seek_with_epoch(partition, offset, leader_epoch)?;
        self.positions.change(partition, |it| {
            it.route.topic_id = topic_id.unwrap_or_default();
            it.delivered_from = it.route.topic_id;
        });
        Ok(())
    }

    /// Seeks to the beginning or end of a partition, or to a duration before now.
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
        self.positions
            .change(partition, |it| it.delivered_from = Uuid::default());
        Ok(())
    }

    /// Waits up to `timeout` for records. Returns at most `max.poll.records` records, and stops adding
    /// records at 64 MiB.
    ///
    /// The result is empty if no records arrived, the group is rebalancing, or a position only advanced past
    /// records that are never returned, such as transaction markers.
    ///
    /// Cancel safe: if the future is dropped, no records are lost and the next poll continues.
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
        let deadline = deadline_after(timeout);
        while self.gather(gathering, deadline).await?.is_some() {}
        Ok(())
    }

    /// Like [`Consumer::poll`], but also reports assignment changes, so that the application can react to
    /// them with async calls. The rebalance continues at the next call, which must come within
    /// `max.poll.interval.ms`.
    ///
    /// Cancel safe: dropping the future loses neither records nor events. The other read methods skip the
    /// events.
    ///
    /// ```no_run
    /// # use gracchus_client::{ClientError, Consumer, ConsumerEvent};
    /// # async fn read(mut consumer: Consumer) -> Result<(), ClientError> {
    /// loop {
    ///     match consumer.next_event(std::time::Duration::from_secs(1)).await? {
    ///         ConsumerEvent::Records(records) => println!("{} records", records.len()),
    ///         ConsumerEvent::Revoking(_) => consumer.commit().await?,
    ///         ConsumerEvent::Assigned(_) | ConsumerEvent::Lost(_) => {}
    ///     }
    /// }
    /// # }
    /// ```
    pub async fn next_event(&mut self, timeout: Duration) -> Result<ConsumerEvent, ClientError> {
        let mut records = UpTo::new(self.config.max_poll_records);
        let change = self.gather(&mut records, deadline_after(timeout)).await?;
        Ok(change.unwrap_or(ConsumerEvent::Records(records.items)))
    }

    /// Gathers records, or yields a change of its partitions and gathers none.
    async fn gather(
        &mut self,
        gathering: &mut impl Gathering,
        deadline: Instant,
    ) -> Result<Option<ConsumerEvent>, ClientError> {
        // Who polls without end must let the tasks have their turn on the same thread.
        tokio::task::coop::consume_budget().await;
        loop {
            self.fetcher.disturb();
            match timeout_at(deadline, self.follow_group()).await {
                Ok(Ok(None)) => {}
                Ok(change) => return change,
                Err(_) => return Ok(None),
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
                return Ok(None);
            }
            // Answers without a record to show have made room.
            self.fetcher.send_fetches(&mut self.positions);
            if has_moved {
                return Ok(None);
            }
            self.check_denials()?;
            if Instant::now() >= deadline {
                tokio::task::yield_now().await;
                return Ok(None);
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
        tokio::select! {
            event = self.group.next() => self.note(event),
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
            let found = beginnings::find(client, config, self.identity(), self.group.last_commit(), unknown);
            self.beginnings.begin(found);
        }
    }

    fn begin_at(&mut self, found: Result<Beginnings, ClientError>) -> Result<(), ClientError> {
        let found = found.unwrap_or_else(|error| Beginnings {
            failure: Some(error),
            ..Beginnings::default()
        });
        for (partition, (serial, place)) in found.places {
            let topic_id = found.metadata.topic(&partition.topic).map(|it| it.id);
            self.positions
                .found(&partition, serial, place, topic_id.unwrap_or_default());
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
        tracing::debug!(%error, "cannot update fetch positions; retrying");
        Ok(())
    }

    /// Returns the partitions of a topic, for use with [`Consumer::assign`].
    pub async fn partitions_of(&self, topic: &str) -> Result<Vec<TopicPartition>, ClientError> {
        let topic = self.client.topic(topic, WhenMissing::Fail).await?;
        let partitions = topic.partitions.iter();
        Ok(partitions
            .map(|partition| TopicPartition::new(topic.name.clone(), partition.index))
            .collect())
    }
}

fn deadline_after(timeout: Duration) -> Instant {
    const FAR: Duration = Duration::from_secs(365 * 86_400);
    Instant::now() + timeout.min(FAR)
}
