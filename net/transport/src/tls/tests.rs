//! Stores that keytool and openssl have made (`tests/stores/make.sh`), who believes whom, and our records against rustls's.

mod records;
mod revocation;
mod sources;

use std::io::{Read, Write};
use std::os::fd::BorrowedFd;
use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use wire::{FileRange, FileSource, Segment};

use super::stores::{Passwords, StoreError, read_store, write_pem};
use super::*;
use crate::{ConnectionError, FramedConnection};

type Pairs<'a> = &'a [(&'a str, &'a str)];

const TRUST: (&str, &str) = ("ssl.truststore.location", "authority.pem");
const NODE: [(&str, &str); 2] = [
    ("ssl.key.location", "node.key.pem"),
    ("ssl.certificate.location", "node.pem"),
];
const OF_STORE: (&str, &str) = ("ssl.keystore.password", "store-secret");
const OF_KEY: (&str, &str) = ("ssl.key.password", "key-secret");
const REQUIRED: (&str, &str) = ("ssl.client.auth", "required");

fn path(name: &str) -> String {
    let stores = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stores");
    stores.join(name).display().to_string()
}

fn setting(pairs: Pairs<'_>, key: &str) -> Option<String> {
    let (_, value) = pairs.iter().find(|(name, _)| *name == key)?;
    Some(if key.ends_with(".location") {
        path(value)
    } else {
        (*value).to_owned()
    })
}

fn acceptor(pairs: Pairs<'_>) -> Acceptor {
    Acceptor::read(&|key| setting(pairs, key)).unwrap()
}

fn connector(pairs: Pairs<'_>) -> Connector {
    Connector::read(&|key| setting(pairs, key)).unwrap()
}

/// The side that is or shows `name`.
fn being(name: &str, more: Pairs<'_>) -> (Acceptor, Connector) {
    let (key, certificate) = (format!("{name}.key.pem"), format!("{name}.pem"));
    let pairs = [more, &[(NODE[0].0, &key), (NODE[1].0, &certificate), TRUST]].concat();
    (acceptor(&pairs), connector(&pairs))
}

async fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let here = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (here, listener.accept().await.unwrap().0)
}

/// The server's end with who its client is, and the client's; or what both have to say.
async fn meet(
    server: &Acceptor,
    client: &Connector,
    host: &str,
) -> Result<(FramedConnection, Option<String>, FramedConnection), String> {
    let (mut here, mut there) = pair().await;
    let accepted = async move { server.accept(&mut there).await.map(|session| (there, session)) };
    let connected = async move {
        client
            .connect(&mut here, host)
            .await
            .map(|session| (here, session))
    };
    let framed = |(socket, session)| FramedConnection::new(socket, 1 << 24).secured(Some(session));
    match tokio::join!(accepted, connected) {
        (Ok(server), Ok(client)) => {
            let subject = server.1.peer().map(|it| it.subject.clone());
            Ok((framed(server), subject, framed(client)))
        }
        (server, client) => Err(format!("{:?} {:?}", server.err(), client.err())),
    }
}

#[tokio::test]
async fn stores_of_keytool_and_openssl_serve() {
    let store = |name| ("ssl.keystore.location", name);
    let renewed = |key| [(NODE[0].0, key), (NODE[1].0, "renewed.pem"), OF_KEY];
    let cases: [(Pairs<'_>, &str); 7] = [
        (
            &[store("openssl.p12"), OF_STORE, ("ssl.keystore.type", "JKS")],
            "trust.jks",
        ),
        (&[store("legacy.p12"), OF_STORE], "trust.p12"),
        (&[store("keytool.p12"), OF_STORE], "keytool.p12"),
        (&[store("keytool.jks"), OF_STORE, OF_KEY], "keytool.jks"),
        (&renewed("renewed.aes.pem"), "authority.pem"),
        (&renewed("renewed.des.pem"), "authority.pem"),
        (&renewed("renewed.sec1.pem"), "renewed.pem"),
    ];
    for (server, trusted) in cases {
        let client = connector(&[(TRUST.0, trusted), ("ssl.truststore.password", "store-secret")]);
        assert_eq!(
            meet(&acceptor(server), &client, "localhost").await.err(),
            None,
            "{server:?}"
        );
    }
}

#[tokio::test]
async fn a_chain_is_found_among_many_certificates_and_beside_an_earlier_authority_of_the_same_name() {
    let text = |name| std::fs::read_to_string(path(name)).unwrap();
    let node = read_store(text("node.pem").as_bytes(), Passwords::default()).unwrap();
    let mut earlier = node.certificates[1].to_vec();
    let key = Certificate::parse(&earlier).unwrap().public_key_der;
    let at = earlier.windows(key.len()).position(|it| it == key).unwrap();
    earlier[at + key.len() - 1] ^= 1;
    for others in [write_pem("CERTIFICATE", &earlier), text("alice.pem").repeat(200)] {
        let all = others + &text("node.pem");
        let server = acceptor(&[NODE[0], ("ssl.keystore.certificate.chain", &*all)]);
        assert_eq!(meet(&server, &connector(&[TRUST]), "localhost").await.err(), None);
    }
}

#[test]
fn every_mistake_is_told_under_its_key_and_without_a_secret() {
    let told = |pairs: Pairs<'_>| format!("{:?}", Acceptor::read(&|key| setting(pairs, key)).unwrap_err());
    let store = |name| ("ssl.keystore.location", name);
    let cases: [(Pairs<'_>, &str); 8] = [
        (
            &[store("openssl.p12"), (OF_STORE.0, "hush")],
            "store password is incorrect",
        ),
        (
            &[store("keytool.jks"), (OF_STORE.0, "hush")],
            "store password is incorrect",
        ),
        (
            &[store("keytool.jks"), OF_STORE, (OF_KEY.0, "hush")],
            "set ssl.key.password",
        ),
        (&[store("."), REQUIRED], "requires a truststore"),
        (&[store("authority.pem")], "no private key"),
        (
            &[NODE[0], (NODE[1].0, "alice.pem")],
            "no certificate matches the private key",
        ),
        (
            &[("ssl.enabled.protocols", "TLSv1,TLSv1.1")],
            "older versions are not supported",
        ),
        (
            &[("ssl.cipher.suites", "TLS_RSA_WITH_AES_128_CBC_SHA")],
            "TLS_AES_128_GCM_SHA256",
        ),
    ];
    for (pairs, words) in cases {
        let told = told(pairs);
        assert!(
            told.contains(words) && !told.contains("hush"),
            "{pairs:?}: {told}"
        );
    }
}

#[test]
fn two_sources_for_one_store_are_refused_and_both_are_named() {
    let text = |name| std::fs::read_to_string(path(name)).unwrap();
    let (other, key, chain) = (text("alice.pem"), text("node.key.pem"), text("node.pem"));
    let keystore = ("ssl.keystore.location", "openssl.p12");
    for [first, second] in [
        [TRUST, ("ssl.truststore.certificates", &*other)],
        [TRUST, ("ssl.ca.pem", &*other)],
        [TRUST, ("ssl.ca.location", "alice.pem")],
        [keystore, ("ssl.keystore.key", &*key)],
        [keystore, ("ssl.keystore.certificate.chain", &*other)],
        [keystore, NODE[0]],
        [NODE[0], ("ssl.key.pem", &*key)],
        [NODE[1], ("ssl.certificate.pem", &*chain)],
    ] {
        let read = Connector::read(&|key| setting(&[first, second, OF_STORE], key));
        let told = read.err().map(|error| error.to_string()).unwrap_or_default();
        assert!(
            told.contains(first.0) && told.contains(second.0) && !told.contains("BEGIN"),
            "{} {}: {told}",
            first.0,
            second.0
        );
    }
    connector(&[TRUST, ("ssl.ca.location", TRUST.1), ("ssl.ca.pem", " ")]);
}

#[test]
fn a_store_that_is_cut_or_asks_for_endless_hashing_is_refused() {
    for name in ["trust.p12", "keytool.jks"] {
        let bytes = std::fs::read(path(name)).unwrap();
        for end in 4..bytes.len() {
            assert!(
                read_store(&bytes[..end], Passwords::default()).is_err(),
                "{name} {end}"
            );
        }
    }
    // An empty store whose check takes 2^31 rounds.
    let greedy =
        b"\x30\x30\x02\x01\x03\x30\x11\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01\xa0\x04\x04\x02\x30\x00\
        \x30\x18\x30\x0b\x30\x07\x06\x05\x2b\x0e\x03\x02\x1a\x04\x00\x04\x03abc\x02\x04\x7f\xff\xff\xff";
    let read = read_store(
        greedy,
        Passwords {
            store: Some(""),
            keys: None,
        },
    );
    assert_eq!(read.err(), Some(StoreError::TooMuch("key derivation iterations")));
}

#[tokio::test]
async fn a_server_is_believed_for_its_hosts_alone() {
    let (client, careless) = (
        connector(&[TRUST]),
        connector(&[TRUST, ("ssl.endpoint.identification.algorithm", "")]),
    );
    // Neither is an authority, so alice's signature is worth nothing.
    let (pinning, public) = (connector(&[(TRUST.0, "alice.pem")]), connector(&[]));
    for (name, client, host, refusal) in [
        ("renewed", &client, "127.0.0.1", None),
        ("renewed", &client, "a.nodes.example", None),
        (
            "renewed",
            &client,
            "a.b.nodes.example",
            Some("not valid for name"),
        ),
        ("renewed", &client, "node", Some("not valid for name")),
        ("renewed", &careless, "[::1]", None),
        ("renewed", &public, "localhost", Some("UnknownIssuer")),
        ("old", &client, "localhost", None),
        ("old", &client, "127.0.0.1", Some("NotValidForName")),
        ("old", &pinning, "localhost", Some("UnknownIssuer")),
        ("expired", &careless, "localhost", Some("Expired")),
        ("forged", &pinning, "localhost", Some("UnknownIssuer")),
        ("alice", &careless, "localhost", Some("invalid peer certificate")),
    ] {
        let told = meet(&being(name, &[]).0, client, host).await.err();
        assert_eq!(told.is_some(), refusal.is_some(), "{name} {host}: {told:?}");
        assert!(
            told.iter().zip(refusal).all(|(told, words)| told.contains(words)),
            "{name} {host}: {told:?}"
        );
    }
}

#[tokio::test]
async fn a_client_is_known_by_its_name_as_java_writes_it() {
    const ALICE: &str = r"1.2.840.113549.1.9.1=#16056140622e63,CN=Alice,OU=a+UID=7,O=Müller\, Sons,C=DE";
    for version in ["TLSv1.2", "TLSv1.3"] {
        let (server, _) = being("renewed", &[REQUIRED, ("ssl.enabled.protocols", version)]);
        for (name, subject) in [
            ("alice", Some(ALICE)),
            ("old", Some("CN=localhost")),
            ("forged", None),
            ("expired", None),
        ] {
            let client = being(name, &[]).1;
            let known = meet(&server, &client, "localhost")
                .await
                .ok()
                .map(|(_, subject, _)| subject.unwrap());
            assert_eq!(known.as_deref(), subject, "{version} {name}");
            assert_eq!(server.gets_along_with(&client).is_ok(), subject.is_some());
        }
        assert!(meet(&server, &connector(&[TRUST]), "localhost").await.is_err());
    }
}

#[test]
fn a_key_counts_only_for_what_its_certificate_allows() {
    use rcgen::KeyUsagePurpose::{DigitalSignature, KeyCertSign, KeyEncipherment};
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

    let made = |name: &str, is_authority: bool, usage: rcgen::KeyUsagePurpose| {
        let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        if is_authority {
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
        params.key_usages = vec![usage];
        (params, KeyPair::generate().unwrap())
    };
    let pem = |certificate: rcgen::Certificate| write_pem("CERTIFICATE", certificate.der());
    for (of_between, of_client, is_believed) in [
        (KeyCertSign, DigitalSignature, true),
        (DigitalSignature, DigitalSignature, false),
        (KeyCertSign, KeyEncipherment, false),
    ] {
        let (root, root_key) = made("root", true, KeyCertSign);
        let (between, between_key) = made("between", true, of_between);
        let (own, own_key) = made("client", false, of_client);
        let trusted = pem(root.self_signed(&root_key).unwrap());
        let above = pem(between
            .signed_by(&between_key, &Issuer::new(root, root_key))
            .unwrap());
        let chain = pem(own
            .signed_by(&own_key, &Issuer::new(between, between_key))
            .unwrap())
            + &above;
        let key = write_pem("PRIVATE KEY", &own_key.serialize_der());
        let server = acceptor(&[
            NODE[0],
            NODE[1],
            REQUIRED,
            ("ssl.truststore.certificates", &*trusted),
        ]);
        let client = connector(&[
            TRUST,
            ("ssl.keystore.key", &*key),
            ("ssl.keystore.certificate.chain", &*chain),
        ]);
        let told = server.gets_along_with(&client);
        assert_eq!(told.is_ok(), is_believed, "{told:?}");
    }
}

#[derive(Debug)]
struct Pattern;

impl FileSource for Pattern {
    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> std::io::Result<()> {
        buffer
            .iter_mut()
            .zip(position..)
            .for_each(|(byte, at)| *byte = (at % 251) as u8);
        Ok(())
    }
}

#[tokio::test]
async fn large_frames_and_files_arrive_and_leave_no_memory_behind() {
    let made = self_made(&["localhost".to_owned()]).unwrap();
    // As a properties file has it.
    let key = made.key_pem.replace('\n', " ");
    let pairs = [
        ("ssl.keystore.key", &*key),
        ("ssl.keystore.certificate.chain", &made.certificate_pem),
        ("ssl.truststore.certificates", &made.authority_pem),
        REQUIRED,
    ];
    let (mut server, subject, mut client) = meet(&acceptor(&pairs), &connector(&pairs), "localhost")
        .await
        .unwrap();
    assert_eq!(subject.as_deref(), Some("CN=localhost"));
    let lengths = [1, 16_380, 16_381, 9_000_000, 7, 300_000];
    for length in lengths {
        let range = FileRange {
            source: Arc::new(Pattern),
            position: 5,
            length,
        };
        server.enqueue(vec![
            Segment::Bytes((length as u32).to_be_bytes().to_vec().into()),
            Segment::File(range),
        ]);
    }
    let sending = async move {
        let mut asked = 0;
        let sent = std::future::poll_fn(|context| {
            server.poll_send(context, |_, _| {
                asked += 1;
                100_000.into()
            })
        });
        sent.await.unwrap();
        assert!(asked >= 90 + 3 + 4, "more of a file was read than was allowed");
        assert_eq!(
            (server.sending().len(), server.sending().bytes_in_memory()),
            (0, 0)
        );
    };
    let receiving = async {
        for length in lengths {
            let frame = client.next_frame().await.unwrap();
            assert!(
                frame
                    .iter()
                    .copied()
                    .eq((5..5 + length).map(|at| (at % 251) as u8)),
                "{length}"
            );
        }
        assert!(matches!(client.next_frame().await, Err(ConnectionError::Closed)));
    };
    tokio::join!(sending, receiving);
    client.received_mut().release_if_empty();
    assert_eq!(client.received().held(), 0);
}

#[tokio::test]
async fn rustls_reads_our_records_and_we_read_its_in_every_suite() {
    for suite in [
        "AES_128_GCM_SHA256",
        "AES_256_GCM_SHA384",
        "CHACHA20_POLY1305_SHA256",
    ] {
        for family in ["TLS_", "TLS_ECDHE_ECDSA_WITH_"] {
            let (server, client) = being("renewed", &[("ssl.cipher.suites", &format!("{family}{suite}"))]);
            let (here, mut there) = pair().await;
            let here = here.into_std().unwrap();
            here.set_nonblocking(false).unwrap();
            let theirs = tokio::task::spawn_blocking(move || {
                let connection =
                    rustls::ClientConnection::new(client.client_config(), "localhost".try_into().unwrap());
                let mut stream = rustls::StreamOwned::new(connection.unwrap(), here);
                for length in [3, 40_000, 5] {
                    let frame = testkit::framed(&vec![7; length]);
                    stream.write_all(&frame).unwrap();
                    let mut echo = vec![0; frame.len()];
                    stream.read_exact(&mut echo).unwrap();
                    assert!(echo == frame);
                    assert_eq!(stream.conn.refresh_traffic_keys().is_ok(), family == "TLS_");
                }
                assert_eq!(
                    stream.read(&mut [0]).unwrap(),
                    0,
                    "without close_notify it is an error"
                );
            });
            let session = server.accept(&mut there).await.unwrap();
            let mut ours = FramedConnection::new(there, 1 << 20).secured(Some(session));
            for _ in 0..3 {
                let frame = ours.next_frame().await.unwrap();
                ours.enqueue(vec![Segment::Bytes(testkit::framed(&frame).into())]);
            }
            ours.flush().await.unwrap();
            drop(ours);
            theirs.await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_peer_cannot_have_new_keys_made_for_every_byte() {
    let (server, client) = being("renewed", &[]);
    let (here, mut there) = pair().await;
    let here = here.into_std().unwrap();
    here.set_nonblocking(false).unwrap();
    let theirs = tokio::task::spawn_blocking(move || {
        let connection =
            rustls::ClientConnection::new(client.client_config(), "localhost".try_into().unwrap());
        let mut stream = rustls::StreamOwned::new(connection.unwrap(), here);
        for byte in testkit::framed(&[7; 100]) {
            if stream.write_all(&[byte]).is_err() || stream.conn.refresh_traffic_keys().is_err() {
                break;
            }
        }
    });
    let session = server.accept(&mut there).await.unwrap();
    let mut ours = FramedConnection::new(there, 1 << 20).secured(Some(session));
    let error = ours.next_frame().await.unwrap_err();
    assert!(error.to_string().contains("UnexpectedMessage"), "{error}");
    drop(ours);
    theirs.await.unwrap();
}

#[tokio::test]
async fn a_record_that_the_peer_has_not_sealed_ends_the_connection() {
    let (server, client) = being("renewed", &[]);
    for (forged, words) in [
        ([&[23, 3, 3, 0, 20][..], &[0; 20]].concat(), "BadRecordMac"),
        (vec![23, 3, 3, 255, 255], "RecordOverflow"),
    ] {
        let (mut here, mut there) = pair().await;
        let (session, _) = tokio::join!(server.accept(&mut there), client.connect(&mut here, "localhost"));
        here.write_all(&forged).await.unwrap();
        let error = FramedConnection::new(there, 100)
            .secured(session.ok())
            .next_frame()
            .await
            .unwrap_err();
        assert!(error.to_string().contains(words), "{error}");
        assert!(
            here.read_to_end(&mut Vec::new()).await.unwrap() > 0,
            "it is told why"
        );
    }
}

#[tokio::test]
async fn a_certificate_that_is_refused_after_the_handshake_is_a_failure_of_authentication() {
    let (server, _) = being("renewed", &[REQUIRED]);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let refusing = tokio::spawn(async move {
        server
            .accept(&mut listener.accept().await.unwrap().0)
            .await
            .is_err()
    });
    let mut options = crate::OpenOptions::default();
    options.security.tls = Some(Arc::new(connector(&[TRUST])));
    let opened = tokio::spawn(async move { crate::RequestConnection::open(&address, &options).await });
    let error = opened.await.unwrap().unwrap_err();
    assert!(
        matches!(error, crate::RequestError::Authentication { .. }),
        "{error}"
    );
    assert!(refusing.await.unwrap());
}
