//! Acts on a disk that hangs without an error, so that other replicas stop waiting for this broker.
//!
//! A hung directory is failed if the broker can do without it. Otherwise the broker withdraws: it asks to be fenced and
//! closes its clients' connections until the disk responds. The only broker of a cluster is not watched.
//!
//! This thread never touches a disk or the lock of a partition. It counts time in its own ticks, so that a pause of the whole
//! process is not taken for a hang.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use node::directories::{DiskState, check_hangs};
use storage::LogDir;

use super::probe::Probe;
use crate::replicas::dir::HostedDir;
use crate::replicas::log_summary::PartitionList;
use crate::replicas::threads::{join_all, spawn};
use crate::replicas::{DiskMonitor, Replicas};

/// The ticks in `log.dir.hang.timeout.ms`.
const TIMEOUT_TICKS: u32 = 20;
/// The ticks from one probe to the next.
const PROBE_TICKS: u32 = 4;

impl Replicas {
    /// Starts the watchdog, unless it is turned off.
    pub(crate) fn start_watchdog(
        &self,
        monitor: &Arc<DiskMonitor>,
        metadata_dir: &Arc<LogDir>,
    ) -> std::io::Result<()> {
        if monitor.config.disks.hang_timeout.is_zero() {
            return Ok(());
        }
        let watchdog = Watchdog {
            monitor: monitor.clone(),
            dirs: vec![Watched::new(metadata_dir.clone())],
            suspect: None,
        };
        let thread = spawn(&monitor.halt, "disk-watchdog", move || watchdog.run())?;
        self.keepers.threads.lock().push(thread);
        Ok(())
    }
}

/// One directory.
struct Watched {
    log_dir: Arc<LogDir>,
    /// `None` for a directory that holds only the metadata log.
    hosted: Option<Arc<HostedDir>>,
    probe: Probe,
    probe_ticks: u32,
    /// When the syncer's current round began, and how many syncs have returned.
    round: Option<(Instant, u64)>,
    round_ticks: u32,
    /// The thread that fails the directory, which may have to wait for a partition's lock.
    failing: Option<JoinHandle<()>>,
    /// How long a failure, on any thread, has waited for those locks.
    failing_ticks: u32,
}

impl Watched {
    fn new(log_dir: Arc<LogDir>) -> Watched {
        Watched {
            log_dir,
            hosted: None,
            probe: Probe::default(),
            probe_ticks: 0,
            round: None,
            round_ticks: 0,
            failing: None,
            failing_ticks: 0,
        }
    }

    fn tick(&mut self) {
        self.probe_ticks = match self.probe.is_pending() {
            true => self.probe_ticks.saturating_add(1),
            false => 0,
        };
        let round = self.hosted.as_ref().and_then(|dir| {
            let began = dir.queue.lock().busy_since?;
            Some((began, dir.syncs_returned.load(Ordering::Relaxed)))
        });
        self.round_ticks = match round.is_some() && round == self.round {
            true => self.round_ticks.saturating_add(1),
            false => 0,
        };
        self.round = round;
        self.failing_ticks = match self.is_failed() && !self.are_replicas_offline() {
            true => self.failing_ticks.saturating_add(1),
            false => 0,
        };
    }

    /// For how many ticks it has not responded. A sync of records may be large, and gets twice the time; it shows what the
    /// probe misses, such as a partition that is linked to another disk.
    fn stalled_ticks(&self) -> u32 {
        self.probe_ticks.max(self.round_ticks / 2).max(self.failing_ticks)
    }

    fn is_failed(&self) -> bool {
        self.hosted.as_ref().is_some_and(|dir| dir.is_failed())
    }

    fn are_replicas_offline(&self) -> bool {
        self.hosted.as_ref().is_some_and(|dir| dir.are_replicas_offline())
    }

    /// Whether it has failed and no thread is left in it, so that its file can be closed.
    fn is_done(&self) -> bool {
        self.are_replicas_offline()
            && !self.probe.is_pending()
            && (self.failing.as_ref()).is_none_or(|it| it.is_finished() && self.round.is_none())
    }

    fn fail(&mut self, timeout: Duration) {
        let Some(dir) = self.hosted.clone().filter(|_| self.failing.is_none()) else {
            return;
        };
        let why = format!(
            "disk hung: fsync did not complete within {} ms (log.dir.hang.timeout.ms)",
            timeout.as_millis()
        );
        let halt = dir.halt().clone();
        self.failing = spawn(&halt, "disk-failure", move || dir.fail(&why)).ok();
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        join_all(self.failing.take());
    }
}

/// Why the broker withdraws, with the log directory.
enum Cause {
    Hung(PathBuf),
    BlockedThread(PathBuf),
}

struct Watchdog {
    monitor: Arc<DiskMonitor>,
    /// The first is the directory of the metadata log.
    dirs: Vec<Watched>,
    /// A directory that was failed or hung during the poll in which a network thread is blocked.
    suspect: Option<PathBuf>,
}

impl Watchdog {
    fn run(mut self) {
        while self.probe_once().is_some() {}
    }

    /// Starts a probe of each directory, and watches them until the next is due. `None` when the broker stops.
    fn probe_once(&mut self) -> Option<()> {
        let replicas = self.monitor.replicas.clone();
        let tick = (self.monitor.config.disks.hang_timeout / TIMEOUT_TICKS).max(Duration::from_millis(1));
        self.follow_dirs(&replicas);
        // A hang is followed to its end.
        let is_stalled = self.dirs.iter().any(|dir| dir.stalled_ticks() > 0);
        if !is_stalled && self.is_only_broker() {
            self.set_withdrawn(None);
            return replicas.keepers.stop.pause(tick * PROBE_TICKS);
        }
        for dir in &mut self.dirs {
            if !dir.is_failed() && !dir.probe.is_pending() {
                dir.probe_ticks = 0;
                dir.probe.start(&dir.log_dir);
            }
        }
        for _ in 0..PROBE_TICKS {
            replicas.keepers.stop.pause(tick)?;
            self.dirs.iter_mut().for_each(Watched::tick);
            self.act();
        }
        Some(())
    }

    /// Watches each directory until its failure is complete.
    fn follow_dirs(&mut self, replicas: &Replicas) {
        let metadata_dir = &self.monitor.config.metadata_log_dir;
        self.dirs
            .retain(|dir| !dir.is_done() || dir.log_dir.path() == metadata_dir);
        for hosted in replicas.dirs.iter().filter(|dir| !dir.are_replicas_offline()) {
            let is_it = |dir: &&mut Watched| Arc::ptr_eq(&dir.log_dir, hosted.log_dir());
            if let Some(known) = self.dirs.iter_mut().find(is_it) {
                known.hosted.get_or_insert_with(|| hosted.clone());
            } else {
                let mut new = Watched::new(hosted.log_dir().clone());
                new.hosted = Some(hosted.clone());
                self.dirs.push(new);
            }
        }
    }

    /// Any other broker is watched even without partitions: while its metadata log hangs, it is given leaderships unawares.
    fn is_only_broker(&self) -> bool {
        self.monitor.metadata.image().cluster.brokers().nth(1).is_none()
    }

    fn act(&mut self) {
        let config = &self.monitor.config;
        let image = self.monitor.metadata.image();
        let registered = image.cluster.broker(config.node_id).map(|it| &it.log_dirs);
        let state = |dir: &Watched| DiskState {
            stalled: dir.stalled_ticks(),
            has_replicas: dir.hosted.is_some(),
            is_failed: dir.is_failed(),
            // A partition that is still locked can block network threads, whatever the controller knows.
            is_known_as_failed: dir.failing_ticks == 0
                && (registered.zip(dir.hosted.as_ref()))
                    .is_some_and(|(online, dir)| !online.is_empty() && !online.contains(&dir.id())),
        };
        let hangs = check_hangs(&self.dirs.iter().map(state).collect::<Vec<_>>(), TIMEOUT_TICKS);
        for index in hangs.to_fail {
            self.dirs[index].fail(config.disks.hang_timeout);
        }
        let hung = hangs
            .withdraws
            .map(|index| self.dirs[index].log_dir.path().to_owned());
        let blocking = self.blocking_dir(hung.as_deref());
        self.set_withdrawn(hung.map(Cause::Hung).or(blocking.map(Cause::BlockedThread)));
    }

    /// The failed or `hung` directory that has blocked a network thread for too long.
    ///
    /// A send from a file blocks if a page was evicted just before. It holds no lock, and can outlast the directory's failure.
    fn blocking_dir(&mut self, hung: Option<&Path>) -> Option<PathBuf> {
        let replicas = &self.monitor.replicas;
        let ticks = replicas.metrics.network_threads.tick();
        // At its first tick a poll may have just begun.
        if ticks < 2 {
            self.suspect = None;
        } else if self.suspect.is_none() {
            let failed = replicas.dirs.iter().find(|dir| dir.is_failed());
            let path = hung.or(failed.as_ref().map(|dir| dir.log_dir().path()));
            self.suspect = path.map(Path::to_owned);
        }
        let is_too_long = ticks >= 2 * TIMEOUT_TICKS || *self.monitor.withdrawn.borrow();
        self.suspect.clone().filter(|_| is_too_long)
    }

    fn set_withdrawn(&self, cause: Option<Cause>) {
        if *self.monitor.withdrawn.borrow() == cause.is_some() {
            return;
        }
        self.monitor.withdrawn.send_replace(cause.is_some());
        // The next heartbeat leaves at once.
        if let Some(dir) = self.monitor.replicas.dirs.first() {
            dir.tell_news();
        }
        match cause {
            Some(cause) => {
                let (path, state) = match &cause {
                    Cause::Hung(path) => (path.display(), "is hung"),
                    Cause::BlockedThread(path) => {
                        (path.display(), "has failed and a network thread is blocked")
                    }
                };
                let timeout_ms = u64::try_from(self.monitor.config.disks.hang_timeout.as_millis());
                let timeout_ms = timeout_ms.unwrap_or(u64::MAX);
                // From the metadata: a thread that hangs on the disk may hold the replicas' locks.
                let (image, id) = (self.monitor.metadata.image(), self.monitor.config.node_id);
                let own = image
                    .topics
                    .partitions()
                    .filter(|(_, _, it)| it.replicas.contains(&id));
                let affected =
                    PartitionList::of(own.map(|(topic, index, _)| format!("{}-{index}", topic.name)));
                tracing::error!(
                    event = "log_dir_hung",
                    %path,
                    timeout_ms,
                    "log directory {path} {state}: disk I/O did not complete within {timeout_ms} ms \
                     (log.dir.hang.timeout.ms); this broker requests fencing and rejects clients until the \
                     disk responds; affects {affected}"
                );
            }
            None => tracing::warn!(
                event = "log_dir_responsive",
                "all online log directories are responding; this broker is serving clients again"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replicas::fixture::{Fixture, append};

    // Without `syncfs`, thousands of partitions are synced one after the other.
    #[test]
    fn a_long_round_is_no_hang_while_its_syncs_return() {
        let mut fixture = Fixture::new();
        fixture.topic("t", 1, &[]);
        let partition = fixture.replicas().partition("t", 0).unwrap();
        partition.never_sync();
        let dir = partition.dir().clone();
        let mut watched = Watched::new(dir.log_dir().clone());
        watched.hosted = Some(dir.clone());
        let began = Instant::now();
        let mut tick = || {
            dir.queue.lock().busy_since = Some(began);
            watched.tick();
            watched.stalled_ticks()
        };
        for _ in 0..4 {
            append(&partition, replication::Acks::Leader).unwrap();
            dir.sync_files(std::slice::from_ref(&partition));
            assert_eq!(tick(), 0);
        }
        let deadline = Instant::now() + 3 * testkit::PATIENCE;
        while tick() == 0 {
            assert!(
                Instant::now() < deadline,
                "a round that makes no progress is a hang"
            );
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}
