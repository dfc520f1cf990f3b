//! The `ssl.*` keys that both sides have, under the names of Apache Kafka and of librdkafka, and the files that they name.

use std::cmp::Reverse;
use std::path::Path;
use std::sync::Arc;

use rustls::SupportedProtocolVersion;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls::version::{TLS12, TLS13};
use security::der::{BITS, Der, OCTETS, SEQUENCE, TAGGED, element};
use security::settings::{SettingError, Settings, text, wrong};

use super::certificate::Certificate;
use super::stores::{Passwords, Peer, STORE_BYTES_MAX, Store, read_store_for};
use super::trust::{CHAIN_MAX, has_issued, public_key};
use super::{roots, suites};
use crate::keys::{CHAIN, KEYSTORE, PRIVATE_KEY, TRUSTED, conflict};

/// Among so many certificates of a keystore that of its key is looked for: it may hold all authorities of a system too.
const CANDIDATES_MAX: usize = 1024;

fn list(settings: Settings<'_>, key: &str) -> Option<Vec<String>> {
    Some(
        text(settings, key)?
            .split([',', ':'])
            .map(|item| item.trim().to_owned())
            .collect(),
    )
}

/// The cryptography of ring.
#[expect(
    deprecated,
    reason = "for want of post-quantum key exchange, which would take a library in C"
)]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Those of the wanted suites and versions that can be had. Lists that were written for Java name older ones too.
pub(super) fn offer(
    settings: Settings<'_>,
) -> Result<(Arc<CryptoProvider>, Vec<&'static SupportedProtocolVersion>), SettingError> {
    let protocols = list(settings, "ssl.enabled.protocols");
    let is_enabled = |name: &str| {
        protocols
            .as_ref()
            .is_none_or(|all| all.iter().any(|it| it == name))
    };
    let all = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter();
    let mut versions: Vec<_> = all
        .filter(|(name, _)| is_enabled(name))
        .map(|(_, it)| it)
        .collect();
    if versions.is_empty() {
        return Err(wrong(
            "ssl.enabled.protocols",
            "it must include TLSv1.3 or TLSv1.2; older versions are not supported",
        ));
    }
    let mut cipher_suites = match text(settings, "ssl.cipher.suites") {
        Some(list) => suites::select(&list),
        None => suites::all().to_vec(),
    };
    cipher_suites.retain(|suite| versions.contains(&suite.version()));
    versions.retain(|version| cipher_suites.iter().any(|suite| suite.version() == *version));
    if versions.is_empty() {
        let all = suites::all().each_ref().map(suites::java_name).join(", ");
        return Err(wrong(
            "ssl.cipher.suites",
            format!("it must include a cipher suite for an enabled protocol; supported: {all}"),
        ));
    }
    Ok((
        Arc::new(CryptoProvider {
            cipher_suites,
            ..provider()
        }),
        versions,
    ))
}

/// A pipe or a device would never end. The error omits the path, which may be a key that was set in the wrong place.
pub(super) fn read_file(path: impl AsRef<Path>) -> Result<Vec<u8>, String> {
    if path.as_ref().metadata().is_ok_and(|it| !it.is_file()) {
        return Err("not a regular file".to_owned());
    }
    text::read_bytes(path, STORE_BYTES_MAX).map_err(|error| error.cause.to_string())
}

/// The one of these keys that is set, and its value.
fn source(
    settings: Settings<'_>,
    keys: &[&'static str],
) -> Result<Option<(&'static str, String)>, SettingError> {
    let mut given = keys.iter().filter_map(|key| Some((*key, text(settings, key)?)));
    let Some((key, value)) = given.next() else {
        return Ok(None);
    };
    if let Some((other, _)) = given.find(|(_, other)| *other != value) {
        return Err(conflict(key, other));
    }
    Ok(Some((key, value)))
}

/// The store of the one of these keys that is set, and that key.
fn store(
    settings: Settings<'_>,
    keys: &[&'static str],
    passwords: Passwords<'_>,
) -> Result<Option<(&'static str, Store)>, SettingError> {
    let loaded =
        source(settings, keys)?.map(|(key, value)| Ok((key, load(key, value, passwords, Peer::Server)?)));
    loaded.transpose()
}

/// The value names a file, or is PEM itself.
fn load(key: &str, value: String, passwords: Passwords<'_>, peer: Peer) -> Result<Store, SettingError> {
    let bytes = match key.ends_with(".location") {
        true => read_file(&value).map_err(|error| wrong(key, format!("cannot read the file: {error}")))?,
        false => value.into_bytes(),
    };
    read_store_for(&bytes, passwords, peer).map_err(|error| wrong(key, error.to_string()))
}

/// The content tells which of them it is, as it does in Java between the last two.
fn check_type(settings: Settings<'_>, key: &str) -> Result<(), SettingError> {
    match text(settings, key).map(|it| it.to_uppercase()).as_deref() {
        None | Some("PEM" | "PKCS12" | "JKS") => Ok(()),
        Some(_) => Err(wrong(key, "it must be PEM, PKCS12 or JKS")),
    }
}

/// The certificates of the truststore, if one is named.
pub(super) fn trusted(
    settings: Settings<'_>,
    peer: Peer,
) -> Result<Option<Vec<CertificateDer<'static>>>, SettingError> {
    check_type(settings, "ssl.truststore.type")?;
    let password = text(settings, "ssl.truststore.password");
    let passwords = Passwords {
        store: password.as_deref(),
        keys: None,
    };
    let Some((key, value)) = source(settings, &TRUSTED)? else {
        return Ok(None);
    };
    let trusted = match key {
        // librdkafka's word for the system's CAs.
        "ssl.ca.location" if value == "probe" => return Ok(None),
        "ssl.ca.location" if Path::new(&value).is_dir() => {
            roots::of_directory(Path::new(&value), peer).map_err(|problem| wrong(key, problem))?
        }
        _ => load(key, value, passwords, peer)?.trusted,
    };
    match trusted.iter().any(|der| Certificate::parse(der).is_some()) {
        true => Ok(Some(trusted)),
        false => Err(wrong(key, "no trusted certificates found")),
    }
}

/// Who this side is.
#[derive(Clone, Debug)]
pub(super) struct Identity {
    pub(super) key: Arc<CertifiedKey>,
    pub(super) certificate: Certificate,
}

/// The first key of the keystore with its chain, if one is named.
pub(super) fn identity(settings: Settings<'_>) -> Result<Option<Identity>, SettingError> {
    check_type(settings, "ssl.keystore.type")?;
    let (of_store, of_key) = (
        text(settings, "ssl.keystore.password"),
        text(settings, "ssl.key.password"),
    );
    let passwords = Passwords {
        store: of_store.as_deref(),
        keys: Some(of_key.as_deref().or(of_store.as_deref()).unwrap_or_default()),
    };
    let (name, store) = match (
        store(settings, &PRIVATE_KEY, passwords)?,
        store(settings, &CHAIN, Passwords::default())?,
    ) {
        (None, None) => return Ok(None),
        (None, Some((name, _))) => {
            return Err(wrong(
                name,
                "the private key is missing; set ssl.keystore.key or ssl.key.location",
            ));
        }
        (Some(alone), None) => alone,
        (Some((KEYSTORE, store)), Some((other, chain)))
            if !store.certificates.is_empty() && store.certificates != chain.certificates =>
        {
            return Err(conflict(KEYSTORE, other));
        }
        (Some((name, store)), Some((_, chain))) => (
            name,
            Store {
                certificates: chain.certificates,
                ..store
            },
        ),
    };
    assemble(&store).map(Some).map_err(|problem| wrong(name, problem))
}

fn assemble(store: &Store) -> Result<Identity, &'static str> {
    let key = store.keys.first().ok_or("no private key found")?;
    let parsed = store
        .certificates
        .iter()
        .filter_map(|der| Some((der, Certificate::parse(der)?)));
    let rest: Vec<_> = parsed.take(CANDIDATES_MAX).collect();
    let loaded = any_supported_type(key).ok();
    let own = rest.iter().find_map(|(der, certificate)| {
        let signer = loaded.clone().or_else(|| completed(key, certificate))?;
        let fits = signer.public_key()?.as_ref() == certificate.public_key_der;
        fits.then(|| (signer, *der, certificate.clone()))
    });
    let (signer, der, certificate) = own.ok_or(match loaded {
        Some(_) => "no certificate matches the private key",
        None => {
            "the private key must be RSA (2048 to 4096 bits), EC (P-256 or P-384) or Ed25519, and \
             have a matching certificate"
        }
    })?;
    Ok(Identity {
        key: Arc::new(CertifiedKey::new(chain((der, &certificate), &rest), signer)),
        certificate,
    })
}

/// A certificate and those of a store above it. Stores keep no order, and an authority that was renewed keeps its name: of
/// several the one counts that has signed, and then the one that lasts longest.
fn chain<'a>(
    (mut der, mut last): (&'a CertificateDer<'static>, &'a Certificate),
    all: &'a [(&'a CertificateDer<'static>, Certificate)],
) -> Vec<CertificateDer<'static>> {
    let (mut chain, algorithms) = (vec![der.clone()], provider().signature_verification_algorithms);
    while chain.len() < CHAIN_MAX {
        let named = all
            .iter()
            .filter(|(other, it)| it.subject_der == last.issuer_der && !chain.contains(other));
        let best = named
            .take(CHAIN_MAX)
            .min_by_key(|(_, it)| Reverse((has_issued(it, der, &algorithms), it.not_after)));
        let Some(best) = best else { break };
        (der, last) = (best.0, &best.1);
        chain.push(der.clone());
    }
    chain
}

/// Java writes a key on a curve without its public half, and ring takes none without: the certificate has it.
fn completed(key: &PrivateKeyDer<'_>, certificate: &Certificate) -> Option<Arc<dyn SigningKey>> {
    let mut outer = Der(key.secret_der()).enter(SEQUENCE)?;
    outer.number()?;
    outer.take(SEQUENCE)?;
    let mut inner = outer.enter(OCTETS)?.enter(SEQUENCE)?;
    let (version, secret) = (inner.any()?, inner.element(OCTETS)?);
    let (_, point) = public_key(certificate)?;
    let public = element(TAGGED + 1, &element(BITS, &[&[0], point].concat()));
    let whole = element(SEQUENCE, &[version.whole, secret.whole, &public].concat());
    any_supported_type(&PrivateKeyDer::Sec1(whole.into())).ok()
}
