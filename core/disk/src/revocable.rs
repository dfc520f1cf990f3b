//! A disk that can be taken away from all who hold it.
//!
//! A log directory that has failed is opened anew under the same path. Whoever still works with the old one, a cleaner or a
//! checkpoint that is late, must not reach the files of the new one by their names.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use super::deferring::DeferringFile;
use super::{DirEntry, DirLock, Disk, DiskFile, WriteBuffers};

/// See the module. Files that are open stay so, but their deferred appends are never written.
#[derive(Debug)]
pub struct RevocableDisk {
    disk: Arc<dyn Disk>,
    access: Arc<Access>,
    /// Here, because this is the disk that all logs of a directory share.
    pub write_buffers: Arc<WriteBuffers>,
}

impl RevocableDisk {
    /// Wraps the disk of one log directory.
    pub fn new(disk: Arc<dyn Disk>) -> RevocableDisk {
        RevocableDisk {
            disk,
            access: Arc::default(),
            write_buffers: Arc::default(),
        }
    }

    /// Every call fails from now on. Whether those from before have returned.
    pub fn revoke(&self) -> bool {
        self.access.is_revoked.store(true, Ordering::SeqCst);
        self.access.under_way.load(Ordering::SeqCst) == 0
    }

    fn call<T>(&self, call: impl FnOnce(&dyn Disk) -> io::Result<T>) -> io::Result<T> {
        self.access.call(|| call(&*self.disk))
    }
}

/// Whether a directory may still be changed, and the calls that are doing so.
#[derive(Debug, Default)]
pub(super) struct Access {
    is_revoked: AtomicBool,
    under_way: AtomicUsize,
}

impl Access {
    pub(super) fn call<T>(&self, call: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        // Counted before the look: who revokes sees this call, or is seen by it.
        self.under_way.fetch_add(1, Ordering::SeqCst);
        let result = match self.is_revoked.load(Ordering::SeqCst) {
            true => Err(out_of_use()),
            false => call(),
        };
        self.under_way.fetch_sub(1, Ordering::SeqCst);
        result
    }
}

/// What is said to who comes too late.
pub fn out_of_use() -> io::Error {
    io::Error::other("the log directory is offline")
}

impl Disk for RevocableDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.call(|disk| disk.open(path))
    }

    fn open_read(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.call(|disk| disk.open_read(path))
    }

    fn open_or_create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.call(|disk| disk.open_or_create(path))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.call(|disk| disk.read(path))
    }

    fn len(&self, path: &Path) -> io::Result<u64> {
        self.call(|disk| disk.len(path))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.call(|disk| disk.list(dir))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.call(|disk| disk.exists(path))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.call(|disk| disk.create_dir_all(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.call(|disk| disk.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.call(|disk| disk.remove_file(path))
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.call(|disk| disk.remove_dir_all(path))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.call(|disk| disk.sync_dir(dir))
    }

    fn lock_dir(&self, dir: &Path) -> io::Result<Option<Box<dyn DirLock>>> {
        self.call(|disk| disk.lock_dir(dir))
    }

    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.call(|disk| disk.open_uncached(path))
    }

    fn with_write_buffers(&self, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        DeferringFile::new(file, Arc::clone(&self.write_buffers), Arc::clone(&self.access))
    }

    fn is_link(&self, path: &Path) -> io::Result<bool> {
        self.call(|disk| disk.is_link(path))
    }

    fn modified_ms(&self, path: &Path) -> io::Result<Option<i64>> {
        self.call(|disk| disk.modified_ms(path))
    }

    fn write(&self, path: &Path, content: &[u8]) -> io::Result<Arc<dyn DiskFile>> {
        self.call(|disk| disk.write(path, content))
    }

    fn replace(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.call(|disk| disk.replace(path, content))
    }
}
