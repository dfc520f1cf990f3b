//! Deleting records below an offset: what is asked of a partition, and what has to be durable before anybody is told.

use std::sync::Arc;

use broker_runtime::clock::now_ms;
use model::Offset;
use node::checkpoints::{Checkpoint, Checkpointed};
use replication::{Deleted, DeletionRefused, LeaderRefusal};

use super::dir::HostedDir;
use super::partition::HostedPartition;
use super::waiting::ProduceToken;

/// The directories whose checkpoint was written since records were deleted, and whether that was possible. Each write looks
/// at all partitions of its directory.
#[derive(Default)]
pub struct NotedStarts(Vec<(Arc<HostedDir>, bool)>);

impl HostedPartition {
    /// Where the records below an offset are written here and not committed yet, `park` gives what waits for that.
    pub fn await_commit(&self, upto: Offset, park: impl FnOnce() -> ProduceToken) {
        self.with(|replica, _| {
            let is_under_way = replica.high_watermark() < upto && upto <= replica.log().log_end_offset();
            if is_under_way && replica.is_leader() {
                replica.park_produce(upto, park());
            }
        });
    }

    /// Has the log begin at an offset, or where records are not committed yet. Where followers have to be waited for, `park`
    /// gives what waits.
    pub fn delete_records(
        &self,
        upto: Option<Offset>,
        park: impl FnOnce() -> ProduceToken,
    ) -> Result<Deleted, DeletionRefused> {
        let deleted = self.with_files(|replica, woken| {
            let deleted = replica.delete_records(upto, woken)?;
            if !deleted.is_everywhere() {
                replica.park_deletion(deleted.required, park());
            }
            Ok(deleted)
        });
        self.tier.get().inspect(|tier| tier.wake());
        deleted.unwrap_or(Err(LeaderRefusal::NotLeader.into()))
    }

    /// Has the log begin at an offset, if this one leads, and waits for nobody: that a crash may bring back what lies below
    /// does no harm.
    pub fn prune(&self, upto: Offset) {
        self.with_files(|replica, woken| replica.delete_records(Some(upto), woken).is_ok());
    }

    /// Where the log of the replica begins that begins first, if this one leads.
    pub fn low_watermark(&self) -> Option<Offset> {
        self.with(|replica, _| replica.low_watermark()).flatten()
    }

    /// Writes down where logs begin by now: after a crash the records would be back. One write serves all partitions of a
    /// directory that have moved. Then what is not needed any more makes room. Whether it was possible.
    pub fn note_log_start(self: &Arc<Self>, so_far: &mut NotedStarts) -> bool {
        let dir = self.dir();
        let earlier = so_far.0.iter().find(|(other, _)| Arc::ptr_eq(other, dir));
        let earlier = earlier.map(|(_, is_noted)| *is_noted);
        let mut noted = Ok(());
        if earlier.is_none() {
            noted = dir.checkpoint(Checkpoint::LogStarts);
            so_far.0.push((Arc::clone(dir), noted.is_ok()));
        }
        // Also where that found no room: the next attempt finds what these leave.
        let deleted = match self.with(|replica, _| replica.log().count_below_start()) {
            // Retention keeps its own times: who deletes one old record expects to find the next.
            None | Some(0) => Ok(()),
            Some(_) => dir.delete_old_segments_of(self, now_ms()),
        };
        match noted.and(deleted) {
            Ok(()) => earlier != Some(false) && !dir.is_failed(),
            Err(error) => {
                dir.write_failed(self.topic_partition(), &error);
                false
            }
        }
    }
}
