//! One turn of a move: a piece is copied; once the copy has caught up the controller is told, and once that knows, the replica
//! changes over. Whatever goes wrong before that, the log stays where it is and is served as before.

use std::io;
use std::sync::Arc;

use broker_runtime::metrics::Metrics;
use node::checkpoints::Checkpointed as _;
use storage::{LogCopy, MoveError, Shortage};

use super::super::Replicas;
use super::super::dir::is_disk_error;
use super::super::home::Told;
use super::super::partition::HostedPartition;
use super::super::start_log::in_units;
use super::{FutureReplica, Move, Next, Work};

/// So often in a row the log may be unreadable because it has changed under a step.
const FAILURES_MAX: u32 = 20;

impl Replicas {
    /// Does the next thing that can be done for a move.
    pub(super) fn carry_on(&self, it: &Move) -> Next {
        if !self.discard_unwanted(it) {
            return Next::AfterRest;
        }
        let Some(future) = it.wanted() else {
            return Next::Now;
        };
        let partition = &it.partition;
        if partition.home.is_deleted() {
            self.give_up(it, &future);
            return Next::Now;
        }
        if !partition.is_working() || future.dir.is_failed() {
            self.put_off(it, &future);
            return Next::Now;
        }
        if partition.home.told() == Told::NotYet {
            return Next::AfterRest;
        }
        let mut work = future.work.lock();
        match self.carry(it, &future, &mut work) {
            Ok(next) => {
                work.failures = 0;
                next
            }
            Err(error) => {
                work.failures += 1;
                self.failed(it, &future, &error, work.failures);
                Next::AfterRest
            }
        }
    }

    fn carry(&self, it: &Move, future: &Arc<FutureReplica>, work: &mut Work) -> Result<Next, MoveError> {
        if let Some(next) = self.copy_some(&it.partition, future, work)? {
            return Ok(next);
        }
        self.announce(&it.partition, Some(future.dir.id()));
        let recorded = match it.partition.home.told() {
            Told::Dir(dir) => Some(dir),
            Told::NotYet | Told::Nothing | Told::Migrating => None,
        };
        match node::moves::may_switch(recorded, future.dir.id()) {
            true => self.switch(it, future, work),
            false => Ok(Next::AfterRest),
        }
    }

    /// One step of the copy. Yields when the next one is due; `None` where it has caught up.
    pub(super) fn copy_some(
        &self,
        partition: &HostedPartition,
        future: &FutureReplica,
        work: &mut Work,
    ) -> Result<Option<Next>, MoveError> {
        let copy = match work.log.copy.take() {
            Some(copy) => copy,
            None => LogCopy::begin(future.dir.log_dir(), &future.folder, partition.topic_id())?,
        };
        let copy = work.log.copy.insert(copy);
        let seen = partition.with(|replica, _| Some((replica.log().to_copy()?, replica.log().size())));
        let Some((log, size)) = seen.flatten() else {
            return Ok(Some(Next::AfterRest));
        };
        let missing = size.saturating_sub(copy.size());
        if !future.dir.has_room_for(missing) {
            // A directory that is gone has no room either. It fails here, which suspends the move.
            future.dir.look_at_place();
            let what = format!("not enough disk space for the remaining {}", in_units(missing));
            return Err(MoveError::Target(io::Error::new(
                io::ErrorKind::FileTooLarge,
                what,
            )));
        }
        let step = copy.step(&log, self.moves.step_bytes())?;
        *future.progress.lock() = (copy.size(), copy.end_offset(&log));
        future.dir.used(usize::try_from(step.bytes).unwrap_or(usize::MAX));
        self.moves.copied(step.bytes);
        Metrics::add(&self.metrics.log_dir_moves.copied_bytes, step.bytes);
        Ok((!step.is_caught_up).then_some(Next::Now))
    }

    fn failed(&self, it: &Move, future: &Arc<FutureReplica>, error: &MoveError, failures: u32) {
        let (partition, name) = (&it.partition, it.partition.topic_partition());
        let (MoveError::Source(cause) | MoveError::Target(cause)) = error;
        if Shortage::behind(cause) == Some(Shortage::Descriptors) {
            return future
                .dir
                .no_descriptor(&format!("log directory move of {name}"), cause);
        }
        let is_of_disk = is_disk_error(cause);
        match error {
            // The next turn sees to it.
            _ if partition.home.is_deleted() => return,
            MoveError::Source(_) if failures < FAILURES_MAX => return,
            MoveError::Source(_) if is_of_disk => partition.dir().write_failed(name, cause),
            MoveError::Target(_) if is_of_disk => future.dir.write_failed(name, cause),
            MoveError::Source(_) | MoveError::Target(_) => {}
        }
        if partition.is_working() && !future.dir.is_failed() {
            tracing::error!(
                "{name}: move from log directory {} to {} failed: {error}; fix the cause and request the \
                 move again",
                partition.dir().log_dir().path().display(),
                future.dir.log_dir().path().display()
            );
            Metrics::add(&self.metrics.log_dir_moves.failed, 1);
            self.give_up(it, future);
        }
    }

    fn give_up(&self, it: &Move, future: &Arc<FutureReplica>) {
        // In one piece, for who looks whether anything is left to do.
        let mut wish = it.wish.lock();
        let given_up = wish.wanted.take_if(|wanted| Arc::ptr_eq(wanted, future));
        wish.unwanted.extend(given_up);
    }

    /// One of the two directories is out of use. The folder stays: it may be all that is left of the log.
    fn put_off(&self, it: &Move, future: &Arc<FutureReplica>) {
        if it.take_wanted(future).is_some() {
            self.announce(&it.partition, None);
            Metrics::add(&self.metrics.log_dir_moves.failed, 1);
            tracing::warn!(
                "{}: move to log directory {} suspended because the replica or that directory is offline; it \
                 restarts when both are online",
                it.partition.topic_partition(),
                future.dir.log_dir().path().display()
            );
        }
    }

    /// Removes the folders that nobody wants any more; whether all are gone. One that the controller takes for the replica
    /// stays until that knows better: by it a start sees that the log may be elsewhere, and makes no empty one.
    fn discard_unwanted(&self, it: &Move) -> bool {
        let partition = &it.partition;
        loop {
            let Some(future) = it.wish.lock().unwanted.first().cloned() else {
                return true;
            };
            self.announce(partition, None);
            let (dir, name) = (&future.dir, partition.topic_partition());
            let is_told = partition.home.told() == Told::Dir(dir.id());
            if is_told && partition.dir().id() != dir.id() && !partition.is_gone() {
                return false;
            }
            if !dir.is_failed() {
                let discarded = dir.log_dir().discard_future(&future.folder);
                let discarded = discarded.map(|path| self.upkeep.remove_later(dir.clone(), path, 0));
                let is_noted = future.work.lock().log.noted.is_some();
                match discarded.and_then(|()| {
                    if is_noted {
                        dir.forget_offsets(name)
                    } else {
                        Ok(())
                    }
                }) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => {
                        dir.write_failed(name, &error);
                        return false;
                    }
                    Ok(()) | Err(_) => {}
                }
            }
            it.wish
                .lock()
                .unwanted
                .retain(|other| !Arc::ptr_eq(other, &future));
        }
    }
}
