//! Making and opening the folder of a partition.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::{Offset, TopicPartition, Uuid};

use super::cleaned::Gate;
use super::durability::Durability;
use super::recovery::Opening;
use super::remote::RemoteRange;
use super::{Log, LogConfig, LogReader, OpenError, Shutdown, WriteState};
use crate::epochs::{EPOCH_FILE, LeaderEpochs};
use crate::journal::JournalRows;
use crate::partition_metadata::PartitionMetadata;
use crate::producers::Producers;
use crate::segment::{Segment, marked_offset};
use disk::{Disk, create_dir_durably};

/// Where a log lies and whose it is.
#[derive(Clone, Debug)]
pub struct LogPlace {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// The folder of the partition.
    pub dir: PathBuf,
    /// The partition.
    pub topic_partition: TopicPartition,
}

/// What the directory's files say about a log when it is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogCheckpoint {
    /// Everything below is durable; 0 when not known.
    pub recovery_point: Offset,
    /// The first offset, where it was moved inside a segment; 0 when not known.
    pub log_start_offset: Offset,
    /// Up to where compaction has been: gaps between segments below are no loss. 0 when it has not, or is not known.
    pub compacted_upto: Offset,
    /// How the directory was left.
    pub shutdown: Shutdown,
}

/// What is known of a log beside its folder.
#[derive(Clone, Copy, Debug)]
pub struct Known<'a> {
    /// What the journal of the directory has of it.
    pub journal: &'a JournalRows,
    /// Up to where clients were told that records are there; 0 when not known. What is damaged below is cut off like all
    /// else, but kept under another name.
    pub committed: Offset,
    /// Up to this size a segment is recovered whole though it has a resume point: that finds damage too.
    pub whole_bytes: u64,
}

/// What the caller has already done for a log that it opens.
#[derive(Clone, Copy, Debug)]
pub struct Inspected {
    /// What `partition.metadata` says.
    pub topic_id: Option<Uuid>,
    /// Whether the log's file system was synced since the log was last changed. Recovery then syncs only what it changes or doubts.
    pub is_synced: bool,
    /// Whether other brokers have replicas, from which missing segments can be repaired.
    pub is_replicated: bool,
}

/// What opening a log had to repair.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryReport {
    /// Segments that were read to their end: whole, or from a resume point on.
    pub recovered_segments: usize,
    /// Bytes cut off behind the last sound batch, those of removed segments included.
    pub truncated_bytes: u64,
    /// Files in the folder that have what was cut off although clients were told of it; their names end in `.damaged`.
    pub kept_aside: usize,
    /// The offset of a batch that was truncated because it was damaged, not torn: it may have been acknowledged. Or that
    /// of records that are missing before those of the journal. Reported until [`Log::forget_corruption`].
    pub damaged_at: Option<Offset>,
    /// Segments removed because one before them was cut, or does not reach them.
    pub removed_segments: usize,
    /// Bytes that the journal of the directory brought back.
    pub replayed_bytes: u64,
    /// Why the rest of what the journal has was not.
    pub journal_fault: Option<String>,
    /// Segments whose indexes were built anew though their batches were not in doubt.
    pub rebuilt_indexes: usize,
    /// Places where records are missing that the log had, by what is on both sides, in words.
    pub missing: Vec<String>,
    /// The first thing that was wrong, in words.
    pub first_fault: Option<String>,
}

impl RecoveryReport {
    /// Whether a log that ends there may have lost acknowledged records to corruption. The journal has only small batches, so
    /// it may have restored the corrupt one and not those behind it.
    pub fn lost_to_corruption(&self, log_end_offset: Offset) -> bool {
        self.damaged_at
            .is_some_and(|at| at == log_end_offset || self.replayed_bytes < self.truncated_bytes)
    }

    pub(super) fn fault(&mut self, what: impl FnOnce() -> String) {
        self.first_fault.get_or_insert_with(what);
    }
}

/// The name of a segment in the directory that is not empty, also one that compaction or recovery has renamed.
fn segment_with_data(disk: &dyn Disk, dir: &Path) -> io::Result<Option<String>> {
    if !disk.exists(dir)? {
        return Ok(None);
    }
    for entry in disk.list(dir)? {
        if !entry.is_dir && entry.name.contains(".log") && disk.len(&dir.join(&entry.name))? > 0 {
            return Ok(Some(entry.name));
        }
    }
    Ok(None)
}

impl Log {
    /// Makes the folder of a new partition, durably, with the topic id in it before anything can be appended (rule 17).
    /// Refuses a folder that holds records.
    pub fn create(
        place: LogPlace,
        topic_id: Uuid,
        config: Arc<LogConfig>,
        now_ms: i64,
    ) -> Result<Log, OpenError> {
        let dir: Arc<Path> = Arc::from(place.dir.as_path());
        if let Some(name) = segment_with_data(&*place.disk, &dir).map_err(OpenError::at(&dir))? {
            return Err(OpenError::Content {
                path: dir.display().to_string(),
                what: format!(
                    "cannot create a log here, {name} contains data; restart the node to load it, or move \
                     the directory away"
                ),
            });
        }
        let made = || -> io::Result<Segment> {
            create_dir_durably(&*place.disk, &dir)?;
            let limits = config.index_limits();
            let segment = Segment::create(&place.disk, &dir, Offset::ZERO, limits, now_ms)?;
            // The last of the files, since it syncs the folder's names: all of them are durable with it.
            PartitionMetadata { topic_id }.write(&*place.disk, &dir)?;
            Ok(segment)
        };
        let segment = made().map_err(OpenError::at(&dir))?;
        let epochs = LeaderEpochs::load(&*place.disk, dir.join(EPOCH_FILE)).map_err(OpenError::at(&dir))?;
        let view = LogReader {
            segments: Arc::new(vec![Arc::new(segment)]),
            epochs: Arc::new(epochs),
            log_start_offset: Offset::ZERO,
            log_end_offset: Offset::ZERO,
            remote: config.tier.map(|_| RemoteRange::starting_at(Offset::ZERO)),
            limit: config.decompression_limit,
            truncations: 0,
        };
        Ok(Log {
            dir,
            topic_id: Some(topic_id),
            view,
            producers: Producers::default(),
            snapshot_offset: None,
            durability: Durability::new(Offset::ZERO, Some((Offset::ZERO, 0))),
            retired: Vec::new(),
            orphan: None,
            unfinished: None,
            reserved: None,
            deferral: super::Deferral::default(),
            gate: Gate::default(),
            state: WriteState::Sound,
            config,
            place,
        })
    }

    /// Opens the folder of a partition, repairing what a crash has left (rules 93 to 106).
    pub fn open(
        place: LogPlace,
        checkpoint: LogCheckpoint,
        config: Arc<LogConfig>,
        now_ms: i64,
    ) -> Result<(Log, RecoveryReport), OpenError> {
        Log::open_replaying(place, checkpoint, config, &JournalRows::default(), now_ms)
    }

    /// Opens the folder of a partition, of which the journal of the directory may have more. A clean end leaves no journal
    /// of the logs that it closed: one that has something there was left by a crash, whatever became of the others since.
    pub fn open_replaying(
        place: LogPlace,
        checkpoint: LogCheckpoint,
        config: Arc<LogConfig>,
        journal: &JournalRows,
        now_ms: i64,
    ) -> Result<(Log, RecoveryReport), OpenError> {
        let committed = Offset::ZERO;
        Log::open_known(
            place,
            checkpoint,
            config,
            Known {
                journal,
                committed,
                whole_bytes: 0,
            },
            now_ms,
        )
    }

    /// Opens the folder of a partition of which others know more than its files may say.
    pub fn open_known(
        place: LogPlace,
        checkpoint: LogCheckpoint,
        config: Arc<LogConfig>,
        known: Known<'_>,
        now_ms: i64,
    ) -> Result<(Log, RecoveryReport), OpenError> {
        let inspected = Inspected {
            topic_id: PartitionMetadata::read(&*place.disk, &place.dir)?.map(|metadata| metadata.topic_id),
            is_synced: false,
            is_replicated: false,
        };
        Log::open_inspected(place, inspected, checkpoint, config, known, now_ms)
    }

    /// Ends the reports of [`RecoveryReport::damaged_at`] for a log's directory, once the caller has recorded the loss.
    pub fn forget_corruption(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        for entry in disk.list(dir)? {
            if marked_offset(&entry.name).is_some() {
                disk.remove_file(&dir.join(entry.name))?;
            }
        }
        disk.sync_dir(dir)
    }

    /// [`Log::open_known`] for a start with many logs.
    pub fn open_inspected(
        place: LogPlace,
        inspected: Inspected,
        checkpoint: LogCheckpoint,
        config: Arc<LogConfig>,
        Known {
            journal,
            committed,
            whole_bytes,
        }: Known<'_>,
        now_ms: i64,
    ) -> Result<(Log, RecoveryReport), OpenError> {
        let path = place.dir.clone();
        let failed = |error| OpenError::from_read(&path, error);
        let is_compacted = config.cleanup.compact || checkpoint.compacted_upto > Offset::ZERO;
        let mut opening = Opening::new(place, inspected, config, now_ms);
        let journal_from = journal.first_base();
        opening.compacted_upto = checkpoint.compacted_upto;
        let checkpoint = match journal_from {
            None => checkpoint,
            Some(_) => LogCheckpoint {
                shutdown: Shutdown::Unclean,
                ..checkpoint
            },
        };
        // What the journal has comes back from there.
        opening.committed = journal_from.map_or(committed, |base| committed.min(base));
        // A truncation can leave the checkpoints of a compacted log inside a gap.
        if checkpoint.shutdown == Shutdown::Clean || !is_compacted {
            opening.checkpointed_end = committed.max(checkpoint.recovery_point);
        }
        opening.whole_bytes = whole_bytes;
        opening.tidy_folder().map_err(failed)?;
        opening.load_epochs().map_err(failed)?;
        if inspected.is_replicated {
            opening
                .keep_start(checkpoint)
                .map_err(|error| failed(error.into()))?;
        }
        match checkpoint.shutdown {
            Shutdown::Clean => {
                opening.check_start();
                opening.reopen().map_err(failed)?;
            }
            Shutdown::Unclean => opening.recover(checkpoint.recovery_point).map_err(failed)?,
        }
        let start = checkpoint.log_start_offset;
        opening.find_first_epochs(start).map_err(failed)?;
        let checkpoint = LogCheckpoint {
            log_start_offset: journal_from.map_or(start, |_| Offset::ZERO),
            ..checkpoint
        };
        let (mut log, mut report) = opening.finish(checkpoint, inspected.topic_id).map_err(failed)?;
        log.abandon_leap().map_err(|error| failed(error.into()))?;
        if journal_from.is_none() {
            return Ok((log, report));
        }
        log.replay(journal, checkpoint.compacted_upto, &mut report, now_ms)
            .map_err(failed)?;
        log.start_at(start, &mut report, now_ms).map_err(failed)?;
        Ok((log, report))
    }
}
