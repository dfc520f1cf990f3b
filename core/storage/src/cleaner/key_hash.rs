//! The hash that stands for a record's key while a log is compacted: SipHash-2-4 with 128 bits.
//!
//! Of two keys with the same hash the older one's records would be lost. With 128 bits that does not happen by itself, and
//! whoever chooses the keys of records cannot bring it about, for he does not know the key of the hash, which is drawn anew for
//! each cleaning.

use siphasher::sip128::SipHasher24;

/// The key of the hash, and all that is needed for it.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeyHasher {
    secret: [u64; 2],
}

impl KeyHasher {
    pub(super) fn new(secret: [u64; 2]) -> KeyHasher {
        KeyHasher { secret }
    }

    pub(super) fn hash(&self, key: &[u8]) -> [u64; 2] {
        let [k0, k1] = self.secret;
        SipHasher24::new_with_keys(k0, k1).hash(key).as_u64().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of the reference implementation: the key is 00 to 0f, and the text 00, 01 and so on.
    #[test]
    fn hashes_are_those_of_the_reference() {
        let hasher = KeyHasher::new([0x0706_0504_0302_0100, 0x0f0e_0d0c_0b0a_0908]);
        let text: Vec<u8> = (0..64).collect();
        for (length, expected) in [
            (0, 0xa381_7f04_ba25_a8e6_6df6_7214_c755_0293_u128),
            (1, 0xda87_c1d8_6b99_af44_3476_5911_9b22_fc45),
            (7, 0xa1f1_ebbe_d8db_c153_c0b8_4aa6_1ff0_8239),
            (8, 0x3b62_a9ba_6258_f561_0f83_e264_f314_97b4),
        ] {
            let [low, high] = hasher.hash(&text[..length]);
            let bytes = [low.to_le_bytes(), high.to_le_bytes()].concat();
            assert_eq!(bytes, expected.to_be_bytes(), "{length}");
        }
    }
}
