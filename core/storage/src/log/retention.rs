//! Rolling to a new segment, and letting the oldest go (rules 102, 122).
//!
//! A segment that leaves the log keeps its files for `file.delete.delay.ms`, under their names: the start of the log
//! says that they no longer count. They are removed oldest first, each durably before the next, so that no crash can
//! leave a hole between what is there.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;

use model::Offset;

use super::remote::TierMode;
use super::replay::drop_old_snapshots;
use super::{AppendError, Log, ReadError, WriteState};
use crate::segment::{Segment, SegmentFiles, is_leap};
use disk::{Disk, Shortage};

/// A segment that left the log.
#[derive(Clone, Debug)]
pub(super) struct Retired {
    pub(super) segment: Arc<Segment>,
    /// Where the next one begins.
    end: Offset,
    due_ms: i64,
    /// Snapshots of producers up to this change know what only this segment says besides.
    after_change: u64,
}

/// Segments that left the log, whose files wait to be removed. Removed without any lock held.
#[derive(Debug)]
pub struct DeletedSegments {
    segments: VecDeque<Arc<Segment>>,
    /// Where the log begins without them.
    first: Offset,
    disk: Arc<dyn Disk>,
    dir: Arc<Path>,
}

impl DeletedSegments {
    /// Removes the files, oldest segment first, each durably before the next: a crash leaves no hole.
    pub fn remove(mut self) -> io::Result<()> {
        while self.remove_oldest()? {}
        Ok(())
    }

    /// Removes the files of the oldest segment, durably. `false` when there is none. On an error they are given out again
    /// by [`Log::take_deleted`].
    pub fn remove_oldest(&mut self) -> io::Result<bool> {
        let Some(segment) = self.segments.pop_front() else {
            return Ok(false);
        };
        segment.remove_files()?;
        if self.segments.is_empty() {
            drop_old_snapshots(&*self.disk, &self.dir, self.first)?;
        }
        Ok(true)
    }

    /// The number of segments.
    pub fn len(&self) -> usize {
        self.segments.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.segments.is_empty()
    }
}

impl Log {
    /// Seals the active segment and begins another at `base_offset`. On an error the active segment stays, and what may
    /// be there of the other has to go before anything is appended: [`Log::remove_orphan`].
    pub(crate) fn roll_to(&mut self, base_offset: Offset, now_ms: i64) -> io::Result<()> {
        let active = self.active();
        let empty = active.size() == 0;
        if empty && active.base_offset() == base_offset {
            return Ok(());
        }
        // An empty segment stays where it says that the log ended there before a leap.
        let is_needless = empty && !is_leap(active.base_offset(), base_offset);
        let flushed = self.view.segments.get(self.holder(self.flushed_offset()));
        if flushed.is_some_and(|flushed| is_leap(flushed.base_offset(), base_offset)) {
            // A crash that took the names between them, and the records of that one, would leave what looks like a leap.
            self.place.disk.sync_dir(&self.dir)?;
        }
        self.orphan = Some(base_offset);
        let limits = self.config.index_limits();
        let next = Arc::new(Segment::create(
            &self.place.disk,
            &self.dir,
            base_offset,
            limits,
            now_ms,
        )?);
        let mut files = vec![next.log_file()?];
        if !is_needless {
            self.release_room()?;
            files.extend(active.seal()?);
        }
        self.durability.add(files);
        self.take_snapshot();
        let segments = Arc::make_mut(&mut self.view.segments);
        // An empty segment that cannot hold the offset: nothing of it is needed.
        self.orphan = is_needless.then_some(active.base_offset());
        segments.retain(|segment| !is_needless || segment.base_offset() != active.base_offset());
        segments.push(next);
        self.remove_orphan()
    }

    /// `preallocate`: reserves room for all of the active segment, once.
    pub(super) fn reserve_room(&mut self, active: &Segment) {
        let base_offset = active.base_offset();
        if self.config.preallocate && self.reserved.replace(base_offset) != Some(base_offset) {
            // Without it the file grows as any other does.
            let _ = active
                .log_file()
                .and_then(|file| file.reserve(self.config.segment_bytes.into()));
        }
    }

    /// Gives back what the active segment has not used, also of what was reserved before a crash.
    pub(super) fn release_room(&mut self) -> io::Result<()> {
        if self.reserved.take().is_none() && !self.config.preallocate {
            return Ok(());
        }
        let active = self.active();
        active.log_file()?.set_len(active.size())
    }

    /// Removes a segment that does not belong to the log: appending goes on only when it is gone, for recovery would
    /// take it for a part. That it is gone is durable with the next sync.
    pub(super) fn remove_orphan(&mut self) -> io::Result<()> {
        let Some(base_offset) = self.orphan else {
            return Ok(());
        };
        SegmentFiles::new(&self.dir, base_offset).remove(&*self.place.disk)?;
        self.durability.add(Vec::new());
        self.orphan = None;
        Ok(())
    }

    /// Moves the start up (rule 38); an offset that is not above it, or one above the end, changes nothing. Whether it
    /// moved. The caller keeps it at or below the high watermark, and writes the checkpoint.
    pub fn set_log_start_offset(&mut self, offset: Offset) -> bool {
        if offset <= self.view.earliest_offset() || offset > self.view.log_end_offset {
            return false;
        }
        if let Some(remote) = &mut self.view.remote {
            remote.start = offset;
        }
        self.raise_local_start(offset);
        // Its file follows; opening cuts it as this does.
        if Arc::make_mut(&mut self.view.epochs).truncate_start(offset) {
            self.durability.epochs_changed();
        }
        true
    }

    fn raise_local_start(&mut self, offset: Offset) {
        self.view.log_start_offset = self.view.log_start_offset.max(offset);
        self.producers.truncate_start(offset);
    }

    /// Retention by time, size and log start (rule 122): takes whole segments below the high watermark out of the log.
    /// Their files wait for [`Log::take_deleted`]. Returns the number of segments.
    ///
    /// Nothing is read: a segment whose age is not known stays. [`LogReader::learn_ages`](super::LogReader::learn_ages) comes
    /// first, without the log's lock.
    pub fn delete_old_segments(&mut self, now_ms: i64, high_watermark: Offset) -> io::Result<usize> {
        if self.durability.is_to_be_cut() {
            // The truncation could become a full one, for which the checkpoints were not prepared.
            return Ok(0);
        }
        if self.has_unfinished_full_truncation() {
            // A roll would finish it, and move the log without its replica's knowledge.
            return Ok(0);
        }
        let is_due = self.is_due_for_upload(now_ms, high_watermark) || self.is_due_for_compaction(now_ms);
        if is_due && self.state == WriteState::Sound {
            self.clear_leftovers()?;
            self.roll_to(self.view.log_end_offset, now_ms).or_else(|error| {
                match Shortage::behind(&error) {
                    // The older segments may make room.
                    Some(_) => Ok(()),
                    None => Err(error),
                }
            })?;
        }
        // A cleaner that is at it is not waited for: there is a next time.
        if self.count_old(now_ms, high_watermark) == 0 || !self.try_end_cleaning() {
            return Ok(0);
        }
        let mut count = self.count_old(now_ms, high_watermark);
        if count == self.view.segments.len() {
            // Recovery would end the log at the rest of a failed append in a sealed segment.
            let cleared = self.clear_leftovers();
            count = self.count_old(now_ms, high_watermark);
            match cleared.and_then(|()| self.roll_to(self.view.log_end_offset, now_ms)) {
                // The last one stays until the others have made room for another.
                Err(error) if count > 1 && Shortage::behind(&error).is_some() => {}
                rolled => rolled?,
            }
        }
        let due_ms = now_ms.saturating_add(self.config.file_delete_delay_ms);
        let after_change = self.durability.newest_change();
        let count = count.min(self.view.segments.len().saturating_sub(1));
        let ends: Vec<Offset> = (0..count).map(|index| self.end_of(index)).collect();
        let gone = Arc::make_mut(&mut self.view.segments).drain(..count);
        self.retired.extend(gone.zip(ends).map(|(segment, end)| Retired {
            segment,
            end,
            due_ms,
            after_change,
        }));
        if let Some(first) = self.view.segments.first().map(|segment| segment.base_offset()) {
            match self.view.remote {
                Some(_) => self.raise_local_start(first),
                None => drop(self.set_log_start_offset(first)),
            }
        }
        Ok(count)
    }

    /// Whether the active segment has waited for `max.compaction.lag.ms`. No append may come that would roll it.
    fn is_due_for_compaction(&self, now_ms: i64) -> bool {
        let active = self.active();
        self.config.is_compacted_locally()
            && active.size() > 0
            && active.active_for_ms(now_ms) > self.config.max_compaction_lag_ms
    }

    /// How many of the oldest segments may go.
    fn count_old(&self, now_ms: i64, high_watermark: Offset) -> usize {
        let below = self.count_below_start();
        let limits = (self.config.retention_ms, self.config.retention_bytes);
        below.max(match &self.config.tier {
            // As in Kafka, this is how an operator frees the disk while the bucket is down.
            Some(tier) if tier.mode == TierMode::CopyDisabled && self.config.cleanup.delete => {
                self.count_beyond(limits, now_ms, high_watermark)
            }
            Some(tier) => self.count_released(tier, now_ms, high_watermark),
            None if self.config.cleanup.delete => self.count_beyond(limits, now_ms, high_watermark),
            None => 0,
        })
    }

    /// How many of the oldest segments below `upto` exceed a retention time or size.
    pub(super) fn count_beyond(
        &self,
        (ms, bytes): (Option<i64>, Option<u64>),
        now_ms: i64,
        upto: Offset,
    ) -> usize {
        let expired = ms.map_or(0, |ms| self.count_expired(Segment::known_date, ms, now_ms, upto));
        expired.max(bytes.map_or(0, |bytes| self.count_beyond_size(bytes, upto)))
    }

    /// How many of the oldest segments fit `goes` and are below the high watermark. An empty one goes with the next that holds
    /// something, and not before: damage may have emptied it, and a peer may have its records.
    fn count_while(&self, high_watermark: Offset, mut goes: impl FnMut(&Segment) -> bool) -> usize {
        let segments = self.view.segments.iter().enumerate();
        segments
            .filter(|(_, segment)| segment.size() > 0)
            .take_while(|(index, segment)| self.end_of(*index) <= high_watermark && goes(segment))
            .last()
            .map_or(0, |(index, _)| index.saturating_add(1))
    }

    /// How many segments have nothing from the start of the log on.
    pub fn count_below_start(&self) -> usize {
        let below = |index: &usize| self.end_of(*index) <= self.view.log_start_offset;
        (0..self.view.segments.len().saturating_sub(1))
            .take_while(below)
            .count()
    }

    pub(super) fn count_expired(
        &self,
        date_of: fn(&Segment) -> Option<i64>,
        retention_ms: i64,
        now_ms: i64,
        high_watermark: Offset,
    ) -> usize {
        self.count_while(high_watermark, |segment| {
            date_of(segment).is_some_and(|date| now_ms.saturating_sub(date) > retention_ms)
        })
    }

    fn count_beyond_size(&self, retention_bytes: u64, high_watermark: Offset) -> usize {
        let mut beyond = self.size().saturating_sub(retention_bytes);
        self.count_while(high_watermark, |segment| {
            let goes = segment.size() <= beyond;
            beyond = beyond.saturating_sub(segment.size());
            goes
        })
    }

    /// Whether segments left the log whose files are still there.
    pub fn has_deleted(&self) -> bool {
        self.retired.iter().any(|retired| !retired.segment.is_removed())
    }

    /// The segments whose `file.delete.delay.ms` is over, and without which all that the log says is durable: on a disk that
    /// is full, where nothing new can be written beside the segments, older snapshots of producers do for the older ones,
    /// and those make room for the rest. What is not yet waits for whoever syncs [`Log::dirty`]: a sync here might take the report of a failure from that one, whose own
    /// sync would then succeed for what is lost (rule 109). The log knows of them until they are gone.
    pub fn take_deleted(&mut self, now_ms: i64) -> Option<DeletedSegments> {
        self.retired.retain(|retired| !retired.segment.is_removed());
        // The clock may have been set back.
        let latest_ms = now_ms.saturating_add(self.config.file_delete_delay_ms);
        for retired in &mut self.retired {
            retired.due_ms = retired.due_ms.min(latest_ms);
        }
        let durability = &self.durability;
        let due = self.retired.iter().take_while(|retired| {
            let is_known = || durability.has_snapshot_from(retired.end);
            retired.due_ms <= now_ms && (durability.is_durable(retired.after_change) || is_known())
        });
        let due = due.count();
        if due == 0 {
            return None;
        }
        let due = self.retired.get(..due).unwrap_or_default();
        Some(DeletedSegments {
            segments: due.iter().map(|retired| Arc::clone(&retired.segment)).collect(),
            first: due.last()?.end,
            disk: Arc::clone(&self.place.disk),
            dir: Arc::clone(&self.dir),
        })
    }
}

impl From<ReadError> for AppendError {
    fn from(error: ReadError) -> AppendError {
        AppendError::Disk(error.into_io())
    }
}
