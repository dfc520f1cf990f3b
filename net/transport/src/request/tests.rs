//! Connections to a node on loopback that answers what it is told to.

use std::net::SocketAddr;
use std::sync::Mutex;

use testkit::{Answer, Asked, Peer};
use wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

use super::*;

const PATIENCE: Duration = Duration::from_secs(20);

fn heartbeat(asked: &Asked) -> Answer {
    let request = asked.request::<HeartbeatRequest>();
    asked.answer::<HeartbeatRequest>(&HeartbeatResponse {
        throttle_time_ms: request.generation_id,
        ..HeartbeatResponse::default()
    })
}

fn numbered(generation_id: i32) -> HeartbeatRequest {
    HeartbeatRequest {
        generation_id,
        ..HeartbeatRequest::default()
    }
}

async fn open(peer: &Peer, options: &OpenOptions) -> Result<RequestConnection, RequestError> {
    RequestConnection::open(&peer.address.to_string(), options).await
}

#[tokio::test]
async fn a_node_is_told_who_is_expected_there_and_may_be_another() {
    let peer = Peer::start(|asked| {
        let request = asked.request::<ApiVersionsRequest>();
        if (request.cluster_id.as_deref(), request.node_id) == (Some("c"), 2) {
            return asked.answer_versions(&[]);
        }
        asked.answer::<ApiVersionsRequest>(&ApiVersionsResponse {
            error_code: ErrorCode::RebootstrapRequired.code(),
            ..ApiVersionsResponse::default()
        })
    });
    let expecting = |node_id| OpenOptions {
        expected: Some(ExpectedNode {
            cluster_id: "c".to_owned(),
            node_id,
        }),
        ..OpenOptions::default()
    };
    let connection = open(&peer, &expecting(2)).await.unwrap();
    assert_eq!(connection.version::<HeartbeatRequest>(), Ok(4));
    let code = ErrorCode::RebootstrapRequired;
    let address = peer.address.to_string().into();
    let refused = open(&peer, &expecting(3)).await.unwrap_err();
    assert_eq!(refused, RequestError::Refused { address, code });
}

#[tokio::test]
async fn an_older_node_is_asked_again_in_its_own_version() {
    let peer = Peer::start(|asked| match asked.header.request_api_version {
        0..=2 => asked.answer_versions(&[(ApiKey::ApiVersions, 2), (ApiKey::Heartbeat, 1)]),
        _ => asked.answer_at::<ApiVersionsRequest>(
            0,
            &ApiVersionsResponse {
                error_code: ErrorCode::UnsupportedVersion.code(),
                ..ApiVersionsResponse::default()
            },
        ),
    });
    let connection = open(&peer, &OpenOptions::default()).await.unwrap();
    assert_eq!(connection.version::<HeartbeatRequest>(), Ok(1));
    let served = connection.versions().served();
    assert_eq!(served.count(), ApiKey::ALL.len());
}

#[tokio::test]
async fn an_overdue_answer_ends_the_connection_for_all_who_wait_behind_it() {
    let peer = Peer::start(|asked| match asked.api {
        ApiKey::ApiVersions => asked.answer_versions(&[]),
        _ => Answer::Silence,
    });
    let connection = open(&peer, &OpenOptions::default()).await.unwrap();
    let soon = Duration::from_millis(20);
    let first = connection.start(&numbered(1), 4, soon).await.unwrap();
    let behind = connection.start(&numbered(2), 4, PATIENCE).await.unwrap();
    assert!(matches!(first.await, Err(RequestError::TimedOut { after, .. }) if after == soon));
    assert!(!connection.is_open(), "at once, not once its task has noticed");
    let error = behind.await.unwrap_err();
    assert!(
        error.to_string().ends_with("failed: a request timed out"),
        "{error}"
    );
}

#[tokio::test]
async fn who_waits_is_told_when_the_connection_is_closed_on_this_side() {
    let peer = Peer::start(|asked| match asked.api {
        ApiKey::ApiVersions => asked.answer_versions(&[]),
        _ if asked.request::<HeartbeatRequest>().generation_id == 1 => heartbeat(asked),
        _ => Answer::Silence,
    });
    let connection = open(&peer, &OpenOptions::default()).await.unwrap();
    let answered = connection.start(&numbered(1), 4, PATIENCE).await.unwrap();
    let waiting = connection.start(&numbered(2), 4, PATIENCE).await.unwrap();
    assert_eq!(answered.await.unwrap().throttle_time_ms, 1);
    connection.close();
    assert!(matches!(waiting.await, Err(RequestError::Disconnected { .. })));
    let late = connection.call(&numbered(3), PATIENCE).await;
    assert!(matches!(late, Err(RequestError::Disconnected { .. })));
}

#[tokio::test]
async fn all_addresses_of_a_name_are_tried() {
    static ADDRESSES: Mutex<Vec<SocketAddr>> = Mutex::new(Vec::new());
    let peer = Peer::start(|asked| asked.answer_versions(&[]));
    let closed = testkit::free_address();
    let options = OpenOptions {
        lookup: |address| {
            assert_eq!(address, "node:9092");
            Ok(ADDRESSES.lock().unwrap().clone())
        },
        ..OpenOptions::default()
    };
    let nowhere = RequestConnection::open("node:9092", &options).await.unwrap_err();
    assert_eq!(
        nowhere.to_string(),
        "connection to node:9092 failed: the host name resolves to no address"
    );
    *ADDRESSES.lock().unwrap() = vec![closed, peer.address];
    let connection = RequestConnection::open("node:9092", &options).await.unwrap();
    assert_eq!(connection.address(), "node:9092");
}
