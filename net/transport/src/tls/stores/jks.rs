//! Java's own format of stores. It is read for those who have such files: its protection of keys is of no worth today.

use ring::digest::{Digest, SHA1_FOR_LEGACY_USE_ONLY, digest};
use rustls::pki_types::PrivateKeyDer;
use security::counted::Cursor;
use security::der::{Der, OCTETS, SEQUENCE};

use super::{Passwords, Store, StoreError, sound, utf16};

const HASH_BYTES: usize = 20;
/// What the format hashes between the password and the content.
const WHITENER: &[u8] = b"Mighty Aphrodite";
const KEY_PROTECTOR: &str = "1.3.6.1.4.1.42.2.17.1.1";

/// Reads a store of JKS.
pub fn read_jks(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, StoreError> {
    let mut store = Store::for_bytes(bytes)?;
    let (content, hash) = sound(bytes.split_last_chunk::<HASH_BYTES>())?;
    if passwords
        .store
        .is_some_and(|it| sha1(&[&utf16(it), WHITENER, content]).as_ref() != hash)
    {
        return Err(StoreError::StorePassword);
    }
    let mut fields = Cursor(content);
    let (0xfeed_feed, version @ (1 | 2)) = (sound(fields.number(4))?, sound(fields.number(4))?) else {
        return Err(StoreError::Malformed);
    };
    for _ in 0..sound(fields.number(4))? {
        let kind = sound(fields.number(4))?;
        // Its alias, and when it was made.
        sound(fields.counted(2))?;
        sound(fields.take(8))?;
        let certificates = match kind {
            1 => {
                let key = sound(fields.counted(4))?;
                if let Some(password) = passwords.keys {
                    store.add_key(open_key(key, &utf16(password))?)?;
                }
                sound(fields.number(4))?
            }
            2 => 1,
            _ => return Err(StoreError::Malformed),
        };
        for place in 0..certificates {
            if version == 2 {
                sound(fields.counted(2))?;
            }
            store.add_certificate(sound(fields.counted(4))?, place == 0)?;
        }
    }
    Ok(store)
}

fn open_key(der: &[u8], password: &[u8]) -> Result<PrivateKeyDer<'static>, StoreError> {
    let mut protected = sound(Der(der).enter(SEQUENCE))?;
    let algorithm = sound(protected.enter(SEQUENCE).and_then(|mut it| it.oid()))?;
    if algorithm != KEY_PROTECTOR {
        return Err(StoreError::Unsupported(algorithm));
    }
    let (salt, rest) = sound(
        protected
            .take(OCTETS)
            .and_then(<[u8]>::split_first_chunk::<HASH_BYTES>),
    )?;
    let (hidden, check) = sound(rest.split_last_chunk::<HASH_BYTES>())?;
    let (mut key, mut stream) = (Vec::new(), sha1(&[password, salt]));
    for piece in hidden.chunks(HASH_BYTES) {
        key.extend(piece.iter().zip(stream.as_ref()).map(|(a, b)| a ^ b));
        stream = sha1(&[password, stream.as_ref()]);
    }
    match sha1(&[password, &key]).as_ref() == check {
        true => Ok(PrivateKeyDer::Pkcs8(key.into())),
        false => Err(StoreError::KeyPassword),
    }
}

fn sha1(parts: &[&[u8]]) -> Digest {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, &parts.concat())
}
