//! Which batches a log has at some offsets, by their headers: for who gives out records one by one, and sends no more
//! than it has given. The records themselves are not read.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use model::{Offset, ProducerId};
use wire::{FileRange, FileSource, Records, Segment as WireSegment};

use super::{AbortedTransaction, FirstBatch, LogReader, ReadError};
use crate::segment::{Scanned, Scanner, Step, parse_entry};

/// A batch, as its header describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchOutline {
    /// Its offsets.
    pub offsets: Range<Offset>,
    /// Whether it has records for consumers: it is no marker, not emptied by compaction, and not left out as aborted.
    pub has_records: bool,
    /// The producer, where it belongs to a transaction.
    transaction: Option<ProducerId>,
    bytes: Range<u64>,
}

impl BatchOutline {
    /// `reached` is where the batch before it ends: only the records of an old message know where they begin.
    fn of(entry: &Scanned, reached: Offset) -> BatchOutline {
        let header = entry.header.as_ref();
        BatchOutline {
            offsets: header.map_or(reached, |header| header.base_offset)..entry.next_offset(),
            has_records: header
                .is_none_or(|header| header.record_count > 0 && !header.attributes.is_control()),
            transaction: header
                .filter(|header| header.attributes.is_transactional())
                .map(|header| header.producer_id),
            bytes: entry.position..entry.end(),
        }
    }
}

/// Batches that follow one another in one segment.
#[derive(Clone, Debug, Default)]
pub struct LogOutline {
    /// They.
    pub batches: Vec<BatchOutline>,
    /// Whether no waiting would add to them.
    pub is_final: bool,
    file: Option<Arc<dyn FileSource>>,
}

/// Batches in memory.
#[derive(Debug)]
struct InMemory(Bytes);

impl FileSource for InMemory {
    fn descriptor(&self) -> Option<std::os::fd::BorrowedFd<'_>> {
        None
    }

    fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> std::io::Result<()> {
        let from = usize::try_from(position).unwrap_or(usize::MAX);
        let bytes = self.0.get(from..from.saturating_add(buffer.len()));
        buffer.copy_from_slice(bytes.ok_or(std::io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }
}

impl LogOutline {
    /// The outline of batches that were read from the bucket, up to the one that reaches the end of `wanted`.
    pub fn of_remote(bytes: Bytes, wanted: Range<Offset>) -> LogOutline {
        let (mut batches, mut position, mut reached) = (Vec::new(), 0, wanted.start);
        while let Some(rest) = bytes
            .get(position..)
            .filter(|_| batches.is_empty() || reached < wanted.end)
            && let Ok(entry) = parse_entry(rest, position as u64, rest.len() as u64)
        {
            batches.push(BatchOutline::of(&entry, reached));
            (position, reached) = (
                usize::try_from(entry.end()).unwrap_or(usize::MAX),
                entry.next_offset(),
            );
        }
        LogOutline {
            is_final: !batches.is_empty(),
            batches,
            file: Some(Arc::new(InMemory(bytes))),
        }
    }

    /// The bytes of all batches.
    pub fn bytes(&self) -> u64 {
        let ends = self.batches.first().zip(self.batches.last());
        ends.map_or(0, |(first, last)| last.bytes.end - first.bytes.start)
    }

    /// The batches that have some of these offsets, as a range of their file.
    pub fn records(&self, offsets: Range<Offset>) -> Records {
        let has_some =
            |batch: &&BatchOutline| batch.offsets.end > offsets.start && batch.offsets.start < offsets.end;
        let (first, last) = (
            self.batches.iter().find(has_some),
            self.batches.iter().rfind(has_some),
        );
        let Some(((first, last), file)) = first.zip(last).zip(self.file.clone()) else {
            return Records::empty();
        };
        Records::from_segments(vec![WireSegment::File(FileRange {
            source: file,
            position: first.bytes.start,
            length: usize::try_from(last.bytes.end - first.bytes.start).unwrap_or(usize::MAX),
        })])
    }

    /// Takes note that the records of these transactions are for nobody.
    pub fn leave_out(&mut self, aborted: &[AbortedTransaction]) {
        let entry = |it: &AbortedTransaction| ((it.producer_id, it.first_offset), it.last_offset);
        let ends: BTreeMap<_, _> = aborted.iter().map(entry).collect();
        for batch in &mut self.batches {
            if let Some(producer) = batch.transaction
                && let Some(((of, _), end)) = ends.range(..=(producer, batch.offsets.start)).next_back()
            {
                batch.has_records &= *of != producer || *end < batch.offsets.start;
            }
        }
    }
}

impl LogReader {
    /// The batches that have some of the offsets `wanted`, or else the next one behind them; all below `upto`, and at most
    /// `max_bytes` of them.
    pub fn outline(
        &self,
        wanted: Range<Offset>,
        upto: Offset,
        max_bytes: usize,
        first: FirstBatch,
    ) -> Result<LogOutline, ReadError> {
        let upto = upto.min(self.log_end_offset);
        let mut outline = LogOutline::default();
        for (index, segment) in self.segments_from(wanted.start) {
            let (Some(located), size) = segment.locate(wanted.start)? else {
                continue;
            };
            let file = segment.log_file()?;
            let mut scanner = Scanner::new(&*file, located.position, size);
            let mut reached = wanted.start;
            outline.is_final = loop {
                let entry = match scanner.step()? {
                    Step::Entry(entry) if entry.base_offset >= upto => break false,
                    Step::Entry(entry) => entry,
                    Step::End => break index + 1 < self.segments.len() && reached < upto,
                    // What lies before the damage is given out first.
                    Step::Broken(_) if !outline.batches.is_empty() => break true,
                    Step::Broken(error) => return Err(segment.corrupt(scanner.position(), error)),
                };
                let is_whole = outline.batches.is_empty() && first == FirstBatch::Whole;
                if entry.end() - located.position > max_bytes as u64 && !is_whole {
                    break true;
                }
                outline.batches.push(BatchOutline::of(&entry, reached));
                reached = entry.next_offset();
                if reached >= wanted.end {
                    break true;
                }
            };
            let bytes = located.position..located.position + outline.bytes();
            let sound = segment.sound_upto(bytes.clone(), self.end_of(index))?;
            outline.batches.retain(|batch| batch.bytes.end <= sound);
            outline.is_final |= sound < bytes.end;
            outline.file = segment.range_source(segment.size(), self.truncations)?;
            if outline.file.is_none() {
                return Ok(LogOutline::default());
            }
            break;
        }
        Ok(outline)
    }
}
