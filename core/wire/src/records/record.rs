//! The records of a batch: borrowed ([`RecordRef`]) for checks, owned slices ([`Record`]) for readers.
//!
//! Bounds are strict: a record may not reach past its batch, nor a field past its record; what is left over after the
//! last record is an error. What only an append must refuse (wrong deltas, unknown attribute bits) is for the log to
//! judge: a reader must still read what an older broker has stored.

use std::iter::FusedIterator;

use bytes::Bytes;
use model::Offset;

use super::codec::CodecError;
use super::cursor::{Cursor, CursorError, zigzag};
use super::header::{BatchHeader, sequence_after};
use super::headers::RecordHeaders;
use super::unpacked::{RecordOutline, Unpacked, check_length};

/// What is wrong inside a batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The records could not be decompressed.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// The records end before the count in the header says so.
    #[error("record {index} of {count} is truncated")]
    Truncated {
        /// The place of the record in its batch, from 0.
        index: i32,
        /// The number of records by the header.
        count: i32,
    },
    /// A record whose length or fields make no sense.
    #[error("record {index} is malformed: {what}")]
    Malformed {
        /// The place of the record in its batch, from 0.
        index: i32,
        /// What does not fit.
        what: &'static str,
    },
    /// A compressed record that has more bytes, or says so, than are allowed (bad input, row 30).
    #[error("record {index} declares {size} bytes, which exceeds the limit of {limit}")]
    TooLarge {
        /// The place of the record in its batch, from 0.
        index: i32,
        /// What it says.
        size: usize,
        /// What is allowed.
        limit: usize,
    },
    /// A batch with more records and headers than it may cost to look at.
    #[error("record {index} exceeds the limit on compressed records and headers per batch")]
    TooMany {
        /// The place of the record in its batch, from 0.
        index: i32,
    },
    /// A timestamp delta that leads out of the range of timestamps (rule 15).
    #[error("record {index} has a timestamp out of range")]
    Timestamp {
        /// The place of the record in its batch, from 0.
        index: i32,
    },
    /// An offset delta that leads out of the range of offsets.
    #[error("record {index} has an offset out of range")]
    Offset {
        /// The place of the record in its batch, from 0.
        index: i32,
    },
    /// Bytes after the last record (rule 15).
    #[error("{0} trailing bytes after the last record")]
    TrailingBytes(usize),
    /// An old message that does not fit its frame, or a wrapper with wrong contents.
    #[error("message set is malformed: {0}")]
    Legacy(&'static str),
}

/// As much of a batch as is unpacked at once for a reader.
const GATHERED: usize = 768 << 10;

/// The size of a record without key, value and headers: its length, attributes, deltas, lengths, count of headers.
pub const RECORD_MIN_SIZE: usize = 7;

/// A record, borrowed from the decompressed records of its batch.
#[derive(Clone, Copy, Debug)]
pub struct RecordRef<'a> {
    /// The attribute bits; none has a meaning yet.
    pub attributes: i8,
    /// The offset minus the batch's first.
    pub offset_delta: i32,
    /// The timestamp as the record has it: relative to the base timestamp of the batch.
    pub timestamp_delta: i64,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// The headers, in order, duplicates included.
    pub headers: HeaderRefs<'a>,
}

impl RecordRef<'_> {
    /// The record without what it carries.
    #[inline]
    pub(super) fn outline(&self) -> RecordOutline {
        RecordOutline {
            attributes: self.attributes,
            offset_delta: self.offset_delta,
            timestamp_delta: self.timestamp_delta,
            has_key: self.key.is_some(),
        }
    }
}

/// A header of a record, borrowed. The key should be UTF-8, which nobody guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeaderRef<'a> {
    /// The key.
    pub key: &'a [u8],
    /// The value.
    pub value: Option<&'a [u8]>,
}

/// The headers of a record: checked when the record was read, parsed when asked for.
#[derive(Clone, Copy, Debug)]
pub struct HeaderRefs<'a> {
    pub(super) count: i32,
    pub(super) cursor: Cursor<'a>,
}

impl<'a> HeaderRefs<'a> {
    /// The number of headers left.
    pub fn len(&self) -> usize {
        usize::try_from(self.count).unwrap_or_default()
    }

    /// Whether no header is left.
    pub fn is_empty(&self) -> bool {
        self.count <= 0
    }

    /// Checks `count` headers at the cursor, which is moved behind them.
    fn read(cursor: &mut Cursor<'a>, index: i32) -> Result<HeaderRefs<'a>, RecordError> {
        let malformed = |what| RecordError::Malformed { index, what };
        let count = cursor.varint().map_err(|_| malformed("header count"))?;
        let headers = HeaderRefs {
            count,
            cursor: *cursor,
        };
        // The smallest header takes two bytes: a larger count cannot be true, and is refused before the loop.
        if usize::try_from(count).map_or(true, |count| count > cursor.remaining() / 2) {
            return Err(malformed("header count"));
        }
        for _ in 0..count {
            read_header(cursor).map_err(|_| malformed("header"))?;
        }
        Ok(headers)
    }
}

#[inline]
fn read_header<'a>(cursor: &mut Cursor<'a>) -> Result<HeaderRef<'a>, CursorError> {
    // Lengths of three bytes at most are by far the most common case, and are read in a third of the time.
    let mut after = *cursor;
    if let Some(Some(key)) = after.short_nullable_bytes()
        && let Some(value) = after.short_nullable_bytes()
    {
        *cursor = after;
        return Ok(HeaderRef { key, value });
    }
    read_long_header(cursor)
}

#[inline(never)]
fn read_long_header<'a>(cursor: &mut Cursor<'a>) -> Result<HeaderRef<'a>, CursorError> {
    let key = cursor.nullable_bytes()?.ok_or(CursorError::End)?;
    let value = cursor.nullable_bytes()?;
    Ok(HeaderRef { key, value })
}

/// How many headers, of at most `count`, are sound and whole at the start of these bytes, and the bytes they have.
pub(super) fn whole_headers(bytes: &[u8], count: usize) -> (usize, usize) {
    let mut cursor = Cursor::new(bytes);
    let mut whole = 0;
    while whole < count {
        let mut after = cursor;
        if read_header(&mut after).is_err() {
            break;
        }
        cursor = after;
        whole += 1;
    }
    (whole, bytes.len() - cursor.remaining())
}

impl<'a> Iterator for HeaderRefs<'a> {
    type Item = HeaderRef<'a>;

    fn next(&mut self) -> Option<HeaderRef<'a>> {
        if self.count <= 0 {
            return None;
        }
        self.count -= 1;
        read_header(&mut self.cursor).ok()
    }
}

/// Walks the decompressed records of a batch. Ends after the first error.
#[derive(Clone, Debug)]
pub struct RecordRefs<'a> {
    cursor: Cursor<'a>,
    index: i32,
    count: i32,
    ended: bool,
}

impl<'a> RecordRefs<'a> {
    /// Walks `count` records that lie in `payload` and fill it.
    pub fn new(payload: &'a [u8], count: i32) -> RecordRefs<'a> {
        RecordRefs {
            cursor: Cursor::new(payload),
            index: 0,
            count,
            ended: false,
        }
    }

    /// The same records by [`RecordRefs::read`] alone.
    #[cfg(test)]
    pub(super) fn without_quick_way(mut self) -> impl Iterator<Item = Result<RecordRef<'a>, RecordError>> {
        std::iter::from_fn(move || self.step(Self::read))
    }

    /// What was not walked over.
    pub(super) fn remaining(&self) -> usize {
        self.cursor.remaining()
    }

    /// The next record where it is like most, of at most `most` bytes: lengths and deltas of three bytes at most, no
    /// headers. An append walks over every record, and this costs a fifth of [`RecordRefs::read`], which knows the rest and
    /// says what is wrong. In line at both its callers: handing a record over costs as much again as reading it.
    #[inline(always)]
    pub(super) fn read_plain(&mut self, most: usize) -> Option<RecordRef<'a>> {
        let mut after = self.cursor;
        let body = after.short_nullable_bytes()??;
        if body.len() > most {
            return None;
        }
        let mut body = Cursor::new(body);
        let attributes = body.i8().ok()?;
        let timestamp_delta = i64::from(zigzag(body.short_varint()?));
        let offset_delta = zigzag(body.short_varint()?);
        let key = body.short_nullable_bytes()?;
        let value = body.short_nullable_bytes()?;
        if body.rest() != [0] {
            return None;
        }
        self.cursor = after;
        Some(RecordRef {
            attributes,
            offset_delta,
            timestamp_delta,
            key,
            value,
            headers: HeaderRefs {
                count: 0,
                cursor: Cursor::new(&[]),
            },
        })
    }

    /// One step of the walk, a record read by `read`.
    #[inline]
    fn step(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<RecordRef<'a>, RecordError>,
    ) -> Option<Result<RecordRef<'a>, RecordError>> {
        if self.ended {
            return None;
        }
        if self.index >= self.count {
            self.ended = true;
            let left = self.cursor.remaining();
            return (left > 0).then_some(Err(RecordError::TrailingBytes(left)));
        }
        let record = read(self);
        self.ended = record.is_err();
        self.index += 1;
        Some(record)
    }

    /// The next record where it is all there, sound, and of at most `most` bytes.
    pub(super) fn read_whole(&mut self, most: usize) -> Option<RecordRef<'a>> {
        let before = self.cursor;
        let length = self.cursor.varint().ok()?;
        self.cursor = before;
        if usize::try_from(length).ok()? > most {
            return None;
        }
        let record = self.read().ok();
        if record.is_none() {
            self.cursor = before;
        }
        record
    }

    #[inline(never)]
    fn read(&mut self) -> Result<RecordRef<'a>, RecordError> {
        let index = self.index;
        let truncated = RecordError::Truncated {
            index,
            count: self.count,
        };
        let malformed = |what| move |_| RecordError::Malformed { index, what };
        if self.cursor.remaining() == 0 {
            return Err(truncated);
        }
        let length = self.cursor.varint().map_err(malformed("length"))?;
        let length = usize::try_from(length).map_err(|_| RecordError::Malformed {
            index,
            what: "length",
        })?;
        let mut body = Cursor::new(self.cursor.take(length).map_err(|_| truncated)?);
        let attributes = body.i8().map_err(malformed("attributes"))?;
        let timestamp_delta = body.varlong().map_err(malformed("timestamp delta"))?;
        let offset_delta = body.varint().map_err(malformed("offset delta"))?;
        let key = body.nullable_bytes().map_err(malformed("key"))?;
        let value = body.nullable_bytes().map_err(malformed("value"))?;
        let headers = HeaderRefs::read(&mut body, index)?;
        if body.remaining() > 0 {
            return Err(RecordError::Malformed {
                index,
                what: "bytes after the last header",
            });
        }
        Ok(RecordRef {
            attributes,
            offset_delta,
            timestamp_delta,
            key,
            value,
            headers,
        })
    }
}

impl<'a> Iterator for RecordRefs<'a> {
    type Item = Result<RecordRef<'a>, RecordError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.step(|walk| match walk.read_plain(usize::MAX) {
            Some(record) => Ok(record),
            None => walk.read(),
        })
    }
}

impl FusedIterator for RecordRefs<'_> {}

/// A record with its absolute offset and time: key, value and headers are slices of the batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The place in the partition.
    pub offset: Offset,
    /// Milliseconds since 1970; -1 in messages of magic 0, which have none.
    pub timestamp: i64,
    /// The producer's sequence number; -1 when there is none.
    pub sequence: i32,
    /// The key.
    pub key: Option<Bytes>,
    /// The value; `None` is a tombstone in a compacted topic.
    pub value: Option<Bytes>,
    /// The headers, in order, duplicates included.
    pub headers: RecordHeaders,
}

/// A record as it lies in its batch, with its absolute offset and time.
#[derive(Clone, Copy, Debug)]
pub struct StoredRecord<'a> {
    /// The place in the partition.
    pub offset: Offset,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The record.
    pub record: RecordRef<'a>,
    /// All its bytes, its length included.
    pub(super) encoded: &'a [u8],
}

/// The records of a batch, with absolute offsets and times. Ends after the first error. A large batch is unpacked on the
/// way, so that no more is in memory than the records at hand.
#[derive(Debug)]
pub struct RecordIter {
    header: BatchHeader,
    /// The most bytes that are unpacked to have one record whole.
    limit: usize,
    /// What is not in `part` yet.
    source: Option<Box<Unpacked>>,
    part: Bytes,
    position: usize,
    index: i32,
    ended: bool,
}

impl RecordIter {
    pub(super) fn new(header: &BatchHeader, source: Unpacked) -> RecordIter {
        let limit = source.record_max();
        let (part, source) = match source.stored() {
            Some(stored) => (stored.clone(), None),
            None => (Bytes::new(), Some(Box::new(source))),
        };
        RecordIter {
            header: *header,
            limit,
            source,
            part,
            position: 0,
            index: 0,
            ended: false,
        }
    }

    /// The next record, borrowed: for who looks at many and keeps few.
    pub fn next_stored(&mut self) -> Option<Result<StoredRecord<'_>, RecordError>> {
        if self.ended {
            return None;
        }
        if let Err(error) = self.gather() {
            self.ended = true;
            return Some(Err(error));
        }
        let stored = step_over(&self.part, &mut self.position, &mut self.index, &self.header);
        self.ended = !matches!(stored, Some(Ok(_)));
        stored
    }

    fn read(&mut self) -> Option<Result<Record, RecordError>> {
        if let Err(error) = self.gather() {
            return Some(Err(error));
        }
        let stored = step_over(&self.part, &mut self.position, &mut self.index, &self.header)?;
        Some(stored.map(|stored| self.owned(&stored)))
    }

    /// Unpacks until the next record is whole, or there is nothing more.
    fn gather(&mut self) -> Result<(), RecordError> {
        if self.source.is_none() {
            return Ok(());
        }
        let at_hand = self.part.get(self.position..).unwrap_or_default();
        if self.is_whole(at_hand)? {
            return Ok(());
        }
        let mut part = at_hand.to_vec();
        while let Some(source) = &mut self.source {
            source.fill(GATHERED)?;
            let more = source.rest();
            part.extend_from_slice(more);
            let size = more.len();
            source.pass(size);
            if source.is_at_end() {
                self.source = None;
            } else if self.is_whole(&part)? {
                break;
            }
        }
        (self.part, self.position) = (part.into(), 0);
        Ok(())
    }

    /// Whether the next record is all there, or is wrong for all that is known of it.
    fn is_whole(&self, bytes: &[u8]) -> Result<bool, RecordError> {
        let mut cursor = Cursor::new(bytes);
        match cursor.varint() {
            Ok(length) => Ok(check_length(length, self.index, self.limit)? <= cursor.remaining()),
            Err(error) => Ok(error == CursorError::Varint),
        }
    }

    fn owned(&self, stored: &StoredRecord<'_>) -> Record {
        let slice = |part: &[u8]| self.part.slice_ref(part);
        let record = &stored.record;
        Record {
            offset: stored.offset,
            timestamp: stored.timestamp,
            sequence: sequence_after(self.header.base_sequence, record.offset_delta),
            key: record.key.map(slice),
            value: record.value.map(slice),
            headers: RecordHeaders::new(&record.headers, &self.part),
        }
    }
}

/// Reads the record at `position`, and moves behind it.
fn step_over<'p>(
    part: &'p [u8],
    position: &mut usize,
    index: &mut i32,
    header: &BatchHeader,
) -> Option<Result<StoredRecord<'p>, RecordError>> {
    let rest = part.get(*position..)?;
    let mut walk = RecordRefs {
        cursor: Cursor::new(rest),
        index: *index,
        count: header.record_count,
        ended: false,
    };
    let record = match walk.next()? {
        Ok(record) => record,
        Err(error) => return Some(Err(error)),
    };
    let size = rest.len() - walk.cursor.remaining();
    let place = header.place_of(*index, record.offset_delta, record.timestamp_delta);
    *position += size;
    *index = walk.index;
    Some(place.map(|(offset, timestamp)| StoredRecord {
        offset,
        timestamp,
        record,
        encoded: rest.get(..size).unwrap_or_default(),
    }))
}

impl Iterator for RecordIter {
    type Item = Result<Record, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let record = self.read();
        self.ended = !matches!(record, Some(Ok(_)));
        record
    }
}

impl FusedIterator for RecordIter {}
