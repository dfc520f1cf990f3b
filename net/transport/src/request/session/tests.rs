//! Logins at a node on loopback that answers what it is told to.

use std::sync::Mutex;

use security::SecurityProtocol;
use testkit::{Answer, PATIENCE, Peer};
use wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use wire::messages::sasl_authenticate::SaslAuthenticateResponse;
use wire::messages::sasl_handshake::SaslHandshakeResponse;

use super::*;
use crate::{OpenOptions, RequestConnection, Security};
use ApiKey::{ApiVersions, Heartbeat, SaslAuthenticate, SaslHandshake};

type Seen = Arc<Mutex<Vec<ApiKey>>>;

/// Takes so many logins by PLAIN with the password `sesame`. It answers a heartbeat after as many milliseconds as its
/// generation says.
fn peer(session_lifetime_ms: i64, logins: usize) -> (Peer, Seen) {
    let seen = Seen::default();
    let noted = seen.clone();
    let peer = Peer::start(move |asked| -> Answer {
        noted.lock().unwrap().push(asked.api);
        match asked.api {
            ApiVersions => asked.answer_versions(&[]),
            SaslHandshake => asked.answer::<SaslHandshakeRequest>(&SaslHandshakeResponse {
                error_code: if asked.request::<SaslHandshakeRequest>().mechanism == "PLAIN" {
                    0
                } else {
                    33
                },
                mechanisms: vec!["PLAIN".into()],
            }),
            SaslAuthenticate => {
                let count = noted
                    .lock()
                    .unwrap()
                    .iter()
                    .filter(|api| **api == SaslAuthenticate)
                    .count();
                let is_right = asked.request::<SaslAuthenticateRequest>().auth_bytes == "\0u\0sesame";
                asked.answer::<SaslAuthenticateRequest>(&SaslAuthenticateResponse {
                    error_code: if is_right && count <= logins { 0 } else { 58 },
                    error_message: Some("not\nyou".into()),
                    session_lifetime_ms,
                    ..SaslAuthenticateResponse::default()
                })
            }
            _ => {
                let parked = asked.request::<HeartbeatRequest>().generation_id;
                std::thread::sleep(Duration::from_millis(parked.unsigned_abs().into()));
                asked.answer::<HeartbeatRequest>(&HeartbeatResponse::default())
            }
        }
    });
    (peer, seen)
}

async fn open(peer: &Peer, mechanism: &str, password: &str) -> Result<RequestConnection, RequestError> {
    let settings = |key: &str| match key {
        "sasl.mechanism" => Some(mechanism.to_owned()),
        "sasl.username" => Some("u".to_owned()),
        "sasl.password" => Some(password.to_owned()),
        _ => None,
    };
    let options = OpenOptions {
        security: Security::read(SecurityProtocol::SaslPlaintext, &settings).unwrap(),
        ..OpenOptions::default()
    };
    RequestConnection::open(&peer.address.to_string(), &options).await
}

fn parked(generation_id: i32) -> HeartbeatRequest {
    HeartbeatRequest {
        generation_id,
        ..HeartbeatRequest::default()
    }
}

#[tokio::test]
async fn a_session_that_lasts_has_one_login_before_its_first_request() {
    for lifetime_ms in [0, 3_600_000, i64::MAX] {
        let (peer, seen) = peer(lifetime_ms, 1);
        let connection = open(&peer, "PLAIN", "sesame").await.unwrap();
        let first = connection.start(&parked(0), 4, PATIENCE).await.unwrap();
        connection.call(&parked(0), PATIENCE).await.unwrap();
        first.await.unwrap();
        assert_eq!(
            *seen.lock().unwrap(),
            [ApiVersions, SaslHandshake, SaslAuthenticate, Heartbeat, Heartbeat]
        );
    }
}

#[tokio::test]
async fn a_refused_login_says_why() {
    let (peer, _) = peer(0, 9);
    for (mechanism, told) in [
        ("PLAIN", "not you"),
        ("SCRAM-SHA-256", "set sasl.mechanism to one of [PLAIN]"),
    ] {
        let error = open(&peer, mechanism, "wrong").await.unwrap_err();
        assert!(
            matches!(&error, RequestError::Authentication { reason, .. } if reason.ends_with(told)),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_request_behind_one_that_is_parked_beyond_the_session_follows_a_new_login() {
    let (peer, seen) = peer(200, 9);
    let connection = open(&peer, "PLAIN", "sesame").await.unwrap();
    let first = connection.start(&parked(300), 4, PATIENCE).await.unwrap();
    let behind = connection.start(&parked(0), 4, PATIENCE).await.unwrap();
    first.await.unwrap();
    behind.await.unwrap();
    let seen = seen.lock().unwrap();
    assert!(
        seen.ends_with(&[Heartbeat, SaslHandshake, SaslAuthenticate, Heartbeat]),
        "{seen:?}"
    );
}

#[tokio::test]
async fn a_renewal_that_is_refused_is_told_to_the_request_that_waited_for_it() {
    let (peer, seen) = peer(1, 1);
    let connection = open(&peer, "PLAIN", "sesame").await.unwrap();
    tokio::time::sleep(Duration::from_millis(2)).await;
    let error = connection.call(&parked(0), PATIENCE).await.unwrap_err();
    assert!(matches!(error, RequestError::Authentication { .. }), "{error}");
    assert!(!connection.is_open() && !seen.lock().unwrap().contains(&Heartbeat));
}
