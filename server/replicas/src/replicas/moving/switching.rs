//! The moment in which a replica changes directories. It keeps its role, its watermark and all who wait for it: only its log
//! gets other files. Appends wait meanwhile, reads go on, and the partition's lock is not held while a disk is waited for.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use broker_runtime::metrics::Metrics;
use node::checkpoints;
use node::checkpoints::Checkpointed as _;
use storage::{Arrival, MoveError, Switch};

use super::super::Replicas;
use super::super::dir::{HostedDir, has_no_descriptor};
use super::super::home::Hold;
use super::super::partition::HostedPartition;
use super::super::syncer::SyncNeed;
use super::super::waiting::{Wakes, wake};
use super::{FutureReplica, Move, Next, REST, Work};

/// For how long a switch that is decided waits for a descriptor.
const SHORTAGE_MAX: Duration = Duration::from_secs(30);

impl Replicas {
    /// Has the replica change over to a copy that has caught up, unless somebody else is at its files.
    pub(super) fn switch(
        &self,
        it: &Move,
        future: &Arc<FutureReplica>,
        work: &mut Work,
    ) -> Result<Next, MoveError> {
        let partition = &it.partition;
        let _turn = partition.home.turn.lock();
        if partition.home.is_deleted() || !it.wanted().is_some_and(|wanted| Arc::ptr_eq(&wanted, future)) {
            return Ok(Next::Now);
        }
        let next = partition.uncleaned(|| {
            // From well before the hold: what network threads are writing is over by then.
            let switching = &self.metrics.log_dir_moves.switching;
            switching.fetch_add(1, Ordering::Relaxed);
            let next = self.switch_alone(it, future, work);
            switching.fetch_sub(1, Ordering::Relaxed);
            next
        });
        next.unwrap_or(Ok(Next::AfterRest))
    }

    fn switch_alone(
        &self,
        it: &Move,
        future: &Arc<FutureReplica>,
        work: &mut Work,
    ) -> Result<Next, MoveError> {
        let partition = &it.partition;
        let source = partition.dir();
        // All that can be done before appends wait.
        note_arrival(partition, future, work)?;
        if let Some(next) = self.copy_some(partition, future, work)? {
            return Ok(next);
        }
        let mut switch = Switch::new(source.log_dir(), future.dir.log_dir(), &future.folder);
        let mut woken = Wakes::new();
        let held = hold_synced(partition, &mut woken);
        let began = Instant::now();
        let switched = held.map(|hold| change_over(partition, future, work, &mut switch, hold, &mut woken));
        let held_ms = began.elapsed().as_millis();
        wake(woken);
        partition.tell_leader();
        // Who asked for a sync meanwhile was put off.
        partition.dir().queue_for_sync(partition, SyncNeed::Waiting);
        match switched {
            None => return Ok(Next::AfterRest),
            Some(Err(error)) if !switch.is_decided() => return Err(error),
            Some(Err(error)) => self.strand(partition, &future.dir, &error),
            Some(Ok(())) => {
                self.announce(partition, None);
                Metrics::add(&self.metrics.log_dir_moves.completed, 1);
                tracing::info!(
                    "{}: moved from log directory {} to {}; appends were paused for {held_ms} ms",
                    partition.topic_partition(),
                    source.log_dir().path().display(),
                    future.dir.log_dir().path().display()
                );
                self.leave_source(partition, source, switch);
            }
        }
        it.take_wanted(future);
        Ok(Next::Now)
    }

    /// Has the old directory forget the replica.
    fn leave_source(&self, partition: &HostedPartition, source: &Arc<HostedDir>, switch: Switch<'_>) {
        let name = partition.topic_partition();
        let released = match switch.release_source() {
            Ok(path) => {
                self.upkeep.remove_later(source.clone(), path, 0);
                Ok(())
            }
            Err(MoveError::Source(error) | MoveError::Target(error)) => Err(error),
        };
        let voided = source.void_in_journal(&[partition.journal_key()]);
        if let Err(error) = voided.and(source.forget_offsets(name)).and(released) {
            source.write_failed(name, &error);
        }
    }

    /// A disk has failed between the two names. Both folders are whole and stay; a start completes the switch.
    fn strand(&self, partition: &HostedPartition, target: &HostedDir, error: &MoveError) {
        let (name, source) = (partition.topic_partition(), partition.dir());
        tracing::error!(
            "{name} is offline until this broker restarts and completes its move to log directory {}: \
             {error}",
            target.log_dir().path().display()
        );
        Metrics::add(&self.metrics.log_dir_moves.failed, 1);
        self.moves.undecided.lock().insert(partition.key());
        source.leave(name);
        drop(partition.take_log());
        source.broken.lock().push(partition.key());
        source.tell_news();
        match error {
            MoveError::Source(error) => source.write_failed(name, error),
            MoveError::Target(error) => target.write_failed(name, error),
        }
    }
}

fn went_offline() -> MoveError {
    MoveError::Source(io::Error::other("the replica is being truncated or is offline"))
}

/// Has the checkpoints of the new directory say what a start needs of the log. What lags behind does no harm, so that they are
/// not written again for each record.
fn note_arrival(
    partition: &HostedPartition,
    future: &FutureReplica,
    work: &mut Work,
) -> Result<(), MoveError> {
    let name = partition.topic_partition();
    let compacted_upto = partition.dir().log_dir().compacted_upto(name);
    let now = partition.with(|replica, _| checkpoints::arrival(replica, compacted_upto));
    let now = now.ok_or_else(went_offline)?;
    let before = work.noted.unwrap_or(now);
    let arrival = Arrival {
        recovery_point: now.recovery_point.min(before.recovery_point),
        high_watermark: now.high_watermark.min(before.high_watermark),
        ..now
    };
    work.noted = Some(arrival);
    (future.dir.log_dir().note_arrival(name, arrival)).map_err(MoveError::Target)
}

/// Holds a log and makes its files durable, so that the journal of its directory has nothing that they lack. `None` where that
/// is not possible now. Both in one turn to sync: no checkpoint of the journal passes over the log before.
fn hold_synced<'p>(partition: &'p HostedPartition, woken: &mut Wakes) -> Option<Hold<'p>> {
    let source = partition.dir();
    let _turn = source.syncing.lock();
    let hold = partition.home.try_hold().filter(|_| !source.is_failed())?;
    let Some(unsynced) = partition.with_wakes(woken, |replica, _| replica.log().dirty())? else {
        return Some(hold);
    };
    if let Err(error) = unsynced.sync() {
        drop(hold);
        match has_no_descriptor(&error) {
            true => source.no_descriptor("sync", &error),
            false => source.fail(&format!("fsync: {error}")),
        }
        return None;
    }
    partition.with_wakes(woken, |replica, woken| replica.synced(&unsynced, woken));
    Some(hold)
}

/// Copies the rest, exchanges the names, and has the log go on in the new folder. The hold ends with this.
fn change_over(
    partition: &Arc<HostedPartition>,
    future: &FutureReplica,
    work: &mut Work,
    switch: &mut Switch<'_>,
    hold: Hold<'_>,
    woken: &mut Wakes,
) -> Result<(), MoveError> {
    let (name, source, target) = (partition.topic_partition(), partition.dir(), &future.dir);
    let log = partition.with_wakes(woken, |replica, _| replica.log().to_copy());
    let (Some(log), Some(copy)) = (log.flatten(), work.copy.as_mut()) else {
        return Err(went_offline());
    };
    let whole = copy.finish(&log)?;
    note_arrival(partition, future, work)?;
    let began = Instant::now();
    while let Err(error) = switch.advance() {
        let (MoveError::Source(cause) | MoveError::Target(cause)) = &error;
        if !switch.is_decided() {
            return Err(error);
        }
        if !has_no_descriptor(cause) || began.elapsed() > SHORTAGE_MAX {
            partition.with_wakes(woken, |replica, woken| replica.go_offline(woken));
            return Err(error);
        }
        std::thread::sleep(REST);
    }
    let is_offline = partition.with_wakes(woken, |replica, woken| {
        replica.move_to(whole, woken);
        partition.early.lock().move_with(replica.log());
        hold.move_to(target);
        replica.is_offline()
    });
    target.join_quietly(partition, woken);
    source.leave(name);
    target.log_dir().forget_arrival(name);
    if is_offline == Some(true) {
        // The old directory failed at the last moment, and the controller does not have the replica there.
        target.broken.lock().push(partition.key());
        target.tell_news();
    }
    drop(hold);
    Ok(())
}
