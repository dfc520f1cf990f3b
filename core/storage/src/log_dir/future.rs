//! The folders of a replica that moves between two log directories, and what a start makes of them (`docs/design/operations.md`).
//!
//! Each line is durable before the next begins, and nothing is appended from the second to the fourth:
//!
//! | the source has | the target has | its note says | the log is |
//! | --- | --- | --- | --- |
//! | `t-0` | `t-0.ID-future` | nothing | the source |
//! | `t-0` | `t-0.ID-future` | `t-0.ID-stray` | the source |
//! | `t-0.ID-stray` | `t-0.ID-future` | `t-0.ID-stray` | the copy |
//! | `t-0.ID-stray` | `t-0` | `t-0.ID-stray` | the copy |
//! | `t-0.ID-delete` | `t-0` | | the copy |
//!
//! So there are never two folders under the partition's name, and the old one is removed only when the new one has it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use model::{TopicPartition, Uuid};

use super::folder::{NAME_MAX, retired_name};
use super::{FolderKind, LogDir, PartitionFolder};
use crate::log::{LogCopy, MoveError};
use crate::partition_metadata::PartitionMetadata;
use crate::segment::{FileKind, SegmentFiles, parse_name};
use disk::locked;

/// In a copy of ours: empty until that is whole, and then the name that the source gets. Apache Kafka leaves it alone.
const NOTE: &str = "gracchus-move";

/// Whether the name of a future folder has room for that of the topic: a start has to know whose it is.
pub fn can_have_future(partition: &TopicPartition) -> bool {
    partition.to_string().len() + ".".len() + 32 + FolderKind::Future.suffix().len() <= NAME_MAX
}

/// The name of a folder out of use, as one of another kind.
fn name_as(folder: &Path, kind: FolderKind) -> String {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let stem = name.rsplit_once('-').map_or(&*name, |(stem, _)| stem);
    format!("{stem}{}", kind.suffix())
}

impl LogDir {
    /// Makes the folder that a replica is copied to. With [`LogDir::sync_names`] it is durable, and a start goes on with the
    /// move.
    pub fn make_future(
        &self,
        partition: &TopicPartition,
        topic_id: Uuid,
        unique: Uuid,
    ) -> io::Result<PartitionFolder> {
        let name = retired_name(&partition.to_string(), FolderKind::Future, unique);
        let path = self.path.join(name);
        self.disk.create_dir_all(&path)?;
        // Not durable, and not needed before there are segments; but Apache Kafka does not start without it.
        if let Err(error) = (PartitionMetadata { topic_id }).write_lazily(&*self.disk, &path) {
            let _ = self.disk.remove_dir_all(&path);
            return Err(error);
        }
        Ok(PartitionFolder {
            path,
            topic_partition: partition.clone(),
            kind: FolderKind::Future,
        })
    }

    /// Empties a future folder. That it is not whole is durable first.
    pub(crate) fn clear_future(&self, future: &PartitionFolder, topic_id: Uuid) -> io::Result<()> {
        self.disk.replace(&future.path.join(NOTE), b"")?;
        let entries = self.disk.list(&future.path)?;
        for entry in entries.iter().filter(|it| !it.is_dir && it.name != NOTE) {
            self.disk.remove_file(&future.path.join(&entry.name))?;
        }
        PartitionMetadata { topic_id }.write(&*self.disk, &future.path)?;
        self.sync_names()
    }

    /// Gives up a future folder, durably. [`LogDir::remove_folder`] frees the space of what this yields.
    pub fn discard_future(&self, future: &PartitionFolder) -> io::Result<PathBuf> {
        self.rename_as(&future.path, FolderKind::Deleted)
    }

    fn rename_as(&self, folder: &Path, kind: FolderKind) -> io::Result<PathBuf> {
        let renamed = self.path.join(name_as(folder, kind));
        self.disk.rename(folder, &renamed)?;
        self.sync_names()?;
        Ok(renamed)
    }

    fn note_of(&self, folder: &Path) -> io::Result<Option<String>> {
        let note = self.disk.read_if_there(&folder.join(NOTE))?;
        Ok(note.map(|note| String::from_utf8_lossy(&note).into_owned()))
    }

    /// Has a whole copy be the log. However this directory was left, the newest segment is recovered: it was never closed.
    fn promote(&self, future: &PartitionFolder, newest: &SegmentFiles) -> io::Result<()> {
        self.disk.remove_file_if_there(&newest.offset_index())?;
        self.disk.sync_dir(&future.path)?;
        self.disk
            .rename(&future.path, &self.partition_path(&future.topic_partition))?;
        self.sync_names()
    }
}

/// The exchange of names that makes a whole copy the log; see the module.
#[derive(Debug)]
pub struct Switch<'a> {
    source: &'a LogDir,
    target: &'a LogDir,
    future: &'a PartitionFolder,
    /// How many of its steps are done.
    done: u8,
}

impl<'a> Switch<'a> {
    /// Nothing is done yet.
    pub fn new(source: &'a LogDir, target: &'a LogDir, future: &'a PartitionFolder) -> Switch<'a> {
        Switch {
            source,
            target,
            future,
            done: 0,
        }
    }

    /// Whether there is no way back: the old folder has lost its name, and nothing may be appended there any more.
    pub fn is_decided(&self) -> bool {
        self.done >= 2
    }

    /// Does what is left. Where room or a descriptor was lacking, it can be called again.
    pub fn advance(&mut self) -> Result<(), MoveError> {
        let advanced = self.take_steps();
        let old = self.source.partition_path(&self.future.topic_partition);
        if !self.is_decided() && self.source.disk.exists(&old).unwrap_or(false) {
            // The log goes on where it is, and the copy falls behind.
            let _ = self.target.disk.replace(&self.future.path.join(NOTE), b"");
            self.done = 0;
        }
        advanced
    }

    fn take_steps(&mut self) -> Result<(), MoveError> {
        let (source, target, partition) = (self.source, self.target, &self.future.topic_partition);
        let (old, new) = (source.partition_path(partition), target.partition_path(partition));
        let stray = name_as(&self.future.path, FolderKind::Stray);
        loop {
            match self.done {
                0 => self.declare_whole(&new, &stray).map_err(MoveError::Target)?,
                1 => (source.disk.rename(&old, &source.path.join(&stray))).map_err(MoveError::Source)?,
                2 => source.sync_names().map_err(MoveError::Source)?,
                3 => (target.disk.rename(&self.future.path, &new)).map_err(MoveError::Target)?,
                4 => target.sync_names().map_err(MoveError::Target)?,
                _ => return Ok(()),
            }
            self.done += 1;
        }
    }

    fn declare_whole(&self, new: &Path, stray: &str) -> io::Result<()> {
        if self.target.disk.exists(new)? {
            let what = format!("{} already exists; delete it if it is not needed", new.display());
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, what));
        }
        (self.target.disk).replace(&self.future.path.join(NOTE), stray.as_bytes())
    }

    /// After [`Switch::advance`] has succeeded: gives up the old folder. [`LogDir::remove_folder`] of the source frees the space
    /// of what this yields.
    pub fn release_source(self) -> Result<PathBuf, MoveError> {
        let stray = name_as(&self.future.path, FolderKind::Stray);
        let deleted = (self.source).rename_as(&self.source.path.join(stray), FolderKind::Deleted);
        let deleted = deleted.map_err(MoveError::Source)?;
        let live = self.target.partition_path(&self.future.topic_partition);
        // One that stays says nothing.
        let _ = self.target.disk.remove_file(&live.join(NOTE));
        Ok(deleted)
    }
}

/// What the metadata says of a replica of this broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assigned {
    /// The id of its topic.
    pub topic_id: Uuid,
    /// Which of the directories that are looked at it is said to lie in, if in one of them.
    pub dir: Option<usize>,
}

/// What became of a future folder.
#[derive(Debug)]
pub enum FutureFate {
    /// The log is in another directory: the move can go on.
    Resumes,
    /// It was whole, and is the log now.
    Promoted,
    /// Nobody needs it; it is a deleted folder now.
    Discarded,
    /// It is all that there is, but not known to be the whole log of this replica: kept under that name.
    SetAside(PathBuf),
    /// The log may be in a directory that is out of use. The partition must not be made anew.
    Undecided,
    /// The disk has failed; the same holds.
    Failed(io::Error),
}

/// A future folder that a start has found.
#[derive(Debug)]
pub struct FoundFuture {
    /// In which of the directories.
    pub dir: usize,
    /// The folder as it was called.
    pub folder: PartitionFolder,
    /// What became of it.
    pub fate: FutureFate,
}

/// The folders of all directories.
struct Survey<'a> {
    dirs: &'a [&'a LogDir],
    sees_all: bool,
    live: BTreeMap<TopicPartition, usize>,
    strays: Vec<(usize, PartitionFolder)>,
    resumed: BTreeSet<TopicPartition>,
}

/// Completes or tidies up what moves have left, ours or Apache Kafka's, before any log is opened. `dirs` are those that can be
/// used of the `configured` ones. A replica of which only an incomplete future log is left is noted as lacking records.
pub fn settle_moves(
    dirs: &[&LogDir],
    configured: usize,
    assigned: impl Fn(&TopicPartition) -> Option<Assigned>,
) -> Vec<FoundFuture> {
    let mut survey = Survey {
        dirs,
        sees_all: dirs.len() >= configured,
        live: BTreeMap::new(),
        strays: Vec::new(),
        resumed: BTreeSet::new(),
    };
    let mut futures = Vec::new();
    for (index, dir) in dirs.iter().enumerate() {
        // Who opens its logs comes upon the same failure, and tells of it.
        let folders = dir.partition_folders();
        survey.sees_all &= folders.is_ok();
        for folder in folders.unwrap_or_default() {
            match folder.kind {
                FolderKind::Live => drop(survey.live.insert(folder.topic_partition, index)),
                FolderKind::Stray => survey.strays.push((index, folder)),
                FolderKind::Future => futures.push((index, *dir, folder)),
                FolderKind::Deleted => {}
            }
        }
    }
    let mut found = Vec::new();
    for (index, dir, folder) in futures {
        let fate = survey.settle((index, dir), &folder, assigned(&folder.topic_partition));
        let fate = fate.unwrap_or_else(FutureFate::Failed);
        if matches!(fate, FutureFate::Undecided | FutureFate::Failed(_)) {
            locked(&dir.expected).insert(folder.topic_partition.clone());
        }
        found.push(FoundFuture {
            dir: index,
            folder,
            fate,
        });
    }
    for (index, stray) in &survey.strays {
        // One that stays is told of like any other.
        let _ = survey.release(*index, stray);
    }
    found
}

impl Survey<'_> {
    fn settle(
        &mut self,
        (index, dir): (usize, &LogDir),
        future: &PartitionFolder,
        assigned: Option<Assigned>,
    ) -> io::Result<FutureFate> {
        let partition = &future.topic_partition;
        let metadata = PartitionMetadata::read(&*dir.disk, &future.path);
        let topic_id = metadata.ok().flatten().map(|metadata| metadata.topic_id);
        let assigned = assigned.filter(|assigned| topic_id.is_none_or(|id| id == assigned.topic_id));
        let discard = || dir.discard_future(future).map(|_| FutureFate::Discarded);
        if let Some(live) = self.live.get(partition) {
            return match assigned.is_some() && *live != index && self.resumed.insert(partition.clone()) {
                true => Ok(FutureFate::Resumes),
                false => discard(),
            };
        }
        if assigned.is_some() && !self.sees_all {
            return Ok(FutureFate::Undecided);
        }
        // The replica is about to start empty in a directory that the metadata trusts, and this folder is the last sign of it.
        let note_lacking =
            || assigned.map_or(Ok(()), |it| dir.add_lacking((it.topic_id, partition.partition)));
        let names = dir.disk.list(&future.path)?;
        let files = names.iter().filter_map(|entry| parse_name(&entry.name));
        let Some((newest, _)) = files.filter(|(_, kind)| *kind == FileKind::Log).max() else {
            note_lacking()?;
            return discard();
        };
        let is_here = assigned.is_some_and(|assigned| assigned.dir == Some(index));
        let is_whole = match dir.note_of(&future.path)? {
            // Apache Kafka's: it tells the controller when the copy has caught up, and takes the source away first.
            None => is_here,
            Some(stray) if stray.is_empty() => false,
            // Where neither says so, the move was given up and the log went on without it.
            Some(stray) => is_here || self.strays.iter().any(|(_, it)| it.path.ends_with(&stray)),
        };
        if !is_whole || assigned.is_none() || topic_id.is_none() {
            note_lacking()?;
            return dir
                .rename_as(&future.path, FolderKind::Stray)
                .map(FutureFate::SetAside);
        }
        // A process that was killed may not have synced that the old folder has lost its name.
        self.dirs.iter().try_for_each(|dir| dir.sync_names())?;
        dir.promote(future, &SegmentFiles::new(&future.path.as_path().into(), newest))?;
        self.live.insert(partition.clone(), index);
        Ok(FutureFate::Promoted)
    }

    /// Gives up a folder that a log has moved out of.
    fn release(&self, index: usize, stray: &PartitionFolder) -> io::Result<()> {
        let live = self.live.get(&stray.topic_partition);
        let (Some(source), Some(target)) = (self.dirs.get(index), live.and_then(|live| self.dirs.get(*live)))
        else {
            return Ok(());
        };
        let note = target.note_of(&target.partition_path(&stray.topic_partition))?;
        if note.is_some_and(|note| !note.is_empty() && stray.path.ends_with(note)) {
            // A process that was killed may not have synced the new name.
            target.sync_names()?;
            source.rename_as(&stray.path, FolderKind::Deleted)?;
        }
        Ok(())
    }
}

impl LogCopy {
    /// Starts a copy in a future replica's directory. Its content is discarded, because the log may have changed since.
    pub fn begin(target: &LogDir, future: &PartitionFolder, topic_id: Uuid) -> Result<LogCopy, MoveError> {
        target.clear_future(future, topic_id).map_err(MoveError::Target)?;
        let live = target.partition_path(&future.topic_partition);
        Ok(LogCopy::new(target.disk().clone(), &future.path, live))
    }
}
