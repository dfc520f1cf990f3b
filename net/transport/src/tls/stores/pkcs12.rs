//! PKCS#12 (RFC 7292) with passwords, as keytool and openssl write it.

use rustls::pki_types::PrivateKeyDer;
use security::der::{Der, OCTETS, SEQUENCE, SET, TAGGED};

use super::password::Rounds;
use super::{Passwords, Store, StoreError, sound};

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
/// The attributes of a certificate that Java trusts: that it says so, and that it is a key's own.
const TRUSTED_BY: [&str; 2] = ["2.16.840.1.113894.746875.1.1", "1.2.840.113549.1.9.21"];

struct Reading<'a> {
    store: Store,
    passwords: Passwords<'a>,
    rounds: Rounds,
    has_keys: bool,
}

/// Reads a store of PKCS#12.
pub fn read_pkcs12(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, StoreError> {
    let mut reading = Reading {
        store: Store::for_bytes(bytes)?,
        passwords,
        rounds: Rounds::default(),
        has_keys: false,
    };
    let mut whole = sound(Der(bytes).enter(SEQUENCE))?;
    sound(whole.number().filter(|version| *version == 3))?;
    let (_, mut content, _) = sound(typed(&mut whole).filter(|(kind, ..)| kind == DATA))?;
    let content = sound(content.take(OCTETS))?;
    if let (Some(mac), Some(password)) = (whole.enter(SEQUENCE), passwords.store) {
        reading.rounds.check_mac(mac, content, password)?;
    }
    let mut safes = sound(Der(content).enter(SEQUENCE))?;
    while !safes.is_empty() {
        reading.read_safe(&mut safes)?;
    }
    // What openssl makes of certificates alone has no attributes, and no other use.
    if !reading.has_keys && reading.store.trusted.is_empty() {
        reading.store.trusted = reading.store.certificates.clone();
    }
    Ok(reading.store)
}

/// The kind of the next thing, the thing, and what follows it.
fn typed<'a>(from: &mut Der<'a>) -> Option<(String, Der<'a>, Der<'a>)> {
    let mut parts = from.enter(SEQUENCE)?;
    Some((parts.oid()?, parts.enter(TAGGED)?, parts))
}

impl Reading<'_> {
    fn read_safe(&mut self, safes: &mut Der<'_>) -> Result<(), StoreError> {
        let (kind, mut content, _) = sound(typed(safes))?;
        match kind.as_str() {
            DATA => self.read_bags(sound(content.take(OCTETS))?),
            ENCRYPTED_DATA => {
                let mut data = sound(content.enter(SEQUENCE))?;
                sound(data.number())?;
                let mut hidden = sound(data.enter(SEQUENCE))?;
                sound(hidden.oid())?;
                let (scheme, bytes) = sound(hidden.enter(SEQUENCE).zip(hidden.take(0x80)))?;
                let bags = self
                    .rounds
                    .decrypt(scheme, bytes, self.passwords.store.unwrap_or_default())?;
                self.read_bags(&bags.ok_or(StoreError::StorePassword)?)
            }
            _ => Err(StoreError::Unsupported(kind)),
        }
    }

    fn read_bags(&mut self, bags: &[u8]) -> Result<(), StoreError> {
        let mut bags = sound(Der(bags).enter(SEQUENCE))?;
        while !bags.is_empty() {
            let (kind, mut content, mut rest) = sound(typed(&mut bags))?;
            self.has_keys |= matches!(kind.as_str(), KEY_BAG | ENCRYPTED_KEY_BAG);
            match (kind.as_str(), self.passwords.keys) {
                (KEY_BAG, Some(_)) => self
                    .store
                    .add_key(PrivateKeyDer::Pkcs8(content.0.to_vec().into()))?,
                (ENCRYPTED_KEY_BAG, Some(password)) => {
                    self.store.add_key(self.rounds.open_key(content.0, password)?)?
                }
                (CERTIFICATE_BAG, _) => {
                    let (_, mut certificate, _) = sound(typed(&mut content))?;
                    let mut attributes = rest.enter(SET).unwrap_or(Der(&[]));
                    let is_trusted = std::iter::from_fn(|| attributes.enter(SEQUENCE)?.oid())
                        .any(|id| TRUSTED_BY.contains(&id.as_str()));
                    self.store
                        .add_certificate(sound(certificate.take(OCTETS))?, is_trusted)?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}
