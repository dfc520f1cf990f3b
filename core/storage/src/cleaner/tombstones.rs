//! The keys that tombstones further on in a log delete, for a caller that copies its batches in order.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::Offset;
use wire::records::{Batch, RecordError, StoredRecord};

use super::filter::rewrite_of;
use super::key_hash::KeyHasher;
use crate::log::LogConfig;

/// About what a key takes in the map.
const KEY_BYTES: usize = 48;

/// The offset of each key's newest tombstone. Its memory grows with the number of keys, up to a limit.
#[derive(Debug)]
pub struct Tombstones {
    hasher: KeyHasher,
    newest: BTreeMap<[u64; 2], Offset>,
    keys_max: usize,
}

impl Tombstones {
    /// `secret` must be random.
    pub fn new(max_bytes: usize, secret: [u64; 2]) -> Tombstones {
        Tombstones {
            hasher: KeyHasher::new(secret),
            newest: BTreeMap::new(),
            keys_max: max_bytes / KEY_BYTES,
        }
    }

    /// Notes the tombstones of the next committed batch, as far as there is room.
    pub fn note(&mut self, batch: &Batch, config: &LogConfig) -> Result<(), RecordError> {
        let mut records = batch.records(config.decompression_limit)?;
        while let Some(stored) = records.next_stored() {
            let StoredRecord { offset, record, .. } = stored?;
            if let Some(key) = record.key.filter(|_| record.value.is_none()) {
                let hash = self.hasher.hash(key);
                if self.newest.len() < self.keys_max || self.newest.contains_key(&hash) {
                    self.newest.insert(hash, offset);
                }
            }
        }
        Ok(())
    }

    /// Forgets the tombstones below an offset.
    pub fn forget_below(&mut self, offset: Offset) {
        self.newest.retain(|_, newest| *newest >= offset);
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
