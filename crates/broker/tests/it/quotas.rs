//! Quotas as clients see them: an answer that says how long to wait, and a connection that waits.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};

use model::ErrorCode;
use wire::ApiKey;
use wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasRequestEntryData, EntityData, OpData,
};
use wire::messages::api_versions::ApiVersionsRequest;
use wire::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use wire::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use wire::messages::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest};
use wire::messages::fetch::FetchRequest;
use wire::messages::produce::ProduceRequest;

use crate::compaction::{fetch, produce_request};
use crate::scrubbing::fill;
use crate::support::{Client, Node};

/// Everybody's quota.
fn bound(client: &mut Client, key: &str, value: f64) {
    let kind = if key == "connection_creation_rate" {
        "ip"
    } else {
        "client-id"
    };
    let request = AlterClientQuotasRequest {
        entries: vec![AlterClientQuotasRequestEntryData {
            entity: vec![EntityData {
                entity_type: kind.into(),
                entity_name: None,
            }],
            ops: vec![OpData {
                key: key.into(),
                value,
                remove: false,
            }],
        }],
        validate_only: false,
    };
    let answer = client.call(1, &request);
    assert_eq!(answer.entries[0].error_code, 0, "{answer:?}");
}

fn create(client: &mut Client, name: &str, partitions: i32) -> (i16, i32) {
    create_at(7, client, name, partitions)
}

fn create_at(version: i16, client: &mut Client, name: &str, partitions: i32) -> (i16, i32) {
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: 1,
            ..CreatableTopic::default()
        }],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    let answer = client.call(version, &request);
    (answer.topics[0].error_code, answer.throttle_time_ms)
}

#[test]
fn a_client_beyond_its_time_is_told_and_not_listened_to_for_a_while() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    assert_eq!(client.call(2, &ApiVersionsRequest::default()).throttle_time_ms, 0);
    // A millionth of a thread: the next request is more than ten seconds allow.
    bound(&mut client, "request_percentage", 0.000_1);
    let mut waits = Vec::new();
    for _ in 0..200 {
        let wait_ms = client.call(2, &ApiVersionsRequest::default()).throttle_time_ms;
        waits.push(wait_ms);
        if wait_ms > 0 {
            break;
        }
    }
    assert!(
        waits.last().is_some_and(|wait| (1..=1_000).contains(wait)),
        "{waits:?}"
    );
    // Answered once the time is over: what came meanwhile is not lost.
    assert_eq!(client.call(2, &ApiVersionsRequest::default()).error_code, 0);
}

#[test]
fn changes_beyond_a_quota_are_refused_until_they_are_paid() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    bound(&mut client, "controller_mutation_rate", 1.0);
    assert_eq!(
        create(&mut client, "many", 50),
        (0, 0),
        "what begins within the quota is done"
    );
    let (error, wait_ms) = create(&mut client, "one", 1);
    assert_eq!(error, ErrorCode::ThrottlingQuotaExceeded.code());
    assert!(wait_ms > 0);
    let request = DeleteTopicsRequest {
        topics: vec![DeleteTopicState {
            name: Some("many".into()),
            ..DeleteTopicState::default()
        }],
        timeout_ms: 10_000,
        ..DeleteTopicsRequest::default()
    };
    let answer = client.call(6, &request);
    assert_eq!(
        answer.responses[0].error_code,
        ErrorCode::ThrottlingQuotaExceeded.code()
    );
}

#[test]
fn the_topics_of_one_request_are_refused_from_where_the_quota_is_used_up() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    bound(&mut client, "controller_mutation_rate", 0.01);
    let topic = |name: &str| CreatableTopic {
        name: name.into(),
        num_partitions: 20,
        replication_factor: 1,
        ..CreatableTopic::default()
    };
    let request = CreateTopicsRequest {
        topics: vec![topic("first"), topic("second")],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    let answer = client.call(7, &request);
    let errors: Vec<i16> = answer.topics.iter().map(|topic| topic.error_code).collect();
    assert_eq!(errors, [0, ErrorCode::ThrottlingQuotaExceeded.code()]);
    assert!(answer.throttle_time_ms > 0);
    assert_eq!(create_at(5, &mut client, "second", 1).0, 0, "it was not made");
}

#[test]
fn quotas_are_shown_by_whom_they_bound() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    bound(&mut client, "producer_byte_rate", 1024.0);
    let mut find = |kind: &str, match_type| {
        let request = DescribeClientQuotasRequest {
            components: vec![ComponentData {
                entity_type: kind.into(),
                match_type,
                r#match: None,
            }],
            strict: true,
        };
        let answer = client.call(1, &request);
        let values = answer.entries.map(|entries| {
            let values = entries.into_iter().flat_map(|entry| entry.values);
            values
                .map(|value| (value.key.to_string(), value.value))
                .collect::<Vec<_>>()
        });
        (answer.error_code, values)
    };
    assert_eq!(
        find("client-id", 1),
        (0, Some(vec![("producer_byte_rate".to_owned(), 1024.0)]))
    );
    assert_eq!(find("user", 2), (0, Some(Vec::new())));
    assert_eq!(find("client-id", 0), (ErrorCode::InvalidRequest.code(), None));
    assert_eq!(find("group", 2), (ErrorCode::UnsupportedVersion.code(), None));
}

#[test]
fn what_is_produced_without_acknowledgement_counts() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    bound(&mut client, "producer_byte_rate", 10_000.0);
    let produce = |acks, bytes| ProduceRequest {
        acks,
        transactional_id: Some("x".repeat(bytes).into()),
        ..ProduceRequest::default()
    };
    // Together a minute's worth; those that ask use less than they may.
    let mut silent: Vec<Client> = (0..20).map(|_| node.connect()).collect();
    for client in &mut silent {
        client.send(9, &produce(0, 30_000));
    }
    let is_throttled = |_| {
        std::thread::sleep(std::time::Duration::from_millis(50));
        client.call(9, &produce(1, 1)).throttle_time_ms > 0
    };
    assert!((0..600).any(is_throttled));
}

#[test]
fn a_consumer_beyond_its_bytes_is_told_to_wait() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    let waits = |client: &mut Client| client.call(12, &FetchRequest::default()).throttle_time_ms > 0;
    assert!(!waits(&mut client));
    bound(&mut client, "consumer_byte_rate", 10.0);
    assert!((0..10_000).any(|_| waits(&mut client)));
}

#[test]
fn connections_far_beyond_the_rate_of_their_address_are_closed_and_older_ones_served() {
    let node = Node::start(&[]);
    let mut older = node.connect();
    bound(&mut older, "connection_creation_rate", 1.0);
    let mut newer: Vec<Client> = (0..100).map(|_| node.connect()).collect();
    assert!(newer.iter_mut().any(|client| {
        client.send(2, &ApiVersionsRequest::default());
        client.read_frame().is_none()
    }));
    assert_eq!(older.api_versions().error_code, 0);
}

#[test]
fn a_fetch_is_cut_to_its_quota_and_new_connections_do_not_escape_it() {
    let node = Node::start(&[]);
    fill(&node, &[1]);
    let batches = || {
        fetch(&mut node.connect(), "t", 0)
            .records
            .map_or(0, |records| records.len())
            / 3_000
    };
    assert_eq!(batches(), 3);
    bound(&mut node.connect(), "consumer_byte_rate", 10.0);
    assert_eq!([batches(), batches()], [1, 0]);
}

#[test]
fn changes_that_are_refused_cost_nothing_and_deletions_count() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    assert_eq!(create(&mut client, "there", 20), (0, 0));
    bound(&mut client, "controller_mutation_rate", 0.01);
    assert_ne!(create(&mut client, "huge", 2_000_000_000).0, 0);
    let exists = ErrorCode::TopicAlreadyExists.code();
    assert_eq!(create(&mut client, "there", 20), (exists, 0));
    let more = CreatePartitionsRequest {
        topics: vec![CreatePartitionsTopic {
            name: "absent".into(),
            count: 2_000_000_000,
            assignments: None,
        }],
        ..CreatePartitionsRequest::default()
    };
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    assert_eq!(client.call(3, &more).results[0].error_code, unknown);
    let delete = DeleteTopicsRequest {
        topic_names: vec!["there".into()],
        ..DeleteTopicsRequest::default()
    };
    assert_eq!(client.call(5, &delete).responses[0].error_code, 0);
    assert!(create(&mut client, "one", 1).1 > 1_000_000);
}

#[test]
fn old_versions_beyond_their_changes_are_served_and_then_not_listened_to_on_any_broker() {
    let controller = Node::start(&[]);
    let other = controller.another_broker("2", &[]);
    bound(&mut other.connect(), "controller_mutation_rate", 0.01);
    for (node, name) in [(&controller, "a"), (&other, "b")] {
        let mut client = node.connect();
        let (error, wait_ms) = create_at(5, &mut client, name, 3);
        assert!(error == 0 && wait_ms > 100_000, "{error} {wait_ms}");
        client.send(2, &ApiVersionsRequest::default());
        client.assert_silent();
    }
}

#[test]
fn a_client_that_leaves_while_it_is_not_listened_to_keeps_no_socket() {
    let node = Node::start(&[]);
    bound(&mut node.connect(), "producer_byte_rate", 1.0);
    let request = ProduceRequest {
        acks: 1,
        transactional_id: Some("x".repeat(30_000).into()),
        ..ProduceRequest::default()
    };
    let mut socket = TcpStream::connect(node.address()).unwrap();
    socket.set_read_timeout(Some(testkit::PATIENCE)).unwrap();
    socket
        .write_all(&testkit::frame(ApiKey::Produce, 9, 1, &request))
        .unwrap();
    socket.shutdown(Shutdown::Write).unwrap();
    assert!(
        socket.read_to_end(&mut Vec::new()).unwrap() > 0,
        "it is answered first"
    );
}

#[test]
fn records_count_when_they_come_and_what_is_sent_behind_them_waits() {
    let node = Node::start(&[]);
    fill(&node, &[1]);
    bound(&mut node.connect(), "producer_byte_rate", 10.0);
    let mut batch = wire::records::BatchBuilder::new();
    batch
        .append(broker::dispatch::now_ms(), None, Some(&[7; 3000]), &[])
        .unwrap();
    let request = produce_request(batch.build().unwrap());
    let frames = (0..20).flat_map(|number| testkit::frame(ApiKey::Produce, 9, number, &request));
    let mut client = node.connect();
    client.send_bytes(&frames.collect::<Vec<u8>>());
    assert!(client.receive::<ProduceRequest>(9, 0).throttle_time_ms > 0);
    client.assert_silent();
}

#[test]
fn nobody_is_told_to_wait_on_the_listener_of_controllers() {
    let node = Node::start(&[]);
    bound(&mut node.connect(), "request_percentage", 0.000_001);
    let mut peer = Client::connect(node.address_of("CONTROLLER"));
    assert!((0..200).all(|_| peer.call(2, &ApiVersionsRequest::default()).throttle_time_ms == 0));
}
