//! Tells an empty data directory whose disk is not mounted from a new one, where this machine has the evidence.
//!
//! The evidence is what should be mounted (`/etc/fstab`, systemd's mount units), and where the directory was at an earlier
//! start, which is kept in the user's state directory. A directory that was merely emptied or removed counts as new.

use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use gracchus_terminal::failure::Usage;

use crate::node_config::identity;

/// How many data directories are remembered.
const REMEMBERED_MAX: usize = 100;

/// What this machine says about its mounts.
pub(super) struct Machine {
    mounted: Vec<PathBuf>,
    /// Mount points that are configured, each with the file that says so.
    configured: Vec<(PathBuf, PathBuf)>,
    /// Has a line for each data directory, newest first: path, mount point and fingerprint, with tabs between them.
    history: Option<PathBuf>,
}

impl Machine {
    pub(super) fn read() -> Machine {
        let state = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from);
        let state = state.filter(|path| path.is_absolute());
        let state = state.or_else(|| Some(std::env::home_dir()?.join(".local/state")));
        let table = text_of(Path::new("/proc/self/mountinfo"));
        let points = table.lines().filter_map(|line| line.split(' ').nth(4));
        Machine {
            mounted: points.map(unescape).collect(),
            configured: configured_mounts(Path::new("/etc")),
            history: state.map(|state| state.join("gracchus/data-directories")),
        }
    }

    /// Refuses a directory that is about to be formatted if its disk is missing.
    pub(super) fn check_mounted(&self, dir: &Path) -> Result<(), Usage> {
        let dir = resolve(dir);
        match self.missing_mount(&dir).or_else(|| self.missing_data(&dir)) {
            None => Ok(()),
            Some(why) => Err(Usage(format!(
                "{} is not formatted, and {why}; mount its disk, or add --ignore-unmounted to format it \
                 anyway",
                dir.display()
            ))),
        }
    }

    /// Notes where a formatted directory is. The guard is an extra: a start does not fail for it.
    pub(super) fn remember(&self, dir: &Path) {
        let dir = resolve(dir);
        // A log directory holds nothing but partitions, and the note would go away with the disk.
        let history = self
            .history
            .as_deref()
            .filter(|it| !resolve(it).starts_with(&dir));
        let (Some(history), Some(point), Some(print)) = (history, self.mount_point(&dir), fingerprint(&dir))
        else {
            return;
        };
        let (old, key) = (text_of(history), format!("{}\t", dir.display()));
        let line = format!("{key}{}\t{print}", point.display());
        if old.lines().any(|known| known == line) {
            return;
        }
        let others = old.lines().filter(|known| !known.starts_with(&key));
        let lines: Vec<&str> = [line.as_str()]
            .into_iter()
            .chain(others)
            .take(REMEMBERED_MAX)
            .collect();
        if let Err(error) = replace(history, &(lines.join("\n") + "\n")) {
            tracing::info!(
                "cannot write {}, so a later start may not detect an unmounted disk: {error}",
                history.display()
            );
        }
    }

    fn mount_point(&self, dir: &Path) -> Option<&PathBuf> {
        let above = self.mounted.iter().filter(|point| dir.starts_with(point));
        above.max_by_key(|point| point.as_os_str().len())
    }

    fn missing_mount(&self, dir: &Path) -> Option<String> {
        let actual = self.mount_point(dir)?;
        let is_missing = |point: &Path| dir.starts_with(point) && !actual.starts_with(point);
        let (point, source) = self.configured.iter().find(|(point, _)| is_missing(point))?;
        Some(format!(
            "{} is not mounted although {} lists it",
            point.display(),
            source.display()
        ))
    }

    fn missing_data(&self, dir: &Path) -> Option<String> {
        let (history, key) = (text_of(self.history.as_deref()?), format!("{}\t", dir.display()));
        let line = history.lines().find_map(|line| line.strip_prefix(&key))?;
        let (point, print) = line.split_once('\t')?;
        if !self.mount_point(dir)?.starts_with(point) {
            return Some(format!(
                "it was previously used with a file system mounted at {point}"
            ));
        }
        // An empty directory has taken its place, as when the disk is mounted under another name.
        let siblings = dir.parent().filter(|_| dir.exists())?.read_dir().ok()?;
        let mut siblings = siblings.flatten().map(|entry| entry.path());
        let moved = siblings.find(|sibling| fingerprint(sibling).as_deref() == Some(print))?;
        Some(format!("its previous data is now at {}", moved.display()))
    }
}

/// Tells a formatted directory from all others, its copies included.
fn fingerprint(dir: &Path) -> Option<String> {
    let (own, inode) = (identity(dir)?, dir.metadata().ok()?.ino());
    Some(format!("{} {} {inode}", own.cluster_id, own.node_id))
}

/// The mount points of `fstab` and of the administrator's mount units. Units of packages may well be disabled.
fn configured_mounts(etc: &Path) -> Vec<(PathBuf, PathBuf)> {
    let (fstab, mut found) = (etc.join("fstab"), Vec::new());
    for line in text_of(&fstab)
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'))
    {
        found.extend(
            line.split_whitespace()
                .nth(1)
                .map(|point| (unescape(point), fstab.clone())),
        );
    }
    let units = etc
        .join("systemd/system")
        .read_dir()
        .into_iter()
        .flatten()
        .flatten();
    for unit in units
        .map(|unit| unit.path())
        .filter(|unit| unit.extension() == Some("mount".as_ref()))
    {
        let text = text_of(&unit);
        let mut keys = text.lines().filter_map(|line| line.split_once('='));
        let point = keys.find(|(key, _)| key.trim() == "Where");
        found.extend(point.map(|(_, point)| (PathBuf::from(point.trim()), unit)));
    }
    found.retain(|(point, _)| point.is_absolute());
    found
        .into_iter()
        .map(|(point, source)| (resolve(&point), source))
        .collect()
}

/// The absolute path without symbolic links, as far as it exists.
fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let resolved = path.ancestors().find_map(|above| {
        let (mut real, rest) = (above.canonicalize().ok()?, path.strip_prefix(above).ok()?);
        real.extend(rest);
        Some(real)
    });
    resolved.unwrap_or(path)
}

fn unescape(point: &str) -> PathBuf {
    PathBuf::from(point.replace("\\040", " ").replace("\\134", "\\"))
}

/// Empty where the file cannot be read.
fn text_of(path: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned()
}

fn replace(file: &Path, text: &str) -> std::io::Result<()> {
    let dir = file.parent().unwrap_or(Path::new("/"));
    std::fs::create_dir_all(dir)?;
    let mut new = tempfile::NamedTempFile::new_in(dir)?;
    new.write_all(text.as_bytes())?;
    new.as_file().sync_data()?;
    new.persist(file)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn machine(root: &Path, mounted: &[&Path]) -> Machine {
        let mounted = [Path::new("/")].into_iter().chain(mounted.iter().copied());
        Machine {
            mounted: mounted.map(resolve).collect(),
            configured: configured_mounts(&root.join("etc")),
            history: Some(root.join("state/history")),
        }
    }

    fn format(dir: &Path) {
        fs::create_dir_all(dir).unwrap();
        fs::write(
            dir.join("meta.properties"),
            "version=1\ncluster.id=c\nnode.id=1\n",
        )
        .unwrap();
    }

    #[test]
    fn a_directory_below_a_configured_mount_point_needs_that_mount() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        fs::create_dir_all(root.join("etc/systemd/system")).unwrap();
        let shown = root.display();
        let fstab = format!(
            "/dev/a / ext4\n#/dev/b {shown}/old ext4\n/dev/c {shown}/disk\\0401 xfs\n/dev/d none swap\n"
        );
        fs::write(root.join("etc/fstab"), fstab).unwrap();
        fs::write(
            root.join("etc/systemd/system/a.mount"),
            format!("[Mount]\nWhere={shown}/unit\n"),
        )
        .unwrap();
        for point in ["disk 1", "unit"].map(|name| root.join(name)) {
            for dir in [point.clone(), point.join("data")] {
                assert!(machine(root, &[]).check_mounted(&dir).is_err(), "{dir:?}");
                assert!(machine(root, &[&point]).check_mounted(&dir).is_ok(), "{dir:?}");
            }
        }
        assert!(machine(root, &[]).check_mounted(&root.join("old")).is_ok());
    }

    #[test]
    fn a_directory_needs_the_mount_that_it_had_at_an_earlier_start() {
        let root = tempfile::tempdir().unwrap();
        let (root, point) = (root.path(), root.path().join("disk"));
        let dir = point.join("data");
        format(&dir);
        machine(root, &[&point]).remember(&dir);
        fs::remove_dir_all(&dir).unwrap();
        assert!(machine(root, &[]).check_mounted(&dir).is_err());
        assert!(
            machine(root, &[&point]).check_mounted(&dir).is_ok(),
            "it was wiped"
        );
    }

    #[test]
    fn an_empty_directory_in_the_place_of_the_data_is_refused_while_that_is_next_to_it() {
        let root = tempfile::tempdir().unwrap();
        let [dir, away] = ["disk", "away"].map(|name| root.path().join(name));
        let machine = machine(root.path(), &[]);
        format(&dir);
        machine.remember(&dir);
        fs::rename(&dir, &away).unwrap();
        assert!(machine.check_mounted(&dir).is_ok(), "no mount point is left");
        fs::create_dir(&dir).unwrap();
        assert!(machine.check_mounted(&dir).is_err());
        fs::remove_dir_all(&away).unwrap();
        assert!(machine.check_mounted(&dir).is_ok());
    }
}
