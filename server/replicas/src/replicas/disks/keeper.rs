//! The thread that watches one entry of `log.dirs`, and carries out the commands of its [`DirOutages`]. Kafka:
//! `LogDirFailureHandler`.
//!
//! Wherever `None` is returned here, the broker stops or has halted.

use std::sync::Arc;
use std::time::Duration;

use broker_cluster::metadata::Loader;
use broker_runtime::clock::steady_ms;
use metadata::Image;
use model::Offset;
use node::directories::{Command, DirOutages, DirSlot as _, Timing, Waiting};
use node::partition_in;
use storage::Disk;
use tokio::sync::oneshot;

use super::returning::Recovered;
use super::slots::Slot;
use super::{Key, mounts};
use crate::replicas::dir::HostedDir;
use crate::replicas::table::Hosted;
use crate::replicas::{DiskMonitor, HostedPartition, Replicas};

/// How often a directory that works is looked at.
const LOOK: Duration = Duration::from_secs(1);
/// How often something is looked at that is waited for.
const SOON: Duration = Duration::from_millis(100);
/// See the module.
pub(super) struct Keeper {
    pub(super) monitor: Arc<DiskMonitor>,
    loader: Loader,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) slot: Arc<Slot>,
    pub(super) outages: DirOutages,
}

impl Keeper {
    pub(super) fn new(
        monitor: Arc<DiskMonitor>,
        loader: Loader,
        disk: Arc<dyn Disk>,
        slot: Arc<Slot>,
    ) -> Keeper {
        let (id, disks) = (monitor.config.node_id, &monitor.config.disks);
        let timing = Timing {
            failure_timeout_ms: millis(disks.failure_timeout),
            retry_backoff_ms: millis(disks.retry_backoff),
        };
        Keeper {
            outages: DirOutages::new(id, timing, steady_ms()),
            monitor,
            loader,
            disk,
            slot,
        }
    }

    pub(super) fn replicas(&self) -> &Arc<Replicas> {
        &self.monitor.replicas
    }

    pub(super) fn pause(&self, time: Duration) -> Option<()> {
        self.replicas().keepers.stop.pause(time)
    }

    /// Has the loader's thread do something, between two changes of the metadata.
    pub(super) fn on_loader<T: Send + 'static>(
        &self,
        work: impl FnOnce(&DiskMonitor) -> T + Send + 'static,
    ) -> Option<T> {
        let (sender, receiver) = oneshot::channel();
        let monitor = self.monitor.clone();
        let done = move |_| drop(sender.send(work(&monitor)));
        self.loader.load(None, vec![Box::new(done)]);
        receiver.blocking_recv().ok()
    }

    /// Returns when the directory has failed and is online again.
    pub(super) fn see_through_one_outage(&mut self) -> Option<()> {
        let (dir, mut members) = (self.slot.dir().cloned(), Vec::new());
        if let Some(dir) = &dir {
            self.outages.online(steady_ms());
            self.watch(dir)?;
            if self.slot.path == self.monitor.config.metadata_log_dir {
                return None;
            }
            dir.log_dir().release();
            let failed_ms = steady_ms();
            members = self.forget(dir)?;
            self.outages
                .failed(failed_ms, dir.id(), members.iter().map(|it| it.key()).collect());
        }
        let mut recovered: Option<Recovered> = None;
        loop {
            let (replicas, image) = (self.replicas().clone(), self.monitor.metadata.image());
            self.outages
                .release_served(|key| replicas.partition_by_id(key.0, key.1).is_some());
            let failed = replicas.failed_dirs();
            let attempt = match replicas
                .with_doubts(|doubts| self.outages.step(steady_ms(), &image, &failed, doubts))
            {
                Command::Wait(pause_ms, waiting) => {
                    self.report(waiting);
                    Ok(self.pause(Duration::from_millis(pause_ms.unsigned_abs()))?)
                }
                Command::Halt => return self.halt(),
                Command::Close => Ok(self.close_logs(dir.as_ref()?, std::mem::take(&mut members))?),
                Command::Reopen => self.reopen().map(|it| recovered = Some(it)),
                Command::Serve => match self.serve(recovered.take()?)? {
                    Ok(()) => return Some(()),
                    failed => failed,
                },
            };
            if let Err(why) = attempt {
                self.retry_later(&why);
            }
        }
    }

    /// Closes every file, so that the disk can be unmounted.
    fn close_logs(&mut self, dir: &Arc<HostedDir>, mut members: Vec<Arc<HostedPartition>>) -> Option<()> {
        dir.end_threads();
        while !dir.log_dir().release() {
            self.pause(SOON)?;
        }
        // A replica may have moved in while the directory failed.
        members.extend(self.forget(dir)?);
        let closed: Vec<_> = members
            .iter()
            .map(|member| (member.key(), close(member)))
            .collect();
        self.outages.closed(&closed);
        dir.forget_members();
        Some(())
    }

    fn halt(&self) -> Option<()> {
        self.monitor.halt.call(format!(
            "log directory {} failed, and the controller did not move the leadership of its partitions \
             within log.dir.failure.timeout.ms",
            self.slot.path.display()
        ));
        None
    }

    fn report(&self, waiting: Waiting) {
        match waiting {
            Waiting::Online | Waiting::Failover => {}
            Waiting::OverdueFailover => self.slot.tell(
                "waiting for the controller to handle the failure; with a metadata.version below 3.7-IV2 it \
                 never does, and only a broker restart brings the directory back online"
                    .to_owned(),
            ),
            Waiting::Probation(pause_ms) => {
                let why = self.slot.dir().and_then(|dir| dir.failure()).unwrap_or("unknown failure");
                let pause = Duration::from_millis(pause_ms.unsigned_abs());
                self.slot.tell(format!("{why}; retrying in {pause:?} (log.dir.retry.backoff.ms)"));
                self.give_up_if_overdue();
            }
            Waiting::Retry => self.give_up_if_overdue(),
            Waiting::Doubts(count) => self.slot.tell(format!(
                "log recovery is complete; waiting for the controller to register that {count} of its replicas \
                 may have lost records (with an Apache Kafka controller, restart this broker)"
            )),
        }
    }

    fn retry_later(&mut self, why: &str) {
        let pause = Duration::from_millis(self.outages.retry_later(steady_ms()).unsigned_abs());
        self.give_up_if_overdue();
        let meanwhile = match self.slot.is_given_up() {
            true => {
                "rebuilding its replicas in the other log directories, for partitions that have a leader on \
                 another broker"
            }
            false => "its replicas stay offline until it is back or log.dir.rebuild.delay.ms expires",
        };
        self.slot
            .tell(format!("{why}; retrying every {pause:?}; {meanwhile}"));
    }

    fn give_up_if_overdue(&self) {
        let delay = self.monitor.running.config().disks.rebuild_delay;
        if !self.outages.is_overdue(steady_ms(), delay.map(millis)) {
            self.slot.hope();
        } else if !self.slot.is_given_up() {
            self.slot.give_up();
            self.replicas().make_lost_anew(&self.monitor.metadata.image());
        }
    }

    /// Returns when it has failed.
    fn watch(&self, dir: &HostedDir) -> Option<()> {
        // Before the look: where it has gone meanwhile, this is the mount point of something else.
        let mut point = mounts::mount_point(&self.slot.path);
        loop {
            dir.look_at_place();
            if dir.is_failed() {
                return Some(());
            }
            if let Some(point) = point.take() {
                let _turn = self.replicas().keepers.noting.lock();
                let (notes, path) = (&self.monitor.config.metadata_log_dir, &self.slot.path);
                if let Err(error) = mounts::note_mount_point(&*self.disk, notes, (path.clone(), point)) {
                    tracing::warn!(
                        "cannot record the mount point of log directory {}: {error}",
                        path.display()
                    );
                }
            }
            self.pause(LOOK)?;
        }
    }

    fn forget(&self, dir: &Arc<HostedDir>) -> Option<Vec<Arc<HostedPartition>>> {
        let dir = dir.clone();
        self.on_loader(move |monitor| monitor.replicas.forget(&dir))
    }
}

fn millis(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

/// Drops a log as it is. Yields up to where others may have counted on it.
fn close(partition: &HostedPartition) -> Option<Offset> {
    let log = partition.take_log()?;
    Some(match partition.counted_early() {
        true => log.log_end_offset(),
        false => log.synced_offset(),
    })
}

impl Replicas {
    /// Takes the partitions of a directory that has failed out of the table. On the loader's thread.
    pub(in crate::replicas) fn forget(&self, dir: &HostedDir) -> Vec<Arc<HostedPartition>> {
        let mut members = dir.members();
        members.retain(|member| {
            let (topic_id, index) = member.key();
            let served = self.partition_by_id(topic_id, index);
            served.is_some_and(|served| Arc::ptr_eq(&served, member))
        });
        self.table.update(|topics| {
            for member in &members {
                let name = member.topic_partition();
                topics.insert(&name.topic, member.topic_id(), name.partition, Hosted::Offline);
            }
        });
        // A hung disk delays closing the logs, and the other directories need the parked tasks' permits.
        for tier in members.iter().filter_map(|member| member.tier.get()) {
            tier.release();
        }
        // Their fetchers let go of them.
        self.revisit(members.iter().map(|member| member.key()));
        members
    }

    /// Decides again whether the offline replicas can be hosted.
    pub(in crate::replicas) fn revisit_offline(&self) {
        self.revisit(self.offline());
    }

    /// Has the replicas of directories that are gone for good made anew where they may be, and tells of the others.
    pub(super) fn make_lost_anew(&self, image: &Image) {
        let offline = self.offline();
        let is_stranded = |key: &&Key| {
            partition_in(image, **key).is_some_and(|it| it.leader.is_none() && self.has_lost_dir(it))
        };
        let stranded: Vec<&Key> = offline.iter().filter(is_stranded).collect();
        if let Some((topic_id, index)) = stranded.first().copied()
            && let Some(topic) = image.topics.by_id(*topic_id)
        {
            tracing::error!(
                "{} partition(s), such as {topic}-{index}, stay offline: their log directory on this broker \
                 is lost and they have no leader; restore the disk or another replica, or discard their \
                 records and recreate them empty with `gracchus config set --topic {topic} \
                 unclean.leader.election.enable=true`",
                stranded.len(),
                topic = topic.name
            );
        }
        self.revisit(offline);
    }
}
