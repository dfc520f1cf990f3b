//! zstd, by the reference library.

use std::cell::Cell;
use std::io::{self, BufRead};

use bytes::Bytes;
use zstd::bulk::Compressor;
use zstd::stream::write::Encoder;
use zstd::zstd_safe::{DCtx, InBuffer, OutBuffer, ResetDirective, decompress_bound, get_error_name};

use super::bounded::Bounded;
use super::room::{PART, ROOM, Room};
use super::{Codec, CodecError, copy};

/// The most that a context may hold to be kept: frames at Kafka's default level look back over 2 MiB.
const CONTEXT_BYTES_MAX: usize = 4 << 20;

thread_local! {
    /// A context is some 100 KiB, which a new one would touch anew for each batch.
    static KEPT: Cell<Option<DCtx<'static>>> = const { Cell::new(None) };
}

/// One frame after the other.
pub(in super::super) struct Decoder {
    input: Bytes,
    position: usize,
    /// Between two frames.
    at_frame: bool,
    /// Taken back by the thread in the end; always there until then.
    context: Option<DCtx<'static>>,
}

impl Decoder {
    pub(super) fn new(input: Bytes) -> Result<Decoder, CodecError> {
        if input.is_empty() {
            return Err(broken("empty input"));
        }
        let context = KEPT.take().or_else(DCtx::try_create);
        Ok(Decoder {
            input,
            position: 0,
            at_frame: true,
            context: Some(context.ok_or_else(|| broken("cannot allocate a decompression context"))?),
        })
    }

    pub(super) fn more(&mut self, room: &mut Room) -> Result<bool, CodecError> {
        let Some(context) = &mut self.context else {
            return Ok(false);
        };
        if self.position == self.input.len() && self.at_frame {
            return Ok(false);
        }
        // What fits as a whole is unpacked in place; a stream goes through the context's own memory.
        if self.position == 0
            && let Ok(bound) = decompress_bound(&self.input)
            && let Some(bound) = usize::try_from(bound).ok().filter(|bound| *bound <= ROOM)
        {
            let written = context
                .decompress(room.spare(bound), &self.input)
                .map_err(|code| broken(get_error_name(code)))?;
            room.wrote(written);
            self.position = self.input.len();
            return Ok(true);
        }
        let mut input = InBuffer {
            src: &self.input,
            pos: self.position,
        };
        let mut output = OutBuffer::around(room.spare(PART));
        let hint = context
            .decompress_stream(&mut output, &mut input)
            .map_err(|code| broken(get_error_name(code)))?;
        let (read, written) = (input.pos() - self.position, output.pos());
        if read == 0 && written == 0 {
            return Err(broken("truncated frame"));
        }
        self.position = input.pos();
        self.at_frame = hint == 0;
        room.wrote(written);
        Ok(true)
    }
}

impl Drop for Decoder {
    fn drop(&mut self) {
        if let Some(mut context) = self.context.take()
            && context.sizeof() <= CONTEXT_BYTES_MAX
            && context.reset(ResetDirective::SessionOnly).is_ok()
        {
            KEPT.set(Some(context));
        }
    }
}

impl std::fmt::Debug for Decoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Decoder")
            .field("position", &self.position)
            .finish_non_exhaustive()
    }
}

fn broken(what: &str) -> CodecError {
    CodecError::broken(Codec::Zstd, what)
}

/// A frame that says how much is in it, for readers that make room by that.
pub(super) fn compress_stream(
    input: &mut dyn BufRead,
    size: Option<usize>,
    level: i32,
    output: &mut Bounded,
) -> io::Result<()> {
    let mut encoder = Encoder::new(output, level)?;
    encoder.set_pledged_src_size(size.map(|size| size as u64))?;
    copy(input, &mut encoder)?;
    encoder.finish()?;
    Ok(())
}

pub(super) fn compress(input: &[u8], level: i32) -> Result<Vec<u8>, CodecError> {
    Compressor::new(level)
        .and_then(|mut compressor| compressor.compress(input))
        .map_err(|error| CodecError::broken(Codec::Zstd, error))
}
