//! Partitions that others lead: their clients are told who does (KIP-951).

use metadata::MetadataRecord;
use wire::internal::metadata_log::{BrokerEndpoint, PartitionRecord, RegisterBrokerRecord, TopicRecord};
use wire::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};

use super::super::offset_for_leader_epoch::{offset_for_leader_epoch, when_known};
use super::*;

const ELSEWHERE: Uuid = Uuid([9; 16]);

/// A broker with the topic `orders`, in a cluster with another one that has the topic `elsewhere`.
fn two_brokers() -> (Fixture, Uuid) {
    let mut fixture = Fixture::new();
    let orders = fixture.topic("orders", 1, &[]);
    let endpoint = BrokerEndpoint {
        name: "PLAINTEXT".into(),
        host: "other.example".into(),
        port: 9093,
        security_protocol: 0,
    };
    fixture.apply([
        MetadataRecord::RegisterBroker(RegisterBrokerRecord {
            broker_id: 2,
            broker_epoch: 50,
            end_points: vec![endpoint],
            rack: Some("b".into()),
            fenced: false,
            ..RegisterBrokerRecord::default()
        }),
        MetadataRecord::Topic(TopicRecord {
            name: "elsewhere".into(),
            topic_id: ELSEWHERE,
        }),
        MetadataRecord::Partition(PartitionRecord {
            partition_id: 0,
            topic_id: ELSEWHERE,
            replicas: vec![2],
            isr: vec![2],
            leader: 2,
            leader_epoch: 4,
            partition_epoch: 4,
            directories: vec![Uuid([2; 16])],
            ..PartitionRecord::default()
        }),
    ]);
    (fixture, orders)
}

/// What a produce and a fetch are told: the error, the leader with its epoch, and where that one is.
type Told = (i16, i32, i32, Vec<(i32, String, i32, Option<String>)>);

fn produced(fixture: &Fixture, image: &Image, version: i16, topic: &str, id: Uuid) -> Told {
    let mut request = request(topic, 0, Some(batch(1)), -1);
    request.topic_data[0].topic_id = id;
    let guide = Guide::for_test(fixture.replicas(), image, version);
    let response = answer(super::super::produce::produce(guide, request));
    let endpoints = response.node_endpoints.iter().map(|it| {
        let rack = it.rack.as_ref().map(|rack| rack.to_string());
        (it.node_id, it.host.to_string(), it.port, rack)
    });
    let endpoints = endpoints.collect();
    let partition = only(response);
    let leader = partition.current_leader;
    (
        partition.error_code,
        leader.leader_id,
        leader.leader_epoch,
        endpoints,
    )
}

fn fetched(fixture: &Fixture, image: &Image, version: i16, topic: &str, id: Uuid) -> Told {
    let mut request = fetch_request(topic, 0);
    request.topics[0].topic_id = id;
    // It knew this broker as the leader.
    request.topics[0].partitions[0].current_leader_epoch = 0;
    let guide = Guide::for_test(fixture.replicas(), image, version);
    let response = answer(super::super::fetch::fetch(guide, &request, None));
    let endpoints = response.node_endpoints.iter().map(|it| {
        let rack = it.rack.as_ref().map(|rack| rack.to_string());
        (it.node_id, it.host.to_string(), it.port, rack)
    });
    let endpoints = endpoints.collect();
    let partition = first(response);
    let leader = partition.current_leader;
    (
        partition.error_code,
        leader.leader_id,
        leader.leader_epoch,
        endpoints,
    )
}

const NOT_LEADER: i16 = ErrorCode::NotLeaderOrFollower as i16;

#[test]
fn who_asks_a_follower_is_told_who_leads_and_where_before_the_metadata_says_so() {
    let (mut fixture, orders) = two_brokers();
    let before = fixture.image.clone();
    fixture.lead(orders, 0, 2);
    let place = vec![(2, "other.example".to_owned(), 9093, Some("b".to_owned()))];
    let told = (NOT_LEADER, 2, 1, place);
    let not_told = (NOT_LEADER, -1, -1, Vec::new());
    assert_eq!(produced(&fixture, &before, 13, "orders", orders), told);
    assert_eq!(produced(&fixture, &before, 10, "orders", orders), told);
    assert_eq!(produced(&fixture, &before, 9, "orders", orders), not_told);
    assert_eq!(fetched(&fixture, &before, 16, "orders", orders), told);
    assert_eq!(fetched(&fixture, &before, 15, "orders", orders), not_told);
}

#[test]
fn a_partition_that_only_others_have_is_led_elsewhere_and_not_unknown() {
    let (fixture, _) = two_brokers();
    let image = &fixture.image;
    let place = vec![(2, "other.example".to_owned(), 9093, Some("b".to_owned()))];
    let told = (NOT_LEADER, 2, 4, place);
    assert_eq!(produced(&fixture, image, 12, "elsewhere", ELSEWHERE), told);
    assert_eq!(produced(&fixture, image, 13, "elsewhere", ELSEWHERE), told);
    assert_eq!(fetched(&fixture, image, 18, "elsewhere", ELSEWHERE), told);
    let nowhere = produced(&fixture, image, 12, "nowhere", ELSEWHERE);
    assert_eq!(nowhere.0, ErrorCode::UnknownTopicOrPartition as i16);

    let guide = || Guide::for_test(fixture.replicas(), image, 4);
    let asked = |partition_index| ListOffsetsPartition {
        partition_index,
        timestamp: -1,
        ..ListOffsetsPartition::default()
    };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: "elsewhere".into(),
            partitions: vec![asked(0), asked(1)],
        }],
        ..ListOffsetsRequest::default()
    };
    let found = answer(list_offsets(guide(), request)).topics.remove(0).partitions;
    let unknown = ErrorCode::UnknownTopicOrPartition as i16;
    assert_eq!([found[0].error_code, found[1].error_code], [NOT_LEADER, unknown]);

    let request = OffsetForLeaderEpochRequest {
        topics: vec![OffsetForLeaderTopic {
            topic: "elsewhere".into(),
            partitions: vec![OffsetForLeaderPartition::default()],
        }],
        ..OffsetForLeaderEpochRequest::default()
    };
    let mut answer = offset_for_leader_epoch(&guide(), &request);
    assert_eq!(
        answer.topics.remove(0).partitions.remove(0).error_code,
        NOT_LEADER
    );
}

#[test]
fn who_has_heard_of_a_newer_leader_waits_until_this_broker_has_too() {
    let (mut fixture, orders) = two_brokers();
    let before = fixture.image.clone();
    fixture.lead(orders, 0, 1);
    let ask = |image: &Image| {
        let partition = OffsetForLeaderPartition {
            current_leader_epoch: 1,
            leader_epoch: 0,
            ..OffsetForLeaderPartition::default()
        };
        let topics = vec![OffsetForLeaderTopic {
            topic: "orders".into(),
            partitions: vec![partition],
        }];
        let request = OffsetForLeaderEpochRequest {
            topics,
            ..OffsetForLeaderEpochRequest::default()
        };
        when_known(Guide::for_test(fixture.replicas(), image, 4), request)
    };
    assert!(matches!(ask(&before), Reply::Later { .. }));
    assert!(matches!(ask(&fixture.image), Reply::Now(_)));
}

#[test]
fn what_comes_while_others_take_over_is_not_written_and_its_client_is_told_who_leads() {
    let (mut fixture, orders) = two_brokers();
    let held = fixture.replicas().hold_writes();
    let ask = |fixture: &Fixture, acks| {
        let guide = Guide::for_test(fixture.replicas(), &fixture.image, 12);
        ask_again(super::super::produce::produce(
            guide,
            request("orders", 0, Some(batch(1)), acks),
        ))
    };
    let [all, none] = [-1, 0].map(|acks| ask(&fixture, acks));
    assert!(matches!(all, Reply::Later { .. }) && matches!(none, Reply::Later { .. }));
    fixture.lead(orders, 0, 2);
    drop(held);
    let partition = only(answer(all));
    assert_eq!(
        (partition.error_code, partition.current_leader.leader_id),
        (NOT_LEADER, 2)
    );
    assert!(matches!(ask_again(none), Reply::Close(_)));
    assert_eq!(end_of(&fixture), 0);
    // It leads again: nothing is held back any more.
    fixture.lead(orders, 0, 1);
    assert_eq!(only(answer(ask(&fixture, -1))).error_code, 0);
}

#[test]
fn others_take_over_once_they_have_what_was_written() {
    let fixture = orders(&[]);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    let partition = fixture.replicas().partition("orders", 0).unwrap();
    partition.never_sync();
    let written = || {
        let moment = std::time::Duration::from_millis(10);
        let waits = fixture.replicas().written_everywhere();
        runtime.block_on(async { tokio::time::timeout(moment, waits).await.is_ok() })
    };
    assert!(written());
    only(answer(produce(
        fixture.replicas(),
        9,
        request("orders", 0, Some(batch(1)), 1),
    )));
    assert!(!written(), "nobody has it durably, this broker neither");
    broker_replicas::sync_now(&[partition]);
    assert!(written());
}
