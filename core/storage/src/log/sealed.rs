//! A segment as the log hands it to the scrubber.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use model::Offset;

use super::LogConfig;
use crate::epochs::LeaderEpochs;
use crate::segment::{Scanned, Segment};
use disk::Disk;

/// A fully committed sealed segment, with a snapshot of its log's state; or, for checking only, a prefix of the active one.
#[derive(Clone, Debug)]
pub struct SealedSegment {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) segment: Arc<Segment>,
    pub(crate) previous: Option<Arc<Segment>>,
    /// The base offset of the next segment.
    pub(crate) end: Offset,
    pub(crate) epochs: Arc<LeaderEpochs>,
    /// The log's truncation count at the time.
    pub(crate) cuts: u64,
    /// For the active segment, its size at the time.
    pub(crate) active_bytes: Option<u64>,
}

impl SealedSegment {
    /// Its offset range.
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

    /// Whether it is the active segment, which must be rolled and checked again before a repair.
    pub fn is_active(&self) -> bool {
        self.active_bytes.is_some()
    }

    /// Validates the header fields that the checksum does not cover, for a batch that must lie within `offsets`.
    pub(crate) fn misplaced(&self, entry: &Scanned, offsets: Range<Offset>) -> Option<String> {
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
