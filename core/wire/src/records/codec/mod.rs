//! The codecs, each read part by part: whoever only looks at records needs no more memory however far they unpack.
//!
//! What is written here must be readable by Kafka's own clients: gzip as such; snappy in the framing of xerial's Java
//! library; an lz4 frame of independent 64 KiB blocks; a zstd frame.

mod bounded;
mod gzip;
mod lz4;
mod room;
mod snappy;
mod zstd;

use std::io::{BufRead, Write};

use bytes::Bytes;

use bounded::Bounded;
pub(super) use room::Room;

/// How records are compressed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Codec {
    /// Not at all.
    #[default]
    None,
    /// gzip.
    Gzip,
    /// snappy.
    Snappy,
    /// lz4 frames.
    Lz4,
    /// zstd.
    Zstd,
}

impl Codec {
    /// All of them, in the order of their ids.
    pub const ALL: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

    /// The id in a batch's attributes.
    pub fn id(self) -> i8 {
        self as i8
    }

    /// The codec of an id; 5 to 7 fit the field, but name none.
    pub fn from_id(id: i8) -> Result<Codec, CodecError> {
        Self::ALL
            .into_iter()
            .find(|codec| codec.id() == id)
            .ok_or(CodecError::UnknownCodec(id))
    }

    /// The most bytes that so many compressed ones can become: what each format can say in a byte.
    pub fn unpacked_max(self, size: usize) -> usize {
        size.saturating_mul(match self {
            Codec::None => 1,
            // Two bits for 258 bytes.
            Codec::Gzip => 1_032,
            // Three bytes for 64.
            Codec::Snappy => 22,
            Codec::Lz4 => 255,
            // Four for a block of 128 KiB.
            Codec::Zstd => 32 << 10,
        })
    }

    /// The name in configurations and dumps.
    pub fn name(self) -> &'static str {
        match self {
            Codec::None => "none",
            Codec::Gzip => "gzip",
            Codec::Snappy => "snappy",
            Codec::Lz4 => "lz4",
            Codec::Zstd => "zstd",
        }
    }

    /// The codec of a name.
    pub fn from_name(name: &str) -> Option<Codec> {
        Self::ALL.into_iter().find(|codec| codec.name() == name)
    }
}

/// A codec and how hard it should try.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Compression {
    /// The codec.
    pub codec: Codec,
    /// The codec's own level (gzip 1 to 9, zstd -131072 to 22); snappy has none, lz4 always works at its fastest.
    pub level: i32,
}

impl Compression {
    /// No compression.
    pub const NONE: Compression = Compression {
        codec: Codec::None,
        level: 0,
    };

    /// The codec at Kafka's default level.
    pub fn of(codec: Codec) -> Compression {
        let level = match codec {
            Codec::None | Codec::Snappy => 0,
            Codec::Gzip => 6,
            Codec::Lz4 => 9,
            Codec::Zstd => 3,
        };
        Compression { codec, level }
    }
}

/// What goes wrong in a codec.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// No codec has this id.
    #[error("unknown compression codec {0}")]
    UnknownCodec(i8),
    /// The data is not what the codec writes.
    #[error("corrupt {codec} data: {what}")]
    Broken {
        /// The codec's name.
        codec: &'static str,
        /// What does not fit.
        what: String,
    },
    /// The data would grow past the limit (bad input, row 30).
    #[error("decompressed data would exceed {limit} bytes")]
    TooLarge {
        /// The limit for this input.
        limit: usize,
    },
}

impl CodecError {
    fn broken(codec: Codec, what: impl std::fmt::Display) -> CodecError {
        CodecError::Broken {
            codec: codec.name(),
            what: what.to_string(),
        }
    }

    /// An error of a writer, which may pass on one of ours.
    fn of_writing(codec: Codec, error: std::io::Error) -> CodecError {
        match error.downcast() {
            Ok(ours) => ours,
            Err(error) => CodecError::broken(codec, error),
        }
    }
}

/// How far the records of a batch may unpack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecompressionLimit {
    /// The most bytes that a compressed record may say it has: `max.decompressed.message.bytes`.
    pub record: usize,
    /// The most bytes of a whole batch, where records and headers weigh too: what one batch can make a thread do.
    pub batch: usize,
}

impl DecompressionLimit {
    /// What the format itself can hold, for readers of what a broker has taken: memory goes only to what is there.
    pub const FORMAT: DecompressionLimit = DecompressionLimit {
        record: i32::MAX as usize,
        batch: usize::MAX,
    };

    /// What no uncompressed record can have, since no request is larger.
    const RECORD: usize = 100 << 20;
    /// A second and more of records from a producer at full speed, all alike, in one batch; half a second of a thread to look
    /// at in the slowest codec.
    const BATCH: usize = 1 << 30;

    /// Records up to this size, and batches that can hold one with its headers.
    pub fn of_records(record: usize) -> DecompressionLimit {
        DecompressionLimit {
            record,
            batch: Self::BATCH.max(record.saturating_mul(2)),
        }
    }
}

impl Default for DecompressionLimit {
    fn default() -> DecompressionLimit {
        DecompressionLimit::of_records(Self::RECORD)
    }
}

/// Decompresses part by part.
#[derive(Debug)]
pub(super) enum Decoder {
    Gzip(gzip::Decoder),
    Snappy(snappy::Decoder),
    Lz4(lz4::Decoder),
    Zstd(zstd::Decoder),
}

impl Decoder {
    /// Begins to read; `None` where nothing is compressed.
    pub(super) fn new(codec: Codec, input: &Bytes) -> Result<Option<Decoder>, CodecError> {
        Ok(Some(match codec {
            Codec::None => return Ok(None),
            Codec::Gzip => Decoder::Gzip(gzip::Decoder::new(input.clone())),
            Codec::Snappy => Decoder::Snappy(snappy::Decoder::new(input.clone())),
            Codec::Lz4 => Decoder::Lz4(lz4::Decoder::new(input, lz4::HeaderChecksum::Verified)?),
            Codec::Zstd => Decoder::Zstd(zstd::Decoder::new(input.clone())?),
        }))
    }

    /// Unpacks the next part behind what is in the room, which may be nothing; `false` at the end, where all checksums
    /// were right.
    pub(super) fn more(&mut self, room: &mut Room) -> Result<bool, CodecError> {
        match self {
            Decoder::Gzip(decoder) => decoder.more(room),
            Decoder::Snappy(decoder) => decoder.more(room),
            Decoder::Lz4(decoder) => decoder.more(room),
            Decoder::Zstd(decoder) => decoder.more(room),
        }
    }

    /// All of it, at most `limit` bytes.
    fn collect(mut self, limit: usize) -> Result<Bytes, CodecError> {
        let mut room = Room::new();
        let mut output = Vec::new();
        while self.more(&mut room)? {
            let part = room.rest();
            if part.len() > limit - output.len() {
                return Err(CodecError::TooLarge { limit });
            }
            output.extend_from_slice(part);
            room.pass(part.len());
        }
        Ok(output.into())
    }
}

/// Decompresses to at most `limit` bytes; no copy where nothing is compressed.
pub fn decompress(codec: Codec, input: &Bytes, limit: usize) -> Result<Bytes, CodecError> {
    match Decoder::new(codec, input)? {
        Some(decoder) => decoder.collect(limit),
        None => Ok(input.clone()),
    }
}

/// Decompresses the value of a wrapper message; lz4 in magic 0 has a header checksum that everybody gets wrong alike.
pub(super) fn decompress_legacy(
    codec: Codec,
    magic: i8,
    input: &Bytes,
    limit: usize,
) -> Result<Bytes, CodecError> {
    if codec == Codec::Lz4 && magic == 0 {
        return Decoder::Lz4(lz4::Decoder::new(input, lz4::HeaderChecksum::Ignored)?).collect(limit);
    }
    decompress(codec, input, limit)
}

/// Compresses.
pub fn compress(compression: Compression, mut input: &[u8]) -> Result<Vec<u8>, CodecError> {
    match compression.codec {
        Codec::Zstd => zstd::compress(input, compression.level),
        _ => compress_stream(compression, &mut input, None, usize::MAX),
    }
}

/// Compresses to at most `most` bytes; `size` is that of the input, where it is known.
pub(super) fn compress_stream(
    compression: Compression,
    input: &mut dyn BufRead,
    size: Option<usize>,
    most: usize,
) -> Result<Vec<u8>, CodecError> {
    let mut output = Bounded::new(most);
    let written = match compression.codec {
        Codec::None => copy(input, &mut output),
        Codec::Gzip => gzip::compress(input, compression.level, &mut output),
        Codec::Snappy => snappy::compress(input, &mut output),
        Codec::Lz4 => lz4::compress(input, &mut output),
        Codec::Zstd => zstd::compress_stream(input, size, compression.level, &mut output),
    };
    written.map_err(|error| CodecError::of_writing(compression.codec, error))?;
    Ok(output.into_bytes())
}

fn copy(input: &mut dyn BufRead, output: &mut dyn Write) -> std::io::Result<()> {
    loop {
        let part = input.fill_buf()?;
        if part.is_empty() {
            return Ok(());
        }
        output.write_all(part)?;
        let size = part.len();
        input.consume(size);
    }
}

#[cfg(test)]
mod tests;
