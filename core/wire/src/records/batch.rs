//! A batch viewed in place, and the iterators over a record set.

use std::vec;

use bytes::Bytes;
use model::Offset;

use super::builder::Producer;
use super::codec::DecompressionLimit;
use super::header::{BATCH_HEADER_SIZE, BatchError, BatchHeader, CRC_START, EntryPrefix, TimestampType};
use super::legacy::Message;
use super::record::{Record, RecordError, RecordIter};
use super::unpacked::Unpacked;

/// A batch of magic 2: its header in numbers and its bytes, shared with the frame or file they came from.
#[derive(Clone, Debug)]
pub struct Batch {
    header: BatchHeader,
    bytes: Bytes,
}

impl Batch {
    /// The batch at the start of `bytes`, which may go on behind it.
    pub fn parse(bytes: &Bytes) -> Result<Batch, BatchError> {
        let header = BatchHeader::parse(bytes)?;
        let needed = header.size();
        if bytes.len() < needed {
            return Err(BatchError::Truncated {
                needed,
                available: bytes.len(),
            });
        }
        Ok(Batch {
            header,
            bytes: bytes.slice(..needed),
        })
    }

    /// The header.
    pub fn header(&self) -> &BatchHeader {
        &self.header
    }

    /// The bytes, header included.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// The records as they lie in the batch, compressed or not.
    pub fn stored_records(&self) -> Bytes {
        self.bytes.slice(BATCH_HEADER_SIZE.min(self.bytes.len())..)
    }

    /// The same records of a producer with another id, epoch or sequence number.
    pub fn renumbered(&self, producer: Producer) -> Bytes {
        let records = self.stored_records();
        let header = BatchHeader {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            base_sequence: producer.base_sequence,
            ..self.header
        };
        let head = header.sealed(&records).to_bytes();
        [&head[..], &records].concat().into()
    }

    /// Rule 5: the checksum of everything from the attributes on.
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let computed = super::crc32c(self.bytes.get(CRC_START..).unwrap_or_default());
        if computed == self.header.crc {
            return Ok(());
        }
        Err(BatchError::Checksum {
            stored: self.header.crc,
            computed,
        })
    }

    /// The records, to be looked at one after the other while they are unpacked.
    pub fn unpacked(&self, limit: DecompressionLimit) -> Result<Unpacked, RecordError> {
        let codec = self.header.attributes.codec()?;
        Ok(Unpacked::new(
            codec,
            self.stored_records(),
            self.header.record_count,
            limit,
        )?)
    }

    /// The records with absolute offsets and times.
    pub fn records(&self, limit: DecompressionLimit) -> Result<RecordIter, RecordError> {
        Ok(RecordIter::new(&self.header, self.unpacked(limit)?))
    }
}

/// Steps over a record set of magic 2. Every byte must belong to a whole batch: what does not is an error, after which
/// the iterator ends. A reader of fetched data takes [`BatchError::Truncated`] for the end.
#[derive(Clone, Debug)]
pub struct Batches {
    rest: Bytes,
}

/// The batches of a record set; see [`Batches`].
pub fn batches(bytes: &Bytes) -> Batches {
    Batches { rest: bytes.clone() }
}

impl Batches {
    /// The bytes not stepped over yet.
    pub fn rest(&self) -> &Bytes {
        &self.rest
    }
}

impl Iterator for Batches {
    type Item = Result<Batch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let batch = Batch::parse(&self.rest);
        match &batch {
            Ok(batch) => self.rest = self.rest.slice(batch.bytes.len()..),
            Err(_) => self.rest = Bytes::new(),
        }
        Some(batch)
    }
}

/// An entry of a log of any age.
#[derive(Clone, Debug)]
pub enum Entry {
    /// A batch, magic 2.
    Batch(Batch),
    /// A message, magic 0 or 1; a compressed one wraps a message set.
    Message(Message),
}

impl Entry {
    /// The entry at the start of `bytes`, which may go on behind it.
    pub fn parse(bytes: &Bytes) -> Result<Entry, BatchError> {
        match EntryPrefix::parse(bytes)?.magic {
            2 => Batch::parse(bytes).map(Entry::Batch),
            _ => Message::parse(bytes).map(Entry::Message),
        }
    }

    /// The bytes of the entry.
    pub fn bytes(&self) -> &Bytes {
        match self {
            Entry::Batch(batch) => batch.bytes(),
            Entry::Message(message) => message.bytes(),
        }
    }

    /// The format: 0, 1 or 2.
    pub fn magic(&self) -> i8 {
        match self {
            Entry::Batch(_) => 2,
            Entry::Message(message) => message.magic(),
        }
    }

    /// The last offset.
    pub fn last_offset(&self) -> Offset {
        match self {
            Entry::Batch(batch) => batch.header.last_offset(),
            Entry::Message(message) => message.last_offset(),
        }
    }

    /// The largest timestamp by the header; -1 where there is none.
    pub fn max_timestamp(&self) -> i64 {
        match self {
            Entry::Batch(batch) => batch.header.max_timestamp,
            Entry::Message(message) => message.timestamp(),
        }
    }

    /// Who set the timestamps; `None` for magic 0, which has none.
    pub fn timestamp_type(&self) -> Option<TimestampType> {
        match self {
            Entry::Batch(batch) => Some(batch.header.attributes.timestamp_type()),
            Entry::Message(message) => message.timestamp_type(),
        }
    }

    /// Checks the checksum: CRC-32C of a batch, CRC-32 of a message.
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        match self {
            Entry::Batch(batch) => batch.verify_crc(),
            Entry::Message(message) => message.verify_crc(),
        }
    }

    /// All records, with absolute offsets and times.
    pub fn records(&self, limit: DecompressionLimit) -> Result<EntryRecords, RecordError> {
        match self {
            Entry::Batch(batch) => batch.records(limit).map(EntryRecords::Batch),
            Entry::Message(message) => message
                .records(limit)
                .map(|records| EntryRecords::Messages(records.into_iter())),
        }
    }
}

/// The records of an entry; see [`Entry::records`].
#[derive(Debug)]
pub enum EntryRecords {
    /// Of a batch.
    Batch(RecordIter),
    /// Old messages, which are read at once.
    Messages(vec::IntoIter<Record>),
}

impl Iterator for EntryRecords {
    type Item = Result<Record, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            EntryRecords::Batch(records) => records.next(),
            EntryRecords::Messages(records) => records.next().map(Ok),
        }
    }
}

/// Steps over a record set of any magic; as strict as [`Batches`].
#[derive(Clone, Debug)]
pub struct Entries {
    rest: Bytes,
}

/// The entries of a record set; see [`Entries`].
pub fn entries(bytes: &Bytes) -> Entries {
    Entries { rest: bytes.clone() }
}

impl Iterator for Entries {
    type Item = Result<Entry, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let entry = Entry::parse(&self.rest);
        match &entry {
            Ok(entry) => self.rest = self.rest.slice(entry.bytes().len()..),
            Err(_) => self.rest = Bytes::new(),
        }
        Some(entry)
    }
}
