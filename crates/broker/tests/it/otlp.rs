//! Metrics for a hosted collector, which needs TLS and a header.

use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;

use transport::tls::rustls::{ServerConnection, StreamOwned};
use transport::tls::{Acceptor, self_made};

use crate::support::Node;

#[test]
fn metrics_are_pushed_over_https_with_headers() {
    let (made, ca) = (
        self_made(&["127.0.0.1".to_owned()]).unwrap(),
        tempfile::NamedTempFile::new().unwrap(),
    );
    std::fs::write(&ca, &made.authority_pem).unwrap();
    let tls = Acceptor::read(&|key| {
        (key == "ssl.keystore.key").then(|| made.key_pem.clone() + &made.certificate_pem)
    });
    let collector = TcpListener::bind("127.0.0.1:0").unwrap();
    let _node = Node::start(&[
        (
            "otlp.metrics.endpoint",
            &format!("https://{}", collector.local_addr().unwrap()),
        ),
        (
            "otlp.metrics.headers",
            "Authorization=Basic%20YQ==, x-tenant = a%2Cb,",
        ),
        (
            "otlp.metrics.ssl.truststore.location",
            ca.path().to_str().unwrap(),
        ),
    ]);
    let connection = ServerConnection::new(tls.unwrap().server_config()).unwrap();
    let lines = BufReader::new(StreamOwned::new(connection, collector.accept().unwrap().0)).lines();
    let head: Vec<String> = lines
        .map(Result::unwrap)
        .take_while(|it| !it.is_empty())
        .collect();
    for line in [
        "POST /v1/metrics HTTP/1.1",
        "authorization: Basic YQ==",
        "x-tenant: a,b",
    ] {
        assert!(head.iter().any(|it| it == line), "{head:?}");
    }
}
