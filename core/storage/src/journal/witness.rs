//! A hidden file that exists while a journal is in use. Without it, the loss of all the journal's files would look like a
//! directory that never had one. Its name matches no pattern that someone would use to delete them.
//!
//! Earlier releases and Apache Kafka leave it behind when they remove or ignore a journal. So it names the process that wrote it,
//! and counts only until another one has registered or shut down cleanly. If such a process is killed before either, the journal is
//! wrongly reported as missing.

use std::io;
use std::path::Path;

use model::Uuid;

use crate::shutdown::LIVES;
use disk::Disk;

/// The name of the file that records that a log directory has a journal.
pub const JOURNAL_WITNESS: &str = ".gracchus-unflushed";

/// Called once the journal's own files are durable.
pub(super) fn write(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let incarnation = last_incarnation(disk, dir)?.unwrap_or(Uuid::ZERO);
    disk.write(&dir.join(JOURNAL_WITNESS), incarnation.to_string().as_bytes())?
        .sync_data()?;
    disk.sync_dir(dir)
}

/// Whether the directory must have a journal.
pub(super) fn expects_journal(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
    let Some(writer) = disk.read_if_there(&dir.join(JOURNAL_WITNESS))? else {
        return Ok(false);
    };
    Ok(last_incarnation(disk, dir)?.is_none_or(|last| last.to_string().as_bytes() == writer))
}

/// Removes it durably. Called before any of the journal's files is removed.
pub(crate) fn remove(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let path = dir.join(JOURNAL_WITNESS);
    if disk.exists(&path)? {
        disk.remove_file(&path)?;
        disk.sync_dir(dir)?;
    }
    Ok(())
}

/// The incarnation id of the last process that registered with this directory: the line after the broker epoch.
fn last_incarnation(disk: &dyn Disk, dir: &Path) -> io::Result<Option<Uuid>> {
    let lives = disk.read_if_there(&dir.join(LIVES))?.unwrap_or_default();
    let lives = String::from_utf8_lossy(&lives);
    Ok(lives.lines().nth(1).and_then(|id| id.trim().parse().ok()))
}
