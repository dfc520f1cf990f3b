//! Finding things in a segment: the batch that holds an offset, the batch that has a time.

use std::io;

use model::Offset;
use wire::records::BatchError;

use super::index::{
    Floor, IndexEntry, OffsetEntry, TimeEntry, absolute, floor_in_file, last_in_file, relative,
};
use super::scan::{LEGACY_MAX, Scanned, Scanner, Step, first_offset, load};
use super::{FileKind, Placed, Segment};
use crate::error::ReadError;
use disk::{DiskFile, Shortage};

impl Segment {
    /// The first batch that holds `offset` or lies behind it, and the size of the segment; `None` where there is none.
    pub(crate) fn locate(&self, offset: Offset) -> Result<(Option<Placed>, u64), ReadError> {
        let (size, hint) = {
            let state = self.read();
            match &state.active {
                Some(active) if offset >= active.next_offset => return Ok((None, state.size)),
                Some(active) => {
                    if let Some(batch) = active.indexes.recent(offset) {
                        return Ok((Some(batch), state.size));
                    }
                    (state.size, Some(active.indexes.floor_offset(offset)))
                }
                None => (state.size, None),
            }
        };
        // An entry that points behind the end would have readers skip the rest of the segment.
        let start = Some(self.start_of_scan(offset, hint)?)
            .filter(|start| *start < size)
            .unwrap_or(0);
        let file = self.log_file()?;
        let found = match self.scan_for(&*file, start, size, |entry| entry.last_offset >= offset) {
            // The index led astray: what it points to is no batch, or one behind the offset.
            Err(ReadError::Corrupt { .. }) if start > 0 => {
                self.scan_for(&*file, 0, size, |entry| entry.last_offset >= offset)?
            }
            Ok(Some(entry)) if start > 0 && entry.position == start && entry.base_offset > offset => {
                self.scan_for(&*file, 0, size, |entry| entry.last_offset >= offset)?
            }
            found => found?,
        };
        Ok((found.as_ref().map(Placed::from), size))
    }

    /// Where a batch begins that was located. What has one offset may be a legacy wrapper, which has more inside.
    pub(crate) fn first_offset_of(&self, batch: &Placed) -> Result<Offset, ReadError> {
        if batch.base_offset < batch.last_offset || batch.size > LEGACY_MAX as u64 {
            return Ok(batch.base_offset);
        }
        let file = self.log_file()?;
        match Scanner::new(&*file, batch.position, self.size()).step()? {
            Step::Entry(entry) if entry.header.is_none() => {
                let loaded = load(&*file, &entry)?;
                Ok(loaded.map_or(batch.base_offset, |it| first_offset(&it).max(self.base_offset())))
            }
            _ => Ok(batch.base_offset),
        }
    }

    /// Where a scan for an offset begins.
    fn start_of_scan(&self, offset: Offset, hint: Option<Floor<OffsetEntry>>) -> io::Result<u64> {
        let entry = self.floor(FileKind::OffsetIndex, relative(self.base_offset(), offset), hint)?;
        Ok(entry.map_or(0, |entry| u64::from(entry.position)))
    }

    /// The last entry of an index whose key is at most `key`. `hint` is what the index in memory says; a sealed segment has
    /// none.
    fn floor<E: IndexEntry>(
        &self,
        kind: FileKind,
        key: Option<E::Key>,
        hint: Option<Floor<E>>,
    ) -> io::Result<Option<E>> {
        let portion = match hint {
            Some(Floor::Found(entry)) => return Ok(Some(entry)),
            Some(Floor::Before) => return Ok(None),
            Some(Floor::InFile(portion)) => Some(portion),
            None => None,
        };
        let Some(key) = key else { return Ok(None) };
        let Some(index) = self.open_index(kind)? else {
            return Ok(None);
        };
        let numbers = match portion {
            Some(portion) => portion.start as u64..portion.end as u64,
            None => 0..index.len()? / E::SIZE as u64,
        };
        floor_in_file::<E>(&*index, numbers, key)
    }

    /// The first entry from `start` on that fits.
    pub(crate) fn scan_for(
        &self,
        file: &dyn DiskFile,
        start: u64,
        end: u64,
        mut fits: impl FnMut(&Scanned) -> bool,
    ) -> Result<Option<Scanned>, ReadError> {
        let mut scanner = Scanner::new(file, start, end);
        loop {
            match scanner.step()? {
                Step::Entry(entry) if fits(&entry) => return Ok(Some(entry)),
                Step::Entry(_) => {}
                Step::End => return Ok(None),
                Step::Broken(error) => return Err(self.corrupt(scanner.position(), error)),
            }
        }
    }

    pub(crate) fn corrupt(&self, position: u64, error: BatchError) -> ReadError {
        ReadError::Corrupt {
            segment: self.base_offset(),
            position,
            error,
        }
    }

    /// For reads that no request waits for: what the disk does not deliver is damage of this segment, which can be repaired.
    pub(crate) fn unreadable(&self, error: impl Into<ReadError>) -> ReadError {
        match error.into() {
            ReadError::Disk(error) if Shortage::behind(&error).is_none() => ReadError::Unreadable {
                segment: self.base_offset(),
                error,
            },
            error => error,
        }
    }

    /// An offset above all those before `position`, from the index in memory.
    pub(crate) fn upper_offset(&self, position: u64) -> Option<Offset> {
        let state = self.read();
        let active = state.active.as_ref()?;
        let entry = active
            .indexes
            .offsets
            .first(|entry| u64::from(entry.position) >= position)?;
        Some(absolute(self.base_offset(), entry.relative_offset))
    }

    /// The largest timestamp and the last offset of its batch; `None` where no record has one.
    pub(crate) fn largest_timestamp(&self) -> Result<Option<(i64, Offset)>, ReadError> {
        if let Some(known) = self.read().largest {
            return Ok(known);
        }
        let index = self.open_index(FileKind::TimeIndex)?;
        let entry = index.map_or(Ok(None), |index| last_in_file::<TimeEntry>(&*index))?;
        let indexed = entry.map(|entry| {
            (
                entry.timestamp,
                absolute(self.base_offset(), entry.relative_offset),
            )
        });
        let found = match indexed.map(|indexed| self.bears_out(indexed)) {
            Some(Ok(true)) => Ok(indexed),
            Some(Err(ReadError::Disk(error))) if Shortage::behind(&error).is_some() => Err(error.into()),
            _ => self.scan_largest(),
        };
        // No checksum vouches for either, and retention goes by this: the later one holds. Zeros are no date.
        let indexed = indexed.filter(|(timestamp, _)| *timestamp > 0);
        let largest = match found {
            Ok(found) => found.max(indexed),
            Err(ReadError::Disk(error)) if Shortage::behind(&error).is_some() => return Err(error.into()),
            Err(error) => Some(indexed.ok_or(error)?),
        };
        self.write().largest = Some(largest);
        Ok(largest)
    }

    /// Whether the batch that the last entry of the time index names has that time, and the last batches have no later one.
    fn bears_out(&self, (timestamp, offset): (i64, Offset)) -> Result<bool, ReadError> {
        let file = self.log_file()?;
        let (Some(located), size) = self.locate(offset)? else {
            return Ok(false);
        };
        let named = self.scan_for(&*file, located.position, size, |_| true)?;
        // From the last entry of the index: that for the last offset which a segment can hold.
        let last = self.start_of_scan(absolute(self.base_offset(), (i32::MAX - 1).unsigned_abs()), None)?;
        let last = if last < size { last } else { 0 };
        let is_later = |entry: &Scanned| entry.max_timestamp > timestamp;
        Ok(named.is_some_and(|entry| entry.max_timestamp == timestamp)
            && self.scan_for(&*file, last, size, is_later)?.is_none())
    }

    /// How young the segment is: its largest timestamp, or when it was written to last where no record has one.
    pub(crate) fn date(&self) -> Result<Option<i64>, ReadError> {
        if let Some((timestamp, _)) = self.largest_timestamp().map_err(|error| self.unreadable(error))? {
            return Ok(Some(timestamp));
        }
        self.learn_modified()
    }

    /// [`Segment::modified_ms`], remembered until the next append.
    pub(crate) fn learn_modified(&self) -> Result<Option<i64>, ReadError> {
        // The size first: what is appended from here on voids the date.
        let size = self.size();
        let modified = self.modified_ms()?;
        self.write().modified = modified.map(|ms| (ms, size));
        Ok(modified)
    }

    /// When its file was last written, if the disk tells.
    pub(crate) fn modified_ms(&self) -> Result<Option<i64>, ReadError> {
        let modified = self
            .write_deferred()
            .and_then(|()| self.disk.modified_ms(&self.files.log()));
        modified.map_err(|error| self.unreadable(error))
    }

    /// [`Segment::date`] as far as it is known without the disk.
    pub(crate) fn known_date(&self) -> Option<i64> {
        let largest = self.read().largest?;
        largest
            .map(|(timestamp, _)| timestamp)
            .or_else(|| self.known_modified())
    }

    /// The same for local retention, which a future timestamp must not hold back (KAFKA-20609).
    pub(crate) fn known_local_date(&self) -> Option<i64> {
        let date = self.known_date()?;
        Some(self.known_modified().map_or(date, |modified| modified.min(date)))
    }

    fn known_modified(&self) -> Option<i64> {
        let state = self.read();
        let modified = state.modified.filter(|(_, size)| *size == state.size);
        modified.map(|(ms, _)| ms)
    }

    /// Corrects what was learned from a damaged index.
    pub(crate) fn set_largest_timestamp(&self, largest: Option<(i64, Offset)>) {
        self.write().largest = Some(largest);
    }

    fn scan_largest(&self) -> Result<Option<(i64, Offset)>, ReadError> {
        let mut largest: Option<(i64, Offset)> = None;
        self.scan_for(&*self.log_file()?, 0, self.size(), |entry| {
            if entry.max_timestamp > largest.map_or(-1, |(timestamp, _)| timestamp) {
                largest = Some((entry.max_timestamp, entry.last_offset));
            }
            false
        })?;
        Ok(largest)
    }

    /// Where a scan for the first batch with `timestamp` or later begins.
    pub(crate) fn start_for_timestamp(&self, timestamp: i64) -> Result<u64, ReadError> {
        let hint = self
            .read()
            .active
            .as_ref()
            .map(|active| active.indexes.times.floor(timestamp));
        let Some(entry) = self.floor::<TimeEntry>(FileKind::TimeIndex, Some(timestamp), hint)? else {
            return Ok(0);
        };
        let (located, _) = self.locate(absolute(self.base_offset(), entry.relative_offset))?;
        Ok(located.map_or(0, |located| located.position))
    }
}
