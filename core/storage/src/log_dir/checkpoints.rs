//! The checkpoint files of a directory: an offset for each partition, in Kafka's format.
//!
//! A file is written again only when it would say something else. Offsets are looked at while nobody else writes it: who
//! writes later has seen more.

use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard};

use model::{CLUSTER_METADATA, Offset, TopicPartition};

use super::{FolderKind, LogDir};
use crate::checkpoint::{OffsetMap, parse_offsets, render_offsets};
use crate::journal::{Journal, aside};
use crate::log::{AnnouncedCut, CutTicket, OpenError};
use disk::locked;
use disk::{Disk, is_no_file};

/// The checkpoints of a directory. What is not in them is 0, or where the first segment begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checkpoints {
    /// Everything below is durable.
    pub recovery_points: OffsetMap,
    /// The starts of logs that do not begin with their first segment.
    pub log_start_offsets: OffsetMap,
    /// The high watermarks.
    pub high_watermarks: OffsetMap,
    /// Up to where compaction has been: below, offsets may be missing.
    pub compacted: OffsetMap,
    /// Files that could not be read and count as empty (rule 98), with the reason and what that comes to.
    pub unreadable: Vec<String>,
}

/// What the checkpoints have to say of a log that moves here, from the moment that its folder has its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// Everything below is durable in the copy.
    pub recovery_point: Offset,
    /// The first offset.
    pub log_start_offset: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
    /// Up to where compaction has been; 0 when it has not.
    pub compacted_upto: Offset,
}

/// One file. Its lock is held while it is written.
#[derive(Debug)]
pub(super) struct CheckpointFile {
    name: &'static str,
    /// What it comes to when it cannot be read.
    without: &'static str,
    said: Mutex<Said>,
}

/// What a file says.
#[derive(Debug, Default)]
struct Said {
    /// `None` where there is none, or one that cannot be read.
    offsets: Option<OffsetMap>,
    /// Not after a write that failed: it may say this, or what it said before.
    is_sure: bool,
}

/// All of them.
#[derive(Debug)]
pub(super) struct CheckpointFiles {
    recovery_points: CheckpointFile,
    log_starts: CheckpointFile,
    high_watermarks: CheckpointFile,
    compacted: CheckpointFile,
}

impl CheckpointFiles {
    pub(super) fn new() -> CheckpointFiles {
        CheckpointFiles {
            recovery_points: CheckpointFile::new(
                "recovery-point-offset-checkpoint",
                "recovering its logs from the start",
            ),
            log_starts: CheckpointFile::new(
                "log-start-offset-checkpoint",
                "deleted records may reappear in partly deleted segments",
            ),
            high_watermarks: CheckpointFile::new(
                "replication-offset-checkpoint",
                "the high watermarks are unknown; partitions fall back to their log end offsets",
            ),
            compacted: CheckpointFile::new("cleaner-offset-checkpoint", "compaction progress is unknown"),
        }
    }

    fn all(&self) -> [&CheckpointFile; 4] {
        [
            &self.recovery_points,
            &self.log_starts,
            &self.high_watermarks,
            &self.compacted,
        ]
    }
}

impl CheckpointFile {
    fn new(name: &'static str, without: &'static str) -> CheckpointFile {
        CheckpointFile {
            name,
            without,
            said: Mutex::default(),
        }
    }

    fn said(&self) -> MutexGuard<'_, Said> {
        locked(&self.said)
    }

    /// Has it say what `change` makes of what it says.
    fn write(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        change: impl FnOnce(Option<&OffsetMap>) -> OffsetMap,
    ) -> io::Result<()> {
        let mut said = self.said();
        let offsets = change(said.offsets.as_ref());
        if said.is_sure && said.offsets.as_ref() == Some(&offsets) {
            return Ok(());
        }
        self.replace(disk, dir, &mut said, offsets)
    }

    /// Has it say no more than these offsets.
    fn lower(&self, disk: &dyn Disk, dir: &Path, limits: &OffsetMap) -> io::Result<()> {
        let mut said = self.said();
        let Some(mut offsets) = said.offsets.clone() else {
            return Ok(());
        };
        let mut is_current = said.is_sure;
        for (partition, limit) in limits {
            if let Some(offset) = offsets.get_mut(partition).filter(|offset| **offset > *limit) {
                (*offset, is_current) = (*limit, false);
            }
        }
        if is_current {
            return Ok(());
        }
        self.replace(disk, dir, &mut said, offsets)
    }

    fn replace(&self, disk: &dyn Disk, dir: &Path, said: &mut Said, offsets: OffsetMap) -> io::Result<()> {
        let content = render_offsets(&offsets);
        said.is_sure = false;
        said.offsets = Some(offsets);
        disk.replace(&dir.join(self.name), content.as_bytes())?;
        said.is_sure = true;
        Ok(())
    }

    /// Whether it names a partition, or may.
    fn names(&self, partition: &TopicPartition) -> bool {
        let said = self.said();
        let named = |offsets: &OffsetMap| !said.is_sure || offsets.contains_key(partition);
        said.offsets.as_ref().is_some_and(named)
    }
}

impl LogDir {
    /// Reads the checkpoints. One that cannot be read counts as empty: all they say can be found otherwise, but for what was
    /// committed and is gone.
    pub fn checkpoints(&self) -> Result<Checkpoints, OpenError> {
        let mut checkpoints = Checkpoints::default();
        let maps = [
            &mut checkpoints.recovery_points,
            &mut checkpoints.log_start_offsets,
            &mut checkpoints.high_watermarks,
            &mut checkpoints.compacted,
        ];
        for (file, map) in self.checkpoint_files.all().into_iter().zip(maps) {
            let path = self.path.join(file.name);
            match self.read_checkpoint(file, &path).map_err(OpenError::at(&path))? {
                Ok(None) => {}
                Ok(Some(offsets)) => {
                    let mut said = file.said();
                    said.offsets = Some(offsets.clone());
                    said.is_sure = true;
                    *map = offsets;
                }
                Err(fault) => {
                    checkpoints
                        .unreadable
                        .push(format!("{}: {fault}: {}", path.display(), file.without))
                }
            }
        }
        Ok(checkpoints)
    }

    /// What a file says, or what is wrong with it.
    fn read_checkpoint(
        &self,
        file: &CheckpointFile,
        path: &Path,
    ) -> io::Result<Result<Option<OffsetMap>, String>> {
        let content = match self.disk.read_if_there(path) {
            Err(error) if is_no_file(&error) => {
                // A folder would be in the way of the next one that is written.
                let aside = aside(&*self.disk, &self.path, file.name)?;
                self.disk.rename(path, &aside)?;
                return Ok(Err(format!("{error}; renamed to {}", aside.display())));
            }
            content => content?,
        };
        let Some(content) = content else {
            return Ok(Ok(None));
        };
        if content.is_empty() && self.is_filled(file)? {
            return Ok(Err(
                "the file is empty, but the log directory has partitions".to_owned()
            ));
        }
        Ok(parse_offsets(&content)
            .map(Some)
            .map_err(|error| error.to_string()))
    }

    /// Whether a file names every partition soon after it was made, also with Apache Kafka, and there are some.
    fn is_filled(&self, file: &CheckpointFile) -> io::Result<bool> {
        let files = &self.checkpoint_files;
        if ![&files.recovery_points, &files.high_watermarks]
            .into_iter()
            .any(|filled| std::ptr::eq(filled, file))
        {
            return Ok(false);
        }
        let folders = self.partition_folders()?;
        Ok(folders.iter().any(|folder| {
            folder.kind == FolderKind::Live && &*folder.topic_partition.topic != CLUSTER_METADATA
        }))
    }

    /// Writes the recovery points: never above what is durable (rule 101).
    pub fn write_recovery_points(&self, offsets: impl FnOnce() -> OffsetMap) -> io::Result<()> {
        self.write_offsets(&self.checkpoint_files.recovery_points, offsets)
    }

    /// Writes the log starts, of the logs that do not begin with their first segment.
    pub fn write_log_start_offsets(&self, offsets: impl FnOnce() -> OffsetMap) -> io::Result<()> {
        self.write_offsets(&self.checkpoint_files.log_starts, offsets)
    }

    /// Writes the high watermarks.
    pub fn write_high_watermarks(&self, offsets: impl FnOnce() -> OffsetMap) -> io::Result<()> {
        self.write_offsets(&self.checkpoint_files.high_watermarks, offsets)
    }

    /// Beside what is open, a file says what it said of logs that are not: whoever opens them needs it.
    fn write_offsets(&self, file: &CheckpointFile, offsets: impl FnOnce() -> OffsetMap) -> io::Result<()> {
        file.write(&*self.disk, &self.path, |said| {
            let mut offsets = offsets();
            for partition in locked(&self.unopened).keys().chain(locked(&self.expected).iter()) {
                if let Some(kept) = said.and_then(|said| said.get(partition)) {
                    offsets.entry(partition.clone()).or_insert(*kept);
                }
            }
            offsets
        })
    }

    /// Has the checkpoints say this of a log that is not open here yet, until [`LogDir::forget_arrival`]. Only those are written
    /// that say something else.
    pub fn note_arrival(&self, partition: &TopicPartition, arrival: Arrival) -> io::Result<()> {
        locked(&self.expected).insert(partition.clone());
        let offsets = [
            arrival.recovery_point,
            arrival.log_start_offset,
            arrival.high_watermark,
            arrival.compacted_upto,
        ];
        for (file, offset) in self.checkpoint_files.all().into_iter().zip(offsets) {
            if offset > Offset::ZERO || file.names(partition) {
                self.write_offset(file, partition, offset)?;
            }
        }
        Ok(())
    }

    /// The log is open here, or will not be.
    pub fn forget_arrival(&self, partition: &TopicPartition) {
        // Not under the hands of who has looked at the open logs before it was one of them.
        let _files = self.checkpoint_files.all().map(CheckpointFile::said);
        locked(&self.expected).remove(partition);
    }

    /// Whether a checkpoint names a partition. Before a partition is made none may: believed of the new one, what they say
    /// of one that had its name would cost it its records after a crash.
    pub fn is_in_checkpoints(&self, partition: &TopicPartition) -> bool {
        let files = self.checkpoint_files.all();
        files.into_iter().any(|file| file.names(partition))
    }

    /// Up to where a log was compacted, if that is known.
    pub fn compacted_upto(&self, partition: &TopicPartition) -> Option<Offset> {
        let said = self.checkpoint_files.compacted.said();
        said.offsets.as_ref()?.get(partition).copied()
    }

    /// Notes up to where a log was compacted.
    pub fn note_compacted(&self, partition: &TopicPartition, upto: Offset) -> io::Result<()> {
        self.write_offset(&self.checkpoint_files.compacted, partition, upto)
    }

    /// Has a file say this of one partition, and of the others what it says.
    fn write_offset(
        &self,
        file: &CheckpointFile,
        partition: &TopicPartition,
        offset: Offset,
    ) -> io::Result<()> {
        file.write(&*self.disk, &self.path, |said| {
            let mut offsets = said.cloned().unwrap_or_default();
            offsets.insert(partition.clone(), offset);
            offsets
        })
    }

    /// Forgets of partitions that are gone how far they were compacted.
    pub fn forget_compacted(&self, is_here: impl Fn(&TopicPartition) -> bool) -> io::Result<()> {
        let file = &self.checkpoint_files.compacted;
        let Some(mut gone) = file.said().offsets.clone() else {
            return Ok(());
        };
        gone.retain(|partition, _| !is_here(partition));
        // Others may have been cut meanwhile, and their offsets lowered.
        file.write(&*self.disk, &self.path, |said| {
            let mut offsets = said.cloned().unwrap_or_default();
            let (unopened, expected) = (locked(&self.unopened), locked(&self.expected));
            let is_kept = |it: &TopicPartition| unopened.contains_key(it) || expected.contains(it);
            offsets.retain(|partition, _| !gone.contains_key(partition) || is_kept(partition));
            offsets
        })
    }

    /// Lowers every checkpoint that is above its partition's limit. One above the log end offset would be applied to the
    /// records that are appended next.
    pub fn lower_checkpoints(&self, limits: &OffsetMap) -> io::Result<()> {
        let mut files = self.checkpoint_files.all().into_iter();
        files.try_for_each(|file| file.lower(&*self.disk, &self.path, limits))
    }

    /// All that has to be before a log may be cut: what its files lack is durable in them, the journal has nothing of it that
    /// would come back, and no checkpointed offset lies above the new end. The journal is held from before `announce`, which calls
    /// [`Log::announce_cut`](crate::Log::announce_cut), until the ticket is used or dropped. `None` when a checkpoint of the
    /// journal has to end first. Waits for the disk: called without the log's lock, in the caller's turn to sync files of the
    /// directory, where several do, since a failure is reported once (rule 109).
    pub fn begin_cut<'j>(
        &self,
        mut journal: Option<&'j mut Journal>,
        announce: impl FnOnce() -> io::Result<AnnouncedCut>,
    ) -> io::Result<Option<CutTicket<'j>>> {
        let cut = announce()?;
        if let Some(unsynced) = &cut.unsynced {
            unsynced.sync()?;
            if !unsynced.is_whole() {
                let what = "not enough disk space for the log's index and checkpoint files";
                return Err(io::Error::new(io::ErrorKind::StorageFull, what));
            }
        }
        if let (Some(journal), Some(key)) = (&mut journal, &cut.journal_key)
            && !journal.void(std::slice::from_ref(key))?
        {
            return Ok(None);
        }
        let limit = *cut.checkpoint_limit;
        let (files, limits) = (
            &self.checkpoint_files,
            OffsetMap::from([(cut.topic_partition.clone(), limit)]),
        );
        for file in files.all() {
            if !(cut.keeps_end && std::ptr::eq(file, &files.compacted)) {
                file.lower(&*self.disk, &self.path, &limits)?;
            }
        }
        if cut.is_full && limit > Offset::ZERO {
            self.write_offset(&self.checkpoint_files.log_starts, &cut.topic_partition, limit)?;
        }
        Ok(Some(CutTicket {
            cut,
            _journal: journal,
        }))
    }
}
