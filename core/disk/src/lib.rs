//! The disk as the log sees it: folders, files, and the calls that make them durable.
//!
//! [`RealDisk`] is a thin layer over the operating system; [`SimDisk`] loses what was not synced. Every call may fail,
//! and a failed sync is final: what was not durable before it may be gone (rule 109). Both pass the tests of
//! `contract.rs`.

mod aligned;
#[cfg(test)]
mod contract;
mod create_dir;
mod deferring;
mod locks;
mod random;
mod real;
mod revocable;
mod shortage;
mod sim;
mod write_buffers;

use std::fmt;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use wire::FileSource;

pub use aligned::{HUGE_PAGE, aligned_bytes};
pub use create_dir::create_dir_durably;
pub use locks::locked;
pub use random::Random;
pub use real::RealDisk;
pub use revocable::{RevocableDisk, out_of_use};
pub use shortage::Shortage;
pub use sim::{SimDisk, SimFaults};
pub use write_buffers::{SpaceWait, WriteBuffers};

/// What positions, lengths and addresses are multiples of for a file from [`Disk::open_uncached`] or [`DiskFile::direct`].
pub const UNCACHED_ALIGNMENT: usize = 4096;

/// A buffer for such reads, and the place in it from which on it is aligned and has `size` bytes.
pub fn aligned_buffer(size: usize) -> (Vec<u8>, usize) {
    let mut buffer = vec![0; size + UNCACHED_ALIGNMENT];
    let skipped = buffer.as_ptr().addr().wrapping_neg() % UNCACHED_ALIGNMENT;
    buffer.truncate(skipped + size);
    (buffer, skipped)
}

/// Writes whole pages through `direct`, or through `file` where there is none or it needs a coarser alignment.
pub fn write_directly(
    file: &dyn DiskFile,
    direct: Option<&dyn DiskFile>,
    pages: &[IoSlice<'_>],
    position: u64,
) -> io::Result<()> {
    match direct.map(|direct| direct.write_all_at(pages, position)) {
        Some(Err(error)) if error.kind() == io::ErrorKind::InvalidInput => file.write_all_at(pages, position),
        Some(written) => written,
        None => file.write_all_at(pages, position),
    }
}

/// A file opened for reading and, unless opened by [`Disk::open_read`], writing.
///
/// Calls take `&self`: positions are explicit, and the one writer of a partition orders its own writes.
pub trait DiskFile: FileSource {
    /// Writes all slices one after the other from `position` on, extending the file where needed. On an error any
    /// part may have been written: the caller truncates back before it writes again (rule 112).
    fn write_all_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()>;

    /// The same at the end of the file, for bytes that need not outlive the process before they are synced. A file from
    /// [`Disk::with_write_buffers`] may keep them in memory.
    fn append_deferred(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        self.write_all_at(slices, position)
    }

    /// Writes what was deferred, for a reader that opens the file by name or a sync of the whole file system.
    fn write_deferred(&self) -> io::Result<()> {
        Ok(())
    }

    /// Another handle of this file that bypasses the page cache, if the system allows it. Positions, lengths and addresses must
    /// be multiples of 4096. Its writes still need a sync.
    fn direct(&self) -> Option<Arc<dyn DiskFile>> {
        None
    }

    /// Whether some bytes below `end` are deferred, so that [`FileSource::descriptor`] does not reach them yet.
    fn is_deferred_below(&self, _end: u64) -> bool {
        false
    }

    /// Reads at most `buffer.len()` bytes from `position` on; 0 at the end of the file.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;

    /// Cuts the file, or extends it with zeros that take no space.
    fn set_len(&self, length: u64) -> io::Result<()>;

    /// Sets room aside for the file to grow to `length`, where the disk has such a thing and room to spare. The length stays;
    /// [`DiskFile::set_len`] gives back what lies behind it.
    fn reserve(&self, _length: u64) -> io::Result<()> {
        Ok(())
    }

    /// The length in bytes.
    fn len(&self) -> io::Result<u64>;

    /// Whether the file has no byte.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    /// Makes the file's data and length durable. Its name is durable only after [`Disk::sync_dir`] on its folder.
    fn sync_data(&self) -> io::Result<()>;

    /// Has the disk write what it lacks of a range, and waits for that. Nothing is durable by it, since the disk and the
    /// file system may still forget: it leaves less for a sync, behind which the syncs of other files wait. An error counts
    /// as one of [`DiskFile::sync_data`], which does not tell of it again.
    fn write_back(&self, range: Range<u64>) -> io::Result<()>;

    /// Makes the file durable, and has what is read from `position` on come from the disk: after a sync that failed in an
    /// earlier life of the process, the cache may show what the disk does not hold.
    fn reload(&self, position: u64) -> io::Result<()>;

    /// This file as something a response can be sent from.
    fn as_source(self: Arc<Self>) -> Arc<dyn FileSource>;
}

/// A file system.
pub trait Disk: Send + Sync + fmt::Debug {
    /// Opens a file for reading and writing; it must exist.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;
    /// Opens a file for reading; it must exist.
    fn open_read(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;
    /// Opens a file for reading and writing, making it where it does not exist. An existing one keeps its content.
    fn open_or_create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;
    /// The whole content of a small file.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;
    /// The length of a file in bytes.
    fn len(&self, path: &Path) -> io::Result<u64>;
    /// The names in a folder, sorted, with whether each is a folder itself.
    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>>;
    /// Whether something has that name.
    fn exists(&self, path: &Path) -> io::Result<bool>;
    /// Makes a folder and those above it. Durable after [`Disk::sync_dir`] on each parent.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Gives a file or folder another name in the same folder, replacing a file that has it. Durable after
    /// [`Disk::sync_dir`].
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file. Durable after [`Disk::sync_dir`].
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes a folder and all in it; of a symbolic link, only the link. Durable after [`Disk::sync_dir`] on its parent.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Makes the entries of a folder durable: new names, removals.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// Takes the exclusive lock of a folder (`.lock` in it), held until the guard is dropped; `None` when another
    /// process, Apache Kafka included, or another holder in this one has it (rule 104).
    fn lock_dir(&self, dir: &Path) -> io::Result<Option<Box<dyn DirLock>>>;

    /// Opens a file for reads that ask the device and leave the page cache as it is, where the file system can do that. They
    /// have to be aligned to 4096 bytes.
    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open_read(path)
    }

    /// A segment's file with [`DiskFile::append_deferred`], on the disk of a log directory.
    fn with_write_buffers(&self, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        file
    }

    /// Whether the path itself is a symbolic link.
    fn is_link(&self, _path: &Path) -> io::Result<bool> {
        Ok(false)
    }

    /// When a file was written to last, in milliseconds since 1970; `None` where the disk keeps no such thing.
    fn modified_ms(&self, _path: &Path) -> io::Result<Option<i64>> {
        Ok(None)
    }

    /// Writes a small file whole, replacing what it held. Neither durable nor atomic: the caller syncs the file that
    /// is returned, and its folder.
    fn write(&self, path: &Path, content: &[u8]) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.open_or_create(path)?;
        file.set_len(0)?;
        file.write_all_at(&[IoSlice::new(content)], 0)?;
        Ok(file)
    }

    /// Replaces a small file atomically and durably: temporary file, sync, rename, sync of the folder (rule 98).
    fn replace(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        let mut temporary = path.as_os_str().to_owned();
        temporary.push(".tmp");
        let temporary = PathBuf::from(temporary);
        self.write(&temporary, content)?.sync_data()?;
        self.rename(&temporary, path)?;
        match path.parent() {
            Some(dir) => self.sync_dir(dir),
            None => Ok(()),
        }
    }

    /// Removes a file that may be gone already.
    fn remove_file_if_there(&self, path: &Path) -> io::Result<()> {
        if_there(self.remove_file(path)).map(drop)
    }

    /// The whole content of a small file; `None` where there is none.
    fn read_if_there(&self, path: &Path) -> io::Result<Option<Vec<u8>>> {
        if_there(self.read(path))
    }
}

/// The lock of a folder, held until it is dropped.
pub trait DirLock: Send + Sync {
    /// Makes everything on the folder's file system durable, names included: where many files are dirty, one call costs
    /// less than one for each. Fails also for what the system failed to write since the lock was taken or since the
    /// last call, so that nothing is lost between two calls.
    fn sync_file_system(&self) -> io::Result<()>;

    /// Whether a sync of the whole file system fails where it should: old kernels and some file systems do not report
    /// what they failed to write, and files have to be synced one by one there.
    fn reports_failures(&self) -> bool {
        true
    }

    /// Whether [`DirLock::sync_file_system`] reaches a path: a link or a mount may lead to another file system.
    fn covers(&self, _path: &Path) -> bool {
        true
    }
}

/// Whether something that is no file, a folder or a pipe, has the name of one.
pub fn is_no_file(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::InvalidInput
}

/// What a call came to; `None` where its file is not there.
pub fn if_there<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// A name in a folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirEntry {
    /// The name, without the folder. Names that are not UTF-8 are left out of listings: none of ours is such.
    pub name: String,
    /// Whether it is a folder, or a symbolic link to one.
    pub is_dir: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_direct_write_falls_back_to_the_page_cache_only_when_it_is_misaligned() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let file = RealDisk.open_or_create(&path).unwrap();
        let read_only = RealDisk.open_read(&path).unwrap();
        let bytes = [IoSlice::new(b"odd")];
        assert!(write_directly(&*file, Some(&*read_only), &bytes, 1).is_err());
        assert!(file.is_empty().unwrap());
        write_directly(&*file, file.direct().as_deref(), &bytes, 1).unwrap();
        assert_eq!(RealDisk.read(&path).unwrap(), b"\0odd");
    }
}
