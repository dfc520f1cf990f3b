//! What all coordinators of a partition have in common, as their host sees them.

use std::sync::Arc;

use bytes::Bytes;
use model::Uuid;
use wire::records::{Batch, RecordError};

use crate::batch::{EncodeBatchError, Passed};
use crate::error::WriteError;
use crate::record::ValueVersions;
use crate::step::{Step, Write};
use crate::time::Now;

/// What comes out of a machine.
pub type Outcome<T, M> =
    Step<T, <M as Machine<T>>::Answer, <M as Machine<T>>::Record, <M as Machine<T>>::Event>;

/// The state of one partition of an internal topic, and who asks for what to become of it. `T` is what an answer is
/// addressed to. The crate's page says in which order these are called.
pub trait Machine<T>: Sized {
    /// What operators choose.
    type Config: Clone;
    /// What requests are answered.
    type Answer;
    /// What the partition consists of.
    type Record;
    /// What happens beside records and answers.
    type Event;

    /// A machine that knows nothing yet. `coordinator_epoch` is the epoch in which its broker leads the partition.
    fn new(config: Self::Config, coordinator_epoch: i32) -> Self;

    /// Replays a batch of the log; gives back what is not understood.
    fn load_batch(&mut self, batch: &Batch) -> Result<Vec<Passed>, RecordError>;

    /// The log is replayed.
    fn activate(&mut self, now: Now) -> Outcome<T, Self>;

    /// The partition is led elsewhere from now on.
    fn resign(&mut self) -> Vec<(T, Self::Answer)>;

    /// When [`Machine::tick`] has something to do, by the steady clock.
    fn next_deadline(&self) -> Option<i64>;

    /// Does what is due.
    fn tick(&mut self, now: Now) -> Outcome<T, Self>;

    /// A write as the batch that is appended.
    fn encode(
        write: &Write<Self::Record>,
        versions: ValueVersions,
        wall_ms: i64,
    ) -> Result<Bytes, EncodeBatchError>;

    /// Whether a write must not be appended after all, because it was decided on top of one that failed.
    fn is_withdrawn(&self, _write: &Write<Self::Record>) -> bool {
        false
    }

    /// A write is in the log, from this offset on.
    fn appended(&mut self, now: Now, write: Write<Self::Record>, first_offset: i64) -> Outcome<T, Self>;

    /// A write is not in the log.
    fn append_failed(&mut self, now: Now, write: Write<Self::Record>, error: WriteError) -> Outcome<T, Self>;

    /// Everything below `high_watermark` is committed.
    fn committed(&mut self, now: Now, high_watermark: i64) -> Outcome<T, Self>;

    /// A topic is gone.
    fn topic_deleted(&mut self, now: Now, topic: &Arc<str>, id: Uuid) -> Outcome<T, Self>;

    /// What clients have it hold, in bytes.
    fn held_bytes(&self) -> usize {
        0
    }

    /// What the node's other machines of this kind hold, as of now.
    fn others_hold(&mut self, _bytes: usize) {}

    /// What its committed offsets take. They have a budget of their own, so that they keep no member out.
    fn offset_bytes(&self) -> usize {
        0
    }

    /// The same of the node's other machines of this kind, as of now.
    fn others_offsets_take(&mut self, _bytes: usize) {}
}
