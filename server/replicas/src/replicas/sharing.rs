//! What share groups need of a partition: in which epoch it is led here, which batches it has at some offsets, and a
//! bell for when it has more.

use std::ops::Range;
use std::sync::Arc;

use model::{LeaderEpoch, Offset};
use replication::{Fetch, FetchRefused, Isolation, Seen, Source, WatchId};
use storage::{EpochStart, FirstBatch, LogOutline};
use tokio::sync::Notify;

use super::partition::HostedPartition;
use super::reading::read_error_of;
use super::waiting::WatchToken;

/// What is to be outlined.
#[derive(Clone, Debug)]
pub struct OutlineAsked {
    pub offsets: Range<Offset>,
    pub max_bytes: usize,
    pub first_batch: FirstBatch,
    pub isolation: Isolation,
    pub leader_epoch: LeaderEpoch,
}

/// A watch, which ends when this is dropped.
pub struct Watching(Arc<HostedPartition>, WatchId);

impl Drop for Watching {
    fn drop(&mut self) {
        self.0.unwatch(self.1);
    }
}

impl HostedPartition {
    /// The epoch in which this broker leads it.
    pub fn led_in(&self) -> Option<LeaderEpoch> {
        self.with(|replica, _| replica.leader_epoch()).flatten()
    }

    /// Where each leader epoch begins, oldest first; `None` unless it is led here in `leader_epoch`.
    pub fn epoch_starts(&self, leader_epoch: LeaderEpoch) -> Option<Vec<EpochStart>> {
        let reader = self.with(|replica, _| replica.served_log(leader_epoch))??;
        Some(reader.epoch_starts().to_vec())
    }

    /// The batches at some offsets, or at the nearest that the log has. May wait for the disk, but not for the bucket: there are
    /// none until `bell` rings.
    pub fn outline(
        &self,
        asked: &OutlineAsked,
        bell: &Arc<Notify>,
    ) -> Result<(LogOutline, Seen), FetchRefused> {
        let read = match self.outline_from(asked.offsets.start, asked) {
            Err(FetchRefused::InTier(read)) => read,
            outlined => return outlined,
        };
        let outlined = match self.read_tier(&read, WatchToken::Bell(bell.clone())) {
            Ok(Some(records)) => Ok((records.into_outline(&read, asked.offsets.end), read.seen)),
            Ok(None) => self.outline_from(read.local_start, asked),
            Err(refused) => Err(refused),
        };
        match outlined {
            // Retention has just moved on.
            Err(FetchRefused::InTier(_) | FetchRefused::OutOfRange(_)) => {
                Ok((LogOutline::default(), read.seen))
            }
            outlined => outlined,
        }
    }

    fn outline_from(&self, start: Offset, asked: &OutlineAsked) -> Result<(LogOutline, Seen), FetchRefused> {
        self.read_as_planned(
            |replica, _| {
                let log = replica.log();
                replica.plan_fetch(&Fetch {
                    offset: start.max(log.earliest_offset()).min(log.log_end_offset()),
                    max_bytes: asked.max_bytes,
                    first_batch: asked.first_batch,
                    isolation: asked.isolation,
                    source: Source::Leader,
                    current_leader_epoch: Some(asked.leader_epoch),
                    last_fetched_epoch: None,
                })
            },
            |plan| plan.outline(asked.offsets.end),
            read_error_of,
        )
    }

    /// Has a bell rung when there is more to read; `None` when there is already.
    pub fn ring_on_change(
        self: &Arc<Self>,
        seen: &Seen,
        isolation: Isolation,
        bell: &Arc<Notify>,
    ) -> Option<Watching> {
        let watch = self.watch(seen, isolation, 1, WatchToken::Bell(bell.clone()))?;
        Some(Watching(self.clone(), watch))
    }

    /// So many bytes of its records go to a member.
    pub fn count_sent(&self, bytes: usize) {
        self.traffic.fetched(Some(bytes));
    }
}
