//! A consumer that gives out records one by one, to any thread.
//!
//! The client's positions are ahead by the records that wait here, so it never commits by itself: what was given out is
//! noted, and `_consumer.py` stores and commits by that.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use client::{
    ClientError, CommittedOffset, ConsumerEvent, ConsumerRecord, ErrorCode, OffsetReset, Offsets, TopicIds,
    TopicPartition, Uuid,
};
use parking_lot::Mutex;
use pyo3::prelude::*;
use tokio::sync::{Notify, watch};

use crate::cluster::{Cluster, SLICE, patience};
use crate::failure::{Failure, raised};
use crate::message::Message;

/// Topic and partition.
type Place = (String, i32);
/// A place with offset, leader epoch and metadata.
pub(crate) type Offset = (Place, (i64, i32, String));
/// A place with its position, the leader epoch of that, and its lag.
type Position = (Place, (i64, i32), Option<i64>);
/// Group, generation, member and instance.
pub(crate) type Member = (String, i32, String, Option<String>);

const OFFSET_BEGINNING: i64 = -2;
const AUTO_OFFSET_RESET: i16 = -140;

pub(crate) fn offsets_of(offsets: Vec<Offset>) -> Offsets {
    let entry = |(place, (offset, leader_epoch, metadata)): Offset| {
        (
            partition_of(place),
            CommittedOffset {
                offset,
                leader_epoch,
                metadata,
            },
        )
    };
    offsets.into_iter().map(entry).collect()
}

fn partition_of((topic, partition): Place) -> TopicPartition {
    TopicPartition::new(topic, partition)
}

fn partitions_of(places: Vec<Place>) -> Vec<TopicPartition> {
    places.into_iter().map(partition_of).collect()
}

fn place_of(partition: &TopicPartition) -> Place {
    (partition.topic.to_string(), partition.partition)
}

/// The partition and topic id of a message that a consumer has read; `None` for any other object.
fn origin_of(message: &Bound<'_, PyAny>) -> Option<(TopicPartition, Uuid)> {
    let message = message.extract::<PyRef<'_, Message>>().ok()?;
    let partition = TopicPartition::new(message.topic.clone()?, message.partition?);
    (!message.topic_id.is_zero()).then_some((partition, message.topic_id))
}

struct Ready {
    records: VecDeque<ConsumerRecord>,
    /// The next offset and the leader epoch behind what was given out since Python last asked.
    given: HashMap<TopicPartition, (i64, i32)>,
    /// The topic that each partition was last read from.
    topic_ids: TopicIds,
    /// The partitions whose offsets in Python belong to a deleted topic, until Python has dropped them.
    recreated: Vec<TopicPartition>,
    /// From then on nothing is given out before the group has had its turn.
    due: Instant,
}

impl Ready {
    /// The next record, and the id of its topic.
    fn pop(&mut self) -> Option<(ConsumerRecord, Uuid)> {
        let record = self.records.pop_front()?;
        let next = (record.offset.saturating_add(1), record.leader_epoch);
        self.given.insert(record.partition.clone(), next);
        let topic_id = self.topic_id(&record.partition);
        Some((record, topic_id))
    }

    /// Zero when unknown.
    fn topic_id(&self, partition: &TopicPartition) -> Uuid {
        self.topic_ids.get(partition).copied().unwrap_or_default()
    }

    fn note_topic_ids(&mut self, consumer: &client::Consumer) {
        // Any offset but the position stands for what was delivered.
        let delivered = CommittedOffset {
            offset: -1,
            leader_epoch: -1,
            metadata: String::new(),
        };
        let offsets = consumer
            .assignment()
            .into_iter()
            .map(|it| (it, delivered.clone()));
        let mut ids = consumer.topic_ids(&offsets.collect());
        for (partition, id) in &mut ids {
            let before = self.topic_id(partition);
            if id.is_zero() {
                *id = before;
            } else if !before.is_zero() && before != *id {
                self.given.remove(partition);
                self.recreated.push(partition.clone());
            }
        }
        self.topic_ids = ids;
    }

    fn discard(&mut self, partitions: &[TopicPartition]) {
        self.records
            .retain(|record| !partitions.contains(&record.partition));
    }
}

#[pyclass(frozen, module = "gracchus._native")]
pub(crate) struct Consumer {
    consumer: tokio::sync::Mutex<client::Consumer>,
    /// Another thread wants the consumer: who waits for records shall let go.
    wanted: Notify,
    /// Never held while Python runs.
    ready: Mutex<Ready>,
    cluster: Py<Cluster>,
}

impl Consumer {
    async fn lock(&self) -> tokio::sync::MutexGuard<'_, client::Consumer> {
        self.wanted.notify_one();
        self.consumer.lock().await
    }

    fn with<T>(&self, py: Python<'_>, call: impl FnOnce(&mut client::Consumer) -> T) -> PyResult<T> {
        let cluster = self.cluster.get();
        let mut consumer = match self.consumer.try_lock() {
            Ok(consumer) => consumer,
            Err(_) => cluster.wait(py, None, self.lock())?,
        };
        let _context = cluster.runtime.enter();
        Ok(call(&mut consumer))
    }

    async fn next_event(&self, time: Duration) -> Result<(&'static str, Vec<TopicPartition>), ClientError> {
        let Ok(mut consumer) = tokio::time::timeout(time, self.consumer.lock()).await else {
            return Ok(("", Vec::new()));
        };
        let is_empty = {
            let mut ready = self.ready.lock();
            ready.due = Instant::now() + SLICE;
            ready.records.is_empty()
        };
        let event = if is_empty {
            tokio::select! {
                biased;
                event = consumer.next_event(time) => event?,
                () = self.wanted.notified() => ConsumerEvent::Records(Vec::new()),
            }
        } else {
            // Records are dealt with slowly: the group hears that this member lives, and no more of them pile up.
            let (paused, mut running) = (consumer.paused(), consumer.assignment());
            running.retain(|partition| !paused.contains(partition));
            consumer.pause(&running);
            let event = consumer.next_event(Duration::ZERO).await;
            consumer.resume(&running);
            event?
        };
        let mut ready = self.ready.lock();
        ready.due = Instant::now() + SLICE;
        ready.note_topic_ids(&consumer);
        let (kind, partitions) = match event {
            ConsumerEvent::Records(records) => {
                ready.records.extend(records);
                return Ok(("", Vec::new()));
            }
            ConsumerEvent::Assigned(partitions) => ("assigned", partitions),
            ConsumerEvent::Revoking(partitions) => ("revoking", partitions),
            ConsumerEvent::Lost(partitions) => ("lost", partitions),
        };
        ready.discard(&partitions);
        Ok((kind, partitions))
    }
}

#[pymethods]
impl Consumer {
    #[new]
    fn new(cluster: Py<Cluster>) -> PyResult<Consumer> {
        let Cluster {
            client,
            consumer: config,
            runtime,
            ..
        } = cluster.get();
        let mut config = config.clone();
        config.enable_auto_commit = false;
        let context = runtime.enter();
        let consumer = client::Consumer::new(client.clone(), config);
        drop(context);
        Ok(Consumer {
            consumer: tokio::sync::Mutex::new(consumer.map_err(raised)?),
            wanted: Notify::new(),
            ready: Mutex::new(Ready {
                records: VecDeque::new(),
                given: HashMap::new(),
                topic_ids: TopicIds::new(),
                recreated: Vec::new(),
                due: Instant::now(),
            }),
            cluster,
        })
    }

    /// A record that is there, unless it is time for `fill`.
    fn next(&self, py: Python<'_>) -> PyResult<Option<Message>> {
        let mut ready = self.ready.lock();
        let record = (Instant::now() < ready.due).then(|| ready.pop()).flatten();
        drop(ready);
        record
            .map(|(record, topic_id)| Message::read(py, record, topic_id))
            .transpose()
    }

    /// The same until a list has `count`. Not returned: Ctrl-C may come between a call and the use of its result.
    fn take(&self, py: Python<'_>, into: &Bound<'_, pyo3::types::PyList>, count: usize) -> PyResult<()> {
        let count = count.saturating_sub(into.len());
        let mut ready = self.ready.lock();
        let count = if Instant::now() < ready.due { count } else { 0 };
        let records: Vec<_> = std::iter::from_fn(|| ready.pop()).take(count).collect();
        drop(ready);
        records
            .into_iter()
            .try_for_each(|(record, topic_id)| into.append(Message::read(py, record, topic_id)?))
    }

    /// Waits a short while for records, or for partitions that are `assigned`, `revoking` or `lost`.
    fn fill(&self, py: Python<'_>, seconds: f64) -> PyResult<(&'static str, Vec<Place>)> {
        let event = self.next_event(patience(Some(seconds)).min(SLICE));
        match py.detach(|| self.cluster.get().runtime.block_on(event)) {
            Ok((kind, partitions)) => Ok((kind, partitions.iter().map(place_of).collect())),
            Err(error) => {
                let is_without_offset = error.code() == Some(ErrorCode::OffsetOutOfRange)
                    || matches!(&error, ClientError::Refused(text) if text.contains("auto.offset.reset"));
                let mut failure = Failure::from(error);
                if is_without_offset {
                    failure.code = AUTO_OFFSET_RESET;
                }
                Err(failure.into())
            }
        }
    }

    fn recreated(&self) -> Vec<Place> {
        let recreated = std::mem::take(&mut self.ready.lock().recreated);
        recreated.iter().map(place_of).collect()
    }

    /// Whether `message` was read from a topic that has since been re-created.
    fn is_of_deleted_topic(&self, message: &Bound<'_, PyAny>) -> bool {
        origin_of(message).is_some_and(|(partition, topic_id)| {
            let current = self.ready.lock().topic_id(&partition);
            !current.is_zero() && current != topic_id
        })
    }

    /// Until a partition is fetched, takes it to be of the topic of `message`. Another topic then counts as re-created.
    fn assume_topic_of(&self, message: &Bound<'_, PyAny>) {
        if let Some((partition, topic_id)) = origin_of(message) {
            let mut ready = self.ready.lock();
            if ready.topic_id(&partition).is_zero() {
                ready.topic_ids.insert(partition, topic_id);
            }
        }
    }

    fn given(&self) -> Vec<(Place, (i64, i32))> {
        let given = &mut self.ready.lock().given;
        given
            .drain()
            .map(|(partition, next)| (place_of(&partition), next))
            .collect()
    }

    /// Position and lag of the partitions that have one; of none while records wait here.
    fn positions(&self, py: Python<'_>) -> PyResult<Vec<Position>> {
        self.with(py, |consumer| {
            if !self.ready.lock().records.is_empty() {
                return Vec::new();
            }
            let known = |it: TopicPartition| {
                let position = (
                    consumer.position(&it)?,
                    consumer.position_epoch(&it).unwrap_or(-1),
                );
                Some((place_of(&it), position, consumer.lag(&it)))
            };
            consumer.assignment().into_iter().filter_map(known).collect()
        })
    }

    fn subscribe(&self, py: Python<'_>, topics: Vec<String>) -> PyResult<()> {
        self.with(py, |consumer| consumer.subscribe(&topics))?
            .map_err(raised)
    }

    fn subscribe_pattern(&self, py: Python<'_>, pattern: &str) -> PyResult<()> {
        let subscribed = self.with(py, |consumer| match self.cluster.get().consumer.group_protocol {
            client::GroupProtocol::Classic => consumer.subscribe_pattern(pattern),
            client::GroupProtocol::Consumer => consumer.subscribe_regex(pattern),
        });
        subscribed?.map_err(raised)
    }

    fn unsubscribe(&self, py: Python<'_>, seconds: Option<f64>) -> PyResult<()> {
        let call = async {
            let mut consumer = self.lock().await;
            self.ready.lock().records.clear();
            consumer.unsubscribe().await
        };
        self.cluster.get().wait(py, seconds, call)?.map_err(raised)
    }

    /// Those that it has already stay where they are.
    fn assign(&self, py: Python<'_>, places: Vec<Place>) -> PyResult<()> {
        let partitions = partitions_of(places);
        self.with(py, |consumer| {
            consumer.assign(&partitions);
            self.ready
                .lock()
                .records
                .retain(|record| partitions.contains(&record.partition));
        })
    }

    /// To an offset with its leader epoch or -1, to `OFFSET_BEGINNING`, or else to the end.
    fn seek(&self, py: Python<'_>, place: Place, offset: i64, leader_epoch: i32) -> PyResult<()> {
        let partition = partition_of(place);
        let moved = self.with(py, |consumer| {
            self.ready.lock().discard(std::slice::from_ref(&partition));
            match offset {
                0.. => consumer.seek_with_epoch(&partition, offset, leader_epoch),
                OFFSET_BEGINNING => consumer.seek_to(&partition, OffsetReset::Earliest),
                _ => consumer.seek_to(&partition, OffsetReset::Latest),
            }
        });
        moved?.map_err(raised)
    }

    /// Back to a record that was returned.
    fn rewind(&self, py: Python<'_>, place: Place, offset: i64) -> PyResult<()> {
        let partition = partition_of(place);
        let moved = self.with(py, |consumer| {
            self.ready.lock().discard(std::slice::from_ref(&partition));
            consumer.rewind(&partition, offset, -1)
        });
        moved?.map_err(raised)
    }

    fn pause(&self, py: Python<'_>, places: Vec<Place>) -> PyResult<()> {
        let partitions = partitions_of(places);
        let paused = self.with(py, |consumer| {
            consumer.pause(&partitions);
            let mut ready = self.ready.lock();
            for partition in &partitions {
                if let Some(first) = ready.records.iter().find(|record| record.partition == *partition) {
                    consumer.rewind(partition, first.offset, first.leader_epoch)?;
                }
            }
            ready.discard(&partitions);
            Ok(())
        });
        paused?.map_err(raised)
    }

    fn resume(&self, py: Python<'_>, places: Vec<Place>) -> PyResult<()> {
        self.with(py, |consumer| consumer.resume(&partitions_of(places)))
    }

    /// `message` is the one that the offsets were taken from, or `None`.
    fn commit(&self, py: Python<'_>, offsets: Vec<Offset>, message: &Bound<'_, PyAny>) -> PyResult<Commit> {
        let (offsets, (ends, outcome)) = (offsets_of(offsets), watch::channel(None));
        let begun = self.with(py, |consumer| {
            // Another thread may have polled since Python collected them.
            if self
                .ready
                .lock()
                .recreated
                .iter()
                .any(|it| offsets.contains_key(it))
            {
                let (what, error) = ("committing offsets".into(), ErrorCode::UnknownTopicId.into());
                ends.send_replace(Some(Err(ClientError::Broker { what, error })));
                return Ok(());
            }
            let mut topic_ids = consumer.topic_ids(&offsets);
            topic_ids.extend(origin_of(message));
            let pending = consumer.commit_offsets_with_ids(offsets, topic_ids)?;
            tokio::spawn(async move { ends.send_replace(Some(pending.await)) });
            Ok(())
        })?;
        begun.map_err(raised)?;
        let cluster = self.cluster.clone_ref(py);
        Ok(Commit { outcome, cluster })
    }

    fn committed(&self, py: Python<'_>, places: Vec<Place>, seconds: Option<f64>) -> PyResult<Vec<Offset>> {
        let partitions = partitions_of(places);
        let call = async { self.lock().await.committed(&partitions).await };
        let offsets = self.cluster.get().wait(py, seconds, call)?.map_err(raised)?;
        let offsets = offsets.into_iter();
        Ok(offsets
            .map(|(at, it)| (place_of(&at), (it.offset, it.leader_epoch, it.metadata)))
            .collect())
    }

    fn member(&self, py: Python<'_>) -> PyResult<Option<Member>> {
        let group = self.with(py, |consumer| consumer.group_metadata())?;
        Ok(group.map(|it| (it.group_id, it.generation, it.member_id, it.group_instance_id)))
    }
}

/// A commit that goes on by itself.
#[pyclass(frozen, module = "gracchus._native")]
pub(crate) struct Commit {
    outcome: watch::Receiver<Option<Result<(), ClientError>>>,
    cluster: Py<Cluster>,
}

#[pymethods]
impl Commit {
    fn has_ended(&self) -> bool {
        self.outcome.borrow().is_some()
    }

    /// Waits for its end: the `KafkaError`, or `None`.
    fn error(&self, py: Python<'_>) -> PyResult<Option<Py<PyAny>>> {
        let mut outcome = self.outcome.clone();
        if !self.has_ended() {
            let ended = async { outcome.wait_for(Option::is_some).await.is_ok() };
            self.cluster.get().wait(py, None, ended)?;
        }
        let outcome = outcome.borrow().clone().unwrap_or(Err(ClientError::Closed));
        outcome
            .err()
            .map(|error| Failure::from(error).to_python(py))
            .transpose()
    }
}
