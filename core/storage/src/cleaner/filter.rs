//! What is left of a batch (rules 114 to 119).

use std::collections::BTreeMap;

use bytes::Bytes;
use model::{LeaderEpoch, Offset, ProducerId};
use planted::Plant;
use wire::records::{Batch, Compression, RecordError, Rewrite, StoredRecord};

use super::latest::LatestOffsets;
use super::transactions::{Marker, Transactions};
use crate::log::{AbortedTransaction, LogConfig};
use crate::producers::KnownProducers;

/// What becomes of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It stays as it is.
    Stays,
    /// This takes its place.
    Becomes(Bytes),
    Goes,
}

/// Whether a batch marks a boundary, and stays for that, empty if need be (rule 118).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Position {
    /// The last of its segment: the segment reaches to the next one, and the end of a log to where it was.
    Last,
    /// The first of its leader epoch. Followers learn from it where the epoch before ends; if that seemed later, a former
    /// leader would keep uncommitted records.
    EpochStart,
    Before,
}

/// See the module.
#[derive(Debug)]
pub(super) struct Filter {
    pub(super) latest: LatestOffsets,
    /// The first offset that `latest` knows nothing of.
    pub(super) upto: Offset,
    pub(super) now_ms: i64,
    /// No tombstone or marker from this offset on expires.
    pub(super) deletions_kept_from: Offset,
    pub(super) producers: KnownProducers,
    /// The last offset of each known producer's newest batch that is known to be committed.
    pub(super) committed: BTreeMap<ProducerId, Offset>,
    pub(super) transactions: Transactions,
    /// The aborted transactions whose markers stay, in order.
    pub(super) aborted: Vec<AbortedTransaction>,
    /// The newest leader epoch whose start needs no further batch.
    pub(super) epoch: LeaderEpoch,
}

impl Filter {
    /// Judges the next batch.
    pub(super) fn judge(
        &mut self,
        batch: &Batch,
        position: Position,
        config: &LogConfig,
    ) -> Result<Fate, RecordError> {
        let header = batch.header();
        let position = match header.leader_epoch > self.epoch && !Plant::CompactEpochStart.is_planted() {
            true => Position::EpochStart,
            false => position,
        };
        self.epoch = self.epoch.max(header.leader_epoch);
        if header.attributes.is_control() {
            return self.judge_marker(batch, position, config);
        }
        if self.transactions.is_aborted(header) {
            return Ok(self.without_records(batch, position));
        }
        if header.base_offset >= self.upto {
            return Ok(Fate::Stays);
        }
        let (mut kept, mut has_tombstone) = (0, false);
        let mut records = batch.records(config.decompression_limit)?;
        while let Some(record) = records.next_stored() {
            let record = record?;
            if self.keeps(batch, &record) {
                kept += 1;
                has_tombstone |= record.record.value.is_none();
            }
        }
        if kept == 0 {
            return Ok(self.without_records(batch, position));
        }
        // Only now is what a tombstone deletes gone from all that readers will see.
        let is_first_seen = !header.attributes.has_delete_horizon() && header.last_offset() < self.upto;
        let horizon = (has_tombstone && is_first_seen).then(|| self.horizon(config));
        match horizon {
            None if kept == header.record_count => Ok(Fate::Stays),
            None => self.rewritten(batch, config, None).map(Fate::Becomes),
            Some(horizon) => self.with_horizon(batch, config, horizon, kept),
        }
    }

    fn horizon(&self, config: &LogConfig) -> i64 {
        self.now_ms.saturating_add(config.delete_retention_ms)
    }

    /// Whether a record is the newest of its key, and no tombstone whose time is over.
    fn keeps(&self, batch: &Batch, record: &StoredRecord<'_>) -> bool {
        if record.offset >= self.upto {
            return true;
        }
        let Some(key) = record.record.key else {
            return false;
        };
        let is_latest = self.latest.get(key).is_none_or(|latest| record.offset >= latest);
        is_latest && (record.record.value.is_some() || !self.has_expired(batch))
    }

    /// Whether the tombstones or the marker of a batch may go.
    fn has_expired(&self, batch: &Batch) -> bool {
        let header = batch.header();
        header
            .delete_horizon_ms()
            .is_some_and(|horizon| horizon <= self.now_ms)
            && header.last_offset() < self.deletions_kept_from
    }

    fn judge_marker(
        &mut self,
        batch: &Batch,
        position: Position,
        config: &LogConfig,
    ) -> Result<Fate, RecordError> {
        let header = batch.header();
        match self.transactions.marker(batch) {
            Marker::Needed(aborted) => {
                self.aborted.extend(aborted);
                return Ok(Fate::Stays);
            }
            Marker::Idle if header.record_count == 0 => return Ok(self.without_records(batch, position)),
            Marker::Idle => {}
        }
        match header.delete_horizon_ms() {
            None => self.with_horizon(batch, config, self.horizon(config), header.record_count),
            Some(_) if !self.has_expired(batch) || self.is_last_of_producer(batch) => Ok(Fate::Stays),
            Some(_) => Ok(self.without_records(batch, position)),
        }
    }

    /// The same records with the time from which on those may go that only say what is gone. A batch whose times cannot be told
    /// beside that one keeps them for good.
    fn with_horizon(
        &self,
        batch: &Batch,
        config: &LogConfig,
        horizon: i64,
        kept: i32,
    ) -> Result<Fate, RecordError> {
        match self.rewritten(batch, config, Some(horizon)) {
            Err(RecordError::Timestamp { .. }) if kept == batch.header().record_count => Ok(Fate::Stays),
            Err(RecordError::Timestamp { .. }) => self.rewritten(batch, config, None).map(Fate::Becomes),
            rewritten => rewritten.map(Fate::Becomes),
        }
    }

    fn rewritten(
        &self,
        batch: &Batch,
        config: &LogConfig,
        delete_horizon_ms: Option<i64>,
    ) -> Result<Bytes, RecordError> {
        let rewrite = rewrite_of(batch, config, delete_horizon_ms)?;
        let is_control = batch.header().attributes.is_control();
        batch.retaining(&rewrite, |record| is_control || self.keeps(batch, record))
    }

    /// Nothing of its records is left.
    fn without_records(&self, batch: &Batch, position: Position) -> Fate {
        match position != Position::Before || self.is_last_of_producer(batch) {
            true if batch.header().record_count == 0 => Fate::Stays,
            true => Fate::Becomes(batch.emptied()),
            false => Fate::Goes,
        }
    }

    /// Whether it may be the last batch of a known producer, from which recovery and followers learn its epoch and next sequence
    /// number. Only a committed batch supersedes it: a later one can still be truncated or lost.
    fn is_last_of_producer(&self, batch: &Batch) -> bool {
        let header = batch.header();
        let Some(known) = self.producers.get(&header.producer_id) else {
            return false;
        };
        let committed = self.committed.get(&header.producer_id);
        match known.batches().last() {
            Some(_) => {
                !header.attributes.is_control() && committed.is_none_or(|last| *last <= header.last_offset())
            }
            None => header.attributes.is_control() && known.epoch == header.producer_epoch,
        }
    }
}

/// How a batch is written again: with its own codec, at the topic's level.
pub(super) fn rewrite_of(
    batch: &Batch,
    config: &LogConfig,
    delete_horizon_ms: Option<i64>,
) -> Result<Rewrite, RecordError> {
    let codec = batch.header().attributes.codec()?;
    let of_topic = config
        .compression
        .filter(|compression| compression.codec == codec);
    Ok(Rewrite {
        compression: of_topic.unwrap_or(Compression::of(codec)),
        limit: config.decompression_limit,
        delete_horizon_ms,
    })
}
