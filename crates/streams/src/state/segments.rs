//! How stores that go by time lay their keys out, and what they know of their time.
//!
//! A key is its segment, a 0, the application's key, a time and a tail. Old segments come first, so all that has expired
//! lies below one floor. The application's key is escaped and closed, which keeps its order and lets no key begin with
//! another. A store with an index has each entry again under its segment, a 1, the time, the key and the tail; the index
//! follows from the entries and is in no changelog.

use std::ops::RangeInclusive;

use super::{Engine, Layout};
use crate::error::{Result, StreamsError};

const ENTRY: u8 = 0;
const INDEX: u8 = 1;
/// The segment, and one of the two above.
const HEAD_BYTES: usize = 9;
/// The time and the tail.
const SLOT_BYTES: usize = 16;
/// The key of the [`Marks`], above all segments.
pub(super) const MARKS: [u8; 1] = [0xff];
/// As in Java.
const INTERVAL_MS_MIN: i64 = 60_000;
/// Java's `windowstore.changelog.additional.retention.ms`.
const CHANGELOG_EXTRA_MS: i64 = 86_400_000;
/// Java's sequences are positive numbers of 32 bits, and begin anew.
const SEQUENCE_MAX: i64 = i32::MAX as i64;

/// Which of a key's entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slot {
    /// What it expires by: the start of a window, the end of a session.
    pub(crate) time: i64,
    /// The sequence of a duplicate, the start of a session, or 0.
    pub(crate) tail: i64,
}

impl Slot {
    pub(crate) fn at(time: i64) -> Slot {
        Slot { time, tail: 0 }
    }

    /// Behind all others of a time.
    pub(super) fn last_at(time: i64) -> Slot {
        Slot { time, tail: -1 }
    }

    /// That of a stored key.
    #[inline]
    pub(super) fn of(stored: &[u8]) -> Slot {
        let bytes = &stored[stored.len().saturating_sub(SLOT_BYTES)..];
        Slot {
            time: number(bytes, 0),
            tail: number(bytes, 1),
        }
    }

    fn append_to(self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.time.to_be_bytes());
        out.extend_from_slice(&self.tail.to_be_bytes());
    }
}

/// One of a row of numbers of 8 bytes; 0 where the row is too short.
#[inline]
pub(crate) fn number(bytes: &[u8], place: usize) -> i64 {
    let found = bytes.get(place * 8..).and_then(<[u8]>::first_chunk);
    found.map_or(0, |bytes| i64::from_be_bytes(*bytes))
}

/// What the entries of a store are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    Windows,
    Duplicates,
    Sessions,
}

/// The layout of a store that goes by time.
#[derive(Clone, Copy, Debug)]
pub struct Segments {
    pub(crate) shape: Shape,
    retention: i64,
    /// How far before the store's time an entry may lie and be shown.
    reach: i64,
    interval: i64,
    pub(crate) is_indexed: bool,
}

impl Segments {
    pub(crate) fn new(shape: Shape, retention: i64) -> Segments {
        Segments {
            shape,
            retention,
            reach: retention - 1,
            interval: (retention / 2).max(INTERVAL_MS_MIN),
            is_indexed: false,
        }
    }

    /// Shows also what is just as old as the retention, as windows need that include both their ends.
    pub(crate) fn inclusive(self) -> Segments {
        Segments {
            reach: self.retention,
            ..self
        }
    }

    #[inline]
    pub(super) fn segment_of(&self, time: i64) -> i64 {
        time.max(0) / self.interval
    }

    /// Appends the stored key of an entry.
    #[inline]
    pub(super) fn entry(&self, key: &[u8], slot: Slot, out: &mut Vec<u8>) {
        entry_in(self.segment_of(slot.time), key, slot, out);
    }
}

#[inline]
pub(super) fn entry_in(segment: i64, key: &[u8], slot: Slot, out: &mut Vec<u8>) {
    out.extend_from_slice(&segment.to_be_bytes());
    out.push(ENTRY);
    for part in key.split_inclusive(|byte| *byte == 0) {
        out.extend_from_slice(part);
        if part.ends_with(&[0]) {
            out.push(1);
        }
    }
    out.extend_from_slice(&[0, 0]);
    slot.append_to(out);
}

/// What lies before and what lies behind all entries of a segment.
pub(super) fn around_entries(segment: i64) -> [Vec<u8>; 2] {
    [ENTRY, INDEX].map(|kind| [&segment.to_be_bytes()[..], &[kind]].concat())
}

/// What lies before all that the index of a segment has of a time.
pub(super) fn index_at(segment: i64, time: i64) -> Vec<u8> {
    [&segment.to_be_bytes()[..], &[INDEX], &time.to_be_bytes()].concat()
}

/// The key under which the index has an entry.
pub(super) fn index_of(stored: &[u8]) -> Vec<u8> {
    let (before, slot) = stored.split_at(stored.len() - SLOT_BYTES);
    [
        &before[..8],
        &[INDEX],
        &slot[..8],
        &before[HEAD_BYTES..],
        &slot[8..],
    ]
    .concat()
}

/// The entry that a key of the index stands for.
pub(super) fn indexed_by(index: &[u8]) -> Vec<u8> {
    let (before, tail) = index.split_at(index.len() - 8);
    let (time, key) = before[HEAD_BYTES..].split_at(8);
    [&before[..8], &[ENTRY], key, time, tail].concat()
}

/// Appends the application's key of a stored one.
pub(super) fn unescape(stored: &[u8], out: &mut Vec<u8>) {
    let mut bytes = stored[HEAD_BYTES..stored.len() - SLOT_BYTES - 2].iter();
    while let Some(&byte) = bytes.next() {
        out.push(byte);
        if byte == 0 {
            bytes.next();
        }
    }
}

impl Layout for Segments {
    fn changelog_key(&self, stored: &[u8], out: &mut Vec<u8>) {
        let slot = Slot::of(stored);
        unescape(stored, out);
        out.extend_from_slice(&slot.time.to_be_bytes());
        match self.shape {
            Shape::Sessions => out.extend_from_slice(&slot.tail.to_be_bytes()),
            Shape::Windows | Shape::Duplicates => out.extend_from_slice(&slot.tail.to_be_bytes()[4..]),
        }
    }

    fn stored_key(&self, logged: &[u8], out: &mut Vec<u8>) -> Result {
        let suffix_bytes = if self.shape == Shape::Sessions { 16 } else { 12 };
        let Some(key_bytes) = logged.len().checked_sub(suffix_bytes) else {
            return Err(StreamsError::State(format!(
                "changelog key of {} bytes is shorter than its {suffix_bytes}-byte window suffix; the topic \
                 belongs to another store",
                logged.len()
            )));
        };
        let (key, suffix) = logged.split_at(key_bytes);
        let tail = match self.shape {
            Shape::Windows => 0,
            Shape::Duplicates => number(&suffix[4..], 0) & SEQUENCE_MAX,
            Shape::Sessions => number(suffix, 1),
        };
        let time = number(suffix, 0);
        self.entry(key, Slot { time, tail }, out);
        Ok(())
    }

    fn floor(&self, stream_time: i64) -> Option<Vec<u8>> {
        let segment = self.segment_of(stream_time.saturating_sub(self.retention));
        Some(segment.to_be_bytes().to_vec())
    }

    fn changelog_configs(&self) -> Vec<(String, String)> {
        // No key of duplicates comes twice, so there is nothing to compact.
        let policy = match self.shape {
            Shape::Duplicates => "delete",
            Shape::Windows | Shape::Sessions => "compact,delete",
        };
        let retention = self.retention.saturating_add(CHANGELOG_EXTRA_MS);
        vec![
            ("cleanup.policy".to_owned(), policy.to_owned()),
            ("retention.ms".to_owned(), retention.to_string()),
        ]
    }

    fn segments(&self) -> Option<Segments> {
        Some(*self)
    }
}

/// What follows from all that was ever written to a store, and is kept with it so that a start need not read it all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Marks {
    /// The greatest time of a slot.
    pub(crate) top: i64,
    /// The greatest timestamp of a value.
    pub(crate) newest: i64,
    /// That of the last duplicate; 0 before the first.
    sequence: i64,
}

const NO_MARKS: Marks = Marks {
    top: -1,
    newest: -1,
    sequence: 0,
};

/// The time of a store, as all its views see it.
///
/// A query reads several partitions, each with its own time, through one more store. That one is shown no marks, so it
/// bounds and hides nothing: each partition does so for itself.
#[derive(Debug)]
pub(crate) struct Timeline {
    pub(super) segments: Segments,
    pub(super) marks: Marks,
    /// Those of what the engine has.
    pub(super) committed: Marks,
    /// What entries expire by: the top, but while records are processed a second time.
    pub(super) observed: i64,
    /// Why the marks could not be read.
    failure: Option<String>,
}

impl Timeline {
    /// Reads the marks. An engine that was laid out by other settings is emptied, and so restored anew.
    pub(super) fn load(segments: Segments, engine: &mut dyn Engine) -> Timeline {
        let mut timeline = Timeline {
            segments,
            marks: NO_MARKS,
            committed: NO_MARKS,
            observed: -1,
            failure: None,
        };
        let mut bytes = Vec::new();
        let mut read = engine.get(&MARKS, &mut |found| bytes = found.to_vec());
        // They lie behind a timestamp, as every value does.
        let [settings, top, newest, sequence] = [1, 2, 3, 4].map(|place| number(&bytes, place));
        if settings == timeline.settings() {
            timeline.committed = Marks {
                top,
                newest,
                sequence,
            };
            timeline.abort();
        } else if !bytes.is_empty() {
            read = engine.clear();
        }
        timeline.failure = read.err().map(|error| error.to_string());
        timeline
    }

    /// What the stored keys depend on.
    fn settings(&self) -> i64 {
        match self.segments.is_indexed {
            true => -self.segments.interval,
            false => self.segments.interval,
        }
    }

    pub(super) fn check(&self) -> Result {
        let failure = self.failure.clone();
        failure.map_or(Ok(()), |words| Err(StreamsError::State(words)))
    }

    /// Takes note of a write.
    #[inline]
    pub(super) fn note(&mut self, slot: Slot, timestamp: i64) {
        let marks = &mut self.marks;
        self.observed = self.observed.max(slot.time);
        marks.top = marks.top.max(slot.time);
        marks.newest = marks.newest.max(timestamp);
        // Sequences go round: the later one is less than half a turn ahead.
        if self.segments.shape == Shape::Duplicates
            && (marks.sequence == 0 || (slot.tail - marks.sequence) & SEQUENCE_MAX <= SEQUENCE_MAX / 2)
        {
            marks.sequence = slot.tail;
        }
    }

    pub(super) fn next_sequence(&self) -> i64 {
        (self.marks.sequence + 1) & SEQUENCE_MAX
    }

    /// The part of a range of times in which there can be something to show.
    #[inline]
    pub(super) fn live(&self, times: RangeInclusive<i64>) -> RangeInclusive<i64> {
        let top = if self.marks.top < 0 {
            i64::MAX
        } else {
            self.marks.top
        };
        self.oldest().max(*times.start())..=top.min(*times.end())
    }

    /// Whether a stored key is of the index, or an entry that has not expired.
    #[inline]
    pub(super) fn shows(&self, stored: &[u8]) -> bool {
        match stored.get(HEAD_BYTES - 1) {
            Some(&ENTRY) => Slot::of(stored).time >= self.oldest(),
            kind => kind == Some(&INDEX),
        }
    }

    /// The key below which all has expired.
    pub(super) fn floor(&self) -> [u8; 8] {
        self.segments.segment_of(self.oldest()).to_be_bytes()
    }

    /// The least time that has not expired.
    #[inline]
    pub(super) fn oldest(&self) -> i64 {
        self.observed.saturating_sub(self.segments.reach).max(0)
    }

    /// The marks count; yields their bytes where the engine lacks them.
    pub(super) fn commit(&mut self) -> Option<Vec<u8>> {
        let Marks {
            top,
            newest,
            sequence,
        } = self.marks;
        let is_new = std::mem::replace(&mut self.committed, self.marks) != self.marks;
        is_new.then(|| {
            [self.settings(), top, newest, sequence]
                .map(i64::to_be_bytes)
                .concat()
        })
    }

    pub(super) fn abort(&mut self) {
        (self.marks, self.observed) = (self.committed, self.committed.top);
    }

    pub(super) fn clear(&mut self) {
        self.committed = NO_MARKS;
        self.abort();
    }
}
