//! The manifest: what the bucket has of one partition. Its start and its end only rise.

use std::ops::Range;
use std::sync::Arc;

use model::{LeaderEpoch, Offset};
use storage::{EpochStart, FirstBatch, LogReader, ReadError};
use wire::records::{BatchHeader, batches};

use crate::names::{Name, PartitionDir};

/// More garbage is forgotten, and left to the sweep: a store that denies deletions must not grow the manifest.
const GARBAGE_MAX: usize = 5_000;

/// Who writes a manifest. A higher writer fences all lower ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Writer {
    /// Rises with each restore.
    pub term: i32,
    /// The epoch of the partition's leader.
    pub leader_epoch: LeaderEpoch,
}

/// A segment in the bucket. Its last piece ends with the index and the producer snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteSegment {
    pub(crate) name: Name,
    pub(crate) end: Offset,
    /// The size of its batches.
    pub(crate) bytes: u64,
    pub(crate) max_timestamp: i64,
    pub(crate) uploaded_ms: i64,
    pub(crate) pieces: u32,
    pub(crate) index_position: u32,
    pub(crate) index_length: u32,
    pub(crate) producers_length: u32,
}

impl RemoteSegment {
    /// Its offsets.
    pub fn offsets(&self) -> Range<Offset> {
        self.name.base_offset..self.end
    }

    /// Who uploaded it.
    pub fn writer(&self) -> Writer {
        self.name.writer
    }

    /// The keys of its pieces.
    pub fn keys(&self, dir: &PartitionDir) -> impl Iterator<Item = String> {
        (0..self.pieces).map(|piece| dir.piece(self.name, piece))
    }

    /// The time that retention goes by.
    pub fn date(&self) -> i64 {
        if self.max_timestamp >= 0 {
            self.max_timestamp
        } else {
            self.uploaded_ms
        }
    }
}

/// An immutable object with the entries of these offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Page {
    pub(crate) name: Name,
    pub(crate) end: Offset,
}

/// A segment or, without pieces, a page that readers may still use until it is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Garbage {
    pub(crate) name: Name,
    pub(crate) pieces: u32,
    pub(crate) due_ms: i64,
}

impl Garbage {
    pub(crate) fn keys(&self, dir: &PartitionDir) -> Vec<String> {
        match self.pieces {
            0 => vec![dir.page(self.name)],
            pieces => (0..pieces).map(|piece| dir.piece(self.name, piece)).collect(),
        }
    }
}

/// See the module.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// Makes every version differ from all before it.
    pub(crate) counter: i64,
    pub(crate) writer: Writer,
    /// A tombstone, which keeps a late writer from creating the manifest again.
    pub(crate) is_deleted: bool,
    pub(crate) start: Offset,
    pub(crate) end: Offset,
    /// Compaction has seen the keys below this offset.
    pub(crate) compacted: Offset,
    /// The log end offset when the manifest was created. Below it, the replicas may have compacted differently.
    pub(crate) untiered_end: Offset,
    /// The leader epoch of the offset before `end`, also when that is below `start`.
    pub(crate) last_epoch: Option<LeaderEpoch>,
    pub(crate) epochs: Vec<EpochStart>,
    /// All of them, including those in pages. They are ordered and do not overlap.
    pub(crate) segments: Arc<Vec<RemoteSegment>>,
    pub(crate) bytes: u64,
    pub(crate) pages: Vec<Page>,
    pub(crate) garbage: Vec<Garbage>,
}

/// A manifest for readers. It is valid only while this broker leads in the epoch.
#[derive(Clone, Debug)]
pub struct View {
    /// Where the objects are.
    pub dir: PartitionDir,
    /// The epoch of the leader that loaded or wrote it.
    pub leader_epoch: LeaderEpoch,
    /// Whether the batches have another topic's leader epochs, which clients must not see.
    pub is_read_replica: bool,
    /// The manifest.
    pub manifest: Manifest,
}

impl Manifest {
    pub(crate) fn starting_at(start: Offset) -> Manifest {
        Manifest {
            start,
            end: start,
            ..Manifest::default()
        }
    }

    /// From the log start offset to the first offset that is not uploaded.
    pub fn offsets(&self) -> Range<Offset> {
        self.start..self.end
    }

    /// The size of all batches.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The segments, oldest first.
    pub fn segments(&self) -> &[RemoteSegment] {
        &self.segments
    }

    /// Whether it is the tombstone of a purge.
    pub fn is_deleted(&self) -> bool {
        self.is_deleted
    }

    /// Who wrote it.
    pub fn writer(&self) -> Writer {
        self.writer
    }

    /// The segment that holds an offset, or follows the gap that it is in, and all later ones.
    pub(crate) fn segments_from(&self, offset: Offset) -> &[RemoteSegment] {
        let first = self.segments.partition_point(|segment| segment.end <= offset);
        self.segments.get(first..).unwrap_or_default()
    }

    /// Whether an offset is at or above the start, and in no segment.
    pub(crate) fn lacks(&self, offset: Offset) -> bool {
        let next = self.segments_from(offset).first();
        offset >= self.start && next.is_none_or(|it| it.name.base_offset > offset)
    }

    /// Whether a log continues it. One epoch has one leader, so logs that agree in the epoch of an offset agree up to there.
    pub fn is_prefix_of(&self, log: &LogReader) -> bool {
        let agrees = |last| match log.epoch_of(Offset(self.end.0.saturating_sub(1))) {
            Some(own) => own == last,
            // The log starts later. An older epoch there belongs to a history that an unclean election replaced.
            None => !starts_before_epoch(log, last),
        };
        self.end <= log.log_end_offset() && self.last_epoch.is_none_or(agrees)
    }

    /// Moves the end up to an offset of the leader's log.
    fn extend(&mut self, end: Offset, log: &LogReader) {
        if end <= self.end {
            return;
        }
        // Any history can continue an empty manifest without a last epoch.
        if self.start == self.end && self.last_epoch.is_none() {
            self.epochs.clear();
        }
        for epoch in log.epoch_starts().iter().filter(|it| it.start_offset < end) {
            if self
                .epochs
                .last()
                .is_none_or(|last| last.leader_epoch < epoch.leader_epoch)
            {
                // The log may start it in a gap where the bucket has batches of an earlier one.
                let floor = self.last_epoch.map_or(Offset::ZERO, |_| self.end);
                self.epochs.push(EpochStart {
                    start_offset: epoch.start_offset.max(floor),
                    ..*epoch
                });
            }
        }
        // In a compacted gap, an earlier writer may have known a later epoch.
        let own = log.epoch_of(Offset(end.0 - 1));
        (self.end, self.last_epoch) = (end, own.and(own.max(self.last_epoch)));
    }

    /// Appends a segment that was uploaded from a log.
    pub(crate) fn append(&mut self, segment: RemoteSegment, log: &LogReader) {
        self.extend(segment.end, log);
        self.bytes += segment.bytes;
        Arc::make_mut(&mut self.segments).push(segment);
    }

    /// Raises the start, beyond the end if need be. What is below becomes garbage.
    pub(crate) fn trim(&mut self, start: Offset, log: &LogReader, due_ms: i64) {
        self.extend(start, log);
        self.start = self.start.max(start);
        let count = self.segments.partition_point(|segment| segment.end <= start);
        self.discard(0..count, None, due_ms);
        self.discard_pages(|page| page.end <= start, due_ms);
        let holder = self.epochs.partition_point(|epoch| epoch.start_offset <= start);
        self.epochs.drain(..holder.saturating_sub(1));
    }

    /// Puts a compacted segment in the place of those with its offsets.
    pub(crate) fn replace(&mut self, segment: RemoteSegment, due_ms: i64) {
        let Range { start, end } = segment.offsets();
        let first = self.segments.partition_point(|it| it.end <= start);
        let after = self.segments.partition_point(|it| it.end <= end);
        self.discard(first..after, Some(segment), due_ms);
        self.discard_pages(|page| page.name.base_offset < end && start < page.end, due_ms);
    }

    fn discard(&mut self, range: Range<usize>, replacement: Option<RemoteSegment>, due_ms: i64) {
        self.bytes += replacement.map_or(0, |it| it.bytes);
        for RemoteSegment {
            name, pieces, bytes, ..
        } in Arc::make_mut(&mut self.segments).splice(range, replacement)
        {
            self.bytes -= bytes;
            self.garbage.push(Garbage { name, pieces, due_ms });
        }
        self.garbage
            .drain(..self.garbage.len().saturating_sub(GARBAGE_MAX));
    }

    fn discard_pages(&mut self, is_gone: impl Fn(&Page) -> bool, due_ms: i64) {
        let gone = self.pages.extract_if(.., |page| is_gone(page));
        self.garbage.extend(gone.map(|Page { name, .. }| Garbage {
            name,
            pieces: 0,
            due_ms,
        }));
    }

    /// Whether a page has the entry of a segment.
    pub(crate) fn is_paged(&self, segment: &RemoteSegment) -> bool {
        let holder = self.pages.partition_point(|page| page.end < segment.end);
        self.pages
            .get(holder)
            .is_some_and(|page| page.name.base_offset <= segment.name.base_offset)
    }

    /// The names of all objects that must stay.
    pub(crate) fn names(&self) -> impl Iterator<Item = Name> {
        let segments = self.segments.iter().map(|it| it.name);
        segments
            .chain(self.pages.iter().map(|it| it.name))
            .chain(self.garbage.iter().map(|it| it.name))
    }
}

/// Whether the first batch of a log is known to be of an older epoch.
fn starts_before_epoch(log: &LogReader, epoch: LeaderEpoch) -> bool {
    // A follower gives a compacted gap to the epoch before it, so the epoch cache alone is not proof.
    log.epoch_starts()
        .first()
        .is_some_and(|it| it.leader_epoch < epoch)
        && matches!(first_batch_from(log, Offset::ZERO), Ok(Some(it)) if it.leader_epoch < epoch)
}

/// The first local batch that reaches an offset, if there is an intact one.
pub(crate) fn first_batch_from(log: &LogReader, offset: Offset) -> Result<Option<BatchHeader>, ReadError> {
    let read = log.read(
        offset.max(log.log_start_offset()),
        1,
        log.log_end_offset(),
        FirstBatch::Whole,
    );
    match read.and_then(|it| it.records.to_bytes().map_err(ReadError::Disk)) {
        Ok(bytes) => Ok(batches(&bytes).next().and_then(|it| Some(*it.ok()?.header()))),
        Err(error @ ReadError::Disk(_)) => Err(error),
        Err(_) => Ok(None),
    }
}
