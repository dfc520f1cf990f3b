//! The log directories of a simulated broker, and the replicas in them: opening, creating, deleting and closing.

mod compaction;
mod failures;
mod moves;
mod syncing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::Image;
use metadata::image::Topic;
use model::{BrokerEpoch, BrokerId, CLUSTER_METADATA, Offset, TopicPartition, Uuid};
use node::PartitionKey;
use node::checkpoints::{Checkpoint, Checkpointed, finish_deletion};
use node::directories::{DirSlot as _, Doubts, Placement, superseded};
use node::early_mark::EarlyMark;
use node::kept::OpenedDir;
use node::recovery::{Fate, Recovery, expected_replica, sync_before_recovery};
use node::sequences::RefusedBatches;
use planted::Plant;
use replication::{Durability, Replica, Woken};
use storage::{
    Cleaning, FolderKind, JournalContent, JournalKey, Log, LogDir, OffsetMap, PartitionFolder, Random,
    Replayed, Shutdown, SimDisk,
};

pub(super) use self::failures::Progress;
use self::failures::Slot;
use self::moves::Move;
use self::syncing::Dir;
use crate::cluster::setup::{Config, one_of};
use crate::cluster::witness::JoinCheck;
use crate::records::log_time;
use crate::report::Moment;
use crate::violation::{Halt, halt};

/// The path of the log directory on each disk.
pub(crate) const DIR: &str = "/data";

/// Delayed requests that can complete, by their tickets.
type Wakes = Vec<Woken<u64, u64>>;

type Partitions = BTreeMap<TopicPartition, Hosted>;

/// A replica that is online.
pub(crate) struct Hosted {
    pub(crate) replica: Replica<u64, u64>,
    pub(crate) key: PartitionKey,
    /// The index of its directory.
    slot: usize,
    durability: Durability,
    early: EarlyMark,
    /// A move of this log was announced.
    pub(super) is_moved_log: bool,
    pub(super) refused: RefusedBatches,
    pub(super) joins: JoinCheck,
}

impl Hosted {
    fn new(log: Log, topic_id: Uuid, slot: usize, high_watermark: Offset) -> Hosted {
        Hosted {
            key: (topic_id, log.topic_partition().partition),
            slot,
            durability: Durability::Fsync,
            early: EarlyMark::of(&log),
            is_moved_log: false,
            refused: RefusedBatches::default(),
            joins: JoinCheck::default(),
            replica: Replica::new(log, Durability::Fsync, high_watermark),
        }
    }

    pub(crate) fn journal_key(&self) -> JournalKey {
        JournalKey {
            topic_id: self.key.0,
            topic_partition: self.replica.log().topic_partition().clone(),
        }
    }
}

/// See the module.
pub(crate) struct Logs {
    broker: BrokerId,
    config: Config,
    /// An Apache Kafka broker reports what is in its page cache, whatever the topic says.
    counts_cache: bool,
    pub(super) slots: Vec<Slot>,
    pub(crate) partitions: Partitions,
    /// The replicas that are offline, with the directory that held them.
    offline: BTreeMap<PartitionKey, Uuid>,
    pub(super) doubts: Doubts,
    pub(super) entropy: Random,
    cleaning: Option<(PartitionKey, Cleaning)>,
    moving: Option<Move>,
    /// The next four gather here until the node takes them.
    pub(super) woken: Wakes,
    pub(super) synced: Vec<PartitionKey>,
    pub(super) happened: Vec<Moment>,
    pub(super) failure: Option<Halt>,
}

fn find(partitions: &mut Partitions, key: PartitionKey) -> Option<&mut Hosted> {
    partitions.values_mut().find(|hosted| hosted.key == key)
}

impl Logs {
    /// Locks the directories, and formats new ones.
    pub(super) fn lock(
        broker: BrokerId,
        disks: &[SimDisk],
        (config, counts_cache): (&Config, bool),
        mut entropy: Random,
        now_ms: i64,
    ) -> Result<Logs, Halt> {
        let mut slots = Vec::new();
        for (index, disk) in disks.iter().enumerate() {
            slots.push(Slot::new(
                broker,
                Dir::lock(disk, (broker, index), &mut entropy)?,
                now_ms,
            ));
        }
        Ok(Logs {
            broker,
            config: config.clone(),
            counts_cache,
            slots,
            partitions: BTreeMap::new(),
            offline: BTreeMap::new(),
            doubts: Doubts::new(broker),
            entropy,
            cleaning: None,
            moving: None,
            woken: Vec::new(),
            synced: Vec::new(),
            happened: Vec::new(),
            failure: None,
        })
    }

    pub(super) fn get(&self, key: PartitionKey) -> Option<&Hosted> {
        self.partitions.values().find(|hosted| hosted.key == key)
    }

    /// Calls `act` with a replica, if it is online.
    pub(super) fn with<T>(
        &mut self,
        key: PartitionKey,
        act: impl FnOnce(&mut Hosted, &mut Wakes) -> T,
    ) -> Option<T> {
        Some(act(find(&mut self.partitions, key)?, &mut self.woken))
    }

    /// The directories that are online.
    pub(super) fn dirs(&self) -> impl Iterator<Item = (usize, &OpenedDir)> {
        let slots = self.slots.iter().enumerate();
        slots.filter_map(|(index, slot)| Some((index, &slot.dir.as_ref()?.opened)))
    }

    fn log_dir(&self, slot: usize) -> Result<Arc<LogDir>, Halt> {
        let found = self.dirs().find(|(index, _)| *index == slot);
        Ok(found
            .ok_or_else(|| halt("the directory is offline"))?
            .1
            .log_dir
            .clone())
    }

    /// Opens the logs that the metadata assigns to this broker.
    pub(super) fn open(&mut self, image: &Image, now_ms: i64) -> Result<(), Halt> {
        self.settle_moves(image)?;
        for (slot, opened) in self
            .dirs()
            .map(|(slot, it)| (slot, it.clone()))
            .collect::<Vec<_>>()
        {
            let found = self.recover(slot, &opened, opened.last_shutdown.shutdown, image, now_ms)?;
            self.partitions.extend(found);
            self.checkpointed(slot)?.checkpoint_recovered().map_err(halt)?;
        }
        Ok(())
    }

    fn recover(
        &mut self,
        slot: usize,
        opened: &OpenedDir,
        shutdown: Shutdown,
        image: &Image,
        now_ms: i64,
    ) -> Result<Partitions, Halt> {
        let (dir, online): (_, Vec<_>) = (&*opened.log_dir, self.dirs().map(|(_, it)| it.clone()).collect());
        let hosted = self.partitions.keys().cloned().collect();
        let is_one_away = self
            .slots
            .iter()
            .enumerate()
            .any(|(index, it)| index != slot && it.dir.is_none());
        let elsewhere = superseded(
            opened,
            (&online, is_one_away),
            image,
            self.broker,
            hosted,
            &self.misplaced(image),
        )
        .map_err(halt)?;
        let (disk, checkpoints) = (&**dir.disk(), dir.checkpoints().map_err(halt)?);
        let journal = JournalContent::read(disk, dir.path()).map_err(halt)?;
        if let Some(damage) = journal.damage().first() {
            return Err(Halt(format!("a journal that nothing happened to: {damage}")));
        }
        let folders = dir.partition_folders().map_err(halt)?;
        let recovery = Recovery {
            image: None,
            dir,
            checkpoints: &checkpoints,
            journal: &journal,
            shutdown,
            // Half of the starts sync file by file, as on an old kernel.
            is_synced: now_ms % 2 == 0 && sync_before_recovery(dir, &folders).unwrap_or(false),
            whole_bytes: one_of(&mut self.entropy, [0, 10_000, 1 << 30]),
            now_ms: log_time(now_ms),
        };
        let mut found = Partitions::new();
        for folder in folders {
            let key = expected_replica(image, self.broker, &folder.topic_partition, &elsewhere);
            match (recovery.fate(&folder, key.as_ref()).map_err(halt)?, key) {
                (Fate::Open, Some(key)) => {
                    let hosted = self.open_log(&recovery, slot, (&folder, &key), image)?;
                    found.insert(key.topic_partition, hosted);
                }
                (Fate::Remove, _) => dir.remove_folder(&folder.path).map_err(halt)?,
                (Fate::Unassigned | Fate::OtherTopic, _) => drop(
                    dir.retire_folder(&folder.path, FolderKind::Stray, self.unique())
                        .map_err(halt)?,
                ),
                (Fate::Unidentified(why), _) => return Err(Halt(why)),
                (Fate::Open | Fate::Skip | Fate::Stray, _) => {}
            }
        }
        let finished = journal.finish(disk, dir.path(), &BTreeSet::new(), Replayed::Whole);
        finished.map_err(halt)?;
        let ends = found
            .iter()
            .map(|(tp, hosted)| (tp.clone(), hosted.replica.log().log_end_offset()));
        dir.lower_checkpoints(&ends.collect()).map_err(halt)?;
        Ok(found)
    }

    /// What the server would report as lost records is a violation, unless the configuration allows the loss.
    fn open_log(
        &self,
        recovery: &Recovery<'_>,
        slot: usize,
        (folder, key): (&PartitionFolder, &JournalKey),
        image: &Image,
    ) -> Result<Hosted, Halt> {
        let (tp, mut fault) = (&key.topic_partition, None);
        let (config, durability) = (self.config.log_of(image, tp), self.durability(image, &tp.topic));
        let log = recovery.open(folder, key, config, durability, |_, report| {
            // The simulated disk tears writes, and corrupts nothing.
            let misjudged = report
                .damaged_at
                .map(|at| format!("the torn batch at {at} was taken for corrupt"));
            fault = report
                .journal_fault
                .clone()
                .or(misjudged)
                .map(|fault| format!("{tp}: {fault}"));
        });
        let (log, high_watermark) = (log.map_err(halt)?, recovery.high_watermark(tp));
        let is_short = log.log_end_offset() < high_watermark;
        let hosted = Hosted::new(log, key.topic_id, slot, high_watermark);
        if is_short && !(self.counts_cache || hosted.early.is_present() || self.config.may_lose()) {
            return Err(Halt(format!("{tp} lost committed records")));
        }
        fault.map_or(Ok(hosted), |fault| Err(Halt(fault)))
    }

    fn durability(&self, image: &Image, topic: &str) -> Durability {
        let set = image.configs.topic(topic).get("durability");
        match self.counts_cache || set.is_some_and(|value| &**value == "pagecache") {
            true => Durability::PageCache,
            false => Durability::Fsync,
        }
    }

    fn unique(&mut self) -> Uuid {
        let (high, low) = (self.entropy.bits(), self.entropy.bits());
        Uuid((u128::from(high) << 64 | u128::from(low)).to_be_bytes())
    }

    /// Creates a replica unless it exists or has to stay offline, and applies its topic's `durability`.
    pub(super) fn host(&mut self, image: &Image, topic: &Topic, index: i32, now_ms: i64) -> Result<(), Halt> {
        let (key, tp) = ((topic.id, index), TopicPartition::new(topic.name.clone(), index));
        if self.get(key).is_none()
            && let Some(slot) = self.slot_for(image, key)
        {
            let log = self.checkpointed(slot)?.create_log(
                &tp,
                topic.id,
                self.config.log_of(image, &tp),
                log_time(now_ms),
            );
            self.partitions
                .insert(tp, Hosted::new(log.map_err(halt)?, topic.id, slot, Offset::ZERO));
            self.offline.remove(&key);
        }
        let mut durability = self.durability(image, &topic.name);
        let Some(hosted) = find(&mut self.partitions, key) else {
            return Ok(());
        };
        if self.config.tiered.is_some() {
            let config = self.config.log_of(image, hosted.replica.log().topic_partition());
            hosted.replica.set_log_config(config);
        }
        if !self.counts_cache {
            hosted.early.permit(durability).map_err(halt)?;
        }
        if Plant::CountTheCache.is_planted() {
            durability = Durability::PageCache;
        }
        if std::mem::replace(&mut hosted.durability, durability) != durability {
            hosted.replica.set_durability(durability, &mut self.woken);
        }
        Ok(())
    }

    /// The directory for a new log.
    fn slot_for(&mut self, image: &Image, key: PartitionKey) -> Option<usize> {
        let placement = self.doubts.place(image, key, &self.slots, || false);
        self.happened
            .extend((placement == Placement::Rebuild).then_some(Moment::Rebuilt));
        let members = |slot: &usize| self.partitions.values().filter(|it| it.slot == *slot).count();
        match placement {
            Placement::Wait => None,
            _ if self.offline.contains_key(&key) && placement.keeps_offline() => None,
            Placement::Any | Placement::Rebuild => self.dirs().map(|(slot, _)| slot).min_by_key(members),
            Placement::In(id) => self
                .dirs()
                .find(|(_, dir)| dir.directory_id == id)
                .map(|(slot, _)| slot),
        }
    }

    /// Deletes the replicas that `is_gone` selects, and returns them.
    pub(super) fn delete(
        &mut self,
        is_gone: impl Fn(PartitionKey) -> bool,
    ) -> Result<Vec<PartitionKey>, Halt> {
        self.offline.retain(|key, _| !is_gone(*key));
        let gone: Vec<_> = self
            .partitions
            .extract_if(.., |_, hosted| is_gone(hosted.key))
            .collect();
        let keys = gone.iter().map(|(_, hosted)| hosted.key).collect();
        for (tp, hosted) in gone {
            let (dir, slot, key) = (self.log_dir(hosted.slot)?, hosted.slot, hosted.journal_key());
            self.forget(hosted.key);
            drop(hosted.replica.into_log(&mut self.woken));
            let renamed = dir.rename_folder(&dir.partition_path(&tp), FolderKind::Deleted, self.unique());
            renamed.map_err(halt)?;
            finish_deletion(&dir, || self.void_in_journal(slot, &key)).map_err(halt)?;
        }
        Ok(keys)
    }

    /// Drops the background work on a log that is closed.
    fn forget(&mut self, key: PartitionKey) {
        self.cleaning.take_if(|(cleaned, _)| *cleaned == key);
        self.moving.take_if(|moving| moving.key == key);
        self.drop_snapshots(key);
    }

    /// The replicas with an [`EarlyMark`].
    pub(super) fn marked(&self) -> Vec<PartitionKey> {
        let marked = self
            .partitions
            .values()
            .filter(|hosted| hosted.early.is_present());
        marked.map(|hosted| hosted.key).collect()
    }

    /// Flushes and checkpoints some of the time, and removes early marks.
    pub(super) fn upkeep(&mut self) -> Result<(), Halt> {
        for hosted in self.partitions.values_mut() {
            hosted.early.check(&hosted.replica);
            hosted.early.remove_if_unneeded().map_err(halt)?;
            hosted.replica.close_file();
        }
        for slot in self.dirs().map(|(slot, _)| slot).collect::<Vec<_>>() {
            match self.entropy.below(3) {
                0 => self.checkpoint(slot)?,
                1 => self.flush_soon(slot),
                _ => self.log_dir(slot)?.write_buffers().write_all().map_err(halt)?,
            }
        }
        Ok(())
    }

    fn checkpoint(&mut self, slot: usize) -> Result<(), Halt> {
        let members = self.partitions.values_mut().filter(|it| it.slot == slot);
        let staged = members
            .filter_map(|it| it.replica.staged_resume_point())
            .collect();
        self.checkpointed(slot)?
            .write_recovery_points(staged)
            .map_err(halt)?;
        let members = self.partitions.values_mut().filter(|it| it.slot == slot);
        members.for_each(|it| it.replica.take_resume_point());
        self.write_checkpoints(slot)
    }

    fn checkpointed(&self, slot: usize) -> Result<DirReplicas<'_>, Halt> {
        Ok(DirReplicas {
            dir: self.log_dir(slot)?,
            slot,
            partitions: &self.partitions,
        })
    }

    fn write_checkpoints(&self, slot: usize) -> Result<(), Halt> {
        let dir = self.checkpointed(slot)?;
        Checkpoint::ALL
            .into_iter()
            .try_for_each(|it| dir.checkpoint(it))
            .map_err(halt)
    }

    /// Writes the checkpoints of every directory.
    pub(super) fn checkpoint_all(&self) -> Result<(), Halt> {
        self.dirs().try_for_each(|(slot, _)| self.write_checkpoints(slot))
    }

    /// Applies retention.
    pub(super) fn delete_old_segments(&mut self, now_ms: i64) -> Result<(), Halt> {
        // The witness has not read the log of a recovering leader yet.
        for Hosted { replica, .. } in self
            .partitions
            .values_mut()
            .filter(|it| !it.replica.is_recovering())
        {
            replica
                .delete_old_segments(log_time(now_ms), &mut self.woken)
                .map_err(halt)?;
            if let Some(deleted) = replica.take_deleted(log_time(now_ms)) {
                deleted.remove().map_err(halt)?;
            }
        }
        Ok(())
    }

    /// Shuts the directories down cleanly.
    pub(super) fn close(mut self, epoch: BrokerEpoch) -> Result<(), Halt> {
        for (slot, dir) in self
            .dirs()
            .map(|(slot, it)| (slot, it.log_dir.clone()))
            .collect::<Vec<_>>()
        {
            let closing = self.checkpointed(slot)?.begin_close().map_err(halt)?;
            let mut ends = OffsetMap::new();
            for (tp, hosted) in self.partitions.extract_if(.., |_, hosted| hosted.slot == slot) {
                let log = hosted.replica.into_log(&mut Vec::new());
                ends.insert(tp, log.before_cut(log.log_end_offset()));
                log.close().map_err(halt)?;
            }
            closing.finish(&dir, ends, epoch).map_err(halt)?;
        }
        Ok(())
    }

    /// Whether every directory is online.
    pub(crate) fn is_online(&self) -> bool {
        self.slots.iter().all(|slot| slot.is_online())
    }

    /// A live folder that holds no replica, if there is one.
    pub(crate) fn left_over(&self) -> Result<Option<TopicPartition>, Halt> {
        for (slot, dir) in self.dirs() {
            let folders = dir.log_dir.partition_folders().map_err(halt)?.into_iter();
            let mut live = folders
                .filter(|it| it.kind == FolderKind::Live)
                .map(|it| it.topic_partition);
            let is_hosted = |tp: &TopicPartition| self.partitions.get(tp).is_some_and(|it| it.slot == slot);
            if let Some(left) = live.find(|tp| &*tp.topic != CLUSTER_METADATA && !is_hosted(tp)) {
                return Ok(Some(left));
            }
        }
        Ok(None)
    }
}

/// The replicas of one directory.
struct DirReplicas<'a> {
    dir: Arc<LogDir>,
    slot: usize,
    partitions: &'a Partitions,
}

impl Checkpointed for DirReplicas<'_> {
    fn dir(&self) -> &LogDir {
        &self.dir
    }

    fn offsets(&self, checkpoint: Checkpoint) -> OffsetMap {
        let members = self.partitions.iter().filter(|(_, it)| it.slot == self.slot);
        members
            .filter_map(|(tp, it)| Some((tp.clone(), checkpoint.offset_of(&it.replica)?)))
            .collect()
    }

    fn hosts(&self, partition: &TopicPartition) -> bool {
        self.partitions
            .get(partition)
            .is_some_and(|it| it.slot == self.slot)
    }
}
