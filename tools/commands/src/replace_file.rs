//! Replaces a configuration file, and keeps its owner and mode.

use std::ffi::OsString;
use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

/// Writes a file anew beside the old one and puts it in its place: whatever happens, one of them is there whole. Where
/// that cannot be, or would take the file from its owner, the old one is written over.
pub(super) fn replace(file: &Path, content: &[u8]) -> std::io::Result<()> {
    // A link stays one.
    let file = file.canonicalize()?;
    let mut name = OsString::from(".");
    name.push(file.file_name().unwrap_or_default());
    name.push(".gracchus-fix");
    let beside = file.with_file_name(name);
    // Left there by one that was cut short.
    let _ = std::fs::remove_file(&beside);
    let replaced = write_beside(&file, &beside, content).and_then(|()| std::fs::rename(&beside, &file));
    let Err(error) = replaced else { return Ok(()) };
    let _ = std::fs::remove_file(&beside);
    match error.kind() {
        // A folder or an owner of somebody else's; a file that is mounted by itself, as containers have it.
        ErrorKind::PermissionDenied | ErrorKind::ResourceBusy | ErrorKind::CrossesDevices => {
            write_over(&file, content)
        }
        _ => Err(error),
    }
}

fn write_beside(file: &Path, beside: &Path, content: &[u8]) -> std::io::Result<()> {
    let old = file.metadata()?;
    // Who opened it before it has the old one's mode could read its passwords afterwards.
    let mut new = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(beside)?;
    let made = new.metadata()?;
    if (made.uid(), made.gid()) != (old.uid(), old.gid()) {
        std::os::unix::fs::fchown(&new, Some(old.uid()), Some(old.gid()))?;
    }
    new.set_permissions(old.permissions())?;
    new.write_all(content)?;
    new.sync_all()
}

fn write_over(file: &Path, content: &[u8]) -> std::io::Result<()> {
    let mut old = File::options().write(true).open(file)?;
    old.write_all(content)?;
    old.set_len(content.len() as u64)?;
    old.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_replaced_file_keeps_owner_and_mode_whatever_was_left_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("n1");
        std::fs::write(&file, "a much longer text").unwrap();
        for left_over in ["n1.new", ".n1.gracchus-fix"] {
            std::fs::write(folder.path().join(left_over), "old").unwrap();
        }
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o640)).unwrap();
        // Only root can give a file away; for anybody else it is the own one.
        let _ = std::os::unix::fs::chown(&file, Some(1234), Some(1234));
        let before = file.metadata().unwrap();
        replace(&file, b"new").unwrap();
        let after = file.metadata().unwrap();
        let kept = |meta: &std::fs::Metadata| (meta.uid(), meta.gid(), meta.mode());
        assert_eq!(kept(&after), kept(&before));
        assert_eq!(std::fs::read(&file).unwrap(), b"new");
        assert!(!folder.path().join(".n1.gracchus-fix").exists());
        write_over(&file, b"ne").unwrap();
        assert_eq!(std::fs::read(&file).unwrap(), b"ne");
    }
}
