//! snappy: written in the framing of xerial's snappy-java, which Kafka's clients write; read in that and bare.
//!
//! The framing: magic, version, lowest compatible version, then blocks of a 32-bit length and a raw snappy block.
//! Streams may follow one another, each with its own header.

use std::io::{self, BufRead, Read, Write};

use bytes::Bytes;

use super::super::cursor::Cursor;
use super::bounded::Bounded;
use super::room::Room;
use super::{Codec, CodecError};

const MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
/// Version and lowest compatible version.
const VERSIONS: [u8; 8] = [0, 0, 0, 1, 0, 0, 0, 1];
/// What snappy-java puts in one block.
const BLOCK_SIZE: usize = 32 << 10;

/// One block after the other; what is bare is one block.
#[derive(Debug)]
pub(in super::super) struct Decoder {
    /// What follows the last block read.
    rest: Bytes,
    framed: bool,
    ended: bool,
}

impl Decoder {
    pub(super) fn new(input: Bytes) -> Decoder {
        Decoder {
            framed: input.starts_with(&MAGIC),
            rest: input,
            ended: false,
        }
    }

    pub(super) fn more(&mut self, room: &mut Room) -> Result<bool, CodecError> {
        if self.ended {
            return Ok(false);
        }
        if !self.framed {
            self.ended = true;
            unpack_block(room, &self.rest)?;
            return Ok(true);
        }
        let cut_off = |_| CodecError::broken(Codec::Snappy, "truncated frame");
        let mut cursor = Cursor::new(&self.rest);
        while cursor.rest().starts_with(&MAGIC) {
            cursor.take(MAGIC.len() + VERSIONS.len()).map_err(cut_off)?;
        }
        if cursor.remaining() == 0 {
            self.ended = true;
            return Ok(false);
        }
        let length = cursor.u32().map_err(cut_off)?;
        let block = cursor
            .take(usize::try_from(length).unwrap_or(usize::MAX))
            .map_err(cut_off)?;
        unpack_block(room, block)?;
        self.rest = self.rest.slice_ref(cursor.rest());
        Ok(true)
    }
}

/// Unpacks one raw block, which says its size itself: what it cannot have is refused before anything is allocated by it.
fn unpack_block(room: &mut Room, block: &[u8]) -> Result<(), CodecError> {
    let broken = |error| CodecError::broken(Codec::Snappy, error);
    let declared = snap::raw::decompress_len(block).map_err(broken)?;
    let limit = Codec::Snappy.unpacked_max(block.len());
    if declared > limit {
        return Err(CodecError::TooLarge { limit });
    }
    let written = snap::raw::Decoder::new()
        .decompress(block, room.spare(declared))
        .map_err(broken)?;
    room.wrote(written);
    Ok(())
}

pub(super) fn compress(input: &mut dyn BufRead, output: &mut Bounded) -> io::Result<()> {
    output.write_all(&MAGIC)?;
    output.write_all(&VERSIONS)?;
    let mut encoder = snap::raw::Encoder::new();
    let mut block = Vec::with_capacity(BLOCK_SIZE);
    while (&mut *input).take(BLOCK_SIZE as u64).read_to_end(&mut block)? > 0 {
        let packed = encoder.compress_vec(&block).map_err(io::Error::other)?;
        let length = u32::try_from(packed.len()).map_err(io::Error::other)?;
        output.write_all(&length.to_be_bytes())?;
        output.write_all(&packed)?;
        block.clear();
    }
    Ok(())
}
