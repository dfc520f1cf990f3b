//! The scrubber's way into a log: which segment to check, and whether what it has found still holds.

use std::sync::Arc;

use model::Offset;

use super::replay::Replay;
use super::sealed::SealedSegment;
use super::{AbortedTransaction, Log, LogToClean, ReadError};
use disk::DiskFile;

impl Log {
    /// Moves the log start offset up to `offset`, but only over first segments that are missing.
    pub fn skip_missing_start(&mut self, offset: Offset) {
        let is_missing = self
            .view
            .segments
            .first()
            .is_some_and(|it| it.is_short() && it.size() == 0);
        if is_missing && self.config.tier.is_none() {
            self.set_log_start_offset(offset.min(self.end_of(0)));
        }
    }

    /// Lets readers pass the gap after a segment, until the log is opened again. Returns whether that is a change.
    pub fn accept_gap(&self, base_offset: Offset) -> bool {
        let index = self.holder(base_offset);
        let segment = self.view.segments.get(index);
        let Some(segment) = segment.filter(|it| it.base_offset() == base_offset && it.awaits_repair()) else {
            return false;
        };
        segment.accept_gap();
        true
    }

    /// The segment that holds an offset, or the first one where the log begins later; `None` unless it is sealed and below
    /// the high watermark.
    pub fn sealed_segment(&self, offset: Offset, high_watermark: Offset) -> Option<SealedSegment> {
        let (segments, offset) = (&self.view.segments, offset.max(self.view.log_start_offset));
        let after = self.holder(offset) + 1;
        let (segment, end) = (segments.get(after - 1)?, segments.get(after)?.base_offset());
        (end <= high_watermark && !self.is_offline()).then(|| SealedSegment {
            disk: Arc::clone(&self.place.disk),
            config: Arc::clone(&self.config),
            segment: Arc::clone(segment),
            previous: after
                .checked_sub(2)
                .and_then(|index| segments.get(index))
                .cloned(),
            end,
            epochs: Arc::clone(&self.view.epochs),
            cuts: self.gate.cuts,
            active_bytes: None,
        })
    }

    /// What the active segment has, if anything: no start has to have read it (`docs/design/storage.md`).
    pub fn active_part(&self) -> Option<SealedSegment> {
        let segment = self.active();
        (segment.size() > 0 && !self.is_offline()).then(|| SealedSegment {
            disk: Arc::clone(&self.place.disk),
            config: Arc::clone(&self.config),
            previous: None,
            end: self.view.log_end_offset,
            epochs: Arc::clone(&self.view.epochs),
            cuts: self.gate.cuts,
            active_bytes: Some(segment.size()),
            segment,
        })
    }

    /// Seals the segment at `base_offset` if it is the active one, so that it can be repaired.
    pub fn seal_suspect(&mut self, base_offset: Offset, now_ms: i64) -> std::io::Result<()> {
        if self.active().base_offset() != base_offset || self.is_offline() || self.unfinished.is_some() {
            return Ok(());
        }
        self.clear_leftovers()?;
        self.roll_to(self.view.log_end_offset, now_ms)
    }

    /// Whether a segment begins at this offset, and is not wholly before the start of the log.
    pub fn has_segment(&self, base_offset: Offset) -> bool {
        let found = self
            .view
            .segments
            .binary_search_by_key(&base_offset, |it| it.base_offset());
        let end = self.view.segment_after(base_offset);
        found.is_ok() && end.is_none_or(|end| end > self.view.log_start_offset)
    }

    /// Whether neither compaction, retention nor a cut has touched a segment since it was handed out. Otherwise a check of it
    /// may have read anything.
    pub fn still_has(&self, sealed: &SealedSegment) -> bool {
        let now = self.sealed_segment(sealed.offsets().start, sealed.end);
        let now = now.or_else(|| self.active_part().filter(|_| sealed.is_active()));
        let is_same = now.is_some_and(|now| Arc::ptr_eq(&now.segment, &sealed.segment));
        is_same && sealed.cuts == self.gate.cuts && !sealed.segment.is_detached()
    }

    /// What the repair of a segment needs; `None` while the log is busy with something else, or no longer has it.
    pub fn to_repair(&self, sealed: &SealedSegment) -> Option<LogToClean> {
        self.to_rewrite(sealed.end)
            .filter(|_| !sealed.is_active() && self.still_has(sealed))
    }
}

impl LogToClean {
    /// What the markers abort in a file that is to become the segment at `base_offset`.
    pub(crate) fn aborted_in(
        &self,
        base_offset: Offset,
        file: &dyn DiskFile,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let replay = Replay {
            disk: Arc::clone(&self.disk),
            dir: Arc::clone(&self.dir),
            segments: self.segments().to_vec(),
            taken: Vec::new(),
            window: crate::producers::dedupe_window(),
            // No producer expires.
            now_ms: 0,
            expiration_ms: i64::MAX,
        };
        replay.aborted_in(base_offset, file)
    }
}
