//! The share consumer against real brokers: what it acquires, and from which state.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gracchus_client::{
    AcquireMode, Client, CreateMode, ErrorCode, NewTopic, Producer, ProducerConfig, ProducerRecord,
    ShareConsumer, ShareConsumerConfig, TopicPartition,
};
use test_cluster::TestCluster;
use tokio::time::{sleep, timeout};

const BOUND: Duration = Duration::from_secs(60);
const MOMENT: Duration = Duration::from_millis(10);

/// Each broker leads one partition of `t` with two records, which group `g` is about to read.
async fn cluster(brokers: u8) -> (TestCluster, Client) {
    let settings = [
        ("offsets.topic.num.partitions", "1"),
        ("share.coordinator.state.topic.num.partitions", "1"),
        ("group.share.min.heartbeat.interval.ms", "20"),
        ("group.share.heartbeat.interval.ms", "20"),
        ("group.share.assignment.interval.ms", "0"),
    ];
    let cluster = TestCluster::start_with(brokers, &settings).unwrap();
    let client = Client::of(&cluster.bootstrap_servers()).unwrap();
    let partitions = 0..i32::from(brokers);
    let topic = [NewTopic {
        name: "t".to_owned(),
        assignments: partitions.clone().map(|it| (it, vec![it + 1])).collect(),
        ..NewTopic::default()
    }];
    client.create_topics(&topic, CreateMode::Create).await.unwrap();
    let producer = Producer::new(client.clone(), ProducerConfig::default());
    for partition in partitions.flat_map(|it| [it, it]) {
        let record = ProducerRecord {
            partition: Some(partition),
            ..ProducerRecord::new("t", "job")
        };
        producer.send(record).await.unwrap().await.unwrap();
    }
    reset_when_empty(&client, brokers).await;
    (cluster, client)
}

/// Moves the group to offset 0 as soon as it has no members.
async fn reset_when_empty(client: &Client, partitions: u8) {
    let start = |partition| (TopicPartition::new("t", partition), 0);
    let offsets: BTreeMap<_, _> = (0..i32::from(partitions)).map(start).collect();
    loop {
        match client.alter_share_offsets("g", &offsets).await {
            Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => sleep(MOMENT).await,
            outcomes => return outcomes.unwrap().into_values().for_each(Result::unwrap),
        }
    }
}

fn consumer(client: &Client, config: ShareConsumerConfig) -> ShareConsumer {
    let config = config.group_id("g").fetch_max_wait(MOMENT);
    let mut consumer = ShareConsumer::new(client.clone(), config).unwrap();
    consumer.subscribe(&["t".to_owned()]);
    consumer
}

// KAFKA-19767. A record that is acquired and released unseen is archived after `share.delivery.count.limit` such runs.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_limit_holds_across_brokers_and_uses_up_no_delivery_of_other_records() {
    let (_cluster, client) = cluster(2).await;
    for _ in 0..4 {
        let config = ShareConsumerConfig::default().acquire_mode(AcquireMode::RecordLimit);
        let mut consumer = consumer(&client, config.max_poll_records(1_usize));
        let records = consumer.poll(BOUND).await.unwrap();
        let deliveries: Vec<i16> = records.iter().map(|it| it.delivery_count).collect();
        assert_eq!(deliveries, [1]);
        consumer.commit().await.unwrap();
        consumer.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_rejoins_sees_the_offsets_that_were_reset_while_its_group_was_empty() {
    let (_cluster, client) = cluster(1).await;
    let config = ShareConsumerConfig::default().max_poll_interval(MOMENT * 20);
    let mut consumer = consumer(&client, config);
    let mut read_all = async || {
        let mut offsets = BTreeSet::new();
        while offsets.len() < 2 {
            let records = consumer.poll(BOUND).await.unwrap();
            offsets.extend(records.iter().map(|it| it.record.offset));
            consumer.commit().await.unwrap();
        }
    };
    let scenario = async {
        read_all().await;
        // The member leaves because it does not poll; its session stays open.
        reset_when_empty(&client, 1).await;
        read_all().await;
    };
    timeout(BOUND, scenario).await.unwrap();
}
