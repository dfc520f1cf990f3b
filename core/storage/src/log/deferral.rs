//! Whether a log's appends bypass the page cache. They do while nothing counts them before their sync and nothing fetches the
//! log, as on a follower. Fetches are served best from the page cache, by `sendfile`. Kafka has no counterpart.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use super::Log;
use crate::segment::{Segment, WritePath};

/// So much goes through the page cache after a log is opened, so that small logs are never deferred.
const CACHED_AT_FIRST: u64 = 256 << 10;
/// So much does after each fetch.
const CACHED_AFTER_FETCH: u64 = 256 << 20;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Deferral {
    is_allowed: bool,
    /// Since deferral was last forbidden.
    has_deferred: bool,
    was_fetched: AtomicBool,
    /// Appended since the last fetch.
    unread_bytes: AtomicU64,
}

impl Log {
    /// Says that the next appends count only once they are synced, so the end of the process may lose them before.
    pub fn allow_deferral(&mut self) {
        self.deferral.is_allowed = true;
    }

    /// Says that all appends so far and the next ones must outlive the process. Writing out what is deferred waits for the disk,
    /// so like a fetch this keeps later appends in the page cache for a while.
    pub fn forbid_deferral(&mut self) -> io::Result<()> {
        if self.deferral.has_deferred {
            self.unflushed_segments().try_for_each(Segment::write_deferred)?;
        }
        (self.deferral.is_allowed, self.deferral.has_deferred) = (false, false);
        self.note_fetch();
        Ok(())
    }

    /// A consumer or a follower reads this log.
    pub fn note_fetch(&self) {
        self.deferral.was_fetched.store(true, Relaxed);
        self.deferral.unread_bytes.store(0, Relaxed);
    }

    /// Whether appends may bypass the page cache now.
    pub fn is_deferring(&self) -> bool {
        let cached = match self.deferral.was_fetched.load(Relaxed) {
            true => CACHED_AFTER_FETCH,
            false => CACHED_AT_FIRST,
        };
        let cached = cached.min(u64::from(self.config.segment_bytes) / 4);
        self.deferral.is_allowed && self.deferral.unread_bytes.load(Relaxed) > cached
    }

    /// Whether any bytes are deferred. An append that is not deferred too waits until they are written.
    pub fn has_deferred(&self) -> bool {
        self.deferral.has_deferred && self.unflushed_segments().any(Segment::has_deferred)
    }

    /// Also rolled and deleted ones: recovery would end the log at the first byte that is missing.
    fn unflushed_segments(&self) -> impl Iterator<Item = &Segment> {
        let current = self
            .segments_from(self.flushed_offset())
            .map(|(_, segment)| segment);
        self.retired
            .iter()
            .map(|it| &it.segment)
            .chain(current)
            .map(|it| &**it)
    }

    /// Counts an append, and chooses its path.
    pub(super) fn write_path(&mut self, bytes: u64) -> WritePath {
        let unread = self.deferral.unread_bytes.get_mut();
        *unread = unread.saturating_add(bytes);
        if !self.is_deferring() {
            return WritePath::PageCache;
        }
        self.deferral.has_deferred = true;
        WritePath::Deferred
    }
}
