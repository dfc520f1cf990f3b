//! Transactions in both protocols against real brokers, and against one that fails on demand.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use gracchus_client::{
    Client, CommittedOffset, Consumer, ConsumerConfig, CreateMode, ErrorCode, FeatureChange, GroupMetadata,
    IsolationLevel, NewTopic, OffsetReset, Offsets, Producer, ProducerConfig, ProducerRecord, Sent,
    TopicPartition,
};
use test_cluster::TestCluster;
use tokio::time::{sleep, timeout};
use wire::ApiKey;

use crate::fake_broker::{FakeBroker, Fault};

const BOUND: Duration = Duration::from_secs(120);

/// A cluster at a `transaction.version`, with a topic `t` that has a partition for each broker and takes no large record.
async fn cluster(brokers: u8, version: i16) -> (TestCluster, Client) {
    let copies = brokers.to_string();
    let settings = [
        ("transaction.state.log.replication.factor", &*copies),
        ("offsets.topic.replication.factor", &*copies),
        ("transaction.state.log.min.isr", "1"),
    ];
    let cluster = TestCluster::start_with(brokers, &settings).unwrap();
    let client = Client::of(&cluster.bootstrap_servers()).unwrap();
    if version < 2 {
        let levels = BTreeMap::from([("transaction.version".to_owned(), version)]);
        let updated = client.update_features(&levels, FeatureChange::SafeDowngrade, CreateMode::Create);
        updated.await.unwrap().remove(0).1.unwrap();
    }
    for broker in 1..=brokers {
        let features = || client.describe_features(Some(broker.into()));
        while features().await.unwrap().finalized["transaction.version"] != version {
            sleep(Duration::from_millis(10)).await;
        }
    }
    let topic = [NewTopic {
        name: "t".to_owned(),
        partitions: Some(brokers.into()),
        replication_factor: Some(brokers.into()),
        configs: vec![("max.message.bytes".to_owned(), "20000".to_owned())],
        ..NewTopic::default()
    }];
    client.create_topics(&topic, CreateMode::Create).await.unwrap();
    (cluster, client)
}

/// Its records leave when they are flushed, and no sooner.
fn config() -> ProducerConfig {
    let config = ProducerConfig::default().transactional_id("x");
    config.linger(Duration::from_secs(100))
}

async fn producer(client: &Client, config: ProducerConfig) -> Producer {
    let producer = Producer::new(client.clone(), config);
    producer.init_transactions().await.unwrap();
    producer
}

async fn send(producer: &Producer, partition: i32, value: &str) -> Sent {
    let record = ProducerRecord {
        partition: Some(partition),
        ..ProducerRecord::new("t", value.to_owned())
    };
    producer.send(record).await.unwrap()
}

/// What a reader of committed records sees of a partition, up to `last`.
async fn committed(client: &Client, partition: i32) -> Vec<String> {
    let config = ConsumerConfig::default().isolation_level(IsolationLevel::ReadCommitted);
    let mut consumer =
        Consumer::new(client.clone(), config.auto_offset_reset(OffsetReset::Earliest)).unwrap();
    consumer.assign(&[TopicPartition::new("t", partition)]);
    let mut values: Vec<String> = Vec::new();
    let deadline = Instant::now() + BOUND / 2;
    while values.last().is_none_or(|value| value != "last") {
        assert!(Instant::now() < deadline, "no record after {values:?}");
        // A poll is empty if it only skips aborted records or a marker.
        let records = consumer.poll(BOUND / 2).await.unwrap();
        let texts = records
            .iter()
            .map(|it| String::from_utf8_lossy(it.value.as_ref().unwrap()));
        values.extend(texts.map(String::from));
    }
    values
}

pub(crate) fn offsets(offset: i64) -> Offsets {
    let committed = CommittedOffset {
        offset,
        leader_epoch: -1,
        metadata: String::new(),
    };
    Offsets::from([(TopicPartition::new("t", 0), committed)])
}

fn group(generation: i32, member: &str) -> GroupMetadata {
    GroupMetadata {
        group_id: "g".to_owned(),
        generation,
        member_id: member.to_owned(),
        group_instance_id: None,
    }
}

async fn commits_count_and_aborts_do_not(version: i16) {
    let (_cluster, client) = cluster(1, version).await;
    let producer = producer(&client, config()).await;
    let epoch = async || client.describe_transaction("x").await.unwrap().producer_epoch;
    assert!(producer.send(ProducerRecord::new("t", "outside")).await.is_err());
    producer.begin_transaction().unwrap();
    assert!(producer.begin_transaction().is_err());
    producer.commit_transaction().await.unwrap();
    for n in 0..3 {
        producer.begin_transaction().unwrap();
        send(&producer, 0, &n.to_string()).await;
        producer
            .send_offsets_to_transaction(&offsets(n), &group(-1, ""))
            .await
            .unwrap();
        producer.commit_transaction().await.unwrap();
    }
    assert_eq!(epoch().await, if version == 2 { 3 } else { 0 });
    assert_eq!(producer.written_up_to(&TopicPartition::new("t", 0)), Some(5));

    producer.begin_transaction().unwrap();
    send(&producer, 0, "written, then aborted").await;
    producer
        .send_offsets_to_transaction(&offsets(99), &group(-1, ""))
        .await
        .unwrap();
    producer.try_flush().await.unwrap();
    let unsent = send(&producer, 0, "never written").await;
    producer.abort_transaction().await.unwrap();
    assert!(unsent.answer().unwrap().is_err());

    producer.begin_transaction().unwrap();
    send(&producer, 0, "beside one that fails").await;
    send(&producer, 0, &"x".repeat(30_000)).await;
    let error = producer.commit_transaction().await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::MessageTooLarge));
    assert!(error.requires_abort() && !error.is_fenced() && !error.is_fatal());
    assert!(producer.begin_transaction().unwrap_err().requires_abort());
    producer.abort_transaction().await.unwrap();

    producer.begin_transaction().unwrap();
    let (offsets_of_stranger, stranger) = (offsets(98), group(7, "stranger"));
    let refused = producer.send_offsets_to_transaction(&offsets_of_stranger, &stranger);
    let error = refused.await.unwrap_err();
    assert!(error.is_fenced() && error.requires_abort(), "{error}");
    producer.abort_transaction().await.unwrap();

    producer.begin_transaction().unwrap();
    send(&producer, 0, "last").await;
    producer.try_flush().await.unwrap();
    producer.commit_transaction().await.unwrap();
    assert_eq!(committed(&client, 0).await, ["0", "1", "2", "last"]);
    assert_eq!(client.committed_offsets("g").await.unwrap(), offsets(2));
}

async fn a_second_producer_fences_the_first(version: i16) {
    let (_cluster, client) = cluster(1, version).await;
    let first = producer(&client, config()).await;
    first.begin_transaction().unwrap();
    send(&first, 0, "left open").await;
    first.try_flush().await.unwrap();
    let second = producer(&client, config()).await;
    send(&first, 0, "too late").await;
    let error = first.commit_transaction().await.unwrap_err();
    assert!(error.is_fenced(), "{error}");
    let error = first.abort_transaction().await.unwrap_err();
    assert!(error.is_fenced() && error.is_fatal(), "{error}");
    assert!(first.begin_transaction().unwrap_err().is_fatal());
    second.begin_transaction().unwrap();
    send(&second, 0, "last").await;
    second.commit_transaction().await.unwrap();
    assert_eq!(committed(&client, 0).await, ["last"]);
}

async fn a_transaction_outlives_its_coordinator(version: i16) {
    let (mut cluster, client) = cluster(3, version).await;
    let producer = producer(&client, config()).await;
    producer.begin_transaction().unwrap();
    for partition in 0..3 {
        send(&producer, partition, "first").await;
    }
    producer.try_flush().await.unwrap();
    let coordinator = client.describe_transaction("x").await.unwrap().coordinator;
    cluster.stop_broker(coordinator).unwrap();
    for partition in 0..3 {
        send(&producer, partition, "last").await;
    }
    producer.commit_transaction().await.unwrap();
    for partition in 0..3 {
        assert_eq!(committed(&client, partition).await, ["first", "last"]);
    }
}

macro_rules! in_both_protocols {
    ($($case:ident),*) => {
        $(mod $case {
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn in_the_old_protocol() {
                super::timeout(super::BOUND, super::$case(1)).await.unwrap();
            }

            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn in_the_new_protocol() {
                super::timeout(super::BOUND, super::$case(2)).await.unwrap();
            }
        })*
    };
}

in_both_protocols!(
    commits_count_and_aborts_do_not,
    a_second_producer_fences_the_first,
    a_transaction_outlives_its_coordinator
);

#[tokio::test]
async fn a_commit_that_was_dropped_is_taken_up_and_cannot_become_an_abort() {
    let broker = FakeBroker::start(1).await;
    let passing = [ErrorCode::ConcurrentTransactions, ErrorCode::NotCoordinator];
    broker.fail(
        ApiKey::AddPartitionsToTxn,
        passing.map(|code| Some(Fault::Error(code))),
    );
    broker.fail(ApiKey::EndTxn, [Some(Fault::CloseAfter); 1000]);
    let producer = producer(&broker.client(), config()).await;
    producer.begin_transaction().unwrap();
    send(&producer, 0, "a").await;
    let asked = async {
        while !broker.state().seen.contains_key(&ApiKey::EndTxn) {
            sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::select! {
        outcome = producer.commit_transaction() => panic!("nobody answered, yet {outcome:?}"),
        () = asked => {}
    }
    let error = producer.abort_transaction().await.unwrap_err();
    assert!(error.to_string().contains("retry commit_transaction"), "{error}");
    broker.state().faults.clear();
    producer.commit_transaction().await.unwrap();
    producer.begin_transaction().unwrap();
    assert_eq!(broker.values(0), ["a"]);
    assert_eq!(broker.state().seen[&ApiKey::AddPartitionsToTxn], 3);
}

#[tokio::test]
async fn a_partition_that_cannot_be_added_fails_the_transaction_and_not_the_next() {
    let broker = FakeBroker::start(1).await;
    let denied = Fault::Error(ErrorCode::TopicAuthorizationFailed);
    broker.fail(ApiKey::AddPartitionsToTxn, [Some(denied)]);
    // As a coordinator does that knows of no transaction.
    broker.fail(ApiKey::EndTxn, [Some(Fault::Error(ErrorCode::InvalidTxnState))]);
    let producer = producer(&broker.client(), config()).await;
    producer.begin_transaction().unwrap();
    let error = send(&producer, 0, "denied").await.await.unwrap_err();
    assert!(error.requires_abort(), "{error}");
    assert!(error.to_string().contains("Write on topic `t`"), "{error}");
    producer.abort_transaction().await.unwrap();
    assert_eq!(broker.state().seen[&ApiKey::InitProducerId], 2);
    producer.begin_transaction().unwrap();
    send(&producer, 0, "a").await;
    producer.commit_transaction().await.unwrap();
    assert_eq!(broker.values(0), ["a"]);
}

// KAFKA-17754: in the old protocol only a new epoch keeps a delayed request out of the next transaction.
#[tokio::test]
async fn a_request_without_a_response_is_fenced_before_the_next_transaction() {
    for (api, commits) in [
        (ApiKey::EndTxn, true),
        (ApiKey::EndTxn, false),
        (ApiKey::AddPartitionsToTxn, true),
    ] {
        let broker = FakeBroker::start(1).await;
        broker.fail(api, [Some(Fault::CloseBefore)]);
        let producer = producer(&broker.client(), config()).await;
        // The second transaction has all its responses, and keeps the epoch.
        for _ in 0..2 {
            producer.begin_transaction().unwrap();
            send(&producer, 0, "a").await;
            producer.try_flush().await.unwrap();
            match commits {
                true => producer.commit_transaction().await.unwrap(),
                false => producer.abort_transaction().await.unwrap(),
            }
            assert_eq!(broker.state().seen[&ApiKey::InitProducerId], 2, "{api:?}");
        }
    }
}

#[tokio::test]
async fn a_commit_succeeds_although_its_producer_is_refused_the_next_epoch() {
    let broker = FakeBroker::start(1).await;
    let producer = producer(&broker.client(), config()).await;
    broker.fail(ApiKey::EndTxn, [Some(Fault::CloseBefore)]);
    let fenced = Fault::Error(ErrorCode::ProducerFenced);
    broker.fail(ApiKey::InitProducerId, [Some(fenced)]);
    producer.begin_transaction().unwrap();
    send(&producer, 0, "a").await;
    producer.commit_transaction().await.unwrap();
    let error = producer.begin_transaction().unwrap_err();
    assert!(error.is_fenced() && error.is_fatal(), "{error}");
}
