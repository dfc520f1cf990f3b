//! The metrics that KRaft dashboards show, on a leader and on a node that fetches from it.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

use broker::format::InitialControllers;
use testkit::wait_until;

use crate::configs::{TOPIC, alter, create};
use crate::support::{Node, free_address};

/// The value of `kafka_server_NAME`.
fn sample(http: SocketAddr, name: &str) -> f64 {
    let (mut socket, mut page) = (TcpStream::connect(http).unwrap(), String::new());
    socket.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    socket.read_to_string(&mut page).unwrap();
    let prefix = format!("kafka_server_{name} ");
    let value = page.lines().find_map(|line| line.strip_prefix(&prefix));
    value
        .unwrap_or_else(|| panic!("no {name} in {page}"))
        .parse()
        .unwrap()
}

#[test]
fn a_leader_and_an_observer_each_report_their_own_work_on_the_metadata_log() {
    let (leader, observer) = (free_address(), free_address());
    let first = Node::formatted(
        &[("http.listener", &leader.to_string())],
        InitialControllers::Standalone,
    );
    let _second = first.another_broker("2", &[("http.listener", &observer.to_string())]);
    let raft = |node, name: &str| sample(node, &format!("raftmetrics_{name}"));
    let channel = |node, name: &str| sample(node, &format!("raftchannelmetrics_{name}_total"));
    let (start, received) = (raft(leader, "log_end_offset"), channel(observer, "incoming_byte"));

    // Three records: the topic, its partition, and a value of 30 kB.
    let mut client = first.connect();
    create(&mut client, "t", &[]);
    alter(
        &mut client,
        TOPIC,
        "t",
        &[("mirror.source", Some(&"x".repeat(30_000)))],
    );
    let end = raft(leader, "log_end_offset");
    assert!(end >= start + 3.0, "from {start} to {end}");
    wait_until(|| raft(observer, "log_end_offset") >= end);

    for (node, busy, idle) in [(leader, "append", "fetch"), (observer, "fetch", "append")] {
        let records = (raft(node, &format!("{busy}_records_rate")) * 60.0).round();
        assert!(
            (3.0..=raft(node, "log_end_offset")).contains(&records),
            "{busy}: {records}"
        );
        assert_eq!(raft(node, &format!("{idle}_records_rate")), 0.0);
    }
    assert_eq!([leader, observer].map(|it| raft(it, "current_vote")), [1.0, -1.0]);
    assert_eq!(
        [leader, observer].map(|it| raft(it, "commit_latency_avg") > 0.0),
        [true, false]
    );

    assert!(channel(observer, "incoming_byte") > received + 30_000.0);
    let names = ["response", "request", "outgoing_byte", "incoming_byte"];
    let [responses, requests, sent, _] = names.map(|name| channel(observer, name));
    assert!(
        responses >= 2.0 && requests >= responses,
        "{responses} of {requests}"
    );
    assert!(sent > 50.0 * responses, "{sent} bytes in {requests} fetches");
    // The only voter has no one to send requests to.
    assert_eq!(names.map(|name| channel(leader, name)), [0.0; 4]);
}
