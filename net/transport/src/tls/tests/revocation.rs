//! Certificate revocation lists, on both sides.

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DnType, IsCa, Issuer, KeyIdMethod,
    KeyPair, RevokedCertParams, SerialNumber, date_time_ymd,
};

use super::*;

const CRL: &str = "ssl.crl.location";

/// A certificate with its key.
struct Party {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
    key: String,
}

impl Party {
    /// Self-signed without a `parent`. A name that ends in `ca` makes a CA.
    fn new(name: &str, serial: u64, parent: Option<&Party>) -> Party {
        let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.serial_number = Some(serial.into());
        if name.ends_with("ca") {
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
        let key = KeyPair::generate().unwrap();
        let certificate = match parent {
            Some(parent) => params.signed_by(&key, &parent.issuer),
            None => params.self_signed(&key),
        };
        Party {
            certificate: write_pem("CERTIFICATE", certificate.unwrap().der()),
            key: write_pem("PRIVATE KEY", &key.serialize_der()),
            issuer: Issuer::new(params, key),
        }
    }

    fn crl_der(&self, serials: impl IntoIterator<Item = SerialNumber>) -> Vec<u8> {
        let revoked = serials.into_iter().map(|serial_number| RevokedCertParams {
            serial_number,
            revocation_time: date_time_ymd(2020, 1, 1),
            reason_code: None,
            invalidity_date: None,
        });
        let params = CertificateRevocationListParams {
            this_update: date_time_ymd(2020, 1, 1),
            next_update: date_time_ymd(2100, 1, 1),
            crl_number: 1.into(),
            issuing_distribution_point: None,
            revoked_certs: revoked.collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        params.signed_by(&self.issuer).unwrap().der().to_vec()
    }

    fn crl(&self, serials: &[u64]) -> String {
        write_pem("X509 CRL", &self.crl_der(serials.iter().map(|it| (*it).into())))
    }
}

fn file_with(content: impl AsRef<[u8]>) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, content).unwrap();
    file
}

/// Why a peer that shows `shown`, its key and its chain, is refused: as a client, and as a server.
fn refusals(shown: &str, trusted: &str, crls: impl AsRef<[u8]>) -> [String; 2] {
    let file = file_with(crls);
    let trust = [
        ("ssl.truststore.certificates", trusted),
        (CRL, file.path().to_str().unwrap()),
    ];
    let peer = [("ssl.keystore.key", shown), TRUST];
    let listener = acceptor(&[&trust[..], &NODE, &[REQUIRED]].concat());
    [
        listener.gets_along_with(&connector(&peer)),
        acceptor(&peer).gets_along_with(&connector(&trust)),
    ]
    .map(|outcome| outcome.err().unwrap_or_default())
}

#[track_caller]
fn check(case: &str, refusals: [String; 2], words: &str) {
    let fits = |told: &String| told.contains(words) && told.is_empty() == words.is_empty();
    assert!(refusals.iter().all(fits), "{case}: {refusals:?}");
}

#[test]
fn a_revoked_certificate_is_refused_however_it_is_trusted() {
    let (root, namesake) = (Party::new("root ca", 1, None), Party::new("root ca", 1, None));
    let middle = Party::new("middle ca", 2, Some(&root));
    let leaf = Party::new("leaf", 200, Some(&middle));
    let shown = [&*leaf.key, &leaf.certificate, &middle.certificate].concat();
    let of = |trusted: &Party, crls: &[String]| refusals(&shown, &trusted.certificate, crls.concat());
    check("not listed", of(&root, &[middle.crl(&[7]), root.crl(&[200])]), "");
    check("listed", of(&root, &[middle.crl(&[200])]), "Revoked");
    let both = [middle.crl(&[]), middle.crl(&[200])];
    check("in the second list", of(&root, &both), "Revoked");
    check("no list", of(&root, &[root.crl(&[])]), "UnknownRevocationStatus");
    let of_middle = [middle.crl(&[]), root.crl(&[2])];
    check("its CA", of(&root, &of_middle), "UnknownIssuer");
    check("its trusted CA", of(&middle, &of_middle), "UnknownIssuer");
    check("pinned", of(&leaf, &[root.crl(&[])]), "");
    check("pinned and listed", of(&leaf, &[middle.crl(&[200])]), "Revoked");

    let direct = Party::new("direct", 3, Some(&root));
    let of = |crls: &[u8]| {
        refusals(
            &(direct.key.clone() + &direct.certificate),
            &root.certificate,
            crls,
        )
    };
    check("DER", of(&root.crl_der([3.into()])), "Revoked");
    let foreign = namesake.crl(&[]);
    check("another key", of(foreign.as_bytes()), "UnknownRevocationStatus");
    check("both keys", of((foreign + &root.crl(&[])).as_bytes()), "");
}

#[test]
fn a_certificate_of_version_1_needs_a_list_of_its_issuer_too() {
    let text = |name| std::fs::read_to_string(path(name)).unwrap();
    let (shown, trusted) = (text("old.key.pem") + &text("old.pem"), text("authority.pem"));
    let crl = Party::new("other ca", 1, None).crl(&[]);
    check(
        "version 1",
        refusals(&shown, &trusted, crl),
        "UnknownRevocationStatus",
    );
}

#[test]
fn a_file_without_a_usable_list_is_refused() {
    let ca = Party::new("ca", 1, None);
    let (der, pem) = (ca.crl_der([]), ca.crl(&[]));
    let cut_second = pem.clone() + &pem[..pem.len() / 2];
    for content in [
        &b""[..],
        ca.certificate.as_bytes(),
        &der[..40],
        cut_second.as_bytes(),
        (pem.clone() + &pem[pem.len() / 2..]).as_bytes(),
        &[pem.as_bytes(), &der].concat(),
        &[&der[..], &der].concat(),
    ] {
        let file = file_with(content);
        let pairs = [TRUST, (CRL, file.path().to_str().unwrap())];
        let read = Connector::read(&|key| setting(&pairs, key));
        assert_eq!(read.err().map(|error| error.key).as_deref(), Some(CRL));
    }
}

#[test]
fn no_list_is_skipped_for_how_its_file_was_saved() {
    let ca = Party::new("ca", 1, None);
    let peer = Party::new("peer", 3, Some(&ca));
    let (old, new) = (ca.crl(&[]), ca.crl(&[3]));
    let utf16 = format!("\u{feff}{new}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect::<Vec<_>>();
    for (case, content) in [
        ("BOM", format!("\u{feff}{old}\u{feff}{new}").into_bytes()),
        ("no newline", format!("{}{new}", old.trim_end()).into_bytes()),
        (
            "indented",
            (old.clone() + &new).replace('\n', "\r\n  ").into_bytes(),
        ),
        ("text first", format!("0: {new}").into_bytes()),
        ("UTF-16", [old.as_bytes(), &utf16].concat()),
    ] {
        let shown = peer.key.clone() + &peer.certificate;
        check(case, refusals(&shown, &ca.certificate, content), "Revoked");
    }
}
