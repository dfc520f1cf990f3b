//! The thread that writes a log directory's deferred appends to their segments once the journal has made them durable. Kafka
//! has no counterpart.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use super::dir::HostedDir;

/// The memory for deferred appends, of all directories together.
const NODE_BYTES: usize = 32 << 20;
const DIR_BYTES_MIN: usize = 8 << 20;
/// Large enough for the device's full rate, and small enough that a journal write does not wait long behind one.
const CHUNK_BYTES: usize = 256 << 10;
/// A deferred append has no space reserved, and failing to write it takes the directory offline.
const FREE_BYTES_MIN: u64 = 1 << 30;
/// How long a record may be missing from its segment file.
const DEFERRED_MAX: Duration = Duration::from_secs(1);

/// The state of the thread.
pub(super) struct LogWriter {
    chunks: usize,
    has_direct_io: OnceLock<bool>,
    is_stopped: Mutex<bool>,
    changed: Condvar,
}

impl LogWriter {
    /// For one of so many directories.
    pub(super) fn new(dirs: usize) -> LogWriter {
        LogWriter {
            chunks: (NODE_BYTES / dirs.max(1)).max(DIR_BYTES_MIN) / CHUNK_BYTES,
            has_direct_io: OnceLock::new(),
            is_stopped: Mutex::new(false),
            changed: Condvar::new(),
        }
    }

    pub(super) fn stop(&self) {
        *self.is_stopped.lock() = true;
        self.changed.notify_one();
    }
}

impl HostedDir {
    /// Called after a round of the journal.
    pub(super) fn wake_log_writer(&self) {
        if self.log_dir().write_buffers().is_due() {
            let _locked = self.log_writer.is_stopped.lock();
            self.log_writer.changed.notify_one();
        }
    }

    /// Allows deferred appends while the file system has this much free space.
    pub(super) fn limit_deferral(&self, free_bytes: u64) {
        let is_possible = self.log_writer.has_direct_io.get() == Some(&true) && free_bytes >= FREE_BYTES_MIN;
        let chunks = if is_possible { self.log_writer.chunks } else { 0 };
        self.log_dir().write_buffers().set_limit(chunks, CHUNK_BYTES);
    }

    /// The thread. It ends after [`LogWriter::stop`], and leaves what is deferred to the closing of the logs.
    pub(super) fn write_deferred_until_stopped(&self) {
        if !self
            .log_writer
            .has_direct_io
            .get_or_init(|| self.log_dir().has_direct_io())
        {
            let path = self.log_dir().path().display();
            tracing::info!(
                "log directory {path} has no direct I/O; all writes go through the page cache, which costs more CPU"
            );
            return;
        }
        self.check_space();
        let (buffers, mut all_at) = (self.log_dir().write_buffers(), Instant::now() + DEFERRED_MAX);
        loop {
            let mut is_stopped = self.log_writer.is_stopped.lock();
            if !*is_stopped && !buffers.is_due() {
                self.log_writer.changed.wait_until(&mut is_stopped, all_at);
            }
            if *is_stopped || self.is_failed() {
                return;
            }
            drop(is_stopped);
            let written = if Instant::now() < all_at {
                buffers.write_full()
            } else {
                all_at = Instant::now() + DEFERRED_MAX;
                buffers.write_all()
            };
            if let Err(error) = written {
                self.fail(&format!("write to a segment: {error}"));
            }
        }
    }
}
