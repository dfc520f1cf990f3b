//! The share consumer (KIP-932): one of any number of members that take records from the same partitions, hold each for a
//! while, and say what is to become of it.
//!
//! Nothing is fetched ahead: a record's lock runs from the moment a broker gives it out. Requests run in tasks, so that
//! every future of this consumer may be dropped.

mod delivered;
mod membership;
mod rotation;
mod session;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{TopicPartition, Uuid};
use tokio::task::{AbortHandle, JoinError, JoinSet};
use tokio::time::{Instant, sleep_until};

use crate::client::Client;
use crate::config::{AcknowledgementMode, AcquireMode, ShareConsumerConfig};
use crate::consumer::ConsumerRecord;
use crate::error::ClientError;
use crate::member::heartbeats::new_member_id;
use membership::{Membership, Partitions};
use rotation::Rotation;
use session::{Errand, Outcome, Session, Verdicts};

/// A partition as share groups name it: the id of its topic, and its index.
type Key = (Uuid, i32);

/// A broker whose response is this late may have lost its partitions.
const RESPONSE_GRACE: Duration = Duration::from_secs(1);

/// A record that this share consumer has acquired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareRecord {
    /// The record.
    pub record: ConsumerRecord,
    /// The number of times that the record was delivered to the group, including this delivery.
    pub delivery_count: i16,
    topic_id: Uuid,
}

impl ShareRecord {
    fn place(&self) -> (Key, i64) {
        (
            (self.topic_id, self.record.partition.partition),
            self.record.offset,
        )
    }
}

/// The type of an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acknowledge {
    /// The record was processed successfully.
    Accept = 1,
    /// Release the record for redelivery to any member.
    Release = 2,
    /// The record cannot be processed. It goes to the group's dead-letter topic, if there is one.
    Reject = 3,
    /// Renew the acquisition lock (KIP-1222). The caller keeps the record and acknowledges it later.
    Renew = 4,
}

/// Who reads, and how.
#[derive(Debug)]
struct Reader {
    client: Client,
    config: ShareConsumerConfig,
    group: String,
    member_id: String,
}

/// A client that consumes records as a member of a share group.
#[derive(Debug)]
pub struct ShareConsumer {
    reader: Arc<Reader>,
    /// While it is subscribed.
    membership: Option<Membership>,
    /// By broker; `None` while a task has it.
    sessions: BTreeMap<i32, Option<Session>>,
    /// The brokers whose sessions were opened before the member was last out of its group.
    stale_sessions: BTreeSet<i32>,
    under_way: JoinSet<(Session, Outcome)>,
    rotation: Rotation,
    /// By broker, the task of its request and when the response is overdue.
    overdue_at: BTreeMap<i32, (AbortHandle, Instant)>,
    /// What has come and was not given out yet, with the broker that it is from.
    ready: Vec<(i32, ShareRecord)>,
    /// What was given out and is not done with, with its broker.
    held: BTreeMap<(Key, i64), i32>,
    /// Those of them of which nothing was said yet.
    unjudged: BTreeSet<(Key, i64)>,
    /// What is yet to be sent, by broker.
    verdicts: BTreeMap<i32, Verdicts>,
    /// The brokers whose request under way has some.
    carrying: BTreeSet<i32>,
    /// Of each partition with acknowledgements since the last commit, why the first that did not count did not.
    acknowledged: BTreeMap<Key, Result<(), ClientError>>,
    /// The names of the topics that it has asked records of.
    names: BTreeMap<Uuid, Arc<str>>,
    lock_duration: Option<Duration>,
    /// What the next poll has to say.
    failure: Option<ClientError>,
}

impl ShareConsumer {
    /// Creates a share consumer with no subscription. Must be called inside a tokio runtime.
    pub fn new(client: Client, config: ShareConsumerConfig) -> Result<ShareConsumer, ClientError> {
        let group = config.group_id.clone();
        let reader = Arc::new(Reader {
            group: group
                .ok_or_else(|| ClientError::refused("a share consumer requires a group; set group.id"))?,
            member_id: new_member_id(),
            client,
            config,
        });
        Ok(ShareConsumer {
            membership: None,
            reader,
            sessions: BTreeMap::new(),
            stale_sessions: BTreeSet::new(),
            under_way: JoinSet::new(),
            rotation: Rotation::default(),
            overdue_at: BTreeMap::new(),
            ready: Vec::new(),
            held: BTreeMap::new(),
            unjudged: BTreeSet::new(),
            verdicts: BTreeMap::new(),
            carrying: BTreeSet::new(),
            acknowledged: BTreeMap::new(),
            names: BTreeMap::new(),
            lock_duration: None,
            failure: None,
        })
    }

    /// Subscribes to topics. The group configuration `share.auto.offset.reset` determines where a new group
    /// starts.
    pub fn subscribe(&mut self, topics: &[String]) {
        match &self.membership {
            Some(membership) => membership.subscribe(topics),
            None => self.membership = Some(Membership::start(&self.reader, topics)),
        }
    }

    /// Returns how long a record stays acquired before it is redelivered, unless renewed with
    /// [`Acknowledge::Renew`]; `None` until a broker has reported it.
    pub fn acquisition_lock_timeout(&self) -> Option<Duration> {
        self.lock_duration
    }

    fn membership(&mut self) -> Result<&mut Membership, ClientError> {
        self.membership.as_mut().ok_or_else(not_subscribed)
    }

    /// Waits for records, and returns none after `timeout`. Depending on
    /// `share.acknowledgement.mode`, this accepts the records of the previous poll, or requires that they are
    /// already acknowledged.
    pub async fn poll(&mut self, timeout: Duration) -> Result<Vec<ShareRecord>, ClientError> {
        let deadline = Instant::now().checked_add(timeout);
        self.membership()?.note_poll();
        self.accept_by_the_way();
        if !self.unjudged.is_empty() {
            return Err(ClientError::refused(format!(
                "{} records from the last poll are not acknowledged; share.acknowledgement.mode=explicit \
                 requires acknowledging every record before the next poll",
                self.unjudged.len()
            )));
        }
        loop {
            self.failure.take().map_or(Ok(()), Err)?;
            if !self.ready.is_empty() {
                // These brokers get no fetch now, which would have taken them along.
                self.send_verdicts();
                return Ok(self.give_out());
            }
            self.fetch()?;
            let overdue = self.refresh_leaders_if_overdue();
            let membership = self.membership.as_mut().ok_or_else(not_subscribed)?;
            tokio::select! {
                Some(ended) = self.under_way.join_next() => self.take(ended)?,
                () = membership.changed() => {}
                () = sleep_until(overdue.unwrap_or_else(Instant::now)), if overdue.is_some() => {}
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => return Ok(Vec::new()),
            }
        }
    }

    /// Acknowledges a record. The next poll, commit or close sends the acknowledgement.
    pub fn acknowledge(&mut self, record: &ShareRecord, verdict: Acknowledge) -> Result<(), ClientError> {
        let place = record.place();
        if !self.held.contains_key(&place) {
            let ConsumerRecord {
                partition, offset, ..
            } = &record.record;
            return Err(ClientError::refused(format!(
                "offset {offset} of {partition} is not acquired by this consumer: already acknowledged"
            )));
        }
        self.judge(place, verdict);
        Ok(())
    }

    /// Sends pending acknowledgements, and waits until the brokers have persisted them. An error means that
    /// an acknowledgement since the last commit failed, for example because its lock expired. That record
    /// will be redelivered.
    pub async fn commit(&mut self) -> Result<(), ClientError> {
        self.commit_by_partition().await?.into_values().collect()
    }

    /// Like [`ShareConsumer::commit`], but returns a result for each partition with acknowledgements since
    /// the last commit, including those sent by polls. Fails as a whole only if the runtime shuts down.
    pub async fn commit_by_partition(
        &mut self,
    ) -> Result<BTreeMap<TopicPartition, Result<(), ClientError>>, ClientError> {
        self.accept_by_the_way();
        while !self.verdicts.is_empty() || !self.carrying.is_empty() {
            self.send_verdicts();
            let ended = self.under_way.join_next().await;
            self.take(ended.ok_or(ClientError::Closed)?)?;
        }
        let named = |((id, index), outcome): (Key, _)| {
            Some((TopicPartition::new(self.names.get(&id)?.clone(), index), outcome))
        };
        Ok(std::mem::take(&mut self.acknowledged)
            .into_iter()
            .filter_map(named)
            .collect())
    }

    /// Starts sending pending acknowledgements without waiting. Those for a broker with a request in flight
    /// are sent with the next poll. The next commit reports the result.
    pub fn commit_in_background(&mut self) {
        self.accept_by_the_way();
        self.send_verdicts();
    }

    /// Sends pending acknowledgements, releases all other records, and leaves the group. An error means that
    /// one of these final acknowledgements failed; earlier failures are only logged.
    pub async fn close(mut self) -> Result<(), ClientError> {
        self.unsubscribe().await
    }

    /// Like [`ShareConsumer::close`], but the consumer can subscribe again.
    pub async fn unsubscribe(&mut self) -> Result<(), ClientError> {
        self.acknowledged.clear();
        self.finish().await?;
        for broker in self.sessions.keys().copied().collect::<Vec<i32>>() {
            self.begin(broker, Errand::Close);
        }
        self.finish().await?;
        self.sessions.clear();
        self.stale_sessions.clear();
        self.verdicts.clear();
        self.ready.clear();
        self.held.clear();
        self.unjudged.clear();
        self.failure = None;
        if let Some(membership) = self.membership.take() {
            membership.leave().await;
        }
        std::mem::take(&mut self.acknowledged).into_values().collect()
    }

    fn response_deadline(&self) -> Instant {
        Instant::now() + self.reader.config.fetch_max_wait + RESPONSE_GRACE
    }

    /// Returns when to check again.
    fn refresh_leaders_if_overdue(&mut self) -> Option<Instant> {
        let (now, next) = (Instant::now(), self.response_deadline());
        let membership = self.membership.as_ref()?;
        // A response that waits for a slow application is not late.
        self.overdue_at.retain(|_, (task, _)| !task.is_finished());
        for (_, overdue) in self.overdue_at.values_mut().filter(|(_, at)| *at <= now) {
            *overdue = next;
            membership.look_again();
        }
        self.overdue_at.values().map(|(_, at)| *at).min()
    }

    /// Waits for the requests that are under way.
    async fn finish(&mut self) -> Result<(), ClientError> {
        while let Some(ended) = self.under_way.join_next().await {
            self.take(ended)?;
        }
        Ok(())
    }

    fn judge(&mut self, place: (Key, i64), verdict: Acknowledge) {
        self.unjudged.remove(&place);
        let broker = match verdict {
            Acknowledge::Renew => self.held.get(&place).copied(),
            _ => self.held.remove(&place),
        };
        if let Some(broker) = broker {
            let (key, offset) = place;
            self.verdicts
                .entry(broker)
                .or_default()
                .add(key, offset..=offset, verdict as i8);
        }
    }

    fn accept_by_the_way(&mut self) {
        if self.reader.config.acknowledgement_mode == AcknowledgementMode::Implicit {
            for place in std::mem::take(&mut self.unjudged) {
                self.judge(place, Acknowledge::Accept);
            }
        }
    }

    fn give_out(&mut self) -> Vec<ShareRecord> {
        for (broker, record) in &self.ready {
            self.held.insert(record.place(), *broker);
            self.unjudged.insert(record.place());
        }
        self.ready.drain(..).map(|(_, record)| record).collect()
    }

    /// Asks the brokers that lead something of this member's and are not being asked; with a record limit, one of them.
    fn fetch(&mut self) -> Result<(), ClientError> {
        let mut assignment = self.membership()?.assignment()?;
        self.close_stale_sessions();
        let max_wait = self.reader.config.fetch_max_wait;
        if self.reader.config.acquire_mode == AcquireMode::RecordLimit {
            let brokers: Vec<i32> = assignment.keys().copied().collect();
            if let Some((broker, max_wait)) = self.rotation.next(&brokers, max_wait)
                && let Some(partitions) = assignment.remove(&broker)
                && self.fetch_from(broker, partitions, max_wait)
            {
                self.rotation.fetch_sent(broker);
            }
        } else {
            for (broker, partitions) in assignment {
                self.fetch_from(broker, partitions, max_wait);
            }
        }
        self.send_verdicts();
        Ok(())
    }

    /// The group may have been empty, and its offsets reset. A leader rereads them only for a new session.
    fn close_stale_sessions(&mut self) {
        if self.membership.as_mut().is_some_and(Membership::take_loss) {
            self.stale_sessions.extend(self.sessions.keys());
        }
        for broker in self.stale_sessions.clone() {
            if self.begin(broker, Errand::Close) {
                self.stale_sessions.remove(&broker);
            }
        }
    }

    /// Whether the fetch was sent.
    fn fetch_from(&mut self, broker: i32, partitions: Partitions, max_wait: Duration) -> bool {
        self.names
            .extend(partitions.iter().map(|((id, _), name)| (*id, name.clone())));
        // A request that renews locks fetches nothing.
        !self.verdicts.get(&broker).is_some_and(Verdicts::has_renewals)
            && self.begin(broker, Errand::Fetch(partitions, max_wait))
    }

    fn send_verdicts(&mut self) {
        for broker in self.verdicts.keys().copied().collect::<Vec<i32>>() {
            self.begin(broker, Errand::Acknowledge);
        }
    }

    /// Returns false while the session is in use: its requests follow one another.
    fn begin(&mut self, broker: i32, errand: Errand) -> bool {
        let new = || Some(Session::new(self.reader.clone(), broker));
        let Some(session) = self.sessions.entry(broker).or_insert_with(new).take() else {
            return false;
        };
        let verdicts = self.verdicts.remove(&broker).unwrap_or_default();
        if !verdicts.is_empty() {
            self.carrying.insert(broker);
        }
        let task = self.under_way.spawn(session.run(errand, verdicts));
        self.overdue_at.insert(broker, (task, self.response_deadline()));
        true
    }

    fn take(&mut self, ended: Result<(Session, Outcome), JoinError>) -> Result<(), ClientError> {
        // A task that did not come to its end went down with its runtime.
        let (session, outcome) = ended.map_err(|_| ClientError::Closed)?;
        let broker = session.broker();
        self.sessions.insert(broker, Some(session));
        self.carrying.remove(&broker);
        self.rotation.request_ended(broker, outcome.records.len());
        self.ready
            .extend(outcome.records.into_iter().map(|record| (broker, record)));
        if !outcome.verdicts.is_empty() {
            self.verdicts.entry(broker).or_default().append(outcome.verdicts);
        }
        self.lock_duration = outcome.lock_duration.or(self.lock_duration);
        for (key, counted) in outcome.acknowledged {
            if let Err(error) = &counted {
                tracing::warn!("{error}; the records will be redelivered");
            }
            let so_far = self.acknowledged.entry(key).or_insert(Ok(()));
            if so_far.is_ok() {
                *so_far = counted;
            }
        }
        match outcome.failure {
            Some(error) if session::may_pass(&error) => {
                tracing::debug!(broker, %error, "retrying fetch");
                if let Some(membership) = &self.membership {
                    membership.look_again();
                }
            }
            failure => self.failure = self.failure.take().or(failure),
        }
        Ok(())
    }
}

fn not_subscribed() -> ClientError {
    ClientError::refused("the consumer is not subscribed to any topic; subscribe before polling")
}
