//! A broker that sends a consumer to another one: to a replica nearby, or to the new leader.

use std::time::Duration;

use bytes::Bytes;
use gracchus_client::{Consumer, ErrorCode};
use model::Offset;
use wire::messages::fetch::{LeaderIdAndEpoch, PartitionData};
use wire::records::{BatchBuilder, ControlRecordType, EndTransactionMarker};

use crate::fake_broker::{FakeBroker, OTHER_NODE};
use crate::fetching::{config, t};

pub(crate) fn append(broker: &FakeBroker, offset: i64, value: &str) {
    let mut batch = BatchBuilder::new().with_base_offset(Offset(offset));
    batch
        .append_at(Offset(offset), 1, None, Some(value.as_bytes()), &[])
        .unwrap();
    broker
        .state()
        .log
        .entry(0)
        .or_default()
        .push((offset, batch.build().unwrap()));
}

/// The leader by all metadata, which answers so; the other broker; and a consumer in the rack `near`.
async fn sent_away(answer: PartitionData) -> (FakeBroker, FakeBroker, Consumer) {
    let (leader, other) = (FakeBroker::start(1).await, FakeBroker::start(1).await);
    append(&other, 0, "other");
    leader.state().other_broker = Some(other.address);
    leader.state().fetch_answer = Some(answer);
    let client = leader.client_with(|config| config.client_rack = Some("near".to_owned()));
    let mut consumer = Consumer::new(client, config()).unwrap();
    consumer.assign(&[t(0)]);
    (leader, other, consumer)
}

pub(crate) async fn next(consumer: &mut Consumer) -> Bytes {
    let record = tokio::time::timeout(Duration::from_secs(60), consumer.recv()).await;
    record.unwrap().unwrap().value.unwrap()
}

#[tokio::test]
async fn the_replica_that_the_leader_names_is_read_until_it_lacks_the_offset() {
    let answer = PartitionData {
        preferred_read_replica: OTHER_NODE,
        ..PartitionData::default()
    };
    let (leader, other, mut consumer) = sent_away(answer).await;
    assert_eq!(next(&mut consumer).await, "other");
    assert_eq!(leader.state().rack_of_last_fetch, "near");
    // A reset to the earliest offset would give the first of these.
    append(&leader, 0, "again");
    append(&leader, 1, "leader");
    leader.state().fetch_answer = None;
    other.state().log_start = 9;
    assert_eq!(next(&mut consumer).await, "leader");
}

#[tokio::test]
async fn the_leader_that_a_former_one_names_is_asked_before_the_metadata_knows_it() {
    let answer = PartitionData {
        error_code: ErrorCode::NotLeaderOrFollower.code(),
        current_leader: LeaderIdAndEpoch {
            leader_id: OTHER_NODE,
            leader_epoch: 1,
        },
        ..PartitionData::default()
    };
    let (_leader, _other, mut consumer) = sent_away(answer).await;
    assert_eq!(next(&mut consumer).await, "other");
}

#[tokio::test]
async fn a_position_moves_past_a_marker_at_the_end_of_the_log() {
    let broker = FakeBroker::start(1).await;
    let marker = EndTransactionMarker {
        kind: ControlRecordType::Abort,
        coordinator_epoch: 0,
    };
    let batch = BatchBuilder::end_transaction(marker, model::ProducerId(1), model::ProducerEpoch(0), 1);
    broker
        .state()
        .log
        .insert(0, vec![(0, batch.unwrap().build().unwrap())]);
    let mut consumer = Consumer::new(broker.client(), config()).unwrap();
    consumer.assign(&[t(0)]);
    let polled = tokio::time::timeout(Duration::from_secs(60), consumer.poll(Duration::MAX)).await;
    assert!(polled.unwrap().unwrap().is_empty());
    assert_eq!(consumer.position(&t(0)), Some(1));
}
