//! What a log knows about its remote part, and local retention. Kafka: the tiered storage parts of `UnifiedLog`.
//!
//! A tiered log has two starts. [`LogReader::log_start_offset`] is always the local one. [`LogReader::earliest_offset`] is the
//! one that clients see, and the leader epochs reach back to it. The bucket's manifest decides both ends of the remote range;
//! what is kept here is a copy that may lag, and never flows back.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use model::Offset;
use planted::Plant;

use super::replay::Replay;
use super::{Log, LogReader, ReadError};
use crate::epochs::EpochStart;
use crate::producers::{Producers, decode_snapshot, encode_snapshot};
use crate::segment::Segment;

/// The tiered storage configuration of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TierConfig {
    /// Counts how often tiering was enabled for the topic. Each generation has its own objects.
    pub generation: i64,
    /// Whether segments are uploaded.
    pub mode: TierMode,
    /// `local.retention.ms`, resolved; `None` sets no limit.
    pub local_retention_ms: Option<i64>,
    /// `local.retention.bytes`, resolved; `None` sets no limit.
    pub local_retention_bytes: Option<u64>,
    /// `remote.upload.interval.ms`.
    pub upload_interval_ms: i64,
    /// `remote.copy.lag.ms`, resolved.
    pub copy_lag_ms: i64,
    /// `remote.copy.lag.bytes`, resolved.
    pub copy_lag_bytes: u64,
}

impl Default for TierConfig {
    fn default() -> TierConfig {
        TierConfig {
            generation: 1,
            mode: TierMode::Copy,
            local_retention_ms: None,
            local_retention_bytes: None,
            upload_interval_ms: 3_600_000,
            copy_lag_ms: 0,
            copy_lag_bytes: 0,
        }
    }
}

/// What the leader of a tiered partition does with the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TierMode {
    /// It uploads, expires and reads.
    Copy,
    /// It only expires and reads (`remote.log.copy.disable`, KIP-950).
    CopyDisabled,
    /// It only reads, and another topic writes.
    ReadReplica,
}

/// The offsets that the bucket is known to cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RemoteRange {
    pub(super) start: Offset,
    /// Zero until the manifest or the leader has said more.
    pub(super) end: Offset,
}

impl RemoteRange {
    pub(super) fn starting_at(start: Offset) -> RemoteRange {
        RemoteRange {
            start,
            end: Offset::ZERO,
        }
    }
}

/// What an empty log needs to continue at an offset below which all records are remote.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemoteState {
    /// The first offset of the partition.
    pub log_start_offset: Offset,
    /// Where the local log starts.
    pub offset: Offset,
    /// The leader epochs that start below `offset`.
    pub epochs: Vec<EpochStart>,
    /// The content of the producer snapshot at `offset`; empty if there are no producers.
    pub producers: Bytes,
}

impl RemoteState {
    pub(super) fn decode_producers(&self, now_ms: i64, expiration_ms: i64) -> io::Result<Producers> {
        if self.producers.is_empty() || Plant::TierForgetsProducers.is_planted() {
            return Ok(Producers::default());
        }
        let entries = decode_snapshot(&self.producers)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        Ok(Producers::from_snapshot(&entries, now_ms, expiration_ms))
    }

    /// Forgets the open transactions, for a log that will never get their markers. The remote index has their outcomes.
    pub fn close_transactions(&mut self) -> io::Result<()> {
        let mut known = self.decode_producers(0, i64::MAX)?;
        known.close_transactions();
        self.producers = encode_snapshot(&known.known()).map_err(io::Error::other)?.into();
        Ok(())
    }
}

/// A sealed segment, or its rest, that is not in the bucket yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingSegment {
    /// Its offsets.
    pub offsets: Range<Offset>,
    /// Its largest timestamp, if that was read already.
    pub max_timestamp: Option<i64>,
    /// The size of the segments after it.
    pub newer_bytes: u64,
}

impl LogReader {
    /// The first offset that clients can read, locally or from the bucket.
    pub fn earliest_offset(&self) -> Offset {
        let remote = self.remote.map(|remote| remote.start);
        remote.map_or(self.log_start_offset, |start| start.min(self.log_start_offset))
    }

    /// The offset below which the bucket is known to cover the log; `None` if the log is not tiered.
    pub fn tiered_end(&self) -> Option<Offset> {
        self.remote.map(|remote| remote.end)
    }

    /// Whether some records are only in the bucket.
    pub fn has_remote_part(&self) -> bool {
        self.earliest_offset() < self.log_start_offset
    }

    /// The base offset of the local segment that holds an offset.
    pub fn segment_start(&self, offset: Offset) -> Offset {
        let holder = self.segments.get(self.holder(offset));
        holder.map_or(offset, |segment| segment.base_offset())
    }

    /// The sealed segments with offsets from `from` on, oldest first.
    pub fn pending_segments(&self, from: Offset) -> impl Iterator<Item = PendingSegment> {
        let from = from.max(self.log_start_offset);
        let mut newer_bytes: u64 = self.segments_from(from).map(|(_, it)| it.size()).sum();
        self.segments_from(from).filter_map(move |(index, segment)| {
            newer_bytes = newer_bytes.saturating_sub(segment.size());
            let end = self.segments.get(index + 1)?.base_offset();
            (from < end).then(|| PendingSegment {
                offsets: from.max(segment.base_offset())..end,
                max_timestamp: segment.known_date(),
                newer_bytes,
            })
        })
    }

    /// The size of the segments that start at or after an offset. One that the bucket has in part is not counted twice.
    pub fn size_from(&self, offset: Offset) -> u64 {
        let later = self.segments.iter().filter(|it| it.base_offset() >= offset);
        later.map(|segment| segment.size()).sum()
    }

    /// The number and the size of the sealed segments that the bucket does not have whole.
    pub fn upload_lag(&self) -> (usize, u64) {
        let Some(end) = self.tiered_end() else {
            return (0, 0);
        };
        let pending = self.pending_segments(end).count();
        let sizes = self.segments.iter().rev().skip(1).take(pending);
        (pending, sizes.map(|segment| segment.size()).sum())
    }
}

/// A log as an upload needs it, without the log's lock.
#[derive(Clone, Debug)]
pub struct LogToTier {
    reader: LogReader,
    replay: Replay,
    has_unfinished_full_truncation: bool,
}

impl LogToTier {
    /// See [`Log::has_unfinished_full_truncation`].
    pub fn has_unfinished_full_truncation(&self) -> bool {
        self.has_unfinished_full_truncation
    }

    /// Its records.
    pub fn reader(&self) -> &LogReader {
        &self.reader
    }

    /// The state at the base offset of a local segment. Reads files.
    pub fn state_at(&self, offset: Offset) -> Result<RemoteState, ReadError> {
        let producers = self.replay.producers_at(offset)?;
        // Retention removes a segment before the snapshots that belong to it.
        let holder = self.reader.segments.get(self.reader.holder(offset));
        if holder.is_none_or(|segment| segment.is_removed()) {
            return Err(ReadError::OutOfRange {
                offset,
                log_start_offset: self.reader.log_start_offset,
                log_end_offset: self.reader.log_end_offset,
            });
        }
        let snapshot = encode_snapshot(&producers.state.known()).map_err(io::Error::other)?;
        let epochs = self.reader.epoch_starts().iter();
        Ok(RemoteState {
            log_start_offset: self.reader.earliest_offset().min(offset),
            offset,
            epochs: epochs.filter(|it| it.start_offset < offset).copied().collect(),
            producers: snapshot.into(),
        })
    }
}

impl Log {
    /// The state for a restart at the log end that keeps the producers' sequence numbers, but no open transaction.
    pub fn end_without_transactions(&self) -> io::Result<RemoteState> {
        let mut producers = self.producers.clone();
        producers.close_transactions();
        Ok(RemoteState {
            log_start_offset: self.view.log_end_offset,
            offset: self.view.log_end_offset,
            epochs: Vec::new(),
            producers: encode_snapshot(&producers.known())
                .map_err(io::Error::other)?
                .into(),
        })
    }

    /// What an upload, or a follower that starts from the bucket, needs of the log.
    pub fn to_tier(&self) -> LogToTier {
        LogToTier {
            reader: self.reader(),
            // The reader of a snapshot expires its producers.
            replay: self.replay_at(0),
            has_unfinished_full_truncation: self.has_unfinished_full_truncation(),
        }
    }

    /// Takes the start from the manifest. It may be lower than the log assumed, if its checkpoint was lost.
    pub fn set_remote_start(&mut self, start: Offset) {
        match &mut self.view.remote {
            Some(remote) if start < remote.start => remote.start = start,
            Some(_) => drop(self.set_log_start_offset(start)),
            None => {}
        }
    }

    /// Records that the bucket covers the log below an offset. Returns whether that is new.
    pub fn raise_tiered_end(&mut self, end: Offset) -> bool {
        let remote = self.view.remote.as_mut().filter(|remote| remote.end < end);
        remote.map(|remote| remote.end = end).is_some()
    }

    /// Tiering was enabled, disabled or both: nothing below the local start exists any more.
    pub(super) fn reset_remote(&mut self) {
        let start = self.view.log_start_offset;
        self.set_log_start_offset(start);
        self.view.remote = self.config.tier.map(|_| RemoteRange::starting_at(start));
    }

    /// How many of the oldest segments local retention releases: only those that the bucket covers.
    pub(super) fn count_released(&self, tier: &TierConfig, now_ms: i64, high_watermark: Offset) -> usize {
        let covered = match self.view.tiered_end() {
            _ if Plant::TierDeletesEarly.is_planted() => high_watermark,
            end => end.unwrap_or(Offset::ZERO).min(high_watermark),
        };
        let expired = |ms| self.count_expired(Segment::known_local_date, ms, now_ms, covered);
        let beyond_size = self.count_beyond((None, tier.local_retention_bytes), now_ms, covered);
        tier.local_retention_ms.map_or(0, expired).max(beyond_size)
    }

    /// Where `retention.ms` and `retention.bytes` would start the log if it had no remote part.
    pub fn retention_point(&self, now_ms: i64, high_watermark: Offset) -> Offset {
        let limits = (self.config.retention_ms, self.config.retention_bytes);
        let last = self.count_beyond(limits, now_ms, high_watermark).checked_sub(1);
        last.map_or(Offset::ZERO, |last| self.end_of(last))
    }

    /// Whether the active segment of a tiered log should roll so that it can be uploaded or deleted.
    pub(super) fn is_due_for_upload(&self, now_ms: i64, high_watermark: Offset) -> bool {
        let (Some(tier), active) = (&self.config.tier, self.active()) else {
            return false;
        };
        let is_late = || active.active_for_ms(now_ms) >= tier.upload_interval_ms;
        let limits = (tier.local_retention_ms, tier.local_retention_bytes);
        let is_past_retention = || self.count_beyond(limits, now_ms, high_watermark) == self.segment_count();
        let is_deleted = self.view.log_start_offset >= self.view.log_end_offset;
        active.size() > 0 && (is_deleted || tier.mode == TierMode::Copy && (is_late() || is_past_retention()))
    }
}
