//! What a producer takes and what it gives back.

use bytes::Bytes;
use model::TopicPartition;
use wire::records::{HeaderRef, RecordHeader};

use super::encoder::varint_size;

/// A record to send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerRecord {
    /// The topic.
    pub topic: String,
    /// The partition. If `None`, the producer chooses by key, or balances the load if there is no key.
    pub partition: Option<i32>,
    /// The timestamp in milliseconds since the Unix epoch; `None` uses the current time.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Option<Bytes>,
    /// The value. `None` is a tombstone, which deletes the key in a compacted topic.
    pub value: Option<Bytes>,
    /// The headers, in order.
    pub headers: Vec<RecordHeader>,
}

impl ProducerRecord {
    /// Returns the size that counts against `max.request.size`.
    pub fn size(&self) -> usize {
        let headers = Vec::from_iter(self.headers.iter().map(RecordHeader::borrowed));
        let view = RecordView {
            key: self.key.as_deref(),
            value: self.value.as_deref(),
            headers: &headers,
            ..RecordView::default()
        };
        view.size()
    }

    /// Creates a record with only a value.
    pub fn new(topic: impl Into<String>, value: impl Into<Bytes>) -> ProducerRecord {
        ProducerRecord {
            topic: topic.into(),
            value: Some(value.into()),
            ..ProducerRecord::default()
        }
    }
}

/// A borrowed record to send. Its data is needed only until it is appended to a batch.
#[derive(Clone, Copy, Debug, Default)]
pub struct RecordView<'a> {
    /// The topic.
    pub topic: &'a str,
    /// The partition. If `None`, the producer chooses by key, or balances the load if there is no key.
    pub partition: Option<i32>,
    /// The timestamp in milliseconds since the Unix epoch; `None` uses the current time.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value. `None` is a tombstone, which deletes the key in a compacted topic.
    pub value: Option<&'a [u8]>,
    /// The headers, in order.
    pub headers: &'a [HeaderRef<'a>],
}

impl RecordView<'_> {
    /// About the bytes it takes in a batch: timestamp and offset as in a batch of usual length.
    #[inline]
    pub(crate) fn size(&self) -> usize {
        let body = 5 + self.content_size();
        varint_size(body as i64) + body
    }

    /// The bytes of key, value and headers with their lengths.
    #[inline]
    pub(super) fn content_size(&self) -> usize {
        let sized = |bytes: Option<&[u8]>| bytes.map_or(1, |it| varint_size(it.len() as i64) + it.len());
        let headers = self.headers.iter();
        let headers = headers.map(|header| sized(Some(header.key)) + sized(header.value));
        sized(self.key) + sized(self.value) + varint_size(self.headers.len() as i64) + headers.sum::<usize>()
    }
}

/// The metadata of a delivered record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The partition.
    pub partition: TopicPartition,
    /// The offset; `None` with `acks=0`, or if the broker confirmed the record without its offset.
    pub offset: Option<i64>,
    /// The record's timestamp: the producer's, or the broker's if the topic uses `LogAppendTime`.
    pub timestamp: i64,
    /// When the broker's response arrived.
    pub acknowledged: std::time::Instant,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_of_a_record_is_what_it_takes_in_a_batch() {
        let value = [0; 200];
        let header = HeaderRef {
            key: b"k",
            value: None,
        };
        for (value, headers) in [
            (Some(&value[..]), &[][..]),
            (None, &[header]),
            (Some(b"v"), &[header]),
        ] {
            let record = RecordView {
                value,
                headers,
                ..RecordView::default()
            };
            let mut builder = wire::records::BatchBuilder::new();
            let before = builder.size();
            builder.append(5, None, value, headers).unwrap();
            let taken = builder.size() - before;
            // Two bytes are left for a timestamp and an offset that are not the first of the batch.
            assert_eq!(record.size(), taken + 2, "{record:?}");
        }
    }
}
