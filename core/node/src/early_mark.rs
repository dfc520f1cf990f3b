//! The marker file of a log whose records are acknowledged before they are durable (`durability=pagecache`). Kafka has no
//! counterpart: it assumes this of every log.
//!
//! After a crash the topic's configuration cannot tell which logs may have lost records, because it may have changed since they
//! were written. So the file exists from before the first such record until all of them are durable.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::Offset;
use replication::{Durability, Replica};
use storage::{COUNTED_EARLY, Disk, Log};

/// The state of one log's marker file.
#[derive(Debug)]
pub struct EarlyMark {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Absent,
    /// Records are acknowledged from the page cache.
    Needed,
    /// They were, up to this offset, which the next [`EarlyMark::check`] sets.
    NeededUntil(Option<Offset>),
    Removable,
}

impl EarlyMark {
    /// Whether a partition directory has the file. If the disk cannot tell, it counts as present.
    pub(crate) fn exists(disk: &dyn Disk, dir: &Path) -> bool {
        disk.exists(&dir.join(COUNTED_EARLY)).unwrap_or(true)
    }

    /// Looks for the file of a log.
    pub fn of(log: &Log) -> EarlyMark {
        EarlyMark {
            state: match EarlyMark::exists(&**log.disk(), log.dir()) {
                true => State::NeededUntil(None),
                false => State::Absent,
            },
            disk: Arc::clone(log.disk()),
            path: log.dir().join(COUNTED_EARLY),
        }
    }

    /// The log has moved to another directory, with the file.
    pub fn move_with(&mut self, log: &Log) {
        (self.disk, self.path) = (Arc::clone(log.disk()), log.dir().join(COUNTED_EARLY));
    }

    /// The path of the file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether a crash may lose acknowledged records of this log.
    pub fn is_present(&self) -> bool {
        self.state != State::Absent
    }

    /// Must succeed before the replica gets this durability.
    pub fn permit(&mut self, durability: Durability) -> io::Result<()> {
        self.state = match (durability, self.state) {
            (Durability::Fsync, State::Needed) => State::NeededUntil(None),
            (Durability::Fsync, state) => state,
            (Durability::PageCache, State::Absent) => {
                self.disk.replace(&self.path, b"").map(|()| State::Needed)?
            }
            (Durability::PageCache, _) => State::Needed,
        };
        Ok(())
    }

    /// Checks whether everything that was acknowledged early is durable. A replica without a role keeps the file: its broker has
    /// not yet told the controller about the crash.
    pub fn check<P, F: Clone>(&mut self, replica: &Replica<P, F>) {
        let State::NeededUntil(until) = &mut self.state else {
            return;
        };
        let (log, has_role) = (
            replica.log(),
            replica.is_leader() || replica.following().is_some(),
        );
        // The log may have been truncated since.
        let until = (*until.get_or_insert(log.log_end_offset())).min(log.log_end_offset());
        if has_role && log.synced_offset() >= until {
            self.state = State::Removable;
        }
    }

    /// Removes the file if the last check allows it.
    pub fn remove_if_unneeded(&mut self) -> io::Result<()> {
        if self.state == State::Removable {
            self.disk.remove_file_if_there(&self.path)?;
            self.state = State::Absent;
        }
        Ok(())
    }
}
