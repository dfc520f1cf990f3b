//! CRC-32C, which batches have, and whatever else we write beside them.

use crc_fast::{CrcAlgorithm, Digest};

/// The checksum of some bytes.
#[inline]
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// The checksum of what had `before` as its own, with `bytes` behind it.
pub fn crc32c_append(before: u32, bytes: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!before));
    digest.update(bytes);
    // Its state has room for checksums of 64 bits.
    digest.finalize() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Short and long stretches, and those that begin at odd addresses, go different ways.
    #[test]
    fn checksums_are_those_of_another_implementation_whole_and_in_parts() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        let bytes: Vec<u8> = (0..70_000_u32).map(|n| (n * 31 + n / 253) as u8).collect();
        for length in (0..1_100).chain([4_096, 16_385, 69_000]) {
            let whole = &bytes[length % 67..][..length];
            let expected = ::crc32c::crc32c(whole);
            assert_eq!(crc32c(whole), expected, "{length}");
            let (first, second) = whole.split_at(length / 3);
            assert_eq!(crc32c_append(crc32c(first), second), expected, "{length}");
        }
    }
}
