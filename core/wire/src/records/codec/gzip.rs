//! gzip, by flate2 on zlib-rs.

use std::io::{self, BufRead, Read};

use bytes::Buf;
use bytes::Bytes;
use bytes::buf::Reader;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::bounded::Bounded;
use super::room::{PART, Room};
use super::{Codec, CodecError, copy};

/// One member after the other.
#[derive(Debug)]
pub(in super::super) struct Decoder(MultiGzDecoder<Reader<Bytes>>);

impl Decoder {
    pub(super) fn new(input: Bytes) -> Decoder {
        Decoder(MultiGzDecoder::new(input.reader()))
    }

    pub(super) fn more(&mut self, room: &mut Room) -> Result<bool, CodecError> {
        let read = self
            .0
            .read(room.spare(PART))
            .map_err(|error| CodecError::broken(Codec::Gzip, error))?;
        room.wrote(read);
        Ok(read > 0)
    }
}

pub(super) fn compress(input: &mut dyn BufRead, level: i32, output: &mut Bounded) -> io::Result<()> {
    // -1 is Java's name for the default level.
    let level = u32::try_from(level).map_or(6, |level| level.min(9));
    let mut encoder = GzEncoder::new(output, flate2::Compression::new(level));
    copy(input, &mut encoder)?;
    encoder.finish()?;
    Ok(())
}
