//! Topics that are copies of others.

use model::Offset;

use super::*;

const SOURCE: (&str, &str) = ("mirror.source", "elsewhere/orders");

fn at(offset: i64, count: usize) -> Option<Bytes> {
    Some(build(BatchBuilder::new().with_base_offset(Offset(offset)), count))
}

fn copies(topic: &str, after: i64, records: Option<Bytes>) -> ProduceRequest {
    let mut request = request(topic, 0, records, -1);
    request.topic_data[0].partition_data[0].mirrored_after = after;
    request
}

fn outcome(fixture: &Fixture, request: ProduceRequest) -> (ErrorCode, i64) {
    let response = only(answer(produce(fixture.replicas(), 9, request)));
    (code(&response), response.base_offset)
}

#[test]
fn a_copy_is_taken_once_and_who_is_wrong_is_told_where_the_log_ends() {
    let mut fixture = orders(&[SOURCE]);
    let far = 1 << 40;
    let elsewhere = ErrorCode::OutOfOrderSequenceNumber;
    for (after, records, expected) in [
        (0, None, (ErrorCode::None, 0)),
        (0, at(5, 2), (ErrorCode::None, 5)),
        (0, at(5, 2), (elsewhere, 7)),
        (9, None, (elsewhere, 7)),
        (7, at(6, 1), (ErrorCode::InvalidRecord, -1)),
        (7, at(far, 1), (ErrorCode::None, far)),
        (far + 1, Some(Bytes::new()), (ErrorCode::None, far + 1)),
    ] {
        assert_eq!(outcome(&fixture, copies("orders", after, records)), expected);
    }
    fixture.kill();
    fixture.open().unwrap();
    assert_eq!(end_of(&fixture), far + 1);
}

#[test]
fn a_probe_waits_until_the_log_is_committed() {
    let fixture = orders(&[SOURCE]);
    fixture.replicas().partition("orders", 0).unwrap().never_sync();
    for (after, records) in [(0, at(5, 1)), (6, None)] {
        let mut request = copies("orders", after, records);
        request.timeout_ms = 1;
        assert_eq!(outcome(&fixture, request).0, ErrorCode::RequestTimedOut);
    }
}

#[test]
fn a_topic_takes_either_copies_or_the_records_of_producers() {
    let mut fixture = orders(&[SOURCE]);
    let refused = send(&fixture, batch(1));
    assert_eq!(code(&refused), ErrorCode::PolicyViolation);
    assert!(refused.error_message.unwrap().contains("promote"));
    let hasty = ProduceRequest {
        acks: 1,
        ..copies("orders", 0, at(0, 1))
    };
    assert_eq!(outcome(&fixture, hasty).0, ErrorCode::InvalidRequiredAcks);
    assert_eq!(
        outcome(&fixture, copies("orders", -2, at(0, 1))).0,
        ErrorCode::InvalidRequest
    );
    fixture.topic("__consumer_offsets", 1, &[SOURCE]);
    let internal = copies("__consumer_offsets", 0, at(0, 1));
    assert_eq!(outcome(&fixture, internal).0, ErrorCode::InvalidTopicException);
    assert_eq!(
        outcome(&fixture, copies("orders", 0, at(8, 1))).0,
        ErrorCode::None
    );

    fixture.set("orders", SOURCE.0, "");
    assert_eq!(
        outcome(&fixture, copies("orders", 9, at(9, 1))).0,
        ErrorCode::PolicyViolation
    );
    assert_eq!(send(&fixture, batch(1)).base_offset, 9);
}
