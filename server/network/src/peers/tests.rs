//! Requests to nodes on loopback that answer, close, keep silent, move, or are of an older version.

use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, channel};

use testkit::{Answer, PATIENCE, Peer};
use wire::ApiKey;
use wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

use super::*;

type Answered = Result<(i16, HeartbeatResponse), PeerError>;

fn address(of: SocketAddr) -> Address {
    Address {
        host: of.ip().to_string(),
        port: of.port(),
    }
}

/// Asks with a number, which a [`heartbeats`] node sends back.
fn ask(peers: &Peers, to: &Address, lane: Lane, number: i32, timeout: Duration) -> Receiver<Answered> {
    let (done, answer) = channel();
    let build = move |_| HeartbeatRequest {
        generation_id: number,
        ..HeartbeatRequest::default()
    };
    peers.ask(to, lane, timeout, build, move |answered| {
        done.send(answered).unwrap();
    });
    answer
}

/// The same, waited for: the version, and the number that came back.
fn asked(peers: &Peers, to: &Address, number: i32) -> Result<(i16, i32), PeerError> {
    let answer = ask(peers, to, Lane::Control, number, PATIENCE);
    let (version, response) = answer
        .recv_timeout(PATIENCE)
        .expect("every request is answered")?;
    Ok((version, response.throttle_time_ms))
}

/// A node that answers each request with its number, and 1,000 for every connection before that it came on. `unless` is
/// given the connection and the number first, and may answer otherwise.
fn heartbeats(unless: impl Fn(usize, i32) -> Option<Answer> + Send + Sync + 'static) -> Peer {
    Peer::start(move |asked| {
        if asked.api == ApiKey::ApiVersions {
            return asked.answer_versions(&[(ApiKey::Heartbeat, 3)]);
        }
        let number = asked.request::<HeartbeatRequest>().generation_id;
        let connection = i32::try_from(asked.connection).unwrap();
        unless(asked.connection, number).unwrap_or_else(|| {
            asked.answer::<HeartbeatRequest>(&HeartbeatResponse {
                throttle_time_ms: 1000 * connection + number,
                ..HeartbeatResponse::default()
            })
        })
    })
}

#[test]
fn requests_share_the_connection_of_their_lane_and_the_version_is_one_that_both_speak() {
    let node = heartbeats(|_, _| None);
    let peers = Peers::start("node-1".to_owned()).unwrap();
    let to = address(node.address);
    let of_lane = |lane| -> Vec<Receiver<Answered>> {
        let ask = |number| ask(&peers, &to, lane, number, PATIENCE);
        (0..50).map(ask).collect()
    };
    // Version 3 is the node's highest; this side speaks 4.
    let answered = |answers: Vec<Receiver<Answered>>| -> Vec<i32> {
        let answers = answers
            .into_iter()
            .map(|it| it.recv_timeout(PATIENCE).unwrap().unwrap());
        let numbers = answers.map(|(version, response)| (version, response.throttle_time_ms));
        numbers
            .map(|(version, number)| if version == 3 { number } else { -1 })
            .collect()
    };
    assert_eq!(answered(of_lane(Lane::Quorum)), (0..50).collect::<Vec<_>>());
    assert_eq!(answered(of_lane(Lane::Control)), (1000..1050).collect::<Vec<_>>());
    peers.stop();
}

#[test]
fn requests_leave_in_the_order_they_were_asked_in() {
    let (came, order) = channel();
    let came = std::sync::Mutex::new(came);
    let node = heartbeats(move |_, number| {
        came.lock().unwrap().send(number).unwrap();
        None
    });
    let peers = Peers::start("node-1".to_owned()).unwrap();
    let to = address(node.address);
    let answers: Vec<_> = (0..500)
        .map(|number| ask(&peers, &to, Lane::Control, number, PATIENCE))
        .collect();
    for answer in answers {
        answer.recv_timeout(PATIENCE).unwrap().unwrap();
    }
    assert_eq!(order.try_iter().collect::<Vec<_>>(), (0..500).collect::<Vec<_>>());
    peers.stop();
}

#[test]
fn a_node_that_closes_is_connected_to_again_by_the_next_request() {
    let node = heartbeats(|connection, _| (connection == 0).then_some(Answer::Close));
    let peers = Peers::start("node-1".to_owned()).unwrap();
    let to = address(node.address);
    let error = asked(&peers, &to, 1).unwrap_err();
    assert!(
        matches!(error, PeerError::Request(RequestError::Disconnected { .. })),
        "{error}"
    );
    assert_eq!(asked(&peers, &to, 2), Ok((3, 1002)));
    peers.stop();
}

#[test]
fn a_node_that_does_not_answer_in_time_loses_its_connection() {
    let node = heartbeats(|connection, _| (connection == 0).then_some(Answer::Silence));
    let peers = Peers::start("node-1".to_owned()).unwrap();
    let to = address(node.address);
    let overdue = ask(&peers, &to, Lane::Control, 1, Duration::from_secs(2));
    let error = overdue.recv_timeout(PATIENCE).unwrap().unwrap_err();
    assert!(
        matches!(error, PeerError::Request(RequestError::TimedOut { .. })),
        "{error}"
    );
    let (_, number) = asked(&peers, &to, 2).unwrap();
    assert!(number >= 1002, "{number} came over the old connection");
    peers.stop();
}

#[test]
fn a_node_that_accepts_and_says_nothing_costs_no_more_than_the_time_of_the_request() {
    let node = Peer::start(|_| Answer::Silence);
    let peers = Peers::start("node-1".to_owned()).unwrap();
    let to = address(node.address);
    let overdue = ask(&peers, &to, Lane::Quorum, 1, Duration::from_millis(50));
    let error = overdue.recv_timeout(PATIENCE).unwrap().unwrap_err();
    assert!(
        matches!(
            error,
            PeerError::Request(RequestError::TimedOut { api: "Heartbeat", .. })
        ),
        "{error}"
    );
    peers.stop();
}

#[test]
fn a_node_that_moved_is_found_at_its_new_address() {
    static MOVED_TO: Mutex<Option<SocketAddr>> = Mutex::new(None);
    let settings = Settings {
        options: OpenOptions {
            lookup: |name| {
                assert_eq!(name, "node:9092");
                Ok(MOVED_TO.lock().iter().copied().collect())
            },
            ..OpenOptions::default()
        },
        idle_max: IDLE_MAX,
        ..Settings::plain(String::new())
    };
    let peers = Peers::start_with(settings).unwrap();
    let to = Address {
        host: "node".to_owned(),
        port: 9092,
    };
    assert!(asked(&peers, &to, 1).is_err(), "the name has no address yet");

    let before = heartbeats(|_, _| None);
    *MOVED_TO.lock() = Some(before.address);
    assert_eq!(asked(&peers, &to, 2), Ok((3, 2)));

    let after = heartbeats(|_, number| (number == 0).then_some(Answer::Silence));
    *MOVED_TO.lock() = Some(after.address);
    drop(before);
    // The end of a connection may be noticed by the request that it costs.
    let answer = asked(&peers, &to, 3).or_else(|_| asked(&peers, &to, 3));
    assert_eq!(answer, Ok((3, 3)));
    peers.stop();
}

#[test]
fn an_idle_connection_is_closed_and_opened_again_when_it_is_needed() {
    let node = heartbeats(|_, _| None);
    let idle_max = Duration::from_millis(20);
    let settings = Settings {
        idle_max,
        ..Settings::plain(String::new())
    };
    let peers = Peers::start_with(settings).unwrap();
    let to = address(node.address);
    assert_eq!(asked(&peers, &to, 7), Ok((3, 7)));
    let reopened = (0..100).any(|_| {
        std::thread::sleep(3 * idle_max);
        asked(&peers, &to, 7).unwrap() != (3, 7)
    });
    assert!(reopened);
    peers.stop();
}

#[test]
fn everybody_who_waits_is_told_of_the_stop() {
    let (came, waits) = channel();
    let came = std::sync::Mutex::new(came);
    let silent = heartbeats(move |_, number| {
        came.lock().unwrap().send(number).unwrap();
        Some(Answer::Silence)
    });
    let deaf = Peer::start(|_| Answer::Silence);
    let peers = Peers::start("node-1".to_owned()).unwrap();
    let long = Duration::from_secs(3600);
    let (silent, deaf_too) = (address(silent.address), address(deaf.address));
    let sent = ask(&peers, &silent, Lane::Control, 1, long);
    let connecting = ask(&peers, &deaf_too, Lane::Control, 2, long);
    assert_eq!(waits.recv_timeout(PATIENCE), Ok(1));
    let untouched = ask(&peers, &silent, Lane::Quorum, 3, long);
    peers.stop();
    let late = ask(&peers, &silent, Lane::Control, 4, long);
    for answer in [sent, connecting, untouched, late] {
        // Told before the stop returned.
        assert_eq!(answer.try_recv().unwrap(), Err(PeerError::Stopped));
    }
    peers.stop();
}

#[test]
fn a_request_that_cannot_be_built_is_answered_and_concerns_nobody_else() {
    let node = heartbeats(|_, _| None);
    let peers = Peers::start("node-1".to_owned()).unwrap();
    let to = address(node.address);
    let (done, answer) = channel();
    let build = |_| -> HeartbeatRequest { panic!("a test of a panic") };
    peers.ask(&to, Lane::Control, PATIENCE, build, move |answered| {
        done.send(answered).unwrap();
    });
    assert_eq!(answer.recv_timeout(PATIENCE).unwrap(), Err(PeerError::Stopped));
    assert_eq!(asked(&peers, &to, 5), Ok((3, 5)));
    peers.stop();
}

#[test]
fn an_ipv6_address_stands_in_brackets() {
    let of = |host: &str| Address {
        host: host.to_owned(),
        port: 9093,
    };
    assert_eq!(of("::1").to_string(), "[::1]:9093");
    assert_eq!(of("broker-2.kafka").to_string(), "broker-2.kafka:9093");
}
