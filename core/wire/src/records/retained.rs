//! What compaction leaves of a batch: the same span of offsets with fewer records, or with none.
//!
//! Records are copied as they lie, part by part, so that nothing but what is left has to fit into memory, packed. Only where
//! times become relative to a delete horizon do records change.

use std::io::{self, BufRead, Read};

use bytes::Bytes;

use super::batch::Batch;
use super::codec::{CodecError, Compression, DecompressionLimit, compress_stream};
use super::cursor::{Cursor, put_varint, put_varlong, varlong_size};
use super::header::{BATCH_HEADER_SIZE, BatchHeader, LOG_OVERHEAD, TimestampType};
use super::record::{RecordError, RecordIter, StoredRecord};

/// So much is gathered before it is packed.
const GATHERED: usize = 64 << 10;
/// The most that a batch can hold beside its header.
const RECORDS_MAX: usize = i32::MAX as usize - BATCH_HEADER_SIZE;

/// How what is left of a batch is written.
#[derive(Clone, Copy, Debug)]
pub struct Rewrite {
    /// The codec.
    pub compression: Compression,
    /// How far the batch may unpack.
    pub limit: DecompressionLimit,
    /// From when on its tombstones and markers may go, where that is to be noted (rule 116).
    pub delete_horizon_ms: Option<i64>,
}

impl Batch {
    /// The same batch with the records that `keeps` wants, at their offsets and times.
    pub fn retaining(
        &self,
        rewrite: &Rewrite,
        keeps: impl FnMut(&StoredRecord<'_>) -> bool,
    ) -> Result<Bytes, RecordError> {
        let mut retained = Retained {
            records: self.records(rewrite.limit)?,
            keeps,
            new_base: rewrite.delete_horizon_ms,
            count: 0,
            max_timestamp: i64::MIN,
            part: Vec::new(),
            position: 0,
            fault: None,
        };
        let packed = compress_stream(rewrite.compression, &mut retained, None, RECORDS_MAX);
        if let Some(fault) = retained.fault {
            return Err(fault);
        }
        let records = packed?;
        if retained.count == 0 {
            return Ok(self.emptied());
        }
        let mut header = BatchHeader {
            attributes: self.header().attributes.with_codec(rewrite.compression.codec),
            record_count: retained.count,
            ..*self.header()
        };
        if header.attributes.timestamp_type() == TimestampType::CreateTime {
            header.max_timestamp = retained.max_timestamp;
        }
        if let Some(delete_horizon_ms) = rewrite.delete_horizon_ms {
            header.attributes = header.attributes.delete_horizon();
            header.base_timestamp = delete_horizon_ms;
        }
        Ok(with_records(header, &records))
    }

    /// What is left when no record is: the span of its offsets, and what its producer did last.
    pub fn emptied(&self) -> Bytes {
        let header = BatchHeader {
            attributes: self.header().attributes.without_records(),
            base_timestamp: -1,
            record_count: 0,
            ..*self.header()
        };
        with_records(header, &[])
    }
}

fn with_records(mut header: BatchHeader, records: &[u8]) -> Bytes {
    // No more than `RECORDS_MAX`.
    header.batch_length = i32::try_from(BATCH_HEADER_SIZE - LOG_OVERHEAD + records.len()).unwrap_or(i32::MAX);
    [&header.sealed(records).to_bytes()[..], records].concat().into()
}

/// The records that are kept, one behind the other.
struct Retained<K> {
    records: RecordIter,
    keeps: K,
    /// What times are relative to from now on, where that changes.
    new_base: Option<i64>,
    count: i32,
    max_timestamp: i64,
    part: Vec<u8>,
    position: usize,
    fault: Option<RecordError>,
}

impl<K: FnMut(&StoredRecord<'_>) -> bool> Retained<K> {
    fn gather(&mut self) -> Result<(), RecordError> {
        self.part.clear();
        self.position = 0;
        while self.part.len() < GATHERED
            && let Some(record) = self.records.next_stored()
        {
            let record = record?;
            if !(self.keeps)(&record) {
                continue;
            }
            match self.new_base {
                None => self.part.extend_from_slice(record.encoded),
                Some(base) => put_relative_to(&mut self.part, &record, base, self.count)?,
            }
            self.count += 1;
            self.max_timestamp = self.max_timestamp.max(record.timestamp);
        }
        Ok(())
    }
}

/// Appends a record whose time is relative to `base`.
fn put_relative_to(
    out: &mut Vec<u8>,
    record: &StoredRecord<'_>,
    base: i64,
    index: i32,
) -> Result<(), RecordError> {
    let out_of_range = RecordError::Timestamp { index };
    let delta = record.timestamp.checked_sub(base).ok_or(out_of_range)?;
    let malformed = |_| RecordError::Malformed {
        index,
        what: "timestamp delta",
    };
    // It was read before, and is sound.
    let mut cursor = Cursor::new(record.encoded);
    cursor.varint().map_err(malformed)?;
    let attributes = cursor.i8().map_err(malformed)?;
    cursor.varlong().map_err(malformed)?;
    let length = 1 + varlong_size(delta) + cursor.remaining();
    put_varint(
        out,
        i32::try_from(length).map_err(|_| CodecError::TooLarge { limit: RECORDS_MAX })?,
    );
    out.push(attributes.cast_unsigned());
    put_varlong(out, delta);
    out.extend_from_slice(cursor.rest());
    Ok(())
}

impl<K: FnMut(&StoredRecord<'_>) -> bool> Read for Retained<K> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(into)?;
        self.consume(read);
        Ok(read)
    }
}

impl<K: FnMut(&StoredRecord<'_>) -> bool> BufRead for Retained<K> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.position >= self.part.len()
            && let Err(fault) = self.gather()
        {
            self.fault = Some(fault);
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(self.part.get(self.position..).unwrap_or_default())
    }

    fn consume(&mut self, count: usize) {
        self.position += count;
    }
}

#[cfg(test)]
mod tests {
    use model::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

    use super::super::{BatchBuilder, Codec, HeaderRef, Producer, Record};
    use super::*;

    const NOW: i64 = 1_700_000_000_000;
    const ALL: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

    fn batch(codec: Codec, count: i64, size: usize) -> Batch {
        let producer = Producer {
            id: ProducerId(7),
            epoch: ProducerEpoch(2),
            base_sequence: 40,
        };
        let mut builder = BatchBuilder::new()
            .with_base_offset(Offset(1000))
            .with_leader_epoch(LeaderEpoch(3))
            .with_compression(Compression::of(codec))
            .with_producer(producer);
        for n in 0..count {
            let (key, value) = (n.to_string(), "v".repeat(size));
            let header = HeaderRef {
                key: b"h",
                value: None,
            };
            let value = (n % 3 != 0).then_some(value.as_bytes());
            builder
                .append(NOW + n * 7 % 5, Some(key.as_bytes()), value, &[header])
                .unwrap();
        }
        Batch::parse(&builder.build().unwrap()).unwrap()
    }

    fn records(batch: &Batch) -> Vec<Record> {
        let records = batch.records(DecompressionLimit::default()).unwrap();
        records.map(Result::unwrap).collect()
    }

    fn rewrite(codec: Codec, delete_horizon_ms: Option<i64>) -> Rewrite {
        Rewrite {
            compression: Compression::of(codec),
            limit: DecompressionLimit::default(),
            delete_horizon_ms,
        }
    }

    #[test]
    fn what_is_kept_stays_as_it_was_whatever_the_codec_and_the_horizon() {
        for codec in ALL {
            for (count, size) in [(1, 0), (10, 5), (3000, 900)] {
                for horizon in [None, Some(NOW + 86_400_000)] {
                    let batch = batch(codec, count, size);
                    let keeps = |offset: Offset| offset.0 % 4 == 0;
                    let left = batch
                        .retaining(&rewrite(codec, horizon), |record| keeps(record.offset))
                        .unwrap();
                    let left = Batch::parse(&left).unwrap();
                    left.verify_crc().unwrap();
                    let mut expected = records(&batch);
                    expected.retain(|record| keeps(record.offset));
                    assert_eq!(records(&left), expected, "{codec:?} {count}");
                    let header = left.header();
                    assert_eq!(header.last_offset(), batch.header().last_offset());
                    assert_eq!(header.last_sequence(), batch.header().last_sequence());
                    assert_eq!(header.delete_horizon_ms(), horizon);
                    assert_eq!(header.attributes.codec(), Ok(codec));
                    let latest = expected.iter().map(|record| record.timestamp).max();
                    assert_eq!(Some(header.max_timestamp), latest);
                }
            }
        }
    }

    #[test]
    fn a_batch_of_which_nothing_is_left_says_what_its_producer_did_last() {
        let batch = batch(Codec::Gzip, 10, 5);
        let none = batch
            .retaining(&rewrite(Codec::Gzip, Some(5)), |_| false)
            .unwrap();
        assert_eq!(none, batch.emptied());
        let empty = Batch::parse(&none).unwrap();
        empty.verify_crc().unwrap();
        assert_eq!(records(&empty), []);
        let (was, is) = (batch.header(), empty.header());
        assert_eq!((is.size(), is.record_count), (BATCH_HEADER_SIZE, 0));
        assert_eq!(
            (is.base_offset, is.last_offset()),
            (was.base_offset, was.last_offset())
        );
        assert_eq!(
            (is.producer_id, is.last_sequence()),
            (was.producer_id, was.last_sequence())
        );
        assert_eq!(
            (is.leader_epoch, is.max_timestamp),
            (was.leader_epoch, was.max_timestamp)
        );
        assert_eq!(is.attributes.0, 0);
    }

    #[test]
    fn a_time_that_cannot_be_said_beside_the_horizon_is_refused() {
        let mut builder = BatchBuilder::new();
        builder.append(i64::MIN + 5, Some(b"k"), None, &[]).unwrap();
        let batch = Batch::parse(&builder.build().unwrap()).unwrap();
        let refused = batch.retaining(&rewrite(Codec::None, Some(NOW)), |_| true);
        assert_eq!(refused, Err(RecordError::Timestamp { index: 0 }));
        assert!(batch.retaining(&rewrite(Codec::None, None), |_| true).is_ok());
    }

    #[test]
    fn damage_in_the_middle_is_told_and_not_left_out() {
        for codec in ALL {
            let batch = batch(codec, 3000, 900);
            let mut bytes = batch.bytes().to_vec();
            let middle = bytes.len() - bytes.len() / 8;
            bytes[middle..].fill(0xa5);
            let damaged = Batch::parse(&bytes.into()).unwrap();
            let left = damaged.retaining(&rewrite(codec, None), |_| true);
            assert!(left.is_err(), "{codec:?}");
        }
    }
}
