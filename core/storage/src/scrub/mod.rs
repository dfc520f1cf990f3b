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

use model::Offset;

use crate::log::SealedSegment;
use crate::segment::Indexes;
pub use check::Check;
pub use filling::{Filling, Likeness, Unfit};
pub use repair::{Repair, RepairError, RepairProgress};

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
