//! Partitions that change between the verification of a transaction and the append.

use super::*;
use crate::handlers::data::produce::produce_verified;

const RETRY: ErrorCode = ErrorCode::NotLeaderOrFollower;

/// The result, for each topic, of one transactional record.
fn write(
    fixture: &mut Fixture,
    topics: &[&str],
    base_sequence: i32,
    meanwhile: impl FnOnce(&mut Fixture),
) -> Vec<ErrorCode> {
    let topics = Vec::from_iter(topics.iter().map(|topic| (*topic, 9)));
    write_as(fixture, &topics, base_sequence, meanwhile)
}

/// The same with a producer id for each topic.
fn write_as(
    fixture: &mut Fixture,
    topics: &[(&str, i64)],
    base_sequence: i32,
    meanwhile: impl FnOnce(&mut Fixture),
) -> Vec<ErrorCode> {
    let data = topics.iter().flat_map(|(topic, id)| {
        let producer = Producer {
            id: ProducerId(*id),
            epoch: ProducerEpoch(0),
            base_sequence,
        };
        let records = build(BatchBuilder::new().with_producer(producer).transactional(), 1);
        request(topic, 0, Some(records), -1).topic_data
    });
    let request = ProduceRequest {
        transactional_id: Some("id".into()),
        topic_data: data.collect(),
        ..request("", 0, None, -1)
    };
    let guide = to(fixture.replicas(), 9);
    let response = answer(produce_verified(guide, request, || meanwhile(fixture)));
    response
        .responses
        .iter()
        .map(|it| code(&it.partition_responses[0]))
        .collect()
}

fn create_new(fixture: &mut Fixture) {
    fixture.topic("new", 1, &[]);
}

#[test]
fn a_partition_that_appears_after_verification_is_retried_in_order() {
    let fixture = &mut Fixture::new();
    assert_eq!(write(fixture, &["new"], 0, create_new), [RETRY]);
    assert_eq!(
        write(fixture, &["new"], 1, |_| ()),
        [ErrorCode::NotEnoughReplicas]
    );
    for sequence in [0, 1] {
        assert_eq!(write(fixture, &["new"], sequence, |_| ()), [ErrorCode::None]);
    }
}

#[test]
fn a_partition_that_appears_while_another_is_verified_does_not_affect_the_others() {
    let codes = write(&mut orders(&[]), &["new", "orders", "unknown"], 0, create_new);
    assert_eq!(
        codes,
        [RETRY, ErrorCode::None, ErrorCode::UnknownTopicOrPartition]
    );
}

#[test]
fn a_verification_does_not_count_for_a_recreated_partition() {
    let fixture = &mut Fixture::new();
    let id = fixture.topic("new", 1, &[]);
    let recreate = |fixture: &mut Fixture| {
        fixture.delete_topic(id);
        create_new(fixture);
    };
    assert_eq!(write(fixture, &["new"], 0, recreate), [RETRY]);
}

#[test]
fn a_transaction_that_was_open_on_a_recreated_partition_is_verified_again() {
    let fixture = &mut Fixture::new();
    let id = fixture.topic("new", 1, &[]);
    assert_eq!(write(fixture, &["new"], 0, |_| ()), [ErrorCode::None]);
    let recreate = |fixture: &mut Fixture| {
        fixture.delete_topic(id);
        create_new(fixture);
    };
    assert_eq!(write(fixture, &["new"], 1, recreate), [RETRY]);
    assert_eq!(write(fixture, &["new"], 1, |_| ()), [ErrorCode::None]);
}

#[test]
fn a_second_producer_in_a_request_is_refused_for_good() {
    let fixture = &mut orders(&[]);
    create_new(fixture);
    let codes = write_as(fixture, &[("orders", 9), ("new", 10)], 0, |_| ());
    assert_eq!(codes, [ErrorCode::None, ErrorCode::InvalidTxnState]);
}
