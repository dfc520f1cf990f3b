//! A small test write to a directory, synced on a thread of its own: the caller never waits for the disk.
//!
//! It tells a hung disk from a busy one, on which a large sync may take long while a small one gets through.

use std::io::{self, IoSlice};
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};

use storage::{DiskFile, LogDir};

/// Removed as soon as it is open.
const FILE: &str = "gracchus-probe.tmp";

/// See the module.
#[derive(Default)]
pub(super) struct Probe {
    file: Option<Arc<dyn DiskFile>>,
    thread: Option<JoinHandle<io::Result<Arc<dyn DiskFile>>>>,
}

impl Probe {
    /// Whether the last write has not returned yet.
    pub(super) fn is_pending(&self) -> bool {
        self.thread.as_ref().is_some_and(|thread| !thread.is_finished())
    }

    /// Starts a write, unless one is pending.
    pub(super) fn start(&mut self, dir: &Arc<LogDir>) {
        if self.is_pending() {
            return;
        }
        self.join();
        let (dir, file) = (dir.clone(), self.file.take());
        let thread = Builder::new().name("disk-probe".to_owned());
        // Without a thread this turn is skipped.
        self.thread = thread.spawn(move || write(&dir, file)).ok();
    }

    /// An error is a response too. The next append meets it, and handles it.
    fn join(&mut self) {
        if let Some(thread) = self.thread.take() {
            self.file = thread.join().ok().and_then(Result::ok);
        }
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        self.join();
    }
}

fn write(dir: &LogDir, file: Option<Arc<dyn DiskFile>>) -> io::Result<Arc<dyn DiskFile>> {
    let file = match file {
        Some(file) => file,
        None => {
            let path = dir.path().join(FILE);
            let file = dir.disk().open_or_create(&path)?;
            dir.disk().remove_file(&path)?;
            file
        }
    };
    file.write_all_at(&[IoSlice::new(&[1; 512])], 0)?;
    file.sync_data()?;
    Ok(file)
}
