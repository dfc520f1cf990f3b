//! The files of the metadata log: records, snapshots, and the note of how far they are durable. It knows nothing of who
//! leads.

use std::path::PathBuf;
use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use metadata::Image;
use metadata::batch::ControlRecord;
use metadata::snapshot::{self, SnapshotFrame, SnapshotId};
use model::{LeaderEpoch, Offset};
use storage::{Disk, FirstBatch, Log, Origin, SegmentReader, Shortage};
use wire::records::{BatchError, Entry, batches, entries};

use crate::error::{LogError, log_disk};
use crate::raft::{LogPoint, LogView};
use crate::snapshots::{self, Outcome, SnapshotJob};
use crate::{QuorumConfig, open, reserve, synced};

/// How often the durable end is noted, at most.
const NOTE_SYNCED_EVERY_MS: i64 = 1_000;

/// When a snapshot is tried again that found no room, or no descriptor.
const SNAPSHOT_AGAIN_AFTER_MS: i64 = 60_000;

/// See the module. Dropped without [`Store::close`] it is as after a crash, which every start can deal with.
#[derive(Debug)]
pub(crate) struct Store {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    pub(crate) log: Log,
    pub(crate) config: QuorumConfig,
    /// The snapshots that are kept, oldest first.
    pub(crate) snapshots: Vec<SnapshotId>,
    pub(crate) latest_snapshot: Option<SnapshotId>,
    pub(crate) latest_snapshot_ms: i64,
    pub(crate) bytes_since_snapshot: u64,
    /// A snapshot that another thread writes.
    writing: Option<Outcome>,
    /// After one that found no room.
    snapshot_not_before_ms: i64,
    /// Whether a snapshot came since the retention looked at them.
    is_retention_due: bool,
    /// Where a decision begins that was refused half-way and is still to be removed, and when that was.
    left_over: Option<(Offset, i64)>,
    noted_synced: Offset,
    noted_at_ms: i64,
}

/// What the files hold when they are opened.
pub(crate) struct Contents {
    pub(crate) log: Log,
    pub(crate) snapshots: Vec<SnapshotId>,
    pub(crate) latest_snapshot: Option<SnapshotId>,
    pub(crate) latest_snapshot_ms: i64,
    pub(crate) bytes_since_snapshot: u64,
}

impl Store {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        config: QuorumConfig,
        contents: Contents,
        now_ms: i64,
    ) -> Store {
        Store {
            disk,
            dir,
            log: contents.log,
            config,
            snapshots: contents.snapshots,
            latest_snapshot: contents.latest_snapshot,
            latest_snapshot_ms: contents.latest_snapshot_ms,
            bytes_since_snapshot: contents.bytes_since_snapshot,
            writing: None,
            snapshot_not_before_ms: i64::MIN,
            is_retention_due: false,
            left_over: None,
            noted_synced: Offset::ZERO,
            noted_at_ms: now_ms,
        }
    }

    /// The offset that the next record gets.
    pub(crate) fn next_offset(&self) -> Offset {
        let end = self.log.log_end_offset();
        self.left_over.map_or(end, |(start, _)| start.min(end))
    }

    pub(crate) fn append(&mut self, batch: &Bytes, epoch: LeaderEpoch, now_ms: i64) -> Result<(), LogError> {
        self.log.append_as_leader(batch, Origin::Raft, epoch, now_ms)?;
        self.bytes_since_snapshot += batch.len() as u64;
        Ok(())
    }

    /// Appends what the leader sent.
    pub(crate) fn append_fetched(&mut self, batches: &Bytes, now_ms: i64) -> Result<(), LogError> {
        // A log takes messages of old formats, and the next start would not get past one here.
        if let Some(old) = entries(batches).map_while(Result::ok).find(|it| it.magic() < 2) {
            return Err(storage::AppendError::Corrupt(BatchError::Magic(old.magic())).into());
        }
        self.clear_left_over()?;
        self.log.append_as_follower(batches, now_ms)?;
        self.bytes_since_snapshot += batches.len() as u64;
        Ok(())
    }

    /// Makes everything durable. Without a descriptor for the folder nothing is, and no file has failed: it may be tried
    /// again.
    pub(crate) fn sync(&mut self) -> Result<(), LogError> {
        if self.log.is_offline() {
            return Err(storage::AppendError::Offline.into());
        }
        self.clear_left_over()?;
        if let Some(unsynced) = self.log.dirty() {
            if let Err(error) = unsynced.sync() {
                if Shortage::behind(&error) != Some(Shortage::Descriptors) {
                    self.log.set_offline();
                }
                return Err(log_disk(&self.dir)(error));
            }
            self.log.mark_synced(&unsynced);
        }
        Ok(())
    }

    /// Cuts what the leader does not have, durably. The note of what is durable goes first, or the next start would miss
    /// what was cut.
    pub(crate) fn truncate(&mut self, end: Offset, now_ms: i64) -> Result<(), LogError> {
        self.clear_left_over()?;
        // A batch that holds `end` goes whole.
        let read = self
            .log
            .read(end, 1, self.log.log_end_offset(), FirstBatch::Whole);
        let bytes = read.ok().and_then(|read| read.records.to_bytes().ok());
        let first = bytes.and_then(|bytes| Some(batches(&bytes).next()?.ok()?.header().base_offset));
        self.note_at_most(first.map_or(end, |first| first.min(end)))?;
        Ok(self.log.truncate_alone(end, now_ms)?)
    }

    /// The log is about to end there. That may be beyond what is durable yet: at a fetched snapshot, or in unsynced records.
    fn note_at_most(&mut self, end: Offset) -> Result<(), LogError> {
        let end = end.min(self.log.synced_offset());
        if end < self.noted_synced || self.noted_synced == Offset::ZERO {
            synced::write(&*self.disk, &self.dir, end)?;
            self.noted_synced = end;
        }
        Ok(())
    }

    /// Some batches from an offset on, whole ones.
    pub(crate) fn read(&self, from: Offset, max_bytes: usize, upto: Offset) -> Result<Bytes, LogError> {
        let read = self.log.read(from, max_bytes, upto, FirstBatch::Whole)?;
        read.records.to_bytes().map_err(log_disk(&self.dir))
    }

    /// A part of a snapshot's file, and the size of the whole; `None` if it is not there any more.
    pub(crate) fn read_snapshot(
        &self,
        id: SnapshotId,
        position: u64,
        max_bytes: usize,
    ) -> Option<(u64, Bytes)> {
        let file = self.disk.open_read(&self.dir.join(id.file_name())).ok()?;
        let size = file.len().ok()?;
        let length =
            usize::try_from(size.checked_sub(position)?).map_or(max_bytes, |left| left.min(max_bytes));
        let mut bytes = vec![0; length];
        file.read_exact_at(&mut bytes, position).ok()?;
        Some((size, bytes.into()))
    }

    /// Takes a snapshot that was fetched whole: the log begins behind it. May be called again after a shortage.
    pub(crate) fn restore(
        &mut self,
        id: SnapshotId,
        now_ms: i64,
    ) -> Result<(Image, SnapshotFrame), LogError> {
        let unfinished = snapshots::unfinished(&self.dir, id);
        let is_named = !self.disk.exists(&unfinished).map_err(log_disk(&unfinished))?;
        let path = match is_named {
            true => self.dir.join(id.file_name()),
            false => unfinished,
        };
        let failed = log_disk(&path);
        let bytes = Bytes::from(self.disk.read(&path).map_err(&failed)?);
        let read = snapshot::read_image(&bytes, id);
        let (image, frame) = read.map_err(|error| failed(std::io::Error::other(error)))?;
        // A log that has strayed may be longer than the snapshot that takes its place.
        self.note_at_most(id.end_offset)?;
        match is_named {
            true => self.disk.sync_dir(&self.dir).map_err(&failed)?,
            false => snapshots::finish(&*self.disk, &self.dir, id)?,
        }
        // From here on a start takes the snapshot, and begins the log behind it.
        self.latest_snapshot = Some(id);
        self.latest_snapshot_ms = now_ms;
        self.bytes_since_snapshot = 0;
        let begun = self.log.begin_alone(id.end_offset, now_ms);
        begun.map_err(log_disk(&self.dir))?;
        // The log cannot be continued from them any more.
        for older in self.snapshots.iter().filter(|older| **older != id) {
            let path = self.dir.join(older.file_name());
            self.disk.remove_file_if_there(&path).map_err(log_disk(&path))?;
        }
        self.snapshots = vec![id];
        Ok((image, frame))
    }

    /// Upkeep: what newer snapshots made superfluous goes, and a snapshot may be due. `quorum` says what one that ends at an
    /// offset has to tell of the quorum.
    pub(crate) fn maintain(
        &mut self,
        committed: &Image,
        quorum: impl FnOnce(Offset) -> Vec<ControlRecord>,
        now_ms: i64,
    ) -> Result<Option<SnapshotJob>, LogError> {
        self.take_written_snapshot(now_ms)?;
        if self.is_retention_due {
            self.retain(now_ms)?;
            self.is_retention_due = false;
        }
        if let Some(deleted) = self.log.take_deleted(now_ms) {
            deleted.remove().map_err(log_disk(&self.dir))?;
        }
        if now_ms.saturating_sub(self.noted_at_ms) >= NOTE_SYNCED_EVERY_MS {
            self.note_synced(now_ms)?;
            reserve::keep(&*self.disk, &self.dir).map_err(log_disk(&self.dir))?;
        }
        Ok(self.due_snapshot(committed, quorum, now_ms))
    }

    /// A clean end: the next start has nothing to cut off.
    pub(crate) fn close(mut self, now_ms: i64) -> Result<(), LogError> {
        self.sync()?;
        match self.note_synced(now_ms) {
            // The note of last time still holds.
            Err(error) if error.shortage().is_some() => {}
            result => result?,
        }
        self.log.close().map_err(log_disk(&self.dir))
    }

    /// Removes the first batches of a decision whose last ones found no room, or no descriptor: now, or before anything else
    /// is done.
    pub(crate) fn take_back(&mut self, start: Offset, now_ms: i64) -> Result<(), LogError> {
        if self.left_over.is_some() || self.log.log_end_offset() > start {
            self.left_over = Some((start, now_ms));
            self.log.take_back(start, now_ms)?;
            self.left_over = None;
        }
        Ok(())
    }

    pub(crate) fn clear_left_over(&mut self) -> Result<(), LogError> {
        match self.left_over {
            Some((start, now_ms)) => self.take_back(start, now_ms),
            None => Ok(()),
        }
    }

    /// Notes how far the log is durable, where that is further than was noted.
    pub(crate) fn note_synced(&mut self, now_ms: i64) -> Result<(), LogError> {
        self.noted_at_ms = now_ms;
        let synced = self.log.synced_offset();
        if synced > self.noted_synced {
            synced::write(&*self.disk, &self.dir, synced)?;
            self.noted_synced = synced;
        }
        Ok(())
    }

    fn due_snapshot(
        &mut self,
        committed: &Image,
        quorum: impl FnOnce(Offset) -> Vec<ControlRecord>,
        now_ms: i64,
    ) -> Option<SnapshotJob> {
        let id = SnapshotId::at(committed.position);
        let by_size = self.bytes_since_snapshot >= self.config.bytes_between_snapshots;
        let interval_ms = self.config.snapshot_interval_ms;
        let by_time = interval_ms > 0
            && self.bytes_since_snapshot > 0
            && now_ms.saturating_sub(self.latest_snapshot_ms) >= interval_ms;
        let waits = self.writing.is_some() || now_ms < self.snapshot_not_before_ms;
        if waits || Some(id) <= self.latest_snapshot || !(by_size || by_time) {
            return None;
        }
        let outcome = Outcome::default();
        self.writing = Some(outcome.clone());
        self.bytes_since_snapshot = 0;
        self.latest_snapshot_ms = now_ms;
        Some(SnapshotJob {
            disk: self.disk.clone(),
            dir: self.dir.clone(),
            image: committed.clone(),
            quorum: quorum(id.end_offset),
            now_ms,
            outcome,
        })
    }

    fn take_written_snapshot(&mut self, now_ms: i64) -> Result<(), LogError> {
        let Some(outcome) = &self.writing else {
            return Ok(());
        };
        let Some(result) = outcome.lock().unwrap_or_else(PoisonError::into_inner).take() else {
            return Ok(());
        };
        self.writing = None;
        let id = match result {
            Err(error) if error.shortage().is_some() => {
                self.bytes_since_snapshot = self.config.bytes_between_snapshots;
                self.snapshot_not_before_ms = now_ms.saturating_add(SNAPSHOT_AGAIN_AFTER_MS);
                return Err(error);
            }
            result => result?,
        };
        if Some(id) < self.latest_snapshot {
            // A newer one was fetched meanwhile, and the log goes on from that alone.
            let path = self.dir.join(id.file_name());
            return self.disk.remove_file_if_there(&path).map_err(log_disk(&path));
        }
        self.latest_snapshot = Some(id);
        self.snapshots.push(id);
        self.is_retention_due = true;
        self.note_synced(now_ms)
    }

    /// Removes the oldest snapshots past the retention, never the newest, then what the log held only for them.
    fn retain(&mut self, now_ms: i64) -> Result<(), LogError> {
        while let [oldest, next, ..] = self.snapshots.as_slice() {
            let path = self.dir.join(oldest.file_name());
            let is_first = oldest.end_offset == Offset::ZERO;
            let is_old = self.config.retention_ms.is_some_and(|kept_ms| {
                self.written_ms(*next)
                    .is_some_and(|written_ms| now_ms.saturating_sub(written_ms) > kept_ms)
            });
            let is_too_much = self.config.retention_bytes.is_some_and(|most| {
                self.log.size() + open::snapshot_bytes(&*self.disk, &self.dir, &self.snapshots) > most
            });
            if !(is_first || is_old || is_too_much) {
                break;
            }
            self.disk.remove_file_if_there(&path).map_err(log_disk(&path))?;
            self.snapshots.remove(0);
        }
        self.disk.sync_dir(&self.dir).map_err(log_disk(&self.dir))?;
        if let Some(oldest) = self.snapshots.first() {
            self.log.set_log_start_offset(oldest.end_offset);
            let end = self.log.log_end_offset();
            let deleted = self.log.delete_old_segments(now_ms, end);
            deleted.map_err(log_disk(&self.dir))?;
        }
        Ok(())
    }

    /// When the last record of a snapshot was written: its first batch says that, and the rest is not read.
    fn written_ms(&self, id: SnapshotId) -> Option<i64> {
        let mut reader = SegmentReader::open(&*self.disk, &self.dir.join(id.file_name())).ok()?;
        match reader.next_sound().ok()??.entry {
            Entry::Batch(first) => metadata::snapshot::last_contained_timestamp_ms(first.bytes()),
            Entry::Message(_) => None,
        }
    }
}

impl LogView for Store {
    fn start(&self) -> LogPoint {
        let oldest = self.snapshots.first().copied().unwrap_or_default();
        LogPoint {
            epoch: oldest.epoch,
            offset: oldest.end_offset,
        }
    }

    fn end(&self) -> LogPoint {
        let offset = self.next_offset();
        let last = offset.checked_add(-1).and_then(|last| self.log.epoch_of(last));
        match last {
            Some(epoch) if offset > self.start().offset => LogPoint { epoch, offset },
            _ => self.start(),
        }
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> LogPoint {
        let start = self.start();
        let end = self.log.end_offset_for_epoch(epoch);
        match end.filter(|end| end.end_offset > start.offset) {
            Some(end) => LogPoint {
                epoch: end.leader_epoch,
                offset: end.end_offset,
            },
            None => start,
        }
    }

    fn latest_snapshot(&self) -> Option<LogPoint> {
        let latest = self.latest_snapshot.filter(|id| id.end_offset > Offset::ZERO)?;
        Some(LogPoint {
            epoch: latest.epoch,
            offset: latest.end_offset,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use metadata::batch::BatchWriter;
    use metadata::{LogPosition, MetadataRecord, RecordVersions};
    use model::{CLUSTER_METADATA, TopicPartition, Uuid};
    use storage::{LogPlace, SimDisk};
    use wire::internal::metadata_log::NoOpRecord;

    use super::*;

    /// Two batches of three records, durable and noted so.
    fn store() -> Store {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
        let (dir, config) = (
            Path::new("/data").join(crate::format::folder()),
            QuorumConfig::default(),
        );
        disk.create_dir_all(Path::new("/data")).unwrap();
        let place = LogPlace {
            disk: disk.clone(),
            dir: dir.clone(),
            topic_partition: TopicPartition::new(CLUSTER_METADATA, 0),
        };
        let contents = Contents {
            log: Log::create(place, Uuid::METADATA_TOPIC, Arc::new(config.log_config()), 0).unwrap(),
            snapshots: Vec::new(),
            latest_snapshot: None,
            latest_snapshot_ms: 0,
            bytes_since_snapshot: 0,
        };
        let mut store = Store::new(disk, dir, config, contents, 0);
        let mut writer = BatchWriter::new(Offset::ZERO, LeaderEpoch(1), 0);
        let records = vec![MetadataRecord::from(NoOpRecord); 3];
        for _ in 0..2 {
            let batches = writer.records(&records, RecordVersions::at(30), 1 << 20).unwrap();
            store.append(&batches[0], LeaderEpoch(1), 0).unwrap();
        }
        store.sync().unwrap();
        store.note_synced(0).unwrap();
        assert_eq!(noted(&store), Offset(6));
        store
    }

    fn noted(store: &Store) -> Offset {
        synced::read(&*store.disk, &store.dir).unwrap()
    }

    #[test]
    fn a_cut_within_a_batch_leaves_no_more_noted_than_there_is() {
        let mut store = store();
        store.truncate(Offset(4), 0).unwrap();
        assert_eq!((store.next_offset(), noted(&store)), (Offset(3), Offset(3)));
    }

    // Found by the simulator: a power failure before the snapshot was durable left a controller that refused to start.
    #[test]
    fn the_first_note_after_a_start_is_not_above_what_is_durable() {
        let mut store = store();
        store.noted_synced = Offset::ZERO;
        store.note_at_most(Offset(35)).unwrap();
        assert_eq!(noted(&store), Offset(6));
    }

    #[test]
    fn a_snapshot_that_ends_before_a_log_that_has_strayed_leaves_no_more_noted_than_there_is() {
        let mut store = store();
        let image = Image {
            position: LogPosition {
                offset: Offset(1),
                epoch: LeaderEpoch(2),
                timestamp_ms: 0,
            },
            ..Image::default()
        };
        let id = SnapshotId::at(image.position);
        let written = snapshots::write(&*store.disk, &store.dir, id, &mut |out| {
            snapshot::write_image(&image, Vec::new(), 0, out)
        });
        written.unwrap();
        store.restore(id, 0).unwrap();
        assert_eq!((store.next_offset(), noted(&store)), (Offset(2), Offset(2)));
    }
}
