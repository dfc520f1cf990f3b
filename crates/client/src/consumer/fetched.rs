//! The records of one partition in one answer: decoded batch by batch, without what the consumer must not see — records
//! before its position, control records, and, for `read_committed`, records of aborted transactions.

use std::collections::BTreeSet;

use bytes::Bytes;
use model::TopicPartition;
use wire::messages::fetch::AbortedTransaction;
use wire::records::{
    Batch, BatchError, ControlRecordType, DecompressionLimit, Entries, Entry, EntryRecords, entries,
};

use super::batch::ConsumerBatch;
use super::record::ConsumerRecord;
use crate::config::{ConsumerConfig, decompression_limit};
use crate::error::ClientError;

/// Records fetched and not yet given out.
#[derive(Debug)]
pub(crate) struct Fetched {
    pub(crate) partition: TopicPartition,
    /// The position the fetch was for, by its serial number: records of an older one are worthless.
    pub(crate) serial: u64,
    /// Its bytes, as they came.
    pub(crate) size: usize,
    /// Behind the last batch that is whole: where the next fetch goes on. And the epoch of that batch.
    end: i64,
    end_epoch: i32,
    entries: Entries,
    /// The entry that is being given out, and its records where they go one by one.
    entry: Option<Entry>,
    records: Option<EntryRecords>,
    next_offset: i64,
    /// The epoch of the batch that has the offset before `next_offset`, given out or not: brokers compare it.
    leader_epoch: i32,
    checks_crc: bool,
    limit: DecompressionLimit,
    /// Aborted transactions not yet begun, the last to begin first; `None` for `read_uncommitted`.
    to_begin: Option<Vec<AbortedTransaction>>,
    /// The producers whose transaction at this point is an aborted one.
    aborting: BTreeSet<i64>,
    /// What is wrong with the next batch.
    failure: Option<ClientError>,
}

impl Fetched {
    pub(crate) fn new(
        partition: TopicPartition,
        serial: u64,
        position: i64,
        bytes: &Bytes,
        config: &ConsumerConfig,
    ) -> Fetched {
        let last = entries(bytes).map_while(Result::ok).last();
        let end = last.as_ref().map(|last| last.last_offset().0.saturating_add(1));
        Fetched {
            partition,
            serial,
            size: bytes.len(),
            end: end.unwrap_or(position).max(position),
            end_epoch: last.as_ref().map_or(-1, epoch_of),
            entries: entries(bytes),
            entry: None,
            records: None,
            next_offset: position,
            leader_epoch: -1,
            checks_crc: config.check_crcs,
            limit: decompression_limit(config.max_decompressed_bytes),
            to_begin: None,
            aborting: BTreeSet::new(),
            failure: None,
        }
    }

    /// Leaves out the records of these transactions.
    pub(crate) fn without(mut self, mut aborted: Vec<AbortedTransaction>) -> Fetched {
        aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
        self.to_begin = Some(aborted);
        self
    }

    /// The offset after the last record given out or left out.
    pub(crate) fn next_offset(&self) -> i64 {
        self.next_offset
    }

    /// The offset after all of them.
    pub(crate) fn end(&self) -> i64 {
        self.end
    }

    /// The epoch of the last of them.
    pub(crate) fn end_epoch(&self) -> i32 {
        self.end_epoch
    }

    /// Whether nothing is left to give out, nor to complain of.
    pub(crate) fn is_used_up(&self) -> bool {
        let next = self.entries.clone().next();
        self.entry.is_none() && matches!(next, None | Some(Err(BatchError::Truncated { .. })))
    }

    /// The epoch of the last record given out or left out; -1 when unknown.
    pub(crate) fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// Gives out records while `give` says that it takes another, or until it has no more, which is true then. An error
    /// comes again at every call.
    pub(crate) fn read(&mut self, give: impl FnMut(ConsumerRecord) -> bool) -> Result<bool, ClientError> {
        self.unless_failed(|fetched| fetched.try_read(give))
    }

    /// Gives out the next batch, or the rest of the one that was begun. An error comes again at every call.
    pub(crate) fn next_batch(&mut self) -> Result<Option<ConsumerBatch>, ClientError> {
        self.unless_failed(|fetched| {
            while let Some(entry) = fetched.open()? {
                let batch = ConsumerBatch::of(
                    &fetched.partition,
                    entry.clone(),
                    fetched.next_offset,
                    fetched.limit,
                )
                .map_err(|error| fetched.corrupt(&error.to_string()))?;
                fetched.pass(&entry);
                if batch.is_some() {
                    return Ok(batch);
                }
            }
            Ok(None)
        })
    }

    fn unless_failed<T>(
        &mut self,
        read: impl FnOnce(&mut Fetched) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        read(self).inspect_err(|failure| self.failure = Some(failure.clone()))
    }

    fn try_read(&mut self, mut give: impl FnMut(ConsumerRecord) -> bool) -> Result<bool, ClientError> {
        let mut takes_more = true;
        while takes_more {
            let (Some(entry), Some(records)) = (&self.entry, &mut self.records) else {
                let Some(entry) = self.open()? else {
                    return Ok(true);
                };
                let records = entry.records(self.limit);
                self.records = Some(records.map_err(|error| self.corrupt(&error.to_string()))?);
                self.entry = Some(entry);
                continue;
            };
            let (timestamp_type, leader_epoch) = (entry.timestamp_type(), epoch_of(entry));
            while takes_more && let Some(record) = records.next() {
                let record = match record {
                    Ok(record) if record.offset.0 < self.next_offset => continue,
                    Ok(record) => record,
                    Err(error) => return Err(self.corrupt(&error.to_string())),
                };
                (self.next_offset, self.leader_epoch) = (record.offset.0.saturating_add(1), leader_epoch);
                takes_more = give(ConsumerRecord {
                    partition: self.partition.clone(),
                    offset: record.offset.0,
                    timestamp: record.timestamp,
                    timestamp_type,
                    leader_epoch,
                    key: record.key,
                    value: record.value,
                    headers: record.headers,
                });
            }
            if takes_more && let Some(entry) = self.entry.take() {
                self.pass(&entry);
            }
        }
        Ok(false)
    }

    /// Takes the entry that was begun, or else the next one that the consumer may see.
    fn open(&mut self) -> Result<Option<Entry>, ClientError> {
        if let Some(begun) = self.entry.take() {
            return Ok(Some(begun));
        }
        loop {
            let entry = match self.entries.next() {
                Some(Ok(entry)) => entry,
                // The broker cuts the last batch where the answer is full.
                None | Some(Err(BatchError::Truncated { .. })) => return Ok(None),
                Some(Err(error)) => return Err(self.corrupt(&error.to_string())),
            };
            if self.checks_crc {
                entry
                    .verify_crc()
                    .map_err(|error| self.corrupt(&error.to_string()))?;
            }
            let is_hidden = match &entry {
                Entry::Batch(batch) => self.is_hidden(batch)?,
                Entry::Message(_) => false,
            };
            if !is_hidden && entry.last_offset().0 >= self.next_offset {
                return Ok(Some(entry));
            }
            self.pass(&entry);
        }
    }

    /// Moves behind an entry, whose last records compaction may have removed.
    fn pass(&mut self, entry: &Entry) {
        self.records = None;
        let end = entry.last_offset().0.saturating_add(1);
        if end > self.next_offset {
            (self.next_offset, self.leader_epoch) = (end, epoch_of(entry));
        }
    }

    /// Whether the consumer must not see a batch; keeps track of the transactions that begin and end.
    fn is_hidden(&mut self, batch: &Batch) -> Result<bool, ClientError> {
        let header = batch.header();
        let producer = header.producer_id.0;
        if let Some(to_begin) = &mut self.to_begin {
            while let Some(next) = to_begin.pop_if(|next| next.first_offset <= header.last_offset().0) {
                self.aborting.insert(next.producer_id);
            }
        }
        if header.attributes.is_control() {
            let is_abort = self.to_begin.is_some() && self.ends_in_abort(batch)?;
            if is_abort {
                self.aborting.remove(&producer);
            }
            return Ok(true);
        }
        Ok(header.attributes.is_transactional() && self.aborting.contains(&producer))
    }

    fn ends_in_abort(&self, batch: &Batch) -> Result<bool, ClientError> {
        let records = batch
            .records(self.limit)
            .map_err(|error| self.corrupt(&error.to_string()))?;
        let kinds = records
            .filter_map(Result::ok)
            .map(|record| ControlRecordType::of(&record));
        Ok(kinds.last().flatten() == Some(ControlRecordType::Abort))
    }

    fn corrupt(&self, reason: &str) -> ClientError {
        ClientError::refused(format!(
            "cannot read {} at offset {}: {reason}; seek past it to continue",
            self.partition, self.next_offset
        ))
    }
}

fn epoch_of(entry: &Entry) -> i32 {
    match entry {
        Entry::Batch(batch) => batch.header().leader_epoch.0,
        Entry::Message(_) => -1,
    }
}

#[cfg(test)]
mod tests;
