//! Tells a batch that was damaged on the disk from one that a power loss has torn.
//!
//! A torn batch was never synced, so never acknowledged. A damaged one may have been, and its replica must not lead.

use std::io;
use std::ops::Range;

use model::Offset;
use wire::records::{BATCH_HEADER_SIZE, BatchError, crc32c};

use super::{CRC_START, Scanned, parse_entry, read_full, verify};
use disk::DiskFile;

/// The least that a disk writes atomically.
const SECTOR: u64 = 512;
const OFFSET_BYTES: u64 = 8;

/// Whether a batch with a wrong checksum or offset can be a torn write: sectors that were not written read as zeros.
pub(super) fn may_be_torn(file: &dyn DiskFile, batch: &Scanned, expected: Offset) -> io::Result<bool> {
    let mut buffer = Vec::new();
    let mut position = batch.position;
    while position < batch.end() {
        let end = (position + 1).next_multiple_of(SECTOR).min(batch.end());
        buffer.resize(usize::try_from(end - position).unwrap_or(0), 0);
        file.read_exact_at(&mut buffer, position)?;
        // Sound batches have zeros there too: the high bytes of the offset, and the last record's header count.
        let is_offset = end < batch.position + OFFSET_BYTES && batch.base_offset == expected;
        let is_last_byte = position + 1 == batch.end();
        if !is_offset && buffer.iter().all(|byte| *byte == 0) {
            return Ok(!is_last_byte || lacks_only_last_byte(file, batch)?);
        }
        position = end;
    }
    Ok(false)
}

/// Whether the first bytes of a batch's offset may be zeros only because their sector was not written.
pub(super) fn may_have_torn_offset(batch: &Scanned) -> bool {
    let before_boundary = SECTOR - batch.position % SECTOR;
    u64::from(batch.base_offset.0.leading_zeros()) >= 8 * before_boundary
}

/// Whether bytes that begin with no valid header were a whole batch at offset `expected`: they are one again with a single bit
/// flipped back. Anything else cannot be told from a write that was cut short.
pub(super) fn is_corrupt_header(file: &dyn DiskFile, rest: Range<u64>, expected: Offset) -> io::Result<bool> {
    let mut header = [0; BATCH_HEADER_SIZE];
    if read_full(file, &mut header, rest.start)? < header.len()
        || !header.starts_with(&expected.0.to_be_bytes())
    {
        return Ok(false);
    }
    for bit in 0..8 * header.len() {
        let mut restored = header;
        restored
            .iter_mut()
            .skip(bit / 8)
            .take(1)
            .for_each(|byte| *byte ^= 1 << (bit % 8));
        let Ok(batch) = parse_entry(&restored, rest.start, rest.end - rest.start) else {
            continue;
        };
        // The checksum is computed from the file, where a bit that it covers is still wrong.
        let is_covered = (bit / 8) as u64 >= CRC_START;
        if (is_covered || verify(file, &batch)?.is_ok()) && !may_be_torn(file, &batch, expected)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether the checksum would hold with another last byte. CRC is linear, so the difference does not depend on the other bytes.
fn lacks_only_last_byte(file: &dyn DiskFile, batch: &Scanned) -> io::Result<bool> {
    let Err(BatchError::Checksum { stored, computed }) = verify(file, batch)? else {
        return Ok(false);
    };
    Ok((1..=u8::MAX).any(|byte| crc32c(&[byte]) ^ crc32c(&[0]) == stored ^ computed))
}
