//! Scrubbing: sealed segments are read back from the disk, and what is damaged is replaced with a peer's copy
//! (`docs/design/storage.md`).
//!
//! A [`Check`] reads one segment and changes nothing. It holds neither the log's lock nor the cleaner's gate, so its
//! [`Findings`] count only while [`Log::still_has`] confirms them. A [`Filling`] judges what a peer has for one [`Hole`]; a
//! [`Repair`] writes the segment anew and exchanges it as the cleaner does. All are driven step by step.
//!
//! [`Log::still_has`]: crate::Log::still_has

mod check;
mod filling;
mod index_check;
mod repair;
#[cfg(test)]
mod tests;
mod window;

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use model::Offset;

use crate::disk::Disk;
use crate::epochs::LeaderEpochs;
use crate::log::LogConfig;
use crate::segment::{Indexes, Scanned, Segment};
pub use check::Check;
pub use filling::{Filling, Likeness, Unfit};
pub use repair::{Repair, RepairError, RepairProgress};

/// A sealed segment whose records are all committed, with what its log knew when it was handed out. Or, only to be
/// checked, what the active one had then: that does not change either.
#[derive(Clone, Debug)]
pub struct SealedSegment {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) segment: Arc<Segment>,
    pub(crate) previous: Option<Arc<Segment>>,
    /// Where the next one begins.
    pub(crate) end: Offset,
    pub(crate) epochs: Arc<LeaderEpochs>,
    /// How often the log had been cut.
    pub(crate) cuts: u64,
    /// Of the active segment: its size then.
    pub(crate) active_bytes: Option<u64>,
}

impl SealedSegment {
    /// The offsets that it is for.
    pub fn offsets(&self) -> Range<Offset> {
        self.segment.base_offset()..self.end
    }

    /// Its `.log` file.
    pub fn path(&self) -> PathBuf {
        self.segment.files().log()
    }

    /// Its size in bytes.
    pub fn size(&self) -> u64 {
        self.active_bytes.unwrap_or_else(|| self.segment.size())
    }

    /// Whether it has to be sealed, and checked again, before anything can be repaired.
    pub fn is_active(&self) -> bool {
        self.active_bytes.is_some()
    }

    /// Judges the fields that no checksum covers, of a batch that has to lie within `offsets`.
    fn misplaced(&self, entry: &Scanned, offsets: Range<Offset>) -> Option<String> {
        let (first, last) = (entry.base_offset, entry.last_offset);
        if first < offsets.start || last >= offsets.end {
            return Some(format!(
                "a batch has offsets {first} to {last}, outside the expected range from {} up to {} \
                 (exclusive)",
                offsets.start, offsets.end
            ));
        }
        let found = entry.leader_epoch;
        let expected = self.epochs.epoch_of(first)?;
        // Batches that were converted from older formats have none.
        (found != expected && found != model::LeaderEpoch::NONE).then(|| {
            format!(
                "the batch at offset {first} has leader epoch {found}, but leader-epoch-checkpoint has \
                 {expected}"
            )
        })
    }
}

/// A stretch of a segment that cannot be trusted, between batches that can.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hole {
    /// Its bytes in the file.
    pub positions: Range<u64>,
    /// The offsets that may have been there.
    pub offsets: Range<Offset>,
    /// The first thing that is wrong with it.
    pub fault: String,
    /// The timestamp of the batch before it, if that is in the same segment.
    before_ms: Option<i64>,
}

/// What is wrong with a segment: it has holes, or else an index that does not fit.
#[derive(Debug)]
pub struct Findings {
    /// The segment.
    pub sealed: SealedSegment,
    /// Where its batches are damaged, in order.
    pub holes: Vec<Hole>,
    /// The index files that do not fit its batches; only known where there is no hole.
    pub wrong_indexes: Vec<PathBuf>,
    /// What they should hold.
    rebuilt: Option<Indexes>,
}
