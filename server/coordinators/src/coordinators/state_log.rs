//! A partition of `__consumer_offsets` as its coordinator sees it: a log to append to and to replay.

use std::io;
use std::sync::Arc;

use broker_replicas::HostedPartition;
use bytes::Bytes;
use coordinator::WriteError;
use model::Offset;
use node::shard::{ShardLog, write_error};
use replication::ProduceOutcome;
use storage::Origin;

/// What becomes of an append, told once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// The high watermark has passed it.
    Committed,
    /// This broker does not lead the partition any more, or its disk has failed.
    Lost,
}

/// The log. Implemented by the hosted partition; a test has one of its own.
pub(super) trait StateLog: ShardLog + Send + Sync {
    /// Appends one batch. `then` is called when its fate is known: at once on this thread, or on another.
    fn append(
        self: Arc<Self>,
        batch: &Bytes,
        wall_ms: i64,
        then: Box<dyn FnOnce(Fate) + Send>,
    ) -> Result<Offset, WriteError>;

    /// Calls `then` when the fate of everything below `end` is known: at once on this thread, or on another.
    fn await_commit(&self, end: Offset, then: Box<dyn FnOnce(Fate) + Send>);

    /// Everything below is committed; zero once this broker no longer leads.
    fn high_watermark(&self) -> Offset;
}

/// The log of a hosted partition.
pub(super) struct PartitionLog(pub(super) Arc<HostedPartition>);

impl StateLog for PartitionLog {
    fn append(
        self: Arc<Self>,
        batch: &Bytes,
        wall_ms: i64,
        then: Box<dyn FnOnce(Fate) + Send>,
    ) -> Result<Offset, WriteError> {
        let on_commit = move |outcome| then(fate(outcome));
        let accepted = self
            .0
            .append_internal(batch, Origin::Coordinator, wall_ms, on_commit);
        accepted
            .map(|accepted| accepted.appended.first_offset)
            .map_err(|refused| write_error(&refused))
    }

    fn await_commit(&self, end: Offset, then: Box<dyn FnOnce(Fate) + Send>) {
        self.0.when_committed(end, move |outcome| then(fate(outcome)));
    }

    fn high_watermark(&self) -> Offset {
        self.0.led_high_watermark().unwrap_or(Offset::ZERO)
    }
}

impl ShardLog for PartitionLog {
    fn bounds(&self) -> io::Result<(Offset, Offset)> {
        self.0
            .bounds()
            .ok_or_else(|| io::Error::other("the partition is no longer on this broker"))
    }

    fn read(&self, from: Offset, max_bytes: usize) -> io::Result<Bytes> {
        self.0
            .read_log(from, max_bytes)
            .map_err(io::Error::other)?
            .records
            .to_bytes()
    }

    fn suspect(&self, offset: Offset) {
        self.0.suspect_offset(offset);
    }
}

fn fate(outcome: ProduceOutcome) -> Fate {
    match outcome {
        ProduceOutcome::Replicated => Fate::Committed,
        ProduceOutcome::NotLeader | ProduceOutcome::Offline => Fate::Lost,
    }
}
