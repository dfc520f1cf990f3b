//! Finds an offset by time in the bucket. Kafka: `RemoteLogManager.findOffsetByTimestamp`.

use bytes::Bytes;
use model::{LeaderEpoch, Offset};
use replication::{FoundOffset, OffsetQuery, TierLookup};
use wire::records::{DecompressionLimit, Entry, entries};

use crate::bucket::Bucket;
use crate::error::TierError;
use crate::manifest::{RemoteSegment, View};

/// Whether the manifest alone shows that the local result of a lookup stands.
pub fn is_local(view: &View, lookup: &TierLookup) -> bool {
    let wanted = match lookup.query {
        OffsetQuery::Time(timestamp) => timestamp,
        _ => lookup.local.map_or(i64::MAX, |it| it.timestamp),
    };
    let later = view.manifest.segments_from(lookup.offsets.start).iter();
    later
        .take_while(|it| it.name.base_offset < lookup.offsets.end)
        .all(|it| it.max_timestamp < wanted)
}

/// Completes a lookup; `None` if it depends on a local result that is not available yet. A failure is never "not found".
pub async fn find_offset(
    bucket: &dyn Bucket,
    view: &View,
    lookup: &TierLookup,
) -> Result<Option<FoundOffset>, TierError> {
    let start = lookup.offsets.start.max(view.manifest.start);
    let later = view.manifest.segments_from(start).iter();
    let segments: Vec<&RemoteSegment> = later
        .take_while(|it| it.name.base_offset < lookup.offsets.end)
        .collect();
    let search = Search {
        bucket,
        view,
        start,
        limit: lookup.decompression_limit,
    };
    let OffsetQuery::Time(timestamp) = lookup.query else {
        let Some(local) = lookup.local else {
            return Ok(None);
        };
        return Ok(Some(search.largest(segments, local).await?));
    };
    for segment in segments.into_iter().filter(|it| it.max_timestamp >= timestamp) {
        if let Some(found) = search.first_in(segment, timestamp).await? {
            return Ok(Some(found));
        }
    }
    Ok(lookup.local)
}

struct Search<'a> {
    bucket: &'a dyn Bucket,
    view: &'a View,
    /// The log start offset, which may be inside a segment.
    start: Offset,
    limit: DecompressionLimit,
}

impl Search<'_> {
    /// The first record of a segment with this timestamp or a later one. Markers are not records to a client.
    async fn first_in(
        &self,
        segment: &RemoteSegment,
        timestamp: i64,
    ) -> Result<Option<FoundOffset>, TierError> {
        let index = segment.load_index(self.bucket, &self.view.dir).await?;
        let blocks = index.blocks.iter().skip(index.block_of(self.start));
        for block in blocks.filter(|block| block.max_timestamp >= timestamp) {
            let bytes = segment
                .load_verified(self.bucket, &self.view.dir, std::slice::from_ref(block))
                .await?;
            let mut found = None;
            self.scan(segment, &bytes, timestamp, |record, is_control| {
                found = Some(record).filter(|it| !is_control && it.timestamp >= timestamp);
                found.is_none()
            })?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// The first record with the largest timestamp. A segment's largest may belong to a deleted record, so candidates are read
    /// until none can be better.
    async fn largest(
        &self,
        mut segments: Vec<&RemoteSegment>,
        mut best: FoundOffset,
    ) -> Result<FoundOffset, TierError> {
        let beats = |timestamp: i64, offset: Offset, best: &FoundOffset| {
            timestamp > best.timestamp || timestamp == best.timestamp && offset < best.offset
        };
        segments.sort_by_key(|it| std::cmp::Reverse(it.max_timestamp));
        for segment in segments {
            if !beats(segment.max_timestamp, segment.name.base_offset, &best) {
                break;
            }
            let index = segment.load_index(self.bucket, &self.view.dir).await?;
            let mut blocks: Vec<_> = index.blocks.iter().skip(index.block_of(self.start)).collect();
            blocks.sort_by_key(|it| std::cmp::Reverse(it.max_timestamp));
            for block in blocks {
                if !beats(block.max_timestamp, Offset(block.end_offset - 1), &best) {
                    break;
                }
                let bytes = segment
                    .load_verified(self.bucket, &self.view.dir, std::slice::from_ref(block))
                    .await?;
                self.scan(segment, &bytes, best.timestamp, |record, _| {
                    if beats(record.timestamp, record.offset, &best) {
                        best = record;
                    }
                    true
                })?;
            }
        }
        Ok(best)
    }

    /// Calls `each` with the records of the batches that reach a timestamp, and with whether they are markers, while it says so.
    fn scan(
        &self,
        segment: &RemoteSegment,
        bytes: &Bytes,
        since: i64,
        mut each: impl FnMut(FoundOffset, bool) -> bool,
    ) -> Result<(), TierError> {
        let corrupt =
            |cause: &dyn std::fmt::Display| TierError::corrupt(&self.view.dir.key(segment.name), cause);
        for entry in entries(bytes) {
            let entry = entry.map_err(|error| corrupt(&error))?;
            if entry.max_timestamp() < since {
                continue;
            }
            let (leader_epoch, is_control) = match &entry {
                Entry::Batch(batch) => (
                    batch.header().leader_epoch,
                    batch.header().attributes.is_control(),
                ),
                Entry::Message(_) => (LeaderEpoch::NONE, false),
            };
            for record in entry.records(self.limit).map_err(|error| corrupt(&error))? {
                let record = record.map_err(|error| corrupt(&error))?;
                let found = FoundOffset {
                    timestamp: record.timestamp,
                    offset: record.offset,
                    leader_epoch: if self.view.is_read_replica {
                        LeaderEpoch(0)
                    } else {
                        leader_epoch
                    },
                };
                if record.offset >= self.start && !each(found, is_control) {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}
