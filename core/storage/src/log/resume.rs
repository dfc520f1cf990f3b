//! The resume point of a log: where in a segment recovery may begin, and what it would have learned until there
//! (`docs/design/storage.md`).
//!
//! A point is taken from memory, written under another name by who syncs the log, and put in place once it is durable with
//! the indexes and a recovery point covers it. It only ever saves reading: the log has to be whole without it.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::{Buf, BufMut};
use model::Offset;
use wire::records::crc32c;

use super::Log;
use crate::journal::Place;
use crate::producers::{Producers, decode_snapshot, encode_snapshot};
use crate::segment::{Progress, ProgressTaken, Segment, put_part, take_part};
use disk::{Disk, DiskFile, Shortage};

/// Apache Kafka leaves the file alone.
pub(super) const RESUME_FILE: &str = "gracchus-resume-point";
/// One that is not in place yet; a start removes it.
const STAGED_FILE: &str = "gracchus-resume-point.tmp";
const VERSION: u8 = 0;

/// What a log knows of its points since it was opened or cut.
#[derive(Debug, Default)]
pub(super) struct ResumePoints {
    /// The one that is not in place yet, and the change with which it is durable.
    pub(super) pending: Option<(u64, Arc<PointTaken>)>,
    /// Where the last one was taken.
    taken: Option<Place>,
    /// Where the log ended when it was last looked at.
    seen: Option<Place>,
}

/// A point in memory.
#[derive(Debug)]
pub(super) struct PointTaken {
    progress: ProgressTaken,
    producers: Producers,
    is_staged: AtomicBool,
}

impl PointTaken {
    /// Writes it; yields the files to be synced. Nothing waits for a point: one that lacks room or descriptors, or whose
    /// segment has left, is given up.
    pub(super) fn stage(&self, disk: &dyn Disk, dir: &Path) -> io::Result<Vec<Arc<dyn DiskFile>>> {
        let written = self.write(disk, dir);
        self.is_staged.store(written.is_ok(), Ordering::Release);
        forgive(written)
    }

    fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<Vec<Arc<dyn DiskFile>>> {
        let mut content = vec![VERSION];
        // What cannot be read is the scrubber's affair, and no reason to put a directory out of use.
        let mut files = self
            .progress
            .encode(&mut content)
            .map_err(|_| io::ErrorKind::NotFound)?;
        let snapshot = encode_snapshot(&self.producers.known()).map_err(io::Error::other)?;
        put_part(&mut content, &snapshot);
        for (first, marker) in self.producers.ended() {
            content.put_i64(first.0);
            content.put_i64(marker.0);
        }
        content.put_u32(crc32c(&content));
        files.push(disk.write(&dir.join(STAGED_FILE), &content)?);
        Ok(files)
    }
}

fn forgive<T: Default>(done: io::Result<T>) -> io::Result<T> {
    match done {
        Err(error) if error.kind() == io::ErrorKind::NotFound || Shortage::behind(&error).is_some() => {
            Ok(T::default())
        }
        done => done,
    }
}

/// A resume point that is durable, with all that it speaks of.
#[derive(Debug)]
pub struct StagedResumePoint {
    disk: Arc<dyn Disk>,
    dir: Arc<Path>,
}

impl StagedResumePoint {
    /// Has it replace the one before, which stays true should a crash bring it back. Called without any lock, after the
    /// recovery points were written and before the next point is taken. Where the log was cut meanwhile, it is gone.
    pub fn put_in_place(self) -> io::Result<()> {
        forgive(
            self.disk
                .rename(&self.dir.join(STAGED_FILE), &self.dir.join(RESUME_FILE)),
        )
    }
}

/// What the file of a point says; `None` unless it is sound and of this segment as that is now.
pub(super) fn decode_point(
    content: &[u8],
    segment: &Segment,
    now_ms: i64,
    expiration_ms: i64,
) -> Option<(Progress, Producers)> {
    let (mut input, checksum) = content.split_last_chunk()?;
    if crc32c(input) != u32::from_be_bytes(*checksum) || input.try_get_u8().ok()? != VERSION {
        return None;
    }
    let progress = segment.decode_progress(&mut input)?;
    let entries = decode_snapshot(take_part(&mut input)?).ok()?;
    let mut producers = Producers::from_snapshot(&entries, now_ms, expiration_ms);
    while let (Ok(first), Ok(marker)) = (input.try_get_i64(), input.try_get_i64()) {
        producers.note_ended(Offset(first), Offset(marker));
    }
    Some((progress, producers))
}

impl Log {
    /// Takes a resume point where the log has grown enough since the last one, or has come to rest since the last call. Changes
    /// memory only: the log is dirty then.
    pub fn take_resume_point(&mut self) {
        let (base, size) = self.end_place();
        let points = &mut self.durability.resume;
        let is_at_rest = points.seen.replace((base, size)) == Some((base, size));
        let taken = points.taken.filter(|(segment, _)| *segment == base);
        let grown = size.saturating_sub(taken.map_or(0, |(_, position)| position));
        if points.pending.is_none() && (is_at_rest || grown >= self.config.resume_bytes) {
            self.take_resume_point_now();
        }
    }

    /// Takes one at the end of the log, unless one is there or the segment is small.
    pub(super) fn take_resume_point_now(&mut self) {
        let (base, size) = self.end_place();
        let is_needed =
            size >= self.config.resume_bytes && self.durability.resume.taken != Some((base, size));
        if is_needed
            && self.unfinished.is_none()
            && let Some(progress) = self.active().take_progress()
        {
            self.durability.resume.taken = Some((base, size));
            self.durability.add_resume_point(PointTaken {
                progress,
                producers: self.producers.clone(),
                is_staged: AtomicBool::new(false),
            });
        }
    }

    /// The point that was taken, once it is durable: [`Log::flushed_offset`] covers it from then on.
    pub fn staged_resume_point(&mut self) -> Option<StagedResumePoint> {
        if self.durability.unwritten_resume_point().is_some() {
            return None;
        }
        let (_, point) = self.durability.resume.pending.take()?;
        if !point.is_staged.load(Ordering::Acquire) {
            self.durability.resume.taken = None;
            return None;
        }
        Some(StagedResumePoint {
            disk: Arc::clone(&self.place.disk),
            dir: Arc::clone(&self.dir),
        })
    }

    /// Before the log is cut. The staged one first: somebody may be about to put it in place.
    pub(super) fn remove_resume_points(&self) -> io::Result<()> {
        let disk = &self.place.disk;
        disk.remove_file_if_there(&self.dir.join(STAGED_FILE))?;
        disk.remove_file_if_there(&self.dir.join(RESUME_FILE))?;
        disk.sync_dir(&self.dir)
    }

    fn end_place(&self) -> Place {
        let active = self.active();
        (active.base_offset(), active.size())
    }
}
