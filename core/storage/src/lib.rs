//! The log of one partition: segments, indexes, producer state, leader epochs, retention and recovery, over a [`Disk`].

mod checkpoint;
mod cleaner;
mod epochs;
mod error;
mod journal;
mod log;
mod log_dir;
mod offline;
mod partition_metadata;
mod producers;
mod scrub;
mod segment;
mod shutdown;

pub use checkpoint::{CheckpointError, OffsetMap, parse_offsets, render_offsets};
pub use cleaner::{
    AbortCheck, BatchCleaner, CleanError, CleanProgress, Cleaned, CleanerLimits, Cleaning, Dirt, Tombstones,
};
pub use disk::{
    DirEntry, DirLock, Disk, DiskFile, Random, RealDisk, Shortage, SimDisk, SimFaults, SpaceWait,
    WriteBuffers,
};
pub use epochs::{EpochStart, parse_epochs};
pub use journal::{
    InRound, JOURNAL_WITNESS, Journal, JournalContent, JournalEntry, JournalHead, JournalKey, JournalKind,
    JournalReader, JournalRows, Replayed, Round, Takes, has_journal, is_journal,
};
pub use log::{
    AbortedTransaction, ActiveProducer, AnnouncedCut, AppendError, Appended, BatchOutline, COUNTED_EARLY,
    CleanupPolicy, ClosingLog, CompressedCheck, CopyStep, CutTicket, DeletedSegments, EpochEnd, FirstBatch,
    Inspected, JudgedBatches, Known, Log, LogCheckpoint, LogConfig, LogCopy, LogOutline, LogPlace, LogReader,
    LogToClean, LogToCopy, MoveError, OpenError, OpenTransaction, Origin, Piece, Read, ReadError,
    RecordFault, RecoveryReport, Shutdown, StagedResumePoint, Tail, TimestampOffset, Unsynced, WholeCopy,
    full_disk_remedy,
};
pub use log::{LogToTier, PendingSegment, RemoteState, SealedSegment, TierConfig, TierMode};
pub use log_dir::{
    Arrival, Assigned, Checkpoints, DirLives, FolderKind, FoundFuture, FutureFate, LastShutdown, LogDir,
    MetaProperties, MetaPropertiesError, PartitionFolder, Switch, can_have_future, is_left_in_order,
    settle_moves,
};
pub use offline::{
    SegmentFault, SegmentReader, StoredEntry, base_offset_of, decode_offset_index, decode_time_index,
};
pub use partition_metadata::PartitionMetadata;
pub use producers::{ProducedBatch, ProducerSnapshotEntry, SnapshotError, decode_snapshot};
pub use scrub::{Check, Filling, Findings, Hole, Likeness, Repair, RepairError, RepairProgress, Unfit};
pub use segment::{OffsetEntry, TimeEntry, TransactionIndexError, decode_transactions};
