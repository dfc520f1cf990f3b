//! A log directory (`log.dirs`): its lock, its identity, its checkpoints, the folders of its partitions, and whether
//! it was left in order.
//!
//! Everything written here is durable when the call returns, unlike in Apache Kafka, whose freshly formatted directory
//! does not survive a power cut.

mod checkpoints;
mod folder;
mod future;
mod links;
mod lives;
mod meta_properties;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use model::{BrokerEpoch, TopicPartition, Uuid};

use crate::journal::witness;
use crate::log::{OpenError, Shutdown};
use checkpoints::CheckpointFiles;
pub use checkpoints::{Arrival, Checkpoints};
use disk::locked;
use disk::{
    DirLock, Disk, RevocableDisk, UNCACHED_ALIGNMENT, WriteBuffers, aligned_buffer, create_dir_durably,
    out_of_use,
};
pub use folder::{FolderKind, PartitionFolder};
pub use future::{Assigned, FoundFuture, FutureFate, Switch, can_have_future, settle_moves};
pub use lives::DirLives;
use meta_properties::META_PROPERTIES;
pub use meta_properties::{MetaProperties, MetaPropertiesError};

/// Whoever uses the directory has it locked.
const LOCK: &str = ".lock";
const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";

/// A log directory that this process holds.
pub struct LogDir {
    disk: Arc<dyn Disk>,
    /// The same, for [`LogDir::release`].
    revocable: Arc<RevocableDisk>,
    path: PathBuf,
    /// `None` once it was released.
    lock: Mutex<Option<Arc<dyn DirLock>>>,
    /// Whether a partition lies on another file system.
    spans_file_systems: AtomicBool,
    checkpoint_files: CheckpointFiles,
    /// Partitions whose folder is here and whose log is not open, with how that was left.
    unopened: Mutex<BTreeMap<TopicPartition, Shutdown>>,
    /// Partitions that are about to move here: the checkpoints go on saying what they say of them.
    expected: Mutex<BTreeSet<TopicPartition>>,
}

/// How a directory was left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastShutdown {
    /// Whether logs may be opened without recovery.
    pub shutdown: Shutdown,
    /// The broker epoch that a clean end has noted (KIP-966, rule 85).
    pub broker_epoch: Option<BrokerEpoch>,
}

impl std::fmt::Debug for LogDir {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogDir")
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

/// Whether a directory that nobody uses was left in order: the next start has nothing to repair.
pub fn is_left_in_order(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
    disk.exists(&dir.join(CLEAN_SHUTDOWN))
}

impl LogDir {
    /// Takes the lock of a directory, making it where there is none (rule 104).
    pub fn open(disk: Arc<dyn Disk>, path: &Path) -> Result<LogDir, OpenError> {
        let was_there = disk.exists(path).map_err(OpenError::at(path))?;
        match create_dir_durably(&*disk, path) {
            // Who made it may not have synced its name; but a parent may be closed to us.
            Err(error) if was_there && error.kind() == io::ErrorKind::PermissionDenied => {}
            done => done.map_err(OpenError::at(path))?,
        }
        let lock = disk
            .lock_dir(path)
            .map_err(OpenError::at(&path.join(LOCK)))?
            .ok_or_else(|| OpenError::Locked {
                path: path.display().to_string(),
            })?;
        let revocable = Arc::new(RevocableDisk::new(disk));
        Ok(LogDir {
            disk: revocable.clone(),
            revocable,
            path: path.to_owned(),
            lock: Mutex::new(Some(Arc::from(lock))),
            spans_file_systems: AtomicBool::new(false),
            checkpoint_files: CheckpointFiles::new(),
            unopened: Mutex::default(),
            expected: Mutex::default(),
        })
    }

    /// Lets go of a directory that has failed, whoever still holds it: nothing is reached by its name any more, neither from
    /// here nor by its logs. Whether it can be opened anew; else a call is still under way, and this is to be asked again.
    pub fn release(&self) -> bool {
        let is_quiet = self.revocable.revoke();
        if is_quiet {
            *locked(&self.lock) = None;
        }
        is_quiet
    }

    /// The log of a partition could not be opened, and is as a shutdown has left it: the checkpoints go on saying what they
    /// say of it, and a directory with a log that waits for recovery is not noted as left in order.
    pub fn leave_unopened(&self, partition: TopicPartition, shutdown: Shutdown) {
        locked(&self.unopened).insert(partition, shutdown);
    }

    /// A partition that could not be opened is not here any more. Whether there was one.
    pub fn forget_unopened(&self, partition: &TopicPartition) -> bool {
        locked(&self.unopened).remove(partition).is_some()
    }

    /// The directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The disk it lies on.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// The memory for its logs' deferred appends.
    pub fn write_buffers(&self) -> &WriteBuffers {
        &self.revocable.write_buffers
    }

    /// Whether its file system has direct I/O in pages of 4096 bytes.
    pub fn has_direct_io(&self) -> bool {
        let direct = self
            .disk
            .open(&self.path.join(META_PROPERTIES))
            .ok()
            .and_then(|file| file.direct());
        let (mut page, skipped) = aligned_buffer(UNCACHED_ALIGNMENT);
        direct.is_some_and(|file| file.read_at(page.split_at_mut(skipped).1, 0).is_ok())
    }

    /// Makes everything in it durable at once, for who has many files to sync. A failure is final for the directory: what
    /// was not durable before may be gone (rule 109).
    pub fn sync_file_system(&self) -> io::Result<()> {
        let lock = locked(&self.lock).clone();
        lock.ok_or_else(out_of_use)?.sync_file_system()
    }

    /// Whether [`LogDir::sync_file_system`] can be relied on here.
    pub fn can_sync_file_system(&self) -> bool {
        !self.spans_file_systems()
            && locked(&self.lock)
                .as_ref()
                .is_some_and(|lock| lock.reports_failures())
    }

    /// Its identity; `None` when it was never formatted.
    pub fn meta_properties(&self) -> Result<Option<MetaProperties>, OpenError> {
        let path = self.path.join(META_PROPERTIES);
        let Some(content) = self.disk.read_if_there(&path).map_err(OpenError::at(&path))? else {
            return Ok(None);
        };
        let meta = MetaProperties::parse(&content).map_err(|error| OpenError::Content {
            path: path.display().to_string(),
            what: error.to_string(),
        })?;
        Ok(Some(meta))
    }

    /// Writes its identity.
    pub fn write_meta_properties(&self, meta: &MetaProperties) -> io::Result<()> {
        let path = self.path.join(META_PROPERTIES);
        if !self.disk.exists(&path)? {
            // `rm -r DIR/*` spares hidden files.
            witness::remove(&*self.disk, &self.path)?;
        }
        self.disk.replace(&path, &meta.render())
    }

    /// How it was left. The marker is gone durably when this returns: a crash while logs are opened counts as an
    /// unclean end (rule 93).
    pub fn take_last_shutdown(&self) -> Result<LastShutdown, OpenError> {
        let path = self.path.join(CLEAN_SHUTDOWN);
        let Some(content) = self.disk.read_if_there(&path).map_err(OpenError::at(&path))? else {
            return Ok(LastShutdown {
                shutdown: Shutdown::Unclean,
                broker_epoch: None,
            });
        };
        witness::remove(&*self.disk, &self.path).map_err(OpenError::at(&self.path))?;
        self.disk.remove_file(&path).map_err(OpenError::at(&path))?;
        self.disk
            .sync_dir(&self.path)
            .map_err(OpenError::at(&self.path))?;
        Ok(LastShutdown {
            shutdown: Shutdown::Clean,
            broker_epoch: parse_clean_shutdown(&content),
        })
    }

    /// Notes a clean end: the last thing that is written, after every log was closed and every checkpoint written. The
    /// marker is of the whole directory, for Apache Kafka too: refused while a log in it has yet to be recovered, which would
    /// then be opened as it is, whatever a crash has left in it.
    pub fn mark_clean_shutdown(&self, broker_epoch: BrokerEpoch) -> io::Result<()> {
        let unrecovered = |(partition, shutdown): (&TopicPartition, &Shutdown)| {
            (*shutdown == Shutdown::Unclean)
                .then(|| format!("the log of {partition} has not been recovered yet"))
        };
        if let Some(why) = locked(&self.unopened).iter().find_map(unrecovered) {
            return Err(io::Error::other(why));
        }
        let content = format!("{{\"version\":0,\"brokerEpoch\":{broker_epoch}}}");
        self.disk
            .replace(&self.path.join(CLEAN_SHUTDOWN), content.as_bytes())
    }

    /// The folders of partitions, in order of their names. What is not one is left alone. A symbolic link counts, also
    /// one whose target is missing: its partition is unavailable, not new.
    pub fn partition_folders(&self) -> io::Result<Vec<PartitionFolder>> {
        let mut folders = Vec::new();
        for entry in self.disk.list(&self.path)? {
            if let Some(folder) = PartitionFolder::parse(&self.path, &entry.name)
                && (entry.is_dir || self.is_broken_link(&folder.path))
            {
                folders.push(folder);
            }
        }
        Ok(folders)
    }

    /// The folder of a partition. The topic's name has been validated.
    pub fn partition_path(&self, partition: &TopicPartition) -> PathBuf {
        self.path.join(partition.to_string())
    }

    /// Takes the folder of a deleted partition out of use, durably; [`LogDir::remove_folder`] frees the space.
    pub fn retire_folder(&self, path: &Path, kind: FolderKind, unique: Uuid) -> io::Result<PathBuf> {
        let retired = self.rename_folder(path, kind, unique)?;
        self.sync_names()?;
        Ok(retired)
    }

    /// The same for one of many: [`LogDir::sync_names`] makes all of them durable.
    pub fn rename_folder(&self, path: &Path, kind: FolderKind, unique: Uuid) -> io::Result<PathBuf> {
        let name = path
            .file_name()
            .and_then(|name| name.to_str())
            .unwrap_or_default();
        let retired = self.path.join(folder::retired_name(name, kind, unique));
        if self.disk.exists(&retired)? {
            self.disk.remove_dir_all(&retired)?;
        }
        self.disk.rename(path, &retired)?;
        Ok(retired)
    }

    /// Removes a folder that is out of use, and what is in it. That it is gone is durable with [`LogDir::sync_names`];
    /// a start that finds it removes it again.
    pub fn remove_folder(&self, path: &Path) -> io::Result<()> {
        self.empty_link_target(path)?;
        self.disk.remove_dir_all(path)
    }

    /// Makes durable which folders there are, and under which names.
    pub fn sync_names(&self) -> io::Result<()> {
        self.disk.sync_dir(&self.path)
    }
}

/// The broker epoch in a marker. Brokers before 3.7 wrote an empty file; what cannot be read names no epoch.
fn parse_clean_shutdown(content: &[u8]) -> Option<BrokerEpoch> {
    let text = std::str::from_utf8(content).ok()?;
    let (_, rest) = text.split_once("\"brokerEpoch\"")?;
    let number = rest.trim_start().strip_prefix(':')?.trim_start();
    let end = number
        .find(|c: char| !(c.is_ascii_digit() || c == '-'))
        .unwrap_or(number.len());
    number.get(..end)?.parse().ok().map(BrokerEpoch)
}

#[cfg(test)]
mod tests;
