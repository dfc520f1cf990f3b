//! The hash that stands for a record's key while a log is compacted: SipHash-2-4 with 128 bits.
//!
//! Of two keys with the same hash the older one's records would be lost. With 128 bits that does not happen by itself, and
//! whoever chooses the keys of records cannot bring it about, for he does not know the key of the hash, which is drawn anew for
//! each cleaning.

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
        let mut state = State([
            k0 ^ 0x736f_6d65_7073_6575,
            k1 ^ 0x646f_7261_6e64_6f6d ^ 0xee,
            k0 ^ 0x6c79_6765_6e65_7261,
            k1 ^ 0x7465_6462_7974_6573,
        ]);
        let (words, rest) = key.as_chunks::<8>();
        for word in words {
            state.take(u64::from_le_bytes(*word));
        }
        let mut last = [0; 8];
        for (place, byte) in last.iter_mut().zip(rest) {
            *place = *byte;
        }
        let length = (key.len() as u64) << 56;
        state.take(u64::from_le_bytes(last) | length);
        [state.finish(2, 0xee), state.finish(1, 0xdd)]
    }
}

struct State([u64; 4]);

impl State {
    fn take(&mut self, word: u64) {
        self.0[3] ^= word;
        self.round();
        self.round();
        self.0[0] ^= word;
    }

    fn finish(&mut self, at: usize, mark: u64) -> u64 {
        if let Some(part) = self.0.get_mut(at) {
            *part ^= mark;
        }
        for _ in 0..4 {
            self.round();
        }
        let [a, b, c, d] = self.0;
        a ^ b ^ c ^ d
    }

    #[inline]
    fn round(&mut self) {
        let [mut a, mut b, mut c, mut d] = self.0;
        a = a.wrapping_add(b);
        c = c.wrapping_add(d);
        b = b.rotate_left(13) ^ a;
        d = d.rotate_left(16) ^ c;
        a = a.rotate_left(32).wrapping_add(d);
        c = c.wrapping_add(b);
        d = d.rotate_left(21) ^ a;
        b = b.rotate_left(17) ^ c;
        c = c.rotate_left(32);
        self.0 = [a, b, c, d];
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
