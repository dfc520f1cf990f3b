//! A certificate for who has no authority to ask.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};

use super::stores::write_pem;

const DAY: Duration = Duration::from_secs(24 * 3600);
const TEN_YEARS: u32 = 3653;

/// A key, its certificate, and the authority to trust for it. That authority's key is gone: it signs nothing else.
#[derive(Clone)]
pub struct SelfMade {
    /// What peers put into their truststores.
    pub authority_pem: String,
    /// For servers and clients; its subject is `CN=` and the first host.
    pub certificate_pem: String,
    /// PKCS#8, not encrypted.
    pub key_pem: String,
}

/// No certificate could be made.
#[derive(Debug, thiserror::Error)]
#[error("cannot generate a certificate for these hosts: {0}")]
pub struct SelfMadeError(String);

/// Makes an authority, and by it a certificate of ten years for these names and addresses.
pub fn self_made(hosts: &[String]) -> Result<SelfMade, SelfMadeError> {
    let first = hosts
        .first()
        .ok_or_else(|| SelfMadeError("no host was given".to_owned()))?;
    make(first, hosts).map_err(|error| SelfMadeError(error.to_string()))
}

fn make(first: &str, hosts: &[String]) -> Result<SelfMade, rcgen::Error> {
    let now =
        rcgen::date_time_ymd(1970, 1, 1) + SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let named = |name: &str, hosts: &[String]| {
        CertificateParams::new(hosts).map(|mut params| {
            params.distinguished_name.push(DnType::CommonName, name);
            // Other machines' clocks may be behind.
            (params.not_before, params.not_after) = (now - DAY, now + DAY * TEN_YEARS);
            params
        })
    };
    let (mut authority, authority_key) = (named("Gracchus authority", &[])?, KeyPair::generate()?);
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let (mut own, key) = (named(first, hosts)?, KeyPair::generate()?);
    own.is_ca = IsCa::ExplicitNoCa;
    own.use_authority_key_identifier_extension = true;
    own.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    own.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    let certificate = own.signed_by(&key, &Issuer::from_params(&authority, &authority_key))?;
    Ok(SelfMade {
        authority_pem: write_pem("CERTIFICATE", authority.self_signed(&authority_key)?.der()),
        certificate_pem: write_pem("CERTIFICATE", certificate.der()),
        key_pem: write_pem("PRIVATE KEY", key.serialized_der()),
    })
}

impl fmt::Debug for SelfMade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SelfMade").finish_non_exhaustive()
    }
}
