//! Consuming: alone and in a group, while sessions, offsets and memberships are lost.

use std::time::Duration;

use gracchus_client::{
    Consumer, ConsumerConfig, ConsumerEvent, OffsetReset, Producer, ProducerConfig, ProducerRecord,
};
use model::{ErrorCode, TopicPartition};
use wire::ApiKey;

use crate::fake_broker::{FakeBroker, Fault};

const LONG: Duration = Duration::from_secs(60);

/// A broker whose partitions hold `n` records in turn.
async fn broker_with(partitions: i32, records: usize) -> FakeBroker {
    let broker = FakeBroker::start(partitions).await;
    let config = ProducerConfig {
        batch_size: 300,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(broker.client(), config);
    for n in 0..records {
        let record = ProducerRecord {
            partition: Some(n as i32 % partitions),
            ..ProducerRecord::new("t", n.to_string())
        };
        producer.send(record).await.unwrap();
    }
    producer.close().await;
    broker
}

fn config(group: Option<&str>) -> ConsumerConfig {
    ConsumerConfig {
        group_id: group.map(str::to_owned),
        auto_offset_reset: OffsetReset::Earliest,
        fetch_max_wait: Duration::from_millis(10),
        heartbeat_interval: Duration::from_millis(20),
        max_poll_records: 7,
        ..ConsumerConfig::default()
    }
}

fn all(partitions: i32) -> Vec<TopicPartition> {
    (0..partitions)
        .map(|partition| TopicPartition::new("t", partition))
        .collect()
}

/// The next `count` values, by partition and offset.
async fn read(consumer: &mut Consumer, count: usize) -> Vec<String> {
    let mut records = Vec::new();
    while records.len() < count {
        let polled = consumer.poll(Duration::from_secs(5)).await.unwrap();
        records.extend(polled);
    }
    assert_eq!(records.len(), count);
    records.sort_by_key(|record| (record.offset, record.partition.partition));
    records
        .iter()
        .map(|record| String::from_utf8(record.value.as_ref().unwrap().to_vec()).unwrap())
        .collect()
}

fn numbers(range: std::ops::Range<usize>) -> Vec<String> {
    range.map(|n| n.to_string()).collect()
}

#[tokio::test]
async fn everything_is_read_once_although_sessions_and_connections_end() {
    let broker = broker_with(3, 300).await;
    let faults = [
        None,
        Some(Fault::Error(ErrorCode::FetchSessionIdNotFound)),
        Some(Fault::CloseBefore),
        Some(Fault::Error(ErrorCode::InvalidFetchSessionEpoch)),
        Some(Fault::CloseAfter),
    ];
    // Each partition has at least three batches, so the last ones come after two rounds of faults.
    broker.state().batches_per_fetch = Some(1);
    broker.fail(ApiKey::Fetch, faults.into_iter().cycle().take(10));
    let mut consumer = Consumer::new(broker.client(), config(None)).unwrap();
    consumer.assign(&all(3));
    assert_eq!(read(&mut consumer, 300).await, numbers(0..300));
    assert!(broker.state().faults[&ApiKey::Fetch].is_empty());
}

#[tokio::test]
async fn seeking_drops_what_was_fetched_ahead() {
    let broker = broker_with(1, 100).await;
    let mut consumer = Consumer::new(broker.client(), config(None)).unwrap();
    consumer.assign(&all(1));
    assert_eq!(read(&mut consumer, 7).await, numbers(0..7));
    consumer.seek(&all(1)[0], 90).unwrap();
    assert_eq!(read(&mut consumer, 7).await, numbers(90..97));
    assert_eq!(consumer.position(&all(1)[0]), Some(97));
    assert!(consumer.seek(&TopicPartition::new("t", 9), 0).is_err());
}

#[tokio::test]
async fn an_offset_that_is_gone_is_reset_as_told() {
    let broker = FakeBroker::start(1).await;
    broker.state().log_start = 50;
    let producer = Producer::new(broker.client(), ProducerConfig::default());
    producer.send(ProducerRecord::new("t", "50")).await.unwrap();
    producer.close().await;
    let mut consumer = Consumer::new(broker.client(), config(None)).unwrap();
    consumer.assign(&all(1));
    consumer.seek(&all(1)[0], 3).unwrap();
    assert_eq!(read(&mut consumer, 1).await, ["50"]);

    let none = ConsumerConfig {
        auto_offset_reset: OffsetReset::None,
        ..config(None)
    };
    let mut consumer = Consumer::new(broker.client(), none).unwrap();
    consumer.assign(&all(1));
    consumer.seek(&all(1)[0], 3).unwrap();
    let error = loop {
        if let Err(error) = consumer.poll(Duration::from_secs(5)).await {
            break error;
        }
    };
    assert!(
        error.to_string().contains("auto.offset.reset is `none`"),
        "{error}"
    );
    assert_eq!(error.code(), Some(model::ErrorCode::OffsetOutOfRange));
}

#[tokio::test]
async fn a_member_goes_on_where_the_group_was() {
    let broker = broker_with(2, 40).await;
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    let first = read(&mut consumer, 7).await;
    consumer.close().await.unwrap();
    assert_eq!(broker.state().committed.values().sum::<i64>(), 7);

    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    let mut everything = read(&mut consumer, 33).await;
    everything.extend(first);
    everything.sort_by_key(|n| n.parse::<u32>().unwrap());
    assert_eq!(everything, numbers(0..40));
}

#[tokio::test]
async fn a_member_that_leaves_follows_a_coordinator_that_has_moved() {
    let broker = broker_with(1, 1).await;
    let faults = [Fault::CloseBefore, Fault::Error(ErrorCode::NotCoordinator)];
    broker.fail(ApiKey::LeaveGroup, faults.map(Some));
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    read(&mut consumer, 1).await;
    consumer.close().await.unwrap();
    assert_eq!(broker.state().seen[&ApiKey::LeaveGroup], 3);
}

#[tokio::test]
async fn the_end_of_a_partition_is_found_that_a_broker_did_not_know_at_first() {
    let broker = broker_with(1, 4).await;
    let unknown = Fault::Error(ErrorCode::UnknownTopicOrPartition);
    broker.fail(ApiKey::Metadata, [Some(unknown)]);
    let consumer = Consumer::new(broker.client(), config(None)).unwrap();
    assert_eq!(consumer.end_offsets(&all(1)).await.unwrap()[&all(1)[0]], 4);
    broker.state().partitions = 2;
    assert_eq!(consumer.end_offsets(&all(2)).await.unwrap()[&all(2)[1]], 0);
}

#[tokio::test]
async fn a_rebalance_commits_what_was_read_before_it_joins_again() {
    let broker = broker_with(1, 40).await;
    broker.fail(
        ApiKey::Heartbeat,
        [Some(Fault::Error(ErrorCode::RebalanceInProgress))],
    );
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    assert_eq!(read(&mut consumer, 7).await, numbers(0..7));
    // The heartbeat learns of the rebalance; the next polls follow it.
    while !broker.state().seen.contains_key(&ApiKey::Heartbeat) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(read(&mut consumer, 33).await, numbers(7..40));
    // Once for the id, once to join, once to join again, sooner or later; nothing is read twice for that.
    let joins_again = async {
        while broker.state().seen[&ApiKey::JoinGroup] < 3 {
            assert!(consumer.poll(Duration::from_millis(20)).await.unwrap().is_empty());
        }
    };
    tokio::time::timeout(Duration::from_secs(10), joins_again)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_member_that_was_thrown_out_joins_anew_and_reads_from_the_last_commit() {
    let broker = broker_with(1, 20).await;
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    assert_eq!(read(&mut consumer, 7).await, numbers(0..7));
    broker.fail(
        ApiKey::Heartbeat,
        [Some(Fault::Error(ErrorCode::UnknownMemberId))],
    );
    // What was fetched ahead may still come; then nothing was committed, and the group begins again.
    let begins_again = async {
        loop {
            let records = consumer.poll(Duration::from_millis(50)).await.unwrap();
            if records.iter().any(|record| record.offset == 0) {
                return;
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(10), begins_again)
        .await
        .unwrap();
    assert!(broker.state().committed.is_empty());
}

#[tokio::test]
async fn a_member_that_is_thrown_out_over_and_over_pauses_between_its_joins() {
    let broker = broker_with(1, 1).await;
    let unknown = Some(Fault::Error(ErrorCode::UnknownMemberId));
    broker.fail(ApiKey::JoinGroup, std::iter::repeat_n(unknown, 1000));
    let client = broker.client_with(|config| {
        config.retry_backoff = Duration::from_secs(3600);
        config.retry_backoff_max = config.retry_backoff;
    });
    let mut consumer = Consumer::new(client, config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    while broker.state().seen.get(&ApiKey::JoinGroup) < Some(&2) {
        consumer.poll(Duration::from_millis(20)).await.unwrap();
    }
    // Without a pause there are hundreds by now.
    for _ in 0..10 {
        consumer.poll(Duration::from_millis(20)).await.unwrap();
    }
    assert_eq!(
        broker.state().seen[&ApiKey::JoinGroup],
        2,
        "one for the id, one with it"
    );
}

#[tokio::test]
async fn a_coordinator_that_moved_is_looked_for() {
    let broker = broker_with(1, 10).await;
    broker.fail(
        ApiKey::OffsetCommit,
        [Some(Fault::Error(ErrorCode::NotCoordinator))],
    );
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    read(&mut consumer, 7).await;
    consumer.commit().await.unwrap();
    assert_eq!(broker.state().committed[&0], 7);
    // A heartbeat may have looked for it at the same time.
    assert!(broker.state().seen[&ApiKey::FindCoordinator] >= 2);
}

#[tokio::test]
async fn a_group_that_refuses_for_good_ends_the_poll_with_its_reason() {
    let broker = broker_with(1, 1).await;
    broker.fail(
        ApiKey::JoinGroup,
        [None, Some(Fault::Error(ErrorCode::InconsistentGroupProtocol))],
    );
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    let error = loop {
        if let Err(error) = consumer.poll(Duration::from_secs(5)).await {
            break error;
        }
    };
    assert_eq!(error.code(), Some(ErrorCode::InconsistentGroupProtocol));
    let again = consumer.poll(Duration::from_secs(5)).await.unwrap_err();
    assert_eq!(again.code(), error.code(), "the reason stays");
}

#[tokio::test]
async fn a_subscription_changed_during_a_join_is_the_one_that_counts() {
    let broker = broker_with(1, 10).await;
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["other".to_owned()]).unwrap();
    while !broker.state().seen.contains_key(&ApiKey::JoinGroup) {
        assert!(consumer.poll(Duration::from_millis(1)).await.unwrap().is_empty());
    }
    consumer.subscribe(&["t".to_owned()]).unwrap();
    assert_eq!(read(&mut consumer, 10).await, numbers(0..10));
    assert_eq!(consumer.assignment(), all(1));
}

#[tokio::test]
async fn subscribing_takes_a_group() {
    let broker = FakeBroker::start(1).await;
    let mut consumer = Consumer::new(broker.client(), config(None)).unwrap();
    let error = consumer.subscribe(&["t".to_owned()]).unwrap_err();
    assert!(error.to_string().contains("set group.id"), "{error}");
}

#[tokio::test]
async fn a_commit_does_not_wait_behind_a_fetch() {
    let broker = broker_with(1, 3).await;
    let silent = std::iter::repeat_n(Some(Fault::Silence), 10);
    broker.fail(ApiKey::Fetch, [None].into_iter().chain(silent));
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    read(&mut consumer, 3).await;
    // The next fetch stays at the broker.
    assert!(consumer.poll(Duration::from_millis(20)).await.unwrap().is_empty());
    let connections = broker.state().seen[&ApiKey::ApiVersions];
    consumer.commit().await.unwrap();
    assert_eq!(broker.state().committed[&0], 3);
    assert_eq!(
        broker.state().seen[&ApiKey::ApiVersions],
        connections,
        "no connection was given up"
    );
}

#[tokio::test]
async fn a_leader_that_died_before_the_first_offset_was_known_is_replaced() {
    let broker = broker_with(1, 3).await;
    broker.state().answers_with_a_dead_broker = 1;
    broker.state().dead_broker_leads = true;
    let mut consumer = Consumer::new(broker.client(), config(None)).unwrap();
    consumer.assign(&all(1));
    let first = tokio::time::timeout(LONG, consumer.recv()).await;
    assert_eq!(first.unwrap().unwrap().offset, 0);
}

#[tokio::test]
async fn a_partition_that_comes_back_begins_behind_the_commit_that_is_under_way() {
    let broker = broker_with(1, 20).await;
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    assert_eq!(read(&mut consumer, 7).await, numbers(0..7));
    let loading = Some(Fault::Error(ErrorCode::CoordinatorLoadInProgress));
    broker.fail(ApiKey::OffsetCommit, [loading; 10]);
    consumer.assign(&all(1));
    assert_eq!(read(&mut consumer, 7).await, numbers(7..14));
}

#[tokio::test]
async fn a_coordinator_that_refuses_the_id_it_gave_is_not_asked_without_end() {
    let broker = FakeBroker::start(1).await;
    let again = Some(Fault::Error(ErrorCode::MemberIdRequired));
    broker.fail(ApiKey::JoinGroup, [again; 100]);
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    let error = consumer.next_event(LONG).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::MemberIdRequired));
    assert_eq!(broker.state().seen[&ApiKey::JoinGroup], 2);
}

#[tokio::test]
async fn a_member_that_missed_a_generation_joins_under_its_id() {
    let broker = FakeBroker::start(1).await;
    let missed = Some(Fault::Error(ErrorCode::IllegalGeneration));
    broker.fail(ApiKey::SyncGroup, [missed]);
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    let event = consumer.next_event(LONG).await.unwrap();
    assert_eq!(event, ConsumerEvent::Assigned(all(1)));
    assert_eq!(broker.state().seen[&ApiKey::JoinGroup], 3, "only one for an id");
}
