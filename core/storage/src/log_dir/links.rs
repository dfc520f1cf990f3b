//! Partition directories that are symbolic links or mount points: operators move a large partition to another disk that way.

use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;

use super::LogDir;
use crate::epochs::EPOCH_FILE;
use crate::partition_metadata::PARTITION_METADATA;
use disk::if_there;
use disk::locked;

impl LogDir {
    /// To be called before a log is opened or created in a partition directory. If that is on another file system,
    /// [`LogDir::can_sync_file_system`] is false from now on. Returns whether it is.
    pub fn note_file_system_of(&self, partition_dir: &Path) -> bool {
        let lock = locked(&self.lock).clone();
        let is_elsewhere = lock.is_some_and(|lock| !lock.covers(partition_dir));
        self.spans_file_systems.fetch_or(is_elsewhere, Ordering::AcqRel);
        is_elsewhere
    }

    /// Whether a partition was found on another file system.
    pub fn spans_file_systems(&self) -> bool {
        self.spans_file_systems.load(Ordering::Acquire)
    }

    /// Whether a path is a symbolic link whose target cannot be reached.
    pub fn is_broken_link(&self, path: &Path) -> bool {
        self.disk.is_link(path).unwrap_or(false) && !self.disk.exists(path).unwrap_or(false)
    }

    /// If the path is a symbolic link, removes the files of the log behind it. The target directory and anything else in it
    /// are the operator's, and stay.
    pub(super) fn empty_link_target(&self, path: &Path) -> io::Result<()> {
        if !self.disk.is_link(path)? {
            return Ok(());
        }
        let Some(entries) = if_there(self.disk.list(path))? else {
            return Ok(());
        };
        for entry in entries.iter().filter(|it| !it.is_dir && is_log_file(&it.name)) {
            self.disk.remove_file_if_there(&path.join(&entry.name))?;
        }
        // Once the link is gone, nothing would remove files that a crash brings back.
        self.disk.sync_dir(path)
    }
}

fn is_log_file(name: &str) -> bool {
    let is_offset = |stem: &str| stem.len() == 20 && stem.bytes().all(|byte| byte.is_ascii_digit());
    name.split_once('.').is_some_and(|(stem, _)| is_offset(stem))
        || [PARTITION_METADATA, EPOCH_FILE, "gracchus-"]
            .iter()
            .any(|prefix| name.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;
    use std::sync::Arc;

    use model::Uuid;

    use super::*;
    use crate::{FolderKind, RealDisk};

    #[test]
    fn a_linked_partition_is_listed_and_deleted_with_its_log_files_only() {
        let root = tempfile::tempdir().unwrap();
        let dir = LogDir::open(Arc::new(RealDisk), &root.path().join("data")).unwrap();
        let target = root.path().join("elsewhere");
        fs::create_dir(&target).unwrap();
        for name in ["00000000000000000000.log", "partition.metadata", "notes.txt"] {
            fs::write(target.join(name), "content").unwrap();
        }
        symlink(&target, dir.path().join("linked-0")).unwrap();
        symlink(root.path().join("missing"), dir.path().join("broken-0")).unwrap();
        fs::write(dir.path().join("file-0"), "").unwrap();

        let folders = dir.partition_folders().unwrap();
        let names: Vec<_> = folders.iter().map(|it| it.topic_partition.to_string()).collect();
        assert_eq!(names, ["broken-0", "linked-0"]);
        for folder in folders {
            let retired = dir.retire_folder(&folder.path, FolderKind::Deleted, Uuid([1; 16]));
            dir.remove_folder(&retired.unwrap()).unwrap();
        }
        assert_eq!(dir.partition_folders().unwrap(), []);
        let left: Vec<_> = target
            .read_dir()
            .unwrap()
            .map(|it| it.unwrap().file_name())
            .collect();
        assert_eq!(left, ["notes.txt"]);
    }

    #[test]
    fn syncfs_is_not_used_once_a_partition_is_on_another_file_system() {
        let root = tempfile::tempdir().unwrap();
        let dir = LogDir::open(Arc::new(RealDisk), root.path()).unwrap();
        let [new, near, far] = ["new-0", "near-0", "far-0"].map(|name| root.path().join(name));
        fs::create_dir(&near).unwrap();
        symlink("/proc", &far).unwrap();
        let before = dir.can_sync_file_system();
        assert!(!dir.note_file_system_of(&new) && !dir.note_file_system_of(&near));
        assert_eq!(dir.can_sync_file_system(), before);
        assert!(dir.note_file_system_of(&far));
        assert!(!dir.can_sync_file_system());
    }
}
