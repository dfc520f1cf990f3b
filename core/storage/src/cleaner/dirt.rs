//! Whether a log is worth cleaning, and how far it may be (rule 113).

use std::ops::Range;

use model::Offset;

use crate::log::{LogToClean, ReadError};

/// What is new in a log since it was cleaned last.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Dirt {
    /// The first offset that no cleaning has seen.
    pub first_offset: Offset,
    /// Where the first segment begins that has to stay as it is.
    pub upto: Offset,
    /// The bytes between the two.
    pub bytes: u64,
    /// The part they have of all that may be cleaned.
    pub ratio: f64,
    /// Whether some of it has waited for as long as it may.
    pub is_due: bool,
}

impl LogToClean {
    /// Looks what is new since `cleaned_upto`, the offset that the last cleaning came to. May wait for the disk.
    pub fn look(&self, cleaned_upto: Option<Offset>, now_ms: i64) -> Result<Dirt, ReadError> {
        let (start, end) = (self.reader.log_start_offset(), self.reader.log_end_offset());
        // An offset outside of the log is one of another time: all of it counts as new.
        let first_offset = cleaned_upto
            .filter(|upto| (start..=end).contains(upto))
            .unwrap_or(start);
        let segments = self.segments();
        let sealed = segments.len().saturating_sub(1);
        let base_of = |index: usize| segments.get(index).map_or(end, |segment| segment.base_offset());
        let mut last = self.settled();
        let first = self.reader.holder(first_offset);
        let lag_ms = self.config.min_compaction_lag_ms;
        if lag_ms > 0 {
            last = self.old_enough(first..last, now_ms.saturating_sub(lag_ms))?;
        }
        let bytes_of = |range: Range<usize>| -> u64 {
            let range = segments.get(range).unwrap_or_default();
            range.iter().map(|segment| segment.size()).sum()
        };
        let bytes = bytes_of(first..last.max(first));
        let all = bytes_of(0..first).saturating_add(bytes);
        Ok(Dirt {
            first_offset,
            upto: base_of(last).max(first_offset),
            bytes,
            ratio: if all == 0 { 0.0 } else { bytes as f64 / all as f64 },
            is_due: bytes > 0 && self.is_due(first..sealed, now_ms)?,
        })
    }

    /// So many segments may be written anew: they are sealed, and end in what is decided.
    pub(super) fn settled(&self) -> usize {
        let following = self.segments().iter().skip(1);
        following
            .take_while(|next| next.base_offset() <= self.stable_end)
            .count()
    }

    /// The end of the segments among these that have no record younger than `since`.
    fn old_enough(&self, range: Range<usize>, since: i64) -> Result<usize, ReadError> {
        for index in range.clone() {
            let segment = self.segments().get(index).filter(|segment| segment.size() > 0);
            let date = segment.map(|segment| segment.date()).transpose()?;
            if date.flatten().is_some_and(|date| date > since) {
                return Ok(index);
            }
        }
        Ok(range.end)
    }

    /// Whether one of these segments began longer ago than records may wait.
    fn is_due(&self, range: Range<usize>, now_ms: i64) -> Result<bool, ReadError> {
        let most_ms = self.config.max_compaction_lag_ms;
        if most_ms == i64::MAX {
            return Ok(false);
        }
        let since = now_ms.saturating_sub(most_ms);
        for segment in self.segments().get(range).unwrap_or_default() {
            let began = segment
                .first_timestamp()
                .map_err(|error| segment.unreadable(error))?;
            if began.is_some_and(|timestamp| 0 < timestamp && timestamp < since) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether that is reason enough to clean.
    pub fn is_worth_cleaning(&self, dirt: &Dirt) -> bool {
        dirt.bytes > 0 && (dirt.is_due || dirt.ratio > self.config.min_cleanable_dirty_ratio)
    }

    /// Whether the segments themselves have to be synced before it can be cleaned: the journal may hold what they lack.
    pub fn needs_sync(&self, dirt: &Dirt) -> bool {
        self.flushed_end < dirt.upto
    }
}
