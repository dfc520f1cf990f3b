//! Pages of other sites, other machines, and TLS.

use std::io::{Read as _, Write as _};
use std::time::{Duration, SystemTime};

use axum::routing::get;
use axum::{Extension, Router};
use client::ClientConfig;
use transport::tls::{Connector, SelfMade, rustls, self_made};
use web::testing::Served;
use web::{Cluster, Listener, Server, Service, Settings, SignIn, Site};

use crate::{nowhere, router, served};

#[tokio::test]
async fn a_name_that_was_turned_into_this_address_is_refused() {
    let hosts = vec!["Kafka.example".to_owned()];
    let served = served(
        Settings {
            hosts,
            ..Settings::default()
        },
        router(),
    );
    for (host, status) in [
        ("localhost:1", 200),
        ("[::1]:1", 200),
        ("10.0.0.1", 200),
        ("kafka.example:80", 200),
        ("evil.example", 403),
        ("localhost.evil.example", 403),
        ("127.0.0.1.evil.example:80", 403),
    ] {
        assert_eq!(
            served.send("GET", "/ui/", &[("host", host)], "").await.status,
            status,
            "{host}"
        );
    }
}

#[tokio::test]
async fn another_site_may_link_to_the_pages_and_do_nothing_else() {
    let served = served(Settings::default(), router());
    let (url, site) = (served.url(), "sec-fetch-site");
    let going_to = |dest| {
        vec![
            (site, "cross-site"),
            ("sec-fetch-mode", "navigate"),
            ("sec-fetch-dest", dest),
        ]
    };
    let agent = ("user-agent", "Mozilla/5.0");
    let untold = |more| vec![agent, ("accept-language", "en"), more];
    let (page, typed) = (format!("{url}/ui/"), ("upgrade-insecure-requests", "1"));
    for (method, path, headers, status) in [
        ("GET", "/api/session", untold(("accept", "image/*")), 403),
        (
            "GET",
            "/api/session",
            untold(("referer", "http://evil.example/")),
            403,
        ),
        ("GET", "/api/session", untold(typed), 403),
        ("GET", "/api/session", untold(("referer", &*page)), 200),
        ("GET", "/api/session", vec![agent], 200),
        ("GET", "/size", untold(typed), 405),
        ("GET", "/ui/", untold(typed), 200),
        ("POST", "/size", vec![], 200),
        ("POST", "/size", vec![("origin", &*url)], 200),
        ("POST", "/size", vec![(site, "same-origin")], 200),
        ("POST", "/size", vec![("origin", "http://127.0.0.1:1")], 403),
        ("POST", "/size", vec![("origin", "null")], 403),
        ("POST", "/size", vec![(site, "same-site")], 403),
        ("OPTIONS", "/size", vec![("origin", "https://evil.example")], 403),
        ("GET", "/ui/", going_to("document"), 200),
        ("GET", "/ui/", going_to("iframe"), 403),
        ("POST", "/ui/", going_to("document"), 403),
        ("GET", "/api/session", going_to("document"), 403),
    ] {
        let answer = served.send(method, path, &headers, "").await;
        assert_eq!(answer.status, status, "{method} {path} {headers:?}");
        assert!(
            answer
                .header("content-security-policy")
                .contains("frame-ancestors 'none'")
        );
        assert_eq!(answer.header("x-content-type-options"), "nosniff");
        assert_eq!(answer.header("cache-control"), "no-store");
        assert_eq!(answer.header("access-control-allow-origin"), "");
    }
}

#[tokio::test]
async fn services_share_a_port_and_each_request_knows_its_own() {
    let tell = || get(async |Extension(service): Extension<Service>| service.client_id());
    let at = |path| Router::new().route("/", tell()).route(path, tell());
    let services = vec![(Service::Rest, at("/r")), (Service::Console, at("/c"))];
    let served = Served::start_with(Settings::default(), nowhere(), services);
    for (path, id) in [
        ("/", "gracchus-console"),
        ("/c", "gracchus-console"),
        ("/r", "gracchus-rest"),
    ] {
        assert_eq!(served.send("GET", path, &[], "").await.text(), id);
    }
    assert_eq!(served.send("GET", "/x", &[], "").await.json()["error_code"], 404);
}

#[test]
fn https_shows_a_renewed_certificate_and_alone_opens_other_addresses_to_who_signs_in() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("key.pem");
    let renew = |age| {
        let made = self_made(&["localhost".to_owned()]).unwrap();
        std::fs::write(&file, format!("{}{}", made.key_pem, made.certificate_pem)).unwrap();
        let written = std::fs::File::open(&file).unwrap();
        written
            .set_modified(SystemTime::now() - Duration::from_secs(age))
            .unwrap();
        made
    };
    let first = renew(100);
    let certificate = Some(web::certificate_in(file.clone()).unwrap());
    let settings = Settings {
        certificate,
        ..Settings::default()
    };
    let callers = ClientConfig::default().bootstrap_servers("127.0.0.1:1");
    let mechanisms = vec!["PLAIN".to_owned()];
    let closed = Cluster::new(callers.clone(), SignIn::Sasl { callers, mechanisms }).unwrap();
    let may = |address: &str, cluster: &Cluster| settings.check(&address.parse().unwrap(), cluster).is_ok();
    assert!(may("https://:1", &closed) && may("http://[::1]:1", &nowhere()));
    assert!(!may("http://:1", &closed) && !may("https://:1", &nowhere()));

    let listener = Listener::bind(&"https://localhost:0".parse().unwrap()).unwrap();
    let port = listener.address().port;
    let services = vec![(Service::Console, router())];
    let _server = Server::start(settings, closed, vec![Site { listener, services }]).unwrap();
    assert!(
        sign_out(port, &first)
            .unwrap()
            .contains("SameSite=Strict; Secure")
    );
    let second = renew(0);
    assert!(sign_out(port, &second).is_ok() && sign_out(port, &first).is_err());
}

fn sign_out(port: u16, trusted: &SelfMade) -> std::io::Result<String> {
    let connector = Connector::read(&|key| match key {
        "ssl.truststore.type" => Some("PEM".to_owned()),
        "ssl.truststore.certificates" => Some(trusted.authority_pem.clone()),
        _ => None,
    });
    let (config, name) = (
        connector.unwrap().client_config(),
        "localhost".try_into().unwrap(),
    );
    let socket = std::net::TcpStream::connect(("127.0.0.1", port))?;
    let mut stream = rustls::StreamOwned::new(rustls::ClientConnection::new(config, name).unwrap(), socket);
    stream.write_all(b"DELETE /api/session HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).map(|_| answer)
}
