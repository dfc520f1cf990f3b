//! From what lies in a folder to a log: leftovers removed, the end found, the producers' state rebuilt.
//!
//! After a clean end the newest segment is picked up where its index ends. After any other, every segment from the
//! recovery point on is read, the first one from its resume point if it has one: the first batch that is not sound ends
//! the log, whatever lies behind it.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use model::{LeaderEpoch, Offset, Uuid};
use planted::Plant;

use super::cleaned::Gate;
use super::durability::Durability;
use super::open::{Inspected, LogCheckpoint, LogPlace, RecoveryReport};
use super::remote::RemoteRange;
use super::replay::{ProducersAt, Rebuild, Replay, drop_snapshots, drop_snapshots_above};
use super::resume::{RESUME_FILE, decode_point};
use super::{Log, LogConfig, LogReader, ReadError, Shutdown, WriteState};
use crate::epochs::{EPOCH_FILE, LeaderEpochs};
use crate::producers::Producers;
use crate::segment::{
    CLEANED, Checksums, FileKind, Progress, RecoverHow, SWAP, Scanner, Segment, SegmentFiles, Step, Swap,
    can_hold, marked_offset, parse_name,
};
use disk::{DiskFile, if_there};

/// The most files that recovery keeps open for the sync at its end.
const OPEN_FILES_MAX: usize = 64;

/// With a base offset, it names a file that marks the empty segment of [`Opening::keep_start`].
const PLACEHOLDER_MARKER: &str = "segments-missing-from-";

/// Removes segments from the end of a log, newest first, each durably before the next.
pub(super) fn remove_segments(segments: &[Arc<Segment>]) -> io::Result<()> {
    segments
        .iter()
        .rev()
        .try_for_each(|segment| segment.remove_files())
}

fn missing_start(start: Offset, base: Offset) -> String {
    format!("the log start offset was {start}, but the first segment starts at offset {base}")
}

/// A folder on its way to being a log.
pub(super) struct Opening {
    place: LogPlace,
    dir: Arc<Path>,
    config: Arc<LogConfig>,
    now_ms: i64,
    report: RecoveryReport,
    segments: Vec<Arc<Segment>>,
    epochs: LeaderEpochs,
    /// Whether their file says something else.
    epochs_changed: bool,
    log_end_offset: Offset,
    /// Whether the folder has the file of a resume point.
    has_resume_point: bool,
    /// The snapshots of producers that the folder had, lowest first: listing it is the dearest part of a clean start.
    snapshots: Vec<Offset>,
    producers: ProducersAt,
    /// Up to where compaction has been, whatever the policy of now.
    pub(super) compacted_upto: Offset,
    /// Up to where clients were told that records are there.
    pub(super) committed: Offset,
    /// Where the log ended by its newest checkpoint; 0 if that is of no use.
    pub(super) checkpointed_end: Offset,
    /// Up to which size a segment is read whole in any case.
    pub(super) whole_bytes: u64,
    /// Files that were written here and are not durable.
    files: Vec<Arc<dyn DiskFile>>,
    /// Whether the directory was synced, and no file came or went since.
    are_names_synced: bool,
    /// See [`Inspected::is_synced`].
    was_synced: bool,
}

impl Opening {
    pub(super) fn new(place: LogPlace, inspected: Inspected, config: Arc<LogConfig>, now_ms: i64) -> Opening {
        let dir: Arc<Path> = Arc::from(place.dir.as_path());
        Opening {
            epochs: LeaderEpochs::empty(dir.join(EPOCH_FILE)),
            epochs_changed: false,
            place,
            dir,
            config,
            now_ms,
            report: RecoveryReport::default(),
            segments: Vec::new(),
            log_end_offset: Offset::ZERO,
            has_resume_point: false,
            snapshots: Vec::new(),
            producers: ProducersAt::default(),
            compacted_upto: Offset::ZERO,
            committed: Offset::ZERO,

            checkpointed_end: Offset::ZERO,
            whole_bytes: 0,
            files: Vec::new(),
            are_names_synced: inspected.is_synced,
            was_synced: inspected.is_synced,
        }
    }

    fn replay(&self, segments: &[Arc<Segment>]) -> Replay {
        Replay {
            disk: Arc::clone(&self.place.disk),
            dir: Arc::clone(&self.dir),
            segments: segments.to_vec(),
            taken: Vec::new(),
            window: crate::producers::dedupe_window(),
            now_ms: self.now_ms,
            expiration_ms: self.config.producer_id_expiration_ms,
        }
    }

    /// Removes what crashes have left behind, completes what compaction had decided, and lists the segments (rules 99 and 120).
    pub(super) fn tidy_folder(&mut self) -> Result<(), ReadError> {
        let disk = Arc::clone(&self.place.disk);
        let mut names = self.names()?;
        let listed = names.len();
        self.undo_swaps(&mut names)?;
        names.retain(|name| {
            let leftover = [".deleted", CLEANED, ".tmp"]
                .iter()
                .any(|ending| name.ends_with(ending));
            !leftover || disk.remove_file(&self.dir.join(name)).is_err()
        });
        self.are_names_synced &= names.len() == listed && !names.iter().any(|name| name.ends_with(SWAP));
        if let Some(mut swap) = Swap::interrupted(&disk, &self.dir, &names)? {
            swap.finish()?;
            names = self.names()?;
        }
        self.report.damaged_at = names.iter().filter_map(|name| marked_offset(name)).min();
        self.has_resume_point = names.iter().any(|name| name == RESUME_FILE);
        let found: BTreeSet<(Offset, FileKind)> = names.iter().filter_map(|name| parse_name(name)).collect();
        for &(base, kind) in &found {
            let has_log = found.contains(&(base, FileKind::Log));
            match kind {
                FileKind::Log => {
                    let has_aborted = found.contains(&(base, FileKind::TransactionIndex));
                    let segment = Segment::existing(&disk, &self.dir, base, has_aborted)?;
                    self.segments.push(Arc::new(segment));
                }
                FileKind::Snapshot => self.snapshots.push(base),
                _ if has_log => {}
                orphan => {
                    self.are_names_synced = false;
                    disk.remove_file(&SegmentFiles::new(&self.dir, base).path(orphan))?;
                }
            }
        }
        for marker in names.iter().filter(|name| name.starts_with(PLACEHOLDER_MARKER)) {
            self.remove_placeholder(marker)?;
        }
        Ok(())
    }

    /// Each start decides again whether there is to be one: the recovery point may have gone back.
    fn remove_placeholder(&mut self, marker: &str) -> io::Result<()> {
        if let [first, _, ..] = &self.segments[..]
            && first.size() == 0
            && marker == format!("{PLACEHOLDER_MARKER}{}", first.base_offset())
        {
            self.segments.remove(0).remove_files()?;
        }
        self.place.disk.remove_file(&self.dir.join(marker))?;
        self.place.disk.sync_dir(&self.dir)
    }

    /// The files in the folder.
    fn names(&self) -> io::Result<Vec<String>> {
        let entries = self.place.disk.list(&self.dir)?;
        let files = entries.into_iter().filter(|entry| !entry.is_dir);
        Ok(files.map(|entry| entry.name).collect())
    }

    /// Segments that compaction was about to put in place, and of which others were not ready yet, go. Durably before those
    /// do: without them these would look complete.
    fn undo_swaps(&self, names: &mut Vec<String>) -> io::Result<()> {
        let disk = &self.place.disk;
        let cleaned = names
            .iter()
            .filter_map(|name| parse_name(name.strip_suffix(CLEANED)?));
        let Some(first) = cleaned.map(|(base_offset, _)| base_offset).min() else {
            return Ok(());
        };
        let is_undone = |name: &mut String| {
            let swapped = name.strip_suffix(SWAP).and_then(parse_name);
            swapped.is_some_and(|(base_offset, _)| base_offset >= first)
        };
        let undone: Vec<String> = names.extract_if(.., is_undone).collect();
        if undone.is_empty() {
            return Ok(());
        }
        undone
            .iter()
            .try_for_each(|name| disk.remove_file(&self.dir.join(name)))?;
        disk.sync_dir(&self.dir)
    }

    /// Reads the epochs; where their file says nothing but the log has batches, those say it.
    pub(super) fn load_epochs(&mut self) -> Result<(), ReadError> {
        self.epochs = LeaderEpochs::load(&*self.place.disk, self.dir.join(EPOCH_FILE))?;
        if !self.epochs.entries().is_empty() {
            return Ok(());
        }
        for (leader_epoch, start_offset) in self.epochs_of_batches()? {
            self.epochs_changed |= self.epochs.note(leader_epoch, start_offset);
        }
        Ok(())
    }

    /// The epochs in their file may begin behind the log: a start that moved up is in that file with the next sync, and in the
    /// checkpoint of starts later. A log that cannot say which epoch its records are of would have to be cut as a whole.
    ///
    /// Messages of old formats with which a log begins are of no epoch, whatever the file says: a follower that has copied
    /// them could not name it, and would be told to cut them again and again.
    pub(super) fn find_first_epochs(&mut self, log_start_offset: Offset) -> Result<(), ReadError> {
        let base = self.segments.first().map(|segment| segment.base_offset());
        let start = log_start_offset.max(base.unwrap_or(Offset::ZERO));
        let known = self.epochs.entries();
        let Some(first) = known.first() else { return Ok(()) };
        let is_covered = first.start_offset <= start;
        let begins_without_epoch = self.begins_without_epoch()?;
        if is_covered && !begins_without_epoch {
            return Ok(());
        }
        let mut found = self.epochs_of_batches()?;
        if !begins_without_epoch {
            // Compaction may have removed the first batches of an epoch: the file is right about the starts that it has,
            // and the oldest epoch reaches back to the start of the log.
            found.retain(|(_, start_offset)| *start_offset <= first.start_offset);
            match found.first_mut() {
                Some((_, start_offset)) => *start_offset = start.min(*start_offset),
                None if first.start_offset < self.log_end_offset => found.push((first.leader_epoch, start)),
                None => {}
            }
        }
        let mut whole = LeaderEpochs::empty(self.dir.join(EPOCH_FILE));
        for (leader_epoch, start_offset) in found {
            whole.note(leader_epoch, start_offset);
        }
        for entry in known
            .iter()
            .filter(|it| !is_covered || it.start_offset >= self.log_end_offset)
        {
            whole.note(entry.leader_epoch, entry.start_offset);
        }
        self.epochs_changed |= whole.entries() != known;
        self.epochs = whole;
        Ok(())
    }

    fn begins_without_epoch(&self) -> Result<bool, ReadError> {
        let Some(segment) = self.segments.iter().find(|segment| segment.size() > 0) else {
            return Ok(false);
        };
        let first = Scanner::new(&*segment.log_file()?, 0, segment.size()).step()?;
        Ok(matches!(first, Step::Entry(entry) if entry.leader_epoch == LeaderEpoch::NONE))
    }

    /// Epochs, and where the first batch of each is. Epochs only rise: a segment that begins with the one that the next
    /// begins with holds no other, and need not be read.
    fn epochs_of_batches(&self) -> Result<Vec<(LeaderEpoch, Offset)>, ReadError> {
        let mut found = Vec::new();
        let (mut next_begins_with, mut known_end) = (None, self.checkpointed_end);
        for segment in self.segments.iter().rev() {
            let file = segment.log_file()?;
            let mut scanner = Scanner::new(&*file, 0, segment.size());
            let mut begun: Vec<(LeaderEpoch, Offset)> = Vec::new();
            let (mut lowest_offset, mut reached) = (segment.base_offset(), segment.base_offset());
            while let Step::Entry(mut entry) = scanner.step()? {
                if scanner.has_corrupt_offset(&entry, reached, Some(known_end))? {
                    let delta = entry.last_offset.0.saturating_sub(entry.base_offset.0);
                    (entry.base_offset, entry.last_offset) =
                        (reached, Offset(reached.0.saturating_add(delta)));
                }
                reached = entry.next_offset();
                let previous = begun.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch);
                entry.leader_epoch = scanner.plausible_epoch(&entry, previous)?;
                if let Some(header) = &entry.header {
                    // Nothing is verified yet. With the offset of a torn header, an epoch would replace all before it.
                    if entry.base_offset < lowest_offset {
                        continue;
                    }
                    // The lower of two bounds, so that one corrupt field hides no later batch.
                    let counted = Offset(lowest_offset.0.saturating_add(header.record_count.into()));
                    lowest_offset = entry.next_offset().min(counted);
                }
                if begun
                    .last()
                    .is_none_or(|(latest, _)| *latest != entry.leader_epoch)
                {
                    begun.push((entry.leader_epoch, entry.base_offset));
                }
                if next_begins_with == Some(entry.leader_epoch) {
                    break;
                }
            }
            next_begins_with = begun.first().map(|(epoch, _)| *epoch).or(next_begins_with);
            known_end = segment.base_offset();
            found.extend(begun.into_iter().rev());
        }
        found.reverse();
        Ok(found)
    }

    /// Builds the indexes of the first `count` segments anew that are missing or cannot be (rule 97). The batches stay
    /// untouched.
    fn check_indexes(&mut self, count: usize) -> Result<(), ReadError> {
        for index in 0..count {
            let Some(segment) = self.segments.get(index).cloned() else {
                break;
            };
            let disk = &self.place.disk;
            let mut sound = true;
            for (path, entry_size) in [
                (segment.files().offset_index(), 8),
                (segment.files().time_index(), 12),
            ] {
                sound &= if_there(disk.len(&path))?.is_some_and(|size| size % entry_size == 0);
            }
            let mut rebuilt = Vec::new();
            if !sound {
                rebuilt.extend(segment.rebuild_indexes(self.config.index_interval_bytes)?);
            }
            if !segment.has_sound_aborted()? {
                rebuilt.extend(self.rebuild_aborted(&segment)?);
                sound = false;
            }
            self.sync_later(rebuilt)?;
            self.report.rebuilt_indexes += usize::from(!sound);
        }
        Ok(())
    }

    /// At least one file stays, so that the last sync also covers the directory.
    fn sync_later(&mut self, files: impl IntoIterator<Item = Arc<dyn DiskFile>>) -> io::Result<()> {
        self.files.extend(files);
        let excess = self.files.len().saturating_sub(OPEN_FILES_MAX);
        self.files.drain(..excess).try_for_each(|file| file.sync_data())
    }

    fn rebuild_aborted(&self, segment: &Segment) -> Result<Option<Arc<dyn DiskFile>>, ReadError> {
        let replay = self.replay(&self.segments);
        let aborted = replay.aborted_in(segment.base_offset(), &*segment.log_file()?)?;
        Ok(segment.replace_aborted(aborted)?)
    }

    /// After a clean end.
    pub(super) fn reopen(&mut self) -> Result<(), ReadError> {
        let Some(newest) = self.segments.last().cloned() else {
            return Ok(());
        };
        let sealed = self.segments.len().saturating_sub(1);
        self.check_indexes(sealed)?;
        self.check_joins(sealed)?;
        let end = match newest.has_sound_aborted()? {
            true => newest.reopen(self.config.index_interval_bytes, self.now_ms)?,
            false => None,
        };
        // The offset of the last batch may be corrupt.
        let is_past_checkpoint =
            |end: &Offset| newest.base_offset() < self.checkpointed_end && self.checkpointed_end < *end;
        let Some(end) = end.filter(|end| !is_past_checkpoint(end)) else {
            let base = newest.base_offset();
            self.report
                .fault(|| format!("segment {base} needs recovery despite a clean shutdown"));
            return self.recover(Offset(base.0.saturating_add(1)));
        };
        self.log_end_offset = end;
        let replay = self.replay(&self.segments);
        self.producers = match self.report.rebuilt_indexes {
            0 => replay.producers_by(self.snapshots.clone(), end)?,
            // That may have come upon a damaged snapshot, and removed it.
            _ => replay.producers_at(end)?,
        };
        self.note_replay_fault();
        Ok(())
    }

    /// Looks whether the first `count` segments, which are not read, reach to the one that follows each. What is missing
    /// keeps nothing else from being served, but nothing else would tell.
    fn check_joins(&mut self, count: usize) -> Result<(), ReadError> {
        let pairs = self.segments.iter().zip(self.segments.iter().skip(1));
        for (segment, next) in pairs.take(count) {
            let (base, next) = (segment.base_offset(), next.base_offset());
            if self.may_have_gaps(next) || segment.leaps_to(next) {
                continue;
            }
            let last = Offset(next.0.saturating_sub(1));
            match segment.locate(last) {
                Ok((Some(located), _)) if located.base_offset <= last => continue,
                Ok(_) => self
                    .report
                    .missing
                    .push(format!("gap between segments {base} and {next}")),
                // Who reads there finds the same, and has the whole directory put out of use.
                Err(ReadError::Disk(error)) => return Err(error.into()),
                Err(error) => self.report.missing.push(error.to_string()),
            }
            segment.note_short();
        }
        Ok(())
    }

    /// Whether gaps before the segment at `next` are what compaction leaves.
    fn may_have_gaps(&self, next: Offset) -> bool {
        self.config.is_compacted_locally() || next <= self.compacted_upto
    }

    /// After a clean end the epochs begin where the log does: where the first segment begins later, others were before it.
    pub(super) fn check_start(&mut self) {
        let epochs = self.epochs.entries().first().map(|epoch| epoch.start_offset);
        let segments = self.segments.first().map(|segment| segment.base_offset());
        if let (Some(start), Some(base)) = (epochs, segments)
            && start < base
            && !self.may_have_gaps(base)
            && self.config.tier.is_none()
        {
            self.report.missing.push(missing_start(start, base));
        }
    }

    /// Puts an empty segment in the place of missing first ones, which makes them a gap that the scrubber repairs. With a later
    /// log start offset instead, this replica as the leader would make the others delete those records.
    pub(super) fn keep_start(&mut self, checkpoint: LogCheckpoint) -> io::Result<()> {
        let Some((epoch, first)) = self.epochs.entries().first().zip(self.segments.first()) else {
            return Ok(());
        };
        let (start, base) = (
            epoch.start_offset.max(checkpoint.log_start_offset),
            first.base_offset(),
        );
        // Compaction keeps the first base offset.
        let is_missing = start < base && self.config.tier.is_none();
        // Recovery ends the log at a gap among the segments that it reads.
        if is_missing && can_hold(start, base) && base < checkpoint.recovery_point {
            let disk = &self.place.disk;
            for path in [
                self.dir.join(format!("{PLACEHOLDER_MARKER}{start}")),
                SegmentFiles::new(&self.dir, start).log(),
            ] {
                disk.write(&path, &[])?;
                disk.sync_dir(&self.dir)?;
            }
            self.segments
                .insert(0, Arc::new(Segment::existing(disk, &self.dir, start, false)?));
            if self.may_have_gaps(base) {
                // From here on it looks like compaction, so nothing else reports it.
                self.report.missing.push(missing_start(start, base));
            }
        }
        Ok(())
    }

    /// Batches that cannot be read below what is recovered: what they said of their producers is not known.
    fn note_replay_fault(&mut self) {
        if let Some(fault) = self.producers.fault.take() {
            self.report.fault(|| fault);
        }
    }

    /// After any other end: reads every segment from the recovery point on (rules 94, 95).
    pub(super) fn recover(&mut self, recovery_point: Offset) -> Result<(), ReadError> {
        // The segment that ends at the recovery point is among them: it may have been sealed after the sync that led
        // there, and its indexes never have reached the disk.
        let holder = self
            .segments
            .partition_point(|segment| segment.base_offset() < recovery_point);
        let first = holder.saturating_sub(1);
        let Some(base) = self.segments.get(first).map(|segment| segment.base_offset()) else {
            return Ok(());
        };
        self.check_indexes(first)?;
        self.check_joins(first)?;
        let point = self.resume_point(first, recovery_point)?;
        // Rebuilding an index may also have removed a damaged snapshot.
        let is_rebuilt = self.report.rebuilt_indexes > 0;
        let is_point_removed = self.has_resume_point && point.is_none();
        if !self.are_names_synced || is_rebuilt || is_point_removed {
            self.place.disk.sync_dir(&self.dir)?;
        }
        let sound_upto = recovery_point.max(base);
        self.are_names_synced = self.snapshots.iter().all(|taken| *taken <= sound_upto);
        if !self.are_names_synced {
            drop_snapshots_above(&*self.place.disk, &self.dir, sound_upto)?;
        }
        let before = self.segments.get(..first).unwrap_or_default();
        let replay = self.replay(before);
        let (mut rebuild, mut resumed) = match point {
            Some((progress, state)) => (
                Rebuild::resumed(replay, state, progress.next_offset, sound_upto)?,
                Some(progress),
            ),
            None => {
                let snapshots = (self.are_names_synced && !is_rebuilt).then(|| self.snapshots.clone());
                (Rebuild::new(replay, snapshots, base, sound_upto)?, None)
            }
        };
        for index in first..self.segments.len() {
            let Some(segment) = self.segments.get(index).cloned() else {
                break;
            };
            let known = resumed.take().unwrap_or_else(|| segment.beginning());
            let next = self.segments.get(index + 1).map(|next| next.base_offset());
            self.log_end_offset =
                self.recover_segment(&segment, known, next, recovery_point, &mut rebuild)?;
            if self.ends_here(&segment, next, recovery_point) {
                self.drop_segments_after(index, recovery_point)?;
                break;
            }
            if let Some(next) = next {
                self.sync_later(segment.seal()?)?;
                self.sync_later([rebuild.write_snapshot(next)?])?;
                // The log goes on, but a tiered one must not be uploaded with the gap.
                if next > self.log_end_offset && !self.may_have_gaps(next) && !segment.leaps_to(next) {
                    let base = segment.base_offset();
                    self.report
                        .missing
                        .push(format!("gap between segments {base} and {next}"));
                    segment.note_short();
                }
            }
        }
        self.producers = rebuild.finish(self.log_end_offset);
        self.note_replay_fault();
        Ok(())
    }

    /// Removes the segments behind the end of the log, or sets them aside if they may hold committed records.
    fn drop_segments_after(&mut self, index: usize, recovery_point: Offset) -> io::Result<()> {
        // Without checkpoints, as after a restore, a gap that compaction left looks like one that a crash did.
        let may_be_compacted = self.config.cleanup.compact
            && self.report.truncated_bytes == 0
            && self.committed.max(recovery_point) == Offset::ZERO;
        let gone = self.segments.split_off(index + 1);
        self.report.removed_segments = gone.len();
        self.report.truncated_bytes += gone.iter().map(|segment| segment.size()).sum::<u64>();
        if self.log_end_offset < self.committed || self.report.kept_aside > 0 || may_be_compacted {
            self.report.kept_aside += gone.len();
            return gone.iter().rev().try_for_each(|segment| segment.set_aside());
        }
        remove_segments(&gone)
    }

    /// What need not be read of a segment. A point that is of no use is removed: what it speaks of may be written anew.
    fn resume_point(
        &self,
        index: usize,
        recovery_point: Offset,
    ) -> io::Result<Option<(Progress, Producers)>> {
        let Some(segment) = self.segments.get(index).filter(|_| self.has_resume_point) else {
            return Ok(None);
        };
        let path = self.dir.join(RESUME_FILE);
        let content = self.place.disk.read(&path).unwrap_or_default();
        let point = decode_point(
            &content,
            segment,
            self.now_ms,
            self.config.producer_id_expiration_ms,
        );
        let latest_epoch = self.epochs.latest().unwrap_or(LeaderEpoch::NONE);
        let point = point
            .filter(|_| segment.size() > self.whole_bytes)
            .filter(|(known, _)| known.next_offset <= recovery_point && known.leader_epoch <= latest_epoch);
        if point.is_none() {
            self.place.disk.remove_file(&path)?;
        }
        Ok(point)
    }

    /// Whether the log ends behind a recovered segment although another one follows: it was cut, or what would join
    /// them was lost. Compaction leaves gaps that are none, if not ours: but only where everything was durable, or clients
    /// had been told of it. Above that a gap is what a crash has taken, and a follower would never ask for it again.
    fn ends_here(&mut self, segment: &Segment, next: Option<Offset>, recovery_point: Offset) -> bool {
        let Some(next) = next else { return false };
        let (end, known) = (self.log_end_offset, self.committed.max(recovery_point));
        let has_gaps = next <= self.compacted_upto || self.config.cleanup.compact && next <= known;
        let joined = if has_gaps { next >= end } else { next == end } || segment.leaps_to(next);
        if !joined {
            self.report.fault(|| {
                format!(
                    "segment {next} is not contiguous with the previous segment, which ends at offset {end}"
                )
            });
        }
        self.report.truncated_bytes > 0 || !joined
    }

    fn recover_segment(
        &mut self,
        segment: &Segment,
        known: Progress,
        next: Option<Offset>,
        recovery_point: Offset,
        rebuild: &mut Rebuild,
    ) -> Result<Offset, ReadError> {
        let how = RecoverHow {
            interval: self.config.index_interval_bytes,
            now_ms: self.now_ms,
            checksums: match Plant::NoChecksums.is_planted() {
                true => Checksums::Skipped,
                false => Checksums::Verified,
            },
            committed: self.committed,

            known_end: next.or(Some(self.checkpointed_end)),
            doubted_from: Some(recovery_point),
            is_synced: self.was_synced,
        };
        // As a follower has it: a gap that is not compaction's belongs to the epoch behind it.
        let mut reached = match self.report.recovered_segments {
            0 => known.next_offset,
            _ => self.log_end_offset,
        };
        let is_compacted = self.config.cleanup.compact;
        let (epochs, epochs_changed) = (&mut self.epochs, &mut self.epochs_changed);
        let recovered = segment.recover(known, &how, |entry, file| {
            let start = if is_compacted { entry.base_offset } else { reached };
            *epochs_changed |= epochs.note(entry.leader_epoch, start);
            reached = entry.next_offset();
            rebuild.take(entry, file)
        })?;
        self.report.recovered_segments += 1;
        if recovered.is_damaged {
            self.report.damaged_at = Some(recovered.next_offset);
        }
        if let Some((bytes, fault)) = recovered.cut {
            self.report.truncated_bytes += bytes;
            self.report.kept_aside += usize::from(recovered.keeps_rest);
            self.report
                .fault(|| format!("segment {}: {fault}", segment.base_offset()));
        }
        Ok(recovered.next_offset)
    }

    /// Whether a snapshot of producers is behind the end, or was left by a clean end before the last one: below the newest,
    /// those where segments begin are enough.
    fn is_idle_snapshot(&self, taken: Offset) -> bool {
        let begins_segment = || {
            let segments = &self.segments;
            segments
                .binary_search_by_key(&taken, |segment| segment.base_offset())
                .is_ok()
        };
        let is_superseded = || Some(taken) < self.producers.snapshot_offset && !begins_segment();
        // What recovery has written anew is not durable yet.
        taken > self.log_end_offset || self.report.recovered_segments == 0 && is_superseded()
    }

    fn drop_idle_snapshots(&mut self) -> io::Result<()> {
        let is_idle = |taken| self.is_idle_snapshot(taken);
        // Only the recovery of several segments writes others than those that were there.
        if self.report.recovered_segments <= 1 && !self.snapshots.iter().copied().any(is_idle) {
            return Ok(());
        }
        drop_snapshots(&*self.place.disk, &self.dir, is_idle)?;
        self.are_names_synced = false;
        Ok(())
    }

    /// What is durable of the opened log.
    fn durability(&mut self, checkpoint: LogCheckpoint) -> Durability {
        let synced = match checkpoint.shutdown {
            Shutdown::Clean if self.report.recovered_segments == 0 => self.log_end_offset,
            _ => checkpoint.recovery_point.min(self.log_end_offset),
        };
        let end = self
            .segments
            .last()
            .map(|active| (active.base_offset(), active.size()));
        let mut durability = Durability::new(synced, end.filter(|_| synced == self.log_end_offset));
        // After an unclean end not even the names that are there are known to be durable.
        if !self.files.is_empty() || checkpoint.shutdown == Shutdown::Unclean && !self.are_names_synced {
            durability.add(std::mem::take(&mut self.files));
        }
        durability.found_snapshot(self.producers.snapshot_offset);
        if self.epochs_changed {
            durability.epochs_changed();
        }
        durability
    }

    /// Puts the log together.
    pub(super) fn finish(
        mut self,
        checkpoint: LogCheckpoint,
        topic_id: Option<Uuid>,
    ) -> Result<(Log, RecoveryReport), ReadError> {
        let disk = Arc::clone(&self.place.disk);
        let base = self
            .segments
            .first()
            .map_or(Offset::ZERO, |segment| segment.base_offset());
        let mut log_start_offset = checkpoint.log_start_offset.max(base);
        if log_start_offset > self.log_end_offset || self.segments.is_empty() {
            // All that was kept is gone, or none of it was (rule 100).
            if log_start_offset > self.log_end_offset && self.log_end_offset > base {
                let (start, end) = (log_start_offset, self.log_end_offset);
                let what = format!("the checkpointed log start offset {start} is past the log end offset");
                self.report
                    .fault(|| format!("{what}; deleted offsets {base} to {end}"));
            }
            log_start_offset = checkpoint.log_start_offset.max(self.log_end_offset);
            remove_segments(&std::mem::take(&mut self.segments))?;
            drop_snapshots_above(&*disk, &self.dir, Offset::NONE)?;
            self.producers = ProducersAt::default();
            let limits = self.config.index_limits();
            let segment = Segment::create(&disk, &self.dir, log_start_offset, limits, self.now_ms)?;
            self.segments.push(Arc::new(segment));
            (self.log_end_offset, self.are_names_synced) = (log_start_offset, false);
        }
        self.drop_idle_snapshots()?;
        self.epochs_changed |= self.epochs.recovered_end(self.log_end_offset);
        // The first local segment says nothing about where a tiered log starts.
        let remote = self
            .config
            .tier
            .filter(|_| !Plant::TierStartsLocally.is_planted());
        let earliest = remote.map_or(log_start_offset, |_| {
            checkpoint.log_start_offset.min(log_start_offset)
        });
        self.epochs_changed |= self.epochs.truncate_start(earliest);
        let durability = self.durability(checkpoint);
        let snapshot_offset = self.producers.snapshot_offset;
        let mut producers = self.producers.state;
        producers.truncate_start(log_start_offset);
        let view = LogReader {
            segments: Arc::new(self.segments),
            epochs: Arc::new(self.epochs),
            log_start_offset,
            log_end_offset: self.log_end_offset,
            remote: self.config.tier.map(|_| RemoteRange::starting_at(earliest)),
            limit: self.config.decompression_limit,
            truncations: 0,
        };
        let log = Log {
            place: self.place,
            dir: self.dir,
            topic_id,
            config: self.config,
            view,
            producers,
            snapshot_offset,
            durability,
            retired: Vec::new(),
            orphan: None,
            unfinished: None,
            reserved: None,
            deferral: super::Deferral::default(),
            gate: Gate::default(),
            state: WriteState::Sound,
        };
        Ok((log, self.report))
    }
}
