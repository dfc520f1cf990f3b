//! lz4 frames, as Kafka's clients write and read them: one frame, independent blocks.
//!
//! The frame is read here and only its blocks by lz4_flex, so that no buffer is sized by the frame's own claims, and
//! so that what Kafka's Java client cannot read (linked blocks, dictionaries) is refused on its way in.

use std::hash::Hasher;
use std::io::{self, BufRead};

use bytes::Bytes;
use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use twox_hash::XxHash32;

use super::super::cursor::{Cursor, CursorError};
use super::bounded::Bounded;
use super::room::Room;
use super::{Codec, CodecError, copy};

const MAGIC: u32 = 0x184d_2204;
const VERSION_MASK: u8 = 0xc0;
const VERSION: u8 = 0x40;
const INDEPENDENT_BLOCKS: u8 = 0x20;
const BLOCK_CHECKSUMS: u8 = 0x10;
const CONTENT_SIZE: u8 = 0x08;
const CONTENT_CHECKSUM: u8 = 0x04;
const RESERVED: u8 = 0x03;
const STORED_BLOCK: u32 = 1 << 31;

/// What to do with the checksum of the frame's header.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum HeaderChecksum {
    /// It must be right.
    Verified,
    /// Messages of magic 0 carry one computed over the wrong bytes.
    Ignored,
}

#[derive(Debug)]
struct Frame {
    block_size: usize,
    block_checksums: bool,
    content_checksum: bool,
}

/// One frame, block by block.
#[derive(Debug)]
pub(in super::super) struct Decoder {
    /// What follows the last block read.
    rest: Bytes,
    frame: Frame,
    content: XxHash32,
    ended: bool,
}

impl Decoder {
    pub(super) fn new(input: &Bytes, check: HeaderChecksum) -> Result<Decoder, CodecError> {
        let mut cursor = Cursor::new(input);
        let frame = read_frame(&mut cursor, check)?;
        Ok(Decoder {
            rest: input.slice_ref(cursor.rest()),
            frame,
            content: XxHash32::with_seed(0),
            ended: false,
        })
    }

    pub(super) fn more(&mut self, room: &mut Room) -> Result<bool, CodecError> {
        if self.ended {
            return Ok(false);
        }
        let cut_off = |_| broken("truncated frame");
        let mut cursor = Cursor::new(&self.rest);
        let word = cursor.u32_little_endian().map_err(cut_off)?;
        if word == 0 {
            self.ended = true;
            if self.frame.content_checksum
                && cursor.u32_little_endian().map_err(cut_off)? != self.content.finish_32()
            {
                return Err(broken("content checksum mismatch"));
            }
            if cursor.remaining() > 0 {
                return Err(broken("trailing bytes after the frame"));
            }
            return Ok(false);
        }
        let length = usize::try_from(word & !STORED_BLOCK).unwrap_or(usize::MAX);
        if length > self.frame.block_size {
            return Err(broken("block exceeds the frame's maximum block size"));
        }
        let block = cursor.take(length).map_err(cut_off)?;
        if self.frame.block_checksums
            && cursor.u32_little_endian().map_err(cut_off)? != XxHash32::oneshot(0, block)
        {
            return Err(broken("block checksum mismatch"));
        }
        let written = unpack_block(room, block, word & STORED_BLOCK != 0, self.frame.block_size)?;
        if self.frame.content_checksum {
            self.content
                .write(room.spare(0).get(..written).unwrap_or_default());
        }
        room.wrote(written);
        self.rest = self.rest.slice_ref(cursor.rest());
        Ok(true)
    }
}

fn read_frame(cursor: &mut Cursor<'_>, check: HeaderChecksum) -> Result<Frame, CodecError> {
    let cut_off = |_| broken("truncated frame header");
    if cursor.u32_little_endian().map_err(cut_off)? != MAGIC {
        return Err(broken("invalid frame magic number"));
    }
    let descriptor = cursor.rest();
    let flags = byte(cursor).map_err(cut_off)?;
    let block = byte(cursor).map_err(cut_off)?;
    if flags & VERSION_MASK != VERSION || flags & RESERVED != 0 || block & 0x8f != 0 {
        return Err(broken("unsupported frame version or flags"));
    }
    if flags & INDEPENDENT_BLOCKS == 0 {
        return Err(broken("dependent blocks are not supported by Kafka"));
    }
    let block_size = match block >> 4 {
        code @ 4..=7 => 1usize << (8 + 2 * u32::from(code)),
        _ => return Err(broken("invalid block size")),
    };
    if flags & CONTENT_SIZE != 0 {
        cursor.take(8).map_err(cut_off)?;
    }
    let covered = descriptor.len() - cursor.remaining();
    let hash = XxHash32::oneshot(0, descriptor.get(..covered).unwrap_or_default());
    let checksum = byte(cursor).map_err(cut_off)?;
    if check == HeaderChecksum::Verified && hash.to_le_bytes().get(1) != Some(&checksum) {
        return Err(broken("header checksum mismatch"));
    }
    Ok(Frame {
        block_size,
        block_checksums: flags & BLOCK_CHECKSUMS != 0,
        content_checksum: flags & CONTENT_CHECKSUM != 0,
    })
}

/// Unpacks a block, which may not grow past the frame's block size, and says how much it has become.
fn unpack_block(room: &mut Room, block: &[u8], stored: bool, block_size: usize) -> Result<usize, CodecError> {
    // A block of lz4 cannot grow more than 255-fold: a tiny one does not get a 4 MiB buffer.
    let most = if stored {
        block.len()
    } else {
        block_size.min(block.len().saturating_mul(255))
    };
    let target = room.spare(most).get_mut(..most).unwrap_or_default();
    if stored {
        target.copy_from_slice(block);
        return Ok(most);
    }
    lz4_flex::block::decompress_into(block, target).map_err(|error| CodecError::broken(Codec::Lz4, error))
}

fn byte(cursor: &mut Cursor<'_>) -> Result<u8, CursorError> {
    cursor.i8().map(i8::cast_unsigned)
}

fn broken(what: &str) -> CodecError {
    CodecError::broken(Codec::Lz4, what)
}

pub(super) fn compress(input: &mut dyn BufRead, output: &mut Bounded) -> io::Result<()> {
    let frame = FrameInfo::new()
        .block_size(BlockSize::Max64KB)
        .block_mode(BlockMode::Independent);
    let mut encoder = FrameEncoder::with_frame_info(frame, output);
    copy(input, &mut encoder)?;
    // Otherwise a frame of one block gets a content size, which Kafka's client does not write.
    io::Write::flush(&mut encoder)?;
    encoder.finish()?;
    Ok(())
}
