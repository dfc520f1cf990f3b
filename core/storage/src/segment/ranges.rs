//! The file ranges that readers get from a segment, and what a truncation does to them.
//!
//! A response is read from its file when the socket has room, which may be long after the fetch. It must never carry batches
//! that were appended after a truncation in place of those that were read:
//!
//! - A range that was handed out fails to read past the truncation, which closes its connection.
//! - A view of the log from before the truncation gets no more ranges from the segment.
//! - `sendfile` leaves references to the page cache in the socket, out of our reach. So a file that it may have sent is not
//!   appended to after a truncation: a small one is replaced with a copy, and a large one is rolled. An empty one has no pages.

use std::io;
use std::os::fd::BorrowedFd;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use planted::Plant;
use wire::FileSource;

use super::{Handle, Segment};
use disk::locked;
use disk::{DiskFile, Shortage};

const NOT_TRUNCATED: u64 = u64::MAX;
/// Up to this size a truncated segment is copied, which avoids tiny segments. A failover may truncate thousands.
const COPIED_MAX: usize = 1 << 20;

/// The sources of one segment's ranges.
#[derive(Debug, Default)]
pub(super) struct Ranges {
    /// Those that may be in use, the newest last.
    sources: Vec<Weak<RangeSource>>,
    /// The newest, while the segment is appended to: a fetch then allocates nothing for it.
    kept: Option<Arc<RangeSource>>,
    /// The number, in its log, of the last truncation of this segment.
    truncation: u64,
    /// Whether sockets may refer to pages of the file.
    may_be_in_sockets: bool,
}

impl Ranges {
    /// The segment is sealed or idle: its file is closed once no range needs it.
    pub(super) fn release(&mut self) {
        self.kept = None;
    }
}

/// The `.log` file as it was when a range was taken from it.
#[derive(Debug)]
struct RangeSource {
    file: Arc<dyn DiskFile>,
    /// Some of the range was in memory only, so all of it is copied.
    is_deferred: bool,
    /// The lowest position at which the file was truncated since.
    truncated_at: AtomicU64,
}

impl RangeSource {
    fn is_whole(&self) -> bool {
        self.truncated_at.load(Ordering::SeqCst) == NOT_TRUNCATED
    }
}

impl FileSource for RangeSource {
    /// `None` after a truncation, so that every byte goes through the check below.
    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.file
            .descriptor()
            .filter(|_| self.is_whole() && !self.is_deferred)
    }

    fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let read = self.file.read_exact_at(buffer, position);
        // After the read, so that a truncation during it is seen.
        let end = position.saturating_add(buffer.len() as u64);
        if end > self.truncated_at.load(Ordering::SeqCst) && !Plant::AcceptLaterEpoch.is_planted() {
            let what = "the log was truncated after these records were read";
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, what));
        }
        read
    }
}

impl Segment {
    /// The source for ranges up to `end` that were located in a view of the log which has seen so many truncations. `None` if the segment
    /// was truncated since.
    pub(crate) fn range_source(&self, end: u64, truncations: u64) -> io::Result<Option<Arc<dyn FileSource>>> {
        let mut ranges = locked(&self.ranges);
        if ranges.truncation > truncations {
            return Ok(None);
        }
        let newest = ranges.sources.last().and_then(Weak::upgrade);
        let file = newest
            .as_ref()
            .filter(|it| it.is_whole())
            .map_or_else(|| self.log_file(), |it| Ok(Arc::clone(&it.file)))?;
        let is_deferred = file.is_deferred_below(end);
        if let Some(source) = newest.filter(|source| source.is_whole() && source.is_deferred == is_deferred) {
            return Ok(Some(source));
        }
        let source = Arc::new(RangeSource {
            file,
            is_deferred,
            truncated_at: AtomicU64::new(NOT_TRUNCATED),
        });
        ranges.may_be_in_sockets |= source.descriptor().is_some();
        ranges.sources.retain(|source| source.strong_count() > 0);
        ranges.sources.push(Arc::downgrade(&source));
        ranges.kept = self.is_kept_for_appends().then(|| Arc::clone(&source));
        Ok(Some(source))
    }

    fn is_kept_for_appends(&self) -> bool {
        matches!(*locked(&self.handle), Handle::Kept(_))
    }

    /// Removes the batches from `position` on, durably. `truncation` is the number of this truncation in its log.
    pub(crate) fn truncate(&self, position: u64, truncation: u64) -> io::Result<()> {
        let may_be_in_sockets = self.revoke_ranges(position, truncation);
        self.cut(position)?;
        let is_free = !may_be_in_sockets || position == 0 || self.replace_with_copy(position)?;
        locked(&self.ranges).may_be_in_sockets = !is_free;
        self.write().must_roll = !is_free;
        Ok(())
    }

    /// Returns whether sockets may refer to pages of the file.
    fn revoke_ranges(&self, position: u64, truncation: u64) -> bool {
        let mut ranges = locked(&self.ranges);
        ranges.truncation = truncation;
        ranges.kept = None;
        for source in ranges.sources.iter().filter_map(Weak::upgrade) {
            source.truncated_at.fetch_min(position, Ordering::SeqCst);
        }
        ranges.may_be_in_sockets
    }

    /// Replaces a small `.log` file with a copy, which has pages of its own. Returns whether it did. Both have the same
    /// content, so a crash may leave either.
    fn replace_with_copy(&self, length: u64) -> io::Result<bool> {
        let Some(length) = usize::try_from(length).ok().filter(|it| *it <= COPIED_MAX) else {
            return Ok(false);
        };
        let (path, mut content) = (self.files.log(), vec![0; length]);
        self.log_file()?.read_exact_at(&mut content, 0)?;
        let temporary = path.with_extension("log.tmp");
        let copied = self.disk.write(&temporary, &content).and_then(|copy| {
            copy.sync_data()?;
            self.disk.rename(&temporary, &path)?;
            Ok(copy)
        });
        match copied {
            Ok(copy) => *locked(&self.handle) = Handle::Kept(self.disk.with_write_buffers(copy)),
            Err(error) if Shortage::behind(&error).is_some() => {
                return self.disk.remove_file_if_there(&temporary).map(|()| false);
            }
            Err(error) => return Err(error),
        }
        self.disk.sync_dir(self.files.dir())?;
        Ok(true)
    }
}
