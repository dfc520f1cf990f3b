//! Records written to the buffer in which they go over the wire, and those buffers between their uses.
//!
//! `wire::records::BatchBuilder` makes the same bytes in a new allocation each time. With batches of a megabyte that is a
//! page fault for every twenty small records, which costs more than writing them.

use std::sync::Arc;

use bytes::Bytes;
use model::{LeaderEpoch, Offset};
use parking_lot::Mutex;
use wire::records::{
    Attributes, BATCH_HEADER_SIZE, BatchHeader, BuildError, Codec, Compression, HeaderRef, Producer, compress,
};

use super::record::RecordView;

/// The bytes of a batch that its length does not count: the base offset and the length itself.
const LOG_OVERHEAD: usize = 12;
/// By so much the distances of a record's timestamp and offset may be longer than its size reckons.
const SLACK: usize = 16;

/// What all batches of a producer have in common, and the buffers of those that are done: never more than were in use
/// at once.
#[derive(Debug)]
pub(super) struct Format {
    compression: Compression,
    attributes: Attributes,
    capacity: usize,
    spare: Mutex<Vec<Vec<u8>>>,
}

impl Format {
    pub(super) fn new(compression: Compression, attributes: Attributes, batch_size: usize) -> Arc<Format> {
        Arc::new(Format {
            compression,
            attributes: attributes.with_codec(compression.codec),
            capacity: batch_size.saturating_add(BATCH_HEADER_SIZE + SLACK),
            spare: Mutex::default(),
        })
    }

    /// Gives the spare buffers back to the allocator.
    pub(super) fn shrink(&self) {
        let _spare = std::mem::take(&mut *self.spare.lock());
    }
}

/// Room for a header, then records.
struct Buffer {
    bytes: Vec<u8>,
    format: Arc<Format>,
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if self.bytes.capacity() == self.format.capacity {
            self.bytes.clear();
            self.format.spare.lock().push(std::mem::take(&mut self.bytes));
        }
    }
}

/// A batch that takes records.
pub(super) struct Encoder {
    buffer: Buffer,
    base_timestamp: i64,
    max_timestamp: i64,
    count: i32,
}

impl Encoder {
    /// An empty batch with room for `size` bytes of records, or for those of a usual batch where that is more.
    pub(super) fn new(format: &Arc<Format>, size: usize) -> Encoder {
        let capacity = format.capacity.max(size + BATCH_HEADER_SIZE + SLACK);
        let spare = (capacity == format.capacity).then(|| format.spare.lock().pop());
        let mut bytes = spare.flatten().unwrap_or_else(|| Vec::with_capacity(capacity));
        bytes.resize(BATCH_HEADER_SIZE, 0);
        let format = format.clone();
        Encoder {
            buffer: Buffer { bytes, format },
            base_timestamp: 0,
            max_timestamp: i64::MIN,
            count: 0,
        }
    }

    /// The bytes of its records.
    pub(super) fn size(&self) -> usize {
        self.buffer.bytes.len().saturating_sub(BATCH_HEADER_SIZE)
    }

    /// Writes a record behind the others.
    #[inline]
    pub(super) fn append(&mut self, timestamp: i64, record: &RecordView<'_>) -> Result<(), BuildError> {
        if self.count == 0 {
            self.base_timestamp = timestamp;
        }
        let base = self.base_timestamp;
        let Some(distance) = timestamp.checked_sub(base) else {
            return Err(BuildError::Timestamp { timestamp, base });
        };
        let length = 1 + varint_size(distance) + varint_size(self.count.into()) + record.content_size();
        let out = &mut self.buffer.bytes;
        put_varint(out, length as i64);
        out.push(0);
        put_varint(out, distance);
        put_varint(out, self.count.into());
        put_nullable(out, record.key);
        put_nullable(out, record.value);
        put_varint(out, record.headers.len() as i64);
        for HeaderRef { key, value } in record.headers {
            put_nullable(out, Some(key));
            put_nullable(out, *value);
        }
        self.max_timestamp = self.max_timestamp.max(timestamp);
        self.count = self.count.saturating_add(1);
        Ok(())
    }

    /// The batch, compressed and with its checksum; this is spent by it. Its buffer is used again when the last who holds
    /// these bytes lets them go.
    pub(super) fn seal(&mut self, producer: Producer) -> Result<Bytes, BuildError> {
        let format = self.buffer.format.clone();
        let mut bytes = std::mem::take(&mut self.buffer.bytes);
        if format.compression.codec != Codec::None {
            let records = bytes.get(BATCH_HEADER_SIZE..).unwrap_or_default();
            let records = compress(format.compression, records)?;
            bytes.truncate(BATCH_HEADER_SIZE);
            bytes.extend_from_slice(&records);
        }
        let size = bytes.len();
        let (head, records) = bytes.split_first_chunk_mut().ok_or(BuildError::Empty)?;
        let header = BatchHeader {
            base_offset: Offset::ZERO,
            batch_length: i32::try_from(size - LOG_OVERHEAD).map_err(|_| BuildError::TooLarge(size))?,
            leader_epoch: LeaderEpoch::NONE,
            crc: 0,
            attributes: format.attributes,
            last_offset_delta: self.count - 1,
            base_timestamp: self.base_timestamp,
            max_timestamp: self.max_timestamp,
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            base_sequence: producer.base_sequence,
            record_count: self.count,
        };
        *head = header.sealed(records).to_bytes();
        Ok(Bytes::from_owner(Buffer { bytes, format }))
    }
}

fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

/// The bytes of a number as a varint.
#[inline]
pub(super) fn varint_size(value: i64) -> usize {
    (zigzag(value) | 1).ilog2() as usize / 7 + 1
}

#[inline]
fn put_varint(out: &mut Vec<u8>, value: i64) {
    let mut rest = zigzag(value);
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

#[inline]
fn put_nullable(out: &mut Vec<u8>, bytes: Option<&[u8]>) {
    match bytes {
        None => put_varint(out, -1),
        Some(bytes) => {
            put_varint(out, bytes.len() as i64);
            out.extend_from_slice(bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::records::BatchBuilder;

    use super::*;

    #[test]
    fn the_bytes_are_those_of_the_wires_builder_also_in_a_buffer_used_before() {
        let long = [7; 300];
        let headers = [None, Some(&long[..])].map(|value| HeaderRef { key: b"h", value });
        for codec in [Codec::None, Codec::Lz4] {
            let compression = Compression::of(codec);
            let format = Format::new(compression, Attributes::default().transactional(), 200_000);
            for count in [200, 70] {
                let mut encoder = Encoder::new(&format, 0);
                assert!(format.spare.lock().is_empty());
                let mut builder = BatchBuilder::new().with_compression(compression).transactional();
                for n in 0..count {
                    let record = RecordView {
                        key: (n % 2 == 0).then(|| &long[..n]),
                        value: (n % 5 != 0).then(|| &long[n..]),
                        headers: &headers[..n % 3],
                        ..RecordView::default()
                    };
                    let at = 1 << ((n + 20) % 63);
                    encoder.append(at, &record).unwrap();
                    builder
                        .append(at, record.key, record.value, record.headers)
                        .unwrap();
                }
                assert_eq!(encoder.seal(Producer::NONE).unwrap(), builder.build().unwrap());
                assert_eq!(format.spare.lock().len(), 1);
            }
        }
    }
}
