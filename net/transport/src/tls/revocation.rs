//! Certificate revocation lists (RFC 5280, section 5), from the file that `ssl.crl.location` names. Nothing is fetched.
//!
//! A list stays in use after its `nextUpdate`: refusing every peer then would stop a cluster because a job was late.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::CertificateError;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::CertificateRevocationListDer;
use security::der::{Der, INTEGER, SEQUENCE};
use security::settings::{SettingError, Settings, text, wrong};
use webpki::{
    CertRevocationList, OwnedCertRevocationList, RevocationCheckDepth, RevocationOptions,
    RevocationOptionsBuilder,
};

use super::certificate::Certificate;
use super::settings::read_file;
use super::trust::has_issued;

const KEY: &str = "ssl.crl.location";

/// The lists of one file. Without a file there are none, and every check passes.
#[derive(Debug, Default)]
pub(super) struct Crls(Vec<Crl>);

#[derive(Debug)]
struct Crl {
    der: CertificateRevocationListDer<'static>,
    parsed: CertRevocationList<'static>,
}

impl Crl {
    fn parse(der: CertificateRevocationListDer<'static>) -> Result<Crl, String> {
        let parsed = OwnedCertRevocationList::from_der(&der).map_err(|error| {
            format!("invalid CRL ({error}); it must be a full version 2 CRL with a CRL number")
        })?;
        Ok(Crl {
            der,
            parsed: parsed.into(),
        })
    }

    fn next_update(&self) -> Option<i64> {
        let mut fields = Der(&self.der).enter(SEQUENCE)?.enter(SEQUENCE)?;
        // The version, the algorithm, the issuer and `thisUpdate` come first.
        fields.take(INTEGER)?;
        fields.take(SEQUENCE)?;
        fields.take(SEQUENCE)?;
        fields.time()?;
        fields.time()
    }
}

/// All CRLs of a PEM file, or `None` if one is damaged: to skip it would admit the certificates that it revokes. Markers
/// count wherever they are, as in files that were concatenated with byte order marks or without a final newline.
fn pem_blocks(mut bytes: Vec<u8>) -> Option<Vec<CertificateRevocationListDer<'static>>> {
    const BEGIN: &str = "-----BEGIN X509 CRL-----";
    const END: &str = "-----END X509 CRL-----";
    // PEM is ASCII, so this decodes UTF-16.
    bytes.retain(|byte| *byte != 0);
    let text = String::from_utf8_lossy(&bytes);
    if text.matches(BEGIN).count() != text.matches(END).count() {
        return None;
    }
    let decode = |block: &str| {
        let body: String = block.split_once(END)?.0.split_ascii_whitespace().collect();
        STANDARD.decode(body).ok().map(Into::into)
    };
    text.split(BEGIN).skip(1).map(decode).collect()
}

impl Crls {
    pub(super) fn read(settings: Settings<'_>) -> Result<Crls, SettingError> {
        let Some(path) = text(settings, KEY) else {
            return Ok(Crls::default());
        };
        let bytes = read_file(&path).map_err(|error| wrong(KEY, format!("cannot read the file: {error}")))?;
        Crls::parse(bytes).map_err(|problem| wrong(KEY, problem))
    }

    fn parse(bytes: Vec<u8>) -> Result<Crls, String> {
        // Every CRL in DER has the tag of an integer or an OID, and no text has those bytes.
        let is_binary = bytes.iter().any(|byte| (1..=8).contains(byte));
        let is_one_element = Der(&bytes)
            .element(SEQUENCE)
            .is_some_and(|it| it.whole.len() == bytes.len());
        let all = match (is_binary, is_one_element) {
            (true, true) => vec![bytes.into()],
            (true, false) => {
                return Err(
                    "the file is neither PEM nor exactly one CRL in DER; it may be truncated".to_owned(),
                );
            }
            (false, _) => pem_blocks(bytes).ok_or("the file has a malformed PEM block")?,
        };
        if all.is_empty() {
            return Err("the file has no CRL; it must be PEM or DER".to_owned());
        }
        all.into_iter()
            .map(Crl::parse)
            .collect::<Result<_, _>>()
            .map(Crls)
    }

    /// When the first of them is due to be replaced, in seconds since 1970.
    pub(super) fn next_update(&self) -> Option<i64> {
        self.0.iter().filter_map(Crl::next_update).min()
    }

    fn of_issuer(&self, certificate: &Certificate) -> impl Iterator<Item = &Crl> {
        let issuer = Der(&certificate.issuer_der).take(SEQUENCE);
        self.0
            .iter()
            .filter(move |crl| Some(crl.parsed.issuer()) == issuer)
    }

    /// Whether a list in the name of its issuer has the certificate. No signature is checked: this can only refuse, and
    /// the issuer of a pinned certificate is not known.
    pub(super) fn lists(&self, certificate: &Certificate) -> bool {
        let mut all = self.of_issuer(certificate);
        all.any(|crl| !matches!(crl.parsed.find_serial(&certificate.serial), Ok(None)))
    }

    /// Requires a list that `issuer` has signed. For certificates of version 1, which webpki does not read.
    pub(super) fn require_signed_by(
        &self,
        certificate: &Certificate,
        issuer: &Certificate,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<(), CertificateError> {
        self.require(certificate, |crl| has_issued(issuer, &crl.der, algorithms))
    }

    /// Requires a list with which webpki verifies the certificate. It would stop at the first list of that issuer's name,
    /// and a CA with a new key keeps its name, so each is tried alone.
    pub(super) fn require_verified(
        &self,
        certificate: &Certificate,
        verify: impl Fn(RevocationOptions<'_>) -> bool,
    ) -> Result<(), CertificateError> {
        self.require(certificate, |crl| {
            let alone = [&crl.parsed];
            let options = RevocationOptionsBuilder::new(&alone);
            options.is_ok_and(|it| verify(it.with_depth(RevocationCheckDepth::EndEntity).build()))
        })
    }

    fn require(
        &self,
        certificate: &Certificate,
        covers: impl Fn(&Crl) -> bool,
    ) -> Result<(), CertificateError> {
        match self.0.is_empty() || self.of_issuer(certificate).any(covers) {
            true => Ok(()),
            false => Err(CertificateError::UnknownRevocationStatus),
        }
    }
}
