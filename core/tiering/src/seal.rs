//! The frame around every message in the bucket: a magic number, a CRC-32C of the rest, and a version.

use bytes::Bytes;
use wire::Message;
use wire::internal::{from_versioned_bytes, to_versioned_bytes};
use wire::records::crc32c;

use crate::error::TierError;

const MAGIC: &[u8; 4] = b"GRTS";

pub(crate) fn seal<M: Message>(key: &str, message: &M) -> Result<Bytes, TierError> {
    let body = to_versioned_bytes(message, 0).map_err(|error| TierError::Log(format!("{key}: {error}")))?;
    Ok([&MAGIC[..], &crc32c(&body).to_be_bytes(), &body].concat().into())
}

pub(crate) fn unseal<M: Message>(key: &str, bytes: &Bytes) -> Result<M, TierError> {
    let framed = bytes.strip_prefix(MAGIC).and_then(<[u8]>::split_first_chunk);
    let Some((crc, body)) = framed else {
        return Err(TierError::corrupt(
            key,
            "it was not written by Gracchus, or is truncated",
        ));
    };
    if u32::from_be_bytes(*crc) != crc32c(body) {
        return Err(TierError::corrupt(key, "checksum mismatch"));
    }
    let (_, message) =
        from_versioned_bytes(bytes.slice_ref(body)).map_err(|error| TierError::corrupt(key, error))?;
    Ok(message)
}
