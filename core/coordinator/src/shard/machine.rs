//! The groups of a partition as their host sees them: how they come to life and end, and what time and the log do to them.

use std::sync::Arc;

use bytes::Bytes;
use model::Uuid;
use wire::records::{Batch, ControlRecordType, DecompressionLimit, RecordError};

use super::GroupShard;
use crate::batch::{EncodeBatchError, Passed, encode_write, replay};
use crate::config::GroupConfig;
use crate::consumer::ConsumerGroup;
use crate::error::{GroupError, WriteError};
use crate::event::{Cause, GroupEvent};
use crate::group::Group;
use crate::ledger::Marker;
use crate::machine::Machine;
use crate::record::{Record, ValueVersions};
use crate::request::Answer;
use crate::share::ShareGroup;
use crate::step::{Completion, Decision, Step, Write};
use crate::streams::StreamsGroup;
use crate::time::Now;

impl<T> Machine<T> for GroupShard<T> {
    type Config = GroupConfig;
    type Answer = Answer;
    type Record = Record;
    type Event = GroupEvent;

    fn new(config: GroupConfig, _coordinator_epoch: i32) -> GroupShard<T> {
        GroupShard::new(config)
    }

    fn load_batch(&mut self, batch: &Batch) -> Result<Vec<Passed>, RecordError> {
        let header = batch.header();
        let producer = header.producer_id.0;
        if header.attributes.is_control() {
            for record in batch.records(DecompressionLimit::default())? {
                match ControlRecordType::of(&record?) {
                    Some(ControlRecordType::Commit) => self.end_transaction(producer, Marker::Commit),
                    Some(ControlRecordType::Abort) => self.end_transaction(producer, Marker::Abort),
                    _ => {}
                }
            }
        }
        let producer = header.attributes.is_transactional().then_some(producer);
        replay(batch, Record::decode, |offset, it| {
            self.load(offset, producer, it)
        })
    }

    /// The log is replayed: groups with members come to life, each member with a fresh session (rule 144). A group
    /// larger than what is allowed now rebalances, so that members can commit before some find no place.
    fn activate(&mut self, now: Now) -> Step<T> {
        let mut decision = Decision::new();
        for (id, entry) in self.ledger.groups() {
            if let Some(facts) = &entry.share {
                self.shares
                    .insert(ShareGroup::restore(Arc::clone(id), facts, now, &self.config));
                continue;
            }
            if let Some(facts) = &entry.consumer {
                self.consumers
                    .insert(ConsumerGroup::restore(Arc::clone(id), facts, now, &self.config));
                continue;
            }
            if let Some(facts) = &entry.streams {
                self.streams
                    .insert(StreamsGroup::restore(Arc::clone(id), facts, now, &self.config));
                continue;
            }
            let Some(metadata) = entry
                .classic
                .as_ref()
                .filter(|metadata| !metadata.members.is_empty())
            else {
                continue;
            };
            let mut group = Group::restore(Arc::clone(id), metadata, now);
            if group.members() > self.config.max_members {
                group.prepare_rebalance(&mut decision.context(now, &self.config, 0), Cause::TooLarge);
            }
            self.room.insert(group);
        }
        self.schedule_sweep(now);
        self.depart(now, decision)
    }

    /// The partition is led elsewhere from now on: everybody who waits is told so, and nothing is left.
    fn resign(&mut self) -> Vec<(T, Answer)> {
        let mut answers = self.flights.resign();
        answers.extend(self.removals.resign());
        for mut group in self.room.drain() {
            group.dissolve(&mut answers, GroupError::NotCoordinator);
        }
        *self = GroupShard::new(self.config.clone());
        answers
    }

    fn next_deadline(&self) -> Option<i64> {
        [
            self.room.next_alarm(),
            self.consumers.next_alarm(),
            self.shares.next_alarm(),
            self.streams.next_alarm(),
            self.flights.next_deadline(),
            self.next_sweep,
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Does what is due: sessions, rebalances, writes that took too long, offsets past their retention.
    fn tick(&mut self, now: Now) -> Step<T> {
        let mut decision = Decision::new();
        for group in self.room.due(now.steady_ms) {
            self.with_group(now, &group, &mut decision, |group, context| group.tick(context));
        }
        for group in self.consumers.due(now.steady_ms) {
            self.with_consumers(now, &group, &mut decision, |group, context| group.tick(context));
        }
        for group in self.shares.due(now.steady_ms) {
            self.with_shares(now, &group, &mut decision, |group, context| group.tick(context));
        }
        for group in self.streams.due(now.steady_ms) {
            self.with_streams(now, &group, &mut decision, |group, context| group.tick(context));
        }
        while let Some(answer) = self.flights.expire_fetch(now.steady_ms) {
            decision.answers.push(answer);
        }
        while let Some(expired) = self.flights.expire(now.steady_ms) {
            self.complete(now, expired, Err(WriteError::TimedOut), &mut decision);
        }
        if self.next_sweep.is_some_and(|at| at <= now.steady_ms) {
            self.schedule_sweep(now);
            self.forget_doomed(&mut decision);
            self.sweep(now, &mut decision);
            self.has_told_full = false;
        }
        self.depart(now, decision)
    }

    fn encode(write: &Write, versions: ValueVersions, wall_ms: i64) -> Result<Bytes, EncodeBatchError> {
        encode_write(write, versions, wall_ms)
    }

    fn is_withdrawn(&self, write: &Write) -> bool {
        self.flights.queue.get(write.id).is_none()
    }

    /// The host appended a write: its records begin at `first_offset`. They may be committed already.
    fn appended(&mut self, now: Now, write: Write, first_offset: i64) -> Step<T> {
        self.flights.queue.appended(write.id, first_offset);
        drop(write);
        self.land(now)
    }

    fn append_failed(&mut self, now: Now, write: Write, error: WriteError) -> Step<T> {
        let mut decision = Decision::new();
        if let Some(failed) = self.flights.failed(write.id) {
            if write.records.iter().any(Record::is_decided_ahead) {
                self.roll_back(now, &failed.0, error, &mut decision);
            }
            // Tombstones that the log does not take wait for the next sweep.
            if !matches!(failed.1, Some(Completion::Forgotten)) {
                self.forget_doomed(&mut decision);
            }
            self.complete(now, failed, Err(error), &mut decision);
        }
        self.answer_fetches(&mut decision);
        self.depart(now, decision)
    }

    /// Everything below `high_watermark` is committed: records take effect, and answers that waited for them go out.
    fn committed(&mut self, now: Now, high_watermark: i64) -> Step<T> {
        self.flights.queue.committed(high_watermark);
        self.land(now)
    }

    fn topic_deleted(&mut self, now: Now, topic: &Arc<str>, id: Uuid) -> Step<T> {
        self.forget_topic(now, topic, id)
    }

    fn offset_bytes(&self) -> usize {
        self.ledger.offset_bytes()
    }

    fn others_offsets_take(&mut self, bytes: usize) {
        self.others_offset_bytes = bytes;
    }

    /// What the members of all groups say and are assigned, in bytes.
    fn held_bytes(&self) -> usize {
        self.room.held_bytes()
            + self.ledger.classic_bytes()
            + self.consumers.held_bytes()
            + self.shares.held_bytes()
            + self.streams.held_bytes()
    }

    fn others_hold(&mut self, bytes: usize) {
        self.others_bytes = bytes;
    }
}
