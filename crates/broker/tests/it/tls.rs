//! Listeners with TLS: who gets in, certificates that are replaced, and a cluster that speaks it.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};

use broker::Broker;
use broker::config::NodeConfig;
use model::ErrorCode;
use testkit::Poll;
use transport::{OpenOptions, RequestConnection, RequestError, Security};
use wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use wire::records::BatchBuilder;

use crate::compaction::produce_request;
use crate::configs::{BROKER, alter, refused};
use crate::support::{Node, api_versions_request, frame, try_call};

const POLL: Poll = Poll::new(60, 50);

const LISTENERS: (&str, &str) = (
    "listeners",
    "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
);
const KEYSTORE: &str = "listener.name.ssl.ssl.keystore.location";

fn store(name: &str) -> String {
    format!(
        "{}/../../net/transport/tests/stores/{name}",
        env!("CARGO_MANIFEST_DIR")
    )
}

/// A key and its certificate in one text.
fn pem(name: &str) -> String {
    let read = |end: &str| std::fs::read_to_string(store(&format!("{name}{end}"))).unwrap();
    read(".key.pem") + &read(".pem")
}

/// Connects as who trusts that file, and has that certificate if any.
fn open(address: SocketAddr, trusted: &str, own: Option<&str>) -> Result<(), RequestError> {
    let settings = |key: &str| match key {
        "ssl.truststore.location" => Some(store(trusted)),
        "ssl.keystore.key" => own.map(pem),
        _ => None,
    };
    let options = OpenOptions {
        security: Security::read(broker::config::SecurityProtocol::Ssl, &settings).unwrap(),
        connection_setup_timeout: testkit::PATIENCE,
        ..OpenOptions::default()
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime
        .block_on(RequestConnection::open(&address.to_string(), &options))
        .map(drop)
}

#[test]
fn a_client_needs_a_certificate_that_is_trusted_and_fits_a_rule() {
    let node = Node::start(&[
        LISTENERS,
        (KEYSTORE, &store("openssl.p12")),
        ("ssl.keystore.password", "store-secret"),
        ("ssl.truststore.location", &store("trust.jks")),
        ("ssl.client.auth", "required"),
        ("ssl.principal.mapping.rules", "RULE:^.*,CN=([^,]*),.*$/$1/L"),
    ]);
    let with = |own| open(node.address_of("SSL"), "authority.pem", own);
    assert_eq!(with(Some("alice")), Ok(()));
    for own in [None, Some("forged"), Some("expired")] {
        assert!(
            matches!(with(own), Err(RequestError::Authentication { .. })),
            "{own:?}"
        );
    }
    assert!(with(Some("old")).is_err(), "no rule fits it");
}

#[test]
fn row_6_plain_requests_and_old_versions_of_tls_close() {
    let node = Node::start(&[LISTENERS, ("ssl.keystore.key", &pem("renewed"))]);
    let address = node.address_of("SSL");
    let answer = |bytes: &[u8]| {
        let (mut socket, mut answer) = (TcpStream::connect(address).unwrap(), Vec::new());
        socket.set_read_timeout(Some(testkit::PATIENCE)).unwrap();
        socket.write_all(bytes).unwrap();
        socket.read_to_end(&mut answer).unwrap();
        answer
    };
    assert!(answer(&frame(wire::ApiKey::ApiVersions, 4, 1, &api_versions_request())).is_empty());
    for minor in [1, 2] {
        // A ClientHello of TLS 1.0 or 1.1 with one suite of those days.
        let hello = [
            &[22, 3, 1, 0, 45, 1, 0, 0, 41, 3, minor][..],
            &[7; 32],
            &[0, 0, 2, 0xc0, 0x09, 1, 0],
        ];
        assert_eq!(answer(&hello.concat()).first(), Some(&21), "an alert");
    }
    let silent: Vec<_> = (0..50).map(|_| TcpStream::connect(address).unwrap()).collect();
    assert_eq!(open(address, "authority.pem", None), Ok(()));
    drop(silent);
}

#[test]
fn a_certificate_is_replaced_by_its_file_and_by_a_setting_while_clients_come() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, of: &str| {
        let path = dir.path().join(name);
        std::fs::write(&path, pem(of)).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let node = Node::start(&[LISTENERS, (KEYSTORE, &file("first", "expired"))]);
    let (address, mut admin) = (node.address_of("SSL"), node.connect());
    let shows = |name: &str| open(address, name, None).is_ok();
    assert!(!shows("authority.pem"));
    file("first", "renewed");
    POLL.until("the file is read anew", || shows("renewed.pem"));
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            POLL.until("the test ends", || {
                assert!(shows("authority.pem"), "a client has failed");
                is_over.load(Ordering::SeqCst)
            });
        });
        for (path, words) in [
            (store("authority.pem"), "no private key"),
            (file("other", "old"), "ssl.allow.dn.changes"),
        ] {
            let (code, text) = refused(&mut admin, BROKER, "1", (KEYSTORE, &path));
            assert!(
                code == ErrorCode::InvalidRequest && text.contains(words),
                "{text}"
            );
        }
        alter(
            &mut admin,
            BROKER,
            "1",
            &[(KEYSTORE, Some(&file("second", "node")))],
        );
        POLL.until("the setting holds", || !shows("renewed.pem"));
        is_over.store(true, Ordering::SeqCst);
    });
}

#[test]
fn a_node_does_not_start_with_stores_that_cannot_be_used_and_names_each() {
    let dir = tempfile::tempdir().unwrap();
    let keystore = store("openssl.p12");
    let more = [
        LISTENERS,
        (KEYSTORE, &*keystore),
        ("ssl.keystore.password", "hush"),
        ("ssl.truststore.location", "/no/such/file"),
    ];
    let config = NodeConfig::from_properties(testkit::settings_in(dir.path(), &more)).unwrap();
    let told = Broker::start(config).err().unwrap().to_string();
    assert!(
        told.contains(KEYSTORE) && told.contains("/no/such/file") && !told.contains("hush"),
        "{told}"
    );
}

#[test]
fn three_nodes_elect_forward_and_replicate_over_mutual_tls() {
    let nodes: [Node; 3] = Node::quorum_with(
        "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
        &[
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL",
            ),
            ("security.inter.broker.protocol", "SSL"),
            ("ssl.keystore.key", &pem("renewed")),
            ("ssl.truststore.location", &store("authority.pem")),
            ("ssl.client.auth", "required"),
            // Controllers listen at addresses of their own, which no certificate names.
            (
                "listener.name.controller.ssl.endpoint.identification.algorithm",
                "",
            ),
            ("min.insync.replicas", "3"),
        ],
    );
    // Two of them have to pass the request on.
    for (node, name) in nodes.iter().zip(["t", "u", "v"]) {
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 3,
            ..CreatableTopic::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: 10_000,
            ..CreateTopicsRequest::default()
        };
        POLL.until("it is made", || {
            let is_there = [0, ErrorCode::TopicAlreadyExists.code()];
            try_call(node.connect(), 7, &request)
                .is_some_and(|it| is_there.contains(&it.topics[0].error_code))
        });
    }
    let mut batch = BatchBuilder::new();
    batch
        .append(broker::dispatch::now_ms(), None, Some(&vec![b'x'; 500_000]), &[])
        .unwrap();
    let request = produce_request(batch.build().unwrap());
    POLL.until("all three have the record", || {
        let mut answers = nodes
            .iter()
            .filter_map(|node| try_call(node.connect(), 9, &request));
        answers.any(|it| it.responses[0].partition_responses[0].error_code == 0)
    });
}
