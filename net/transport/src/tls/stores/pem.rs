//! PEM (RFC 7468), also as it stands in a properties file: with blanks where its lines ended.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::PrivateKeyDer;
use security::der::{Der, SEQUENCE, TAGGED};

use super::password::Rounds;
use super::{Passwords, Peer, Store, StoreError, sound};

/// Reads certificates and keys; what stands around them, and blocks of other kinds, are passed over.
pub fn read_pem(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, StoreError> {
    read_pem_for(bytes, passwords, Peer::Server)
}

pub(in crate::tls) fn read_pem_for(
    bytes: &[u8],
    passwords: Passwords<'_>,
    peer: Peer,
) -> Result<Store, StoreError> {
    let (mut store, mut rounds) = (Store::for_bytes(bytes)?, Rounds::default());
    // Blocks are ASCII, so this decodes UTF-16, even in a bundle of files with different encodings.
    let text = String::from_utf8_lossy(bytes).replace('\0', "");
    if text.matches("-----BEGIN ").count() != text.matches("-----END ").count() {
        return Err(StoreError::Malformed);
    }
    for block in text.split("-----BEGIN ").skip(1) {
        let (label, rest) = sound(block.split_once("-----"))?;
        let (body, _) = sound(rest.split_once("-----END "))?;
        let der = || {
            let letters: String = body.split_whitespace().collect();
            sound(STANDARD.decode(letters).ok())
        };
        match (label, passwords.keys) {
            ("CERTIFICATE" | "X509 CERTIFICATE", _) => store.add_certificate(&der()?, true)?,
            ("TRUSTED CERTIFICATE", _) => {
                let der = der()?;
                let mut parts = Der(&der);
                let certificate = sound(parts.element(SEQUENCE))?.whole;
                store.add_certificate(certificate, sound(is_trusted_for(parts, peer))?)?;
            }
            (_, None) => {}
            _ if body.contains("Proc-Type:") => {
                return Err(StoreError::Unsupported(
                    "legacy OpenSSL encryption (see `openssl pkcs8 -topk8`)".to_owned(),
                ));
            }
            ("PRIVATE KEY", _) => store.add_key(PrivateKeyDer::Pkcs8(der()?.into()))?,
            ("RSA PRIVATE KEY", _) => store.add_key(PrivateKeyDer::Pkcs1(der()?.into()))?,
            ("EC PRIVATE KEY", _) => store.add_key(PrivateKeyDer::Sec1(der()?.into()))?,
            ("ENCRYPTED PRIVATE KEY", Some(password)) => {
                store.add_key(rounds.open_key(&der()?, password)?)?
            }
            _ => {}
        }
    }
    Ok(store)
}

/// Reads the trusted and the rejected purposes that OpenSSL appends to a certificate. Bundles list distrusted CAs that way.
fn is_trusted_for(mut trailer: Der<'_>, peer: Peer) -> Option<bool> {
    const ANY_PURPOSE: &str = "2.5.29.37.0";
    let purpose = match peer {
        Peer::Server => "1.3.6.1.5.5.7.3.1",
        Peer::Client => "1.3.6.1.5.5.7.3.2",
    };
    if trailer.is_empty() {
        return Some(true);
    }
    let (mut fields, mut is_trusted) = (trailer.enter(SEQUENCE)?, true);
    while !fields.is_empty() {
        let field = fields.any()?;
        if let SEQUENCE | TAGGED = field.tag {
            let (mut purposes, mut is_listed) = (Der(field.content), false);
            while !purposes.is_empty() {
                is_listed |= [purpose, ANY_PURPOSE].contains(&purposes.oid()?.as_str());
            }
            is_trusted &= is_listed == (field.tag == SEQUENCE);
        }
    }
    Some(is_trusted)
}

/// One block.
pub(in crate::tls) fn write_pem(label: &str, der: &[u8]) -> String {
    let lines: Vec<String> = der.chunks(48).map(|line| STANDARD.encode(line)).collect();
    format!(
        "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
        lines.join("\n")
    )
}
