//! PEM (RFC 7468), also as it stands in a properties file: with blanks where its lines ended.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::PrivateKeyDer;

use super::password::Rounds;
use super::{Passwords, Store, StoreError, sound};

/// Reads certificates and keys; what stands around them, and blocks of other kinds, are passed over.
pub fn read_pem(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, StoreError> {
    let (mut store, mut rounds) = (Store::for_bytes(bytes)?, Rounds::default());
    for block in String::from_utf8_lossy(bytes).split("-----BEGIN ").skip(1) {
        let (label, rest) = sound(block.split_once("-----"))?;
        let (body, _) = sound(rest.split_once("-----END "))?;
        let der = || {
            let letters: String = body.split_ascii_whitespace().collect();
            sound(STANDARD.decode(letters).ok())
        };
        match (label, passwords.keys) {
            ("CERTIFICATE" | "X509 CERTIFICATE", _) => store.add_certificate(&der()?, true)?,
            (_, None) => {}
            _ if body.contains("Proc-Type:") => {
                return Err(StoreError::Unsupported(
                    "OpenSSL's old encryption (see `openssl pkcs8 -topk8`)".to_owned(),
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

/// One block.
pub(in crate::tls) fn write_pem(label: &str, der: &[u8]) -> String {
    let lines: Vec<String> = der.chunks(48).map(|line| STANDARD.encode(line)).collect();
    format!(
        "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
        lines.join("\n")
    )
}
