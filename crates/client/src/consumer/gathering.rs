//! The shapes in which what was fetched leaves the buffer: some records, one record, whole batches.

use super::batch::ConsumerBatch;
use super::fetched::Fetched;
use super::record::ConsumerRecord;
use crate::error::ClientError;

/// Records of one poll that have room from the start, at most.
const RESERVED: usize = 4096;
/// A poll that has so many bytes takes no more. `fetch.max.bytes` counts them compressed, which may be next to nothing.
const BYTES_MAX: usize = 64 << 20;

/// What one call gives out.
pub(crate) trait Gathering: Send {
    /// How many records it has.
    fn count(&self) -> usize;

    /// Whether it takes no more.
    fn is_full(&self) -> bool;

    /// Takes until it is full, or the answer has no more, which is true then.
    fn gather(&mut self, fetched: &mut Fetched) -> Result<bool, ClientError>;
}

/// Records, or batches, up to a number of records and of bytes.
pub(crate) struct UpTo<T> {
    pub(crate) items: Vec<T>,
    count: usize,
    limit: usize,
    bytes_left: usize,
}

impl<T> UpTo<T> {
    pub(crate) fn new(limit: usize) -> UpTo<T> {
        UpTo {
            items: Vec::new(),
            count: 0,
            limit: limit.max(1),
            bytes_left: BYTES_MAX,
        }
    }
}

impl Gathering for UpTo<ConsumerRecord> {
    fn count(&self) -> usize {
        self.items.len()
    }

    fn is_full(&self) -> bool {
        self.items.len() >= self.limit || self.bytes_left == 0
    }

    fn gather(&mut self, fetched: &mut Fetched) -> Result<bool, ClientError> {
        let room = self.limit - self.items.len();
        let at_most = usize::try_from(fetched.end().saturating_sub(fetched.next_offset()));
        self.items.reserve(at_most.unwrap_or(0).min(room).min(RESERVED));
        fetched.read(|record| {
            self.bytes_left = self.bytes_left.saturating_sub(size_of_content(&record));
            self.items.push(record);
            !self.is_full()
        })
    }
}

#[inline]
fn size_of_content(record: &ConsumerRecord) -> usize {
    let size = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len);
    let headers = record.headers.borrowed().map(|it| it.key.len() + size(it.value));
    size(record.key.as_deref()) + size(record.value.as_deref()) + headers.sum::<usize>()
}

impl Gathering for Option<ConsumerRecord> {
    fn count(&self) -> usize {
        usize::from(self.is_some())
    }

    fn is_full(&self) -> bool {
        self.is_some()
    }

    fn gather(&mut self, fetched: &mut Fetched) -> Result<bool, ClientError> {
        fetched.read(|record| {
            *self = Some(record);
            false
        })
    }
}

impl Gathering for UpTo<ConsumerBatch> {
    fn count(&self) -> usize {
        self.count
    }

    fn is_full(&self) -> bool {
        self.count >= self.limit || self.bytes_left == 0
    }

    fn gather(&mut self, fetched: &mut Fetched) -> Result<bool, ClientError> {
        while !self.is_full() {
            let Some(batch) = fetched.next_batch()? else {
                return Ok(true);
            };
            self.count += batch.record_count();
            self.bytes_left = self.bytes_left.saturating_sub(batch.size());
            self.items.push(batch);
        }
        Ok(fetched.is_used_up())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use model::{Offset, TopicPartition};
    use wire::records::{BatchBuilder, Codec, Compression};

    use super::*;
    use crate::config::ConsumerConfig;

    /// How far a poll with room for 2500 bytes comes in small batches that have one record of 1000 each.
    fn gathered<T>() -> (usize, i64)
    where
        UpTo<T>: Gathering,
    {
        let batch = |offset| {
            let batch = BatchBuilder::new().with_base_offset(Offset(offset));
            let mut batch = batch.with_compression(Compression::of(Codec::Lz4));
            batch
                .append_at(Offset(offset), 1, None, Some(&[0; 1000]), &[])
                .unwrap();
            batch.build().unwrap()
        };
        let bytes: Bytes = (0..9).flat_map(batch).collect();
        let mut fetched = Fetched::new(
            TopicPartition::new("t", 0),
            1,
            0,
            &bytes,
            &ConsumerConfig::default(),
        );
        let mut poll = UpTo::<T> {
            bytes_left: 2500,
            ..UpTo::new(500)
        };
        assert!(!poll.gather(&mut fetched).unwrap() && poll.is_full());
        (poll.count(), fetched.next_offset())
    }

    #[test]
    fn a_poll_ends_by_what_its_records_weigh_decompressed() {
        assert_eq!(gathered::<ConsumerRecord>(), (3, 3));
        assert_eq!(gathered::<ConsumerBatch>(), (3, 3));
    }
}
