//! Whole batches, whose records are borrowed: nothing is allocated, copied or counted for a record.

use bytes::Bytes;
use model::TopicPartition;
use wire::records::{
    BatchHeader, DecompressionLimit, Entry, HeaderRefs, RecordError, RecordRefs, TimestampType, decompress,
};

/// A record batch from one partition: validated, decompressed and never empty.
///
/// An uncompressed batch is a slice of the fetch response, and keeps the whole response in memory.
#[derive(Clone, Debug)]
pub struct ConsumerBatch {
    partition: TopicPartition,
    header: BatchHeader,
    timestamp_type: Option<TimestampType>,
    payload: Bytes,
    /// Records before this offset are left out.
    from: i64,
    count: usize,
}

/// A record of a [`ConsumerBatch`].
#[derive(Clone, Copy, Debug)]
pub struct BorrowedRecord<'a> {
    /// The offset in the partition.
    pub offset: i64,
    /// The timestamp in milliseconds since the Unix epoch; -1 in message format v0, which has none.
    pub timestamp: i64,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// An iterator that parses the headers lazily, in order.
    pub headers: HeaderRefs<'a>,
}

impl ConsumerBatch {
    /// The records of an entry from an offset on, if it has any. All are walked once here, so that a malformed one is an
    /// error before the position moves, and iterating cannot fail.
    pub(super) fn of(
        partition: &TopicPartition,
        entry: Entry,
        from: i64,
        limit: DecompressionLimit,
    ) -> Result<Option<ConsumerBatch>, RecordError> {
        let timestamp_type = entry.timestamp_type();
        let batch = match entry {
            Entry::Batch(batch) => batch,
            Entry::Message(message) => message.to_batch(limit)?,
        };
        let header = *batch.header();
        let payload = decompress(header.attributes.codec()?, &batch.stored_records(), limit.batch)?;
        let mut count = 0;
        for (record, index) in RecordRefs::new(&payload, header.record_count).zip(0..=i32::MAX) {
            let record = record?;
            let (offset, _) = header.place_of(index, record.offset_delta, record.timestamp_delta)?;
            count += usize::from(offset.0 >= from);
        }
        Ok((count > 0).then(|| ConsumerBatch {
            partition: partition.clone(),
            header,
            timestamp_type,
            payload,
            from,
            count,
        }))
    }

    /// The bytes of its records, decompressed.
    pub(super) fn size(&self) -> usize {
        self.payload.len()
    }

    /// Returns the partition.
    pub fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    /// Returns the number of records, which is at least one.
    pub fn record_count(&self) -> usize {
        self.count
    }

    /// Returns the offset to commit after processing all records in the batch.
    pub fn next_offset(&self) -> i64 {
        self.header.last_offset().0.saturating_add(1)
    }

    /// Returns the leader epoch of the batch; -1 in old message formats.
    pub fn leader_epoch(&self) -> i32 {
        self.header.leader_epoch.0
    }

    /// Returns the timestamp type; `None` if the records have no timestamps.
    pub fn timestamp_type(&self) -> Option<TimestampType> {
        self.timestamp_type
    }

    /// Returns an iterator over the records, in offset order.
    #[inline]
    pub fn records(&self) -> BorrowedRecords<'_> {
        BorrowedRecords {
            batch: self,
            walk: RecordRefs::new(&self.payload, self.header.record_count),
            left: self.count,
        }
    }

    /// Returns a key or value as `Bytes` that can outlive the batch. Shares the batch's memory, and copies
    /// `part` only if it is not from this batch.
    pub fn share(&self, part: &[u8]) -> Bytes {
        let (whole, inner) = (self.payload.as_ptr_range(), part.as_ptr_range());
        if whole.start <= inner.start && inner.end <= whole.end {
            return self.payload.slice_ref(part);
        }
        Bytes::copy_from_slice(part)
    }
}

impl<'a> IntoIterator for &'a ConsumerBatch {
    type Item = BorrowedRecord<'a>;
    type IntoIter = BorrowedRecords<'a>;

    #[inline]
    fn into_iter(self) -> BorrowedRecords<'a> {
        self.records()
    }
}

/// An iterator over the records of a batch. See [`ConsumerBatch::records`].
#[derive(Clone, Debug)]
pub struct BorrowedRecords<'a> {
    batch: &'a ConsumerBatch,
    walk: RecordRefs<'a>,
    left: usize,
}

impl<'a> Iterator for BorrowedRecords<'a> {
    type Item = BorrowedRecord<'a>;

    #[inline]
    fn next(&mut self) -> Option<BorrowedRecord<'a>> {
        loop {
            let record = self.walk.next()?.ok()?;
            let place = self
                .batch
                .header
                .place_of(0, record.offset_delta, record.timestamp_delta);
            let (offset, timestamp) = place.ok()?;
            if offset.0 >= self.batch.from {
                self.left = self.left.saturating_sub(1);
                return Some(BorrowedRecord {
                    offset: offset.0,
                    timestamp,
                    key: record.key,
                    value: record.value,
                    headers: record.headers,
                });
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for BorrowedRecords<'_> {}
