//! The logs of one directory: what `server/replicas/src/replicas` does with threads, done by calls.
//!
//! A sync begins and ends in two steps, so that a power cut can fall between them. Who has waited for what became durable is
//! returned, for the node to act on.

mod compaction;
mod early;
mod journal;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use metadata::Image;
use metadata::image::Topic;
use model::{BrokerEpoch, BrokerId, CLUSTER_METADATA, Offset, TopicPartition, Uuid, is_internal};
use replication::{Durability, Replica, Woken};
use storage::{
    Checkpoints, Cleaning, CleanupPolicy, Disk, FolderKind, Journal, JournalContent, JournalKey, JournalRows,
    Log, LogCheckpoint, LogConfig, LogDir, LogPlace, PartitionFolder, PartitionMetadata, Random, Replayed,
    Shutdown, Unsynced,
};

use crate::halt::{Halt, halt};
use crate::plant::{Plant, Planted};
use early::Early;
pub(crate) use early::is_cached;
pub(crate) use journal::Cut;

/// The directory of a node.
pub(crate) const DIR: &str = "/data";

/// Partitions, and what of them is not durable.
type Dirty = Vec<(TopicPartition, Unsynced)>;

/// Who can go on: produces and fetches, by their numbers.
pub(crate) type Wakes = Vec<Woken<u64, u64>>;

/// A replica, and whose it is.
pub(crate) struct Hosted {
    pub(crate) replica: Replica<u64, u64>,
    pub(crate) topic_id: Uuid,
    durability: Durability,
    early: Early,
}

/// See the module.
pub(crate) struct Logs {
    pub(crate) dir: LogDir,
    pub(crate) partitions: BTreeMap<TopicPartition, Hosted>,
    pub(crate) entropy: Random,
    disk: Arc<dyn Disk>,
    log_config: Arc<LogConfig>,
    /// That of the logs of coordinators.
    internal_config: Arc<LogConfig>,
    /// The cleaning that is under way.
    cleaning: Option<(TopicPartition, Cleaning)>,
    syncing: Dirty,
    journal: Option<Journal>,
    /// One group commit of so many does without the journal.
    journal_spared: u64,
    /// What a checkpoint of the journal makes durable, while one is under way.
    flushing: Option<Vec<(JournalKey, Unsynced)>>,
    planted: Planted,
    /// What is in the page cache counts, whatever a topic says: with a node of Apache Kafka's.
    pub(crate) counts_cache: bool,
    /// What was committed may be gone: an unclean election has agreed to that.
    pub(crate) may_lose: bool,
    /// Who can go on, and was not told yet.
    pub(crate) woken: Wakes,
    /// How often something was cut off a log.
    pub(crate) cuts: u32,
}

impl Logs {
    /// None yet.
    pub(crate) fn new(dir: LogDir, log_config: LogConfig, mut entropy: Random, planted: Planted) -> Logs {
        let journal_spared = if entropy.one_in(2) { 3 } else { 50 };
        Logs {
            disk: dir.disk().clone(),
            dir,
            partitions: BTreeMap::new(),
            entropy,
            internal_config: Arc::new(compaction::compacted(&log_config)),
            log_config: Arc::new(log_config),
            cleaning: None,
            syncing: Vec::new(),
            journal: None,
            journal_spared,
            flushing: None,
            planted,
            counts_cache: false,
            may_lose: false,
            woken: Vec::new(),
            cuts: 0,
        }
    }

    /// Has the logs of coordinators keep every record, for who compares them offset by offset.
    pub(crate) fn keep_internal_logs_whole(&mut self) {
        self.internal_config = Arc::new(log_config(4 * self.log_config.segment_bytes, self.planted));
    }

    /// Opens what the metadata says is here; sets aside what it does not know.
    pub(crate) fn open(
        &mut self,
        image: &Image,
        broker: BrokerId,
        shutdown: Shutdown,
        now_ms: i64,
    ) -> Result<(), Halt> {
        let checkpoints = self.dir.checkpoints().map_err(halt)?;
        let journal = JournalContent::read(&*self.disk, self.dir.path()).map_err(halt)?;
        if let Some(damage) = journal.damage().first() {
            return Err(Halt(format!("a journal that nothing happened to: {damage}")));
        }
        for folder in self.dir.partition_folders().map_err(halt)? {
            if &*folder.topic_partition.topic == CLUSTER_METADATA {
                continue;
            }
            match (folder.kind, self.owner(&folder, image, broker)?) {
                (FolderKind::Live, Some(topic_id)) => {
                    let key = JournalKey {
                        topic_id,
                        topic_partition: folder.topic_partition.clone(),
                    };
                    let log = self.open_log(&folder, &checkpoints, shutdown, &journal.rows(&key), now_ms)?;
                    let high_watermark = offset_of(&checkpoints.high_watermarks, &folder.topic_partition);
                    let durability = self.durability(image, &folder.topic_partition.topic);
                    let early = Early::of(&log)?;
                    let must_have = durability == Durability::Fsync && early == Early::Bare && !self.may_lose;
                    if must_have && log.log_end_offset() < high_watermark {
                        return Err(Halt(format!("{} lost committed records", folder.topic_partition)));
                    }
                    let hosted = Hosted {
                        early,
                        replica: Replica::new(log, durability, high_watermark),
                        topic_id,
                        durability,
                    };
                    self.partitions.insert(folder.topic_partition, hosted);
                }
                (FolderKind::Live, None) => {
                    let kind = match self.topic_of(&folder, image)? {
                        // It has moved to other brokers meanwhile.
                        Some(_) => FolderKind::Deleted,
                        None => FolderKind::Stray,
                    };
                    let unique = self.unique();
                    self.dir.retire_folder(&folder.path, kind, unique).map_err(halt)?;
                }
                (FolderKind::Deleted, _) => self.dir.remove_folder(&folder.path).map_err(halt)?,
                (FolderKind::Stray | FolderKind::Future, _) => {}
            }
        }
        journal
            .finish(&*self.disk, self.dir.path(), &BTreeSet::new(), Replayed::Whole)
            .map_err(halt)
    }

    /// The topic that a folder belongs to, if the metadata has it.
    fn topic_of<'a>(&self, folder: &PartitionFolder, image: &'a Image) -> Result<Option<&'a Topic>, Halt> {
        let metadata = PartitionMetadata::read(&*self.disk, &folder.path).map_err(halt)?;
        let known = image.topics.by_name(&folder.topic_partition.topic);
        Ok(known
            .filter(|known| metadata.is_some_and(|metadata| metadata.topic_id == known.id))
            .map(|known| &**known))
    }

    fn owner(&self, folder: &PartitionFolder, image: &Image, broker: BrokerId) -> Result<Option<Uuid>, Halt> {
        let holds = |known: &&Topic| {
            let partition = known.partition(folder.topic_partition.partition);
            partition.is_some_and(|it| it.replicas.contains(&broker))
        };
        Ok(self.topic_of(folder, image)?.filter(holds).map(|known| known.id))
    }

    fn open_log(
        &self,
        folder: &PartitionFolder,
        checkpoints: &Checkpoints,
        shutdown: Shutdown,
        journal: &JournalRows,
        now_ms: i64,
    ) -> Result<Log, Halt> {
        let checkpoint = LogCheckpoint {
            recovery_point: offset_of(&checkpoints.recovery_points, &folder.topic_partition),
            log_start_offset: offset_of(&checkpoints.log_start_offsets, &folder.topic_partition),
            compacted_upto: offset_of(&checkpoints.compacted, &folder.topic_partition),
            shutdown,
        };
        let place = self.place(&folder.path, &folder.topic_partition);
        let opened = Log::open_replaying(
            place,
            checkpoint,
            self.config_of(&folder.topic_partition),
            journal,
            now_ms,
        );
        let (mut log, report) = opened.map_err(halt)?;
        if let Some(fault) = report.journal_fault {
            return Err(Halt(format!("{}: {fault}", folder.topic_partition)));
        }
        // What recovery found is served only when it is durable.
        if let Some(unsynced) = log.dirty() {
            if self.planted != Some(Plant::BelieveTheCache) {
                unsynced.sync().map_err(halt)?;
            }
            log.mark_synced(&unsynced);
        }
        Ok(log)
    }

    fn config_of(&self, tp: &TopicPartition) -> Arc<LogConfig> {
        let config = if is_internal(&tp.topic) {
            &self.internal_config
        } else {
            &self.log_config
        };
        config.clone()
    }

    fn place(&self, path: &Path, tp: &TopicPartition) -> LogPlace {
        LogPlace {
            disk: self.disk.clone(),
            dir: path.to_owned(),
            topic_partition: tp.clone(),
        }
    }

    /// What counts here of a topic.
    fn durability(&self, image: &Image, topic: &str) -> Durability {
        let counts_cache = self.counts_cache || self.planted == Some(Plant::CountTheCache);
        match counts_cache || is_cached(image, topic) {
            true => Durability::PageCache,
            false => Durability::Fsync,
        }
    }

    fn unique(&mut self) -> Uuid {
        let (high, low) = (self.entropy.bits(), self.entropy.bits());
        Uuid((u128::from(high) << 64 | u128::from(low)).to_be_bytes())
    }

    /// Makes a partition unless it is here; whether it was made. What counts of it is what the metadata says.
    pub(crate) fn make(
        &mut self,
        tp: &TopicPartition,
        topic_id: Uuid,
        image: &Image,
        now_ms: i64,
    ) -> Result<bool, Halt> {
        let (durability, is_cached) = (self.durability(image, &tp.topic), is_cached(image, &tp.topic));
        if let Some(hosted) = self.partitions.get_mut(tp) {
            hosted.early.follow(is_cached, hosted.replica.log())?;
            if hosted.durability != durability {
                hosted.durability = durability;
                hosted.replica.set_durability(durability, &mut self.woken);
            }
            return Ok(false);
        }
        if self.dir.is_in_checkpoints(tp) {
            // What they say of one that is gone must not be believed of this one.
            self.checkpoint()?;
        }
        let place = self.place(&self.dir.partition_path(tp), tp);
        let log = Log::create(place, topic_id, self.config_of(tp), now_ms).map_err(halt)?;
        let mut early = Early::Bare;
        early.follow(is_cached, &log)?;
        let hosted = Hosted {
            replica: Replica::new(log, durability, Offset::ZERO),
            topic_id,
            durability,
            early,
        };
        self.partitions.insert(tp.clone(), hosted);
        Ok(true)
    }

    /// Deletes the partitions of a topic.
    pub(crate) fn drop_topic(&mut self, id: Uuid) -> Result<(), Halt> {
        let gone: Vec<_> = self
            .partitions
            .extract_if(.., |_, hosted| hosted.topic_id == id)
            .collect();
        for (tp, hosted) in gone {
            self.syncing.retain(|(other, _)| *other != tp);
            drop(hosted.replica.into_log(&mut self.woken));
            self.void_in_journal(&JournalKey {
                topic_id: id,
                topic_partition: tp.clone(),
            })?;
            let unique = self.unique();
            let path = self.dir.partition_path(&tp);
            self.dir
                .retire_folder(&path, FolderKind::Deleted, unique)
                .map_err(halt)?;
        }
        Ok(())
    }

    /// Deletes a replica that has moved away; whether it was here. It may come back under the same key, so its folder goes
    /// before its rows in the journal: what a crash leaves of it must not pass for a log.
    pub(crate) fn give_up(&mut self, key: &JournalKey) -> Result<bool, Halt> {
        let tp = &key.topic_partition;
        let is_it =
            |name: &TopicPartition, hosted: &mut Hosted| name == tp && hosted.topic_id == key.topic_id;
        let Some((_, hosted)) = self.partitions.extract_if(.., is_it).next() else {
            return Ok(false);
        };
        self.syncing.retain(|(other, _)| other != tp);
        if let Some(flushing) = &mut self.flushing {
            flushing.retain(|(other, _)| other != key);
        }
        drop(hosted.replica.into_log(&mut self.woken));
        let (path, unique) = (self.dir.partition_path(tp), self.unique());
        self.dir
            .retire_folder(&path, FolderKind::Deleted, unique)
            .map_err(halt)?;
        self.void_in_journal(key)?;
        Ok(true)
    }

    /// The directory has failed: everything in it is dropped as it is. Yields up to where each log was durable.
    pub(crate) fn fail(&mut self) -> Vec<(JournalKey, Offset)> {
        self.dir.release();
        self.syncing.clear();
        (self.journal, self.flushing) = (None, None);
        let dropped = |(topic_partition, mut hosted): (TopicPartition, Hosted)| {
            let key = JournalKey {
                topic_id: hosted.topic_id,
                topic_partition,
            };
            let durable = hosted.replica.log().synced_offset();
            hosted.replica.go_offline(&mut self.woken);
            (key, durable)
        };
        std::mem::take(&mut self.partitions)
            .into_iter()
            .map(dropped)
            .collect()
    }

    /// Whether somebody waits for a group commit, or will.
    pub(crate) fn wants_sync(&self) -> bool {
        let mut all = self.partitions.values();
        all.any(|hosted| self.is_synced(hosted) && hosted.replica.log().dirty().is_some())
    }

    /// Whether its records are to be durable soon. Others are when there is an occasion.
    fn is_synced(&self, hosted: &Hosted) -> bool {
        let is_planted = self.planted == Some(Plant::CountTheCache);
        hosted.durability == Durability::Fsync || hosted.replica.is_recovering() || is_planted
    }

    /// A group commit begins: what is dirty now will be durable when it ends.
    pub(crate) fn begin_sync(&mut self) {
        let is_occasion = self.entropy.one_in(20);
        let all = self.partitions.iter();
        let synced = all.filter(|(_, hosted)| is_occasion || self.is_synced(hosted));
        let dirty = synced.filter_map(|(tp, hosted)| Some((tp.clone(), hosted.replica.log().dirty()?)));
        self.syncing = dirty.collect();
    }

    /// Makes some logs durable at once.
    pub(crate) fn sync_now(&mut self, partitions: &[TopicPartition]) -> Result<(), Halt> {
        for tp in partitions {
            if let Some(hosted) = self.partitions.get_mut(tp)
                && let Some(unsynced) = hosted.replica.log().dirty()
            {
                unsynced.sync().map_err(halt)?;
                hosted.replica.synced(&unsynced, &mut self.woken);
            }
        }
        Ok(())
    }

    /// The group commit ends: in the journal, by one sync of everything, or file by file. Yields the partitions of which
    /// more is durable.
    pub(crate) fn end_sync(&mut self) -> Result<Vec<TopicPartition>, Halt> {
        let syncing = std::mem::take(&mut self.syncing);
        let by_journal = !self.entropy.one_in(self.journal_spared);
        let together = self.entropy.one_in(2);
        let (journaled, alone) = match by_journal {
            true => self.write_journal(syncing)?,
            false => (Vec::new(), syncing),
        };
        let mut durable = Vec::new();
        for (tp, unsynced) in journaled {
            if let Some(hosted) = self.partitions.get_mut(&tp)
                && let Some(tail) = unsynced.tail()
            {
                hosted.replica.journaled(tail, &mut self.woken);
                durable.push(tp);
            }
        }
        let is_planted = self.planted == Some(Plant::NoSync);
        if together && !by_journal && !is_planted {
            for (_, unsynced) in &alone {
                unsynced.write().map_err(halt)?;
            }
            self.dir.sync_file_system().map_err(halt)?;
        }
        for (tp, unsynced) in alone {
            if !is_planted && (by_journal || !together) {
                unsynced.sync().map_err(halt)?;
            }
            if let Some(hosted) = self.partitions.get_mut(&tp) {
                hosted.replica.synced(&unsynced, &mut self.woken);
                durable.push(tp);
            }
        }
        Ok(durable)
    }

    /// Writes down watermarks, recovery points and resume points, in between.
    pub(crate) fn checkpoint(&mut self) -> Result<(), Halt> {
        let watermarks = self.offsets(|hosted| hosted.replica.high_watermark_to_note());
        let synced = self.offsets(|hosted| hosted.replica.log().flushed_offset());
        self.dir.write_high_watermarks(|| watermarks).map_err(halt)?;
        self.note_starts()?;
        self.dir.write_recovery_points(|| synced).map_err(halt)?;
        for hosted in self.partitions.values_mut() {
            if let Some(point) = hosted.replica.staged_resume_point() {
                point.put_in_place().map_err(halt)?;
            }
            hosted.replica.take_resume_point();
        }
        Ok(())
    }

    fn note_starts(&self) -> Result<(), Halt> {
        let mut starts = self.offsets(|hosted| hosted.replica.log().start_to_note());
        starts.retain(|_, start| *start > Offset::ZERO);
        self.dir.write_log_start_offsets(|| starts).map_err(halt)
    }

    /// Retention: old segments leave the logs, and their files go a little later.
    pub(crate) fn delete_old_segments(&mut self, now_ms: i64) -> Result<(), Halt> {
        for hosted in self.partitions.values_mut() {
            let replica = &mut hosted.replica;
            // The witness has not read yet what such a leader has.
            if replica.is_recovering() {
                continue;
            }
            replica
                .delete_old_segments(now_ms, &mut self.woken)
                .map_err(halt)?;
            if let Some(deleted) = replica.take_deleted(now_ms) {
                deleted.remove().map_err(halt)?;
            }
        }
        Ok(())
    }

    fn offsets(&self, offset: fn(&Hosted) -> Offset) -> storage::OffsetMap {
        let all = self.partitions.iter();
        all.map(|(tp, hosted)| (tp.clone(), offset(hosted))).collect()
    }

    /// Closes every log; the mark of a clean end comes last.
    pub(crate) fn close(mut self, epoch: BrokerEpoch) -> Result<(), Halt> {
        let watermarks = self.offsets(|hosted| hosted.replica.high_watermark_to_note());
        self.dir.write_high_watermarks(|| watermarks).map_err(halt)?;
        self.note_starts()?;
        let mut ends = BTreeMap::new();
        for (tp, hosted) in std::mem::take(&mut self.partitions) {
            let log = hosted.replica.into_log(&mut Vec::new());
            ends.insert(tp, log.log_end_offset());
            log.close().map_err(halt)?;
        }
        self.dir.write_recovery_points(|| ends).map_err(halt)?;
        Journal::remove(&*self.disk, Path::new(DIR)).map_err(halt)?;
        self.dir.mark_clean_shutdown(epoch).map_err(halt)
    }
}

fn offset_of(offsets: &storage::OffsetMap, tp: &TopicPartition) -> Offset {
    offsets.get(tp).copied().unwrap_or(Offset::ZERO)
}

/// Logs whose segments and indexes are full soon, and which keep everything.
pub(crate) fn log_config(segment_bytes: u32, planted: Planted) -> LogConfig {
    let mut config = LogConfig {
        segment_bytes,
        segment_index_bytes: 240,
        index_interval_bytes: 300,
        resume_bytes: 100,
        retention_ms: None,
        cleanup: CleanupPolicy {
            delete: false,
            compact: false,
        },
        timestamp_after_max_ms: i64::MAX,
        ..LogConfig::default()
    };
    config.planted.recovery_skips_checksums = planted == Some(Plant::NoChecksums);
    config.planted.dedupe_window_of_four = planted == Some(Plant::WindowOfFour);
    config.planted.epochs_are_late = planted == Some(Plant::EpochsLate);
    config.planted.epochs_stay = planted == Some(Plant::KeepEpochs);
    config.planted.joins_before_epoch = planted == Some(Plant::JoinBeforeEpoch);
    config
}
