//! Buffers a task's output until the producer takes it, because sending may block and processing must not.

use std::ops::Range;
use std::sync::Arc;

use client::{HeaderRef, RecordHeaders, RecordView};

/// A topic, and a partition unless the key chooses it.
pub(crate) type Address<'a> = (&'a Arc<str>, Option<i32>);

/// Encoded records in order, their bytes in one buffer.
#[derive(Debug, Default)]
pub(crate) struct Output {
    /// Sinks encode into it.
    pub(crate) bytes: Vec<u8>,
    topics: Vec<Arc<str>>,
    records: Vec<Written>,
}

#[derive(Debug)]
struct Written {
    topic: usize,
    partition: Option<i32>,
    key: Option<Range<usize>>,
    value: Option<Range<usize>>,
    timestamp: i64,
    headers: Option<RecordHeaders>,
}

impl Output {
    pub(crate) fn push(
        &mut self,
        to: Address<'_>,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        timestamp: i64,
        headers: &RecordHeaders,
    ) {
        let [key, value] = [key, value].map(|part| {
            let start = self.bytes.len();
            self.bytes.extend_from_slice(part?);
            Some(start..self.bytes.len())
        });
        self.push_encoded(to, key, value, timestamp, headers);
    }

    /// Takes a record whose key and value are in the buffer already.
    #[inline]
    pub(crate) fn push_encoded(
        &mut self,
        (topic, partition): Address<'_>,
        key: Option<Range<usize>>,
        value: Option<Range<usize>>,
        timestamp: i64,
        headers: &RecordHeaders,
    ) {
        let mut recent = self.topics.iter().enumerate().rev().take(8);
        let known = recent
            .find(|(_, other)| Arc::ptr_eq(other, topic))
            .map(|(place, _)| place);
        let topic = known.unwrap_or_else(|| {
            self.topics.push(topic.clone());
            self.topics.len() - 1
        });
        self.records.push(Written {
            topic,
            partition,
            key,
            value,
            timestamp,
            headers: (!headers.is_empty()).then(|| headers.clone()),
        });
    }

    pub(crate) fn len(&self) -> usize {
        self.records.len()
    }

    /// The topics of the records, possibly with duplicates.
    pub(crate) fn topics(&self) -> &[Arc<str>] {
        &self.topics
    }

    /// The estimated memory in bytes.
    pub(crate) fn size(&self) -> usize {
        self.bytes.len() + size_of_val(&self.records[..])
    }

    /// The record at an index; `headers` is a buffer for its headers.
    #[inline]
    pub(crate) fn get<'a: 'b, 'b>(
        &'a self,
        place: usize,
        headers: &'b mut Vec<HeaderRef<'a>>,
    ) -> RecordView<'b> {
        let record = &self.records[place];
        headers.clear();
        headers.extend(record.headers.iter().flat_map(RecordHeaders::borrowed));
        RecordView {
            topic: &self.topics[record.topic],
            partition: record.partition,
            timestamp: Some(record.timestamp),
            key: record.key.clone().map(|range| &self.bytes[range]),
            value: record.value.clone().map(|range| &self.bytes[range]),
            headers,
        }
    }

    /// Removes the records, and keeps enough capacity for a typical batch.
    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        self.bytes.shrink_to(256 << 10);
        self.topics.clear();
        self.records.clear();
        self.records.shrink_to(8 << 10);
    }
}
