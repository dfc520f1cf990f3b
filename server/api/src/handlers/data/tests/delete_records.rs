//! DeleteRecords.

use wire::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteRecordsTopic,
};

use super::*;
use crate::dispatch::Rights;

fn delete(fixture: &Fixture, topic: &str, partition_index: i32, offset: i64) -> DeleteRecordsPartitionResult {
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: topic.into(),
            partitions: vec![DeleteRecordsPartition {
                partition_index,
                offset,
            }],
        }],
        timeout_ms: 10_000,
    };
    let mut response = answer(delete_records(
        fixture.replicas(),
        &fixture.image,
        &Rights::all(),
        &request,
    ));
    assert_eq!((response.topics.len(), &*response.topics[0].name), (1, topic));
    response.topics.remove(0).partitions.remove(0)
}

/// The error's code and the low watermark.
fn outcome(result: &DeleteRecordsPartitionResult) -> (ErrorCode, i64) {
    let code = ErrorCode::from_code(result.error_code).unwrap();
    (code, result.low_watermark)
}

fn start_of(fixture: &Fixture) -> i64 {
    find(fixture, 11, -2).offset
}

#[test]
fn records_below_an_offset_are_gone_for_good() {
    let mut fixture = orders(&[]);
    for _ in 0..3 {
        send(&fixture, batch(2));
    }
    assert_eq!(outcome(&delete(&fixture, "orders", 0, 3)), (ErrorCode::None, 3));
    assert_eq!(start_of(&fixture), 3);
    let below = first(ask(&fixture, &fetch_request("orders", 2)));
    assert_eq!(below.error_code, ErrorCode::OffsetOutOfRange.code());
    fixture.kill();
    fixture.open().unwrap();
    assert_eq!(start_of(&fixture), 3, "it was on the disk before the answer");
    assert_eq!(
        outcome(&delete(&fixture, "orders", 0, 1)),
        (ErrorCode::None, 3),
        "they are gone already"
    );
    assert_eq!(outcome(&delete(&fixture, "orders", 0, -1)), (ErrorCode::None, 6));
    assert_eq!((start_of(&fixture), end_of(&fixture)), (6, 6));
    assert_eq!(send(&fixture, batch(1)).base_offset, 6);
}

#[test]
fn a_topic_without_a_cleanup_policy_is_shortened_on_request() {
    let fixture = orders(&[("cleanup.policy", "")]);
    send(&fixture, batch(3));
    assert_eq!(outcome(&delete(&fixture, "orders", 0, 2)), (ErrorCode::None, 2));
    assert_eq!(start_of(&fixture), 2);
}

#[test]
fn what_is_refused_says_why_and_deletes_nothing() {
    let mut fixture = orders(&[]);
    fixture.topic("states", 1, &[("cleanup.policy", "compact")]);
    fixture.topic("both", 1, &[("cleanup.policy", "compact,delete")]);
    fixture.topic("__consumer_offsets", 1, &[("cleanup.policy", "compact")]);
    send(&fixture, batch(2));
    for (topic, partition, offset, code) in [
        ("orders", 0, 3, ErrorCode::OffsetOutOfRange),
        ("orders", 0, -2, ErrorCode::OffsetOutOfRange),
        ("orders", 0, i64::MAX, ErrorCode::OffsetOutOfRange),
        ("orders", 1, 0, ErrorCode::UnknownTopicOrPartition),
        ("orders", -1, 0, ErrorCode::UnknownTopicOrPartition),
        ("others", 0, 0, ErrorCode::UnknownTopicOrPartition),
        ("states", 0, 0, ErrorCode::PolicyViolation),
        ("__consumer_offsets", 0, 0, ErrorCode::InvalidTopicException),
    ] {
        let result = delete(&fixture, topic, partition, offset);
        assert_eq!(outcome(&result), (code, -1), "{topic}-{partition} up to {offset}");
    }
    assert_eq!(outcome(&delete(&fixture, "both", 0, 0)), (ErrorCode::None, 0));
    assert_eq!(start_of(&fixture), 0);
}

#[test]
fn a_request_for_several_partitions_answers_each_in_its_place() {
    let mut fixture = orders(&[]);
    fixture.topic("payments", 2, &[]);
    send(&fixture, batch(2));
    let topic = |name: &str, partitions: &[(i32, i64)]| DeleteRecordsTopic {
        name: name.into(),
        partitions: partitions
            .iter()
            .map(|(partition_index, offset)| DeleteRecordsPartition {
                partition_index: *partition_index,
                offset: *offset,
            })
            .collect(),
    };
    let request = DeleteRecordsRequest {
        topics: vec![
            topic("payments", &[(1, 0), (5, 0), (0, -1)]),
            topic("none", &[]),
            topic("orders", &[(0, 1)]),
        ],
        ..DeleteRecordsRequest::default()
    };
    let response = answer(delete_records(
        fixture.replicas(),
        &fixture.image,
        &Rights::all(),
        &request,
    ));
    let told: Vec<_> = response
        .topics
        .iter()
        .map(|topic| {
            let results = topic.partitions.iter();
            let results = results.map(|it| (it.partition_index, it.error_code, it.low_watermark));
            (&*topic.name, results.collect::<Vec<_>>())
        })
        .collect();
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    assert_eq!(
        told,
        [
            ("payments", vec![(1, 0, 0), (5, unknown, -1), (0, 0, 0)]),
            ("none", vec![]),
            ("orders", vec![(0, 0, 1)]),
        ]
    );
}

#[test]
fn of_a_partition_that_is_named_again_the_last_offset_counts() {
    let fixture = orders(&[]);
    send(&fixture, batch(3));
    let upto = |offset| DeleteRecordsPartition {
        partition_index: 0,
        offset,
    };
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: "orders".into(),
            partitions: [3, 1, 2].map(upto).into(),
        }],
        timeout_ms: 10_000,
    };
    let response = answer(delete_records(
        fixture.replicas(),
        &fixture.image,
        &Rights::all(),
        &request,
    ));
    let told: Vec<_> = response.topics[0].partitions.iter().map(outcome).collect();
    assert_eq!(told, [(ErrorCode::None, 2)]);
}

#[test]
fn deleting_one_old_record_does_not_call_for_the_retention_of_the_others() {
    let fixture = orders(&[]);
    let mut old = BatchBuilder::new();
    for _ in 0..3 {
        old.append(1_337, None, Some(b"old"), &[]).unwrap();
    }
    send(&fixture, old.build().unwrap());
    assert_eq!(outcome(&delete(&fixture, "orders", 0, 1)), (ErrorCode::None, 1));
    assert_eq!(start_of(&fixture), 1);
}

/// Acknowledges three records of `orders` that stay uncommitted until the partition is synced.
fn write_uncommitted(fixture: &Fixture) -> Arc<broker_replicas::HostedPartition> {
    let partition = fixture.replicas().partition("orders", 0).unwrap();
    partition.never_sync();
    let written = request("orders", 0, Some(batch(3)), 1);
    only(answer(produce(fixture.replicas(), 9, written)));
    partition
}

fn begin_deleting_two(fixture: &Fixture, timeout_ms: i32) -> Reply<DeleteRecordsResponse> {
    let topics = vec![DeleteRecordsTopic {
        name: "orders".into(),
        partitions: vec![DeleteRecordsPartition {
            partition_index: 0,
            offset: 2,
        }],
    }];
    let request = DeleteRecordsRequest { topics, timeout_ms };
    delete_records(fixture.replicas(), &fixture.image, &Rights::all(), &request)
}

fn finish(reply: Reply<DeleteRecordsResponse>) -> (ErrorCode, i64) {
    outcome(&answer(reply).topics[0].partitions[0])
}

#[test]
fn records_that_are_acknowledged_and_not_yet_committed_are_waited_for() {
    let fixture = orders(&[]);
    let partition = write_uncommitted(&fixture);
    assert_eq!(
        finish(begin_deleting_two(&fixture, 1)),
        (ErrorCode::OffsetOutOfRange, -1)
    );
    let waiting = begin_deleting_two(&fixture, 60_000);
    broker_replicas::sync_now(&[partition]);
    assert_eq!(finish(waiting), (ErrorCode::None, 2));
}

#[test]
fn a_waiting_request_deletes_nothing_from_a_recreated_topic() {
    let mut fixture = Fixture::new();
    let id = fixture.topic("orders", 1, &[]);
    write_uncommitted(&fixture);
    let waiting = begin_deleting_two(&fixture, 60_000);
    fixture.delete_topic(id);
    fixture.topic("orders", 1, &[]);
    send(&fixture, batch(3));
    assert_eq!(finish(waiting), (ErrorCode::NotLeaderOrFollower, -1));
    assert_eq!(start_of(&fixture), 0);
}
