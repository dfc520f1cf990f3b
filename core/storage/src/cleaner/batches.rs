//! Compacts batches that the caller reads and writes itself, as for remote segments. The rules are those of [`Filter`].

use std::collections::BTreeMap;

use bytes::Bytes;
use model::{LeaderEpoch, Offset};
use wire::records::{Batch, RecordError};

use super::CleanerLimits;
use super::filter::{Fate, Filter, Position};
use super::key_hash::KeyHasher;
use super::latest::LatestOffsets;
use super::transactions::Transactions;
use crate::log::{AbortedTransaction, LogConfig};
use crate::producers::KnownProducers;

/// One compaction pass: first the dirty batches are noted, then all batches from the log start are rewritten, oldest first.
///
/// Producer state and leader epochs are not rebuilt from remote batches, so no batch is kept for their sake.
#[derive(Debug)]
pub struct BatchCleaner {
    filter: Filter,
}

impl BatchCleaner {
    /// `records` bounds the number of dirty records. `secret` must be drawn for each pass.
    pub fn new(limits: CleanerLimits, secret: [u64; 2], records: u64, now_ms: i64) -> BatchCleaner {
        let hasher = KeyHasher::new(secret);
        BatchCleaner {
            filter: Filter {
                latest: LatestOffsets::new(hasher, limits.map_bytes, limits.load_factor, records),
                upto: Offset::ZERO,
                now_ms,
                deletions_kept_from: Offset(i64::MAX),
                producers: KnownProducers::default(),
                committed: BTreeMap::new(),
                transactions: Transactions::default(),
                aborted: Vec::new(),
                epoch: LeaderEpoch(i32::MAX),
            },
        }
    }

    /// Call before each segment, with all aborted transactions that overlap it.
    pub fn begin_segment(&mut self, aborted: &[AbortedTransaction]) {
        self.filter.transactions.expect_only(aborted);
        self.filter.aborted.clear();
    }

    /// Notes the keys from offset `from` on. Returns the offset of the first record that does not fit into the map.
    pub fn note(
        &mut self,
        batch: &Batch,
        from: Offset,
        config: &LogConfig,
    ) -> Result<Option<Offset>, RecordError> {
        if batch.header().attributes.is_control() {
            self.filter.transactions.marker(batch);
            return Ok(None);
        }
        if self.filter.transactions.is_aborted(batch.header()) {
            return Ok(None);
        }
        let mut records = batch.records(config.decompression_limit)?;
        while let Some(record) = records.next_stored() {
            let record = record?;
            if let Some(key) = record.record.key.filter(|_| record.offset >= from)
                && self.filter.latest.put(key, record.offset).is_err()
            {
                return Ok(Some(record.offset));
            }
        }
        Ok(None)
    }

    /// Ends the noting: the keys below `upto` are known.
    pub fn begin_rewrite(&mut self, upto: Offset) {
        self.filter.upto = upto;
        self.filter.transactions = Transactions::default();
    }

    /// What is left of the next batch. The batch that reaches `segment_end` stays, empty if need be, so that consumers advance.
    pub fn rewrite(
        &mut self,
        batch: &Batch,
        segment_end: Offset,
        config: &LogConfig,
    ) -> Result<Option<Bytes>, RecordError> {
        let position = match batch.header().next_offset() >= segment_end {
            true => Position::Last,
            false => Position::Before,
        };
        Ok(match self.filter.judge(batch, position, config)? {
            Fate::Stays => Some(batch.bytes().clone()),
            Fate::Becomes(bytes) => Some(bytes),
            Fate::Goes => None,
        })
    }
}

/// Notices aborted transactions that their index has lost, for who copies batches together with that index.
#[derive(Debug)]
pub struct AbortCheck(Transactions);

impl AbortCheck {
    /// `aborted` are the indexed transactions that overlap the batches.
    pub fn new(aborted: &[AbortedTransaction]) -> AbortCheck {
        let mut transactions = Transactions::default();
        transactions.expect_only(aborted);
        AbortCheck(transactions)
    }

    /// Takes the next batch. Returns `false` for a marker that aborts records which were taken for committed.
    pub fn passes(&mut self, batch: &Batch) -> bool {
        if !batch.header().attributes.is_control() {
            self.0.is_aborted(batch.header());
            return true;
        }
        let is_listed = !self.0.is_unlisted_abort(batch);
        self.0.marker(batch);
        is_listed
    }

    /// Whether records were taken for committed whose marker has not come yet.
    pub fn awaits_marker(&self) -> bool {
        self.0.awaits_marker()
    }
}
