//! Holds a replica's appends for the switch of [`node::moves`]. Reads go on meanwhile. Kafka:
//! `Partition.maybeReplaceCurrentWithFutureReplica`.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use broker_runtime::metrics::Metrics;
use node::checkpoints::Checkpointed as _;
use node::early_mark::EarlyMark;
use node::moves::{MoveSource, MovingReplica, leave_source, sync_source};
use node::truncation::ReplicaLock;
use storage::{MoveError, Switch};

use super::super::Replicas;
use super::super::dir::{HostedDir, has_no_descriptor};
use super::super::home::Hold;
use super::super::journal::Locked;
use super::super::partition::HostedPartition;
use super::super::syncer::SyncNeed;
use super::super::waiting::{HostedReplica, ProduceToken, Wakes, WatchToken, wake};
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
        let (name, source, mut woken) = (partition.topic_partition(), partition.dir(), Wakes::new());
        let dirs = (&**source.log_dir(), &**future.dir.log_dir());
        // As much as possible is done before appends wait.
        work.log
            .note_arrival(&mut Locked(partition, &mut woken), name, dirs)?;
        if let Some(next) = self.copy_some(partition, future, work)? {
            return Ok(next);
        }
        let mut switch = Switch::new(dirs.0, dirs.1, &future.folder);
        let held = hold_synced(partition, &mut woken);
        let began = Instant::now();
        let switched = held.map(|hold| {
            let mut held = Held {
                partition,
                hold,
                target: &future.dir,
                woken: &mut woken,
                short_since: None,
            };
            work.log.switch(&mut held, name, dirs, &mut switch)
        });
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
                    "{name}: moved from log directory {} to {}; appends were paused for {held_ms} ms",
                    source.log_dir().path().display(),
                    future.dir.log_dir().path().display()
                );
                if let Err(error) = leave_source(switch, &mut Source(self, source, partition)) {
                    source.write_failed(name, &error);
                }
            }
        }
        it.take_wanted(future);
        Ok(Next::Now)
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

/// Holds a log and syncs it; `None` if that is not possible now. Both under one lock, so that no journal checkpoint skips the log.
fn hold_synced<'p>(partition: &'p HostedPartition, woken: &mut Wakes) -> Option<Hold<'p>> {
    let source = partition.dir();
    let _turn = source.syncing.lock();
    let hold = partition.home.try_hold().filter(|_| !source.is_failed())?;
    let Err(error) = sync_source(&mut Locked(partition, woken))? else {
        return Some(hold);
    };
    drop(hold);
    match has_no_descriptor(&error) {
        true => source.no_descriptor("sync", &error),
        false => source.fail(&format!("fsync: {error}")),
    }
    None
}

/// A replica whose appends wait until this is dropped.
struct Held<'a> {
    partition: &'a Arc<HostedPartition>,
    hold: Hold<'a>,
    target: &'a Arc<HostedDir>,
    woken: &'a mut Wakes,
    /// Since when descriptors are lacking.
    short_since: Option<Instant>,
}

impl ReplicaLock for Held<'_> {
    type Produce = ProduceToken;
    type Fetch = WatchToken;

    fn with<T>(&mut self, act: impl FnOnce(&mut HostedReplica, &mut Wakes) -> T) -> Option<T> {
        self.partition.with_wakes(self.woken, act)
    }
}

impl MovingReplica for Held<'_> {
    fn retry(&mut self, error: &io::Error) -> bool {
        let retries = has_no_descriptor(error)
            && self.short_since.get_or_insert_with(Instant::now).elapsed() <= SHORTAGE_MAX;
        if retries {
            std::thread::sleep(REST);
        }
        retries
    }

    fn relocate(&mut self, act: impl FnOnce(&mut HostedReplica, &mut EarlyMark, &mut Wakes)) {
        let (partition, source) = (self.partition, self.partition.dir());
        let is_offline = partition.with_wakes(self.woken, |replica, woken| {
            act(replica, &mut partition.early.lock(), woken);
            self.hold.move_to(self.target);
            replica.is_offline()
        });
        self.target.join_quietly(partition, self.woken);
        source.leave(partition.topic_partition());
        if is_offline == Some(true) {
            // The old directory failed at the last moment, and the controller does not have the replica there.
            self.target.broken.lock().push(partition.key());
            self.target.tell_news();
        }
    }
}

struct Source<'a>(&'a Replicas, &'a Arc<HostedDir>, &'a HostedPartition);

impl MoveSource for Source<'_> {
    fn remove(&mut self, path: PathBuf) {
        self.0.upkeep.remove_later(self.1.clone(), path, 0);
    }

    fn void_in_journal(&mut self) -> io::Result<()> {
        self.1.void_in_journal(&[self.2.journal_key()])
    }

    fn forget_offsets(&mut self) -> io::Result<()> {
        self.1.forget_offsets(self.2.topic_partition())
    }
}
