//! What one connection may start while a produce with `acks=all` waits for its sync.

use std::time::Duration;

use broker_api::dispatch::now_ms;
use broker_replicas::fixture::batch;
use model::{Offset, ProducerEpoch, ProducerId};
use testkit::wait_until;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::records::{BatchBuilder, Producer};

use crate::tests::hanging_disk::{HangingBroker, produce_request};

fn stalled_broker(window_ms: u64) -> HangingBroker {
    let window = window_ms.to_string();
    let broker = HangingBroker::start(&["a"], &[("produce.pipelining.window.ms", &window)]);
    broker.create_topic(&[1]);
    broker.hang("a/t-0");
    broker
}

fn log_end(broker: &HangingBroker) -> Offset {
    let partition = broker.node().replicas().partition("t", 0).unwrap();
    partition.look(|replica| replica.log().log_end_offset())
}

#[test]
fn without_idempotence_nothing_is_appended_behind_a_request_older_than_the_window() {
    for window_ms in [0, 20] {
        let broker = stalled_broker(window_ms);
        let (mut client, request) = (broker.connect(), produce_request(batch(b"plain")));
        let first = client.send(9, &request);
        wait_until(|| log_end(&broker) == Offset(1));
        // The first request has to reach this age.
        std::thread::sleep(Duration::from_millis(window_ms));
        let ids = [first, client.send(9, &request), client.send(9, &request)];
        client.assert_silent();
        assert_eq!(log_end(&broker), Offset(1));
        broker.release();
        assert_eq!(ids.map(|_| client.next_answered()), ids.map(Some));
    }
}

#[test]
fn within_the_window_requests_without_idempotence_are_pipelined() {
    let broker = stalled_broker(3_600_000);
    let mut client = broker.connect();
    for _ in 0..3 {
        client.send(9, &produce_request(batch(b"plain")));
    }
    wait_until(|| log_end(&broker) == Offset(3));
}

#[test]
fn an_idempotent_producer_is_pipelined_whatever_the_window() {
    let broker = stalled_broker(0);
    let mut client = broker.connect();
    for base_sequence in 0..3 {
        let mut builder = BatchBuilder::new().with_producer(Producer {
            id: ProducerId(7),
            epoch: ProducerEpoch(0),
            base_sequence,
        });
        builder.append(now_ms(), None, Some(b"once"), &[]).unwrap();
        client.send(9, &produce_request(builder.build().unwrap()));
    }
    wait_until(|| log_end(&broker) == Offset(3));
}

#[test]
fn a_fetch_right_behind_a_produce_sees_its_record() {
    let broker = stalled_broker(3_600_000);
    let mut client = broker.connect();
    let fetch = FetchRequest {
        max_bytes: 1 << 20,
        topics: vec![FetchTopic {
            topic: "t".into(),
            partitions: vec![FetchPartition {
                partition_max_bytes: 1 << 20,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    let produced = client.send(9, &produce_request(batch(b"mine")));
    let fetched = client.send(12, &fetch);
    wait_until(|| log_end(&broker) == Offset(1));
    client.assert_silent();
    broker.release();
    assert_eq!(client.next_answered(), Some(produced));
    let response = client.receive::<FetchRequest>(12, fetched);
    assert_eq!(response.responses[0].partitions[0].high_watermark, 1);
}
