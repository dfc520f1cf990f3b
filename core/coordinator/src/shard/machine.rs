//! The groups of a partition as their host sees them: the methods of the shard under the names that all machines have.

use std::sync::Arc;

use bytes::Bytes;
use model::Uuid;
use wire::records::{Batch, RecordError};

use super::{GroupEvent, GroupShard, Step, Write};
use crate::batch::{EncodeBatchError, Passed, encode_write};
use crate::config::GroupConfig;
use crate::error::WriteError;
use crate::machine::Machine;
use crate::record::Record;
use crate::request::Answer;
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
        GroupShard::load_batch(self, batch)
    }

    fn activate(&mut self, now: Now) -> Step<T> {
        GroupShard::activate(self, now)
    }

    fn resign(&mut self) -> Vec<(T, Answer)> {
        GroupShard::resign(self)
    }

    fn next_deadline(&self) -> Option<i64> {
        GroupShard::next_deadline(self)
    }

    fn tick(&mut self, now: Now) -> Step<T> {
        GroupShard::tick(self, now)
    }

    fn encode(write: &Write, wall_ms: i64) -> Result<Bytes, EncodeBatchError> {
        encode_write(write, wall_ms)
    }

    fn is_withdrawn(&self, write: &Write) -> bool {
        self.flights.queue.get(write.id).is_none()
    }

    fn appended(&mut self, now: Now, write: Write, first_offset: i64) -> Step<T> {
        GroupShard::appended(self, now, write, first_offset)
    }

    fn append_failed(&mut self, now: Now, write: Write, error: WriteError) -> Step<T> {
        GroupShard::append_failed(self, now, write, error)
    }

    fn committed(&mut self, now: Now, high_watermark: i64) -> Step<T> {
        GroupShard::committed(self, now, high_watermark)
    }

    fn topic_deleted(&mut self, now: Now, topic: &Arc<str>, id: Uuid) -> Step<T> {
        GroupShard::topic_deleted(self, now, topic, id)
    }

    fn offset_bytes(&self) -> usize {
        self.ledger.offset_bytes()
    }

    fn others_offsets_take(&mut self, bytes: usize) {
        self.others_offset_bytes = bytes;
    }

    fn held_bytes(&self) -> usize {
        GroupShard::held_bytes(self)
    }

    fn others_hold(&mut self, bytes: usize) {
        GroupShard::others_hold(self, bytes);
    }
}
