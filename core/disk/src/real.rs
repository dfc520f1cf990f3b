//! The disk of the operating system: positioned reads and vectored writes, `fdatasync`, and the lock of a folder.

use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice, Read as _};
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::{FileExt, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::Arc;

use rustix::fs::{FlockOperation, OFlags};
use rustix::io::Errno;
use wire::FileSource;

use super::{DirEntry, DirLock, Disk, DiskFile, Shortage, UNCACHED_ALIGNMENT, aligned_buffer};

/// The most slices one `pwritev` takes (`IOV_MAX`).
const SLICES_AT_ONCE: usize = 1024;
/// What the first read of a whole file asks for.
const SHORT_FILE: usize = 512;
/// The last tenth of a disk is not reserved for anybody.
const UNRESERVED_FRACTION: u64 = 10;

/// The file system of this machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

#[derive(Debug)]
struct RealFile(File);

fn open_file(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    Ok(open_with_len(options, path)?.0)
}

/// Opens a regular file, and returns it with its length. Opening a pipe would block until it has another end.
fn open_with_len(options: &mut OpenOptions, path: &Path) -> io::Result<(File, u64)> {
    let no_wait = OFlags::NONBLOCK | OFlags::NOCTTY;
    let file = options.custom_flags(no_wait.bits().cast_signed()).open(path);
    // Whoever opens many files of a folder knows only the folder.
    let name = path.file_name().unwrap_or_default().display();
    match file.and_then(|file| Ok((file.metadata()?, file))) {
        Ok((metadata, file)) if metadata.is_file() => Ok((file, metadata.len())),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            Err(io::Error::new(error.kind(), format!("{name}: {error}")))
        }
        // NXIO is of a socket or a device.
        Err(error) if !matches!(errno(&error), Some(Errno::NXIO | Errno::ISDIR)) => Err(error),
        _ => Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("{name} is not a regular file; move it elsewhere"),
        )),
    }
}

fn open_or_create(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    open_file(options.read(true).write(true).create(true).truncate(false), path)
}

fn errno(error: &io::Error) -> Option<Errno> {
    error.raw_os_error().map(Errno::from_raw_os_error)
}

/// A failed sync is never a [`Shortage`], which callers retry. NFS and thin volumes can report `ENOSPC` here, once, and the
/// next sync succeeds without the data (rule 109).
fn sync_error(error: io::Error) -> io::Error {
    match Shortage::behind(&error) {
        Some(_) => io::Error::other(error),
        None => error,
    }
}

/// The lock file: open since before anything was written, so that the system owes it every error since.
struct RealLock {
    file: File,
    reports_failures: bool,
}

impl Drop for RealLock {
    /// Closing is not enough: a child that any thread has just begun holds a copy of the descriptor until its exec, and
    /// with that the flock.
    fn drop(&mut self) {
        let _ = rustix::fs::flock(&self.file, FlockOperation::Unlock);
    }
}

impl DirLock for RealLock {
    fn sync_file_system(&self) -> io::Result<()> {
        platform::current()
            .sync_file_system(&self.file)
            .map_err(sync_error)
    }

    fn reports_failures(&self) -> bool {
        self.reports_failures
    }

    fn covers(&self, path: &Path) -> bool {
        match (fs::metadata(path), self.file.metadata()) {
            (Ok(other), Ok(own)) => other.dev() == own.dev(),
            (Err(error), _) => error.kind() == io::ErrorKind::NotFound,
            (_, Err(_)) => false,
        }
    }
}

impl FileSource for RealFile {
    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        Some(self.0.as_fd())
    }

    fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, position)
    }
}

impl DiskFile for RealFile {
    fn write_all_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        let mut position = position;
        for chunk in slices.chunks(SLICES_AT_ONCE) {
            let total: usize = chunk.iter().map(|slice| slice.len()).sum();
            let mut written = rustix::io::retry_on_intr(|| rustix::io::pwritev(&self.0, chunk, position))?;
            if written < total {
                // A short write: rare enough to finish slice by slice.
                let mut at = position;
                for slice in chunk {
                    let skipped = written.min(slice.len());
                    written -= skipped;
                    let rest = slice.get(skipped..).unwrap_or_default();
                    at += skipped as u64;
                    self.0.write_all_at(rest, at)?;
                    at += rest.len() as u64;
                }
            }
            position += total as u64;
        }
        Ok(())
    }

    fn direct(&self) -> Option<Arc<dyn DiskFile>> {
        let file = platform::current().open_direct(&self.0).ok()?;
        Some(Arc::new(RealFile(file)))
    }

    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.0.read_at(buffer, position)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn reserve(&self, length: u64) -> io::Result<()> {
        let space = rustix::fs::fstatvfs(&self.0)?;
        // Room that one partition may never use must not have the records of others refused.
        let spare = space
            .f_bavail
            .saturating_sub(space.f_blocks / UNRESERVED_FRACTION);
        if spare.saturating_mul(space.f_frsize) < length {
            return Err(io::ErrorKind::StorageFull.into());
        }
        platform::current().preallocate(self.0.as_fd(), length)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data().map_err(sync_error)
    }

    fn write_back(&self, range: Range<u64>) -> io::Result<()> {
        platform::current()
            .write_back(self.0.as_fd(), range)
            .map_err(sync_error)
    }

    fn reload(&self, position: u64) -> io::Result<()> {
        self.sync_data()?;
        // Pages are clean now: this drops them.
        platform::current().evict(self.0.as_fd(), position)
    }

    fn as_source(self: Arc<Self>) -> Arc<dyn FileSource> {
        self
    }
}

impl Disk for RealDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = open_file(OpenOptions::new().read(true).write(true), path)?;
        Ok(Arc::new(RealFile(file)))
    }

    fn open_read(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(RealFile(open_file(
            OpenOptions::new().read(true),
            path,
        )?)))
    }

    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = open_file(OpenOptions::new().read(true), path)?;
        let (mut buffer, skipped) = aligned_buffer(UNCACHED_ALIGNMENT);
        let page = buffer.get_mut(skipped..).unwrap_or_default();
        platform::current().bypass_cache(&file, page)?;
        Ok(Arc::new(RealFile(file)))
    }

    fn open_or_create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(RealFile(open_or_create(path)?)))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let (mut file, length) = open_with_len(OpenOptions::new().read(true), path)?;
        // A start reads several short files for each partition, so one `read` should be enough.
        let mut content = vec![0; SHORT_FILE];
        let read = rustix::io::retry_on_intr(|| rustix::io::read(&file, &mut content[..]))?;
        content.truncate(read);
        if read as u64 != length || read == SHORT_FILE {
            file.read_to_end(&mut content)?;
        }
        Ok(content)
    }

    fn len(&self, path: &Path) -> io::Result<u64> {
        Ok(fs::metadata(path)?.len())
    }

    fn modified_ms(&self, path: &Path) -> io::Result<Option<i64>> {
        let modified = fs::metadata(path)?.modified()?;
        let since = modified.duration_since(std::time::UNIX_EPOCH).ok();
        Ok(since.and_then(|since| i64::try_from(since.as_millis()).ok()))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else {
                continue;
            };
            let kind = entry.file_type()?;
            let is_dir = kind.is_dir() || (kind.is_symlink() && entry.path().is_dir());
            entries.push(DirEntry { name, is_dir });
        }
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        fs::exists(path)
    }

    fn is_link(&self, path: &Path) -> io::Result<bool> {
        Ok(fs::symlink_metadata(path)?.is_symlink())
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let folder = OFlags::DIRECTORY.bits().cast_signed();
        let dir = OpenOptions::new().read(true).custom_flags(folder).open(dir)?;
        dir.sync_all().map_err(sync_error)
    }

    fn lock_dir(&self, dir: &Path) -> io::Result<Option<Box<dyn DirLock>>> {
        let file = open_or_create(&dir.join(".lock"))?;
        // Java's FileChannel.tryLock is a POSIX record lock, which keeps Apache Kafka out but not a second holder in
        // this process; flock does that.
        let exclusive = FlockOperation::NonBlockingLockExclusive;
        let taken =
            rustix::fs::flock(&file, exclusive).and_then(|()| match platform::HAS_SEPARATE_RECORD_LOCKS {
                true => rustix::fs::fcntl_lock(&file, exclusive),
                false => Ok(()),
            });
        match taken {
            Err(Errno::WOULDBLOCK | Errno::ACCESS) => return Ok(None),
            taken => taken?,
        }
        let reports_failures = platform::current().can_sync_file_system(&file);
        Ok(Some(Box::new(RealLock {
            file,
            reports_failures,
        })))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn a_sync_error_keeps_its_message_and_is_no_shortage() {
        for errno in [Errno::NOSPC, Errno::DQUOT, Errno::NOMEM, Errno::AGAIN, Errno::IO] {
            let error = sync_error(errno.into());
            assert_eq!(Shortage::behind(&error), None, "{errno}");
            assert_eq!(error.to_string(), errno.to_string());
        }
    }

    #[test]
    fn a_lock_ends_with_its_holder_though_a_child_has_the_descriptor() {
        let folder = tempfile::tempdir().unwrap();
        let file = open_or_create(&folder.path().join(".lock")).unwrap();
        rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive).unwrap();
        let _inherited = file.try_clone().unwrap();
        let held = RealLock {
            file,
            reports_failures: true,
        };
        assert!(RealDisk.lock_dir(folder.path()).unwrap().is_none());
        drop(held);
        assert!(RealDisk.lock_dir(folder.path()).unwrap().is_some());
    }

    #[test]
    fn what_is_no_regular_file_is_refused_and_nobody_waits_for_it() {
        let folder = tempfile::tempdir().unwrap();
        let [pipe, socket, dir, linked] =
            ["pipe", "socket", "dir", "linked"].map(|name| folder.path().join(name));
        rustix::fs::mknodat(
            rustix::fs::CWD,
            &pipe,
            rustix::fs::FileType::Fifo,
            0o600.into(),
            0,
        )
        .unwrap();
        let _listener = UnixListener::bind(&socket).unwrap();
        fs::create_dir(&dir).unwrap();
        std::os::unix::fs::symlink(&pipe, &linked).unwrap();
        for path in [&pipe, &socket, &dir, &linked] {
            assert!(RealDisk.open(path).is_err(), "{path:?}");
            assert!(RealDisk.open_read(path).is_err(), "{path:?}");
            assert!(RealDisk.open_or_create(path).is_err(), "{path:?}");
            assert!(RealDisk.read(path).is_err(), "{path:?}");
            assert_eq!(RealDisk.sync_dir(path).is_ok(), path == &dir, "{path:?}");
        }
        let error = RealDisk.open(&pipe).unwrap_err().to_string();
        assert_eq!(error, "pipe is not a regular file; move it elsewhere");
        fs::rename(&pipe, folder.path().join(".lock")).unwrap();
        assert!(RealDisk.lock_dir(folder.path()).is_err());
        // A link to a file is as good as the file.
        fs::write(folder.path().join("file"), b"content").unwrap();
        fs::remove_file(&linked).unwrap();
        std::os::unix::fs::symlink(folder.path().join("file"), &linked).unwrap();
        assert_eq!(RealDisk.read(&linked).unwrap(), b"content");
    }
}
