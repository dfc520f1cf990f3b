//! Whole batches, whose records are borrowed: nothing is allocated, copied or counted for a record.

use bytes::Bytes;
use model::TopicPartition;
use wire::records::{
    BatchHeader, DecompressionLimit, Entry, HeaderRefs, RecordError, RecordRefs, TimestampType, decompress,
};

/// Records that were written together to one partition: checked, decompressed, and never none.
///
/// A batch that came uncompressed is a slice of the broker's answer, and keeps all of that in memory.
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
    /// The place in its partition.
    pub offset: i64,
    /// Milliseconds since 1970; -1 in the oldest format, which has none.
    pub timestamp: i64,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// The headers, in order: an iterator that parses them when it is asked.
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

    /// The partition.
    pub fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    /// How many records it has; at least one.
    pub fn record_count(&self) -> usize {
        self.count
    }

    /// The offset to commit when all its records are dealt with.
    pub fn next_offset(&self) -> i64 {
        self.header.last_offset().0.saturating_add(1)
    }

    /// The epoch of the leader that took it; -1 in old formats.
    pub fn leader_epoch(&self) -> i32 {
        self.header.leader_epoch.0
    }

    /// Who set the timestamps; `None` where there are none.
    pub fn timestamp_type(&self) -> Option<TimestampType> {
        self.timestamp_type
    }

    /// The records, in order.
    #[inline]
    pub fn records(&self) -> BorrowedRecords<'_> {
        BorrowedRecords {
            batch: self,
            walk: RecordRefs::new(&self.payload, self.header.record_count),
            left: self.count,
        }
    }

    /// A key or value to keep beyond the batch. Shares the batch's memory; bytes from elsewhere are copied.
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

/// The records of a batch; see [`ConsumerBatch::records`].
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
