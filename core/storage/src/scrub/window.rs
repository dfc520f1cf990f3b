//! Reads a file past the page cache, through one aligned buffer. A missing file reads as an empty one, and a page that the
//! disk cannot read as garbage: both are damage like any other.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use rustix::io::Errno;
use wire::records::{BATCH_HEADER_SIZE, BatchError, Entry, crc32c_append};

use crate::segment::{CRC_START, LEGACY_MAX, Scanned, parse_entry};
use disk::{Disk, DiskFile, UNCACHED_ALIGNMENT as PAGE, aligned_buffer, if_there};

/// So much is read at a time.
pub(super) const CHUNK: usize = 512 << 10;
/// With more unreadable pages in one file it is the disk that has failed.
const UNREADABLE_MAX: usize = 1024;
/// Stands in for what cannot be read; no magic of a batch.
const GARBAGE: u8 = 0xA5;

/// See the module.
#[derive(Debug)]
pub(super) struct Window {
    file: Option<Arc<dyn DiskFile>>,
    length: u64,
    buffer: Vec<u8>,
    /// Where the aligned part of the buffer begins.
    skipped: usize,
    /// What it holds of the file.
    held: Range<u64>,
    unreadable: usize,
    /// The bytes read so far.
    pub(super) read: u64,
}

impl Window {
    pub(super) fn open(disk: &dyn Disk, path: &Path) -> io::Result<Window> {
        let file = if_there(disk.open_uncached(path))?;
        let length = file.as_ref().map_or(Ok(0), |file| file.len())?;
        let (buffer, skipped) = aligned_buffer(at_most(length, CHUNK).next_multiple_of(PAGE));
        Ok(Window {
            file,
            length,
            buffer,
            skipped,
            held: 0..0,
            unreadable: 0,
            read: 0,
        })
    }

    pub(super) fn is_missing(&self) -> bool {
        self.file.is_none()
    }

    pub(super) fn length(&self) -> u64 {
        self.length
    }

    /// Bytes from `position` on: at least `least`, which is at most a page, unless the file ends before.
    pub(super) fn at(&mut self, position: u64, least: usize) -> io::Result<&[u8]> {
        if position >= self.length {
            return Ok(&[]);
        }
        if position < self.held.start || (position + least as u64).min(self.length) > self.held.end {
            self.load(position - position % PAGE as u64)?;
        }
        let place = |position: u64| self.skipped + at_most(position - self.held.start, CHUNK);
        Ok(self
            .buffer
            .get(place(position)..place(self.held.end))
            .unwrap_or_default())
    }

    fn load(&mut self, start: u64) -> io::Result<()> {
        let (Some(file), Some(buffer)) = (&self.file, self.buffer.get_mut(self.skipped..)) else {
            return Ok(());
        };
        self.held = 0..0;
        let wanted = at_most(self.length - start, buffer.len());
        if !read_into(&**file, buffer, start..self.length)? {
            let starts = (start..self.length).step_by(PAGE);
            for (page, start) in buffer.chunks_mut(PAGE).zip(starts) {
                if !read_into(&**file, page, start..self.length)? {
                    page.fill(GARBAGE);
                    self.unreadable += 1;
                }
                if self.unreadable > UNREADABLE_MAX {
                    return Err(Errno::IO.into());
                }
            }
        }
        self.held = start..start + wanted as u64;
        self.read += wanted as u64;
        Ok(())
    }

    /// Hands out a range in parts.
    fn each(&mut self, mut range: Range<u64>, mut take: impl FnMut(&[u8])) -> io::Result<()> {
        while !range.is_empty() {
            let bytes = self.at(range.start, 1)?;
            let (part, _) = bytes.split_at(at_most(range.end - range.start, bytes.len()));
            if part.is_empty() {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            take(part);
            range.start += part.len() as u64;
        }
        Ok(())
    }

    pub(super) fn copy(&mut self, range: Range<u64>) -> io::Result<Bytes> {
        let mut bytes = Vec::new();
        self.each(range, |part| bytes.extend_from_slice(part))?;
        Ok(bytes.into())
    }

    /// What the header at a position says.
    pub(super) fn header(&mut self, position: u64) -> io::Result<Result<Scanned, BatchError>> {
        let left = self.length.saturating_sub(position);
        Ok(parse_entry(self.at(position, BATCH_HEADER_SIZE)?, position, left))
    }

    /// The same, if the checksum is right.
    pub(super) fn verified(&mut self, position: u64) -> io::Result<Result<Scanned, BatchError>> {
        let entry = match self.header(position)? {
            Ok(entry) => entry,
            broken => return Ok(broken),
        };
        let Some(header) = entry.header else {
            let bytes = self.copy(position..entry.end().min(position + LEGACY_MAX as u64))?;
            return Ok(Entry::parse(&bytes)
                .and_then(|it| it.verify_crc())
                .map(|()| entry));
        };
        let (stored, mut computed) = (header.crc, 0);
        self.each(position + CRC_START..entry.end(), |part| {
            computed = crc32c_append(computed, part);
        })?;
        Ok(match computed == stored {
            true => Ok(entry),
            false => Err(BatchError::Checksum { stored, computed }),
        })
    }
}

/// Reads as much of a range as fits; whether the disk could deliver it.
fn read_into(file: &dyn DiskFile, buffer: &mut [u8], range: Range<u64>) -> io::Result<bool> {
    match file.read_at(buffer, range.start) {
        Ok(read) => Ok(read >= at_most(range.end - range.start, buffer.len())),
        Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => Ok(false),
        Err(error) => Err(error),
    }
}

fn at_most(count: u64, most: usize) -> usize {
    usize::try_from(count).map_or(most, |count| count.min(most))
}
