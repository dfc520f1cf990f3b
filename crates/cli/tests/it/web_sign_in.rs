//! Signing in to `gracchus console` beside a cluster that takes its principal from the claim `azp`.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::Child;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use serde_json::json;

use crate::gracchus::{Dev, begin};
use crate::web::ask;

const JAAS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"node\" \
                    password=\"a\" user_node=\"a\" user_ann=\"b\";";

struct Console {
    child: Child,
    url: String,
    key: EcdsaKeyPair,
    _node: Dev,
}

impl Console {
    fn start(arguments: &[&str]) -> Console {
        let random = SystemRandom::new();
        let made = EcdsaKeyPair::generate_pkcs8(&ES256, &random).unwrap();
        let key = EcdsaKeyPair::from_pkcs8(&ES256, made.as_ref(), &random).unwrap();
        let (x, y) = key.public_key().as_ref()[1..].split_at(32);
        let jwk =
            json!({"kty": "EC", "crv": "P-256", "kid": "k", "x": BASE64.encode(x), "y": BASE64.encode(y)});
        let directory = tempfile::tempdir().unwrap();
        let (keys, client) = (directory.path().join("keys"), directory.path().join("client"));
        std::fs::write(&keys, json!({"keys": [jwk]}).to_string()).unwrap();
        let login =
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanisms=PLAIN\nsasl.username=node\nsasl.password=a";
        std::fs::write(&client, login).unwrap();
        let overrides = [
            "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
            "sasl.mechanism.inter.broker.protocol=PLAIN",
            &format!("listener.name.plaintext.plain.sasl.jaas.config={JAAS}"),
            &format!("sasl.oauthbearer.jwks.endpoint.url=file://{}", keys.display()),
            "sasl.oauthbearer.expected.issuer=us",
            "sasl.oauthbearer.expected.audience=kafka",
            "sasl.oauthbearer.sub.claim.name=azp",
        ]
        .map(|it| format!("--override={it}"));
        let line: Vec<_> = overrides
            .iter()
            .map(String::as_str)
            .chain(["--no-console"])
            .collect();
        let node = Dev::start_again(directory, &line);
        let connect = ["-b", &node.server, "--command-config", client.to_str().unwrap()];
        let serve = ["console", "--sign-in", "--listen", "127.0.0.1:0"];
        let mut child = begin(&[&serve[..], &connect, arguments].concat());
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        let url = line.split([' ', ';']).find(|it| it.starts_with("http://"));
        Console {
            url: url.unwrap_or_default().to_owned(),
            child,
            key,
            _node: node,
        }
    }

    /// The header of a token whose `sub` is the same for everybody.
    fn bearer(&self, principal: &str, serial: u32) -> String {
        let claims = json!({
            "sub": "shared", "azp": principal, "iss": "us", "aud": "kafka",
            "jti": format!("token-{serial}"), "iat": serial, "exp": 4_000_000_000u64,
        });
        let parts = [json!({"alg": "ES256", "kid": "k"}), claims].map(|it| BASE64.encode(it.to_string()));
        let signed = parts.join(".");
        let signature = self.key.sign(&SystemRandom::new(), signed.as_bytes()).unwrap();
        format!("Authorization: Bearer {signed}.{}\r\n", BASE64.encode(signature))
    }

    /// The `Set-Cookie` of a sign-in with these further headers.
    fn sign_in(&self, headers: &str) -> String {
        let body = json!({"user": "ann", "password": "b"}).to_string();
        let mut socket = TcpStream::connect(self.url.trim_start_matches("http://")).unwrap();
        let head = format!(
            "Host: proxy.example\r\nContent-Length: {}\r\n{headers}",
            body.len()
        );
        write!(socket, "POST /api/session HTTP/1.0\r\n{head}\r\n{body}").unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).unwrap();
        let cookie = response
            .lines()
            .find_map(|line| line.strip_prefix("set-cookie: "));
        cookie.expect(&response).to_owned()
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn the_session_cookie_is_secure_behind_a_tls_proxy() {
    let console = Console::start(&[]);
    for (headers, is_secure) in [
        ("", false),
        (
            "Origin: http://proxy.example\r\nX-Forwarded-Proto: http\r\n",
            false,
        ),
        ("X-Forwarded-Proto: https, http\r\n", true),
        ("Forwarded: for=a;Proto=\"https\", for=b\r\n", true),
        ("Origin: https://proxy.example\r\n", true),
    ] {
        let cookie = console.sign_in(headers);
        let found = (cookie.ends_with("; Secure"), cookie.starts_with("__Host-"));
        assert_eq!(found, (is_secure, is_secure), "{headers}");
        // A browser sends no `Origin` with a GET.
        let shown = format!("Cookie: {}\r\n", cookie.split(';').next().unwrap());
        assert_eq!(ask(&console.url, "GET /api/session", &shown, "").1["user"], "ann");
    }
}

#[test]
fn two_principals_with_one_sub_do_not_share_a_consumer() {
    let console = Console::start(&[]);
    let status = |request: &str, principal: &str, serial: u32, body: &str| {
        ask(&console.url, request, &console.bearer(principal, serial), body).0
    };
    assert_eq!(status("POST /consumers/g", "billing", 1, r#"{"name": "c"}"#), 200);
    assert_eq!(status("DELETE /consumers/g/instances/c", "other", 2, ""), 404);
    // A renewed token is the same caller.
    assert_eq!(status("DELETE /consumers/g/instances/c", "billing", 3, ""), 204);
}

#[test]
fn the_principal_claim_names_the_user() {
    let console = Console::start(&["--principal-claim", "azp"]);
    let (_, session) = ask(
        &console.url,
        "GET /api/session",
        &console.bearer("billing", 1),
        "",
    );
    assert_eq!(session["user"], "billing");
}
