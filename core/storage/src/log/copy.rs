//! A copy of a log in another folder, made file by file while the log goes on (`docs/design/operations.md`).
//!
//! Each step looks at the log anew: what retention, compaction, a repair or a cut has taken away since goes from the copy too,
//! and what is new is added. Everything is made durable and read back from the disk before it counts. No file stays open
//! between two steps, and the log's own files are only read.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use model::Offset;

use super::aside::ProducersTaken;
use super::cleaned::Gate;
use super::{Log, LogReader, WriteState};
use crate::epochs::EPOCH_FILE;
use crate::producers::encode_snapshot;
use crate::segment::{Extent, FileKind, Segment, SegmentFiles, encode_transactions, parse_name};
use disk::{Disk, DiskFile};

/// The file in the folder of a log whose records count before they are durable. Apache Kafka leaves it alone.
pub const COUNTED_EARLY: &str = "gracchus-counted-early";

/// So much is in memory at a time.
const AT_ONCE: u64 = 8 << 20;

/// Which side of a move has failed.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    /// The log. Where it has changed under a step, the next one does not fail.
    #[error("source log: {0}")]
    Source(io::Error),
    /// Its copy.
    #[error("future replica: {0}")]
    Target(io::Error),
}

use MoveError::{Source, Target};

/// A log as a copy needs it, without the log itself.
#[derive(Debug)]
pub struct LogToCopy {
    disk: Arc<dyn Disk>,
    dir: Arc<Path>,
    reader: LogReader,
    cuts: u64,
    /// Snapshots of producers that its folder does not have yet.
    unwritten: Vec<ProducersTaken>,
}

/// What a step has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyStep {
    /// The bytes of batches that it has copied.
    pub bytes: u64,
    /// Whether the copy has all that the log had when the step began.
    pub is_caught_up: bool,
}

/// See the module.
#[derive(Debug)]
pub struct LogCopy {
    disk: Arc<dyn Disk>,
    folder: Arc<Path>,
    /// What the folder is called once it is the log's.
    live: PathBuf,
    segments: BTreeMap<Offset, Copied>,
    /// The files beside the segments, with their lengths; `None` of one that is not to be believed.
    others: BTreeMap<String, Option<u64>>,
    cuts: u64,
}

/// What the copy has of a segment.
#[derive(Debug)]
struct Copied {
    source: Weak<Segment>,
    activations: u64,
    bytes: u64,
    /// It is sealed, and its indexes are here too.
    is_whole: bool,
}

/// A copy that has everything, durably, as long as the log does not change.
#[derive(Debug)]
pub struct WholeCopy {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    segments: Vec<Arc<Segment>>,
}

impl LogCopy {
    /// Starts a copy in the empty directory `folder`, which is renamed to `live` when the move completes.
    pub(crate) fn new(disk: Arc<dyn Disk>, folder: &Path, live: PathBuf) -> LogCopy {
        LogCopy {
            disk,
            folder: Arc::from(folder),
            live,
            segments: BTreeMap::new(),
            others: BTreeMap::new(),
            cuts: 0,
        }
    }

    /// The bytes of batches that it has.
    pub fn size(&self) -> u64 {
        self.segments.values().map(|copied| copied.bytes).sum()
    }

    /// About where it ends: inside a segment, as if all records were of one size.
    pub fn end_offset(&self, log: &LogToCopy) -> Offset {
        for segment in log.reader.segments.iter() {
            let (base, size) = (segment.base_offset(), segment.size());
            let copied = self.segments.get(&base).map_or(0, |copied| copied.bytes);
            if copied < size {
                let end = log
                    .reader
                    .segment_after(base)
                    .unwrap_or(log.reader.log_end_offset);
                let part = i128::from(end.0.saturating_sub(base.0)) * i128::from(copied) / i128::from(size);
                return Offset(base.0.saturating_add(i64::try_from(part).unwrap_or(0)));
            }
        }
        log.reader.log_end_offset
    }

    /// Copies at most so many bytes of the oldest segment of which something is missing. After an error it can be called again.
    pub fn step(&mut self, log: &LogToCopy, bytes_max: u64) -> Result<CopyStep, MoveError> {
        self.drop_stale(log)?;
        let is_whole = |segment: &Segment| {
            let copied = self.segments.get(&segment.base_offset());
            copied.is_some_and(|copied| copied.is_whole)
        };
        let segments = &log.reader.segments;
        let next = segments.iter().find(|segment| !is_whole(segment));
        let (mut bytes, mut is_caught_up) = (0, true);
        if let Some(segment) = next {
            let extent = segment.extent();
            let (copied, is_at_end) = self.copy_segment(segment, extent, bytes_max.clamp(1, AT_ONCE))?;
            bytes = copied;
            is_caught_up = is_at_end && segments.last().is_some_and(|last| Arc::ptr_eq(last, segment));
        }
        if is_caught_up {
            self.copy_others(log)?;
        }
        Ok(CopyStep { bytes, is_caught_up })
    }

    /// Copies the rest. From before `log` was taken until [`Log::move_to`] nobody may append to the log, cut it, or change
    /// which segments it has.
    pub fn finish(&mut self, log: &LogToCopy) -> Result<WholeCopy, MoveError> {
        while !self.step(log, AT_ONCE)?.is_caught_up {}
        let Some((active, sealed)) = log.reader.segments.split_last() else {
            return Err(Source(io::Error::other("the log has no segments")));
        };
        self.copy_indexes(active)?;
        self.put(
            &self.folder.join(EPOCH_FILE),
            log.reader.epochs.render().as_bytes(),
        )?;
        self.disk.sync_dir(&self.folder).map_err(Target)?;
        let file = self.disk.open(&self.files_of(active).log()).map_err(Target)?;
        let dir: Arc<Path> = Arc::from(self.live.as_path());
        let sealed = sealed.iter().map(|it| it.moved_to(&self.disk, &dir, None));
        let all = sealed.chain([active.moved_to(&self.disk, &dir, Some(file))]);
        Ok(WholeCopy {
            disk: Arc::clone(&self.disk),
            dir: self.live.clone(),
            segments: all.map(Arc::new).collect(),
        })
    }

    fn files_of(&self, segment: &Segment) -> SegmentFiles {
        SegmentFiles::new(&self.folder, segment.base_offset())
    }

    /// Removes the segments that the log does not have any more, or not as they were.
    fn drop_stale(&mut self, log: &LogToCopy) -> Result<(), MoveError> {
        if std::mem::replace(&mut self.cuts, log.cuts) != log.cuts {
            // A snapshot at the same offset may tell of other batches now.
            self.others.values_mut().for_each(|length| *length = None);
        }
        let segments = &log.reader.segments;
        let is_current = |base: &Offset, copied: &Copied| {
            let found = segments.binary_search_by_key(base, |segment| segment.base_offset());
            found
                .ok()
                .and_then(|index| segments.get(index))
                .is_some_and(|segment| {
                    std::ptr::eq(copied.source.as_ptr(), Arc::as_ptr(segment))
                        && copied.activations == segment.extent().activations
                })
        };
        let stale = self.segments.iter().filter(|(base, it)| !is_current(base, it));
        for base in stale.map(|(base, _)| *base).collect::<Vec<_>>() {
            let files = SegmentFiles::new(&self.folder, base);
            files.remove(&*self.disk).map_err(Target)?;
            self.segments.remove(&base);
        }
        Ok(())
    }

    /// The bytes that were copied, and whether those were the last.
    fn copy_segment(
        &mut self,
        segment: &Arc<Segment>,
        extent: Extent,
        bytes_max: u64,
    ) -> Result<(u64, bool), MoveError> {
        let (base, path) = (segment.base_offset(), self.files_of(segment).log());
        // Known before its file is there, so that the file goes when the segment does.
        let copied = self.segments.entry(base).or_insert_with(|| Copied {
            source: Arc::downgrade(segment),
            activations: extent.activations,
            bytes: 0,
            is_whole: false,
        });
        let range = copied.bytes
            ..extent
                .size
                .clamp(copied.bytes, copied.bytes.saturating_add(bytes_max));
        if range.start == 0 || !range.is_empty() {
            let from = segment.log_file().map_err(Source)?;
            let to = self.disk.open_or_create(&path).map_err(Target)?;
            copy_range(&*from, &*to, range.clone())?;
            copied.bytes = range.end;
        }
        let is_at_end = range.end >= extent.size;
        if is_at_end && extent.is_sealed {
            self.copy_indexes(segment)?;
            self.segments.entry(base).and_modify(|it| it.is_whole = true);
        }
        Ok((range.end - range.start, is_at_end))
    }

    fn copy_indexes(&self, segment: &Segment) -> Result<(), MoveError> {
        let files = self.files_of(segment);
        for kind in [FileKind::OffsetIndex, FileKind::TimeIndex] {
            if let Some((content, length)) = segment.index_content(kind).map_err(Source)? {
                let file = self.put(&files.path(kind), &content)?;
                if length > content.len() as u64 {
                    file.set_len(length).map_err(Target)?;
                }
            }
        }
        let aborted = segment.aborted().map_err(Source)?;
        if !aborted.is_empty() {
            self.put(&files.transaction_index(), &encode_transactions(&aborted))?;
        }
        Ok(())
    }

    /// The snapshots of producers, the mark of what counted early, and what was kept of damage.
    fn copy_others(&mut self, log: &LogToCopy) -> Result<(), MoveError> {
        let mut wanted = BTreeMap::new();
        for entry in log.disk.list(&log.dir).map_err(Source)? {
            let is_snapshot = parse_name(&entry.name).is_some_and(|(_, kind)| kind == FileKind::Snapshot);
            if !entry.is_dir
                && (is_snapshot || entry.name == COUNTED_EARLY || entry.name.ends_with(".damaged"))
            {
                wanted.insert(entry.name, None);
            }
        }
        for taken in &log.unwritten {
            let path = SegmentFiles::new(&self.folder, taken.at).snapshot();
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            wanted.insert(name.into_owned(), Some(taken));
        }
        let gone = self.others.keys().filter(|name| !wanted.contains_key(*name));
        for name in gone.cloned().collect::<Vec<_>>() {
            self.disk
                .remove_file_if_there(&self.folder.join(&name))
                .map_err(Target)?;
            self.others.remove(&name);
        }
        for (name, taken) in wanted {
            let known = self.others.insert(name.clone(), None).flatten();
            let length = match taken {
                Some(taken) => {
                    let content =
                        encode_snapshot(&taken.producers).map_err(|it| Source(io::Error::other(it)))?;
                    self.put(&self.folder.join(&name), &content)?;
                    content.len() as u64
                }
                None => self.copy_other(log, &name, known)?,
            };
            self.others.insert(name, Some(length));
        }
        Ok(())
    }

    /// Such a file is written once: one that was copied while that went on has another length now.
    fn copy_other(&self, log: &LogToCopy, name: &str, known: Option<u64>) -> Result<u64, MoveError> {
        let path = log.dir.join(name);
        let length = log.disk.len(&path).map_err(Source)?;
        if known != Some(length) {
            let from = log.disk.open_read(&path).map_err(Source)?;
            let to = self.disk.write(&self.folder.join(name), &[]).map_err(Target)?;
            copy_range(&*from, &*to, 0..length)?;
        }
        Ok(length)
    }

    fn put(&self, path: &Path, content: &[u8]) -> Result<Arc<dyn DiskFile>, MoveError> {
        let file = self.disk.write(path, &[]).map_err(Target)?;
        write_checked(&*file, content, 0).map_err(Target)?;
        Ok(file)
    }
}

fn copy_range(from: &dyn DiskFile, to: &dyn DiskFile, range: Range<u64>) -> Result<(), MoveError> {
    let mut position = range.start;
    loop {
        let length = (range.end - position).min(AT_ONCE);
        let mut buffer = vec![0; usize::try_from(length).unwrap_or_default()];
        from.read_exact_at(&mut buffer, position).map_err(Source)?;
        write_checked(to, &buffer, position).map_err(Target)?;
        position += length;
        if position >= range.end {
            return Ok(());
        }
    }
}

/// Writes durably, and asks the disk itself what it has.
fn write_checked(file: &dyn DiskFile, content: &[u8], position: u64) -> io::Result<()> {
    file.write_all_at(&[IoSlice::new(content)], position)?;
    file.reload(position)?;
    let mut found = vec![0; content.len()];
    file.read_exact_at(&mut found, position)?;
    match found == content {
        true => Ok(()),
        false => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "data read back differs from the data written; check the disk",
        )),
    }
}

impl Log {
    /// What a step of a copy needs; `None` while the log is being cut, or is offline.
    pub fn to_copy(&self) -> Option<LogToCopy> {
        let is_in_order = !self.is_offline() && self.unfinished.is_none() && !self.durability.is_to_be_cut();
        is_in_order.then(|| LogToCopy {
            disk: Arc::clone(&self.place.disk),
            dir: Arc::clone(&self.dir),
            reader: self.reader(),
            cuts: self.gate.cuts,
            unwritten: self.durability.snapshots(),
        })
    }

    /// Goes on in a copy whose folder has the name of the partition by now. Changes memory only. What was handed out before
    /// counts no more, and nobody who is late writes to the old folder.
    pub fn move_to(&mut self, copy: WholeCopy) {
        let cuts = self.gate.cuts + 1;
        self.gate = Gate::default();
        self.gate.cuts = cuts;
        self.dir = Arc::from(copy.dir.as_path());
        (self.place.disk, self.place.dir) = (copy.disk, copy.dir);
        self.view.segments = Arc::new(copy.segments);
        Arc::make_mut(&mut self.view.epochs).move_to(self.dir.join(EPOCH_FILE));
        let active = self.active();
        let end = (active.base_offset(), active.size());
        self.durability = self.durability.moved(self.view.log_end_offset, end);
        // Leftovers stay behind.
        self.retired.clear();
        (self.orphan, self.reserved) = (None, None);
        if self.state == WriteState::Torn {
            self.state = WriteState::Sound;
        }
    }
}
