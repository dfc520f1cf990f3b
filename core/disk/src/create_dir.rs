//! Creates directories that survive a power loss.

use std::io;
use std::path::Path;

use super::Disk;

/// Creates a directory and its missing ancestors, and syncs the parent of each.
pub fn create_dir_durably(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    let mut missing: Vec<&Path> = path
        .ancestors()
        .take_while(|dir| !disk.exists(dir).unwrap_or(false))
        .collect();
    if missing.is_empty() {
        // The process that created it may have been killed before the sync.
        missing.push(path);
    }
    disk.create_dir_all(path)?;
    for dir in missing.into_iter().rev() {
        match dir.parent() {
            Some(parent) if parent.as_os_str().is_empty() => disk.sync_dir(Path::new("."))?,
            Some(parent) => disk.sync_dir(parent)?,
            None => {}
        }
    }
    Ok(())
}
