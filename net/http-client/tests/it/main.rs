//! The client against mock servers and proxies on loopback.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod mock;

use std::net::TcpListener;
use std::time::Duration;

use http_client::{Client, Headers, Options, Proxies, Request, Url};
use mock::{Mock, tls_setting};
use transport::tls::Connector;

const TIMEOUT: Duration = Duration::from_secs(120);
const PROXY_LOOPBACK: (&str, &str) = ("JAVA_TOOL_OPTIONS", "-Dhttp.nonProxyHosts=");

fn client(url: &str, environment: &[(&str, &str)]) -> Client {
    let mut options = Options::default();
    options.headers = Headers::new([("Authorization", "sesame"), ("X-Api-Key", "sesame")]).unwrap();
    options.proxies = Proxies::read(&|name| {
        environment
            .iter()
            .find(|it| it.0 == name)
            .map(|it| it.1.to_owned())
    });
    (options.connect_timeout, options.read_timeout) = (TIMEOUT, TIMEOUT);
    let tls = || Ok(Connector::read(&tls_setting).unwrap().client_config());
    Client::new(Url::parse(url).unwrap(), options, tls).unwrap()
}

/// The status and the body, or the error.
fn send(client: &Client, method: &str, timeout: Duration) -> String {
    let body = (method != "GET").then_some(("text/plain", &b""[..]));
    match client.send(&Request {
        method,
        target: "/keys",
        body,
        timeout,
    }) {
        Ok(response) => format!("{} {}", response.status, String::from_utf8_lossy(&response.body)),
        Err(error) => error.to_string(),
    }
}

fn get(server: &Mock, environment: &[(&str, &str)]) -> String {
    send(&client(&server.url, environment), "GET", TIMEOUT)
}

fn ok() -> String {
    "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok".to_owned()
}

fn moved(status: u16, location: &str) -> String {
    format!("HTTP/1.1 {status} Moved\r\nLocation: {location}\r\nContent-Length: 0\r\n\r\n")
}

#[test]
fn responses_are_read_in_every_framing_up_to_the_limit() {
    let (head, full) = ("HTTP/1.1 200 OK\r\n", "x".repeat(1 << 20));
    let interim = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n";
    for (response, expected) in [
        (format!("{interim}{}", ok()), "200 ok"),
        (
            format!("{head}Transfer-Encoding: chunked\r\n\r\n1\r\no\r\n1;x\r\nk\r\n0\r\n\r\n"),
            "200 ok",
        ),
        ("HTTP/1.0 503 Down\r\n\r\nlater".to_owned(), "503 later"),
        (
            format!("{head}Content-Length: 3\r\n\r\nok"),
            "unexpected end of file",
        ),
        (format!("{head}\r\n{full}"), &format!("200 {full}")),
        (
            format!("{head}\r\n{full}x"),
            "the response is larger than the limit of 1 MiB",
        ),
    ] {
        for scheme in ["http", "https"] {
            let found = get(&Mock::server(scheme, vec![response.clone()]), &[]);
            assert!(found == expected, "{scheme} {response:.80}: {found:.80}");
        }
    }
}

#[test]
fn a_silent_server_times_out() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    for scheme in ["http", "https"] {
        let client = client(&format!("{scheme}://{}", silent.local_addr().unwrap()), &[]);
        assert_eq!(send(&client, "GET", Duration::from_millis(50)), "timed out");
    }
}

#[test]
fn credentials_follow_a_redirect_only_within_their_origin() {
    for status in [301, 302, 303, 307, 308] {
        let other = Mock::server("https", vec![ok()]);
        let first = Mock::server("https", vec![moved(status, "keys/"), moved(status, &other.url)]);
        assert_eq!(get(&first, &[]), "200 ok");
        let (within, outside) = (&first.requests()[1], &other.requests()[0]);
        assert!(within.starts_with("GET /keys/ "), "{within}");
        let credentials = |head: &str| {
            (
                head.matches("sesame").count(),
                head.contains("client certificate"),
            )
        };
        assert_eq!(
            [credentials(within), credentials(outside)],
            [(2, true), (0, false)]
        );
    }
}

#[test]
fn a_redirect_may_add_tls_but_not_remove_it() {
    let [plain, secure] = ["http", "https"].map(|scheme| Mock::server(scheme, vec![ok()]));
    assert_eq!(
        get(&Mock::server("http", vec![moved(301, &secure.url)]), &[]),
        "200 ok"
    );
    let error = get(&Mock::server("https", vec![moved(301, &plain.url)]), &[]);
    assert!(
        error.ends_with(&format!("from https to {}", plain.url)),
        "{error}"
    );
    assert!(plain.requests().is_empty());
}

#[test]
fn only_get_is_redirected_and_at_most_ten_times() {
    let server = Mock::server("http", vec![moved(307, "/again")]);
    for (method, reason, requests) in [
        ("GET", "10 redirects", 11),
        ("POST", "only GET", 1),
        ("DELETE", "only GET", 1),
    ] {
        let error = send(&client(&server.url, &[]), method, TIMEOUT);
        assert!(error.contains(reason), "{error}");
        assert_eq!(server.requests().len(), requests);
    }
}

#[test]
fn https_is_tunnelled_and_each_party_sees_only_its_own_credentials() {
    let server = Mock::server("https", vec![ok()]);
    let proxy = Mock::tunnel(server.address);
    let variable = format!("http://u:p%40@{}", proxy.address);
    let properties = format!(
        "-Dhttps.proxyHost=127.0.0.1 -Dhttps.proxyPort={} -Dhttps.proxyUser=u -Dhttps.proxyPassword=p@",
        proxy.address.port()
    );
    for setting in [("HTTPS_PROXY", &*variable), ("KAFKA_OPTS", &*properties)] {
        assert_eq!(get(&server, &[setting]), "200 ok");
        assert!(proxy.requests().is_empty());
        assert_eq!(get(&server, &[setting, PROXY_LOOPBACK]), "200 ok");
        let (outer, inner) = (&proxy.requests()[0], &server.requests()[1]);
        assert!(
            outer.starts_with(&format!("CONNECT {} ", server.address)),
            "{outer}"
        );
        assert!(
            outer.contains("Basic dTpwQA==") && !outer.contains("sesame"),
            "{outer}"
        );
        assert!(
            inner.contains("client certificate") && !inner.contains("dTpwQA=="),
            "{inner}"
        );
    }
}

#[test]
fn http_is_forwarded_by_a_proxy() {
    let server = Mock::server("http", vec![ok()]);
    for scheme in ["http", "https"] {
        let proxy = Mock::server(scheme, vec![ok()]);
        assert_eq!(
            get(&server, &[("http_proxy", &proxy.url), PROXY_LOOPBACK]),
            "200 ok"
        );
        let head = &proxy.requests()[0];
        assert!(head.starts_with(&format!("GET {}/keys ", server.url)), "{head}");
        assert!(!head.contains("client certificate"));
    }
    let proxy = Mock::socks(server.address);
    assert_eq!(
        get(&server, &[("all_proxy", &proxy.url), PROXY_LOOPBACK]),
        "200 ok"
    );
    assert_eq!(proxy.requests(), [server.address.port().to_string()]);
}

#[test]
fn a_proxy_that_refuses_is_named_and_not_bypassed() {
    let server = Mock::server("https", vec![ok()]);
    let proxy = Mock::server("http", vec!["HTTP/1.1 407 Denied\r\n\r\n".to_owned()]);
    let variable = format!("u:sesame@{}", proxy.address);
    let error = get(&server, &[("https_proxy", &variable), PROXY_LOOPBACK]);
    assert!(
        error.contains("407") && error.contains(&format!("proxy {}", proxy.address)),
        "{error}"
    );
    assert!(!error.contains("sesame") && server.requests().is_empty());
}
