//! Kerberos's four ways with AES (RFC 3961, 3962, 8009), put together from the block cipher and HMAC.

use aes::cipher::{BlockCipherDecrypt, BlockCipherEncrypt, KeyInit};
use aes::{Aes128, Aes256};
use ring::hmac;
use subtle::ConstantTimeEq;

use crate::system::random;

const BLOCK: usize = 16;
type Block = [u8; BLOCK];

/// What a key is derived for.
const CHECKSUM: u8 = 0x99;
const ENCRYPTION: u8 = 0xaa;
const INTEGRITY: u8 = 0x55;

/// An encryption type.
pub(super) struct Kind {
    pub(super) number: i64,
    pub(super) checksum_number: i64,
    key_bytes: usize,
    mac_bytes: usize,
    /// The hash of RFC 8009; without one it is RFC 3962.
    sha2: Option<&'static hmac::Algorithm>,
}

/// In the order in which they are asked for: the first is the one that every KDC and every Java has.
pub(super) static KINDS: [Kind; 4] = [
    Kind {
        number: 18,
        checksum_number: 16,
        key_bytes: 32,
        mac_bytes: 12,
        sha2: None,
    },
    Kind {
        number: 20,
        checksum_number: 20,
        key_bytes: 32,
        mac_bytes: 24,
        sha2: Some(&hmac::HMAC_SHA384),
    },
    Kind {
        number: 19,
        checksum_number: 19,
        key_bytes: 16,
        mac_bytes: 16,
        sha2: Some(&hmac::HMAC_SHA256),
    },
    Kind {
        number: 17,
        checksum_number: 15,
        key_bytes: 16,
        mac_bytes: 12,
        sha2: None,
    },
];

/// Without `Debug`, so that nothing that holds one can be shown.
#[derive(Clone)]
pub(super) struct Key {
    pub(super) kind: &'static Kind,
    pub(super) bytes: Vec<u8>,
}

impl Key {
    /// `None` for what is not AES.
    pub(super) fn new(number: i64, bytes: &[u8]) -> Option<Key> {
        let kind = KINDS
            .iter()
            .find(|it| it.number == number && it.key_bytes == bytes.len())?;
        Some(Key {
            kind,
            bytes: bytes.to_vec(),
        })
    }

    pub(super) fn random(kind: &'static Kind) -> Key {
        Key {
            kind,
            bytes: random::<32>()[..kind.key_bytes].to_vec(),
        }
    }

    fn derive(&self, usage: u32, purpose: u8) -> Vec<u8> {
        let label = [&usage.to_be_bytes()[..], &[purpose]].concat();
        if let Some(hash) = self.kind.sha2 {
            let length = if purpose == ENCRYPTION {
                self.kind.key_bytes
            } else {
                self.kind.mac_bytes
            };
            let input = [
                &[0, 0, 0, 1],
                &label[..],
                &[0],
                &(length as u32 * 8).to_be_bytes(),
            ]
            .concat();
            return hmac::sign(&hmac::Key::new(*hash, &self.bytes), &input).as_ref()[..length].to_vec();
        }
        let aes = Aes::new(&self.bytes);
        let first = aes.encrypt(fold(&label));
        [first, aes.encrypt(first)].concat()[..self.kind.key_bytes].to_vec()
    }

    fn mac(&self, usage: u32, purpose: u8, bytes: &[u8]) -> Vec<u8> {
        let hash = self.kind.sha2.unwrap_or(&hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY);
        let key = hmac::Key::new(*hash, &self.derive(usage, purpose));
        hmac::sign(&key, bytes).as_ref()[..self.kind.mac_bytes].to_vec()
    }

    fn integrity(&self, usage: u32, plain: &[u8], encrypted: &[u8]) -> Vec<u8> {
        match self.kind.sha2 {
            Some(_) => self.mac(usage, INTEGRITY, &[&[0; BLOCK], encrypted].concat()),
            None => self.mac(usage, INTEGRITY, plain),
        }
    }

    pub(super) fn checksum(&self, usage: u32, bytes: &[u8]) -> Vec<u8> {
        self.mac(usage, CHECKSUM, bytes)
    }

    pub(super) fn encrypt(&self, usage: u32, message: &[u8]) -> Vec<u8> {
        let plain = [&random::<BLOCK>(), message].concat();
        let encrypted = Aes::new(&self.derive(usage, ENCRYPTION)).encrypt_stealing(&plain);
        let mac = self.integrity(usage, &plain, &encrypted);
        [encrypted, mac].concat()
    }

    /// `None` unless it was encrypted with this key, for this usage, and not changed.
    pub(super) fn decrypt(&self, usage: u32, bytes: &[u8]) -> Option<Vec<u8>> {
        let length = bytes
            .len()
            .checked_sub(self.kind.mac_bytes)
            .filter(|it| *it >= BLOCK)?;
        let (encrypted, mac) = bytes.split_at(length);
        let mut plain = Aes::new(&self.derive(usage, ENCRYPTION)).decrypt_stealing(encrypted);
        bool::from(self.integrity(usage, &plain, encrypted).ct_eq(mac)).then(|| plain.split_off(BLOCK))
    }
}

/// RFC 3961's n-fold, to one block: copies of the input, each turned by 13 bits more, added in ones' complement.
fn fold(input: &[u8]) -> Block {
    let bits = input.len() * 8;
    let blocks = (1_usize..)
        .find(|count| (count * BLOCK).is_multiple_of(input.len()))
        .unwrap_or(1);
    let bit = |at: usize| {
        let from = (at % bits + bits - 13 * (at / bits) % bits) % bits;
        u128::from((input[from / 8] >> (7 - from % 8)) & 1)
    };
    let block = |index: usize| (0..128).fold(0_u128, |block, at| (block << 1) | bit(index * 128 + at));
    let sum = (0..blocks).map(block).fold(0_u128, |sum, block| {
        let (sum, carry) = sum.overflowing_add(block);
        sum + u128::from(carry)
    });
    sum.to_be_bytes()
}

enum Aes {
    Short(Box<Aes128>),
    Long(Box<Aes256>),
}

/// `block` with `bytes` mixed into its beginning.
fn xor(mut block: Block, bytes: &[u8]) -> Block {
    block.iter_mut().zip(bytes).for_each(|(to, from)| *to ^= from);
    block
}

impl Aes {
    fn new(key: &[u8]) -> Aes {
        match Aes128::new_from_slice(key) {
            Ok(short) => Aes::Short(Box::new(short)),
            Err(_) => Aes::Long(Box::new(
                Aes256::new_from_slice(key).expect("a key has 16 or 32 bytes"),
            )),
        }
    }

    fn encrypt(&self, block: Block) -> Block {
        let mut block = block.into();
        match self {
            Aes::Short(aes) => aes.encrypt_block(&mut block),
            Aes::Long(aes) => aes.encrypt_block(&mut block),
        }
        block.into()
    }

    fn decrypt(&self, block: Block) -> Block {
        let mut block = block.into();
        match self {
            Aes::Short(aes) => aes.decrypt_block(&mut block),
            Aes::Long(aes) => aes.decrypt_block(&mut block),
        }
        block.into()
    }

    /// CBC over a block or more, with the last two blocks exchanged, cut to the length of the input.
    fn encrypt_stealing(&self, plain: &[u8]) -> Vec<u8> {
        let (mut blocks, mut previous) = (Vec::new(), [0; BLOCK]);
        for chunk in plain.chunks(BLOCK) {
            previous = self.encrypt(xor(previous, chunk));
            blocks.push(previous);
        }
        if let [.., one, other] = &mut blocks[..] {
            std::mem::swap(one, other);
        }
        blocks.as_flattened()[..plain.len()].to_vec()
    }

    fn decrypt_stealing(&self, encrypted: &[u8]) -> Vec<u8> {
        let mut blocks: Vec<Block> = encrypted.chunks(BLOCK).map(|it| xor([0; BLOCK], it)).collect();
        let kept = BLOCK - (blocks.len() * BLOCK - encrypted.len());
        if let [.., whole, cut] = &mut blocks[..] {
            // The plain text was filled with zeros, so what was cut off shows in the other block.
            cut[kept..].copy_from_slice(&self.decrypt(*whole)[kept..]);
            std::mem::swap(whole, cut);
        }
        let previous = std::iter::once(&[0; BLOCK]).chain(&blocks);
        let plain = blocks
            .iter()
            .zip(previous)
            .flat_map(|(block, previous)| xor(self.decrypt(*block), previous));
        plain.take(encrypted.len()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hex(text: &str) -> Vec<u8> {
        (0..text.len())
            .step_by(2)
            .map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap())
            .collect()
    }

    #[test]
    fn folding_and_stealing_give_what_rfc_3961_and_3962_say() {
        assert_eq!(
            fold(b"kerberos").to_vec(),
            hex("6b65726265726f737b9b5b2b93132b93")
        );
        let aes = Aes::new(b"chicken teriyaki");
        for encrypted in [
            "c6353568f2bf8cb4d8a580362da7ff7f97",
            "fc00783e0efdb2c1d445d4c8eff7ed2297687268d6ecccc0c07b25e25ecfe5",
            "39312523a78662d5be7fcbcc98ebf5a897687268d6ecccc0c07b25e25ecfe584",
        ] {
            let encrypted = hex(encrypted);
            let plain = &b"I would like the General Gau's Chicken"[..encrypted.len()];
            assert_eq!(aes.encrypt_stealing(plain), encrypted);
            assert_eq!(aes.decrypt_stealing(&encrypted), plain);
        }
    }

    #[test]
    fn the_samples_of_rfc_8009_are_decrypted() {
        let short = Key::new(19, &hex("3705D96080C17728A0E800EAB6E0D23C")).unwrap();
        assert_eq!(short.derive(2, CHECKSUM), hex("B31A018A48F54776F403E9A396325DC3"));
        let sample = hex("EF85FB890BB8472F4DAB20394DCA781DAD877EDA39D50C870C0D5A0A8E48C718");
        assert_eq!(short.decrypt(2, &sample), Some(Vec::new()));
        let long = Key::new(
            20,
            &hex("6D404D37FAF79F9DF0D33568D320669800EB4836472EA8A026D16B7182460C52"),
        )
        .unwrap();
        let sample = hex("41F53FA5BFE7026D91FAF9BE959195A058707273A96A40F0A01960621AC612748B9BBFBE7EB4CE3C");
        assert_eq!(long.decrypt(2, &sample), Some(Vec::new()));
    }

    #[test]
    fn only_what_is_whole_and_for_this_usage_is_decrypted() {
        for key in KINDS.iter().map(Key::random) {
            for length in 0..35 {
                let encrypted = key.encrypt(7, &vec![9; length]);
                assert_eq!(key.decrypt(7, &encrypted), Some(vec![9; length]));
                assert_eq!(key.decrypt(8, &encrypted), None);
                assert_eq!(key.decrypt(7, &encrypted[..length]), None);
            }
        }
    }
}
