//! The client of a registry against servers that are slow, down, secured or hostile.

use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use client::{Decode, Part, SerdeContext, SerdeError};
use gracchus_schemas::*;
use serde_json::json;
use transport::tls::rustls::ServerConfig;
use transport::tls::rustls::pki_types::pem::PemObject;
use transport::tls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::server::{Server, reply};
use crate::{assert_invalid, assert_unavailable, decode, encode};

fn of_id(id: i32) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[..], &[2]].concat()
}

fn read(registry: &Registry, id: i32) -> Result<i64, SerdeError> {
    decode(registry, &of_id(id)).map(|Avro(number)| number)
}

fn try_to_read(registry: &Registry, id: i32) -> Result<Avro<i64>, SerdeError> {
    let context = SerdeContext {
        topic: "t",
        part: Part::Value,
        resources: &registry.resources(),
    };
    Avro::decode(&context, Some(&of_id(id)))
}

fn a_long() -> String {
    reply(200, &json!({ "schema": "\"long\"", "references": null }))
}

/// A server that answers once the sender is dropped.
fn held() -> (Server, mpsc::Sender<()>) {
    let (hold, held) = mpsc::channel();
    let server = Server::start(move |_| {
        let _ = held.recv();
        a_long()
    });
    (server, hold)
}

#[test]
fn many_who_miss_one_schema_make_one_request_and_may_give_up() {
    let (server, hold) = held();
    let registry = server.registry();
    for _ in 0..1000 {
        assert!(matches!(try_to_read(&registry, 7), Err(SerdeError::Waiting(_))));
    }
    drop(hold);
    assert_eq!((read(&registry, 7).unwrap(), read(&registry, 7).unwrap()), (1, 1));
    assert_eq!(server.asked().len(), 1);
}

#[test]
fn ever_new_ids_fill_a_queue_and_no_more() {
    let (server, _hold) = held();
    let registry = server.registry();
    let waiting = (0..5000).filter(|id| matches!(try_to_read(&registry, *id), Err(SerdeError::Waiting(_))));
    assert!((256..=257).contains(&waiting.count()));
    assert_unavailable(try_to_read(&registry, 5001), "are already queued");
}

#[test]
fn unknown_ids_are_invalid_are_remembered_and_push_out_nothing_that_is_known() {
    let server = Server::start(|asked| match asked.line.as_str() {
        "GET /schemas/ids/1" => a_long(),
        _ => reply(
            404,
            &json!({ "error_code": 40403, "message": "Schema not found" }),
        ),
    });
    let registry = Registry::new(server.config().cache_capacity(16_u32)).unwrap();
    read(&registry, 1).unwrap();
    for id in 2..40 {
        assert_invalid(read(&registry, id), "Schema not found");
    }
    assert_invalid(try_to_read(&registry, 39), "/schemas/ids/39");
    assert!(try_to_read(&registry, 1).is_ok());
    assert_eq!(server.asked().len(), 39);
}

#[test]
fn what_is_not_the_fault_of_the_record_is_unavailable() {
    let large = format!("HTTP/1.1 200 OK\r\n\r\n{}", " ".repeat(9 << 20));
    for (said, words) in [
        (reply(503, &json!("later")), "status 503"),
        (
            reply(401, &json!({ "error_code": 40101, "message": "who?" })),
            "who?",
        ),
        (reply(404, &json!("a proxy has no such path")), "error 404"),
        (reply(200, &json!("a page")), "invalid response"),
        ("SSH-2.0\r\n".to_owned(), "not valid HTTP"),
        (
            "HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n{".to_owned(),
            "end of file",
        ),
        (large, "8 MiB"),
    ] {
        assert_unavailable(read(&Server::start(move |_| said.clone()).registry(), 1), words);
    }
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let config = RegistryConfig::default().url(format!("http://u:secret@{}", silent.local_addr().unwrap()));
    let outcome = read(
        &Registry::new(config.max_retries(0_u32).read_timeout(Duration::from_millis(20))).unwrap(),
        1,
    );
    assert!(!format!("{outcome:?}").contains("secret"));
    assert_unavailable(outcome, "timed out");
}

#[test]
fn a_registry_that_comes_back_is_used_again() {
    let is_up = AtomicBool::new(false);
    let server = Server::start(move |_| {
        if is_up.swap(true, Ordering::SeqCst) {
            a_long()
        } else {
            String::new()
        }
    });
    let registry = server.registry();
    assert_unavailable(read(&registry, 1), &server.address);
    let mut tries = (0..3000).inspect(|_| std::thread::sleep(Duration::from_millis(20)));
    assert!(tries.any(|_| read(&registry, 1).is_ok()));
    assert_eq!(server.asked().len(), 2);
}

#[test]
fn the_url_that_answers_is_found_and_kept() {
    let (failing, good) = (
        Server::start(|_| reply(500, &json!({}))),
        Server::start(|_| a_long()),
    );
    let refusing = tokio::net::TcpSocket::new_v4().unwrap();
    refusing.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let urls = format!(
        "http://{}, http://{},http://{}/under/",
        refusing.local_addr().unwrap(),
        failing.address,
        good.address
    );
    let registry = Registry::of(&urls).unwrap();
    assert!(read(&registry, 1).is_ok() && read(&registry, 2).is_ok());
    assert_eq!(
        (failing.asked().len(), &*good.asked()[1].line),
        (1, "GET /under/schemas/ids/2")
    );

    let config = failing.config().max_retries(2_u32).retries_wait(Duration::ZERO);
    assert_unavailable(read(&Registry::new(config).unwrap(), 1), "status 500");
    assert_eq!(failing.asked().len(), 4);
}

#[test]
fn logins_are_sent_and_chunks_are_read() {
    let chunks = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\na\r\n{\"schema\":\r\nb\r\n\"\\\"long\\\"\"}\r\n0\r\n\r\n";
    let server = Server::start(|_| chunks.to_owned());
    for (config, header) in [
        (server.config().basic_auth_user_info("a:b@"), "Basic YTpiQA=="),
        (
            server.config().url(format!("http://a:b%40@{}", server.address)),
            "Basic YTpiQA==",
        ),
        (server.config().bearer_auth_token("t0"), "Bearer t0"),
    ] {
        read(&Registry::new(config).unwrap(), 1).unwrap();
        assert!(
            server
                .asked()
                .pop()
                .unwrap()
                .head
                .contains(&format!("\r\nauthorization: {header}\r\n"))
        );
    }
    assert!(Registry::new(server.config().bearer_auth_token("a\r\nb: c")).is_err());
    for url in [
        "",
        "localhost:8081",
        "ftp://a",
        "http://a:b",
        "http://a/b c",
        "http://u:1/2@a",
    ] {
        assert!(
            matches!(Registry::of(url), Err(RegistryError::Config(_))),
            "{url}"
        );
    }
}

#[test]
fn a_lookup_follows_a_redirect_without_its_credentials() {
    let target = Server::start(|_| a_long());
    let moved = format!(
        "HTTP/1.1 308 Moved\r\nLocation: http://{}/new\r\n\r\n",
        target.address
    );
    let server = Server::start(move |_| moved.clone());
    let registry = Registry::new(server.config().bearer_auth_token("sesame")).unwrap();
    assert_eq!(read(&registry, 1).unwrap(), 1);
    assert!(!target.asked()[0].head.contains("sesame"));
}

#[test]
fn https_is_spoken_with_a_server_that_is_trusted() {
    let made = transport::tls::self_made(&["127.0.0.1".to_owned()]).unwrap();
    let chain = vec![CertificateDer::from_pem_slice(made.certificate_pem.as_bytes()).unwrap()];
    let key = PrivateKeyDer::from_pem_slice(made.key_pem.as_bytes()).unwrap();
    let tls = ServerConfig::builder_with_provider(transport::tls::provider().into());
    let tls = tls
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let server = Server::start_with(Some(Arc::new(tls.with_single_cert(chain, key).unwrap())), |_| {
        a_long()
    });
    let mut config = server.config().url(format!("https://{}", server.address));
    assert_unavailable(read(&Registry::new(config.clone()).unwrap(), 1), "certificate");
    config
        .set("schema.registry.ssl.ca.pem", &made.authority_pem)
        .unwrap();
    assert_eq!(read(&Registry::new(config).unwrap(), 1).unwrap(), 1);
}

#[test]
fn references_that_go_round_come_to_an_end() {
    let references = json!([{ "name": "a", "subject": "s", "version": 1 }]);
    let round =
        json!({ "subject": "s", "version": 1, "id": 1, "schema": "\"long\"", "references": references });
    let server = Server::start(move |_| reply(200, &round));
    assert_invalid(read(&server.registry(), 1), "depth 32");
    assert_eq!(server.asked().len(), 34);
}

#[tokio::test]
async fn a_schema_that_is_not_compatible_is_told_and_refused() {
    let server = Server::start(|asked| match asked.line.as_str() {
        "POST /compatibility/subjects/t-value/versions/latest?verbose=true" => {
            reply(200, &json!({ "is_compatible": false, "messages": ["no long"] }))
        }
        _ => reply(409, &json!({ "error_code": 409, "message": "incompatible" })),
    });
    let (registry, schema) = (server.registry(), Schema::new(SchemaType::Avro, "\"long\""));
    let verdict = registry
        .check_compatibility("t-value", Some(Version::Latest), &schema)
        .await
        .unwrap();
    assert_eq!((verdict.is_compatible, &*verdict.messages[0]), (false, "no long"));
    assert_invalid(encode(&registry, "t", Avro(1_i64)), "incompatible");
}

#[tokio::test]
async fn an_empty_subject_is_refused_before_it_can_mean_the_whole_registry() {
    let registry = Registry::in_memory();
    for error in [
        registry
            .register("", &Schema::new(SchemaType::Avro, "\"int\""))
            .await
            .unwrap_err(),
        registry
            .set_compatibility(Some(""), Compatibility::None)
            .await
            .unwrap_err(),
        registry.delete_subject("", Deletion::Soft).await.unwrap_err(),
    ] {
        assert!(error.to_string().contains("must not be empty"), "{error}");
    }
}
