//! What the checkpoint files of a log directory say about its replicas, and the order of durable steps when a log is created,
//! deleted or closed. Kafka: `LogManager`, and `ReplicaManager.checkpointHighWatermarks`.

use std::io;
use std::sync::Arc;

use model::{BrokerEpoch, Offset, TopicPartition, Uuid};
use replication::Replica;
use storage::{Journal, Log, LogConfig, LogDir, LogPlace, OffsetMap, OpenError, StagedResumePoint};

/// A checkpoint file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checkpoint {
    /// `replication-offset-checkpoint`.
    HighWatermarks,
    /// `recovery-point-offset-checkpoint`.
    RecoveryPoints,
    /// `log-start-offset-checkpoint`.
    LogStarts,
}

impl Checkpoint {
    /// All of them.
    pub const ALL: [Checkpoint; 3] = [
        Checkpoint::HighWatermarks,
        Checkpoint::RecoveryPoints,
        Checkpoint::LogStarts,
    ];

    /// What the file may say about a replica.
    pub fn offset_of<P, F: Clone>(self, replica: &Replica<P, F>) -> Option<Offset> {
        match self {
            Checkpoint::HighWatermarks => Some(replica.high_watermark_to_note()),
            Checkpoint::RecoveryPoints => Some(replica.log().flushed_offset()),
            Checkpoint::LogStarts => {
                Some(replica.log().start_to_note()).filter(|start| *start > Offset::ZERO)
            }
        }
    }
}

/// A log directory with its open replicas.
pub trait Checkpointed {
    /// The directory.
    fn dir(&self) -> &LogDir;
    /// [`Checkpoint::offset_of`] each replica.
    fn offsets(&self, checkpoint: Checkpoint) -> OffsetMap;
    /// Whether a partition is open here.
    fn hosts(&self, partition: &TopicPartition) -> bool;

    /// Writes a file, if it would change.
    fn checkpoint(&self, checkpoint: Checkpoint) -> io::Result<()> {
        let offsets = || self.offsets(checkpoint);
        match checkpoint {
            Checkpoint::HighWatermarks => self.dir().write_high_watermarks(offsets),
            Checkpoint::RecoveryPoints => self.dir().write_recovery_points(offsets),
            Checkpoint::LogStarts => self.dir().write_log_start_offsets(offsets),
        }
    }

    /// Writes the recovery points, and then the resume points that were `staged` before this call, so that they are covered.
    fn write_recovery_points(&self, staged: Vec<StagedResumePoint>) -> io::Result<()> {
        self.checkpoint(Checkpoint::RecoveryPoints)?;
        staged.into_iter().try_for_each(StagedResumePoint::put_in_place)
    }

    /// After an unclean shutdown. Logs may end below their old offsets, which must not pass for the records that follow.
    fn checkpoint_recovered(&self) -> io::Result<()> {
        self.checkpoint(Checkpoint::RecoveryPoints)?;
        self.checkpoint(Checkpoint::HighWatermarks)
    }

    /// The files go by name, and the offsets of an earlier log would cost the next one its records after a
    /// crash. One write omits all logs that are gone.
    fn forget_offsets(&self, partition: &TopicPartition) -> io::Result<()> {
        self.dir().forget_arrival(partition);
        if !self.dir().is_in_checkpoints(partition) {
            return Ok(());
        }
        Checkpoint::ALL
            .into_iter()
            .try_for_each(|it| self.checkpoint(it))?;
        self.dir().forget_compacted(|other| self.hosts(other))
    }

    /// Creates an empty log.
    fn create_log(
        &self,
        partition: &TopicPartition,
        topic_id: Uuid,
        config: Arc<LogConfig>,
        now_ms: i64,
    ) -> Result<Log, OpenError> {
        let place = LogPlace {
            disk: self.dir().disk().clone(),
            dir: self.dir().partition_path(partition),
            topic_partition: partition.clone(),
        };
        self.forget_offsets(partition)
            .map_err(OpenError::at(self.dir().path()))?;
        self.dir().note_file_system_of(&place.dir);
        let mut log = Log::create(place, topic_id, config, now_ms)?;
        log.close_file();
        Ok(log)
    }

    /// The first step of a clean shutdown, while the logs are open and nothing syncs them any more.
    fn begin_close(&self) -> io::Result<Closing> {
        self.checkpoint(Checkpoint::HighWatermarks)?;
        self.checkpoint(Checkpoint::LogStarts).map(Closing)
    }
}

/// A directory whose logs are being closed.
#[derive(Debug)]
pub struct Closing(());

impl Closing {
    /// The logs are closed at these offsets, so nothing needs the journal. Marks the shutdown as clean.
    pub fn finish(self, dir: &LogDir, ends: OffsetMap, epoch: BrokerEpoch) -> io::Result<()> {
        dir.write_recovery_points(|| ends)?;
        Journal::remove(&**dir.disk(), dir.path())?;
        dir.mark_clean_shutdown(epoch)
    }
}

/// Makes the deletion of renamed logs durable. The names go first: without its records in the journal, what a crash leaves must
/// not pass for a log. The records go in any case, or they would be replayed into the next log of the same partition.
pub fn finish_deletion(dir: &LogDir, void_in_journal: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let renamed = dir.sync_names();
    void_in_journal().and(renamed)
}
