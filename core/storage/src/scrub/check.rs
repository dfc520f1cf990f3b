//! Reads one sealed segment, and finds its holes.
//!
//! Behind damage it goes on where the damaged batch says that it ends, or where the index names a batch. It never searches the
//! bytes for one: a producer could have put what looks like a batch into a value.

use std::io;

use model::Offset;

use super::index_check::IndexCheck;
use super::window::{CHUNK, Window};
use super::{Findings, Hole, SealedSegment};
use crate::segment::Scanned;

/// With more holes, the last one takes in all that follow.
const HOLES_MAX: usize = 64;

/// A place between two batches.
#[derive(Clone, Copy, Debug)]
struct Place {
    position: u64,
    /// The least offset that may follow.
    offset: Offset,
    /// The timestamp of the batch before.
    before_ms: Option<i64>,
}

/// See the module.
#[derive(Debug)]
pub struct Check {
    sealed: SealedSegment,
    window: Window,
    indexes: IndexCheck,
    /// The length that the file has, or should have if that is more.
    length: u64,
    at: Place,
    /// The place before the last batch, if that was sound.
    before: Option<Place>,
    holes: Vec<Hole>,
    /// The hole whose end is not found yet.
    open: Option<Hole>,
}

impl Check {
    /// Opens the files.
    pub fn begin(sealed: SealedSegment) -> io::Result<Check> {
        sealed.segment.write_deferred()?;
        let window = Window::open(&*sealed.disk, &sealed.path())?;
        Ok(Check {
            indexes: IndexCheck::open(&sealed)?,
            length: sealed.active_bytes.unwrap_or(window.length().max(sealed.size())),
            at: Place {
                position: 0,
                offset: sealed.segment.base_offset(),
                before_ms: None,
            },
            before: None,
            holes: Vec::new(),
            open: None,
            window,
            sealed,
        })
    }

    /// Checks the next part, and yields how many bytes it has read for that; `None` when nothing is left.
    pub fn step(&mut self) -> io::Result<Option<u64>> {
        if self.at.position >= self.length {
            return Ok(None);
        }
        while self.at.position < self.length && self.window.read < CHUNK as u64 {
            match self.window.verified(self.at.position)? {
                Ok(entry) => self.take(&entry)?,
                Err(error) => {
                    self.open_hole(error.to_string());
                    self.at.position = self.way_on()?;
                }
            }
        }
        Ok(Some(std::mem::take(&mut self.window.read)))
    }

    /// Takes a batch whose checksum is right.
    fn take(&mut self, entry: &Scanned) -> io::Result<()> {
        if let Some(fault) = self.sealed.misplaced(entry, self.at.offset..self.sealed.end) {
            // Of two batches that overlap, either may have the wrong offset.
            let overlaps = |before: &Place| (before.offset..self.at.offset).contains(&entry.base_offset);
            self.at = self.before.filter(overlaps).unwrap_or(self.at);
            self.open_hole(fault);
            self.at.position = entry.end();
            return Ok(());
        }
        self.close_hole(entry.position, entry.base_offset);
        self.before = Some(self.at);
        self.at = Place {
            position: entry.end(),
            offset: entry.next_offset(),
            before_ms: Some(entry.max_timestamp),
        };
        self.indexes.take(&self.sealed, entry)
    }

    /// Where the next batch may begin, behind bytes that are none.
    fn way_on(&mut self) -> io::Result<u64> {
        if let Ok(entry) = self.window.header(self.at.position)?
            && self.window.verified(entry.end())?.is_ok()
        {
            return Ok(entry.end());
        }
        Ok(self.indexes.batch_after(self.at.position)?.unwrap_or(self.length))
    }

    fn open_hole(&mut self, fault: String) {
        self.before = None;
        let Place {
            position,
            offset,
            before_ms,
        } = self.at;
        let is_full = self.holes.len() >= HOLES_MAX;
        if self.open.is_none() {
            self.open = self
                .holes
                .pop_if(|last| is_full || last.positions.end == position);
        }
        self.open.get_or_insert(Hole {
            positions: position..position,
            offsets: offset..offset,
            fault: if self.window.is_missing() {
                "the file is missing".to_owned()
            } else {
                fault
            },
            before_ms,
        });
    }

    fn close_hole(&mut self, position: u64, offset: Offset) {
        if let Some(mut hole) = self.open.take() {
            (hole.positions.end, hole.offsets.end) = (position, offset);
            self.holes.push(hole);
        }
    }

    /// What is wrong, after the last step; `None` when nothing. Compaction has been in the log up to `compacted_upto`.
    pub fn finish(mut self, compacted_upto: Offset) -> io::Result<Option<Findings>> {
        let (reached, end) = (self.at.offset, self.sealed.end);
        // Apache Kafka's cleaner leaves gaps between segments.
        let may_have_gap = self.sealed.config.is_compacted_locally() || end <= compacted_upto;
        if reached < end && !may_have_gap && !self.sealed.segment.leaps_to(end) {
            self.open_hole(format!(
                "the segment ends at offset {reached}, but the next one starts at {end}"
            ));
        }
        self.close_hole(self.length, end);
        let (wrong_indexes, rebuilt) = match self.holes.is_empty() && !self.sealed.is_active() {
            true => (self.indexes.wrong(&self.sealed)?, Some(self.indexes.rebuilt)),
            false => (Vec::new(), None),
        };
        let is_sound = self.holes.is_empty() && wrong_indexes.is_empty();
        Ok((!is_sound).then_some(Findings {
            sealed: self.sealed,
            holes: self.holes,
            wrong_indexes,
            rebuilt,
        }))
    }
}
