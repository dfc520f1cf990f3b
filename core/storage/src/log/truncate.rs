//! Cutting a log at its end (rules 32, 70, 73). Rare, and done on no network thread: everything is synced on the way,
//! newest first, so that a crash in the middle leaves a shorter log and never one with a hole. A restart at the log end offset
//! goes oldest first instead, and keeps that offset.
//!
//! Where room or descriptors are lacking on the way, the rest is done before anything is appended.

use std::io;
use std::sync::Arc;

use model::Offset;
use planted::Plant;

use super::recovery::remove_segments;
use super::remote::{RemoteRange, RemoteState};
use super::replay::{Rebuild, Replay, drop_snapshots, drop_snapshots_above};
use super::{Log, ReadError};
use crate::epochs::LeaderEpochs;
use crate::producers::{Producers, encode_snapshot};
use crate::segment::{Checksums, RecoverHow, Segment, SegmentFiles};
use disk::Shortage;

/// A cut that has begun.
#[derive(Clone, Debug)]
pub(super) struct Unfinished {
    rest: Rest,
    now_ms: i64,
}

/// What is still to be done.
#[derive(Clone, Debug)]
enum Rest {
    /// These segments go, and what the last that stays has from a position on.
    End { newer: Vec<Arc<Segment>>, position: u64 },
    /// Everything goes; the log starts again at an offset.
    Everything {
        state: Arc<RemoteState>,
        checkpoint_limit: Offset,
    },
}

/// Where a partial truncation leaves the log.
struct CutPoint {
    /// The number of remaining segments.
    kept: usize,
    /// The size of the last one.
    position: u64,
    end: Offset,
}

impl Unfinished {
    /// Where the log would open after a crash, if its segments may already be deleted.
    pub(super) fn checkpoint_limit(&self) -> Option<Offset> {
        match self.rest {
            Rest::End { .. } => None,
            Rest::Everything { checkpoint_limit, .. } => Some(checkpoint_limit),
        }
    }
}

impl Log {
    /// Removes everything from `offset` on, durably; see [`Log::truncate`] for who may.
    pub(crate) fn truncate_to(&mut self, offset: Offset, now_ms: i64) -> Result<(), ReadError> {
        self.end_cleaning()?;
        self.clear_leftovers()?;
        if offset < self.first_base_offset() {
            return Ok(self.truncate_fully_and_start_at(offset.max(Offset::ZERO), now_ms)?);
        }
        if offset < self.view.log_end_offset {
            self.cut_at(offset, now_ms)?;
        }
        self.cut_epochs()?;
        Ok(())
    }

    pub(super) fn first_base_offset(&self) -> Offset {
        let first = self.view.segments.first();
        first.map_or(Offset::ZERO, |segment| segment.base_offset())
    }

    /// Removes everything; the log starts again at `offset`.
    pub(super) fn truncate_fully_and_start_at(&mut self, offset: Offset, now_ms: i64) -> io::Result<()> {
        let state = RemoteState {
            log_start_offset: offset,
            offset,
            ..RemoteState::default()
        };
        self.truncate_fully_and_resume(state, now_ms)
    }

    /// Removes everything; the log starts again behind remote records.
    pub(super) fn truncate_fully_and_resume(&mut self, state: RemoteState, now_ms: i64) -> io::Result<()> {
        self.end_cleaning()?;
        let rest = Rest::Everything {
            state: Arc::new(state),
            checkpoint_limit: self.start_to_note(),
        };
        self.unfinished = Some(Unfinished { rest, now_ms });
        self.finish_cut()
    }

    /// The offset at which a truncation to `offset` takes effect: a lower one inside a batch or behind a gap.
    pub(super) fn effective_cut_offset(&self, offset: Offset) -> Result<Offset, ReadError> {
        if !(self.first_base_offset()..self.view.log_end_offset).contains(&offset) {
            return Ok(offset);
        }
        Ok(self.cut_point(offset)?.map_or(offset, |point| point.end))
    }

    fn cut_point(&self, offset: Offset) -> Result<Option<CutPoint>, ReadError> {
        let kept = self.holder(offset) + 1;
        let Some(segment) = self.view.segments.get(kept - 1) else {
            return Ok(None);
        };
        let (located, size) = segment.locate(offset)?;
        let (position, end) = match located {
            Some(batch) => (batch.position, segment.first_offset_of(&batch)?.min(offset)),
            None => (size, offset),
        };
        let reached = self.end_before(end)?;
        if reached < end {
            return self.cut_point(reached);
        }
        Ok(Some(CutPoint { kept, position, end }))
    }

    fn cut_at(&mut self, offset: Offset, now_ms: i64) -> Result<(), ReadError> {
        let Some(CutPoint { kept, position, end }) = self.cut_point(offset)? else {
            return Ok(());
        };
        let newer = Arc::make_mut(&mut self.view.segments).split_off(kept);
        self.view.log_end_offset = end;
        self.view.log_start_offset = self.view.log_start_offset.min(end);
        if let Some(remote) = &mut self.view.remote {
            (remote.start, remote.end) = (remote.start.min(end), remote.end.min(end));
        }
        self.durability.truncated(end);
        let rest = Rest::End { newer, position };
        self.unfinished = Some(Unfinished { rest, now_ms });
        Ok(self.finish_cut()?)
    }

    /// Where the batches before an offset end. A log that ended in a gap would not reach its next segment, which only
    /// compaction excuses.
    fn end_before(&self, offset: Offset) -> Result<Offset, ReadError> {
        let last = Offset(offset.0.saturating_sub(1));
        let holder = self.view.segments.get(self.holder(last));
        // The next append would take back a leap, without lowering the checkpoints.
        let is_excused =
            |it: &Segment| self.config.is_compacted_locally() && !self.can_abandon_leap(it, offset);
        let Some(segment) = holder.filter(|it| it.base_offset() <= last && !is_excused(it)) else {
            return Ok(offset);
        };
        let position = match segment.locate(last) {
            Ok((Some(batch), _)) if batch.base_offset > last => batch.position,
            Ok((None, size)) if !segment.is_short() => size,
            Err(ReadError::Disk(error)) => return Err(error.into()),
            // Damage is no gap.
            _ => return Ok(offset),
        };
        let mut reached = segment.base_offset();
        segment.scan_for(&*segment.log_file()?, 0, position, |entry| {
            reached = entry.next_offset();
            false
        })?;
        Ok(reached)
    }

    fn can_abandon_leap(&self, from: &Segment, to: Offset) -> bool {
        from.leaps_to(to) && self.view.log_start_offset <= from.base_offset()
    }

    /// Takes back a leap behind which a failed write or a crash has left nothing: the log ends where it did before.
    pub(super) fn abandon_leap(&mut self) -> io::Result<()> {
        let [.., before, active] = self.view.segments.as_slice() else {
            return Ok(());
        };
        let end = before.base_offset();
        if !self.can_abandon_leap(before, active.base_offset()) || active.size() > 0 {
            return Ok(());
        }
        let now_ms = active.created_ms();
        self.end_cleaning()?;
        match self.cut_at(end, now_ms).map_err(ReadError::into_io) {
            // A log with an unfinished truncation is not synced, so a checkpoint would free what only the journal has.
            Err(error) if self.unfinished.is_some() && self.durability.needs_journal() => {
                Err(self.fail(error))
            }
            truncated => truncated,
        }
    }

    /// Finishes a full truncation that lacked space or descriptors, and returns whether there was one.
    ///
    /// Until then the log reports its old offsets, so call this before a write that is based on them.
    pub fn finish_full_truncation(&mut self) -> io::Result<bool> {
        if self.is_offline() || !self.has_unfinished_full_truncation() {
            return Ok(false);
        }
        self.finish_cut().map(|()| true)
    }

    /// Whether the log reports offsets that a full truncation is about to remove.
    pub fn has_unfinished_full_truncation(&self) -> bool {
        let rest = self.unfinished.as_ref().map(|it| &it.rest);
        matches!(rest, Some(Rest::Everything { .. }))
    }

    /// Does what is left of a cut. A failure of the disk puts the log out of use.
    pub(super) fn finish_cut(&mut self) -> io::Result<()> {
        let Some(Unfinished { rest, now_ms }) = self.unfinished.clone() else {
            return Ok(());
        };
        let finished = match rest {
            Rest::End { newer, position } => self.remove_end(&newer, position, now_ms),
            Rest::Everything { state, .. } => self.remove_everything(&state, now_ms),
        };
        match &finished {
            Ok(()) => self.unfinished = None,
            Err(error) if Shortage::behind(error).is_some() => {}
            Err(_) => self.set_offline(),
        }
        finished
    }

    fn remove_end(&mut self, newer: &[Arc<Segment>], position: u64, now_ms: i64) -> io::Result<()> {
        self.remove_resume_points()?;
        remove_segments(newer)?;
        let segment = self.active();
        self.view.truncations += 1;
        segment.truncate(position, self.view.truncations)?;
        drop_snapshots_above(&*self.place.disk, &self.place.dir, self.view.log_end_offset)?;
        // They are gone for good before what is appended next counts as durable.
        self.durability.add(Vec::new());
        self.reindex(&segment, now_ms).map_err(ReadError::into_io)?;
        // What was handed out since the cut began names places that are gone.
        self.durability.truncated(self.view.log_end_offset);
        self.cut_epochs()
    }

    /// Removes the epochs that begin behind the end, durably before anything is appended.
    fn cut_epochs(&mut self) -> io::Result<()> {
        let mut epochs = (*self.view.epochs).clone();
        if epochs.truncate_end(self.view.log_end_offset) {
            // Nobody writes those that are gone over these.
            self.durability.truncated(self.view.log_end_offset);
            if !Plant::KeepEpochs.is_planted() {
                epochs.store(&*self.place.disk)?;
            }
            self.view.epochs = Arc::new(epochs);
        }
        Ok(())
    }

    pub(super) fn replay_at(&self, now_ms: i64) -> Replay {
        Replay {
            disk: Arc::clone(&self.place.disk),
            dir: Arc::clone(&self.dir),
            segments: self.view.segments.to_vec(),
            taken: self.durability.snapshots(),
            window: crate::producers::dedupe_window(),
            now_ms,
            expiration_ms: self.config.producer_id_expiration_ms,
        }
    }

    /// Reads the segment that is the last now: its indexes and the producers follow from what is in it.
    fn reindex(&mut self, segment: &Segment, now_ms: i64) -> Result<(), ReadError> {
        let how = RecoverHow {
            interval: self.config.index_interval_bytes,
            now_ms,
            checksums: Checksums::Skipped,
            committed: self.view.log_end_offset,
            known_end: None,
            doubted_from: None,
            is_synced: false,
        };
        let replay = self.replay_at(now_ms);
        let end = self.view.log_end_offset;
        let mut rebuild = Rebuild::new(replay, None, segment.base_offset(), end)?;
        let recovered =
            segment.recover(segment.beginning(), &how, |entry, file| rebuild.take(entry, file))?;
        if let Some((_, fault)) = recovered.cut {
            // Going on would leave a gap that nobody knows of. A start sees what the log lacks, and tells the controller.
            let (file, offset) = (segment.files().log(), recovered.next_offset);
            let what = format!(
                "{} is corrupt at offset {offset}: {fault}; check the disk, and restart",
                file.display()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, what).into());
        }
        if recovered.next_offset == end {
            segment.note_whole();
        } else {
            self.durability.gap_end = Some(end);
        }
        let producers = rebuild.finish(end);
        self.snapshot_offset = producers.snapshot_offset;
        self.producers = producers.state;
        Ok(())
    }

    fn remove_everything(&mut self, state: &RemoteState, now_ms: i64) -> io::Result<()> {
        let (disk, offset) = (Arc::clone(&self.place.disk), state.offset);
        let producers = state.decode_producers(now_ms, self.config.producer_id_expiration_ms)?;
        let keeps_end = (state.log_start_offset, self.view.log_end_offset) == (offset, offset);
        let is_in_place = keeps_end && state.epochs.is_empty();
        let snapshot_offset = (is_in_place || producers != Producers::default()).then_some(offset);
        self.durability.truncated(offset);
        self.remove_resume_points()?;
        // Those too that left the log and still have their files: the new segment may take their names.
        let retired = self.retired.iter().map(|retired| &retired.segment);
        let gone: Vec<_> = retired.chain(self.view.segments.iter()).cloned().collect();
        let mut epochs = (*self.view.epochs).clone();
        epochs.clear();
        for epoch in state.epochs.iter().filter(|it| it.start_offset < offset) {
            epochs.note(epoch.leader_epoch, epoch.start_offset);
        }
        let segment = if is_in_place {
            self.restart_in_place(&gone, &producers, &epochs, now_ms)?
        } else {
            remove_segments(&gone)?;
            drop_snapshots_above(&*disk, &self.place.dir, Offset::NONE)?;
            // Before the segment: without one, recovery drops both.
            if snapshot_offset.is_some() {
                disk.replace(&SegmentFiles::new(&self.dir, offset).snapshot(), &state.producers)?;
            }
            epochs.store(&*disk)?;
            self.create_durably(offset, now_ms)?
        };
        self.retired.clear();
        self.durability.begun_at(offset);
        *Arc::make_mut(&mut self.view.segments) = vec![Arc::new(segment)];
        self.view.epochs = Arc::new(epochs);
        self.view.log_start_offset = offset;
        self.view.log_end_offset = offset;
        let remote = RemoteRange::starting_at(state.log_start_offset.min(offset));
        self.view.remote = self.view.remote.map(|_| remote);
        self.durability.found_snapshot(snapshot_offset);
        (self.producers, self.snapshot_offset) = (producers, snapshot_offset);
        Ok(())
    }

    /// Replaces the segments with an empty one at the log end offset. That offset survives a crash at any step: a follower in
    /// the ISR may be elected next, and would otherwise assign the removed offsets again.
    fn restart_in_place(
        &self,
        gone: &[Arc<Segment>],
        producers: &Producers,
        no_epochs: &LeaderEpochs,
        now_ms: i64,
    ) -> io::Result<Segment> {
        let (disk, end) = (&*self.place.disk, self.view.log_end_offset);
        let mut below = gone.iter().filter(|it| it.base_offset() < end);
        // The newest segment holds the end offset, and the uncommitted records that make a follower repeat the restart.
        let is_newest_needed = self.view.log_start_offset < end || self.active().base_offset() < end;
        let newest = is_newest_needed.then(|| below.next_back()).flatten();
        below.try_for_each(|segment| segment.remove_files())?;
        // Recovery can rebuild both from the newest segment and the older snapshots, for as long as that segment remains.
        let snapshot = encode_snapshot(&producers.known()).map_err(io::Error::other)?;
        disk.replace(&SegmentFiles::new(&self.dir, end).snapshot(), &snapshot)?;
        no_epochs.store(disk)?;
        let segment = self.create_durably(end, now_ms)?;
        newest.map_or(Ok(()), |segment| segment.remove_files())?;
        drop_snapshots(disk, &self.dir, |taken| taken != end)?;
        Ok(segment)
    }

    fn create_durably(&self, offset: Offset, now_ms: i64) -> io::Result<Segment> {
        let disk = &self.place.disk;
        let segment = Segment::create(disk, &self.dir, offset, self.config.index_limits(), now_ms)?;
        segment.log_file()?.sync_data()?;
        disk.sync_dir(&self.dir)?;
        Ok(segment)
    }
}
