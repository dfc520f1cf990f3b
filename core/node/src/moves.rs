//! The switch that ends a replica's move to another log directory. The replica keeps its role, its high watermark and its delayed
//! requests; only its log gets other files. Kafka: `LogManager.replaceCurrentWithFutureLog`.

use std::io;
use std::path::PathBuf;

use metadata::Image;
use metadata::image::DIRECTORY_MIGRATING;
use model::{BrokerId, Offset, TopicPartition, Uuid};
use replication::Replica;
use storage::{Arrival, Assigned, FoundFuture, LogCopy, LogDir, MoveError, Switch, settle_moves};

use crate::early_mark::EarlyMark;
use crate::kept::OpenedDir;
use crate::truncation::{ReplicaLock, Wakes};

/// A replica whose appends are held back for a switch. Its lock is not held while a disk is waited for.
pub trait MovingReplica: ReplicaLock {
    /// A rename has failed after the switch was decided. Returns whether to try again, after waiting if so.
    fn retry(&mut self, error: &io::Error) -> bool;
    /// Calls `act` under the lock, and makes the replica a member of the target directory.
    fn relocate(
        &mut self,
        act: impl FnOnce(&mut Replica<Self::Produce, Self::Fetch>, &mut EarlyMark, &mut Wakes<Self>),
    );
}

/// The directory that a replica has left.
pub trait MoveSource {
    /// Deletes the old log's files, now or later.
    fn remove(&mut self, path: PathBuf);
    /// Voids the replica's records in the journal.
    fn void_in_journal(&mut self) -> io::Result<()>;
    /// Calls [`Checkpointed::forget_offsets`](crate::checkpoints::Checkpointed::forget_offsets).
    fn forget_offsets(&mut self) -> io::Result<()>;
}

/// The future log of a move.
#[derive(Debug, Default)]
pub struct FutureLog {
    /// Its files, once the move has begun.
    pub copy: Option<LogCopy>,
    /// What the target directory's checkpoints say about it.
    pub noted: Option<Arrival>,
}

/// Calls [`settle_moves`] at startup, for those of the `configured` directories that work.
pub fn settle(image: &Image, broker: BrokerId, dirs: &[OpenedDir], configured: usize) -> Vec<FoundFuture> {
    let assigned = |name: &TopicPartition| {
        let topic = image.topics.by_name(&name.topic)?;
        let partition = topic
            .partition(name.partition)
            .filter(|it| it.replicas.contains(&broker))?;
        let dir = dirs
            .iter()
            .position(|dir| Some(dir.directory_id) == partition.directory_of(broker));
        Some(Assigned {
            topic_id: topic.id,
            dir,
        })
    };
    let log_dirs: Vec<&LogDir> = dirs.iter().map(|dir| &*dir.log_dir).collect();
    settle_moves(&log_dirs, configured, assigned)
}

/// Whether a future log that has caught up may replace the current one. The metadata must name its directory first (KIP-858), if
/// it names any: whichever directory fails from then on, the controller can be told where the replica is left.
pub fn may_switch(recorded: Option<Uuid>, target: Uuid) -> bool {
    recorded.is_none_or(|recorded| recorded == target || recorded == DIRECTORY_MIGRATING)
}

fn went_offline() -> MoveError {
    MoveError::Source(io::Error::other("the replica is being truncated or is offline"))
}

impl FutureLog {
    /// Writes what a restart needs into the target's checkpoints. Offsets may lag, so a later call rarely has to write again.
    pub fn note_arrival(
        &mut self,
        replica: &mut impl ReplicaLock,
        name: &TopicPartition,
        (source, target): (&LogDir, &LogDir),
    ) -> Result<(), MoveError> {
        let compacted_upto = source.compacted_upto(name).unwrap_or(Offset::ZERO);
        let now = replica.with(|replica, _| Arrival {
            recovery_point: replica.log().flushed_offset(),
            log_start_offset: replica.log().earliest_offset(),
            high_watermark: replica.high_watermark_to_note(),
            compacted_upto,
        });
        let now = now.ok_or_else(went_offline)?;
        let before = self.noted.unwrap_or(now);
        let arrival = self.noted.insert(Arrival {
            recovery_point: now.recovery_point.min(before.recovery_point),
            high_watermark: now.high_watermark.min(before.high_watermark),
            ..now
        });
        target.note_arrival(name, *arrival).map_err(MoveError::Target)
    }

    /// Copies the rest and exchanges the names, after [`sync_source`]. An error with [`Switch::is_decided`] leaves the replica
    /// offline until a restart completes the switch; any other leaves it where it was.
    pub fn switch(
        &mut self,
        replica: &mut impl MovingReplica,
        name: &TopicPartition,
        (source, target): (&LogDir, &LogDir),
        switch: &mut Switch<'_>,
    ) -> Result<(), MoveError> {
        let log = replica.with(|replica, _| replica.log().to_copy()).flatten();
        let (log, copy) = log.zip(self.copy.as_mut()).ok_or_else(went_offline)?;
        let whole = copy.finish(&log)?;
        self.note_arrival(replica, name, (source, target))?;
        while let Err(error) = switch.advance() {
            let (MoveError::Source(cause) | MoveError::Target(cause)) = &error;
            if !switch.is_decided() {
                return Err(error);
            }
            if !replica.retry(cause) {
                replica.with(|replica, woken| replica.go_offline(woken));
                return Err(error);
            }
        }
        replica.relocate(|replica, early, woken| {
            replica.move_to(whole, woken);
            early.move_with(replica.log());
        });
        target.forget_arrival(name);
        Ok(())
    }
}

/// Makes a held log's files durable, so that the source's journal has nothing that they lack. `None` if the replica is gone. No
/// other sync of the directory may run during the call.
pub fn sync_source(replica: &mut impl ReplicaLock) -> Option<io::Result<()>> {
    let Some(unsynced) = replica.with(|replica, _| replica.log().dirty())? else {
        return Some(Ok(()));
    };
    let synced = unsynced.sync();
    if synced.is_ok() {
        replica.with(|replica, woken| replica.synced(&unsynced, woken));
    }
    Some(synced)
}

/// Removes every trace of a moved replica from its old directory. Each step is taken even if an earlier one fails: what remains
/// would be applied to the next log of the same partition there.
pub fn leave_source(switch: Switch<'_>, source: &mut impl MoveSource) -> io::Result<()> {
    let released = match switch.release_source() {
        Ok(path) => {
            source.remove(path);
            Ok(())
        }
        Err(MoveError::Source(error) | MoveError::Target(error)) => Err(error),
    };
    source
        .void_in_journal()
        .and(source.forget_offsets())
        .and(released)
}
