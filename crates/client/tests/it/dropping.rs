//! Futures that are dropped on the way, as `select!` and `timeout` do it: at every await there is, in turn.

use std::time::Duration;

use gracchus_client::{Consumer, ConsumerConfig, OffsetReset, Producer, ProducerConfig, ProducerRecord};
use model::{ErrorCode, TopicPartition};
use wire::ApiKey;

use crate::fake_broker::{FakeBroker, Fault};

/// What a future comes to while the other tasks have `turns` turns; it is dropped after that.
async fn within<T>(turns: usize, future: impl Future<Output = T>) -> Option<T> {
    let passing = async {
        for _ in 0..turns {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        done = future => Some(done),
        () = passing => None,
    }
}

async fn broker_with(records: usize) -> FakeBroker {
    let broker = FakeBroker::start(1).await;
    let config = ProducerConfig {
        batch_size: 300,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(broker.client(), config);
    for n in 0..records {
        producer
            .send(ProducerRecord::new("t", n.to_string()))
            .await
            .unwrap();
    }
    producer.close().await;
    broker
}

fn config(group: Option<&str>) -> ConsumerConfig {
    ConsumerConfig {
        group_id: group.map(str::to_owned),
        auto_offset_reset: OffsetReset::Earliest,
        fetch_max_wait: Duration::from_millis(10),
        heartbeat_interval: Duration::from_millis(5),
        max_poll_records: 7,
        ..ConsumerConfig::default()
    }
}

/// Polls that are dropped after none to eleven turns, until `is_done`; the offsets of what they gave out.
async fn read(consumer: &mut Consumer, mut is_done: impl FnMut(&Consumer, &[i64]) -> bool) -> Vec<i64> {
    let mut offsets = Vec::new();
    let reading = async {
        // Every other one has no turn at all: it must not take what it cannot give out at once.
        for turns in (0..12).flat_map(|turns| [0, turns]).cycle() {
            if let Some(records) = within(turns, consumer.poll(Duration::from_secs(60))).await {
                offsets.extend(records.unwrap().iter().map(|record| record.offset));
            }
            if is_done(consumer, &offsets) {
                return;
            }
            tokio::time::sleep(Duration::from_micros(100)).await;
        }
    };
    let read = tokio::time::timeout(Duration::from_secs(60), reading).await;
    read.unwrap_or_else(|_| panic!("no end after {offsets:?}"));
    offsets
}

#[tokio::test]
async fn a_poll_that_is_dropped_loses_no_record() {
    let broker = broker_with(60).await;
    let mut consumer = Consumer::new(broker.client(), config(None)).unwrap();
    // A partition whose leader is not known, as while one is elected: metadata is asked for all the time.
    let [there, leaderless] = [0, 7].map(|partition| TopicPartition::new("t", partition));
    consumer.assign(&[there.clone(), leaderless.clone()]);
    consumer.seek(&leaderless, 0).unwrap();
    broker.fail(
        ApiKey::Metadata,
        [None, Some(Fault::CloseBefore), None, Some(Fault::Silence)],
    );
    let offsets = read(&mut consumer, |consumer, _| consumer.position(&there) == Some(60)).await;
    assert_eq!(offsets, (0..60).collect::<Vec<i64>>());
}

#[tokio::test]
async fn a_poll_that_is_dropped_forgets_nothing_the_group_asked_for() {
    let broker = broker_with(60).await;
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    // Once for the id, once to join, and once for each rebalance, of which the next begins when the last one is over.
    let mut joins = 2;
    let offsets = read(&mut consumer, |_, offsets| {
        if broker.state().seen.get(&ApiKey::JoinGroup) < Some(&joins) {
            return false;
        }
        if joins < 6 {
            joins += 1;
            let rebalance = Some(Fault::Error(ErrorCode::RebalanceInProgress));
            broker.fail(ApiKey::Heartbeat, [rebalance]);
            return false;
        }
        offsets.last() == Some(&59)
    })
    .await;
    assert_eq!(offsets, (0..60).collect::<Vec<i64>>());
    consumer.close().await.unwrap();
    assert_eq!(broker.state().committed[&0], 60);
}

#[tokio::test]
async fn a_look_for_matching_topics_that_is_dropped_is_taken_up_again() {
    let broker = broker_with(10).await;
    broker.fail(ApiKey::Metadata, [Some(Fault::CloseBefore)]);
    let mut consumer = Consumer::new(broker.client(), config(Some("g"))).unwrap();
    consumer.subscribe_pattern("t|u").unwrap();
    let offsets = read(&mut consumer, |_, offsets| offsets.len() == 10).await;
    assert_eq!(offsets, (0..10).collect::<Vec<i64>>());
}

#[tokio::test]
async fn what_a_member_read_while_it_joined_is_committed_when_it_gives_up() {
    let broker = broker_with(60).await;
    let cooperative = ConsumerConfig {
        assignors: vec!["cooperative-sticky".to_owned()],
        ..config(Some("g"))
    };
    let mut consumer = Consumer::new(broker.client(), cooperative).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    let mut offsets = read(&mut consumer, |_, offsets| offsets.len() >= 7).await;
    // Its partition goes away with the topic; until the group has agreed on that it reads on.
    consumer.subscribe(&["other".to_owned()]).unwrap();
    offsets.extend(read(&mut consumer, |consumer, _| consumer.assignment().is_empty()).await);
    let read = offsets.len() as i64;
    assert_eq!(offsets, (0..read).collect::<Vec<i64>>());
    assert_eq!(broker.state().committed[&0], read);
}

#[tokio::test]
async fn a_commit_that_is_dropped_goes_on_and_none_comes_after_a_later_one() {
    let broker = broker_with(60).await;
    let by_hand = ConsumerConfig {
        enable_auto_commit: false,
        ..config(Some("g"))
    };
    let mut consumer = Consumer::new(broker.client(), by_hand).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    read(&mut consumer, |_, offsets| offsets.len() == 7).await;
    assert!(within(0, consumer.commit()).await.is_none());
    while broker.state().committed.get(&0) != Some(&7) {
        tokio::task::yield_now().await;
    }
    // The first try of this one fails, and is dropped: it must not come back behind the next one.
    broker.fail(
        ApiKey::OffsetCommit,
        [Some(Fault::Error(ErrorCode::CoordinatorLoadInProgress))],
    );
    read(&mut consumer, |_, offsets| offsets.len() == 7).await;
    assert!(within(0, consumer.commit()).await.is_none());
    read(&mut consumer, |_, offsets| offsets.len() == 7).await;
    consumer.commit().await.unwrap();
    assert_eq!(broker.state().committed[&0], 21);
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert_eq!(broker.state().committed[&0], 21);
}

#[tokio::test]
async fn a_send_that_is_dropped_has_not_taken_its_record_and_a_flush_leaves_nothing_behind() {
    let broker = FakeBroker::start(1).await;
    let config = ProducerConfig {
        // Room for two batches: sending waits for memory most of the time.
        batch_size: 100,
        buffer_memory: 200,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(broker.client(), config);
    // The topic is known from here on.
    let first = "first".to_owned();
    producer
        .send(ProducerRecord::new("t", first.clone()))
        .await
        .unwrap();
    let mut taken = vec![first];
    for n in 0..400 {
        let record = ProducerRecord::new("t", format!("{n:050}"));
        if within(n % 12, producer.send(record))
            .await
            .is_some_and(|sent| sent.is_ok())
        {
            taken.push(format!("{n:050}"));
        }
        let _ = within(n % 5, producer.flush()).await;
    }
    producer.flush().await;
    assert!(taken.len() > 10 && taken.len() < 400, "{} taken", taken.len());
    assert_eq!(broker.values(0), taken);
    assert_eq!(producer.metrics().buffer_available_bytes, 200);
}
