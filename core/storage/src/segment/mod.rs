//! A segment of a log: a `.log` file of batches, and the indexes beside it.
//!
//! The newest segment of a log is active: appended to, its indexes partly in memory. The others are sealed and never
//! change. A segment is shared between the one who appends and those who read: no lock is held over a read of a file.

mod files;
mod index;
mod indexes;
mod inherited;
mod lookup;
mod moved;
mod progress;
mod ranges;
mod recover;
mod scan;
mod swap;
mod torn;
mod transactions;
mod unchecked;

use std::io::{self, IoSlice};

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard, Weak};

use model::Offset;

use crate::error::ReadError;
use crate::journal::aside;
use crate::producers::AbortedTransaction;
use disk::locked;
use disk::{Disk, DiskFile, if_there};
pub(crate) use files::{CLEANED, FileKind, SWAP, SegmentFiles, parse_name};
use index::relative;
pub(crate) use index::{IndexEntry, absolute, can_hold, decode_entries, is_leap};
pub use index::{OffsetEntry, TimeEntry};
pub(crate) use indexes::{IndexLimits, Indexes, Placed};
use inherited::Inherited;
pub(crate) use moved::Extent;
pub(crate) use progress::{Progress, ProgressTaken, put_part, take_part};
use ranges::Ranges;
pub(crate) use recover::{Checksums, RecoverHow, marked_offset};
pub(crate) use scan::{
    CRC_START, LEGACY_MAX, Scanned, Scanner, Step, first_offset, load, parse_entry, read_full, verify,
};
pub(crate) use swap::{Swap, remove_unfinished};
pub use transactions::{TransactionIndexError, decode_transactions};
pub(crate) use transactions::{encode_transactions, replace as replace_transactions};

/// So much of a damaged segment is copied at a time.
const COPIED_AT_ONCE: usize = 1 << 20;

/// A segment; see the module.
#[derive(Debug)]
pub(crate) struct Segment {
    disk: Arc<dyn Disk>,
    files: SegmentFiles,
    handle: Mutex<Handle>,
    state: RwLock<State>,
    /// Its aborted transactions; `None` while they are in the file alone.
    aborted: Mutex<Option<Arc<Vec<AbortedTransaction>>>>,
    inherited: Inherited,
    ranges: Mutex<Ranges>,
    /// Whether the files are gone, durably: another segment may have their names by now.
    removed: Mutex<bool>,
}

/// The `.log` file: open while it is appended to or unsynced, and while it is read.
#[derive(Debug)]
enum Handle {
    Kept(Arc<dyn DiskFile>),
    Loose(Option<Weak<dyn DiskFile>>),
    /// Another segment has the names, or will have them: what is open goes on being read.
    Detached {
        log: Arc<dyn DiskFile>,
        offsets: Option<Arc<dyn DiskFile>>,
    },
}

impl Handle {
    fn open_file(&self) -> Option<Arc<dyn DiskFile>> {
        match self {
            Handle::Kept(file) | Handle::Detached { log: file, .. } => Some(Arc::clone(file)),
            Handle::Loose(file) => file.as_ref().and_then(Weak::upgrade),
        }
    }
}

/// How an append reaches the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WritePath {
    PageCache,
    /// See [`DiskFile::append_deferred`].
    Deferred,
}

#[derive(Clone, Debug)]
struct State {
    /// The bytes of whole batches.
    size: u64,
    /// The largest timestamp and the last offset of its batch; the outer `None` where it was not looked up yet.
    largest: Option<Option<(i64, Offset)>>,
    /// Where no record has a time: when the file was written to last, and its size then.
    modified: Option<(i64, u64)>,
    /// While active.
    active: Option<ActiveState>,
    /// See [`Extent::activations`].
    activations: u64,
    /// Whether the next append has to go to a new segment; see `ranges.rs`.
    must_roll: bool,
}

#[derive(Clone, Debug)]
struct ActiveState {
    indexes: Indexes,
    /// The offset after the last record.
    next_offset: Offset,
    created_ms: i64,
    /// The largest timestamp of the first batch, which rolling by time goes by.
    first_timestamp: Option<i64>,
}

impl Segment {
    /// Makes the files of a new segment. Their names are not durable yet.
    pub(crate) fn create(
        disk: &Arc<dyn Disk>,
        dir: &Arc<Path>,
        base_offset: Offset,
        limits: IndexLimits,
        now_ms: i64,
    ) -> io::Result<Segment> {
        let files = SegmentFiles::new(dir, base_offset);
        let log = disk.with_write_buffers(disk.open_or_create(&files.log())?);
        log.set_len(0)?;
        disk.remove_file_if_there(&files.transaction_index())?;
        let segment = Segment {
            handle: Mutex::new(Handle::Kept(log)),
            ..Segment::written(disk, files, 0, None, Vec::new())
        };
        for (path, size) in [
            (segment.files.offset_index(), limits.offset_bytes()),
            (segment.files.time_index(), limits.time_bytes()),
        ] {
            let index = disk.open_or_create(&path)?;
            index.set_len(0)?;
            index.set_len(size)?;
        }
        segment.activate(Indexes::new(base_offset), base_offset, now_ms)?;
        Ok(segment)
    }

    /// A segment of a log that is opened, sealed as yet.
    pub(crate) fn existing(
        disk: &Arc<dyn Disk>,
        dir: &Arc<Path>,
        base_offset: Offset,
        has_aborted: bool,
    ) -> io::Result<Segment> {
        let files = SegmentFiles::new(dir, base_offset);
        let size = disk.len(&files.log())?;
        Ok(Segment {
            inherited: Inherited::of(size),
            aborted: Mutex::new((!has_aborted).then(Arc::default)),
            ..Segment::sealed(disk, files, size)
        })
    }

    /// A segment whose files are complete, and will have their names before anybody reads it.
    pub(crate) fn written(
        disk: &Arc<dyn Disk>,
        files: SegmentFiles,
        size: u64,
        largest: Option<(i64, Offset)>,
        aborted: Vec<AbortedTransaction>,
    ) -> Segment {
        let segment = Segment::sealed(disk, files, size);
        segment.set_largest_timestamp(largest);
        segment.set_aborted(aborted);
        segment
    }

    /// One of which nothing is known but its size.
    fn sealed(disk: &Arc<dyn Disk>, files: SegmentFiles, size: u64) -> Segment {
        Segment {
            disk: Arc::clone(disk),
            files,
            handle: Mutex::new(Handle::Loose(None)),
            state: RwLock::new(State {
                size,
                largest: None,
                modified: None,
                activations: 0,
                must_roll: false,
                active: None,
            }),
            aborted: Mutex::new(None),
            inherited: Inherited::default(),
            ranges: Mutex::default(),
            removed: Mutex::new(false),
        }
    }

    pub(crate) fn base_offset(&self) -> Offset {
        self.files.base_offset
    }

    pub(crate) fn files(&self) -> &SegmentFiles {
        &self.files
    }

    pub(crate) fn size(&self) -> u64 {
        self.read().size
    }

    /// When it became the active one; 0 if it is not.
    pub(crate) fn created_ms(&self) -> i64 {
        self.read().active.as_ref().map_or(0, |active| active.created_ms)
    }

    /// How far the clock is from that time. It counts in both directions, so that a clock that was set back delays no roll for long.
    pub(crate) fn active_for_ms(&self, now_ms: i64) -> i64 {
        now_ms.saturating_sub(self.created_ms()).saturating_abs()
    }

    /// Whether the log has no offsets between its base and `next`, and never had: see [`is_leap`].
    pub(crate) fn leaps_to(&self, next: Offset) -> bool {
        is_leap(self.base_offset(), next) && self.size() == 0
    }

    /// The `.log` file.
    pub(crate) fn log_file(&self) -> io::Result<Arc<dyn DiskFile>> {
        let mut handle = locked(&self.handle);
        if let Some(file) = handle.open_file() {
            return Ok(file);
        }
        if self.is_removed() {
            // What has the name now is another segment.
            return Err(io::ErrorKind::NotFound.into());
        }
        let file = self.disk.with_write_buffers(self.disk.open(&self.files.log())?);
        *handle = Handle::Loose(Some(Arc::downgrade(&file)));
        Ok(file)
    }

    /// The `.log` file, kept open from now on: a sync must use the descriptor that was open during the writes, or it could miss
    /// their failure.
    fn keep_open(&self) -> io::Result<Arc<dyn DiskFile>> {
        if let Handle::Kept(file) = &*locked(&self.handle) {
            return Ok(Arc::clone(file));
        }
        let file = self.log_file()?;
        *locked(&self.handle) = Handle::Kept(Arc::clone(&file));
        Ok(file)
    }

    /// Whether the `.log` file stays open without a reader.
    pub(crate) fn is_kept_open(&self) -> bool {
        !matches!(*locked(&self.handle), Handle::Loose(_))
    }

    /// See [`DiskFile::write_deferred`]. A file that is not open has nothing deferred.
    pub(crate) fn write_deferred(&self) -> io::Result<()> {
        let open = locked(&self.handle).open_file();
        open.map_or(Ok(()), |file| file.write_deferred())
    }

    /// Whether some appends wait in memory.
    pub(crate) fn has_deferred(&self) -> bool {
        let open = locked(&self.handle).open_file();
        open.is_some_and(|file| file.is_deferred_below(u64::MAX))
    }

    /// Closes the `.log` file once no reader needs it.
    pub(crate) fn close_file(&self) {
        let mut ranges = locked(&self.ranges);
        ranges.release();
        let mut handle = locked(&self.handle);
        if let Handle::Kept(file) = &*handle {
            *handle = Handle::Loose(Some(Arc::downgrade(file)));
        }
    }

    /// Another segment takes the names of these files: whoever reads this one goes on with what is open. All else that may
    /// be asked of it is read before.
    pub(crate) fn detach(&self) -> Result<(), ReadError> {
        self.aborted()?;
        self.largest_timestamp()?;
        let log = self.log_file()?;
        let offsets = self.open_index(FileKind::OffsetIndex)?;
        *locked(&self.handle) = Handle::Detached { log, offsets };
        Ok(())
    }

    /// Whether another segment has its names, or is about to.
    pub(crate) fn is_detached(&self) -> bool {
        let handle = locked(&self.handle);
        matches!(*handle, Handle::Detached { .. })
    }

    /// It keeps its names after all.
    pub(crate) fn attach(&self) {
        let mut handle = locked(&self.handle);
        if let Handle::Detached { log, .. } = &*handle {
            *handle = Handle::Loose(Some(Arc::downgrade(log)));
        }
    }

    /// An index of this segment, to look for a place to begin at; `None` where there is none, or another segment's has its
    /// name: scanning from the start finds the same.
    fn open_index(&self, kind: FileKind) -> io::Result<Option<Arc<dyn DiskFile>>> {
        let handle = locked(&self.handle);
        if let Handle::Detached { offsets, .. } = &*handle {
            return Ok(offsets.clone().filter(|_| kind == FileKind::OffsetIndex));
        }
        if_there(self.disk.open_read(&self.files.path(kind)))
    }

    fn read(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes the segment the active one. Its index files are not preallocated again, which would dominate the start of many logs.
    fn activate(&self, mut indexes: Indexes, next_offset: Offset, now_ms: i64) -> io::Result<()> {
        let file = self.log_file()?;
        // What a scan has gathered would stay in memory, and be in each resume point. It can wait, as after an append.
        let _ = indexes.write_portions(&*self.disk, &self.files);
        let first_timestamp = self.first_timestamp()?;
        *locked(&self.handle) = Handle::Kept(file);
        let mut state = self.write();
        state.largest = Some(indexes.largest());
        state.activations += 1;
        state.active = Some(ActiveState {
            indexes,
            next_offset,
            created_ms: now_ms,
            first_timestamp,
        });
        Ok(())
    }

    /// The largest timestamp of the first batch.
    pub(crate) fn first_timestamp(&self) -> io::Result<Option<i64>> {
        let file = self.log_file()?;
        match Scanner::new(&*file, 0, self.size()).step()? {
            Step::Entry(first) => Ok(Some(first.max_timestamp)),
            Step::End | Step::Broken(_) => Ok(None),
        }
    }

    /// Appends slices that hold these batches, whose positions are where they will lie. On an error nothing counts as
    /// appended, but bytes may lie behind the end: [`Segment::cut_to_size`] removes them.
    pub(crate) fn append(
        &self,
        slices: &[IoSlice<'_>],
        batches: &[Placed],
        interval: u32,
        path: WritePath,
    ) -> io::Result<()> {
        let file = self.keep_open()?;
        let size = self.size();
        match path {
            WritePath::PageCache => file.write_all_at(slices, size)?,
            WritePath::Deferred => file.append_deferred(slices, size)?,
        }
        let mut state = self.write();
        let state = &mut *state;
        let Some(active) = &mut state.active else {
            return Err(io::Error::other("the segment is not the active segment"));
        };
        for batch in batches {
            active.indexes.take(batch, interval);
            active.next_offset = batch.next_offset();
            active.first_timestamp.get_or_insert(batch.max_timestamp);
            state.size = batch.position + batch.size;
        }
        state.largest = Some(active.indexes.largest());
        // An index that cannot be written now is written when the segment is sealed; the append stands (rule 19).
        let _ = active.indexes.write_portions(&*self.disk, &self.files);
        Ok(())
    }

    /// Cuts off what a failed append may have left behind the end (rule 112).
    pub(crate) fn cut_to_size(&self) -> io::Result<()> {
        self.cut(self.size())
    }

    /// When the segment is full, or of age, for `bytes` more with that largest timestamp and last offset (rule 102).
    pub(crate) fn should_roll(&self, ask: &RollQuestion) -> bool {
        let state = self.read();
        let Some(active) = &state.active else { return true };
        let since = match active.first_timestamp.filter(|first| *first >= 0) {
            Some(first) => ask.max_timestamp.saturating_sub(first),
            None => ask.now_ms.saturating_sub(active.created_ms),
        };
        let outgrown = state.size > ask.segment_bytes.saturating_sub(ask.bytes);
        state.size > 0 && (outgrown || state.must_roll || since > ask.segment_ms)
            || active.indexes.is_full(ask.limits)
            || relative(self.files.base_offset, ask.last_offset).is_none()
    }

    /// Ends appending: the indexes are completed and trimmed. Yields the files that are to be synced.
    pub(crate) fn seal(&self) -> io::Result<Vec<Arc<dyn DiskFile>>> {
        let log = self.log_file()?;
        let mut files = vec![Arc::clone(&log)];
        let aborted = self.aborted()?;
        files.extend(transactions::replace(
            &*self.disk,
            &self.files.transaction_index(),
            &aborted,
        )?);
        let mut state = self.write();
        if let Some(active) = &mut state.active {
            files.extend(active.indexes.finish(&*self.disk, &self.files)?);
        }
        state.active = None;
        drop(state);
        locked(&self.ranges).release();
        *locked(&self.handle) = Handle::Loose(Some(Arc::downgrade(&log)));
        Ok(files)
    }

    /// Makes a sealed segment active again after a clean end: reads the newest index entries and the batches behind
    /// the last of them. Yields the offset after the last record; `None` where what it finds makes no sense.
    pub(crate) fn reopen(&self, interval: u32, now_ms: i64) -> io::Result<Option<Offset>> {
        let (size, base) = (self.size(), self.files.base_offset);
        let Some(mut indexes) = Indexes::load(&*self.disk, &self.files)? else {
            return Ok(None);
        };
        let (position, mut next_offset) = match indexes.last_position() {
            Some((position, _)) if position >= size => return Ok(None),
            Some((position, offset)) => (position, offset),
            None => (0, base),
        };
        let file = self.log_file()?;
        let mut scanner = Scanner::new(&*file, position, size);
        loop {
            match scanner.step()? {
                Step::End => break,
                Step::Broken(_) => return Ok(None),
                Step::Entry(entry) if entry.last_offset < next_offset => return Ok(None),
                Step::Entry(entry) => {
                    next_offset = entry.next_offset();
                    indexes.take_known(&Placed::from(&entry), interval);
                }
            }
        }
        self.activate(indexes, next_offset, now_ms)?;
        Ok(Some(next_offset))
    }

    /// Cuts the file at a position where a batch begins, durably: were it not, a crash after the next append could leave
    /// the old bytes with the new length, and bring back a batch that was gone.
    pub(crate) fn cut(&self, position: u64) -> io::Result<()> {
        let file = self.log_file()?;
        file.set_len(position)?;
        self.inherited.cut(position);
        file.sync_data()
    }

    /// Takes the segment out of the log, as [`Segment::remove_files`] does, but keeps its batches under another name.
    pub(crate) fn set_aside(&self) -> io::Result<()> {
        let log = self.files.log();
        let name = log.file_name().unwrap_or_default().to_string_lossy();
        self.disk
            .rename(&log, &aside(&*self.disk, self.files.dir(), &name)?)?;
        self.remove_files()
    }

    /// Builds the indexes of a sealed segment anew (rule 97). Yields the files to be synced.
    pub(crate) fn rebuild_indexes(&self, interval: u32) -> io::Result<[Arc<dyn DiskFile>; 2]> {
        let file = self.log_file()?;
        let mut scanner = Scanner::new(&*file, 0, self.size());
        let mut indexes = Indexes::new(self.files.base_offset);
        while let Step::Entry(entry) = scanner.step()? {
            indexes.take(&Placed::from(&entry), interval);
        }
        indexes.finish(&*self.disk, &self.files)
    }

    /// The aborted transactions whose marker is in this segment.
    pub(crate) fn aborted(&self) -> io::Result<Arc<Vec<AbortedTransaction>>> {
        let mut aborted = locked(&self.aborted);
        if let Some(known) = &*aborted {
            return Ok(Arc::clone(known));
        }
        let content = self
            .disk
            .read_if_there(&self.files.transaction_index())?
            .unwrap_or_default();
        let known = Arc::new(decode_transactions(&content).map_err(io::Error::other)?);
        *aborted = Some(Arc::clone(&known));
        Ok(known)
    }

    fn set_aborted(&self, entries: Vec<AbortedTransaction>) {
        *locked(&self.aborted) = Some(Arc::new(entries));
    }

    /// Notes transactions that an append has aborted. They reach the file when the segment is sealed; before that an
    /// unclean end has them found in the log.
    pub(crate) fn add_aborted(&self, entries: &[AbortedTransaction]) {
        if entries.is_empty() {
            return;
        }
        let mut aborted = locked(&self.aborted);
        if let Some(known) = &mut *aborted {
            Arc::make_mut(known).extend_from_slice(entries);
        }
    }

    /// Whether the file of aborted transactions makes sense.
    pub(crate) fn has_sound_aborted(&self) -> io::Result<bool> {
        let is_nonsense =
            |error: &io::Error| error.get_ref().is_some_and(|it| it.is::<TransactionIndexError>());
        match self.aborted() {
            Err(error) if is_nonsense(&error) => Ok(false),
            read => read.map(|_| true),
        }
    }

    /// Writes the file of aborted transactions anew; yields it to be synced.
    pub(crate) fn replace_aborted(
        &self,
        entries: Vec<AbortedTransaction>,
    ) -> io::Result<Option<Arc<dyn DiskFile>>> {
        let file = transactions::replace(&*self.disk, &self.files.transaction_index(), &entries)?;
        self.set_aborted(entries);
        Ok(file)
    }

    /// Removes the files, durably, the log first: what is left of the rest is an orphan that opening removes. Once they
    /// are gone it does nothing, whoever calls it, for their names are free. Who comes second waits for the first.
    ///
    /// The snapshot of producers stays: should the log come back after a crash, it is the only one to know those whose
    /// batches have gone before.
    pub(crate) fn remove_files(&self) -> io::Result<()> {
        let mut removed = locked(&self.removed);
        if *removed {
            return Ok(());
        }
        self.files.remove(&*self.disk)?;
        self.disk.sync_dir(self.files.dir())?;
        *removed = true;
        Ok(())
    }

    /// Whether the files are gone for good. Does not wait for who removes them just now.
    pub(crate) fn is_removed(&self) -> bool {
        self.removed.try_lock().is_ok_and(|removed| *removed)
    }
}

/// What rolling depends on (rule 102).
#[derive(Clone, Copy, Debug)]
pub(crate) struct RollQuestion {
    /// The size of what is to be appended.
    pub(crate) bytes: u64,
    /// Its largest timestamp.
    pub(crate) max_timestamp: i64,
    /// Its last offset.
    pub(crate) last_offset: Offset,
    /// The time.
    pub(crate) now_ms: i64,
    /// The largest size of a segment.
    pub(crate) segment_bytes: u64,
    /// The greatest age of a segment.
    pub(crate) segment_ms: i64,
    /// How far the indexes may grow.
    pub(crate) limits: IndexLimits,
}
