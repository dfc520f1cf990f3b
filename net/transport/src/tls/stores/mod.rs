//! Stores of keys and certificates: PEM, PKCS#12 and JKS, told apart by their first bytes.
//!
//! A store may be hostile: its size, its entries and the rounds of hashing that it asks for are bounded.

mod jks;
mod password;
mod pem;
mod pkcs12;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use security::der::Der;

pub use self::jks::read_jks;
pub use self::pem::read_pem;
pub(super) use self::pem::{read_pem_for, write_pem};
pub use self::pkcs12::read_pkcs12;
use super::Certificate;

/// The largest store: twenty times the authorities that a system has.
pub const STORE_BYTES_MAX: usize = 4 << 20;
const CERTIFICATES_MAX: usize = 4096;
const KEYS_MAX: usize = 16;

/// What a store holds.
#[derive(Debug, Default)]
pub struct Store {
    /// Private keys; none where they were not asked for.
    pub keys: Vec<PrivateKeyDer<'static>>,
    /// All certificates, in their order.
    pub certificates: Vec<CertificateDer<'static>>,
    /// Those that are trusted if it serves as a truststore: not those that only complete the chain of a key.
    pub trusted: Vec<CertificateDer<'static>>,
}

/// What a store is opened with.
#[derive(Clone, Copy, Default)]
pub struct Passwords<'a> {
    /// Its own. Without one, whether it is whole is not checked, as in Java.
    pub store: Option<&'a str>,
    /// That of its keys; without one they are passed over.
    pub keys: Option<&'a str>,
}

/// Whose certificates a trust store verifies. OpenSSL's PEM can restrict a CA to one of them.
#[derive(Clone, Copy)]
pub(super) enum Peer {
    Server,
    Client,
}

/// Why a store cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// It is not what its beginning says.
    #[error("the store is corrupt, or is not in PEM, PKCS#12 (DER) or JKS format")]
    Malformed,
    /// The store's password does not open it.
    #[error("the store password is incorrect or missing, or the store is corrupt")]
    StorePassword,
    /// The keys' password does not open one.
    #[error("the key password is incorrect or missing; set ssl.key.password")]
    KeyPassword,
    /// It is protected in a way that is not known here.
    #[error(
        "the store is protected by {0}, which is not supported; re-export it with a recent keytool \
         or openssl"
    )]
    Unsupported(String),
    /// It would take too much time or memory.
    #[error("the store has too many {0}")]
    TooMuch(&'static str),
}

/// Reads a store of any of the formats.
pub fn read_store(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, StoreError> {
    read_store_for(bytes, passwords, Peer::Server)
}

pub(super) fn read_store_for(
    bytes: &[u8],
    passwords: Passwords<'_>,
    peer: Peer,
) -> Result<Store, StoreError> {
    let is_one_element = || Der(bytes).any().is_some_and(|it| it.whole.len() == bytes.len());
    match bytes {
        // One certificate in DER, as Windows and keytool export it.
        [0x30, ..] if is_one_element() && Certificate::parse(bytes).is_some() => {
            let mut store = Store::for_bytes(bytes)?;
            store.add_certificate(bytes, true).map(|()| store)
        }
        [0xfe, 0xed, 0xfe, 0xed, ..] => read_jks(bytes, passwords),
        [0xce, 0xce, 0xce, 0xce, ..] => Err(StoreError::Unsupported("JCEKS".to_owned())),
        [0x30, 0x80..=0x84, ..] | [0x30, _, 0x02, ..] => read_pkcs12(bytes, passwords),
        _ => read_pem_for(bytes, passwords, peer),
    }
}

impl Store {
    fn for_bytes(bytes: &[u8]) -> Result<Store, StoreError> {
        (bytes.len() <= STORE_BYTES_MAX)
            .then(Store::default)
            .ok_or(StoreError::TooMuch("bytes"))
    }

    fn add_key(&mut self, key: PrivateKeyDer<'static>) -> Result<(), StoreError> {
        self.keys.push(key);
        (self.keys.len() <= KEYS_MAX)
            .then_some(())
            .ok_or(StoreError::TooMuch("keys"))
    }

    fn add_certificate(&mut self, der: &[u8], is_trusted: bool) -> Result<(), StoreError> {
        if self.certificates.len() >= CERTIFICATES_MAX {
            return Err(StoreError::TooMuch("certificates"));
        }
        self.certificates.push(der.to_vec().into());
        self.trusted.extend(is_trusted.then(|| der.to_vec().into()));
        Ok(())
    }
}

/// The next part of a store, which has to be there.
fn sound<T>(part: Option<T>) -> Result<T, StoreError> {
    part.ok_or(StoreError::Malformed)
}

/// A password as JKS and PKCS#12 hash it.
fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}
