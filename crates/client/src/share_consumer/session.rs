//! A member's share session at one broker. It has a connection of its own, since the broker frees what the member holds
//! when that ends; and one request at a time, since each has the epoch after the last.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use model::{ErrorCode, TopicPartition, Uuid};
use wire::Str;
use wire::messages::share_acknowledge::{AcknowledgePartition, AcknowledgeTopic, ShareAcknowledgeRequest};
use wire::messages::share_fetch::{
    AcknowledgementBatch, FetchPartition, FetchTopic, ForgottenTopic, PartitionData, ShareFetchRequest,
};

use super::membership::Partitions;
use super::{Acknowledge, Key, Reader, ShareRecord, delivered};
use crate::config::AcquireMode;
use crate::connection::Connection;
use crate::error::{BrokerError, ClientError, without_leader};

/// The epochs of the first request of a session, and of the last.
const OPENS: i32 = 0;
const CLOSES: i32 = -1;

/// What is said of offsets: by partition and first offset, the last one and the type.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Verdicts(BTreeMap<Key, BTreeMap<i64, (i64, i8)>>);

impl Verdicts {
    pub(super) fn add(&mut self, key: Key, offsets: RangeInclusive<i64>, kind: i8) {
        self.0
            .entry(key)
            .or_default()
            .insert(*offsets.start(), (*offsets.end(), kind));
    }

    pub(super) fn append(&mut self, others: Verdicts) {
        for (key, mut verdicts) in others.0 {
            self.0.entry(key).or_default().append(&mut verdicts);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has_renewals(&self) -> bool {
        let mut all = self.0.values().flat_map(BTreeMap::values);
        all.any(|(_, kind)| *kind == Acknowledge::Renew as i8)
    }

    /// Those of a partition; neighbours that fare alike as one.
    pub(super) fn batches(&self, key: &Key) -> Vec<AcknowledgementBatch> {
        let mut batches: Vec<AcknowledgementBatch> = Vec::new();
        for (&first_offset, &(last_offset, kind)) in self.0.get(key).into_iter().flatten() {
            match batches.last_mut() {
                Some(last)
                    if last.last_offset.checked_add(1) == Some(first_offset)
                        && last.acknowledge_types == [kind] =>
                {
                    last.last_offset = last_offset;
                }
                _ => batches.push(AcknowledgementBatch {
                    first_offset,
                    last_offset,
                    acknowledge_types: vec![kind],
                }),
            }
        }
        batches
    }
}

/// What a request is for, beside acknowledgements.
#[derive(Debug)]
pub(super) enum Errand {
    /// Records of these, waiting so long at most.
    Fetch(Partitions, Duration),
    /// Nothing else.
    Acknowledge,
    /// The end of the session.
    Close,
}

/// What came of it.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) records: Vec<ShareRecord>,
    /// On offsets that were acquired and are no records, or none that can be read.
    pub(super) verdicts: Verdicts,
    /// Of each partition with acknowledgements, whether they count.
    pub(super) acknowledged: BTreeMap<Key, Result<(), ClientError>>,
    /// How long the broker locks records, where it has said.
    pub(super) lock_duration: Option<Duration>,
    /// Why some partition gave nothing.
    pub(super) failure: Option<ClientError>,
}

impl Outcome {
    pub(super) fn fail(&mut self, error: ClientError) {
        if self.failure.as_ref().is_none_or(may_pass) {
            self.failure = Some(error);
        }
    }

    fn count(&mut self, key: Key, code: i16, message: Option<&Str>) {
        if let Some(counted) = self.acknowledged.get_mut(&key) {
            *counted = check(
                &format!("acknowledging records of partition {}", key.1),
                code,
                message,
            );
        }
    }

    fn count_none(&mut self, error: &ClientError) {
        self.acknowledged
            .values_mut()
            .for_each(|it| *it = Err(error.clone()));
    }
}

/// Whether fetching again may go well. A broker says UNKNOWN_SERVER_ERROR while a group's state is not ready.
pub(super) fn may_pass(error: &ClientError) -> bool {
    error.is_retriable() || error.code() == Some(ErrorCode::UnknownServerError)
}

/// See the module.
#[derive(Debug)]
pub(super) struct Session {
    reader: Arc<Reader>,
    broker: i32,
    connection: Option<Connection>,
    /// That of the next request.
    epoch: i32,
    /// What the broker has in it.
    partitions: BTreeSet<Key>,
}

impl Session {
    pub(super) fn new(reader: Arc<Reader>, broker: i32) -> Session {
        Session {
            reader,
            broker,
            connection: None,
            epoch: OPENS,
            partitions: BTreeSet::new(),
        }
    }

    pub(super) fn broker(&self) -> i32 {
        self.broker
    }

    /// Acknowledgements are not sent twice: with the session the locks are gone.
    pub(super) async fn run(mut self, errand: Errand, mut verdicts: Verdicts) -> (Session, Outcome) {
        let mut outcome = Outcome {
            acknowledged: verdicts.0.keys().map(|key| (*key, Ok(()))).collect(),
            ..Outcome::default()
        };
        if self.epoch == OPENS && !std::mem::take(&mut verdicts).is_empty() {
            let why = format!(
                "cannot acknowledge records: the share session with broker {} has ended",
                self.broker
            );
            outcome.count_none(&ClientError::refused(why));
        }
        let done = match &errand {
            Errand::Fetch(partitions, max_wait) => {
                self.fetch(partitions, *max_wait, &verdicts, &mut outcome).await
            }
            _ if self.epoch == OPENS => return (self, outcome),
            Errand::Acknowledge => self.acknowledge(self.epoch, &verdicts, &mut outcome).await,
            Errand::Close => self.acknowledge(CLOSES, &verdicts, &mut outcome).await,
        };
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        if let Err(error) = done {
            if !verdicts.is_empty() {
                outcome.count_none(&error);
            }
            outcome.fail(error);
            self = Session::new(self.reader, self.broker);
        } else if matches!(errand, Errand::Close) {
            self = Session::new(self.reader, self.broker);
        }
        if outcome.failure.is_some() && outcome.records.is_empty() {
            tokio::time::sleep(self.reader.client.config().retry_backoff).await;
        }
        (self, outcome)
    }

    async fn connection(&mut self) -> Result<Connection, ClientError> {
        if let Some(connection) = &self.connection {
            return Ok(connection.clone());
        }
        let client = &self.reader.client;
        let brokers = client.brokers_with(self.broker).await?;
        let address = brokers.get(&self.broker).ok_or_else(without_leader)?.address();
        let connection = Connection::open(&address, client.open_options()).await?;
        Ok(self.connection.insert(connection).clone())
    }

    async fn fetch(
        &mut self,
        wanted: &Partitions,
        max_wait: Duration,
        verdicts: &Verdicts,
        outcome: &mut Outcome,
    ) -> Result<(), ClientError> {
        let request = self.fetch_request(wanted, max_wait, verdicts);
        let timeout = self.reader.client.config().request_timeout + max_wait;
        let connection = self.connection().await?;
        let answer = connection.call(&request, timeout).await?;
        connection.throttle(answer.throttle_time_ms);
        check(
            "fetching for a share group",
            answer.error_code,
            answer.error_message.as_ref(),
        )?;
        self.partitions = wanted.keys().copied().collect();
        let lock_ms = u64::try_from(answer.acquisition_lock_timeout_ms).ok();
        outcome.lock_duration = lock_ms.filter(|it| *it > 0).map(Duration::from_millis);
        for topic in &answer.responses {
            for data in &topic.partitions {
                let (index, message) = (data.partition_index, data.acknowledge_error_message.as_ref());
                outcome.count((topic.topic_id, index), data.acknowledge_error_code, message);
                if let Some(name) = wanted.get(&(topic.topic_id, index)) {
                    self.take(
                        topic.topic_id,
                        &TopicPartition::new(name.clone(), index),
                        data,
                        outcome,
                    );
                }
            }
        }
        Ok(())
    }

    fn take(&self, topic_id: Uuid, partition: &TopicPartition, data: &PartitionData, outcome: &mut Outcome) {
        match check(
            &format!("fetching from {partition}"),
            data.error_code,
            data.error_message.as_ref(),
        ) {
            Ok(()) => delivered::take((topic_id, partition), data, &self.reader.config, outcome),
            Err(error) => outcome.fail(error),
        }
    }

    fn fetch_request(
        &self,
        wanted: &Partitions,
        max_wait: Duration,
        verdicts: &Verdicts,
    ) -> ShareFetchRequest {
        let config = &self.reader.config;
        let new = wanted.keys().filter(|key| !self.partitions.contains(key));
        let named: BTreeSet<&Key> = new.chain(verdicts.0.keys()).collect();
        let topics = by_topic(named.iter().copied(), |key| FetchPartition {
            partition_index: key.1,
            acknowledgement_batches: verdicts.batches(key),
        });
        // To name a partition, if only for its acknowledgements, is to add it.
        let had: BTreeSet<&Key> = self.partitions.iter().chain(named).collect();
        let forgotten = by_topic(had.into_iter().filter(|key| !wanted.contains_key(key)), |key| {
            key.1
        });
        let max_records = i32::try_from(config.max_poll_records).unwrap_or(i32::MAX).max(1);
        ShareFetchRequest {
            group_id: Some(self.reader.group.as_str().into()),
            member_id: Some(self.reader.member_id.as_str().into()),
            share_session_epoch: self.epoch,
            max_wait_ms: i32::try_from(max_wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_max_bytes,
            max_records,
            batch_size: max_records,
            share_acquire_mode: i8::from(config.acquire_mode == AcquireMode::RecordLimit),
            is_renew_ack: false,
            topics: topics
                .map(|(topic_id, partitions)| FetchTopic { topic_id, partitions })
                .collect(),
            forgotten_topics_data: forgotten
                .map(|(topic_id, partitions)| ForgottenTopic { topic_id, partitions })
                .collect(),
        }
    }

    async fn acknowledge(
        &mut self,
        epoch: i32,
        verdicts: &Verdicts,
        outcome: &mut Outcome,
    ) -> Result<(), ClientError> {
        let topics = by_topic(verdicts.0.keys(), |key| AcknowledgePartition {
            partition_index: key.1,
            acknowledgement_batches: verdicts.batches(key),
        });
        let request = ShareAcknowledgeRequest {
            group_id: Some(self.reader.group.as_str().into()),
            member_id: Some(self.reader.member_id.as_str().into()),
            share_session_epoch: epoch,
            is_renew_ack: verdicts.has_renewals(),
            topics: topics
                .map(|(topic_id, partitions)| AcknowledgeTopic { topic_id, partitions })
                .collect(),
        };
        let timeout = self.reader.client.config().request_timeout;
        let answer = self.connection().await?.call(&request, timeout).await?;
        check(
            "acknowledging records",
            answer.error_code,
            answer.error_message.as_ref(),
        )?;
        for topic in &answer.responses {
            for data in &topic.partitions {
                outcome.count(
                    (topic.topic_id, data.partition_index),
                    data.error_code,
                    data.error_message.as_ref(),
                );
            }
        }
        Ok(())
    }
}

fn check(what: &str, code: i16, message: Option<&Str>) -> Result<(), ClientError> {
    BrokerError::check(code, message.map(|text| &**text)).map_err(|error| ClientError::broker(what, error))
}

fn by_topic<'k, P>(
    keys: impl Iterator<Item = &'k Key>,
    partition: impl Fn(&Key) -> P,
) -> std::collections::btree_map::IntoIter<Uuid, Vec<P>> {
    let mut topics = BTreeMap::<Uuid, Vec<P>>::new();
    for key in keys {
        topics.entry(key.0).or_default().push(partition(key));
    }
    topics.into_iter()
}
