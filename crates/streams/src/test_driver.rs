//! Runs a topology without a broker, a thread or a clock: records in, records out, at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::{
    Bytes, ConsumerRecord, Decode, Encode, Encoded, Part, RecordHeader, Resources, SerdeContext,
    TimestampType, TopicPartition,
};

use crate::error::{Result, StreamsError};
use crate::processor::{Reaction, TaskId, TaskSettings};
use crate::record::{Record, decode, encode};
use crate::state::{MemoryEngine, SharedStore, StoreId, Stored};
use crate::task::Task;
use crate::topology::{Plan, Topology};

/// The application's id, with which the names of internal topics begin.
const APPLICATION_ID: &str = "test";

/// Runs a topology without a broker: Java's `TopologyTestDriver`. Every topic has one partition, every store
/// is in memory, and the application id is `test`.
///
/// [`TestDriver::send`] processes a record through all subtopologies and commits before it returns, so every
/// table update is emitted. Wall-clock time starts at 0 and advances only with
/// [`TestDriver::advance_wall_clock`].
pub struct TestDriver {
    plan: Arc<Plan>,
    settings: Arc<TaskSettings>,
    stores: BTreeMap<StoreId, SharedStore>,
    tasks: Vec<Task>,
    /// What was written and not read by the test, and the next offset, by topic.
    topics: BTreeMap<Arc<str>, (Vec<ConsumerRecord>, i64)>,
    now: i64,
}

impl TestDriver {
    /// Creates a driver for a topology.
    pub fn new(topology: &Topology) -> Result<TestDriver> {
        TestDriver::with(topology, Resources::default(), Reaction::Fail)
    }

    /// Creates a driver with serializer resources and a handler for deserialization and processing errors.
    pub fn with(topology: &Topology, resources: Resources, reaction: Reaction) -> Result<TestDriver> {
        let plan = Arc::new(Plan::new(topology, APPLICATION_ID)?);
        let sinks = plan.subtopologies.iter().flat_map(|part| &part.sinks);
        let store = |id: StoreId| {
            let (layout, engine) = (plan.stores[id.0].layout.clone(), Box::<MemoryEngine>::default());
            (
                id,
                SharedStore::new(plan.topic_of(id), resources.clone(), layout, engine),
            )
        };
        let mut driver = TestDriver {
            stores: (0..plan.stores.len()).map(StoreId).map(store).collect(),
            settings: Arc::new(TaskSettings {
                partitions: sinks.map(|topic| (topic.clone(), 1)).collect(),
                resources,
                is_caching: true,
                on_undecodable: reaction.clone(),
                on_failure: reaction,
            }),
            plan,
            tasks: Vec::new(),
            topics: BTreeMap::new(),
            now: 0,
        };
        driver.restart()?;
        Ok(driver)
    }

    /// Simulates a restart by recreating all processors. Only the stores and the inputs' stream time are
    /// kept.
    pub fn restart(&mut self) -> Result {
        let before = std::mem::take(&mut self.tasks);
        for subtopology in 0..self.plan.subtopologies.len() {
            let id = TaskId {
                subtopology,
                partition: 0,
            };
            let mut task = Task::new(
                &self.plan,
                id,
                self.stores.clone(),
                self.settings.clone(),
                self.now,
            )?;
            for place in 0..task.inputs.len() {
                task.inputs[place].is_idle = true;
                task.resume_at(
                    place,
                    before.get(subtopology).map_or(-1, |it| it.inputs[place].time),
                );
            }
            self.tasks.push(task);
        }
        Ok(())
    }

    /// Processes one record from a source topic.
    pub fn send(&mut self, topic: &str, key: impl Encode, value: impl Encode, timestamp: i64) -> Result {
        self.send_all(topic, [Record::new(key, value, timestamp)])
    }

    /// Processes several records with a single commit, so a table emits only the last update per key.
    pub fn send_all<K: Encode, V: Encode>(
        &mut self,
        topic: &str,
        records: impl IntoIterator<Item = Record<K, V>>,
    ) -> Result {
        let is_global = self
            .plan
            .global_stores()
            .any(|id| &*self.plan.topic_of(id) == topic);
        if !is_global
            && !self
                .plan
                .subtopologies
                .iter()
                .any(|part| part.sources.contains_key(topic))
        {
            return Err(StreamsError::invalid(format!(
                "the topology does not read `{topic}`"
            )));
        }
        for Record {
            key,
            value,
            timestamp,
            headers,
        } in records
        {
            let (key, value) = (
                self.encoded(topic, Part::Key, &key)?,
                self.encoded(topic, Part::Value, &value)?,
            );
            let record = self.append(
                topic,
                Record {
                    key,
                    value,
                    timestamp,
                    headers,
                },
            );
            self.deliver(record)?;
        }
        self.run()
    }

    /// Advances wall-clock time and runs the punctuations that become due.
    pub fn advance_wall_clock(&mut self, by: Duration) -> Result {
        self.now = self
            .now
            .saturating_add(i64::try_from(by.as_millis()).unwrap_or(i64::MAX));
        for task in &mut self.tasks {
            task.advance_wall_clock(self.now)?;
        }
        self.run()
    }

    /// Removes and returns the keys and values written to a topic, which may be a changelog or repartition
    /// topic.
    pub fn receive<K: Decode, V: Decode>(&mut self, topic: &str) -> Result<Vec<(K, V)>> {
        let records = self.receive_records(topic)?.into_iter();
        Ok(records.map(|record| (record.key, record.value)).collect())
    }

    /// Like [`TestDriver::receive`], with timestamps and headers.
    pub fn receive_records<K: Decode, V: Decode>(&mut self, topic: &str) -> Result<Vec<Record<K, V>>> {
        let written = self
            .topics
            .get_mut(topic)
            .map(|(records, _)| std::mem::take(records));
        let resources = &self.settings.resources;
        let context = |part| SerdeContext {
            topic,
            part,
            resources,
        };
        let decoded = |record: ConsumerRecord| {
            Ok(Record {
                key: decode(&context(Part::Key), record.key.as_deref())?,
                value: decode(&context(Part::Value), record.value.as_deref())?,
                timestamp: record.timestamp,
                headers: record.headers,
            })
        };
        written.into_iter().flatten().map(decoded).collect()
    }

    /// Returns a store by name, such as `driver.store::<KeyValue<String, i64>>("counts")`.
    pub fn store<S: Stored>(&self, name: &str) -> Result<S::Store> {
        let handle = self.plan.store::<S>(name)?;
        Ok(handle.open(self.stores[&handle.id()].clone()))
    }

    /// Returns the number of records dropped since the last start: late, with a null key, or skipped after an
    /// error.
    pub fn dropped_records(&self) -> u64 {
        self.tasks.iter().map(|task| task.environment.dropped).sum()
    }

    fn encoded(&self, topic: &str, part: Part, value: &impl Encode) -> Result<Option<Bytes>> {
        let (resources, mut bytes) = (&self.settings.resources, Vec::new());
        let encoded = encode(
            value,
            &SerdeContext {
                topic,
                part,
                resources,
            },
            &mut bytes,
        )?;
        Ok((encoded == Encoded::Present).then(|| bytes.into()))
    }

    /// Gives a record its offset.
    fn append(&mut self, topic: &str, record: Raw) -> ConsumerRecord {
        let (_, next) = self.topics.entry(topic.into()).or_default();
        *next += 1;
        ConsumerRecord {
            partition: TopicPartition::new(topic, 0),
            offset: *next - 1,
            timestamp: record.timestamp,
            timestamp_type: Some(TimestampType::CreateTime),
            leader_epoch: 0,
            key: record.key,
            value: record.value,
            headers: record.headers,
        }
    }

    /// Hands a record to the task or the global store that reads its topic, if one does.
    fn deliver(&mut self, record: ConsumerRecord) -> Result {
        let mut global = self.plan.global_stores().map(|id| &self.stores[&id]);
        if let Some(store) = global.find(|store| *store.topic() == record.partition.topic)
            && let Some(key) = &record.key
        {
            let mut store = store.write();
            store.restore(key, record.value.as_deref(), record.timestamp)?;
            store.commit(&[])?;
        }
        let mut inputs = self.tasks.iter_mut().flat_map(|task| &mut task.inputs);
        if let Some(input) = inputs.find(|input| input.partition == record.partition) {
            input.queue.push_back(record);
        }
        Ok(())
    }

    /// Processes and commits until no task has a record.
    fn run(&mut self) -> Result {
        loop {
            let mut written = Vec::new();
            for task in &mut self.tasks {
                task.process(usize::MAX, self.now)?;
                task.flush()?;
                for rank in 0..task.stores().count() {
                    task.log_changes(rank);
                }
                for (_, store) in task.stores() {
                    let mut store = store.write();
                    store.commit(&[])?;
                    store.expire(task.environment.stream_time);
                }
                written.extend(take_output(task));
            }
            if written.is_empty() {
                return Ok(());
            }
            for (topic, record) in written {
                let record = self.append(&topic, record);
                self.topics
                    .entry(topic.into())
                    .or_default()
                    .0
                    .push(record.clone());
                self.deliver(record)?;
            }
        }
    }
}

type Raw = Record<Option<Bytes>, Option<Bytes>>;

fn take_output(task: &mut Task) -> Vec<(String, Raw)> {
    let output = std::mem::take(&mut task.environment.output);
    let copied = |bytes: Option<&[u8]>| bytes.map(Bytes::copy_from_slice);
    let mut headers = Vec::new();
    let owned = |place| {
        let view = output.get(place, &mut headers);
        let headers = view.headers.iter().map(|header| RecordHeader {
            key: Bytes::copy_from_slice(header.key),
            value: copied(header.value),
        });
        let record = Record {
            key: copied(view.key),
            value: copied(view.value),
            timestamp: view.timestamp.unwrap_or_default(),
            headers: headers.collect(),
        };
        (view.topic.to_owned(), record)
    };
    (0..output.len()).map(owned).collect()
}
