//! What the operating system says of a log directory: whether it is still the one that was opened, and whether an empty one
//! is a new disk or the bare folder on which a disk should be mounted.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::StatVfsMountFlags;
use storage::{DirEntry, Disk, Shortage};

use crate::replicas::dir::HostedDir;

/// In the directory of the metadata log: a line for each log directory, its path and where its file system was mounted when
/// it last worked, with a tab between. Apache Kafka leaves the file alone.
const MOUNTS: &str = "gracchus-mounts";

/// The device and the inode of a directory's `meta.properties`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::replicas) struct Identity(u64, u64);

impl HostedDir {
    /// Puts the directory out of use if it is not where it was, or cannot be written. Files that are open go on working
    /// after they were removed or their disk was detached, and new ones would fill the file system above.
    pub(in crate::replicas) fn look_at_place(&self) {
        let path = self.log_dir().path();
        let is_read_only = || {
            let system = rustix::fs::statvfs(path);
            system.is_ok_and(|it| it.f_flag.contains(StatVfsMountFlags::RDONLY))
        };
        let found = std::fs::metadata(path.join("meta.properties"));
        match found.map(|file| Identity(file.dev(), file.ino())) {
            Ok(now) if *self.identity.get_or_init(|| now) != now => {
                self.fail("it was replaced by another directory");
            }
            Ok(_) if is_read_only() => self.fail("its file system is read-only"),
            Err(error) if Shortage::behind(&error).is_none() => {
                self.fail(&format!(
                    "it was removed or unmounted, or cannot be read: {error}"
                ));
            }
            Ok(_) | Err(_) => {}
        }
    }
}

/// Where the file system of a path is mounted; `None` where the system does not tell.
pub(super) fn mount_point(path: &Path) -> Option<PathBuf> {
    let table = std::fs::read("/proc/self/mountinfo").ok()?;
    mount_point_in(&String::from_utf8_lossy(&table), &path.canonicalize().ok()?)
}

/// The device does not tell: a folder may be mounted from the same one.
fn mount_point_in(table: &str, path: &Path) -> Option<PathBuf> {
    let points = table.lines().filter_map(|line| line.split(' ').nth(4));
    let points = points.map(|point| PathBuf::from(point.replace("\\040", " ").replace("\\134", "\\")));
    points
        .filter(|point| path.starts_with(point))
        .max_by_key(|point| point.as_os_str().len())
}

fn notes(disk: &dyn Disk, metadata_dir: &Path) -> io::Result<Vec<(PathBuf, PathBuf)>> {
    let content = disk
        .read_if_there(&metadata_dir.join(MOUNTS))?
        .unwrap_or_default();
    let text = String::from_utf8_lossy(&content);
    let pairs = text.lines().filter_map(|line| line.split_once('\t'));
    Ok(pairs.map(|(path, point)| (path.into(), point.into())).collect())
}

/// Where the file system of a directory was mounted when it last worked.
pub(super) fn noted_mount_point(disk: &dyn Disk, metadata_dir: &Path, path: &Path) -> Option<PathBuf> {
    let mut notes = notes(disk, metadata_dir).ok()?.into_iter();
    notes.find(|(noted, _)| noted == path).map(|(_, point)| point)
}

/// Notes, durably, where the file system of a directory that works is mounted.
pub(super) fn note_mount_point(
    disk: &dyn Disk,
    metadata_dir: &Path,
    (path, point): (PathBuf, PathBuf),
) -> io::Result<()> {
    let mut notes = notes(disk, metadata_dir)?;
    if notes.iter().any(|(noted, at)| *noted == path && *at == point) {
        return Ok(());
    }
    notes.retain(|(noted, _)| *noted != path);
    notes.push((path, point));
    let line = |(path, point): &(PathBuf, PathBuf)| format!("{}\t{}\n", path.display(), point.display());
    let lines: Vec<String> = notes.iter().map(line).collect();
    disk.replace(&metadata_dir.join(MOUNTS), lines.concat().as_bytes())
}

/// Whether this broker may have written a file after its directory was emptied, before it noticed.
pub(super) fn is_left_over(entry: &DirEntry) -> bool {
    !entry.is_dir && entry.name.trim_end_matches(".tmp").ends_with("-checkpoint")
}

/// Whether a directory without `meta.properties` is a new disk: it is empty, and on a file system that is mounted where the
/// old one was, or nearer. Else, what to do.
pub(super) fn check_new_disk(
    entries: &[DirEntry],
    was: Option<&Path>,
    is: Option<&Path>,
) -> Result<(), String> {
    const FORMAT: &str = "format it as a new directory with `gracchus storage format --ignore-formatted`";
    let is_nothing = |it: &DirEntry| {
        is_left_over(it) || [".lock", storage::JOURNAL_WITNESS, "lost+found"].contains(&it.name.as_str())
    };
    if let Some(entry) = entries.iter().find(|entry| !is_nothing(entry)) {
        return Err(format!(
            "it has no meta.properties but contains {}; restore meta.properties, or empty the directory",
            entry.name
        ));
    }
    match (was, is) {
        (Some(was), Some(is)) if is.starts_with(was) => Ok(()),
        (Some(was), Some(is)) => Err(format!(
            "it is empty and on the file system mounted at {}, but its disk was mounted at {}; mount a disk \
             there or, if this is intended, {FORMAT}",
            is.display(),
            was.display()
        )),
        _ => Err(format!(
            "it is empty, and its disk may not be mounted; if it is mounted, {FORMAT}"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_lies_on_what_is_mounted_nearest_above_it() {
        let table = "20 1 8:1 / / rw - ext4 /dev/a rw\n21 20 8:1 /x /mnt/disk\\0401 rw - ext4 /dev/a rw\n";
        let point = |path: &str| mount_point_in(table, Path::new(path)).unwrap();
        assert_eq!(point("/mnt/disk 1/logs"), Path::new("/mnt/disk 1"));
        assert_eq!(point("/mnt/disk 10/logs"), Path::new("/"));
    }

    #[test]
    fn only_an_empty_directory_on_a_mounted_disk_is_a_new_one() {
        let check = |names: &[&str], was: Option<&str>, is: &str| {
            let entry = |name: &&str| DirEntry {
                name: (*name).to_owned(),
                is_dir: name.ends_with(['0', 'd']),
            };
            let entries: Vec<DirEntry> = names.iter().map(entry).collect();
            check_new_disk(&entries, was.map(Path::new), Some(Path::new(is)))
        };
        let nothing = [
            "lost+found",
            ".lock",
            ".gracchus-unflushed",
            "replication-offset-checkpoint.tmp",
        ];
        assert_eq!(check(&nothing, Some("/mnt/b"), "/mnt/b"), Ok(()));
        assert_eq!(check(&[], Some("/"), "/mnt/b"), Ok(()));
        assert!(
            check(&[], Some("/mnt/b"), "/")
                .unwrap_err()
                .contains("mount a disk there")
        );
        assert!(check(&[], None, "/").unwrap_err().contains("may not be mounted"));
        assert!(
            check(&["t-0"], Some("/"), "/")
                .unwrap_err()
                .contains("contains t-0")
        );
    }
}
