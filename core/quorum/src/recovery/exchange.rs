//! Another folder takes the place of the metadata log, and the old one is kept.
//!
//! The new one is written under a name that means nothing. One rename decides; the two that follow are done by whoever comes
//! next, should the process end before them. None of the names can be taken for a partition's.

use std::io;
use std::path::{Path, PathBuf};

use metadata::Image;
use metadata::batch::ControlRecord;
use metadata::snapshot::{self, SnapshotId};
use storage::Disk;

use crate::error::{LogError, log_disk};
use crate::format::folder;
use crate::generation::{self, GENERATION, Generation, LOST_VOTERS};
use crate::snapshots;

const UNFINISHED: &str = "metadata-recovered.tmp";
const DECIDED: &str = "metadata-recovered";
/// A number follows.
const KEPT: &str = "metadata-before-recovery.";

/// What the new folder holds.
pub(super) struct NewLog<'a> {
    pub(super) generation: &'a Generation,
    pub(super) image: &'a Image,
    pub(super) quorum: Vec<ControlRecord>,
    pub(super) lost_voters: &'a [(String, u16)],
}

/// Yields where the old log is kept, if there was one.
pub(super) fn exchange(
    disk: &dyn Disk,
    log_dir: &Path,
    log: &NewLog<'_>,
    now_ms: i64,
) -> Result<Option<PathBuf>, LogError> {
    finish(disk, log_dir)?;
    let dir = &log_dir.join(UNFINISHED);
    if disk.exists(dir).map_err(log_disk(dir))? {
        disk.remove_dir_all(dir).map_err(log_disk(dir))?;
    }
    let made = disk.create_dir_all(dir).and_then(|()| disk.sync_dir(log_dir));
    made.map_err(log_disk(dir))?;
    snapshots::write(disk, dir, SnapshotId::at(log.image.position), &mut |out| {
        snapshot::write_image(log.image, log.quorum.clone(), now_ms, out)
    })?;
    generation::write(disk, &dir.join(GENERATION), log.generation)?;
    if !log.lost_voters.is_empty() {
        let line = |(host, port): &(String, u16)| format!("{port} {host}\n");
        let lines: Vec<String> = log.lost_voters.iter().map(line).collect();
        let written = disk.replace(&dir.join(LOST_VOTERS), lines.concat().as_bytes());
        written.map_err(log_disk(dir))?;
    }
    rename(disk, log_dir, dir, &log_dir.join(DECIDED)).map_err(log_disk(dir))?;
    finish(disk, log_dir)
}

/// Completes a recovery that was decided, if there is one: before the log of a locked directory is opened. Yields where it
/// has put the old log.
pub fn finish(disk: &dyn Disk, log_dir: &Path) -> Result<Option<PathBuf>, LogError> {
    let (decided, live) = (log_dir.join(DECIDED), log_dir.join(folder()));
    let steps = || -> io::Result<Option<PathBuf>> {
        if !disk.exists(&decided)? {
            return Ok(None);
        }
        // A process that was killed may have renamed, and not synced.
        disk.sync_dir(log_dir)?;
        let kept = disk
            .exists(&live)?
            .then(|| free_name(disk, log_dir))
            .transpose()?;
        if let Some(kept) = &kept {
            rename(disk, log_dir, &live, kept)?;
        }
        rename(disk, log_dir, &decided, &live)?;
        Ok(kept)
    };
    steps().map_err(log_disk(log_dir))
}

/// The folder that the next start would open.
pub(super) fn newest_folder(disk: &dyn Disk, log_dir: &Path) -> io::Result<PathBuf> {
    let decided = log_dir.join(DECIDED);
    Ok(match disk.exists(&decided)? {
        true => decided,
        false => log_dir.join(folder()),
    })
}

fn free_name(disk: &dyn Disk, log_dir: &Path) -> io::Result<PathBuf> {
    let entries = disk.list(log_dir)?;
    let numbers = entries
        .iter()
        .filter_map(|entry| entry.name.strip_prefix(KEPT)?.parse::<u32>().ok());
    let number = u64::from(numbers.max().unwrap_or(0)) + 1;
    Ok(log_dir.join(format!("{KEPT}{number}")))
}

fn rename(disk: &dyn Disk, log_dir: &Path, from: &Path, to: &Path) -> io::Result<()> {
    disk.rename(from, to)?;
    disk.sync_dir(log_dir)
}
