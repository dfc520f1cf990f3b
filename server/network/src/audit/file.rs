//! The file of the audit log, which only its owner may read, and the former ones beside it.

use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::PathBuf;

use broker_config::AuditConfig;

const MODE: u32 = 0o600;

/// The file that is written to.
pub(super) struct AuditFile {
    config: AuditConfig,
    /// None after a failure: the next write opens it again.
    file: Option<File>,
}

impl AuditFile {
    /// Opens it, or makes it.
    pub(super) fn open(config: &AuditConfig) -> io::Result<AuditFile> {
        Ok(AuditFile {
            file: Some(open(config)?),
            config: config.clone(),
        })
    }

    /// Appends whole lines or none, to a new file where this one has no room for them.
    pub(super) fn append(&mut self, lines: &str) -> io::Result<()> {
        let mut file = self.file.take().map_or_else(|| open(&self.config), Ok)?;
        // A device or a pipe has no length.
        let mut length = file.metadata()?.len();
        if length > 0 && length.saturating_add(lines.len() as u64) > self.config.max_bytes && self.is_own() {
            file.sync_data()?;
            self.rotate()?;
            (file, length) = (open(&self.config)?, 0);
        }
        if let Err(error) = file.write_all(lines.as_bytes()) {
            // Half a line would spoil the next one too.
            let _ = file.set_len(length);
            return Err(error);
        }
        self.file = Some(file);
        Ok(())
    }

    /// Makes durable what was written, where that can be.
    pub(super) fn sync(&self) {
        if let Some(file) = &self.file {
            let _ = file.sync_data();
        }
    }

    /// A link such as `/dev/stdout` is not ours to rename.
    fn is_own(&self) -> bool {
        std::fs::symlink_metadata(&self.config.file).map_or(true, |found| found.is_file())
    }

    fn rotate(&self) -> io::Result<()> {
        for number in (0..self.config.max_files).rev() {
            match std::fs::rename(self.numbered(number), self.numbered(number + 1)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    fn numbered(&self, number: usize) -> PathBuf {
        let mut name = self.config.file.clone().into_os_string();
        if number > 0 {
            name.push(format!(".{number}"));
        }
        name.into()
    }
}

fn open(config: &AuditConfig) -> io::Result<File> {
    let file = OpenOptions::new()
        .append(true)
        .create(true)
        .mode(MODE)
        .open(&config.file)?;
    if std::fs::symlink_metadata(&config.file)?.is_file() {
        file.set_permissions(Permissions::from_mode(MODE))?;
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_file_is_begun_anew_and_the_oldest_goes() {
        let dir = tempfile::tempdir().unwrap();
        let config = AuditConfig {
            file: dir.path().join("audit"),
            max_bytes: 4,
            max_files: 2,
            has_data: false,
        };
        std::fs::write(&config.file, "0\n").unwrap();
        let mut file = AuditFile::open(&config).unwrap();
        assert_eq!(config.file.metadata().unwrap().permissions().mode() & 0o777, MODE);
        for number in 1..7 {
            file.append(&format!("{number}\n")).unwrap();
        }
        for (name, content) in [("audit", "6\n"), ("audit.1", "4\n5\n"), ("audit.2", "2\n3\n")] {
            let path = dir.path().join(name);
            assert_eq!(std::fs::read_to_string(&path).unwrap(), content);
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, MODE);
        }
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 3);
    }
}
