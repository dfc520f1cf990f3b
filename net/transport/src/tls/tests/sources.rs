//! Where trusted certificates come from, and the forms in which they are saved.

use std::fs;

use security::der::{OID, SEQUENCE, TAGGED, element};

use super::*;

fn authority() -> (String, Vec<u8>) {
    let pem = fs::read_to_string(path("authority.pem")).unwrap();
    let der = read_store(pem.as_bytes(), Passwords::default()).unwrap().trusted[0].to_vec();
    (pem, der)
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect()
}

#[test]
fn certificates_are_read_however_their_file_was_saved() {
    let (pem, der) = authority();
    for (bytes, count) in [
        (utf16(&pem.replace('\n', "\r\n")), 1),
        (
            format!("\u{feff}{}", pem.trim().replace('\n', "\r"))
                .repeat(2)
                .into(),
            2,
        ),
        ([b"# M\xfcller\n", pem.as_bytes(), &utf16(&pem)].concat(), 2),
        (pem.replace('\n', "\u{a0}\n").into(), 1),
        (der.clone(), 1),
    ] {
        let store = read_store(&bytes, Passwords::default()).unwrap();
        assert_eq!(store.trusted, vec![der.clone().into(); count]);
    }
    let without_first_dash = pem.clone() + &pem[1..];
    assert_eq!(
        read_store(without_first_dash.as_bytes(), Passwords::default()).err(),
        Some(StoreError::Malformed)
    );
}

#[test]
fn a_trusted_certificate_block_counts_for_the_purposes_that_it_states() {
    let (server, client, email) = (1, 2, 4);
    let list = |tag, purpose| element(tag, &element(OID, &[0x2b, 6, 1, 5, 5, 7, 3, purpose]));
    for (purposes, expected) in [
        (None, (true, true)),
        (Some(list(SEQUENCE, server)), (true, false)),
        (Some(list(SEQUENCE, client)), (false, true)),
        (Some(list(SEQUENCE, email)), (false, false)),
        (Some(list(TAGGED, server)), (false, true)),
        (
            Some([list(SEQUENCE, server), list(TAGGED, server)].concat()),
            (false, false),
        ),
    ] {
        let trailer = purposes.map(|it| element(SEQUENCE, &it)).unwrap_or_default();
        let pem = write_pem("TRUSTED CERTIFICATE", &[authority().1, trailer].concat());
        let settings = |key: &str| setting(&[NODE[0], NODE[1], REQUIRED, ("ssl.ca.pem", &pem)], key);
        let (node, alice) = (acceptor(&NODE), being("alice", &[]).1);
        let for_servers = Connector::read(&settings).is_ok_and(|it| node.gets_along_with(&it).is_ok());
        let for_clients = Acceptor::read(&settings).is_ok_and(|it| it.gets_along_with(&alice).is_ok());
        assert_eq!((for_servers, for_clients), expected);
    }
}

#[test]
fn ssl_ca_location_may_be_a_directory_or_probe() {
    let dir = tempfile::tempdir().unwrap();
    let trusted = |value: &str| {
        Connector::read(&|key| (key == "ssl.ca.location").then(|| value.to_owned())).map(|it| it.trusted())
    };
    let counts = || trusted(dir.path().to_str().unwrap()).map(|it| (it.issuers.len(), it.pinned.len()));
    assert!(counts().unwrap_err().problem.contains("no trusted certificates"));
    for name in ["authority.pem", "alice.pem", "alice.key.pem", "trust.p12"] {
        fs::copy(path(name), dir.path().join(name)).unwrap();
    }
    assert_eq!(counts(), Ok((1, 1)));
    std::os::unix::fs::symlink("authority.pem", dir.path().join("0123abcd.0")).unwrap();
    assert_eq!(counts(), Ok((1, 0)));
    assert_eq!(trusted("probe"), Ok(connector(&[]).trusted()));
}

#[test]
fn openssls_variables_replace_the_systems_cas_and_must_be_readable() {
    let (dir, (pem, der)) = (tempfile::tempdir().unwrap(), authority());
    fs::write(dir.path().join("ca.pem"), pem).unwrap();
    for (variable, name) in [("SSL_CERT_FILE", "ca.pem"), ("SSL_CERT_DIR", "")] {
        let read = |name| {
            roots::of_system(&|key| (key == variable).then(|| dir.path().join(name).display().to_string()))
        };
        assert_eq!(read(name), Ok(vec![der.clone().into()]));
        let error = read("missing").unwrap_err();
        assert!(
            error.key == variable && error.problem.contains("missing"),
            "{error}"
        );
    }
}

#[test]
fn a_system_without_cas_is_named_as_the_cause() {
    let trust = trust::Trust::new(Vec::new(), Default::default());
    let error = trust
        .believe_server(&authority().1.into(), &[], rustls::pki_types::UnixTime::now())
        .unwrap_err();
    assert!(error.to_string().contains("no CA certificates"), "{error}");
}

#[test]
fn https_uses_the_jvms_trust_store_unless_it_has_its_own() {
    let trusted = |own: Pairs<'_>, password: &str| {
        let store = path("trust.p12");
        let options =
            format!("-Djavax.net.ssl.trustStore={store} -Djavax.net.ssl.trustStorePassword={password}");
        let environment = |name: &str| (name == "KAFKA_OPTS").then(|| options.clone());
        Connector::for_https(&|key| setting(own, key), &environment).map(|it| it.trusted().issuers)
    };
    assert_eq!(trusted(&[], "store-secret").unwrap(), ["CN=authority"]);
    assert_eq!(
        trusted(&[], "wrong").unwrap_err().key,
        "-Djavax.net.ssl.trustStore"
    );
    assert_eq!(
        trusted(&[("ssl.ca.location", "alice.pem")], "wrong"),
        Ok(Vec::new())
    );
}
