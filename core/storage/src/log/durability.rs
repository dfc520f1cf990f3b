//! What of a log is durable, and what has to be synced for the rest.
//!
//! A sync runs while appends go on. What is handed out names the end of the log at that moment; what comes back counts
//! only if the log was not truncated in between.
//!
//! There are two ends: up to the one everything is durable somewhere, in the log's files or in the journal of the
//! directory, and up to the other in the files. Who waits for an acknowledgement goes by the first, recovery points and
//! the removal of files by the second.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use model::Offset;
use planted::Plant;

use super::aside::{Aside, ProducersTaken, WrittenChange, supersede};
use super::resume::{PointTaken, ResumePoints};
use super::{Log, WriteState};
use crate::journal::{Piece, Place, Reach, Tail};
use disk::{Disk, DiskFile};

/// Files that hold what is not durable yet. Synced without any lock held, then given back to [`Log::mark_synced`].
#[derive(Clone, Debug)]
pub struct Unsynced {
    disk: Arc<dyn Disk>,
    files: Vec<Arc<dyn DiskFile>>,
    /// What is to be written first.
    aside: Option<Arc<Aside>>,
    dir: Option<PathBuf>,
    reach: Reach,
    tail: Option<Tail>,
    /// The last change that is covered.
    change: u64,
}

impl Unsynced {
    /// Makes all of it durable. A failure is final for the directory: never call it again (rule 109).
    pub fn sync(&self) -> io::Result<()> {
        for file in &self.files {
            file.sync_data()?;
        }
        if let Some(aside) = &self.aside {
            aside.write_durably()?;
        }
        let aside = self.aside.as_ref().filter(|aside| aside.is_done());
        match (&self.dir, aside) {
            (Some(dir), _) => self.disk.sync_dir(dir),
            (None, Some(aside)) => aside.sync_names(),
            (None, None) => Ok(()),
        }
    }

    /// Writes what [`Unsynced::sync`] would write before it syncs, for who is about to sync the whole file system instead.
    pub fn write(&self) -> io::Result<()> {
        if !Plant::SyncMissesDeferred.is_planted() {
            self.files.iter().try_for_each(|file| file.write_deferred())?;
        }
        self.aside.as_ref().map_or(Ok(()), |aside| aside.write())
    }

    /// Whether a sync has left out nothing of it, for want of room or descriptors.
    pub(crate) fn is_whole(&self) -> bool {
        self.aside.as_ref().is_none_or(|aside| aside.is_done())
    }

    /// What is not durable anywhere; `None` where it cannot be told from the rest, or is about to be cut.
    pub fn tail(&self) -> Option<&Tail> {
        self.tail.as_ref()
    }

    /// The number of files.
    pub fn file_count(&self) -> usize {
        self.files.len()
    }
}

/// The state behind it.
#[derive(Debug)]
pub(super) struct Durability {
    /// Everything below is durable, in the files or in a journal.
    synced_offset: Offset,
    /// Everything below is durable in the files.
    flushed_offset: Offset,
    /// From here on the log will be cut, as long as somebody means to.
    cut_at: Weak<Offset>,
    /// Where `synced_offset` lies, unless the log was cut since.
    synced_place: Option<Place>,
    /// Where a truncation inside a gap left the log's end. The files end earlier, so no replay could continue from there.
    pub(super) gap_end: Option<Offset>,
    /// Where `flushed_offset` lies, unless the log was cut since.
    flushed_place: Option<Place>,
    /// Files beside the active segment's, with the change that made them so.
    files: Vec<(u64, Arc<dyn DiskFile>)>,
    /// The change after which the folder's names were not synced yet.
    names_changed: Option<u64>,
    /// The change after which the leader epochs were not written yet.
    epochs_changed: Option<u64>,
    /// Snapshots of producers that were not written yet, with the change that each came with.
    snapshots: Vec<(u64, ProducersTaken)>,
    /// The newest snapshot of producers that was, and the change with which it is durable.
    snapshot: Option<(u64, Offset)>,
    /// What was written of those two.
    written: WrittenChange,
    pub(super) resume: ResumePoints,
    change: u64,
    /// The last change that is durable.
    synced_change: u64,
    generation: u64,
}

/// The folder may get another name now, and another log the old one: nobody who is late may write there.
impl Drop for Durability {
    fn drop(&mut self) {
        supersede(&self.written, u64::MAX);
    }
}

impl Durability {
    pub(super) fn new(synced_offset: Offset, synced_place: Option<Place>) -> Durability {
        Durability {
            synced_offset,
            flushed_offset: synced_offset,
            cut_at: Weak::new(),
            gap_end: None,
            flushed_place: synced_place,
            synced_place,
            files: Vec::new(),
            names_changed: None,
            epochs_changed: None,
            snapshots: Vec::new(),
            snapshot: None,
            written: WrittenChange::default(),
            resume: ResumePoints::default(),
            change: 0,
            synced_change: 0,
            generation: 0,
        }
    }

    /// That of a copy which has everything up to the end, durably, with all snapshots. An epoch may have begun since.
    pub(super) fn moved(&self, end: Offset, place: Place) -> Durability {
        let mut moved = Durability::new(end, Some(place));
        moved.gap_end = self.gap_end;
        moved.generation = self.generation + 1;
        let unwritten = self.snapshots.last().map(|(_, taken)| taken.at);
        moved.found_snapshot(unwritten.or(self.snapshot.map(|(_, taken)| taken)));
        moved.epochs_changed();
        moved
    }

    pub(super) fn synced_offset(&self) -> Offset {
        self.synced_offset
    }

    /// Everything below is durable in the files, and will not be cut.
    pub(super) fn recovery_point(&self) -> Offset {
        self.before_cut(self.flushed_offset)
    }

    /// An offset, or where the log will be cut if that is before it.
    pub(super) fn before_cut(&self, offset: Offset) -> Offset {
        self.cut_at.upgrade().map_or(offset, |cut| offset.min(*cut))
    }

    /// From an offset on the log will be cut, until what this yields is dropped.
    pub(super) fn announce_cut(&mut self, offset: Offset) -> Arc<Offset> {
        let cut = Arc::new(offset);
        self.cut_at = Arc::downgrade(&cut);
        cut
    }

    /// Whether somebody means to cut the log.
    pub(super) fn is_to_be_cut(&self) -> bool {
        self.cut_at.strong_count() > 0
    }

    /// Whether something is durable in a journal only.
    pub(super) fn needs_journal(&self) -> bool {
        self.flushed_offset < self.synced_offset
    }

    /// The newest change to files beside the active segment's.
    pub(super) fn newest_change(&self) -> u64 {
        self.change
    }

    /// Whether a change and all before it are durable.
    pub(super) fn is_durable(&self, change: u64) -> bool {
        change <= self.synced_change
    }

    /// Whether the producers are known from a durable snapshot that was taken at an offset or behind it.
    pub(super) fn has_snapshot_from(&self, offset: Offset) -> bool {
        self.snapshot
            .is_some_and(|(change, taken)| self.is_durable(change) && taken >= offset)
    }

    /// The newest snapshot of producers that is durable.
    pub(super) fn durable_snapshot(&self) -> Option<Offset> {
        let durable = self.snapshot.filter(|(change, _)| self.is_durable(*change));
        durable.map(|(_, taken)| taken)
    }

    /// A snapshot was found when the log was opened, or written then.
    pub(super) fn found_snapshot(&mut self, taken: Option<Offset>) {
        self.snapshot = taken.map(|taken| (self.change, taken));
    }

    /// Files that are to be synced, and whose names may be new.
    pub(super) fn add(&mut self, files: Vec<Arc<dyn DiskFile>>) {
        self.change += 1;
        self.files
            .extend(files.into_iter().map(|file| (self.change, file)));
        self.names_changed = Some(self.change);
    }

    /// The leader epochs are others than those in their file.
    pub(super) fn epochs_changed(&mut self) {
        self.change += 1;
        self.epochs_changed = Some(self.change);
    }

    pub(super) fn add_snapshot(&mut self, taken: ProducersTaken) {
        self.change += 1;
        self.snapshots.push((self.change, taken));
    }

    pub(super) fn add_resume_point(&mut self, point: PointTaken) {
        self.change += 1;
        self.resume.pending = Some((self.change, Arc::new(point)));
    }

    /// The resume point that is to be written.
    pub(super) fn unwritten_resume_point(&self) -> Option<&Arc<PointTaken>> {
        let (change, point) = self.resume.pending.as_ref()?;
        (!self.is_durable(*change)).then_some(point)
    }

    /// Whether the epochs are to be written, and which snapshots are; `None` when nothing is.
    pub(super) fn not_written(&self) -> Option<(bool, Vec<ProducersTaken>)> {
        let epochs = self.epochs_changed.is_some();
        let is_due = epochs || !self.snapshots.is_empty() || self.unwritten_resume_point().is_some();
        is_due.then(|| (epochs, self.snapshots()))
    }

    /// The snapshots that are to be written, oldest first.
    pub(super) fn snapshots(&self) -> Vec<ProducersTaken> {
        self.snapshots.iter().map(|(_, taken)| taken.clone()).collect()
    }

    pub(super) fn written(&self) -> WrittenChange {
        Arc::clone(&self.written)
    }

    /// The log is empty, durably, and goes on at `offset`: nothing is left that would be written beside its segments.
    pub(super) fn begun_at(&mut self, offset: Offset) {
        self.forget_written(self.change);
        self.snapshot = None;
        self.synced_offset = offset;
        self.flushed_offset = offset;
    }

    fn forget_written(&mut self, change: u64) {
        let written = self.snapshots.iter().rfind(|(taken, _)| *taken <= change);
        if let Some((_, taken)) = written {
            self.snapshot = Some((change, taken.at));
        }
        self.snapshots.retain(|(taken, _)| *taken > change);
        self.epochs_changed = self.epochs_changed.filter(|changed| *changed > change);
    }

    /// The log is cut to `end`: what is handed out counts no more, and nobody writes what it says beside the segments.
    pub(super) fn truncated(&mut self, end: Offset) {
        self.generation += 1;
        self.change += 1;
        supersede(&self.written, self.change);
        self.synced_offset = self.synced_offset.min(end);
        self.flushed_offset = self.flushed_offset.min(end);
        self.cut_at = Weak::new();
        self.snapshot = self.snapshot.filter(|(_, taken)| *taken <= end);
        // What stays is written as if it were new.
        self.snapshots.retain(|(_, taken)| taken.at <= end);
        for (change, _) in &mut self.snapshots {
            *change = self.change;
        }
        self.epochs_changed = self.epochs_changed.map(|_| self.change);
        self.resume = ResumePoints::default();
        self.gap_end.take_if(|gap_end| *gap_end > end);
        self.synced_place = None;
        self.flushed_place = None;
    }

    fn is_clean(&self) -> bool {
        self.files.is_empty()
            && self.names_changed.is_none()
            && self.epochs_changed.is_none()
            && self.snapshots.is_empty()
            && self.unwritten_resume_point().is_none()
    }

    /// It is in a journal, and no more durable in the files than before. Whether it counts.
    fn take_journaled(&mut self, reach: Reach) -> bool {
        if reach.generation != self.generation {
            return false;
        }
        if reach.upto >= self.synced_offset {
            self.synced_offset = reach.upto;
            self.synced_place = Some(reach.end);
        }
        true
    }

    fn take_back(&mut self, synced: &Unsynced) {
        if !self.take_journaled(synced.reach) {
            return;
        }
        // These are durable in any case, and their descriptors may be what the rest has lacked.
        self.files.retain(|(change, _)| *change > synced.change);
        // Without the files beside the segments, recovery needs the batches that say the same.
        if !synced.is_whole() {
            return;
        }
        if synced.reach.upto >= self.flushed_offset {
            self.flushed_offset = synced.reach.upto;
            self.flushed_place = Some(synced.reach.end);
        }
        self.synced_change = self.synced_change.max(synced.change);
        self.names_changed = self.names_changed.filter(|change| *change > synced.change);
        self.forget_written(synced.change);
    }
}

impl Log {
    /// What is not durable yet; `None` when all is, or when the log is offline: after a failed sync a later one that
    /// succeeds says nothing (rule 109). Nor is there any before a cut that has begun is done.
    pub fn dirty(&self) -> Option<Unsynced> {
        if self.is_offline() || self.unfinished.is_some() {
            return None;
        }
        let clean = self.durability.is_clean() && self.durability.flushed_offset >= self.view.log_end_offset;
        (!clean).then(|| self.unsynced())
    }

    /// Whether files beside the active segment's are kept open until they are synced, as after a roll.
    pub fn holds_files(&self) -> bool {
        self.held_files() > 0
    }

    /// How many those are at most.
    pub fn held_files(&self) -> usize {
        self.durability.files.len()
    }

    /// Closes the active segment's file if all its records are durable in it, and returns whether the log holds no file now. The
    /// next append opens it again.
    pub fn close_file(&mut self) -> bool {
        let is_flushed = self.durability.flushed_offset >= self.view.log_end_offset && !self.holds_files();
        let can_close = is_flushed && self.state == WriteState::Sound && self.unfinished.is_none();
        if can_close {
            self.active().close_file();
        }
        can_close
    }

    pub(super) fn unsynced(&self) -> Unsynced {
        let durability = &self.durability;
        let mut files: Vec<_> = durability
            .files
            .iter()
            .map(|(_, file)| Arc::clone(file))
            .collect();
        let active = self.active();
        // A closed file has nothing to sync. With an open one this does not fail, nor look at the disk.
        if active.is_kept_open() {
            files.extend(active.log_file());
        }
        let reach = Reach {
            upto: self.view.log_end_offset,
            end: (active.base_offset(), active.size()),
            generation: durability.generation,
        };
        // What will be cut is given to no journal: it would come back from there.
        let synced_place = durability.synced_place.filter(|_| !durability.is_to_be_cut());
        // Nor is what retention has taken the beginning of: that may come back in part, and the rest would follow a gap.
        let is_whole = self
            .view
            .segments
            .first()
            .is_some_and(|first| first.base_offset() <= durability.synced_offset);
        let is_replayable = is_whole && durability.gap_end < Some(durability.synced_offset);
        let tail = self.pieces_behind(synced_place.filter(|_| is_replayable), durability.synced_offset);
        let tail = tail.map(|pieces| Tail {
            from: durability.synced_offset,
            pieces,
            reach,
        });
        Unsynced {
            disk: Arc::clone(&self.place.disk),
            files,
            aside: self.aside(),
            dir: durability.names_changed.map(|_| self.place.dir.clone()),
            reach,
            tail,
            change: durability.change,
        }
    }

    /// What the files hold that is not durable in them, as far as that is known.
    pub fn unflushed(&self) -> Vec<Piece> {
        let (place, offset) = (self.durability.flushed_place, self.durability.flushed_offset);
        self.pieces_behind(place, offset).unwrap_or_default()
    }

    /// The bytes behind a place, which is where `offset` lies. Their files are open: sealed ones that are not durable are kept
    /// so. A segment that ends before the offset has nothing behind it, even where compaction has written it anew since and
    /// the place says something else there.
    fn pieces_behind(&self, place: Option<Place>, offset: Offset) -> Option<Vec<Piece>> {
        let (base_offset, position) = place?;
        let segments = &self.view.segments;
        let first = segments
            .partition_point(|segment| segment.base_offset() < base_offset)
            .max(self.holder(offset));
        let mut pieces = Vec::new();
        for segment in segments.get(first..)? {
            let start = if segment.base_offset() == base_offset {
                position
            } else {
                0
            };
            let range = start..segment.size();
            if !range.is_empty() {
                let file = segment.log_file().ok()?;
                pieces.push(Piece { file, range });
            }
        }
        Some(pieces)
    }

    /// What [`Log::dirty`] gave out is durable now, in the log's files.
    pub fn mark_synced(&mut self, synced: &Unsynced) {
        if !self.is_offline() {
            self.durability.take_back(synced);
        }
    }

    /// A tail that [`Log::dirty`] gave out can be brought back from a journal that is durable. Its files still wait to be
    /// synced.
    pub fn mark_journaled(&mut self, tail: &Tail) {
        if !self.is_offline() {
            self.durability.take_journaled(tail.reach);
        }
    }
}
