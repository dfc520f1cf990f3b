//! The cluster says who somebody is.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use client::{ClientConfig, CredentialChange};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use security::Secret;
use security::credential::ScramMechanism;
use serde_json::{Value, json};
use test_cluster::TestCluster;
use web::testing::Served;
use web::{Cluster, Credentials, Service, Settings, SignIn};

use crate::router;

const JAAS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"node\" \
                    password=\"of-node\" user_node=\"of-node\" user_zoe=\"Zoë\" user_ann=\"a\\\" b=\\\"c\\\\\";";
const OF_ANN: &str = "a\" b=\"c\\";

fn secured(mechanisms: &str, more: &[(&str, &str)]) -> (TestCluster, Cluster) {
    let settings = [
        (
            "listener.security.protocol.map",
            "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
        ("sasl.enabled.mechanisms", mechanisms),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.plaintext.plain.sasl.jaas.config", JAAS),
        ("connection.failed.authentication.delay.ms", "0"),
        ("sasl.server.max.failure.rate.per.ip", "1000"),
    ];
    let brokers = TestCluster::start_with(1, &[&settings, more].concat()).unwrap();
    let mut own = ClientConfig::default().bootstrap_servers(brokers.bootstrap_servers());
    own.set("security.protocol", "SASL_PLAINTEXT").unwrap();
    own.set("sasl.mechanism", "PLAIN").unwrap();
    own.set("sasl.jaas.config", JAAS).unwrap();
    // With the service's own login in them, which no caller may get.
    let (callers, mechanisms) = (own.clone(), mechanisms.split(',').map(str::to_owned).collect());
    (
        brokers,
        Cluster::new(own, SignIn::Sasl { callers, mechanisms }).unwrap(),
    )
}

#[tokio::test]
async fn a_password_is_the_clusters_and_guessing_it_is_slowed() {
    let (_brokers, cluster) = secured("SCRAM-SHA-512,PLAIN", &[]);
    let served = Served::start_with(Settings::default(), cluster, vec![(Service::Rest, router())]);
    let who = async |name, password: &str| {
        served
            .as_user(name, password)
            .json("GET", "/who", Value::Null)
            .await
    };
    let asks = served.send("GET", "/who", &[], "").await;
    assert!(asks.status == 401 && asks.header("www-authenticate").starts_with("Basic"));
    let silent = served.send("GET", "/api/who", &[], "").await;
    assert!(silent.status == 401 && silent.header("www-authenticate").is_empty());
    assert_eq!(who("ann", OF_ANN).await.text(), "ann by gracchus-rest");
    for (name, password) in [
        ("", ""),
        ("eve", ""),
        ("eve", "x\" username=\"node\" password=\"of-node"),
    ] {
        assert_eq!(who(name, password).await.status, 401);
    }
    let mut guesses = 0;
    while who("ann", &format!("guess {guesses}")).await.status == 401 {
        guesses += 1;
        assert!(guesses < 90);
    }
    assert!(guesses >= 10);
    assert_eq!(who("node", "of-node").await.status, 200);
}

#[tokio::test]
async fn a_session_lasts_until_its_user_signs_out_or_is_deleted() {
    let (_brokers, cluster) = secured("SCRAM-SHA-256,PLAIN", &[]);
    let cluster = cluster.with_proofs_lasting(Duration::ZERO);
    let (admin, served) = (cluster.own(), Served::start(cluster.clone(), router()));
    let change = async |to| {
        admin
            .alter_credentials("bob", &[(ScramMechanism::Sha256, to)])
            .await
            .unwrap()
    };
    let (password, iterations) = (Secret::new("of-bob"), 4096.try_into().unwrap());
    change(CredentialChange::Set { password, iterations }).await;
    let sign_in = async || {
        for _ in 0..300 {
            let answer = served
                .json(
                    "POST",
                    "/api/session",
                    json!({"user": "bob", "password": "of-bob"}),
                )
                .await;
            if let Some((cookie, flags)) = answer.header("set-cookie").split_once(';') {
                assert!(flags.contains("HttpOnly; SameSite=Strict"));
                return cookie.to_owned();
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        panic!("the broker does not hear of bob");
    };
    let with = async |method, path, cookie: &str| served.send(method, path, &[("cookie", cookie)], "").await;
    let (first, second) = (sign_in().await, sign_in().await);
    let shown = |user| json!({"user": user, "mechanisms": ["password"], "needs_sign_in": true});
    assert_eq!(
        with("GET", "/api/session", &first).await.json(),
        shown(json!("bob"))
    );
    assert_eq!(
        with("GET", "/api/session", &format!("{first}x")).await.json(),
        shown(Value::Null)
    );
    with("DELETE", "/api/session", &first).await;
    assert_eq!(with("GET", "/api/who", &first).await.status, 401);
    assert_eq!(
        with("GET", "/api/who", &second).await.text(),
        "bob by gracchus-console"
    );

    let (user, password) = ("bob".to_owned(), "of-bob".to_owned());
    let streaming = cluster
        .sign_in(Credentials::Password { user, password })
        .await
        .unwrap();
    assert!(streaming.is_still_valid().await);
    change(CredentialChange::Delete).await;
    let ends = async {
        while streaming.is_still_valid().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), ends).await.unwrap();
    assert_eq!(with("GET", "/api/who", &second).await.status, 401);
}

#[tokio::test]
async fn a_token_counts_where_the_cluster_believes_its_signature() {
    let random = SystemRandom::new();
    let [key, forged] = [(); 2].map(|()| {
        let made = EcdsaKeyPair::generate_pkcs8(&ES256, &random).unwrap();
        EcdsaKeyPair::from_pkcs8(&ES256, made.as_ref(), &random).unwrap()
    });
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let keys = json!({"keys": [{"kty": "EC", "crv": "P-256", "kid": "k", "x": BASE64.encode(x), "y": BASE64.encode(y)}]});
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, keys.to_string()).unwrap();
    let more = [
        (
            "sasl.oauthbearer.jwks.endpoint.url",
            &*format!("file://{}", file.path().display()),
        ),
        ("sasl.oauthbearer.expected.issuer", "us"),
        ("sasl.oauthbearer.expected.audience", "kafka"),
    ];
    let (_brokers, cluster) = secured("PLAIN,OAUTHBEARER", &more);
    let served = Served::start(cluster, router());
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let who = async |key: &EcdsaKeyPair, ends: u64| {
        let claims = json!({"sub": "cat", "iss": "us", "aud": "kafka", "iat": now - 9, "exp": ends});
        let parts = [json!({"alg": "ES256", "kid": "k"}), claims].map(|it| BASE64.encode(it.to_string()));
        let signed = parts.join(".");
        let bearer = format!(
            "Bearer {signed}.{}",
            BASE64.encode(key.sign(&random, signed.as_bytes()).unwrap())
        );
        served
            .send("GET", "/who", &[("authorization", &bearer)], "")
            .await
    };
    assert_eq!(who(&key, now + 900).await.text(), "cat by gracchus-console");
    assert_eq!(who(&forged, now + 900).await.status, 401);
    assert!(who(&key, now - 1).await.text().contains("expired"));
}

#[tokio::test]
async fn a_client_that_repeats_an_old_password_slows_only_itself() {
    let (_brokers, cluster) = secured("PLAIN", &[]);
    let served = Served::start(cluster, router());
    let status = async |password| {
        served
            .as_user("ann", password)
            .send("GET", "/who", &[], "")
            .await
            .status
    };
    let mut attempts = 0;
    while status("old").await != 429 {
        attempts += 1;
        assert!(attempts < 90);
    }
    assert_eq!(status(OF_ANN).await, 200);
}

#[tokio::test]
async fn basic_credentials_are_utf8_or_latin1() {
    let (_brokers, cluster) = secured("PLAIN", &[]);
    let served = Served::start(cluster, router());
    for (pair, status) in [
        ("zoe:Zoë".as_bytes(), 200),
        (b"zoe:Zo\xeb", 200),
        (b"zoe:Zo\xe9", 401),
    ] {
        let basic = format!("Basic {}", base64::prelude::BASE64_STANDARD.encode(pair));
        assert_eq!(
            served
                .send("GET", "/who", &[("authorization", &basic)], "")
                .await
                .status,
            status
        );
    }
}

#[tokio::test]
async fn a_non_ascii_cookie_of_another_application_does_not_hide_the_session() {
    let (_brokers, cluster) = secured("PLAIN", &[]);
    let served = Served::start(cluster, router());
    let answer = served
        .json("POST", "/api/session", json!({"user": "ann", "password": OF_ANN}))
        .await;
    let cookies = format!(
        "city=Zürich; {}; é",
        answer.header("set-cookie").split(';').next().unwrap()
    );
    let who = served.send("GET", "/api/who", &[("cookie", &cookies)], "").await;
    assert_eq!(who.text(), "ann by gracchus-console");
}
