//! A batch's checksum covers neither its base offset nor its leader epoch, so they are judged by the batch that follows.

use std::io;

use model::{LeaderEpoch, Offset};

use super::{Scanned, Scanner, Step, torn};

impl Scanner<'_> {
    /// Whether the batch just read belongs at `expected`, although it has another offset. A gap that compaction or a mirror
    /// has left never makes a batch overlap the next. `known_end` stands in for that after the last batch.
    pub(crate) fn has_corrupt_offset(
        &mut self,
        batch: &Scanned,
        expected: Offset,
        known_end: Option<Offset>,
    ) -> io::Result<bool> {
        let Some(header) = batch.header.filter(|_| batch.base_offset != expected) else {
            return Ok(false);
        };
        let end = Offset(expected.0.saturating_add(i64::from(header.last_offset_delta) + 1));
        Ok(match self.peek()? {
            Step::Entry(next) if next.header.is_some() => {
                !torn::may_have_torn_offset(&next)
                    && (next.base_offset == end || (end..batch.next_offset()).contains(&next.base_offset))
            }
            _ => known_end == Some(end),
        })
    }

    /// The epoch of the batch just read, or `previous` if the next batch shows that it is too high. Epochs only rise.
    pub(crate) fn plausible_epoch(
        &mut self,
        batch: &Scanned,
        previous: LeaderEpoch,
    ) -> io::Result<LeaderEpoch> {
        let between = previous.max(LeaderEpoch(0))..batch.leader_epoch;
        let is_too_high = !between.is_empty()
            && matches!(self.peek()?, Step::Entry(next) if between.contains(&next.leader_epoch));
        Ok(if is_too_high { previous } else { batch.leader_epoch })
    }
}
