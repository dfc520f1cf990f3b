//! What users of other clients have reported: quotas, load balancers, addresses that are gone, topics that grow.

use std::time::{Duration, Instant};

use gracchus_client::{Consumer, ErrorCode, Producer, ProducerConfig, ProducerRecord, WhenMissing};
use tokio::net::TcpListener;
use wire::ApiKey;

use crate::fake_broker::{FakeBroker, Fault, OTHER_NODE};
use crate::fetching::{config, t, until};

async fn deliver(producer: &Producer, partition: i32) {
    let record = ProducerRecord {
        partition: Some(partition),
        ..ProducerRecord::new("t", "v")
    };
    producer.send(record).await.unwrap().await.unwrap();
}

/// kafka-python#265: a producer has to look for new partitions, and no record may depend on that look.
#[tokio::test]
async fn old_metadata_is_asked_for_anew_and_will_do_without_an_answer() {
    let broker = FakeBroker::start(1).await;
    let client = broker.client_with(|config| config.metadata_max_age = Duration::ZERO);
    let producer = Producer::new(client.clone(), ProducerConfig::default());
    deliver(&producer, 0).await;
    broker.state().partitions = 2;
    deliver(&producer, 0).await;
    until(async || client.metadata().leader("t", 1).is_some()).await;
    broker.fail(ApiKey::Metadata, [Some(Fault::CloseBefore); 10_000]);
    producer.send(ProducerRecord::new("t", "v")).await.unwrap();
}

/// librdkafka#5592, sarama#2536.
#[tokio::test]
async fn no_request_leaves_while_a_quota_holds_it_back() {
    let broker = FakeBroker::start(1).await;
    broker.state().throttle_ms = 200;
    let pause = Duration::from_millis(200);
    let producer = Producer::new(broker.client(), ProducerConfig::default());
    let began = Instant::now();
    deliver(&producer, 0).await;
    deliver(&producer, 0).await;
    assert!(began.elapsed() >= pause);
    let mut consumer = Consumer::new(broker.client(), config()).unwrap();
    consumer.assign(&[t(0)]);
    let began = Instant::now();
    until(async || {
        consumer.poll(Duration::ZERO).await.unwrap();
        broker.state().seen.get(&ApiKey::Fetch) >= Some(&2)
    })
    .await;
    assert!(began.elapsed() >= pause);
}

/// librdkafka#2845 and #3109.
#[tokio::test]
async fn a_connection_that_was_idle_for_long_is_not_trusted() {
    for (limit, is_replaced) in [("20", true), ("-1", false)] {
        let broker = FakeBroker::start(1).await;
        let client = broker.client_with(|config| config.set("connections.max.idle.ms", limit).unwrap());
        client.refresh_all().await.unwrap();
        tokio::time::sleep(Duration::from_millis(20)).await;
        client.refresh_all().await.unwrap();
        assert_eq!(broker.state().seen[&ApiKey::ApiVersions] > 1, is_replaced);
    }
}

/// kafka-python#1683, confluent-kafka-python#990.
#[tokio::test]
async fn an_address_that_never_answers_does_not_use_up_every_call() {
    let broker = FakeBroker::start(1).await;
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = broker.client_with(|config| {
        config.request_timeout = Duration::from_secs(600);
        config
            .bootstrap_servers
            .insert(0, silent.local_addr().unwrap().to_string());
    });
    client.connect(Duration::from_millis(20)).await.unwrap_err();
    client.topic("t", WhenMissing::Fail).await.unwrap();
}

/// librdkafka#4976.
#[tokio::test]
async fn a_broker_that_is_behind_is_not_the_only_one_asked_for_leaders() {
    let (one, two) = (FakeBroker::start(1).await, FakeBroker::start(1).await);
    // Of two open connections the one with the lower address is asked.
    let is_first = one.address.to_string() < two.address.to_string();
    let (behind, leader) = if is_first { (one, two) } else { (two, one) };
    behind.state().other_broker = Some(leader.address);
    let refusal = Some(Fault::Error(ErrorCode::NotLeaderOrFollower));
    behind.fail(ApiKey::Produce, [refusal; 10_000]);
    leader.state().other_broker = Some(leader.address);
    leader.state().leader = Some((OTHER_NODE, 1));
    deliver(&Producer::new(behind.client(), ProducerConfig::default()), 0).await;
    assert_eq!(leader.values(0), ["v"]);
}
