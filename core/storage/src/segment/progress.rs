//! All that reading a segment up to some batch would tell, as bytes and back: recovery goes on from there
//! (`docs/design/storage.md`).
//!
//! Nothing of it is believed unless the segment has that very batch at that place, and its index files their newest entries.

use std::io;
use std::sync::Arc;

use bytes::{Buf, BufMut};
use model::{LeaderEpoch, Offset};
use wire::records::BATCH_HEADER_SIZE;

use super::{FileKind, Indexes, Segment, decode_transactions, encode_transactions, parse_entry, read_full};
use crate::producers::AbortedTransaction;
use disk::DiskFile;

/// A segment as far as it is known.
#[derive(Debug)]
pub(crate) struct Progress {
    pub(super) position: u64,
    pub(crate) next_offset: Offset,
    /// That of the last batch.
    pub(crate) leader_epoch: LeaderEpoch,
    pub(super) indexes: Indexes,
    pub(super) aborted: Vec<AbortedTransaction>,
}

/// The same as it was taken from memory.
#[derive(Debug)]
pub(crate) struct ProgressTaken {
    segment: Arc<Segment>,
    /// Where the last batch begins.
    last_position: u64,
    indexes: Vec<u8>,
    aborted: Arc<Vec<AbortedTransaction>>,
}

impl ProgressTaken {
    /// Adds its bytes to `out`; yields the files that have to be durable before anybody goes by them.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) -> io::Result<Vec<Arc<dyn DiskFile>>> {
        let Segment { disk, files, .. } = &*self.segment;
        let mut header = [0; BATCH_HEADER_SIZE];
        read_full(&*self.segment.log_file()?, &mut header, self.last_position)?;
        out.put_i64(files.base_offset.0);
        out.put_u64(self.last_position);
        out.put_slice(&header);
        put_part(out, &encode_transactions(&self.aborted));
        out.put_slice(&self.indexes);
        Ok(vec![
            disk.open(&files.offset_index())?,
            disk.open(&files.time_index())?,
        ])
    }
}

impl Segment {
    /// What is known before anything is read.
    pub(crate) fn beginning(&self) -> Progress {
        Progress {
            position: 0,
            next_offset: self.base_offset(),
            leader_epoch: LeaderEpoch::NONE,
            indexes: Indexes::new(self.base_offset()),
            aborted: Vec::new(),
        }
    }

    /// The active segment as it is now, from memory; `None` where no batch was appended or read since it became that.
    pub(crate) fn take_progress(self: &Arc<Self>) -> Option<ProgressTaken> {
        let aborted = self.aborted().ok()?;
        let state = self.read();
        let indexes = &state.active.as_ref()?.indexes;
        Some(ProgressTaken {
            segment: Arc::clone(self),
            last_position: indexes.recent.back()?.position,
            indexes: indexes.encode(),
            aborted,
        })
    }

    /// Takes off `input` what [`ProgressTaken::encode`] wrote; `None` unless the files can be read and bear it out.
    pub(crate) fn decode_progress(&self, input: &mut &[u8]) -> Option<Progress> {
        if input.try_get_i64().ok()? != self.base_offset().0 {
            return None;
        }
        let last_position = input.try_get_u64().ok()?;
        let header = input.split_off(..BATCH_HEADER_SIZE)?;
        let last = parse_entry(header, last_position, self.size().checked_sub(last_position)?).ok()?;
        if !holds(&*self.log_file().ok()?, last_position, header) {
            return None;
        }
        let aborted = decode_transactions(take_part(input)?).ok()?;
        let offsets = self.open_index(FileKind::OffsetIndex).ok()??;
        let times = self.open_index(FileKind::TimeIndex).ok()??;
        Some(Progress {
            position: last.end(),
            next_offset: last.next_offset(),
            leader_epoch: last.leader_epoch,
            indexes: Indexes::decode(input, self.base_offset(), &*offsets, &*times)?,
            aborted,
        })
    }
}

/// Whether a file has these bytes at a place.
pub(super) fn holds(file: &dyn DiskFile, position: u64, bytes: &[u8]) -> bool {
    let mut found = vec![0; bytes.len()];
    file.read_exact_at(&mut found, position).is_ok() && found == bytes
}

/// Writes bytes behind their length.
pub(crate) fn put_part(out: &mut Vec<u8>, part: &[u8]) {
    out.put_u64(part.len() as u64);
    out.put_slice(part);
}

/// Takes off what [`put_part`] wrote.
pub(crate) fn take_part<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(input.try_get_u64().ok()?).ok()?;
    input.split_off(..length)
}
