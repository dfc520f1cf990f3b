//! The thread that sees one entry of `log.dirs` through its outages: it watches, takes out, waits, and tries again.
//!
//! Wherever `None` is returned here, the broker stops or has halted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker_cluster::metadata::Loader;
use metadata::Image;
use metadata::image::Partition;
use model::{Offset, Uuid};
use storage::Disk;
use tokio::sync::oneshot;

use super::doubts::partition_in;
use super::slots::Slot;
use super::{Key, mounts};
use crate::replicas::dir::HostedDir;
use crate::replicas::table::Hosted;
use crate::replicas::{DiskMonitor, HostedPartition, Replicas};

/// How often a directory that works is looked at.
const LOOK: Duration = Duration::from_secs(1);
/// How often something is looked at that is waited for.
pub(super) const SOON: Duration = Duration::from_millis(100);
/// A directory that has worked for so long is forgiven its earlier failures.
const STEADY: Duration = Duration::from_secs(60 * 60);
/// The longest that one which fails again and again is left alone, and the longest between two attempts, in back-offs.
const PROBATION_MAX: u32 = 256;
const RETRY_MAX: u32 = 8;

/// See the module.
pub(super) struct Keeper {
    pub(super) monitor: Arc<DiskMonitor>,
    loader: Loader,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) slot: Arc<Slot>,
    /// Up to where each replica had counted when the directory failed last.
    pub(super) counted: BTreeMap<Key, Offset>,
    /// Failures that came soon after each other.
    flaps: u32,
}

/// For how long a directory is left alone after a failure: four times as long for each that came shortly before.
fn probation(backoff: Duration, flaps: u32) -> Duration {
    backoff.saturating_mul(4_u32.saturating_pow(flaps).min(PROBATION_MAX))
}

impl Keeper {
    pub(super) fn new(
        monitor: Arc<DiskMonitor>,
        loader: Loader,
        disk: Arc<dyn Disk>,
        slot: Arc<Slot>,
    ) -> Keeper {
        Keeper {
            monitor,
            loader,
            disk,
            slot,
            counted: BTreeMap::new(),
            flaps: 0,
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

    /// Returns when the directory has failed and is back.
    pub(super) fn see_through_one_outage(&mut self) -> Option<()> {
        let Some(dir) = self.slot.dir().cloned() else {
            return self.bring_back(Instant::now(), Duration::ZERO);
        };
        let began = Instant::now();
        self.watch(&dir)?;
        let failed_at = Instant::now();
        if self.slot.path == self.monitor.config.metadata_log_dir {
            return None;
        }
        self.take_out(&dir, failed_at)?;
        if failed_at - began > STEADY {
            self.flaps = 0;
        }
        let pause = probation(self.monitor.config.disks.retry_backoff, self.flaps);
        self.flaps = self.flaps.saturating_add(1);
        let why = dir.failure().unwrap_or("unknown failure");
        self.slot
            .tell(format!("{why}; retrying in {pause:?} (log.dir.retry.backoff.ms)"));
        self.bring_back(failed_at, pause)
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

    /// Lets go of all that is open in a directory, so that its disk can be unmounted, and returns when the controller has
    /// acted on the failure: a log that is opened anew never leads in an epoch in which it has written (M11).
    fn take_out(&mut self, dir: &Arc<HostedDir>, failed_at: Instant) -> Option<()> {
        dir.log_dir().release();
        let mut members = self.forget(dir)?;
        let keys_of = |all: &[Arc<HostedPartition>]| -> Vec<Key> { all.iter().map(|it| it.key()).collect() };
        let (keys, timeout) = (keys_of(&members), self.monitor.config.disks.failure_timeout);
        while !self.is_known(dir.id(), &keys) && failed_at.elapsed() < timeout {
            self.pause(SOON)?;
        }
        self.halt_if_leading(&keys)?;
        dir.end_threads();
        while !dir.log_dir().release() {
            self.pause(SOON)?;
        }
        // One may have moved in while the directory failed.
        members.extend(self.forget(dir)?);
        let keys = keys_of(&members);
        let counted = members
            .iter()
            .filter_map(|member| Some((member.key(), close(member)?)));
        self.counted = counted.collect();
        dir.forget_members();
        while !self.is_known(dir.id(), &keys) {
            self.slot.tell(
                "waiting for the controller to handle the failure; with a metadata.version below 3.7-IV2 it \
                 never does, and only a broker restart brings the directory back online"
                    .to_owned(),
            );
            self.pause(LOOK)?;
        }
        self.replicas()
            .note_last_use(&self.monitor.metadata.image(), &keys);
        Some(())
    }

    fn forget(&self, dir: &Arc<HostedDir>) -> Option<Vec<Arc<HostedPartition>>> {
        let dir = dir.clone();
        self.on_loader(move |monitor| monitor.replicas.forget(&dir))
    }

    /// Whether the metadata counts neither on a directory nor on the replicas that were in it.
    fn is_known(&self, id: Uuid, keys: &[Key]) -> bool {
        let (image, node) = (self.monitor.metadata.image(), self.monitor.config.node_id);
        let registered = image.cluster.broker(node).map(|broker| &broker.log_dirs);
        let is_in_sync = |it: &Partition| it.leader.is_some() && it.isr.contains(&node);
        registered.is_some_and(|dirs| !dirs.is_empty() && !dirs.contains(&id))
            && !any_of(&image, keys, is_in_sync)
    }

    /// Others could lead what this broker cannot serve, and the controller does not have them: it does when the broker is
    /// gone.
    fn halt_if_leading(&self, keys: &[Key]) -> Option<()> {
        let node = self.monitor.config.node_id;
        let is_held_up = |it: &Partition| it.leader == Some(node) && it.isr.len() > 1;
        if !any_of(&self.monitor.metadata.image(), keys, is_held_up) {
            return Some(());
        }
        self.monitor.halt.call(format!(
            "log directory {} failed, and the controller did not move the leadership of its partitions \
             within log.dir.failure.timeout.ms",
            self.slot.path.display()
        ));
        None
    }

    /// Tries again and again, first after a pause.
    fn bring_back(&self, failed_at: Instant, mut pause: Duration) -> Option<()> {
        let backoff = self.monitor.config.disks.retry_backoff;
        loop {
            let began = Instant::now();
            while began.elapsed() < pause {
                self.give_up_in_time(failed_at);
                self.pause(pause.saturating_sub(began.elapsed()).min(LOOK))?;
            }
            let Err(why) = self.try_return()? else {
                return Some(());
            };
            pause = pause
                .saturating_mul(2)
                .clamp(backoff, backoff.saturating_mul(RETRY_MAX));
            self.give_up_in_time(failed_at);
            let meanwhile = match self.slot.is_given_up() {
                true => {
                    "rebuilding its replicas in the other log directories, for partitions that have a leader \
                     on another broker"
                }
                false => "its replicas stay offline until it is back or log.dir.rebuild.delay.ms expires",
            };
            self.slot
                .tell(format!("{why}; retrying every {pause:?}; {meanwhile}"));
        }
    }

    fn give_up_in_time(&self, failed_at: Instant) {
        let delay = self.monitor.running.config().disks.rebuild_delay;
        if delay.is_none_or(|delay| failed_at.elapsed() < delay) {
            self.slot.hope();
        } else if !self.slot.is_given_up() {
            self.slot.give_up();
            self.replicas().make_lost_anew(&self.monitor.metadata.image());
        }
    }
}

fn any_of(image: &Image, keys: &[Key], is_so: impl Fn(&Partition) -> bool) -> bool {
    keys.iter().filter_map(|key| partition_in(image, *key)).any(is_so)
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
    fn forget(&self, dir: &HostedDir) -> Vec<Arc<HostedPartition>> {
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
        // Their fetchers let go of them.
        self.revisit(members.iter().map(|member| member.key()));
        members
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_flaps_is_left_alone_ever_longer() {
        let pauses =
            [0, 1, 2, 3, 4, 5, u32::MAX].map(|flaps| probation(Duration::from_secs(5), flaps).as_secs());
        assert_eq!(pauses, [5, 20, 80, 320, 1280, 1280, 1280]);
    }
}
