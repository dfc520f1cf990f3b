//! Decides what each partition directory of a log directory is, and opens the logs. Kafka: `LogManager.loadLogs` and
//! `LogManager.isStrayReplica`.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use metadata::Image;
use model::{BrokerId, CLUSTER_METADATA, Offset, TopicPartition};
use planted::Plant;
use replication::Durability;
use storage::{
    Checkpoints, FolderKind, Inspected, JournalContent, JournalKey, Known, Log, LogCheckpoint, LogConfig,
    LogDir, LogPlace, OffsetMap, OpenError, PartitionFolder, PartitionMetadata, RecoveryReport, Shortage,
    Shutdown,
};

use crate::early_mark::EarlyMark;

/// What becomes of a partition directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It holds a replica of this broker.
    Open,
    /// It is a future log, or the metadata log.
    Skip,
    /// It was deleted, or a crash interrupted its creation (rule 17).
    Remove,
    /// An earlier start has renamed it to a stray directory.
    Stray,
    /// The metadata gives this broker no such replica.
    Unassigned,
    /// It belongs to an earlier topic of the same name.
    OtherTopic,
    /// It was in use, and its topic id is unknown for this reason.
    Unidentified(String),
}

/// What a log directory knows about its logs before they are opened.
#[derive(Clone, Copy, Debug)]
pub struct Recovery<'a> {
    /// The directory.
    pub dir: &'a LogDir,
    /// Its checkpoint files.
    pub checkpoints: &'a Checkpoints,
    /// Its journal.
    pub journal: &'a JournalContent,
    /// How it was shut down.
    pub shutdown: Shutdown,
    /// The result of [`sync_before_recovery`].
    pub is_synced: bool,
    /// How much an unclean start may verify beyond what it must, in equal shares per log.
    pub whole_bytes: u64,
    /// The metadata that says which partitions have other replicas; `None` without a scrubber to repair from them.
    pub image: Option<&'a Image>,
    /// The wall clock.
    pub now_ms: i64,
}

/// The replica that the metadata gives a broker under a name, unless it is `superseded` (rule 105).
pub fn expected_replica(
    image: &Image,
    broker: BrokerId,
    name: &TopicPartition,
    superseded: &BTreeSet<TopicPartition>,
) -> Option<JournalKey> {
    let topic = image.topics.by_name(&name.topic)?;
    let is_replica = topic.partition(name.partition)?.replicas.contains(&broker);
    (is_replica && !superseded.contains(name)).then(|| JournalKey {
        topic_id: topic.id,
        topic_partition: name.clone(),
    })
}

/// Syncs the file system before any log is written, and returns whether it did. That makes what a killed process left in the page
/// cache durable at once. It also consumes a write error from before this process, which would fail its first round otherwise; so
/// a failure is not final, and the syncs of each log decide. A new directory does not wait for other programs' writes.
pub fn sync_before_recovery(dir: &LogDir, folders: &[PartitionFolder]) -> io::Result<bool> {
    let has_partitions = folders
        .iter()
        .any(|it| &*it.topic_partition.topic != CLUSTER_METADATA);
    if !has_partitions || !dir.can_sync_file_system() {
        return Ok(false);
    }
    dir.sync_file_system().map(|()| true)
}

impl Recovery<'_> {
    /// `key` is the [`expected_replica`] of the directory's name.
    pub fn fate(&self, folder: &PartitionFolder, key: Option<&JournalKey>) -> Result<Fate, OpenError> {
        let key = match (folder.kind, key) {
            (FolderKind::Deleted, _) => return Ok(Fate::Remove),
            (FolderKind::Stray, _) => return Ok(Fate::Stray),
            (FolderKind::Future, _) => return Ok(Fate::Skip),
            _ if &*folder.topic_partition.topic == CLUSTER_METADATA => return Ok(Fate::Skip),
            (FolderKind::Live, None) => return Ok(Fate::Unassigned),
            (FolderKind::Live, Some(key)) => key,
        };
        let (disk, path) = (&**self.dir.disk(), &folder.path);
        let bad_link = |what: &str| OpenError::Content {
            path: path.display().to_string(),
            what: format!("the target of this symbolic link {what}; mount or restore it and restart"),
        };
        match PartitionMetadata::read(disk, path) {
            Ok(Some(metadata)) if metadata.topic_id == key.topic_id => Ok(Fate::Open),
            Ok(Some(_)) => Ok(Fate::OtherTopic),
            Ok(None) if self.dir.is_broken_link(path) => Err(bad_link("is missing")),
            Ok(None) if !self.was_in_use(folder, key)? => Ok(Fate::Remove),
            Ok(None) if disk.is_link(path).unwrap_or(false) && !self.has_records(folder)? => {
                Err(bad_link("has no log"))
            }
            Ok(None) => Ok(Fate::Unidentified(format!(
                "{}/partition.metadata is missing",
                path.display()
            ))),
            Err(error) if lacks_descriptors(&error) => Err(error),
            Err(error) => Ok(Fate::Unidentified(error.to_string())),
        }
    }

    /// Whether anything was ever appended. The segments, the journal and the checkpoints may each have lost what they had.
    fn was_in_use(&self, folder: &PartitionFolder, key: &JournalKey) -> Result<bool, OpenError> {
        let all = self.checkpoints;
        let is_noted = [&all.high_watermarks, &all.recovery_points, &all.log_start_offsets]
            .iter()
            .any(|offsets| offset_of(offsets, &folder.topic_partition) > Offset::ZERO);
        Ok(is_noted || self.journal.keys().any(|held| held == key) || self.has_records(folder)?)
    }

    fn has_records(&self, folder: &PartitionFolder) -> Result<bool, OpenError> {
        let disk = self.dir.disk();
        let held = || -> io::Result<bool> {
            for entry in disk.list(&folder.path)? {
                let is_segment = !entry.is_dir && entry.name.ends_with(".log");
                if is_segment && disk.len(&folder.path.join(&entry.name))? > 0 {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        held().map_err(OpenError::at(&folder.path))
    }

    /// The checkpointed high watermark. A log that ends below it has lost committed records (rule 106).
    pub fn high_watermark(&self, partition: &TopicPartition) -> Offset {
        offset_of(&self.checkpoints.high_watermarks, partition)
    }

    /// Recovers a log whose fate is [`Fate::Open`], replays the journal into it and syncs it (M10). `repaired` is called before the
    /// sync, which may fail.
    pub fn open(
        &self,
        folder: &PartitionFolder,
        key: &JournalKey,
        config: Arc<LogConfig>,
        durability: Durability,
        repaired: impl FnOnce(&Log, &RecoveryReport),
    ) -> Result<Log, OpenError> {
        let (partition, all) = (&folder.topic_partition, self.checkpoints);
        let place = LogPlace {
            disk: self.dir.disk().clone(),
            dir: folder.path.clone(),
            topic_partition: partition.clone(),
        };
        let checkpoint = LogCheckpoint {
            recovery_point: offset_of(&all.recovery_points, partition),
            log_start_offset: offset_of(&all.log_start_offsets, partition),
            compacted_upto: offset_of(&all.compacted, partition),
            shutdown: self.shutdown,
        };
        // The topic may have changed to `fsync` since its last records were written.
        let was_cached =
            || durability == Durability::PageCache || EarlyMark::exists(&*place.disk, &place.dir);
        let high_watermark = self.high_watermark(partition);
        let known = Known {
            journal: &self.journal.rows(key),
            committed: match high_watermark > checkpoint.recovery_point && was_cached() {
                false => high_watermark,
                // Above the recovery point, a power failure may take what was acknowledged: that is no corruption.
                true => checkpoint.recovery_point,
            },
            whole_bytes: self.whole_bytes / all.recovery_points.len().max(1) as u64,
        };
        // Local retention of a tiered topic looks like the loss of its first segments.
        let assigned = self
            .image
            .filter(|it| it.tier_generation(&partition.topic) == 0)
            .and_then(|it| it.topics.by_id(key.topic_id)?.partition(partition.partition));
        let inspected = Inspected {
            is_replicated: assigned.is_some_and(|it| it.replicas.len() > 1),
            topic_id: Some(key.topic_id),
            // This log may be the first that was found on another file system.
            is_synced: self.is_synced && !self.dir.spans_file_systems(),
        };
        let (mut log, report) =
            Log::open_inspected(place, inspected, checkpoint, config, known, self.now_ms)?;
        repaired(&log, &report);
        if let Some(unsynced) = log.dirty() {
            if !Plant::BelieveTheCache.is_planted() {
                unsynced.sync().map_err(OpenError::at(&folder.path))?;
            }
            log.mark_synced(&unsynced);
        }
        log.close_file();
        Ok(log)
    }
}

fn offset_of(offsets: &OffsetMap, partition: &TopicPartition) -> Offset {
    offsets.get(partition).copied().unwrap_or(Offset::ZERO)
}

/// Whether the process is out of file descriptors, and nothing is wrong with the log.
pub fn lacks_descriptors(error: &OpenError) -> bool {
    matches!(error, OpenError::Disk { error, .. } if matches!(Shortage::behind(error), Some(Shortage::Descriptors | Shortage::Memory)))
}

#[cfg(test)]
mod tests {
    use storage::{SimDisk, SimFaults};

    use super::*;

    #[test]
    fn a_directory_with_partitions_is_synced_at_every_start_and_a_failure_is_returned() {
        let disk = SimDisk::new(1);
        let dir = LogDir::open(Arc::new(disk.clone()), "/data".as_ref()).unwrap();
        let start_with = |path: &str| {
            dir.disk().create_dir_all(path.as_ref()).unwrap();
            sync_before_recovery(&dir, &dir.partition_folders().unwrap())
        };
        let before = disk.sync_count();
        assert!(!start_with("/data/__cluster_metadata-0").unwrap());
        assert!(start_with("/data/orders-0").unwrap());
        assert_eq!(disk.sync_count(), before + 1);
        disk.set_faults(SimFaults {
            sync_errors: 1_000_000,
            ..SimFaults::default()
        });
        assert!(start_with("/data/orders-0").is_err());
    }
}
