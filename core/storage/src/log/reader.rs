//! Reading a log, with or without the one who appends: a reader holds the list of segments as it was, and the segments
//! themselves are shared. What it gives out are ranges of files; no lock is held while a disk is waited for.

use std::cell::Cell;
use std::sync::Arc;

use model::{LeaderEpoch, Offset};
use wire::records::{Batch, DecompressionLimit, Entry, RecordError};
use wire::{FileRange, FileSource, Records, Segment as WireSegment};

use super::remote::RemoteRange;
use super::{AbortedTransaction, EpochEnd, ReadError};
use crate::epochs::{EpochStart, LeaderEpochs};
use crate::segment::{Placed, Scanned, Segment, load};

/// Up to this size a read of an idle log is copied, so that a response for thousands of them holds no file descriptors.
const COPIED_FROM_IDLE_MAX: usize = 64 << 10;

/// Whether the first batch of a read is returned whole though it is larger than asked for (KIP-74, rule 59).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstBatch {
    /// Whole, whatever its size.
    Whole,
    /// Not at all.
    Limited,
}

/// What was read.
#[derive(Clone, Debug, PartialEq)]
pub struct Read {
    /// Batches, from the one that holds the offset asked for; the last may be cut off. Ranges of files, not bytes.
    pub records: Records,
    /// An offset above all those in `records`: what a list of aborted transactions has to cover.
    pub upper_offset: Offset,
    /// Whether `records` are of a sealed segment that may be read to its end: a read stays within one, so it never finds more.
    pub is_final: bool,
}

/// A record found by its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimestampOffset {
    /// Its time.
    pub timestamp: i64,
    /// Its offset.
    pub offset: Offset,
    /// The epoch of the leader that appended it.
    pub leader_epoch: LeaderEpoch,
}

/// A log as it was at one moment. Cheap to clone, and of use without any lock.
#[derive(Clone, Debug)]
pub struct LogReader {
    pub(super) segments: Arc<Vec<Arc<Segment>>>,
    pub(super) epochs: Arc<LeaderEpochs>,
    pub(super) log_start_offset: Offset,
    pub(super) log_end_offset: Offset,
    pub(super) remote: Option<RemoteRange>,
    pub(super) limit: DecompressionLimit,
    /// How often the log was truncated since it was opened.
    pub(super) truncations: u64,
}

impl LogReader {
    /// The first local offset; see [`LogReader::earliest_offset`].
    pub fn log_start_offset(&self) -> Offset {
        self.log_start_offset
    }

    /// The offset after the last record.
    pub fn log_end_offset(&self) -> Offset {
        self.log_end_offset
    }

    /// The newest leader epoch with records, or begun.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest()
    }

    /// Where each leader epoch began, oldest first.
    pub fn epoch_starts(&self) -> &[EpochStart] {
        self.epochs.entries()
    }

    /// The epoch that holds an offset.
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.epoch_of(offset)
    }

    /// Where an epoch ends (KIP-101, KIP-279); `None` when the log knows no epoch up to it.
    pub fn end_offset_for_epoch(&self, leader_epoch: LeaderEpoch) -> Option<EpochEnd> {
        self.epochs.end_of(leader_epoch, self.log_end_offset)
    }

    /// Batches from `offset` on, below `upto`, at most about `max_bytes` of them. What the log held when it was opened is
    /// verified the first time: such a read ends before a damaged batch, and one that begins there fails.
    pub fn read(
        &self,
        offset: Offset,
        max_bytes: usize,
        upto: Offset,
        first: FirstBatch,
    ) -> Result<Read, ReadError> {
        if offset < self.log_start_offset || offset > self.log_end_offset {
            return Err(ReadError::OutOfRange {
                offset,
                log_start_offset: self.log_start_offset,
                log_end_offset: self.log_end_offset,
            });
        }
        let upto = upto.min(self.log_end_offset);
        let nothing = Read {
            records: Records::empty(),
            upper_offset: offset,
            is_final: false,
        };
        if offset >= upto {
            return Ok(nothing);
        }
        for (index, segment) in self.segments_from(offset) {
            if segment.base_offset() >= upto {
                break;
            }
            let (Some(located), size) = segment.locate(offset)? else {
                continue;
            };
            let next_base = self.segments.get(index + 1).map(|next| next.base_offset());
            let sound_upto = |length: u64| {
                let bytes = located.position..located.position.saturating_add(length);
                segment.sound_upto(bytes, next_base.unwrap_or(self.log_end_offset))
            };
            if located.base_offset >= upto {
                // A gap that compaction left, or a damaged offset, which would have the reader wait for ever.
                sound_upto(located.size)?;
                break;
            }
            let end = match next_base {
                Some(base) if base <= upto => size,
                _ => segment.locate(upto)?.0.map_or(size, |beyond| beyond.position),
            };
            let wanted = match first {
                FirstBatch::Whole => located.size.max(max_bytes as u64),
                FirstBatch::Limited if located.size > max_bytes as u64 => break,
                FirstBatch::Limited => max_bytes as u64,
            };
            let end = sound_upto(wanted.min(end.saturating_sub(located.position)))?;
            let Some(source) = segment.range_source(end, self.truncations)? else {
                break;
            };
            let mut read = range(segment, source, located, end - located.position, upto, next_base);
            if next_base.is_none() && read.records.len() <= COPIED_FROM_IDLE_MAX && !segment.is_kept_open() {
                // A read that fails here fails again, and is handled, when the range is sent.
                read.records = read.records.to_bytes().map_or(read.records, Records::from);
            }
            return Ok(read);
        }
        Ok(nothing)
    }

    /// The base offset of the first batch that holds `offset` or lies behind it.
    pub(super) fn first_batch_from(&self, offset: Offset) -> Result<Option<Offset>, ReadError> {
        for (_, segment) in self.segments_from(offset) {
            if let (Some(located), _) = segment.locate(offset)? {
                return Ok(Some(located.base_offset));
            }
        }
        Ok(None)
    }

    /// Where the segment behind the one of that base offset begins: reading can go on there when that one is damaged.
    pub fn segment_after(&self, base_offset: Offset) -> Option<Offset> {
        let after = self
            .segments
            .partition_point(|segment| segment.base_offset() <= base_offset);
        self.segments.get(after).map(|segment| segment.base_offset())
    }

    /// The base offsets of the segments that, when the log was opened, were seen not to reach the next one.
    pub fn short_segments(&self) -> Vec<Offset> {
        let short = self.segments.iter().filter(|segment| segment.is_short());
        short.map(|segment| segment.base_offset()).collect()
    }

    /// Fails if a read from `offset` would skip missing records that can be repaired: those below the high watermark.
    pub fn check_no_gap(&self, offset: Offset, high_watermark: Offset) -> Result<(), ReadError> {
        for (index, segment) in self.segments_from(offset) {
            if !segment.is_short()
                || self.end_of(index) > high_watermark
                || segment.locate(offset)?.0.is_some()
            {
                break;
            }
            if segment.awaits_repair() {
                return Err(ReadError::Missing {
                    segment: segment.base_offset(),
                });
            }
        }
        Ok(())
    }

    /// The segments that may hold `offset` or what follows it, with their place in the list.
    pub(super) fn segments_from(&self, offset: Offset) -> impl Iterator<Item = (usize, &Arc<Segment>)> {
        self.segments.iter().enumerate().skip(self.holder(offset))
    }

    /// The place of the segment that holds an offset; of the first one where the log begins later.
    pub(crate) fn holder(&self, offset: Offset) -> usize {
        let after = self.segments.partition_point(|it| it.base_offset() <= offset);
        after.saturating_sub(1)
    }

    /// The offset after the segment at a place.
    pub(crate) fn end_of(&self, index: usize) -> Offset {
        let next = self.segments.get(index.saturating_add(1));
        next.map_or(self.log_end_offset, |next| next.base_offset())
    }

    /// The aborted transactions that touch offsets from `from` to below `to`, in the order of their markers.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let mut found = Vec::new();
        for (_, segment) in self.segments_from(from) {
            let aborted = segment.aborted()?;
            let from_here = aborted.partition_point(|entry| entry.last_offset < from);
            for entry in aborted.get(from_here..).unwrap_or_default() {
                if entry.first_offset < to {
                    found.push(*entry);
                }
                // All transactions that begin below the stable offset have ended by then: none is left to find.
                if entry.last_stable_offset >= to {
                    return Ok(found);
                }
            }
        }
        Ok(found)
    }

    /// The first record whose time is `timestamp` or later (cases 34, 35). Markers are not records to a client.
    pub fn offset_by_timestamp(&self, timestamp: i64) -> Result<Option<TimestampOffset>, ReadError> {
        let is_asked_for = |offset, time| time >= timestamp && offset >= self.log_start_offset;
        for (_, segment) in self.segments_from(self.log_start_offset) {
            let Some((largest, _)) = segment.largest_timestamp()? else {
                continue;
            };
            if largest < timestamp {
                continue;
            }
            let mut start = segment.start_for_timestamp(timestamp)?;
            let file = segment.log_file()?;
            let fits = |entry: &Scanned| {
                let control = entry.header.is_some_and(|header| header.attributes.is_control());
                entry.max_timestamp >= timestamp && entry.last_offset >= self.log_start_offset && !control
            };
            while let Some(entry) = segment.scan_for(&*file, start, segment.size(), fits)? {
                if entry.base_offset >= self.log_end_offset {
                    break;
                }
                if let Some(found) = self.record_in(segment, &entry, is_asked_for)? {
                    return Ok(Some(found));
                }
                start = entry.end();
            }
        }
        Ok(None)
    }

    /// The first record with the largest time of all, markers included, as Apache Kafka counts (ListOffsets -3).
    pub fn offset_of_max_timestamp(&self) -> Result<Option<TimestampOffset>, ReadError> {
        let mut best: Option<(i64, Offset, &Arc<Segment>)> = None;
        for (_, segment) in self.segments_from(self.log_start_offset) {
            let Some((timestamp, offset)) = self.largest_retained(segment)? else {
                continue;
            };
            if best.is_none_or(|(largest, ..)| timestamp > largest) {
                best = Some((timestamp, offset, segment));
            }
        }
        let Some((timestamp, offset, segment)) = best else {
            return Ok(None);
        };
        let (Some(located), size) = segment.locate(offset)? else {
            return Ok(None);
        };
        let file = segment.log_file()?;
        let Some(entry) = segment.scan_for(&*file, located.position, size, |_| true)? else {
            return Ok(None);
        };
        self.record_in(segment, &entry, |offset, time| {
            time >= timestamp && offset >= self.log_start_offset
        })
    }

    /// A segment's largest timestamp from the log start offset on, and an offset in its batch.
    fn largest_retained(&self, segment: &Segment) -> Result<Option<(i64, Offset)>, ReadError> {
        let start = self.log_start_offset;
        let Some((timestamp, offset)) = segment.largest_timestamp()? else {
            return Ok(None);
        };
        if segment.base_offset() >= start {
            return Ok(Some((timestamp, offset)));
        }
        let (file, size) = (segment.log_file()?, segment.size());
        let position = segment.locate(start)?.0.map_or(size, |it| it.position);
        let Some(first) = segment.scan_for(&*file, position, size, |_| true)? else {
            return Ok(None);
        };
        if offset > first.last_offset {
            return Ok(Some((timestamp, offset)));
        }
        let largest = Cell::new(None);
        let note = |offset, time| {
            if offset >= start && time > largest.get().map_or(-1, |(largest, _)| largest) {
                largest.set(Some((time, offset)));
            }
            false
        };
        self.record_in(segment, &first, note)?;
        segment.scan_for(&*file, first.end(), size, |it| {
            note(it.last_offset, it.max_timestamp)
        })?;
        Ok(largest.get())
    }

    /// The first record of a batch whose offset and time fit.
    fn record_in(
        &self,
        segment: &Segment,
        scanned: &Scanned,
        fits: impl Fn(Offset, i64) -> bool,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        let file = segment.log_file()?;
        let entry = load(&*file, scanned)?.map_err(|error| segment.corrupt(scanned.position, error))?;
        let found = match &entry {
            Entry::Batch(batch) => place_in(batch, self.limit, fits),
            Entry::Message(message) => message.records(self.limit).map(|records| {
                let mut places = records.iter().map(|record| (record.offset, record.timestamp));
                places.find(|(offset, timestamp)| fits(*offset, *timestamp))
            }),
        };
        let found = found.map_err(|error| ReadError::CorruptRecords(scanned.base_offset, error))?;
        Ok(found.map(|(offset, timestamp)| TimestampOffset {
            timestamp,
            offset,
            leader_epoch: scanned.leader_epoch,
        }))
    }

    /// Reads how old the oldest segments are, up to the first that has records of `since` or later: retention goes by that,
    /// and reads nothing itself.
    pub fn learn_ages(&self, since: i64) -> Result<(), ReadError> {
        let is_young = |date: Option<i64>| date.is_none_or(|date| date >= since);
        for segment in self.segments.iter().filter(|segment| segment.size() > 0) {
            let is_uploaded = self.tiered_end().is_some_and(|end| segment.base_offset() < end);
            if is_young(segment.date()?) && (!is_uploaded || is_young(segment.learn_modified()?)) {
                break;
            }
        }
        Ok(())
    }

    /// Whether the newest records are known to be younger than `time_ms`: by their timestamps, which producers choose, and by
    /// their file, which a follower may have written long after the leader. May wait for the disk.
    pub fn has_append_after(&self, time_ms: i64) -> bool {
        let newest = self.segments.iter().rev().find(|segment| segment.size() > 0);
        newest.is_some_and(|segment| {
            matches!(segment.date(), Ok(Some(date)) if date > time_ms)
                && segment
                    .modified_ms()
                    .is_ok_and(|ms| ms.is_none_or(|ms| ms > time_ms))
        })
    }

    /// The bytes of all segments.
    pub fn size(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size()).sum()
    }
}

/// Offset and time of the first record that fits.
fn place_in(
    batch: &Batch,
    limit: DecompressionLimit,
    fits: impl Fn(Offset, i64) -> bool,
) -> Result<Option<(Offset, i64)>, RecordError> {
    let header = batch.header();
    let found = batch.unpacked(limit)?.find(|index, record| {
        let place = header.place_of(index, record.offset_delta, record.timestamp_delta);
        match place {
            Ok((offset, timestamp)) if !fits(offset, timestamp) => None,
            place => Some(place),
        }
    })?;
    found.transpose()
}

fn range(
    segment: &Segment,
    source: Arc<dyn FileSource>,
    located: Placed,
    length: u64,
    upto: Offset,
    next_base: Option<Offset>,
) -> Read {
    let upper = segment
        .upper_offset(located.position.saturating_add(length))
        .or(next_base);
    let range = FileRange {
        source,
        position: located.position,
        length: usize::try_from(length).unwrap_or(usize::MAX),
    };
    Read {
        records: Records::from_segments(vec![WireSegment::File(range)]),
        upper_offset: upper.map_or(upto, |upper| upper.min(upto)),
        is_final: next_base.is_some_and(|base| base <= upto),
    }
}
