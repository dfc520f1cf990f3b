//! Compares a log with a manifest whose last offset it has in another leader epoch.
//!
//! A replica that fetches a log that Kafka has compacted starts each epoch at its first remaining batch. That may be later than
//! on the other replicas, but never earlier. So histories differ only if one has a batch where the other is in a later epoch.

use std::cmp::Ordering;
use std::ops::Range;

use model::{LeaderEpoch, Offset};
use storage::{EpochStart, LogReader};
use wire::records::entries;

use super::Task;
use crate::bucket::Bucket;
use crate::error::TierError;
use crate::manifest::{Writer, first_batch_from};

fn epoch_before(epochs: &[EpochStart], end: Offset) -> Option<EpochStart> {
    epochs.iter().rfind(|it| it.start_offset < end).copied()
}

/// Where the first epoch above one starts, or `end`.
fn start_above(epochs: &[EpochStart], epoch: LeaderEpoch, end: Offset) -> Offset {
    let next = epochs.iter().find(|it| it.leader_epoch > epoch);
    next.map_or(end, |it| it.start_offset)
}

impl Task {
    /// Whether the log continues the manifest, apart from the epochs of compacted gaps.
    pub(super) async fn differs_only_in_gaps(
        &self,
        bucket: &dyn Bucket,
        log: &LogReader,
    ) -> Result<bool, TierError> {
        let manifest = &self.view.manifest;
        let (remote_epochs, local_epochs, mut end) = (&manifest.epochs, log.epoch_starts(), manifest.end);
        if end > log.log_end_offset() {
            return Ok(false);
        }
        let Some(first) = first_batch_from(log, Offset::ZERO)? else {
            return Ok(false);
        };
        while let Some((remote, local)) =
            epoch_before(remote_epochs, end).zip(epoch_before(local_epochs, end))
        {
            let (from, is_gap) = match local.leader_epoch.cmp(&remote.leader_epoch) {
                Ordering::Equal => return Ok(true),
                Ordering::Less => {
                    let from = start_above(remote_epochs, local.leader_epoch, end);
                    let next = first_batch_from(log, from)?;
                    (
                        from,
                        next.is_some_and(|it| {
                            it.base_offset >= end && it.leader_epoch >= remote.leader_epoch
                        }),
                    )
                }
                // Neither has a batch to compare, and the log has lost none.
                Ordering::Greater
                    if first.base_offset >= end
                        && manifest.segments.is_empty()
                        && log.log_start_offset() <= local.start_offset =>
                {
                    return Ok(true);
                }
                Ordering::Greater if !self.uploader_follows(local.leader_epoch) => return Ok(false),
                // A follower gives a gap at the start of its log to the epoch behind it.
                Ordering::Greater if first.base_offset >= end => return Ok(true),
                Ordering::Greater => {
                    let from = start_above(local_epochs, remote.leader_epoch, end).max(first.base_offset);
                    (
                        from,
                        remote.start_offset < from && self.has_remote_gap(bucket, from..end).await?,
                    )
                }
            };
            if !is_gap {
                return Ok(false);
            }
            end = from;
        }
        Ok(end < manifest.end)
    }

    /// Whether the last segment was uploaded in an epoch or after it. The records of a later epoch were not compacted away there:
    /// an unclean leader has acknowledged them.
    fn uploader_follows(&self, leader_epoch: LeaderEpoch) -> bool {
        let (term, last) = (self.tier.term, self.view.manifest.segments.last());
        last.is_some_and(|it| it.writer() >= Writer { term, leader_epoch })
    }

    /// Whether the bucket covers these offsets, and has no batch among them.
    async fn has_remote_gap(&self, bucket: &dyn Bucket, offsets: Range<Offset>) -> Result<bool, TierError> {
        match self.first_remote_batch_from(bucket, offsets.start).await {
            // One bad object must not keep the partition offline.
            Err(error) if !error.is_transient() => Ok(false),
            next => Ok(next?.is_none_or(|it| it >= offsets.end) && self.view.manifest.start <= offsets.start),
        }
    }

    /// The last offset of the first batch in the bucket that reaches an offset.
    async fn first_remote_batch_from(
        &self,
        bucket: &dyn Bucket,
        offset: Offset,
    ) -> Result<Option<Offset>, TierError> {
        let dir = &self.view.dir;
        for segment in self.view.manifest.segments_from(offset) {
            let index = segment.load_index(bucket, dir).await?;
            let first = index.block_of(offset);
            let block = index.blocks.get(first..=first).unwrap_or_default();
            let bytes = segment.load_verified(bucket, dir, block).await?;
            let mut last_offsets = entries(&bytes).map_while(Result::ok).map(|it| it.last_offset());
            if let Some(found) = last_offsets.find(|it| *it >= offset) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }
}
