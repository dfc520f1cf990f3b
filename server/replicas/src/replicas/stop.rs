//! The end: what waits is answered, then every log is closed, so that the next start has nothing to repair.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use model::BrokerEpoch;
use node::checkpoints::Checkpointed;
use node::sync::FEW_LOGS;
use storage::{ClosingLog, Log};

use super::dir::HostedDir;
use super::threads::{in_parallel, join_all};
use super::{HostedPartition, Replicas};

/// At least so many logs are closed at a time: each waits for a few syncs, which the disk merges.
const CLOSING: usize = 8;
/// So many files a log may open to be closed: its indexes, what stands beside its segments, its folder.
const DESCRIPTORS: usize = 8;

impl Replicas {
    /// The node begins to stop: parked fetches are answered at once, and new ones do not park. Produces are served on.
    pub fn begin_stop(&self) {
        self.stopping.store(true, Ordering::Release);
        self.timers.begin_stop();
    }

    /// Closes every log, writes the checkpoints, and last marks the directories as left in order whose logs were all
    /// closed (rule 93). Nothing else in them is open any more, the metadata log neither.
    pub fn close(&self, broker_epoch: BrokerEpoch) {
        self.join_threads();
        let threads = self.closing_threads.load(Ordering::Relaxed).max(CLOSING);
        for dir in self.dirs.working() {
            if let Err(error) = close_dir(dir, threads, broker_epoch) {
                let path = dir.log_dir().path().display();
                tracing::error!(
                    "unclean shutdown of log directory {path}: {error}; log recovery will run at the next \
                     startup"
                );
            }
        }
        self.dirs.iter().for_each(|dir| dir.forget_members());
    }

    fn join_threads(&self) {
        self.stopping.store(true, Ordering::Release);
        self.tiering.stop();
        self.keepers.stop();
        self.moves.stop();
        self.upkeep.stop.call();
        self.cleaners.stop();
        self.dirs.iter().for_each(|dir| dir.stop_syncing());
        self.dirs.iter().for_each(|dir| dir.scrubber.stop());
        self.timers.stop();
        let threads: Vec<_> = std::mem::take(&mut *self.threads.lock());
        join_all(threads);
        self.dirs.iter().for_each(|dir| dir.end_threads());
    }

    /// Ends the threads and leaves everything as a killed process does.
    pub fn abandon(&self) {
        self.join_threads();
        self.dirs.iter().for_each(|dir| dir.forget_members());
    }
}

fn close_dir(dir: &HostedDir, threads: usize, epoch: BrokerEpoch) -> std::io::Result<()> {
    let closing = dir.begin_close()?;
    let members = dir.members();
    let ends = members.iter().filter_map(|partition| {
        // Closing finishes a full truncation, which can lower the log end offset.
        let end = partition.with(|replica, _| replica.log().before_cut(replica.log().log_end_offset()))?;
        Some((partition.topic_partition().clone(), end))
    });
    let recovery_points = ends.collect();
    let (mut members, mut closed) = (members, Ok(()));
    while !members.is_empty() {
        let together = (free_descriptors() / 2 / DESCRIPTORS).max(threads);
        let some = members.split_off(members.len().saturating_sub(together));
        closed = closed.and(close_logs(dir, some, threads));
    }
    closed?;
    closing.finish(dir.log_dir(), recovery_points, epoch)
}

/// Closes some logs together. Until all of them are durable each holds its files.
fn close_logs(dir: &HostedDir, logs: Vec<Arc<HostedPartition>>, threads: usize) -> std::io::Result<()> {
    let closing = try_all(logs, threads, |partition| {
        partition.take_log().map(Log::begin_close).transpose()
    })?;
    let closing: Vec<_> = closing.into_iter().flatten().collect();
    if closing.len() > FEW_LOGS && dir.log_dir().can_sync_file_system() {
        // A few syncs a log take seconds where there are many.
        dir.log_dir().sync_file_system()?;
        try_all(closing, threads, ClosingLog::finish)?;
    } else {
        try_all(closing, threads, |log| log.sync().and_then(|()| log.finish()))?;
    }
    Ok(())
}

/// How many more files this process may open. None where the system does not tell: then few logs are closed at a time.
fn free_descriptors() -> usize {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    let limit = limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
    platform::current()
        .open_descriptors()
        .map_or(0, |open| limit.saturating_sub(open))
}

/// What `work` comes to for each of many. The others are done even when it fails for one.
fn try_all<T: Send, R: Send>(
    all: Vec<T>,
    threads: usize,
    work: impl Fn(T) -> std::io::Result<R> + Sync,
) -> std::io::Result<Vec<R>> {
    in_parallel(all, threads, work).into_iter().collect()
}
