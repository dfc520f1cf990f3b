//! Drives [`node::directories`]: a log directory fails while its broker runs, and returns intact or as an empty disk.

use metadata::Image;
use metadata::image::Partition;
use model::{BrokerEpoch, BrokerId, Offset, Uuid};
use node::directories::{
    Command, DirOutages, DirSlot, Found, Timing, assigned_dir, begin_serving, has_lost_dir, is_adopted,
    is_recreated, note_losses,
};
use node::{PartitionKey, partition_in};
use storage::{Shutdown, SimDisk};

use super::syncing::Dir;
use super::{DirReplicas, Logs, Partitions};
use crate::report::Moment;
use crate::violation::{Halt, halt};

const TIMING: Timing = Timing {
    failure_timeout_ms: 4_000,
    retry_backoff_ms: 100,
};

/// An entry of `log.dirs`.
pub(in super::super) struct Slot {
    pub(super) dir: Option<Dir>,
    ids: Vec<Uuid>,
    outages: DirOutages,
    /// `log.dir.rebuild.delay.ms`, and whether it has passed.
    rebuild_delay_ms: Option<i64>,
    is_given_up: bool,
    /// The replicas that it held when it failed, and how far they had reported records.
    closed: Vec<(PartitionKey, Option<Offset>)>,
    /// The disk that was mounted since.
    mounted: Option<SimDisk>,
    recovered: Option<(Dir, Partitions)>,
}

impl Slot {
    pub(super) fn new(broker: BrokerId, dir: Dir, now_ms: i64) -> Slot {
        let mut outages = DirOutages::new(broker, TIMING, now_ms);
        outages.online(now_ms);
        Slot {
            ids: vec![dir.opened.directory_id],
            dir: Some(dir),
            outages,
            rebuild_delay_ms: None,
            is_given_up: false,
            closed: Vec::new(),
            mounted: None,
            recovered: None,
        }
    }
}

impl DirSlot for Slot {
    fn ids(&self) -> impl Iterator<Item = Uuid> {
        self.ids.iter().copied()
    }

    fn is_online(&self) -> bool {
        self.dir.is_some()
    }

    fn is_given_up(&self) -> bool {
        self.is_given_up
    }
}

/// The result of [`Logs::step_outage`].
pub(in super::super) enum Progress {
    /// Call it again in so many milliseconds.
    Wait(i64),
    /// The directory is online or given up, so that offline replicas may be hosted.
    Changed,
    /// The broker has to exit.
    Exit,
}

impl Logs {
    /// A directory fails. Returns its replicas.
    pub(in super::super) fn fail(
        &mut self,
        index: usize,
        rebuild_delay_ms: Option<i64>,
        now_ms: i64,
    ) -> Vec<PartitionKey> {
        self.moving = None;
        let Some(slot) = self.slots.get_mut(index) else {
            return Vec::new();
        };
        let Some(Dir { opened, .. }) = slot.dir.take() else {
            return Vec::new();
        };
        opened.log_dir.release();
        slot.closed.clear();
        for (_, mut hosted) in self.partitions.extract_if(.., |_, hosted| hosted.slot == index) {
            slot.closed
                .push((hosted.key, Some(hosted.replica.log().synced_offset())));
            hosted.replica.go_offline(&mut self.woken);
            self.offline.insert(hosted.key, opened.directory_id);
        }
        let keys: Vec<PartitionKey> = slot.closed.iter().map(|(key, _)| *key).collect();
        slot.outages.failed(now_ms, opened.directory_id, keys.clone());
        slot.rebuild_delay_ms = rebuild_delay_ms;
        keys.iter().for_each(|key| self.forget(*key));
        keys
    }

    /// A disk is mounted in place of a failed one.
    pub(crate) fn mount(&mut self, index: usize, disk: SimDisk) {
        if let Some(slot) = self.slots.get_mut(index) {
            slot.mounted = Some(disk);
        }
    }

    /// Carries out the commands of an outage until there is something to wait for.
    pub(in super::super) fn step_outage(
        &mut self,
        index: usize,
        image: &Image,
        epoch: Option<BrokerEpoch>,
        now_ms: i64,
    ) -> Result<Option<Progress>, Halt> {
        let failed = node::directories::failed(&self.slots);
        while let Some(slot) = self.slots.get_mut(index).filter(|slot| !slot.is_online()) {
            slot.outages
                .release_served(|key| self.partitions.values().any(|it| it.key == key));
            let is_overdue = slot.outages.is_overdue(now_ms, slot.rebuild_delay_ms);
            if !std::mem::replace(&mut slot.is_given_up, is_overdue) && is_overdue {
                return Ok(Some(Progress::Changed));
            }
            match slot.outages.step(now_ms, image, &failed, &mut self.doubts) {
                Command::Wait(pause_ms, _) => return Ok(Some(Progress::Wait(pause_ms))),
                Command::Halt => return Ok(Some(Progress::Exit)),
                Command::Close => slot.outages.closed(&slot.closed),
                Command::Reopen => match slot.mounted.take() {
                    Some(disk) => self.reopen(index, &disk, image, now_ms)?,
                    None => drop(slot.outages.retry_later(now_ms)),
                },
                Command::Serve => {
                    return self
                        .serve(index, image, epoch, now_ms)
                        .map(|()| Some(Progress::Changed));
                }
            }
        }
        Ok(None)
    }

    fn reopen(&mut self, index: usize, disk: &SimDisk, image: &Image, now_ms: i64) -> Result<(), Halt> {
        let dir = Dir::lock(disk, (self.broker, index), &mut self.entropy)?;
        let logs = self.recover(index, &dir.opened, Shutdown::Unclean, image, now_ms)?;
        let Some(slot) = self.slots.get_mut(index) else {
            return Ok(());
        };
        let losses = slot.outages.recovered(image, dir.opened.directory_id, |key| {
            match logs.values().find(|hosted| hosted.key == key) {
                Some(hosted) => Found::Log(hosted.replica.log().log_end_offset()),
                None if self.partitions.values().any(|hosted| hosted.key == key) => Found::Elsewhere,
                None => Found::Missing,
            }
        });
        // A disk that was only away has everything, except for replicas that were reassigned away and back.
        let is_short = |key| logs.values().any(|hosted| hosted.key == key);
        if let Some(loss) = losses
            .iter()
            .flatten()
            .find(|loss| loss.ends.is_some() && is_short(loss.key))
        {
            return Err(Halt(format!(
                "a directory has returned with a shorter log: {loss:?}"
            )));
        }
        let recovered = DirReplicas {
            dir: dir.opened.log_dir.clone(),
            slot: index,
            partitions: &logs,
        };
        note_losses(&recovered, &losses.unwrap_or_default()).map_err(halt)?;
        (slot.recovered, slot.is_given_up) = (Some((dir, logs)), false);
        Ok(())
    }

    fn serve(
        &mut self,
        index: usize,
        image: &Image,
        epoch: Option<BrokerEpoch>,
        now_ms: i64,
    ) -> Result<(), Halt> {
        let Some(slot) = self.slots.get_mut(index) else {
            return Ok(());
        };
        let Some((dir, logs)) = slot.recovered.take() else {
            return Ok(());
        };
        let (id, log_dir) = (dir.opened.directory_id, dir.opened.log_dir.clone());
        begin_serving(&log_dir, epoch).map_err(halt)?;
        slot.ids.push(id);
        slot.dir = Some(dir);
        slot.outages.online(now_ms);
        let broker = self.broker;
        self.offline
            .retain(|key, _| !is_recreated(image, broker, *key, id));
        for (tp, hosted) in logs {
            if is_adopted(image, broker, hosted.key, || self.partitions.contains_key(&tp)) {
                self.offline.remove(&hosted.key);
                self.partitions.insert(tp, hosted);
            } else {
                let retired = log_dir.retire_folder(
                    &log_dir.partition_path(&tp),
                    storage::FolderKind::Deleted,
                    self.unique(),
                );
                retired.map_err(halt)?;
            }
        }
        self.happened.push(Moment::Returned);
        Ok(())
    }

    pub(in super::super) fn open_doubts(&mut self, image: &Image) -> Vec<PartitionKey> {
        let is_served = |key| self.partitions.values().any(|it| it.key == key);
        self.doubts.open(image, is_served)
    }

    /// The replicas that are not where the metadata has them, with the directory to report.
    pub(in super::super) fn misplaced(&self, image: &Image) -> Vec<(PartitionKey, Uuid)> {
        let online = self.partitions.values().filter_map(|hosted| {
            let announced = self
                .moving
                .as_ref()
                .filter(|it| it.key == hosted.key && it.is_announced);
            let slot = announced.map_or(hosted.slot, |moving| moving.target);
            Some((hosted.key, *self.slots.get(slot)?.ids.last()?))
        });
        let all = online.chain(self.offline.iter().map(|(key, id)| (*key, *id)));
        let recorded = |key| partition_in(image, key)?.directory_of(self.broker);
        all.filter(|(key, id)| recorded(*key).is_some_and(|recorded| recorded != *id))
            .collect()
    }

    /// Whether the metadata has a replica in a directory that is gone for good.
    pub(crate) fn has_lost_dir(&self, partition: &Partition) -> bool {
        has_lost_dir(&self.slots, partition, self.broker)
    }

    /// Whether the directory of a replica is offline or lost.
    pub(crate) fn lacks_dir(&self, key: PartitionKey, partition: &Partition) -> bool {
        let is_online = |id| self.dirs().any(|(_, dir)| dir.directory_id == id);
        self.offline.contains_key(&key)
            || assigned_dir(partition, self.broker).is_some_and(|id| !is_online(id))
    }
}
