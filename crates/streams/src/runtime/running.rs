//! A task that runs: its queues between the consumer and its processors, and how far it has committed.

use std::time::{Duration, Instant};

use client::{CommittedOffset, Consumer, ConsumerRecord, Offsets, Producer, TopicIds, TopicPartition};

use super::marks::{Checkpoint, time_to_metadata};
use crate::config::StreamsConfig;
use crate::error::Result;
use crate::task::Task;
use crate::topology::Plan;

/// A partition is paused while so many of its records wait.
const QUEUE_RECORDS: usize = 1000;
/// Or while they have about so many bytes.
const QUEUE_BYTES: usize = 4 << 20;
/// How long one task may keep the others, the commit and the group waiting.
const SLICE: Duration = Duration::from_millis(20);
/// The clock is read after at most so many records.
const STEP_MAX: usize = 256;
/// A task makes way for the producer when it has so much output.
const OUTPUT_BYTES: usize = 256 << 10;

/// How often the checkpoint of a store without changes gets a new time, in milliseconds: each costs a write to the disk.
const REDATE_MS: i64 = 60_000;

/// What is noted of an input beside its queue.
#[derive(Clone, Default)]
struct Feed {
    is_paused: bool,
    /// How many records may wait, by the size of those that came last.
    room: usize,
    /// Since when neither the queue nor the broker has a record.
    dry_since: Option<Instant>,
    /// Where it began, or was committed last; `None` until the consumer knows.
    place: Option<i64>,
    is_committed: bool,
}

pub(super) struct Running {
    pub(super) task: Task,
    feeds: Vec<Feed>,
    /// How many records it takes between two looks at the clock: few, where they are slow.
    step: usize,
    /// It has sent records since its last commit.
    pub(super) has_sent: bool,
    /// How many of the records that it left out are counted.
    dropped: u64,
    /// The topics of its inputs when it began. Its offsets are not those of a successor of the same name.
    pub(super) topic_ids: TopicIds,
    /// The wall clock when the checkpoints of all its stores last got a new time.
    redated_at: i64,
}

impl Running {
    pub(super) fn new(task: Task, committed: &Offsets) -> Running {
        let feeds = task.inputs.iter().map(|input| Feed {
            is_committed: committed.contains_key(&input.partition),
            room: QUEUE_RECORDS,
            ..Feed::default()
        });
        Running {
            feeds: feeds.collect(),
            task,
            step: 1,
            has_sent: false,
            dropped: 0,
            topic_ids: TopicIds::new(),
            redated_at: 0,
        }
    }

    /// Until it knows where its inputs begin it does nothing: a commit without offsets would not be fenced.
    pub(super) fn is_placed(&self) -> bool {
        self.feeds.iter().all(|feed| feed.place.is_some())
    }

    /// How many records like these may wait in one queue.
    pub(super) fn room_for(run: &[ConsumerRecord]) -> usize {
        let parts = run.iter().flat_map(|it| [&it.key, &it.value]).flatten();
        let bytes: usize = parts.map(|part| part.len()).sum();
        (QUEUE_BYTES.saturating_mul(run.len()) / bytes.max(1)).clamp(1, QUEUE_RECORDS)
    }

    pub(super) fn enqueue(&mut self, input: usize, run: impl Iterator<Item = ConsumerRecord>, room: usize) {
        self.task.inputs[input].queue.extend(run);
        self.feeds[input].room = room;
    }

    pub(super) fn has_records(&self) -> bool {
        self.task.inputs.iter().any(|input| !input.queue.is_empty())
    }

    pub(super) fn newly_dropped(&mut self) -> u64 {
        let all = self.task.environment.dropped;
        all - std::mem::replace(&mut self.dropped, all)
    }

    /// Says which inputs are not to be waited for.
    pub(super) fn look_at_inputs(&mut self, consumer: &Consumer, config: &StreamsConfig, now: Instant) {
        let is_alone = self.feeds.len() == 1;
        for (input, feed) in self.task.inputs.iter_mut().zip(&mut self.feeds) {
            if feed.place.is_none() {
                let first = input.queue.front().map(|record| record.offset);
                feed.place = first.or_else(|| consumer.position(&input.partition));
            }
            input.is_idle = match config.max_task_idle.filter(|_| !is_alone) {
                None => true,
                Some(patience) => {
                    let has_all = consumer.lag(&input.partition) == Some(0);
                    feed.dry_since =
                        (has_all && input.queue.is_empty()).then(|| feed.dry_since.unwrap_or(now));
                    has_all && feed.dry_since.map_or(Duration::ZERO, |since| now - since) >= patience
                }
            };
        }
    }

    /// Processes for one slice of time at most. Yields how many records.
    pub(super) fn process(&mut self, wall_clock: i64) -> Result<usize> {
        let began = Instant::now();
        let (mut all, mut last) = (0, began);
        loop {
            let done = self.task.process(self.step, wall_clock)?;
            let (now, has_more) = (Instant::now(), done == self.step);
            if now - last > SLICE / 4 {
                self.step = self.step.div_ceil(4);
            } else if has_more {
                self.step = STEP_MAX.min(self.step * 2);
            }
            (all, last) = (all + done, now);
            let environment = &self.task.environment;
            if !has_more
                || now - began > SLICE
                || environment.wants_commit
                || environment.output.size() > OUTPUT_BYTES
            {
                return Ok(all);
            }
        }
    }

    /// Keeps the queues bounded.
    pub(super) fn throttle(&mut self, consumer: &mut Consumer) {
        for (input, feed) in self.task.inputs.iter().zip(&mut self.feeds) {
            let is_full = input.queue.len() >= feed.room;
            match (std::mem::replace(&mut feed.is_paused, is_full), is_full) {
                (false, true) => consumer.pause(std::slice::from_ref(&input.partition)),
                (true, false) => consumer.resume(std::slice::from_ref(&input.partition)),
                _ => {}
            }
        }
    }

    /// Adds what a commit has to say: of a task that has written, all offsets, so that the group judges its owner.
    pub(super) fn add_offsets(&self, consumer: &Consumer, offsets: &mut Offsets) {
        let has_written =
            self.has_sent || self.task.environment.output.len() > 0 || self.task.uncommitted_bytes() > 0;
        for (input, feed) in self.task.inputs.iter().zip(&self.feeds) {
            let Some(place) = feed.place else { continue };
            // The consumer is also behind the markers of transactions, which would look like lag for ever.
            let next = input
                .queue
                .front()
                .map(|it| it.offset)
                .or_else(|| consumer.position(&input.partition));
            let offset = next.or(input.position.map(|(offset, _)| offset)).unwrap_or(place);
            if has_written || offset != place || !feed.is_committed {
                let epoch = input.position.filter(|(behind, _)| *behind == offset);
                // Behind a marker, or before the first record. The next record's epoch is as good as the previous one's.
                let otherwise = || match input.queue.front() {
                    Some(record) => record.leader_epoch,
                    None => consumer.position_epoch(&input.partition).unwrap_or(-1),
                };
                let committed = CommittedOffset {
                    offset,
                    leader_epoch: epoch.map_or_else(otherwise, |(_, epoch)| epoch),
                    metadata: time_to_metadata(input.time),
                };
                offsets.insert(input.partition.clone(), committed);
            }
        }
    }

    /// The cluster has taken the commit: only now do the changes go to the engines. It also shows that the task had
    /// no other owner at `began_at`, the wall clock before the commit.
    pub(super) fn committed(
        &mut self,
        plan: &Plan,
        offsets: &Offsets,
        producer: &Producer,
        began_at: i64,
    ) -> Result {
        for (input, feed) in self.task.inputs.iter().zip(&mut self.feeds) {
            if let Some(committed) = offsets.get(&input.partition) {
                (feed.place, feed.is_committed) = (Some(committed.offset), true);
            }
        }
        let (index, time) = (
            self.task.environment.id.partition,
            self.task.environment.stream_time,
        );
        let is_due = began_at - self.redated_at >= REDATE_MS;
        if is_due {
            self.redated_at = began_at;
        }
        for (id, store) in self.task.stores() {
            let is_logged = plan.stores[id.0].changelog.is_some();
            if store.read().uncommitted_bytes() > 0 || (is_logged && is_due) {
                let mut checkpoint = Checkpoint::default();
                if is_logged {
                    checkpoint = Checkpoint::of(store)?;
                    checkpoint.current_at = Some(began_at);
                    let written = producer.written_up_to(&TopicPartition::new(store.topic().clone(), index));
                    let offset = checkpoint.offsets.entry(index).or_default();
                    *offset = written.unwrap_or_default().max(*offset);
                }
                store.write().commit(&checkpoint.encode())?;
            }
            store.write().expire(time);
        }
        self.has_sent = false;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use client::{Bytes, Client, RecordHeaders};

    use super::*;
    use crate::{Source, TaskId, Topology};

    #[tokio::test]
    async fn a_few_large_records_pause_their_partition_as_many_small_ones_do() {
        let mut topology = Topology::new();
        topology.add_source::<(), Bytes>("in", Source::topic("in"));
        let plan = Arc::new(Plan::new(&topology, "app").unwrap());
        let (id, partition) = (
            TaskId {
                subtopology: 0,
                partition: 0,
            },
            TopicPartition::new("in", 0),
        );
        for (bytes, room) in [(10, QUEUE_RECORDS), (1 << 20, 4)] {
            let task = Task::new(&plan, id, BTreeMap::new(), Arc::default(), 0).unwrap();
            let mut running = Running::new(task, &Offsets::new());
            let client = Client::of("127.0.0.1:1").unwrap();
            let mut consumer = Consumer::new(client, StreamsConfig::default().reading()).unwrap();
            consumer.assign(std::slice::from_ref(&partition));
            let run = [ConsumerRecord {
                partition: partition.clone(),
                offset: 0,
                timestamp: 0,
                timestamp_type: None,
                leader_epoch: 0,
                key: None,
                value: Some(vec![0; bytes].into()),
                headers: RecordHeaders::default(),
            }];
            while consumer.paused().is_empty() {
                running.enqueue(0, run.iter().cloned(), Running::room_for(&run));
                running.throttle(&mut consumer);
            }
            assert_eq!(running.task.inputs[0].queue.len(), room);
        }
    }
}
