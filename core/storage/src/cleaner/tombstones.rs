//! The keys that tombstones further on in a log delete, for a caller that copies its batches in order.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::{Offset, ProducerId};
use wire::records::{Batch, ControlRecordType, RecordError, StoredRecord};

use super::filter::rewrite_of;
use super::key_hash::KeyHasher;
use crate::log::LogConfig;
use crate::producers::marker_of;

/// About what a tombstone takes in memory.
const TOMBSTONE_BYTES: usize = 48;

type KeyHash = [u64; 2];

/// The offset of each key's newest committed tombstone. Its memory grows with their number, up to a limit.
#[derive(Debug)]
pub struct Tombstones {
    hasher: KeyHasher,
    newest: BTreeMap<KeyHash, Offset>,
    /// Those of transactions wait for their marker: the index of aborted transactions may have lost an entry.
    undecided: BTreeMap<(ProducerId, KeyHash), Offset>,
    count_max: usize,
}

impl Tombstones {
    /// `secret` must be random.
    pub fn new(max_bytes: usize, secret: [u64; 2]) -> Tombstones {
        Tombstones {
            hasher: KeyHasher::new(secret),
            newest: BTreeMap::new(),
            undecided: BTreeMap::new(),
            count_max: max_bytes / TOMBSTONE_BYTES,
        }
    }

    /// Notes the next batch, and returns whether it has fitted. If not, it may be noted again later.
    pub fn note(&mut self, batch: &Batch, config: &LogConfig) -> Result<bool, RecordError> {
        let (attributes, producer) = (batch.header().attributes, batch.header().producer_id);
        if attributes.is_control() {
            let is_commit = marker_of(batch).is_some_and(|it| it.kind == ControlRecordType::Commit);
            let own = (producer, [0; 2])..=(producer, [u64::MAX; 2]);
            for ((_, hash), offset) in self.undecided.extract_if(own, |_, _| true).filter(|_| is_commit) {
                let newest = self.newest.entry(hash).or_insert(offset);
                *newest = offset.max(*newest);
            }
            return Ok(true);
        }
        let mut records = batch.records(config.decompression_limit)?;
        while let Some(stored) = records.next_stored() {
            let StoredRecord { offset, record, .. } = stored?;
            let Some(key) = record.key.filter(|_| record.value.is_none()) else {
                continue;
            };
            if self.newest.len() + self.undecided.len() >= self.count_max {
                return Ok(false);
            }
            match attributes.is_transactional() {
                true => self.undecided.insert((producer, self.hasher.hash(key)), offset),
                false => self.newest.insert(self.hasher.hash(key), offset),
            };
        }
        Ok(true)
    }

    /// Forgets the tombstones below an offset.
    pub fn forget_below(&mut self, offset: Offset) {
        self.newest.retain(|_, it| *it >= offset);
        self.undecided.retain(|_, it| *it >= offset);
    }

    /// A batch from before all noted tombstones, without the values that they delete. Its own tombstones stay.
    pub fn apply(&self, batch: &Batch, config: &LogConfig) -> Result<Bytes, RecordError> {
        if self.newest.is_empty() {
            return Ok(batch.bytes().clone());
        }
        let keeps = |stored: &StoredRecord<'_>| {
            let key = stored.record.key.filter(|_| stored.record.value.is_some());
            key.is_none_or(|key| !self.newest.contains_key(&self.hasher.hash(key)))
        };
        let (mut records, mut kept) = (batch.records(config.decompression_limit)?, 0);
        while let Some(stored) = records.next_stored() {
            kept += i32::from(keeps(&stored?));
        }
        match kept {
            _ if kept == batch.header().record_count => Ok(batch.bytes().clone()),
            0 => Ok(batch.emptied()),
            _ => batch.retaining(&rewrite_of(batch, config, None)?, keeps),
        }
    }
}
