//! What passwords open in stores: PBES2 (RFC 8018), and the older schemes and the check of PKCS#12 (RFC 7292, appendix B).

use std::num::NonZeroU32;

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit};
use ring::{digest, hmac, pbkdf2};
use rustls::pki_types::PrivateKeyDer;
use security::der::{Der, OCTETS, SEQUENCE};

use super::{StoreError, sound, utf16};

/// For all of one store: about a second. keytool asks for 30,000, and 600,000 for each of its parts is the most that is advised.
const ROUNDS_MAX: u32 = 2_000_000;
const SALT_BYTES_MAX: usize = 1024;

type Decrypt = fn(key: &[u8], iv: &[u8], hidden: &[u8]) -> Option<Vec<u8>>;

/// The rounds of hashing that a store has asked for so far.
#[derive(Default)]
pub(super) struct Rounds(u32);

impl Rounds {
    /// A salt and its rounds, which are counted before they are done.
    fn salted<'a>(&mut self, from: &mut Der<'a>) -> Result<(&'a [u8], NonZeroU32), StoreError> {
        let salt = sound(from.take(OCTETS).filter(|salt| salt.len() <= SALT_BYTES_MAX))?;
        let rounds = if from.is_empty() { 1 } else { sound(from.number())? };
        let rounds = u32::try_from(rounds).unwrap_or(u32::MAX);
        self.0 = self.0.saturating_add(rounds);
        if self.0 > ROUNDS_MAX {
            return Err(StoreError::TooMuch("key derivation iterations"));
        }
        Ok((salt, sound(NonZeroU32::new(rounds))?))
    }

    /// Opens an encrypted key of PKCS#8.
    pub(super) fn open_key(
        &mut self,
        der: &[u8],
        password: &str,
    ) -> Result<PrivateKeyDer<'static>, StoreError> {
        let mut parts = sound(Der(der).enter(SEQUENCE))?;
        let (scheme, hidden) = sound(parts.enter(SEQUENCE).zip(parts.take(OCTETS)))?;
        let key = self
            .decrypt(scheme, hidden, password)?
            .ok_or(StoreError::KeyPassword)?;
        Ok(PrivateKeyDer::Pkcs8(key.into()))
    }

    /// Opens a sequence; `None` where the password is wrong.
    pub(super) fn decrypt(
        &mut self,
        mut scheme: Der<'_>,
        hidden: &[u8],
        password: &str,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let (id, mut parameters) = sound(scheme.oid().zip(scheme.enter(SEQUENCE)))?;
        let (decrypt, key_bytes): (Decrypt, usize) = match id.as_str() {
            "1.2.840.113549.1.5.13" => return self.decrypt_pbes2(parameters, hidden, password),
            "1.2.840.113549.1.12.1.3" => (by::<des::TdesEde3>, 24),
            "1.2.840.113549.1.12.1.5" => (by::<rc2::Rc2>, 16),
            "1.2.840.113549.1.12.1.6" => (by::<rc2::Rc2>, 5),
            _ => return Err(StoreError::Unsupported(id)),
        };
        let salted = self.salted(&mut parameters)?;
        let derived = |purpose, length| {
            derive(
                &digest::SHA1_FOR_LEGACY_USE_ONLY,
                password,
                salted,
                purpose,
                length,
            )
        };
        Ok(decrypt(&derived(1, key_bytes), &derived(2, 8), hidden))
    }

    fn decrypt_pbes2(
        &mut self,
        mut parameters: Der<'_>,
        hidden: &[u8],
        password: &str,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let (mut function, mut cipher) = sound(parameters.enter(SEQUENCE).zip(parameters.enter(SEQUENCE)))?;
        let (id, mut function) = sound(function.oid().zip(function.enter(SEQUENCE)))?;
        if id != "1.2.840.113549.1.5.12" {
            return Err(StoreError::Unsupported(id));
        }
        let (salt, rounds) = self.salted(&mut function)?;
        // The length of the key, which the cipher tells.
        function.number();
        let hash = match function.enter(SEQUENCE).and_then(|mut it| it.oid()).as_deref() {
            None | Some("1.2.840.113549.2.7") => pbkdf2::PBKDF2_HMAC_SHA1,
            Some("1.2.840.113549.2.9") => pbkdf2::PBKDF2_HMAC_SHA256,
            Some("1.2.840.113549.2.10") => pbkdf2::PBKDF2_HMAC_SHA384,
            Some("1.2.840.113549.2.11") => pbkdf2::PBKDF2_HMAC_SHA512,
            Some(other) => return Err(StoreError::Unsupported(other.to_owned())),
        };
        let (decrypt, key_bytes): (Decrypt, usize) = match sound(cipher.oid())?.as_str() {
            "2.16.840.1.101.3.4.1.2" => (by::<aes::Aes128>, 16),
            "2.16.840.1.101.3.4.1.22" => (by::<aes::Aes192>, 24),
            "2.16.840.1.101.3.4.1.42" => (by::<aes::Aes256>, 32),
            "1.2.840.113549.3.7" => (by::<des::TdesEde3>, 24),
            other => return Err(StoreError::Unsupported(other.to_owned())),
        };
        let mut key = vec![0; key_bytes];
        pbkdf2::derive(hash, rounds, salt, password.as_bytes(), &mut key);
        Ok(decrypt(&key, sound(cipher.take(OCTETS))?, hidden))
    }

    /// Whether the content of a store of PKCS#12 is as it was written by who knew the password.
    pub(super) fn check_mac(
        &mut self,
        mut mac: Der<'_>,
        content: &[u8],
        password: &str,
    ) -> Result<(), StoreError> {
        let mut told = sound(mac.enter(SEQUENCE))?;
        let algorithm = match sound(told.enter(SEQUENCE).and_then(|mut it| it.oid()))?.as_str() {
            "1.3.14.3.2.26" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            "2.16.840.1.101.3.4.2.1" => hmac::HMAC_SHA256,
            "2.16.840.1.101.3.4.2.2" => hmac::HMAC_SHA384,
            "2.16.840.1.101.3.4.2.3" => hmac::HMAC_SHA512,
            other => return Err(StoreError::Unsupported(other.to_owned())),
        };
        let hash = algorithm.digest_algorithm();
        let key = derive(hash, password, self.salted(&mut mac)?, 3, hash.output_len());
        hmac::verify(
            &hmac::Key::new(algorithm, &key),
            content,
            sound(told.take(OCTETS))?,
        )
        .map_err(|_| StoreError::StorePassword)
    }
}

/// One wrong password in 256 leaves a sound padding: what is hidden is always one sequence.
fn by<C: BlockCipherDecrypt + KeyInit>(key: &[u8], iv: &[u8], hidden: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = hidden.to_vec();
    let cipher = cbc::Decryptor::<C>::new_from_slices(key, iv).ok()?;
    let plain = cipher.decrypt_padded::<Pkcs7>(&mut bytes).ok()?;
    (Der(plain).element(SEQUENCE)?.whole.len() == plain.len()).then(|| plain.to_vec())
}

/// PKCS#12's way from a password to a key (1), an initial value (2), or the key of its check (3).
fn derive(
    hash: &'static digest::Algorithm,
    password: &str,
    (salt, rounds): (&[u8], NonZeroU32),
    purpose: u8,
    length: usize,
) -> Vec<u8> {
    let block = hash.block_len();
    let filled = |bytes: &[u8]| -> Vec<u8> {
        bytes
            .iter()
            .cycle()
            .take(bytes.len().next_multiple_of(block))
            .copied()
            .collect()
    };
    let mut input = [filled(salt), filled(&[utf16(password), vec![0, 0]].concat())].concat();
    let mut derived = Vec::new();
    while derived.len() < length {
        let first = digest::digest(hash, &[&vec![purpose; block][..], &input].concat());
        let part = (1..rounds.get()).fold(first, |last, _| digest::digest(hash, last.as_ref()));
        derived.extend_from_slice(part.as_ref());
        let added = filled(part.as_ref());
        for number in input.chunks_mut(block) {
            let mut carry = 1;
            for (digit, added) in number.iter_mut().zip(&added).rev() {
                [carry, *digit] = (u16::from(*digit) + u16::from(*added) + u16::from(carry)).to_be_bytes();
            }
        }
    }
    derived.truncate(length);
    derived
}
