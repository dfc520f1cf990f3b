//! What is done now and then: room on the disks, checkpoints, retention, expiry, late removals. Each entry of `log.dirs`
//! has a thread for it, so that a disk that hangs holds up no other.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use broker_config::NodeConfig;
use broker_runtime::clock::{now_ms, steady_ms};
use broker_runtime::halt::Halt;
use model::TopicPartition;
use node::checkpoints::{Checkpoint, Checkpointed};
use parking_lot::Mutex;
use storage::{LogDir, OffsetMap, ReadError, Shortage};

use super::Replicas;
use super::cleaner::CleanerMark;
use super::dir::HostedDir;
use super::partition::HostedPartition;
use super::threads::{Stop, spawn};

/// How often a thread looks at the clock.
const TICK: Duration = Duration::from_secs(1);

/// What is done, and how often.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    HighWatermarks,
    RecoveryPoints,
    LogStarts,
    Retention,
    ProducerExpiry,
}

/// Each task with its interval and its next time by the steady clock: one that was set back would put off a flush.
struct Schedule([(Task, i64, i64); 5]);

/// What the threads share.
#[derive(Default)]
pub(super) struct Upkeep {
    removals: Mutex<Vec<Removal>>,
    pub(super) stop: Stop,
}

/// A folder out of use, and when, by the steady clock, it goes.
struct Removal {
    dir: Arc<HostedDir>,
    path: PathBuf,
    at_ms: i64,
}

impl Upkeep {
    /// Has a folder removed after a time.
    pub(super) fn remove_later(&self, dir: Arc<HostedDir>, path: PathBuf, delay_ms: i64) {
        self.removals.lock().push(Removal {
            dir,
            path,
            at_ms: steady_ms().saturating_add(delay_ms),
        });
    }
}

impl Schedule {
    fn new(config: &NodeConfig) -> Schedule {
        let logs = &config.logs;
        let tasks = [
            (Task::HighWatermarks, logs.high_watermark_checkpoint_interval_ms),
            (Task::RecoveryPoints, logs.flush_offset_checkpoint_interval_ms),
            (Task::LogStarts, logs.flush_start_offset_checkpoint_interval_ms),
            (Task::Retention, logs.retention_check_interval_ms),
            (
                Task::ProducerExpiry,
                config.producers.id_expiration_check_interval_ms,
            ),
        ];
        let now_ms = steady_ms();
        let first = |task, interval: i64| match task {
            Task::HighWatermarks | Task::ProducerExpiry => now_ms.saturating_add(interval),
            // As Apache Kafka: whoever starts a node on old data has this long before retention looks at it.
            _ => now_ms.saturating_add(logs.initial_task_delay_ms),
        };
        Schedule(tasks.map(|(task, interval)| (task, interval, first(task, interval))))
    }

    fn due(&mut self, steady_ms: i64) -> Vec<Task> {
        let due = self.0.iter_mut().filter(|(_, _, next)| *next <= steady_ms);
        due.map(|(task, interval, next)| {
            *next = steady_ms.saturating_add(*interval);
            *task
        })
        .collect()
    }
}

/// Starts the thread for whichever directory is at a path; it ends when the stop of the upkeep is called.
pub(super) fn start(
    replicas: &Arc<Replicas>,
    path: PathBuf,
    halt: &Arc<Halt>,
) -> std::io::Result<JoinHandle<()>> {
    let replicas = replicas.clone();
    let mut schedule = Schedule::new(&replicas.config);
    spawn(halt, "upkeep", move || {
        while replicas.upkeep.stop.pause(TICK).is_some() {
            let now = now_ms();
            if let Some(dir) = replicas.working_at(&path) {
                replicas.each_tick(dir, now);
            }
            replicas.remove_folders(&path, steady_ms());
            for task in schedule.due(steady_ms()) {
                if let Some(dir) = replicas.working_at(&path) {
                    dir.run_task(task, now);
                }
            }
        }
    })
}

impl Replicas {
    fn working_at(&self, path: &Path) -> Option<&Arc<HostedDir>> {
        self.dirs.working().find(|dir| dir.log_dir().path() == path)
    }

    pub(super) fn each_tick(self: &Arc<Self>, dir: &Arc<HostedDir>, now_ms: i64) {
        dir.check_space();
        dir.adjust_ballast();
        dir.free_descriptors();
        for partition in dir.take_looked_after() {
            partition.upkeep(now_ms, &self.upkeep.stop);
            self.watch_lag(&partition);
            // A leader may have recovered since its election, with no follower whose fetch would report that.
            self.propose_if_wanted(&partition);
        }
    }

    /// Those that are due in one log directory.
    pub(super) fn remove_folders(&self, log_dir: &Path, steady_ms: i64) {
        let due: Vec<Removal> = self
            .upkeep
            .removals
            .lock()
            .extract_if(.., |it| {
                it.at_ms <= steady_ms && it.dir.log_dir().path() == log_dir
            })
            .collect();
        for Removal { dir, path, .. } in due {
            match dir.log_dir().remove_folder(&path) {
                // Somebody was faster who needed the room.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                Err(error) => {
                    dir.write_problem(&format!("deletion of {}", path.display()), &error);
                    // What lacked may be there at the next tick.
                    if !dir.is_failed() {
                        self.upkeep.remove_later(dir, path, 0);
                    }
                }
                Ok(()) => {}
            }
        }
    }
}

impl Checkpointed for HostedDir {
    fn dir(&self) -> &LogDir {
        self.log_dir()
    }

    fn offsets(&self, checkpoint: Checkpoint) -> OffsetMap {
        self.offsets_by(|replica| checkpoint.offset_of(replica))
    }

    fn hosts(&self, partition: &TopicPartition) -> bool {
        self.member(partition).is_some()
    }
}

impl HostedDir {
    fn run_task(&self, task: Task, now_ms: i64) {
        let written = match task {
            Task::HighWatermarks => self.checkpoint(Checkpoint::HighWatermarks),
            Task::RecoveryPoints => self.checkpoint_recovery_points(),
            Task::LogStarts => self.checkpoint(Checkpoint::LogStarts),
            Task::Retention => self.delete_old_segments(now_ms),
            Task::ProducerExpiry => {
                self.members()
                    .iter()
                    .for_each(|partition| partition.expire_producers(now_ms));
                Ok(())
            }
        };
        if let Err(error) = written {
            self.upkeep_failed(&error);
        }
    }

    /// Writes down up to where everything is durable. In page-cache durability that moves only when something is
    /// synced: everything is, here, so that the next start has little to read. Resume points are written by that sync, and
    /// put in place the next time, behind recovery points that cover them.
    pub(super) fn checkpoint_recovery_points(&self) -> std::io::Result<()> {
        self.close_idle_logs();
        let mut members = self.members();
        let staged: Vec<_> = members
            .iter()
            .filter_map(|it| it.with(|replica, _| replica.staged_resume_point())?)
            .collect();
        let written = self.write_recovery_points(staged);
        members.retain(|it| {
            let is_dirty = it.with(|replica, _| {
                replica.take_resume_point();
                replica.log().dirty().is_some()
            });
            is_dirty == Some(true)
        });
        self.flush_soon(members);
        written
    }

    pub(super) fn note_recovered(&self) {
        if !self.is_failed()
            && let Err(error) = self.checkpoint_recovered()
        {
            self.upkeep_failed(&error);
        }
    }

    pub(super) fn delete_old_segments(&self, now_ms: i64) -> std::io::Result<()> {
        // Retention voids a cleaning, and a long one would never end; the cleaner calls for it afterwards. Room comes first.
        let is_free = |it: &Arc<HostedPartition>| *it.cleaner.lock() != CleanerMark::Taken || self.is_full();
        for partition in self.members().into_iter().filter(is_free) {
            self.make_room_to_roll();
            match self.delete_old_segments_of(&partition, now_ms) {
                // The others may make the room that this one needs.
                Err(error) if Shortage::behind(&error).is_some() => self.upkeep_failed(&error),
                deleted => deleted?,
            }
        }
        Ok(())
    }

    pub(super) fn delete_old_segments_of(
        &self,
        partition: &Arc<HostedPartition>,
        now_ms: i64,
    ) -> std::io::Result<()> {
        let name = partition.topic_partition();
        match partition.delete_old_segments(now_ms) {
            Ok(0) => {}
            Ok(count) => {
                let kind = if partition.config().tier.is_some() {
                    "local retention"
                } else {
                    "retention"
                };
                tracing::info!("{name}: {kind} deleted {count} segment(s)");
                // Their files go once what the log keeps is durable.
                self.flush_soon([partition.clone()]);
                partition.look_after();
            }
            // The folder of a partition that was deleted meanwhile is not where it was.
            Err(_) if partition.is_gone() => {}
            Err(ReadError::Disk(error)) => return Err(error),
            // The others are still looked after.
            Err(error) => tracing::error!("{name}: retention failed: {error}"),
        }
        Ok(())
    }

    fn upkeep_failed(&self, error: &std::io::Error) {
        if !self.is_failed() {
            self.write_problem("upkeep", error);
        }
    }
}

impl HostedPartition {
    /// Retention: how old the segments are is read before, without the lock.
    pub(super) fn delete_old_segments(&self, now_ms: i64) -> Result<usize, ReadError> {
        // The leader's word that the bucket has a segment counts only if this broker sees the same bucket.
        if self.tier.get().is_none() && self.config().tier.is_some() {
            return Ok(0);
        }
        let _stays = self.home.stay();
        self.learn_ages(now_ms)?;
        self.with(|replica, _| self.early.lock().check(replica));
        self.early.lock().remove_if_unneeded()?;
        let deleted = self.with(|replica, woken| replica.delete_old_segments(now_ms, woken));
        Ok(deleted.unwrap_or(Ok(0))?)
    }

    /// Removes the files of segments that left the log `file.delete.delay.ms` ago. A shutdown does not wait for all of them.
    pub(super) fn remove_deleted(&self, now_ms: i64, stop: &Stop) -> std::io::Result<()> {
        let _stays = self.home.stay();
        let deleted = self.with(|replica, _| replica.take_deleted(now_ms));
        let Some(mut deleted) = deleted.flatten() else {
            return Ok(());
        };
        loop {
            // One at a time: who takes the log out waits for one file, and the rest goes with the folder.
            let _removing = self.removing.lock();
            if stop.is_called() || self.is_gone() || !deleted.remove_oldest()? {
                return Ok(());
            }
        }
    }

    /// Reads how old the oldest segments are. Damage is left to the scrubber: what is known may go meanwhile, and so may what
    /// is too much.
    pub(super) fn learn_ages(&self, now_ms: i64) -> Result<(), ReadError> {
        let learn = || {
            let kept = self.with(|replica, _| {
                let config = replica.log().config();
                let local_ms = config.tier.and_then(|tier| tier.local_retention_ms);
                let retention_ms = local_ms.into_iter().chain(config.retention_ms).min()?;
                Some((replica.log().reader(), now_ms.saturating_sub(retention_ms)))
            });
            kept.flatten()
                .map_or(Ok(()), |(reader, since)| reader.learn_ages(since))
        };
        // A cut may have taken files away under the first attempt.
        match learn().or_else(|_| learn()) {
            Err(error @ (ReadError::Corrupt { segment, .. } | ReadError::Unreadable { segment, .. })) => {
                tracing::error!(
                    "{}: time-based retention failed: {error}; check the disk",
                    self.topic_partition()
                );
                self.suspect(segment);
                Ok(())
            }
            learned => learned,
        }
    }
}
