//! Whose certificate is believed: the rules of the web's PKI, and what Java takes beside them and clusters rely on.
//!
//! That is a certificate that is itself in the truststore, one of version 1 from an authority that is, and the common name
//! of one that names no host otherwise.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
};
use security::der::{Der, SEQUENCE};
use webpki::{EndEntityCert, KeyUsage};

use super::certificate::{Certificate, OtherName};
use super::revocation::Crls;
use super::settings::provider;

/// The most certificates that a side shows.
pub(super) const CHAIN_MAX: usize = 10;
/// Java takes no larger message in a handshake than twice this. Without hints a client shows what it has.
const HINT_BYTES_MAX: usize = 16 * 1024;

/// A truststore.
#[derive(Debug)]
pub(super) struct Trust {
    all: Vec<(CertificateDer<'static>, Certificate)>,
    /// Those that may issue certificates, for any subject: each one that is marked `CA:true`, or is self-signed and of
    /// version 1. As in Java, that includes one that was only meant to pin a peer.
    authorities: Arc<RootCertStore>,
    crls: Crls,
    algorithms: WebPkiSupportedAlgorithms,
}

/// What a truststore accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Trusted {
    /// The subjects of the CAs, which may issue certificates.
    pub issuers: Vec<String>,
    /// The subjects of the other certificates, each of which stands for itself only.
    pub pinned: Vec<String>,
    /// When the first of its CRLs expires, in seconds since 1970; `None` without CRLs.
    pub crl_next_update: Option<i64>,
}

fn parse(der: &[u8]) -> Result<Certificate, CertificateError> {
    Certificate::parse(der).ok_or(CertificateError::BadEncoding)
}

/// The algorithm of a certificate's key, and the key.
pub(super) fn public_key(certificate: &Certificate) -> Option<(&[u8], &[u8])> {
    let mut parts = Der(&certificate.public_key_der).enter(SEQUENCE)?;
    parts.take(SEQUENCE).zip(parts.bits())
}

fn has_signed(
    by: &Certificate,
    algorithm: &dyn SignatureVerificationAlgorithm,
    message: &[u8],
    signature: &[u8],
) -> bool {
    public_key(by).is_some_and(|(kind, key)| {
        *algorithm.public_key_alg_id() == *kind && algorithm.verify_signature(key, message, signature).is_ok()
    })
}

/// Whether the signature of a certificate is by the key of another.
pub(super) fn has_issued(issuer: &Certificate, der: &[u8], algorithms: &WebPkiSupportedAlgorithms) -> bool {
    let parts = Der(der).enter(SEQUENCE).and_then(|mut parts| {
        Some((
            parts.element(SEQUENCE)?.whole,
            parts.take(SEQUENCE)?,
            parts.bits()?,
        ))
    });
    parts.is_some_and(|(signed, kind, signature)| {
        let mut fitting = algorithms.all.iter().filter(|it| *it.signature_alg_id() == *kind);
        fitting.any(|it| has_signed(issuer, *it, signed, signature))
    })
}

impl Trust {
    pub(super) fn new(trusted: Vec<CertificateDer<'static>>, crls: Crls) -> Trust {
        let parsed = trusted
            .into_iter()
            .filter_map(|der| Certificate::parse(&der).map(|it| (der, it)));
        let all: Vec<_> = parsed.filter(|(_, it)| !crls.lists(it)).collect();
        let mut authorities = RootCertStore::empty();
        authorities.add_parsable_certificates(
            all.iter()
                .filter(|(_, it)| it.is_authority)
                .map(|(der, _)| der.clone()),
        );
        Trust {
            all,
            authorities: Arc::new(authorities),
            crls,
            algorithms: provider().signature_verification_algorithms,
        }
    }

    pub(super) fn summary(&self) -> Trusted {
        let subjects = |is_authority: bool| {
            let chosen = self.all.iter().filter(|(_, it)| it.is_authority == is_authority);
            chosen.map(|(_, it)| it.subject.clone()).collect()
        };
        Trusted {
            issuers: subjects(true),
            pinned: subjects(false),
            crl_next_update: self.crls.next_update(),
        }
    }

    /// What a certificate says, if it is believed. `by_chain` judges those that are neither here nor of version 1, with
    /// the authorities among the others: rustls does not ask what their keys are for.
    fn believe(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
        by_chain: impl FnOnce(&[CertificateDer<'_>]) -> Result<(), Error>,
    ) -> Result<Certificate, Error> {
        let certificate = parse(der)?;
        let seconds = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        if seconds > certificate.not_after {
            return Err(CertificateError::Expired.into());
        } else if seconds < certificate.not_before {
            return Err(CertificateError::NotValidYet.into());
        } else if self.crls.lists(&certificate) {
            return Err(CertificateError::Revoked.into());
        } else if others.len() >= CHAIN_MAX {
            return Err(CertificateError::ApplicationVerificationFailure.into());
        }
        if self
            .all
            .iter()
            .any(|(trusted, _)| trusted.as_ref() == der.as_ref())
        {
            return Ok(certificate);
        }
        match certificate.is_version_1 {
            true => {
                let issuer = self.issuer_of(der, &certificate);
                let issuer = issuer.ok_or(CertificateError::UnknownIssuer)?;
                self.crls
                    .require_signed_by(&certificate, issuer, &self.algorithms)?;
            }
            false => {
                let mut between = others.to_vec();
                between.retain(|other| parse(other).is_ok_and(|it| it.is_authority && !self.crls.lists(&it)));
                by_chain(&between)?;
                self.crls.require_verified(&certificate, |crl| {
                    let (algorithms, roots) = (self.algorithms.all, &self.authorities.roots);
                    EndEntityCert::try_from(der).is_ok_and(|own| {
                        own.verify_for_usage(algorithms, roots, &between, now, usage, Some(crl), None)
                            .is_ok()
                    })
                })?;
            }
        }
        Ok(certificate)
    }

    /// The authority here that has signed a certificate itself, and may do so for any name.
    fn issuer_of(&self, der: &[u8], certificate: &Certificate) -> Option<&Certificate> {
        let all = self.all.iter().map(|(_, it)| it);
        all.filter(|it| it.is_authority && !it.constrains_names && it.subject_der == certificate.issuer_der)
            .find(|issuer| has_issued(issuer, der, &self.algorithms))
    }

    /// Whether a server's certificate is believed, whichever host it is for.
    pub(super) fn believe_server(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<Certificate, Error> {
        // A trust store is never empty, unless CRLs have emptied it.
        if self.all.is_empty() && self.crls.next_update().is_none() {
            let problem = "UnknownIssuer: the system has no CA certificates; install ca-certificates, or set a \
                           truststore or SSL_CERT_FILE";
            return Err(Error::General(problem.to_owned()));
        }
        self.believe(der, others, now, KeyUsage::server_auth(), |between| {
            let parsed = ParsedCertificate::try_from(der)?;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.authorities,
                between,
                now,
                self.algorithms.all,
            )
        })
    }

    fn signature_12(
        &self,
        message: &[u8],
        der: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = parse(der)?;
        let of_scheme = self
            .algorithms
            .mapping
            .iter()
            .filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| *algorithms);
        match algorithms.any(|it| has_signed(&certificate, *it, message, signed.signature())) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn signature_13(
        &self,
        message: &[u8],
        der: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(
            message,
            &parse(der)?.public_key_der.into(),
            signed,
            &self.algorithms,
        )
    }
}

/// What a server's certificate has to say of the host that was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HostCheck {
    /// Nothing.
    None,
    /// It is among its alternative names: public authorities put it there.
    Strict,
    /// That, or it is the common name of one that names no host there.
    OrCommonName,
}

/// How a client judges servers.
#[derive(Debug)]
pub(super) struct OfServers {
    pub(super) trust: Trust,
    pub(super) hosts: HostCheck,
}

impl OfServers {
    /// Constraints of authorities hold for alternative names only: where there are any, no other name counts.
    fn has_common_name(&self, certificate: &Certificate, others: &[CertificateDer<'_>], host: &str) -> bool {
        let name = certificate.common_name.as_deref().unwrap_or_default();
        let fits = match (name.strip_prefix("*."), host.split_once('.')) {
            (Some(domain), Some((_, of_host))) => domain.eq_ignore_ascii_case(of_host),
            _ => name.eq_ignore_ascii_case(host),
        };
        fits && self.hosts == HostCheck::OrCommonName
            && !certificate
                .other_names
                .iter()
                .any(|it| matches!(it, OtherName::Host(_)))
            && !self.trust.all.iter().any(|(_, it)| it.constrains_names)
            && others
                .iter()
                .all(|der| parse(der).is_ok_and(|it| !it.constrains_names))
    }
}

impl ServerCertVerifier for OfServers {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let certificate = self.trust.believe_server(der, others, now)?;
        match host {
            _ if self.hosts == HostCheck::None => {}
            ServerName::DnsName(host) if self.has_common_name(&certificate, others, host.as_ref()) => {}
            _ if certificate.is_version_1 => return Err(CertificateError::NotValidForName.into()),
            _ => verify_server_name(&ParsedCertificate::try_from(der)?, host)?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.signature_12(message, der, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.signature_13(message, der, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}

/// How a server judges clients.
#[derive(Debug)]
pub(super) struct OfClients {
    pub(super) trust: Trust,
    /// `None` where the truststore has no authority.
    by_chain: Option<Arc<dyn ClientCertVerifier>>,
    hints: Vec<DistinguishedName>,
    is_required: bool,
}

impl OfClients {
    pub(super) fn new(trust: Trust, is_required: bool) -> OfClients {
        let provider = Arc::new(provider());
        let by_chain = WebPkiClientVerifier::builder_with_provider(trust.authorities.clone(), provider);
        let hint = |it: &Certificate| {
            if it.is_authority {
                it.subject_der.clone()
            } else {
                it.issuer_der.clone()
            }
        };
        let mut hints: Vec<Vec<u8>> = trust.all.iter().map(|(_, it)| hint(it)).collect();
        if hints.iter().map(Vec::len).sum::<usize>() > HINT_BYTES_MAX {
            hints.clear();
        }
        OfClients {
            trust,
            by_chain: by_chain.build().ok(),
            hints: hints.into_iter().map(Into::into).collect(),
            is_required,
        }
    }
}

impl ClientCertVerifier for OfClients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust
            .believe(der, others, now, KeyUsage::client_auth(), |between| {
                if parse(der)?.must_not_sign {
                    return Err(CertificateError::InvalidPurpose.into());
                }
                let by_chain = self.by_chain.as_ref().ok_or(CertificateError::UnknownIssuer)?;
                by_chain.verify_client_cert(der, between, now).map(drop)
            })?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.signature_12(message, der, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.signature_13(message, der, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}
