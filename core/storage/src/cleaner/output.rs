//! The segment that a cleaner or a repair writes: under names of its own, with its indexes, durable before anybody knows of it.

use std::io::{self, IoSlice};
use std::sync::Arc;

use bytes::Bytes;
use model::Offset;

use crate::log::{AbortedTransaction, Exchange, LogToClean, ReadError, Replaced};
use crate::segment::{CLEANED, FileKind, Indexes, Placed, Segment, SegmentFiles, Swap, replace_transactions};
use disk::{Disk, DiskFile};

/// See the module.
#[derive(Debug)]
pub(crate) struct Output {
    disk: Arc<dyn Disk>,
    /// Under the names that it will have.
    files: SegmentFiles,
    log: Arc<dyn DiskFile>,
    indexes: Indexes,
    interval: u32,
    size: u64,
    /// What waits to be written.
    waiting: Vec<Bytes>,
    waiting_bytes: u64,
}

impl Output {
    /// Makes the files, empty.
    pub(crate) fn create(disk: &Arc<dyn Disk>, files: SegmentFiles, interval: u32) -> io::Result<Output> {
        let cleaned = files.ending_in(CLEANED);
        let make = |kind| -> io::Result<Arc<dyn DiskFile>> {
            let file = disk.open_or_create(&cleaned.path(kind))?;
            file.set_len(0)?;
            Ok(file)
        };
        make(FileKind::OffsetIndex)?;
        make(FileKind::TimeIndex)?;
        Ok(Output {
            disk: Arc::clone(disk),
            log: make(FileKind::Log)?,
            indexes: Indexes::new(files.base_offset),
            interval,
            size: 0,
            waiting: Vec::new(),
            waiting_bytes: 0,
            files,
        })
    }

    /// Takes a batch in.
    pub(crate) fn add(&mut self, bytes: Bytes, offsets: (Offset, Offset), max_timestamp: i64) {
        let placed = Placed {
            position: self.size + self.waiting_bytes,
            size: bytes.len() as u64,
            base_offset: offsets.0,
            last_offset: offsets.1,
            max_timestamp,
        };
        self.indexes.take(&placed, self.interval);
        self.waiting_bytes += placed.size;
        self.waiting.push(bytes);
    }

    /// Writes what was taken in, and has the disk write it: all at once in the end, it would hold up the syncs of others. Yields
    /// how much it was.
    pub(crate) fn write(&mut self) -> io::Result<u64> {
        let slices: Vec<IoSlice<'_>> = self.waiting.iter().map(|bytes| IoSlice::new(bytes)).collect();
        if slices.is_empty() {
            return Ok(0);
        }
        self.log.write_all_at(&slices, self.size)?;
        let end = self.size + self.waiting_bytes;
        self.log.write_back(self.size..end)?;
        self.size = end;
        self.waiting.clear();
        self.indexes
            .write_portions(&*self.disk, &self.files.ending_in(CLEANED))?;
        Ok(std::mem::take(&mut self.waiting_bytes))
    }

    /// The bytes that are written.
    pub(crate) fn size(&self) -> u64 {
        self.size
    }

    /// Whether so many more bytes would take it beyond `limit`. Its first batch always fits.
    pub(super) fn would_exceed(&self, bytes: usize, limit: u64) -> bool {
        let taken = self.size + self.waiting_bytes;
        taken > 0 && taken + bytes as u64 > limit
    }

    /// Has new segments, given in order, take the place of the old ones.
    pub(crate) fn exchange(
        new: &mut [Output],
        log: &LogToClean,
        aborted: Vec<AbortedTransaction>,
        old: &[Arc<Segment>],
        exchange: &mut Exchange,
    ) -> Result<(), ReadError> {
        let decided = old
            .iter()
            .try_for_each(|segment| segment.detach())
            .and_then(|()| {
                let decided =
                    exchange.decide((&log.disk, &log.dir), || Output::decide(new, log, aborted, old));
                Ok(decided?)
            });
        if decided.is_err() {
            old.iter().for_each(|segment| segment.attach());
            // Where that fails too it is tried again before anything else.
            let _ = exchange.settle();
        }
        decided?;
        Ok(exchange.settle()?)
    }

    /// Completes the segments, durably, and decides that they take the place of others. From there on there is no way back.
    fn decide(
        new: &mut [Output],
        log: &LogToClean,
        mut aborted: Vec<AbortedTransaction>,
        old: &[Arc<Segment>],
    ) -> io::Result<(Swap, Replaced)> {
        let (mut files, mut segments) = (Vec::new(), Vec::new());
        for output in new.iter_mut().rev() {
            // A transaction is listed with the segment that has its marker.
            let earlier = aborted.partition_point(|it| it.last_offset < output.files.base_offset);
            let own = aborted.split_off(earlier);
            let kinds = output.complete(&own)?;
            files.extend(kinds.into_iter().map(|kind| (output.files.clone(), kind)));
            let (names, largest) = (output.files.clone(), output.indexes.largest());
            segments.push(Arc::new(Segment::written(
                &log.disk,
                names,
                output.size,
                largest,
                own,
            )));
        }
        segments.reverse();
        let names: Vec<SegmentFiles> = old.iter().map(|segment| segment.files().clone()).collect();
        let swap = Swap::decide((&log.disk, &log.dir), &files, &names)?;
        let replaced = Replaced {
            old: old.to_vec(),
            new: segments,
        };
        Ok((swap, replaced))
    }

    /// Writes the indexes, and syncs all files. Yields which there are.
    fn complete(&mut self, aborted: &[AbortedTransaction]) -> io::Result<Vec<FileKind>> {
        let cleaned = self.files.ending_in(CLEANED);
        let mut kinds = vec![FileKind::Log, FileKind::OffsetIndex, FileKind::TimeIndex];
        let indexes = self.indexes.finish(&*self.disk, &cleaned)?;
        let transactions =
            replace_transactions(&*self.disk, &cleaned.path(FileKind::TransactionIndex), aborted)?;
        kinds.extend(transactions.is_some().then_some(FileKind::TransactionIndex));
        for file in [&self.log].into_iter().chain(&indexes).chain(&transactions) {
            file.sync_data()?;
        }
        Ok(kinds)
    }
}
