//! The log of one partition.
//!
//! One writer at a time (`&mut self`); readers beside it take a [`LogReader`]. A call on the path of an append never
//! syncs: [`Log::dirty`] hands out what is to be synced, the caller syncs it outside any lock and reports back with
//! [`Log::mark_synced`]. Time is an argument.

mod append;
mod aside;
mod cleaned;
mod config;
mod copy;
mod cut;
mod deferral;
mod durability;
mod journal;
mod mirrored;
mod open;
mod outline;
mod reader;
mod recovery;
mod remote;
mod replay;
mod resume;
mod retention;
mod scrubbed;
mod sealed;
mod truncate;
mod validate;

#[cfg(test)]
pub(crate) mod tests;

use std::io;
use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;

use model::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicPartition, Uuid};

pub use crate::epochs::EpochEnd;
pub use crate::error::{AppendError, OpenError, ReadError, RecordFault, full_disk_remedy};
pub use crate::journal::{Piece, Tail};
use crate::producers::Producers;
pub use crate::producers::{AbortedTransaction, ActiveProducer, OpenTransaction};
use crate::segment::Segment;
pub use crate::shutdown::Shutdown;
pub use append::{Appended, JudgedBatches, Origin};
use cleaned::Gate;
pub use cleaned::LogToClean;
pub(crate) use cleaned::{Exchange, Replaced};
pub use config::{CleanupPolicy, CompressedCheck, LogConfig};
pub use copy::{COUNTED_EARLY, CopyStep, LogCopy, LogToCopy, MoveError, WholeCopy};
pub use cut::{AnnouncedCut, CutTicket};
use deferral::Deferral;
use disk::{Disk, Shortage};
use durability::Durability;
pub use durability::Unsynced;
pub use open::{Inspected, Known, LogCheckpoint, LogPlace, RecoveryReport};
pub use outline::{BatchOutline, LogOutline};
pub use reader::{FirstBatch, LogReader, Read, TimestampOffset};
pub use remote::{LogToTier, PendingSegment, RemoteState, TierConfig, TierMode};
pub use resume::StagedResumePoint;
pub use retention::DeletedSegments;
use retention::Retired;
pub use sealed::SealedSegment;
use truncate::Unfinished;

/// The log of one partition; see the module.
#[derive(Debug)]
pub struct Log {
    place: LogPlace,
    dir: Arc<Path>,
    topic_id: Option<Uuid>,
    config: Arc<LogConfig>,
    /// What readers see; the last segment is the active one.
    view: LogReader,
    producers: Producers,
    /// The offset of the newest producer snapshot.
    snapshot_offset: Option<Offset>,
    durability: Durability,
    deferral: Deferral,
    retired: Vec<Retired>,
    /// A segment whose files may be there but which is no part of the log.
    orphan: Option<Offset>,
    /// A cut that lacked something on the way.
    unfinished: Option<Unfinished>,
    /// The segment for which room was reserved, or that was tried.
    reserved: Option<Offset>,
    gate: Gate,
    state: WriteState,
}

/// Whether the log can be written to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriteState {
    Sound,
    /// A failed append may have left bytes behind the end: they go before the next one (rule 112).
    Torn,
    /// No more (rule 109).
    Offline,
}

/// A log is read as its reader of now is.
impl Deref for Log {
    type Target = LogReader;

    fn deref(&self) -> &LogReader {
        &self.view
    }
}

impl Log {
    /// The partition.
    pub fn topic_partition(&self) -> &TopicPartition {
        &self.place.topic_partition
    }

    /// The folder.
    pub fn dir(&self) -> &Path {
        &self.place.dir
    }

    /// The disk the folder lies on.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.place.disk
    }

    /// The id in `partition.metadata`; `None` in a folder that has none.
    pub fn topic_id(&self) -> Option<Uuid> {
        self.topic_id
    }

    /// The configuration.
    pub fn config(&self) -> &Arc<LogConfig> {
        &self.config
    }

    /// Another configuration from now on.
    pub fn set_config(&mut self, config: Arc<LogConfig>) {
        self.view.limit = config.decompression_limit;
        let generation = |config: &LogConfig| config.tier.map(|tier| tier.generation);
        let is_other_tier = generation(&config) != generation(&self.config);
        self.config = config;
        if is_other_tier {
            self.reset_remote();
        }
    }

    /// The log as it is now, to read without holding it.
    pub fn reader(&self) -> LogReader {
        self.view.clone()
    }

    /// The offset up to which everything is durable, here or in a journal; never above the end. After an unclean end what
    /// recovery has found counts only once it is synced.
    pub fn synced_offset(&self) -> Offset {
        self.durability.synced_offset().min(self.view.log_end_offset)
    }

    /// The offset up to which everything is durable in the log's own files: what a recovery point may say.
    pub fn flushed_offset(&self) -> Offset {
        self.before_cut(self.durability.recovery_point().min(self.view.log_end_offset))
    }

    /// What the checkpoint of log starts may say.
    pub fn start_to_note(&self) -> Offset {
        self.before_cut(self.view.earliest_offset())
    }

    /// An offset, or the limit of an announced or unfinished truncation if that is lower. No checkpoint may say more.
    pub fn before_cut(&self, offset: Offset) -> Offset {
        let limit = self.unfinished.as_ref().and_then(Unfinished::checkpoint_limit);
        self.durability
            .before_cut(limit.map_or(offset, |limit| offset.min(limit)))
    }

    /// The offset below which every transaction has ended, by markers below the high watermark (rule 37).
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let unstable = self.producers.first_unstable_offset(high_watermark);
        unstable
            .map_or(high_watermark, |offset| offset.min(high_watermark))
            .max(self.view.log_start_offset)
    }

    /// Tells the log how far its records are replicated, so that ended transactions can be forgotten.
    pub fn high_watermark_moved(&mut self, high_watermark: Offset) {
        self.producers.replicated(high_watermark);
    }

    /// Begins a leader epoch at the log's end, before anything is appended in it. It is durable before anything in it counts
    /// as durable (rule 40). An epoch that is not above the newest changes nothing.
    pub fn begin_epoch(&mut self, leader_epoch: LeaderEpoch) {
        self.note_epochs(&[(leader_epoch, self.view.log_end_offset)]);
    }

    /// The number of segments.
    pub fn segment_count(&self) -> usize {
        self.view.segments.len()
    }

    /// What the producers known here have done.
    pub fn active_producers(&self) -> Vec<ActiveProducer> {
        self.producers.active()
    }

    /// The transactions that are open here, oldest first.
    pub fn open_transactions(&self) -> Vec<OpenTransaction> {
        self.producers.open_transactions()
    }

    /// That of one producer.
    pub fn open_transaction(&self, producer_id: ProducerId) -> Option<OpenTransaction> {
        self.producers.open_transaction(producer_id)
    }

    /// Whether a producer has a transaction open here, in this epoch.
    pub fn is_in_transaction(&self, producer_id: ProducerId, epoch: ProducerEpoch) -> bool {
        self.producers.is_in_transaction(producer_id, epoch)
    }

    /// The newest epoch of a producer; `None` where nothing is known of it.
    pub fn producer_epoch(&self, producer_id: ProducerId) -> Option<ProducerEpoch> {
        self.producers.epoch(producer_id)
    }

    /// Whether the sequence number that a producer continues with is known. A marker tells none, if the batches before it may
    /// have been deleted (rule 25).
    pub fn knows_sequence(&self, producer_id: ProducerId) -> bool {
        self.producers.oldest_offset(producer_id).is_some()
            || self.view.earliest_offset() == Offset::ZERO && self.producers.epoch(producer_id).is_some()
    }

    /// Where the oldest of a producer's last five batches ends.
    pub fn oldest_producer_offset(&self, producer_id: ProducerId) -> Option<Offset> {
        self.producers.oldest_offset(producer_id)
    }

    /// The epoch of the coordinator that wrote a producer's last marker; `None` where none is known.
    pub fn coordinator_epoch(&self, producer_id: ProducerId) -> Option<i32> {
        self.producers.coordinator_epoch(producer_id)
    }

    /// Forgets producers that were idle too long (rule 31).
    pub fn expire_producers(&mut self, now_ms: i64) {
        self.producers
            .expire(now_ms, self.config.producer_id_expiration_ms);
    }

    /// Whether the log takes no more writes, since a failure of its disk.
    pub fn is_offline(&self) -> bool {
        self.state == WriteState::Offline
    }

    /// A sync failed, or the directory as a whole: no more appends; what is there can still be read (rule 109).
    pub fn set_offline(&mut self) {
        self.state = WriteState::Offline;
    }

    /// Takes the log offline. The returned error is never a [`Shortage`]: the caller must fail the directory, not retry.
    fn fail(&mut self, error: io::Error) -> io::Error {
        self.set_offline();
        match Shortage::behind(&error) {
            Some(_) => io::Error::other(error),
            None => error,
        }
    }

    /// A clean end: everything durable, indexes trimmed, a producer snapshot at the end (rule 30).
    pub fn close(self) -> io::Result<()> {
        let closing = self.begin_close()?;
        closing.sync()?;
        closing.finish()
    }

    /// The same in steps, so that one sync can serve many logs.
    pub fn begin_close(mut self) -> io::Result<ClosingLog> {
        if self.state == WriteState::Offline {
            return Err(io::Error::other("the log is offline after a disk failure"));
        }
        self.end_cleaning()?;
        self.gate.shut_for_good();
        self.clear_leftovers()?;
        self.release_room()?;
        self.take_resume_point_now();
        let files = self.active().seal()?;
        self.durability.add(files);
        self.take_snapshot();
        let unsynced = self.unsynced();
        unsynced.write()?;
        Ok(ClosingLog { log: self, unsynced })
    }

    fn active(&self) -> Arc<Segment> {
        let last = self.view.segments.last();
        Arc::clone(last.expect("a log always has its active segment"))
    }

    /// Removes what a failed append, roll or cut may have left behind (rule 112).
    fn clear_leftovers(&mut self) -> io::Result<()> {
        self.finish_cut()?;
        self.remove_orphan()?;
        self.abandon_leap()?;
        if self.state == WriteState::Torn {
            let active = self.active();
            match active.write_deferred() {
                // They stay deferred, so unlike the sync below this can be retried.
                Err(error) if Shortage::behind(&error).is_some() => return Err(error),
                written => written
                    .and_then(|()| active.cut_to_size())
                    .map_err(|error| self.fail(error))?,
            }
            self.state = WriteState::Sound;
        }
        Ok(())
    }
}

/// Each removal of a segment takes a sync. Retention finds the others again after the next start, as it does after a crash.
const REMOVED_AT_CLOSE_MAX: usize = 32;

/// A log that is written to the end and not durable yet.
#[derive(Debug)]
pub struct ClosingLog {
    log: Log,
    unsynced: Unsynced,
}

impl ClosingLog {
    /// Makes it durable by itself.
    pub fn sync(&self) -> io::Result<()> {
        self.unsynced.sync()
    }

    /// The rest, once it is durable: files that are not needed any more go.
    pub fn finish(mut self) -> io::Result<()> {
        self.log.mark_synced(&self.unsynced);
        if self.log.dirty().is_some() {
            let what = "not enough disk space for the log's index and checkpoint files";
            return Err(io::Error::new(io::ErrorKind::StorageFull, what));
        }
        if let Some(point) = self.log.staged_resume_point() {
            point.put_in_place()?;
        }
        let Some(mut deleted) = self.log.take_deleted(i64::MAX) else {
            return Ok(());
        };
        (0..REMOVED_AT_CLOSE_MAX).try_for_each(|_| deleted.remove_oldest().map(drop))
    }
}
