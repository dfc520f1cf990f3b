//! OAUTHBEARER: which tokens are taken, where keys come from, and how a client gets its token.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use identity::oauthbearer::{Client, Server};
use identity::{LoginError, SettingError};
use ring::rand::SystemRandom;
use ring::signature::{self, EcdsaKeyPair, KeyPair, RsaKeyPair, RsaPublicKeyComponents};
use security::{Authenticated, ServerStep};
use serde_json::{Value, json};

use crate::provider::{Provider, RSA_KEY, trust};
use crate::{POLL, converse, now_ms, settings};

const JWKS: &str = "sasl.oauthbearer.jwks.endpoint.url";
const TOKENS: &str = "sasl.oauthbearer.token.endpoint.url";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";

fn encode(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

fn rsa() -> RsaKeyPair {
    RsaKeyPair::from_pkcs8(RSA_KEY).expect("it is a key")
}

fn key_set(id: &str) -> String {
    let public = RsaPublicKeyComponents::<Vec<u8>>::from(rsa().public());
    let keys = json!([
        {"kty": "oct", "kid": "shared", "k": encode("secret")},
        {"kty": "RSA", "kid": id, "n": encode(&public.n), "e": encode(&public.e)},
        {"kty": "RSA", "kid": "enc", "use": "enc", "n": encode(&public.n), "e": encode(&public.e)},
        {"kty": "RSA", "kid": "pss", "alg": "PS256", "n": encode(&public.n), "e": encode(&public.e)},
    ]);
    json!({ "keys": keys }).to_string()
}

fn claims() -> Value {
    let now = now_ms() / 1000;
    json!({"iss": "issuer", "aud": "kafka", "sub": "alice", "iat": now, "exp": now + 3600})
}

fn signed_by(header: &Value, claims: &Value, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let signed = format!("{}.{}", encode(header.to_string()), encode(claims.to_string()));
    format!("{signed}.{}", encode(sign(signed.as_bytes())))
}

fn signed(header: &Value, claims: &Value) -> String {
    let padding: &dyn signature::RsaEncoding = match header["alg"].as_str() {
        Some("RS384") => &signature::RSA_PKCS1_SHA384,
        Some("RS512") => &signature::RSA_PKCS1_SHA512,
        Some("PS256") => &signature::RSA_PSS_SHA256,
        Some("PS384") => &signature::RSA_PSS_SHA384,
        Some("PS512") => &signature::RSA_PSS_SHA512,
        _ => &signature::RSA_PKCS1_SHA256,
    };
    signed_by(header, claims, |bytes| {
        let mut signature = vec![0; 256];
        rsa()
            .sign(padding, &SystemRandom::new(), bytes, &mut signature)
            .expect("it signs");
        signature
    })
}

fn token(id: &str, claims: &Value) -> String {
    signed(&json!({"alg": "RS256", "kid": id}), claims)
}

fn server(url: &str, more: &[(&str, &str)]) -> Result<Server, SettingError> {
    let patience = [
        ("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "0"),
        ("sasl.login.read.timeout.ms", "120000"),
    ];
    let all = [
        &[(JWKS, url), (ISSUER, "issuer"), (AUDIENCE, "other, kafka")],
        &patience[..],
        more,
    ]
    .concat();
    Server::read(&settings(&all), &|_| None, &trust)
}

fn server_of(keys: &str, more: &[(&str, &str)]) -> Result<Server, SettingError> {
    server(&Provider::start("http", keys).url, more)
}

/// Who it is, or the reason that the log gets after Apache Kafka's two steps.
fn show(server: &Server, token: &str) -> Result<Authenticated, String> {
    let (mut exchange, message) = (server.exchange(), format!("n,,\x01auth=Bearer {token}\x01\x01"));
    match exchange
        .step(message.as_bytes(), now_ms())
        .map_err(|it| it.reason)?
    {
        ServerStep::Done(_, who) => Ok(who),
        ServerStep::Challenge(error) => {
            let refusal = exchange.step(&[1], now_ms()).expect_err("the exchange ends");
            assert_eq!(error, br#"{"status":"invalid_token"}"#);
            assert_eq!(error, refusal.told.as_bytes());
            Err(refusal.reason)
        }
    }
}

#[test]
fn every_listed_algorithm_is_taken() {
    let server = server_of(&key_set("one"), &[]).unwrap();
    for name in ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"] {
        let claims = claims();
        let who = show(&server, &signed(&json!({"alg": name, "kid": "one"}), &claims)).unwrap();
        assert_eq!(
            (&*who.name, who.expires_ms),
            ("alice", claims["exp"].as_i64().map(|it| it * 1000))
        );
    }
    for (name, curve, how) in [
        ("ES256", "P-256", &signature::ECDSA_P256_SHA256_FIXED_SIGNING),
        ("ES384", "P-384", &signature::ECDSA_P384_SHA384_FIXED_SIGNING),
    ] {
        let random = SystemRandom::new();
        let pair = EcdsaKeyPair::from_pkcs8(
            how,
            EcdsaKeyPair::generate_pkcs8(how, &random).unwrap().as_ref(),
            &random,
        )
        .unwrap();
        let point = &pair.public_key().as_ref()[1..];
        let (x, y) = point.split_at(point.len() / 2);
        let keys = json!({"keys": [{"kty": "EC", "crv": curve, "x": encode(x), "y": encode(y)}]});
        let token = signed_by(&json!({"alg": name}), &claims(), |it| {
            pair.sign(&random, it).unwrap().as_ref().to_vec()
        });
        show(&server_of(&keys.to_string(), &[]).unwrap(), &token).unwrap();
    }
}

#[test]
fn cve_2026_33557_a_token_that_the_provider_has_not_signed_is_refused() {
    let server = server_of(&key_set("one"), &[]).unwrap();
    let shared = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, b"secret");
    let by_hmac = |bytes: &[u8]| ring::hmac::sign(&shared, bytes).as_ref().to_vec();
    for (token, reason) in [
        (
            signed_by(&json!({"alg": "none"}), &claims(), |_| Vec::new()),
            "algorithm",
        ),
        (
            signed_by(&json!({"alg": "HS256", "kid": "shared"}), &claims(), by_hmac),
            "algorithm",
        ),
        (
            signed_by(&json!({"alg": "RS256", "kid": "one"}), &claims(), |_| Vec::new()),
            "signature",
        ),
        (
            signed(&json!({"alg": "ES256", "kid": "one"}), &claims()),
            "not in the JWKS",
        ),
        (
            signed(&json!({"alg": "RS256", "crit": ["b64"]}), &claims()),
            "`crit` header",
        ),
        (token("enc", &claims()), "not in the JWKS"),
        (token("pss", &claims()), "not in the JWKS"),
        ("a".repeat(70_000), "64 KiB"),
    ] {
        assert!(show(&server, &token).unwrap_err().contains(reason), "{reason}");
    }
    let good = token("one", &claims());
    for at in 0..good.len() {
        let other = if &good[at..=at] == "A" { "B" } else { "A" };
        assert!(
            show(&server, &[&good[..at], other, &good[at + 1..]].concat()).is_err(),
            "{at}"
        );
    }
}

#[test]
fn cve_2026_110985_without_keys_there_is_no_server() {
    assert_eq!(server("", &[]).unwrap_err().key, JWKS);
    assert_eq!(server("file:/nowhere/keys.json", &[]).unwrap_err().key, JWKS);
    assert_eq!(server_of(r#"{"keys":[]}"#, &[]).unwrap_err().key, JWKS);
    let validator = "sasl.oauthbearer.jwt.validator.class";
    assert_eq!(
        server_of(&key_set("one"), &[(validator, "com.example.Stricter")])
            .unwrap_err()
            .key,
        validator
    );
}

#[test]
fn cve_2026_110952_issuer_and_audience_are_required_unless_waived() {
    for (key, claim, what) in [(ISSUER, "iss", "issuer"), (AUDIENCE, "aud", "audience")] {
        assert_eq!(server_of(&key_set("one"), &[(key, "")]).unwrap_err().key, key);
        let (waiver, mut claims) = (format!("sasl.oauthbearer.allow.unverified.{what}"), claims());
        claims[claim] = json!("elsewhere");
        let show_to =
            |more: &[(&str, &str)]| show(&server_of(&key_set("one"), more).unwrap(), &token("one", &claims));
        assert!(show_to(&[(key, ""), (&waiver, "true")]).is_ok());
        assert!(show_to(&[(&waiver, "true")]).unwrap_err().contains(what));
    }
}

#[test]
fn cve_2025_27817_a_url_reveals_no_file_and_leads_nowhere_else() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "hunter2").unwrap();
    let url = format!("file://{}", file.path().display());
    assert!(!server(&url, &[]).unwrap_err().problem.contains("hunter2"));
    let client = Client::read(&settings(&[(TOKENS, &url)]), &|_| None, &trust).unwrap();
    assert!(matches!(client.exchange("h"), Err(LoginError::Refused(why)) if !why.contains("hunter2")));

    let (provider, target) = (
        Provider::start("https", &key_set("one")),
        Provider::start("http", &key_set("one")),
    );
    let problem = |url: &str, more: &[(&str, &str)]| server(url, more).unwrap_err().problem;
    let plain = Client::read(
        &settings(&[(TOKENS, "http://192.0.2.1/token")]),
        &|_| None,
        &trust,
    );
    assert!(plain.unwrap_err().problem.contains("use https"));
    assert!(!problem(&provider.url.replace("//", "//user:hunter2@"), &[]).contains("hunter2"));
    assert!(
        problem(
            &provider.url,
            &[("org.apache.kafka.sasl.oauthbearer.allowed.urls", &url)]
        )
        .contains("not listed")
    );
    assert!(problem(&provider.url.replace("localhost", "127.0.0.1"), &[]).contains("certificate"));
    provider.answer(&format!("302 Found\r\nLocation: {}", target.url), "");
    assert!(problem(&provider.url, &[]).contains("status 302"));
    assert!(target.asked().is_empty());
    provider.answer("200 OK", &(key_set("one") + &" ".repeat(1 << 20)));
    assert!(problem(&provider.url, &[]).contains("1 MiB"));
}

#[test]
fn claims_are_held_to_times_and_names() {
    let more = [
        ("sasl.oauthbearer.clock.skew.seconds", "600"),
        ("sasl.oauthbearer.sub.claim.name", "user"),
    ];
    let (server, now) = (server_of(&key_set("one"), &more).unwrap(), now_ms() / 1000);
    for (claim, value, is_taken) in [
        ("aud", json!(["x", "kafka"]), true),
        ("aud", json!([]), false),
        ("aud", Value::Null, false),
        ("iss", Value::Null, false),
        ("iat", Value::Null, false),
        ("exp", json!(now - 10), true),
        ("exp", json!(1e300), true),
        ("exp", json!(now - 601), false),
        ("exp", json!("never"), false),
        ("nbf", json!(now + 500), true),
        ("nbf", json!(now + 3000), false),
        ("nbf", json!("now"), false),
        ("user", json!(" "), false),
        ("user", json!("a\nb"), false),
        ("user", json!(7), false),
    ] {
        let mut claims = claims();
        claims["user"] = json!("bob");
        claims[claim] = value;
        let name = show(&server, &token("one", &claims)).ok().map(|it| it.name);
        assert_eq!(name.as_deref(), is_taken.then_some("bob"), "{claims}");
    }
    let mut claims = claims();
    claims["user"] = json!("bob");
    for (acts_as, is_taken) in [("bob", true), ("admin", false)] {
        let message = format!("n,a={acts_as},\x01auth=Bearer {}\x01\x01", token("one", &claims));
        assert_eq!(
            server.exchange().step(message.as_bytes(), now_ms()).is_ok(),
            is_taken
        );
    }
}

#[test]
fn an_unknown_key_brings_the_next_load_forward_but_not_each_time() {
    let provider = Provider::start("https", &key_set("old"));
    let (server, old, new) = (
        server(&provider.url, &[]).unwrap(),
        token("old", &claims()),
        token("new", &claims()),
    );
    provider.answer("200 OK", &key_set("new"));
    POLL.until("the new key is known", || show(&server, &new).is_ok());
    assert!((0..200).all(|_| show(&server, &old).is_err()));
    assert!(provider.asked().len() < 20);
    assert!(provider.asked()[0].starts_with("GET /path?query HTTP/1.1\r\n"));
    assert!(provider.asked()[0].contains("\r\nhost: localhost:"));
}

#[test]
fn known_keys_outlast_the_provider_and_end_when_it_withdraws_them() {
    let (provider, token) = (Provider::start("http", &key_set("one")), token("one", &claims()));
    let server = server(
        &provider.url,
        &[("sasl.oauthbearer.jwks.endpoint.refresh.ms", "1")],
    )
    .unwrap();
    provider.answer("503 Down", "");
    let before = provider.asked().len();
    POLL.until("loads have failed", || provider.asked().len() > before + 2);
    show(&server, &token).unwrap();
    provider.answer("200 OK", r#"{"keys":[]}"#);
    POLL.until("the key is gone", || show(&server, &token).is_err());
}

#[test]
fn files_of_keys_and_of_tokens_are_read_again() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: String| {
        std::fs::write(folder.path().join(name), text + "\n").unwrap();
        format!("file:{}", folder.path().join(name).display())
    };
    let server = server(&write("keys", key_set("old")), &[]).unwrap();
    let client = Client::read(
        &settings(&[(TOKENS, &write("token", token("old", &claims())))]),
        &|_| None,
        &trust,
    )
    .unwrap();
    let log_in = || converse(client.exchange("h").unwrap(), server.exchange());
    log_in().unwrap();
    write("token", token("new", &claims()));
    log_in().unwrap_err();
    write("keys", key_set("new"));
    POLL.until("the new key is known", || log_in().is_ok());
}

#[test]
fn a_client_keeps_its_token_until_it_is_refused() {
    let grant = |id| json!({"access_token": token(id, &claims()), "expires_in": 3600}).to_string();
    let (provider, server) = (
        Provider::start("https", &grant("unknown")),
        server_of(&key_set("one"), &[]).unwrap(),
    );
    let keys = [
        (TOKENS, &*provider.url),
        ("sasl.oauthbearer.client.id", "id"),
        ("sasl.oauthbearer.scope", "a b&c"),
        ("sasl.oauthbearer.extensions", "cluster=one,pool=two"),
        ("sasl.login.read.timeout.ms", "120000"),
    ];
    let client = || Client::read(&settings(&keys), &settings(&[("clientSecret", "secret")]), &trust).unwrap();
    let first = client();
    let log_in = || converse(first.exchange("h").unwrap(), server.exchange());
    assert!(log_in().unwrap_err().told.contains("invalid_token"));
    provider.answer("200 OK", &grant("one"));
    assert!((0..3).all(|_| log_in().unwrap().name == "alice"));
    assert!(
        first
            .exchange("h")
            .unwrap()
            .begin()
            .ends_with(b"\x01cluster=one\x01pool=two\x01\x01")
    );
    let asked = provider.asked();
    assert_eq!(asked.len(), 2);
    assert!(asked[0].contains("authorization: Basic aWQ6c2VjcmV0\r\n"));
    assert!(asked[0].ends_with("\r\n\r\ngrant_type=client_credentials&scope=a+b%26c"));

    provider.answer("401 No", r#"{"error":"invalid_client"}"#);
    assert!(
        matches!(client().exchange("h"), Err(LoginError::Refused(why)) if why.contains("invalid_client"))
    );
    provider.answer("503 Down", "");
    assert!(matches!(client().exchange("h"), Err(LoginError::Unreachable(_))));
}

#[test]
fn keys_are_fetched_through_a_redirect_and_interim_responses_but_a_secret_is_not_redirected() {
    let (provider, target) = (Provider::start("https", ""), Provider::start("https", ""));
    provider.answer(&format!("301 Moved\r\nLocation: {}", target.url), "");
    target.answer("103 Early Hints\r\n\r\nHTTP/1.1 200 OK", &key_set("one"));
    let server = server(&provider.url, &[]).unwrap();
    assert_eq!(show(&server, &token("one", &claims())).unwrap().name, "alice");

    let jaas = settings(&[("clientId", "id"), ("clientSecret", "secret")]);
    let client = Client::read(&settings(&[(TOKENS, &provider.url)]), &jaas, &trust).unwrap();
    assert!(matches!(client.exchange("h"), Err(LoginError::Refused(why)) if why.contains("only GET")));
    assert_eq!(target.asked().len(), 1);
}

#[test]
fn key_and_token_files_are_read_as_windows_saves_them() {
    let encodings: [fn(String) -> Vec<u8>; 2] = [String::into_bytes, |text| {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }];
    for encoding in encodings {
        let dir = tempfile::tempdir().unwrap();
        let [keys, token] =
            [("keys", key_set("one")), ("token", token("one", &claims()))].map(|(name, text)| {
                let path = dir.path().join(name);
                std::fs::write(&path, encoding(format!("\u{feff}{text}\r\n"))).unwrap();
                format!("file:{}", path.display())
            });
        let client = Client::read(&settings(&[(TOKENS, &token)]), &|_| None, &trust).unwrap();
        let who = converse(
            client.exchange("h").unwrap(),
            server(&keys, &[]).unwrap().exchange(),
        );
        assert_eq!(who.unwrap().name, "alice");
    }
}
