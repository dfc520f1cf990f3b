//! Reads segments part by part, and takes nothing that is not sound: damage is told, never copied.

use std::sync::Arc;

use bytes::Bytes;
use wire::records::{Batch, BatchError, DecompressionLimit, Entry};

use crate::log::ReadError;
use crate::segment::{Scanner, Segment, Step, load, read_full, verify};
use disk::DiskFile;

/// See the module.
#[derive(Debug)]
pub(super) struct Reading {
    segment: Arc<Segment>,
    file: Arc<dyn DiskFile>,
    position: u64,
    end: u64,
    /// What was read last: its memory serves again, once nobody has a slice of it any more.
    buffer: Bytes,
}

/// What lies in a segment: as a batch, also where it is a message of an old format.
pub(super) struct Stored {
    pub(super) batch: Batch,
    /// As it lies there.
    pub(super) bytes: Bytes,
    /// Whether nothing follows in the segment.
    pub(super) is_last: bool,
}

impl Reading {
    pub(super) fn new(segment: &Arc<Segment>, position: u64) -> Result<Reading, ReadError> {
        Ok(Reading {
            file: segment.log_file().map_err(|error| segment.unreadable(error))?,
            position,
            end: segment.size(),
            segment: Arc::clone(segment),
            buffer: Bytes::new(),
        })
    }

    /// Whether all was read.
    pub(super) fn is_at_end(&self) -> bool {
        self.position >= self.end
    }

    /// Reads about `most` bytes, one batch at least, and hands out what is whole in them, until `take` says that it is enough.
    /// Yields how much was taken.
    pub(super) fn next(
        &mut self,
        most: usize,
        limit: DecompressionLimit,
        mut take: impl FnMut(&Stored) -> Result<Go, ReadError>,
    ) -> Result<u64, ReadError> {
        let start = self.position;
        let mut rest = self.read(most).map_err(|error| self.segment.unreadable(error))?;
        while !rest.is_empty() {
            let entry = match Entry::parse(&rest) {
                // Its other part comes with the next call.
                Err(BatchError::Truncated { .. }) if self.position > start => break,
                entry => entry.map_err(|error| self.corrupt(error))?,
            };
            entry.verify_crc().map_err(|error| self.corrupt(error))?;
            let bytes = entry.bytes().clone();
            rest = rest.slice(bytes.len()..);
            let batch = match entry {
                Entry::Batch(batch) => batch,
                Entry::Message(message) => message
                    .to_batch(limit)
                    .map_err(|error| ReadError::CorruptRecords(message.last_offset(), error))?,
            };
            self.position += bytes.len() as u64;
            let is_last = self.is_at_end();
            let stored = Stored {
                batch,
                bytes,
                is_last,
            };
            if take(&stored)? == Go::No {
                break;
            }
        }
        Ok(self.position - start)
    }

    fn read(&mut self, most: usize) -> Result<Bytes, ReadError> {
        let left = usize::try_from(self.end - self.position).unwrap_or(usize::MAX);
        let mut bytes = std::mem::take(&mut self.buffer)
            .try_into_mut()
            .unwrap_or_default();
        bytes.resize(most.min(left), 0);
        let read = read_full(&*self.file, &mut bytes, self.position)?;
        bytes.truncate(read);
        let bytes = bytes.freeze();
        self.buffer = bytes.clone();
        match Entry::parse(&bytes) {
            Err(BatchError::Truncated { .. }) if read < left => self.read_large(),
            _ => Ok(bytes),
        }
    }

    /// A batch that is larger than what is read at once: whatever length it claims, only what is sound is taken into memory.
    fn read_large(&self) -> Result<Bytes, ReadError> {
        let scanned = match Scanner::new(&*self.file, self.position, self.end).step()? {
            Step::Entry(scanned) => scanned,
            Step::Broken(error) => return Err(self.corrupt(error)),
            Step::End => return Ok(Bytes::new()),
        };
        let sound = verify(&*self.file, &scanned)?.map(|()| scanned);
        let scanned = sound.map_err(|error| self.corrupt(error))?;
        let entry = load(&*self.file, &scanned)?.map_err(|error| self.corrupt(error))?;
        Ok(entry.bytes().clone())
    }

    fn corrupt(&self, error: BatchError) -> ReadError {
        self.segment.corrupt(self.position, error)
    }
}

/// Whether the next batch is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Go {
    On,
    No,
}
