//! What a dead letter says: in its headers which record was given up, by whom and why; if the group wants it, the key and
//! the value of that record too.

use std::iter::Peekable;
use std::ops::Range;

use broker_replicas::HostedPartition;
use broker_runtime::clock::now_ms;
use bytes::Bytes;
use model::Offset;
use replication::FetchRefused;
use share::{Cause, DeadLetter};
use wire::records::{BatchBuilder, DecompressionLimit, EntryRecords, HeaderRef, Record, entries};

/// No letter is added to a batch of this size.
const BATCH_BYTES: usize = 512 << 10;

/// What letters have of their records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Copying {
    Nothing,
    /// As far as the log still has them.
    KeyAndValue,
}

/// A batch of letters.
pub(super) struct Letters {
    pub(super) batch: Bytes,
    /// The records that they are about.
    pub(super) offsets: Vec<Range<i64>>,
    /// How many of them were to be copied, and are not there for that.
    pub(super) without_record: usize,
}

impl Letters {
    /// Of the first of `due`, as many as fit. May wait for the disk.
    pub(super) fn compose(
        group: &str,
        log: &HostedPartition,
        due: &[DeadLetter],
        copying: Copying,
    ) -> Result<Letters, String> {
        let (source, now_ms) = (log.topic_partition(), now_ms());
        let (mut batch, mut offsets, mut without_record) = (BatchBuilder::new(), Vec::new(), 0);
        let mut originals = Originals {
            log,
            end: 0,
            records: None,
        };
        let mut is_readable = true;
        for letter in due {
            let mut offset = letter.offsets.start;
            while is_readable && offset < letter.offsets.end && batch.size() < BATCH_BYTES {
                let original = match copying {
                    Copying::KeyAndValue => match originals.at(offset) {
                        // Records in the bucket may never all be cached at once.
                        Err(_) if batch.record_count() > 0 => {
                            is_readable = false;
                            break;
                        }
                        original => original?,
                    },
                    Copying::Nothing => None,
                };
                without_record += usize::from(copying == Copying::KeyAndValue && original.is_none());
                let (key, value) = original.map_or((None, None), |record| (record.key, record.value));
                let texts = [
                    ("__dlq.errors.topic", source.topic.to_string()),
                    ("__dlq.errors.partition", source.partition.to_string()),
                    ("__dlq.errors.offset", offset.to_string()),
                    ("__dlq.errors.group", group.to_owned()),
                    ("__dlq.errors.delivery.count", letter.deliveries.to_string()),
                    ("__dlq.errors.message", message(letter.cause).to_owned()),
                ];
                let headers = texts.each_ref().map(|(key, value)| HeaderRef {
                    key: key.as_bytes(),
                    value: Some(value.as_bytes()),
                });
                let added = batch.append(now_ms, key.as_deref(), value.as_deref(), &headers);
                added.map_err(|error| error.to_string())?;
                offset += 1;
            }
            offsets.push(letter.offsets.start..offset);
        }
        let batch = batch.build().map_err(|error| error.to_string())?;
        Ok(Letters {
            batch,
            offsets,
            without_record,
        })
    }
}

/// As Apache Kafka has it: readers of the topic tell the causes by these texts.
fn message(cause: Cause) -> &'static str {
    match cause {
        Cause::Rejected => "Offset rejected by client.",
        Cause::DeliveryLimit => "Offset delivery count exceeded the threshold.",
    }
}

/// Finds records by ascending offsets, and reads each batch once.
struct Originals<'l> {
    log: &'l HostedPartition,
    /// Behind the batch that was read last.
    end: i64,
    records: Option<Peekable<EntryRecords>>,
}

impl Originals<'_> {
    /// `None` for a record that is gone or cannot be read, which may be the very reason why it was given up.
    fn at(&mut self, offset: i64) -> Result<Option<Record>, String> {
        if offset >= self.end {
            self.read_batch(offset)?;
        }
        let Some(records) = &mut self.records else {
            return Ok(None);
        };
        let is_reached = |record: &Result<Record, _>| record.as_ref().is_ok_and(|it| it.offset.0 <= offset);
        while let Some(Ok(record)) = records.next_if(is_reached) {
            if record.offset.0 == offset {
                return Ok(Some(record));
            }
        }
        Ok(None)
    }

    fn read_batch(&mut self, offset: i64) -> Result<(), String> {
        self.records = None;
        let unreadable = |error: &dyn std::fmt::Display| format!("cannot read offset {offset}: {error}");
        let bytes = match self.log.read_log(Offset(offset), 1) {
            Ok(fetched) => fetched.records.to_bytes().map_err(|error| unreadable(&error))?,
            Err(FetchRefused::OutOfRange(_)) => return Ok(()),
            Err(error) => return Err(unreadable(&error)),
        };
        if let Some(Ok(entry)) = entries(&bytes).next() {
            self.end = entry.last_offset().0.saturating_add(1);
            // The copy gets a new checksum, which would hide the damage from its readers.
            if entry.verify_crc().is_ok() {
                let records = entry.records(DecompressionLimit::default());
                self.records = records.ok().map(Iterator::peekable);
            }
        }
        Ok(())
    }
}
