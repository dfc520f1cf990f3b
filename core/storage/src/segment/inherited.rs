//! What a segment held when its log was opened. Anything may have happened to that while no process looked after it, and a
//! start does not read it. Records leave as ranges of files, to clients of which many verify no checksum: so each batch of
//! it is verified before it leaves for the first time (`docs/design/storage.md`).

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use model::Offset;

use super::Segment;
use super::scan::{Scanner, Step};
use crate::error::ReadError;
use disk::locked;

/// So many stretches of a segment are remembered: as many readers are spared each other's work.
const STRETCHES_MAX: usize = 8;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Inherited {
    bytes: AtomicU64,
    /// Whether it was seen not to reach the next segment.
    is_short: AtomicBool,
    /// Whether readers may pass that gap, because no replica can fill it.
    is_gap_accepted: AtomicBool,
    /// Stretches of whole batches that were found sound, the one that grew last at the end.
    sound: Mutex<Vec<Range<u64>>>,
}

impl Inherited {
    pub(super) fn of(bytes: u64) -> Inherited {
        Inherited {
            bytes: AtomicU64::new(bytes),
            ..Inherited::default()
        }
    }

    /// A copy of the file is as sound as this one.
    pub(super) fn of_copy(&self) -> Inherited {
        Inherited {
            bytes: AtomicU64::new(self.bytes.load(Relaxed)),
            is_short: AtomicBool::new(self.is_short.load(Relaxed)),
            is_gap_accepted: AtomicBool::new(self.is_gap_accepted.load(Relaxed)),
            sound: Mutex::new(locked(&self.sound).clone()),
        }
    }

    /// What is written from there on is this process's own.
    pub(super) fn cut(&self, position: u64) {
        self.bytes.fetch_min(position, Relaxed);
    }

    /// The first batch from `position` on that is not known to be sound.
    fn unknown_from(&self, position: u64) -> u64 {
        let known = locked(&self.sound)
            .iter()
            .find(|it| it.contains(&position))
            .cloned();
        known.map_or(position, |it| it.end)
    }

    fn note_sound(&self, mut new: Range<u64>) {
        let mut sound = locked(&self.sound);
        sound.retain(|old| {
            let is_apart = old.end < new.start || new.end < old.start;
            if !is_apart {
                new = new.start.min(old.start)..new.end.max(old.end);
            }
            is_apart
        });
        if sound.len() >= STRETCHES_MAX {
            sound.remove(0);
        }
        sound.push(new);
    }
}

impl Segment {
    /// Takes note that records are missing between it and the next one.
    pub(crate) fn note_short(&self) {
        self.inherited.is_short.store(true, Relaxed);
    }

    pub(crate) fn accept_gap(&self) {
        self.inherited.is_gap_accepted.store(true, Relaxed);
    }

    pub(crate) fn awaits_repair(&self) -> bool {
        self.is_short() && !self.inherited.is_gap_accepted.load(Relaxed)
    }

    /// The log was truncated, and ends with this segment's last batch.
    pub(crate) fn note_whole(&self) {
        self.inherited.is_short.store(false, Relaxed);
    }

    pub(crate) fn is_short(&self) -> bool {
        self.inherited.is_short.load(Relaxed)
    }

    /// How far `bytes`, at whose start a batch begins, may be given out: to their end, or to the first batch that is damaged.
    /// Fails where that is the first one. The segment has no offset from `end` on.
    pub(crate) fn sound_upto(&self, bytes: Range<u64>, end: Offset) -> Result<u64, ReadError> {
        let wanted = bytes.end.min(self.inherited.bytes.load(Relaxed));
        if bytes.start >= wanted {
            return Ok(bytes.end);
        }
        let mut sound = bytes.start..self.inherited.unknown_from(bytes.start);
        if sound.end >= wanted {
            return Ok(bytes.end);
        }
        let verified = self.verify_upto(&mut sound.end, wanted, end);
        if sound.is_empty() {
            return verified.map(|()| bytes.end);
        }
        self.inherited.note_sound(sound.clone());
        // What lies before the damage is given out first.
        Ok(verified.map_or(sound.end, |()| bytes.end))
    }

    /// Moves `position` over sound batches until it is at `wanted` or beyond.
    fn verify_upto(&self, position: &mut u64, wanted: u64, end: Offset) -> Result<(), ReadError> {
        let file = self.log_file()?;
        let mut scanner = Scanner::new(&*file, *position, self.size()).reading_ahead(wanted - *position);
        let mut step = scanner.step()?;
        while *position < wanted {
            let entry = match step {
                Step::Entry(entry) => entry,
                Step::End => break,
                Step::Broken(error) => return Err(self.corrupt(*position, error)),
            };
            let verdict = scanner.verify(&entry)?;
            verdict.map_err(|error| self.corrupt(*position, error))?;
            step = scanner.step()?;
            // No checksum covers offsets; of two batches that overlap, either may have the wrong one.
            let overlaps = matches!(&step, Step::Entry(next) if next.base_offset <= entry.last_offset);
            if overlaps || entry.last_offset >= end {
                return Err(ReadError::Misplaced {
                    segment: self.base_offset(),
                    position: *position,
                });
            }
            *position = entry.end();
        }
        Ok(())
    }
}
