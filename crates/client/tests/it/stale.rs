//! A consumer meets what is out of date: a deposed leader, offsets of a deleted topic, an earlier assignment.

use std::time::Duration;

use bytes::Bytes;
use gracchus_client::{
    Client, CommittedOffset, Consumer, ErrorCode, Offsets, ShareConsumer, ShareConsumerConfig,
};
use test_cluster::TestCluster;
use wire::ApiKey;
use wire::messages::fetch::PartitionData;

use crate::fake_broker::{FakeBroker, NODE, OTHER_NODE};
use crate::fetching::{client, config, create, one_broker, t, until, write};
use crate::redirected::{append, next};

const MOMENT: Duration = Duration::from_millis(5);

/// A leader in epoch 0 that lacks offset 1, and a consumer whose group has committed that offset in epoch 1.
async fn ahead_of_the_leader() -> (FakeBroker, Consumer) {
    let old = FakeBroker::start(1).await;
    old.state().committed.insert(0, 1);
    old.state().committed_epoch = Some(1);
    old.state().fetch_answer = Some(PartitionData {
        error_code: ErrorCode::OffsetOutOfRange.code(),
        ..PartitionData::default()
    });
    let config = config().group_id("g").enable_auto_commit(false);
    let mut consumer = Consumer::new(old.client(), config).unwrap();
    consumer.assign(&[t(0)]);
    (old, consumer)
}

/// A broker that leads in epoch 1 with two records, and that `old` lists.
async fn successor_of(old: &FakeBroker) -> FakeBroker {
    let new = FakeBroker::start(1).await;
    append(&new, 0, "read");
    append(&new, 1, "unread");
    new.state().leader = Some((OTHER_NODE, 1));
    new.state().other_broker = Some(new.address);
    old.state().other_broker = Some(new.address);
    new
}

async fn poll_until(consumer: &mut Consumer, holds: impl Fn(&Consumer) -> bool) {
    until(async || {
        assert_eq!(consumer.poll(MOMENT).await.unwrap(), []);
        holds(consumer)
    })
    .await;
}

#[tokio::test]
async fn a_deposed_leader_does_not_reset_a_position_of_a_later_epoch() {
    let (old, mut consumer) = ahead_of_the_leader().await;
    poll_until(&mut consumer, |_| old.state().seen.get(&ApiKey::Fetch) > Some(&2)).await;
    assert_eq!(consumer.position(&t(0)), Some(1));
    let _new = successor_of(&old).await;
    assert_eq!(next(&mut consumer).await, "unread");
}

#[tokio::test]
async fn a_deposed_leader_that_has_no_new_records_is_not_waited_for() {
    let (old, mut consumer) = ahead_of_the_leader().await;
    old.state().fetch_answer = None;
    let _new = successor_of(&old).await;
    assert_eq!(next(&mut consumer).await, "unread");
}

#[tokio::test]
async fn an_epoch_that_no_broker_knows_delays_a_reset_only_for_a_while() {
    let (old, mut consumer) = ahead_of_the_leader().await;
    poll_until(&mut consumer, |_| old.state().seen.contains_key(&ApiKey::Fetch)).await;
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(60)).await;
    tokio::time::resume();
    poll_until(&mut consumer, |it| it.position(&t(0)) == Some(0)).await;
}

/// A share consumer of `t` whose requests do not time out.
fn share_consumer(broker: &FakeBroker) -> ShareConsumer {
    let client = broker.client_with(|it| it.request_timeout = Duration::from_secs(3600));
    let mut consumer = ShareConsumer::new(client, ShareConsumerConfig::default().group_id("g")).unwrap();
    consumer.subscribe(&["t".to_owned()]);
    consumer
}

#[tokio::test]
async fn a_share_consumer_leaves_a_silent_broker_that_still_claims_to_lead() {
    let old = FakeBroker::start(1).await;
    let mut consumer = share_consumer(&old);
    let mut fetches_from = async |broker: &FakeBroker| {
        assert_eq!(consumer.poll(MOMENT).await.unwrap(), []);
        broker.state().seen.contains_key(&ApiKey::ShareFetch)
    };
    until(async || fetches_from(&old).await).await;
    let new = successor_of(&old).await;
    until(async || fetches_from(&new).await).await;
}

#[tokio::test]
async fn a_share_consumer_leaves_a_silent_broker_while_another_one_responds() {
    let broker = FakeBroker::start(2).await;
    broker.state().other_broker = Some(broker.address);
    broker.state().leaders.insert(0, (OTHER_NODE, 0));
    let mut consumer = share_consumer(&broker);
    let mut sessions_of_partition_0 = async || {
        assert_eq!(consumer.poll(MOMENT).await.unwrap(), []);
        broker.state().share_sessions.get(&0).copied()
    };
    until(async || sessions_of_partition_0().await == Some(1)).await;
    broker.state().leaders.insert(0, (NODE, 1));
    until(async || sessions_of_partition_0().await == Some(2)).await;
}

fn at(offset: i64) -> Offsets {
    let committed = CommittedOffset {
        offset,
        leader_epoch: -1,
        metadata: String::new(),
    };
    Offsets::from([(t(0), committed)])
}

/// `t` with three records, and a consumer of it that shares the client.
async fn with_three_records() -> (TestCluster, Client, Consumer) {
    let cluster = one_broker();
    let client = client(&cluster.bootstrap_servers());
    create(&client, &[&[1]]).await;
    write(&client, 0, 0..3).await;
    let config = config().group_id("g").enable_auto_commit(false);
    let mut consumer = Consumer::new(client.clone(), config).unwrap();
    consumer.assign(&[t(0)]);
    (cluster, client, consumer)
}

async fn recreate(client: &Client) {
    client.delete_topics(&["t".to_owned()]).await.unwrap();
    create(client, &[&[1]]).await;
}

#[tokio::test]
async fn offsets_of_a_deleted_topic_are_not_committed_for_its_successor() {
    let (_cluster, client, mut consumer) = with_three_records().await;
    for value in ["0", "1", "2"] {
        assert_eq!(next(&mut consumer).await, value);
    }
    recreate(&client).await;
    let refused = Err(Some(ErrorCode::UnknownTopicId));
    assert_eq!(consumer.commit().await.map_err(|it| it.code()), refused);
    // An application may commit what it was given after the consumer has moved to the new topic.
    poll_until(&mut consumer, |it| it.position(&t(0)) == Some(0)).await;
    let late = consumer.commit_offsets(&at(3)).await;
    assert_eq!(late.map_err(|it| it.code()), refused);
    assert_eq!(consumer.committed(&[t(0)]).await.unwrap(), Offsets::new());
    write(&client, 0, 10..15).await;
    for value in ["10", "11"] {
        assert_eq!(next(&mut consumer).await, value);
    }
    consumer.commit_offsets(&at(1)).await.unwrap();
}

#[tokio::test]
async fn a_position_that_was_rewound_stays_in_its_topic() {
    let (_cluster, client, mut consumer) = with_three_records().await;
    for value in ["0", "1", "2"] {
        assert_eq!(next(&mut consumer).await, value);
    }
    consumer.rewind(&t(0), 2, -1).unwrap();
    recreate(&client).await;
    write(&client, 0, 10..15).await;
    let committed = consumer.commit().await.map_err(|it| it.code());
    assert_eq!(committed, Err(Some(ErrorCode::UnknownTopicId)));
    assert_eq!(next(&mut consumer).await, "10");
}

#[tokio::test]
async fn a_committed_offset_of_a_deleted_topic_is_not_used_for_its_successor() {
    let (_cluster, client, mut consumer) = with_three_records().await;
    client.alter_offsets("g", &at(2)).await.unwrap();
    consumer.pause(&[t(0)]);
    poll_until(&mut consumer, |it| it.position(&t(0)) == Some(2)).await;
    recreate(&client).await;
    write(&client, 0, 10..15).await;
    let committed = consumer.commit().await.map_err(|it| it.code());
    assert_eq!(committed, Err(Some(ErrorCode::UnknownTopicId)));
    consumer.resume(&[t(0)]);
    assert_eq!(next(&mut consumer).await, "10");
}

/// Apache Kafka 4.4.0 gives a static member its old assignment whatever it subscribes to (KAFKA-12759).
#[tokio::test]
async fn a_member_that_is_assigned_topics_it_has_not_subscribed_to_joins_again() {
    let broker = FakeBroker::start(1).await;
    append(&broker, 0, "first");
    // Version 0, partition 0 of the topic `old`, no user data.
    let assignment = b"\0\0\0\0\0\x01\0\x03old\0\0\0\x01\0\0\0\0\xff\xff\xff\xff";
    broker.state().stale_assignment = Some(Bytes::from_static(assignment));
    let config = config().group_id("g").group_instance_id("one");
    let mut consumer = Consumer::new(broker.client(), config).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    assert_eq!(next(&mut consumer).await, "first");
}
