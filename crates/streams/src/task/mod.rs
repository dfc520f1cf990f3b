//! A task: one subtopology for one partition. Records come in, are processed in the order of their timestamps, and what
//! is to be written gathers in an [`Output`](crate::processor::Output).
//!
//! Time is an argument, and nothing here speaks to a broker: threads and the test driver run the same tasks.

use std::any::Any;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use client::{ConsumerRecord, RecordHeaders, TopicPartition};

use crate::error::Result;
use crate::processor::{Clock, Environment, Punctuation, Schedule, TaskId, TaskSettings};
use crate::state::{SharedStore, StoreId, Unsent};
use crate::topology::{Head, Instance, NodeKind, Plan, Setup};

/// One partition that a task reads.
pub(crate) struct Input {
    pub(crate) partition: TopicPartition,
    /// Fetched and not processed, in order.
    pub(crate) queue: VecDeque<ConsumerRecord>,
    /// Whether the others go on while this has no record: nothing more is to be expected of it at present.
    pub(crate) is_idle: bool,
    /// Behind the last record that was processed or left out, and that record's leader epoch.
    pub(crate) position: Option<(i64, i32)>,
    /// The newest timestamp that was processed of it; -1 before the first.
    pub(crate) time: i64,
    head: Box<dyn Head>,
    /// The time of the first record of the queue, once that is decoded.
    head_time: Option<i64>,
}

/// The processors of one task, with what waits for them.
pub(crate) struct Task {
    plan: Arc<Plan>,
    /// In the order of their topics' names.
    pub(crate) inputs: Vec<Input>,
    /// By node, so parents before their children.
    instances: BTreeMap<usize, Instance>,
    /// Its own stores, by the first node that uses each.
    children_first: Vec<StoreId>,
    pub(crate) environment: Environment,
}

impl Task {
    /// Makes the processors. `stores` are those of its subtopology, restored, and the global ones. A topic that lacks
    /// the task's partition is not read.
    pub(crate) fn new(
        plan: &Arc<Plan>,
        id: TaskId,
        stores: BTreeMap<StoreId, SharedStore>,
        settings: Arc<TaskSettings>,
        now: i64,
    ) -> Result<Task> {
        let part = &plan.subtopologies[id.subtopology];
        let mut environment = Environment::new(id, stores, settings, now);
        let mut instances = BTreeMap::new();
        for &node in part.nodes.iter().rev() {
            if let NodeKind::Processor(make) | NodeKind::Sink(_, make) = &plan.nodes[node].kind {
                let environment = &mut environment;
                let instance = make(
                    &mut Setup {
                        plan,
                        node,
                        environment,
                    },
                    &children(plan, &instances, node),
                )?;
                instances.insert(node, instance);
            }
        }
        let mut inputs = Vec::new();
        for (topic, &node) in &part.sources {
            let partitions = environment.settings.partitions.get(topic);
            if let NodeKind::Source(_, make) = &plan.nodes[node].kind
                && partitions.is_none_or(|count| id.partition < *count)
            {
                inputs.push(Input {
                    partition: TopicPartition::new(topic.clone(), id.partition),
                    queue: VecDeque::new(),
                    is_idle: false,
                    position: None,
                    time: -1,
                    head: make(&children(plan, &instances, node))?,
                    head_time: None,
                });
            }
        }
        environment.partitions = inputs.iter().map(|input| input.partition.clone()).collect();
        let first_user = |store: &StoreId| {
            part.nodes
                .iter()
                .find(|it| plan.nodes[**it].stores.contains(store))
        };
        let mut children_first = Vec::from_iter(part.stores.iter().copied());
        children_first.sort_by_key(|store| Reverse(first_user(store)));
        Ok(Task {
            children_first,
            plan: plan.clone(),
            inputs,
            instances,
            environment,
        })
    }

    /// Goes on from the time that was committed for an input.
    pub(crate) fn resume_at(&mut self, input: usize, time: i64) {
        self.inputs[input].time = time;
        self.environment.stream_time = self.environment.stream_time.max(time);
        self.environment.resumed_at = self.environment.stream_time;
    }

    /// Processes up to `limit` records, the oldest first, until an input that is not idle has none. Yields how many.
    pub(crate) fn process(&mut self, limit: usize, now: i64) -> Result<usize> {
        self.environment.now = now;
        for done in 0..limit {
            let Some((place, time)) = self.oldest()? else {
                return Ok(done);
            };
            let (input, environment) = (&mut self.inputs[place], &mut self.environment);
            input.time = input.time.max(time);
            environment.stream_time = environment.stream_time.max(time);
            let Some(record) = input.take() else { continue };
            environment.present = Some((place, record.offset));
            let processed = input.head.forward(environment);
            environment.present = None;
            if let Err(cause) = processed {
                environment.react(&environment.settings.clone().on_failure, &record, cause)?;
            }
            if !environment.timers.is_empty() {
                self.punctuate(Clock::StreamTime)?;
            }
        }
        Ok(limit)
    }

    /// The input whose first record is the next, and that record's time.
    fn oldest(&mut self) -> Result<Option<(usize, i64)>> {
        let mut oldest: Option<(usize, i64)> = None;
        for (place, input) in self.inputs.iter_mut().enumerate() {
            match input.decode_first(&mut self.environment)? {
                Some(time) if oldest.is_none_or(|(_, other)| time < other) => oldest = Some((place, time)),
                None if !input.is_idle => return Ok(None),
                _ => {}
            }
        }
        Ok(oldest)
    }

    /// Calls what is due by the system's time. Yields when the next is.
    pub(crate) fn advance_wall_clock(&mut self, now: i64) -> Result<Option<i64>> {
        self.environment.now = now;
        self.punctuate(Clock::WallClock)?;
        let timers = self.environment.timers.iter();
        Ok(timers
            .filter(|timer| timer.clock == Clock::WallClock)
            .filter_map(|timer| timer.due)
            .min())
    }

    fn punctuate(&mut self, clock: Clock) -> Result {
        let environment = &mut self.environment;
        let timestamp = match clock {
            Clock::StreamTime => environment.stream_time,
            Clock::WallClock => environment.now,
        };
        for index in 0..environment.timers.len() {
            let timer = &mut environment.timers[index];
            if timer.clock == clock && timer.take_if_due(timestamp) {
                let (node, schedule) = (timer.node, Schedule(index));
                let outcome =
                    self.instances[&node].punctuate(Punctuation { schedule, timestamp }, environment);
                environment.excuse(outcome, Unsent::default)?;
            }
        }
        Ok(())
    }

    /// Before a commit: has processors forward what they hold. [`Task::log_changes`] follows for each store.
    pub(crate) fn flush(&mut self) -> Result {
        for instance in self.instances.values() {
            let outcome = instance.flush(&mut self.environment);
            self.environment.excuse(outcome, Unsent::default)?;
        }
        self.environment.wants_commit = false;
        Ok(())
    }

    /// Puts into the output what the changelog of one store lacks. They count from 0, those of children first; false where
    /// there is no such store.
    pub(crate) fn log_changes(&mut self, rank: usize) -> bool {
        let Some(store_id) = self.children_first.get(rank) else {
            return false;
        };
        let Environment {
            id, stores, output, ..
        } = &mut self.environment;
        let (store, no_headers) = (&stores[store_id], RecordHeaders::default());
        let is_logged = self.plan.stores[store_id.0].changelog.is_some();
        store.write().log_changes(|key, value, timestamp| {
            if is_logged {
                let to = (store.topic(), Some(id.partition));
                output.push(to, Some(key), value, timestamp.max(0), &no_headers);
            }
        });
        true
    }

    /// Its own stores, without the global ones.
    pub(crate) fn stores(&self) -> impl Iterator<Item = (StoreId, &SharedStore)> {
        let own = self.plan.subtopologies[self.environment.id.subtopology]
            .stores
            .iter();
        own.map(|id| (*id, &self.environment.stores[id]))
    }

    /// About the memory that a commit would free.
    pub(crate) fn uncommitted_bytes(&self) -> usize {
        self.stores()
            .map(|(_, store)| store.read().uncommitted_bytes())
            .sum()
    }
}

/// The inlets of a node's children, in the order in which they were added.
fn children<'a>(plan: &Plan, instances: &'a BTreeMap<usize, Instance>, parent: usize) -> Vec<&'a dyn Any> {
    let times = |node: usize| {
        plan.nodes[node]
            .parents
            .iter()
            .filter(|it| **it == parent)
            .count()
    };
    let all = instances.iter();
    all.flat_map(|(node, instance)| std::iter::repeat_n(instance.inlet(), times(*node)))
        .collect()
}

impl Input {
    /// The time of the first record that can be processed; those before it are left out.
    #[inline]
    fn decode_first(&mut self, environment: &mut Environment) -> Result<Option<i64>> {
        while self.head_time.is_none()
            && let Some(record) = self.queue.front()
        {
            match self.head.decode(record, &environment.settings.resources) {
                Ok(time @ 0..) => return Ok(Some(*self.head_time.insert(time))),
                Ok(_) => environment.drop_record("negative timestamp"),
                Err(cause) => {
                    environment.react(&environment.settings.clone().on_undecodable, record, cause)?
                }
            }
            self.take();
        }
        Ok(self.head_time)
    }

    fn take(&mut self) -> Option<ConsumerRecord> {
        let record = self.queue.pop_front()?;
        (self.head_time, self.position) = (None, Some((record.offset + 1, record.leader_epoch)));
        Some(record)
    }
}
