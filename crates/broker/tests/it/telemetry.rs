//! Metrics of clients, from a subscription to the collector.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use model::{ErrorCode, Uuid};
use wire::messages::get_telemetry_subscriptions::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse as Subscription,
};
use wire::messages::push_telemetry::PushTelemetryRequest;
use wire::records::{Codec, Compression, compress};

use crate::configs::{METRICS, alter, refused};
use crate::support::{Client, Node};

/// One resource, with something where its metrics stand.
const PUSHED: &[u8] = b"\x0a\x09\x12\x07numbers";

/// A node that wants all metrics once an hour, and the socket of its collector.
fn start() -> (Node, Client, TcpListener) {
    let collector = TcpListener::bind("127.0.0.1:0").unwrap();
    collector.set_nonblocking(true).unwrap();
    let endpoint = format!("http://{}", collector.local_addr().unwrap());
    let node = Node::start(&[
        ("otlp.metrics.endpoint", &endpoint),
        ("telemetry.max.bytes", "10000"),
    ]);
    let mut client = node.connect();
    alter(
        &mut client,
        METRICS,
        "all",
        &[("metrics", Some("*")), ("interval.ms", Some("3600000"))],
    );
    (node, client, collector)
}

fn subscribe(client: &mut Client, client_instance_id: Uuid) -> Subscription {
    client.call(0, &GetTelemetrySubscriptionsRequest { client_instance_id })
}

fn push(client: &mut Client, subscription: &Subscription, codec: i8, metrics: &[u8]) -> ErrorCode {
    let request = PushTelemetryRequest {
        client_instance_id: subscription.client_instance_id,
        subscription_id: subscription.subscription_id,
        terminating: false,
        compression_type: codec,
        metrics: metrics.to_vec().into(),
    };
    ErrorCode::from_code(client.call(0, &request).error_code).unwrap()
}

/// The next request in protobuf, not answered yet. The node's own metrics come in JSON.
fn collected(collector: &TcpListener) -> (String, TcpStream) {
    let began = Instant::now();
    loop {
        assert!(began.elapsed() < testkit::PATIENCE, "nothing comes");
        let Ok((socket, _)) = collector.accept() else {
            std::thread::sleep(Duration::from_millis(5));
            continue;
        };
        let mut reader = BufReader::new(socket);
        let head: Vec<String> = reader
            .by_ref()
            .lines()
            .map_while(Result::ok)
            .take_while(|it| !it.is_empty())
            .collect();
        if head
            .iter()
            .any(|line| line == "content-type: application/x-protobuf")
        {
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.unwrap().parse().unwrap()];
            reader.read_exact(&mut body).unwrap();
            return (String::from_utf8_lossy(&body).into_owned(), reader.into_inner());
        }
    }
}

#[test]
fn telemetry_is_advertised_only_with_a_collector() {
    let advertised = |node: &Node| {
        let keys = node.connect().api_versions().api_keys;
        keys.iter().filter(|it| matches!(it.api_key, 71 | 72)).count()
    };
    assert_eq!((advertised(&Node::start(&[])), advertised(&start().0)), (0, 2));
}

#[test]
fn pushes_in_every_codec_reach_a_collector_that_takes_only_one_at_a_time() {
    let (_node, mut client, collector) = start();
    let senders = Codec::ALL.map(|codec| {
        let subscription = subscribe(&mut client, Uuid::ZERO);
        let metrics = compress(Compression::of(codec), PUSHED).unwrap();
        for expected in [ErrorCode::None, ErrorCode::ThrottlingQuotaExceeded] {
            assert_eq!(push(&mut client, &subscription, codec.id(), &metrics), expected);
        }
        subscription.client_instance_id.to_string()
    });
    let mut taken = Vec::new();
    while taken.len() < senders.len() {
        let (body, mut socket) = collected(&collector);
        let is_one = body.matches("numbers").count() == 1;
        let status = if is_one { "200 OK" } else { "400 Bad Request" };
        let answer = format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
        socket.write_all(answer.as_bytes()).unwrap();
        taken.extend(is_one.then_some(body));
    }
    for (body, sender) in taken.iter().zip(&senders) {
        assert!(
            body.contains(sender) && body.contains("User:ANONYMOUS"),
            "{body:?}"
        );
    }
}

#[test]
fn a_client_learns_at_its_next_push_what_those_that_select_it_want() {
    let (_node, mut client, _collector) = start();
    let first = subscribe(&mut client, Uuid::ZERO);
    for (name, metrics, interval, selects) in [
        ("all", "b,a", "3600000", ""),
        (
            "local",
            "c,a",
            "900000",
            r"client_source_address=127\..*, client_source_port=\d+",
        ),
        ("part", "d", "100", "client_source_address=127"),
        ("half", "e", "100", "client_source_address=.*,client_id=other"),
    ] {
        let settings = [
            ("metrics", Some(metrics)),
            ("interval.ms", Some(interval)),
            ("match", Some(selects)),
        ];
        alter(&mut client, METRICS, name, &settings);
    }
    assert_eq!(
        push(&mut client, &first, 0, PUSHED),
        ErrorCode::UnknownSubscriptionId
    );
    let second = subscribe(&mut client, first.client_instance_id);
    let metrics: Vec<&str> = second.requested_metrics.iter().map(|it| &**it).collect();
    assert_eq!((metrics, second.push_interval_ms), (vec!["a", "b", "c"], 900_000));
    assert_eq!(push(&mut client, &second, 0, PUSHED), ErrorCode::None);
    for pattern in ["client_id=[", "client_id=a)(b", "client_id=(a{999}){999}"] {
        let (code, text) = refused(&mut client, METRICS, "all", ("match", pattern));
        assert!(
            code == ErrorCode::InvalidConfig && text.contains(pattern),
            "{code:?} {text}"
        );
    }
}

#[test]
fn row_41_cve_2026_111073_a_push_is_bounded_as_sent_and_decompressed() {
    let (_node, mut client, _collector) = start();
    let mut pushed = |codec, metrics: &[u8]| {
        let subscription = subscribe(&mut client, Uuid::ZERO);
        push(&mut client, &subscription, codec, metrics)
    };
    for codec in Codec::ALL {
        let bomb = compress(Compression::of(codec), &vec![0; 100_000]).unwrap();
        assert_eq!(
            pushed(codec.id(), &bomb),
            ErrorCode::TelemetryTooLarge,
            "{codec:?}"
        );
        assert_eq!(
            pushed(codec.id(), b"\x07nonsense"),
            ErrorCode::InvalidRecord,
            "{codec:?}"
        );
    }
    assert_eq!(pushed(9, PUSHED), ErrorCode::UnsupportedCompressionType);
    assert_eq!(
        push(&mut client, &Subscription::default(), 0, PUSHED),
        ErrorCode::InvalidRequest
    );
}
